#!/usr/bin/env python3
"""An application of the Kinesis Client Library goes from version 1 to 2 and to 3, through the states of that migration, back, and
forth again, in a network that has only loopback. It is always the same table of leases, and each version begins where the one
before it stood. Another one goes from the three tables of version 3.1 to the one of 3.5, back and forth in the same way.

This takes many minutes, most of them the library's own waiting.

usage: aws_migrations.py --bin DIR [--only WORDS]"""
import contextlib
import time

from cluster import Cluster, alone, arguments_of, expect, run_all, with_modules
from maven import Program, prepare
from neighbours import client
from tools import run_main

APPLICATION = "moving"
BATCH = 300


class Moving:
    """The stream, and how many lines were put and came."""

    def __init__(self, cluster):
        self.cluster, self.count, self.came = cluster, 0, []
        self.tables = client(cluster, "dynamodb")
        cluster.create("words", 2)

    def put(self):
        lines = "".join(f"{number}\n" for number in range(self.count, self.count + BATCH))
        self.cluster.run("weir", "put", "words", stdin=lines)
        self.count += BATCH

    def state(self):
        """Of the migration, as the library keeps it beside the leases."""
        item = self.tables.get_item(TableName=APPLICATION, Key={"leaseKey": {"S": "Migration3.0"}}).get("Item")
        return item["cv"]["S"] if item else None

    def start(self, version, *settings):
        print(f"        version {version} {' '.join(settings)}", flush=True)
        if version == "1.15.3":
            return Program(self.cluster, version, "FirstVersion", "words", APPLICATION)
        return Program(self.cluster, version, "Libraries", "words", 0, "polling",
                       settings=[f"-Dclient={version}", f"-Dapplication={APPLICATION}", *settings])

    def wait_read(self, program):
        """Every line that was put has come, to this program or to one before it."""
        program.wait("every line has come", lambda: {int(line[-1]) for line in self.came + program.of("polling", "record")} ==
                     set(range(self.count)))

    def wait_changed(self, program):
        """Version 3 takes over when its leader has seen all workers ready. The library chooses the leader by who has leases: when it
        starts, a minute later, and then every five minutes, so it may be the worker before for so long."""
        program.wait("version 3 works", lambda: self.state() == "CLIENT_VERSION_3X_WITH_ROLLBACK", seconds=900)

    def end(self, program):
        program.end()
        self.came += program.of("polling", "record")
        expect(["ended"] in program.said, f"the end of the program: {program.said[-3:]}")

    def turn(self, version, wanted):
        """What Amazon's migration tool does: it sets the state, and takes the index away when version 2 is to come back."""
        at = {"TableName": APPLICATION, "Key": {"leaseKey": {"S": "Migration3.0"}}}
        old = self.tables.get_item(**at)["Item"]
        entry = {"M": {name: old[name] for name in ("cv", "mb", "mts")}}
        now = str(int(time.time() * 1000))
        self.tables.update_item(
            **at, UpdateExpression="SET cv = :to, mb = :tool, mts = :now, h = list_append(:entry, if_not_exists(h, :none))",
            ConditionExpression="cv IN (:from, :to)", ReturnValues="UPDATED_OLD", ExpressionAttributeValues={
                ":to": {"S": wanted}, ":from": {"S": version}, ":tool": {"S": "tool"}, ":now": {"N": now}, ":entry": {"L": [entry]},
                ":none": {"L": []}})
        if wanted == "CLIENT_VERSION_2X":
            self.tables.update_table(TableName=APPLICATION, GlobalSecondaryIndexUpdates=[
                {"Delete": {"IndexName": "LeaseOwnerToLeaseKeyIndex"}}])


