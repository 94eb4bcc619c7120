"""The kinds of data that a cluster stores, for stored_data.py. A release that stores a new kind adds a class here. Each has:

    since            the first release that it is tested with
    follows_backup   optional: it is stored after the backup was made
    store(cluster)   makes some, with the programs of a release
    read(cluster)    returns all of it, without what may change by itself; called with that release and with today's programs
    resume(cluster)  uses it with today's programs, and checks that work goes on where it stopped"""
import glob
import json
import os
import pathlib
import random

from cluster import expect, wait_until
from harness.archive_cipher import plaintext
from harness.clients import ACCOUNT, assume_role, client, create_role, error_of, policy
from harness.kafka_clients import Kafka
from harness.retries import attempt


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

    def get(self, cluster):
        return get(cluster, self.name)

    def put(self, cluster, count, *options):
        lines = numbered(len(self.lines), len(self.lines) + count)
        put(cluster, self.name, lines, *options)
        self.lines += lines

    def read(self, cluster):
        expect(sorted(self.get(cluster)) == sorted(self.lines), f"{self.name} has the {len(self.lines)} lines that were put")
        return read_stream(cluster, self.name)

    def resume(self, cluster):
        put(cluster, self.name, ["later"])
        expect(sorted(self.get(cluster)) == sorted([*self.lines, "later"]), f"{self.name} takes a further record")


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
        cluster.run("weirctl", "iam", "attach", "enabled", "WeirFullAccess", check=False)  # the first releases have no policies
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


class SqlState:
    """The snapshot of a running total: SQL state 2 and SQL tasks 2."""
    since = "2ec14c71"
    TEXT = """CREATE TABLE amounts (n INT);
CREATE STREAM o WITH ('stream' = 'totals') AS SELECT MOD(n, 2) AS k, SUM(n) AS s FROM amounts GROUP BY MOD(n, 2);
"""

    def add(self, cluster, first, end):
        put(cluster, "amounts", numbered(first, end), "--key", "k")
        wait_until(lambda: len(get(cluster, "totals")) >= end, 90, "not every record has its total", every=0.5)
        totals = sorted(json.loads(line)["s"] for line in get(cluster, "totals"))
        expect(totals == [sum(range(n, 0, -2)) for n in range(end)], f"the totals are {totals}")

    def store(self, cluster):
        for stream in ("amounts", "totals"):
            cluster.create(stream, 1)
        path = pathlib.Path(cluster.dir, "summing.sql")
        path.write_text(self.TEXT, encoding="utf-8")
        cluster.run("weirctl", "sql", "create", "summing", str(path), "--from", "trim-horizon")
        self.add(cluster, 0, 20)
        cluster.local("term", "analyst-1")  # it stores a snapshot
        cluster.local("start", "analyst-1")
        wait_until(lambda: self.restores(cluster), 90, "the release restores no snapshot")

    def restores(self, cluster):
        return "restoring a snapshot" in cluster.log("analyst-1").rpartition("working as")[2]

    def read(self, cluster):
        return read_stream(cluster, "totals")

    def resume(self, cluster):
        self.add(cluster, 20, 30)
        expect(self.restores(cluster) and "snapshot is lost" not in cluster.log("analyst-1"), "the totals do not come from the snapshot")


class Queues:
    """A FIFO queue, of which one message is deleted: `ledger` 1."""
    since, name = "2ec14c71", "jobs.fifo"

    def send(self, cluster, text):
        client(cluster, "sqs").send_message(QueueUrl=self.name, MessageBody=text, MessageGroupId="g", MessageDeduplicationId=text)

    def receive(self, cluster, *bodies, queue=None):
        got = cluster.run("weir", "queue", "receive", queue or self.name, "--count", str(len(bodies)), "--wait", "1m").stdout.split()
        expect(got == list(bodies), f"{queue or self.name} has {got}, not {bodies}")

    def store(self, cluster):
        client(cluster, "sqs").create_queue(QueueName=self.name, Attributes={"FifoQueue": "true", "VisibilityTimeout": "77"})
        self.send(cluster, "deleted")
        self.receive(cluster, "deleted")
        self.send(cluster, "kept")

    def read(self, cluster):
        sqs, names = client(cluster, "sqs"), ["QueueArn", "CreatedTimestamp", "VisibilityTimeout", "FifoQueue"]
        return body(wait_until(lambda: attempt(sqs.get_queue_attributes, QueueUrl=self.name, AttributeNames=names), 60, "no queue is served"))

    def resume(self, cluster):
        self.send(cluster, "later")
        self.receive(cluster, "kept", "later")


