#!/usr/bin/env python3
"""What AWS's clients ask of other services than Kinesis, on the same port, in a network that has only loopback.

usage: neighbours.py --bin DIR [--main] [--only NAME]"""
import concurrent.futures
import os
import subprocess
import sys
import time
import urllib.request

from cluster import Cluster, Skipped, arguments_of, expect, need_program, patient, run_all, wait_until
from harness.retries import sdk_client
from kinesis_api import Api, succeeds, told, with_boto3


def client(cluster, service, key=None, endpoint=0):
    """boto3's client of a service at one of the brokers; `key` is (id, secret, token) instead of the cluster's own."""
    from botocore.config import Config
    env = cluster.env
    names = "aws_access_key_id", "aws_secret_access_key", "aws_session_token"
    key = key or (env["AWS_ACCESS_KEY_ID"], env["AWS_SECRET_ACCESS_KEY"])
    return sdk_client(service, endpoint_url=env["WEIR_KINESIS_ENDPOINTS"].split(",")[endpoint], region_name=env["AWS_REGION"],
                      verify=env["AWS_CA_BUNDLE"], config=Config(retries={"mode": "standard", "total_max_attempts": 5}),
                      **dict(zip(names, key)))


def refused(call, **arguments):
    """The code and the text with which a call is refused."""
    from botocore.exceptions import ClientError
    try:
        call(**arguments)
    except ClientError as problem:
        return problem.response["Error"]["Code"], problem.response["Error"]["Message"]
    return "", ""


def test_who_am_i(cluster):
    """Any broker says whose a key is; temporary credentials are their owner's, and sign for every service."""
    for broker in range(3):
        who = client(cluster, "sts", endpoint=broker).get_caller_identity()
        expect(who["Arn"].startswith(f"arn:aws:iam::{who['Account']}:user/"), f"who am I: {who}")
    made = client(cluster, "sts").get_session_token(DurationSeconds=900)["Credentials"]
    key = made["AccessKeyId"], made["SecretAccessKey"], made["SessionToken"]
    expect(client(cluster, "sts", key).get_caller_identity()["Arn"] == who["Arn"], "a session has another owner")
    client(cluster, "kinesis", key).list_streams()
    expect(refused(client(cluster, "sts", key).get_session_token)[0] == "AccessDenied", "a session made a session")
    forged = client(cluster, "sts", (key[0], key[1][::-1], key[2]))
    expect(refused(forged.get_caller_identity)[0] == "SignatureDoesNotMatch", "a forged secret was taken")
    stranger = client(cluster, "sts", ("WEIRNOBODY", "x"))
    expect(refused(stranger.get_caller_identity)[0] == "InvalidClientTokenId", "a stranger has a name")
    role = refused(client(cluster, "sts").assume_role, RoleArn="arn:aws:iam::000000000000:role/r", RoleSessionName="s1")
    expect(role[0] == "AccessDenied", f"AssumeRole: {role}")


def test_client_metrics(cluster):
    """What a client measures is on the page of the broker that it asked."""
    metrics = client(cluster, "cloudwatch")
    metrics.put_metric_data(Namespace="app", MetricData=[
        {"MetricName": "Time", "Unit": "Milliseconds", "Values": [2.5, 4], "Counts": [2, 1],
         "Dimensions": [{"Name": "Operation", "Value": "Read"}, {"Name": "Colour", "Value": 'b"lue'}]},
        {"MetricName": "Size", "StatisticValues": {"SampleCount": 3, "Sum": 9, "Minimum": 1, "Maximum": 5}}])
    expect(refused(metrics.put_metric_data, Namespace="app", MetricData=[{"MetricName": "Time"}])[0].startswith("InvalidParameterValue"),
           "a metric without a value was taken")
    metrics.put_metric_data(Namespace="app", MetricData=[{"MetricName": "Same", "Value": 1}] * 1000)  # compresses to a 200th
    for wrong in ({"Values": [1, 2], "Counts": [1]}, {"Values": [1], "Value": 2}):
        data = [{"MetricName": "Size", "Value": 99}, dict(wrong, MetricName="Wrong")]  # nothing of the request counts
        expect(refused(metrics.put_metric_data, Namespace="app", MetricData=data)[0].startswith("InvalidParameterValue"), f"{wrong} was taken")
    with urllib.request.urlopen([page for page in cluster.env["WEIR_METRICS"].split(",") if page][3] + "/clients", timeout=patient(10)) as answer:
        page = answer.read().decode()
    for line in ('_sum_total{namespace="app",metric="Time",unit="Milliseconds",operation="Read",dimensions="Colour=b\\"lue"} 9\n',
                 '_max{namespace="app",metric="Size"} 5\n', '_count_total{namespace="app",metric="Same"} 1000\n'):
        expect(line in page, f"{line!r} is not on the page: {page}")


