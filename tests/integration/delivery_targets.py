#!/usr/bin/env python3
"""Deliveries into databases, search and services that take records: PostgreSQL and Elasticsearch as they are, and a function
as its documentation says it behaves. Workers are killed meanwhile.

It runs in a network that has only loopback.

OpenSearch takes its place where a conda environment with it and a JDK is named: build/opensearch, made by
`micromamba create -p build/opensearch -c conda-forge opensearch openjdk=21`.

usage: delivery_targets.py --bin DIR [--elasticsearch DIR | --opensearch DIR] [--only WORD]"""
import base64
import collections
import contextlib
import http.server
import json
import os
import random
import shutil
import ssl
import subprocess
import tempfile
import threading
import time
import urllib.request

import maven
from cluster import Cluster, alone, arguments_of, expect, not_installed, run_all, wait_until, with_modules
from harness.base import expect_throughout
from harness.postgres import Home, Postgres, free_port
from tools import run_main


# ---- PostgreSQL ----


def into_postgres(cluster, database, lake):
    """Each row once, though workers die between every two steps; what the table refuses is in the backup, and comes by a redrive."""
    database.run("CREATE TABLE numbers (n bigint, name text, at timestamptz, writer text DEFAULT current_user, CHECK (n <> 77))")
    cluster.run("weirctl", "delivery", "target", "create", "db", "--postgres", f"postgresql://weir@127.0.0.1:{database.port}/postgres")
    cluster.create("rows", shards=2)
    cluster.run("weirctl", "delivery", "create", "rows", "--stream", "rows", "--target", "db", "--table", "numbers", "--interval", "50ms",
                "--columns", "n bigint, name string, at timestamp", "--backup", "lake", "--error-prefix", "rows/")
    count, end, killed = 0, time.monotonic() + 8, 0
    while time.monotonic() < end:
        cluster.run("weir", "put", "rows", "--quiet", stdin="".join(
            json.dumps({"n": n, "name": f"a\tb\\{n}", "at": "2026-02-01T00:00:00Z"}) + "\n" for n in range(count, count + 50)))
        count += 50
        if random.random() < 0.5:
            name = f"delivery-{random.randint(1, 2)}"
            cluster.local("kill", name)
            cluster.local("start", name)
            killed += 1
    wait_until(lambda: int(database.ask("SELECT count(DISTINCT n) FROM numbers")) == count - 1, 60,
               lambda: f"{database.ask('SELECT count(DISTINCT n) FROM numbers')} of {count - 1} rows are there: "
               f"{cluster.run('weirctl', 'delivery', 'list').stdout}")
    expect(int(database.ask("SELECT count(*) FROM numbers")) == count - 1, "rows are there more than once")
    expect(database.ask("SELECT name, at AT TIME ZONE 'UTC' FROM numbers WHERE n = 3") == "a\tb\\3|2026-02-01 00:00:00", "a row is another one")
    database.run("ALTER TABLE numbers DROP CONSTRAINT numbers_n_check")
    errors = os.path.join(lake, "rows")
    kept = wait_until(lambda: [os.path.join(folder, name) for folder, _, names in os.walk(errors) for name in names
                               if not name.endswith(".part")], 20, "no error is kept")
    with open(kept[0], "r+", encoding="utf-8") as file:
        whole = file.read()
        file.write("{torn")
    refused = cluster.run("weirctl", "delivery", "redrive", "rows", check=False)
    expect(len(kept) == 1 and refused.returncode != 0 and "cannot read line 2" in refused.stderr, f"{kept} {refused}")
    with open(kept[0], "w", encoding="utf-8") as file:
        file.write(whole)
    said = cluster.run("weirctl", "delivery", "redrive", "rows").stdout
    expect("1 records" in said, said)
    wait_until(lambda: database.ask("SELECT count(*) FROM numbers WHERE n = 77") == "1", 30, "the refused row does not come")
    expect("0 records" in cluster.run("weirctl", "delivery", "redrive", "rows").stdout, "an object is put twice")
    database.run("CREATE USER loader; GRANT INSERT ON numbers TO loader; GRANT SELECT, INSERT, UPDATE ON weir_delivery TO loader")
    cluster.run("weirctl", "delivery", "target", "update", "db", "--postgres", f"postgresql://loader@127.0.0.1:{database.port}/postgres")
    wait_until(lambda: cluster.run("weir", "put", "rows", "--quiet", stdin='{"n": -1}\n') and
               database.ask("SELECT count(*) FROM numbers WHERE writer = 'loader'") != "0", 30,
               lambda: f"a user who may make no tables delivers nothing: {cluster.run('weirctl', 'delivery', 'list').stdout}")
    cluster.run("weirctl", "delivery", "delete", "rows")
    return f"{count} rows, {killed} workers killed"


