"""The packages of npm that scripts/setup-full installs from lock files, and our JavaScript programs beside them."""
import os
import shutil

from cluster import TREE, Failed, Skipped, expect, making, not_installed
from tools import tool

SOURCE = os.path.join(TREE, "tests", "conformance", "js")
FOLDER = os.path.join(TREE, "build", "conformance-js")  # the AWS SDK for JavaScript v3


def prepare(folder, program):
    """Copies a program of ours to the packages in `folder`, where node finds them. Raises Skipped or Failed as tools.tool() does."""
    tool("node")
    expect(os.path.isdir(os.path.join(folder, "node_modules")), not_installed(os.path.relpath(folder, TREE)))
    target = os.path.join(folder, os.path.basename(program))
    with making(folder):  # another test may be running it
        shutil.copy(program, target + ".new")
        os.rename(target + ".new", target)


def sdk(folder=FOLDER):
    """None when the folder has the SDK and smoke.mjs, else why it does not."""
    try:
        return prepare(folder, os.path.join(SOURCE, "smoke.mjs"))
    except (Failed, Skipped) as reason:
        return str(reason)
