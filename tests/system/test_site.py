"""A cluster says what a restore would lose and has lost, and a replaced cluster stops. The commands are those of
docs/operating/archive.md."""
import concurrent.futures
import contextlib
import glob
import itertools
import os
import pathlib
import re
import shlex
import signal
import time
import urllib.error
import urllib.request
from unittest import mock

import confluent_kafka
import pytest
from archive_restore import Delivery, digests, fetch_state, lose, restore, restore_beside, wait_safe
from archived import PREFIX, Archive, archived
from botocore.exceptions import BotoCoreError, ClientError
from harness.archive_cipher import plaintext
from harness.base import FAKETIME
from harness.clients import Administrator
from harness.cluster import Cluster
from harness.kafka_clients import Kafka
from harness.store import Store
from harness.subscriber import Subscriber
from markdown import section

COPY = """CREATE INPUT i ("n" INTEGER) FROM STREAM 'source' FORMAT JSON; CREATE STREAM o ("n" INTEGER);
    CREATE PUMP p AS INSERT INTO o SELECT STREAM "n" FROM i; CREATE OUTPUT FROM o TO STREAM 'sink' FORMAT JSON;"""
TABLE = {"TableName": "leases", "KeySchema": [{"AttributeName": "leaseKey", "KeyType": "HASH"}], "BillingMode": "PAY_PER_REQUEST",
         "AttributeDefinitions": [{"AttributeName": "leaseKey", "AttributeType": "S"}]}


@pytest.fixture
def archive(request, bin_dir):
    marker = request.node.get_closest_marker("cluster")
    with archived(bin_dir, **{"keep": "24h", **(marker.kwargs if marker else {})}) as made:
        yield made


@pytest.fixture
def other(archive, bin_dir):
    """The second site, stopped. It has chosen its ports while the first one ran."""
    with Cluster(bin_dir, controllers=1, deliveries=archive.cluster.deliveries, analysts=0) as cluster:
        cluster.local("down")
        yield cluster


def ctl(archive, text, check=True):
    return archive.cluster.run("weirctl", *text.split(), check=check)


def put(archive, stream, text, check=True):
    return archive.cluster.run("weir", "put", stream, *(() if check else ("--give-up", "3s")), stdin=text, check=check)


def wait_role(archive, role, seconds=60):
    archive.wait(f"the cluster is {role}", lambda: archive.cluster.json("weirctl", "site", "status")["role"] == role, seconds)


def processes(archive):
    return [*archive.cluster.names(), *archive.cluster.workers("archivist"), *archive.cluster.workers("delivery")]


def cut_power(archive, without=()):
    for name in processes(archive):
        if name not in without:
            archive.cluster.local("kill", name)


def start(archive, without=()):
    """Archivists first, since a cluster without --all waits only briefly for one."""
    for name in sorted(processes(archive), key=lambda name: not name.startswith("archivist")):
        if name not in without:
            archive.cluster.local("start", name)


def claims(archive):
    return sorted(glob.glob(f"{archive.store.path}/{PREFIX}/*/claims/*"))


def is_serving(archive):
    with open(f"{archive.cluster.dir}/broker-1/config", encoding="ascii") as file:
        address = re.search(r"metrics-listen *= *(\S+)", file.read())[1]
    try:
        return urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{address}/serving", timeout=20).status == 200
    except urllib.error.HTTPError:
        return False


def consume(kafka, topic, count, **settings):
    """Up to `count` values, from the offset of the group that is named as the topic."""
    consumer, values = confluent_kafka.Consumer(kafka.librdkafka({"group.id": topic, "enable.auto.commit": False, **settings})), []
    consumer.subscribe([topic])
    until = time.monotonic() + 40
    while len(values) < count and time.monotonic() < until:
        values += [message.value().decode() for message in consumer.consume(100, 0.5) if not message.error()]
    if values:
        consumer.commit(asynchronous=False)
    consumer.close()
    return values


# ---- what is not protected, and what was lost ----


