#!/usr/bin/env python3
"""What deliveries write is read by programs of others: gzip, unzip, zstd, and Parquet by pyarrow and DuckDB, from random rows.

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
import subprocess
import threading
import time
import zipfile

from cluster import Cluster, arguments_of, expect, need_program, run_all, wait_until, with_modules
from tools import run_main

COLUMNS = "id bigint, flag boolean, small smallint, n int, ratio double, word string, long string, day date, at timestamp"


def row(number, rng):
    values = {"id": number, "flag": rng.random() < 0.5, "small": rng.randint(-32768, 32767), "n": rng.randint(-2**31, 2**31 - 1),
              "ratio": rng.uniform(-1e6, 1e6), "word": rng.choice(["ä", "weir", "", "a\nb"]), "long": "%030x" % rng.getrandbits(120),
              "day": (datetime.date(2026, 1, 1) + datetime.timedelta(rng.randint(-20000, 20000))).isoformat(),
              "at": rng.randint(10**12, 2 * 10**12)}
    return {name: value for name, value in values.items() if name == "id" or rng.random() < 0.8}


def wait_for_files(folder, suffix, complete):
    def files():
        return sorted(glob.glob(os.path.join(folder, "**", "*" + suffix), recursive=True))

    wait_until(lambda: complete(files()), 30, lambda: f"{folder} is not complete: {files()}")


def texts(cluster, lake):
    """The same lines in each compression."""
    lines = "".join(f'{{"n": {i}}}\n' for i in range(3000))
    cluster.create("lines", shards=1)
    readers = {"gzip": (".gz", lambda p: gzip.open(p).read()), "zip": (".zip", lambda p: zipfile.ZipFile(p).read(zipfile.ZipFile(p).namelist()[0]))}
    readers["zstd"] = (".zst", lambda p: subprocess.run([need_program("zstd"), "-dcq", p], capture_output=True, check=True).stdout)
    for name in readers:
        cluster.run("weirctl", "delivery", "create", name, "--stream", "lines", "--target", "lake", "--interval", "200ms",
                    "--compression", name, "--prefix", name + "/")
    cluster.run("weir", "put", "lines", "--quiet", stdin=lines)
    for name, (suffix, read) in readers.items():
        wait_for_files(os.path.join(lake, name), suffix,
                       lambda files, read=read: sorted(b"".join(map(read, files)).splitlines(True)) == sorted(lines.encode().splitlines(True)))
    return ", ".join(readers)


def parquet(cluster, lake):
    rng = random.Random(time.time())
    rows = [row(i, rng) for i in range(5000)]
    cluster.create("rows", shards=1)
    for codec in ("snappy", "gzip", "zstd", "none"):
        cluster.run("weirctl", "delivery", "create", "rows-" + codec, "--stream", "rows", "--target", "lake", "--interval", "300ms",
                    "--columns", COLUMNS, "--compression", codec, "--prefix", f"rows-{codec}/")
    records = "".join(json.dumps(r) + "\n" for r in rows) + '{"id": "x"}\n'
    cluster.run("weir", "put", "rows", "--quiet", stdin=records)
    for codec in ("snappy", "gzip", "zstd", "none"):
        wait_for_files(os.path.join(lake, "rows-" + codec), ".parquet", lambda files: has_rows(rows, files))
    wait_for_files(os.path.join(lake, "errors", "format-conversion-failed"), "",
                   lambda files: sum(os.path.isfile(p) and not p.endswith(".part") for p in files) == 4)
    return "5,000 rows in four codecs"


def has_rows(rows, files):
    """Whether the files are complete. Fails if pyarrow or DuckDB then reads other rows."""
    import duckdb  # pylint: disable=import-outside-toplevel
    import pyarrow.parquet  # pylint: disable=import-outside-toplevel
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
        return False
    quoted = ", ".join(f'"{name}"' for name in names)
    duck = [tuple(plain(v) for v in r)
            for r in duckdb.sql(f"SELECT {quoted} FROM read_parquet({files!r}) ORDER BY id").fetchall()]
    for reader, got in (("pyarrow", sorted(arrow, key=lambda r: r[0])), ("DuckDB", duck)):
        for a, b in zip(want, got):
            expect(a == b, f"{reader} reads {b}, and {a} was put")
        expect(len(got) == len(want), f"{reader} reads {len(got)} rows, and {len(want)} were put")
    return True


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

        def count():
            return sum(map(len, list(Endpoint.requests.values())))

        wait_until(lambda: count() >= len(lines) and all(Endpoint.asked[name] >= 2 for name in list(Endpoint.requests)), 40,
                   lambda: f"{count()} of {len(lines)} records have come")
        expect(sorted(r for records in Endpoint.requests.values() for r in records) == sorted(lines), "records are missing or twice")
        expect(not Endpoint.wrong, f"{Endpoint.wrong}")
        cluster.run("weirctl", "delivery", "delete", "calls")
        server.shutdown()
    return f"{len(Endpoint.requests)} requests, each answered with 503 first"


def main():
    arguments = arguments_of(__doc__)
    with_modules(["duckdb", "pyarrow"], ["duckdb", "pyarrow"])
    with Cluster(arguments.bin, controllers=1) as cluster:
        lake = os.path.join(cluster.dir, "lake")
        os.mkdir(lake)
        cluster.run("weirctl", "delivery", "target", "create", "lake", "--folder", lake)
        tests = [("lines come out of every compression", lambda: texts(cluster, lake)),
                 ("an HTTP endpoint gets each record, by the same id when it is asked again", lambda: endpoint(cluster)),
                 ("Parquet is read alike by pyarrow and DuckDB", lambda: parquet(cluster, lake))]
        return run_all(tests)


if __name__ == "__main__":
    run_main(main)