# ---- Elasticsearch ----


class Elasticsearch(Home):
    name, prefix = "elasticsearch", "ES_"

    def java(self, _program):
        return os.path.dirname(os.path.dirname(maven.OLD_JAVA))

    def __init__(self, program):
        expect(os.path.exists(os.path.join(program, "bin", self.name)), not_installed(program))
        super().__init__(self.name)
        self.port = free_port()
        config = os.path.join(self.home, "config")
        shutil.copytree(os.path.join(program, "config"), config)
        with open(os.path.join(config, self.name + ".yml"), "w", encoding="utf-8") as file:
            file.write(f"discovery.type: single-node\nhttp.port: {self.port}\nnetwork.host: 127.0.0.1\npath.data: {self.home}/data\n"
                       f"path.logs: {self.home}/logs\ncluster.routing.allocation.disk.threshold_enabled: false\n")
        with open(os.path.join(config, "jvm.options"), encoding="utf-8") as file:
            options = [line for line in file if "gc*" not in line and "Xlog" not in line]
        with open(os.path.join(config, "jvm.options"), "w", encoding="utf-8") as file:
            file.writelines(options)
        subprocess.run(["chmod", "-R", "a+rwX", config], check=True)
        self.start([os.path.join(program, "bin", self.name)], {
            self.prefix + "HOME": program, self.prefix + "PATH_CONF": config, self.prefix + "JAVA_HOME": self.java(program),
            self.prefix + "JAVA_OPTS": "-Xms400m -Xmx400m -XX:TieredStopAtLevel=1", self.prefix + "TMPDIR": self.home})

    def ask(self, path, body=None, method=None):
        request = urllib.request.Request(f"http://127.0.0.1:{self.port}/{path}", method=method, data=None if body is None else json.dumps(body).encode(),
                                         headers={"Content-Type": "application/json"})
        with urllib.request.urlopen(request, timeout=30) as answer:
            return json.loads(answer.read())

    def is_up(self):
        expect(self.process.poll() is None, f"Elasticsearch has ended: {self.home}/log")
        try:
            return self.ask("")["version"]["number"]
        except (OSError, ValueError):
            return False

    def count(self, index):
        try:
            self.ask(f"{index}/_refresh", method="POST")
            return self.ask(f"{index}/_count")["count"]
        except OSError:
            return 0


class OpenSearch(Elasticsearch):
    name, prefix = "opensearch", "OPENSEARCH_"

    def java(self, program):
        return os.path.join(program, "..", "..", "lib", "jvm")