@pytest.mark.main
def test_what_comes_back_empty_is_named_before_and_after(archive):
    cluster, lost = archive.cluster, {"streams": ["invoices"], "queues": ["jobs"], "topics": ["news.fifo"]}
    archive.create("orders")
    cluster.create("invoices", 1)
    cluster.run("weir", "queue", "create", "jobs")
    Administrator(cluster).sns.create_topic(Name="news.fifo", Attributes={"FifoTopic": "true"})  # its hidden queue is not named
    assert lost.items() <= archive.status()["unprotected"].items()
    assert re.search(r"streams +invoices\n +queues +jobs\n +topics +news.fifo\n", ctl(archive, "archive status").stdout)
    wait_safe(archive)
    lose(cluster)()
    fetch_state(archive)
    restore(archive)
    cluster.create("later", 1)

    finding = archive.wait("health names them", lambda: archive.findings().get("restored_empty"))
    assert "1 stream (invoices), 1 queue (jobs), 1 topic (news.fifo)" in finding["what"]
    assert lost.items() <= archive.status()["came_back_empty"].items()
    archive.wait("an event names them", lambda: "these queues came back empty: jobs" in ctl(archive, "events").stdout)
    audit = ctl(archive, "audit --changes --from 1h", check=False)
    assert audit.returncode != 0 and "restored" in audit.stderr
    ctl(archive, "acknowledge restore")
    assert "restored_empty" not in archive.findings()


@pytest.mark.cluster(kafka=True)
def test_a_group_gets_the_first_records_of_a_topic_that_came_back_empty(archive):
    cluster, key = archive.cluster, Administrator(archive.cluster).key
    with Kafka.of(cluster, key) as kafka:
        kafka.create_topic(name="plain")
        put(archive, "plain", "old\n" * 10)
        assert len(consume(kafka, "plain", 10, **{"auto.offset.reset": "earliest"})) == 10
    wait_safe(archive)
    lose(cluster)()
    fetch_state(archive)
    restore(archive)
    put(archive, "plain", "new\n" * 20)
    with Kafka.of(cluster, key) as kafka:
        assert consume(kafka, "plain", 20) == ["new"] * 20
    assert archive.status()["first_new_offsets"] == [{"topic": "plain", "partition": 0, "offset": 1 << 40}]


# ---- the old site returns ----


def assert_refuses_all(old, admin, topic):
    """Each of these has worked before."""
    cluster = old.cluster
    assert "was replaced" in put(old, "orders", "stray\n", check=False).stderr
    assert not is_serving(old)
    for command in ("weir queue send jobs", "weir queue receive jobs --count 1", "weirctl stream create stray", "weirctl stream delete orders --yes",
                    "weirctl iam attach admin ReadOnlyAccess", "weirctl archive unset", "weirctl delivery delete raw"):
        done = cluster.run(*command.split(), "--timeout", "2s", stdin="stray\n", check=False)
        assert done.returncode != 0 and "was replaced" in done.stderr, command

    def client(service):
        return admin.client(service, attempts=1, read_timeout=3)
    with pytest.raises(ClientError, match="was replaced"):
        client("kinesis").put_record(StreamName="orders", PartitionKey="k", Data=b"stray")
    with pytest.raises(ClientError, match="was replaced"):
        admin.client("sqs", attempts=1, read_timeout=60).create_queue(QueueName="stray")
    for call in (lambda: client("sns").publish(TopicArn=topic, Message="stray"),
                 lambda: client("sqs").send_message(QueueUrl=admin.sqs.get_queue_url(QueueName="jobs")["QueueUrl"], MessageBody="stray"),
                 lambda: client("dynamodb").put_item(TableName="leases", Item={"leaseKey": {"S": "stray"}})):
        with pytest.raises((ClientError, BotoCoreError)):
            call()
    assert admin.dynamodb.scan(TableName="leases")["Count"] == 0
    with Kafka(cluster.env["KAFKA_BOOTSTRAP"], cluster.env["AWS_CA_BUNDLE"], admin.key) as kafka:
        with pytest.raises(OSError):  # so that clients try the other site
            kafka.connect()
        errors, producer = [], confluent_kafka.Producer(kafka.librdkafka({"message.timeout.ms": 3000}))
        producer.produce("events", b"stray", on_delivery=lambda error, _: errors.append(error))
        producer.flush(20)
        assert errors and errors[0] is not None


