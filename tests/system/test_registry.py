"""Deliveries of records with a registry's schema, against a stand-in for the registry: types, keys, outages and permissions."""
import base64
import contextlib
import json
import os
import threading
import time
import zlib

import pytest
from confluent_kafka import Producer

from delivery_trouble import Rig
from harness import Subscriber, policy, unique, wait_until
from harness.iceberg import Lakehouse
from harness.postgres import Postgres, free_port
from harness.registry import Registry, avro, avro_record, confluent_header, guid_header
from harness.tls import TlsServer, new_certificate

pytestmark = pytest.mark.cluster(kafka=True, controllers=1, deliveries=1)
ID_AND_NOTE = avro_record("Note", id="long", note="string")
PRICE = {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}
ORDER = avro_record("Order", id="long", weight="double", price=PRICE, day={"type": "int", "logicalType": "date"}, photo="bytes",
                    at={"type": "long", "logicalType": "timestamp-millis"}, later=["null", "int"],
                    tags={"type": "array", "items": "string"}, size=avro_record("Size", width="double"))
AN_ORDER = avro(1, 10.0, (1050).to_bytes(2, "big"), 20000, b"\0\xff", 1500, 0, 1, "new", 0, 3.0)


@pytest.fixture(scope="module")
def rig(cluster):
    made = Rig(cluster)
    (made.lake / "tables").mkdir()
    made.ctl("target", "create", "directory", "--iceberg", str(made.lake / "tables"))
    return made


@pytest.fixture(scope="module")
def readers():
    with Lakehouse(None) as made:
        yield made


@pytest.fixture(scope="module")
def database(rig):
    with contextlib.closing(Postgres()) as server:
        rig.ctl("target", "create", "db", "--postgres", server.url)
        yield server


class Flow:
    """A topic, a registry's target, a delivery and a table of one name."""

    def __init__(self, rig, kafka, registry):
        self.rig, self.registry, self.name = rig, registry, kafka.create_topic(name=unique("t").replace("-", "_"))
        self.producer, self.folder = Producer(kafka.librdkafka()), rig.lake / "tables" / "n" / self.name
        self.define()

    def define(self, *options, verb="create", **more):
        self.registry.define(self.rig.cluster, self.name, *options, verb=verb, **more)

    def put(self, *records):
        """Each is a value, or a key and a value, or these and headers."""
        for record in records:
            key, value, *headers = record if isinstance(record, tuple) else (None, record)
            self.producer.produce(self.name, value, key, headers=dict(*headers))
        assert self.producer.flush(60) == 0

    def ctl(self, verb, *words, check=True):
        return self.rig.ctl(verb, self.name, *words, check=check)

    def deliver(self, target, *options, decodes=True, check=True):
        place = {"lake": ("--prefix", f"{self.name}/"), "db": ("--table", self.name), "directory": ("--table", f"n.{self.name}")}[target]
        return self.ctl("create", "--stream", self.name, "--target", target, "--interval", "200ms", "--error-prefix", f"{self.name}-errors/",
                        *place, *(("--registry", self.name) if decodes else ()), *options, check=check)

    def counts(self, delivered, rejected=0):
        def agree():
            found = json.loads(self.ctl("describe", "--json").stdout)["counts"] or {}
            return (found.get("delivered"), found.get("rejected")) == (delivered, rejected)
        wait_until(agree, 40, lambda: self.ctl("describe").stdout, every=0.3)

    def waits(self, part):
        self.rig.waits(self.name, part)

    def lines(self):
        return [json.loads(line) for line in self.rig.lines(self.name)]

    def errors(self):
        return {base64.b64decode(error["rawData"]): error["errorMessage"] for error in map(json.loads, self.rig.lines(f"{self.name}-errors"))}

    def query(self, columns, select, formats="VALUE_FORMAT = 'AVRO'"):
        """The rows' values, and the summary."""
        done = self.rig.cluster.run("weir", "sql", "--until-now", "-c", f"""CREATE STREAM s ({columns})
            WITH (KAFKA_TOPIC = '{self.name}', {formats}, REGISTRY = '{self.name}'); SELECT {select} FROM s""")
        return [list(line["row"].values()) for line in map(json.loads, done.stdout.splitlines()) if "row" in line], done.stderr

    def types(self, readers):
        table = readers.load(str(self.folder))["metadata"]
        schema, = (one for one in table["schemas"] if one["schema-id"] == table["current-schema-id"])
        return {field["name"]: field["type"] for field in schema["fields"]}


