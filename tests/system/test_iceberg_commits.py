"""Each record reaches an Iceberg table once, whatever happens to workers, responses and the table. The catalog is Iceberg's own, behind a
proxy that a case controls, or a directory."""
import base64
import itertools
import json
import os
import pathlib
import random
import shutil
import signal
import threading
import urllib.parse

import pytest
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from harness import iceberg, patient, unique, wait_for, wait_until
from harness.retries import attempt

pytestmark = pytest.mark.cluster(deliveries=2, controllers=1)
both_catalogs = pytest.mark.parametrize("kind", ["rest", "directory"])
RECORD_BYTES = 1024


def windows_of(records):
    return "--size", str(records * RECORD_BYTES)


def is_commit(request):
    return b"add-snapshot" in request.body


class Delivery:
    """Its stream and its target have its name."""

    def __init__(self, cluster, lakehouse, subscribers):
        self.cluster, self.lake, self.name, self.count = cluster, lakehouse, unique("flow"), 0
        self.folder = lakehouse.dir / self.name  # ClickHouse reads only there
        self.folder.mkdir()
        self.table = self.table_name = f"{self.name}.facts"
        self.proxy = subscribers(lakehouse.forward)

    def ctl(self, *words, **how):
        return self.cluster.run("weirctl", "delivery", *words, **how)

    def define(self, kind="rest", *options, shards=1, secret=""):
        self.cluster.create(self.name, shards=shards)
        if kind == "rest":
            self.lake.define(self.cluster, self.name, *options, url=self.proxy.url.removesuffix("/hook"), secret=secret)
        else:
            self.ctl("target", "create", self.name, "--iceberg", self.folder)
            self.table = str(self.folder.joinpath(*self.table_name.split(".")))

    def backup(self):
        self.ctl("target", "create", f"{self.name}-backup", "--folder", self.folder)
        return "--backup", f"{self.name}-backup"

    def start(self, *options, interval="200ms"):
        self.ctl("create", self.name, "--stream", self.name, "--target", self.name, "--table", self.table_name, "--interval", interval, *options)

    def put(self, *rows):
        self.cluster.run("weir", "put", self.name, "--quiet", stdin="".join(f"{json.dumps(row):{RECORD_BYTES}}\n" for row in rows))

    def put_more(self, count):
        self.put(*({"n": n} for n in range(self.count, self.count + count)))
        self.count += count

    def describe(self):
        return self.cluster.json("weirctl", "delivery", "describe", self.name)

    def settles(self, delivered, rejected=0):
        def is_settled():
            now = self.describe()
            counts = now.get("counts") or {}
            return (counts.get("delivered"), counts.get("rejected"), (now.get("report") or {}).get("behind_records")) == (delivered, rejected, 0)
        wait_until(is_settled, 60, lambda: str(self.describe()), every=0.3)

    def has_each_once(self, rejected=0, others=()):
        self.settles(self.count, rejected)
        assert sorted(row["n"] for row in self.lake.rows(self.table)) == sorted([*others, *range(self.count)])

    def waits_because(self, reason):
        wait_until(lambda: reason in (self.describe().get("report") or {}).get("trouble", ""), 30, lambda: str(self.describe()), every=0.3)

    def metadata(self):
        return (self.lake.load(self.table) or {}).get("metadata", {})

    def marks(self):
        return [name for name in self.metadata()["properties"] if name.startswith("weir.mark.")]

    def alter(self, *updates):
        self.lake.rest("POST", f"namespaces/{self.name}/tables/facts", {"requirements": [], "updates": updates})

    def files(self, extension):
        if os.path.isabs(self.table):
            return list(pathlib.Path(self.table).rglob(f"*{extension}"))
        pages = self.lake.s3.get_paginator("list_objects_v2").paginate(Bucket=iceberg.BUCKET, Prefix=f"warehouse/{self.name}/")
        return [one["Key"] for page in pages for one in page.get("Contents", ()) if one["Key"].endswith(extension)]

    def rejected(self):
        lines = [line for file in self.folder.glob("errors/iceberg-failed/**/flow*") for line in file.read_text().splitlines()]
        return [json.loads(base64.b64decode(json.loads(line)["rawData"])) for line in lines]

    def restart(self, *workers):
        for verb, worker in itertools.product(("kill", "start"), workers or self.cluster.workers("delivery")):
            self.cluster.local(verb, worker)


@pytest.fixture
def delivery(cluster, lakehouse, subscribers):
    made = Delivery(cluster, lakehouse, subscribers)
    yield made
    made.ctl("delete", made.name)


