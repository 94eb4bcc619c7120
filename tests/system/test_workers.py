"""What all workers have in common: docs/internals/workers.md."""
import glob
import json
import re
import socket
import time
import urllib.request

import pytest

from harness import unique, wait_for
from harness.archive_cipher import plaintext
from harness.base import FAKETIME, LOCAL
from harness.store import Store

pytestmark = pytest.mark.cluster(controllers=1, deliveries=2, analysts=2, archivists=2, controller_settings=["lease-term=3s"])

YIELDS, RETURNS = "leaving work to other workers", "taking all work again"
MOUNT = "/proc/self/cwd/mount"  # another directory for each worker, as on separate machines
A_DAY_AHEAD = {"LD_PRELOAD": FAKETIME, "FAKETIME": "+25h", "FAKETIME_DONT_FAKE_MONOTONIC": "1",
               "FAKETIME_FORCE_MONOTONIC_FIX": "0"}
SQL = """CREATE INPUT s (n BIGINT, w VARCHAR(2000)) FROM STREAM '{0}' FORMAT JSON START AT TRIM_HORIZON;
CREATE STREAM o (n BIGINT, w VARCHAR(8));
CREATE PUMP p AS INSERT INTO o SELECT STREAM n, MIN(w) OVER (PARTITION BY n ROWS 5 PRECEDING) FROM s;
CREATE OUTPUT FROM o TO STREAM '{0}-out' FORMAT JSON;"""


def stop(cluster, name):
    result = cluster.run(LOCAL, "term", name, "--dir", cluster.dir, check=False)
    assert result.returncode == 0 or "is not running" in result.stderr


class Worker:
    """A worker that is restarted in a working directory of its own, with metrics."""

    def __init__(self, cluster, name, home, **env):
        self.cluster, self.name, self.mount = cluster, name, home / name / "mount"
        self.mount.parent.mkdir(exist_ok=True)
        with socket.create_server(("127.0.0.1", 0)) as server:
            self.address = f"127.0.0.1:{server.getsockname()[1]}"
        stop(cluster, name)
        self.log_start = len(cluster.log(name))
        with pytest.MonkeyPatch.context() as patch:
            patch.chdir(self.mount.parent)
            for key, value in {"WEIR_METRICS_LISTEN": self.address, **env}.items():
                patch.setenv(key, value)
            cluster.local("start", name)
        self.wait_for_line("working as")

    def log(self):
        return self.cluster.log(self.name)[self.log_start:]

    def wait_for_line(self, text):
        wait_for(f"{self.name} logs: {text}", 60, lambda: text in self.log())

    def has_port(self, port):
        return f"pid={self.cluster.pid(self.name)}," in self.cluster.run("ss", "-Htnp", f"sport = :{port}").stdout

    def metric(self, name):
        with urllib.request.urlopen(f"http://{self.address}/metrics", timeout=30) as response:
            return float(re.search(rf"^{name}(?:{{.*}})? (\S+)", response.read().decode(), re.MULTILINE)[1])


@pytest.fixture
def start(cluster, tmp_path):
    """Only the workers run that the test starts."""
    for kind in ("delivery", "analyst", "archivist"):
        for name in cluster.workers(kind):
            stop(cluster, name)
    return lambda name, **env: Worker(cluster, name, tmp_path, **env)


def put(cluster, stream, numbers, padding=0):
    cluster.run("weir", "put", stream, stdin="".join(json.dumps({"n": n, "w": "x" * padding}) + "\n" for n in numbers))


def numbers_in(objects):
    return sorted(int(n) for body in objects for n in re.findall(rb'"n": (\d+),', body))


def stored(folder, pattern):
    """Unlike Path.rglob(), glob() passes over the folders that a probe removes meanwhile."""
    return numbers_in((folder / name).read_bytes() for name in glob.glob(f"**/{pattern}", root_dir=folder, recursive=True))


def deliver(cluster, folder, shards=1):
    name = unique("lake")
    cluster.create(name, shards)
    cluster.run("weirctl", "delivery", "target", "create", name, "--folder", str(folder))
    cluster.run("weirctl", "delivery", "create", name, "--stream", name, "--target", name, "--interval", "0ms")
    return name


def subscribe_queue(admin, topic, **attributes):
    """Returns a function that receives, and returns all bodies so far."""
    url, bodies = admin.sqs.create_queue(QueueName=unique("q"))["QueueUrl"], []
    arn = admin.sqs.get_queue_attributes(QueueUrl=url, AttributeNames=["QueueArn"])["Attributes"]["QueueArn"]
    admin.sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=arn, Attributes={"RawMessageDelivery": "true", **attributes})

    def received():
        response = admin.sqs.receive_message(QueueUrl=url, MaxNumberOfMessages=10, VisibilityTimeout=3600, WaitTimeSeconds=1)
        bodies.extend(message["Body"] for message in response.get("Messages", []))
        return bodies

    return received


