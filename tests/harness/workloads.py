"""A workload for each service. Each creates its resources, and registers its sources and its flows with their documented guarantees."""
import base64
import contextlib
import functools
import json
import pathlib
import re
import select

from .archive_cipher import plaintext
from .checkers import KEYS, Guarantee, key_of, wrong_totals
from .clients import ACCOUNT
from .iceberg import Lakehouse
from .kafka_load import PARTITIONS, TOPIC, KafkaLoad, of_source
from .network import HUB
from .postgres import Postgres

AT_LEAST_ONCE, ONCE, ORDERED = Guarantee.AT_LEAST_ONCE, Guarantee.ONCE, Guarantee.ORDERED
WORKLOADS = []
ARCHIVED = re.compile(rb'{"k": [^{}]*"source": "archived"[^{}]*}')
TOTALS = """
CREATE INPUT items ("k" VARCHAR(8), "n" BIGINT) FROM STREAM 'archived' FORMAT JSON;
CREATE STREAM totals ("n" BIGINT, "total" BIGINT);
CREATE PUMP p AS INSERT INTO totals SELECT STREAM "n", SUM("n") OVER (PARTITION BY "k" ROWS UNBOUNDED PRECEDING) FROM items;
CREATE OUTPUT FROM totals TO STREAM 'totals' FORMAT JSON;
"""
DELIVERIES = "delivery", "postgres", "iceberg"  # the flows that store each record of the stream `archived` once
ITEM_COLUMNS = "k string, n bigint, source string, crc bigint"
ITEM_TABLES = """
CREATE TABLE items (k text, n bigint PRIMARY KEY, source text, crc bigint);
CREATE TABLE history (LIKE items, arrival serial);
CREATE FUNCTION remember() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO history VALUES (new.*); RETURN new; END';
CREATE TRIGGER remember AFTER INSERT OR UPDATE ON items FOR EACH ROW EXECUTE FUNCTION remember();
"""


def workload(function):
    WORKLOADS.append(function)
    return function


def arn(service, resource):
    return f"arn:aws:{service}:us-east-1:{ACCOUNT}:{resource}"


# ---- streams ----


def read_stream(s, name):
    return s.site.run("weir", "get", name, "--deaggregate", "--quiet", *s.read_from.get(name, ()), timeout=10).stdout.splitlines()


def stream_flow(s, name, send):
    flow = s.flow(name, s.source(name, send), ONCE | ORDERED)
    s.repeat(name, lambda: flow.replace(read_stream(s, name)), only_when_watched=True)


def kinesis_stream(s, name):
    def send(items):
        results = s.aws("kinesis").put_records(StreamName=name, Records=[{"PartitionKey": key_of(n), "Data": body} for n, body in items.items()])
        return [n for n, result in zip(items, results["Records"]) if "SequenceNumber" in result]
    stream_flow(s, name, send)


@workload
def plain(s):
    s.site.create("plain", 2)
    kinesis_stream(s, "plain")


@workload
def encrypted(s):
    s.site.create("encrypted", 1)
    s.ctl("stream", "encrypt", "encrypted", "--key", s.new_key("stream"))
    kinesis_stream(s, "encrypted")
    s.flows["encrypted"].health = ("worker/encrypted/stream",)


@workload
def aggregated(s):
    def send(items):
        nonlocal put
        if put is None or put.poll() is not None:
            put = s.spawn("aggregated", "weir", "put", "aggregated", "--key-field", "2", "--aggregate", "--compression", "zstd", "--ack-log", "/dev/stdout")
        with contextlib.suppress(BrokenPipeError):
            put.stdin.write("".join(f"{body}\n" for body in items.values()).encode())
        if all(select.select([put.stdout], [], [], 30)[0] and put.stdout.readline() for _ in items):
            return items
        put.kill()
        return []
    put = None
    s.site.create("aggregated", 1)
    stream_flow(s, "aggregated", send)


