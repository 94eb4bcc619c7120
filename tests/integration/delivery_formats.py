#!/usr/bin/env python3
"""What deliveries write is read by programs of others: gzip, unzip, zstd, and Parquet by pyarrow and DuckDB, from random rows.

Readers that are not here are named and skipped.

usage: delivery_formats.py --bin DIR"""
import base64
import collections
import datetime
import glob
import gzip
import http.server
import json
import os
import random
import shutil
import subprocess
import sys
import tempfile
import threading
import time
import zipfile

from cluster import TREE, Cluster, arguments_of, expect, making, run_all

COLUMNS = "id bigint, flag boolean, small smallint, n int, ratio double, word string, long string, day date, at timestamp"


def row(number, rng):
    values = {"id": number, "flag": rng.random() < 0.5, "small": rng.randint(-32768, 32767), "n": rng.randint(-2**31, 2**31 - 1),
              "ratio": rng.uniform(-1e6, 1e6), "word": rng.choice(["ä", "weir", "", "a\nb"]), "long": "%030x" % rng.getrandbits(120),
              "day": (datetime.date(2026, 1, 1) + datetime.timedelta(rng.randint(-20000, 20000))).isoformat(),
              "at": rng.randint(10**12, 2 * 10**12)}
    return {name: value for name, value in values.items() if name == "id" or rng.random() < 0.8}


def wait_for(folder, suffix, complete):
    end = time.monotonic() + 30
    while True:
        files = sorted(glob.glob(os.path.join(folder, "**", "*" + suffix), recursive=True))
        found = complete(files)
        if found is not None:
            return found
        expect(time.monotonic() < end, f"{folder} is not complete: {files}")
        time.sleep(0.1)


def texts(cluster, lake):
    """The same lines in each compression."""
    lines = "".join(f'{{"n": {i}}}\n' for i in range(3000))
    cluster.create("lines", shards=1)
    readers = {"gzip": (".gz", lambda p: gzip.open(p).read()), "zip": (".zip", lambda p: zipfile.ZipFile(p).read(zipfile.ZipFile(p).namelist()[0]))}
    if shutil.which("zstd"):
        readers["zstd"] = (".zst", lambda p: subprocess.run(["zstd", "-dcq", p], capture_output=True, check=True).stdout)
    for name in readers:
        cluster.run("weirctl", "delivery", "create", name, "--stream", "lines", "--target", "lake", "--interval", "200ms",
                    "--compression", name, "--prefix", name + "/")
    cluster.run("weir", "put", "lines", "--quiet", stdin=lines)
    for name, (suffix, read) in readers.items():
        wait_for(os.path.join(lake, name), suffix,
                 lambda files, read=read: True if b"".join(sorted(b"".join(read(p) for p in files).splitlines(True))) ==
                 b"".join(sorted(lines.encode().splitlines(True))) else None)
    return ", ".join(readers)


def parquet(cluster, lake, python):
    rng = random.Random(time.time())
    rows = [row(i, rng) for i in range(5000)]
    cluster.create("rows", shards=1)
    for codec in ("snappy", "gzip", "zstd", "none"):
        cluster.run("weirctl", "delivery", "create", "rows-" + codec, "--stream", "rows", "--target", "lake", "--interval", "300ms",
                    "--columns", COLUMNS, "--compression", codec, "--prefix", f"rows-{codec}/")
    records = "".join(json.dumps(r) + "\n" for r in rows) + '{"id": "x"}\n'
    cluster.run("weir", "put", "rows", "--quiet", stdin=records)
    with tempfile.NamedTemporaryFile("w", suffix=".json") as file:
        json.dump(rows, file)
        file.flush()
        for codec in ("snappy", "gzip", "zstd", "none"):
            def complete(files, codec=codec):
                done = subprocess.run([python, __file__, "--read", file.name, *files], capture_output=True, text=True, check=False) \
                    if files else None
                if done is None or done.returncode == 2:
                    return None
                expect(done.returncode == 0, f"{codec}: {done.stdout}{done.stderr}")
                return True
            wait_for(os.path.join(lake, "rows-" + codec), ".parquet", complete)
    wait_for(os.path.join(lake, "errors", "format-conversion-failed"), "",
             lambda files: True if sum(os.path.isfile(p) for p in files) == 4 else None)
    return "5,000 rows in four codecs"


