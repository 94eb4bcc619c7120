"""Noisy tenants, each beside a quiet one that uses the same process.

A scene is a generator with three parts. It sets both up, and yields the quiet tenant's round trip. It starts the noise, and yields. It
checks what the noisy tenant was told, and ends the noise."""
import concurrent.futures
import contextlib
import itertools
import json
import multiprocessing
import pathlib
import tempfile
import threading
import time

from .base import Failed, expect, wait_for, wait_until
from .clients import ACCOUNT, policy, unique


def arn(service, name):
    return f"arn:aws:{service}:us-east-1:{ACCOUNT}:{name}"


def arrives(condition):
    wait_until(condition, 30, "the quiet tenant stands still", every=0.005)


@contextlib.contextmanager
def repeating(step):
    over = threading.Event()

    def repeat():
        while not over.wait(0.05):
            step()

    step()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        running = pool.submit(repeat)
        try:
            yield
        finally:
            over.set()
        running.result()


def take(admin, queue, body):
    def receive():
        messages = admin.sqs.receive_message(QueueUrl=queue, WaitTimeSeconds=5).get("Messages", [])
        for message in messages:
            admin.sqs.delete_message(QueueUrl=queue, ReceiptHandle=message["ReceiptHandle"])
        return body in [message["Body"] for message in messages]

    arrives(receive)


def subscribe(admin, topic, queue, wanted=None):
    filtering = {"FilterPolicyScope": "MessageBody", "FilterPolicy": json.dumps(wanted)} if wanted else {}
    admin.sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=arn("sqs", queue), Attributes={"RawMessageDelivery": "true", **filtering})


def quiet_topic(admin):
    name = unique("quiet")
    topic = admin.sns.create_topic(Name=name)["TopicArn"]
    admin.sqs.create_queue(QueueName=name)
    subscribe(admin, topic, name, {"id": [{"prefix": "m"}]})

    def round_trip():
        body = json.dumps({"id": unique("m")})
        admin.sns.publish(TopicArn=topic, Message=body)
        take(admin, name, body)

    return round_trip


def filters(admin):
    topic, users = admin.sns.create_topic(Name=unique("noisy"))["TopicArn"], [f"u{i}" for i in range(20000)]
    for i in range(40):
        subscribe(admin, topic, f"absent{i}", {"users": [{"anything-but": [*users, i] if i % 10 else {"wildcard": [f"*{u}" for u in (*users, i)]}}]})
    yield quiet_topic(admin)
    admin.sns.publish(TopicArn=topic, Message=json.dumps({"users": users[:8000]}))
    yield
    admin.sns.delete_topic(TopicArn=topic)


def fan_out(admin):
    key = admin.kms.create_key()["KeyMetadata"]["Arn"]
    topic = admin.sns.create_topic(Name=unique("noisy"), Attributes={"MaximumMessageSize": "1048576"})["TopicArn"]
    for queue in [unique("blocked") for _ in range(250)]:
        admin.sqs.create_queue(QueueName=queue, Attributes={"KmsMasterKeyId": key})
        subscribe(admin, topic, queue)
    admin.kms.disable_key(KeyId=key)
    yield quiet_topic(admin)
    admin.sns.publish(TopicArn=topic, Message="x" * 1000000)
    yield
    admin.sns.delete_topic(TopicArn=topic)


def ledgers(admin):
    noisy, quiet = unique("noisy") + ".fifo", unique("quiet") + ".fifo"
    for queue in (noisy, quiet):  # an equal `keep` puts them into one ledger
        admin.run("weir", "queue", "create", queue, "--keep", "2h", "--visibility", "1h")

    def send(group):
        body = unique("m")
        admin.sqs.send_message(QueueUrl=quiet, MessageBody=body, MessageGroupId=group, MessageDeduplicationId=body)
        return body

    def round_trip():
        send("blocked")
        take(admin, quiet, send("free"))

    send("blocked")
    arrives(lambda: admin.sqs.receive_message(QueueUrl=quiet).get("Messages"))
    yield round_trip
    admin.run("weir", "queue", "send", noisy, "--group-field", "1", stdin="".join(f"g{group} {n}\n" for n in range(60) for group in range(5500)))
    admin.run("weir", "queue", "bench", noisy, "--senders", "0", "--receivers", "8", "--batch", "1", "--count", "5500", "--no-delete", "--force")
    with repeating(lambda: admin.sqs.receive_message(QueueUrl=noisy)):
        yield
    admin.sqs.delete_queue(QueueUrl=noisy)


