"""SQL, deliveries, the console and the commands read the same records alike. tests/unit/lib/record has the whole table of values."""
import gzip
import json
import struct

import pytest
from console_client import Browser
from harness import unique, wait_for

pytestmark = pytest.mark.cluster(controllers=1, deliveries=1, console=True)


def stream_of(admin, records):
    name = unique("records")
    admin.cluster.create(name, 1)
    for number, record in enumerate(records):
        admin.kinesis.put_record(StreamName=name, PartitionKey=str(number), Data=record)
    return name


def keys(lines):
    return [int(json.loads(line)["partition_key"]) for line in lines.splitlines()]


def exported(admin, stream, **filters):
    console = Browser(admin.cluster.env["WEIR_CONSOLE_URL"].rstrip("/"), admin.key)
    return keys(console("GET /streams/:stream/export", stream=stream, format="jsonl", **filters))


def test_a_pattern_finds_the_same_records(admin):
    stream = stream_of(admin, ["order-17", "reorder-d", r"C:\orders", json.dumps("Müller"), gzip.compress(b"order-204"), "1" * 60 + "!"])
    for pattern, wanted in {r"order-\d+": [0, 4], r"\<order\>": [0, 4], r":[\]o": [2], "(?i)MÜLLER": [3]}.items():
        assert keys(admin.run("weir", "get", stream, "--json", "--match", pattern).stdout) == wanted
        assert exported(admin, stream, match=pattern) == wanted
    for options in ([], ["--tail", "1"]):
        undecided = admin.run("weir", "get", stream, "--match", r"^(\d+)+$", *options, check=False)
        assert undecided.returncode != 0 and "backtracks" in undecided.stderr


def test_a_time_is_the_same_everywhere(admin, tmp_path):
    times = ["20260201T100000Z", "Sun, 01 Feb 2026 10:00:01 GMT", "01/Feb/2026:11:00:02 +0100"]
    stream = stream_of(admin, [json.dumps({"seen": [time], "user-id": n}) for n, time in enumerate(times)])

    columns = admin.run("weirctl", "delivery", "schema", "infer", "--stream", stream).stdout
    admin.run("weirctl", "delivery", "target", "create", stream, "--folder", str(tmp_path))
    admin.run("weirctl", "delivery", "create", stream, "--stream", stream, "--target", stream, "--interval", "1s", "--columns", columns,
              "--compression", "none", "--partition", "n=$['user-id']", "--prefix", "!{partitionKeyFromQuery:n}/")
    declaration = admin.run("weir", "sql", "discover", stream).stdout
    rows = admin.run("weir", "sql", "-c", f'{declaration} SELECT "seen"[1] AS "t" FROM "{stream}"', "--until-now", "--json").stdout.splitlines()
    wait_for("a file for each record", 30, lambda: len(list(tmp_path.glob("*/*.parquet"))) == len(times))

    for n, time in enumerate(times):
        assert f"2026-02-01 10:00:0{n}.000" in rows[n]
        assert struct.pack("<q", (1769940000 + n) * 10**6) in next(tmp_path.glob(f"{n}/*.parquet")).read_bytes()
        assert exported(admin, stream, path="$.seen[-1]", value=f"2026-02-01T10:00:0{n}Z") == [n]
        assert keys(admin.run("weir", "get", stream, "--json", "--since", time).stdout) == [0, 1, 2]
