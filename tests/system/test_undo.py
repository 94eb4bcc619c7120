"""Deleted streams, and deleted or purged queues, come back from the archive. A drill shows an earlier time."""
import json
import pathlib
import re
import secrets
import time
from datetime import UTC, datetime, timedelta

import pytest
from archive_restore import wait_restored, wait_safe
from archived import PREFIX, archived
from botocore.exceptions import ClientError
from harness.base import expect_throughout
from harness.clients import Administrator, client
from harness.kafka_clients import Kafka
from harness.two_sites import two_sites
from test_archive_all import BODY, SMALL_SEGMENTS, STORE, Queue, ctl, lose_and_restore, refusal
from test_archive_encryption import key_file, rotate
from test_kafka_positions import Group, produce
from test_restore import COPY, FAKETIME, set_clocks, states, wait_first_state, wait_hours_ahead, wait_states  # noqa: F401
from test_revocation import is_refused, issue

HOUR_MS = 3600 * 1000


@pytest.fixture
def archive(request, bin_dir):
    marker = request.node.get_closest_marker("cluster")
    with archived(bin_dir, STORE, keep=None, covers_all=True, **(marker.kwargs if marker else {})) as made:
        yield made


def undoable(archive):
    return [(row["name"], row["kind"], row["what"]) for row in ctl(archive, "archive undoable")["undoable"]]


def by_group(numbers):
    return [[n for n in numbers if n % 3 == group] for group in range(3)]


@pytest.mark.main
def test_purged_and_deleted_queues_come_back(archive):
    jobs, orders = Queue(archive, "jobs", VisibilityTimeout="600"), Queue(archive, "orders.fifo")
    archive.cluster.run("weirctl", "queue", "parts", "jobs", "2")
    jobs.send(range(30))
    jobs.send([30], DelaySeconds=900)
    jobs.take(5, delete=False)
    orders.send(range(9))
    jobs.sqs.delete_queue(QueueUrl=jobs.url)
    orders.sqs.purge_queue(QueueUrl=orders.url)
    assert orders.counts() == (0, 0, 0)
    orders.send(range(9, 18))
    assert undoable(archive) == [("orders.fifo", "queue", "purged"), ("jobs", "queue", "deleted")]
    [row, _] = ctl(archive, "archive undoable")["undoable"]
    assert row["until_ms"] - row["time_ms"] == 7 * 24 * HOUR_MS

    ctl(archive, "archive undo orders.fifo --dry-run")
    assert orders.counts() == (9, 0, 0)
    ctl(archive, "archive undo orders.fifo")
    assert by_group(orders.take(18)) == by_group(range(18))
    assert "nothing to undo" in refusal(archive, "archive undo orders.fifo")

    namesake = Queue(archive, "jobs")
    assert "--as" in refusal(archive, "archive undo jobs")
    assert "name of its kind" in refusal(archive, "archive undo jobs --as old.fifo")
    ctl(archive, "archive undo jobs --as old")
    assert (Queue(archive, "old").counts(), namesake.counts(), undoable(archive)) == ((25, 5, 1), (0, 0, 0), [])


def test_a_deleted_queue_stands_still_and_keeps_its_purges(archive):
    def receive():
        return {m["MessageId"]: m["Attributes"]["ApproximateReceiveCount"] for m in queue.receive(AttributeNames=["All"], VisibilityTimeout=2)}
    dead = Queue(archive, "dead")
    arn = dead.sqs.get_queue_attributes(QueueUrl=dead.url, AttributeNames=["QueueArn"])["Attributes"]["QueueArn"]
    queue = Queue(archive, "jobs", KmsMasterKeyId="alias/aws/sqs", RedrivePolicy=json.dumps({"deadLetterTargetArn": arn, "maxReceiveCount": 2}))
    queue.send([0])
    queue.sqs.purge_queue(QueueUrl=queue.url)
    queue.send([1])
    queue.send([2], DelaySeconds=3)
    [first] = archive.wait("a message", receive)
    queue.sqs.delete_queue(QueueUrl=queue.url)
    expect_throughout(4, lambda: dead.counts() == (0, 0, 0), "a deleted queue has moved a message")
    assert undoable(archive) == [("jobs", "queue", "deleted"), ("jobs", "queue", "purged")]
    ctl(archive, "archive undo jobs")
    archive.wait("both are visible", lambda: queue.counts() == (2, 0, 0))
    counts = receive()
    assert (counts.pop(first), list(counts.values())) == ("2", ["1"])
    ctl(archive, "archive undo jobs")
    assert sorted(queue.take(2)) == [0, 2]
    assert dead.take(1) == [1]


