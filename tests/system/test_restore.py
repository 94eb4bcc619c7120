"""A restore gives one consistent cluster, a drill harms nobody, and the archive undoes accidents. The commands are those of
docs/operating/archive.md. WEIR_TEST_STORE=minio or garage replaces the directory."""
import json
import os
import shlex
import shutil
import signal
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta
from pathlib import Path

import pytest
from archive_restore import (
    Consumer,
    Delivery,
    data_of,
    digests,
    fetch_state,
    lose,
    no_problems,
    numbers_in,
    put_and_check,
    restore,
    restore_beside,
    state_of,
    wait_restored,
    wait_safe,
)
from archived import PREFIX, Records, archived, offset_of
from harness.base import FAKETIME, expect
from harness.clients import Administrator
from harness.cluster import Cluster
from harness.running import Running
from markdown import section

STORE = os.environ.get("WEIR_TEST_STORE", "")
BROKERS = ("broker-1", "broker-2", "broker-3")
UNDO = "docs/operating/archive.md", "How do I undo a deletion?"
COPY = """CREATE INPUT i ("n" INTEGER) FROM STREAM 'source' FORMAT JSON; CREATE STREAM o ("n" INTEGER);
    CREATE PUMP p AS INSERT INTO o SELECT STREAM "n" FROM i; CREATE OUTPUT FROM o TO STREAM 'sink' FORMAT JSON;"""


@pytest.fixture
def archive(request, bin_dir):
    marker = request.node.get_closest_marker("cluster")
    with archived(bin_dir, STORE, **{"keep": "24h", **(marker.kwargs if marker else {})}) as made:
        yield made


@pytest.fixture
def set_clocks(archive, tmp_path, monkeypatch):
    """set_clocks("+2h") for controllers and brokers."""
    def set_to(offset, while_down=(), start=()):
        for name in while_down:
            archive.cluster.local("term", name)
        (tmp_path / "next").write_text(offset + "\n")
        (tmp_path / "next").rename(tmp_path / "clock")
        with monkeypatch.context() as patch:
            for key, value in {"LD_PRELOAD": FAKETIME, "FAKETIME_TIMESTAMP_FILE": str(tmp_path / "clock"), "FAKETIME_CACHE_DURATION": "1",
                               "FAKETIME_DONT_FAKE_MONOTONIC": "1", "DONT_FAKE_MONOTONIC": "1"}.items():
                patch.setenv(key, value)
            for name in *while_down, *start:
                archive.cluster.local("start", name)
    if not os.path.exists(FAKETIME):
        pytest.skip("libfaketime is not installed")
    for name in archive.cluster.names():
        set_to("+0", while_down=[name])
    archive.wait_healthy()
    wait_first_state(archive)
    return set_to


def page(path, heading):
    return [shlex.split(line) for block in section(path, heading) for line in block.text.splitlines()]


def ctl(archive, text):
    return archive.cluster.run("weirctl", *text.split()).stdout


def rejection(archive, text):
    done = archive.cluster.run("weirctl", *text.split(), check=False)
    assert done.returncode != 0, done.stdout
    return done.stderr


def states(archive, *options):
    location, env = archive.location()
    return json.loads(archive.cluster.run("weir-archivist", "fetch-state", *location, *options, "--list", "--json", env=env).stdout)["states"]


def wait_first_state(archive):
    archive.wait("the first state", lambda: states(archive), through=["there is no archived state"])


def wait_states(archive, count, *options):
    """Until so many more were uploaded."""
    archive.wait("a first state", lambda: states(archive, *options), through=["there is no archived state"])
    seen = {row["state"] for row in states(archive, *options)}
    archive.wait("states are uploaded", lambda: len({row["state"] for row in states(archive, *options)} - seen) >= count)


def wait_hours_ahead(archive, hours):
    first_ms = states(archive)[-1]["time_ms"]
    archive.wait("the newest state has that time", lambda: round((states(archive)[0]["time_ms"] - first_ms) / 3600e3) == hours)


# ---- queues over streams ----


def test_a_queue_passes_the_gap_and_health_tells_why_it_waits(archive):
    def receive():
        found = kinesis.receive_queue_records(QueueARN=queue, WaitTimeSeconds=1)["QueueRecords"]
        received.extend(json.loads(record["Data"])["n"] for record in found)
        return len(received) >= records.count

    def finding(code):
        receive()
        return archive.findings().get(code, {}).get("what", "")

    cluster, records, received = archive.cluster, archive.create("orders", shards=2), []
    kinesis = Administrator(cluster).kinesis
    stream = kinesis.describe_stream_summary(StreamName="orders")["StreamDescriptionSummary"]["StreamARN"]
    queue = kinesis.create_queue(QueueName="tasks", StreamConfigurationList=[{"StreamARN": stream}],
                                 QueueAttributes={"VisibilityTimeoutSeconds": 3600})["QueueDescription"]["QueueARN"]
    for _ in range(3):
        records.put(7)
        records.wait_archived()
    wait_safe(archive)
    lose(cluster)()
    fetch_state(archive)
    restore(archive)
    records.put(20)

    cluster.local("term", "archivist-1")
    what = archive.wait("health names the queue", lambda: finding("flow_failing"))
    assert "queue orders/tasks is failing" in what and "cannot read shardId-" in what and "archiv" in what
    assert "flow_dropping" not in archive.findings()

    cluster.local("start", "archivist-1")
    archive.wait("all records arrive", receive)
    archive.wait("health names the gap", lambda: "queue orders/tasks has a gap" in finding("flow_dropping"))
    archive.wait("the failure is over", lambda: not finding("flow_failing"))
    assert sorted(received) == list(range(records.count))


def queue_over(kinesis, stream, name, **attributes):
    arn = kinesis.describe_stream_summary(StreamName=stream)["StreamDescriptionSummary"]["StreamARN"]
    return kinesis.create_queue(QueueName=name, StreamConfigurationList=[{"StreamARN": arn}],
                                QueueAttributes={"VisibilityTimeoutSeconds": 3600, **attributes})["QueueDescription"]["QueueARN"]


def receive_all(archive, kinesis, queue, count):
    def has_all():
        found.extend(kinesis.receive_queue_records(QueueARN=queue, WaitTimeSeconds=1)["QueueRecords"])
        return len(found) >= count
    found = []
    archive.wait(f"{count} records arrive", has_all, seconds=15)
    return found


def wait_counts(archive, queue, **wanted):
    archive.wait(f"{queue} has {wanted}", lambda: wanted.items() <= archive.cluster.json("weir", "queue", "describe", queue).items(), seconds=15)


def test_a_queue_keeps_its_records_while_a_retention_can_be_undone(archive, set_clocks):
    records, kinesis = archive.create("orders", local="24h"), Administrator(archive.cluster).kinesis
    queue = queue_over(kinesis, "orders", "tasks", DeadLetterConfiguration={"TargetType": "BUILT_IN", "MaxReceiveCount": 1})
    records.put(3)
    kinesis.update_queue_records_visibility(QueueARN=queue, Entries=[
        {"ReceiptHandle": record["ReceiptHandle"], "VisibilityTimeoutSeconds": 0}
        for record in receive_all(archive, kinesis, queue, 3)])
    assert not kinesis.receive_queue_records(QueueARN=queue, WaitTimeSeconds=1)["QueueRecords"]
    records.put(20)
    wait_counts(archive, "orders/tasks", visible=20, dead=3)
    set_clocks("+3h")
    wait_hours_ahead(archive, 3)
    ctl(archive, "stream retention orders 1")
    wait_counts(archive, "orders/tasks", visible=0)
    wait_states(archive, 2)
    ctl(archive, "archive undo orders")
    wait_counts(archive, "orders/tasks", visible=20, dead=3)
    for options, wanted in (((), range(3, 23)), (("--dead",), range(3))):
        text = archive.cluster.run("weir", "queue", "receive", "orders/tasks", "--count", str(len(wanted)), "--wait", "20s", *options).stdout
        assert sorted(numbers_in(text)) == list(wanted)


