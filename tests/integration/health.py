#!/usr/bin/env python3
"""What weirctl tells an operator is true: health, status, top, events and lag, on a cluster with one fault after another.

usage: health.py --bin DIR [--only NAME]"""
import contextlib
import functools
import json
import os
import re
import shutil
import signal
import sys
import tempfile
import time

from cluster import FAKETIME, LOCAL, TREE, Cluster, alone, arguments_of, expect, not_installed, run_all, wait_until

CA_CONFIG = """[ca]
default_ca = short
[short]
database = index
new_certs_dir = .
rand_serial = yes
serial = serial
default_md = sha256
copy_extensions = copy
policy = any
[any]
commonName = optional
"""


def health(cluster):
    result = cluster.run("weirctl", "health", "--json", check=False)
    expect(result.stdout, f"health exited {result.returncode}: {result.stderr}")
    report = json.loads(result.stdout)
    expect(result.returncode == (0 if report["healthy"] else 1), f"exit code {result.returncode} with {report}")
    return report


def wait_finding(cluster, text):
    """The report of health, and its first finding with this text."""
    def found():
        report = health(cluster)
        return next(((report, finding) for finding in report["findings"] if text in finding["what"]), None)
    return wait_until(found, 40, lambda: f"no finding has '{text}': {health(cluster)}", every=0.3)


def wait_healthy(cluster):
    """But for the disk of the machine that runs the test, which may be nearly full."""
    wait_until(lambda: all("percent of its disk" in finding["what"] for finding in health(cluster)["findings"]), 60,
               lambda: f"not healthy: {health(cluster)}", every=0.3)


def wait_event(cluster, pattern):
    def events():
        return cluster.run("weirctl", "events").stdout
    return wait_until(lambda: re.search(pattern, events()), 30, lambda: f"no event matches '{pattern}': {events()}", every=0.3)


def call_aws(cluster, service, target, body):
    env = cluster.env
    return json.loads(cluster.run(
        "curl", "-sS", "--max-time", "20", "--cacert", env["AWS_CA_BUNDLE"], "--aws-sigv4", f"aws:amz:{env['AWS_REGION']}:{service}",
        "--user", f"{env['AWS_ACCESS_KEY_ID']}:{env['AWS_SECRET_ACCESS_KEY']}", "-H", f"X-Amz-Target: {target}",
        "-H", f"Content-Type: application/x-amz-json-1.{int(service == 'kinesis')}", "-d", json.dumps(body),
        env["WEIR_KINESIS_ENDPOINT"] + "/").stdout or "{}")


def make_kcl_application(cluster, name, checkpoint):
    call_aws(cluster, "dynamodb", "DynamoDB_20120810.CreateTable", {
        "TableName": name, "BillingMode": "PAY_PER_REQUEST", "KeySchema": [{"AttributeName": "leaseKey", "KeyType": "HASH"}],
        "AttributeDefinitions": [{"AttributeName": "leaseKey", "AttributeType": "S"}]})
    call_aws(cluster, "dynamodb", "DynamoDB_20120810.PutItem", {"TableName": name, "Item": {
        "leaseKey": {"S": "shardId-000000000000"}, "leaseCounter": {"N": "1"}, "checkpoint": {"S": checkpoint}}})


