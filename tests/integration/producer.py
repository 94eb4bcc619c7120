#!/usr/bin/env python3
"""What producers promise, over three brokers: nothing lost, nothing twice, each key in order, whatever is aggregated or
compressed, while a leader is killed and shards are split and merged. And what others make of aggregated records: the
Python package aws-kinesis-agg reads ours through boto3, and our reader reads its.

usage: producer.py --bin DIR [--main] [--only NAME]"""
import json
import os
import subprocess
import sys

from cluster import Cluster, alone, arguments_of, expect, patient, run_all, wait_for, with_modules
from harness.feeder import Feeder
from harness.retries import sdk_client

KEYS = 100
WAYS = {
    "plain": (),
    "zstd": ("--compression", "zstd"),
    "aggregated": ("--aggregate", "--gather", "3ms"),
    "both": ("--aggregate", "--compression", "lz4", "--aggregate-bytes", "8192"),
}


def feed(cluster, stream, options):
    return Feeder(cluster, stream, 10000, lambda i: f"key-{i % KEYS} {i // KEYS} {'x' * (i % 60)}", "--key-field", "1", *options, pause=0.05)


def check(cluster, stream, lines):
    """Every line once, and the lines of a key in order over parents and children."""
    output = cluster.run("weir", "get", stream, "--deaggregate", "--json", timeout=120).stdout
    next_of_key, count = {}, 0
    for text in output.splitlines():
        key, number, _ = json.loads(text)["data"].split(" ", 2)
        expect(int(number) == next_of_key.get(key, 0),
               f"{stream}: {key} has line {number} where {next_of_key.get(key, 0)} is due")
        next_of_key[key] = int(number) + 1
        count += 1
    expect(count == lines, f"{stream}: {count} of {lines} lines are there")


def all_ways_under_load(cluster):
    for name in WAYS:
        cluster.create(name, 2)
    feeders = {name: feed(cluster, name, options) for name, options in WAYS.items()}
    for name in WAYS:
        cluster.run("weir", "get", name, "--follow", "--count", "10", "--json")
    killed = next(s["leader"] for s in cluster.shards("both") if s["leader"])
    cluster.local("kill", killed)
    for target in ("4", "1"):
        for name in WAYS:
            cluster.run("weirctl", "stream", "reshard", name, target, "--timeout", f"{patient(60):.0f}s", timeout=90)
    cluster.local("start", killed)
    before = {name: feeder.count for name, feeder in feeders.items()}
    wait_for("every producer goes on", 120, lambda: all(feeder.count >= before[name] + 10000 for name, feeder in feeders.items()))
    for name, feeder in feeders.items():
        feeder.end()
        check(cluster, name, feeder.count)
    return f"{sum(f.count for f in feeders.values())} lines in {len(WAYS)} ways"


def clones_keep_their_records(cluster):
    """Two producers with one id, as of processes restored from one snapshot: the records of both are stored, and once."""
    cluster.create("clones", 1)
    program = os.path.join(cluster.bin, "weir-clone-producer")
    count = 60
    with subprocess.Popen([program, "clones", str(count)], stdout=subprocess.PIPE, env=cluster.env, text=True) as clones:
        for line in clones.stdout:
            if line == "20\n":
                killed = cluster.shards("clones")[0]["leader"]
                cluster.local("kill", killed)
                cluster.local("start", killed)
        expect(clones.wait(patient(60)) == 0, "a record of a clone was not stored")
    stored = cluster.run("weir", "get", "clones").stdout.split()
    for name in ("ours", "clone"):
        of_one = [text for text in stored if text.startswith(name)]
        expect(of_one == [f"{name}-{i}" for i in range(1, count + 1)], f"of {name} there is {of_one}")
    return f"{len(stored)} records"


def kinesis(cluster):
    return sdk_client("kinesis", region_name=cluster.env.get("AWS_REGION", "us-east-1"),
                      endpoint_url=cluster.env["AWS_ENDPOINT_URL_KINESIS"], verify=cluster.env["AWS_CA_BUNDLE"],
                      aws_access_key_id=cluster.env["AWS_ACCESS_KEY_ID"],
                      aws_secret_access_key=cluster.env["AWS_SECRET_ACCESS_KEY"])


def get_records(client, stream):
    records = []
    for shard in client.list_shards(StreamName=stream)["Shards"]:
        at = client.get_shard_iterator(StreamName=stream, ShardId=shard["ShardId"],
                                       ShardIteratorType="TRIM_HORIZON")["ShardIterator"]
        while True:
            answer = client.get_records(ShardIterator=at)
            records += answer["Records"]
            at = answer.get("NextShardIterator")
            if at is None or (not answer["Records"] and answer["MillisBehindLatest"] == 0):
                break
    return records


