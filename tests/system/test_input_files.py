"""`weir put` and `weir queue send` read the same records and keys from a file."""
import base64
import json
import subprocess

import pytest
from harness import unique

CSV = "2", "--delimiter", ","
FILES = {  # the field, and each record with its key
    "words": (["2"], [("a k1 x", "k1"), ("  b\tk2", "k2")]),
    "quoted": (CSV, [('"Lee, Ann",c17', "c17"), ('Bob, "c17" ', "c17"), ('"say ""a,b""","c""1",3', 'c"1'), ('5" disk,c2', "c2")]),
    "line breaks": (CSV, [("name,id", "id"), ('"two\nlines",c1', "c1"), ('x,c2,"a\r\n\r\n""b"""', "c2")]),
    "stray quotes": (["1", "--delimiter", r"\t"], [('k1\t"open', "k1"), ('k2\tsaid "hi" twice', "k2"), ('k3\t"open', "k3"), ("k4\tx", "k4")]),
    "json": (["user.id"], [('{"id": 1, "user": {"id": "a\\u002db"}}', "a-b"), ('{"user":{"id":9007199254740993}}', "9007199254740993")]),
    "json cut at quotes": (["4", "--delimiter", '"'], [('{"id":"a"}', "a"), ('{"id": "b", "n": ""}', "b")]),
}


def printed(cluster, *command):
    return [json.loads(line) for line in cluster.run("weir", *command, "--json").stdout.splitlines()]


@pytest.mark.parametrize("end", ["\n", "\r\n", "\r"])
@pytest.mark.parametrize("kind", FILES)
def test_records_and_keys(cluster, kind, end):
    field, records = FILES[kind]
    text = "\ufeff" + "".join(record + end + " " * number + end for number, (record, _) in enumerate(records))
    stream, queue = unique("file"), unique("file") + ".fifo"
    cluster.create(stream, 1)
    cluster.run("weir", "queue", "create", queue)
    cluster.run("weir", "put", stream, "--key-field", *field, stdin=text)
    cluster.run("weir", "queue", "send", queue, "--group-field", *field, stdin=text)
    assert [(one["data"], one["partition_key"]) for one in printed(cluster, "get", stream)] == records
    assert sorted((one["body"], one["group"]) for one in printed(cluster, "queue", "peek", queue)) == sorted(records)


@pytest.mark.parametrize(("data", "options", "warns"), [
    (b"\x1f\x8b\x08\0\rx", (), True), (b"\x28\xb5\x2f\xfd\nx", (), True), (b"PK\x03\x04", (), True),
    (b"a\n\n \t\nb", (), False), (b'a,""\nb, \n"c,k', ("--key-field", *CSV), False)], ids=["gzip", "zstd", "zip", "blank lines", "blank keys"])
def test_a_stream_takes_any_bytes(cluster, data, options, warns):
    stream = unique("file")
    cluster.create(stream, 1)
    done = subprocess.run(["weir", "put", stream, *options], input=data, env=cluster.env, capture_output=True, check=True)
    assert (b"warning" in done.stderr) == warns
    records = printed(cluster, "get", stream)
    assert [one["data"].encode() if "data" in one else base64.b64decode(one["data_base64"]) for one in records] == data.split(b"\n")


def test_a_group_is_cut_out_of_json_at_a_delimiter(cluster):
    queue = unique("file") + ".fifo"
    cluster.run("weir", "queue", "create", queue)
    cluster.run("weir", "queue", "send", queue, "--group-field", *CSV, stdin='{"n":1, "g":"a", "m":2}\n')
    assert [one["group"] for one in printed(cluster, "queue", "peek", queue)] == ['g":"a']


def test_a_field_that_does_not_fit_is_reported(cluster):
    stream = unique("file")
    cluster.create(stream, 1)
    assert "warning: the input is JSON" in cluster.run("weir", "put", stream, "--key-field", "1", stdin='{"id": "a"}\n').stderr
    result = cluster.run("weir", "put", stream, "--key-field", "id", stdin='{"id": "a"}\n\n{"id": null}\na,b\n', check=False)
    assert result.returncode == 1
    assert "line 3: the chosen field is missing" in result.stderr
    assert "line 4: it is not JSON" in result.stderr