# ---- tables ----


@both_catalogs
def test_a_table_is_created_from_the_records(delivery, kind):
    delivery.table = delivery.table_name = f"{delivery.name}.inner.facts"
    delivery.define(kind, shards=4)
    rows = [{"n": n, "region": "ab"[n % 2], "tags": ["x"]} for n in range(200)]
    delivery.put(*rows)
    delivery.start("--partition-by", "region")
    delivery.settles(200)
    assert delivery.lake.rows(delivery.table) == delivery.lake.rows(delivery.table, "pyiceberg") == iceberg.in_order(rows)
    delivery.ctl("test", delivery.name)


@pytest.mark.parametrize("keys, expected", [((), [(1, False), (2, False), (2, True)]), (("--unique-keys", "n"), [(1, False)])], ids=["log", "keyed"])
def test_debezium_deletes_after_the_table_is_created(delivery, keys, expected):
    delivery.define("directory")
    delivery.put(*({"op": "r", "after": {"n": n}} for n in (1, 2)))
    delivery.start("--input-format", "debezium-json", *keys)
    delivery.settles(2)
    delivery.put({"op": "d", "before": {"n": 2}})
    delivery.settles(3)
    assert sorted((row["n"], bool(row.get("__deleted"))) for row in delivery.lake.rows(delivery.table)) == expected


@both_catalogs
@pytest.mark.parametrize("partitions", [(), ("--partition-by", "region")], ids=["plain", "partitioned"])
def test_shards_commit_together_and_keys_stay_unique(delivery, kind, partitions):
    """The partition keys are random, so all shards have changes of all unique keys."""
    delivery.define(kind, shards=8)
    delivery.start("--unique-keys", "n", *partitions, interval="3s")
    delivery.put(*({"n": n % 5, "region": "a", "__deleted": False} for n in range(400)))
    delivery.settles(400)
    assert len(delivery.metadata()["snapshots"]) < 8
    delivery.put({"n": 0, "__deleted": True}, {"n": 1, "region": "b"})
    delivery.settles(402)
    assert delivery.lake.agreed_rows(delivery.table) == [{"n": n, "region": "b" if n == 1 else "a"} for n in range(1, 5)]


def test_columns_come_from_more_than_the_first_window(delivery):
    delivery.define("directory", shards=2)
    delivery.put(*[{"price": 10, "count": None}] * 20, {"price": 10.5, "count": 1, "late": True})
    delivery.start(*windows_of(1))
    delivery.settles(21)
    assert [field["type"] for field in delivery.metadata()["schemas"][0]["fields"]] == ["double", "double", "boolean"]


def test_a_failing_creation_keeps_its_sample(delivery):
    creations = []

    def respond(request):
        if b"stage-create" not in request.body:
            return delivery.lake.forward(request)
        creations.append(request.body)
        return 503
    delivery.proxy.respond = respond
    delivery.define()
    delivery.put_more(1)
    delivery.start()
    wait_for("a creation", 30, lambda: creations)
    delivery.put({"n": 1, "late": True})
    before = len(creations)
    wait_for("two more", 60, lambda: len(creations) >= before + 2)
    assert len(set(creations)) == 1
    delivery.proxy.respond = delivery.lake.forward
    delivery.settles(2)


def test_a_rewind_delivers_again(delivery):
    delivery.define("directory")
    delivery.start(*windows_of(2))
    delivery.put_more(6)
    delivery.has_each_once()
    delivery.ctl("rewind", delivery.name, "--from", "trim-horizon")
    delivery.settles(12)
    assert sorted(row["n"] for row in delivery.lake.rows(delivery.table)) == sorted([*range(6)] * 2)


def test_a_new_column_is_filled_and_a_dropped_table_returns(delivery):
    delivery.define()
    delivery.start()
    delivery.put_more(1)
    delivery.has_each_once()
    fields = [*delivery.metadata()["schemas"][0]["fields"], {"id": 2, "name": "more", "type": "string", "required": False}]
    delivery.alter({"action": "add-schema", "schema": {"type": "struct", "fields": fields}}, {"action": "set-current-schema", "schema-id": -1})
    delivery.put({"n": 1, "more": "x"})
    delivery.settles(2)
    assert {"n": 1, "more": "x"} in delivery.lake.rows(delivery.table)

    def drop_first(request):
        if is_commit(request):
            delivery.proxy.respond = delivery.lake.forward
            delivery.lake.rest("DELETE", f"namespaces/{delivery.name}/tables/facts")
        return delivery.lake.forward(request)
    delivery.proxy.respond = drop_first
    delivery.put({"n": 2})
    delivery.settles(3)
    assert delivery.lake.rows(delivery.table) == [{"n": 2}]


