"""An archive of everything: what it covers, and what becomes of queues and topics in a restore. test_everything.py loses a site under load."""
import contextlib
import functools
import json
import os
import pathlib
import shutil

import pytest
from archive_restore import data_of, fetch_state, lose, restore, wait_restored, wait_safe
from archived import PREFIX, archived
from botocore.exceptions import BotoCoreError, ClientError
from harness.base import expect
from harness.clients import Administrator, client, policy

STORE = os.environ.get("WEIR_TEST_STORE", "folder")
SMALL_SEGMENTS = ("segment-bytes=256KiB",)
BODY = "x" * 20000


@pytest.fixture
def start(bin_dir):
    def begin(**more):
        return stack.enter_context(archived(bin_dir, STORE, **{"keep": "24h", "covers_all": True, **more}))
    with contextlib.ExitStack() as stack:
        yield begin


def ctl(archive, words):
    return archive.cluster.json("weirctl", *words.split())


def refusal(archive, words):
    result = archive.cluster.run("weirctl", *words.split(), check=False)
    assert result.returncode != 0, result.stdout
    return result.stderr


def is_archived(archive, stream):
    return ctl(archive, f"stream describe {stream}")["archived"]


def lose_and_restore(archive):
    wait_safe(archive)
    line = archive.status()["line"]
    lose(archive.cluster)()
    fetch_state(archive, "--line", line)
    restore(archive)


class Queue:
    def __init__(self, archive, name, **attributes):
        self.archive, self.name, self.sqs = archive, name, client(archive.cluster, "sqs")
        fifo = {"FifoQueue": "true", "ContentBasedDeduplication": "true"} if name.endswith(".fifo") else {}
        self.url = self.sqs.create_queue(QueueName=name, Attributes=fifo | attributes)["QueueUrl"]

    @functools.cached_property
    def ledger(self):
        return f"_weir_ledger@{self.archive.cluster.json('weir', 'queue', 'describe', self.name)['parts'][-1]['ledger']}"

    def send(self, numbers, padding="", **options):
        numbers = list(numbers)
        for at in range(0, len(numbers), 10):
            group = self.name.endswith(".fifo")
            entries = [{"Id": str(n), "MessageBody": f"{n} {padding}", **options, **({"MessageGroupId": str(n % 3)} if group else {})}
                       for n in numbers[at:at + 10]]
            assert not self.sqs.send_message_batch(QueueUrl=self.url, Entries=entries).get("Failed")

    def take(self, count, delete=True, **options):
        """The numbers of the next messages, in the order of their arrival."""
        def receive():
            with contextlib.suppress(BotoCoreError, ClientError):
                while len(taken) < count and (messages := self.receive(min(10, count - len(taken)), **options)):
                    taken.extend(int(message["Body"].split()[0]) for message in messages)
                    if delete:
                        self.sqs.delete_message_batch(QueueUrl=self.url, Entries=[{"Id": str(i), "ReceiptHandle": message["ReceiptHandle"]}
                                                                                  for i, message in enumerate(messages)])
            return len(taken) == count
        taken = []
        self.archive.wait(f"{count} messages of {self.name}", receive)
        return taken

    def receive(self, most=10, **options):
        return self.sqs.receive_message(QueueUrl=self.url, MaxNumberOfMessages=most, WaitTimeSeconds=1, **options).get("Messages", [])

    def counts(self):
        """Waiting, in flight and delayed."""
        names = [f"ApproximateNumberOfMessages{kind}" for kind in ("", "NotVisible", "Delayed")]
        found = self.sqs.get_queue_attributes(QueueUrl=self.url, AttributeNames=names)["Attributes"]
        return tuple(int(found[name]) for name in names)

    def piece_bytes(self):
        directory = f"/{self.ledger.split('@')[1]}/"
        return sum(size for name, size in self.archive.store.sizes(PREFIX).items() if directory in name and name.endswith(".piece"))


def test_what_is_covered(start):
    archive = start(covers_all=False)
    cluster = archive.cluster
    for name in "before", "named":
        cluster.create(name, 1)
    ctl(archive, "stream archive named --local 1h --allow-clear")
    queue = Queue(archive, "jobs")
    queue.send([1])
    wait_safe(archive)
    assert not is_archived(archive, "before")
    assert len({name.split("/")[3] for name in archive.store.sizes(PREFIX) if name.endswith((".piece", ".head"))}) <= 1

    ctl(archive, "archive set --all")
    for name in "secret", "excepted":
        cluster.create(name, 1)
        ctl(archive, f"stream archive {name} --off")
    cluster.create("later", 1)
    ctl(archive, "archive set --all")
    assert [name for name in ("before", "secret", "excepted", "later") if is_archived(archive, name)] == ["before", "later"]
    ctl(archive, "stream archive excepted")
    assert is_archived(archive, "excepted")
    assert "--no-all" in refusal(archive, "archive unset")

    ctl(archive, "archive set --no-all")
    cluster.create("last", 1)
    assert [stream["name"] for stream in archive.status()["streams"]] == ["named"]
    assert queue.take(1) == [1]