def into_search(cluster, search, lake):
    """Documents have their records' names: a rewind, and workers that die, change nothing."""
    wait_until(search.is_up, 600, "the search service does not come up")
    search.ask("_index_template/log", {"index_patterns": ["log-*"], "template": {"mappings": {"properties": {"n": {"type": "long"}}},
                                                                                "settings": {"number_of_replicas": 0}}}, "PUT")
    cluster.run("weirctl", "delivery", "target", "create", "search", "--search", f"http://127.0.0.1:{search.port}")
    cluster.create("log", shards=2)
    cluster.run("weirctl", "delivery", "create", "log", "--stream", "log", "--target", "search", "--index", "log", "--rotate", "monthly",
                "--interval", "200ms", "--backup", "lake", "--error-prefix", "log/")
    cluster.run("weir", "put", "log", "--quiet", stdin="".join(f'{{"n": {n}}}\n' for n in range(1000)) + 'no json\n{"n": "x"}\n')
    cluster.local("kill", "delivery-1")
    cluster.local("start", "delivery-1")
    wait_until(lambda: search.count("log-*") == 1000, 60,
               lambda: f"{search.count('log-*')} documents: {cluster.run('weirctl', 'delivery', 'list').stdout}")
    cluster.run("weirctl", "delivery", "rewind", "log", "--from", "trim-horizon")
    cluster.run("weir", "put", "log", "--quiet", stdin='{"n": 1000}\n')
    wait_until(lambda: search.count("log-*") == 1001, 60, lambda: f"{search.count('log-*')} documents after a rewind")
    expect_throughout(1, lambda: search.count("log-*") == 1001, "a rewind has doubled documents")
    kept = "".join(open(os.path.join(at, name), encoding="utf-8").read() for at, _, files in os.walk(os.path.join(lake, "log")) for name in files)
    for raw, why in ((b"no json", "not a JSON object"), (b'{"n": "x"}', "mapper_parsing_exception")):
        expect(base64.b64encode(raw).decode() in kept and why in kept, f"{raw} is not kept with its reason: {kept}")
    search.ask("log-*/_close", method="POST")
    cluster.run("weir", "put", "log", "--quiet", stdin='{"n": 1001}\n')
    trouble(cluster, "log", "index_closed_exception")
    search.ask("log-*/_open", method="POST")
    wait_until(lambda: search.count("log-*") == 1002, 60, "the document does not come when its index is open")
    cluster.run("weirctl", "delivery", "delete", "log")
    return f"version {search.is_up()}"


# ---- services that are spoken to by HTTP ----


class Service(http.server.BaseHTTPRequestHandler):
    """What a service does is `answer(path, headers, body) -> (code, object)` of its server."""
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        code, answer = self.server.answer(self.path, self.headers, body)
        text = json.dumps(answer).encode()
        self.send_response(code)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    def log_message(self, format, *args):  # pylint: disable=redefined-builtin
        pass


class Server(http.server.ThreadingHTTPServer):
    def handle_error(self, *_):
        """Workers hang up on answers that they do not want."""


def serve(answer):
    server = Server(("127.0.0.1", 0), Service)
    server.answer = answer
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server


def through_a_function(cluster, lake):
    """A function changes records, drops some, fails at others, and gives partition keys; the backup has all as they came."""
    calls = collections.Counter()

    def answer(_path, _headers, body):
        asked = json.loads(body)
        calls[asked["invocationId"]] += 1
        if calls[asked["invocationId"]] == 1:
            return 500, {"errorMessage": "Task timed out"}
        out = []
        for record in asked["records"]:
            text = base64.b64decode(record["data"]).decode()
            n = int(text)
            result = "Dropped" if n % 10 == 0 else "ProcessingFailed" if n % 10 == 1 else "Ok"
            if n % 10 != 2:  # which it forgets
                out.append({"recordId": record["recordId"], "result": result, "data": base64.b64encode(b"<%d>" % n).decode(),
                            "metadata": {"partitionKeys": {"odd": str(n % 2)}}})
        return 200, {"records": out[::-1]}

    server = serve(answer)
    cluster.run("weirctl", "delivery", "target", "create", "change", "--function", f"http://127.0.0.1:{server.server_port}/")
    cluster.create("passing", shards=1)
    cluster.run("weirctl", "delivery", "create", "passing", "--stream", "passing", "--target", "lake", "--through", "change", "--interval", "500ms",
                "--partition", "odd=", "--prefix", "passing/odd=!{partitionKeyFromLambda:odd}/", "--error-prefix", "passed/bad-!{firehose:error-output-type}/",
                "--backup", "lake", "--backup-prefix", "came/", "--backup-all")
    cluster.run("weir", "put", "passing", "--quiet", stdin="".join(f"{n}\n" for n in range(100)))

    def lines(folder):
        return sorted(line for at, _, files in os.walk(os.path.join(lake, folder)) for name in files if not name.endswith(".part")
                      for line in open(os.path.join(at, name), encoding="utf-8").read().splitlines())
    want = sorted(f"<{n}>" for n in range(100) if n % 10 > 2)
    wait_until(lambda: lines("passing") == want, 30, lambda: f"{lines('passing')}: {cluster.run('weirctl', 'delivery', 'list').stdout}")
    wait_until(lambda: len(lines("passed")) == 20 and len(lines("came")) == 100, 20, lambda: f"{len(lines('passed'))}, {len(lines('came'))}")
    expect(lines("passing/odd=1") == [line for line in want if int(line[1:-1]) % 2], "records are in the wrong partition")
    codes = collections.Counter(json.loads(line)["errorCode"] for line in lines("passed"))
    expect(codes == {"Lambda.ProcessingFailedStatus": 10, "Lambda.MissingRecordId": 10}, codes)
    cluster.run("weirctl", "delivery", "delete", "passing")
    server.shutdown()


