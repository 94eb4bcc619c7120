"""The kinds of data that a cluster stores, for stored_data.py. A release that stores a new kind adds a class here. Each has:

    since            the first release that has it
    store(cluster)   makes some, with the programs of a release
    read(cluster)    returns all of it, without what may change by itself; called with that release and with today's programs
    resume(cluster)  uses it with today's programs, and checks that work goes on where it stopped"""
import glob
import json
import os
import random

from cluster import expect, wait_until
from harness.clients import ACCOUNT, assume_role, client, create_role, error_of, policy


def arn(stream):
    return f"arn:aws:kinesis:us-east-1:{ACCOUNT}:stream/{stream}"


def body(response):
    return {key: value for key, value in response.items() if key != "ResponseMetadata"}


def numbered(first, end):
    return [json.dumps({"n": n}) for n in range(first, end)]


def put(cluster, stream, lines, *options):
    cluster.run("weir", "put", stream, *options, stdin="".join(line + "\n" for line in lines))


def get(cluster, stream):
    return cluster.run("weir", "get", stream, "--from", "trim-horizon").stdout.splitlines()


def read_stream(cluster, stream):
    """Its shards with their lineage, and every record with sequence number, partition key, time and encryption."""
    kinesis = client(cluster, "kinesis")
    shards = kinesis.list_shards(StreamName=stream)["Shards"]
    for shard in shards:
        shard["Records"] = []
        iterator = kinesis.get_shard_iterator(StreamName=stream, ShardId=shard["ShardId"], ShardIteratorType="TRIM_HORIZON")["ShardIterator"]
        while iterator:
            page = kinesis.get_records(ShardIterator=iterator)
            shard["Records"] += page["Records"]
            iterator = (page["Records"] or page["MillisBehindLatest"]) and page.get("NextShardIterator")
    return {"shards": shards, "summary": body(kinesis.describe_stream_summary(StreamName=stream))}


class Stream:
    """What kinds share that are one stream. `lines` is what store() has put."""
    since, name = "ecd3ef3", ""

    def __init__(self):
        self.lines = []

    def put(self, cluster, count, *options):
        lines = numbered(len(self.lines), len(self.lines) + count)
        put(cluster, self.name, lines, *options)
        self.lines += lines

    def read(self, cluster):
        expect(sorted(get(cluster, self.name)) == sorted(self.lines), f"{self.name} has the {len(self.lines)} lines that were put")
        return read_stream(cluster, self.name)

    def resume(self, cluster):
        put(cluster, self.name, ["later"])
        expect(sorted(get(cluster, self.name)) == sorted([*self.lines, "later"]), f"{self.name} takes a further record")


class Records(Stream):
    """Plain and compressed batches, and the settings of a stream."""
    name = "records"

    def store(self, cluster):
        cluster.create(self.name, 2)
        for compression in ("none", "zstd", "lz4"):
            self.put(cluster, 100, "--compression", compression)
        kinesis = client(cluster, "kinesis")
        kinesis.put_record(StreamName=self.name, PartitionKey="sdk", Data=b"by the Kinesis API")
        self.lines.append("by the Kinesis API")
        kinesis.add_tags_to_stream(StreamName=self.name, Tags={"team": "red"})
        kinesis.put_resource_policy(ResourceARN=arn(self.name), Policy=policy("kinesis:GetRecords", arn(self.name), Principal={"AWS": "*"}))
        kinesis.increase_stream_retention_period(StreamName=self.name, RetentionPeriodHours=48)
        cluster.run("weirctl", "consumer", "register", self.name, "fan-out")
        wait_until(lambda: [c["ConsumerStatus"] for c in kinesis.list_stream_consumers(StreamARN=arn(self.name))["Consumers"]] == ["ACTIVE"],
                   30, "the consumer becomes active")

    def read(self, cluster):
        kinesis = client(cluster, "kinesis")
        return {**super().read(cluster), "tags": kinesis.list_tags_for_stream(StreamName=self.name)["Tags"],
                "policy": kinesis.get_resource_policy(ResourceARN=arn(self.name))["Policy"],
                "consumers": kinesis.list_stream_consumers(StreamARN=arn(self.name))["Consumers"]}