# ---- tables ----

LEASES = {"TableName": "app", "AttributeDefinitions": [{"AttributeName": "leaseKey", "AttributeType": "S"}],
          "KeySchema": [{"AttributeName": "leaseKey", "KeyType": "HASH"}], "BillingMode": "PAY_PER_REQUEST"}
BY_OWNER = {"TableName": "app", "AttributeDefinitions": [{"AttributeName": name, "AttributeType": "S"} for name in ("leaseOwner", "leaseKey")],
            "GlobalSecondaryIndexUpdates": [{"Create": {
                "IndexName": "by-owner", "Projection": {"ProjectionType": "KEYS_ONLY"},
                "KeySchema": [{"AttributeName": "leaseOwner", "KeyType": "HASH"}, {"AttributeName": "leaseKey", "KeyType": "RANGE"}]}}]}


def key(shard):
    return {"leaseKey": {"S": f"shardId-{shard}"}}


def lease(shard, counter, **more):
    return dict(key(shard), leaseCounter={"N": str(counter)}, **{name: {"S": value} for name, value in more.items()})


def test_leases(cluster):
    """What the Kinesis Client Library does with its table: at any broker, and the same after everything has been restarted."""
    first, second = client(cluster, "dynamodb"), client(cluster, "dynamodb", endpoint=1)
    expect(refused(first.describe_table, TableName="app")[0] == "ResourceNotFoundException", "there is a table already")
    expect(first.create_table(**LEASES)["TableDescription"]["TableStatus"] == "ACTIVE", "a new table is not ACTIVE")
    expect(refused(second.create_table, **LEASES)[0] == "ResourceInUseException", "a table was made twice")
    expect(first.describe_time_to_live(TableName="app")["TimeToLiveDescription"] == {"TimeToLiveStatus": "DISABLED"}, "items expire")
    second.update_table(**BY_OWNER)
    for shard in range(25):
        first.put_item(TableName="app", Item=lease(shard, 0, leaseOwner=f"w{shard % 2}"), Expected={"leaseKey": {"Exists": False}})
    expect(refused(second.put_item, TableName="app", Item=lease(3, 0), Expected={"leaseKey": {"Exists": False}})[0] ==
           "ConditionalCheckFailedException", "a lease was made twice")
    renew = dict(TableName="app", Key=key(3), Expected={"leaseCounter": {"Value": {"N": "0"}}, "checkpointOwner": {"Exists": False}},
                 AttributeUpdates={"leaseCounter": {"Value": {"N": "1"}}, "throughputKBps": {"Value": {"N": "7.0E-6"}},
                                   "pendingCheckpoint": {"Action": "DELETE"}}, ReturnValuesOnConditionCheckFailure="ALL_OLD")
    second.update_item(**renew)
    taken = first.get_item(TableName="app", Key=key(3))["Item"]
    expect(taken["leaseCounter"] == {"N": "1"} and taken["throughputKBps"] == {"N": "0.000007"}, f"renewed: {taken}")
    try:
        first.update_item(**renew)
        expect(False, "an old counter renewed a lease")
    except first.exceptions.ConditionalCheckFailedException as problem:
        expect(problem.response["Item"] == taken, f"the item that refused it: {problem.response}")
    mine = first.query(TableName="app", IndexName="by-owner", KeyConditionExpression="leaseOwner = :w",
                       ExpressionAttributeValues={":w": {"S": "w1"}})["Items"]
    expect([item["leaseKey"]["S"] for item in mine] == sorted(f"shardId-{shard}" for shard in range(1, 25, 2)), f"w1 has {mine}")
    pages = first.get_paginator("scan").paginate(TableName="app", PaginationConfig={"PageSize": 7})
    found = [item["leaseKey"]["S"] for page in pages for item in page["Items"]]
    expect(len(found) == len(set(found)) == 25, f"pages of a scan: {found}")
    parts = [second.scan(TableName="app", Segment=part, TotalSegments=10)["Count"] for part in range(10)]
    expect(sum(parts) == 25, f"segments of a scan: {parts}")
    for name in cluster.names():
        cluster.local("kill", name)
    for name in cluster.names():
        cluster.local("start", name)
    Api(cluster)  # waits until every broker serves
    again = client(cluster, "dynamodb", endpoint=2)
    succeeds(again.list_tables, 60, "tables are not served after a restart")
    expect(again.get_item(TableName="app", Key=key(3), ConsistentRead=True)["Item"] == taken, "a restart changed a lease")
    expect(again.describe_table(TableName="app")["Table"]["ItemCount"] == 25, "a restart lost items")


