#!/usr/bin/env python3
"""Amazon's SDK for Go makes a delivery stream and feeds it, in a network that has only loopback. Compiling the SDK takes a minute, so
this runs only with WEIR_TEST_LONG=1.

usage: go_sdk.py --bin DIR"""
import os
import shutil
import subprocess
import sys

from cluster import TREE, Cluster, alone, arguments_of, expect, run_all, wait_until
from delivery import Folder

HOME = os.path.join(TREE, "build", "go")


def build():
    """Returns why it cannot be done, or None."""
    if not os.environ.get("WEIR_TEST_LONG") or not shutil.which("go"):
        return "it needs go, and WEIR_TEST_LONG"
    shutil.copytree(os.path.join(TREE, "tests", "integration", "go"), HOME, dirs_exist_ok=True)
    if subprocess.run(["go", "mod", "tidy"], cwd=HOME, capture_output=True, check=False).returncode != 0:
        return "the SDK cannot be downloaded"
    subprocess.run(["go", "build", "-buildvcs=false", "-o", "firehose"], cwd=HOME, check=True)
    return None


def lines_arrive(cluster):
    lake = Folder(cluster)
    done = subprocess.run([os.path.join(HOME, "firehose")], env=cluster.env, capture_output=True, text=True, check=False, timeout=120)
    expect(done.returncode == 0, done.stderr)
    wait_until(lambda: sorted(int(line) for _, body in lake.objects("") for line in body.split()) == list(range(1000)), 60,
               "the folder has not each line once")


def main():
    options = arguments_of(__doc__)
    if missing := None if os.environ.get("WEIR_TEST_ALONE") else build():
        print(f"0 passed, 0 failed\nskipped: {missing}")
        return 0
    alone()
    with Cluster(options.bin, controllers=1) as cluster:
        return run_all([("lines arrive", lambda: lines_arrive(cluster))])


if __name__ == "__main__":
    sys.exit(main())
