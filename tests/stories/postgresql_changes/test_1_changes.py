"""Check how site changes a PostgreSQL, while clients in each data plane write."""

import json
import re
from collections.abc import Callable, Iterator

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.places import PROGRAMS
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules import objects
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._postgresql.rules.programs import read_programs
from helpers.etcd_repairs import run, succeed
from helpers.failover import get_object
from helpers.playbooks import SITE, AuditLog, kubectl
from helpers.postgresql import (
    MEMBERS,
    NAMESPACE,
    apply_postgresql,
    await_leader,
    call_for,
    query,
    read_options,
    read_status,
    run_in_postgresql,
    set_options,
)
from helpers.postgresql_changes import (
    change,
    installed,
    kill_site,
    lose_cluster_during_site,
    make_resources,
    read_sizes,
    read_uids,
    replace_control_plane,
    watching,
)
from helpers.sized_volumes import FIXED, GROWING
from helpers.waiting import wait_until
from lab.build.postgresql import IMAGES, OLDER_IMAGE
from lab.settings import Lab


@pytest.fixture(scope="module")
def lab(empty_lab: Lab) -> Iterator[Lab]:
    """Yield a lab with writers and a PostgreSQL that has the older image, on volumes that can grow."""
    with installed(empty_lab, storage_class=GROWING, image=OLDER_IMAGE.reference) as new_lab:
        yield new_lab


def show(lab: Lab, statement: str) -> set[str]:
    """Run a SQL statement in each member, and return the distinct answers."""
    return {query(lab, context, statement) for context in MEMBERS}


def test_refusals(lab: Lab) -> None:
    pods, audit = read_uids(lab), AuditLog(lab)
    together = apply_postgresql(lab, version=17, storage_class=FIXED, parameters={"shared_buffers": "4GB"})["msg"]
    assert together.count("pg_dump") == 2 and "shared_buffers is 4.0 GiB, but a member has 2.0 GiB" in together
    assert "Conflicting" in apply_postgresql(lab, parameters={"datestyle": "iso, dmy, mdy"}, check=True)["msg"]
    both = apply_postgresql(lab, image=IMAGES[0].reference, parameters={"session_preload_libraries": "new"})["msg"]
    assert f"Members that still have {OLDER_IMAGE.reference} would get this too" in both, both
    assert not any(audit.writes().values())
    assert "Conflicting" in apply_postgresql(lab, parameters={"datestyle": "iso, dmy, mdy"})["msg"]
    assert re.search("cannot start a Pod with .*pull", apply_postgresql(lab, image="lab.invalid/absent:1")["msg"])
    assert (
        "is not known to work with etcd 3.6.9" in run(lab, SITE, "--tags", "etcd", etcd_version="3.6.9").joined_output
    )
    assert read_uids(lab) == pods and not apply_postgresql(lab)["changed"]


def test_status_names_a_changed_password(lab: Lab) -> None:
    """Check that status reports a password of postgres that was changed by hand, and that repair resets it.

    ``test_more_memory`` then shows that the clients of PgBouncer survive a switchover after that.
    """
    query(lab, await_leader(lab), "ALTER ROLE postgres PASSWORD 'new'")
    assert "postgres cannot log in with the password in the Secret" in read_status(lab)["summary"][0]
    assert call_for(lab, "database_repair")["steps"] == ["give postgres the password that is in the Secret"]
    assert "cannot log in" not in str(read_status(lab))


def test_site_fails_while_the_primary_commits_alone(lab: Lab) -> None:
    def alter_system(words: str) -> None:
        run_in_postgresql(lab, primary, "psql", "-c", f"ALTER SYSTEM {words}", "-c", "SELECT pg_reload_conf()")

    primary = await_leader(lab)
    alter_system("SET synchronous_standby_names = ''")
    failed = apply_postgresql(lab)
    alter_system("RESET synchronous_standby_names")
    assert "commits can be lost" in failed["msg"], failed


def test_more_memory(lab: Lab) -> None:
    primary, audit = await_leader(lab), AuditLog(lab)
    planned = succeed(
        lab, "site", "--tags", "postgresql", "--check", "--diff", postgresql_resources=make_resources("3Gi")
    )
    assert re.findall(r"would restart (\S+)", planned)[2:] == [MEMBERS[primary]] and not any(audit.writes().values())
    with watching(lab) as effect:
        assert change(lab, resources=make_resources("3Gi"))["restarted"][2:] == [MEMBERS[primary]]
    assert effect.pooled == 0 and show(lab, "SHOW shared_buffers") == {"768MB"}


def test_minor_version(lab: Lab) -> None:
    """Check that the members get a newer minor version, and that the old ComponentDefinition is deleted.

    The proxies get the new image too, which ends their connections.
    """
    assert {each[:15] for each in show(lab, "SELECT version()")} == {"PostgreSQL 18.4"}
    with watching(lab):
        change(lab, image=IMAGES[0].reference)
    assert {each[:15] for each in show(lab, "SELECT version()")} == {"PostgreSQL 18.6"}
    assert OLDER_IMAGE.reference not in json.dumps(
        get_object(lab, "apps/v1/deployments", "db-proxy", NAMESPACE, "k8s-2")["spec"]
    )
    assert len(kubectl(lab, "control", "get", "componentdefinitions", "-o", "name").split("patroni")) == 2


def test_parameter_with_a_restart(lab: Lab) -> None:
    with watching(lab) as effect:
        change(lab, parameters={"max_connections": 250, "max_prepared_transactions": 1})
    assert effect.pooled == 0 and show(lab, "SHOW max_connections") == {"250"}
    primary = await_leader(lab)
    query(lab, primary, "BEGIN; PREPARE TRANSACTION 'open'")
    assert "the number of its prepared transactions is 1" in apply_postgresql(lab, parameters={})["msg"]
    query(lab, primary, "ROLLBACK PREPARED 'open'")
    assert str(apply_postgresql(lab, parameters={}, check=True)).count("a restart for max_connections") == 3


