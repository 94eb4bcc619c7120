"""Keyed Iceberg tables with position deletes: what readers see, how many files they must open, and the files of other writers."""
import itertools
import json
import random

import pytest

from harness import unique, wait_for, wait_until
from harness.iceberg import in_order

pytestmark = pytest.mark.cluster(controllers=1, deliveries=1)

KEYS = {  # a column's type, and its value for a number, as the readers return it
    "small": ("int", lambda n: n * 7919 % 10007 - 5000),
    "large": ("long", lambda n: (-1) ** n * (2**62 - n)),
    "text": ("string", lambda n: f"customer-ä-{n % 500:020}"),
    "cents": ("decimal(9,2)", lambda n: f"{n - 300}.25"),
    "wide": ("decimal(30,2)", lambda n: f"{(n - 300) * 10**22}.50"),
    "at": ("timestamp", lambda n: f"2026-01-02T03:04:05.{n:06}"),
    "day": ("date", lambda n: f"{1960 + n % 50}-02-28"),
    "flag": ("boolean", lambda n: n % 3 == 0),
}


def field(number, name, kind):
    return {"id": number, "name": name, "type": kind, "required": False}


class Keyed:
    """A table with a delivery into it, and the rows that it must have."""

    def __init__(self, cluster, lakehouse, columns, keys, partitions=(), **more):
        self.cluster, self.lake, self.stream, self.keys = cluster, lakehouse, unique("t").replace("-", "_"), keys.split(",")
        self.name, self.wanted = f"keys.{self.stream}", {}
        fields = [{"name": f"p{at}", "transform": transform, "source-id": list(columns).index(column) + 1, "field-id": 1000 + at}
                  for at, (transform, column) in enumerate(partitions)]
        lakehouse.create(self.name, columns, partition_spec={"spec-id": 0, "fields": fields}, **more)
        cluster.create(self.stream, 1)
        self.sent = 0
        self.ctl("create", "--stream", self.stream, "--target", "catalog", "--table", self.name, "--interval", "100ms", "--unique-keys", keys)

    def ctl(self, verb, *words):
        return self.cluster.run("weirctl", "delivery", verb, self.stream, *words)

    def describe(self):
        return self.cluster.json("weirctl", "delivery", "describe", self.stream)

    def expect(self, changes):
        for change in changes:
            key = tuple(change[name] for name in self.keys)
            self.wanted[key] = change
            if "__deleted" in change:
                del self.wanted[key]

    def send(self, changes):
        self.cluster.run("weir", "put", self.stream, "--quiet", stdin="\n".join(map(json.dumps, changes)))
        self.sent += len(changes)
        self.expect(changes)

    def put(self, changes):
        """Returns after a commit, which need not have all of them."""
        before = self.metadata()["last-sequence-number"]
        self.send(changes)
        wait_until(lambda: self.metadata()["last-sequence-number"] > before, 60, lambda: str(self.describe()), every=0.05)

    def settle(self):
        wait_until(lambda: (self.describe().get("counts") or {}).get("delivered") == self.sent, 60, lambda: str(self.describe()), every=0.3)

    def check(self, *readers):
        self.settle()
        for rows in [self.lake.rows(self.name, reader) for reader in readers] or [self.lake.agreed_rows(self.name)]:
            assert rows == in_order(self.wanted.values())

    def metadata(self):
        return self.lake.load(self.name)["metadata"]

    def total(self, what):
        return int(max(self.metadata()["snapshots"], key=lambda one: one["sequence-number"])["summary"][f"total-{what}"])

    def alter(self, *updates):
        self.lake.rest("POST", f"namespaces/keys/tables/{self.stream}", {"requirements": [], "updates": updates})

    def change_schema(self, *fields):
        self.alter({"action": "add-schema", "schema": {"type": "struct", "fields": fields}}, {"action": "set-current-schema", "schema-id": -1})


@pytest.fixture(scope="module", autouse=True)
def catalog(cluster, lakehouse):
    lakehouse.define(cluster)


@pytest.fixture
def keyed(cluster, lakehouse):
    made = []
    yield lambda *arguments, **more: made.append(Keyed(cluster, lakehouse, *arguments, **more)) or made[-1]
    for table in made:
        table.ctl("delete")


