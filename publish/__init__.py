"""Build what users get: the page of variables, the website with the documentation, and the release archive."""
