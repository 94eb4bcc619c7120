"""Finds the third-party programs that scripts/setup-full installs, and tells a machine that cannot have one from one that is not set up."""
import os

from cluster import TOOLS, Skipped, need_program

PREFIXES = os.path.dirname(TOOLS)  # each conda-forge package has its own prefix here
UNAVAILABLE = os.path.join(PREFIXES, "unavailable")  # one file for each program that this platform lacks, with the reason


def tool(name):
    """The path of a program. Raises Skipped if there is no such package for this platform, and Failed if it is not installed."""
    reason = os.path.join(UNAVAILABLE, name)
    if os.path.exists(reason):
        with open(reason, encoding="utf-8") as file:
            raise Skipped(file.read().strip())
    return need_program(name)
