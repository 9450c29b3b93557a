"""Test that Helm values reach neither the system's log nor Ansible's list of words to hide."""

import syslog
from contextlib import suppress

import pytest
from ansible.module_utils.basic import AnsibleModule
from ansible.module_utils.secrets import mask_secrets
from ansible.module_utils.testing import patch_module_args

from ansible_collections.kubeblocks.multicluster.plugins.action.images_info import ActionModule
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._execute import run_module
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._spec.option import make_argument_spec

VALUE = "a-value-of-the-chart"


def test_module_in_a_process_of_its_own(monkeypatch: pytest.MonkeyPatch) -> None:
    logged: list[str] = []
    monkeypatch.setattr(syslog, "syslog", lambda _priority, line: logged.append(line))
    chart = {"ref": "etcd", "version": "1.0.2", "release": "etcd", "values": {"name": VALUE}}
    with patch_module_args({"charts": [chart]}):
        with suppress(SystemExit):
            run_module(ActionModule.SPEC, lambda _module: {})
        assert logged == []
        AnsibleModule(make_argument_spec(ActionModule.SPEC))  # shows that the test would see the log
        assert VALUE in logged[0]
    assert mask_secrets(VALUE) == VALUE