def theirs_reads_ours(cluster):
    from aws_kinesis_agg import deaggregator
    client = kinesis(cluster)
    lines = "".join(f"key-{i % 50} {i}\n" for i in range(5000)).encode()
    for name, options in (("ours-plain", ("--compression", "zstd")), ("ours-both", WAYS["both"])):
        cluster.create(name, 2)
        subprocess.run(["weir", "put", name, "--key-field", "1", *options], input=lines, check=True, env=cluster.env,
                       timeout=60, capture_output=True)
        records = get_records(client, name)
        if name == "ours-both":
            expect(len(records) < 1000, f"{len(records)} records hold 5000 lines")
            wrapped = [{"kinesis": {"data": __import__("base64").b64encode(r["Data"]).decode(),
                                    "partitionKey": r["PartitionKey"], "sequenceNumber": r["SequenceNumber"],
                                    "kinesisSchemaVersion": "1.0",
                                    "approximateArrivalTimestamp": r["ApproximateArrivalTimestamp"].timestamp()},
                        "eventSource": "aws:kinesis"} for r in records]
            data = [__import__("base64").b64decode(r["kinesis"]["data"])
                    for r in deaggregator.deaggregate_records(wrapped)]
        else:
            data = [r["Data"] for r in records]
        numbers = sorted(int(d.split()[1]) for d in data)
        expect(numbers == list(range(5000)), f"{name}: {len(numbers)} lines, {len(set(numbers))} different ones")


def ours_reads_theirs(cluster):
    from aws_kinesis_agg import aggregator
    client = kinesis(cluster)
    cluster.create("theirs", 1)
    made = aggregator.RecordAggregator(20000)
    records = []
    for i in range(3000):
        full = made.add_user_record(f"key-{i % 30}", f"line {i}".encode())
        if full:
            records.append(full)
    records.append(made.clear_and_get())
    for record in records:
        key, hash_key, data = record.get_contents()
        more = {"ExplicitHashKey": hash_key} if hash_key else {}
        client.put_record(StreamName="theirs", PartitionKey=key, Data=data, **more)
    output = cluster.run("weir", "get", "theirs", "--deaggregate").stdout.splitlines()
    expect(output == [f"line {i}" for i in range(3000)], f"{len(output)} lines of 3000, or out of order")
    fake = b"\xf3\x89\x9a\xc2 not an aggregated record"
    client.put_record(StreamName="theirs", PartitionKey="k", Data=fake)
    rows = cluster.run("weir", "get", "theirs", "--deaggregate", "--json").stdout.splitlines()
    expect("data_base64" in json.loads(rows[-1]), "a record that only looks aggregated is not passed on")


def bad_options(cluster):
    for options, word in ((("--compression", "gzip"), "--compression"), (("--aggregate-bytes", "3"), "--aggregate-bytes"),
                          (("--gather", "5m"), "--gather")):
        result = cluster.run("weir", "put", "plain", *options, check=False)
        expect(result.returncode == 2 and word in result.stderr, f"{options}: {result.returncode} {result.stderr}")
    result = cluster.run("weir", "bench", "plain", "--duration", "1s", "--rate", "500", "--consumers", "2", "--json",
                         "--compression", "lz4")
    row = json.loads(result.stdout)
    expect(row["put"]["failed"] == 0 and row["get"]["records"] == 2 * row["put"]["records"] > 0, f"weir bench: {row}")

    def reads_beside_another():
        """False if the two did not overlap."""
        with subprocess.Popen(["weir", "bench", "plain", "--duration", "4s", "--rate", "200", "--quiet"], env=cluster.env,
                              stdout=subprocess.DEVNULL) as others:
            row = cluster.json("weir", "bench", "plain", "--producers", "0", "--duration", "2s")
        expect(row["put"]["records"] == 0, f"weir bench --producers 0: {row}")
        expect(others.returncode == 0, "weir bench failed beside another one")
        return row["get"]["records"] > 0
    wait_for("weir bench --producers 0 reads what another one puts", 30, reads_beside_another)


def log_shipper(cluster):
    """Nothing is lost over rotation and a restart."""
    cluster.create("logs", 1)
    log, checkpoints = os.path.join(cluster.dir, "app.log"), os.path.join(cluster.dir, "checkpoints")

    def shipped(count):
        wait_for(f"{count} lines are shipped", 60, lambda: len(cluster.run("weir", "get", "logs").stdout.splitlines()) >= count)

    def run(act):
        with subprocess.Popen([os.path.join(cluster.bin, "weir-logship"), "logs", checkpoints, log], env=cluster.env) as ship:
            try:
                act()
            finally:
                ship.terminate()
            expect(ship.wait(patient(20)) == 0, f"logship exited {ship.returncode}")

    def write(first, last):
        with open(log, "a", encoding="utf-8") as file:
            for i in range(first, last):
                file.write(f"line {i}\n")

    def rotate():
        shipped(100)
        write(100, 200)
        shipped(200)
        os.rename(log, log + ".1")
        write(200, 300)
        shipped(300)

    write(0, 100)
    run(rotate)
    write(300, 400)
    run(lambda: shipped(400))
    output = cluster.run("weir", "get", "logs").stdout.splitlines()
    expect(output == [f"line {i}" for i in range(400)], f"{len(output)} lines of 400, or out of order")


def main():
    cases = [all_ways_under_load, clones_keep_their_records, bad_options, log_shipper, theirs_reads_ours, ours_reads_theirs]
    options = arguments_of(__doc__, "--only", main=[all_ways_under_load, clones_keep_their_records, log_shipper])
    if not options.main:  # aws-kinesis-agg needs six, which its package does not say
        with_modules(["boto3", "aws_kinesis_agg.deaggregator"], ["boto3", "aws-kinesis-agg", "six"])
    alone()
    with Cluster(options.bin) as cluster:
        return run_all([(case.__name__, lambda case=case: case(cluster)) for case in cases], options.only)


if __name__ == "__main__":
    sys.exit(main())
