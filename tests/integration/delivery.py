#!/usr/bin/env python3
"""Deliveries of real processes: every record is in exactly one object, whatever happens to the workers.

Numbered lines are put while workers are killed at random moments and frozen beyond their term, shards are split and merged, the
definitions change and requests arrive late. One worker's clock is an hour ahead, the other's an hour behind. Then every object is read.

Once into a directory, and once into a real S3 store: garage, which ignores conditions. --store garage, minio or seaweedfs runs only
the case with that store. It all runs in a network that has only loopback.

--main runs the main cases: into a directory, with the machine's own clock. They need nothing but Python.

--kills N goes on until workers were killed so often, and --servers yes kills controllers and brokers as well: for long runs. With
--store, --large yes puts objects that are uploaded in parts instead, and kills workers between those. --formats yes adds a
delivery for each other format, and needs pyarrow.

usage: delivery.py --bin DIR [--main] [--only WORDS] [--seconds N | --kills N] [--store NAME [--large yes]] [--servers yes] [--formats yes]"""
import base64
import collections
import contextlib
import glob
import json
import os
import random
import re
import secrets
import shutil
import signal
import subprocess
import sys
import tempfile
import threading
import time
import unittest.mock
from concurrent.futures import ThreadPoolExecutor

from cluster import FAKETIME, Cluster, Failed, Skipped, alone, arguments_of, expect, not_installed, run_all, wait_until, with_modules
from objects import FORMATS, rows_of
from tools import tool
from way import Way

WORKERS = 2
KEY, SECRET = "GK" + "01234567" * 3, "0123456789abcdef" * 4
SERVERS = []  # not empty: they are killed, too
SKEWED = []  # not empty: the workers' clocks are wrong
DELIVERIES = {"plain": ("--interval", "0ms"), "parts": ("--interval", "300ms", "--compression", "gzip", "--partition", "k=.k")}
PROGRAMS = {"garage": "garage", "minio": "minio", "seaweedfs": "weed"}  # of the S3 stores


# ---- where objects go ----


class Folder:
    """A target that is a folder."""

    def __init__(self, cluster):
        self.path = os.path.join(cluster.dir, "lake")
        os.mkdir(self.path)
        self.bucket = ()
        cluster.run("weirctl", "delivery", "target", "create", "lake", "--folder", self.path)

    def objects(self, prefix):
        for at, _, files in os.walk(os.path.join(self.path, prefix)):
            for name in files:
                if not name.endswith(".part"):
                    with open(os.path.join(at, name), "rb") as file:
                        yield os.path.relpath(os.path.join(at, name), self.path), file.read()

    def sizes(self, prefix=""):
        """{name: bytes}, also of unfinished files."""
        found = {}
        for at, _, files in os.walk(os.path.join(self.path, prefix)):
            for name in files:
                with contextlib.suppress(FileNotFoundError):
                    found[os.path.relpath(os.path.join(at, name), self.path)] = os.path.getsize(os.path.join(at, name))
        return found

    def read(self, name):
        """None if there is no such object."""
        with contextlib.suppress(FileNotFoundError), open(os.path.join(self.path, name), "rb") as file:
            return file.read()
        return None

    def write(self, name, body):
        with tempfile.NamedTemporaryFile(dir=os.path.dirname(self.path), delete=False) as file:
            file.write(body)
        os.rename(file.name, os.path.join(self.path, name))

    def delete(self, name):
        os.unlink(os.path.join(self.path, name))


