#!/usr/bin/env python3
"""Nothing stops a delivery for good: corrected definitions, records that a target refuses, redrives, and what S3 stores need. The
store, the search service and the function are small servers of this program.

It runs in a network that has only loopback.

usage: delivery_trouble.py --bin DIR [--only WORD]"""
import base64
import collections
import gzip
import hashlib
import hmac
import http.server
import json
import os
import pathlib
import random
import re
import threading
import time
import urllib.parse
import urllib.request

from cluster import Cluster, alone, arguments_of, expect, run_all, wait_until, with_modules
from delivery_targets import Server, free_port, serve, trouble
from firehose import channel_call
from harness.retries import sdk_client
from tools import run_main


class Rig:
    """A cluster with one worker, and the folder target `lake`."""

    def __init__(self, cluster):
        self.cluster, self.lake = cluster, pathlib.Path(cluster.dir, "lake")
        self.lake.mkdir()
        self.metrics = f"127.0.0.1:{free_port()}"
        cluster.configure("delivery-1", f"metrics-listen = {self.metrics}")
        self.ctl("target", "create", "lake", "--folder", str(self.lake))

    def ctl(self, *words, check=True, **env):
        return self.cluster.run("weirctl", "delivery", *words, check=check, env={**self.cluster.env, "AWS_SESSION_TOKEN": "", **env})

    def client(self, service):
        env = self.cluster.env
        return sdk_client(service, endpoint_url=env["WEIR_KINESIS_ENDPOINT"], verify=env["AWS_CA_BUNDLE"], region_name=env["AWS_REGION"],
                          aws_access_key_id=env["AWS_ACCESS_KEY_ID"], aws_secret_access_key=env["AWS_SECRET_ACCESS_KEY"])

    def deliver(self, name, records, *options, interval="500ms"):
        """The records are there first, so that they are one window."""
        self.cluster.create(name, shards=1)
        self.put(name, records)
        self.ctl("create", name, "--stream", name, "--interval", interval, "--error-prefix", f"{name}-errors/", *options)

    def put(self, name, records):
        lines = [record if isinstance(record, str) else json.dumps(record) for record in records]
        self.cluster.run("weir", "put", name, "--key", "k", "--quiet", stdin="".join(line + "\n" for line in lines))

    def lines(self, folder):
        files = [path for path in (self.lake / folder).rglob("*") if path.is_file() and path.suffix not in (".part", ".redriven")]
        return sorted(line for path in files for line in path.read_text().splitlines())

    def errors(self, name):
        return sorted(base64.b64decode(json.loads(line)["rawData"]).decode() for line in self.lines(f"{name}-errors"))

    def wait(self, name, what, wanted):
        """Until what() gives `wanted` and the delivery has nothing left that could change that."""
        def is_done():
            return what() == wanted and self.cluster.json("weirctl", "delivery", "describe", name)["report"]["behind_records"] == 0
        wait_until(is_done, 40, lambda: f"{str(what())[:400]}, not {str(wanted)[:400]}: {self.ctl('list').stdout}")
        expect(what() == wanted, f"{str(what())[:400]} after it was right")

    def waits(self, name, part):
        trouble(self.cluster, name, part)

    def kill_worker(self):
        self.cluster.local("kill", "delivery-1")
        self.cluster.local("start", "delivery-1")

    def failing(self):
        """The commands that weirctl health suggests for deliveries."""
        report = json.loads(self.cluster.run("weirctl", "health", "--json", "--timeout", "30s", check=False).stdout)
        expect(report["deliveries_checked"], report)
        return [finding["command"] for finding in report["findings"] if finding["code"] == "delivery_failing"]

    def waiting_seconds(self, name):
        with urllib.request.urlopen(f"http://{self.metrics}/metrics", timeout=10) as page:
            found = re.search(rf'^weir_delivery_waiting_seconds{{delivery="{name}"}} (\S+)', page.read().decode(), re.M)
        return found and float(found.group(1))


# ---- a store ----