def another_kind_of_target(cluster, lake):
    """A folder becomes an HTTP endpoint while windows wait for it, and a folder again."""
    got, refuses = collections.Counter(), [False]

    def answer(_path, headers, body):
        if refuses[0]:
            return 503, {}
        asked = json.loads(body)
        got.update(base64.b64decode(r["data"]).decode() for r in asked["records"])
        return 200, {"requestId": headers["X-Amz-Firehose-Request-Id"], "timestamp": 1}

    server = serve(answer)
    url = f"http://127.0.0.1:{server.server_port}/"
    cluster.run("weirctl", "delivery", "target", "create", "other", "--folder", "/proc/nowhere")
    cluster.create("moving", shards=1)
    cluster.run("weirctl", "delivery", "create", "moving", "--stream", "moving", "--target", "other", "--interval", "100ms", "--prefix", "moving/")

    def put(first):
        cluster.run("weir", "put", "moving", "--quiet", stdin="".join(f"{n}\n" for n in range(first, first + 100)))
        wait_until(lambda: cluster.json("weirctl", "delivery", "describe", "moving")["state"] == "waiting", 20, "nobody waits")
    put(0)
    cluster.run("weirctl", "delivery", "target", "update", "other", "--http", url)
    wait_until(lambda: len(got) == 100, 30, lambda: f"{len(got)} records came: {cluster.run('weirctl', 'delivery', 'list').stdout}")
    refuses[0] = True
    put(100)
    cluster.run("weirctl", "delivery", "target", "update", "other", "--folder", lake)
    wait_until(lambda: sorted(line for at, _, files in os.walk(os.path.join(lake, "moving")) for name in files if not name.endswith(".part")
                              for line in open(os.path.join(at, name), encoding="utf-8").read().splitlines()) == [str(n) for n in range(100, 200)], 30,
               lambda: cluster.run("weirctl", "delivery", "list").stdout)
    expect(len(got) == 100 and set(got.values()) == {1}, got)
    cluster.run("weirctl", "delivery", "delete", "moving")
    server.shutdown()


def trouble(cluster, name, part, seconds=30):
    def said():
        return cluster.json("weirctl", "delivery", "describe", name)["report"].get("trouble", "")
    wait_until(lambda: part in said(), seconds, lambda: f"'{part}' was expected, not '{said()}'")


