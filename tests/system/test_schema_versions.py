"""Schemas change by random compatible steps while an application and a delivery read their records. SQL's rows and Iceberg's must have the
values that Avro's and Protobuf's own libraries read. WEIR_TEST_SEED is the first seed, and WEIR_TEST_SEEDS their number."""
import base64
import datetime
import json
import os
import random
import re

import pytest

from delivery_trouble import Rig
from harness import unique, wait_until
from harness.iceberg import Lakehouse
from harness.registry import Registry
from schema_versions import BRANCHES, EPOCH, AvroVersions, ProtobufVersions, fields_in, numbers_in, sql_columns

pytestmark = pytest.mark.cluster(controllers=1, deliveries=1, analysts=1)
FIRST_SEED = int(os.environ.get("WEIR_TEST_SEED", 1))
SEEDS = range(FIRST_SEED, FIRST_SEED + int(os.environ.get("WEIR_TEST_SEEDS", 6)))
VERSIONS, RECORDS = 6, 4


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
def registry(cluster):
    with Registry() as made:
        made.define(cluster)
        yield made


def is_same_scalar(kind, ours, theirs):
    if kind.kind == "time":
        theirs = EPOCH + datetime.timedelta(milliseconds=theirs) if isinstance(theirs, int) else theirs  # fastavro leaves a default as it is
        return datetime.datetime.fromisoformat(ours).replace(tzinfo=datetime.UTC) == theirs
    if kind.kind == "bytes":  # as SQL and DuckDB write them, or in the column of a former string
        data = theirs.encode() if isinstance(theirs, str) else theirs
        return ours in (base64.b64encode(data).decode(), f"X'{data.hex().upper()}'", data.hex(), data.decode())
    if kind.kind == "union":
        return {branch: value for branch, value in ours.items() if value is not None} == {
            branch: theirs for branch, python in BRANCHES.items() if type(theirs) is python}
    return ours == (json.dumps(theirs) if kind.kind == "string" and not isinstance(theirs, str) else theirs)


def differences(kind, ours, theirs, name_of, may_lack, path=""):
    """`may_lack` are the numbers of the fields that may be null, because Weir had not met their defaults."""
    if ours is None or theirs is None or not (kind.item or kind.kind == "record"):
        if (ours is None) != (theirs is None) or (ours is not None and not is_same_scalar(kind, ours, theirs)):
            yield f"{path} is {ours!r} instead of {theirs!r}"
    elif kind.kind == "record":
        fields = {name_of(field): field for field in kind.parts if name_of(field)}
        yield from (f"{path}.{name} is no field" for name in ours if name not in fields)
        for name, field in fields.items():
            if ours.get(name) is not None or field.number not in may_lack:
                yield from differences(field.type, ours.get(name), theirs[field.names[-1]], name_of, may_lack, f"{path}.{name}")
    else:
        ours, theirs = (dict(enumerate(items) if kind.kind == "array" else items) for items in (ours, theirs))
        if ours.keys() != theirs.keys():
            yield f"{path} is {ours!r} instead of {theirs!r}"
        for key in ours.keys() & theirs.keys():
            yield from differences(kind.item, ours[key], theirs[key], name_of, may_lack, f"{path}[{key}]")


class Run:
    """A stream with the records of random versions: first each version in its turn, and then all of them mixed."""

    def __init__(self, admin, registry, made):
        self.admin, self.made, self.name, self.records = admin, made, unique("t").replace("-", "_"), []
        self.headers = [registry.add(made.text(root), made.FORMAT) for root in made.versions]

    def put(self, versions):
        """Remembers for each record its version, the newest version so far, and the library's reading."""
        entries = []
        for version in versions:
            payload, theirs = self.made.record(self.made.versions[version], len(self.records))
            self.records.append((version, max([version, *(newest for _, newest, _ in self.records)]), theirs))
            entries.append({"Data": self.headers[version] + payload, "PartitionKey": "k"})
        assert self.admin.kinesis.put_records(StreamName=self.name, Records=entries)["FailedRecordCount"] == 0

    def source(self, name_of):
        return (f"CREATE TABLE s ({sql_columns(self.made.reader, name_of)}) WITH ('connector' = 'kafka', 'topic' = '{self.name}', "
                f"'scan.startup.mode' = 'earliest-offset', 'format' = '{'avro-confluent' if self.made.FORMAT == 'AVRO' else 'protobuf-confluent'}');")

    def compare(self, reader, rows, name_of):
        made, rows = self.made, sorted(rows, key=lambda row: row["n"])
        assert [row["n"] for row in rows] == list(range(len(self.records))), reader
        found = [f"record {row['n']} of version {version}: {difference}" for row, (version, newest, theirs) in zip(rows, self.records)
                 for difference in differences(made.reader, row, theirs, name_of,
                                               numbers_in(made.reader).difference(*map(numbers_in, made.versions[:newest + 1])))]
        assert not found, "\n".join([f"{reader} has {len(found)} differences", *found[:8], *(
            f"version {number} {steps}: {made.text(root)}" for number, (steps, root) in enumerate(zip(made.steps, made.versions)))])