@pytest.fixture
def flow(rig, kafka):
    with Registry() as registry:
        made = Flow(rig, kafka, registry)
        yield made
        made.ctl("delete", check=False)


def note(number):
    return {"id": number, "note": f"n{number}"}


# ---- decoding ----


@pytest.mark.main
def test_three_formats_with_references_become_json(flow):
    registry = flow.registry
    registry.add({"type": "enum", "name": "Unit", "symbols": ["KG", "LB"]}, subject="units/v1")
    registry.add(avro_record("Weight", unit="Unit"), subject="weight", references={"Unit": "units/v1"})
    in_avro = registry.add(avro_record("Parcel", id="int", weight="Weight"), references={"Weight": "weight"})
    registry.add('syntax = "proto3"; package geo; message Place { string city = 1; }', "PROTOBUF", subject="place.proto")
    in_protobuf = registry.add('syntax = "proto3"; import "place.proto"; message Stop { int32 id = 1; geo.Place place = 2; }', "PROTOBUF",
                               references={"place.proto": "place.proto"})
    in_json = registry.add({"type": "object", "properties": {"id": {"type": "integer"}}}, "JSON")
    flow.put(in_avro + avro(1, 1), in_protobuf + b"\0\x08\x02\x12\x06\x0a\x04Oslo", in_json + b'{"id":3}', b'{"id":4}', cut := in_avro + avro(5))
    flow.deliver("lake")
    flow.counts(4, rejected=1)
    assert flow.lines() == [{"id": 1, "weight": {"unit": "LB"}}, {"id": 2, "place": {"city": "Oslo"}}, {"id": 3}, {"id": 4}]
    assert "schema ID 3" in flow.errors()[cut]


@pytest.mark.main
def test_ids_in_headers(flow):
    """The first value begins like a prefix, and the last one is empty."""
    sparse = flow.registry.add(avro_record("Note", a=["null", "int"], b=["null", "int"], id="long", note="string"))
    proto = flow.registry.add('syntax = "proto3"; message Other {} message Note { int64 id = 1; string note = 2; }', "PROTOBUF")
    key = {"__key_schema_id": guid_header(flow.registry.add('"long"'))}
    content_id = {"apicurio.value.contentId": bytes(4) + proto[1:], "apicurio.value.msgType": "Note"}
    flow.put((avro(7), avro(0, 0, 1, "n1"), {"__value_schema_id": guid_header(sparse), **key}),
             (avro(8), avro(0, 0, 2, "n2"), {"__value_schema_id": sparse, **key}),
             (avro(9), b"\x08\3", content_id | key), (avro(10), b"\6\x0a\4Note\x08\4", content_id | key),
             (avro(11), b"?", {"__value_schema_id": b"\7", **key}),
             (avro(12), b"", {"__value_schema_id": guid_header(proto) + avro(1, 1), **key}))
    wanted = [[7, 1], [8, 2], [9, 3], [10, 4], [12, 0]]
    flow.deliver("lake", "--metadata", "k=key")
    flow.counts(5, rejected=1)
    assert sorted([int(line["k"]), line["id"]] for line in flow.lines()) == wanted
    assert "__value_schema_id" in flow.errors()[b"?"]
    rows, summary = flow.query("k BIGINT KEY, id BIGINT", "k, id", "FORMAT = 'AVRO'")
    assert sorted(rows) == wanted and "1 error" in summary
    assert '"note":"n1"' in flow.rig.cluster.run("weir", "get", flow.name, "--registry", flow.name, check=False).stdout