def test_a_missing_or_unsupported_table_is_reported_and_corrected(delivery):
    delivery.define()
    delivery.start("--no-create")
    delivery.put_more(3)
    delivery.waits_because("does not exist")
    delivery.lake.create(delivery.table, {"n": "long"}, properties={"format-version": "1"})
    delivery.waits_because("format version 1")
    assert "format version 1" in str(delivery.ctl("test", delivery.name, check=False))
    wait_for("health names it", 90, lambda: "format version 1" in delivery.cluster.run("weirctl", "health", check=False).stdout)
    delivery.table += "2"
    delivery.lake.create(delivery.table, {"n": "long"})
    delivery.ctl("update", delivery.name, "--table", delivery.table)
    delivery.has_each_once()


def test_rejected_records_go_to_the_backup_and_are_redriven(delivery):
    delivery.define()
    delivery.lake.create(delivery.table, {"n": "int"})
    delivery.put_more(2)
    delivery.put({"n": 2**40})
    delivery.start(*windows_of(3), *delivery.backup(), interval="1h")
    delivery.has_each_once(rejected=1)
    assert (delivery.rejected(), len(delivery.files(".parquet"))) == ([{"n": 2**40}], 1)
    fields = [{"id": 1, "name": "n", "type": "long", "required": False}]
    delivery.alter({"action": "add-schema", "schema": {"type": "struct", "fields": fields}}, {"action": "set-current-schema", "schema-id": -1})
    for _ in range(2):  # the second time as after a crash before the error object was renamed
        delivery.ctl("redrive", delivery.name)
        (done,) = delivery.folder.rglob("*.redriven")
        done.rename(done.with_suffix(""))
        assert sorted(row["n"] for row in delivery.lake.rows(delivery.table)) == [0, 1, 2**40]


def test_records_without_columns_create_no_table(delivery):
    delivery.define("directory")
    delivery.put("text", {"n": 1, "__deleted": True})
    delivery.start("--unique-keys", "n", *delivery.backup())
    delivery.settles(1, rejected=1)
    assert (delivery.rejected(), delivery.metadata()) == (["text"], {})


# ---- each record once ----


def test_lost_repeated_and_late_commits(delivery):
    forward, late = delivery.lake.forward, []
    faults = [lambda request: forward(request) and None, lambda request: forward(request) and 504, lambda request: forward(request) and (200, b"{"),
              lambda request: forward(request) and forward(request), lambda request: 503, lambda request: 409,
              lambda request: late.append(request) or 504, lambda request: forward(late[-1]) and forward(request),
              lambda request: late.append(request) or 504]
    delivery.proxy.respond = lambda request: (faults.pop(0) if faults and is_commit(request) else forward)(request)
    delivery.define()
    delivery.put_more(20)
    delivery.start(*windows_of(2), interval="1h")
    delivery.has_each_once()
    assert (faults, forward(late[-1])[0], len(delivery.files(".parquet"))) == ([], 409, 10)


def test_a_denied_commit_leaves_no_files_and_ends_with_the_retry_time(delivery):
    denial = 403, {"error": {"message": "not your table"}}
    delivery.proxy.respond = lambda request: denial if is_commit(request) else delivery.lake.forward(request)
    delivery.define()
    delivery.put_more(1)
    delivery.start()
    delivery.waits_because("403: not your table")
    delivery.ctl("update", delivery.name, "--retry", "1s", *delivery.backup())
    delivery.settles(0, rejected=1)
    wait_for("the files are deleted", 30, lambda: delivery.files(".parquet") + delivery.files(".avro") == [])


@pytest.mark.parametrize("is_applied", [False, True])
def test_the_worker_dies_during_a_commit(delivery, is_applied):
    restarted = threading.Event()

    def respond(request):
        if not is_commit(request):
            return delivery.lake.forward(request)
        delivery.proxy.respond = delivery.lake.forward
        if is_applied:
            delivery.lake.forward(request)
        delivery.restart()
        return restarted.set()
    delivery.proxy.respond = respond
    delivery.define()
    delivery.put({"n": "bad"})
    delivery.put_more(9)
    delivery.start("--columns", "n bigint", *windows_of(5), *delivery.backup())
    assert restarted.wait(patient(60))
    delivery.has_each_once(rejected=1)
    assert (delivery.rejected(), len(delivery.marks())) == ([{"n": "bad"}], 1)