def test_a_queue_admits_no_namesake_and_its_undo_needs_a_permission(archive):
    admin, queue = Administrator(archive.cluster), Queue(archive, "jobs")
    user = admin.user()
    queue.sqs.set_queue_attributes(QueueUrl=queue.url, Attributes={"Policy": json.dumps({"Version": "2012-10-17", "Statement": [
        {"Effect": "Allow", "Principal": {"AWS": user.arn}, "Action": "sqs:*", "Resource": "*"}]})})
    archive.cluster.create("jobs", 1)
    queue.sqs.delete_queue(QueueUrl=queue.url)
    for command in "archive undoable", "archive undo jobs":
        assert "weir:OperateCluster" in user.run("weirctl", *command.split(), check=False).stderr
    for command in f"iam delete {user.name} --force", "stream delete jobs":
        archive.cluster.run("weirctl", *command.split())
    assert "--kind" in refusal(archive, "archive undo jobs")
    ctl(archive, "archive undo jobs --kind queue")
    assert user.arn not in queue.sqs.get_queue_attributes(QueueUrl=queue.url, AttributeNames=["Policy"])["Attributes"]["Policy"]
    assert undoable(archive) == [("jobs", "stream", "deleted")]


@pytest.mark.cluster(settings=SMALL_SEGMENTS)
def test_messages_come_from_the_store_alone(archive):
    def local_bytes():
        return max(row["bytes"] for row in ctl(archive, "queue ledgers")["ledgers"])
    queue = Queue(archive, "jobs")
    archive.cluster.run("weir", "queue", "update", "jobs", "--keep", "0")
    ctl(archive, "team set shop --prefix jobs")
    queue.send(range(200), BODY)
    archive.wait("the messages take room", lambda: local_bytes() > 3e6)
    archive.cluster.run("weir", "queue", "purge", "jobs")
    archive.wait("the brokers drop them", lambda: local_bytes() < 1e6)
    assert ctl(archive, "team describe shop")["stored_bytes"]["used"] < 1e5
    archive.cluster.create("jobs-log", 1)
    archive.cluster.run("weir", "put", "jobs-log", stdin="".join(f"{secrets.token_hex(10000)}\n" for _ in range(50)))
    archive.wait("the stream counts", lambda: ctl(archive, "team describe shop")["stored_bytes"]["used"] > 4e5)
    archive.cluster.run("weirctl", "stream", "delete", "jobs-log")
    archive.wait("it counts no more", lambda: ctl(archive, "team describe shop")["stored_bytes"]["used"] < 1e5)
    lose_and_restore(archive)
    assert undoable(archive) == [("jobs-log", "stream", "deleted"), ("jobs", "queue", "purged")]
    ctl(archive, "archive undo jobs")
    for name in "broker-1", "broker-2", "broker-3":  # a new leader has only the snapshot that left them out
        for command in "kill", "start":
            archive.cluster.local(command, name)
    assert sorted(queue.take(200)) == list(range(200))