class Escrow(Queues):
    """A queue that the backup lacks, so that a restore needs the brokers' copy: `escrow` 1."""
    since, name, follows_backup = "2ec14c71", "newer.fifo", True


class Topics(Queues):
    """A subscription, and the archive of a topic, which a new subscription replays: `topic` 1."""
    name, topic = "news.fifo", f"arn:aws:sns:us-east-1:{ACCOUNT}:news.fifo"

    def send(self, cluster, text):
        client(cluster, "sns").publish(TopicArn=self.topic, Message=text, MessageGroupId="g", MessageDeduplicationId=text)

    def subscribe(self, cluster, queue, **attributes):
        cluster.run("weir", "queue", "create", queue)
        client(cluster, "sns").subscribe(TopicArn=self.topic, Protocol="sqs", Endpoint=f"arn:aws:sqs:us-east-1:{ACCOUNT}:{queue}",
                                         Attributes={"RawMessageDelivery": "true", **attributes})

    def store(self, cluster):
        client(cluster, "sns").create_topic(Name=self.name, Attributes={"FifoTopic": "true", "ArchivePolicy": '{"MessageRetentionPeriod": "7"}'})
        self.subscribe(cluster, self.name)
        self.send(cluster, "deleted")
        self.receive(cluster, "deleted")
        self.send(cluster, "kept")

    def read(self, cluster):
        return {**super().read(cluster), **body(client(cluster, "sns").list_subscriptions_by_topic(TopicArn=self.topic))}

    def resume(self, cluster):
        super().resume(cluster)
        self.subscribe(cluster, "replay.fifo", ReplayPolicy='{"PointType": "Timestamp", "StartingPoint": "2020-01-01T00:00:00Z"}')
        self.receive(cluster, "deleted", "kept", "later", queue="replay.fifo")


class Archived(Stream):
    """Records that only the archive has: `archive` 1."""
    since, name = "2ec14c71", "archived"

    def store(self, cluster):
        folder = pathlib.Path(cluster.dir, "cold")
        folder.mkdir()
        cluster.run("weirctl", "delivery", "target", "create", "cold", "--folder", str(folder))
        cluster.run("weirctl", "archive", "set", "--target", "cold", "--lag", "1s")
        self.fill(cluster, 1)

    def add_piece(self, cluster):
        """Puts records, and waits until only the archive has them."""
        def first_local_offset():
            return min((int(pathlib.Path(path).stem) for name in cluster.names() for path in cluster.paths(name, f"shards/{stream}-0/*.log")), default=0)

        stream = cluster.json("weirctl", "stream", "describe", self.name)["id"]
        self.put(cluster, 50, "--compression", "none")
        wait_until(lambda: first_local_offset() >= len(self.lines), 90, "the brokers keep the records", every=0.5)

    def fill(self, cluster, pieces):
        """Returns the stream's folder in the store."""
        cluster.create(self.name, 1)
        cluster.run("weirctl", "stream", "archive", self.name, "--local", "5s", "--allow-clear")
        stream = cluster.json("weirctl", "stream", "describe", self.name)["id"]
        for _ in range(pieces):
            self.add_piece(cluster)
        return next(pathlib.Path(cluster.dir, "cold").glob(f"**/{stream}/0"))


