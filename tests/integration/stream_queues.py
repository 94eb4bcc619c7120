#!/usr/bin/env python3
"""The 12 queue operations of Kinesis, with boto3 against a real cluster.

usage: stream_queues.py --bin DIR [--main] [--only TEXT]"""
import concurrent.futures
import json
import re
import sys
import time

from cluster import Cluster, alone, arguments_of, expect, run_all, wait_until
from iam import World, refused
from kinesis_api import with_boto3


def same(got, wanted):
    expect(got == wanted, f"expected {wanted!r:.300}, got {got!r:.300}")


def fails(code, call, **arguments):
    error = refused(call, **arguments)
    expect(error["Code"] == code, f"expected {code}, got {error}")


def policy(*statements):
    return json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Allow", **statement} for statement in statements]})


def entries(records, **more):
    return [{"ReceiptHandle": record["ReceiptHandle"], **more} for record in records]


class Stream:
    def __init__(self, world, name, shards=1):
        self.kinesis, self.name = world.client("kinesis"), name
        world.cluster.create(name, shards)
        self.arn = self.summary()["StreamARN"]

    def summary(self):
        return self.kinesis.describe_stream_summary(StreamName=self.name)["StreamDescriptionSummary"]

    def source(self, **position):
        return [{"StreamARN": self.arn, **({"StartingPosition": position} if position else {})}]

    def queue(self, name, position=None, **more):
        source = self.source(**(position or {"Type": "TRIM_HORIZON"}))
        return self.kinesis.create_queue(QueueName=name, StreamConfigurationList=source, **more)["QueueDescription"]["QueueARN"]

    def put(self, numbers):
        records = [{"Data": str(n), "PartitionKey": f"key-{n}"} for n in numbers]
        same(self.kinesis.put_records(StreamName=self.name, Records=records)["FailedRecordCount"], 0)

    def poll(self, arn, dead=False, **more):
        call = self.kinesis.receive_dead_letter_queue_records if dead else self.kinesis.receive_queue_records
        return call(QueueARN=arn, WaitTimeSeconds=1, **more)["QueueRecords"]

    def receive(self, arn, numbers, **more):
        """Exactly these records come. Returns them in this order."""
        got = []
        wait_until(lambda: got.extend(self.poll(arn, **more)) or len(got) >= len(numbers), 30, lambda: f"only {len(got)} records", every=0)
        got.sort(key=lambda record: int(record["Data"]))
        same([int(record["Data"]) for record in got], list(numbers))
        return got


def queues_are_created_listed_updated_and_deleted(world):
    first, second = Stream(world, "first"), Stream(world, "second")
    k, other = first.kinesis, world.client("kinesis", broker=1)
    created = k.create_queue(QueueName="a.1", StreamConfigurationList=first.source(), Tags={"team": "red"})["QueueDescription"]
    arn = created["QueueARN"]
    same(other.describe_queue(QueueARN=arn)["QueueDescription"], created)
    same(created["StreamConfigurationList"], first.source(Type="LATEST", Timestamp=created["QueueCreationTimestamp"]))
    dead_letters = {"TargetType": "BUILT_IN", "MaxReceiveCount": 6}
    same(created["QueueAttributes"], {"VisibilityTimeoutSeconds": 30, "DeadLetterConfiguration": dead_letters})
    k.update_queue(QueueARN=arn, QueueAttributes={"VisibilityTimeoutSeconds": 0})
    updated = other.update_queue(QueueARN=arn, QueueAttributes={"DeadLetterConfiguration": {"TargetType": "NONE"}})
    same(updated["QueueDescription"]["QueueAttributes"], {"VisibilityTimeoutSeconds": 0, "DeadLetterConfiguration": {"TargetType": "NONE"}})
    k.tag_resource(ResourceARN=arn, Tags={"tier": "1"})
    k.untag_resource(ResourceARN=arn, TagKeys=["team"])
    same(other.list_tags_for_resource(ResourceARN=arn)["Tags"], [{"Key": "tier", "Value": "1"}])

    second.queue("c"), second.queue("b")
    sqs = world.client("sqs")
    same([sqs.create_queue(QueueName="b")["QueueUrl"]], sqs.list_queues()["QueueUrls"])
    pages = other.get_paginator("list_queues").paginate(PaginationConfig={"PageSize": 2})
    same([[queue["QueueName"] for queue in page["QueueSummaries"]] for page in pages], [["a.1", "b"], ["c"]])
    only = [{"StreamARN": first.arn, "StreamCreationTimestamp": first.summary()["StreamCreationTimestamp"]}]
    same([queue["QueueARN"] for queue in k.list_queues(StreamFilter=only)["QueueSummaries"]], [arn])
    same(second.summary()["QueueCount"], 2)
    same((k.list_streams()["StreamNames"], k.describe_limits()["OpenShardCount"]), (["first", "second"], 2))

    fails("ResourceInUseException", k.delete_stream, StreamName="first")
    k.delete_queue(QueueARN=arn)
    fails("ResourceNotFoundException", other.describe_queue, QueueARN=arn)
    k.delete_stream(StreamName="first")