def test_an_undo_names_who_has_skipped_records(archive, set_clocks):
    cluster, records = archive.cluster, archive.create("orders", local="24h")
    queue_over(Administrator(cluster).kinesis, "orders", "tasks")
    records.put(3)
    for _ in range(2):  # until the queue's start is stored: the jump of the clocks can give it another leader
        wait_counts(archive, "orders/tasks", visible=3)
        wait_states(archive, 2)
    set_clocks("+3h")
    wait_hours_ahead(archive, 3)
    ctl(archive, "stream retention orders 1")
    archive.wait("health names the gap", lambda: "flow_dropping" in archive.findings(), seconds=30)
    text = cluster.run("weirctl", "archive", "undo", "orders", "--dry-run").stdout
    [rewind] = cluster.json("weirctl", "archive", "undo", "orders")["rewinds"]
    assert rewind["flow"] == "queue/orders/tasks" and rewind["command"] in text
    cluster.run(*rewind["command"].split())
    wait_counts(archive, "orders/tasks-again", visible=3)


def test_a_drained_queue_counts_no_archived_control_batches(archive):
    records, kinesis = archive.create("orders"), Administrator(archive.cluster).kinesis
    queue = queue_over(kinesis, "orders", "tasks")
    records.put(5)
    records.wait_dropped()
    wait_safe(archive)
    lose(archive.cluster)()
    fetch_state(archive)
    restore(archive)
    receive_all(archive, kinesis, queue, 5)
    wait_counts(archive, "orders/tasks", visible=0)


def test_an_archived_backlog_is_counted_exactly(archive):
    def visible(queue, exact=None):
        facts = cluster.json("weir", "queue", "describe", f"orders/{queue}")
        assert exact in (None, facts["visible"]) or facts["counts_are_estimates"] or (facts["visible_is_upper_bound"] and facts["visible"] > exact)
        return facts["visible"]

    def waiting():
        flows = json.loads(cluster.run("weirctl", "health", "--json", check=False).stdout)["flows"]
        return [flow["waiting_is_upper_bound"] for flow in flows if flow["id"] == "queue/orders/tasks" and flow["waiting"] > 60]

    def restart_brokers():
        for command in "term", "start":
            for name in BROKERS:
                cluster.local(command, name)

    cluster, records = archive.cluster, archive.create("orders", local="24h", size=20000)
    cluster.run("weir", "queue", "create", "orders/tasks", "--from", "trim-horizon")
    for _ in range(3):  # epochs begin in the middle of one piece
        for _ in range(5):
            records.put(4)
        restart_brokers()
    ctl(archive, "stream archive orders --local 5s --allow-clear")
    for _ in range(3):  # roll batches
        records.put(10)
        records.wait_dropped()
    wait_counts(archive, "orders/tasks", visible=90, visible_is_upper_bound=False)
    cluster.run("weir", "queue", "create", "orders/late", "--from", "trim-horizon")
    assert visible("late") == 90
    if archive.way:  # one call has no time for all epochs of the first piece
        archive.way.rejects = lambda method, *_: time.sleep(0.33 if method == "GET" else 0)
        cluster.run("weir", "queue", "create", "orders/slow", "--from", "trim-horizon")
        archive.wait("a count from a slow store", lambda: visible("slow", exact=90) == 90, seconds=45)
        archive.way.rejects = lambda *_: None
    cluster.run("weir", "queue", "receive", "orders/tasks", "--count", "30", "--wait", "20s")
    assert visible("tasks") == 60
    with archive.away():
        cluster.local("term", "archivist-1")  # it may have the search's objects in memory
        restart_brokers()
        archive.wait("a count without the store", lambda: visible("tasks", exact=60) > 60, seconds=15)
        wait_counts(archive, "orders/tasks", visible_is_upper_bound=True)
        assert " up to " in cluster.run("weir", "queue", "describe", "orders/tasks").stdout
        assert "<=" in cluster.run("weir", "queue", "list", "--counts").stdout
        archive.wait("health has an upper bound", lambda: waiting() == [True], seconds=45)
    cluster.local("start", "archivist-1")
    wait_counts(archive, "orders/tasks", visible=60, visible_is_upper_bound=False)


def test_many_searches_of_an_absent_archive_hold_up_no_queue(archive):
    cluster, records = archive.cluster, archive.create("orders", shards=32)
    cluster.create("plain", 1)
    records.put(200)
    Records(archive, "plain").put(1)
    records.wait_dropped()
    queues = [f"orders/tasks-{number}" for number in range(50)]
    for queue in "plain/tasks", *queues:
        if queue == queues[-10]:  # the last ones have read nothing, so their counts also wait for their oldest records
            cluster.local("term", "archivist-1")
        cluster.run("weir", "queue", "create", queue, "--from", "trim-horizon")
    with ThreadPoolExecutor(len(queues)) as pool:
        counts = pool.map(lambda queue: cluster.json("weir", "queue", "describe", queue).get("visible", 0), queues * 2)
        time.sleep(1)
        assert cluster.json("weir", "queue", "describe", "plain/tasks")["visible"] == 1
        assert min(counts) >= 200


@pytest.mark.cluster(deliveries=1)
def test_a_change_of_leader_leaves_no_backlog_in_a_quiet_shard(archive):
    def counts():
        return cluster.json("weirctl", "delivery", "describe", "copy")["counts"]

    cluster, records = archive.cluster, archive.create("orders", local="24h")
    records.put(10)
    ctl(archive, f"delivery create copy --stream orders --target lake {' '.join(archive.store.bucket)} --prefix copy/ --interval 0ms --from trim-horizon")
    archive.wait("all are delivered", lambda: counts()["delivered"] == 10)
    follower = next(row["broker"] for row in cluster.shards("orders")[0]["replicas"] if not row["leader"])
    ctl(archive, f"leader move orders 0 {follower}")
    ctl(archive, "stream archive orders --local 5s --allow-clear")
    records.wait_dropped()
    for _ in range(10):  # several reports of the leader
        time.sleep(1)
        assert counts()["pending"] == 0