def test_gathered_writes(cluster):
    """Items wait some seconds for their commit in the controllers' database. Its log stays short, a backup has them, a kill loses none."""
    at, active = client(cluster, "dynamodb"), cluster.active_controller()
    at.create_table(**dict(LEASES, TableName="gathered"))
    state = os.path.join(cluster.dir, active, "data", "state.db")

    def write(number):
        at.put_item(TableName="gathered", Item=lease(number % 40, number, note=str(number) * 12000))

    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        for first in range(1000, 2000, 40):
            list(pool.map(write, range(first, first + 40)))
    size = os.path.getsize(state + "-wal")
    expect(size < 30 << 20, f"48 MB of writes to 2 MB of items left a log of {size >> 20} MiB")
    at.put_item(TableName="gathered", Item=lease(0, 0, note="before the backup"))
    backup = os.path.join(cluster.dir, "gathered.backup")
    cluster.run("weirctl", "controller", "backup", "--out", backup)
    with open(backup, "rb") as file:
        expect(b"before the backup" in file.read(), "a backup lacks an item that was acknowledged")
    at.put_item(TableName="gathered", Item=lease(0, 0, note="before the kill"))
    controllers = [name for name in cluster.names() if name.startswith("controller")]
    for verb in ("kill", "start"):
        for name in controllers:
            cluster.local(verb, name)
    succeeds(at.list_tables, 60, "tables are not served after a restart")
    expect(at.get_item(TableName="gathered", Key=key(0))["Item"]["note"] == {"S": "before the kill"}, "a kill lost an item")
    at.delete_table(TableName="gathered")


def test_backup_on_a_failing_disk(cluster):
    """Gathered items cannot be committed: the controller ends, and no backup comes out that lacks them."""
    at, active = client(cluster, "dynamodb"), cluster.active_controller()
    at.create_table(**dict(LEASES, TableName="failing"))
    wal, backup = os.path.join(cluster.dir, active, "data", "state.db-wal"), os.path.join(cluster.dir, "failing.backup")
    with subprocess.Popen([need_program("strace"), "-o", "/dev/null", "-P", wal, "-e", "inject=pwrite64:error=EIO",
                           "-p", str(cluster.pid(active))], stderr=subprocess.PIPE, text=True) as tracer:
        try:
            if "attached" not in tracer.stderr.readline():
                raise Skipped("strace may not attach to a process here")
            at.put_item(TableName="failing", Item=lease(0, 0, note="on a failing disk"))
            cluster.run("weirctl", "controller", "backup", "--out", backup, check=False)
            wait_until(lambda: tracer.poll() is not None, 60, "the controller goes on")
        finally:
            tracer.terminate()
    cluster.local("start", active)
    if os.path.exists(backup):  # another controller has made it
        with open(backup, "rb") as file:
            expect(b"on a failing disk" in file.read(), "a backup lacks an item that was acknowledged")
    expect(at.get_item(TableName="failing", Key=key(0), ConsistentRead=True)["Item"]["note"] == {"S": "on a failing disk"}, "the item is lost")
    at.delete_table(TableName="failing")