class Segments(Stream):
    """Enough for full segments with an index."""
    name = "segments"

    def put_large(self, cluster):
        noise = random.Random(len(self.lines))
        lines = [noise.randbytes(20000).hex() for _ in range(100)]
        put(cluster, self.name, lines)
        self.lines += lines

    def store(self, cluster):
        cluster.create(self.name, 1)
        self.put_large(cluster)


class BulkFiles(Segments):
    """Large batches that stay in the journal's files: `directory` 2."""
    since, name = "557dabd", "bulk"

    def store(self, cluster):
        def has_bulk_files():
            self.put_large(cluster)
            return glob.glob(os.path.join(cluster.dir, "broker-*", "data", "bulk", "*"))

        cluster.create(self.name, 1)
        expect(any(has_bulk_files() for _ in range(10)), "a load of large batches leaves bulk files")


class Resharded(Stream):
    name = "resharded"

    def store(self, cluster):
        cluster.create(self.name, 1)
        self.put(cluster, 50)
        cluster.run("weirctl", "shard", "split", self.name, "0")
        self.put(cluster, 50)
        cluster.run("weirctl", "shard", "merge", self.name, "1", "2")
        self.put(cluster, 50)

    def resume(self, cluster):
        cluster.run("weirctl", "shard", "split", self.name, "3")
        super().resume(cluster)


class Encrypted(Stream):
    """Records in clear, and under two versions of a key of the key ring."""
    name = "encrypted"

    def store(self, cluster):
        cluster.create(self.name, 1)
        self.put(cluster, 20)
        cluster.run("weirctl", "keyring", "create", "--alias", "ours", "--description", "of the test")
        cluster.run("weirctl", "stream", "encrypt", self.name, "--key", "alias/ours")
        self.put(cluster, 20)
        cluster.run("weirctl", "keyring", "rotate", "alias/ours")
        self.put(cluster, 20)

    def read(self, cluster):
        stream = super().read(cluster)
        expect(stream["shards"][0]["Records"][-1]["EncryptionType"] == "KMS", "the last record is encrypted")
        keys = cluster.json("weirctl", "keyring", "list")["keys"]  # an upgrade adds the built-in ones that are missing
        return {**stream, "keyring": [key for key in keys if key["aliases"] not in (["alias/aws/sqs"], ["alias/aws/sns"])]}


class Checkpoints(Stream):
    """The leases of a native consumer."""
    name = "consumed"

    def consume(self, cluster, count):
        return sorted(cluster.run("weir", "consume", "counter", self.name, "--count", str(count)).stdout.splitlines())

    def store(self, cluster):
        cluster.create(self.name, 2)
        self.put(cluster, 100)
        expect(self.consume(cluster, 100) == sorted(self.lines), "the consumer reads all lines")

    def read(self, cluster):
        leases = cluster.json("weirctl", "app", "describe", "counter")["leases"]
        expect(len(leases) == 2 and all(lease["offset"] for lease in leases), f"both shards have a checkpoint: {leases}")
        return [{field: lease[field] for field in ("stream", "shard", "checkpoint", "offset", "checkpoint_ms")} for lease in leases]

    def resume(self, cluster):
        lines = numbered(100, 130)
        put(cluster, self.name, lines)
        expect(self.consume(cluster, 30) == sorted(lines), "the consumer goes on at its checkpoints")