def test_an_id_in_a_header_is_named_and_survives_a_retry(flow):
    flow.put((None, avro(1, "n1"), {"__value_schema_id": guid_header(flow.registry.add(ID_AND_NOTE))}))
    flow.deliver("directory", "--columns", "id bigint", decodes=False)
    flow.counts(0, rejected=1)
    assert "__value_schema_id" in flow.rig.cluster.run("weir", "rejected", "list", "--delivery", flow.name).stdout
    flow.ctl("update", "--registry", flow.name)
    flow.rig.cluster.run("weir", "rejected", "retry", "--delivery", flow.name)
    wait_until(lambda: (flow.folder / "data").exists(), 30, lambda: flow.ctl("describe").stdout)


def test_the_next_url_of_a_list_is_tried(flow):
    with Registry() as broken:
        broken.outage = 503
        urls = f"http://127.0.0.1:{free_port()},{broken.url}, {flow.registry.url}/"
        flow.rig.ctl("target", "update", flow.name, "--registry", urls)
        flow.put(flow.registry.add(ID_AND_NOTE) + avro(1, "n1"))
        flow.deliver("lake")
        flow.counts(1)
        assert broken.requests
    done = flow.rig.cluster.run("weir", "sql", "--until-now", "-c", f"""CREATE TABLE s (id BIGINT) WITH ('connector' = 'kafka',
        'topic' = '{flow.name}', 'format' = 'avro-confluent', 'avro-confluent.url' = '{flow.registry.url}'); SELECT id FROM s""")
    assert '"id":1' in done.stdout
    assert "several between commas" in flow.rig.ctl("target", "update", flow.name, "--registry", urls + ",", check=False).stderr


def test_a_schema_beyond_a_limit_is_refused_and_not_awaited(flow):
    for number in range(257):
        flow.registry.add(avro_record(f"Part{number}", id="long"), subject=f"part{number}")
    beyond = {flow.registry.add(ID_AND_NOTE, references={f"Part{n}": f"part{n}" for n in range(257)}): "256 references",
              flow.registry.add(ID_AND_NOTE | {"doc": "x" * (5 << 20)}): "4 MiB",
              flow.registry.add(ID_AND_NOTE | {"doc": "x" * (17 << 20)}): "4 MiB"}
    flow.put(*(header + avro(1, "n1") for header in beyond), flow.registry.add(ID_AND_NOTE | {"doc": "x" * 4_000_000}) + avro(2, "n2"))
    flow.deliver("lake")
    flow.counts(1, rejected=3)
    assert all(beyond[record[:5]] in message for record, message in flow.errors().items())
    rows, summary = flow.query("id BIGINT", "id")
    assert rows == [[2]] and "3 errors" in summary


def test_a_json_schema_with_many_definitions(flow):
    parts = {f"part{n}": {"type": "object", "properties": {"a": {"$ref": f"#/definitions/part{n + 1}"} if n % 4 < 3 else {"type": "integer"}}}
             for n in range(20000)}
    choices = {f"p{n}": {"$ref": f"#/definitions/part{n}"} for n in range(0, 20000, 2)}
    flow.put(flow.registry.add({"type": "object", "definitions": parts, "properties": {"id": {"type": "integer"}, "all": {"properties": choices}}}, "JSON")
             + b'{"id": 1}')
    flow.deliver("lake")
    flow.counts(1)


def test_glue(flow):
    flow.define("--region", "eu-west-1", verb="update")
    plain, packed = flow.registry.add_to_glue(ID_AND_NOTE), flow.registry.add_to_glue(ID_AND_NOTE, is_compressed=True)
    flow.put(plain + avro(1, "n1"), packed + zlib.compress(avro(2, "n2")), b"\3\0" + os.urandom(16) + avro(3, "n3"))
    flow.deliver("lake")
    flow.waits("the registry does not have it")
    flow.counts(2)
    assert flow.lines() == [note(1), note(2)]


