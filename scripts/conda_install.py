#!/usr/bin/env python3
"""Installs packages of conda-forge into one prefix, for scripts/conda-install. Debian has no conda client, so this uses conda's library
py-rattler. Exits with 3, and prints why, if conda-forge has no such packages for this platform.

usage: conda_install.py PREFIX CACHE NAME==VERSION..."""
import argparse
import asyncio
import os
import sys
from pathlib import Path

import rattler  # type: ignore[import]
from rattler.exceptions import GatewayError, SolverError  # type: ignore[import]

UNAVAILABLE = 3
COMPLETE_PLATFORM = "linux-64"  # it has every pinned package, so a missing one is an error there


async def install(prefix: Path, cache: Path, specs: list[str]) -> int:
    platform = str(rattler.Subdir.current())
    try:
        records = await rattler.solve(["conda-forge"], specs, gateway=rattler.Gateway(cache / "index"),
                                      virtual_packages=rattler.VirtualPackage.detect())
    except GatewayError as error:
        print(f"conda-forge cannot be reached. Behind a proxy, set https_proxy, and SSL_CERT_FILE to its CA.\n{error}", file=sys.stderr)
        return 1
    except SolverError:
        if platform == COMPLETE_PLATFORM:
            raise
        print(f"conda-forge has no {' with '.join(specs)} for {platform}")
        return UNAVAILABLE
    await rattler.install(records, prefix, cache_dir=cache / "packages", execute_link_scripts=False, show_progress=False)
    return 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("prefix", type=Path)
    parser.add_argument("cache", type=Path)
    parser.add_argument("specs", nargs="+")
    arguments = parser.parse_args()
    return asyncio.run(install(arguments.prefix.resolve(), arguments.cache.resolve(), arguments.specs))


if __name__ == "__main__":
    status = main()
    # rattler's threads may still call into Python while it shuts down, which aborts the process after a good installation.
    sys.stdout.flush()
    os._exit(status)