def bad_requests_are_rejected(world):
    s = Stream(world, "mistakes")
    k, arn = s.kinesis, Stream(world, "elsewhere").queue("taken")
    fails("ResourceInUseException", k.create_queue, QueueName="taken", StreamConfigurationList=s.source())
    fails("ValidationException", k.create_queue, QueueName="a/b", StreamConfigurationList=s.source())
    for code, source in [("ValidationException", s.source(Type="AT_TIMESTAMP")),
                         ("ValidationException", s.source(Type="LATEST", Timestamp=1)),
                         ("InvalidArgumentException", s.source(Type="AT_TIMESTAMP", Timestamp=time.time() + 3600)),
                         ("InvalidArgumentException", s.source() * 2),
                         ("ResourceNotFoundException", [{"StreamARN": s.arn + "-not"}])]:
        fails(code, k.create_queue, QueueName="new", StreamConfigurationList=source)
    fails("ValidationException", k.update_queue, QueueARN=arn, QueueAttributes={"DeadLetterConfiguration": {"TargetType": "BUILT_IN"}})
    fails("ValidationException", k.receive_queue_records, QueueARN=arn, Limit=11)
    fails("ValidationException", k.acknowledge_queue_records, QueueARN=arn, Entries=[{"ReceiptHandle": "x"}] * 11)
    fails("InvalidArgumentException", k.list_queues, NextToken="x")
    for wrong in (arn + "0", re.sub(r":\d{12}:", ":111111111111:", arn)):
        fails("ResourceNotFoundException", k.receive_queue_records, QueueARN=wrong)
    ledger = world.cluster.json("weirctl", "queue", "ledgers")["ledgers"][0]["name"]
    fails("ResourceNotFoundException", k.list_tags_for_resource, ResourceARN=s.arn.replace(s.name, ledger))


def each_queue_has_the_records_from_its_start(world):
    s = Stream(world, "starts", 2)
    s.put(range(15))
    oldest = s.queue("oldest")
    early = s.receive(oldest, range(15))
    same((early[3]["PartitionKey"], early[3]["ReceiveCount"]), ("key-3", 1))
    latest = s.queue("latest", {"Type": "LATEST"})
    s.put([15])
    (record,) = s.receive(latest, [15])
    timed = s.queue("timed", {"Type": "AT_TIMESTAMP", "Timestamp": record["ApproximateArrivalTimestamp"].timestamp() - 0.1})
    same({s.receive(arn, [15])[0]["RecordId"] for arn in (oldest, timed)}, {record["RecordId"]})
    expect(re.fullmatch("[a-z0-9]{1,64}", record["RecordId"]), record["RecordId"])

    other = world.client("kinesis", broker=2)
    result = other.acknowledge_queue_records(QueueARN=oldest, Entries=entries([early[0], record, {"ReceiptHandle": "x"}]))
    same((result["Successful"], [entry["ErrorCode"] for entry in result["Failed"]]), (entries(early[:1]), ["InvalidArgumentException"] * 2))
    result = other.update_queue_records_visibility(QueueARN=oldest, Entries=entries(early[:2], VisibilityTimeoutSeconds=0))
    same(entries(result["Failed"]), entries(early[:1]))
    (again,) = s.receive(oldest, [1])
    same((again["ReceiveCount"], again["FirstReceiveTimestamp"]), (2, early[1]["FirstReceiveTimestamp"]))


def dead_letters_are_received_restored_and_acknowledged(world):
    s = Stream(world, "poison")
    k, arn = s.kinesis, s.queue("poison", QueueAttributes={"DeadLetterConfiguration": {"TargetType": "BUILT_IN", "MaxReceiveCount": 1}})
    s.put(range(3))
    live = s.receive(arn, range(3))
    k.update_queue_records_visibility(QueueARN=arn, Entries=entries(live, VisibilityTimeoutSeconds=0))
    dead = s.receive(arn, range(3), dead=True)
    same(k.acknowledge_queue_records(QueueARN=arn, Entries=entries(dead))["Successful"], [])
    same(k.restore_dead_letter_queue_records(QueueARN=arn, Entries=entries(live))["Successful"], [])
    same(k.acknowledge_dead_letter_queue_records(QueueARN=arn, Entries=entries(dead[:1]))["Failed"], [])
    same(k.restore_dead_letter_queue_records(QueueARN=arn, Entries=entries(dead[1:2]))["Failed"], [])
    result = k.update_dead_letter_queue_records_visibility(QueueARN=arn, Entries=entries(dead, VisibilityTimeoutSeconds=0))
    same(result["Successful"], entries(dead[2:]))
    same(s.receive(arn, [1])[0]["ReceiveCount"], 1)
    s.receive(arn, [2], dead=True)


def a_long_poll_ends_with_a_record_or_with_its_queue(world):
    s = Stream(world, "polls")
    arn, other = s.queue("polls"), world.client("kinesis", broker=1, attempts=1)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        waiting = pool.submit(other.receive_queue_records, QueueARN=arn, WaitTimeSeconds=18)
        same(s.poll(arn), [])
        s.put([7])
        same([record["Data"] for record in waiting.result()["QueueRecords"]], [b"7"])
        waiting = pool.submit(fails, "ResourceNotFoundException", other.receive_queue_records, QueueARN=arn, WaitTimeSeconds=18)
        same(s.poll(arn), [])
        s.kinesis.delete_queue(QueueARN=arn)
        waiting.result()