def planning(admin):
    stream, api = unique("input"), admin.user(policy("*")).kinesisanalytics
    admin.cluster.create(stream, 1)
    source = {"NamePrefix": "S", "KinesisStreamsInput": {"ResourceARN": arn("kinesis", f"stream/{stream}"), "RoleARN": f"arn:aws:iam::{ACCOUNT}:role/r"},
              "InputSchema": {"RecordFormat": {"RecordFormatType": "JSON"}, "RecordColumns": [{"Name": "N", "SqlType": "INT", "Mapping": "$.n"}]}}

    def create(value, client=api):
        client.create_application(ApplicationName=unique("planned"), Inputs=[source], ApplicationCode=f"""
            CREATE FUNCTION f(x INT) RETURNS INT CONTAINS SQL RETURN x + x;
            CREATE STREAM o (n INT); CREATE PUMP p AS INSERT INTO o SELECT STREAM {value} FROM S_001;""")

    def noise():
        create("NULLIF(" * 40 + "n" + ", 1)" * 40)
        try:
            create("f(" * 40 + "n" + ")" * 40)
        except api.exceptions.CodeValidationException as error:
            expect("million steps" in str(error), str(error))
        else:
            raise Failed("code with 2^40 additions was accepted")

    yield lambda: create("n", admin.kinesisanalytics)
    with repeating(noise):
        yield


def application(admin, select, source=None):
    """Its name, which is also that of its input unless there is a `source`. Its output is NAME-out."""
    name = unique("app")
    for stream in (name, f"{name}-out"):
        admin.cluster.create(stream, 1)
    code = pathlib.Path(admin.cluster.dir, f"{name}.sql")
    code.write_text(f"""CREATE TABLE s (m STRING, n INT) WITH ('stream' = '{source or name}');
                        CREATE TABLE o (v STRING) WITH ('stream' = '{name}-out'); INSERT INTO o {select};""")
    admin.run("weirctl", "sql", "create", name, str(code), "--from", "trim-horizon")
    return name


def put(admin, stream, records):
    admin.run("weir", "put", stream, stdin="".join(json.dumps(record) + "\n" for record in records))


def quiet_application(admin):
    name = application(admin, "SELECT UPPER(m) FROM s")

    def round_trip():
        admin.kinesis.put_record(StreamName=name, PartitionKey="k", Data='{"m": "x"}')
        sent.append(1)
        output = admin.run("weir", "get", f"{name}-out", "--from", "trim-horizon", "--follow", "--count", str(len(sent)), timeout=30).stdout
        expect(output.count('"X"') == len(sent), output)

    sent = []
    return round_trip


def expressions(admin):
    splits = "".join(f" CROSS JOIN UNNEST(SPLIT(m, 'a')) AS t{i}(x{i})" for i in range(3))
    counted = f"(SELECT m, COUNT(*) OVER (ROWS 1 PRECEDING) AS c FROM s{splits}) AS u"  # each of its rows has a budget of its own
    first = application(admin, f"SELECT m FROM {counted}{splits} WHERE x0 || x2 = REPEAT('never', c)")
    noisy = [first, application(admin, "SELECT REGEXP_EXTRACT(REPEAT(m, n) || ' @', '[a-z]+@') FROM s", first),
             *(application(admin, "SELECT LEFT(REPEAT(m, n), 80) || LEFT(REPEAT(m, n), 1) FROM s", first) for _ in range(2))]
    yield quiet_application(admin)
    put(admin, first, [{"m": "a" * 100, "n": 100000}] * 1000)
    yield
    for name in noisy:
        admin.run("weirctl", "sql", "delete", name)
    wait_for("the endless task is stopped", 60, lambda: f"{first}: it was stopped in the middle" in admin.cluster.log("analyst-1"))