def lose_first_answer(cluster, at, operation, pause=0.0):
    """The next call of the operation is carried out, and its answer replaced by an error: the SDK sends it again by itself."""
    from botocore.awsrequest import AWSResponse
    from botocore.httpsession import URLLib3Session

    class Nothing:
        def stream(self):
            return iter([b"{}" if at.meta.service_model.protocol == "json" else b""])

    lost = []

    def send(request, **_):
        if lost:
            return None
        lost.append(URLLib3Session(verify=cluster.env["AWS_CA_BUNDLE"]).send(request))
        time.sleep(pause)
        return AWSResponse(request.url, 503, {}, Nothing())

    at.meta.events.register_first(f"before-send.{at.meta.service_model.service_name}.{operation}", send)
    return lost


def test_lost_answers(cluster):
    """A write that was stored is not refused, nor done again, when its answer was lost."""
    put = client(cluster, "dynamodb")
    if "app" not in put.list_tables()["TableNames"]:
        put.create_table(**LEASES)
    put.put_item(TableName="app", Item=lease(100, 5))
    for operation, arguments, counter in (
            ("UpdateItem", {"Expected": {"leaseCounter": {"Value": {"N": "5"}}}, "AttributeUpdates": {"leaseCounter": {"Value": {"N": "6"}}}}, 6),
            ("UpdateItem", {"UpdateExpression": "ADD leaseCounter :n", "ExpressionAttributeValues": {":n": {"N": "1"}}}, 7),
            ("DeleteItem", {"ConditionExpression": "leaseCounter = :n", "ExpressionAttributeValues": {":n": {"N": "7"}}}, None)):
        at = client(cluster, "dynamodb")
        lost = lose_first_answer(cluster, at, operation)
        call = at.update_item if operation == "UpdateItem" else at.delete_item
        call(TableName="app", Key=key(100), **arguments)
        expect(lost and lost[0].status_code == 200, f"{operation}: no answer was lost")
        item = put.get_item(TableName="app", Key=key(100)).get("Item")
        found = int(item["leaseCounter"]["N"]) if item else None
        expect(found == counter, f"{operation}, sent twice: the counter is {found}, not {counter}")


# ---- applications of Amazon's client library, as operators see them ----

HALVES = str(1 << 126), str(3 << 126)  # a hash key in each of two shards


def make_application(cluster, application, stream):
    """Its table, as version 2 makes it: of six records in two shards one is processed in each, and one worker has both leases. Returns
    for each shard the sequence numbers of its records."""
    tables, kinesis = client(cluster, "dynamodb"), client(cluster, "kinesis")
    Api(cluster).create(stream, 2)
    cluster.wait_in_sync(stream)
    numbers = [[kinesis.put_record(StreamName=stream, Data=f"{shard}-{i}".encode(), PartitionKey="k", ExplicitHashKey=half)["SequenceNumber"]
                for i in range(3)] for shard, half in enumerate(HALVES)]
    tables.create_table(**dict(LEASES, TableName=application))
    for shard in range(2):
        tables.put_item(TableName=application, Item={
            "leaseKey": {"S": f"shardId-{shard:012}"}, "leaseOwner": {"S": "worker"}, "leaseCounter": {"N": "7"},
            "checkpoint": {"S": numbers[shard][0]}, "checkpointSubSequenceNumber": {"N": "0"}, "ownerSwitchesSinceCheckpoint": {"N": "0"}})
    return numbers


def checkpoints(cluster, application):
    items = client(cluster, "dynamodb").scan(TableName=application)["Items"]
    return {int(item["leaseKey"]["S"][-1]): item for item in items}


def leases_with_lags(cluster, application):
    """A lag is unknown if the shard's leader does not respond within a second."""
    def described():
        leases = cluster.json("weirctl", "app", "describe", application)["leases"]
        return all(row["lag_records"] is not None for row in leases) and leases
    return wait_until(described, 20, f"the lags of {application} stay unknown")