@pytest.mark.cluster(deliveries=1, brokers=4)
@pytest.mark.parametrize("how", ["moved", "restored"])
def test_a_new_replica_finds_no_backlog_in_a_quiet_shard(archive, how):
    def counts(name):
        return cluster.json("weirctl", "delivery", "describe", name)["counts"]

    def followers():
        return {row["broker"] for row in cluster.shards("orders")[0]["replicas"] if not row["leader"]}

    def stays_exact():
        for _ in range(10):  # several reports of the leader
            pending = [counts(name)["pending"] for name in ("copy", "paused")]
            expect(pending == [0, 1], f"{pending} are pending")
            time.sleep(1)
        return True

    cluster = archive.cluster
    ctl(archive, "balance off all")
    ctl(archive, "broker drain broker-4")
    records = archive.create("orders", local="24h")
    records.put(9)
    for name in "copy", "paused":
        ctl(archive, f"delivery create {name} --stream orders --target lake {' '.join(archive.store.bucket)} --prefix {name}/ "
                     "--interval 0ms --from trim-horizon")
    archive.wait("all are delivered", lambda: counts("paused")["delivered"] == 9)
    ctl(archive, "delivery pause paused")
    cluster.local("term", "delivery-1")  # it learns of a pause late
    records.put(1)
    cluster.local("start", "delivery-1")
    archive.wait("the last is delivered", lambda: counts("copy")["delivered"] == 10)
    for name in followers():
        ctl(archive, f"leader move orders 0 {name}")
    ctl(archive, "stream archive orders --local 5s --allow-clear")
    records.wait_dropped()
    if how == "moved":
        ctl(archive, "broker undrain broker-4")
        ctl(archive, f"broker drain {min(followers())}")
        with archive.away():  # the first question fails
            ctl(archive, "leader move orders 0 broker-4")
            time.sleep(2)
    else:
        for count in 1, 2:  # the second log begins after a LINEAGE
            wait_safe(archive)
            line = archive.status()["line"]
            lose(cluster)()
            Path(state_of(archive)).unlink(missing_ok=True)
            fetch_state(archive, "--line", line)
            restore(archive)
            archive.wait("the LINEAGE is archived", lambda n=count: any(records.offsets_in(name).stop > n << 31 for name in records.objects(".piece")))
    archive.wait("only the unread record is pending", stays_exact, seconds=20)


def wait_health(archive, *texts, seconds=30):
    def has_all():
        health = archive.cluster.run("weirctl", "health", check=False).stdout
        expect(all(text in health for text in texts), health)
        return health
    return archive.wait(f"health says {texts}", has_all, seconds=seconds)


def test_a_queue_knows_of_a_gap_from_its_first_seconds(archive, set_clocks):
    cluster = archive.cluster
    cluster.create("orders", 1)
    ctl(archive, "stream retention orders 1")
    records = Records(archive, "orders")
    records.put(1)
    for number in range(6):  # until all ledgers have a leader
        cluster.run("weir", "queue", "create", f"orders/old-{number}", "--from", "trim-horizon")
        wait_counts(archive, f"orders/old-{number}", visible=1)
    wait_states(archive, 1)
    cluster.run("weir", "queue", "create", "orders/before")
    records.put(1)
    cluster.run("weir", "queue", "create", "orders/after")
    wait_counts(archive, "orders/after", visible=0)
    for name in BROKERS:
        cluster.local("kill", name)
    cluster.run("weir", "queue", "create", "orders/unserved")
    set_clocks("+2h", while_down=["controller-1"], start=BROKERS)
    wait_health(archive, "queue orders/before has a gap", "queue orders/unserved may have a gap")
    wait_states(archive, 2)
    ctl(archive, "acknowledge queue/orders/unserved")
    health = wait_health(archive)
    assert "orders/after" not in health and "orders/unserved" not in health


def serve_queues_apart(archive):
    """Places the ledgers on brokers 4 to 6, and stops those. Returns their names."""
    for name in BROKERS:
        ctl(archive, f"broker drain {name}")
    archive.cluster.create("first", 1)
    for number in range(6):  # two ledgers for each broker
        archive.cluster.run("weir", "queue", "create", f"first/places-the-ledgers-{number}")
    for name in BROKERS:
        ctl(archive, f"broker undrain {name}")
    names = [f"broker-{n}" for n in (4, 5, 6)]
    for name in names:
        archive.cluster.local("term", name)
    return names


@pytest.mark.cluster(brokers=6)
def test_what_expires_while_a_queue_has_no_leader(archive, set_clocks):
    def advance(minutes, **options):
        set_clocks(f"+{minutes}m", while_down=["controller-1", *BROKERS], **options)

    cluster, of_queues = archive.cluster, serve_queues_apart(archive)
    records, streams = archive.create("archived", local="24h"), ("archived", "raised", "split")
    for stream in "raised", "split":
        cluster.create(stream, 1)
    for stream in streams:
        ctl(archive, f"stream retention {stream} 1")
    set_clocks("+0", start=of_queues)
    archive.wait_healthy()
    for name in BROKERS:  # or they would get new ledgers
        cluster.local("term", name)
    for stream in streams:
        cluster.run("weir", "queue", "create", f"{stream}/tasks")
    set_clocks("+0", start=BROKERS)
    for stream in streams:
        cluster.run("weir", "put", stream, stdin="one")
        cluster.run("weir", "queue", "receive", f"{stream}/tasks", "--count", "1", "--wait", "20s")
    for name in of_queues:
        cluster.local("term", name)
    for stream in "raised", "split":
        cluster.run("weir", "put", stream, stdin="two")
    ctl(archive, "stream reshard split 2")
    advance(0)  # only the start of this epoch expires ahead of the archived stream's queue
    archive.wait("it has a leader", lambda: records.by_get("--from", "latest") == [])
    advance(25)
    records.put(1)
    ctl(archive, "stream archive archived --local 5s --allow-clear")
    records.wait_dropped()
    advance(75)
    archive.wait("the parent expires", lambda: "closed shards are older" in cluster.log("controller-1"), seconds=150)
    ctl(archive, "stream retention raised 24")
    set_clocks("+75m", start=of_queues)
    wait_counts(archive, "archived/tasks", visible=1)
    wait_states(archive, 2)
    health = wait_health(archive, "queue raised/tasks has a gap", "queue split/tasks may have a gap")
    assert "archived/tasks has a gap" not in health and "archived/tasks may" not in health


def test_health_reports_the_expired_backlog_of_a_queue(archive, set_clocks):
    cluster, kinesis = archive.cluster, Administrator(archive.cluster).kinesis
    cluster.create("orders", 1)
    ctl(archive, "stream retention orders 1")
    queue_over(kinesis, "orders", "unread")
    done = queue_over(kinesis, "orders", "done")
    Records(archive, "orders").put(5)
    queue_over(kinesis, "orders", "later")
    kinesis.acknowledge_queue_records(QueueARN=done, Entries=[
        {"ReceiptHandle": record["ReceiptHandle"]} for record in receive_all(archive, kinesis, done, 5)])
    wait_counts(archive, "orders/unread", visible=5)
    set_clocks("+2h")
    archive.wait("health names the gap", lambda: "flow_dropping" in archive.findings(), seconds=20)
    wait_states(archive, 2)
    health = cluster.run("weirctl", "health", check=False).stdout
    assert "queue orders/unread has a gap" in health and "orders/done" not in health and "orders/later" not in health


def test_health_reports_a_backlog_that_expired_while_the_brokers_were_down(archive, set_clocks):
    cluster, kinesis = archive.cluster, Administrator(archive.cluster).kinesis
    cluster.create("orders", 1)
    ctl(archive, "stream retention orders 1")
    records = Records(archive, "orders")
    behind, done = (queue_over(kinesis, "orders", name) for name in ("behind", "done"))
    for queue, count in (behind, 1), (done, 1):
        if queue == done:
            queue_over(kinesis, "orders", "between")
        records.put(count)
        for record in receive_all(archive, kinesis, queue, records.count):
            kinesis.acknowledge_queue_records(QueueARN=queue, Entries=[{"ReceiptHandle": record["ReceiptHandle"]}])
    queue_over(kinesis, "orders", "later")
    cluster.run("weir", "queue", "create", "orders/unread", "--from", "trim-horizon")
    wait_counts(archive, "orders/unread", visible=2)
    for _ in range(2):  # a count finds the start, and a later tick stores it
        wait_counts(archive, "orders/between", visible=1)
        wait_states(archive, 2)
    set_clocks("+2h", while_down=[name for name in cluster.names() if name.startswith("broker")])
    archive.wait("health names all gaps", lambda: cluster.run("weirctl", "health", check=False).stdout.count("has a gap") >= 3, seconds=20)
    wait_states(archive, 2)
    health = cluster.run("weirctl", "health", check=False).stdout
    assert "queue orders/unread has a gap" in health and "queue orders/between has a gap" in health
    assert "queue orders/behind has a gap" in health and "orders/done" not in health and "orders/later" not in health


