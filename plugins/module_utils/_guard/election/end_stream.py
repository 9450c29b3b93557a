# Private to this collection.
"""Keep a standby from following a timeline that its guard has not allowed, also while that guard hangs.

The password for streaming only names the host of the primary. If that member restarts and is elected again, PostgreSQL
would follow its new timeline without the checks of the guard, and could confirm WAL that it has skipped.

So this program is a part of ``restore_command``. PostgreSQL runs that command, and waits for it, after it has fetched
the history file of a new timeline and before it asks for any WAL of that timeline. No file is ever restored.
"""

from __future__ import annotations

from ..places import NEXT_TIMELINE, STREAM_PASSWORD
from ..server import end_receivers


def main() -> None:
    """Delete the password for streaming, and end the WAL receiver, if the standby has heard of a later timeline.

    This waits without a time limit for the receiver, whose connection needs no further password.
    """
    while NEXT_TIMELINE.exists():  # the guard changes the link when it has ended the receiver itself
        STREAM_PASSWORD.unlink(missing_ok=True)
        if end_receivers():
            return


if __name__ == "__main__":
    main()
