#!/usr/bin/env python3
"""Makes the tarball and the wheels from the Debian packages in a directory and the Python extension module, for scripts/release.

The programs find their libraries in lib/weir (docs/decisions/0066-releases.md), and the module its own in lib/python."""
from __future__ import annotations

import argparse
import base64
import hashlib
import json
import platform
import re
import shutil
import subprocess
import sys
import tempfile
import tomllib
import zipfile
from pathlib import Path

TREE = Path(__file__).resolve().parent.parent
NOTICE = """Weir is under the Apache License 2.0 (LICENSE). console/ has the licences of what is compiled into weir-console.

The libraries in lib/weir are unchanged files of Debian, and can be replaced. PACKAGE.copyright has the terms of each, and
common-licenses/ the texts that those refer to. On Debian, `apt-get source SOURCE=VERSION` gets the source code.

LIBRARY PACKAGE SOURCE=VERSION
"""
CLIENT_NOTICE = "Weir is under the Apache License 2.0 (LICENSE).\n"
WHEEL_NOTICE = """
The libraries in lib/python have other names and another search path than their originals, and OpenSSL has another directory.
These libraries come from the following packages, whatever is said above. Each package's terms are in a file or directory of its name.

LIBRARY PACKAGE VERSION ORIGIN
"""
GLIBC = "libc", "libm", "libdl", "libpthread", "librt"
OLDEST_TESTED = 28  # glibc 2.28
# Debian 12's builds of these need a glibc later than 2.34. The wheel takes the first from the system, as manylinux allows.
FROM_THE_SYSTEM = "libstdc++.so.6", "libgcc_s.so.1"
FROM_CONDA = "libexpat.so.1", "libjq.so.1"
SCRIPTS = "[console_scripts]\nweir = weir:run_weir\nweirctl = weir:run_weirctl\n\n"
PLUGINS = "[pytest11]\nweir = weir.fixtures\n"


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


def debians_copy(name: str) -> str:
    """The file of libgcc or libstdc++ that a package has. A newer compiler may have put its own first, or turned the link to it."""
    owned = re.findall(r": (/\S+)$", run("dpkg-query", "--search", f"*/{platform.machine()}-linux-gnu/{name}*"), re.M)
    return next(path for path in owned if "/gdb/" not in path and not Path(path).is_symlink())


def add_libraries(root: Path) -> None:
    """Copies what the programs load, each with its licence."""
    licences, notice = root / "licenses", NOTICE
    shutil.copytree("/usr/share/common-licenses", licences / "common-licenses")
    shutil.move(root / "share/weir-console/licenses", licences / "console")
    (root / "share/weir-console").rmdir()
    shutil.copy(TREE / "LICENSE", licences)
    (root / "lib/weir").mkdir()
    for name, found in libraries_of(*root.glob("bin/*")):
        path = debians_copy(name) if name in FROM_THE_SYSTEM else found
        package, source = run("dpkg-query", "--show", "--showformat=${Package} ${source:Package}=${source:Version}", package_of(Path(path))).split()
        if package != "libc6":
            shutil.copy(path, root / "lib/weir" / name)
            shutil.copy(f"/usr/share/doc/{package}/copyright", licences / f"{package}.copyright")
            notice += f"{name} {package} {source}\n"
    (licences / "NOTICE").write_text(notice)


def copy_library(library: Path, to: Path, root: Path) -> None:
    """Copies a library of Debian or of a conda prefix into a wheel, with its licence."""
    library, licences = library.resolve(), root / "licenses"
    prefix, data = library.parent.parent, library.read_bytes()
    licences.mkdir(exist_ok=True)
    if (prefix / "conda-meta").is_dir():
        packages = (json.loads(path.read_text()) for path in prefix.glob("conda-meta/*.json"))
        package = next(package for package in packages if f"lib/{library.name}" in package["files"])
        shutil.copytree(Path(package["extracted_package_dir"], "info/licenses"), licences / f"conda-{package['name']}", dirs_exist_ok=True)
        origin = f"conda-{package['name']} {package['version']} conda-forge"
        # OpenSSL loads its configuration from the prefix. On other machines, anybody might own that path.
        data = re.sub(re.escape(bytes(prefix)) + rb"[^\0]*", lambda text: text[0].replace(bytes(prefix), b"/usr/lib").ljust(len(text[0]), b"\0"), data)
    else:
        name, version = run("dpkg-query", "--show", "--showformat=${Package} ${Version}", package_of(library)).split()
        shutil.copy(f"/usr/share/doc/{name}/copyright", licences / f"{name}.copyright")
        shutil.copytree("/usr/share/common-licenses", licences / "common-licenses", dirs_exist_ok=True)
        origin = f"{name} {version} Debian"
    to.write_bytes(data)
    with (licences / "NOTICE").open("a") as notice:
        notice.write(f"{to.relative_to(root)} {origin}\n")


def prepare_for_wheel(root: Path, conda: Path | None) -> None:
    """Changes the tarball's files."""
    with (root / "licenses/NOTICE").open("a") as notice:
        notice.write(WHEEL_NOTICE)
    for name in FROM_THE_SYSTEM:
        (root / "lib/weir" / name).unlink()
    if conda:
        for name in FROM_CONDA:
            copy_library(conda / "lib" / name, root / "lib/weir" / name, root)


