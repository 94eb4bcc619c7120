"""Spellings, filters and --json of weir and weirctl. tests/unit/apps/cli/common/usage_test.c walks their command tables."""
import fcntl
import gzip
import json
import signal
import subprocess
import termios
import time

import pytest
from console_client import Browser
from harness import patient, unique, wait_for
from harness.running import Running

pytestmark = pytest.mark.cluster(controllers=1, deliveries=1, console=True)

ORDERS = [json.dumps({"country": country, "total": total}) for country, total in (("DE", 5), ("FR", 20), ("DE", 20))]
WHERE = "country = DE and total > 10"


@pytest.fixture
def stream(cluster):
    name = unique("orders")
    cluster.create(name, 1)
    totals = cluster.run("weir", "put", name, "--json", stdin="\n".join(ORDERS)).stdout
    assert json.loads(totals) == {"read": 3, "acknowledged": 3, "failed": 0}
    return name


@pytest.fixture
def console(admin):
    return Browser(admin.cluster.env["WEIR_CONSOLE_URL"].rstrip("/"), admin.key)


@pytest.mark.parametrize(("start", "end"), [("--from", "--until"), ("--since", "--to")])
def test_ranges(cluster, stream, start, end):
    second = json.loads(cluster.run("weir", "get", stream, "--json").stdout.splitlines()[1])["sequence_number"]
    assert cluster.run("weir", "get", stream, start, second, end, "at-sequence", second).stdout.splitlines() == ORDERS[1:2]
    later = str(int(time.time()) + 3600)
    for command in "events", "audit":
        def shows(*options, command=command):
            return stream in cluster.run("weirctl", command, *options).stdout
        wait_for(command, 30, lambda: shows(start, "1h", end, later))
        assert not shows(start, "2h", end, "1h") and not shows(start, later)


def test_where_means_the_same_everywhere(cluster, console, stream):
    printed = cluster.json("weir", "get", stream, "--where", WHERE)
    assert printed["data"] == ORDERS[2]
    exported = json.loads(console("GET /streams/:stream/export", stream=stream, format="jsonl", where=WHERE))
    assert exported.pop("details") and exported == printed
    cluster.run("weir", "queue", "create", stream)
    cluster.run("weir", "queue", "send", stream, stdin="\n".join(ORDERS))
    assert cluster.json("weir", "queue", "peek", stream, "--where", WHERE, "--count", "1")["body"] == ORDERS[2]
    cluster.run("weir", "queue", "receive", stream, "--delete")
    assert cluster.json("weir", "queue", "replay", stream, "--from", "10m", "--where", WHERE)["replayed"] == 1
    rejected = cluster.run("weir", "get", stream, "--where", "country = DE or total > 10", check=False)
    assert rejected.returncode == 2 and "only with 'and'" in rejected.stderr


def test_fields_come_from_the_whole_record(admin, console, stream):
    record = {"long": "é" * 500, "id": 2**63 + 1, "items": [{"sku": "a"}, {"sku": "b"}], "x,y": None}
    admin.kinesis.put_record(StreamName=stream, PartitionKey="k", Data=gzip.compress(json.dumps(record).encode()))
    wanted = {"id": str(2**63 + 1), "items.sku": "a, b", "items[-1]": '{"sku": "b"}', '"x,y"': "null", "absent": None, "long": "é" * 62 + "..."}
    newest = console("GET /streams/:stream/records", stream=stream, fields=", ".join(wanted))["records"][0]
    assert {field["path"]: field.get("value") for field in newest["fields"]} == wanted
    assert console("GET /streams/:stream/object-name", stream=stream, name="d")["from_record"]  # reads a row without fields


def test_json_of_the_cluster(cluster, admin, stream, tmp_path):
    cluster.run("weirctl", "consumer", "register", stream, "billing")
    assert [(row["stream"], row["name"]) for row in cluster.json("weirctl", "consumer", "list")["consumers"]] == [(stream, "billing")]
    assert cluster.json("weirctl", "key", "create", "ann")["name"] == cluster.json("weirctl", "key", "create", "--name", "ann")["name"] == "ann"
    cluster.run("weirctl", "delivery", "target", "create", stream, "--folder", str(tmp_path))
    cluster.run("weirctl", "delivery", "create", stream, "--stream", stream, "--target", stream)
    cluster.run("weirctl", "delivery", "update", stream, "--interval", "1s")
    assert cluster.json("weirctl", "delivery", "test", stream)["ok"]
    assert cluster.json("weirctl", "delivery", "release", stream) == {"version": 2}
    assert cluster.json("weirctl", "delivery", "redrive", stream, "--from", "1h") == {
        "records": 0, "objects": 0, "failed": 0, "possibly_repeated": 0}
    assert cluster.json("weirctl", "debug", "bundle", "--out", f"{tmp_path}/bundle.tgz") == {"file": f"{tmp_path}/bundle.tgz"}
    assert cluster.json("weirctl", "iam", "export")
    assert json.loads(admin.run("weirctl", "console", "link", "--json").stdout)["link"].startswith("http")