class Store:
    """A real store on loopback, with a bucket `lake`."""
    port = 9200

    def __init__(self, program):
        self.home, self.program = tempfile.mkdtemp(prefix="weir-store-"), program
        self.bucket, self.env = ("--bucket", "lake"), dict(os.environ, TMPDIR=self.home)
        command = self.prepare()
        with open(os.path.join(self.home, "log"), "wb") as log:
            self.process = subprocess.Popen(command, env=self.env, stdout=log, stderr=log)
        self.finish()

    def finish(self):
        def there():
            from botocore.exceptions import BotoCoreError, ClientError  # pylint: disable=import-outside-toplevel
            try:
                return self.client().create_bucket(Bucket="lake")
            except (BotoCoreError, ClientError):
                return None
        wait_until(there, 60, "the store does not come up")

    def define(self, cluster, name="lake", port=None):
        env = {**cluster.env, "AWS_ACCESS_KEY_ID": KEY, "AWS_SECRET_ACCESS_KEY": SECRET, "AWS_SESSION_TOKEN": ""}
        cluster.run("weirctl", "delivery", "target", "create", name, "--s3", f"http://127.0.0.1:{port or self.port}", "--region", "us-east-1",
                    "--path-style", env=env)

    def client(self):
        import boto3  # pylint: disable=import-outside-toplevel
        from botocore.config import Config  # pylint: disable=import-outside-toplevel
        return boto3.client("s3", endpoint_url=f"http://127.0.0.1:{self.port}", aws_access_key_id=KEY, aws_secret_access_key=SECRET,
                            region_name="us-east-1", config=Config(s3={"addressing_style": "path"}))

    def objects(self, prefix):
        client = self.client()
        for page in client.get_paginator("list_objects_v2").paginate(Bucket="lake", Prefix=prefix):
            for row in page.get("Contents", ()):
                yield row["Key"], client.get_object(Bucket="lake", Key=row["Key"])["Body"].read()

    def sizes(self, prefix=""):
        """{name: bytes}"""
        pages = self.client().get_paginator("list_objects_v2").paginate(Bucket="lake", Prefix=prefix)
        return {row["Key"]: row["Size"] for page in pages for row in page.get("Contents", ())}

    def read(self, name):
        """None if there is no such object."""
        client = self.client()
        with contextlib.suppress(client.exceptions.NoSuchKey):
            return client.get_object(Bucket="lake", Key=name)["Body"].read()
        return None

    def write(self, name, body):
        self.client().put_object(Bucket="lake", Key=name, Body=body)

    def delete(self, name):
        self.client().delete_object(Bucket="lake", Key=name)

    def uploads(self):
        """In parts, under way or left."""
        return self.client().list_multipart_uploads(Bucket="lake").get("Uploads", [])

    def close(self):
        self.process.kill()  # nothing of it is wanted any more
        self.process.wait()
        shutil.rmtree(self.home, ignore_errors=True)


class Garage(Store):
    def prepare(self):
        self.env["GARAGE_CONFIG_FILE"] = os.path.join(self.home, "garage.toml")
        with open(self.env["GARAGE_CONFIG_FILE"], "w", encoding="utf-8") as file:
            file.write(f'metadata_dir = "{self.home}/meta"\ndata_dir = "{self.home}/data"\ndb_engine = "sqlite"\n'
                       f'replication_factor = 1\nrpc_bind_addr = "127.0.0.1:9201"\nrpc_public_addr = "127.0.0.1:9201"\n'
                       f'rpc_secret = "{secrets.token_hex(32)}"\n'
                       f'[s3_api]\ns3_region = "us-east-1"\napi_bind_addr = "127.0.0.1:{self.port}"\n')
        return [self.program, "server"]

    def finish(self):
        wait_until(lambda: self.run("status", check=False).returncode == 0, 60, "garage does not come up")
        node = self.run("node", "id", "-q").stdout.split("@")[0]
        for command in (f"layout assign -z dc1 -c 1G {node}", "layout apply --version 1", f"key import --yes {KEY} {SECRET} -n weir",
                        "bucket create lake", "bucket allow --read --write --owner lake --key weir"):
            self.run(*command.split())

    def run(self, *words, check=True):
        return subprocess.run([self.program, *words], env=self.env, capture_output=True, text=True, check=check, timeout=30)


class Minio(Store):
    def prepare(self):
        self.env.update(MINIO_ROOT_USER=KEY, MINIO_ROOT_PASSWORD=SECRET, MINIO_BROWSER="off", MINIO_UPDATE="off")
        return [self.program, "server", "--address", f"127.0.0.1:{self.port}", os.path.join(self.home, "data")]

    def uploads(self):  # which it lists by whole names alone
        return glob.glob(os.path.join(self.home, "data", ".minio.sys", "multipart", "*", "*"))


class Seaweedfs(Store):
    def prepare(self):
        config = os.path.join(self.home, "s3.json")
        with open(config, "w", encoding="utf-8") as file:
            json.dump({"identities": [{"name": "weir", "credentials": [{"accessKey": KEY, "secretKey": SECRET}],
                                       "actions": ["Admin", "Read", "Write", "List"]}]}, file)
        data = os.path.join(self.home, "data")
        os.mkdir(data)
        return [self.program, "server", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", f"-dir={data}", "-filer", "-s3", f"-s3.port={self.port}",
                f"-s3.config={config}", "-master.telemetry=false"]


def start_store(name):
    """One of PROGRAMS. The caller closes it."""
    return {"garage": Garage, "minio": Minio, "seaweedfs": Seaweedfs}[name](tool(PROGRAMS[name]))