def add_extension(root: Path, extension: Path) -> None:
    """Its libraries get names of their own. A process loads one library of each name, and Python's ssl needs its own OpenSSL."""
    folder = root / "lib/python"
    folder.mkdir(parents=True)
    libraries = {name: path for name, path in libraries_of(extension) if name.partition(".")[0] not in GLIBC}
    renames = [word for name in libraries for word in ("--replace-needed", name, f"weir-{name}")]
    for name, path in libraries.items():
        copy = folder / f"weir-{name}"
        copy_library(Path(path), copy, root)
        run("strip", "--strip-unneeded", copy)
        for change in ["--set-soname", copy.name], renames, ["--set-rpath", "$ORIGIN"]:  # patchelf 0.14 cannot combine them
            run("patchelf", *change, copy)
    run("strip", "-o", root / extension.name, extension)
    for change in renames, ["--set-rpath", "$ORIGIN/lib/python"]:
        run("patchelf", *change, root / extension.name)


def platform_tag(root: Path) -> str:
    """It names the oldest glibc that will do, so that pip rejects the wheel where it cannot run."""
    versions = run("readelf", "--version-info", *root.glob("bin/*"), *root.glob("lib/weir/*"), *root.glob("lib/python/*"), *root.glob("*.so"))
    minor = max(OLDEST_TESTED, *map(int, re.findall(r"Name: GLIBC_2\.(\d+)", versions)))
    return f"manylinux_2_{minor}_{platform.machine()}"


def write_wheel(root: Path, version: str, out: Path) -> None:
    """Without programs, it is weir-client. The metadata are those of the two pyproject.toml.

    The tag is not abi3, because the programs and fixtures also serve interpreters that cannot load the extension."""
    has_programs = (root / "bin").is_dir()
    project = "weir" if has_programs else "weir_client"
    summary = ", and Kinesis, SQS, SNS and Firehose on your own machine with a pytest fixture" if has_programs else ""
    tag, info = f"py3-none-{platform_tag(root)}", f"{project}-{version}.dist-info"
    python = tomllib.loads((TREE / "pyproject.toml").read_text())["project"]["requires-python"]
    parts = [*(("weir", TREE / "client/python/weir", pattern) for pattern in ("*.py", "*.pyi", "py.typed")),
             *(("weir", root, pattern) for pattern in ("*.so", "bin/*", "lib/weir/*", "lib/python/*")), (info, root, "licenses/**/*")]
    files = {f"{folder}/{path.relative_to(base)}": path.read_bytes()
             for folder, base, pattern in parts for path in sorted(base.glob(pattern)) if path.is_file()}
    files[f"{info}/METADATA"] = (f"Metadata-Version: 2.1\nName: {project.replace('_', '-')}\nVersion: {version}\nRequires-Python: {python}\n"
                                 f"Summary: Weir's client{summary}\n"
                                 "License: Apache-2.0; see licenses/NOTICE for the bundled libraries\n").encode()
    files[f"{info}/WHEEL"] = f"Wheel-Version: 1.0\nGenerator: weir\nRoot-Is-Purelib: false\nTag: {tag}\n".encode()
    files[f"{info}/entry_points.txt"] = (SCRIPTS + PLUGINS if has_programs else PLUGINS).encode()
    record = "".join(f"{name},sha256={base64.urlsafe_b64encode(hashlib.sha256(data).digest()).decode().rstrip('=')},{len(data)}\n"
                     for name, data in files.items())
    files[f"{info}/RECORD"] = f"{record}{info}/RECORD,,\n".encode()
    with zipfile.ZipFile(out / f"{project}-{version}-{tag}.whl", "w") as wheel:
        for name, data in files.items():
            member = zipfile.ZipInfo(name)
            member.external_attr = (0o100755 if name.startswith("weir/bin/") else 0o100644) << 16
            wheel.writestr(member, data, zipfile.ZIP_DEFLATED)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("version")
    parser.add_argument("directory", type=Path)
    parser.add_argument("extension", type=Path, help="lib/_native.abi3.so of the build")
    parser.add_argument("--conda", type=Path, help="a prefix with libraries for an older glibc")
    arguments = parser.parse_args()
    with tempfile.TemporaryDirectory() as scratch:
        root = Path(scratch, f"weir-{arguments.version}")
        unpack(arguments.directory, Path(scratch), root)
        add_libraries(root)
        run("tar", "--sort=name", "--owner=0", "--group=0", "-czf", arguments.directory / f"{root.name}-linux-{platform.machine()}.tar.gz",
            "-C", scratch, root.name)
        client = Path(scratch, "client")
        (client / "licenses").mkdir(parents=True)
        shutil.copy(TREE / "LICENSE", client / "licenses")
        (client / "licenses/NOTICE").write_text(CLIENT_NOTICE + WHEEL_NOTICE)
        prepare_for_wheel(root, arguments.conda)
        for contents in root, client:
            add_extension(contents, arguments.extension)
            write_wheel(contents, arguments.version, arguments.directory)


if __name__ == "__main__":
    main()