def test_glue_with_the_workers_credentials(flow, tmp_path):
    (file := tmp_path / "credentials").write_text(
        f"[{flow.name}]\nendpoint_url = {flow.registry.url}\naws_access_key_id = glue\naws_secret_access_key = glue-secret\n")
    flow.rig.cluster.configure("delivery-1", f"credentials-file = {file}")
    flow.define("--region", "eu-west-1", "--worker-credentials", verb="update")
    flow.put(flow.registry.add_to_glue(ID_AND_NOTE) + avro(1, "n1"))
    flow.deliver("lake")
    flow.counts(1)


def test_a_function_gets_json_and_the_backup_the_original(flow):
    def transform(request):
        return 200, {"records": [{"recordId": one["recordId"], "result": "Ok", "data": base64.b64encode(base64.b64decode(one["data"]).upper()).decode()}
                                 for one in request.json()["records"]]}
    flow.put(record := flow.registry.add(ID_AND_NOTE) + avro(1, "n1"))
    with Subscriber(transform) as function:
        flow.rig.ctl("target", "create", f"{flow.name}-upper", "--function", function.url)
        flow.deliver("lake", "--through", f"{flow.name}-upper", "--backup", "lake", "--backup-prefix", f"{flow.name}-all/", "--backup-all")
        flow.counts(1)
    assert flow.lines() == [{"ID": 1, "NOTE": "N1"}]
    assert [path.read_bytes() for path in (flow.rig.lake / f"{flow.name}-all").rglob("*") if path.is_file()] == [record + b"\n"]


def test_stated_types_reach_iceberg_and_follow_the_schema(flow, readers):
    flow.put(flow.registry.add(ORDER) + AN_ORDER)
    flow.deliver("directory")
    flow.counts(1)
    types = flow.types(readers)
    assert (types.pop("tags")["element"], types.pop("size")["fields"][0]["type"]) == ("string", "double")
    assert types == {"id": "long", "weight": "double", "price": "decimal(9,2)", "day": "date", "photo": "binary", "at": "timestamptz", "later": "int"}
    assert readers.rows(str(flow.folder), "pyiceberg") == [{
        "id": 1, "weight": 10.0, "price": "10.50", "day": "2024-10-04", "photo": "00ff", "at": "1970-01-01T00:00:01.500000", "later": None,
        "tags": ["new"], "size": {"width": 3.0}}]

    second = avro_record("Order", id="long", later=["null", "long"], rate="float")
    second["fields"][-1]["default"] = 1.0
    flow.put(flow.registry.add(second) + avro(2, 1, 2**40) + b"\0\0\0\x40", confluent_header(1) + AN_ORDER)
    flow.counts(3)
    assert flow.types(readers).items() >= {"later": "long", "rate": "float"}.items() and len(flow.types(readers)) == 10
    assert [(row["later"], row["rate"]) for row in readers.rows(str(flow.folder), "pyiceberg") if row["id"] == 2] == [(2**40, 2.0)]

    def findings():
        return flow.rig.cluster.run("weirctl", "health", "--json", "--timeout", "30s", check=False).stdout
    wait_until(lambda: "column rate was added with a default" in findings(), 40, findings, every=1)


def test_a_metadata_column_is_not_taken_for_a_renamed_field(flow):
    flow.put(flow.registry.add(avro_record("Note", id="long")) + avro(1))
    flow.deliver("directory", "--metadata", "origin=header.origin")
    flow.counts(1)
    flow.put(flow.registry.add(avro_record("Note", id="long", remark=["null", "string"], seen="boolean")) + avro(2, 0, True))

    def findings():
        return flow.rig.cluster.run("weirctl", "health", "--json", "--timeout", "30s", check=False).stdout
    wait_until(lambda: "column seen was added" in findings(), 40, findings, every=1)
    assert "renamed to remark" not in findings()