@workload
def archived(s):
    """The checker decrypts the objects itself, and so finds the records without asking the cluster."""
    s.ctl("delivery", "target", "create", "store", *s.store_options)
    s.ctl("archive", "set", "--target", "store", "--bucket", "cold", "--lag", "2s")
    s.site.create("archived", 2)
    s.ctl("stream", "archive", "archived", "--local", "5s", "--allow-clear")
    kinesis_stream(s, "archived")
    s.flows["archived"].health = ("archive",)  # its old records are only in the store
    flow = s.flow("archive", s.sources["archived"], AT_LEAST_ONCE, ["archive"])
    items_of = functools.cache(lambda name, body: ARCHIVED.findall(plaintext(s.site, name, body)))
    s.repeat("archive", lambda: flow.replace({item for one in s.store.named_bodies("cold").items() for item in items_of(*one)}), only_when_watched=True)


@workload
def consumer(s):
    flow = s.flow("consumer", s.sources["encrypted"], ORDERED, ["app/billing"])
    s.follow(flow, "weir", "consume", "billing", "encrypted", "--quiet")


@workload
def kafka(s):
    s.site.create(TOPIC, PARTITIONS)
    s.site.ctl("stream", "kafka", TOPIC, "on")
    s.kafka = KafkaLoad(s)
    flow = s.flow("kafka-native", s.sources["kafka"], ONCE | ORDERED)
    s.repeat(flow.name, lambda: flow.replace(of_source(flow.source, map(str.encode, read_stream(s, TOPIC)))), only_when_watched=True)


@workload
def table(s):
    def send(items):
        s.aws("dynamodb").put_item(TableName="items", Item={"id": {"S": str(min(items))}, "bodies": {"SS": list(items.values())}})
        return items

    def scan():
        pages = s.aws("dynamodb").get_paginator("scan").paginate(TableName="items", ConsistentRead=True)
        flow.replace(body for page in pages for item in page["Items"] for body in item["bodies"]["SS"])
    s.admin.dynamodb.create_table(TableName="items", KeySchema=[{"AttributeName": "id", "KeyType": "HASH"}], BillingMode="PAY_PER_REQUEST",
                                  AttributeDefinitions=[{"AttributeName": "id", "AttributeType": "S"}])
    flow = s.flow("table", s.source("table", send), ONCE)
    s.repeat("table", scan, only_when_watched=True)


# ---- queues ----


def is_poison(n):
    """The consumer rejects it every time."""
    return n % 3 == 0


def create_queue(s, name, **attributes):
    fifo = {"FifoQueue": "true"} if name.endswith(".fifo") else {}
    s.queues[name] = s.admin.sqs.create_queue(QueueName=name, Attributes={"VisibilityTimeout": "5", **fifo, **attributes})["QueueUrl"]


def batch(name, member, items):
    return [{"Id": str(n), member: body, **({"MessageGroupId": key_of(n), "MessageDeduplicationId": str(n)} if name.endswith(".fifo") else {})}
            for n, body in items.items()]


def successful(response):
    return [int(entry["Id"]) for entry in response.get("Successful", [])]


def queue_source(s, name):
    return s.source(name, lambda items: successful(s.aws("sqs").send_message_batch(QueueUrl=s.queues[name], Entries=batch(name, "MessageBody", items))))


def receive(s, name, flow, on_arrival=None, rejects=lambda n: False):
    """A message may come again until it is deleted. After that, or with another ID, it counts as a repetition."""
    undeleted = set()

    def poll():
        sqs, url, done, rejected = s.aws("sqs"), s.queues[name], [], []
        messages = sqs.receive_message(QueueUrl=url, MaxNumberOfMessages=10, WaitTimeSeconds=1).get("Messages", [])
        for index, message in enumerate(messages):
            entry = {"Id": str(index), "ReceiptHandle": message["ReceiptHandle"]}
            for n in flow.numbers([message["Body"]]):
                if rejects(n):
                    rejected.append({**entry, "VisibilityTimeout": 0})
                    continue
                done.append(entry)
                if message["MessageId"] not in undeleted:
                    undeleted.add(message["MessageId"])
                    (on_arrival or flow.arrived.append)(n)
        if done:
            undeleted.difference_update(messages[index]["MessageId"] for index in successful(sqs.delete_message_batch(QueueUrl=url, Entries=done)))
        if rejected:
            sqs.change_message_visibility_batch(QueueUrl=url, Entries=rejected)
        return len(messages) == 10
    s.repeat(flow.name, poll)


