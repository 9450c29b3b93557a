"""Replace a WAL segment in the store by one that has a damaged WAL record, and the right checksum.

This program runs in a Pod. Its argument is the name of the segment.
"""

from __future__ import annotations

import hashlib
import sys

from guard.backup.archive import make_copy_path  # type: ignore[import-not-found]
from guard.backup.store import Store, compress, decompress  # type: ignore[import-not-found]

store, name = Store(), sys.argv[1]
copies = store.read_archive().copies[name]
content = bytearray(b"".join(decompress(store.download(copies[0].path))))
content[500:600] = 100 * b"?"
store.delete([each.path for each in copies])
store.write(make_copy_path(name, copies[0].written, hashlib.sha256(content).hexdigest(), "member"), compress(content))
