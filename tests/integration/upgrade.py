#!/usr/bin/env python3
"""usage: upgrade.py BIN: a cluster of the last release, under load of native clients and of boto3, is upgraded process by process
to the programs in BIN while the upgrade is held. It goes all the way back, is upgraded again, and finishes. No request fails, nothing is
lost or doubled, and every call is judged as before. Afterwards a broker of the last release is turned away.

old_programs.py builds the release. Where the history does not have it (a shallow clone, a tarball) the case is skipped."""
import collections
import itertools
import json
import os
import subprocess
import sys
from unittest import mock

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
from cluster import Cluster, expect, patient, run_all, wait_until  # noqa: E402
from harness.load import Load  # noqa: E402
from harness.steady_load import Native, Sdk  # noqa: E402
from iam import World, certificate, put  # noqa: E402
from kinesis_api import with_boto3  # noqa: E402
from old_programs import programs_of, releases  # noqa: E402

BIN = os.path.abspath(sys.argv[1] if len(sys.argv) > 1 else "build/release/bin")



def program_of(cluster, name):
    return os.readlink(f"/proc/{cluster.local('pid', name).strip()}/exe")


def expect_programs(cluster, directory, names):
    for name in names:
        expect(program_of(cluster, name) == os.path.realpath(os.path.join(directory, "weir-" + name.split("-")[0])),
               f"{name} runs {program_of(cluster, name)}, not that of {directory}")


def wait_for_progress(loads, lines=50):
    """Until every native load has had so many more lines acknowledged."""
    goals = [(load, load.acks.count + lines) for load in loads]
    wait_until(lambda: all(load.acks.count >= goal for load, goal in goals), 60, "the native clients go on")


def check(cluster):
    """What `weirctl upgrade check` of the newer tools says: exit code and JSON."""
    result = cluster.run(os.path.join(BIN, "weirctl"), "upgrade", "check", "--json", check=False)
    expect(result.returncode in (0, 1), f"upgrade check: {result}")
    return result.returncode, json.loads(result.stdout)


def wait_safe(cluster, seconds=60):
    said = {}

    def is_safe():
        code, answer = check(cluster)
        said.update(answer)
        return code == 0

    wait_until(is_safe, seconds, lambda: f"not safe after {seconds} s: {said['reasons']}", every=0.2)
    return said


def expect_formats(said):
    """Every process tells what it writes and reads, as docs/operating/upgrades.md has it."""
    for process in said["processes"]:
        kind = process["name"].split("-")[0]
        names = {f["name"] for f in process["formats"]}
        wanted = {"protocol", "journal", "directory", "batch"} if kind == "broker" else {"protocol", "raft-log", "state", "backup"}
        expect(wanted <= names, f"{process['name']} tells its formats: {sorted(names)}")
        expect(all(0 < f["oldest"] <= f["writes"] for f in process["formats"]), f"formats of {process['name']}: {process['formats']}")