@pytest.mark.cluster(deliveries=1, kafka=True)
def test_a_replaced_site_stops_and_counts_what_only_it_has(archive, other, subscriber):
    old, admin = archive, Administrator(archive.cluster)
    records = old.create("orders")
    delivery = Delivery(records)
    old.cluster.run("weir", "queue", "create", "jobs")
    admin.dynamodb.create_table(**TABLE)
    with Kafka.of(old.cluster, admin.key) as kafka:
        kafka.create_topic(name="events")
    subscriber.subscribe(admin.sns, topic := admin.sns.create_topic(Name="news")["TopicArn"])
    records.put(10)
    wait_safe(old)
    line = old.status()["line"]
    for name in (workers := ["archivist-1", "delivery-1"]):
        old.cluster.local("term", name)
    records.put(7)  # none of this is archived or delivered
    old.cluster.run("weir", "queue", "send", "jobs", stdin="a\nb\nc\n")
    admin.sns.publish(TopicArn=topic, Message="undelivered")
    cut_power(old, without=workers)
    fetch_state(old)
    new = restore_beside(archive, other)
    ctl(new, "archive adopt --yes")
    assert "restore_watching" in new.findings()
    wait_role(new, "primary")
    new.wait("the claim is stored", lambda: any(not name.endswith(".announced") for name in claims(new)))
    before, calls, delivered = digests(old, line), len(subscriber.requests), delivery.lines()

    start(old)
    assert put(old, "orders", "stray\n", check=False).returncode != 0
    wait_role(old, "replaced")
    assert_refuses_all(old, admin, topic)
    assert set(old.findings()) == {"site_replaced"}
    assert (len(subscriber.requests), delivery.lines()) == (calls, delivered)
    assert digests(old, line).items() <= before.items()

    command = shlex.split(section("docs/operating/archive.md", "When the old site returns")[0].text)
    lost = old.wait("all is counted", lambda: old.cluster.json(*command)["lost"], through=["could not be counted"])
    assert {row["kind"]: row["count"] for row in lost} == {"stream": 7, "queue": 3, "topic": 1}
    read = {row["kind"]: old.cluster.run(*shlex.split(row["command"])).stdout for row in lost}
    assert read["stream"].splitlines() == [records.line(n) for n in range(10, 17)]
    assert sorted(read["queue"].split()) == ["a", "b", "c"] and read["topic"] == "undelivered\n"

    cut_power(old)  # it stays replaced, also without its workers
    start(old, without=["archivist-1"])
    wait_role(old, "replaced")
    Administrator(new.cluster).sns.publish(TopicArn=topic, Message="from the new site")
    assert subscriber.next("Notification")["Message"] == "from the new site"
    assert not new.status()["needs_adoption"]
    assert "has not been replaced" in ctl(new, "site lost", check=False).stderr


def test_closed_shards_quiet_streams_and_fifo_topics_are_counted_exactly(archive, other):
    """The logs of the first two end with batches that are no records. The power fails while messages of the topic are on their way
    from its entrance to its stream."""
    def publish(group):
        with contextlib.suppress(ClientError, BotoCoreError):
            for n in itertools.count():
                names = [f"{group}-{n}-{i}" for i in range(10)]  # large batches keep the relay behind
                sns.publish_batch(TopicArn=topic, PublishBatchRequestEntries=[
                    {"Id": name, "Message": name.ljust(25000), "MessageGroupId": group, "MessageDeduplicationId": name} for name in names])
                published.extend(names)
    cluster, published = archive.cluster, []
    ctl(archive, "archive set --all --allow-clear")
    sns = Administrator(cluster).client("sns", attempts=1, read_timeout=10)
    topic = sns.create_topic(Name="prices.fifo", Attributes={"FifoTopic": "true"})["TopicArn"]
    sns.publish(TopicArn=topic, Message="saved", MessageGroupId="a", MessageDeduplicationId="saved")
    for name in "resharded", "quiet":
        cluster.create(name, 1)
        put(archive, name, "saved\n" * 3)
    ctl(archive, "stream reshard resharded 2")
    cut_power(archive)
    start(archive)
    put(archive, "resharded", "saved\n")
    wait_safe(archive)
    cluster.local("term", "archivist-1")
    put(archive, "resharded", "lost\n")
    brokers = [cluster.pid(name) for name in cluster.names() if name.startswith("broker")]
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        try:
            pool.map(publish, "abcdefgh")
            archive.wait("messages are published", lambda: len(published) > 300)
        finally:
            for pid in brokers:
                os.kill(pid, signal.SIGKILL)
    cluster.local("down")
    fetch_state(archive)
    new = restore_beside(archive, other)
    ctl(new, "archive adopt --yes")
    wait_role(new, "primary")
    new.wait("the claim is stored", lambda: len(claims(new)) == 2)
    start(archive)
    wait_role(archive, "replaced")

    lost = archive.wait("all is counted", lambda: cluster.json("weirctl", "site", "lost")["lost"], through=["could not be counted"])
    printed = ctl(archive, "site lost --topic prices.fifo").stdout.split()
    assert [(row["name"], row["count"]) for row in lost] == [("resharded", 1), ("prices.fifo", len(printed))]
    assert len(set(printed)) == len(printed) and set(published) <= set(printed) and "saved" not in printed