def lying_endpoint(cluster, lake):
    """Answers that are none: each is a failure with its reason, and the same records come again. What is too large alone is kept."""
    lies = [("a redirect", 301, b""), ("is larger than", 200, b"x" * 1100000), ("without the request", 200, b"[]"), ("returned 401", 401, b""),
            ("returned 429", 429, b"slowly")]
    now, got, came = [0], collections.Counter(), []

    class Lies(Service):
        def do_POST(self):
            body = self.rfile.read(int(self.headers["Content-Length"]))
            records = [base64.b64decode(r["data"]) for r in json.loads(body)["records"]]
            came.append((now[0], time.monotonic()))
            code, text = lies[now[0]][1:] if now[0] < len(lies) else (200, json.dumps({"requestId": self.headers["X-Amz-Firehose-Request-Id"]}).encode())
            if now[0] == len(lies) and (len(records) > 2 or b"large" in records):
                code, text = 413, b""
            elif now[0] == len(lies):
                got.update(records)
            self.send_response(code)
            self.send_header("Content-Length", str(len(text)))
            if code == 301:
                self.send_header("Location", f"http://127.0.0.1:{self.server.server_port}/elsewhere")
            if code == 429:
                self.send_header("Retry-After", "2")
            self.end_headers()
            self.wfile.write(text)
    server = Server(("127.0.0.1", 0), Lies)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    url = f"http://127.0.0.1:{server.server_port}/"
    cluster.run("weirctl", "delivery", "target", "create", "liar", "--http", url)
    cluster.run("weirctl", "delivery", "target", "create", "broken", "--folder", "/proc/nowhere")
    cluster.create("lied", shards=1)
    cluster.run("weirctl", "delivery", "create", "lied", "--stream", "lied", "--target", "liar", "--interval", "500ms", "--backup", "broken",
                "--error-prefix", "lied/")
    cluster.run("weir", "put", "lied", "--quiet", stdin="1\n2\nlarge\n4\n5\n")
    for part, code, _ in lies:
        trouble(cluster, "lied", part)
        if code == 429:
            wait_until(lambda: sum(number == now[0] for number, _ in came) >= 2, 30, "the request is not repeated after a 429")
            times = [at for number, at in came if number == now[0]]
            expect(min(b - a for a, b in zip(times, times[1:])) >= 1.9, f"Retry-After is not obeyed: {times}")
        now[0] += 1
        if code != 401:  # the 429 is next, whose pause an update would end
            cluster.run("weirctl", "delivery", "target", "update", "liar", "--http", url)  # which tries at once
    trouble(cluster, "lied", "/proc/nowhere")  # the backup does not work either, so the delivery waits
    cluster.run("weirctl", "delivery", "target", "update", "broken", "--folder", lake)
    wait_until(lambda: got == {b"1": 1, b"2": 1, b"4": 1, b"5": 1} and os.path.isdir(os.path.join(lake, "lied")), 30, lambda: f"{got}")
    cluster.run("weirctl", "delivery", "delete", "lied")
    server.shutdown()


def certificates(cluster):
    """A server whose certificate nobody has signed is refused, unless the target names its authority."""
    home = tempfile.mkdtemp(prefix="weir-tls-")
    key, certificate = os.path.join(home, "key"), os.path.join(home, "certificate")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", key, "-out", certificate,
                    "-days", "2", "-subj", "/CN=test", "-addext", "subjectAltName=IP:127.0.0.1"], check=True, capture_output=True)
    got = []

    def answer(_path, headers, body):
        got.extend(base64.b64decode(r["data"]) for r in json.loads(body)["records"])
        return 200, {"requestId": headers["X-Amz-Firehose-Request-Id"], "timestamp": 1}
    server = Server(("127.0.0.1", 0), Service)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    server.socket, server.answer = context.wrap_socket(server.socket, server_side=True), answer
    threading.Thread(target=server.serve_forever, daemon=True).start()
    url = f"https://127.0.0.1:{server.server_port}/"
    cluster.run("weirctl", "delivery", "target", "create", "tls", "--http", url)
    cluster.create("sealed", shards=1)
    cluster.run("weirctl", "delivery", "create", "sealed", "--stream", "sealed", "--target", "tls", "--interval", "100ms")
    cluster.run("weir", "put", "sealed", "--quiet", stdin="x\n")
    trouble(cluster, "sealed", "certificate")
    cluster.run("weirctl", "delivery", "target", "update", "tls", "--http", url, "--authority", certificate)
    wait_until(lambda: got == [b"x"], 20, lambda: f"{got}: {cluster.run('weirctl', 'delivery', 'list').stdout}")
    cluster.run("weirctl", "delivery", "delete", "sealed")
    server.shutdown()
    shutil.rmtree(home)