def test_stated_types_reach_postgres(flow, database):
    flow.put(flow.registry.add(ORDER) + AN_ORDER)
    flow.deliver("db", "--columns", "auto")
    flow.counts(1)
    flow.put(flow.registry.add(avro_record("Order", id="long", token={"type": "string", "logicalType": "uuid"}, rate="double"))
             + avro(2, "00000000-0000-4000-8000-000000000001", 2.0))
    flow.counts(2)
    types = database.rows(f"SELECT attname, format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = '{flow.name}'::regclass AND attnum > 0")
    assert dict(map(dict.values, types)) == {
        "id": "bigint", "weight": "double precision", "price": "numeric(9,2)", "day": "date", "photo": "bytea", "at": "timestamp with time zone",
        "later": "integer", "tags": "text[]", "size": "jsonb", "token": "uuid", "rate": "double precision"}
    assert database.ask(f"SELECT price, day, photo, extract(epoch FROM at), tags FROM {flow.name} WHERE id = 1") == r"10.50|2024-10-04|\x00ff|1.500000|{new}"


def test_stated_types_reach_parquet(flow, readers):
    flow.put(flow.registry.add(ID_AND_NOTE) + avro(0, "n0"))
    flow.deliver("lake", "--columns", "auto")
    flow.counts(1)
    first = set((flow.rig.lake / flow.name).rglob("*.parquet"))
    flow.put(flow.registry.add(ORDER) + AN_ORDER)
    flow.counts(2)
    file, = set((flow.rig.lake / flow.name).rglob("*.parquet")) - first
    assert readers.python.call("parquet_types", path=str(file)).items() >= {
        "id": "int64", "weight": "double", "price": "decimal128(9, 2)", "day": "date32[day]", "photo": "binary", "later": "int32"}.items()


def test_whole_events_have_stated_types_too(flow):
    event = avro_record("Envelope", before=["null", avro_record("Value", weight="double")], after=["null", "Value"], op="string")
    flow.put(flow.registry.add(event) + avro(0, 1, 10.0, "c"))
    infer = "schema", "infer", "--stream", flow.name, "--registry", flow.name
    assert flow.rig.ctl(*infer).stdout == "before struct<weight:double>, after struct<weight:double>, op string\n"
    assert flow.rig.ctl(*infer, "--input-format", "debezium-json").stdout == "weight double, __deleted boolean\n"


# ---- keys ----


def keys_of(registry):
    """Ways to write the key "a"."""
    in_protobuf = registry.add('syntax = "proto3"; message Key { string id = 1; }', "PROTOBUF")
    record, string = registry.add(avro_record("Key", id="string")), registry.add('"string"')
    return [lambda key: record + avro(key), lambda key: string + avro(key), lambda key: in_protobuf + b"\0\x0a\x01" + key.encode()]


@pytest.mark.parametrize("has_key_in_value", [True, False])
def test_a_tombstone_deletes_by_its_decoded_key(flow, readers, has_key_in_value):
    value = flow.registry.add(avro_record("User", id="string", age="int") if has_key_in_value else avro_record("User", age="int"))
    keys = dict(zip("abcd", [*(forms := keys_of(flow.registry)), forms[0]]))
    flow.put(*((write(key), value + avro(*[key] * has_key_in_value, 30)) for key, write in keys.items()))
    flow.deliver("directory", "--unique-keys", "id", *(() if has_key_in_value else ("--metadata", "id=key")))
    flow.counts(4)
    flow.put(*((keys[key](key), None) for key in "abc"))
    flow.counts(7)
    assert readers.rows(str(flow.folder), "duckdb") == [{"id": "d", "age": 30}]