@pytest.fixture
def topic(admin):
    arn = admin.sns.create_topic(Name=unique("t"))["TopicArn"]
    yield arn
    admin.sns.delete_topic(TopicArn=arn)


def test_a_clock_that_is_ahead_drops_no_message(admin, start, topic):
    received = subscribe_queue(admin, topic)
    admin.sns.publish(TopicArn=topic, Message="before")
    worker = start("delivery-1", **A_DAY_AHEAD)
    assert worker.metric("process_start_time_seconds") > time.time() + 86400
    wait_for("the first message", 30, received)
    admin.sns.publish(TopicArn=topic, Message="after")
    wait_for("both messages", 30, lambda: received() == ["before", "after"])


@pytest.mark.cluster(controllers=1, analysts=1)
def test_an_abandoned_table_is_deleted_by_a_worker_and_not_by_a_command(own_cluster, tmp_path):
    def is_listed():
        return table in own_cluster.run("weirctl", "stream", "list", "--all").stdout

    table, code = "_weir_sql_table_0000000000000001", tmp_path / "app.sql"
    for stream in (table, "s", "s-out"):
        own_cluster.create(stream, 1)
    code.write_text(SQL.format("s"))
    own_cluster.run("weirctl", "sql", "create", "app", str(code), env=own_cluster.env | A_DAY_AHEAD)
    assert is_listed()
    for name in own_cluster.names():
        stop(own_cluster, name)
        own_cluster.run(LOCAL, "start", name, "--dir", own_cluster.dir, env=own_cluster.env | A_DAY_AHEAD)
    Worker(own_cluster, "analyst-1", tmp_path, **A_DAY_AHEAD)
    wait_for("the table is deleted", 120, lambda: not is_listed())


def test_a_deleted_delivery_leaves_no_application(cluster, start, tmp_path):
    def applications():
        return cluster.run("weirctl", "app", "list").stdout.count("delivery.gone")

    start("delivery-1")
    name = deliver(cluster, tmp_path)
    for i in range(30):
        cluster.run("weirctl", "delivery", "create", f"gone{i}", "--stream", name, "--target", name)
    wait_for("all deliveries run", 30, lambda: applications() == 30)
    for delivery in [f"gone{i}" for i in range(30)] + [name]:
        cluster.run("weirctl", "delivery", "delete", delivery)
    cluster.local("term", "delivery-1")
    wait_for("no application is left", 10, lambda: applications() == 0)


def test_slow_filters_delay_only_their_subscriptions(admin, start, topic):
    worker, users = start("delivery-1"), [f"u{i}" for i in range(3000)]

    def all_but(*more):
        endings = {"wildcard": [f"*{name}" for name in (*users, *more)]}  # which cannot be looked up
        return subscribe_queue(admin, topic, FilterPolicyScope="MessageBody", FilterPolicy=json.dumps({"u": [{"anything-but": endings}]}))

    passing, blocking, plain = [all_but(f"own{i}") for i in range(3)], all_but("last"), subscribe_queue(admin, topic)
    large, small = json.dumps({"u": [*users, "last"]}), json.dumps({"u": "other"})
    for body in (large, small):
        admin.sns.publish(TopicArn=topic, Message=body)
    for received, expected in [(plain, [large, small]), (blocking, [small]), *((one, [large, small]) for one in passing)]:
        wait_for("the matching messages", 120, lambda received=received, expected=expected: sorted(received()) == sorted(expected))
    assert worker.metric("weir_topic_catch_up_records_total") > 0
    wait_for("each message was read once", 10, lambda: worker.metric("weir_topic_messages_total") == 2)


def test_a_delivery_is_yielded_only_to_a_worker_that_has_its_folder(cluster, start, tmp_path):
    first, second, lake = start("delivery-1"), start("delivery-2"), tmp_path / "store"
    lake.mkdir()
    for worker in (first, second):
        worker.mount.touch()
    name = deliver(cluster, MOUNT, shards=4)
    wait_for("both have shards", 60, lambda: first.metric("weir_delivery_shards") == second.metric("weir_delivery_shards") == 2)
    put(cluster, name, range(100))
    wait_for("both keep failing", 90, lambda: all(worker.metric("weir_delivery_failures_total") >= 16 for worker in (first, second)))
    assert YIELDS not in first.log() + second.log()
    second.mount.unlink()
    second.mount.symlink_to(lake)
    wait_for("each record is delivered once", 60, lambda: stored(lake, f"{name}-*") == list(range(100)))
    assert (first.metric("weir_worker_unusable_resources"), second.metric("weir_worker_unusable_resources")) == (1, 0)
    wait_for("health names only the worker", 60, lambda: [flow["kind"] for flow in json.loads(
        cluster.run("weirctl", "health", "--json", check=False).stdout)["flows"] if flow["kind"] == "worker" or flow["name"] == name] == ["worker"])
    first.mount.unlink()
    first.mount.symlink_to(lake)
    wait_for("the repaired worker gets shards", 60, lambda: first.metric("weir_delivery_shards"))
    assert first.log().count(YIELDS) == first.log().count(RETURNS) == 1
    cluster.run("weirctl", "delivery", "delete", name)


