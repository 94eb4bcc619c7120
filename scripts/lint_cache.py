"""Clean results of scripts/lint and scripts/cppcheck, stored by the content that they were computed from.

The entries are in ${XDG_CACHE_HOME:-~/.cache}/weir/TOOL, and all clones of a user share them. The cache only saves
work: where it cannot be read or written, everything is checked."""
import contextlib
import hashlib
import os
import subprocess
import tempfile
import time
from collections.abc import Iterable
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
UNUSED_SECONDS_MAX = 30 * 24 * 3600
ENTRIES_MAX = 20_000  # for each tool; a whole tree has about 1,000


def tree_files(pattern: str) -> list[str]:
    """The source files that match a shell pattern, sorted, relative to ROOT."""
    return subprocess.check_output([ROOT / "scripts/files", pattern], text=True).splitlines()


def digest(parts: Iterable[str]) -> str:
    return hashlib.sha256("\0".join(parts).encode()).hexdigest()


class Contents:
    """Hashes files, each one once, and notices those that are edited afterwards."""

    def __init__(self) -> None:
        self.seen: dict[str, tuple[int, str]] = {}  # path: time of the last change in ns, hash

    def of(self, path: str) -> str:
        if path not in self.seen:
            self.seen[path] = os.stat(path).st_ctime_ns, hashlib.sha256(Path(path).read_bytes()).hexdigest()
        return self.seen[path][1]

    def key(self, settings: Iterable[str], paths: Iterable[str]) -> str:
        """A key for the result of a tool that reads these files. It does not depend on where the tree is."""
        named = sorted(f"{path.removeprefix(f'{ROOT}/')} {self.of(path)}" for path in paths)
        return digest([*settings, *named])

    def unchanged(self, paths: Iterable[str]) -> bool:
        """False if a tool that has just ended may have read something else than what was hashed."""
        try:
            return all(os.stat(path).st_ctime_ns == self.seen[path][0] for path in paths)
        except OSError:
            return False


class Cache:
    """The entries of one tool. Any number of threads and processes may use them at a time. No method fails."""

    def __init__(self, tool: str) -> None:
        self.folder = Path(os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache"), "weir", tool)

    def get(self, key: str) -> bytes | None:
        value = None
        with contextlib.suppress(OSError):
            value = (self.folder / key).read_bytes()
            os.utime(self.folder / key)
        return value

    def put(self, key: str, value: bytes = b"") -> None:
        with contextlib.suppress(OSError):
            self.folder.mkdir(parents=True, exist_ok=True)
            with tempfile.NamedTemporaryFile(dir=self.folder, delete=False) as file:
                file.write(value)
            os.replace(file.name, self.folder / key)

    def prune(self) -> None:
        """Removes entries unused for UNUSED_SECONDS_MAX, and the least recently used ones beyond ENTRIES_MAX."""
        with contextlib.suppress(OSError):
            entries = sorted(((entry.stat().st_mtime, entry.path) for entry in os.scandir(self.folder)), reverse=True)
            for rank, (used, path) in enumerate(entries):
                if rank >= ENTRIES_MAX or used < time.time() - UNUSED_SECONDS_MAX:
                    os.unlink(path)
