"""Finds the third-party programs that scripts/setup-full installs, and tells a machine that cannot have one from one that is not set up."""
import os
import sys

from cluster import TOOLS, Failed, Skipped, fail_all, need_program, skip_all

PREFIXES = os.path.dirname(TOOLS)  # each conda-forge package has its own prefix here
UNAVAILABLE = os.path.join(PREFIXES, "unavailable")  # one file for each program that this platform lacks, with the reason


def tool(name):
    """The path of a program. Raises Skipped if there is no such package for this platform, and Failed if it is not installed."""
    reason = os.path.join(UNAVAILABLE, name)
    if os.path.exists(reason):
        with open(reason, encoding="utf-8") as file:
            raise Skipped(file.read().strip())
    return need_program(name)


def run_main(main):
    """Exits with main()'s code. Skipped or Failed from outside a case is counted for the whole program."""
    name = os.path.basename(sys.argv[0])
    try:
        sys.exit(main())
    except Skipped as reason:
        sys.exit(skip_all(name, reason))
    except Failed as problem:
        sys.exit(fail_all(name, problem))