def queue_with_dead_letters(s, name, guarantee, **attributes):
    def on_dead_letter(n):
        if is_poison(n):
            dead.arrived.append(n)
        elif n not in flow.arrived:  # the responses to its receives were lost
            flow.may_be_late.add(n)
            flow.arrived.append(n)
    create_queue(s, f"dead-{name}")
    create_queue(s, name, RedrivePolicy=json.dumps({"deadLetterTargetArn": arn("sqs", f"dead-{name}"), "maxReceiveCount": 2}), **attributes)
    source = queue_source(s, name)
    flow = s.flow(name, source, guarantee, [f"queue/{name}", "ledger/"], lambda n: not is_poison(n))
    dead = s.flow(f"dead-{name}", source, ONCE, [f"dead_letters/{name}", *flow.health], is_poison)
    receive(s, name, flow, rejects=is_poison)
    receive(s, dead.name, dead, on_dead_letter)


@workload
def queues(s):
    queue_with_dead_letters(s, "jobs", ONCE, KmsMasterKeyId=s.new_key("queue"))
    queue_with_dead_letters(s, "steps.fifo", ONCE | ORDERED)


@workload
def queue_over_stream(s):
    def poll():
        records = s.aws("kinesis").receive_queue_records(QueueARN=queue, WaitTimeSeconds=1)["QueueRecords"]
        bodies = {record["Data"] for record in records}
        flow.add(record["Data"] for record in records if record["Data"] not in unacknowledged)
        unacknowledged.update(bodies)
        entries = [{"ReceiptHandle": record["ReceiptHandle"]} for record in records]
        if entries and not s.aws("kinesis").acknowledge_queue_records(QueueARN=queue, Entries=entries)["Failed"]:
            unacknowledged.difference_update(bodies)
        # A receive may be short in a backlog too: it ends where a piece of the archive does.
        return len(records) == 10 or any(n < flow.source.sent - 2 * KEYS for n in flow.numbers(bodies))
    attributes, unacknowledged = {"VisibilityTimeoutSeconds": 5, "DeadLetterConfiguration": {"TargetType": "NONE"}}, set()
    queue = s.admin.kinesis.create_queue(QueueName="tasks", StreamConfigurationList=[{"StreamARN": arn("kinesis", "stream/archived")}],
                                         QueueAttributes=attributes)["QueueDescription"]["QueueARN"]
    flow = s.flow("stream-queue", s.sources["archived"], ONCE, ["queue/archived/tasks", "ledger/"])
    s.repeat(flow.name, poll)


# ---- topics ----


def topic_into_queue(s, name, guarantee, **attributes):
    topic, queue = s.admin.sns.create_topic(Name=name, Attributes=attributes)["TopicArn"], f"from-{name}"
    source = s.source(name, lambda items: successful(s.aws("sns").publish_batch(TopicArn=topic, PublishBatchRequestEntries=batch(name, "Message", items))))
    create_queue(s, queue)
    s.admin.sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=arn("sqs", queue), Attributes={"RawMessageDelivery": "true"})
    receive(s, queue, s.flow(queue, source, guarantee, [f"subscription/{name}", f"fifo_topic/{name}", "topics/"]))


@workload
def topics(s):
    def on_request(request):
        if request.headers["x-amz-sns-message-type"] == "Notification":
            flow.add([request.body])
        return 204
    topic_into_queue(s, "news", ONCE, KmsMasterKeyId=s.new_key("topic"))
    topic_into_queue(s, "prices.fifo", ONCE | ORDERED, FifoTopic="true")
    flow = s.flow("subscriber", s.sources["news"], AT_LEAST_ONCE, s.flows["from-news"].health)
    retries = json.dumps({"healthyRetryPolicy": {"minDelayTarget": 1, "maxDelayTarget": 1, "numRetries": 100}})
    s.serve("subscriber", on_request).subscribe(s.admin.sns, arn("sns", "news"), RawMessageDelivery="true", DeliveryPolicy=retries)


