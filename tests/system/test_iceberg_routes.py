"""One Firehose stream routes records to several Iceberg tables, each record once. The catalog is Iceberg's own, behind a proxy that a
case controls."""
import base64
import itertools
import json
import threading

import pytest
from botocore.exceptions import ClientError

from harness import error_of, iceberg, patient, policy, unique, wait_for, wait_until
from harness.flows import counts_of, crash, poll
from harness.results import lose_results
from test_iceberg_api import GLUE, ROLE, create, errors, processing, put

pytestmark = pytest.mark.cluster(controllers=1, deliveries=1)
COLUMNS = {"id": "long", "to": "string"}
CREATES = {"TableCreationConfiguration": {"Enabled": True}}
UNLISTED = "The record's table is not in DestinationTableConfigurationList"


class Routes:
    """A Firehose stream. Its database, its catalog's target and its error prefixes have its name."""

    def __init__(self, cluster, admin, lakehouse, subscribers):
        self.cluster, self.admin, self.lake, self.subscribers, self.name = cluster, admin, lakehouse, subscribers, unique("routes")
        self.proxy = subscribers(lakehouse.forward)
        lakehouse.define(cluster, self.name, url=self.proxy.url.removesuffix("/hook"))

    def tables(self, **tables):
        return {"DestinationTableConfigurationList": [
            {"DestinationDatabaseName": self.name, "DestinationTableName": name, "S3ErrorOutputPrefix": f"{self.name}/{name}/", **more}
            for name, more in tables.items()]}

    def settings(self, **tables):
        return {"RoleARN": ROLE + "firehose", "CatalogConfiguration": {"CatalogARN": f"{GLUE}/s3tablescatalog/{self.name}"},
                "BufferingHints": {"IntervalInSeconds": 0, "SizeInMBs": 1}, **self.tables(**tables),
                "S3Configuration": {"RoleARN": f"{ROLE}{self.name}-store", "BucketARN": f"arn:aws:s3:::{iceberg.BUCKET}",
                                    "ErrorOutputPrefix": f"{self.name}/unrouted/"},
                **processing("{destinationDatabaseName: .db, destinationTableName: .to, operation: .op}")}

    def function(self, route):
        """route(row) gives its otfMetadata."""
        def respond(request):
            return 200, {"records": [{"recordId": record["recordId"], "result": "Ok", "data": record["data"],
                                      "metadata": {"otfMetadata": route(json.loads(base64.b64decode(record["data"])))}}
                                     for record in request.json()["records"]]}
        self.cluster.run("weirctl", "delivery", "target", "create", f"{self.name}-function", "--function", self.subscribers(respond).url)
        return processing(function=f"{self.name}-function")

    def create_tables(self, *names, **more):
        for name in names:
            self.lake.create(f"{self.name}.{name}", COLUMNS, **more)

    def start(self, settings):
        create(self.admin.firehose, self.name, settings)

    def update(self, settings, firehose=None):
        (firehose or self.admin.firehose).update_destination(DeliveryStreamName=self.name, CurrentDeliveryStreamVersionId="1",
                                                             DestinationId="destinationId-000000000001", IcebergDestinationUpdate=settings)

    def put(self, *rows):
        put(self.admin.firehose, self.name, *rows)

    def settles(self, delivered, rejected=0):
        def counts():
            found = counts_of(self.cluster, f"delivery/{self.name}") or {}
            return found.get("delivered"), found.get("rejected")
        wait_until(lambda: counts() == (delivered, rejected), 90, lambda: self.describe(), every=1)

    def describe(self):
        return self.cluster.run("weirctl", "delivery", "describe", self.name).stdout

    def ids(self, table):
        return sorted(row["id"] for row in self.lake.rows(f"{self.name}.{table}"))

    def metadata(self, table):
        return self.lake.load(f"{self.name}.{table}")["metadata"]

    def errors(self, prefix):
        return errors(self.lake, f"{self.name}/{prefix}")

    def kept(self):
        """The reasons, by the IDs of their records."""
        lines = self.cluster.run("weir", "rejected", "list", "--delivery", self.name, "--json").stdout.splitlines()
        return {json.loads(row["data"])["id"]: row["reason"] for row in map(json.loads, lines)}

    def retry(self):
        return self.cluster.run("weir", "rejected", "retry", "--delivery", self.name, check=False)