def lines_of(store, prefix):
    """How often each number is there; within an object they rise, key by key."""
    seen, objects = collections.Counter(), 0
    for name, body in store.objects(prefix):
        last = {}
        objects += 1
        for row in rows_of(name, body):
            expect(last.get(row["k"], -1) < row["n"], f"{name}: {row} stands behind {last.get(row['k'])}")
            last[row["k"]] = row["n"]
            seen[row["n"]] += 1
    return seen, objects


# ---- what happens meanwhile ----


class Workers(threading.Thread):
    """Kills workers at random moments, and freezes one for longer than its term. They are this thread's own processes, so that a kill
    costs no more than a start."""

    def __init__(self, cluster, seconds, kills):
        super().__init__()
        self.servers = [name for name in cluster.names() if SERVERS]
        self.cluster, self.until, self.kills, self.killed, self.problem = cluster, time.monotonic() + seconds, kills, 0, None
        self.processes = {}
        for number in range(1, WORKERS + 1):
            cluster.local("kill", f"delivery-{number}")
            self.begin(number)

    def begin(self, number):
        home = os.path.join(self.cluster.dir, f"delivery-{number}")
        clock = {"LD_PRELOAD": FAKETIME, "FAKETIME": "+1h" if number == 1 else "-1h", "FAKETIME_DONT_FAKE_MONOTONIC": "1",
                 "DONT_FAKE_MONOTONIC": "1", "FAKETIME_FORCE_MONOTONIC_FIX": "0"} if SKEWED else {}
        with open(os.path.join(home, "log"), "ab") as log:
            self.processes[number] = subprocess.Popen([os.path.join(self.cluster.bin, "weir-delivery"), "--config", os.path.join(home, "config")],
                                                      stdout=log, stderr=log, env=os.environ | clock)

    def kill(self, number):
        self.processes[number].kill()
        self.processes[number].wait()
        self.begin(number)
        self.killed += 1

    def goes_on(self):
        return self.killed < self.kills if self.kills else time.monotonic() < self.until

    def run(self):
        frozen, thaw = self.processes[2], time.monotonic() + 11
        frozen.send_signal(signal.SIGSTOP)
        try:
            while self.goes_on():
                time.sleep(random.choice((0.1, 0.8, 1.6)) * random.random() + 0.05)  # a worker writes 0.6 s after its start
                if self.servers and random.random() < 0.05:
                    name = random.choice(self.servers)
                    self.cluster.local("kill", name)
                    time.sleep(random.uniform(0, 2))
                    self.cluster.local("start", name)
                self.kill(1 if thaw else random.randint(1, WORKERS))
                if thaw and time.monotonic() > thaw:
                    frozen.send_signal(signal.SIGCONT)
                    thaw = None
        except (Failed, subprocess.SubprocessError, OSError) as problem:
            self.problem = problem
        frozen.send_signal(signal.SIGCONT)

    def close(self):
        for process in self.processes.values():
            process.kill()
            process.wait()


def put_lines(cluster, first, goes_on):
    """In pieces; the number behind the last line."""
    count = first
    while goes_on():
        cluster.run("weir", "put", "numbers", "--quiet",
                    stdin="".join(f'{{"k": {i % 7}, "n": {i}}}\n' for i in range(count, count + 200)))
        count += 200
        time.sleep(0.05)
    return count


@contextlib.contextmanager
def old_cluster(bin_dir):
    """Its certificates are valid since two hours ago."""
    expect(os.path.exists(FAKETIME) or not SKEWED, not_installed("faketime"))
    with tempfile.TemporaryDirectory() as shim:
        if SKEWED:
            with open(os.path.join(shim, "openssl"), "w", encoding="utf-8") as file:
                file.write(f'#!/bin/sh\nLD_PRELOAD={FAKETIME} FAKETIME=-2h exec {shutil.which("openssl")} "$@"\n')
            os.chmod(file.name, 0o755)
        with unittest.mock.patch.dict(os.environ, PATH=f"{shim}:{os.environ['PATH']}"), \
                Cluster(bin_dir, controllers=3 if SERVERS else 1, deliveries=WORKERS) as cluster:
            yield cluster