@pytest.mark.folder  # S3 rejects an archivist whose clock is ahead
@pytest.mark.cluster(keep="2s", brokers=6, controller_settings=["replace-after=24h"])  # a rebuilt replica could not be certain
def test_one_archived_record_that_expires_is_a_gap_and_control_batches_are_none(archive, set_clocks):
    def stop(names):
        for name in names:
            cluster.local("term", name)

    def count():
        for _ in range(2):  # a later tick stores what a count has found
            archive.wait("a backlog", lambda: cluster.json("weir", "queue", "describe", "orders/tasks").get("visible"))
            wait_states(archive, 1)

    def advance(minutes):  # brokers date records by the controller's clock, which libfaketime moves late
        set_clocks(f"+{minutes}m")
        archive.wait("the cluster has that time", lambda: states(archive)[0]["time_ms"] > (time.time() + (minutes - 5) * 60) * 1000)

    def wait_deleted(offset):
        archive.wait("its piece is deleted", lambda: all(offset not in records.offsets_in(name) for name in records.objects(".piece")))

    def brokers_of(stream):
        return sorted(replica["broker"] for replica in cluster.shards(stream)[0]["replicas"])

    def health():
        return cluster.run("weirctl", "health", check=False).stdout

    cluster, of_stream, of_queue = archive.cluster, [f"broker-{n}" for n in (1, 2, 3)], [f"broker-{n}" for n in (4, 5, 6)]
    ctl(archive, "balance off all")
    stop(of_queue)
    records = archive.create("orders")
    set_clocks("+0", start=of_queue)
    stop(of_stream)
    cluster.run("weir", "queue", "create", "orders/tasks", "--from", "trim-horizon")
    set_clocks("+0", start=of_stream)
    ledger, = (row["name"] for row in cluster.json("weirctl", "queue", "ledgers")["ledgers"])
    assert (brokers_of("orders"), brokers_of(ledger)) == (of_stream, of_queue)
    records.put(1)
    cluster.run("weir", "queue", "receive", "orders/tasks", "--count", "1")
    received = records.last_offsets()[0]
    records.wait_dropped()
    archive.wait("the roll batch has a piece without later batches",
                 lambda: any(received + 1 in records.offsets_in(name) for name in records.objects(".piece")), seconds=20)
    stop(of_stream)
    advance(40)
    set_clocks("+40m", start=of_stream)
    records.put(1)
    records.wait_dropped()
    count()
    advance(80)
    count()
    # Not by the clocks' jump: that can move the ledger to a leader that has not seen the control batches.
    ctl(archive, "stream retention orders 1")
    count()
    wait_deleted(received + 1)
    count()
    stop(of_queue)
    set_clocks("+80m", while_down=of_stream, start=of_queue)
    count()
    assert " a gap" not in health()
    stop(of_queue)
    set_clocks("+3h")
    wait_deleted(records.last_offsets()[0])
    set_clocks("+3h", while_down=of_stream, start=of_queue)
    wait_health(archive, "queue orders/tasks has a gap", seconds=20)


def test_a_reader_passes_a_closed_shard_that_has_expired(archive, set_clocks):
    cluster = archive.cluster
    cluster.create("orders", 1)
    ctl(archive, "stream retention orders 1")
    cluster.run("weir", "put", "orders", stdin="order 1")
    with Running(cluster.env, "weir", "get", "orders", "--follow") as get:
        get.await_lines("order ")
        get.send_signal(signal.SIGSTOP)
        set_clocks("+0", while_down=BROKERS)  # so that nothing more reaches its sockets
        cluster.run("weir", "put", "orders", stdin="order 2")
        ctl(archive, "stream reshard orders 2")
        set_clocks("+3h")
        archive.wait("the parent expires", lambda: "closed shards are older" in cluster.log("controller-1"), seconds=150)
        wait_states(archive, 2)
        cluster.run("weir", "put", "orders", stdin="order 3")
        get.send_signal(signal.SIGCONT)
        assert get.await_lines("order ", 2) == ["1", "3"]
        assert any("passed their retention" in line for line in get.lines()), get.lines()


def test_a_raised_retention_gives_a_queue_no_expired_record(archive, set_clocks):
    cluster = archive.cluster
    cluster.create("orders", 1)
    ctl(archive, "stream retention orders 1")
    cluster.run("weir", "queue", "create", "orders/before")
    for data, offset in ("expired", "+4m"), ("kept", "+61m"):  # in one segment, which therefore stays
        cluster.run("weir", "put", "orders", stdin=data)
        set_clocks(offset)
        wait_states(archive, 3)
    ctl(archive, "stream retention orders 24")
    cluster.run("weir", "queue", "create", "orders/after", "--from", "trim-horizon")
    for queue in "orders/before", "orders/after":
        assert cluster.run("weir", "queue", "receive", queue, "--count", "1", "--wait", "20s").stdout == "kept\n", queue


def test_a_retention_that_is_raised_with_clocks_ahead_hides_nothing_later(archive, set_clocks, monkeypatch):
    cluster, kinesis = archive.cluster, Administrator(archive.cluster).kinesis
    cluster.create("orders", 1)
    ctl(archive, "stream retention orders 1")
    archive.wait("a state has the true time", lambda: archive.status()["state_lag_ms"] == 0)
    set_clocks("+3h")
    wait_hours_ahead(archive, 3)
    ctl(archive, "stream retention orders 24")
    set_clocks("+0h")
    archive.wait("the controller notices", lambda: "by a clock that was ahead" in cluster.log("controller-1"), seconds=150)
    Records(archive, "orders").put(1)
    set_clocks("+4h")
    wait_hours_ahead(archive, 4)
    monkeypatch.setattr("botocore.auth.get_current_datetime", lambda: datetime.now(UTC) + timedelta(hours=4))
    start = kinesis.get_shard_iterator(StreamName="orders", ShardId="shardId-000000000000", ShardIteratorType="TRIM_HORIZON")
    assert len(kinesis.get_records(ShardIterator=start["ShardIterator"])["Records"]) == 1


# ---- only the controllers ----


@pytest.mark.cluster(deliveries=1)
def test_restores_of_one_backup_replace_no_object(archive):
    """`raw` is in the backup, and `late` is created anew each time."""
    cluster, records = archive.cluster, archive.create("orders", local="24h")
    delivery = Delivery(records)
    ctl(archive, "delivery pause raw")
    ctl(archive, f"controller backup --out {state_of(archive)}")
    with Path(cluster.dir, "controller-1", "config").open("a", encoding="utf-8") as config:
        config.write(f"restore-file = {state_of(archive)}\n")
    objects = {}
    for attempt in range(3):
        if attempt:
            for name in ("delivery-1", "controller-1"):
                cluster.local("kill", name)
            shutil.rmtree(data_of(cluster, "controller-1"))
            for name in ("controller-1", "delivery-1"):
                cluster.local("start", name)
            wait_restored(archive)
        records.put(50)
        ctl(archive, "delivery create late --stream orders --target delivered --interval 300ms --from trim-horizon")
        delivery.start()
        archive.wait("both have delivered", lambda: delivery.lines().count(records.count - 1) == 2)
        now = {path: path.read_bytes() for path in Path(delivery.path).rglob("*") if path.is_file() and path.suffix != ".part"}
        assert objects.items() < now.items()
        objects = now
    assert set(delivery.lines()) == set(range(records.count))