@pytest.mark.parametrize("partitions", [[], [("identity", "region")], [("bucket[3]", "id")]], ids=["plain", "moving", "buckets"])
def test_the_files_follow_the_rows_and_not_the_changes(keyed, partitions):
    table, rng, history = keyed({"id": "long", "region": "string", "turn": "int"}, "id", partitions), random.Random(1), []
    for turn in range(40):
        table.put([{"id": key, "__deleted": True} if rng.random() < 0.2 else {"id": key, "region": rng.choice(["a", "b", None]), "turn": turn}
                   for key in rng.choices(range(300), k=rng.choice([1, 5, 150]))])
        if turn % 20 == 9:
            table.check()
            table.lake.audit(table.name)
            history.append((table.metadata()["current-snapshot-id"], in_order(table.wanted.values())))
        if turn == 29 and not partitions:
            table.cluster.local("kill", "delivery-1")
            table.cluster.local("start", "delivery-1")
    table.check()
    assert table.total("equality-deletes") == 0
    assert table.total("records") <= 3 * len(table.wanted)
    assert max(table.total("data-files"), 2 * table.total("delete-files")) <= 24 * (3 if partitions else 1)
    location = table.lake.load(table.name)["metadata-location"]
    for (snapshot, rows), reader in itertools.product(history, ("duckdb", "pyiceberg")):
        assert in_order(table.lake.python.call(reader, metadata=location, s3=table.lake.s3_properties, snapshot=snapshot)) == rows


def test_a_table_can_lose_all_rows(keyed):
    table = keyed({"id": "long"}, "id")
    for changes in [{"id": 1, "__deleted": True}], [{"id": 1}, {"id": 2}], [{"id": key, "__deleted": True} for key in (1, 2)], [{"id": 2}]:
        table.put(changes)
        table.check()
    assert (table.total("records"), table.total("delete-files")) == (1, 0)


def test_large_files_with_many_pages_and_deletions(keyed):
    table = keyed({"id": "long", "text": "string"}, "id")
    table.ctl("update", "--interval", "3s")
    for step, count in (1, 150000), (2, 150000), (3, 140000):
        table.send([{"id": key, "text": f"{step} {key:300}" if key % 50 == 0 else str(step)} for key in range(0, count, step)])
        table.settle()
    table.check("duckdb")
    table.lake.audit(table.name)


def test_rewritten_files_keep_every_value_while_the_schema_and_the_partitions_change(keyed):
    def nested(*more):
        pair = {"type": "struct", "fields": [field(101, "a", "long"), *more]}
        pairs = {"type": "list", "element-id": 102, "element": pair, "element-required": False}
        return {"type": "map", "key-id": 103, "key": "string", "value-id": 104, "value": pairs, "value-required": False}

    def row(key, **more):
        maps = [None, {}, {"k": None, "l": []}, {"k": [None, {"a": None, **more}, {"a": key, **more}], "m": [{"a": 1, **more}]}]
        return {"id": key, "real": key / 4, "cents": f"-{key}.05", "uid": f"f79c3e09-677c-4bbd-a479-{key:012}", "flag": key % 2 == 0,
                "clock": "23:59:59.999999", "at": None if key % 3 else "1969-12-31T23:59:59.999999", "maps": maps[key % 4]}
    table = keyed({"id": "int", "real": "float", "cents": "decimal(9,2)", "uid": "uuid", "flag": "boolean", "clock": "time", "at": "timestamptz",
                   "maps": nested()}, "id", [("identity", "flag")])
    table.put([row(key) for key in range(80)])
    table.check("java")
    fields = table.metadata()["schemas"][0]["fields"]
    for one, kind in zip(fields, ("long", "double", "decimal(20,2)")):
        one["type"] = kind
    fields[-1]["type"]["value"]["element"]["fields"].insert(0, field(200, "b", "string"))
    table.change_schema(field(201, "new", "string"), *reversed(fields))
    table.alter({"action": "add-spec", "spec": {"spec-id": 1, "fields": [{"name": "q", "transform": "truncate[50]", "source-id": 1, "field-id": 1001}]}},
                {"action": "set-default-spec", "spec-id": -1})
    table.expect([row(key, b=None) | {"new": None} for key in range(80)])
    for keys in range(20), range(20, 64):
        table.put([row(key, b="x") | {"new": "y"} for key in keys])
        table.check("java")
    assert table.total("records") == 80  # the first files were rewritten