@pytest.fixture
def routes(cluster, admin, lakehouse, subscribers):
    made = Routes(cluster, admin, lakehouse, subscribers)
    yield made
    cluster.run("weirctl", "delivery", "delete", made.name, check=False)


@pytest.mark.parametrize("by", ["paths", "expressions", "function"])
def test_each_table_has_its_own_columns_keys_partitions_and_errors(routes, by):
    settings = routes.settings(orders={"UniqueKeys": ["id"]}, clicks={"PartitionSpec": {"Identity": [{"SourceName": "page"}]}}) | CREATES
    if by == "expressions":
        settings |= processing(f'{{destinationDatabaseName: (.db // "{routes.name}"), destinationTableName: .to, operation: (.op // "insert")}}')
    if by == "function":
        settings |= routes.function(lambda row: {"destinationDatabaseName": row.get("db", routes.name), "destinationTableName": row.get("to"),
                                                 "operation": row.get("op")})
    routes.start(settings)
    clicks = [{"to": "clicks", "id": 1, "page": "a"}] * 2
    routes.put(*({"to": "orders", "id": key, "item": "old"} for key in (1, 2, 3)), *clicks)
    routes.settles(5)
    routes.put({"to": "orders", "id": 1, "item": "new", "op": "update"}, {"to": "orders", "id": 2, "op": "delete"},
               {"to": "orders", "id": "text"}, {"to": "clicks", "id": "word"}, {"to": "clicks", "id": 4, "op": "delete"},
               {"to": "secrets", "id": 5}, {"to": "orders", "db": "other", "id": 6}, {"id": 7})
    routes.settles(7, 6)
    assert routes.lake.agreed_rows(f"{routes.name}.orders") == [{"to": "orders", "id": 1, "item": "new"}, {"to": "orders", "id": 3, "item": "old"}]
    assert routes.lake.agreed_rows(f"{routes.name}.clicks") == clicks
    assert [len(routes.metadata(table)["partition-specs"][0]["fields"]) for table in ("orders", "clicks")] == [0, 1]
    assert (list(routes.errors("orders")), list(routes.errors("clicks"))) == (["text"], ["word"])
    assert routes.errors("unrouted") == {4: "An update or a deletion needs UniqueKeys", 5: UNLISTED, 6: UNLISTED,
                                         7: "The record has no destinationTableName"}
    assert routes.kept().keys() == {"text", "word", 4, 5, 6, 7}
    assert routes.lake.load(f"{routes.name}.secrets") is None and routes.lake.load("other.orders") is None
    assert f"{routes.name}.orders, by the keys id" in routes.describe() and f"{routes.name}.clicks\n" in routes.describe()


@pytest.mark.parametrize(("by", "second_commit"), [("query", "lost"), ("query", "unanswered"), ("function", "lost"),
                                                   ("function without results", "lost")])