def test_children_and_streams_since_the_backup_come_back_with_their_archive(archive):
    cluster, records = archive.cluster, archive.create("orders", 2, key="alias/aws/kinesis")
    records.put(100)
    ctl(archive, f"controller backup --out {state_of(archive)}")
    ctl(archive, "stream reshard orders 4")
    records.put(200)
    records.wait_dropped()
    later = archive.create("later", key="alias/aws/kinesis")
    later.put(100)
    later.wait_dropped()
    cluster.local("kill", "controller-1")
    shutil.rmtree(data_of(cluster, "controller-1"))
    with Path(cluster.dir, "controller-1", "config").open("a", encoding="utf-8") as config:
        config.write(f"restore-file = {state_of(archive)}\n")
    cluster.local("start", "controller-1")
    wait_restored(archive)
    put_and_check(records, range(records.count))
    put_and_check(later, range(later.count))
    ctl(archive, "archive adopt --accept-loss")
    records.wait_dropped()
    records.check()
    no_problems(archive)
    archive.wait_healthy()


def restore_controller(archive):
    cluster = archive.cluster
    cluster.local("kill", "controller-1")
    shutil.rmtree(data_of(cluster, "controller-1"))
    config, line = Path(cluster.dir, "controller-1", "config"), f"restore-file = {state_of(archive)}\n"
    config.write_text(config.read_text(encoding="utf-8").replace(line, "") + line, encoding="utf-8")
    cluster.local("start", "controller-1")


@pytest.mark.parametrize("again", [False, True], ids=["first", "again"])
def test_archiving_that_began_after_the_backup_goes_on(archive, again):
    (archive if again else archive.cluster).create("orders", 1)
    wait_safe(archive)
    ctl(archive, f"controller backup --out {state_of(archive)}")
    ctl(archive, "stream archive orders --off --accept-loss")
    ctl(archive, "stream archive orders --local 6s --allow-clear")
    records = Records(archive, "orders")
    records.put(100)
    ctl(archive, "stream reshard orders 2")
    records.put(100)
    records.wait_dropped()
    restore_controller(archive)
    archive.wait("the stream is archived", lambda: archive.cluster.json("weirctl", "stream", "describe", "orders").get("archive_local_s") == 6)
    wait_restored(archive)
    put_and_check(records, range(200))
    records.wait_dropped()
    records.check()
    no_problems(archive)


@pytest.mark.parametrize("gives_up", [False, True], ids=["restored_again", "given_up"])
@pytest.mark.parametrize("before", ["unset", "set --prefix former"], ids=["new", "moved"])
def test_readers_wait_for_an_archive_that_the_backup_does_not_know(archive, before, gives_up):
    cluster = archive.cluster
    cluster.create("orders", 1)
    ctl(archive, f"archive {before}")
    ctl(archive, f"controller backup --out {state_of(archive)}")
    cluster.run("weirctl", "archive", "set", "--no-all", "--target", "lake", *archive.store.bucket, "--prefix", PREFIX, "--lag", "1s")
    ctl(archive, "stream archive orders --local 5s --allow-clear")
    records = Records(archive, "orders")
    records.put(100)
    records.wait_dropped()
    wait_safe(archive)
    line = archive.status()["line"]  # the fixture's archive may have left another
    restore_controller(archive)
    archive.wait("health tells", lambda: "stream_without_archive" in archive.findings())
    got = cluster.run("weir", "get", "orders", "--timeout", "3s", check=False)
    assert got.returncode != 0 and "archive" in got.stderr
    assert "--accept-loss" in rejection(archive, "stream archive orders --off")
    if gives_up:
        ctl(archive, "stream archive orders --off --accept-loss")
    else:
        os.remove(state_of(archive))
        fetch_state(archive, "--line", line)
        restore_controller(archive)
        wait_restored(archive)
    put_and_check(records, range(0 if gives_up else 100))
    archive.wait("the finding ends", lambda: "stream_without_archive" not in archive.findings())


# ---- whole restores ----


@pytest.mark.folder  # it renames a directory
def test_a_restore_from_a_copy_in_another_bucket(archive):
    records = archive.create("orders")
    records.put(100)
    records.wait_dropped()
    wait_safe(archive)
    lose(archive.cluster)()
    fetch_state(archive)
    os.renames(Path(archive.store.path, PREFIX), Path(archive.store.path, "replica", PREFIX))
    archive.cluster.local("restore", "--state", state_of(archive))
    ctl(archive, "archive set --bucket mistyped")
    archive.wait("the worker tells", lambda: "none of this cluster's objects" in str(archive.status()["workers"]))
    ctl(archive, "archive set --bucket replica")
    wait_restored(archive)
    put_and_check(records, range(100))
    no_problems(archive)
    assert os.listdir(archive.store.path) == ["replica"]
    assert "cannot change" in rejection(archive, "archive set --bucket third")


def test_a_restore_keeps_the_store_that_it_has_written_to(archive):
    archive.create("orders").put(100)
    wait_safe(archive)
    lose(archive.cluster)()
    fetch_state(archive)
    with archive.away():
        archive.cluster.local("restore", "--state", state_of(archive))
        for name in BROKERS:  # so that no shard resumes
            archive.cluster.local("term", name)
    archive.wait("a state is uploaded", lambda: archive.status()["state_bytes"])
    assert "cannot change" in rejection(archive, "archive set --bucket replica")


@pytest.mark.cluster(deliveries=1)
def test_restores_from_one_state_repeat_no_number_and_replace_no_object(archive):
    cluster, records = archive.cluster, archive.create("orders", local="24h")
    cluster.create("plain", 1)
    delivery = Delivery(records)
    ctl(archive, "delivery pause raw")
    records.put(50)
    wait_safe(archive)
    fetch_state(archive)
    last, objects = {}, {}
    for attempt in range(4):
        if attempt:
            lose(cluster)()
            restore(archive)
        cluster.local("kill", "archivist-1")  # the original's last records are lost
        first = records.count
        records.put(50)
        cluster.run("weir", "put", "plain", stdin="one\n")
        numbers = {"orders": [records.acknowledged()[line][1] for line in range(first, records.count)],
                   "plain": cluster.run("weir", "get", "plain", "--format", r"%s\n").stdout.split()}
        for stream, before in last.items():
            assert int(numbers[stream][0]) > int(before) and offset_of(numbers[stream][0]) > offset_of(before)
        if attempt:
            cluster.local("start", "archivist-1")
            assert numbers_in("\n".join(row.data for row in records.by_get("--from", "after-sequence", last["orders"]))) == \
                list(range(first, records.count))
        last = {stream: found[-1] for stream, found in numbers.items()}
        delivery.start()
        archive.wait("they are delivered", lambda: records.count - 1 in delivery.lines())
        now = {path: path.read_bytes() for path in Path(delivery.path).rglob("raw-*")}
        assert now and objects.items() <= now.items()
        objects = now
    assert set(delivery.lines()) == set(range(records.count))
    no_problems(archive)