def test_a_frozen_worker_wakes_after_its_marks_were_replaced(delivery):
    delivery.define(shards=4)
    delivery.start()
    wait_for("a worker joins", 60, lambda: attempt(lambda: delivery.cluster.run("weirctl", "app", "describe", f"delivery.{delivery.name}"), "no application"))
    wait_for("both workers have shards", 60, lambda: len({lease["owner"] for lease in delivery.cluster.json(
        "weirctl", "app", "describe", f"delivery.{delivery.name}")["leases"] if lease["owner"]}) == 2)
    held, pid, release = [], delivery.cluster.pid("delivery-1"), threading.Event()

    def hold(request):
        if is_commit(request) and not release.is_set():
            held.append(request)
            release.wait(patient(60))
            return 409
        return delivery.lake.forward(request)
    delivery.proxy.respond = hold
    delivery.put_more(100)
    wait_for("both workers commit", 30, lambda: len(held) == 2)
    os.kill(pid, signal.SIGSTOP)
    try:
        release.set()
        delivery.put_more(100)
        delivery.has_each_once()
    finally:
        os.kill(pid, signal.SIGCONT)
    delivery.put_more(100)
    delivery.has_each_once()


@both_catalogs
@pytest.mark.parametrize("keys", [(), ("--unique-keys", "n")], ids=["appends", "upserts"])
def test_kills_a_reshard_and_another_writer(delivery, kind, keys):
    lake, dice, others, done = delivery.lake, random.Random(1), [], set()
    delivery.proxy.respond = lambda request: (lake.forward(request), None)[is_commit(request) and dice.random() < 0.2]
    delivery.define(kind, shards=4)
    delivery.start(*windows_of(20), *keys)
    for turn in itertools.takewhile(lambda turn: turn < 6 or len(done) < 3, range(30)):
        before = delivery.metadata().get("last-sequence-number", 0)
        delivery.put_more(300)
        wait_for("a commit", 60, lambda before=before: delivery.metadata().get("last-sequence-number", 0) > before)
        if turn % 3 == 1:
            delivery.restart(f"delivery-{turn % 2 + 1}")
        if turn == 2:
            delivery.cluster.run("weirctl", "stream", "reshard", delivery.name, "6")
        if kind == "rest" and lake.append(delivery.table, [{"n": -1 - turn}]):
            others.append(-1 - turn)
        done.update(job for job in (lake.compact, lake.rewrite_manifests, lake.expire) if job(delivery.table))
    assert len(done) == 3
    delivery.has_each_once(others=others)


# ---- a commit stays cheap ----


@both_catalogs
def test_snapshots_and_their_files_are_bounded(delivery, kind):
    delivery.define(kind)
    delivery.start(*windows_of(1))
    delivery.put_more(1)
    delivery.has_each_once()
    metadata, properties = delivery.metadata(), {"history.expire.min-snapshots-to-keep": "5", "history.expire.max-snapshot-age-ms": "0"}
    tag = {"type": "tag", "snapshot-id": metadata["current-snapshot-id"]}
    (tagged,), needed = metadata["snapshots"], delivery.files(".avro")
    if kind == "rest":
        delivery.alter({"action": "set-properties", "updates": properties}, {"action": "set-snapshot-ref", "ref-name": "first", **tag})
    else:
        metadata["properties"] |= properties
        metadata["refs"]["first"] = tag
        pathlib.Path(delivery.table, "metadata", "v3.metadata.json").write_text(json.dumps(metadata, indent=1) + "\n")
    for _ in range(6):
        delivery.put_more(20)
        delivery.settles(delivery.count)
    delivery.has_each_once()
    assert tagged in delivery.metadata()["snapshots"] and set(needed) <= set(delivery.files(".avro"))
    assert len(delivery.metadata()["snapshots"]) <= 16
    assert len(delivery.files(".avro")) < 120 and len(delivery.files(".json")) <= 21 + (kind == "rest")  # the server leaves a file 00000


