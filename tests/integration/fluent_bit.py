#!/usr/bin/env python3
"""Fluent Bit assumes a role, and puts the lines of a file into a stream and into a delivery stream, in a network that has only
loopback. Neither Debian nor conda-forge has Fluent Bit: without `fluent-bit` in PATH the test is skipped.

usage: fluent_bit.py --bin DIR"""
import os
import shutil
import subprocess

from cluster import Cluster, Skipped, alone, arguments_of, run_all, wait_until, with_modules
from delivery import Folder
from iam import World, role_for
from tools import run_main

LINES = sorted(f"line-{number}" for number in range(2000))


def lines_arrive(cluster):
    world, lake = World(cluster), Folder(cluster)
    cluster.create("logs", 2)
    role, env = role_for(world, "kinesis:PutRecords", "firehose:PutRecordBatch")
    world.client("firehose").create_delivery_stream(DeliveryStreamName="logs", ExtendedS3DestinationConfiguration={
        "RoleARN": "arn:aws:iam::000000000000:role/lake", "BucketARN": "arn:aws:s3:::raw",
        "BufferingHints": {"IntervalInSeconds": 0, "SizeInMBs": 1}})
    cluster.configure("broker-2", "kinesis-endpoints = vpce-logs=127.0.0.1:443")  # it asks STS at no other port
    with open(os.path.join(cluster.dir, "lines"), "w", encoding="utf-8") as file:
        print(*LINES, sep="\n", file=file)
    place = [f"-p{setting}" for setting in ("match=*", "region=us-east-1", "endpoint=localhost", "sts_endpoint=localhost", "log_key=log",
                                            f"role_arn={role}", f"tls.ca_file={cluster.env['AWS_CA_BUNDLE']}")]
    with subprocess.Popen(["fluent-bit", "-i", "tail", f"-ppath={file.name}", "-pread_from_head=true", "-o", "kinesis_streams", "-pstream=logs",
                           *place, "-o", "kinesis_firehose", "-pdelivery_stream=logs", *place], env=cluster.env | env) as agent:
        try:
            for where, text in (("stream", lambda: cluster.run("weir", "get", "logs").stdout),
                                ("folder", lambda: b"".join(body for _, body in lake.objects("")).decode())):
                wait_until(lambda text=text: sorted(text().replace('"', "").split()) == LINES, 90, f"the {where} has not each line once")
        finally:
            agent.kill()


def main():
    options = arguments_of(__doc__)
    if not shutil.which("fluent-bit"):
        raise Skipped("neither Debian nor conda-forge has Fluent Bit, and there is no fluent-bit in PATH")
    if os.geteuid() != 0:
        raise Skipped("port 443 needs root")
    with_modules(["boto3"], ["boto3"])
    alone()
    with Cluster(options.bin) as cluster:
        return run_all([("lines arrive with the rights of a role", lambda: lines_arrive(cluster))])


if __name__ == "__main__":
    run_main(main)