@pytest.mark.cluster(analysts=1, archivists=2, lag="60s")
def test_sql_has_a_row_for_each_restored_record(archive, tmp_path):
    """The input is uploaded every few seconds, the output only for a state."""
    cluster, source = archive.cluster, archive.create("source", 2)
    archive.create("sink", 2, local="24h")
    (tmp_path / "copy.sql").write_text(COPY)
    ctl(archive, f"sql create copy {tmp_path}/copy.sql --from trim-horizon")

    def rows():
        return [json.loads(line)["n"] for line in cluster.run("weir", "get", "sink").stdout.splitlines()]
    load = source.feed(100)
    try:
        archive.wait("positions have been stored", lambda: len(rows()) > 1500, 120)
        newest = states(archive)[0]
        cluster.create("other", 1)
        archive.wait("a state follows", lambda: states(archive)[0] != newest)
        source.wait_archived()
        lose(cluster)()
    finally:
        load.kill()
    assert not fetch_state(archive).stderr
    restore(archive)
    ctl(archive, "sql start copy")
    source.put(10)
    restored = source.compare(source.by_get(), "weir get", range(1000))
    archive.wait("each has its row", lambda: restored <= set(rows()), 90)
    assert len(found := rows()) == len(set(found))


def test_a_stuck_shard_only_delays_the_state(archive):
    archive.create("orders").put(10)
    wait_safe(archive)
    assert not states(archive)[0]["is_ahead"]
    for name in BROKERS:
        archive.cluster.local("kill", name)
    archive.wait("a state is uploaded without it", lambda: states(archive)[0]["is_ahead"])
    assert "could not be uploaded" in fetch_state(archive).stderr


def stop_uploads(records):
    """Of a stream with one shard and no piece: a file takes the place of its directory, and the children wait for their parent's SEAL.
    Returns that file."""
    archive = records.archive
    state = next(name for name in archive.store.sizes(PREFIX) if "/state/" in name)
    obstacle = Path(archive.store.path, state.partition("/state/")[0], str(records.id))
    obstacle.touch(exist_ok=False)
    ctl(archive, f"shard split {records.stream} 0")
    return obstacle


@pytest.mark.folder
@pytest.mark.cluster(lag="20s")
def test_a_state_follows_other_streams_while_one_is_stuck(archive):
    cluster, records, stuck = archive.cluster, archive.create("orders", local="24h"), archive.create("stuck", local="24h")
    wait_first_state(archive)
    load = records.feed(100)
    try:
        stop_uploads(stuck)
        stuck.put(1)
        cluster.create("other", 1)  # which calls for a state
        state = archive.wait("a state is uploaded without it", lambda: (row := states(archive)[0])["is_ahead"] and row)
        cluster.local("kill", "archivist-1")
    finally:
        load.kill()
    before = [ms for ms in cluster.run("weir", "get", "orders", "--format", r"%T\n").stdout.split() if int(ms) < state["time_ms"] - 1000]
    packs = b"".join(archive.plaintext(name) for name in archive.store.sizes(PREFIX) if "/packs/" in name)
    assert before and packs.count(records.line(len(before) - 1).encode())


@pytest.mark.folder
@pytest.mark.parametrize("covers_all", [True, False])
@pytest.mark.cluster(analysts=1, keep="2s")
def test_no_input_is_skipped_whose_output_was_stuck(archive, tmp_path, covers_all):
    """The sink's uploads stop. One consumer is older than that, and one newer."""
    if covers_all:
        ctl(archive, "archive set --all")
    cluster, source, sink = archive.cluster, archive.create("source"), archive.create("sink", local="24h")
    tables, keys = Administrator(cluster).dynamodb, {"kcl": "leaseKey", "other": "id"}
    for name, key in keys.items():
        tables.create_table(TableName=name, KeySchema=[{"AttributeName": key, "KeyType": "HASH"}], BillingMode="PAY_PER_REQUEST",
                            AttributeDefinitions=[{"AttributeName": key, "AttributeType": "S"}])
    (tmp_path / "copy.sql").write_text(COPY)

    def rows():
        return [json.loads(line)["n"] for line in cluster.run("weir", "get", "sink").stdout.splitlines()]

    def consume(name):
        consumer = Consumer(source, name)
        Path(consumer.path).unlink(missing_ok=True)
        consumer.start()
        try:
            archive.wait(f"{name} reads", lambda: source.count - 1 in consumer.lines())
        finally:
            consumer.process.terminate()  # it stores its checkpoints
            consumer.process.wait()
        return sorted(consumer.lines())

    def work(*consumers):
        source.put(50)
        for name in consumers:
            consume(name)
        for name, key in keys.items():
            tables.put_item(TableName=name, Item={key: {"S": "0"}, "checkpoint": {"N": str(source.count)}})

    work("older")
    wait_safe(archive)
    obstacle = stop_uploads(sink)
    ctl(archive, f"sql create copy {tmp_path}/copy.sql --from trim-horizon")
    ctl(archive, "shard split source 0")
    work("older", "newer")
    archive.wait("SQL has copied them", lambda: 99 in rows())
    archive.wait("SQL has stored its position", lambda: (counts := cluster.json("weirctl", "sql", "describe", "copy")["counts"])["read"] == 100
                 and counts["pending"] == 0)
    noted_ms = time.time() * 1000
    archive.wait("a state has its position", lambda: states(archive)[0]["time_ms"] > noted_ms, 120)
    lose(cluster)()
    obstacle.unlink()
    said = fetch_state(archive).stderr
    assert "go back to their positions" in said and ("sql start NAME --from" in said) == covers_all, said
    restore(archive)
    assert not rows()
    ctl(archive, "sql start copy" + " --from trim-horizon" * covers_all)
    ctl(archive, "shard merge source 1 2")  # so the last line is read last
    source.put(1)
    assert consume("older") == list(range(50, 101)) and consume("newer") == list(range(101))
    archive.wait("each has its row", lambda: sorted(rows()) == list(range(101)))
    assert [tables.scan(TableName=name)["Items"][0]["checkpoint"]["N"] for name in keys] == ["50", "100"]


def continue_in_a_new_line(archive, records):
    """Puts 50 records, then restores only the controller from the state. Returns the state's line."""
    cluster, line = archive.cluster, archive.status()["line"]
    records.put(50)
    wait_safe(archive)
    fetch_state(archive, "--line", line)
    config = Path(cluster.dir, "controller-1", "config")
    plain = config.read_text()
    config.write_text(f"{plain}restore-file = {state_of(archive)}\n")
    cluster.local("kill", "controller-1")
    shutil.rmtree(data_of(cluster, "controller-1"))
    cluster.local("start", "controller-1")
    wait_restored(archive)
    config.write_text(plain)
    assert archive.status()["line"] != line
    return line


@pytest.mark.parametrize("is_before_the_chain", [False, True])
def test_packs_in_a_line_that_the_state_does_not_know(archive, tmp_path, is_before_the_chain):
    archive.cluster.local("kill", "archivist-1")
    records, early = archive.create("orders", local="24h"), str(tmp_path / "early.bak")
    archive.cluster.run("weirctl", "controller", "backup", "--out", early)
    archive.cluster.local("start", "archivist-1")
    continue_in_a_new_line(archive, records)
    records.put(50)
    wait_safe(archive)
    lose(archive.cluster)()
    restore(archive, early if is_before_the_chain else None)
    put_and_check(records, range(100), 10)


def test_pieces_in_a_line_that_the_state_of_a_restored_cluster_does_not_know(archive):
    records = archive.create("orders")
    first, second = (continue_in_a_new_line(archive, records) for _ in range(2))
    offered = fetch_state(archive, "--dry-run", check=False).stderr
    assert offered.index(second) < offered.index(first)
    records.put(50)
    records.wait_dropped()
    lose(archive.cluster)()
    for name in archive.store.sizes(PREFIX):
        if "/packs/" in name:
            archive.store.delete(name)
    restore(archive)
    put_and_check(records, range(150), 10)