def test_messages_come_back(start):
    archive = start(deliveries=1)
    key = ctl(archive, "keyring create")["id"]
    plain, fifo, secret = Queue(archive, "plain"), Queue(archive, "steps.fifo"), Queue(archive, "secret", KmsMasterKeyId=key)
    copies, sns = Queue(archive, "copies"), Administrator(archive.cluster).sns
    topic = sns.create_topic(Name="news")["TopicArn"]
    sns.subscribe(TopicArn=topic, Protocol="sqs", Attributes={"RawMessageDelivery": "true"},
                  Endpoint=copies.sqs.get_queue_attributes(QueueUrl=copies.url, AttributeNames=["QueueArn"])["Attributes"]["QueueArn"])
    plain.send(range(30))
    deleted, in_flight = plain.take(10), plain.take(5, delete=False, VisibilityTimeout=3600)
    plain.send(range(30, 33), DelaySeconds=900)
    fifo.send(range(30))
    done = fifo.take(7)
    secret.send(range(5), "confidential")
    sns.publish(TopicArn=topic, Message="0")
    assert copies.take(1) == [0]
    archive.cluster.local("term", "delivery-1")
    sns.publish(TopicArn=topic, Message="1")

    for _ in range(2):  # the second restore needs the lines of both clusters
        lose_and_restore(archive)
        archive.wait("the queue is loaded", lambda: plain.counts() == (15, 5, 3))
    assert set(plain.take(15)) == set(range(30)) - {*deleted, *in_flight}
    fifo.send([29])
    order = done + fifo.take(23)
    assert sorted(order, key=lambda n: n % 3) == sorted(range(30), key=lambda n: n % 3)
    assert sorted(secret.take(5)) == list(range(5))
    assert not any(b"confidential" in (archive.store.read(name) or b"") for name in archive.store.sizes(PREFIX))
    ctl(archive, "archive adopt --yes")
    sns.publish(TopicArn=topic, Message="2")
    assert copies.take(2) == [1, 2]
    assert not any(queue.receive() for queue in (plain, fifo, copies))


def test_only_old_messages_wait_for_the_store_until_they_are_carried_back(start):
    archive = start(settings=(*SMALL_SEGMENTS, "copy-bandwidth=1MiB"))
    old = Queue(archive, "old")
    other = next(queue for queue in (Queue(archive, f"other-{i}") for i in range(20)) if queue.ledger == old.ledger)
    old.send(range(1000), BODY)
    lose_and_restore(archive)
    archive.wait("the ledger is loaded", lambda: old.counts() == (1000, 0, 0))
    assert "only in the archive" in refusal(archive, "archive set --no-all --accept-loss")

    archive.cluster.local("term", "archivist-1")
    leader = ctl(archive, f"shard list {old.ledger}")["shards"][0]["leader"]
    archive.cluster.local("restart", f"broker-{leader}" if isinstance(leader, int) else leader)
    other.send(range(20))
    assert sorted(other.take(20)) == list(range(20))
    taken = []
    with pytest.raises(ClientError):
        while messages := old.receive(VisibilityTimeout=60):
            taken += messages
    assert len(taken) < 1000
    for message in taken:
        old.sqs.change_message_visibility(QueueUrl=old.url, ReceiptHandle=message["ReceiptHandle"], VisibilityTimeout=0)

    archive.cluster.local("start", "archivist-1")
    archive.cluster.run("weirctl", "queue", "trim", old.ledger, "--keep", "0", "--yes")
    archive.wait("brokers hold all messages", lambda: ctl(archive, "archive set --no-all --accept-loss"), 180, through=("only in the archive",))
    archive.cluster.local("term", "archivist-1")
    assert sorted(old.take(1000)) == list(range(1000))


def test_the_archive_of_a_ledger_follows_its_floor(start):
    archive = start(settings=SMALL_SEGMENTS, keep="2s")
    queue = Queue(archive, "jobs")
    archive.cluster.run("weir", "queue", "update", "jobs", "--keep", "0")
    queue.send([0])
    queue.take(1)
    with archive.away():
        for first in range(1, 400, 50):
            queue.send(range(first, first + 50), os.urandom(10000).hex())
            queue.take(50)
    archive.wait("the store has all of them", lambda: queue.piece_bytes() > 3 << 20)
    for _ in range(3):
        queue.send(range(10), os.urandom(10000).hex())
        queue.take(10)
    queue.send([1000], DelaySeconds=5)
    wait_safe(archive)
    assert not archive.status()["problems"]
    assert "began anew" not in archive.cluster.run("weirctl", "events").stdout
    archive.wait("the deleted messages leave the store", lambda: 0 < queue.piece_bytes() < 1 << 20)
    lose_and_restore(archive)
    assert queue.take(1) == [1000]
    assert not queue.receive()