def test_json_of_certificates(cluster, tmp_path):
    first, again = (cluster.json("weirctl", "certificates", "a.test,b.test,c.test", "--out", str(tmp_path)) for _ in range(2))
    assert f"{tmp_path}/b.test/broker-2.crt" in first["issued"] and again["issued"] == []
    assert first["machines"][1] == {"host": "b.test", "broker": 2, "controller": 2, "copy": "."}
    assert again["machines"][1]["copy"] == "*.{crt,key}"


def test_json_of_sql_files(cluster):
    def sql(command, query):
        text = f"CREATE TABLE t (n INT) WITH ('stream' = 't');\n{query}"
        done = cluster.run("weir", "sql", command, "-", "--json", stdin=text, check=False)
        return done.returncode, json.loads(done.stdout)

    assert sql("check", "SELECT n FROM t") == (0, {"messages": []})
    code, result = sql("check", "SELECT missing FROM t")
    assert code == 1 and [(message["severity"], message["line"]) for message in result["messages"]] == [("error", 2)]
    assert sql("explain", "SELECT n, COUNT(*) FROM t GROUP BY n")[1]["plan"]


def test_the_rate_of_bench_is_for_all_producers(cluster, stream):
    result = cluster.json("weir", "bench", stream, "--rate", "1", "--producers", "8", "--duration", "2s")
    assert 1 <= result["put"]["records"] <= 2


def test_bench_prepares_large_records_before_its_time_runs(cluster, stream):
    result = cluster.json("weir", "bench", stream, "--record-bytes", "1MiB", "--rate", "1", "--producers", "8", "--duration", "1s")
    assert result["put"]["records"] == 1


def test_rows_of_a_pipe_that_is_never_silent_are_put(cluster, stream):
    with Running(cluster.env, "weir", "get", stream, "--follow") as get, Running(cluster.env, "weir", "put", stream, "--rows") as put:
        put.stdin.write("meter,kwh\n")
        wait_for("a row is stored", 30, lambda: put.stdin.write("m1,3\n") and get.lines('{"meter"'))


def test_a_signal_loses_no_row_that_was_taken_from_a_pipe(cluster, stream):
    with Running(cluster.env, "weir", "put", stream, "--rows") as put:
        put.stdin.write("meter,kwh\nm1,3\nm2,40\nm3,5")
        wait_for("the pipe is empty", 30, lambda: fcntl.ioctl(put.stdin, termios.FIONREAD, bytes(4)) == bytes(4))
        assert put.stop() == -signal.SIGTERM
    rows = cluster.run("weir", "get", stream).stdout.splitlines()[len(ORDERS):]
    assert [json.loads(row)["meter"] for row in rows] == ["m1", "m2"]


@pytest.mark.parametrize(("first", "code"), [("", 0), ("CREATE nonsense;", 1), ("SELECT n FROM absent;", 1)])
def test_sql_from_a_pipe_reports_a_failure(cluster, stream, first, code):
    done = cluster.run("weir", "sql", "--until-now", stdin=f'{first}\nSELECT * FROM "{stream}";\n\n-- done\n', check=False)
    assert (done.returncode, len(done.stdout.splitlines())) == (code, len(ORDERS)), done.stderr


def test_a_stopped_query_until_now_fails(cluster, stream):
    cluster.run("weir", "put", stream, stdin="\n".join(ORDERS * 20000))  # more than a pipe holds
    with subprocess.Popen(["weir", "sql", "--until-now", "-c", f'SELECT * FROM "{stream}"'], env=cluster.env,
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE) as query:
        assert query.stdout.readline()
        query.terminate()
        rows, said = query.communicate(timeout=patient(60))
    assert query.returncode == 1 and b"may be incomplete" in said and rows.endswith(b"}\n")


def test_following_a_quiet_stream_ends_with_its_pipe(cluster, stream):
    assert cluster.run("bash", "-o", "pipefail", "-c", f"timeout {patient(30)} weir get {stream} --follow | head -n 1").stdout == ORDERS[0] + "\n"