def test_a_site_that_returns_right_after_the_adoption_stops(archive, other):
    archive.create("orders")
    wait_safe(archive)
    cut_power(archive)
    fetch_state(archive)
    new = restore_beside(archive, other)
    ctl(new, "archive adopt --yes")
    new.wait("the claim is announced", lambda: claims(new))
    start(archive)
    assert put(archive, "orders", "stray\n", check=False).returncode != 0
    wait_role(archive, "replaced")
    wait_role(new, "primary")


def test_a_site_without_the_store_goes_on_until_it_sees_the_claim(archive, other):
    ctl(archive, "archive set --all --allow-clear")
    archive.cluster.create("orders", 1)
    archive.cluster.run("weir", "queue", "create", "jobs")
    put(archive, "orders", "saved\n")
    archive.cluster.run("weir", "queue", "send", "jobs", stdin="saved\n" * 4)
    sns = Administrator(archive.cluster).sns
    sns.publish(TopicArn=(topic := sns.create_topic(Name="news")["TopicArn"]), Message="saved")
    assert "unprotected  nothing" in ctl(archive, "site status").stdout
    wait_safe(archive)
    cut_power(archive)
    fetch_state(archive)
    new = restore_beside(archive, other)
    ctl(new, "archive adopt --yes")
    start(archive, without=["archivist-1"])
    wait_role(archive, "starting")
    assert not is_serving(archive)
    put(archive, "orders", "alone\n" * 5)  # after 30 s
    archive.cluster.run("weir", "queue", "send", "jobs", stdin="alone\n" * 3)
    sns.publish(TopicArn=topic, Message="alone")
    wait_role(new, "primary")
    new.wait("the claim is stored", lambda: len(claims(new)) == 2)
    archive.cluster.local("start", "archivist-1")
    wait_role(archive, "replaced")
    archive.wait("they are counted", lambda: archive.cluster.json("weirctl", "site", "lost")["records"] == 5, through=["could not be counted"])
    assert ctl(archive, "site lost --queue jobs").stdout.split() == ["alone"] * 3
    assert ctl(archive, "site lost --topic news").stdout == "alone\n"
    assert "restored_empty" not in new.findings()

    wait_safe(new)  # its own claim does not stop the next restore
    line = new.status()["line"]
    lose(new.cluster)()
    fetch_state(new, "--line", line)
    restore(new)
    put(new, "orders", "third\n")
    assert new.cluster.run("weir", "get", "orders").stdout.split() == ["saved", "third"]


def test_a_site_that_returns_after_its_retention_can_still_be_read(archive, other):
    archive.create("orders")
    archive.cluster.create("invoices", 1)
    put(archive, "invoices", "only here\n")
    wait_safe(archive)
    cut_power(archive)
    fetch_state(archive)
    new = restore_beside(archive, other)
    ctl(new, "archive adopt --yes")
    new.wait("the claim is stored", lambda: len(claims(new)) == 2)
    with mock.patch.dict(os.environ, LD_PRELOAD=FAKETIME, FAKETIME="+2d", DONT_FAKE_MONOTONIC="1"):
        start(archive)
    wait_role(archive, "replaced")
    (row,) = archive.wait("it is counted", lambda: archive.cluster.json("weirctl", "site", "lost")["lost"], through=["could not be counted"])
    assert archive.cluster.run(*shlex.split(row["command"])).stdout == "only here\n"