def test_the_next_expiry_deletes_what_a_failed_one_has_left(delivery):
    lost = []

    def respond(request):
        response = delivery.lake.forward(request)
        if b"remove-snapshots" in request.body and not lost:
            lost.append(request)
            return 504
        return response
    delivery.proxy.respond = respond
    delivery.define()
    delivery.lake.create(delivery.table, {"n": "long"}, properties={
        "weir.expire-snapshots": "true", "history.expire.min-snapshots-to-keep": "1", "history.expire.max-snapshot-age-ms": "0"})
    delivery.start(*windows_of(1))
    delivery.put_more(25)
    delivery.has_each_once()
    lists = {os.path.basename(snapshot["manifest-list"]) for snapshot in delivery.metadata()["snapshots"]}
    assert lost and {name for name in map(os.path.basename, delivery.files(".avro")) if name.startswith("snap-")} == lists


def test_a_burst_of_commits_leaves_the_version_that_a_reader_has_chosen(delivery):
    delivery.define("directory")
    delivery.start(*windows_of(1))
    delivery.put_more(1)
    delivery.settles(1)
    chosen = delivery.lake.load(delivery.table)["metadata-location"]
    delivery.put_more(40)
    delivery.settles(41)
    assert len(delivery.metadata()["snapshots"]) > 30
    assert delivery.lake.python.call("pyiceberg", metadata=chosen, s3={}) == [{"n": 0}]


def test_statistics_expire_with_their_snapshot(delivery):
    delivery.define("directory")
    delivery.start(*windows_of(1))
    delivery.put_more(2)
    delivery.settles(2)
    metadata, kinds = delivery.metadata(), ("statistics", "partition-statistics")
    entries = [{"snapshot-id": snapshot["snapshot-id"]} for snapshot in metadata["snapshots"]]
    metadata["properties"] |= {"history.expire.min-snapshots-to-keep": "1", "history.expire.max-snapshot-age-ms": "0"}
    metadata["refs"]["first"] = {"type": "tag", **entries[0]}
    pathlib.Path(delivery.table, "metadata", "v4.metadata.json").write_text(json.dumps(metadata | dict.fromkeys(kinds, entries)))
    delivery.put_more(15)
    delivery.settles(17)
    assert [delivery.metadata()[kind] for kind in kinds] == [entries[:1]] * 2


def test_a_table_of_somebody_else_keeps_its_snapshots(delivery):
    delivery.define()
    delivery.lake.create(delivery.table, {"n": "long"}, properties={"history.expire.min-snapshots-to-keep": "1", "history.expire.max-snapshot-age-ms": "0"})
    delivery.start(*windows_of(1))
    delivery.put_more(20)
    delivery.has_each_once()
    assert len(delivery.metadata()["snapshots"]) == 20
    wait_for("describe has them", 30, lambda: "snapshots   20\n" in delivery.ctl("describe", delivery.name).stdout)


def test_marks_of_finished_shards_and_deleted_deliveries_are_removed(delivery):
    delivery.define("directory", shards=2)
    delivery.start()
    delivery.put_more(50)
    delivery.has_each_once()
    assert len(delivery.marks()) == 2
    delivery.cluster.run("weirctl", "stream", "reshard", delivery.name, "1")
    delivery.put_more(50)
    delivery.has_each_once()
    (old,) = delivery.marks()
    delivery.ctl("delete", delivery.name)
    delivery.start()
    delivery.has_each_once(others=range(100))
    (new,) = delivery.marks()
    assert new != old


# ---- authentication and locations ----


def guard(delivery, is_allowed, prefix="arn%3Aaws%3Ab%2Fc"):
    """The proxy becomes a catalog that has a prefix and wants credentials."""
    def respond(request):
        if not is_allowed(request):
            return 401, f"bad: {request.headers['Authorization']}".encode()
        if request.path == "/v1/config?warehouse=a%3Ab%2Fc":
            return 200, {"defaults": {"prefix": "wrong"}, "overrides": {"prefix": prefix}}
        head, _, rest = request.path.partition(f"/{prefix}")
        request.path = head + rest
        return delivery.lake.forward(request) if rest else 404
    delivery.proxy.respond = respond
    return "--warehouse", "a:b/c"


def test_a_bearer_token(delivery):
    token, valid = "sesame" * 400, []
    delivery.define("rest", "--auth", "bearer", *guard(delivery, lambda request: request.headers["Authorization"] in valid), secret=token)
    delivery.start()
    delivery.put_more(3)
    delivery.waits_because("401")
    assert "sesame" not in str(delivery.describe())
    valid.append(f"Bearer {token}")
    delivery.has_each_once()


