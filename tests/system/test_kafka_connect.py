"""Kafka Connect, distributed, runs Debezium for PostgreSQL over TLS with SCRAM. Deliveries keep keyed Iceberg tables equal to the source's."""
import contextlib
import json
import urllib.error
import urllib.request

import maven
import pytest
from confluent_kafka import Producer
from delivery_trouble import Rig
from harness import wait_until
from harness.iceberg import in_order
from harness.kafka_tools import java_tool, tool_user
from harness.postgres import Postgres, free_port

pytestmark = pytest.mark.cluster(kafka=True, controllers=1, deliveries=1)
JSON = "org.apache.kafka.connect.json.JsonConverter"
WITHOUT_SCHEMAS = {"key.converter": JSON, "key.converter.schemas.enable": "false", "value.converter": JSON,
                   "value.converter.schemas.enable": "false", "decimal.handling.mode": "string"}
FLATTENED = {"transforms": "flatten", "transforms.flatten.type": "io.debezium.transforms.ExtractNewRecordState"}
EVENTS = "--input-format", "debezium-json"
# A connector's settings, and its delivery's options. In flattened events only tombstones delete, and their keys with schemas are long.
FORMS = {"with_schemas": ({}, EVENTS), "without_schemas": (WITHOUT_SCHEMAS, EVENTS), "flattened": (FLATTENED, ())}


class Connect:
    """One worker, with a connector for each of FORMS. All follow the table `orders`."""

    def __init__(self, admin, kafka, database):
        self.cluster, self.database, self.url = admin.cluster, database, f"http://127.0.0.1:{free_port()}"
        client = tool_user(admin, kafka, "connect", manage="connect*", read="connect*", put="connect*").java()
        self.properties = {
            **{prefix + name: value for name, value in client.items() for prefix in ("", "producer.", "consumer.", "admin.")},
            **{f"{kind}.storage.topic": f"connect-{kind}" for kind in ("config", "offset", "status")},
            "offset.storage.partitions": 2, "status.storage.partitions": 2, "offset.flush.interval.ms": 1000, "group.id": "connect",
            "key.converter": JSON, "value.converter": JSON, "listeners": self.url, "plugin.discovery": "service_load",
            "scheduled.rebalance.max.delay.ms": 0}

    def worker(self):
        return java_tool(self.cluster, "debezium", "org.apache.kafka.connect.cli.ConnectDistributed", self.properties)

    def rest(self, method, path, body=None):
        """None while the worker starts or rebalances."""
        request = urllib.request.Request(self.url + path, body and json.dumps(body).encode(), {"Content-Type": "application/json"}, method=method)
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=maven.SECONDS) as response:
                return json.load(response)
        except urllib.error.HTTPError as refusal:
            assert refusal.code in (404, 409, 500, 503), refusal.read()
        except OSError:
            pass
        return None

    def add(self, form):
        return self.rest("PUT", f"/connectors/{form}/config", {
            "connector.class": "io.debezium.connector.postgresql.PostgresConnector", "plugin.name": "pgoutput", "slot.name": form,
            "database.hostname": self.database.host, "database.port": self.database.port, "database.user": "weir", "database.dbname": "postgres",
            "topic.prefix": f"connect-{form}", "topic.creation.default.partitions": 3, "topic.creation.default.replication.factor": -1,
            **FORMS[form][0]})

    def is_running(self, form):
        tasks = (self.rest("GET", f"/connectors/{form}/status") or {}).get("tasks", [])
        assert all(task["state"] != "FAILED" for task in tasks), tasks
        return [task["state"] for task in tasks] == ["RUNNING"]

    def has_stored(self, form, position):
        """Whether its offset in the topic connect-offset is past this position of PostgreSQL's log."""
        return any(entry["offset"]["lsn"] >= position for entry in (self.rest("GET", f"/connectors/{form}/offsets") or {}).get("offsets", []))


def topic_of(form):
    return f"connect-{form}.public.orders"


@pytest.fixture
def database():
    with contextlib.closing(Postgres(settings=["wal_level=logical"])) as server:
        server.run("""CREATE TABLE orders (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), n int, customer text, total numeric(9,2));
            CREATE PUBLICATION dbz_publication FOR ALL TABLES;
            INSERT INTO orders (n, customer, total) SELECT n, 'Zoë ' || n, n * 1.25 FROM generate_series(1, 300) n""")
        yield server


