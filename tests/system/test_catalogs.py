"""New tables in catalogs with rules of their own: a stand-in for Glue, and a real Nessie."""
import json

import pytest
from botocore.exceptions import ClientError
from harness import ACCOUNT, unique, wait_for
from harness.catalogs import Glue, Nessie
from harness.iceberg import BUCKET, in_order

pytestmark = pytest.mark.cluster(controllers=1, deliveries=1)

ROWS = [{"id": 1, "name": "a"}, {"id": 2, "name": "b"}]
SIGNED = "--auth", "sigv4", "--signing-name", "glue", "--warehouse", Glue.ACCOUNT


class Rig:
    """A stream, a delivery and a catalog target of one name."""

    def __init__(self, cluster, lakehouse):
        self.cluster, self.lakehouse, self.name = cluster, lakehouse, unique("n")
        self.table = f"{self.name}.t"
        cluster.create(self.name, 2)

    def ctl(self, *words, check=True):
        return self.cluster.run("weirctl", "delivery", *words, check=check)

    def put(self, *rows):
        self.cluster.run("weir", "put", self.name, "--key-field", "id", stdin="".join(json.dumps(row) + "\n" for row in rows))

    def deliver(self, *options):
        self.ctl("create", self.name, "--stream", self.name, "--target", self.name, "--table", self.table, "--interval", "1s", *options)

    def waits_for(self, text):
        wait_for(text, 60, lambda: text in self.ctl("describe", self.name, "--json").stdout)

    def arrives_at(self, location):
        wait_for("the rows", 60, lambda: self.lakehouse.rows(self.table) == ROWS)
        assert self.lakehouse.load(self.table)["metadata"]["location"] == location


@pytest.fixture
def rig(cluster, lakehouse):
    made = Rig(cluster, lakehouse)
    yield made
    made.ctl("delete", made.name, check=False)


@pytest.fixture
def glue(lakehouse, subscribers):
    made = Glue(lakehouse)
    made.url = subscribers(made.respond).url.replace("/hook", "/iceberg")
    return made


def test_glue_takes_the_location_of_the_database(rig, glue):
    glue.create_database(rig.name, f"s3://{BUCKET}/databases/{rig.name}.db/")
    rig.lakehouse.define(rig.cluster, rig.name, *SIGNED, url=glue.url)
    rig.deliver()
    rig.ctl("test", rig.name)
    rig.put(*ROWS)
    rig.arrives_at(f"s3://{BUCKET}/databases/{rig.name}.db/t")


def test_glue_without_a_location_names_the_option(rig, glue):
    def relocate(location):
        rig.ctl("target", "update", rig.name, "--iceberg", glue.url, "--store", f"{rig.name}-store", *SIGNED, "--location", location)

    rig.lakehouse.define(rig.cluster, rig.name, *SIGNED, url=glue.url)
    rig.deliver()
    assert "--location s3://" in rig.ctl("test", rig.name, check=False).stdout
    relocate("s3://missing/tables")
    assert "no bucket missing" in rig.ctl("test", rig.name, check=False).stdout
    glue.denied = "POST .*/namespaces$"
    relocate(f"s3://{BUCKET}/tables/")
    rig.put(*ROWS)
    rig.waits_for(f"POST /v1/catalogs/{Glue.ACCOUNT}/namespaces was denied")
    glue.denied = "nothing"
    rig.arrives_at(f"s3://{BUCKET}/tables/{rig.name}/t")


def test_any_catalog_that_asks_for_a_location_gets_that_of_the_namespace(rig, glue):
    glue.is_signed = lambda _: True
    rig.lakehouse.define(rig.cluster, rig.name, url=glue.url)
    rig.deliver()
    rig.put(*ROWS)
    rig.waits_for("--location s3://")
    glue.create_database(rig.name, f"s3://{BUCKET}/{rig.name}")
    rig.arrives_at(f"s3://{BUCKET}/{rig.name}/t")


def test_firehose_chooses_a_location_below_the_targets(rig, glue, admin):
    def create(location):
        role = f"arn:aws:iam::{ACCOUNT}:role/{rig.name}"
        admin.firehose.create_delivery_stream(DeliveryStreamName=rig.name, IcebergDestinationConfiguration={
            "RoleARN": role, "S3Configuration": {"RoleARN": f"{role}-store", "BucketARN": f"arn:aws:s3:::{BUCKET}"},
            "CatalogConfiguration": {"CatalogARN": f"arn:aws:glue:us-east-1:{ACCOUNT}:catalog/{rig.name}", "WarehouseLocation": location},
            "DestinationTableConfigurationList": [{"DestinationDatabaseName": rig.name, "DestinationTableName": "t"}],
            "TableCreationConfiguration": {"Enabled": True}, "BufferingHints": {"IntervalInSeconds": 0, "SizeInMBs": 1}})

    rig.lakehouse.define(rig.cluster, rig.name, *SIGNED, "--location", f"s3://{BUCKET}/teams", url=glue.url)
    for outside in f"s3://{BUCKET}", f"s3://{BUCKET}/teams2", f"s3://{BUCKET}/teams/../other":
        with pytest.raises(ClientError, match="at or below the --location"):
            create(outside)
    create(f"s3://{BUCKET}/teams/web")
    admin.firehose.put_record_batch(DeliveryStreamName=rig.name, Records=[{"Data": json.dumps(row)} for row in ROWS])
    rig.arrives_at(f"s3://{BUCKET}/teams/web/{rig.name}/t")


def test_a_conflict_keeps_its_reason(rig, subscribers):
    def respond(request):
        is_creation = request.method == "POST" and request.path.endswith("/tables")
        return (409, {"error": {"message": "a view has this name"}}) if is_creation else rig.lakehouse.forward(request)

    rig.lakehouse.define(rig.cluster, rig.name, url=subscribers(respond).url.removesuffix("/hook"))
    rig.deliver()
    rig.put(*ROWS)
    rig.waits_for("a view has this name")


def test_nessie_gets_nested_namespaces_and_changes(rig):
    nessie, rig.table = Nessie(rig.lakehouse), "x.y.t"
    rig.lakehouse.define(rig.cluster, rig.name, url=nessie.url)
    rig.deliver("--unique-keys", "id")
    rig.put(*ROWS)
    wait_for("the rows", 90, lambda: in_order(nessie.rows(rig.table)) == ROWS)
    rig.cluster.local("restart", "delivery-1")
    rig.put({"id": 1, "__deleted": True}, {"id": 2, "name": "c"})
    wait_for("the changes", 90, lambda: nessie.rows(rig.table) == [{"id": 2, "name": "c"}])
    rig.ctl("test", rig.name)