@pytest.mark.parametrize("status", [403, 503])
def test_a_delivery_is_yielded_by_a_worker_whose_requests_the_store_rejects(cluster, start, subscribers, status):
    first, second, store, name = start("delivery-1"), start("delivery-2"), Store(), unique("lake")
    server = subscribers(lambda request: status if first.has_port(request.port) else store.respond(request))
    cluster.create(name, 4)
    cluster.run("weirctl", "delivery", "target", "create", name, "--s3", server.url.removesuffix("/hook"), "--region", "us-east-1")
    cluster.run("weirctl", "delivery", "create", name, "--stream", name, "--target", name, "--bucket", "lake", "--interval", "0ms")
    wait_for("both have shards", 60, lambda: first.metric("weir_delivery_shards") == second.metric("weir_delivery_shards") == 2)
    put(cluster, name, range(100))
    wait_for("each record is delivered once", 90, lambda: numbers_in(store.bodies("lake")) == list(range(100)))
    assert YIELDS in first.log() and YIELDS not in second.log()
    assert all(numbers_in([request.body]) for request in server.requests if request.method != "GET"), "a probe has written"
    cluster.run("weirctl", "delivery", "delete", name)


def test_a_topic_is_yielded_by_a_worker_that_cannot_reach_the_subscriber(admin, start, topic, subscriber):
    start("delivery-1")
    subscriber.subscribe(admin.sns, topic, RawMessageDelivery="true")
    first = start("delivery-1", WEIR_ALLOW="::1")
    for n in range(20):
        admin.sns.publish(TopicArn=topic, Message=str(n))
    wait_for("it fails", 30, lambda: first.metric("weir_topic_failures_total"))
    second = start("delivery-2")
    first.wait_for_line(YIELDS)
    wait_for("all messages", 60, lambda: {b"%d" % n for n in range(20)} <= {request.body for request in subscriber.accepted()})
    wait_for("it has no lease", 30, lambda: first.metric("weir_topic_leases") == 0)
    second.cluster.local("kill", second.name)
    wait_for("the last worker takes the topics back", 60, lambda: first.metric("weir_topic_leases"))


def test_a_delivery_is_yielded_by_a_worker_whose_requests_an_endpoint_rejects(cluster, start, subscribers):
    def respond(request):
        return 403 if first.has_port(request.port) else (200, {"requestId": request.headers["X-Amz-Firehose-Request-Id"], "timestamp": 1})

    first, endpoint, name = start("delivery-1"), subscribers(respond), unique("http")
    cluster.create(name, 1)
    cluster.run("weirctl", "delivery", "target", "create", name, "--http", endpoint.url)
    cluster.run("weirctl", "delivery", "create", name, "--stream", name, "--target", name, "--interval", "0ms")
    put(cluster, name, [1])
    wait_for("it is rejected", 60, lambda: endpoint.requests)
    second = start("delivery-2")
    wait_for("the other worker delivers", 90, endpoint.accepted)
    assert YIELDS in first.log() and YIELDS not in second.log()
    cluster.run("weirctl", "delivery", "delete", name)


def test_a_topic_is_yielded_without_loss_by_a_worker_whose_requests_an_endpoint_rejects(admin, start, topic, subscriber):
    workers, senders, bodies = [start("delivery-1"), start("delivery-2")], [], {b"%d" % n for n in range(5)}

    def respond(request):
        sender = workers[0].has_port(request.port)
        senders.append(sender)
        return 403 if sender == senders[0] or request.body == b"forbidden" else 200

    subscriber.subscribe(admin.sns, topic, RawMessageDelivery="true", WeirKeepUndelivered="false")
    wait_for("both have leases", 60, lambda: all(worker.metric("weir_topic_leases") >= 2 for worker in workers))
    time.sleep(5)  # nothing shows that they have each other's heartbeats
    subscriber.respond = respond
    for body in bodies:
        admin.sns.publish(TopicArn=topic, Message=body.decode())
    wait_for("all messages", 90, lambda: bodies <= {request.body for request in subscriber.accepted()})
    assert [YIELDS in worker.log() for worker in workers] == [senders[0], not senders[0]]
    admin.sns.publish(TopicArn=topic, Message="forbidden")
    wait_for("what all are denied is given up", 90, lambda: sum(worker.metric("weir_topic_dropped_total") for worker in workers) == 1)


