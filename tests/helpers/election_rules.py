"""Take each rule out of the election in turn, so that the model finds the commit that is lost then."""

from dataclasses import replace
from typing import Any

import pytest

from ansible_collections.kubeblocks.multicluster.plugins.module_utils._guard.election import election
from helpers import election_model
from helpers.election_model import Model, Result
from helpers.mutations import load_module

_SHORT, _LONG = Model(numbers=2, writes=1, disks=0), Model(numbers=3, writes=1, disks=0)
_WIPED = Model(numbers=2, writes=1, disks=1)
# Rule → the model to search, the rule's source code in election.py, and the code that takes its place.
# Both texts are empty for a rule that a field of the model switches off.
RULES: dict[str, tuple[Model, str, str]] = {
    "a commit needs a replica": (replace(_SHORT, commit_needs_replica=False), "", ""),
    "a vote takes the password for streaming": (replace(_SHORT, vote_takes_stream_password=False), "", ""),
    "a vote takes the password for a rewind": (replace(_LONG, vote_takes_copy_password=False), "", ""),
    "a vote is on the disk": (replace(_SHORT, vote_is_on_disk=False), "", ""),
    "one vote for each number": (_SHORT, "voter.number >= vote.number", "voter.number > vote.number"),
    "a primary does not vote": (_SHORT, "state.role in STANDBYS or", "state.role != EMPTY or"),
    "a member without data does not vote": (_WIPED, " and state.vote.is_new))", "))"),
    "the winner has the WAL of its voter": (_SHORT, " and own.position >= voter", ""),
    "the timeline counts before the position": (_LONG, "own.position >= voter", "own.position.lsn >= voter.lsn"),
    "the winner has not voted since": (_LONG, "is_candidate(own) and own.number == number", "own.role == STANDBY"),
    "only a winner is followed": (_LONG, "not is_winner(primary) or ", ""),
    "no older primary is followed": (_SHORT, " or primary.number < own.number", ""),
    "a standby that has diverged does not stream": (_LONG, "position.lsn <= fork.lsn", "True"),
    "a new volume hears both others": (_WIPED, "len(others) < MEMBERS - 1", "len(others) < 1"),
    "a new volume takes their highest number": (_WIPED, "Vote(max(each.number", "Vote(min(each.number"),
}


def search_without(rule: str) -> Result:
    """Search the model with this one of the ``RULES`` removed, starting from three members that work."""
    model, old, new = RULES[rule]
    changed: Any = load_module(election.__file__, election.__name__, old, new)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(election_model, "election", changed)
        return model.search(from_creation=False)