@pytest.mark.cluster(kafka=True, lag="1h")
def test_a_deletion_waits_for_the_last_records(archive):
    cluster, names = archive.cluster, ["native", "kinesis", "kafka-1", "kafka-2"]
    for name in names:
        cluster.run("weirctl", "stream", "create", name, "--shards", "2")
        cluster.run("weirctl", "stream", "kafka", name, "on")
    wait_first_state(archive)
    kinesis, connection = Administrator(cluster).kinesis, Kafka.of(cluster).connect()
    for deleted, delete in ((names[:1], lambda: cluster.run("weirctl", "stream", "delete", "native")),
                            (names[1:2], lambda: kinesis.delete_stream(StreamName="kinesis")),
                            (names[2:], lambda: connection.call("DeleteTopics", 5, topic_names=names[2:], timeout_ms=60000))):
        time.sleep(3)  # for the upload that the last change has caused
        for name in deleted:
            cluster.run("weir", "put", name, stdin="".join(f"{n}\n" for n in range(50)))
        delete()
    archive.wait("all are gone", lambda: not cluster.json("weirctl", "stream", "list")["streams"])
    for name in names:
        ctl(archive, f"archive undo {name}")
    wait_restored(archive)
    for name in names:
        assert sorted(map(int, cluster.run("weir", "get", name, check=False).stdout.split())) == list(range(50)), name

    cluster.local("stop", "archivist-1")  # a deletion works without an upload, also when a gateway has to repeat it
    try:
        kinesis.delete_stream(StreamName="kinesis")
        cluster.run("weirctl", "stream", "delete", "native")
    finally:
        cluster.local("cont", "archivist-1")


@pytest.mark.cluster(deliveries=1, analysts=1)
def test_a_stream_comes_back_with_its_readers(archive, tmp_path):
    def put(numbers):
        cluster.run("weir", "put", "source", stdin="".join(f'{{"n": {n}}}\n' for n in numbers))

    def numbers_of(text):
        return sorted(json.loads(line)["n"] for line in text.splitlines())

    def delivered():
        return numbers_of("".join(path.read_text() for path in lake.rglob("*") if path.is_file() and path.suffix != ".part"))

    def read(count):
        return (numbers_of(cluster.run("weir", "consume", "billing", "source", "--from", "trim-horizon", "--count", str(count)).stdout),
                numbers_of(cluster.run("weir", "queue", "receive", "source/work", "--count", str(count), "--delete").stdout))

    def expect_flows(count):
        archive.wait("the delivery has each record once", lambda: delivered() == list(range(count)))
        archive.wait("so has SQL", lambda: numbers_of(cluster.run("weir", "get", "sink").stdout) == list(range(count)))
    cluster, lake = archive.cluster, pathlib.Path(tmp_path, "lake")
    lake.mkdir()
    (tmp_path / "copy.sql").write_text(COPY)
    for words in ("stream create source --shards 1", "stream create sink --shards 1", f"delivery target create out --folder {lake}",
                  "delivery create raw --stream source --target out --interval 300ms --from trim-horizon",
                  f"sql create copy {tmp_path}/copy.sql --from trim-horizon", "queue create source/work --from trim-horizon"):
        cluster.run("weirctl", *words.split())
    put(range(10))
    assert read(10) == (list(range(10)),) * 2
    put(range(10, 20))
    expect_flows(20)
    time.sleep(6)  # for the checkpoints
    wait_safe(archive)
    for words in "queue delete source/work", "stream delete source":
        cluster.run("weirctl", *words.split())
    archive.wait("the leases are gone", lambda: not ctl(archive, "app describe billing")["leases"])
    assert "undo that first" in refusal(archive, "archive undo source/work")
    undone = ctl(archive, "archive undo source")
    assert (undone["loses_checkpoints"], undone["queues"]) == (False, ["source/work"])
    wait_restored(archive)
    put(range(20, 30))
    assert read(20) == (list(range(10, 30)),) * 2
    expect_flows(30)


@pytest.mark.cluster(kafka=True)
def test_a_topic_comes_back_with_its_groups(archive):
    with Kafka.of(archive.cluster) as kafka:
        topic = kafka.create_topic(2)
        for partition in 0, 1:
            produce(kafka, topic, [b"record"] * 10, partition)
        group = Group(kafka).commit(topic, 3, 7)
        wait_safe(archive)
        archive.cluster.run("weirctl", "stream", "delete", topic)
        archive.wait("the offsets are gone", lambda: group.offsets(topic, 2) == [-1, -1])
        ctl(archive, f"archive undo {topic}")
        wait_restored(archive)
        kafka.wait_for_topic(topic, 2)
        assert group.offsets(topic, 2) == [3, 7]