def read(expected, files):
    """With pyarrow and DuckDB: 0 equal, 2 not complete."""
    import duckdb  # pylint: disable=import-outside-toplevel
    import pyarrow.parquet  # pylint: disable=import-outside-toplevel
    with open(expected, encoding="utf-8") as file:
        rows = json.load(file)
    names = [column.split()[0] for column in COLUMNS.split(",")]
    want = []
    for one in rows:
        want.append(tuple(one.get(name) for name in names))
    def plain(value):
        if isinstance(value, datetime.datetime):
            return round((value.replace(tzinfo=None) - datetime.datetime(1970, 1, 1)).total_seconds() * 1000)
        return value.isoformat() if isinstance(value, datetime.date) else value
    arrow = [tuple(plain(r[name]) for name in names) for path in files for r in pyarrow.parquet.read_table(path).to_pylist()]
    if len(arrow) < len(want):
        return 2
    quoted = ", ".join(f'"{name}"' for name in names)
    duck = [tuple(plain(v) for v in r)
            for r in duckdb.sql(f"SELECT {quoted} FROM read_parquet({files!r}) ORDER BY id").fetchall()]
    for reader, got in (("pyarrow", sorted(arrow, key=lambda r: r[0])), ("DuckDB", duck)):
        for a, b in zip(want, got):
            if a != b:
                print(f"{reader} reads {b}, and {a} was put")
                return 1
        if len(got) != len(want):
            print(f"{reader} reads {len(got)} rows, and {len(want)} were put")
            return 1
    return 0


class Endpoint(http.server.BaseHTTPRequestHandler):
    """Answers each first request with 503, though it has kept the records."""
    protocol_version = "HTTP/1.1"
    requests: dict[str, list[bytes]] = {}
    asked: collections.Counter[str] = collections.Counter()
    wrong: list[str] = []

    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        name = self.headers["X-Amz-Firehose-Request-Id"]
        records = [base64.b64decode(r["data"]) for r in body["records"]]
        if self.headers["X-Amz-Firehose-Access-Key"] != "sesame" or body["requestId"] != name:
            self.wrong.append(name)
        if self.requests.setdefault(name, records) != records:
            self.wrong.append(name + " is repeated with other records")
        self.asked[name] += 1
        answer = json.dumps({"requestId": name, "timestamp": 1}).encode()
        self.send_response(503 if self.asked[name] == 1 else 200)
        self.send_header("Content-Length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer)

    def log_message(self, format, *args):  # pylint: disable=redefined-builtin
        pass


def endpoint(cluster):
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Endpoint) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        cluster.env["WEIR_ENDPOINT_KEY"] = "sesame"
        cluster.run("weirctl", "delivery", "target", "create", "hook", "--http", f"http://127.0.0.1:{server.server_port}/in?a=b")
        cluster.create("calls", shards=2)
        cluster.run("weirctl", "delivery", "create", "calls", "--stream", "calls", "--target", "hook", "--interval", "200ms")
        lines = [b"%d" % i for i in range(1200)]
        cluster.run("weir", "put", "calls", "--quiet", stdin="".join(f"{line.decode()}\n" for line in lines))
        end = time.monotonic() + 40
        while sum(map(len, Endpoint.requests.values())) < len(lines) or min(Endpoint.asked.values()) < 2:
            expect(time.monotonic() < end, f"{sum(map(len, Endpoint.requests.values()))} of {len(lines)} records have come")
            time.sleep(0.1)
        expect(sorted(r for records in Endpoint.requests.values() for r in records) == sorted(lines), "records are missing or twice")
        expect(not Endpoint.wrong, f"{Endpoint.wrong}")
        cluster.run("weirctl", "delivery", "delete", "calls")
        server.shutdown()
    return f"{len(Endpoint.requests)} requests, each answered with 503 first"


READERS = os.path.join(TREE, "build", "readers")


@making(READERS)
def python_with_readers():
    """A Python that has pyarrow and DuckDB, made in build/ where packages can be had."""
    for python in (os.environ.get("WEIR_TEST_READERS"), sys.executable, os.path.join(READERS, "bin", "python3")):
        if python and shutil.which(python) and subprocess.run([python, "-c", "import duckdb, pyarrow"], capture_output=True, check=False).returncode == 0:
            return python
    made = subprocess.run([sys.executable, "-m", "venv", READERS], capture_output=True, check=False).returncode == 0 and \
        subprocess.run([os.path.join(READERS, "bin", "pip"), "install", "-q", "duckdb", "pyarrow"], capture_output=True, check=False,
                       timeout=300).returncode == 0
    return os.path.join(READERS, "bin", "python3") if made else None


def main():
    if sys.argv[1:2] == ["--read"]:
        return read(sys.argv[2], sys.argv[3:])
    arguments = arguments_of(__doc__)
    python = python_with_readers()
    with Cluster(arguments.bin, controllers=1) as cluster:
        lake = os.path.join(cluster.dir, "lake")
        os.mkdir(lake)
        cluster.run("weirctl", "delivery", "target", "create", "lake", "--folder", lake)
        tests = [("lines come out of every compression", lambda: texts(cluster, lake)),
                 ("an HTTP endpoint gets each record, by the same id when it is asked again", lambda: endpoint(cluster))]
        if python:
            tests.append(("Parquet is read alike by pyarrow and DuckDB", lambda: parquet(cluster, lake, python)))
        else:
            print("skipped Parquet: pyarrow and DuckDB are not here and cannot be had")
        return run_all(tests)


if __name__ == "__main__":
    sys.exit(main())
