#!/usr/bin/env python3
"""Amazon's own libraries as they are, with nothing from AWS: the Kinesis Producer Library writes, aggregated, and the Kinesis Client
Library reads, once by polling and once with enhanced fan-out, while a shard splits, and a broker and the active controller are killed.
Their leases and their metrics are the cluster's affair, too: the network has only loopback.

usage: aws_libraries.py --bin DIR [--only VERSION]     3.5.1 or 2.7.2 of the client library"""
import urllib.request

from cluster import Cluster, alone, arguments_of, expect, run_all
from maven import Program, prepare
from tools import run_main

COUNT = 10000


def check(program, mode):
    """Every line, with its key; children begin when their parent has ended. Returns how many came twice."""
    records = program.of(mode, "record")
    for _shard, key, *data in records:
        expect(data[0] == key, f"{mode}: {data} came with the key {key}")
    numbers = {int(record[3]) for record in records}
    expect(numbers == set(range(COUNT)), f"{mode}: {len(numbers)} of {COUNT} lines")
    order = [line[1:3] for line in program.said if line[0] == mode and line[1] in ("begin", "end")]
    parent, children = "shardId-000000000000", ("shardId-000000000002", "shardId-000000000003")
    for child in children:
        expect(order.index(["end", parent]) < order.index(["begin", child]), f"{mode}: {child} began before its parent had ended")
    return len(records) - COUNT


def client_metrics(cluster):
    """What every broker shows of the metrics that clients have sent."""
    pages = [f"{page}/clients" for page in cluster.env["WEIR_METRICS"].split(",")]
    text = ""
    for page in pages:
        try:
            with urllib.request.urlopen(page, timeout=10) as answer:
                text += answer.read().decode()
        except OSError:
            continue  # a controller has no such page
    return text


def check_applications(cluster, program):
    """weirctl shows them beside ours: owners, and how far each is behind."""
    apps = {app["application"]: app for app in cluster.json("weirctl", "app", "list")["applications"]}
    for mode in ("polling", "fan-out"):
        app = apps[f"orders-{mode}-3.5.1"]
        expect((app["kind"], app["workers"], app["unowned"]) == ("kcl 3", 1, 0), f"weirctl app list: {app}")

        def leases(name=app["application"]):
            return cluster.json("weirctl", "app", "describe", name)["leases"]

        expect({lease["stream"] for lease in leases()} == {"orders"} and len(leases()) == 4, f"weirctl app describe: {leases()}")
        # A shard whose leader has just changed has no lag for a moment.
        program.wait("weirctl app describe has owners and lags",
                     lambda: all(lease["lag_records"] is not None and lease["owner"] for lease in leases()))


def the_producer_library_writes_and_the_client_library_reads(cluster):
    cluster.create("orders", 2)
    program = Program(cluster, "3.5.1", "Libraries", "orders", COUNT, "polling", "fan-out", settings=["-Dclient=3.5.1"])
    try:
        program.wait_put(3000)
        cluster.run("weirctl", "shard", "split", "orders", "shardId-000000000000")
        program.wait_put(6000)
        killed = cluster.shards("orders")[1]["leader"]
        cluster.local("kill", killed)
        program.wait("every record is acknowledged", lambda: ["acknowledged", str(COUNT)] in program.said)
        cluster.local("start", killed)
        active = cluster.active_controller()
        cluster.local("kill", active)
        cluster.local("start", active)
        for mode in ("polling", "fan-out"):
            program.wait(f"every record has come by {mode}",
                         lambda mode=mode: len({line[3] for line in program.of(mode, "record")}) == COUNT)
        for metric in ("MillisBehindLatest", "UserRecordsPut"):
            program.wait(f"the metric {metric}", lambda metric=metric: f'metric="{metric}"' in client_metrics(cluster))
        lost = [line for line in program.said if line[1:2] == ["lost"]]
        expect(not lost, f"the only worker of each application lost leases: {lost}")
        check_applications(cluster, program)
    finally:
        program.end()
    expect(program.said.count(["ended"]) == 2, f"the end of the program: {program.said[-6:]}")
    twice = [check(program, mode) for mode in ("polling", "fan-out")]
    ours = cluster.run("weir", "get", "orders", "--deaggregate").stdout.splitlines()
    expect(len({*ours}) == COUNT, f"our reader: {len({*ours})} of {COUNT} lines")
    return f"{COUNT} records; came twice: {twice[0]} by polling, {twice[1]} by fan-out, {len(ours) - COUNT} to our reader"


def the_client_library_of_before_reads(cluster):
    """Version 2, on what is there already: both shards that were split, and their children."""
    program = Program(cluster, "2.7.2", "Libraries", "orders", 0, "polling", settings=["-Dclient=2.7.2"])
    try:
        program.wait("every record has come", lambda: len({line[3] for line in program.of("polling", "record")}) == COUNT)
    finally:
        program.end()
    expect(program.said.count(["ended"]) == 1, f"the end of the program: {program.said[-6:]}")
    return f"{check(program, 'polling')} came twice"


def main():
    options = arguments_of(__doc__, "--only")
    tests = {"3.5.1": the_producer_library_writes_and_the_client_library_reads, "2.7.2": the_client_library_of_before_reads}
    tests = {version: test for version, test in tests.items() if options.only in version}
    alone()
    for version in tests:
        prepare(version, "Libraries.java")
    with Cluster(options.bin) as cluster:
        return run_all([(test.__name__, lambda test=test: test(cluster)) for test in tests.values()])


if __name__ == "__main__":
    run_main(main)