def bad_records(cluster, lake):
    """Keys that are no names, JSON that is none: each goes where it belongs, alone, and the rest goes on."""
    good = {"a/b": "a%2Fb", "..": "%2E%2E", "x\u0007y": "x%07y", "é ü": "é ü"}
    lines = [json.dumps({"k": key}) for key in good] + [json.dumps({"k": "v" * 2000}), "[" * 1000000, '{"k": 1' + "0" * 500000 + "}", '{"k": null}',
                                                        '{"other": 1}', '{"k": "']
    cluster.create("bad", shards=1)
    cluster.run("weirctl", "delivery", "create", "bad", "--stream", "bad", "--target", "lake", "--interval", "300ms", "--partition", "k=.k",
                "--prefix", "keyed/k=!{partitionKeyFromQuery:k}/", "--error-prefix", "unkeyed/!{firehose:error-output-type}/")
    cluster.run("weir", "put", "bad", "--quiet", stdin="\n".join(lines) + "\n")

    def folders():
        return sorted(os.listdir(os.path.join(lake, "keyed"))) if os.path.isdir(os.path.join(lake, "keyed")) else []

    def errors():
        return [json.loads(line) for at, _, files in os.walk(os.path.join(lake, "unkeyed")) for name in files if not name.endswith(".part")
                for line in open(os.path.join(at, name), encoding="utf-8")]
    wait_until(lambda: len(folders()) == 4 and len(errors()) == 6, 30,
               lambda: f"{folders()} {[e['errorCode'] for e in errors()]}: {cluster.run('weirctl', 'delivery', 'list').stdout}")
    expect(folders() == sorted("k=" + name for name in good.values()), folders())
    expect({base64.b64decode(e["rawData"]).decode() for e in errors()} == set(lines[4:]), "an error record is another one")
    cluster.run("weirctl", "delivery", "delete", "bad")


def main():
    arguments = arguments_of(__doc__, "--elasticsearch", "--opensearch", "--only")
    with_modules(["boto3"], ["boto3"])
    alone()
    service, search_at = Elasticsearch, arguments.elasticsearch or maven.ELASTICSEARCH
    if arguments.opensearch:
        service, search_at = OpenSearch, os.path.join(os.path.abspath(arguments.opensearch), "libexec", "opensearch")
        os.makedirs(os.path.join(search_at, "plugins"), exist_ok=True)
    with Cluster(arguments.bin, controllers=1, deliveries=2) as cluster:
        lake = os.path.join(cluster.dir, "lake")
        os.mkdir(lake)
        cluster.run("weirctl", "delivery", "target", "create", "lake", "--folder", lake)

        def postgres():
            with contextlib.closing(Postgres()) as database:
                return into_postgres(cluster, database, lake)

        def search():
            with contextlib.closing(service(search_at)) as server:
                return into_search(cluster, server, lake)

        return run_all([("a target becomes one of another kind", lambda: another_kind_of_target(cluster, lake)),
                        ("records pass through a function", lambda: through_a_function(cluster, lake)),
                        ("an endpoint lies", lambda: lying_endpoint(cluster, lake)),
                        ("a certificate that does not fit", lambda: certificates(cluster)),
                        ("keys that are no names, and JSON that is none", lambda: bad_records(cluster, lake)),
                        ("PostgreSQL has each row once", postgres),
                        (f"{service.__name__} has each document once", search)], arguments.only)


if __name__ == "__main__":
    run_main(main)