def test_a_queue_is_yielded_by_a_worker_that_cannot_reach_the_function(cluster, admin, start, subscribers):
    function, first = subscribers(lambda request: (200, {})), start("delivery-1", WEIR_ALLOW="127.0.0.2")
    cluster.run("weirctl", "delivery", "target", "create", "function", "--function", function.url.replace("127.0.0.1", "mock.localhost"))
    names = [f"polled{i}" for i in range(6)]
    for name in names:
        admin.sqs.send_message(QueueUrl=admin.sqs.create_queue(QueueName=name)["QueueUrl"], MessageBody=name)
        cluster.run("weirctl", "delivery", "create", name, "--queue", name, "--invoke", "function", "--retry-delay", "0")
    wait_for("it fails", 30, lambda: first.metric("weir_delivery_failures_total"))
    start("delivery-2")
    wait_for("all messages", 90, lambda: {request.json()["Records"][0]["body"] for request in function.accepted()} == set(names))
    for name in names:
        cluster.run("weirctl", "delivery", "delete", name)


def test_tasks_are_yielded_by_a_worker_without_its_scratch_directory(cluster, start, tmp_path):
    first = start("analyst-1", WEIR_MEMORY="1MiB", WEIR_SCRATCH_DIRECTORY=MOUNT)
    for stream in ("spill", "spill-out"):
        cluster.create(stream, 1)
    (tmp_path / "app.sql").write_text(SQL.format("spill"))
    put(cluster, "spill", range(2000), padding=1500)
    cluster.run("weirctl", "sql", "create", "spill", str(tmp_path / "app.sql"))
    first.wait_for_line("cannot create a file")
    start("analyst-2")
    wait_for("each row once", 90, lambda: len(cluster.run("weir", "get", "spill-out").stdout.splitlines()) == 2000)
    first.mount.mkdir()
    first.wait_for_line(RETURNS)
    cluster.run("weirctl", "sql", "delete", "spill")


def test_shards_are_yielded_by_a_worker_without_the_store(cluster, start):
    def archived():
        paths = [second.mount / name for name in glob.glob("**/*.piece", root_dir=second.mount, recursive=True)]
        return set(numbers_in(plaintext(cluster, path, path.read_bytes()) for path in paths))

    second = start("archivist-2")
    second.mount.mkdir()
    cluster.run("weirctl", "delivery", "target", "create", "cold", "--folder", MOUNT)
    cluster.run("weirctl", "archive", "set", "--target", "cold", "--lag", "1s", "--no-all")
    cluster.create("kept", 8)
    cluster.run("weirctl", "stream", "archive", "kept", "--local", "5s", "--allow-clear")
    put(cluster, "kept", range(100))
    wait_for("the first pieces", 60, lambda: len(archived()) == 100)
    shared = f"{cluster.dir}/certs/archivist-2"  # as in deployments with one certificate for all workers
    first = start("archivist-1", WEIR_CERT_FILE=f"{shared}.crt", WEIR_KEY_FILE=f"{shared}.key")
    first.mount.mkdir()
    wait_for("it gets shards", 30, lambda: first.metric("weir_archivist_shards"))
    put(cluster, "kept", range(100, 200))
    wait_for("all pieces", 90, lambda: len(archived()) == 200)
    assert first.metric("weir_archivist_shards") == 0
    assert len(cluster.run("weir", "get", "kept").stdout.splitlines()) == 200
    first.mount.rmdir()
    first.mount.symlink_to(second.mount)
    wait_for("the repaired worker gets shards", 60, lambda: first.metric("weir_archivist_shards"))


def test_new_certificates_of_a_new_ca_need_no_restart(cluster, start, tmp_path):
    """Last, since the module's AWS clients trust the old CA."""
    workers = [start(name) for name in ("delivery-1", "analyst-1", "archivist-2")]
    ends = {worker: worker.metric("weir_certificate_end_seconds") for worker in workers}
    pids, name = [cluster.pid(worker.name) for worker in workers], deliver(cluster, tmp_path)
    cluster.local("rotate-certificates", "--authority")
    wait_for("the new expiry", 30, lambda: all(worker.metric("weir_certificate_end_seconds") > end for worker, end in ends.items()))
    for server in cluster.names():
        cluster.local("kill", server)
        cluster.local("start", server)
    put(cluster, name, range(3))
    wait_for("the delivery goes on", 60, lambda: stored(tmp_path, f"{name}-*") == [0, 1, 2])
    assert pids == [cluster.pid(worker.name) for worker in workers]
