#!/usr/bin/env python3
"""Flink's own source and sink for Kinesis, in a network that has only loopback: one by polling and one with enhanced fan-out copy a
stream while a shard of it splits. Their key may do nothing but assume a role.

usage: flink.py --bin DIR"""
from cluster import Cluster, alone, arguments_of, run_all, with_modules
from iam import World, role_for
from maven import OPENED, Program, prepare
from tools import run_main

COUNT = 1000
MODES = "polling", "fan-out"


def put(cluster, numbers):
    cluster.run("weir", "put", "words", stdin="".join(f"{number}\n" for number in numbers))


def flink_copies_a_stream(cluster):
    for stream in ("words", *(f"words-{mode}" for mode in MODES)):
        cluster.create(stream, 2)
    put(cluster, range(COUNT))

    def copied(mode):
        return cluster.run("weir", "get", f"words-{mode}").stdout.split()

    role, env = role_for(World(cluster), "kinesis:*")
    job = Program(cluster, "flink", "Flink", "words", *MODES, settings=[*OPENED, f"-Drole={role}"], env=env)
    try:
        for mode in MODES:
            job.wait(f"the first lines are copied by {mode}", lambda mode=mode: len({*copied(mode)}) == COUNT)
        cluster.run("weirctl", "shard", "split", "words", "shardId-000000000000")
        put(cluster, range(COUNT, 2 * COUNT))
        for mode in MODES:
            job.wait(f"every line is copied by {mode}", lambda mode=mode: {*copied(mode)} == {str(number) for number in range(2 * COUNT)})
    finally:
        job.kill()
    twice = [len(copied(mode)) - 2 * COUNT for mode in MODES]
    return f"{2 * COUNT} lines; came twice: {twice[0]} by polling, {twice[1]} by fan-out"


def main():
    options = arguments_of(__doc__)
    with_modules(["boto3"], ["boto3"])
    alone()
    prepare("flink", "Flink.java")
    with Cluster(options.bin) as cluster:
        return run_all([("flink_copies_a_stream", lambda: flink_copies_a_stream(cluster))])


if __name__ == "__main__":
    run_main(main)
