# Private to this collection.
"""Start patronictl, which needs the same help as Patroni to reach etcd."""

from __future__ import annotations

import os
import sys

from .patches import fix_etcd_errors
from .start_patroni import order_etcd_hosts


def main() -> None:
    """Run patronictl with the patch for the errors of etcd, and with an etcd member that answers as the first."""
    fix_etcd_errors()
    try:
        os.environ["PATRONI_ETCD3_HOSTS"] = order_etcd_hosts()
    except ConnectionError as problem:
        sys.stderr.write(f"{problem}\n")  # patronictl still runs, because --help needs no etcd
    from patroni.ctl import ctl

    ctl(prog_name="patronictl")


if __name__ == "__main__":
    main()