def delivery(admin, shards):
    """Its name, which is also its stream's, and a function that returns the lines under a folder of its target."""
    name, lake = unique("jq"), pathlib.Path(tempfile.mkdtemp(dir=admin.cluster.dir))
    admin.cluster.create(name, shards)
    admin.run("weirctl", "delivery", "target", "create", name, "--folder", str(lake))
    admin.run("weirctl", "delivery", "create", name, "--stream", name, "--target", name, "--interval", "1s",
              "--partition", "k=.n as $n | null | .[$n] = 1 | length", "--prefix", "k=!{partitionKeyFromQuery:k}/")
    return name, lambda folder: [line for file in lake.glob(f"{folder}/**/{name}-*") if file.is_file() for line in file.read_text().splitlines()]


def jq(admin):
    (noisy, noisy_lines), (quiet, lines) = delivery(admin, 16), delivery(admin, 1)

    def round_trip():
        count = len(lines("k=2"))
        admin.kinesis.put_record(StreamName=quiet, PartitionKey="k", Data='{"n": 1}\n')
        arrives(lambda: len(lines("k=2")) > count)

    yield round_trip
    put(admin, noisy, [{"n": n} for n in [5000000] + [1, 40000000] * 16])
    yield
    wait_for("each record has its own outcome", 120, lambda: [len(noisy_lines(folder)) for folder in ("k=2", "k=5000001", "errors")] == [16, 1, 16])
    expect(all("256 MiB" in line for line in noisy_lines("errors")), "the errors do not name the limit")


def sessions(admin):
    from console_client import Browser
    url, script = admin.cluster.env["WEIR_CONSOLE_URL"].rstrip("/"), admin.user()
    earliest = Browser(url, admin.key)

    def round_trip():
        Browser(url, admin.key)("DELETE /session")

    yield round_trip
    for _ in range(70):
        Browser(url, script.key)
    with repeating(lambda: Browser(url, script.key)):
        yield
    earliest("GET /session")


def put_without_pause(admin, stream, bytes_a_second, over, rejected):
    """It ignores throttling."""
    kinesis, began = admin.client("kinesis", attempts=1), time.monotonic()
    records = [{"PartitionKey": str(number), "Data": b"x" * 8192} for number in range(32)]
    for calls in itertools.count(1):
        rejected.value += kinesis.put_records(StreamName=stream, Records=records)["FailedRecordCount"]
        if over.wait(began + calls * 32 * 8192 / bytes_a_second - time.monotonic()):
            return


def flood(admin):
    """A team puts ten times its quota, from a process of its own."""
    noisy, quiet, quota = unique("flood-"), unique("quiet"), 256 * 1024
    admin.run("weirctl", "team", "set", noisy, "--prefix", noisy, "--write-bytes", str(quota))
    admin.run("weirctl", "team", "set", quiet, "--prefix", quiet, "--write-bytes", str(quota))
    admin.cluster.create(noisy, 6)
    admin.cluster.create(quiet, 3)
    kinesis, fork = admin.client("kinesis", attempts=1), multiprocessing.get_context("fork")
    yield lambda: kinesis.put_record(StreamName=quiet, PartitionKey=unique("k"), Data=b"x" * 100)
    over, rejected = fork.Event(), fork.Value("q")
    putting = fork.Process(target=put_without_pause, args=(admin, noisy, 10 * quota, over, rejected))
    putting.start()
    try:
        wait_for("the flood is throttled", 30, lambda: rejected.value > 300)
        yield
    finally:
        over.set()
        putting.join()
    expect(putting.exitcode == 0, "the flood has failed")
    for team in noisy, quiet:
        admin.run("weirctl", "team", "delete", team)


SCENES = (flood, planning, sessions, expressions, jq, ledgers, fan_out, filters)  # the noise of topics outlasts them
