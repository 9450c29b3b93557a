"""Test the order of the steps that change certificates, against a model of programs that load them at any time."""

from collections.abc import Iterator
from dataclasses import fields, replace
from itertools import product
from typing import NamedTuple

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules import tls
from ansible_collections.kubeblocks.multicluster.plugins.module_utils._kubeblocks.rules.database import Database

ALL_FACTS = [tls.Facts(*values) for values in product((False, True), repeat=len(fields(tls.Facts)))]


class Files(NamedTuple):
    """Describe one version of the TLS files: the CA that signed the certificate, and the CAs that are trusted."""

    signer: str
    trusted: frozenset[str]


class World(NamedTuple):
    """Describe a state of the model: the TLS files that were written, and those that programs may still use."""

    written: Files
    running: frozenset[Files]  # all versions of the files that a program may still use
    is_pending: bool = False  # files were written, and the programs have not been made to load them yet


def take_step(world: World, ca: str, *, is_outdated: bool, has_marked: bool) -> World:
    """Return the state of the model after the next step that the rules choose on the way to the CA ``ca``."""
    signer, trusted = world.written
    facts = tls.Facts(
        signer == ca, ca in trusted, trusted != {ca}, True, is_outdated, False, world.is_pending, has_marked
    )
    step = tls.choose_step(facts)
    if step == tls.LOAD:  # a marked cluster loads nothing
        return world if has_marked else World(world.written, frozenset([world.written]))
    new = {
        tls.TRUST: Files(signer, trusted | {ca}),
        tls.ISSUE: Files(ca, trusted),
        tls.DISTRUST: Files(signer, frozenset(ca)),
    }
    return World(new[step], world.running | {new[step]}, True) if step else world


def list_worlds() -> Iterator[World]:
    """Yield every state that the model can reach.

    Runs are killed after any step, and people put any of three CAs into the Secret in between.
    """
    first = Files("a", frozenset("a"))
    waiting = [World(first, frozenset([first]))]
    seen = {*waiting}
    while waiting:
        yield (world := waiting.pop())
        for ca, is_outdated, has_marked in product("abc", (False, True), (False, True)):
            if (new := take_step(world, ca, is_outdated=is_outdated, has_marked=has_marked)) not in seen:
                seen.add(new)
                waiting.append(new)


def test_all_programs_always_trust_each_other() -> None:
    worlds = [*list_worlds()]
    assert {each.written.signer for each in worlds} == {*"abc"}
    for world in worlds:
        assert all(one.signer in other.trusted for one, other in product(world.running, repeat=2)), world


def test_one_run_ends_with_only_the_new_ca() -> None:
    for world, ca in product(list_worlds(), "abc"):
        reached = world
        for _step in range(7):
            reached = take_step(reached, ca, is_outdated=False, has_marked=False)
        assert reached == World(Files(ca, frozenset(ca)), frozenset([Files(ca, frozenset(ca))]))


def test_another_ca_needs_an_acceptance() -> None:
    steps = {tls.choose_step(each) for each in ALL_FACTS if not (each.is_signer or each.is_accepted)}
    assert steps == {"", tls.LOAD}


def test_marked_cluster_only_allows_what_keeps_it_working() -> None:
    marked = [each for each in ALL_FACTS if each.has_marked and not each.is_expired]
    assert {tls.choose_step(each) for each in marked} == {"", tls.LOAD, tls.ISSUE}
    assert tls.ISSUE not in {tls.choose_step(each) for each in marked if not each.is_signer}


def test_expired_certificates_wait_for_nothing() -> None:
    assert {tls.choose_step(replace(each, is_expired=True, is_signer=True)) for each in ALL_FACTS} == {tls.REPLACE}


@pytest.mark.parametrize(
    ("step", "pending", "signers", "expected"),
    [
        (tls.ISSUE, "", "a", tls.NEW_FILES),
        (tls.REPLACE, tls.NEW_FILES, "a", tls.NEW_FILES),
        (tls.TRUST, "", "ab", tls.NEW_TRUST),
        (tls.ISSUE, tls.NEW_TRUST, "a", tls.NEW_TRUST),
        (tls.REPLACE, "", "b", tls.ALL_NEW),
        (tls.REPLACE, tls.NEW_TRUST, "a", tls.ALL_NEW),
    ],
)
def test_restarts_are_remembered(step: str, pending: str, signers: str, expected: str) -> None:
    before = {tls.SIGNERS: "a", tls.TRUSTED: "a", tls.PENDING: pending}
    for name in (tls.SIGNERS, tls.TRUSTED):
        assert tls.find_pending(step, before, before | {name: signers}) == expected


def test_data_plane_without_a_member_gets_no_key() -> None:
    database, files = Database("db", "one", "etcd", ["a"], 1), {tls.PUBLISHED: "CA", tls.KEY: "key"}
    copy = tls.Copy(database.key, database, "mounted", {"key": tls.KEY}, "/", [])
    kinds = [[each["kind"] for each in tls.make_objects(database, [copy], files, context)] for context in "ab"]
    assert kinds == [["ConfigMap", "Secret", "Secret"], ["ConfigMap"]]