def test_a_number_that_looks_like_a_row_deletes_none(flow, readers):
    value, key = flow.registry.add(ID_AND_NOTE), flow.registry.add(avro_record("Key", id="long"))
    like_row, genuine = value + avro(100, ""), key + avro(10_000)
    assert len(like_row) == len(genuine) == 8  # as LongSerializer's keys
    flow.put(*(value + avro(number, f"n{number}") for number in (100, 10_000)))
    flow.deliver("directory", "--unique-keys", "id")
    flow.counts(2)
    flow.put((like_row, None), (genuine, None))
    flow.counts(3, rejected=1)
    assert "LongSerializer" in flow.rig.cluster.run("weir", "rejected", "list", "--delivery", flow.name).stdout
    assert readers.rows(str(flow.folder), "duckdb") == [note(100)]


def test_the_bytes_of_a_key_are_no_schema_id(flow, readers):
    value, numbers = flow.registry.add(ID_AND_NOTE), (7, 20_000_000, 1_769_940_000_000, 1_769_940_000_001)
    flow.put(*((number.to_bytes(8), value + avro(number, f"n{number}")) for number in numbers))
    flow.deliver("directory", "--unique-keys", "k", "--metadata", "k=key-bytes")
    flow.counts(4)
    flow.put(*((number.to_bytes(8), None) for number in numbers[:3]))
    flow.counts(7)
    assert [row["id"] for row in readers.rows(str(flow.folder), "duckdb")] == [numbers[3]]


# ---- without a registry ----


def test_a_table_rejects_records_until_a_registry_is_named(flow, database):
    value, key = flow.registry.add(ID_AND_NOTE), flow.registry.add(avro_record("Key", id="long"))
    flow.put(*((key + avro(number), value + avro(number, f"n{number}")) for number in (1, 2)), (key + avro(1), None))
    assert "schema ID 1" in flow.deliver("db", "--columns", "auto", decodes=False, check=False).stderr
    database.run(f"CREATE TABLE {flow.name} (id bigint PRIMARY KEY, note text)")
    flow.deliver("db", "--columns", "id bigint, note string", "--unique-keys", "id", decodes=False)
    flow.counts(0, rejected=3)
    assert "Confluent's schema registry framing, with schema ID 1" in flow.rig.cluster.run("weir", "rejected", "list", "--delivery", flow.name).stdout
    flow.ctl("update", "--registry", flow.name)
    flow.ctl("rewind", "--from", "trim-horizon")
    wait_until(lambda: database.rows(f"SELECT * FROM {flow.name}") == [note(2)], 40, lambda: flow.ctl("describe").stdout)


@pytest.mark.main
def test_framed_json_needs_no_registry_and_plain_files_keep_their_bytes(flow):
    records = confluent_header(7) + b'{"id":1}', confluent_header(8) + avro(2, 'a\n{"id":3}\n')
    flow.put(*records)
    flow.deliver("lake", "--input-format", "json", decodes=False)
    flow.counts(1, rejected=1)
    assert flow.lines() == [{"id": 1}] and "Confluent's schema registry framing, with schema ID 8" in flow.errors()[records[1]]
    flow.rig.ctl("create", raw := f"{flow.name}-raw", "--stream", flow.name, "--target", "lake", "--prefix", f"{raw}/", "--delimiter", "none",
                 "--interval", "200ms")
    wait_until(lambda: b"".join(path.read_bytes() for path in sorted((flow.rig.lake / raw).rglob("*")) if path.is_file()) == b"".join(records),
               30, "the records as they came")


# ---- troubles ----