def test_growth_that_clusters_refuse_changes_nothing(lab: Lab) -> None:
    limits = {"limits": [{"type": "PersistentVolumeClaim", "max": {"storage": "2Gi"}}]}
    body = {"apiVersion": "v1", "kind": "LimitRange", "metadata": {"name": "small"}, "spec": limits}
    kubectl(lab, "k8s-2", "create", "-n", NAMESPACE, "-f", "-", stdin=json.dumps(body))
    kubectl(lab, "k8s-3", "create", "quota", "-n", NAMESPACE, "small", "--hard=requests.storage=2Gi")
    wait_until(lambda: get_object(lab, "resourcequotas", "small", NAMESPACE, "k8s-3")["status"].get("used"))
    audit, refused = AuditLog(lab), apply_postgresql(lab, storage="3Gi")["msg"]
    assert re.findall(r"(\S+) does not let its volume grow to 3Gi", refused) == ["k8s-2", "k8s-3"], refused
    new = apply_postgresql(lab, name="other", storage="3Gi")["msg"]
    assert new.count("it refuses a volume of 3Gi") == 2 and not any(audit.writes().values()), new
    kubectl(lab, "k8s-2", "delete", "-n", NAMESPACE, "limitrange/small")
    kubectl(lab, "k8s-3", "delete", "-n", NAMESPACE, "quota/small")


def test_volumes_grow_in_place(lab: Lab) -> None:
    pods = read_uids(lab)
    assert read_sizes(lab) == {1}
    with watching(lab) as effect:
        change(lab, storage="2Gi")
    assert (read_sizes(lab), read_uids(lab), effect.pooled, effect.direct) == ({2}, pods, 0, 0)
    assert show(lab, "SHOW max_wal_size") == {"256MB"}
    assert "A volume cannot become smaller" in apply_postgresql(lab, storage="1Gi")["msg"]


def test_new_member_does_not_start(lab: Lab) -> None:
    """Check that a roll stops at a member whose new Pod stays pending, and leaves the other members alone.

    No node has as many processors as the Pod requests. A run with the earlier inventory takes the change back.
    """
    pods, primary = read_uids(lab), await_leader(lab)
    with watching(lab) as effect:
        failed = apply_postgresql(lab, resources={"requests": {"cpu": 900, "memory": "20Gi"}}, wait_timeout=45)
        assert "Pending" in failed["msg"] and "No other member was restarted" in failed["msg"], failed
        assert len(read_uids(lab).items() - pods.items()) == 1
        assert query(lab, primary, "SELECT count(*) FROM pg_settings WHERE pending_restart") == "0"
        assert any("still need new Pods. Run site" in line for line in read_status(lab)["problems"])
        assert len(apply_postgresql(lab)["restarted"]) == 1
    assert effect.pooled == 0 and len(read_uids(lab).items() - pods.items()) == 1


def test_newer_collection(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    """Check that a collection with another program for the members gives each member a new Pod with that program."""
    monkeypatch.setattr(objects, "read_programs", lambda: read_programs() | {"newer.py": ""})
    with watching(lab) as effect:
        assert len(change(lab)["restarted"]) == len(MEMBERS)
    assert effect.pooled == 0
    assert all("newer.py" in run_in_postgresql(lab, context, "ls", str(PROGRAMS)) for context in MEMBERS)


# Changes that are interrupted


def request_all(lab: Lab) -> Callable[[], None]:
    """Change the memory, the image, ``max_connections`` and the size of the volumes in the inventory.

    Returns a function that checks that all four changes are in effect.
    """
    present = read_options(lab)
    number = int(present["storage"].removesuffix("Gi")) + 1
    image, version = (IMAGES[0], "18.6") if present["image"] == OLDER_IMAGE.reference else (OLDER_IMAGE, "18.4")
    parameters = present.get("parameters", {}) | {"max_connections": 250 + number}
    options = {"image": image.reference, "parameters": parameters, "storage": f"{number}Gi"}
    set_options(lab, resources=make_resources(f"{number + 1}Gi"), **options)

    def check() -> None:
        pods = [get_object(lab, "pods", pod, NAMESPACE, context) for context, pod in MEMBERS.items()]
        assert {pod["spec"]["containers"][0]["resources"]["limits"]["memory"] for pod in pods} == {f"{number + 1}Gi"}
        statement = "SELECT left(version(), 15), current_setting('max_connections')"
        assert {query(lab, context, statement) for context in MEMBERS} == {f"PostgreSQL {version}|{250 + number}"}
        assert read_sizes(lab) == {number}

    return check


def test_site_is_killed_at_each_step(lab: Lab) -> None:
    check = request_all(lab)
    with watching(lab):
        kill_site(lab, "enlarge the volume")
        kill_site(lab, "replace db-", "db-postgresql")
        kill_site(lab, "move the primary")
        change(lab)
    check()


def test_cluster_of_the_primary_is_lost_in_the_middle(lab: Lab) -> None:
    check, lost = request_all(lab), await_leader(lab)
    with watching(lab, MEMBERS.keys() - {lost}):
        assert "run failover now" in lose_cluster_during_site(lab, lost, "replace db-")
        change(lab)
    check()


def test_new_control_plane_takes_over_half_a_change(lab: Lab) -> None:
    check = request_all(lab)
    with watching(lab):
        kill_site(lab, "replace db-", "replace db-")
        replace_control_plane(lab)
    check()
