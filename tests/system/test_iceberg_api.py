"""Defining Iceberg deliveries: by weirctl, by Firehose's API, and as the manual does with weir dev."""
import base64
import json
import os
import re
import socket
import subprocess

import pytest
from botocore.exceptions import ClientError
from markdown import blocks

from harness import ACCOUNT, error_of, patient, policy, unique, wait_for
from harness.iceberg import BUCKET, PYTHON
from harness.retries import sdk_client

pytestmark = pytest.mark.cluster(controllers=1, deliveries=1)

GLUE, ROLE = f"arn:aws:glue:us-east-1:{ACCOUNT}:catalog", f"arn:aws:iam::{ACCOUNT}:role/"
COLUMNS = {"id": "long", "name": "string"}


@pytest.fixture(scope="module", autouse=True)
def catalog(cluster, lakehouse):
    lakehouse.define(cluster)
    cluster.create("source")


def tables(name, **more):
    return {"DestinationTableConfigurationList": [{"DestinationDatabaseName": "db", "DestinationTableName": name, **more}]}


def destination(name, **table):
    return {"RoleARN": ROLE + "firehose", "CatalogConfiguration": {"CatalogARN": GLUE}, **tables(name, S3ErrorOutputPrefix=f"{name}/", **table),
            "BufferingHints": {"IntervalInSeconds": 0, "SizeInMBs": 1},
            "S3Configuration": {"RoleARN": ROLE + "catalog-store", "BucketARN": f"arn:aws:s3:::{BUCKET}"}}


def processing(query=None, function=None):
    given = [("MetadataExtraction", "MetadataExtractionQuery", query),
             ("Lambda", "LambdaArn", function and f"arn:aws:lambda:us-east-1:{ACCOUNT}:function:{function}")]
    return {"ProcessingConfiguration": {"Enabled": True, "Processors": [
        {"Type": kind, "Parameters": [{"ParameterName": name, "ParameterValue": value}]} for kind, name, value in given if value]}}


def create(firehose, name, settings):
    firehose.create_delivery_stream(DeliveryStreamName=name, IcebergDestinationConfiguration=settings)


def put(firehose, name, *rows):
    firehose.put_record_batch(DeliveryStreamName=name, Records=[{"Data": row if isinstance(row, str) else json.dumps(row)} for row in rows])


def expect_rows(lakehouse, table, rows):
    wait_for(f"{table} has {rows}", 30, lambda: lakehouse.rows(table) == rows)
    assert lakehouse.agreed_rows(table) == rows


def errors(lakehouse, name):
    """The messages, by the IDs of their records."""
    keys = [row["Key"] for row in lakehouse.s3.list_objects_v2(Bucket=BUCKET, Prefix=f"{name}/").get("Contents", [])]
    lines = [json.loads(line) for key in keys for line in lakehouse.s3.get_object(Bucket=BUCKET, Key=key)["Body"].iter_lines()]
    return {json.loads(base64.b64decode(line["rawData"]))["id"]: line.get("errorMessage") or line["lastErrorMessage"] for line in lines}


def test_firehose_appends_describes_and_updates(admin, lakehouse):
    firehose, settings = admin.firehose, destination("first") | {"AppendOnly": True}
    lakehouse.create("db.first", {"id": "long", "at": "timestamptz"})
    create(firehose, "first", settings)
    put(firehose, "first", *[{"id": 1, "at": 1767225600000001}] * 2, {"id": "none"})
    expect_rows(lakehouse, "db.first", [{"id": 1, "at": "2026-01-01T00:00:00.000001"}] * 2)
    assert wait_for("the error", 30, lambda: errors(lakehouse, "first")).keys() == {"none"}

    update = tables("second", PartitionSpec={"Identity": [{"SourceName": "name"}]}) | {"TableCreationConfiguration": {"Enabled": True}}
    firehose.update_destination(DeliveryStreamName="first", CurrentDeliveryStreamVersionId="1", DestinationId="destinationId-000000000001",
                                IcebergDestinationUpdate=update)
    described = firehose.describe_delivery_stream(DeliveryStreamName="first")["DeliveryStreamDescription"]["Destinations"][0]
    described = described["IcebergDestinationDescription"]
    assert settings.pop("S3Configuration").items() <= described["S3DestinationDescription"].items()
    assert (settings | update).items() <= described.items()
    rows = wait_for("the new table", 30, lambda: put(firehose, "first", {"id": 2, "name": "b"}) or lakehouse.rows("db.second"))
    assert rows[0] == {"id": 2, "name": "b"}
    assert [field["transform"] for field in lakehouse.load("db.second")["metadata"]["partition-specs"][0]["fields"]] == ["identity"]


def route_by_function(request):
    def verdict(record):
        row = json.loads(base64.b64decode(record["data"]))
        metadata = {"destinationDatabaseName": "db", "destinationTableName": row.get("to"), "operation": row.get("op")}
        return {"recordId": record["recordId"], "result": "Ok", "data": record["data"], "metadata": {"otfMetadata": metadata}}
    return 200, {"records": [verdict(record) for record in request.json()["records"]]}