def names_in_table(made, metadata):
    """A table has one column for each field, under the name of a version that it was made from."""
    schema, = (one for one in metadata["schemas"] if one["schema-id"] == metadata["current-schema-id"])
    columns = set(re.findall(r'"name": "(\w+)"', json.dumps(schema)))
    names = {field.number: columns.intersection(field.names) for field in fields_in(made.reader)}
    assert all(len(found) == 1 for found in names.values()), (names, made.steps)
    return {number: found.pop() for number, found in names.items()}


@pytest.mark.parametrize("seed", SEEDS)
@pytest.mark.parametrize("language", ["avro", "protobuf"])
def test_sql_and_iceberg_read_what_the_libraries_read(rig, cluster, admin, registry, readers, tmp_path, language, seed):
    rng = random.Random(seed)
    made = AvroVersions(rng, VERSIONS) if language == "avro" else ProtobufVersions(rng, VERSIONS, tmp_path)
    run, first = Run(admin, registry, made), {field.number: field.names[-1] for field in fields_in(made.versions[0])}
    name, out = run.name, f"{run.name}_out"
    for stream in name, out:
        cluster.create(stream, 1)

    def as_at_first(field):
        return first.get(field.number)

    def delivered():
        counts = json.loads(rig.ctl("describe", name, "--json").stdout)["counts"] or {}
        assert not counts.get("rejected"), cluster.run("weir", "rejected", "list", "--delivery", name).stdout
        return counts.get("delivered") == len(run.records)

    def results():
        return [json.loads(line) for line in cluster.run("weir", "get", out, "--quiet").stdout.splitlines()]

    def has_all_results():
        assert "reason" not in (rejected := cluster.run("weir", "rejected", "list", "--sql", name, check=False).stdout), rejected
        return len(results()) >= len(run.records)

    run.put([0] * RECORDS)
    old = run.source(as_at_first)
    (text := tmp_path / "old.sql").write_text(f"{old} CREATE STREAM o WITH ('stream' = '{out}') AS SELECT * FROM s;")
    cluster.run("weirctl", "sql", "create", name, str(text))
    rig.ctl("create", name, "--stream", name, "--registry", "schemas", "--target", "directory", "--table", f"n.{name}", "--interval", "200ms")
    for versions in *([version] * RECORDS for version in range(1, VERSIONS)), rng.choices(range(VERSIONS), k=VERSIONS * RECORDS):
        if rng.random() < 0.6:  # else two versions may meet in a window
            wait_until(delivered, 60, lambda: rig.ctl("describe", name).stdout, every=0.2)
        run.put(versions)

    any_name = {number: rng.choice([field.names[-1] for root in made.versions for field in fields_in(root) if field.number == number])
                for number in sorted(numbers_in(made.reader))}
    done = cluster.run("weir", "sql", "--until-now", "-c", run.source(lambda field: any_name[field.number]) + " SELECT * FROM s")
    assert ", 0 errors" in done.stderr, done.stdout[-2000:] + done.stderr
    run.compare("a query of all fields", [json.loads(line)["row"] for line in done.stdout.splitlines()], lambda field: any_name[field.number])
    wait_until(has_all_results, 60, lambda: cluster.run("weirctl", "sql", "describe", name).stdout, every=0.3)
    run.compare("an application of the first version", results(), as_at_first)
    wait_until(delivered, 60, lambda: rig.ctl("describe", name).stdout, every=0.2)
    table = str(rig.lake / "tables" / "n" / name)
    columns = names_in_table(made, readers.load(table)["metadata"])
    run.compare("Iceberg", readers.rows(table, "duckdb"), lambda field: columns[field.number])
    rig.ctl("delete", name)
    cluster.run("weirctl", "sql", "delete", name)