def lag_counts_records(cluster):
    """Also of a KCL application with the name of a native one, and after a split."""
    def move_leader():
        for broker in cluster.shards("jobs")[0]["replicas"]:
            cluster.run("weirctl", "leader", "move", "jobs", "0", broker["broker"])

    def listed():
        return {app["kind"]: app["records_behind"] for app in cluster.json("weirctl", "app", "list")["applications"]}
    cluster.create("jobs", 1)
    cluster.run("weir", "put", "jobs", stdin="one\ntwo\n")
    cluster.run("weir", "consume", "nightly", "jobs", "--count", "2")
    move_leader()
    wait_healthy(cluster)
    cluster.run("weir", "put", "jobs", stdin="three\n")
    move_leader()
    lease = cluster.json("weirctl", "app", "describe", "nightly")["leases"][0]
    expect(lease["lag_records"] == 1, f"one record is unread: {lease}")
    report, finding = wait_finding(cluster, "application nightly is not reading 1 of 1 shards: 1 record waits")
    expect(report["takes_records"] and finding["severity"] == "warning", f"one record waits: {report}")
    make_kcl_application(cluster, "nightly", json.loads(cluster.run("weir", "get", "jobs", "--json").stdout.splitlines()[0])["sequence_number"])
    wait_until(lambda: listed() == {"weir": 1, "kcl 1/2": 2}, 30, lambda: f"app list: {listed()}")
    wait_finding(cluster, "2 records wait")
    metrics = cluster.run("weirctl", "metrics", "all").stdout
    expect('weir_lease_behind_records{application="nightly",stream="jobs",shard="shardId-000000000000",kind="kcl"} 2' in metrics,
           "the KCL application has no metric")
    ages = re.findall(r'^kinesis_get_records_iterator_age_milliseconds{stream="jobs"} (\S+)', metrics, re.M)
    expect(not any(map(float, ages)), f"the reads of health count as a consumer's: {ages}")
    cluster.run("weirctl", "shard", "split", "jobs", "0")
    leases = cluster.json("weirctl", "app", "describe", "nightly")["leases"]
    expect(sum(lease["lag_records"] for lease in leases) == 1, f"after a split: {leases}")
    cluster.run("weir", "put", "jobs", stdin="four\nfive\n")
    wait_finding(cluster, "of 3 shards: 3 records wait")  # also those in the children
    for _ in range(2):  # the native one, then the table
        cluster.run("weirctl", "app", "delete", "nightly", "--force")


def limits_on_shards(cluster):
    """The numbers in the manual are those of the refusals."""
    too_many = cluster.run("weirctl", "stream", "create", "huge", "--shards", "1000000", check=False).stderr
    of_stream = int(re.search(r"1 to (\d+)", too_many)[1])
    of_cluster = call_aws(cluster, "kinesis", "Kinesis_20131202.DescribeLimits", {})["ShardLimit"]
    for shards, text in ((of_stream + 1, f"1 to {of_stream} "), (of_cluster + 1, f"the limit is {of_cluster},"), (of_cluster, "")):
        refusal = call_aws(cluster, "kinesis", "Kinesis_20131202.CreateStream", {"StreamName": "huge", "ShardCount": shards})
        expect("__type" in refusal and text in refusal["message"], f"{shards} shards: {refusal}")
    with open(os.path.join(TREE, "docs/reference/limits.md"), encoding="utf-8") as file:
        text = file.read()
    expect(f"| open shards of one stream | {of_stream:,} |" in text and f"| open shards of all streams | {of_cluster:,} |" in text,
           f"the manual does not give the limits {of_stream} and {of_cluster}")


def without_controllers(cluster):
    controllers = [name for name in cluster.names() if name.startswith("controller")]
    addresses = cluster.env["WEIR_BOOTSTRAP"].split(",")
    cluster.create("kept", 1)
    for name in controllers:
        cluster.local("kill", name)
    try:
        report = health(cluster)
        text = json.dumps(report)
        expect(all(address in text for address in addresses) and "start the controllers" in text, f"health: {report}")
        expect(report["takes_records"] is None and "still take records" in text, f"health: {report}")
        put = call_aws(cluster, "kinesis", "Kinesis_20131202.PutRecord", {"StreamName": "kept", "PartitionKey": "k", "Data": ""})
        expect("SequenceNumber" in put, f"the brokers take no records: {put}")
        for command in (("weir", "put", "kept"), ("weir", "get", "kept"), ("weirctl", "stream", "list")):
            error = cluster.run(*command, "--timeout", "2s", stdin="x\n", check=False).stderr
            expect(all(address in error for address in addresses) and "start them" in error, f"{' '.join(command)}: {error}")
    finally:
        for name in controllers:
            cluster.local("start", name)
    gap = wait_event(cluster, r"no controller was active for about (\d+) s")
    expect(int(gap[1]) >= 5, f"three commands waited 2 s each: {gap[0]}")
    wait_healthy(cluster)


