"""Whatever a destination rejects is kept, shown to nobody who may not read it, and delivered once by a retry.

A record is a number. Numbers from BAD on are rejected until the destination is repaired, and most destinations then quote them."""
import base64
import gzip
import json
import os
import subprocess
import sys
import threading
from unittest import mock

import pytest
from harness import ACCOUNT, Cluster, iceberg, unique, wait_for, wait_until
from harness.flows import counts_of, crash, finding, restart_later
from harness.postgres import Postgres
from harness.redshift import Redshift
from harness.splunk import Indexer
from harness.store import Store
from old_programs import programs_of, releases

pytestmark = pytest.mark.cluster(deliveries=1, controllers=1, controller_settings=["lease-term=3s"])
BAD = 777_000_000_000
SECRET = str(BAD)[:-3]
KEYS = {"WEIR_ENDPOINT_KEY": "sesame", "AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "secret", "AWS_SESSION_TOKEN": ""}


class Destination:
    """The stream, the target and the delivery have one name. Subclasses have define(), which returns the delivery's options, and arrived()."""

    def __init__(self, request, cluster=None):
        self.request, self.name, self.is_repaired = request, unique("flow"), False
        self.cluster, self.folder = cluster or request.getfixturevalue("cluster"), request.getfixturevalue("tmp_path")
        self.cluster.create(self.name, shards=1)
        self.sent = 0

    def ctl(self, *words, **how):
        return self.cluster.run("weirctl", *words, env=self.cluster.env | KEYS, **how)

    def target(self, *options, suffix=""):
        self.ctl("delivery", "target", "create", self.name + suffix, *options)

    def serve(self, respond):
        return self.request.getfixturevalue("subscribers")(respond).url

    def start(self, *options):
        own = self.define()
        target = () if "--invoke" in own else ("--target", self.name, "--interval", "200ms")
        self.ctl("delivery", "create", self.name, "--stream", self.name, *target, *own, *options)
        self.request.addfinalizer(lambda: self.ctl("delivery", "delete", self.name))
        return self

    def update(self, *options):
        self.ctl("delivery", "update", self.name, *options)

    def repair(self):
        self.is_repaired = True

    def rejects(self, numbers):
        return not self.is_repaired and any(number >= BAD for number in numbers)

    def record(self, number):
        return json.dumps({"n": number})

    def put(self, lines):
        """Returns when the delivery has passed them, so the next ones are another batch."""
        self.cluster.run("weir", "put", self.name, "--quiet", "--key", "the-key", stdin="".join(f"{line}\n" for line in lines))
        self.sent += len(lines)

        def counts():
            return counts_of(self.cluster, f"delivery/{self.name}")
        wait_until(lambda: (now := counts())["delivered"] + now["rejected"] == self.sent, 60,
                   lambda: self.ctl("delivery", "describe", self.name).stdout, every=0.5)

    def send(self, *numbers):
        self.put([self.record(number) for number in numbers])

    def kept(self):
        return kept(self.cluster, self.name)

    def retry(self, *options, **how):
        return self.ctl("rejected", "retry", "--delivery", self.name, *options, **how)

    def public_texts(self):
        commands = ("delivery", "describe", self.name, "--json"), ("health", "--json"), ("events",)
        return "".join(self.ctl(*words, check=False).stdout for words in commands) + self.cluster.log("delivery-1")


def kept(cluster, name):
    return [json.loads(line) for line in cluster.run("weirctl", "rejected", "list", "--delivery", name, "--json").stdout.splitlines()]


def data_of(records):
    return sorted(record["data"] for record in records)


def read_numbers(python, code, path):
    return json.loads(subprocess.run([python, "-c", f"import sys; {code}; print(table['n'].to_pylist())", path], check=True,
                                     capture_output=True).stdout)


class Parquet(Destination):
    def define(self):
        self.target("--folder", self.folder)
        return "--columns", "n int", "--prefix", "rows/"

    def repair(self):
        self.update("--columns", "n bigint")

    def arrived(self):
        return [number for path in self.folder.rglob("*.parquet")
                for number in read_numbers(sys.executable, "import pyarrow.parquet as p; table = p.read_table(sys.argv[1])", path)]


class Partitions(Destination):
    """In S3. jq's error has the number."""

    def define(self):
        self.store = Store()
        self.target("--s3", self.serve(self.store.respond).removesuffix("/hook"))
        return "--bucket", "lake", "--prefix", "rows/!{partitionKeyFromQuery:p}/", "--partition", 'p=if .n < 1000 then 1 else error("\\(.n)") end'

    def repair(self):
        self.update("--partition", "p=.n")

    def arrived(self):
        return [json.loads(line)["n"] for name, body in dict(self.store.objects).items() if name.startswith("lake/rows/") for line in body.splitlines()]


class Iceberg(Destination):
    def define(self):
        self.target("--iceberg", self.folder)
        return "--table", "shop.facts", "--columns", "n int"

    def repair(self):
        self.update("--columns", "n bigint")

    def arrived(self):
        return read_numbers(iceberg.PYTHON, "from pyiceberg.table import StaticTable as T; table = T.from_metadata(sys.argv[1]).scan().to_arrow()",
                            self.folder / "shop" / "facts")


class Table(Destination):
    """PostgreSQL's message has the row."""

    def define(self):
        self.server, self.table = self.request.getfixturevalue("postgres"), self.name.replace("-", "_")
        self.server.run(f"CREATE TABLE {self.table} (n bigint CONSTRAINT small CHECK (n < 1000))")
        self.target("--postgres", self.server.url)
        return "--table", self.table, "--columns", "n bigint"

    def repair(self):
        self.server.run(f"ALTER TABLE {self.table} DROP CONSTRAINT small")

    def arrived(self):
        return [row["n"] for row in self.server.rows(f"SELECT n FROM {self.table}")]


class Warehouse(Destination):
    """Nothing repairs it."""

    def define(self):
        store = Store()
        self.server = Redshift(store).__enter__()
        self.request.addfinalizer(lambda: self.server.__exit__(None, None, None))
        self.target("--s3", self.serve(store.respond).removesuffix("/hook"), suffix="-store")
        self.target("--redshift", f"postgresql://{self.server.address}/dev", "--user", "weir")
        return "--table", "facts", "--backup", f"{self.name}-store", "--backup-bucket", "lake"

    def record(self, number):
        return f"{'x' * (number >= BAD)}{number}|name"

    def arrived(self):
        return self.server.rows


class Search(Destination):
    def define(self):
        self.documents = {}
        self.target("--search", self.serve(self.respond))
        return "--index", "facts"

    def respond(self, request):
        lines, items = [json.loads(line) for line in request.body.splitlines()], []
        for action, document in zip(lines[::2], lines[1::2], strict=True):
            if self.rejects([document["n"]]):
                items.append({"status": 400, "error": {"type": "mapper_parsing_exception", "reason": f"Preview of value: {document['n']}"}})
            else:
                items.append({"status": 409 if action["create"]["_id"] in self.documents else 201})
                self.documents.setdefault(action["create"]["_id"], document["n"])
        return 200, {"items": [{"create": item} for item in items]}

    def arrived(self):
        return list(self.documents.values())


class Splunk(Destination):
    def define(self):
        self.indexer = Indexer()
        self.target("--splunk", self.serve(self.respond).removesuffix("/hook"))
        return ()

    def respond(self, request):
        if "/raw" in request.path and self.rejects(json.loads(line)["n"] for line in request.body.splitlines()):
            return 400, {"text": f"Invalid data format: {request.body.decode()}", "code": 6}
        return self.indexer.respond(request)

    def arrived(self):
        return [json.loads(line)["n"] for line in self.indexer.indexed]


class Endpoint(Destination):
    def define(self):
        self.numbers, self.status = [], 413
        self.target("--http", self.serve(self.respond))
        return ()

    def respond(self, request):
        numbers = [json.loads(base64.b64decode(record["data"]))["n"] for record in request.json()["records"]] if request.body else []
        if self.rejects(numbers):
            return self.status, {"errorMessage": str(numbers)}
        self.numbers += numbers
        return 200, {"requestId": request.headers["X-Amz-Firehose-Request-Id"]}

    def arrived(self):
        return self.numbers


class Function(Destination):
    def define(self):
        self.numbers, self.keys = [], set()
        self.target("--function", self.serve(self.respond), "--user", "weir")
        return "--invoke", self.name, "--retry", "1s"

    def respond(self, request):
        records = request.json()["Records"] if request.body else []
        numbers = [json.loads(record.get("body") or base64.b64decode(record["kinesis"]["data"]))["n"] for record in records]
        if self.rejects(numbers):
            return 200, {"errorMessage": str(numbers), "errorType": "ValueError"}
        self.numbers += numbers
        self.keys |= {record["kinesis"]["partitionKey"] for record in records if "kinesis" in record}
        return 200

    def arrived(self):
        assert self.keys <= {"the-key"}
        return self.numbers


class Transformation(Destination):
    """The function fails, in front of a directory."""

    def define(self):
        self.target("--folder", self.folder)
        self.target("--function", self.serve(self.respond), "--user", "weir", suffix="-function")
        return "--through", f"{self.name}-function", "--prefix", "rows/"

    def respond(self, request):
        records = request.json()["records"] if request.body else []
        numbers = [json.loads(base64.b64decode(record["data"]))["n"] for record in records]
        if all(self.rejects([number]) for number in numbers):
            return 200, {"errorMessage": str(numbers)}
        return 200, {"records": [{"recordId": record["recordId"], "result": "ProcessingFailed" if self.rejects([number]) else "Ok",
                                  "data": base64.b64encode(b"%d" % number).decode()} for record, number in zip(records, numbers, strict=True)]}

    def arrived(self):
        return [int(line) for path in (self.folder / "rows").rglob("*") if path.is_file() for line in path.read_text().split()]


class Centre(Destination):
    """Another cluster, which takes every record."""

    def define(self):
        self.centre = Cluster(self.request.getfixturevalue("bin_dir"), controllers=1, deliveries=0, analysts=0, archivists=0).__enter__()
        self.request.addfinalizer(self.centre.__exit__)
        self.centre.create(self.name, 1)
        key = self.centre.json("weirctl", "key", "create", self.name, "--allow", f"put:{self.name}")
        self.cluster.run("weirctl", "delivery", "target", "create", self.name, "--weir", self.centre.env["WEIR_BOOTSTRAP"], "--ca-file",
                         self.centre.env["WEIR_CA"], "--user", key["access_key_id"], env=self.cluster.env | {"WEIR_ENDPOINT_KEY": key["secret_access_key"]})
        return "--into", self.name

    def arrived(self):
        return [json.loads(line)["n"] for line in self.centre.run("weir", "get", self.name).stdout.splitlines()]


@pytest.fixture(scope="module")
def postgres():
    server = Postgres()
    yield server
    server.close()


@pytest.mark.parametrize("kind", [Parquet, pytest.param(Partitions, marks=pytest.mark.main), Iceberg, Table, Warehouse, Search, Splunk, Endpoint,
                                  Function, Transformation, Centre])
def test_each_record_arrives_or_is_kept(request, kind):
    """Good, mixed and wholly bad batches, then a retry that fails again, and two that work."""
    to = kind(request).start()
    batches = [1, 2, 3], [4, BAD + 1, 5], [BAD + 2, BAD + 3], [6]
    for batch in batches:
        to.send(*batch)
    numbers = sorted(number for batch in batches for number in batch)
    bad = [] if kind is Centre else numbers[-3:]
    for _ in range(2):
        assert sorted(to.arrived()) == [number for number in numbers if number not in bad]
        assert data_of(to.kept()) == [to.record(number) for number in bad]
        if not bad:
            return
        assert {record["partition_key"] for record in to.kept()} == {"the-key"}
        to.retry(check=False)
    assert "sequence number" in counts_of(to.cluster, f"delivery/{to.name}")["reason"]
    assert SECRET not in to.public_texts()
    if kind in (Partitions, Table, Search, Splunk, Endpoint, Function, Transformation):
        assert any(SECRET in record["reason"] for record in to.kept())
    if kind is not Warehouse:
        to.repair()
        to.retry("--where", f"n = {BAD + 2}")
        assert data_of(to.kept()) == [to.record(BAD + 1), to.record(BAD + 3)]
        to.retry()
        assert (sorted(to.arrived()), to.kept()) == (numbers, [])


@pytest.mark.parametrize("kind", [Parquet, Table])
def test_only_the_rejected_rows_of_a_record_are_retried(request, kind):
    to = kind(request).start()
    record = " ".join(to.record(number) for number in (1, BAD, 2, BAD, BAD + 1))
    to.put([record])
    assert data_of(to.kept()) == [record] * 3
    to.retry(check=False)
    assert data_of(to.kept()) == [record] * 3
    to.repair()
    to.retry()
    assert (sorted(to.arrived()), to.kept()) == ([1, 2, BAD, BAD, BAD + 1], [])


@pytest.mark.parametrize("first", ["retry", "redrive"])
def test_a_retry_and_a_redrive_deliver_a_record_once(request, first):
    to = Parquet(request).start()
    to.send(1, BAD)
    to.put([f"{to.record(2)} {to.record(BAD + 1)}"])
    lines = [json.loads(line) for path in (to.folder / "errors").rglob("*") if path.is_file() for line in path.read_text().splitlines()]
    assert sorted(line["sequenceNumber"] for line in lines) == sorted(record["sequence_number"] for record in to.kept())
    to.repair()
    if first == "retry":
        to.retry()
    to.ctl("delivery", "redrive", to.name)
    assert (sorted(to.arrived()), to.kept()) == ([1, 2, BAD, BAD + 1], [])


@pytest.mark.parametrize("start", ["trim-horizon", "1h", "latest"])
def test_a_retry_and_a_rewind_deliver_a_record_once(request, start):
    to = Table(request).start()
    to.send(1, BAD)
    to.repair()
    to.server.run(f"TRUNCATE {to.table}")
    to.ctl("delivery", "pause", to.name)
    to.ctl("delivery", "rewind", to.name, "--from", start)
    outcome = to.retry(check=False)
    assert ("it was rewound" in outcome.stderr) == (outcome.returncode == 1) == (start != "latest"), outcome
    to.ctl("delivery", "resume", to.name)
    numbers = [BAD] if start == "latest" else [1, BAD]
    wait_for("each row once", 30, lambda: (sorted(to.arrived()), to.kept()) == (numbers, []))


def test_the_reason_of_a_compressed_record_names_the_option(request, admin):
    """The list shows the record unpacked, as good JSON."""
    to = Table(request).start()
    admin.kinesis.put_record(StreamName=to.name, PartitionKey="k", Data=gzip.compress(to.record(1).encode(), mtime=0))
    (record,) = wait_for("it is kept", 30, to.kept)
    assert "--unpack gzip" in record["reason"]
    to.update("--unpack", "gzip")
    to.retry()
    assert to.arrived() == [1]


def test_a_worker_is_killed_in_a_retry(request):
    """The store has taken the object, and the first record has failed again."""
    to = Partitions(request).start()
    to.send(BAD, BAD + 1, BAD + 2)
    to.update("--partition", f"p=if .n == {BAD} then error else 1 end")
    respond, killed = to.store.respond, threading.Event()

    def kill_after_upload(request):
        response = respond(request)
        if request.method == "PUT" and "/rows/" in request.path and not killed.is_set():
            crash(to.cluster, "delivery-1")
            killed.set()
        return response
    to.ctl("delivery", "target", "update", to.name, "--s3", to.serve(kill_after_upload).removesuffix("/hook"))
    outcome = to.retry("--timeout", "100s", check=False)
    assert killed.is_set() and "2 accepted, 1 rejected again" in outcome.stdout, outcome
    assert (sorted(to.arrived()), data_of(to.kept())) == ([BAD + 1, BAD + 2], [to.record(BAD)])


def test_a_worker_is_killed_in_the_commit_of_a_retry(request):
    """A trigger holds the commit until the worker is gone."""
    to = Table(request).start()
    to.send(BAD, BAD + 1, BAD + 2)
    to.repair()
    to.server.run(f"""ALTER TABLE {to.table} ADD CHECK (n <> {BAD});
        CREATE FUNCTION slow() RETURNS trigger AS $$ BEGIN PERFORM pg_sleep(4); RETURN NULL; END $$ LANGUAGE plpgsql;
        CREATE FUNCTION defer() RETURNS trigger AS $$ BEGIN SET CONSTRAINTS slow DEFERRED; RETURN NEW; END $$ LANGUAGE plpgsql;
        CREATE CONSTRAINT TRIGGER slow AFTER INSERT ON {to.table} DEFERRABLE FOR EACH ROW EXECUTE FUNCTION slow();
        CREATE TRIGGER defer BEFORE INSERT ON {to.table} FOR EACH ROW EXECUTE FUNCTION defer()""")
    command = threading.Thread(target=lambda: to.retry("--timeout", "100s", check=False))
    command.start()
    wait_for("the commit", 30, lambda: to.server.rows("SELECT 1 FROM pg_stat_activity WHERE query = 'COMMIT' AND wait_event = 'PgSleep'"))
    crash(to.cluster, "delivery-1")
    command.join()
    assert (sorted(to.arrived()), data_of(to.kept())) == ([BAD + 1, BAD + 2], [to.record(BAD)])


def test_a_keyed_table_refuses_a_retry(request):
    to = Iceberg(request).start("--unique-keys", "n")
    to.send(1, BAD)
    assert "sequence number" in wait_for("the finding", 30, lambda: finding(to.cluster, "table_lacks_changes", to.name))["what"]
    assert SECRET not in to.public_texts()
    to.repair()
    refusal = to.retry(check=False)
    assert refusal.returncode != 0 and f"weirctl delivery rewind {to.name} --from" in refusal.stderr
    assert (to.arrived(), len(to.kept())) == ([1], 1)
    to.ctl("delivery", "rewind", to.name, "--from", refusal.stderr.split("--from ")[1].split(",")[0])
    wait_for("the row", 30, lambda: (sorted(to.arrived()), to.kept()) == ([1, BAD], []))


@pytest.mark.parametrize("status", [400, 422])
def test_a_record_that_an_endpoint_calls_invalid_blocks_no_other(request, status):
    to = Endpoint(request).start()
    to.status = status
    to.send(1, 2, BAD, 3)
    assert (to.arrived(), data_of(to.kept())) == ([1, 2, 3], [to.record(BAD)])
    assert SECRET not in to.public_texts()


def test_a_failing_function_lets_no_later_record_expire(request, own_cluster, monkeypatch):
    to = Function(request, own_cluster)
    define = to.define
    to.define = lambda: define()[:2]  # without --retry
    to.start()
    own_cluster.run("weir", "put", to.name, "--key", "the-key", stdin="".join(to.record(number) + "\n" for number in (BAD, 1)))
    wait_for("it waits", 30, lambda: "sequence number" in to.ctl("delivery", "describe", to.name).stdout)
    assert to.arrived() == []
    restart_later(own_cluster, monkeypatch, 13)
    wait_for("the later record", 180, lambda: to.arrived() == [1] and data_of(to.kept()) == [to.record(BAD)])


def test_an_outage_rejects_nothing_and_shows_no_response(request):
    to = Endpoint(request).start("--retry", "1s")
    to.send(BAD)
    to.status = 500
    refusal = to.retry(check=False)
    assert "returned 500" in refusal.stderr and SECRET not in refusal.stderr
    to.cluster.run("weir", "put", to.name, stdin=to.record(BAD + 1))
    wait_for("it waits", 30, lambda: "returned 500 (shardId-000000000000, sequence number" in to.ctl("delivery", "describe", to.name).stdout)
    assert SECRET not in to.public_texts()
    to.repair()
    wait_for("the record", 30, lambda: to.arrived() == [BAD + 1])
    assert data_of(to.kept()) == [to.record(BAD)]


@pytest.mark.parametrize("store", ["folder", "s3"])
def test_an_error_shows_no_partition_value(request, store):
    to = Destination(request)
    (to.folder / "rows").symlink_to("/dev/full/none")
    denial = f"<Error><Code>AccessDenied</Code><Message>not on lake/rows/{BAD}/</Message></Error>".encode()
    to.target(*(("--folder", to.folder) if store == "folder" else ("--s3", to.serve(lambda _: (403, denial)).removesuffix("/hook"))))
    to.define = lambda: ("--partition", "p=.n", "--prefix", "rows/!{partitionKeyFromQuery:p}/", *("--bucket", "lake") * (store == "s3"))
    to.start()
    to.cluster.run("weir", "put", to.name, stdin=to.record(BAD))
    wait_for("it waits", 30, lambda: ("/...: " if store == "folder" else "403 AccessDenied") in to.ctl("delivery", "describe", to.name).stdout)
    assert SECRET not in to.public_texts()


@pytest.mark.parametrize("source", ["stream", "queue"])
def test_what_a_mapping_gives_up_is_kept(request, admin, source):
    to, api = Function(request), admin.client("lambda")
    to.define()
    if source == "stream":
        settings = {"EventSourceArn": f"arn:aws:kinesis:us-east-1:{ACCOUNT}:stream/{to.name}", "StartingPosition": "TRIM_HORIZON", "MaximumRetryAttempts": 0}
        to.cluster.run("weir", "put", to.name, "--key", "the-key", stdin=f"{to.record(BAD)}\n{to.record(1)}\n")
    else:
        arn = f"arn:aws:sqs:us-east-1:{ACCOUNT}:{to.name}"
        admin.sqs.create_queue(QueueName=f"{to.name}-dead")
        policy = json.dumps({"deadLetterTargetArn": f"{arn}-dead", "maxReceiveCount": 1})
        url = admin.sqs.create_queue(QueueName=to.name, Attributes={"VisibilityTimeout": "1", "RedrivePolicy": policy})["QueueUrl"]
        for number in BAD, 1:
            admin.sqs.send_message(QueueUrl=url, MessageBody=to.record(number))
        settings = {"EventSourceArn": arn}
    uuid = api.create_event_source_mapping(FunctionName=to.name, BatchSize=1, **settings)["UUID"]
    to.name = f"mapping.{uuid}"
    wait_for("the counts", 60, lambda: counts_of(to.cluster, f"delivery/{to.name}").items() >= {"delivered": 1, "rejected": 1, "given_up": 0}.items())
    (record,) = to.kept()
    assert (record["data"], SECRET in record["reason"], SECRET in to.public_texts()) == (to.record(BAD), True, False)
    to.retry(check=False)
    assert data_of(to.kept()) == [to.record(BAD)]
    to.repair()
    to.retry()
    assert (to.arrived(), to.kept()) == ([1, BAD], [])
    api.delete_event_source_mapping(UUID=uuid)


def own_cluster_of(request, programs, *settings):
    cluster = Cluster(programs, controllers=1, deliveries=1, analysts=0, archivists=0, controller_settings=["lease-term=3s", *settings]).__enter__()
    request.addfinalizer(cluster.__exit__)
    return cluster


def test_a_full_store_means_waiting(request, bin_dir):
    to = Table(request, own_cluster_of(request, bin_dir, "rejected-bytes=64KiB")).start()
    to.put([to.record(BAD) + " " * 100_000])
    to.cluster.run("weir", "put", to.name, stdin=f"{to.record(1)}\n{to.record(BAD + 1)}\n")
    wait_for("it waits", 30, lambda: "cannot keep a rejected record" in to.ctl("delivery", "describe", to.name).stdout)
    wait_for("health says so", 30, lambda: finding(to.cluster, "rejected_store_full", to.name))
    assert len(to.kept()) == 1
    to.ctl("rejected", "dismiss", "--delivery", to.name)
    wait_for("it goes on", 60, lambda: (to.arrived(), data_of(to.kept())) == ([1], [to.record(BAD + 1)]))


def test_before_an_upgrade_is_finished_only_a_backup_lets_it_go_on(request, bin_dir):
    cluster = own_cluster_of(request, programs_of(releases()[-1]))
    with mock.patch.dict(os.environ, WEIR_HOLD_UPGRADE="true"):
        cluster.upgrade(bin_dir, finishes=False)
    backed, waiting = Table(request, cluster), Iceberg(request, cluster).start()
    (backed.folder / "backup").mkdir()
    backed.target("--folder", backed.folder / "backup", suffix="-backup")
    backed.start("--backup", f"{backed.name}-backup").send(1, BAD)
    assert backed.arrived() == [1] and any(path.is_file() for path in (backed.folder / "backup").rglob("*"))
    cluster.run("weir", "put", waiting.name, stdin=waiting.record(BAD))
    wait_for("it waits", 30, lambda: "waits for weirctl upgrade finish" in waiting.ctl("delivery", "describe", waiting.name).stdout)
    waiting.sent = 1
    cluster.run("weirctl", "upgrade", "finish")
    waiting.send(1)
    assert (waiting.arrived(), data_of(waiting.kept())) == ([1], [waiting.record(BAD)])