@pytest.mark.parametrize(("query", "has_function"), [
    ("{destinationTableName: .to, operation: .op}", False),
    ('{destinationDatabaseName: "db", destinationTableName: .to, operation: (.op // "insert")}', False),
    (". as $row | {destinationTableName: $row.to, operation: $row.op}", False),
    (None, True),
    ('{operation: "insert"}', True)], ids=["paths", "expressions", "program", "function", "function before query"])
def test_records_choose_their_operation(admin, lakehouse, subscribers, query, has_function):
    name = unique("changes")
    lakehouse.create(f"db.{name}", COLUMNS)
    if has_function:
        admin.run("weirctl", "delivery", "target", "create", name, "--function", subscribers(route_by_function).url)
    create(admin.firehose, name, destination(name, UniqueKeys=["id"]) | processing(query, has_function and name))
    first = [{"id": key, "name": "old"} for key in (1, 2, 3, 4)]
    put(admin.firehose, name, *first)
    expect_rows(lakehouse, f"db.{name}", first)
    put(admin.firehose, name, {"id": 1, "name": "new", "op": "update", "to": name}, ' {"id": 2, "__deleted": false, "op": "DELETE"}\n',
        {"id": 5, "op": "insert"}, {"id": 3, "op": "delete"}, {"id": 3, "name": "again", "op": "insert"}, {"id": 5, "op": "delete"},
        {"id": 4, "op": "delete", "to": "other"}, {"id": 6, "op": "merge"})
    expect_rows(lakehouse, f"db.{name}", [{"id": 1, "name": "new"}, {"id": 3, "name": "again"}, {"id": 4, "name": "old"}])
    wait_for("the errors", 30, lambda: errors(lakehouse, name) == {4: f"The record names another table than db.{name}",
                                                                   6: "The operation must be insert, update or delete"})


def test_firehose_takes_bytes_in_base64_and_hex(admin, lakehouse):
    texts = {"AP8=": "00ff", "AP8": "00ff", "00ff": "00ff", "X'00FF'": "00ff", "+/8=": "fbff", "-_8": "fbff", "AAEC\r\nAw==": "00010203",
             "AbCd": "01b09d", "": ""}
    lakehouse.create("db.bytes", {"id": "long", "b": "binary", "three": "fixed[3]"})
    create(admin.firehose, "bytes", destination("bytes"))
    put(admin.firehose, "bytes", *({"id": at, "b": text, "three": "AAAA"} for at, text in enumerate(texts)), {"id": 99, "b": "not encoded"})
    wait_for("the rows", 30, lambda: len(lakehouse.rows("db.bytes")) == len(texts))
    assert {row["id"]: (row["b"], row["three"]) for row in lakehouse.rows("db.bytes")} == {at: (b, "000000") for at, b in enumerate(texts.values())}
    assert "neither base64 nor hex" in wait_for("the error", 30, lambda: errors(lakehouse, "bytes"))[99]


def test_changes_by_key_outlast_an_outage_of_the_function(admin, lakehouse, subscribers):
    failures = [503] * 5

    def respond(request):
        return failures.pop() if failures and b"recordId" in request.body else route_by_function(request)
    admin.run("weirctl", "delivery", "target", "create", "restarting", "--function", subscribers(respond).url)
    lakehouse.create("db.outage", COLUMNS)
    create(admin.firehose, "outage", destination("outage", UniqueKeys=["id"]) | processing(function="restarting"))
    put(admin.firehose, "outage", row := {"id": 1, "name": "a"})
    wait_for("the record is settled", 90, lambda: lakehouse.rows("db.outage") or errors(lakehouse, "outage"))
    assert (lakehouse.rows("db.outage"), errors(lakehouse, "outage"), failures) == ([row], {}, [])


@pytest.mark.parametrize("evolves", [False, True])
def test_firehose_adds_columns_only_when_asked(admin, lakehouse, evolves):
    name = f"evolves{evolves:d}"
    lakehouse.create(f"db.{name}", {"id": "long"})
    create(admin.firehose, name, destination(name) | {"SchemaEvolutionConfiguration": {"Enabled": evolves}})
    put(admin.firehose, name, {"id": 1, "name": "a"})
    expect_rows(lakehouse, f"db.{name}", [{"id": 1, "name": "a"} if evolves else {"id": 1}])


def test_a_deletion_without_keys_is_an_error(admin, lakehouse):
    lakehouse.create("db.keyless", COLUMNS)
    create(admin.firehose, "keyless", destination("keyless") | processing("{operation: .op}"))
    put(admin.firehose, "keyless", '{"id": 1, "op": "delete"}{"id": 2, "name": "b"}')
    expect_rows(lakehouse, "db.keyless", [{"id": 2, "name": "b"}])
    assert "UniqueKeys" in wait_for("the error", 30, lambda: errors(lakehouse, "keyless"))[1]


