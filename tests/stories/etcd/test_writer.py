"""Test that the writer, with which other tests look for lost writes, notices a pause and a loss in a real etcd."""

import signal
from pathlib import Path

from helpers.etcd_clients import Writer
from helpers.local_etcd import SteadyEtcd
from helpers.waiting import wait_until


def test_writer_notices_a_pause_and_a_lost_write(tmp_path: Path) -> None:
    etcd = SteadyEtcd(tmp_path, 1)
    port = etcd.clients[0]
    with etcd.running():
        with Writer(f"127.0.0.1:9,127.0.0.1:{port}", "writer/") as writer:  # nothing listens on port 9
            wait_until(lambda: len(writer.acknowledged) > 20, "twenty writes")
            failed = writer.unacknowledged
            etcd.processes["0"].send_signal(signal.SIGSTOP)
            wait_until(lambda: writer.unacknowledged > failed, "a failed write")
            etcd.processes["0"].send_signal(signal.SIGCONT)
            written = len(writer.acknowledged)
            wait_until(lambda: len(writer.acknowledged) > written + 20, "twenty more")
        assert writer.get_longest_gap() > 1
        assert writer.find_lost(f"127.0.0.1:{port}") == []
        keys = etcd.etcdctl(port, "get", "writer/", "--prefix", "--keys-only").stdout.split()
        assert etcd.etcdctl(port, "del", keys[5]).stdout.strip() == "1"
        assert etcd.etcdctl(port, "put", keys[7], "altered").returncode == 0
        assert writer.find_lost(f"127.0.0.1:{port}") == [5, 7]