def test_a_drill_and_a_forged_claim_stop_nothing(archive, other):
    archive.create("orders")
    wait_safe(archive)
    fetch_state(archive)
    archive.cluster.local("term", "archivist-1")  # so the drill cannot see production at first
    drill = restore_beside(archive, other)
    ctl(drill, "archive adopt --yes --accept-loss")
    (announced,) = drill.wait("the claim is announced", lambda: claims(drill))
    archive.cluster.local("start", "archivist-1")
    drill.wait("the adoption ends", lambda: drill.status()["needs_adoption"])
    cut_power(archive)
    start(archive)
    put(archive, "orders", "after a restart\n")

    os.link(announced, announced.removesuffix(".announced"))
    archive.wait("health names the object", lambda: "site_claim_doubtful" in archive.findings())
    put(archive, "orders", "after the forgery\n")
    os.remove(announced.removesuffix(".announced"))
    archive.wait_healthy()


# ---- what worked in release 1.2 ----


def test_a_restart_without_a_worker_holds_writes_only_briefly(archive):
    archive.create("orders")
    wait_safe(archive)
    cut_power(archive)
    start(archive, without=["archivist-1"])
    put(archive, "orders", "goes on\n")
    log = pathlib.Path(archive.cluster.dir, "controller-1", "log").read_text()
    assert "writes are refused" in log and "no worker reaches the store, so writes go on" in log


def test_a_key_that_may_not_list_the_claims_still_archives(bin_dir):
    def respond(request):
        is_denied = "claims" in request.path
        denials.extend([request.path] * is_denied)
        return (403, b"<Error><Code>AccessDenied</Code></Error>") if is_denied else store.respond(request)
    store, denials = Store(), []
    with Subscriber(respond) as server, Cluster(bin_dir, controllers=1, deliveries=0, analysts=0) as cluster:
        archive = Archive(cluster, store, None)
        ctl(archive, f"delivery target create lake --s3 http://127.0.0.1:{server.server_port} --region us-east-1 --path-style")
        ctl(archive, "archive set --target lake --bucket cold --lag 1s --no-all")
        archive.create("orders")
        put(archive, "orders", "saved\n")
        wait_safe(archive)
        archive.wait_healthy()
        assert denials and any(b"saved" in plaintext(cluster, *one) for one in store.named_bodies("cold").items())
        ctl(archive, "archive set --all --allow-clear")  # which relies on the claims
        archive.wait("the denial is shown", lambda: "403" in ctl(archive, "archive status").stdout)


# ---- the store is away ----


@pytest.mark.cluster(deliveries=1, analysts=1)
def test_only_max_behind_lets_an_outage_of_the_store_stop_writes(archive, tmp_path):
    records = archive.create("source")
    delivery = Delivery(records)
    archive.create("orders")
    archive.cluster.create("sink", 1)
    (tmp_path / "copy.sql").write_text(COPY)
    archive.cluster.run("weirctl", "sql", "create", "copy", str(tmp_path / "copy.sql"), "--from", "trim-horizon")
    records.put(5)
    wait_safe(archive)
    with archive.away():
        archive.wait("the archive is behind", lambda: put(archive, "orders", "goes on\n") and archive.status()["lag_ms"] > 12000)
        assert "at least 5s" in ctl(archive, "archive set --max-behind 2s", check=False).stderr
        ctl(archive, "archive set --max-behind 8s")
        wait_role(archive, "behind")
        assert "--max-behind" in put(archive, "orders", "refused\n", check=False).stderr
        assert "site_too_far_behind" in archive.findings() and not is_serving(archive)
        ctl(archive, "archive set --max-behind off")
        put(archive, "orders", "goes on\n")
        ctl(archive, "archive set --max-behind 8s")
        wait_role(archive, "behind")
    put(archive, "orders", "again\n")
    assert "refused" not in archive.cluster.run("weir", "get", "orders").stdout
    assert archive.status()["max_behind_ms"] == 8000
    records.put(5)
    archive.wait("the delivery goes on", lambda: sorted(delivery.lines()) == list(range(10)))
    archive.wait("SQL goes on", lambda: archive.cluster.run("weir", "get", "sink").stdout.split() == [f'{{"n":{n}}}' for n in range(10)], 120)