def once(cluster, store, seconds, kills, way=None):
    cluster.create("numbers", shards=2)
    for name, words in DELIVERIES.items():
        cluster.run("weirctl", "delivery", "create", name, "--stream", "numbers", "--target", "lake", *store.bucket, *words, "--prefix",
                    "parts/k=!{partitionKeyFromQuery:k}/!{timestamp:yyyy}/" if name == "parts" else f"{name}/")
    trouble = Workers(cluster, seconds, kills)
    try:
        return disturbed(cluster, store, trouble, seconds, way)
    finally:
        trouble.kills = trouble.until = 0
        trouble.join()
        trouble.close()


def disturbed(cluster, store, trouble, seconds, way):
    trouble.start()
    half = time.monotonic() + seconds / 2
    count = put_lines(cluster, 0, lambda: time.monotonic() < half)
    cluster.run("weirctl", "shard", "split", "numbers", "0")
    cluster.run("weirctl", "delivery", "update", "plain", "--prefix", "plain/later/")
    count = put_lines(cluster, count, lambda: time.monotonic() < half + seconds / 4)
    cluster.run("weirctl", "shard", "merge", "numbers", "3", "1")
    more = put_lines(cluster, count, trouble.is_alive)
    expect(trouble.problem is None, f"the workers could not be disturbed: {trouble.problem}")
    said, late = [], way.let_late_ones_arrive() if way else 0
    for prefix in DELIVERIES:
        last = {}

        def complete(prefix=prefix, last=last):
            last["seen"], last["objects"] = lines_of(store, prefix)
            return len(last["seen"]) == more
        wait_until(complete, 60 + trouble.killed / 4, lambda last=last, prefix=prefix:
                   f"{prefix}: {more - len(last['seen'])} of {more} lines are missing: {cluster.run('weirctl', 'delivery', 'list').stdout}")
        doubled = [n for n, times in last["seen"].items() if times != 1]
        expect(not doubled, f"{prefix}: {len(doubled)} lines are there more than once: {doubled[:5]}")
        said.append(f"{last['objects']} objects")
    return f"{more} lines once each in {', '.join(said)}, {trouble.killed} workers killed, {late} requests late"


# ---- the tests ----


def into_a_folder(bin_dir, seconds, kills):
    with old_cluster(bin_dir) as cluster:
        return once(cluster, Folder(cluster), seconds, kills)


def errors_stay_with_their_delivery(bin_dir):
    """Deliveries whose names begin alike keep their errors in one place, and are redriven at the same time. No key stops one."""
    with Cluster(bin_dir, controllers=1, deliveries=1) as cluster:
        store, names = Folder(cluster), ("raw", "raw-2", "raw-eu")
        for name in names:
            cluster.create(name, shards=1)
            cluster.run("weirctl", "delivery", "create", name, "--stream", name, "--target", "lake", "--interval", "0ms",
                        "--prefix", f"to-{name}/!{{partitionKeyFromQuery:k}}/", "--partition", "k=.k")
            cluster.run("weir", "put", name, "--quiet", stdin=json.dumps({"k": name * 100}) + '\n{"k": "short"}\n')
        wait_until(lambda: len(list(store.objects("errors"))) == 3 and all(list(store.objects(f"to-{name}")) for name in names), 30,
                   lambda: f"a long key holds them up: {cluster.run('weirctl', 'delivery', 'list').stdout}")
        wait_until(lambda: cluster.json("weirctl", "delivery", "describe", "raw")["report"]["behind_records"] == 0, 30, "it is behind")
        with ThreadPoolExecutor() as pool:
            said = list(pool.map(lambda name: cluster.run("weirctl", "delivery", "redrive", name, check=False).stdout, names))
        expect(all("1 records of 1 objects" in text for text in said), f"{said}")
        for name in names:
            keys = [json.loads(line)["k"] for line in cluster.run("weir", "get", name).stdout.splitlines()]
            expect(keys == [name * 100, "short"], f"{name} has {keys}")
            again = [body for key, body in store.objects("errors") if re.search(rf"/{name}-1-\d{{4}}-[-\w]+$", key)]
            expect([json.loads(base64.b64decode(json.loads(body)["rawData"]))["k"] for body in again] == [name * 100], f"{name} has {again}")