def test_debezium_keeps_iceberg_tables_equal_to_their_source(cluster, admin, kafka, lakehouse, database):
    maven.prepare("debezium")
    lakehouse.define(cluster)
    connect = Connect(admin, kafka, database)

    def counts(form):
        return cluster.json("weirctl", "delivery", "describe", form).get("counts") or {}

    def tables_agree(worker):
        wanted = in_order(database.rows("SELECT id, n, customer, total::text FROM orders"))
        for form in FORMS:
            def agrees(form=form):
                assert not counts(form).get("rejected"), cluster.run("weirctl", "delivery", "describe", form).stdout
                return connect.is_running(form) and lakehouse.rows(f"shop.{form}") == wanted
            worker.wait(f"the table {form} has the source's {len(wanted)} rows", agrees, 120)

    with connect.worker() as worker:
        for form, (_, options) in FORMS.items():
            worker.wait(f"the connector {form} is accepted", lambda form=form: connect.add(form))
            worker.wait(f"the connector {form} runs", lambda form=form: connect.is_running(form))
            kafka.wait_for_topic(topic_of(form))
            cluster.run("weirctl", "delivery", "create", form, "--stream", topic_of(form), "--target", "catalog", "--table", f"shop.{form}",
                        "--unique-keys", "id", "--interval", "1s", *options)
        tables_agree(worker)

        database.run("""UPDATE orders SET total = total + 0.5, customer = NULL WHERE n % 3 = 0; DELETE FROM orders WHERE n % 10 = 1;
            UPDATE orders SET id = gen_random_uuid() WHERE n = 2""")
        position = int(database.ask("SELECT pg_current_wal_insert_lsn() - '0/0'"))
        database.run("INSERT INTO orders (n) VALUES (301)")
        tables_agree(worker)
        for form in FORMS:
            worker.wait(f"the offset of {form} is stored", lambda form=form: connect.has_stored(form, position))

    # The worker is killed. The next one finds its connectors and their offsets in the topics, and takes no second snapshot.
    database.run("DELETE FROM orders WHERE n % 10 = 4; INSERT INTO orders (n) SELECT generate_series(302, 320)")
    with connect.worker() as worker:
        tables_agree(worker)

    for form in FORMS:
        values = kafka.kcat("-C", "-t", topic_of(form), "-e", "-Z").stdout.splitlines()
        tombstones = sum(value == "NULL" or value.endswith('"payload":null}') for value in values)  # a flattened one keeps its schema
        assert tombstones == 30 + 1 + 30, f"{form}: not one for each deletion and changed key: {values[-3:]}"
        assert sum('"op":"r"' in value for value in values) == (0 if form == "flattened" else 300)
        skipped = 0 if form == "flattened" else tombstones
        wanted = {"read": len(values), "delivered": len(values) - skipped, "filtered": skipped, "rejected": 0}
        wait_until(lambda form=form, wanted=wanted: wanted.items() <= counts(form).items(), 30, lambda form=form: f"{form}: {counts(form)}")
        assert lakehouse.agreed_rows(f"shop.{form}") == in_order(database.rows("SELECT id, n, customer, total::text FROM orders"))


def test_a_tombstone_deletes_by_a_long_key_but_not_by_a_binary_one(cluster, kafka, database):
    rig, digest, long = Rig(cluster), "sha256:" + "0" * 64, "k" * 300
    rig.ctl("target", "create", "db", "--postgres", database.url)
    cluster.create("images", shards=1)
    for name, keys in (kafka.create_topic(name="users"), f"('short'), ('{long}')"), ("images", f"('{digest}')"):
        database.run(f"CREATE TABLE {name} (id text PRIMARY KEY); INSERT INTO {name} VALUES {keys}")
        rig.ctl("create", name, "--stream", name, "--target", "db", "--table", name, "--columns", "id string", "--unique-keys", "id",
                "--interval", "500ms", "--backup", "lake", "--error-prefix", f"{name}-errors/")

    producer = Producer(kafka.librdkafka())
    for key in long, b"\xff", "short":
        producer.produce("users", None, key)
    assert producer.flush(60) == 0
    rig.wait("users", lambda: (database.rows("TABLE users"), len(rig.errors("users"))), ([], 1))
    assert all("its key is binary" in line for line in rig.lines("users-errors"))

    cluster.run("weir", "put", "images", "--key", digest, stdin="null\n")  # no topic, so that is its real key
    rig.wait("images", lambda: (database.rows("TABLE images"), rig.errors("images")), ([], []))