class S3(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def is_signed(self):
        scope, names, signature = re.search(r"Credential=[^/]+/(\S+), *SignedHeaders=(\S+), *Signature=(\w+)", self.headers["Authorization"]).groups()
        path, _, query = self.path.partition("?")
        names = names.split(";")
        text = "\n".join([self.command, path, query, *(f"{name}:{self.headers[name]}" for name in names), "", ";".join(names),
                          self.headers["x-amz-content-sha256"]])
        key = b"AWS4secret"
        for part in [*scope.split("/"), f"AWS4-HMAC-SHA256\n{self.headers['x-amz-date']}\n{scope}\n{hashlib.sha256(text.encode()).hexdigest()}"]:
            key = hmac.digest(key, part.encode(), "sha256")
        return key.hex() == signature and all(name.lower() in names for name in self.headers if name.lower().startswith("x-amz-"))

    def respond(self, store, key, body):
        if not self.is_signed():
            return 403, "SignatureDoesNotMatch"
        if re.split("[/?]", key)[0] != "raw":
            return (301, "PermanentRedirect") if key.startswith("far/") else (404, "NoSuchBucket")
        if reply := store.reply_to(self.command, key):
            return reply
        if self.command == "GET" and store.read_error:
            return store.read_error
        if self.command == "GET" and "list-type=2" in key:
            prefix = "raw/" + key.partition("&prefix=")[2]
            found = "".join(f"<Contents><Key>{name[4:]}</Key></Contents>" for name in sorted(store.objects) if name.startswith(prefix))
            return 200, f"<ListBucketResult>{found}</ListBucketResult>".encode()
        if self.command == "GET":
            return (200, store.objects[key]) if key in store.objects else (404, "NoSuchKey")
        if self.command == "DELETE":
            store.objects.pop(key, None)
            return 204, ""
        if any(part.strip() in ("", ".", "..") for part in key.split("/")):
            return 400, "XMinioInvalidObjectName"
        code = store.code_of(key)
        if code in (200, 500):  # a store may fail after it has taken the object
            store.objects[key], store.headers[key] = body, self.headers
        return code, {200: "", 403: "AccessDenied", 500: "InternalError"}[code]

    def do_PUT(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        code, reply = self.respond(self.server.store, urllib.parse.unquote(self.path[1:]), body)
        text = f"<Error><Code>{reply}</Code></Error>".encode() if code >= 300 else reply or b""
        self.send_response(code)
        self.send_header("x-amz-bucket-region", "eu-west-3")
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    do_GET = do_DELETE = do_PUT

    def log_message(self, *_):
        pass


class Store:
    """The target `name`, with the bucket `raw`. code_of(key) is the response to a PUT, and reply_to() can replace any."""

    def __init__(self, rig, name, port=0, **env):
        self.objects, self.headers, self.code_of = {}, {}, lambda _: 200
        self.read_error, self.reply_to = None, lambda _method, _key: None
        server = Server(("127.0.0.1", port), S3)
        server.store = self
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.url = f"http://127.0.0.1:{server.server_port}"
        rig.ctl("target", "create", name, "--s3", self.url, AWS_ACCESS_KEY_ID="key", AWS_SECRET_ACCESS_KEY="secret", **env)

    def lines(self, prefix="raw/"):
        return sorted(line for key, body in list(self.objects.items()) if key.startswith(prefix) for line in body.decode().splitlines())


def keyed(count):
    return sorted(json.dumps({"k": n}) for n in range(count))


def corrected_twice(rig):
    """A wrong bucket, then a prefix that the store denies, with a new worker each time. The backup of all records was written before."""
    store = Store(rig, "twice")
    store.code_of = lambda key: 403 if key.startswith("raw/denied/") else 200
    rig.deliver("twice", keyed(20), "--target", "twice", "--bucket", "rwa", "--backup", "lake", "--backup-all", "--backup-prefix", "twice-all/")
    rig.waits("twice", "no bucket rwa")
    wait_until(lambda: rig.waiting_seconds("twice"), 30, "the metric does not show that it waits")
    wait_until(lambda: rig.failing() == ["weirctl delivery describe twice"], 30, "weirctl health does not name it")
    expect("no bucket rwa" in rig.ctl("test", "twice", check=False).stdout, "the test passes")
    rig.kill_worker()
    rig.ctl("update", "twice", "--bucket", "raw", "--prefix", "denied/")
    rig.waits("twice", "AccessDenied")
    expect("AccessDenied" in rig.ctl("test", "twice", check=False).stdout, "the test does not try the prefix")
    rig.kill_worker()
    rig.ctl("update", "twice", "--partition", "k=.k", "--prefix", "good/!{partitionKeyFromQuery:k}/")
    rig.wait("twice", lambda: (store.lines(), len(store.objects), rig.lines("twice-all")), (keyed(20), 20, keyed(20)))
    wait_until(lambda: rig.waiting_seconds("twice") == 0, 30, "the metric still shows that it waits")
    wait_until(lambda: not rig.failing(), 30, "weirctl health still names it")


def killed_after_a_move(rig):
    """The next worker goes on under the version that the window has moved to, although the first one works by now."""
    store = Store(rig, "moved")
    store.code_of = lambda key: 403 if key.startswith("raw/first/") else 500
    rig.deliver("moved", keyed(3), "--target", "moved", "--bucket", "raw", "--prefix", "first/")
    rig.waits("moved", "AccessDenied")
    rig.ctl("update", "moved", "--prefix", "second/")
    rig.waits("moved", "InternalError")
    rig.cluster.local("kill", "delivery-1")
    rig.ctl("update", "moved", "--prefix", "third/")
    store.code_of = lambda _: 200
    rig.cluster.local("start", "delivery-1")
    rig.put("moved", ["later"])
    rig.wait("moved", lambda: (store.lines("raw/second/"), store.lines("raw/third/"), store.lines("raw/first/")), (keyed(3), ["later"], []))


def the_cluster_comes_back(rig):
    """An error of its source is shown while it lasts, and no longer."""
    def state():
        return rig.cluster.json("weirctl", "delivery", "describe", "back")["state"]
    rig.deliver("back", ["before"], "--target", "lake", "--prefix", "back/")
    rig.wait("back", lambda: rig.lines("back"), ["before"])
    rig.cluster.local("kill", "controller-1")
    log = pathlib.Path(rig.cluster.dir, "delivery-1", "log")
    wait_until(lambda: "warning delivery: back: " in log.read_text(), 30, "the worker does not miss the controller")
    rig.cluster.local("start", "controller-1")
    rig.put("back", ["later"])
    rig.wait("back", lambda: rig.lines("back"), ["before", "later"])
    wait_until(lambda: state() == "idle" and "weirctl delivery describe back" not in rig.failing(), 30, lambda: rig.ctl("list").stdout)
    rig.cluster.run("weirctl", "stream", "delete", "back")
    rig.waits("back", "'back'")
    rig.ctl("delete", "back")


def released(rig):
    """What the old place may have, or has in part, moves only on request."""
    store = Store(rig, "kept")
    store.code_of = lambda key: 403 if key.startswith("raw/old/1/") else 200
    rig.deliver("kept", keyed(3), "--target", "kept", "--bucket", "raw", "--partition", "k=.k", "--prefix", "old/!{partitionKeyFromQuery:k}/")
    rig.waits("kept", "AccessDenied")
    expect("update it first" in rig.ctl("release", "kept", check=False).stderr, "there is nothing to move to")
    expect("delivery release" in rig.ctl("update", "kept", "--prefix", "new/!{partitionKeyFromQuery:k}/").stderr, "the update says nothing")
    rig.waits("kept", "weirctl delivery release")
    expect(not store.lines("raw/new/"), "it has moved by itself")
    rig.ctl("release", "kept")
    rig.wait("kept", lambda: (store.lines("raw/old/"), store.lines("raw/new/")), (keyed(3)[:1], keyed(3)[1:]))

    store.code_of = lambda key: 500 if key.startswith("raw/new/") else 200
    rig.put("kept", [{"k": 7}])
    rig.waits("kept", "InternalError")
    store.code_of = lambda key: 403 if key.startswith("raw/new/") else 200
    rig.ctl("update", "kept", "--prefix", "last/!{partitionKeyFromQuery:k}/")
    rig.waits("kept", "weirctl delivery release")
    store.code_of = lambda _: 200
    rig.wait("kept", store.lines, [*keyed(3), '{"k": 7}'])


def corrected_errors(rig):
    """The data are written and the errors cannot be. They are processed again under the correction, and the data stay as they are."""
    (rig.lake / "blocked").write_text("a file where a folder is wanted")
    rig.deliver("half", [{"k": 1}, {"key": 2}, "none"], "--target", "lake", "--partition", "k=.k", "--prefix", "half/!{partitionKeyFromQuery:k}/")
    rig.wait("half", lambda: len(rig.errors("half")), 2)
    wait_until(lambda: rig.waiting_seconds("half") is not None, 30, "the metric is not published")  # its absence shows the pause
    rig.ctl("update", "half", "--error-prefix", "blocked/")
    rig.ctl("pause", "half")
    wait_until(lambda: rig.waiting_seconds("half") is None, 30, "the worker does not pause")
    rig.put("half", [{"k": 3}, {"key": 4}, "nothing"])
    rig.ctl("resume", "half")
    rig.waits("half", "blocked")
    rig.ctl("update", "half", "--partition", "k=.k // .key", "--error-prefix", "half-errors/")
    rig.wait("half", lambda: (rig.lines("half"), rig.errors("half")), (['{"k": 1}', '{"k": 3}', '{"key": 4}'], ["none", "nothing", '{"key": 2}']))
    said = rig.ctl("redrive", "half", check=False)
    expect(said.returncode == 1 and "3 records" in said.stdout and "2 records have failed again" in said.stderr, said)
    expect((rig.lines("half/2"), rig.errors("half")) == (['{"key": 2}'], ["none", "nothing"]), rig.errors("half"))


def rejected_names(rig):
    """A bad prefix waits for its correction. A bad value makes errors of its own records."""
    store = Store(rig, "names")
    rig.deliver("names", [{"k": "a"}, {"k": " . "}, {"k": "b"}], "--target", "names", "--bucket", "raw", "--partition", "k=.k",
                "--prefix", "names//!{partitionKeyFromQuery:k}/")
    rig.waits("names", "XMinioInvalidObjectName")
    rig.ctl("update", "names", "--prefix", "names/!{partitionKeyFromQuery:k}/")
    rig.wait("names", lambda: (store.lines("raw/names/"), [json.loads(line)["errorCode"] for line in store.lines("raw/names-errors/")], len(store.objects)),
             (['{"k": "a"}', '{"k": "b"}'], ["DynamicPartitioning.InvalidName"], 3))


def corrected_under_kills(rig):
    """The prefix is wrong and right by turns while workers are killed. Data, errors and the backup have each record once."""
    (rig.lake / "wall").write_text("a file where a folder is wanted")
    seed, good, bad = random.randrange(1 << 32), [], []
    rng = random.Random(seed)
    rig.deliver("turns", [], "--target", "lake", "--partition", "k=.k", "--prefix", "turns/!{partitionKeyFromQuery:k}/", "--backup", "lake",
                "--backup-all", "--backup-prefix", "turns-all/", interval="0ms")
    for turn in range(16):
        rig.ctl("update", "turns", "--prefix", f"{'turns' if turn % 2 else 'wall'}/{turn}/!{{partitionKeyFromQuery:k}}/")
        for _ in range(2):
            good += [json.dumps({"k": n % 20, "n": n}) for n in range(len(good), len(good) + 40)]
            bad.append(f"bad {len(bad)}")
            rig.put("turns", [*good[-40:], bad[-1]])
            time.sleep(rng.random() * 0.6)
        if rng.random() < 0.6:
            rig.kill_worker()
    rig.wait("turns", lambda: (rig.lines("turns"), rig.errors("turns"), rig.lines("turns-all")), (sorted(good), sorted(bad), sorted(good + bad)))
    return f"seed {seed}, {rig.cluster.log('delivery-1').count('turns, shardId-000000000000: pending records')} moves"


def corrected_function(rig):
    """Neither the first function nor the first store was ever reached. Each record is changed once, by the second function."""
    def change(_path, _headers, body):
        return 200, {"records": [{"recordId": record["recordId"], "result": "Ok", "data": base64.b64encode(base64.b64decode(record["data"]) + b"!").decode()}
                                 for record in json.loads(body)["records"]]}
    rig.ctl("target", "create", "gone", "--function", f"http://127.0.0.1:{serve(lambda *_: (404, {})).server_port}/")
    rig.ctl("target", "create", "shout", "--function", f"http://127.0.0.1:{serve(change).server_port}/")
    rig.ctl("target", "create", "nowhere", "--s3", f"http://127.0.0.1:{free_port()}", AWS_ACCESS_KEY_ID="key", AWS_SECRET_ACCESS_KEY="secret")
    rig.deliver("loud", ["a", "b"], "--target", "nowhere", "--bucket", "raw", "--through", "gone", "--prefix", "loud/")
    rig.waits("loud", "404")
    rig.ctl("update", "loud", "--through", "shout")
    rig.waits("loud", "connect")
    rig.ctl("update", "loud", "--target", "lake")
    rig.wait("loud", lambda: rig.lines("raw/loud"), ["a!", "b!"])
    rig.ctl("test", "loud")


def what_cannot_work(rig):
    rig.cluster.create("never", shards=1)
    rig.ctl("target", "create", "index", "--search", "http://127.0.0.1:9")
    for part, *options in (("'usr', which is not defined", "--target", "lake", "--partition", "user=.user", "--prefix", "!{partitionKeyFromQuery:usr}/"),
                           ("invalid file names", "--target", "lake", "--error-prefix", "a/../"),
                           ("not a valid index", "--target", "index", "--index", "Logs")):
        said = rig.ctl("create", "never", "--stream", "never", *options, check=False)
        expect(said.returncode != 0 and part in said.stderr, said)
    said = rig.ctl("target", "create", "key", "--http", "http://127.0.0.1:9/", check=False, WEIR_ENDPOINT_KEY="key\n")
    expect(said.returncode != 0 and "line break" in said.stderr, said)
    rig.ctl("create", "never", "--stream", "never", "--target", "lake", "--partition", "k=.k", "--prefix", "never/k=!{partitionKeyFromQuery:k}/")
    rig.ctl("test", "never")
    expect(not (rig.lake / "never").exists(), "the test leaves folders")
    rig.ctl("update", "never", "--partition", "k=(def f(x): x; f)")  # only jq itself finds this
    expect("f/0" in rig.ctl("test", "never", check=False).stdout, "the test does not look at the newest version")


def stops_before_a_shard_begins(rig):
    """New shards read the newest definition, which jq cannot compile."""
    rig.deliver("stuck", [{"k": 1}], "--target", "lake", "--partition", "k=.k", "--prefix", "stuck/!{partitionKeyFromQuery:k}/")
    rig.wait("stuck", lambda: len(rig.lines("stuck")), 1)
    rig.ctl("update", "stuck", "--partition", "k=(def f(x): x; f)")
    rig.cluster.run("weirctl", "shard", "split", "stuck", "0")
    wait_until(lambda: sum(bool(lease.get("owner")) for lease in rig.cluster.json("weirctl", "app", "describe", "delivery.stuck")["leases"]) >= 2,
               40, "the new shards get no owner")
    time.sleep(1)  # nothing shows their first attempt
    rig.cluster.local("term", "delivery-1")  # a crash fails the case
    rig.cluster.local("start", "delivery-1")
    rig.put("stuck", [{"k": 2}])
    rig.ctl("update", "stuck", "--partition", "k=.k")
    rig.wait("stuck", lambda: len(rig.lines("stuck")), 2)


def stores(rig):
    """The default port, a session token of 4 KiB and its removal, the region of a redirect, and SSE-KMS by Firehose's interface."""
    token = base64.b64encode(os.urandom(3072)).decode()
    store = Store(rig, "usual", port=80, AWS_SESSION_TOKEN=token)
    rig.deliver("usual", ["one"], "--target", "usual", "--bucket", "far")
    rig.waits("usual", "region eu-west-3")
    rig.ctl("update", "usual", "--bucket", "raw")
    rig.wait("usual", lambda: [headers["x-amz-security-token"] for headers in store.headers.values()], [token])
    rig.ctl("target", "update", "usual", "--s3", store.url, AWS_ACCESS_KEY_ID="key", AWS_SECRET_ACCESS_KEY="secret")
    rig.ctl("test", "usual")
    expect(list(store.headers.values())[-1]["x-amz-security-token"] is None, "the old token is still sent")

    firehose = rig.client("firehose")

    def bucket(role, prefix):
        return {"RoleARN": f"arn:aws:iam::000000000000:role/{role}", "BucketARN": "arn:aws:s3:::raw", "Prefix": prefix + "/",
                "BufferingHints": {"SizeInMBs": 1, "IntervalInSeconds": 0},
                "EncryptionConfiguration": {"KMSEncryptionConfig": {"AWSKMSKeyARN": f"arn:aws:kms:us-east-1:000000000000:key/{prefix}"}}}
    try:
        firehose.create_delivery_stream(DeliveryStreamName="sealed", ExtendedS3DestinationConfiguration=bucket("lake", "data"))
        expect(False, "a folder is taken to encrypt")
    except firehose.exceptions.InvalidArgumentException as error:
        expect("cannot encrypt" in str(error), error)
    store.headers.clear()
    firehose.create_delivery_stream(DeliveryStreamName="sealed", ExtendedS3DestinationConfiguration={
        **bucket("usual", "data"), "S3BackupMode": "Enabled", "S3BackupConfiguration": bucket("usual", "all")})
    firehose.put_record(DeliveryStreamName="sealed", Record={"Data": b"x"})
    rig.wait("sealed", lambda: sorted((key.split("/")[1], headers["x-amz-server-side-encryption"],
                                       headers["x-amz-server-side-encryption-aws-kms-key-id"].split("/")[1])
                                      for key, headers in list(store.headers.items())), [("all", "aws:kms", "all"), ("data", "aws:kms", "data")])


def channel(rig):
    """Its key and its storage class go to the store."""
    store, rig.kinesis = Store(rig, "cold"), rig.client("kinesis")
    rig.cluster.create("cold", shards=1)

    def create(role):
        return channel_call(
            rig, "CreateChannel", ChannelName="cold", ServiceExecutionRoleARN=f"arn:aws:iam::000000000000:role/{role}",
            StreamConfigurationList=[{"StreamARN": "arn:aws:kinesis:us-east-1:000000000000:stream/cold", "RecordConfiguration": {"RecordFormatType": "JSON"}}],
            EncryptionConfiguration={"EncryptionType": "KMS", "KeyId": "alias/cold"},
            S3DestinationConfiguration={"DataFreshnessInSeconds": 0, "StorageConfiguration": {
                "BucketARN": "arn:aws:s3:::raw", "ExpectedBucketOwner": "000000000000", "CompressionType": "NONE", "StorageClass": "GLACIER_IR"}})
    expect("is a directory" in str(said := create("lake")), said)
    expect("ChannelDescription" in (said := create("cold")), said)
    rig.put("cold", [{"n": 1}])
    headers = wait_until(lambda: list(store.headers.values()), 40, lambda: rig.ctl("list").stdout)[0]
    expect((headers["x-amz-server-side-encryption-aws-kms-key-id"], headers["x-amz-storage-class"]) == ("alias/cold", "GLACIER_IR"), headers)


# ---- search ----


class Search:
    """error_of(document) gives None, or status, type and reason."""

    def __init__(self, rig, name):
        self.documents, self.sent, self.error_of = {}, collections.Counter(), lambda _: None
        rig.ctl("target", "create", name, "--search", f"http://127.0.0.1:{serve(self.answer).server_port}", WEIR_ENDPOINT_KEY="c2VzYW1l")

    def answer(self, _path, headers, body):
        if headers["Authorization"] != "ApiKey c2VzYW1l":
            return 401, {}
        lines, items = [json.loads(line) for line in body.splitlines()], []
        for action, document in zip(lines[0::2], lines[1::2]):
            name = action["create"].get("_id", len(self.documents))
            self.sent[document["n"]] += 1
            error = self.error_of(document) or (name in self.documents and (409, "version_conflict_engine_exception", ""))
            if not error:
                self.documents[name] = document["n"]
            items.append({"create": {"status": error[0], "error": {"type": error[1], "reason": error[2]}} if error else {"status": 201}})
        return 200, {"items": items}


def search_trouble(rig):
    """A closed index backs nothing up. Only the items that were rejected are sent again."""
    search = Search(rig, "busy")
    search.error_of = lambda _: (400, "index_closed_exception", "closed")
    rig.deliver("busy", [{"n": n} for n in range(40)] + [""], "--target", "busy", "--index", "logs", "--no-ids", "--backup", "lake")
    rig.waits("busy", "index_closed_exception")
    search.error_of = lambda d: {1: (429, "es_rejected_execution_exception", "full"), 2: (400, "document_parsing_exception", "no long")}.get(d["n"] % 20)
    rig.waits("busy", "429")
    search.error_of = lambda _: None
    rig.wait("busy", lambda: (sorted(search.documents.values()), rig.errors("busy")), ([n for n in range(40) if n % 20 != 2], ['{"n": 22}', '{"n": 2}']))


# ---- redrive ----


def redrive_into_search(rig):
    """Parts of one record keep ids of their own, whether the service or the worker has refused them."""
    search = Search(rig, "parts")
    search.error_of = lambda d: (400, "mapper_parsing_exception", "no long") if d["n"] == 2 else None
    rig.deliver("parts", ['{"n": 1}{"n": 2}{"n": 3};{"n": 4};{"n": 5}'], "--target", "parts", "--index", "logs", "--split", "json", "--backup", "lake")
    rig.wait("parts", lambda: (sorted(search.documents.values()), len(rig.errors("parts"))), ([1, 3], 2))
    search.error_of = lambda _: None
    rig.ctl("update", "parts", "--split", ";")
    expect("2 records of 2 objects" in rig.ctl("redrive", "parts").stdout, "not all are redriven")
    expect(sorted(search.documents.values()) == [1, 2, 3, 4, 5] and not rig.errors("parts"), search.documents)


def redrive_at_the_failed_step(rig):
    """No record is unpacked or changed by the function twice, and the stream gets none of them again."""
    refuses = ["b"]

    def change(_path, _headers, body):
        records = [(record["recordId"], json.loads(base64.b64decode(record["data"]))) for record in json.loads(body)["records"]]
        return 200, {"records": [{"recordId": name, "result": "ProcessingFailed" if data["user"] in refuses else "Ok",
                                  "data": base64.b64encode(json.dumps({**data, "calls": data.get("calls", 0) + 1}).encode()).decode()}
                                 for name, data in records]}
    kinesis = rig.client("kinesis")
    rig.ctl("target", "create", "change", "--function", f"http://127.0.0.1:{serve(change).server_port}/")
    rig.deliver("steps", [], "--target", "lake", "--unpack", "gzip", "--through", "change", "--partition", "user=.usr",
                "--prefix", "steps/!{partitionKeyFromQuery:user}/")
    kinesis.put_records(StreamName="steps", Records=[{"PartitionKey": "k", "Data": gzip.compress(json.dumps({"user": user}).encode())} for user in "ab"])
    rig.wait("steps", lambda: len(rig.errors("steps")), 2)
    refuses.clear()
    rig.ctl("update", "steps", "--partition", "user=.user | ascii_upcase")
    rig.ctl("redrive", "steps")
    expect([rig.lines(f"steps/{user}") for user in "AB"] == [[json.dumps({"user": user, "calls": 1})] for user in "ab"], rig.lines("steps"))
    shard = kinesis.get_shard_iterator(StreamName="steps", ShardId="shardId-000000000000", ShardIteratorType="TRIM_HORIZON")
    expect(len(kinesis.get_records(ShardIterator=shard["ShardIterator"])["Records"]) == 2, "the stream has got records")


def main():
    arguments = arguments_of(__doc__, "--only")
    with_modules(["boto3"], ["boto3"])
    alone()
    with Cluster(arguments.bin, controllers=1, deliveries=1) as cluster:
        rig = Rig(cluster)
        cases = [("a definition is corrected twice", corrected_twice), ("a worker is killed after a move", killed_after_a_move),
                 ("the cluster comes back", the_cluster_comes_back),
                 ("what the old place may have waits for a release", released), ("errors follow a correction", corrected_errors),
                 ("a function and a target are corrected", corrected_function),
                 ("a store rejects names", rejected_names), ("corrections while workers are killed", corrected_under_kills),
                 ("create and test find what cannot work", what_cannot_work), ("what S3 stores need", stores), ("a channel's objects", channel),
                 ("a worker stops before a shard begins", stops_before_a_shard_begins),
                 ("a search service is in trouble", search_trouble), ("a redrive into a search service", redrive_into_search),
                 ("a redrive enters at the step that failed", redrive_at_the_failed_step)]
        return run_all([(name, lambda case=case: case(rig)) for name, case in cases], arguments.only)


if __name__ == "__main__":
    run_main(main)