def test_applications_are_operated(cluster):
    """weirctl app describe, adopt, reset and delete, of an application whose leases are in a table."""
    numbers = make_application(cluster, "kcl-app", "kept")
    leases = leases_with_lags(cluster, "kcl-app")
    expect([(lease["stream"], lease["owner"], lease["lag_records"]) for lease in leases] == [("kept", "worker", 2)] * 2, f"leases: {leases}")
    cluster.run("weirctl", "app", "adopt", "kcl-app", "ours")
    ours = leases_with_lags(cluster, "ours")
    expect([lease["lag_records"] for lease in ours] == [3, 3] and [lease["sub_sequence"] for lease in ours] == [1, 1], f"adopted: {ours}")
    got = cluster.run("weir", "consume", "ours", "kept", "--count", "4").stdout.split()
    expect(sorted(got) == ["0-1", "0-2", "1-1", "1-2"], f"an adopted application goes on with {got}")
    again = cluster.run("weirctl", "app", "adopt", "kcl-app", "ours", check=False)
    expect(again.returncode != 0 and "already" in again.stderr, f"adopted twice: {again.stderr}")

    cluster.run("weirctl", "app", "reset", "kcl-app", "--from", "trim-horizon", "--shard", "1")
    items = checkpoints(cluster, "kcl-app")
    expect(items[0]["checkpoint"]["S"] == numbers[0][0] and items[0]["leaseCounter"]["N"] == "7", f"shard 0 was reset, too: {items}")
    expect(items[1]["checkpoint"]["S"] == "TRIM_HORIZON" and items[1]["leaseCounter"]["N"] == "8" and "leaseOwner" not in items[1],
           f"shard 1 was not reset: {items}")
    kinesis = client(cluster, "kinesis")

    def read_behind(shard, number):
        at = kinesis.get_shard_iterator(StreamName="kept", ShardId=f"shardId-{shard:012}", ShardIteratorType="AFTER_SEQUENCE_NUMBER",
                                        StartingSequenceNumber=number)
        return kinesis.get_records(ShardIterator=at["ShardIterator"])["Records"]

    for half in HALVES:
        kinesis.put_record(StreamName="kept", Data=b"later", PartitionKey="k", ExplicitHashKey=half)
    arrived = min(read_behind(shard, numbers[shard][2])[0]["ApproximateArrivalTimestamp"] for shard in range(2))
    cluster.run("weirctl", "app", "reset", "kcl-app", "--from", arrived.isoformat(timespec="milliseconds"))
    for shard, item in checkpoints(cluster, "kcl-app").items():
        got = [record["Data"] for record in read_behind(shard, item["checkpoint"]["S"])]
        expect(got == [b"later"], f"reset to the time of the last record, shard {shard} has {got}")

    client(cluster, "dynamodb").put_item(TableName="kcl-app", Item=dict(checkpoints(cluster, "kcl-app")[0], leaseOwner={"S": "worker"}))
    refusal = cluster.run("weirctl", "app", "delete", "kcl-app", check=False)
    expect(refusal.returncode != 0 and "renewed" in refusal.stderr, f"deleted under a worker: {refusal.stderr}")
    cluster.run("weirctl", "app", "delete", "kcl-app", "--force")
    expect("kcl-app" not in client(cluster, "dynamodb").list_tables()["TableNames"], "the table is still there")


def main(text, names, main_cases, prepare=lambda cluster: None):
    """Runs the functions test_… among `names` on one cluster. `text` is the program's --help."""
    arguments = arguments_of(text, "--only", main=main_cases)
    with_boto3()
    with Cluster(arguments.bin) as cluster:
        Api(cluster)  # waits until every broker serves
        prepare(cluster)
        return run_all([(name, lambda test=test: told(test, cluster)) for name, test in names.items() if name.startswith("test_")],
                       arguments.only)


if __name__ == "__main__":
    sys.exit(main(__doc__, globals(), [test_who_am_i, test_client_metrics, test_leases, test_lost_answers]))
