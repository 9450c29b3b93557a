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
  - Renders the charts with their values, and looks at all Pods that they make, also those of hooks. No cluster is
    contacted.
extends_documentation_fragment:
  - kubeblocks.multicluster._options.images_info
  - kubeblocks.multicluster._attributes
  - kubeblocks.multicluster._attributes.internal
  - kubeblocks.multicluster._attributes.info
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
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._helm.releases import (
    choose_repository,
    list_images,
    render_charts,
)
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kube.errors import ModuleError
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._module import Module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.installation import ImagesSpec


def run(module: Module[ImagesSpec]) -> dict[str, Any]:
    """Render the option ``charts`` with helm, and return the images of all Pods that the charts make.

    No cluster is contacted. Of the database images that an addon offers, only those for the option ``versions`` count.
    Returns the sorted names as ``images``, and as ``charts`` one string ``REF VERSION REPOSITORY`` for each chart.
    Raises ModuleError if a chart cannot be rendered.
    """
    spec = module.spec
    charts = [each | {"repo": choose_repository(spec.repository, each["ref"])} for each in spec.charts]
    rendered = render_charts(spec.helm_binary, charts, "default")
    if lines := [f"{problem['what']}: {problem['message']}" for problem in rendered.problems]:
        raise ModuleError("\n  ".join(["cannot render the charts. Check helm, their names and their values:", *lines]))
    names = ["{ref} {version} {repo}".format(**each).strip() for each in charts]
    return {"images": sorted(list_images(rendered.objects(), spec.versions)), "charts": names}


def main() -> None:
    """Run this Ansible module in a process of its own, for tasks that cannot run inside ansible-playbook."""
    run_module(ImagesSpec, run)


if __name__ == "__main__":
    main()