def records_of_any_size_come_whole(world):
    s = Stream(world, "sizes")
    s.kinesis.update_max_record_size(StreamARN=s.arn, MaxRecordSizeInKiB=10240)
    arn, sent, got = s.queue("sizes"), [b"", bytes(range(256)) * 24576, b"\xff" * ((10 << 20) - 10)], []
    for data in sent:
        s.kinesis.put_record(StreamName=s.name, Data=data, PartitionKey="ключ")
    wait_until(lambda: got.extend(s.poll(arn)) or len(got) >= len(sent), 30, "records are missing")
    same(sorted((record["Data"], record["PartitionKey"]) for record in got), [(data, "ключ") for data in sent])


def permissions_cover_the_queue_its_stream_and_the_key(world):
    s = Stream(world, "guarded")
    ann, iam = world.client("kinesis", world.user("ann"), broker=1), world.client("iam")
    key = world.client("kms").create_key()["KeyMetadata"]["Arn"]
    s.kinesis.start_stream_encryption(StreamName=s.name, EncryptionType="KMS", KeyId=key)

    def allow(action, resource):
        iam.put_user_policy(UserName="ann", PolicyName=action.split(":")[1], PolicyDocument=policy({"Action": action, "Resource": resource}))

    request = {"QueueName": "guarded", "StreamConfigurationList": s.source()}
    for action, resource in [("kinesis:CreateQueue", "arn:aws:kinesis:*:*:queue/*"), ("kinesis:AssociateStreamsWithQueue", s.arn)]:
        expect(action in refused(ann.create_queue, **request)["Message"], f"{action} is not needed")
        allow(action, resource)
    arn = ann.create_queue(**request)["QueueDescription"]["QueueARN"]
    s.put([1])
    for target in (arn, arn + "0"):
        fails("AccessDeniedException", ann.receive_queue_records, QueueARN=target)
    shared = policy({"Principal": {"AWS": iam.get_user(UserName="ann")["User"]["Arn"]}, "Action": "kinesis:ReceiveQueueRecords", "Resource": arn})
    s.kinesis.put_resource_policy(ResourceARN=arn, Policy=shared)
    same(s.kinesis.get_resource_policy(ResourceARN=arn)["Policy"], shared)
    fails("KMSAccessDeniedException", ann.receive_queue_records, QueueARN=arn)
    allow("kms:Decrypt", key)
    records = ann.receive_queue_records(QueueARN=arn)["QueueRecords"]
    fails("AccessDeniedException", ann.acknowledge_queue_records, QueueARN=arn, Entries=entries(records))
    s.kinesis.delete_resource_policy(ResourceARN=arn)
    fails("AccessDeniedException", ann.receive_queue_records, QueueARN=arn)


def a_queue_follows_new_shards_and_outlasts_its_leader(world):
    s, c = Stream(world, "moving", 2), world.cluster
    arn = s.queue("moving", QueueAttributes={"VisibilityTimeoutSeconds": 600})
    s.put(range(10))
    held = s.receive(arn, range(10))
    s.put(range(10, 30))
    c.run("weirctl", "queue", "parts", "moving/moving", "2")
    s.put(range(30, 50))
    s.kinesis.update_shard_count(StreamName=s.name, TargetShardCount=4, ScalingType="UNIFORM_SCALING")
    wait_until(lambda: s.summary()["StreamStatus"] == "ACTIVE", 30, "the shards are not split")
    s.put(range(50, 90))
    leader = c.json("weir", "queue", "describe", "moving/moving")["parts"][0]["leader"]
    c.local("kill", leader)
    s.kinesis = world.client("kinesis", broker=int(leader[-1]) % 3)
    s.receive(arn, range(10, 90))
    same(s.kinesis.acknowledge_queue_records(QueueARN=arn, Entries=entries(held))["Failed"], [])
    same(s.poll(arn), [])
    c.local("start", leader)


def main():
    cases = [queues_are_created_listed_updated_and_deleted, each_queue_has_the_records_from_its_start,
             dead_letters_are_received_restored_and_acknowledged, bad_requests_are_rejected,
             a_long_poll_ends_with_a_record_or_with_its_queue, records_of_any_size_come_whole,
             permissions_cover_the_queue_its_stream_and_the_key, a_queue_follows_new_shards_and_outlasts_its_leader]
    arguments = arguments_of(__doc__, "--only", main=cases[:4])
    with_boto3()
    alone()
    with Cluster(arguments.bin, controllers=1, settings=["limit-write-bytes=0"]) as cluster:
        world = World(cluster)
        world.weirctl("iam", "attach", "admin", "AdministratorAccess")
        code = run_all([(case.__name__, lambda case=case: case(world)) for case in cases], arguments.only)
        cluster.no_reports()
        return code


if __name__ == "__main__":
    sys.exit(main())
