"""Provide a volume that can hang and lose power: ext4 on a block device of its own."""

import fcntl
import os
import struct
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from helpers.networks import Network
from helpers.waiting import wait_until

DEVICE = "device"  # the StorageClass of the claims that get such a volume
_SHUTDOWN, _WITHOUT_FLUSH = 0x8004587D, 2  # EXT4_IOC_SHUTDOWN and its flag
# With these mount options, ext4 keeps as little of the data that was not synced as it may.
_OPTIONS = "loop,noauto_da_alloc,commit=300,noinit_itable,discard"
# Freezing is done by a program of its own, so that the file system is also thawed if the tests are killed.
_FREEZE = Path(__file__).with_name("freeze.sh")


class Disk:
    """Mount an ext4 of ``size`` bytes at ``path``, whose device can hang and lose power.

    The device is a file in a second ext4, which is in memory. Freezing the second ext4 lets all writes to the device
    hang. Both file systems are mounted in the mount namespace of ``network``, and end with that namespace.
    """

    def __init__(self, network: Network, path: Path, size: int) -> None:
        self._network, self._path = network, path
        memory = path.with_name(f"{path.name}-memory")
        self._outer = path.with_name(f"{path.name}-outer")
        self._image = self._outer / "image"
        for folder in (memory, self._outer):
            folder.mkdir()
        network.run("mount", "-t", "tmpfs", "memory", str(memory))
        self._create(memory / "image", size + size // 4, self._outer)
        self._create(self._image, size, path)

    def _create(self, image: Path, size: int, path: Path) -> None:
        self._network.run("truncate", f"--size={size}", str(image))
        self._network.run("mkfs.ext4", "-q", "-m0", "-b4096", "-Elazy_itable_init,lazy_journal_init", str(image))
        self._network.run("mount", "-o", _OPTIONS, str(image), str(path))

    def _locate(self, path: Path) -> str:
        return f"/proc/{self._network.pid}/root{path}"

    @contextmanager
    def hanging(self) -> Iterator[None]:
        """Let all writes to the disk hang while the block runs, without any error."""
        command = ["bash", str(_FREEZE), self._locate(self._outer)]
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True) as freeze:
            assert freeze.stdout and freeze.stdout.readline(), "cannot freeze the disk"
            yield

    def cut_power(self) -> None:
        """Shut the file system down, so that it loses all data that was not synced.

        Each access fails until ``restore_power`` is called.
        """
        folder = os.open(self._locate(self._path), os.O_RDONLY)
        try:
            fcntl.ioctl(folder, _SHUTDOWN, struct.pack("I", _WITHOUT_FLUSH))
        finally:
            os.close(folder)

    def restore_power(self) -> None:
        """Mount the volume again after ``cut_power``, when the container that used it has ended."""
        device = os.minor(Path(self._locate(self._path)).stat().st_dev)
        self._network.run("umount", "--lazy", str(self._path))
        backing = Path(f"/sys/block/loop{device}/loop/backing_file")

        def is_released() -> bool:
            try:
                return backing.read_text().strip() != str(self._image)
            except OSError:
                return True

        wait_until(is_released, "the end of the old mount")
        self._network.run("mount", "-o", _OPTIONS, str(self._image), str(self._path))