@pytest.mark.main
def test_an_outage_means_waiting(flow):
    known, new = flow.registry.add(ID_AND_NOTE), flow.registry.add(ID_AND_NOTE)
    flow.put(known + avro(1, "n1"))
    flow.deliver("lake")
    flow.counts(1)
    flow.registry.outage = 503
    flow.rig.kill_worker()  # the controller still has the first schema
    flow.put(known + avro(2, "n2"), new + avro(3, "n3"), known + avro(4, "n4"))
    flow.waits(f"waiting for schema 2 of registry {flow.name}: {flow.registry.url} returned 503")
    flow.counts(2)
    assert json.loads(flow.ctl("describe", "--json").stdout)["report"]["behind_records"] >= 1
    wait_until(lambda: any(flow.name in command for command in flow.rig.failing()), 90, "health names the delivery", every=1)
    flow.registry.outage = None
    flow.counts(4)
    assert flow.lines() == [note(number) for number in range(1, 5)] and not flow.errors()


def test_a_worker_keeps_its_schemas_while_the_controller_restarts(flow):
    known, new = flow.registry.add(ID_AND_NOTE), flow.registry.add(ID_AND_NOTE)
    flow.put(known + avro(1, "n1"))
    flow.deliver("lake")
    flow.counts(1)
    flow.registry.outage = 503
    for verb in "kill", "start":
        flow.rig.cluster.local(verb, "controller-1")
    flow.put(known + avro(2, "n2"), new + avro(3, "n3"))
    wait_until(lambda: flow.lines() == [note(1), note(2)], 60, flow.lines)
    flow.registry.outage = None
    wait_until(lambda: flow.lines() == [note(1), note(2), note(3)], 60, flow.lines)


def test_no_failure_of_the_registry_rejects_a_record(flow):
    flow.define("--unknown-ids", "reject", verb="update")
    flow.put(flow.registry.add(ID_AND_NOTE) + avro(1, "n1"))
    flow.registry.outage = 500
    flow.deliver("lake")
    for response, trouble in (((404, b"<html>no such page</html>"), "returned 404"), ((200, b"<html>log in</html>"), "returned no schema"),
                              ((302, b"", {"Location": flow.registry.url}), "redirect"), (401, "check the target's credentials")):
        flow.registry.outage = response
        flow.waits(trouble)
    flow.ctl("pause")
    flow.rig.ctl("target", "delete", flow.name)
    flow.ctl("resume")
    flow.waits(f"there is no target {flow.name}")
    flow.registry.outage = None
    flow.define()
    flow.counts(1)
    assert flow.lines() == [note(1)]


@pytest.mark.parametrize("verb", ["delete", "rewind", None])
def test_a_record_that_waits_holds_up_no_command_and_no_stop(flow, verb):
    flow.put(b'{"id":0,"note":"n0"}', confluent_header(1) + avro(1, "n1"))
    flow.deliver("lake")
    flow.waits("the registry does not have it")
    flow.counts(1)
    if verb:
        flow.ctl(verb, *["--from", "trim-horizon"] * (verb == "rewind"))
    for step in "term", "start":
        flow.rig.cluster.local(step, "delivery-1")
    if verb != "delete":
        flow.registry.add(ID_AND_NOTE)
        wanted = [note(0)] * (2 if verb else 1) + [note(1)]
        wait_until(lambda: flow.lines() == wanted, 40, flow.lines)


def test_a_registry_that_hangs_delays_no_other(flow, rig, kafka):
    is_over = threading.Event()
    with Registry() as hanging:
        hanging.server.respond = lambda _: is_over.wait(120) and 503
        other = Flow(rig, kafka, hanging)
        other.put(confluent_header(1) + avro(1))
        other.deliver("lake")
        flow.put(flow.registry.add(ID_AND_NOTE) + avro(1, "n1"))
        flow.deliver("lake")
        flow.counts(1)
        other.waits("timed out")
        is_over.set()
        other.ctl("delete")


