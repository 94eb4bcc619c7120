#!/usr/bin/env python3
"""Makes the tarball and the wheel from the Debian packages in a directory and the Python extension module, for scripts/release.

Both have all libraries but glibc, unchanged, in lib/weir, where the programs look first (docs/decisions/0066-releases.md)."""
from __future__ import annotations

import argparse
import base64
import hashlib
import platform
import re
import shutil
import subprocess
import sys
import tempfile
import zipfile
from pathlib import Path

TREE = Path(__file__).resolve().parent.parent
NOTICE = """Weir is under the Apache License 2.0 (LICENSE). console/ has the licences of what is compiled into weir-console.

The libraries in lib/weir are unchanged files of Debian, and can be replaced. PACKAGE.copyright has the terms of each, and
common-licenses/ the texts that those refer to. On Debian, `apt-get source SOURCE=VERSION` gets the source code.
The wheel has copies of some in lib/python, which differ only in the names of libraries and in their search path.

LIBRARY PACKAGE SOURCE=VERSION
"""
GLIBC = "libc", "libm", "libdl", "libpthread", "librt"
ENTRY_POINTS = """[console_scripts]
weir = weir:run_weir
weirctl = weir:run_weirctl

[pytest11]
weir = weir.fixtures
"""


def run(*command: str | Path) -> str:
    return subprocess.check_output(command, text=True, env={"PATH": "/usr/bin:/bin", "LC_ALL": "C"})


def unpack(packages: Path, scratch: Path, root: Path) -> None:
    for package in packages.glob("*weir*.deb"):
        run("dpkg-deb", "--extract", package, scratch)
    (scratch / "usr").rename(root)
    run("strip", "--strip-debug", *root.rglob("libweir.a"))
    for unit in root.rglob("*.service"):
        unit.write_text(unit.read_text().replace("/usr/bin/weir", "/opt/weir/bin/weir"))


def libraries_of(*programs: Path) -> list[tuple[str, str]]:
    """The names and paths of all that they load."""
    found = sorted(set(re.findall(r"(\S+) => (\S+)", run("ldd", *programs))))
    for name, path in found:
        if not path.startswith("/"):
            sys.exit(f"bundle: {name} is not installed")
    return found


def package_of(library: Path) -> str:
    """dpkg may know a file of /usr/lib under /lib."""
    return run("dpkg-query", "--search", "*" + str(library.resolve()).removeprefix("/usr")).splitlines()[-1].split(": ")[0]


def add_libraries(root: Path) -> None:
    """Copies what the programs load, each with its licence."""
    licences, notice = root / "licenses", NOTICE
    shutil.copytree("/usr/share/common-licenses", licences / "common-licenses")
    shutil.move(root / "share/weir-console/licenses", licences / "console")
    (root / "share/weir-console").rmdir()
    shutil.copy(TREE / "LICENSE", licences)
    (root / "lib/weir").mkdir()
    for name, path in libraries_of(*root.glob("bin/*")):
        package, source = run("dpkg-query", "--show", "--showformat=${Package} ${source:Package}=${source:Version}", package_of(Path(path))).split()
        if package != "libc6":
            shutil.copy(path, root / "lib/weir" / name)
            shutil.copy(f"/usr/share/doc/{package}/copyright", licences / f"{package}.copyright")
            notice += f"{name} {package} {source}\n"
    (licences / "NOTICE").write_text(notice)


def add_extension(root: Path, extension: Path) -> None:
    """Its libraries get names of their own. A process loads one library of each name, and Python's ssl needs its own OpenSSL."""
    folder = root / "lib/python"
    folder.mkdir(parents=True)
    libraries = {name: path for name, path in libraries_of(extension) if name.partition(".")[0] not in GLIBC}
    renames = [word for name in libraries for word in ("--replace-needed", name, f"weir-{name}")]
    for name, path in libraries.items():
        copy = shutil.copyfile(path, folder / f"weir-{name}")
        for change in ["--set-soname", copy.name], renames, ["--set-rpath", "$ORIGIN"]:  # patchelf 0.14 cannot combine them
            run("patchelf", *change, copy)
    run("strip", "-o", root / extension.name, extension)
    for change in renames, ["--set-rpath", "$ORIGIN/lib/python"]:
        run("patchelf", *change, root / extension.name)


def platform_tag(root: Path) -> str:
    """It names the oldest glibc that will do, so that pip rejects the wheel where it cannot run."""
    versions = run("readelf", "--version-info", *root.glob("bin/*"), *root.glob("lib/weir/*"), *root.glob("*.so"))
    minor = max(map(int, re.findall(r"Name: GLIBC_2\.(\d+)", versions)))
    return f"manylinux_2_{minor}_{platform.machine()}"


def write_wheel(root: Path, version: str, out: Path) -> None:
    """The tag is not abi3, because the programs and fixtures also serve interpreters that cannot load the extension."""
    tag, info = f"py3-none-{platform_tag(root)}", f"weir-{version}.dist-info"
    parts = [*(("weir", TREE / "client/python/weir", pattern) for pattern in ("*.py", "*.pyi", "py.typed")),
             *(("weir", root, pattern) for pattern in ("*.so", "bin/*", "lib/weir/*", "lib/python/*")), (info, root, "licenses/**/*")]
    files = {f"{folder}/{path.relative_to(base)}": path.read_bytes()
             for folder, base, pattern in parts for path in sorted(base.glob(pattern)) if path.is_file()}
    files[f"{info}/METADATA"] = (f"Metadata-Version: 2.1\nName: weir\nVersion: {version}\nRequires-Python: >=3.9\n"
                                 "Summary: Weir's client, and Kinesis, SQS, SNS and Firehose on your own machine with a pytest fixture\n"
                                 "License: Apache-2.0; see licenses/NOTICE for the bundled libraries\n").encode()
    files[f"{info}/WHEEL"] = f"Wheel-Version: 1.0\nGenerator: weir\nRoot-Is-Purelib: false\nTag: {tag}\n".encode()
    files[f"{info}/entry_points.txt"] = ENTRY_POINTS.encode()
    record = "".join(f"{name},sha256={base64.urlsafe_b64encode(hashlib.sha256(data).digest()).decode().rstrip('=')},{len(data)}\n"
                     for name, data in files.items())
    files[f"{info}/RECORD"] = f"{record}{info}/RECORD,,\n".encode()
    with zipfile.ZipFile(out / f"weir-{version}-{tag}.whl", "w") as wheel:
        for name, data in files.items():
            member = zipfile.ZipInfo(name)
            member.external_attr = (0o100755 if name.startswith("weir/bin/") else 0o100644) << 16
            wheel.writestr(member, data, zipfile.ZIP_DEFLATED)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("version")
    parser.add_argument("directory", type=Path)
    parser.add_argument("extension", type=Path, help="lib/_native.abi3.so of the build")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory() as scratch:
        root = Path(scratch, f"weir-{arguments.version}")
        unpack(arguments.directory, Path(scratch), root)
        add_libraries(root)
        run("tar", "--sort=name", "--owner=0", "--group=0", "-czf", arguments.directory / f"{root.name}-linux-{platform.machine()}.tar.gz",
            "-C", scratch, root.name)
        add_extension(root, arguments.extension)
        write_wheel(root, arguments.version, arguments.directory)


if __name__ == "__main__":
    main()
