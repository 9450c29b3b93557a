"""Mutations of endpoints: see tests/unit/test_mutations.py."""

from __future__ import annotations

from helpers.mutations import Mutations

MUTATIONS: Mutations = {
    ("_endpoints/rules/addresses.py", "_endpoints/rules/test_addresses.py", "test_members_and_their_addresses"): [
        (" and client_port in get_ports(service)", "", "peer Service without the client port is not used"),
        (
            'service["spec"]["selector"][POD_NAME_LABEL] == pod and',
            "",
            "mirrored peer Services count only in their member's cluster",
        ),
        ("    if not addresses:", "    if False:", "advertised address of an unreachable member"),
    ],
    ("_endpoints/rules/addresses.py", "_endpoints/rules/test_addresses.py", "test_order_of_members"): [
        ('not (member["leader"] and is_reached(member))', 'not member["leader"]', None),
    ],
    ("_endpoints/rules/addresses.py", "_endpoints/rules/test_addresses.py", "test_changed_address"): [
        ("if not current or set(advertised) <= set(current)", "if set(advertised) <= set(current)", None),
    ],
    (
        "_endpoints/rules/addresses.py",
        "_endpoints/rules/test_addresses.py",
        "test_first_reachable_address_is_selected",
    ): [
        ('vantage in ("", source)', "True", None),
    ],
    ("_etcd/render.py", "_etcd/test_render.py", "test_env"): [
        (', key=lambda endpoint: not endpoint["reached"]', ', key=lambda _: ""', "one not reached"),
        ("if _get_ip_version(host) == 6", "if False", "IPv6 too"),
    ],
    ("_etcd/render.py", "_etcd/test_render.py", "test_haproxy"): [
        ("if _get_ip_version(host) == 6", "if False", "IPv6 too"),
        ('== "https" else []', '== "http" else []', "https"),
    ],
    ("_etcd/render.py", "_etcd/test_render.py", "test_server_names_of_haproxy_are_unique"): [
        ("itertools.count(2)", "itertools.count(1)", None),
        ("if text not in unique", "if True", None),
    ],
    ("_etcd/render.py", "_etcd/test_render.py", "test_envoy"): [
        ('"STATIC" if all(', '"STATIC" if any(', "a DNS name"),
        ('"STATIC" if all(', '"STRICT_DNS" if all(', "three"),
    ],
    ("_etcd/render.py", "_etcd/test_render.py", "test_dns"): [
        ('[endpoint for endpoint in endpoints if endpoint["reached"]]', "endpoints", "one not reached"),
        ('0 if endpoint["leader"] else 10', "10", "https"),
        ('"_etcd-client-ssl" if', '"_etcd-client" if', "https"),
        ("target = label if", "target = label if True or", "a DNS name"),
        ("addresses or list(records)[:1]", "list(records)", "a DNS name"),
        ("addresses or list(records)[:1]", "addresses", "DNS names only"),
        ("dict.fromkeys(", "list(", "one host"),
    ],
    ("_etcd/render.py", "_etcd/test_render.py", "test_kubernetes"): [
        ('"true" if endpoint["reached"] else "false"', '"true"', "one not reached"),
        ('(_get_ip_version(endpoint["host"]), endpoint["port"])', '(4, endpoint["port"])', "IPv6 too"),
        ('(_get_ip_version(endpoint["host"]), endpoint["port"])', "(4, 30001)", "ports"),
        ("address.is_loopback or ", "", "on this machine"),
        ("or address.is_link_local ", "", "on this machine"),
    ],
}
