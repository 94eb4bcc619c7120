"""Iceberg's REST server over MinIO, four independent readers, and another writer. scripts/setup --full installs them.

A table is "NAMESPACE.TABLE" of the catalog, or the absolute path of a table in a directory. Rows are dicts of JSON values: a timestamp
is "2026-01-02T03:04:05.000000" in UTC, a decimal is a string, and bytes are hexadecimal."""
import contextlib
import functools
import http.client
import json
import os
import pathlib
import re
import select
import socket
import subprocess
import tempfile
import threading

from .base import TREE, Failed, expect, need_program, not_installed, patient, wait_for
from .retries import sdk_client

PYTHON = os.path.join(TREE, "build", "tools", "iceberg", "bin", "python")
KEY, SECRET, BUCKET, REGION = "lakehouse", "lakehouse-secret", "lake", "us-east-1"


def in_order(rows):
    return sorted(rows, key=lambda row: json.dumps(row, sort_keys=True))


class Helper:
    """A process that responds to each line of JSON with another."""

    def __init__(self, process, log):
        self.process, self.log, self.lock = process, log, threading.Lock()

    def receive(self):
        line = select.select([self.process.stdout], [], [], patient(120))[0] and self.process.stdout.readline()
        expect(line, f"{self.log.stem} does not respond: {self.log.read_text()[-3000:]}")
        response = json.loads(line)
        expect("result" in response, response.get("error", "")[:3000])
        return response["result"]

    def call(self, do, **request):
        with self.lock:
            print(json.dumps({"do": do, **request}), file=self.process.stdin, flush=True)
            return self.receive()