@pytest.mark.cluster(keep="2s")
def test_sweeps_go_on_after_the_clocks_were_ahead(archive, set_clocks):
    set_clocks("+2h")
    archive.wait("the cluster's time is ahead", lambda: states(archive)[0]["time_ms"] > (time.time() + 3600) * 1000)
    records = archive.create("orders")
    records.put(10)
    records.wait_dropped()
    set_clocks("+0")
    archive.wait("it is back", lambda: states(archive)[0]["time_ms"] < (time.time() + 3600) * 1000)
    heads = set(records.objects(".head"))
    records.put(10)
    archive.wait("replaced heads go", lambda: not heads & set(records.objects()))
    records.check()


def test_the_newest_state_is_found_after_the_clocks_were_ahead(archive, set_clocks):
    wait_safe(archive)
    set_clocks("+2h")
    wait_hours_ahead(archive, 2)
    set_clocks("+0")
    back_ms = time.time() * 1000
    archive.wait("the cluster's time is back", lambda: any(0 < row["time_ms"] - back_ms < 3600e3 for row in states(archive)))
    records = archive.create("later", local="24h")
    wait_hours_ahead(archive, 0)
    records.put(100)
    wait_safe(archive)
    lose(archive.cluster)()
    fetch_state(archive)
    restore(archive)
    records.check()


def test_an_older_state(archive):
    """Since then a stream was deleted, one made, one split, and one got another key."""
    cluster = archive.cluster
    doomed, split, rekeyed = archive.create("doomed"), archive.create("split"), archive.create("rekeyed", key="alias/aws/kinesis")
    for records in (doomed, split, rekeyed):
        records.put(100)
    wait_safe(archive)
    name = states(archive)[0]["state"]
    rekeyed.put(100)
    key = Administrator(cluster).kms.create_key()["KeyMetadata"]["KeyId"]
    for text in ("stream delete doomed", "shard split split 0", f"stream encrypt rekeyed --key {key}"):
        ctl(archive, text)
    for records in (archive.create("later"), split, rekeyed):
        records.put(100)
    rekeyed.wait_archived()
    wait_safe(archive)
    lose(cluster)()

    location, env = archive.location()
    ours = {"--folder": location, "/srv/archive": (), "NAME": (name,), "state.bak": (state_of(archive),),
            "FILE": (f"{cluster.dir}/cluster-key",)}
    listed, counted, _ = (cluster.run(*(new for word in words for new in ours.get(word, (word,))), env=env).stdout
                          for words in page("docs/reference/archive.md", "An older state"))
    assert name in listed
    for text in ("loses 1 shard of stream later", "loses 2 shards of stream split", "regains 1 shard of stream doomed"):
        assert text in counted
    assert "there is no state" in fetch_state(archive, "--state", "1-1", check=False).stderr
    restore(archive)
    assert [(row["stream"], row["kind"]) for row in archive.status()["problems"]] == [("rekeyed", "lost")]
    for records, count in ((doomed, 100), (split, 100), (rekeyed, 200)):
        put_and_check(records, range(count), 50)
    assert "newer state" in rejection(archive, "archive adopt")
    ctl(archive, "archive adopt --accept-loss")

    kept = split.compare(split.by_get(), "weir get", ())
    ctl(archive, "shard split split 0")  # the old line has other shards of these numbers
    kept = put_and_check(split, kept, 10)
    wait_safe(archive)
    ctl(archive, "stream delete split")
    ctl(archive, "archive undo split")
    wait_restored(archive)
    put_and_check(split, kept, 10)


def test_a_store_that_has_moved_and_an_old_disk_that_returns(bin_dir, tmp_path):
    with archived(bin_dir) as archive:
        cluster, records = archive.cluster, archive.create("orders")
        records.put(100)
        wait_safe(archive)
        cluster.local("down")
        shutil.move(data_of(cluster, "broker-1"), tmp_path / "old")
        archive.store.path = shutil.move(archive.store.path, archive.store.path + "-moved")
        fetch_state(archive)
        cluster.local("restore", "--state", state_of(archive))
        ctl(archive, f"delivery target update lake --folder {archive.store.path}")
        wait_restored(archive)
        cluster.local("kill", "broker-1")
        shutil.rmtree(data_of(cluster, "broker-1"))
        shutil.move(tmp_path / "old", data_of(cluster, "broker-1"))
        assert "before the cluster was restored" in cluster.run("weir-broker", "--config", f"{cluster.dir}/broker-1/config", check=False).stderr
        records.compare(records.by_get(), "weir get")


@pytest.mark.cluster(deliveries=1, lag="3s")
def test_a_drill_calls_nobody_and_deletes_nothing_while_the_original_lives(archive, bin_dir, subscriber):
    records, sns = archive.create("orders"), Administrator(archive.cluster).sns
    topic = sns.create_topic(Name="news")["TopicArn"]
    subscriber.subscribe(sns, topic)
    Delivery(records)
    records.put(100)
    records.wait_archived()
    wait_safe(archive)
    fetch_state(archive)
    line, calls = archive.status()["line"], len(subscriber.requests)
    before = digests(archive, line)
    with Cluster(bin_dir, controllers=1, deliveries=1, analysts=0) as other:
        archive.cluster.local("term", "archivist-1")  # so the original cannot be seen at first
        drill = restore_beside(archive, other)
        ctl(drill, "archive adopt --accept-loss")
        Administrator(other).sns.publish(TopicArn=topic, Message="held")
        archive.cluster.local("start", "archivist-1")
        drill.wait("the adoption ends", lambda: drill.status()["needs_adoption"])
        assert f"still writes to line {line}" in rejection(drill, "archive adopt --accept-loss")
        for action in "resume", "test":
            assert "this one is a drill" in rejection(drill, f"delivery {action} raw")
        ctl(drill, "delivery delete raw")
        ctl(drill, "archive set --keep 1s")
        ctl(drill, "stream delete orders")
        drill.wait("health says why", lambda: "until it is adopted" in json.dumps(drill.findings()), 120)
        assert len(subscriber.requests) == calls
        assert before.items() <= digests(archive, line).items()

        lose(archive.cluster)()
        drill.wait("it may take the original's place", lambda: ctl(drill, "archive adopt --accept-loss") is not None, 120,
                   through=["the original cluster still writes"])
        assert subscriber.next("Notification")["Message"] == "held"
        drill.wait("the deleted stream's objects go", lambda: not records.objects())


@pytest.mark.cluster(deliveries=1, lag="3s")
@pytest.mark.parametrize("adopts", [False, True])
def test_a_drill_holds_a_delivery_that_was_resumed_early(archive, bin_dir, adopts):
    records = archive.create("orders")
    delivery = Delivery(records)
    records.put(100)
    wait_safe(archive)
    fetch_state(archive)
    with Cluster(bin_dir, controllers=1, deliveries=1, analysts=0) as other:
        archive.cluster.local("term", "archivist-1")  # so the original cannot be seen at first
        drill = restore_beside(archive, other)
        if adopts:
            ctl(drill, "archive adopt --accept-loss")
        ctl(drill, "delivery resume raw")
        archive.cluster.local("start", "archivist-1")
        other.run("weir", "put", "orders", stdin=records.line(100) + "\n")
        drill.wait("health says why", lambda: 100 in delivery.lines() or "may be a drill" in json.dumps(drill.findings()), 120)
        assert 100 not in delivery.lines()

        lose(archive.cluster)()
        drill.wait("it may take the original's place", lambda: ctl(drill, "archive adopt --accept-loss") is not None, 120,
                   through=["the original cluster still writes"])
        drill.wait("the delivery runs", lambda: 100 in delivery.lines(), 120)


