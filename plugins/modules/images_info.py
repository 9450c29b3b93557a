#!/usr/bin/python
# GNU General Public License v3.0+ (see https://www.gnu.org/licenses/gpl-3.0.txt)
"""List the container images that Helm charts would pull."""

from __future__ import annotations

DOCUMENTATION = r"""
module: images_info
short_description: List the images that charts would pull
version_added: 0.1.0
author:
  - The kubeblocks.multicluster authors (@kubeblocks)
description:
  - Renders the charts with their values, and looks at all Pods that they make, also those of hooks. No cluster is contacted.
extends_documentation_fragment:
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.info
options:
  charts:
    description: The charts.
    type: list
    elements: dict
    required: true
    suboptions:
      ref: {description: 'Its name in the repository, a directory, or a URL.', type: str, required: true}
      version: {description: Its version., type: str, required: true}
      release: {description: Name of its release., type: str, required: true}
      values: {description: Its values., type: dict, default: {}}
  repository:
    description: URL of the repository of those that have only a name.
    type: str
    default: ""
  versions:
    description: Of the databases that are made from an addon among the charts. An empty one is the newest.
    type: list
    elements: str
    default: []
  helm_binary:
    description: Path of helm.
    type: str
    default: helm
"""

EXAMPLES = r"""
- name: List the images of MetalLB
  kubeblocks.multicluster.images_info:
    charts: [{ref: metallb, version: 0.16.2, release: metallb}]
    repository: https://metallb.github.io/metallb
"""

RETURN = r"""
images:
  description: Their full names.
  returned: success
  type: list
  elements: str
charts:
  description: Name, version and repository of each chart, without a password.
  returned: success
  type: list
  elements: str
"""

from typing import Any

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._helm.images import list_images
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._helm.releases import (
    choose_repository,
    render_charts,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module

ARGUMENT_SPEC: dict[str, Any] = {
    "charts": {
        "type": "list",
        "elements": "dict",
        "required": True,
        "options": {
            "ref": {"type": "str", "required": True},
            "version": {"type": "str", "required": True},
            "release": {"type": "str", "required": True},
            "values": {"type": "dict", "default": {}, "no_log": True},
        },
    },
    "repository": {"type": "str", "default": ""},
    "versions": {"type": "list", "elements": "str", "default": []},
    "helm_binary": {"type": "str", "default": "helm"},
}


def run(module: Module) -> dict[str, Any]:
    """Render the option ``charts`` with helm, and return the images of all Pods that the charts make.

    No cluster is contacted. Returns the sorted names as ``images``, and the name, version and repository of each chart
    as ``charts``. Raises ModuleError if a chart cannot be rendered.
    """
    params = module.params
    charts = [each | {"repo": choose_repository(params["repository"], each["ref"])} for each in params["charts"]]
    rendered = render_charts(params["helm_binary"], charts, "default")
    if lines := [f"{problem['what']}: {problem['message']}" for problem in rendered.problems]:
        raise ModuleError("\n  ".join(["cannot render the charts. Check helm, their names and their values:", *lines]))
    names = ["{ref} {version} {repo}".format(**each).strip() for each in charts]
    return {"images": sorted(list_images(rendered.objects(), params["versions"])), "charts": names}


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(ARGUMENT_SPEC, run)


if __name__ == "__main__":
    main()