def test_a_retention_by_size_drops_only_what_is_archived(start):
    def first():
        return int(archive.cluster.run("weir", "get", "s", "--quiet", "--count", "1").stdout.split()[0])
    archive = start(settings=("limit-write-bytes=0",))
    archive.cluster.create("s", 1)
    archive.cluster.run("weirctl", "stream", "retention-size", "s", "1MiB")
    wait_safe(archive)
    with archive.away():
        archive.cluster.run("weir", "put", "s", stdin="".join(f"{n} {os.urandom(5000).hex()}\n" for n in range(800)))
        archive.wait("the archive is behind", lambda: archive.status()["lag_ms"] > 5000)
        assert first() == 0
    for n in range(800, 1400, 200):
        wait_safe(archive)
        archive.cluster.run("weir", "put", "s", stdin="".join(f"{n + i} {os.urandom(5000).hex()}\n" for i in range(200)))
    archive.wait("old records go, also from the archive", lambda: first() >= 800)
    assert not archive.status()["problems"]
    lose_and_restore(archive)
    numbers = [int(line.split()[0]) for line in archive.cluster.run("weir", "get", "s", "--quiet").stdout.splitlines()]
    assert numbers == list(range(numbers[0], 1400)) and len(numbers) >= 100


def test_a_ledger_without_a_survivor_continues_from_the_archive(start):
    archive = start()
    queue = Queue(archive, "jobs")
    queue.send(range(20))
    deleted = queue.take(5)
    wait_safe(archive)
    ledger, brokers = queue.ledger, archive.cluster.names()[1:]
    for name in brokers:
        archive.cluster.local("kill", name)
        shutil.rmtree(data_of(archive.cluster, name))
    for name in brokers:
        archive.cluster.local("start", name)
    archive.wait("health has advice", lambda: f"force-recover {ledger} 0 --from-archive" in str(archive.findings()))
    archive.wait("the recovery", lambda: ctl(archive, f"shard force-recover {ledger} 0 --from-archive --accept-loss"), through=("replica",))
    assert sorted(queue.take(15) + deleted) == list(range(20))


def test_sql_goes_on_from_its_state(start):
    """Its input is left out, so nothing could rebuild the total."""
    def last_total():
        rows = cluster.run("weir", "get", "totals", "--quiet").stdout.splitlines()
        return rows and json.loads(rows[-1])["total"]
    archive = start(analysts=1)
    cluster, code = archive.cluster, pathlib.Path(archive.cluster.dir, "totals.sql")
    cluster.configure("analyst-1", "snapshot-interval = 1s")
    for name in "items", "totals":
        cluster.create(name, 1)
    ctl(archive, "stream archive items --off")
    code.write_text("""CREATE INPUT items ("n" BIGINT) FROM STREAM 'items' FORMAT JSON;
        CREATE STREAM totals ("total" BIGINT);
        CREATE PUMP p AS INSERT INTO totals SELECT STREAM SUM("n") OVER (ROWS UNBOUNDED PRECEDING) FROM items;
        CREATE OUTPUT FROM totals TO STREAM 'totals' FORMAT JSON;""")
    cluster.run("weirctl", "sql", "create", "totals", str(code), "--from", "trim-horizon")
    cluster.run("weir", "put", "items", stdin='{"n": 100}\n' * 5)
    archive.wait("the total", lambda: last_total() == 500)
    cluster.local("restart", "analyst-1")  # it writes a snapshot as it stops
    lose_and_restore(archive)
    cluster.run("weirctl", "sql", "start", "totals")
    ctl(archive, "archive adopt --yes")
    cluster.run("weir", "put", "items", stdin='{"n": 1}\n')
    assert archive.wait("the next total", lambda: (total := last_total()) != 500 and total, 120) == 501


def test_restored_controllers_go_on_archiving_queues(start):
    """One ledger is older than their backup, and one is newer."""
    archive = start()
    cluster, old = archive.cluster, Queue(archive, "old")
    old.send(range(5))
    wait_safe(archive)
    cluster.run("weirctl", "controller", "backup", "--out", backup := f"{cluster.dir}/backup")
    new = Queue(archive, "new")
    new.send(range(5))
    assert new.ledger != old.ledger
    wait_safe(archive)
    cluster.local("kill", "controller-1")
    shutil.rmtree(data_of(cluster, "controller-1"))
    with open(f"{cluster.dir}/controller-1/config", "a", encoding="utf-8") as file:
        file.write(f"restore-file = {backup}\n")
    cluster.local("start", "controller-1")
    archive.wait("the queues are back", lambda: len(ctl(archive, "queue ledgers")["ledgers"]) == 2, through=("restor",))
    wait_restored(archive)
    for queue in old, new:
        queue.send(range(5, 10))
    wait_safe(archive)
    assert not archive.status()["problems"]
    config = pathlib.Path(cluster.dir, "controller-1", "config")
    config.write_text(config.read_text().replace(f"restore-file = {backup}\n", ""))
    lose_and_restore(archive)
    assert sorted(old.take(10)) == sorted(new.take(10)) == list(range(10))


