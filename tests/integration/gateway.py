#!/usr/bin/env python3
"""The settings of the AWS gateway mean the same for every service, as boto3 sees them.

usage: gateway.py --bin DIR [--only NAME]"""
import os
import sys

from cluster import Cluster, arguments_of, expect, run_all, wait_until
from kinesis_api import Api, with_boto3
from neighbours import client, lose_first_answer


def stored_after_a_retry(cluster):
    """How many records Kinesis and Firehose store of one put whose first response was lost."""
    api = Api(cluster)
    api.create("plain")
    lake = os.path.join(cluster.dir, "lake")
    os.mkdir(lake)
    cluster.run("weirctl", "delivery", "target", "create", "lake", "--folder", lake)
    kinesis, firehose = (client(cluster, name) for name in ("kinesis", "firehose"))
    firehose.create_delivery_stream(DeliveryStreamName="direct", ExtendedS3DestinationConfiguration={
        "RoleARN": "arn:aws:iam::000000000000:role/lake", "BucketARN": "arn:aws:s3:::raw"})
    wait_until(lambda: firehose.describe_delivery_stream(DeliveryStreamName="direct")["DeliveryStreamDescription"]["DeliveryStreamStatus"] == "ACTIVE",
               60, "the delivery stream does not become ACTIVE")
    lost = [lose_first_answer(cluster, at, "PutRecord") for at in (kinesis, firehose)]
    kinesis.put_record(StreamName="plain", PartitionKey="k", Data=b"once")
    firehose.put_record(DeliveryStreamName="direct", Record={"Data": b"once"})
    expect([responses[0].status_code for responses in lost] == [200, 200], "a first attempt failed by itself")
    return [cluster.run("weir", "get", stream, "--from", "trim-horizon").stdout.count("once") for stream in ("plain", "firehose.direct")]


def deduplication(bin_dir):
    for setting, copies in (("true", 1), ("false", 2)):
        with Cluster(bin_dir, controllers=1, settings=(f"kinesis-deduplicate={setting}",)) as cluster:
            stored = stored_after_a_retry(cluster)
            expect(stored == [copies, copies], f"kinesis-deduplicate={setting}: Kinesis and Firehose stored {stored}")


def without_neighbours(bin_dir):
    from botocore.exceptions import ClientError
    with Cluster(bin_dir, controllers=1, settings=("neighbours=false",)) as cluster:
        Api(cluster)  # waits until every broker serves
        expect(client(cluster, "firehose").list_delivery_streams()["DeliveryStreamNames"] == [], "Firehose lists delivery streams")
        cluster.run("weirctl", "iam", "attach", "admin", "AdministratorAccess")
        expect("Keys" in client(cluster, "kms").list_keys(), "KMS lists no keys")
        metric = {"Namespace": "a", "MetricData": [{"MetricName": "b", "Value": 1}]}
        for service, operation, parameters in (("dynamodb", "list_tables", {}), ("cloudwatch", "put_metric_data", metric),
                                               ("sts", "get_caller_identity", {}), ("iam", "list_users", {})):
            try:
                error = getattr(client(cluster, service), operation)(**parameters)
            except ClientError as rejection:
                error = rejection
            expect("neighbours = false" in str(error), f"{service}: {error}")


def main():
    options = arguments_of(__doc__, "--only")
    with_boto3()
    return run_all([("retries of puts are deduplicated, or not, in Kinesis and Firehose alike", lambda: deduplication(options.bin)),
                    ("neighbours = false turns off what its help names", lambda: without_neighbours(options.bin))], options.only)


if __name__ == "__main__":
    sys.exit(main())