def test_tuesdays_mistakes_are_undone_on_friday(archive, set_clocks):  # noqa: F811
    cluster, queue, late = archive.cluster, Queue(archive, "jobs", MessageRetentionPeriod="3600"), Queue(archive, "late")
    purged = Queue(archive, "purged", MessageRetentionPeriod="3600")
    cluster.create("orders", 1)
    cluster.run("weir", "put", "orders", stdin="one\ntwo\n")
    for each in queue, late, purged:
        each.send(range(10))
    wait_safe(archive)
    for words in "stream delete orders", "queue delete jobs", "queue purge late", "queue purge purged":
        cluster.run("weirctl", *words.split())
    wait_states(archive, 2)
    tuesday_ms = states(archive)[0]["time_ms"]

    def of_tuesday(kind):
        """Their times and indexes."""
        found = (re.search(rf"/{kind}/(\d+)-(\d+)", name) for name in archive.store.sizes(PREFIX))
        return sorted((int(match[1]), int(match[2])) for match in found if match and int(match[1]) <= tuesday_ms + HOUR_MS)
    first = of_tuesday("state")[0]
    its_cuts = [cut for cut in of_tuesday("cuts") if cut[0] >= first[0] and cut[1] <= first[1]]
    set_clocks("+72h")
    wait_hours_ahead(archive, 72)
    for command in "term", "start":  # it sweeps when it starts
        cluster.local(command, "archivist-1")
    archive.wait("Tuesday's states are thinned", lambda: 1 <= len(of_tuesday("state")) <= 2 and of_tuesday("state")[0] == first)
    archive.wait("and its cuts", lambda: len(of_tuesday("cuts")) <= 2 and set(its_cuts[:1]) <= set(of_tuesday("cuts")))

    for name in "broker-1", "broker-2", "broker-3":  # a new leader lets nothing expire either
        set_clocks("+72h", while_down=[name])
    cluster.run("weir", "queue", "update", "purged", "--retention", "2h")
    ctl(archive, "archive undo purged")
    assert "raised     the retention from 1d to 4d" in cluster.run("weirctl", "archive", "undo", "orders").stdout
    assert ctl(archive, "archive undo jobs")["retention_s"] // 3600 == 73
    wait_restored(archive)
    archive.wait("the records are back", lambda: cluster.run("weir", "get", "orders", check=False).stdout.split() == ["one", "two"])
    for name in "jobs", "purged":
        assert len(cluster.run("weir", "queue", "receive", name, "--count", "10", "--delete").stdout.splitlines()) == 10
    assert undoable(archive) == [("late", "queue", "purged")]
    set_clocks("+169h")
    archive.wait("seven days have passed", lambda: not undoable(archive))
    assert "nothing to undo" in refusal(archive, "archive undo late")