def frozen_controller(cluster):
    frozen = next(name for name in cluster.names() if name != cluster.active_controller())
    cluster.local("stop", frozen)
    try:
        report, _ = wait_finding(cluster, frozen)
        expect(report["takes_records"], f"health: {report}")
    finally:
        cluster.local("cont", frozen)
    wait_healthy(cluster)


@contextlib.contextmanager
def expiring_certificate(cluster, broker):
    """Gives the broker a certificate that ends in 8 s, and afterwards its own again."""
    certs = os.path.join(cluster.dir, "certs")
    path = f"{certs}/{broker}.crt"
    with tempfile.TemporaryDirectory() as folder:
        for name, text in (("config", CA_CONFIG), ("index", "")):
            with open(f"{folder}/{name}", "w", encoding="ascii") as file:
                file.write(text)
        shutil.copy(path, f"{folder}/valid")
        cluster.run("openssl", "x509", "-x509toreq", "-in", path, "-key", f"{certs}/{broker}.key", "-copy_extensions", "copy",
                    "-out", f"{folder}/request")
        cluster.run("env", "-C", folder, "openssl", "ca", "-batch", "-notext", "-config", "config", "-cert", f"{certs}/ca.crt",
                    "-keyfile", f"{certs}/ca.key", "-in", "request", "-out", path,
                    "-enddate", time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + 8)))
        try:
            os.kill(cluster.pid(broker), signal.SIGHUP)
            yield
        finally:
            shutil.copy(f"{folder}/valid", path)
            os.kill(cluster.pid(broker), signal.SIGHUP)
    wait_healthy(cluster)


def expired_certificate(cluster):
    def leaders():
        return {shard["leader"] for shard in cluster.shards("wide")}
    cluster.create("wide", 8)
    broker = min(leaders())
    with expiring_certificate(cluster, broker):
        _, finding = wait_finding(cluster, f"the certificate of {broker} has expired")
        expect("renew it" in finding["what_to_do"], f"health: {finding}")
        wait_event(cluster, f"{broker} takes no new connections: its certificate has expired")
        status = cluster.run("weirctl", "cluster", "status").stdout
        expect("healthy" not in status and "has expired" in status, f"cluster status: {status}")
        wait_until(lambda: broker not in leaders(), 30, f"{broker} keeps its leaderships")
        cluster.run("weir", "put", "wide", stdin="x\n" * 100)


def two_brokers_down(cluster):
    """The lines below the verdict agree with it."""
    cluster.create("source", 2)
    os.mkdir(os.path.join(cluster.dir, "lake"))
    cluster.run("weirctl", "delivery", "target", "create", "lake", "--folder", os.path.join(cluster.dir, "lake"))
    cluster.run("weirctl", "delivery", "create", "copy", "--stream", "source", "--target", "lake")
    wait_until(lambda: cluster.json("weirctl", "delivery", "describe", "copy")["state"] == "idle", 30, "the delivery does not begin")
    shards = cluster.json("weirctl", "cluster", "status")["shards"]
    for name in ("broker-2", "broker-3"):
        cluster.local("kill", name)
    try:
        wait_finding(cluster, f"none of {shards} shards takes records")
        wait_until(lambda: sum(broker["session"] for broker in cluster.json("weirctl", "broker", "list")["brokers"]) == 1, 30,
                   "the brokers keep their sessions")
        status = cluster.run("weirctl", "cluster", "status").stdout
        expect(f"{shards} of them without a majority" in status and re.search(r"^broker-2 .* (down|silent)( +\?){4}", status, re.M), status)
        top = cluster.run("weirctl", "top", "--once", "--interval", "200ms").stdout
        expect(f"without majority: {shards}, under-replicated: {shards}" in top and re.search(r"^broker-3 .* down( +\?){7}$", top, re.M), top)
        rows = cluster.json("weirctl", "top", "--interval", "200ms")["brokers"]
        expect([row["commit_us"] is None for row in rows] == [False, True, True], f"top: {rows}")
        deliveries = cluster.run("weirctl", "delivery", "list").stdout
        expect(re.search(r"^copy .* waiting .* \? ", deliveries, re.M), deliveries)
    finally:
        for name in ("broker-2", "broker-3"):
            cluster.local("start", name)
    cluster.run("weirctl", "delivery", "delete", "copy")
    wait_healthy(cluster)


