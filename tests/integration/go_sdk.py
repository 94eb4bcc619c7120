#!/usr/bin/env python3
"""Amazon's SDK for Go makes a delivery stream and feeds it, in a network that has only loopback. scripts/setup-full builds the
program from tests/integration/go.

usage: go_sdk.py --bin DIR"""
from cluster import Cluster, alone, arguments_of, need_program, run_all, wait_until
from delivery import Folder
from tools import run_main, tool


def lines_arrive(cluster, program):
    lake = Folder(cluster)
    cluster.run(program)
    wait_until(lambda: sorted(int(line) for _, body in lake.objects("") for line in body.split()) == list(range(1000)), 60,
               "the folder has not each line once")


def main():
    options = arguments_of(__doc__)
    tool("go")
    program = need_program("go-firehose")
    alone()
    with Cluster(options.bin, controllers=1) as cluster:
        return run_all([("lines arrive", lambda: lines_arrive(cluster, program))])


if __name__ == "__main__":
    run_main(main)