class Rights(Load):
    """Tries at every broker, again and again, what a stream's policy denies to a key and its session, and what it does not; and puts
    with a user's certificate."""

    def __init__(self, cluster):
        super().__init__()
        self.cluster, self.answers = cluster, collections.Counter()
        world, made = World(cluster), cluster.json("weirctl", "key", "create", "--name", "bob")
        key = made["access_key_id"], made["secret_access_key"]
        made = json.loads(cluster.run("weirctl", "key", "session", "--json",
                                      env=dict(cluster.env, AWS_ACCESS_KEY_ID=key[0], AWS_SECRET_ACCESS_KEY=key[1])).stdout)
        session = made["AccessKeyId"], made["SecretAccessKey"], made["SessionToken"]
        self.clients = [world.client("kinesis", who, broker, attempts=1) for who in (key, session) for broker in range(3)]
        for stream in ("open", "closed"):
            cluster.create(stream, 1)
        arn = "arn:aws:kinesis:us-east-1:000000000000:stream/closed"
        world.client("kinesis").put_resource_policy(ResourceARN=arn, Policy=json.dumps({"Version": "2012-10-17", "Statement": [
            {"Effect": "Deny", "Principal": {"AWS": "*"}, "Action": "kinesis:Put*", "Resource": arn}]}))
        self.native = certificate(cluster)
        self.wanted = {("open", "allowed"), ("closed", "AccessDeniedException"), ("native", "denied")}
        wait_until(lambda: set(self.attempts()) == self.wanted, 60, lambda: f"before the upgrade: {set(self.attempts())}")
        self.repeat(0.05, lambda _: self.answers.update(self.attempts()))

    def attempts(self):
        from botocore.exceptions import BotoCoreError, ClientError
        for client, stream in itertools.product(self.clients, ("open", "closed")):
            try:
                put(client, stream)
                yield stream, "allowed"
            except ClientError as problem:
                if problem.response["ResponseMetadata"]["HTTPStatusCode"] < 500:
                    yield stream, problem.response["Error"]["Code"]
            except BotoCoreError:
                pass  # this broker restarts
        result = self.cluster.run("weir", "put", "closed", stdin="1\n", env=self.native, check=False)
        yield "native", "allowed" if result.returncode == 0 else "denied" if "not authorized" in result.stderr else result.stderr

    def verdict(self):
        self.finish()
        expect(set(self.answers) == self.wanted, f"rights have changed: {self.answers}")
        return f"{self.answers.total()} calls were judged as before"


def roll(cluster, programs, names, loads):
    for name in names:
        cluster.local("restart", name, "--bin", programs)
    expect_programs(cluster, programs, names)
    wait_for_progress(loads)


def a_broker_cannot_return(cluster, old):
    cluster.local("term", "broker-1")
    result = subprocess.run([os.path.join(old, "weir-broker"), "--config", os.path.join(cluster.dir, "broker-1", "config")],
                            capture_output=True, text=True, timeout=patient(60), check=False)
    expect(result.returncode == 1 and "upgrade is finished" in result.stderr, f"the older broker exits with {result.returncode}: {result.stderr}")
    cluster.local("start", "broker-1")
    wait_safe(cluster)


def the_last_release_is_upgraded_under_load():
    old = programs_of(releases()[-1])
    with Cluster(old) as c:
        for stream in ("orders", "returns", "clicks"):
            c.create(stream, 6 if stream == "clicks" else 3)
            c.wait_in_sync(stream)
        loads = [Native(c, "orders", "older", bin_dir=old, rate=50), Native(c, "returns", "newer", bin_dir=BIN, rate=50)]
        rights, sdk = Rights(c), Sdk(c, "clicks")
        wait_for_progress(loads, 100)
        controllers, brokers = c.names()[:c.controllers], c.names()[c.controllers:]
        workers = [name for kind in ("delivery", "analyst", "archivist") for name in c.workers(kind)]
        with mock.patch.dict(os.environ, WEIR_HOLD_UPGRADE="true"):
            roll(c, BIN, brokers + controllers + workers, loads)
        way_back = wait_safe(c)["way_back"]
        expect(way_back == {"possible": True, "formats_of": "1.3", "ended_by": "finish"}, f"the upgrade is not held: {way_back}")
        roll(c, old, workers + controllers + brokers, loads)

        c.local("rolling-restart", "--bin", BIN)
        c.bin = BIN
        c.load_env()
        expect_programs(c, BIN, c.names() + workers)
        c.run("weirctl", "upgrade", "finish")
        after = wait_safe(c)
        expect(not after["way_back"]["possible"], f"the upgrade is not finished: {after['way_back']}")
        expect_formats(after)
        wait_for_progress(loads, 100)
        sdk.stop()  # a broker that is turned away is gone for longer than an SDK with one endpoint tries
        a_broker_cannot_return(c, old)
        wait_for_progress(loads)
        verdict = rights.verdict()
        for load in loads:
            load.end()
        return "\n    ".join([verdict, *(f"{load.name} native client: {load.figures()}" for load in loads), sdk.figures()])


def main():
    with_boto3()
    Cluster.journal_file_bytes = None
    return run_all([("the last release is upgraded under load", the_last_release_is_upgraded_under_load)])


if __name__ == "__main__":
    sys.exit(main())