def test_a_low_disk_does_not_wait_for_the_store(start, tmp_path):
    def log_start():
        paths = archive.cluster.paths("broker-1", f"shards/{queue.ledger.partition('@')[2]}-0/*.log")
        return min((int(pathlib.Path(path).stem) for path in paths), default=0)
    archive = start(settings=(*SMALL_SEGMENTS, f"disk-reserve={shutil.disk_usage(tmp_path).free * 4 // 5 >> 20}MiB"))
    queue = Queue(archive, "jobs")
    queue.send([0], DelaySeconds=20)
    wait_safe(archive)
    with archive.away():
        for first in range(1, 400, 50):
            queue.send(range(first, first + 50), os.urandom(10000).hex(), DelaySeconds=0)
            queue.take(50, VisibilityTimeout=60)
        archive.wait("the deleted messages go", lambda: log_start() > 400)
    archive.wait("the ledger is uploaded anew", lambda: "began anew" in archive.cluster.run("weirctl", "events").stdout)
    waiting = sum(queue.counts())
    queue.send([1000])
    lose_and_restore(archive)
    assert not archive.status()["problems"]
    archive.wait("the messages are back", lambda: expect(sum(queue.counts()) == waiting + 1, queue.counts()) or True)


def test_it_needs_permissions_on_all_streams(start):
    archive = start(covers_all=False)
    archive.cluster.create("private", 1)
    admin = Administrator(archive.cluster)
    for resource in "private", "*":
        user = admin.user(policy("*"), policy("kinesis:StopStreamEncryption", f"arn:aws:kinesis:*:*:stream/{resource}", "Deny"))
        archive.wait("the user is known", lambda user=user: user.run("weirctl", "archive", "set", "--all", check=False).returncode == 0)
        assert "StopStreamEncryption" in user.run("weirctl", "archive", "set", "--all", "--allow-clear", check=False).stderr
    assert not ctl(archive, "stream describe private")["archive_plaintext"]


def give_up_damage(archive, queue):
    archive.wait("the damage is given up", lambda: ctl(archive, f"queue give-up {queue.ledger} --damage --accept-loss"), through=("try again",))
    queue.send([5000])


@pytest.mark.folder
def test_a_ledger_whose_first_upload_had_not_ended_can_be_given_up(start):
    archive = start(covers_all=False, settings=SMALL_SEGMENTS)
    queue = Queue(archive, "jobs")
    archive.cluster.run("weir", "queue", "update", "jobs", "--keep", "0")
    for first in range(0, 200, 50):
        queue.send(range(first, first + 50), os.urandom(10000).hex())
        queue.take(50)
    queue.send(range(600), os.urandom(10000).hex())
    wait_safe(archive)
    line, = pathlib.Path(archive.store.path).glob(f"{PREFIX}/*/{archive.status()['line']}")
    (obstacle := line / queue.ledger.split("@")[1]).touch()  # so its pieces cannot be written
    ctl(archive, "archive set --all")
    archive.wait("states go on without it", lambda: len(list(line.glob("state/*.ahead"))) > 1)
    lose(archive.cluster)()
    obstacle.unlink()
    fetch_state(archive)
    restore(archive)
    archive.wait("health names the ledger", lambda: queue.ledger in str(archive.findings()))
    give_up_damage(archive, queue)
    assert queue.take(1) == [5000]


def test_only_the_messages_of_a_lost_piece_are_lost(start):
    archive = start(settings=SMALL_SEGMENTS)
    queue = Queue(archive, "jobs")
    ledger = queue.ledger
    for first in range(0, 300, 100):
        queue.send(range(first, first + 100), os.urandom(40000).hex())
        archive.wait("a piece has them", lambda first=first: queue.piece_bytes() > first * 40000 + (1 << 20))
    wait_safe(archive)
    lose(archive.cluster)()
    archive.store.delete(min(name for name, size in archive.store.sizes(PREFIX).items() if name.endswith(".piece") and size > 2 << 20))
    fetch_state(archive)
    restore(archive)
    archive.wait("the damage is found", lambda: "archive_damaged" in archive.findings())
    ctl(archive, f"archive skip {ledger} 0 --accept-loss")
    give_up_damage(archive, queue)
    left = archive.wait("the queue is served", lambda: sum(queue.counts()))
    assert 1 < left < 301 and 5000 in queue.take(left)