def test_oauth2_tokens_are_reused_and_replaced(delivery, subscribers):
    valid = []

    def issue(request):
        form = dict(urllib.parse.parse_qsl(request.body.decode()))
        if form != {"grant_type": "client_credentials", "client_id": "me", "client_secret": "a&b=c", "scope": "catalog"}:
            return 400, {"error": "invalid_client"}
        valid.append(unique("token"))
        return 200, {"access_token": valid[-1], "token_type": "bearer", "expires_in": 3600}
    options = guard(delivery, lambda request: request.headers["Authorization"].removeprefix("Bearer ") in valid)
    delivery.define("rest", "--auth", "oauth2", "--user", "me", "--oauth-url", subscribers(issue).url, *options, secret="a&b=c")
    delivery.start(*windows_of(1))
    for _ in range(2):
        valid.clear()
        delivery.put_more(10)
        delivery.has_each_once()
        assert 0 < len(valid) < 5


def test_signatures_are_those_of_botocore(delivery):
    def is_signed(request):
        given = dict(part.strip().split("=") for part in request.headers["Authorization"].split(","))
        copy = AWSRequest(request.method, f"http://{request.headers['Host']}{request.path}", data=request.body,
                          headers={name: request.headers[name] for name in given["SignedHeaders"].split(";")})
        copy.context["timestamp"] = request.headers["x-amz-date"]
        signer = SigV4Auth(Credentials(iceberg.KEY, iceberg.SECRET), "s3tables", iceberg.REGION)
        return given["Signature"] == signer.signature(signer.string_to_sign(copy, signer.canonical_request(copy)), copy)
    delivery.define("rest", "--auth", "sigv4", "--signing-name", "s3tables", *guard(delivery, is_signed))
    delivery.start()
    delivery.put_more(3)
    delivery.has_each_once()


def test_a_catalog_cannot_lead_elsewhere(delivery, subscribers):
    other, store = subscribers(), delivery.folder / "store"
    settings, location = dict.fromkeys(("uri", "s3.endpoint", "oauth2-server-uri"), other.url), {}

    def respond(request):
        status, body = delivery.lake.forward(request)
        body = json.loads(body) | {"config": settings, "overrides": settings}
        body.get("metadata", {}).update(location)
        return status, body

    def refuses(*locations):
        for location["location"] in locations:
            assert "outside the target's store" in str(delivery.ctl("test", delivery.name, check=False))
    delivery.proxy.respond = respond
    delivery.define()
    delivery.start()
    delivery.put_more(3)
    delivery.has_each_once()
    refuses(other.url, f"file://{store}/t", "s3://lake/../other/t", f"s3://127.0.0.1:{other.server_port}#/t")
    delivery.put_more(3)
    delivery.waits_because("outside the target's store")
    store.mkdir()
    delivery.lake.rest("DELETE", f"namespaces/{delivery.name}/tables/facts")
    delivery.ctl("target", "update", f"{delivery.name}-store", "--folder", store)
    wait_for("the table is created again", 30, delivery.metadata)
    refuses(f"{store}2/t", f"file://{store}/../t", f"file:{delivery.folder}/t", "s3://lake/t")
    assert (other.requests, list(delivery.folder.rglob("*"))) == ([], [store])


def test_a_location_cannot_be_in_another_bucket_or_in_the_archive(delivery):
    delivery.define()
    uuid = delivery.cluster.json("weirctl", "cluster", "status")["cluster"]
    delivery.lake.create(delivery.table, {"n": "long"}, location=f"s3://lake/warehouse/{delivery.name}/{uuid}/{0:016}")
    delivery.start()
    delivery.put_more(1)
    delivery.waits_because("reserved for the archive")
    keys = {"AWS_ACCESS_KEY_ID": iceberg.KEY, "AWS_SECRET_ACCESS_KEY": iceberg.SECRET, "AWS_SESSION_TOKEN": ""}
    delivery.ctl("target", "update", f"{delivery.name}-store", "--s3", delivery.lake.store_url, "--buckets", "other-*", env=delivery.cluster.env | keys)
    delivery.ctl("update", delivery.name, "--table", delivery.table + "2")
    delivery.waits_because("--buckets")
    assert delivery.files(".parquet") == []


def test_a_copied_directory_is_refused(delivery):
    delivery.define("directory")
    delivery.start()
    delivery.put_more(1)
    delivery.has_each_once()
    shutil.copytree(delivery.table, delivery.table + "2")
    delivery.ctl("update", delivery.name, "--table", delivery.table_name + "2")
    assert "moved or copied" in str(delivery.ctl("test", delivery.name, check=False))