@pytest.mark.parametrize("options", [
    {"compression": "zstd", "row_group_size": 170},
    {"compression": "gzip", "use_dictionary": False, "data_page_size": 200, "write_batch_size": 30, "has_ids": False},
    {"compression": "lz4", "data_page_version": "2.0", "dictionary_pagesize_limit": 300, "write_batch_size": 30},
    {"compression": "none", "data_page_version": "2.0", "use_dictionary": False, "column_encoding": {
        **dict.fromkeys(("small", "large", "at", "day"), "DELTA_BINARY_PACKED"), "text": "DELTA_BYTE_ARRAY", "wide": "DELTA_BYTE_ARRAY", "flag": "RLE"}},
    {"compression": "snappy", "use_dictionary": False, "column_encoding": {"text": "DELTA_LENGTH_BYTE_ARRAY"}},
], ids=["groups", "pages without IDs", "version 2", "deltas", "lengths"])
def test_keys_are_found_in_the_files_of_another_writer(keyed, options):
    def row(number, value):
        return {"tags": [value] * (number % 3), **{name: make(number) for name, (_, make) in KEYS.items()}}
    tags = {"type": "list", "element-id": 100, "element": "string", "element-required": False}
    table = keyed({"tags": tags, **{name: kind for name, (kind, _) in KEYS.items()}}, ",".join(KEYS))
    rows = [row(number, "old") | ({"small": None, "text": None} if number % 7 == 3 else {}) for number in range(700)]
    table.lake.add_file(table.name, rows, **options)
    table.expect(rows)
    table.put([row(number, "new") for number in range(0, 800, 2)])
    table.check("pyiceberg")


def test_a_file_that_cannot_be_read_names_the_way_out(keyed):
    table = keyed({"id": "long"}, "id")
    table.lake.add_file(table.name, [{"id": 1}], compression="brotli")
    table.send([{"id": 1}])
    wait_for("the reason", 30, lambda: "weir.delete-files to equality" in (table.describe().get("report") or {}).get("trouble", ""))
    table.alter({"action": "set-properties", "updates": {"weir.delete-files": "equality"}})
    table.settle()
    assert table.total("equality-deletes") == 1


def test_compactions_and_a_rollback_between_commits(keyed):
    table = keyed({"id": "long", "cents": "decimal(9,2)", "turn": "int"}, "id", [("identity", "cents")])
    rng, jobs = random.Random(1), itertools.cycle([table.lake.compact, table.lake.rewrite_manifests, table.lake.expire])

    def change(turn):
        table.put([{"id": key, "cents": rng.choice(["-1.29", "1.28"]), "turn": turn} for key in rng.sample(range(60), 20)])
        table.check("duckdb", "pyiceberg")
    for turn in range(6):
        change(turn)
        assert next(jobs)(table.name)
    head, wanted = table.metadata()["current-snapshot-id"], dict(table.wanted)
    change(6)
    table.alter({"action": "set-snapshot-ref", "ref-name": "main", "type": "branch", "snapshot-id": head})
    table.wanted = wanted
    change(7)


def test_an_older_table_keeps_its_equality_deletes_until_it_is_switched(keyed):
    table = keyed({"id": "long", "turn": "int"}, "id", properties={"weir.mark.1.1.0.1": "1.1.0.0.1"})
    for turn in range(2):
        table.put([{"id": key, "turn": turn} for key in range(turn, 30)])
        table.check()
    assert (table.total("equality-deletes"), table.total("position-deletes")) == (59, 0)
    table.alter({"action": "set-properties", "updates": {"weir.delete-files": "position"}})
    table.put([{"id": key, "turn": 2} for key in range(5, 29)])  # the second file is now mostly deleted
    table.check("java", "clickhouse")
    assert table.total("equality-deletes") == 59 and table.total("position-deletes") > 0
