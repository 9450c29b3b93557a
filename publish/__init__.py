"""Builds what users get: the page of variables, the site with the documentation, and the archive of a release."""