class ArchiveHoles(Archived):
    """A head that was rebuilt without a lost piece: `archive` 2."""
    since, name = "2ec14c71", "holed"

    def store(self, cluster):
        folder = self.fill(cluster, 3)
        cluster.local("term", "archivist-1")
        for path in [*folder.glob("*.piece"), *folder.glob("heads/*"), *pathlib.Path(cluster.dir, "cold").glob("**/packs/**/*")]:
            if path.is_file() and (path.suffix == ".head" or self.lines[75].encode() in plaintext(cluster, path, path.read_bytes())):
                path.unlink()
        cluster.local("start", "archivist-1")
        wait_until(lambda: list(folder.glob("heads/*")) and [row["end"] - row["begin"] < 100 for row in self.problems(cluster)] == [True], 90,
                   lambda: f"the head is not rebuilt: {self.problems(cluster)}", every=0.5)
        cluster.run("weirctl", "archive", "skip", self.name, "0", "--accept-loss")
        del self.lines[50:100]

    def problems(self, cluster):
        return cluster.json("weirctl", "archive", "status")["problems"]

    def get(self, cluster):
        return cluster.run("weir", "get", self.name, check=False).stdout.splitlines()  # it reports the gap


class KafkaTopics(Stream):
    """Kafka's compressed batches with headers, an idempotent producer and a group's offsets: `batch` 2, `index` 2, `producers` 3."""
    since, name = "4366f038", "topic"

    def produce(self, cluster, count):
        lines = numbered(len(self.lines), len(self.lines) + count)
        with Kafka.of(cluster) as kafka:
            kafka.kcat("-P", "-t", self.name, "-z", "zstd", "-H", "origin=test", "-X", "enable.idempotence=true", stdin="\n".join(lines) + "\n")
        self.lines += lines
        return lines

    def consume(self, cluster):
        with Kafka.of(cluster) as kafka:
            return kafka.kcat("-q", "-e", "-G", "billing", "-X", "auto.offset.reset=earliest", self.name).stdout.splitlines()

    def store(self, cluster):
        cluster.create(self.name, 1)
        cluster.run("weirctl", "stream", "kafka", self.name, "on", "--set", "max.message.bytes=500000")
        self.put(cluster, 10)
        self.produce(cluster, 50)
        expect(self.consume(cluster) == self.lines, "the group reads all lines")

    def read(self, cluster):
        with Kafka.of(cluster) as kafka:
            return {**super().read(cluster), "kafka": kafka.kcat("-q", "-e", "-C", "-t", self.name, "-f", "%o %T %h %s\n").stdout}

    def resume(self, cluster):
        lines = self.produce(cluster, 5)
        del self.lines[-len(lines):]  # the next case begins from the stored directory again
        expect(self.consume(cluster) == lines, "the group goes on at its offset")


class Teams(Stream):
    """A team with a quota, and its stream, which has limits and is retained by size."""
    since, name = "4366f038", "search-queries"

    def store(self, cluster):
        cluster.run("weirctl", "team", "set", "search", "--prefix", "search-", "--shards", "1")
        cluster.create(self.name, 1)
        cluster.run("weirctl", "stream", "retention-size", self.name, "1GiB")
        cluster.run("weirctl", "stream", "limits", self.name, "--write-records", "500")
        self.put(cluster, 10)

    def read(self, cluster):
        team = cluster.json("weirctl", "team", "describe", "search")
        return {**super().read(cluster), "team": [team["prefixes"], team["shards"]], "limits": cluster.json("weirctl", "stream", "limits", self.name),
                "size": cluster.json("weirctl", "stream", "describe", self.name)["retention_bytes"]}

    def resume(self, cluster):
        super().resume(cluster)
        expect(cluster.run("weirctl", "stream", "create", "search-more", "--shards", "1", check=False).returncode != 0, "the quota holds")


KINDS = (Records, Segments, BulkFiles, Resharded, Encrypted, Checkpoints, AccessKeys, Iam, Tables, Deliveries, SqlApplications,
         SqlState, Queues, Topics, Archived, ArchiveHoles, KafkaTopics, Teams, Escrow)