def test_an_unknown_id_loses_nothing(flow):
    flow.put(flow.registry.add(ID_AND_NOTE) + avro(1, "n1"), confluent_header(2) + avro(2, "n2"), stray := confluent_header(3) + avro(3, "n3"))
    flow.deliver("lake")
    flow.waits(f"schema 2 of registry {flow.name}: the registry does not have it")
    flow.registry.add(ID_AND_NOTE)
    flow.waits("schema 3 of")
    flow.define("--unknown-ids", "reject", verb="update")
    flow.counts(2, rejected=1)
    assert "schema 3 of" in flow.errors()[stray]

    flow.registry.add(ID_AND_NOTE)
    wait_until(lambda: flow.ctl("redrive", check=False) and flow.lines() == [note(1), note(2), note(3)], 30, flow.lines, every=1)


def test_a_corrected_url_voids_the_schemas_of_the_old_one(flow):
    flow.put((header := flow.registry.add(avro_record("Wrong", other="long"))) + avro(1))
    flow.deliver("lake")
    flow.counts(1)
    with Registry() as flow.registry:
        flow.registry.add(avro_record("Right", id="long"))
        flow.define(verb="update")
        wait_until(lambda: flow.put(header + avro(2)) or {"id": 2} in flow.lines(), 30, flow.lines, every=0.5)


def test_an_idle_delivery_uses_no_schema_of_the_old_url(flow):
    flow.put((header := flow.registry.add(avro_record("Move", debit="long", credit="long"))) + avro(1, 2))
    flow.deliver("lake")
    flow.counts(1)
    with Registry() as flow.registry:
        flow.registry.add(avro_record("Move", credit="long", debit="long"))
        flow.define(verb="update")
        time.sleep(6)  # longer than a reader trusts its schemas without asking
        flow.put(*[header + avro(2, 1)] * 20)
        flow.counts(21)
    assert flow.lines() == [{"debit": 1, "credit": 2}] * 21


def test_credentials_and_a_private_ca(flow, tmp_path):
    certificate = new_certificate(tmp_path)
    with Registry("Basic " + base64.b64encode(b"reader:s3cret").decode(), lambda respond: TlsServer(certificate, respond)) as flow.registry:
        flow.registry.url = flow.registry.url.replace("http:", "https:")
        flow.define("--user", "reader", verb="update", secret="s3cret")
        flow.put(flow.registry.add(ID_AND_NOTE) + avro(1, "n1"))
        flow.deliver("lake")
        flow.waits("certificate")
        flow.define("--user", "reader", "--ca-file", str(certificate), verb="update", secret="wrong")
        flow.waits("returned 401")
        tried = flow.ctl("test", check=False)
        assert tried.returncode != 0 and "returned 401" in tried.stdout + tried.stderr
        flow.define("--user", "reader", "--ca-file", str(certificate), verb="update", secret="s3cret")
        flow.counts(1)
        flow.ctl("test")

    with Registry("Bearer t0ken") as flow.registry:
        flow.rig.ctl("target", "delete", flow.name)
        flow.define(secret="t0ken")
        flow.registry.add(ID_AND_NOTE)
        flow.put(flow.registry.add(ID_AND_NOTE) + avro(2, "n2"))
        flow.counts(2)


def test_a_reader_needs_the_target_and_none_of_its_credentials(flow, admin):
    flow.put(flow.registry.add(ORDER) + AN_ORDER)
    infer = "weirctl", "delivery", "schema", "infer", "--stream", flow.name, "--registry", flow.name
    reader, user = admin.user(policy("kinesis:*")), admin.user(policy("kinesis:*"), policy("weir:UseTarget"))
    wait_until(lambda: "price decimal(9,2)" in user.run(*infer, check=False).stdout, 30, lambda: user.run(*infer, check=False))
    assert "weir:UseTarget" in reader.run(*infer, check=False).stderr


def test_mistakes_are_refused(flow):
    for options, message in ((("--registry", "lake"), "not created with --registry"), (("--registry", flow.registry.url), "the name of a target"),
                             (("--unpack", "gzip", "--registry", flow.name), "cannot be combined"), (("--target", flow.name), "takes no records")):
        assert message in flow.ctl("create", "--stream", flow.name, *(() if "--target" in options else ("--target", "lake")), *options, check=False).stderr