class AccessKeys:
    """Their secrets are sealed under the cluster key."""
    since = "ecd3ef3"

    def __init__(self):
        self.enabled = self.disabled = self.session = ()

    def store(self, cluster):
        made = [cluster.json("weirctl", "key", "create", "--name", name) for name in ("enabled", "disabled")]
        self.enabled, self.disabled = ((key["access_key_id"], key["secret_access_key"]) for key in made)
        cluster.run("weirctl", "key", "disable", self.disabled[0])
        session = json.loads(cluster.run("weirctl", "key", "session", "--json").stdout)
        self.session = session["AccessKeyId"], session["SecretAccessKey"], session["SessionToken"]

    def read(self, cluster):
        return cluster.json("weirctl", "key", "list")

    def resume(self, cluster):
        for credentials in (self.enabled, self.session):
            expect(Records.name in client(cluster, "kinesis", credentials).list_streams()["StreamNames"], "a key lists the streams")
        code = error_of(client(cluster, "kinesis", self.disabled).list_streams)
        expect(code == "UnrecognizedClientException", f"a disabled key gets {code}")


class Iam:
    """A user, a group, a role and its session, and a policy with two versions."""
    since = "557dabd"

    def __init__(self):
        self.user = self.session = ()

    def store(self, cluster):
        cluster.run("weirctl", "iam", "attach", "admin", "AdministratorAccess")
        iam = client(cluster, "iam")
        managed = iam.create_policy(PolicyName="shards", PolicyDocument=policy("kinesis:ListShards", arn(Resharded.name)))["Policy"]["Arn"]
        iam.create_policy_version(PolicyArn=managed, PolicyDocument=policy("kinesis:ListShards", arn(Records.name)), SetAsDefault=True)
        iam.create_group(GroupName="readers")
        iam.attach_group_policy(GroupName="readers", PolicyArn=managed)
        iam.create_user(UserName="ann", Path="/staff/", Tags=[{"Key": "team", "Value": "red"}])
        iam.add_user_to_group(UserName="ann", GroupName="readers")
        key = iam.create_access_key(UserName="ann")["AccessKey"]
        self.user = key["AccessKeyId"], key["SecretAccessKey"]
        create_role(iam, "reader", policy("kinesis:ListShards", arn(Records.name)))
        self.session, _ = assume_role(cluster, "reader")

    def read(self, cluster):
        return json.loads(cluster.run("weirctl", "iam", "export").stdout)

    def resume(self, cluster):
        for credentials in (self.user, self.session, assume_role(cluster, "reader")[0]):
            kinesis = client(cluster, "kinesis", credentials)
            expect(len(kinesis.list_shards(StreamName=Records.name)["Shards"]) == 2, "what the policy allows works")
            code = error_of(kinesis.list_shards, StreamName=Resharded.name)
            expect(code == "AccessDeniedException", f"what no policy allows gets {code}")


class Tables:
    """A table of the DynamoDB API, as the Kinesis Client Library keeps its leases in."""
    since = "557dabd"

    def store(self, cluster):
        dynamodb = client(cluster, "dynamodb")
        dynamodb.create_table(TableName="leases", BillingMode="PAY_PER_REQUEST", KeySchema=[{"AttributeName": "leaseKey", "KeyType": "HASH"}],
                              AttributeDefinitions=[{"AttributeName": "leaseKey", "AttributeType": "S"}])
        for n in range(10):
            dynamodb.put_item(TableName="leases", Item={"leaseKey": {"S": f"shard-{n}"}, "leaseCounter": {"N": str(n)},
                                                        "state": {"B": bytes([n, 0, 255])}, "parents": {"SS": ["a", "b"]}})

    def read(self, cluster):
        dynamodb = client(cluster, "dynamodb")
        items = dynamodb.scan(TableName="leases", ConsistentRead=True)["Items"]
        expect(len(items) == 10, f"the table has {len(items)} items")
        table = dynamodb.describe_table(TableName="leases")["Table"]
        return {"items": items, **{field: table[field] for field in ("KeySchema", "AttributeDefinitions", "CreationDateTime")}}

    def resume(self, cluster):
        item = client(cluster, "dynamodb").update_item(
            TableName="leases", Key={"leaseKey": {"S": "shard-7"}}, UpdateExpression="ADD leaseCounter :one", ReturnValues="ALL_NEW",
            ConditionExpression="leaseCounter = :was", ExpressionAttributeValues={":one": {"N": "1"}, ":was": {"N": "7"}})["Attributes"]
        expect(item["leaseCounter"] == {"N": "8"}, f"the item after its update: {item}")


