"""Mutations of kube: see tests/unit/test_mutations.py."""

from __future__ import annotations

from helpers.mutations import Mutations

MUTATIONS: Mutations = {
    ("_kube/proxy.py", "_kube/test_proxy.py", "test_excluded_servers"): [
        (" and not is_domain_only", "", "*.api.corp.test"),
        ('host.endswith(f".{domain}")', "host.endswith(domain)", "orp.test"),
        ("if int(digits) != port:", "if False:", "api.corp.test:443"),
    ],
    ("_kube/exposure.py", "_kube/test_exposure.py", "test_findings"): [
        ("provider not in _WITHOUT_CLOUD", "True", "clouds: own machines"),
        ("if _ACK_ID.match(provider) else known", "", "clouds: named"),
        ("if scope == INTERNET or any(map(", "if any(map(", "clouds: on the internet"),
        ("or any(map(_selects_internal, annotations.items()))", "", "clouds: own annotation"),
        ("if name not in clouds\n", "", "clouds: named"),
        ("    if shared and several:", "    if False:", "load balancers: shared by all members"),
        ('"vke" in clouds and VKE', "VKE", "load balancers: no clouds"),
        ("VKE_SUBNET not in annotations", "True", "load balancers: vke with a subnet"),
        ("scope == INTERNET and PLAIN_HTTP", "PLAIN_HTTP", "load balancers: no clouds"),
        ("and PLAIN_HTTP not in accepted", "and not accepted", "load balancers: another finding accepted"),
    ],
    ("_kube/exposure.py", "_kube/test_exposure.py", "test_is_on_internet"): [
        ("return scope == INTERNET or", "return", "requested"),
        ("or any(_is_public_address(address) for address in addresses)", "", "a public IPv6 address"),
    ],
    ("_kube/exposure.py", "_kube/test_exposure.py", "test_own_annotations_override_presets"): [
        ("{**dict(presets), **annotations}", "{**annotations, **dict(presets)}", None),
    ],
    ("_kube/credentials.py", "_kube/test_credentials.py", "test_renewal_reasons_of_tokens"): [
        ('if not claims.get("exp"):\n        return "', 'if "exp" not in claims:\n        return "', "expiry zero"),
        ("if owner != account_uid:", "if False:", "of another account"),
        ("if owner != account_uid:", "if owner and owner != account_uid:", "of no account"),
        ("if seconds_left <= 0:", "if seconds_left < 0:", "expired now"),
        ("if seconds_left <= 0:", "if seconds_left <= 1:", "the last second"),
        ("seconds_left * 2 < lifetime", "seconds_left * 2 <= lifetime", "exactly half left"),
        ("seconds_left * 2 < lifetime", "seconds_left < lifetime", "a second more than half left"),
        ("seconds_left * 2 < lifetime", "seconds_left * 3 < lifetime", "a second less than half left"),
        ('seconds_left = claims["exp"] - claims.get("iat", 0)', 'seconds_left = claims["exp"]', "new"),
    ],
}