# ---- one shard, one stream ----


def test_a_shard_without_a_survivor(archive):
    cluster, records = archive.cluster, archive.create("orders", key="alias/aws/kinesis")
    records.put(100)
    records.wait_dropped()
    ctl(archive, "stream archive orders --local 24h")
    dry_run, recover, status = page("docs/operating/failures.md", "A shard without a survivor")
    assert "needs no forced recovery" in cluster.run(*recover, "--insist", check=False).stderr
    kept = set(range(100))
    for _ in range(2):  # the second time, the worker must list the packs anew
        kept = put_and_check(records, kept, 100)
        wait_safe(archive)
        worker = cluster.pid("archivist-1")
        os.kill(worker, signal.SIGSTOP)
        records.put(30)
        newest_ms = max(map(int, cluster.run("weir", "get", "orders", "--from", "at-sequence", records.acknowledged()[records.count - 1][1],
                                             "--format", r"%T\n").stdout.split()))
        archive.wait("the leader reports them", lambda ms=newest_ms: cluster.json("weirctl", "stream", "list")["streams"][0]["last_write_ms"] >= ms)
        for name in BROKERS:
            cluster.local("kill", name)
        os.kill(worker, signal.SIGCONT)
        archive.wait("the disks may come back", lambda: "--insist" in cluster.run(*recover, check=False).stderr)
        for name in BROKERS:
            shutil.rmtree(data_of(cluster, name))
            cluster.local("start", name)
        archive.wait("the dry run counts them", lambda: cluster.json(*dry_run)["lost_records"] == 30,
                     through=["--insist", "has a replica", "needs no forced recovery"])
        assert archive.status()["shards_restoring"] == 0
        assert "--accept-loss" in cluster.run(*dry_run[:-1], check=False).stderr
        cluster.run(*recover)
        wait_restored(archive)
        assert "orders" in cluster.run(*status).stdout
    put_and_check(records, kept, 50)
    archive.wait_healthy()


@pytest.mark.main
def test_a_deleted_stream_comes_back(archive):
    cluster, records = archive.cluster, archive.create("orders", local="24h", key="alias/aws/kinesis")
    records.put(100)
    ctl(archive, "shard split orders 0")
    records.put(100)
    wait_safe(archive)
    newest_ms = max(map(int, cluster.run("weir", "get", "orders", "--format", r"%T\n").stdout.split()))
    assert "nothing to undo" in rejection(archive, "archive undo orders")
    ctl(archive, "stream delete orders")
    listing, dry_run, undo = page(*UNDO)
    assert "orders" in cluster.run(*listing).stdout
    assert cluster.json(*dry_run)["shards"] == 3 and not archive.status()["streams"]
    assert "go on where they were" in cluster.run(*dry_run).stdout
    cluster.run(*undo)
    wait_restored(archive)
    [restored] = archive.status()["restored"]
    assert 0 < restored["least_ms"] <= restored["most_ms"] == newest_ms
    put_and_check(records, range(200), 50)


def test_a_stream_that_comes_back_admits_no_namesake(archive):
    admin = Administrator(archive.cluster)
    user = admin.user()
    archive.create("orders").put(1)
    arn = admin.kinesis.describe_stream_summary(StreamName="orders")["StreamDescriptionSummary"]["StreamARN"]
    admin.kinesis.put_resource_policy(ResourceARN=arn, Policy=json.dumps({"Version": "2012-10-17", "Statement": [
        {"Effect": "Allow", "Principal": {"AWS": user.arn}, "Action": "kinesis:ListShards", "Resource": arn}]}))
    user_id = admin.iam.get_user(UserName=user.name)["User"]["UserId"]
    wait_safe(archive)
    for command in "stream delete orders", f"iam delete {user.name} --force", "archive undo orders":
        ctl(archive, command)
    wait_restored(archive)
    text = admin.kinesis.get_resource_policy(ResourceARN=arn)["Policy"]
    assert user_id in text and user.arn not in text


@pytest.mark.cluster(deliveries=1)
def test_a_stream_that_comes_back_replaces_no_delivered_object(archive):
    records = archive.create("orders", local="24h")
    records.put(50)
    wait_safe(archive)
    archive.cluster.local("kill", "archivist-1")
    records.put(50)  # only the target will have these
    delivery = Delivery(records)
    archive.wait("they are delivered", lambda: 99 in delivery.lines())
    ctl(archive, "stream delete orders")
    archive.cluster.local("start", "archivist-1")
    ctl(archive, "archive undo orders")
    wait_restored(archive)
    records.put(10)
    archive.wait("the delivery goes on", lambda: 109 in delivery.lines())
    assert set(delivery.lines()) == set(range(110))


@pytest.mark.cluster(controllers=3, brokers=4)
def test_undoing_with_a_broker_away_under_another_name_and_too_late(archive):
    cluster, records = archive.cluster, archive.create("orders", 4, key="alias/aws/kinesis")
    records.put(100)
    wait_safe(archive)
    cluster.local("kill", "broker-1")
    ctl(archive, "stream delete orders --no-wait")
    ctl(archive, "archive undo orders")
    wait_restored(archive)
    cluster.local("start", "broker-1")
    kept = put_and_check(records, range(100), 100)
    wait_safe(archive)

    ctl(archive, "stream delete orders")
    cluster.create("orders", 1)
    assert "--as" in rejection(archive, "archive undo orders")
    ctl(archive, "archive undo orders --as old")
    wait_restored(archive)
    assert set(numbers_in(cluster.run("weir", "get", "old").stdout)) == kept
    archive.wait_healthy()

    ctl(archive, "stream delete old")
    ctl(archive, "archive set --keep 1s")
    archive.wait("its objects go", lambda: not records.objects() and not any("/packs/" in name for name in archive.store.sizes(PREFIX)))
    ctl(archive, "archive set --keep 24h")
    assert "nothing to undo" in rejection(archive, "archive undo old")


def test_a_shortened_retention_deletes_nothing_within_keep(archive, set_clocks):
    cluster, records = archive.cluster, archive.create("orders")
    ctl(archive, "stream retention orders forever")
    records.put(100)
    records.wait_dropped()
    ctl(archive, "stream archive orders --local 24h")
    wait_safe(archive)
    records.put(100)  # in no piece for six hours
    set_clocks("+3h")
    wait_hours_ahead(archive, 3)
    for correction in (page(*UNDO), [("weirctl", "stream", "retention", "orders", "30d")]):
        ctl(archive, "stream retention orders 2")
        ctl(archive, "stream retention orders 1")
        archive.wait("readers get nothing", lambda: not records.by_get())
        wait_states(archive, 2)
        for words in correction:
            cluster.run(*words)
        archive.wait("they are back", lambda: records.compare(records.by_get(), "weir get"))
    ctl(archive, "stream retention orders 1")
    pieces = set(records.objects(".piece"))
    ctl(archive, "archive set --keep 1s")
    archive.wait("after keep they go", lambda: not pieces & set(records.objects()))
    assert "nothing to undo" in rejection(archive, "archive undo orders")
    ctl(archive, "archive set --keep 24h")
    assert "nothing to undo" in rejection(archive, "archive undo orders")


@pytest.mark.cluster(keep="2s")
def test_a_quiet_shard_gets_a_piece_within_a_short_retention(archive, set_clocks):
    """Otherwise brokers drop what would continue the archive, which begins anew without the producers' marks."""
    records = archive.create("orders", local="24h")
    ctl(archive, "stream retention orders 1")
    records.put(10)
    set_clocks("+40m")
    records.wait_archived()
