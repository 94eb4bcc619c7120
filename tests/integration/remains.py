"""Searches the files of a cluster and of its archive for a text, also where it is compressed with zstd, or under the archive's keys."""
import contextlib
import pathlib
import re
import subprocess

from harness import archive_cipher


def has_text(data, text):
    def frames():
        for start in re.finditer(re.escape(b"\x28\xb5\x2f\xfd"), data):
            yield subprocess.run(["zstd", "-dcq"], input=data[start.start():start.start() + (1 << 20)], capture_output=True, check=False).stdout
    return text in data or any(text in frame for frame in frames())


def files_with(cluster, text, *folders):
    """Below the cluster's directory, and below the folders."""
    found = []
    for path in (path for top in (cluster.dir, *folders) for path in pathlib.Path(top).rglob("*")):
        with contextlib.suppress(FileNotFoundError):
            data = path.read_bytes() if path.is_file() else b""
            if re.search(r"\.piece$|/packs/", str(path)) and archive_cipher.is_encrypted(data):
                data = archive_cipher.plaintext(cluster, str(path), data)
            if has_text(data, text.encode()):
                found.append(str(path))
    return found