def test_records_for_a_missing_table_are_backed_up_and_redriven(admin, lakehouse, subscribers):
    function = subscribers(route_by_function)
    admin.run("weirctl", "delivery", "target", "create", "router", "--function", function.url)
    create(admin.firehose, "missing", destination("missing") | {"RetryOptions": {"DurationInSeconds": 1}} | processing(function="router"))
    put(admin.firehose, "missing", {"id": 1})
    assert "db.missing" in wait_for("the error", 30, lambda: errors(lakehouse, "missing"))[1]
    assert lakehouse.load("db.missing") is None
    lakehouse.create("db.missing", {"id": "long"})
    wait_for("its checkpoint", 30, lambda: re.search(r"\d{40}", admin.run("weirctl", "app", "describe", "delivery.missing", "--json").stdout))
    admin.run("weirctl", "delivery", "redrive", "missing")
    expect_rows(lakehouse, "db.missing", [{"id": 1}])
    assert sum(b"recordId" in request.body for request in function.requests) == 1


@pytest.mark.parametrize(("reason", "settings"), [
    ("must list every table", {"DestinationTableConfigurationList": []}),
    ("no dot", tables("a.b")),
    ("NAMESPACE.TABLE", tables("a/b")),
    ("without commas", tables("t", UniqueKeys=["a,b"])),
    ("different column names", tables("t", UniqueKeys=["a", "a"])),
    ("exclude each other", tables("t", UniqueKeys=["a"]) | {"AppendOnly": True}),
    ("WarehouseLocation", {"CatalogConfiguration": {"WarehouseLocation": "s3://lake"}}),
    ("CatalogARN", {"CatalogConfiguration": {"CatalogARN": "arn:aws:s3:::catalog"}}),
    ("target create other --iceberg", {"CatalogConfiguration": {"CatalogARN": GLUE + "/s3tablescatalog/other"}}),
    ("not an Iceberg catalog", {"CatalogConfiguration": {"CatalogARN": GLUE + "/catalog-store"}}),
    ("only the members", processing("{op: .op}"))])
def test_firehose_rejects(admin, reason, settings):
    with pytest.raises(ClientError, match=f"InvalidArgumentException.*{reason}"):
        create(admin.firehose, "rejected", destination("t") | settings)


@pytest.mark.parametrize(("reason", "line"), [
    ("absolute path", "target create t --iceberg lake"),
    ("needs --store", "target create t --iceberg {url}"),
    ("for an Iceberg REST catalog", "target create t --iceberg {dir} --store catalog-store"),
    ("directory or S3 target", "target create t --iceberg {url} --store catalog"),
    ("WEIR_ENDPOINT_KEY", "target create t --iceberg {url} --store catalog-store --auth bearer"),
    ("client ID", "target create t --iceberg {url} --store catalog-store --auth oauth2"),
    ("--signing-name", "target create t --iceberg {url} --store catalog-store --auth sigv4"),
    ("NAMESPACE.TABLE", "create d --stream source --target catalog --table t"),
    ("NAMESPACE.TABLE", "create d --stream source --target catalog --table a...t"),
    ("--partition-by", "create d --stream source --target catalog --table a.t --partition k=.k"),
    ("--prefix", "create d --stream source --target catalog --table a.t --prefix p/"),
    ("only to postgres, iceberg", "create d --stream source --target catalog-store --bucket lake --unique-keys id")])
def test_weirctl_rejects(cluster, lakehouse, reason, line):
    result = cluster.run("weirctl", "delivery", *line.format(url=lakehouse.url, dir=cluster.dir).split(), check=False)
    assert result.returncode == 2 and reason in result.stderr, result.stderr


def test_a_deny_of_the_given_role_holds(admin):
    user = admin.user(policy("*"), policy("iam:PassRole", ROLE + "firehose", "Deny"))
    assert error_of(create, firehose=user.firehose, name="denied", settings=destination("t")) == "AccessDeniedException"


def test_the_manuals_three_commands_and_firehose_in_weir_dev(bin_dir, lakehouse, tmp_path):
    file, commands, program = (block.text for block in blocks("docs/using/iceberg.md")[:3])
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    commands = commands.replace("dev --", f"dev --port {port} --").replace("dev env", f"dev env --port {port}")
    env = {"PATH": f"{bin_dir}:{os.environ['PATH']}", "HOME": tmp_path, "TMPDIR": tmp_path}
    with subprocess.Popen(["bash", "-ec", f"trap 'kill $!; wait' EXIT\n{file}\n{commands}\ncat"], cwd=tmp_path, env=env, stdin=subprocess.PIPE):
        rows = [{"id": 1, "city": "Oslo", "fare": 12.5}, {"id": 2, "city": "Lima", "fare": 8.25}]
        expect_rows(lakehouse, tmp_path / "lake/taxi/trips", rows[::-1])
        assert subprocess.check_output([PYTHON, "-c", program], cwd=tmp_path, env=env, text=True, timeout=patient(60)) == f"{rows}\n"

        firehose = sdk_client("firehose", endpoint_url=f"http://127.0.0.1:{port}", region_name="us-east-1", aws_access_key_id="test",
                              aws_secret_access_key="test")
        create(firehose, "local", destination("local") | {"TableCreationConfiguration": {"Enabled": True}})
        put(firehose, "local", {"id": 1})
        expect_rows(lakehouse, tmp_path / "lake/db/local", [{"id": 1}])