# ---- functions, deliveries and SQL ----


def function(s, name, source, guarantee, body_of, health=None):
    def on_request(request):
        flow.add(map(body_of, request.json()["Records"]))
        return 200, {}
    flow = s.flow(name, source, guarantee, health or [f"delivery/{name}"])
    s.ctl("delivery", "target", "create", name, "--function", s.serve(name, on_request).url)


@workload
def functions(s):
    function(s, "stream-function", s.sources["aggregated"], ORDERED, lambda record: base64.b64decode(record["kinesis"]["data"]))
    s.ctl("delivery", "create", "stream-function", "--stream", "aggregated", "--invoke", "stream-function")
    create_queue(s, "calls")
    function(s, "queue-function", queue_source(s, "calls"), AT_LEAST_ONCE, lambda record: record["body"])
    s.ctl("delivery", "create", "queue-function", "--queue", "calls", "--invoke", "queue-function")
    function(s, "topic-function", s.sources["news"], AT_LEAST_ONCE, lambda record: record["Sns"]["Message"], s.flows["from-news"].health)
    s.admin.sns.subscribe(TopicArn=arn("sns", "news"), Protocol="lambda", Endpoint=arn("lambda", "function:topic-function"))


@workload
def delivery(s):
    s.ctl("delivery", "create", "lake", "--stream", "archived", "--target", "store", "--bucket", "lake", "--interval", "1s")
    flow = s.flow("delivery", s.sources["archived"], ONCE | ORDERED, ["delivery/lake"])
    s.repeat("delivery", lambda: flow.replace(line for body in s.store.bodies("lake") for line in body.splitlines()), only_when_watched=True)


def table_flow(s, name, guarantee, rows, *options):
    def read():
        flow.replace(json.dumps({column: row[column] for column in ("k", "n", "source", "crc")}) for row in rows())
    s.ctl("delivery", "create", name, "--stream", "archived", "--target", name, "--columns", ITEM_COLUMNS, *options)
    flow = s.flow(name, s.sources["archived"], guarantee, [f"delivery/{name}"])
    s.repeat(name, read, only_when_watched=True)


@workload
def postgres(s):
    """An upsert would hide a repetition, so the checker reads what a trigger has seen."""
    database = s.enter_context(contextlib.closing(Postgres(HUB)))
    database.run(ITEM_TABLES)
    s.ctl("delivery", "target", "create", "postgres", "--postgres", f"{database.url}?sslmode=disable")
    table_flow(s, "postgres", ONCE | ORDERED, lambda: database.rows("TABLE history ORDER BY arrival"), "--table", "items", "--unique-keys", "n",
               "--interval", "1s")


@workload
def iceberg(s):
    """Appends, so that a repetition shows."""
    lakehouse = s.enter_context(Lakehouse(None))
    s.ctl("delivery", "target", "create", "iceberg", "--iceberg", s.site.work)
    table_flow(s, "iceberg", ONCE, lambda: lakehouse.rows(f"{s.site.work}/site/items", "appended"), "--table", "site.items", "--interval", "2s")


@workload
def sql(s):
    def read():
        rows = [(row["n"], row["total"]) for row in map(json.loads, read_stream(s, "totals"))]
        flow.wrong = set(wrong_totals(s.flows["archived"].arrived, [row for row in rows if row[0] not in s.flows["archived"].may_lose]))
        flow.replace(flow.source.body(n) for n, _ in rows)
    s.site.create("totals", 1)
    code = pathlib.Path(s.site.work, "totals.sql")
    code.write_text(TOTALS)
    s.ctl("sql", "create", "totals", str(code), "--from", "trim-horizon")
    flow = s.flow("sql", s.sources["archived"], ONCE, ["sql/totals"])
    s.repeat("sql", read, only_when_watched=True)