class Lakehouse(contextlib.ExitStack):
    """The catalog is at `url`, and the store at `store_url`. Both listen on `host` only. With None, there are only the readers in Python."""

    def __init__(self, host="127.0.0.1"):
        super().__init__()
        self.host = host
        self.dir = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="weir-lakehouse-")))
        self.s3_properties = {}
        if host is None:
            return
        try:
            self.start_store()
            self.start_catalog()
        except BaseException:
            self.close()
            raise

    def start(self, name, *command, **env):
        log = self.dir / f"{name}.log"
        env |= {"PATH": os.environ["PATH"], "HOME": self.dir, "TMPDIR": self.dir, "TZ": "UTC", "AWS_EC2_METADATA_DISABLED": "true",
                "AWS_REGION": REGION}
        with log.open("w") as errors:
            process = self.enter_context(subprocess.Popen(command, env=env, cwd=self.dir, encoding="utf-8", stdin=subprocess.PIPE,
                                                          stdout=errors if name == "minio" else subprocess.PIPE, stderr=errors))
        self.callback(process.kill)
        return Helper(process, log)

    def start_store(self):
        from botocore.config import Config
        with socket.create_server((self.host, 0)) as free:
            port = free.getsockname()[1]
        self.store_url = f"http://{self.host}:{port}"
        self.start("minio", need_program("minio"), "server", "--address", f"{self.host}:{port}", self.dir / "store", MINIO_ROOT_USER=KEY,
                   MINIO_ROOT_PASSWORD=SECRET, MINIO_BROWSER="off", MINIO_UPDATE="off")

        def is_up():
            with contextlib.suppress(ConnectionError):
                return self.exchange(port, "GET", "/minio/health/cluster")[0] == 200
            return False

        wait_for("MinIO is up", 60, is_up)
        self.s3 = sdk_client("s3", endpoint_url=self.store_url, aws_access_key_id=KEY, aws_secret_access_key=SECRET, region_name=REGION,
                             config=Config(s3={"addressing_style": "path"}))
        self.s3.create_bucket(Bucket=BUCKET)
        self.s3_properties = {"s3.endpoint": self.store_url, "s3.access-key-id": KEY, "s3.secret-access-key": SECRET, "s3.region": REGION,
                              "s3.path-style-access": "true"}

    def start_catalog(self):
        import maven
        maven.prepare("iceberg", "Iceberg.java")
        jars = os.path.join(maven.FOLDER, "iceberg")
        properties = {"type": "jdbc", "uri": f"jdbc:sqlite:{self.dir}/catalog.db", "clients": 1, "jdbc.strict-mode": "true",
                      "jdbc.schema-version": "V1", "warehouse": f"s3://{BUCKET}/warehouse", "io-impl": "org.apache.iceberg.aws.s3.S3FileIO",
                      **self.s3_properties}
        self.java = self.start("java", "java", *maven.THRIFTY, "-Xmx1g", f"-Djava.io.tmpdir={self.dir}",
                               "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", f"{jars}:{jars}/lib/*", "Iceberg", self.host,
                               *(f"{name}={value}" for name, value in properties.items()))
        self.port = self.java.receive()
        self.url = f"http://{self.host}:{self.port}"

    @functools.cached_property
    def python(self):
        expect(os.path.exists(PYTHON), not_installed("build/tools/iceberg"))
        return self.start("readers", PYTHON, "-I", pathlib.Path(__file__).with_name("iceberg_readers.py"))

    def define(self, cluster, name="catalog", *options, url=None, secret=""):
        """Creates the targets NAME and NAME-store. `url` is that of a proxy; `secret` is for the option --auth."""
        env = {**cluster.env, "AWS_ACCESS_KEY_ID": KEY, "AWS_SECRET_ACCESS_KEY": SECRET, "AWS_SESSION_TOKEN": "", "WEIR_ENDPOINT_KEY": secret}
        create = "weirctl", "delivery", "target", "create"
        cluster.run(*create, f"{name}-store", "--s3", self.store_url, "--path-style", env=env)
        cluster.run(*create, name, "--iceberg", url or self.url, "--store", f"{name}-store", *options, env=env)

    # ---- the catalog ----

    def exchange(self, port, method, path, body=None):
        with contextlib.closing(http.client.HTTPConnection(self.host, port, timeout=patient(60))) as connection:
            connection.request(method, path, body, {"Content-Type": "application/json"})
            response = connection.getresponse()
            return response.status, response.read()

    def forward(self, request):
        """Subscriber(lakehouse.forward) is a proxy of the catalog."""
        return self.exchange(self.port, request.method, request.path, request.body)

    def rest(self, method, path, body=None, tolerate=None):
        """The response to a request below /v1/, or None if its status is `tolerate`."""
        status, response = self.exchange(self.port, method, f"/v1/{path}", body and json.dumps(body))
        expect(status < 300 or status == tolerate, f"{method} {path}: {status} {response[:500]}")
        return json.loads(response or "{}") if status < 300 else None

    def create(self, table, columns, required=(), **more):
        """`columns` maps names to Iceberg's types, with IDs from 1. `more` has other members of the request, with _ for -."""
        namespace, name = table.split(".")
        fields = [{"id": number, "name": column, "type": kind, "required": column in required}
                  for number, (column, kind) in enumerate(columns.items(), 1)]
        self.rest("POST", "namespaces", {"namespace": [namespace]}, tolerate=409)
        return self.rest("POST", f"namespaces/{namespace}/tables", {"name": name, "schema": {"type": "struct", "fields": fields},
                                                                    **{key.replace("_", "-"): value for key, value in more.items()}})

    def load(self, table):
        """{"metadata-location": ..., "metadata": ...}, or None if there is no such table."""
        if not os.path.isabs(table):
            *levels, name = table.split(".")
            return self.rest("GET", f"namespaces/{'%1F'.join(levels)}/tables/{name}", tolerate=404)
        hint = pathlib.Path(table, "metadata", "version-hint.text")
        if not hint.exists():
            return None
        file = hint.with_name(f"v{int(hint.read_text())}.metadata.json")
        return {"metadata-location": str(file), "metadata": json.loads(file.read_text())}

    # ---- readers ----

    def rows(self, table, reader="java"):
        """By "java", "clickhouse", "duckdb" or "pyiceberg", which rejects equality deletes. in_order(); empty if there is no such table."""
        loaded = self.load(table)
        if loaded is None:
            return []
        if reader == "java":
            return in_order(self.java.call("read", table=str(table)))
        return in_order(self.python.call(reader, metadata=loaded["metadata-location"], s3=self.s3_properties))

    def agreed_rows(self, table):
        """Of a table at rest, by all readers that apply its kind of deletes."""
        java = self.rows(table)
        by_position = (self.load(table) or {}).get("metadata", {}).get("properties", {}).get("weir.delete-files") == "position"
        for reader in ("clickhouse", "duckdb", "pyiceberg") if by_position else ("clickhouse",):
            rows = self.rows(table, reader)
            expect(java == rows, f"Java reads {len(java)} rows and {reader} {len(rows)}; the first difference: "
                                 f"{next((pair for pair in zip(java, rows) if pair[0] != pair[1]), None)}")
        return java

    def audit(self, table):
        """Fails if a manifest's counts, bounds or partition values disagree with a file. Returns [files, manifests]."""
        return self.python.call("audit", metadata=self.load(table)["metadata-location"], s3=self.s3_properties)

    # ---- another writer: False if it lost against other commits, or had nothing to do ----

    def append(self, table, rows):
        return self.python.call("append", url=self.url, table=table, rows=rows, s3=self.s3_properties)

    def add_file(self, table, rows, has_ids=True, **options):
        """A Parquet file that pyarrow writes with these options."""
        return self.python.call("add_file", url=self.url, table=table, rows=rows, has_ids=has_ids, options=options, s3=self.s3_properties)

    def compact(self, table):
        """False after a conflict: Weir has deleted rows of its files, or replaced the files. Also, when Iceberg 1.10 retries a commit,
        it requires the obsolete delete files that its first attempt dropped, but does not look for them in manifests that were merged."""
        try:
            return self.java.call("compact", table=str(table))
        except Failed as problem:
            if not re.search("Missing required files to delete|found new position delete for replaced data file", str(problem)):
                raise
            return False

    def rewrite_manifests(self, table):
        return self.java.call("rewrite-manifests", table=str(table))

    def expire(self, table):
        """All snapshots but the newest, with their files."""
        return self.java.call("expire", table=str(table))