class Deliveries(Stream):
    """A target, a delivery into it, and how far that has come."""
    since, name = "557dabd", "delivered"

    def wait_delivered(self, cluster, lines):
        def delivered():
            found = []
            for path in glob.glob(os.path.join(cluster.dir, "lake", "**"), recursive=True):
                if os.path.isfile(path) and not path.endswith(".part"):
                    with open(path, encoding="utf-8") as file:
                        found += file.read().splitlines()
            return found

        wait_until(lambda: set(delivered()) >= set(lines), 90, lambda: f"{len(delivered())} of {len(lines)} lines are delivered")
        expect(sorted(delivered()) == sorted(lines), "each line is delivered once")

    def store(self, cluster):
        cluster.create(self.name, 1)
        self.put(cluster, 50)
        os.mkdir(os.path.join(cluster.dir, "lake"))
        cluster.run("weirctl", "delivery", "target", "create", "lake", "--folder", os.path.join(cluster.dir, "lake"))
        cluster.run("weirctl", "delivery", "create", "raw", "--stream", self.name, "--target", "lake", "--interval", "1s",
                    "--from", "trim-horizon")
        self.wait_delivered(cluster, self.lines)

    def read(self, cluster):
        delivery = cluster.json("weirctl", "delivery", "describe", "raw")
        return {**cluster.json("weirctl", "delivery", "target", "list"), **{f: delivery[f] for f in ("version", "run", "definition")}}

    def resume(self, cluster):
        put(cluster, self.name, numbered(50, 60))
        self.wait_delivered(cluster, numbered(0, 60))


class SqlApplications(Stream):
    """A running application, and how far it has come."""
    since, name = "557dabd", "numbers"
    TEXT = """CREATE INPUT numbers ("n" INTEGER) FROM STREAM 'numbers' FORMAT JSON;
CREATE STREAM doubled ("n" INTEGER);
CREATE PUMP doubling AS INSERT INTO doubled SELECT STREAM 2 * "n" FROM numbers;
CREATE OUTPUT FROM doubled TO STREAM 'doubled' FORMAT JSON;
"""

    def wait_doubled(self, cluster, count):
        def rows():
            return sorted(json.loads(line)["n"] for line in get(cluster, "doubled"))

        wanted = [2 * n for n in range(count)]
        wait_until(lambda: set(rows()) >= set(wanted), 90, lambda: f"the application has put {rows()}", every=0.5)
        expect(rows() == wanted, "each row is stored once")

    def store(self, cluster):
        for stream in (self.name, "doubled"):
            cluster.create(stream, 1)
        self.put(cluster, 50)
        path = os.path.join(cluster.dir, "doubling.sql")
        with open(path, "w", encoding="utf-8") as file:
            file.write(self.TEXT)
        cluster.run("weirctl", "sql", "create", "doubling", path, "--from", "trim-horizon")
        self.wait_doubled(cluster, 50)

    def read(self, cluster):
        application = cluster.json("weirctl", "sql", "describe", "doubling")
        return {"name": application["name"], "version": application["version"], "rows": read_stream(cluster, "doubled")}

    def resume(self, cluster):
        put(cluster, self.name, numbered(50, 60))
        self.wait_doubled(cluster, 60)


KINDS = (Records, Segments, BulkFiles, Resharded, Encrypted, Checkpoints, AccessKeys, Iam, Tables, Deliveries, SqlApplications)
