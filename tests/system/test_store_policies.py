"""A store that is as strict as AWS's guides allow: about signatures, encryption and the policy of Firehose's role."""
import json
import re

import pytest
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from harness import Subscriber, unique, wait_for
from harness.archive_cipher import names_with
from harness.store import Store

pytestmark = pytest.mark.cluster(controllers=1, deliveries=1, archivists=1)

SSE, KEY = "x-amz-server-side-encryption", "x-amz-server-side-encryption-aws-kms-key-id"
FIREHOSE = {"PutObject", "GetObject", "ListBucket"}


def refusal(status, code):
    return status, f"<Error><Code>{code}</Code><Message>Refused</Message></Error>".encode()


class StrictStore(Subscriber):
    """The target `name`. A new object needs the headers `encryption`, and no other request may have them."""

    def __init__(self, cluster):
        super().__init__(self.judge)
        self.cluster, self.name, self.store, self.parts = cluster, unique("store"), Store(), []
        self.allowed, self.encryption, self.denied_prefix = FIREHOSE | {"DeleteObject"}, {}, "none"

    def define(self, *options, verb="create"):
        self.ctl("target", verb, self.name, "--s3", self.url.removesuffix("/hook"), *options)

    def ctl(self, *words, check=True):
        return self.cluster.run("weirctl", "delivery", *words, check=check)

    def is_signed(self, request):
        key, names, signature = re.search(r"Credential=(.*?)/.*SignedHeaders=(.*?),.*Signature=(\w+)", request.headers["Authorization"]).groups()
        copy = AWSRequest(request.method, self.url.removesuffix("/hook") + request.path, {name: request.headers[name] for name in names.split(";")})
        copy.context["timestamp"] = request.headers["x-amz-date"]
        signer = S3SigV4Auth(Credentials(key, self.cluster.env["AWS_SECRET_ACCESS_KEY"]), "s3", "us-east-1")
        required = {name.lower() for name in request.headers if re.match("host|content-type|x-amz-", name, re.I)}
        return required <= set(names.split(";")) and signer.signature(signer.string_to_sign(copy, signer.canonical_request(copy)), copy) == signature

    def judge(self, request):
        action = {"DELETE": "DeleteObject", "GET": "ListBucket" if "?" in request.path else "GetObject"}.get(request.method, "PutObject")
        is_new = action == "PutObject" and "uploadId=" not in request.path
        encryption = {name: request.headers[name] for name in (SSE, KEY) if name in request.headers}
        if not self.is_signed(request):
            return refusal(403, "SignatureDoesNotMatch")
        if action not in self.allowed or (is_new and (encryption != self.encryption or self.denied_prefix in request.path)):
            return refusal(403, "AccessDenied")
        if encryption and not is_new:
            return refusal(400, "InvalidArgument")
        if action != "PutObject" or "?" not in request.path:
            return self.store.respond(request)
        self.parts += [request.body] if request.method == "PUT" else []
        return 200, b"<Result><UploadId>1</UploadId></Result>", {"ETag": "tag"}

    def deliver(self, *options, records="one\ntwo\nthree\n", interval="1s"):
        self.cluster.create(self.name, 1)
        self.cluster.run("weir", "put", self.name, stdin=records)
        self.ctl("create", self.name, "--stream", self.name, "--interval", interval, *options)

    def keys(self, part):
        return [key for key in list(self.store.objects) if part in key]

    def wait_for_errors(self):
        wait_for("the errors", 60, lambda: sum(body.count(b"rawData") for body in self.store.bodies("raw")) == 3)

    def redrive(self, repeats=0):
        report = json.loads(self.ctl("redrive", self.name, "--json").stdout)
        assert report.get("possibly_repeated", 0) == repeats
        return report["records"]


@pytest.fixture
def strict(cluster):
    with StrictStore(cluster) as server:
        yield server
        server.ctl("delete", server.name, check=False)


@pytest.mark.main
def test_a_redrive_without_deletions_sends_nothing_twice(strict, subscribers):
    strict.allowed, endpoint = FIREHOSE, subscribers(lambda _: 500)
    strict.define()
    strict.ctl("target", "create", "endpoint", "--http", endpoint.url)
    strict.deliver("--target", "endpoint", "--retry", "1s", "--backup", strict.name, "--backup-bucket", "raw")
    strict.wait_for_errors()
    endpoint.respond = lambda request: (200, {"requestId": request.json()["requestId"], "timestamp": 1})
    assert (strict.redrive(), strict.redrive()) == (3, 0)
    strict.allowed = FIREHOSE | {"DeleteObject"}
    assert strict.redrive() == 0 and strict.keys("raw/") == strict.keys(".redriven")
    assert sum(len(request.json()["records"]) for request in endpoint.accepted()) == 3


def test_a_correction_applies_although_markers_stay(strict):
    strict.allowed = FIREHOSE
    strict.define()
    strict.deliver("--target", strict.name, "--bucket", "raw", "--prefix", "denied/", "--unpack", "gzip")
    strict.wait_for_errors()
    strict.denied_prefix = "/denied/"
    strict.ctl("update", strict.name, "--unpack", "nothing")
    assert "PUT (s3:PutObject) of raw/denied/" in strict.ctl("redrive", strict.name, check=False).stderr
    strict.denied_prefix = "none"
    strict.ctl("update", strict.name, "--prefix", "data/")
    assert (strict.redrive(), strict.redrive(), strict.keys("denied/")) == (3, 0, [])
    assert b"".join(strict.store.objects[key] for key in strict.keys("raw/data/")) == b"one\ntwo\nthree\n"