def operated(bin_dir):
    """Memory that is short, thousands of partitions, a target that is broken for a while, a rewind."""
    with Cluster(bin_dir, controllers=1, deliveries=1) as cluster:
        store = Folder(cluster)
        cluster.configure("delivery-1", "memory = 16MiB")
        cluster.create("numbers", shards=1)
        base = ("--stream", "numbers", "--target", "lake", "--interval")
        cluster.run("weirctl", "delivery", "create", "slow", *base, "1h", "--prefix", "slow/")
        cluster.run("weirctl", "delivery", "create", "parts", *base, "500ms", "--prefix", "parts/!{partitionKeyFromQuery:k}/",
                    "--partition", "k=.k")
        pad = "x" * 10000
        cluster.run("weir", "put", "numbers", "--quiet", stdin="".join(f'{{"k": {i % 300}, "n": {i}, "pad": "{pad}"}}\n' for i in range(3000)))
        wait_until(lambda: len(lines_of(store, "slow")[0]) > 1000, 30,
                   lambda: f"with little memory nothing is written: {cluster.run('weirctl', 'delivery', 'list').stdout}")
        wait_until(lambda: len(lines_of(store, "parts")[0]) == 3000, 60, lambda: "partitions are missing")
        expect(lines_of(store, "parts")[1] >= 300, "each partition has an object of its own")
        expect("delivery-1: ok" in cluster.run("weirctl", "delivery", "test", "parts").stdout, "the target does not work")
        cluster.run("weir", "put", "numbers", "--quiet", stdin='{"n": -1}\n')
        errors = []
        wait_until(lambda: errors.extend(body for _, body in store.objects("errors")) or errors, 20, "no error record is written")
        expect(b"rawData" in errors[0], f"an error record is {errors[0]}")
        expect("0 records" in cluster.run("weirctl", "delivery", "redrive", "parts", "--since", "2100-01-01").stdout, "later errors are put")
        expect("1 records of 1 objects" in cluster.run("weirctl", "delivery", "redrive", "parts", check=False).stdout, "the error is not put again")

        cluster.run("weirctl", "delivery", "pause", "slow")
        cluster.run("weirctl", "delivery", "delete", "slow")
        cluster.run("weirctl", "delivery", "target", "update", "lake", "--folder", "/proc/nowhere")
        cluster.run("weirctl", "delivery", "rewind", "parts", "--from", "trim-horizon")
        wait_until(lambda: cluster.json("weirctl", "delivery", "describe", "parts")["state"] == "waiting", 30, "nobody is troubled")
        said = cluster.json("weirctl", "delivery", "describe", "parts")["report"]["trouble"]
        expect("/proc/nowhere" in said, f"the trouble does not say where: {said}")
        cluster.run("weirctl", "delivery", "target", "update", "lake", "--folder", store.path)
        wait_until(lambda: set(lines_of(store, "parts")[0].values()) == {2}, 90, lambda: "a rewind delivers everything once more: "
                   f"{collections.Counter(lines_of(store, 'parts')[0].values())}")


def beside_dead_targets(bin_dir):
    """They have far more to deliver than the worker has memory."""
    with Cluster(bin_dir, controllers=1, deliveries=1) as cluster:
        store = Folder(cluster)
        cluster.configure("delivery-1", "memory = 16MiB")
        cluster.create("numbers", shards=4)
        cluster.run("weir", "put", "numbers", "--quiet", stdin="".join(f'{{"k": 0, "n": {i}, "pad": "{"x" * 10000}"}}\n' for i in range(3000)))
        cluster.run("weirctl", "delivery", "target", "create", "dead", "--folder", "/proc/nowhere")
        base = ("--stream", "numbers", "--interval", "1s")
        for name in ("first", "second"):
            cluster.run("weirctl", "delivery", "create", name, *base, "--target", "dead", "--prefix", f"{name}/")
            wait_until(lambda name=name: cluster.json("weirctl", "delivery", "describe", name)["state"] == "waiting", 60, f"{name} has no trouble")
        cluster.run("weirctl", "delivery", "create", "good", *base, "--target", "lake", "--prefix", "good/")
        wait_until(lambda: len(lines_of(store, "good")[0]) == 3000, 120, "it waits for the others' targets")
        cluster.run("weirctl", "delivery", "target", "update", "dead", "--folder", store.path)
        for name in ("first", "second"):
            wait_until(lambda name=name: lines_of(store, name)[0] == collections.Counter(range(3000)), 120, f"{name} has not each line once")