def replaced_broker(cluster):
    cluster.local("add")
    wait_until(lambda: sum(broker["session"] for broker in cluster.json("weirctl", "broker", "list")["brokers"]) == 4, 30,
               "the fourth broker does not join")
    cluster.create("spread", 8)
    cluster.local("kill", "broker-4")
    wait_finding(cluster, "broker-4 is down: shards are under-replicated")
    cluster.run("weirctl", "broker", "replace", "broker-4")
    report, finding = wait_finding(cluster, "broker-4 is down and holds no replicas")
    expect("under-replicated" not in json.dumps(report), f"health: {report}")
    cluster.run(*finding["what_to_do"].split(": ")[1].split())
    wait_healthy(cluster)


def records_about_to_expire(bin_dir):
    """After a restart of the whole cluster, when no controller remembers when records arrived."""
    expect(os.path.exists(FAKETIME), not_installed("faketime", "--tests"))
    with Cluster(bin_dir, controllers=1, deliveries=0, analysts=0) as cluster:
        cluster.run("weirctl", "stream", "create", "jobs", "--shards", "1", "--retention", "1h")
        cluster.run("weir", "put", "jobs", stdin="one\ntwo\n")
        cluster.run("weir", "consume", "nightly", "jobs", "--count", "1")
        cluster.local("down")
        later = dict(cluster.env, LD_PRELOAD=FAKETIME, FAKETIME="+50m", FAKETIME_DONT_FAKE_MONOTONIC="1", DONT_FAKE_MONOTONIC="1")
        cluster.run(LOCAL, "up", "--dir", cluster.dir, env=later)
        cluster.run("weir", "put", "jobs", stdin="three\n")
        report, finding = wait_finding(cluster, "application nightly has not read records of jobs that expire in")
        expect(report["takes_records"] and finding["severity"] == "problem", f"health: {report}")


def reserve_larger_than_the_disk(bin_dir):
    with Cluster(bin_dir, controllers=1, deliveries=0, analysts=0) as cluster:
        cluster.create("full", 1)
        for name in "broker-1", "broker-2", "broker-3":
            cluster.configure(name, "disk-reserve = 1000000GiB")
        _, finding = wait_finding(cluster, "broker-1 rejects records")
        expect(re.search(r"\d [A-Za-z]+ are free, disk-reserve is 976.6 TiB", finding["what"]) and
               "lower disk-reserve" in finding["what_to_do"], f"health: {finding}")
        wait_event(cluster, r"broker-1 refuses records: its disk is full \(\d+ MiB are free, disk-reserve is 1024000000 MiB")
        wait_until(lambda: "are free, disk-reserve is" in cluster.log("broker-1"), 30, "the broker's log does not name the reserve")
        put = cluster.run("weir", "put", "full", "--give-up", "10s", stdin="x\n", check=False)
        expect(put.returncode != 0 and "disk-reserve is" in put.stderr.splitlines()[0], f"weir put: {put.stderr}")


def main():
    arguments = arguments_of(__doc__, "--only")
    alone()
    with Cluster(arguments.bin, deliveries=1, analysts=0) as cluster:
        shared = (lag_counts_records, limits_on_shards, without_controllers, frozen_controller, expired_certificate,
                  two_brokers_down, replaced_broker)
        own = (records_about_to_expire, reserve_larger_than_the_disk)
        return run_all([(case.__name__, functools.partial(case, cluster if case in shared else arguments.bin))
                        for case in shared + own], arguments.only)


if __name__ == "__main__":
    sys.exit(main())