def test_other_errors_under_a_redriven_name_are_delivered(strict):
    strict.allowed = FIREHOSE
    strict.define()
    strict.deliver("--target", strict.name, "--bucket", "raw", "--unpack", "gzip")
    strict.wait_for_errors()
    key = strict.keys("raw/")[0]
    strict.ctl("update", strict.name, "--unpack", "nothing")
    assert strict.redrive() == 3
    strict.store.objects[key] = strict.store.objects[key].splitlines()[0]
    assert (strict.redrive(repeats=1), strict.redrive()) == (1, 0)


def test_the_test_names_what_is_denied(strict):
    strict.define()
    strict.deliver("--target", strict.name, "--bucket", "raw", "--prefix", "data/")
    for missing, code, text in [(set(), 0, "ok$"), ({"PutObject"}, 1, r"PUT \(s3:PutObject\) of raw/data/"),
                                ({"DeleteObject"}, 0, r"^ok, but the test's object stays: .* DELETE \(s3:DeleteObject\) of raw/data/"),
                                ({"GetObject"}, 0, r"^ok, but no redrive is possible: .* GET \(s3:GetObject\) of raw/errors/"),
                                ({"ListBucket", "DeleteObject"}, 0, r"^ok, but no redrive is possible: .* GET \(s3:ListBucket\) of raw/")]:
        strict.allowed = (FIREHOSE | {"DeleteObject"}) - missing
        result = strict.ctl("test", strict.name, "--json", check=False)
        assert result.returncode == code and re.search(text, json.loads(result.stdout)["workers"][0]["result"]), result.stdout


def test_deliveries_and_the_archive_ask_for_encryption(strict, cluster):
    strict.encryption = {SSE: "AES256"}
    strict.define()
    strict.deliver("--target", strict.name, "--bucket", "raw")
    wait_for("the denial", 30, lambda: "s3:PutObject" in strict.ctl("describe", strict.name).stdout)
    strict.define("--sse", "AES256", verb="update")
    wait_for("the object", 30, lambda: strict.keys("raw/"))

    strict.encryption = {SSE: "aws:kms", KEY: "alias/lake"}
    strict.define("--sse", "aws:kms", "--sse-kms-key-id", "alias/lake", verb="update")
    strict.define(verb="update")  # as a script that rotates keys does
    cluster.run("weirctl", "archive", "set", "--target", strict.name, "--bucket", "archive", "--lag", "1s")
    cluster.run("weirctl", "stream", "archive", strict.name, "--allow-clear")
    wait_for("the archive", 90, lambda: names_with(cluster, strict.store, "archive", "three"))

    strict.encryption = {}
    strict.define("--sse", "none", verb="update")
    strict.ctl("test", strict.name)


def test_parts_do_not_repeat_the_encryption(strict):
    strict.encryption = {SSE: "aws:kms"}
    strict.define("--sse", "aws:kms")
    strict.deliver("--target", strict.name, "--bucket", "raw", "--size", "33MiB", interval="1h", records=("x" * 2**19 + "\n") * 70)
    wait_for("the upload is completed", 90, lambda: any(request.method == "POST" and "uploadId=" in request.path for request in strict.accepted()))
    assert len(strict.parts) == 5 and all(request.status == 200 for request in strict.requests)


def test_a_firehose_streams_key_comes_first(strict, admin):
    strict.encryption = {SSE: "aws:kms", KEY: "arn:aws:kms:us-east-1:000000000000:key/own"}
    strict.define("--sse", "AES256")
    admin.firehose.create_delivery_stream(DeliveryStreamName=strict.name, ExtendedS3DestinationConfiguration={
        "RoleARN": f"arn:aws:iam::000000000000:role/{strict.name}", "BucketARN": "arn:aws:s3:::raw",
        "EncryptionConfiguration": {"KMSEncryptionConfig": {"AWSKMSKeyARN": strict.encryption[KEY]}}})
    strict.ctl("test", strict.name)


@pytest.mark.parametrize(("reason", "options"), [
    ("must be none, AES256", "--s3 http://store.example --sse kms"),
    ("needs --sse aws:kms", "--s3 http://store.example --sse AES256 --sse-kms-key-id k"),
    ("for an S3 target", "--folder /srv --sse AES256"),
    ("for a database", "--folder /srv --max-connections 2"),
    ("--max-connections", "--postgres postgresql://u@db/sales --max-connections 0"),
    ("percent-encoded", "--postgres postgresql://u@db/sales?options=-csearch_path=x"),
    ("for an Iceberg REST catalog", "--iceberg /srv --location s3://lake"),
    ("--location must be", "--iceberg http://catalog.example --store s --location lake/tables")])
def test_options_that_do_not_apply_are_rejected(cluster, reason, options):
    result = cluster.run("weirctl", "delivery", "target", "create", "bad", *options.split(), check=False)
    assert result.returncode == 2 and reason in result.stderr, result.stderr