def test_a_drill_shows_an_earlier_time(bin_dir):
    with two_sites(bin_dir) as sites:
        a, b = sites.a, sites.b
        a.create("orders", 1)
        user, ann = Administrator(a).user(), issue(a, "ann", "--role", "admin")
        sites.ctl(a, f"iam allow {user.name} read orders")
        for name in "jobs", "gone":
            a.run("weir", "queue", "create", name)
            a.run("weir", "queue", "send", name, stdin="early\n")
        a.run("weir", "put", "orders", stdin="early\n")
        sites.wait_saved(a)
        then = datetime.now(UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")
        a.run("weir", "put", "orders", stdin="late\n")
        a.run("weir", "queue", "receive", "jobs", "--count", "1", "--delete")
        a.run("weir", "queue", "send", "jobs", stdin="late\n")
        for words in "queue delete gone", "stream delete orders", "stream create later", f"iam delete {user.name} --force", "certificate revoke ann":
            sites.ctl(a, words)
        sites.wait_saved(a)

        for never in "2020-01-01T00:00:00Z", "2099-01-01T00:00:00Z":
            assert "the archive has only the time from" in sites.ctl(b, f"site drill --at {never}", check=False).stderr
        sites.ctl(b, f"site drill --at {then}")
        assert b.run("weir", "get", "orders", check=False).stdout.split() == ["early"]
        assert [b.run("weir", "queue", "peek", name).stdout.split() for name in ("jobs", "gone")] == [["early"]] * 2
        assert "later" not in sites.ctl(b, "stream list").stdout
        assert user.name in sites.ctl(b, "iam list").stdout
        assert is_refused(b, ann)
        with pytest.raises(ClientError, match="drill"):
            client(b, "kinesis", user.key).list_shards(StreamName="orders")
        assert "another time" in sites.ctl(b, "site drill", check=False).stderr

        sites.cut_power(a)
        sites.ctl(b, "site takeover --accept-loss")
        assert "later" in sites.ctl(b, "stream list").stdout
        sites.ctl(b, "archive undo gone")
        assert b.run("weir", "queue", "receive", "gone", "--count", "1", "--delete").stdout == "early\n"


def test_a_drill_shows_tuesday_on_friday_and_gives_up_without_the_key(bin_dir, tmp_path, monkeypatch):
    def set_clocks_to(offset):
        (tmp_path / "next").write_text(offset + "\n")
        (tmp_path / "next").rename(tmp_path / "clock")

    def restart_archivist(site):
        for command in "term", "start":  # it sweeps when it starts
            site.local(command, "archivist-1")

    if not pathlib.Path(FAKETIME).exists():
        pytest.skip("libfaketime is not installed")
    set_clocks_to("+0")
    for key, value in {"LD_PRELOAD": FAKETIME, "FAKETIME_TIMESTAMP_FILE": str(tmp_path / "clock"), "FAKETIME_CACHE_DURATION": "1",
                       "FAKETIME_DONT_FAKE_MONOTONIC": "1", "DONT_FAKE_MONOTONIC": "1"}.items():
        monkeypatch.setenv(key, value)
    with two_sites(bin_dir) as sites:
        a, b = sites.a, sites.b
        a.create("orders", 1)
        a.run("weir", "queue", "create", "jobs", "--retention", "1h")
        sites.wait_saved(a)
        set_clocks_to("+30m")  # the first state of that quarter of an hour will stay
        time.sleep(3)  # until all processes have read it
        sites.wait(a, "a state has that time", lambda: int(sites.objects("/state/1")[-1].split("/")[-1][:13]) > (time.time() + 1200) * 1000)
        sites.ctl(a, "stream create tuesday")
        for words in "queue send jobs", "put orders":
            a.run("weir", *words.split(), stdin="early\n")
        sites.wait_saved(a)
        before = sites.objects("/state/1")
        then = (datetime.now(UTC) + timedelta(minutes=30)).isoformat(timespec="milliseconds").replace("+00:00", "Z")
        a.run("weir", "queue", "receive", "jobs", "--count", "1", "--delete")
        sites.wait_saved(a)
        set_clocks_to("+72h")
        sites.wait(a, "the record has expired", lambda: not a.run("weir", "get", "orders").stdout)
        sites.ctl(a, "stream create later")
        sites.wait_saved(a)
        restart_archivist(a)
        sites.wait(a, "Tuesday's states are thinned", lambda: len(set(before) & set(sites.objects("/state/1"))) < len(before))

        former = rotate(a)
        key_file(b).write_text(key_file(a).read_text() + former)
        b.configure("controller-1", "")
        sites.wait_saved(a)
        sites.wait(b, "the drill", lambda: sites.ctl(b, f"site drill --at {then}"))
        assert [b.run("weir", *words.split(), check=False).stdout.split() for words in ("get orders", "queue peek jobs")] == [["early"]] * 2
        sites.ctl(b, "site follow")

        key_file(b).write_text(key_file(a).read_text())
        b.configure("controller-1", "")
        restart_archivist(b)
        assert "add the former key" in sites.ctl(b, f"site drill --at {then}", check=False).stderr
        sites.ctl(b, "site takeover --accept-loss")
        assert "later" in sites.ctl(b, "stream list").stdout