def in_parts(cluster, store, kills):
    """Objects of 40 MiB, whose uploads are cut off; nothing of those is left, and each line is there once."""
    cluster.create("large", shards=1)
    cluster.run("weirctl", "delivery", "create", "large", "--stream", "large", "--target", "lake", *store.bucket, "--interval", "1h", "--size", "40MiB",
                "--prefix", "large/")
    pad, count = "x" * 200000, 0
    for _ in range(9):
        cluster.run("weir", "put", "large", "--quiet", stdin="".join(f'{{"k": 0, "n": {n}, "pad": "{pad}"}}\n' for n in range(count, count + 100)))
        count += 100
    for _ in range(kills // WORKERS):
        wait_until(store.uploads, 60, "nothing is uploaded in parts")
        for number in range(1, WORKERS + 1):
            cluster.local("kill", f"delivery-{number}")
        for number in range(1, WORKERS + 1):
            cluster.local("start", f"delivery-{number}")
    cluster.run("weirctl", "delivery", "update", "large", "--interval", "1s")  # cuts what is open
    last = {}

    def complete():
        last["seen"], last["objects"] = lines_of(store, "large")
        return len(last["seen"]) == count
    wait_until(complete, 240, lambda: f"{count - len(last['seen'])} of {count} lines are missing: {cluster.run('weirctl', 'delivery', 'list').stdout}")
    wait_until(lambda: not store.uploads(), 30, lambda: f"uploads are left: {store.uploads()}")
    expect(max(last["seen"].values()) == 1, "lines are there more than once")
    return f"{count} lines in {last['objects']} objects, {kills} workers killed while something was uploaded"


def refused_upload(cluster, store, way):
    """An upload in parts that the store does not put together is given up by a request without a body, and made again. It gets
    through though every third request is refused, and the store takes no part that was changed on the way."""
    way.garbles = lambda _: "DELETE" in dict(way.seen) and len(way.seen) % 3 != 2
    way.refuses = lambda method, path: len(way.seen) % 3 == 0 or (method == "POST" and "uploadId" in path and "DELETE" not in dict(way.seen))
    cluster.create("large", shards=1)
    cluster.run("weir", "put", "large", "--quiet", stdin="".join(f'{{"k": 0, "n": {n}, "pad": "{"x" * 200000}"}}\n' for n in range(180)))
    cluster.run("weirctl", "delivery", "create", "large", "--stream", "large", "--target", "lake", *store.bucket, "--interval", "1h", "--size", "33MiB",
                "--prefix", "large/")
    wait_until(lambda: lines_of(store, "large")[1] == 1, 120, "the upload is not made again")
    expect(dict(way.seen)["DELETE"] == 0 and not store.uploads(), f"the first upload was not given up: {way.seen}")
    expect(way.garbled == 1, "no part was garbled")
    cluster.run("weirctl", "delivery", "delete", "large")
    way.refuses, way.garbles = lambda *_: False, lambda _: True


def into_a_store(bin_dir, seconds, kills, name, large):
    store = start_store(name)
    try:
        with old_cluster(bin_dir) as cluster, Way(store.port) as way:
            store.define(cluster, port=None if large else way.port)
            if large:
                return in_parts(cluster, store, kills or 20)
            refused_upload(cluster, store, way)
            way.late = 0.05
            return once(cluster, store, seconds, kills, way)
    finally:
        store.close()


def store_program(name="garage"):
    """For benchmarks: (path, "") or (None, the reason why it is not here)."""
    try:
        return tool(PROGRAMS[name]), ""
    except (Failed, Skipped) as reason:
        return None, str(reason)


def main():
    once_each, errors, operations = "each record once in a folder", "errors stay with their delivery", "little memory, many partitions, trouble, a rewind"
    arguments = arguments_of(__doc__, "--only", "--seconds", "--kills", "--store", "--servers", "--large", "--formats",
                             main=(once_each, errors, operations))
    seconds, kills, name = float(arguments.seconds or 14), int(arguments.kills or 0), arguments.store or "garage"
    SERVERS.extend([arguments.servers] if arguments.servers else [])
    if not arguments.main:
        SKEWED.append(True)
        with_modules(["boto3"], ["boto3"])
    if arguments.formats:
        with_modules(["pyarrow"], ["pyarrow"])
        DELIVERIES.update({name: ("--interval", "500ms", *words) for name, words in FORMATS.items()})
    alone()
    tests = [] if arguments.store else [
        (once_each, lambda: into_a_folder(arguments.bin, seconds, kills)),
        (operations, lambda: operated(arguments.bin)),
        (errors, lambda: errors_stay_with_their_delivery(arguments.bin)),
        ("a delivery goes on beside those whose targets are dead", lambda: beside_dead_targets(arguments.bin))]
    tests.append((f"each record once in a real store, {name}", lambda: into_a_store(arguments.bin, seconds, kills, name, arguments.large)))
    return run_all(tests, arguments.only)


if __name__ == "__main__":
    sys.exit(main())