def an_application_goes_through_every_version(cluster):
    moving = Moving(cluster)
    compatible = "-Dversion=CLIENT_VERSION_CONFIG_COMPATIBLE_WITH_2X"
    for version in ("1.15.3", "2.7.2"):
        moving.put()
        program = moving.start(version)
        moving.wait_read(program)
        moving.end(program)
        expect(moving.state() is None, f"version {version} has a migration")
    moving.put()
    program = moving.start("3.5.1", compatible)
    program.wait("the migration begins", lambda: moving.state() == "CLIENT_VERSION_UPGRADE_FROM_2X")
    moving.wait_read(program)
    moving.wait_changed(program)
    moving.put()
    moving.wait_read(program)
    print("        back", flush=True)
    moving.turn("CLIENT_VERSION_3X_WITH_ROLLBACK", "CLIENT_VERSION_2X")
    moving.put()
    moving.wait_read(program)
    moving.end(program)
    # It stays version 3's program, which works as version 2 did: that one's cannot read a table in which there is more than leases.
    expect(moving.state() == "CLIENT_VERSION_2X", f"the migration's state after the way back: {moving.state()}")
    moving.turn("CLIENT_VERSION_2X", "CLIENT_VERSION_UPGRADE_FROM_2X")
    moving.put()
    program = moving.start("3.5.1", compatible)
    moving.wait_changed(program)
    moving.put()
    moving.wait_read(program)
    moving.end(program)
    moving.put()
    program = moving.start("3.5.1", "-Dversion=CLIENT_VERSION_CONFIG_3X")
    program.wait("the migration is over", lambda: moving.state() == "CLIENT_VERSION_3X")
    moving.wait_read(program)
    moving.end(program)
    kinds = {app["application"]: app["kind"] for app in cluster.json("weirctl", "app", "list")["applications"]}
    expect(kinds[APPLICATION] == "kcl 3 (from 2)", f"weirctl app list: {kinds}")
    return f"{moving.count} lines, {len(moving.came) - moving.count} of them twice"


def wait_tables(moving, program, wanted):
    """Until the migration of tables has this state. Each one before it has to rest for an hour or more: it is dated back."""
    at = {"TableName": f"{APPLICATION}-CoordinatorState", "Key": {"key": {"S": "TableMigration3.5"}}}

    def has_come():
        time.sleep(1)
        item = moving.tables.get_item(**at).get("Item")
        if not item or item["tm"]["S"].endswith(wanted):
            return bool(item)
        if item["tm"]["S"].endswith("PENDING") and wanted == "DEPLOYED":
            return False  # the way back
        with contextlib.suppress(moving.tables.exceptions.ConditionalCheckFailedException):
            moving.tables.update_item(**at, UpdateExpression="SET mts = :then", ConditionExpression="tm = :state", ExpressionAttributeValues={
                ":then": {"N": str(int(time.time() - 8 * 86400) * 1000)}, ":state": item["tm"]})
        return False

    program.wait(f"the tables are {wanted}", has_come, seconds=900)
    print(f"        {wanted}", flush=True)


def three_tables_become_one(cluster):
    moving = Moving(cluster)
    for version, one_table, states in (("3.1.1", False, ()), ("3.5.1", False, ("INIT", "DEPLOYED")), ("3.5.1", True, ("PENDING",)),
                                       ("3.5.1", False, ("DEPLOYED",)), ("3.5.1", True, ("PENDING", "COMPLETE"))):
        program = moving.start(version, f"-DoneTable={one_table}")
        for state in states:
            moving.put()
            wait_tables(moving, program, state)
        moving.put()
        moving.wait_read(program)
        moving.end(program)
    for table in ("CoordinatorState", "WorkerMetricStats"):
        moving.tables.delete_table(TableName=f"{APPLICATION}-{table}")
    moving.put()
    program = moving.start("3.5.1", "-DoneTable=true")
    moving.wait_read(program)
    moving.end(program)
    expect(moving.tables.list_tables()["TableNames"] == [APPLICATION], "it needs more than one table")
    expect(len(moving.came) == moving.count, f"{len(moving.came) - moving.count} lines came again")
    return f"{moving.count} lines, each once"


def main():
    options = arguments_of(__doc__, "--only")
    with_modules(["boto3"], ["boto3"])
    alone()
    prepare("1.15.3", "FirstVersion.java")
    for version in ("2.7.2", "3.1.1", "3.5.1"):
        prepare(version, "Libraries.java")

    def in_a_cluster(test):
        with Cluster(options.bin) as cluster:
            return test(cluster)

    return run_all([(test.__name__, lambda test=test: in_a_cluster(test))
                    for test in (three_tables_become_one, an_application_goes_through_every_version) if options.only in test.__name__])


if __name__ == "__main__":
    run_main(main)