def test_a_worker_is_killed_between_the_commits_of_a_window(routes, by, second_commit):
    """The function would route each record to another table if it were asked again."""
    names, commits, turns = ("a", "b", "c"), itertools.count(1), itertools.count()
    is_held, is_killed = threading.Event(), threading.Event()

    def hold_second_commit(request):
        if b"add-snapshot" not in request.body or next(commits) != 2:
            return routes.lake.forward(request)
        if second_commit == "unanswered":
            routes.lake.forward(request)
        is_held.set()
        is_killed.wait(patient(60))
        return None
    routes.proxy.respond = hold_second_commit
    routes.create_tables(*names)
    settings = routes.settings(a={}, b={}, c={}) | {"BufferingHints": {"IntervalInSeconds": 2, "SizeInMBs": 1}}
    if by != "query":
        settings |= routes.function(lambda row: {"destinationTableName": names[(row["id"] + next(turns) // 30) % 3]})
    routes.start(settings)
    routes.put(*({"id": n, "to": names[n % 3]} for n in range(30)))
    assert is_held.wait(patient(60))
    routes.cluster.local("kill", "delivery-1")
    is_killed.set()
    assert [len(routes.ids(name)) for name in names] == [10, 10 if second_commit == "unanswered" else 0, 0]
    a, b, c = (list(range(first, 30, 3)) for first in range(3))
    if by == "function without results":  # some are repeated, but none is lost
        lose_results(routes.cluster)
        a, b, c = sorted(a + c), a, b
    routes.cluster.local("start", "delivery-1")
    routes.settles(30)
    assert [routes.ids(name) for name in names] == [a, b, c]


def test_shards_share_their_tables_through_kills(routes):
    names = "a", "b", "c"
    routes.cluster.create(routes.name, shards=3)
    source = routes.admin.kinesis.describe_stream_summary(StreamName=routes.name)["StreamDescriptionSummary"]["StreamARN"]
    routes.admin.firehose.create_delivery_stream(
        DeliveryStreamName=routes.name, DeliveryStreamType="KinesisStreamAsSource",
        KinesisStreamSourceConfiguration={"KinesisStreamARN": source, "RoleARN": ROLE + "firehose"},
        IcebergDestinationConfiguration=routes.settings(a={}, b={"UniqueKeys": ["id"]}, c={}) | CREATES)

    def commits():
        return sum(b"add-snapshot" in request.body for request in routes.proxy.requests)
    for first in range(0, 270, 90):
        before = commits()
        routes.admin.kinesis.put_records(StreamName=routes.name, Records=[
            {"PartitionKey": str(n), "Data": json.dumps({"id": n, "to": names[n % 3]})} for n in range(first, first + 90)])
        wait_for("a commit", 90, lambda before=before: commits() > before)
        crash(routes.cluster, "delivery-1")
    routes.settles(270)
    assert [routes.ids(name) for name in names] == [list(range(first, 270, 3)) for first in range(3)]


def test_records_without_a_table_are_kept_until_a_retry(routes):
    routes.create_tables("there")
    listed = {"missing": {}, "keyed": {"UniqueKeys": ["id"]}, "there": {}}
    routes.start(routes.settings(**listed))
    routes.put({"id": 1, "to": "missing"}, {"id": 2, "to": "keyed"}, {"id": 3, "to": "unlisted"}, {"id": 4, "to": "there"})
    routes.settles(1, 3)
    kept = routes.kept()
    assert f"{routes.name}.missing does not exist" in kept[1] and "keyed does not exist" in kept[2] and UNLISTED in kept[3]
    assert (routes.ids("there"), list(routes.errors("missing"))) == ([4], [1])

    routes.create_tables("missing", "keyed", "unlisted")
    routes.update(routes.tables(**listed, unlisted={}))
    assert routes.retry().returncode == 1
    assert [routes.ids(name) for name in ("missing", "keyed", "unlisted", "there")] == [[1], [], [3], [4]]
    kept = routes.kept()
    assert kept.keys() == {2} and "newer changes" in kept[2]


def test_rejected_records_stay_rejected_if_their_table_appears_before_a_repetition(routes):
    is_held, is_killed = threading.Event(), threading.Event()

    def hold_commit(request):
        if b"add-snapshot" not in request.body or is_killed.is_set():
            return routes.lake.forward(request)
        is_held.set()
        is_killed.wait(patient(60))
        return None
    routes.proxy.respond = hold_commit
    routes.create_tables("there")
    routes.start(routes.settings(late={}, there={}) | {"BufferingHints": {"IntervalInSeconds": 2, "SizeInMBs": 1}})
    routes.put({"id": 1, "to": "late"}, {"id": 2, "to": "there"})
    assert is_held.wait(patient(60))
    routes.cluster.local("kill", "delivery-1")
    is_killed.set()
    routes.create_tables("late")
    routes.cluster.local("start", "delivery-1")
    routes.settles(1, 1)
    assert "weir rejected retry" in routes.cluster.run("weirctl", "delivery", "redrive", routes.name, check=False).stderr
    assert routes.retry().returncode == 0
    assert (routes.ids("late"), routes.ids("there"), routes.kept()) == ([1], [2], {})


def test_a_table_that_the_catalog_denies_gives_way_after_its_retries(routes):
    routes.create_tables("denied", "open")
    denial = 403, {"error": {"message": "not yours", "type": "ForbiddenException", "code": 403}}
    routes.proxy.respond = lambda request: denial if "/tables/denied" in request.path else routes.lake.forward(request)
    routes.start(routes.settings(denied={}, open={}) | {"RetryOptions": {"DurationInSeconds": 1}})
    routes.put({"id": 1, "to": "denied"}, {"id": 2, "to": "open"})
    routes.settles(1, 1)
    assert (routes.ids("denied"), routes.ids("open")) == ([], [2]) and "403" in routes.kept()[1]


def test_a_corrected_table_gets_the_rest_of_a_released_window(routes):
    routes.create_tables("good", "bad")
    routes.start(routes.settings(good={}, bad={"UniqueKeys": ["typo"]}))
    routes.put({"id": 1, "to": "good"}, {"id": 2, "to": "bad"})
    poll("the cause", 60, lambda: "no such column" in routes.describe())
    routes.update(routes.tables(bad={"UniqueKeys": ["id"]}, good={}))
    poll("the advice", 60, lambda: "delivery release" in routes.describe())
    routes.cluster.run("weirctl", "delivery", "release", routes.name)
    routes.settles(2)
    assert (routes.ids("good"), routes.ids("bad")) == ([1], [2])


def test_each_table_is_purged_and_its_snapshots_expire(routes):
    names = "a", "b"
    routes.create_tables(*names, properties={"weir.expire-snapshots": "true", "history.expire.min-snapshots-to-keep": "1",
                                             "history.expire.max-snapshot-age-ms": "0"})
    routes.start(routes.settings(**{name: {"UniqueKeys": ["id"]} for name in names}))
    routes.put(*({"id": n, "to": name} for n in range(50) for name in names))
    routes.settles(100)
    routes.put(*({"id": 0, "to": name, "op": "delete"} for name in names))
    routes.settles(102)

    def files(name):
        listed = routes.lake.s3.list_objects_v2(Bucket=iceberg.BUCKET, Prefix=f"warehouse/{routes.name}/{name}/data/")
        return {row["Key"] for row in listed["Contents"]}
    old = {name: files(name) for name in names}
    for name in names:
        routes.lake.rest("POST", f"namespaces/{routes.name}/tables/{name}", {"requirements": [], "updates": [
            {"action": "set-properties", "updates": {"weir.purge-interval-ms": "0"}}]})
    crash(routes.cluster, "delivery-1")
    poll("the old files go", 120, lambda: not any(old[name] & files(name) for name in names))
    assert [(len(routes.metadata(name)["snapshots"]), routes.ids(name)) for name in names] == [(1, list(range(1, 50)))] * 2


def test_another_table_needs_the_permission_to_read_the_stored_records(routes):
    routes.start(routes.settings(a={}, b={}))
    user = routes.admin.user(policy("*"), policy("kinesis:GetRecords", "*", "Deny"))
    assert error_of(routes.update, settings=routes.tables(a={}, b={}, c={}), firehose=user.firehose) == "AccessDeniedException"
    routes.update({"BufferingHints": {"IntervalInSeconds": 5, "SizeInMBs": 1}}, user.firehose)


def test_firehose_rejects(routes):
    two = routes.settings(a={}, b={})
    for reason, settings in [
            ("listed twice", routes.tables(a={}, A={})),
            ("at most 32 tables", routes.tables(**{f"t{n}": {} for n in range(33)})),
            ("must fit", routes.tables(**{f"t{n}": {"S3ErrorOutputPrefix": "p/" * 250} for n in range(20)})),
            ("must give each record's destinationTableName", {"ProcessingConfiguration": {"Enabled": False}}),
            ("must give each record's destinationTableName", processing("{operation: .op}")),
            ("NAMESPACE.TABLE", routes.tables(a={}, **{"b/c": {}})),
            ("different column names", routes.tables(a={}, b={"UniqueKeys": ["id", "id"]})),
            ("error-output-type", routes.tables(a={}, b={"S3ErrorOutputPrefix": "!{timestamp:yyyy}/"})),
            ("no tab", routes.tables(a={}, b={"S3ErrorOutputPrefix": "x\t"})),
            ("exclude each other", routes.tables(a={}, b={"UniqueKeys": ["id"]}) | {"AppendOnly": True})]:
        with pytest.raises(ClientError, match=f"InvalidArgumentException.*{reason}"):
            routes.start(two | settings)
