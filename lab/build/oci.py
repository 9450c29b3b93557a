"""Write container images as OCI archives, with Python's standard library only."""

import hashlib
import io
import json
import tarfile
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

from lab.build.store import Log, build_once, build_path, content_key

# This name never resolves: if an image is missing on a node, the pull fails at once.
REGISTRY = "lab.invalid"
NOBODY = "65532:65532"
# Folders that every user of the container may write to.
_WRITABLE = ("tmp", "var/run/cilium")


@dataclass(frozen=True)
class Image:
    """Describe a container image that the lab builds from files of this machine."""

    name: str  # with the tag and without the registry, such as lab/busybox:1
    # Returns, for each path in the image, a file on this machine or a str as the target of a symbolic link.
    files: Callable[[], dict[str, Path | str]]
    user: str = ""
    entrypoint: tuple[str, ...] = ()
    folders: tuple[str, ...] = field(default=("tmp", "etc", "var"))
    registry: str = REGISTRY

    @property
    def reference(self) -> str:
        """Return the full name by which a Pod refers to the image, such as ``lab.invalid/lab/busybox:1``."""
        return f"{self.registry}/{self.name}"

    @property
    def file_name(self) -> str:
        """Return the name of the image in a form that fits a file name, such as ``lab-busybox-1``."""
        return self.name.replace("/", "-").replace(":", "-")


def build_image(image: Image, log: Log) -> Path:
    """Build the image unless the cache has it, and return the path of its OCI archive."""

    def make(folder: Path) -> None:
        _write(folder / "image.tar", image, image.files())

    return build_once("images", image.file_name, _key(image), make, log) / "image.tar"


def archive_path(image: Image) -> Path:
    """Return the path in the cache at which ``build_image`` creates the OCI archive of this image."""
    return build_path("images", image.file_name, _key(image)) / "image.tar"


def _key(image: Image) -> str:
    return content_key([repr((image.name, image.user, image.entrypoint, image.folders)), *_fingerprints(image.files())])


def _fingerprints(files: dict[str, Path | str]) -> list[str]:
    """Return the names, sizes and modification times of an image's files, for its key in the cache.

    Reading hundreds of megabytes for the key would take too long. The times are whole seconds, because a copy of a file
    on another file system may have no fractions.
    """
    parts = []
    for name, source in sorted(files.items()):
        parts.append(f"{name} {source}")
        if isinstance(source, Path):
            status = source.stat()
            parts.append(f"{status.st_size} {int(status.st_mtime)}")
    return parts


def _write(target: Path, image: Image, files: dict[str, Path | str]) -> None:
    layer = target.with_name("layer.tar")
    with tarfile.open(layer, "w") as archive:
        folders = {folder for path in files for folder in map(str, Path(path).parents) if folder != "."}
        for folder in sorted({*folders, *image.folders}):
            _add(archive, folder, tarfile.DIRTYPE, mode=0o1777 if folder in _WRITABLE else 0o755)
        for path, source in sorted(files.items()):
            if isinstance(source, str):
                _add(archive, path, tarfile.SYMTYPE, link=source)
            else:
                _add(archive, path, tarfile.REGTYPE, source=source)
    _write_archive(target, image, layer)
    layer.unlink()


def _add(
    archive: tarfile.TarFile, path: str, kind: bytes, *, mode: int = 0o755, link: str = "", source: Path | None = None
) -> None:
    entry = tarfile.TarInfo(path)
    entry.type, entry.mode, entry.linkname = kind, mode, link
    if source is None:
        archive.addfile(entry)
        return
    entry.size = source.stat().st_size
    with source.open("rb") as content:
        archive.addfile(entry, content)


def _write_archive(target: Path, image: Image, layer: Path) -> None:
    """Write a tar file in the OCI layout, with this one layer and with the name of the image in its index."""
    with layer.open("rb") as content:
        layer_digest = hashlib.file_digest(content, "sha256").hexdigest()
    process: dict[str, object] = {"Env": ["PATH=/usr/local/bin:/usr/bin:/bin"]}
    if image.user:
        process["User"] = image.user
    if image.entrypoint:
        process["Entrypoint"] = list(image.entrypoint)
    config = _json(
        {
            "architecture": "amd64",
            "os": "linux",
            "config": process,
            "rootfs": {"type": "layers", "diff_ids": [f"sha256:{layer_digest}"]},
        }
    )
    manifest = _json(
        {
            "schemaVersion": 2,
            "mediaType": "application/vnd.oci.image.manifest.v1+json",
            "config": _descriptor("application/vnd.oci.image.config.v1+json", config),
            "layers": [
                {
                    "mediaType": "application/vnd.oci.image.layer.v1.tar",
                    "digest": f"sha256:{layer_digest}",
                    "size": layer.stat().st_size,
                }
            ],
        }
    )
    descriptor = _descriptor("application/vnd.oci.image.manifest.v1+json", manifest)
    descriptor["annotations"] = {"io.containerd.image.name": image.reference}
    index = _json({"schemaVersion": 2, "manifests": [descriptor]})
    with tarfile.open(target, "w") as archive:
        for folder in ("blobs", "blobs/sha256"):
            _add(archive, folder, tarfile.DIRTYPE)
        _add(archive, f"blobs/sha256/{layer_digest}", tarfile.REGTYPE, source=layer)
        for data in (config, manifest):
            _add_bytes(archive, f"blobs/sha256/{hashlib.sha256(data).hexdigest()}", data)
        _add_bytes(archive, "oci-layout", _json({"imageLayoutVersion": "1.0.0"}))
        _add_bytes(archive, "index.json", index)


def _add_bytes(archive: tarfile.TarFile, path: str, data: bytes) -> None:
    entry = tarfile.TarInfo(path)
    entry.size, entry.mode = len(data), 0o644
    archive.addfile(entry, io.BytesIO(data))


def _json(value: object) -> bytes:
    return json.dumps(value, sort_keys=True).encode()


def _descriptor(media_type: str, data: bytes) -> dict[str, object]:
    digest = hashlib.sha256(data).hexdigest()
    return {"mediaType": media_type, "digest": f"sha256:{digest}", "size": len(data)}
