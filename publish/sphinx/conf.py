"""Configure Sphinx for the website."""

project = html_title = "kubeblocks.multicluster"
extensions = ["myst_parser", "sphinx_antsibull_ext"]
exclude_patterns = ["collection/environment_variables.rst"]  # the collection has no such variables
myst_heading_anchors = 3
# Pages of Ansible's own documentation, to which each module refers. The build needs no network without them.
nitpick_ignore = [("std:ref", "action_plugins"), ("std:ref", "common_return_values")]

html_theme = "furo"
html_static_path = ["static"]
html_css_files = ["site.css"]
html_show_copyright = html_copy_source = False
