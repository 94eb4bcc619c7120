"""Workers sign with credentials that a file or a mock token service renews, and upload no plaintext unless allowed."""
import datetime
import http.server
import pathlib
import re
import ssl
import subprocess
import threading
import time
import urllib.parse

import botocore.auth
import botocore.awsrequest
import botocore.credentials
import pytest
from harness import unique, wait_for
from harness.archive_cipher import names_with
from harness.store import Store
from harness.subscriber import Subscriber
from markdown import section

pytestmark = pytest.mark.cluster(controllers=1, deliveries=1, archivists=1)


class Cloud:
    """A store that checks signatures, and its token service."""
    life_s = 4

    def __init__(self, folder):
        self.folder, self.store, self.expiry, self.token, self.url = folder, Store(), {}, None, None

    def write(self, name, text):
        (self.folder / "next").write_text(text)
        (self.folder / "next").rename(self.folder / name)

    def renew_files(self):
        """Revokes all that was issued before."""
        key, self.token = unique("KEY"), unique("web+token=")
        self.expiry = {key: float("inf")}
        self.write("token", self.token + "\n")
        self.write("credentials", f"[other]\naws_access_key_id=x\n[default]\r\naws_access_key_id = {key}\r\n"
                                  f"aws_secret_access_key=secret/{key}\naws_session_token = session={key}")

    def assume_role(self, form):
        if (form["Action"], form["WebIdentityToken"], form["RoleArn"]) != ("AssumeRoleWithWebIdentity", self.token, "arn:aws:iam::123456789012:role/weir"):
            return 400, f"<ErrorResponse><Error><Code>InvalidIdentityToken</Code><Message>{form}</Message></Error></ErrorResponse>".encode()
        key = unique("ROLE")
        self.expiry[key] = end = time.time() + self.life_s
        return 200, (f"<R><AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>{key}</AccessKeyId><SecretAccessKey>secret/{key}</SecretAccessKey>"
                     f"<SessionToken>session={key}</SessionToken><Expiration>{datetime.datetime.fromtimestamp(end, datetime.UTC).isoformat()}</Expiration>"
                     "</Credentials></AssumeRoleWithWebIdentityResult></R>").encode()

    def respond(self, request):
        if request.path == "/sts":
            return self.assume_role(dict(urllib.parse.parse_qsl(request.body.decode())))
        key, names, signature = re.search(r"Credential=(.*?)/.*SignedHeaders=(.*?),.*Signature=(\w+)", request.headers["Authorization"]).groups()
        signed = botocore.awsrequest.AWSRequest(request.method, self.url + request.path, {name: request.headers[name] for name in names.split(";")})
        signed.context["timestamp"] = request.headers["x-amz-date"]
        signer = botocore.auth.S3SigV4Auth(botocore.credentials.Credentials(key, f"secret/{key}"), "s3", "us-east-1")
        is_valid = (self.expiry.get(key, 0) > time.time() and request.headers["x-amz-security-token"] == f"session={key}"
                    and signer.signature(signer.string_to_sign(signed, signer.canonical_request(signed)), signed) == signature)
        return self.store.respond(request) if is_valid else (400, b"<Error><Code>ExpiredToken</Code></Error>")

    def has(self, bucket, text):
        return any(text.encode() in body for body in self.store.bodies(bucket))


@pytest.fixture(scope="module")
def cloud(cluster):
    cloud = Cloud(pathlib.Path(cluster.dir))
    with Subscriber(cloud.respond) as server:
        cloud.url = server.url.removesuffix("/hook")
        block, = section("docs/reference/delivery-targets.md", "Renewed credentials")
        text = block.text.replace("https://store.example:9000", cloud.url).replace("https://sts.example", cloud.url + "/sts")
        assert "https:" not in text
        cloud.write("targets", text.replace("/run/secrets", cluster.dir))
        cloud.renew_files()
        for worker in "delivery-1", "archivist-1":
            cluster.configure(worker, f"credentials-file = {cluster.dir}/targets")
        cluster.run("weirctl", "delivery", "target", "create", "lake", "--s3", cloud.url,
                    env=dict(cluster.env, AWS_ACCESS_KEY_ID="old", AWS_SECRET_ACCESS_KEY="old"))
        for verb, name in ("update", "lake"), ("create", "archive"):
            cluster.run("weirctl", "delivery", "target", verb, name, "--s3", cloud.url, "--worker-credentials")
        cluster.run("weirctl", "archive", "set", "--no-all", "--target", "archive", "--bucket", "archive", "--lag", "1s")
        yield cloud


def new_stream(cluster):
    cluster.create(name := unique("stream"), 1)
    return name


def put(admin, stream):
    admin.kinesis.put_record(StreamName=stream, PartitionKey="a", Data=(data := unique("record")))
    return data


def deliver(cluster, stream, target):
    cluster.run("weirctl", "delivery", "create", name := unique("delivery"), "--stream", stream, "--target", target,
                "--bucket", "from-" + target, "--interval", "1s")
    return name


def health_with(cluster, text):
    return wait_for(f"health says {text}", 120, lambda: text in (said := cluster.run("weirctl", "health", check=False).stdout) and said)


def test_workers_take_renewed_credentials(cluster, admin, cloud):
    stream = new_stream(cluster)
    cluster.run("weirctl", "stream", "archive", stream, "--allow-clear")
    for target in "lake", "archive":
        deliver(cluster, stream, target)

    def arrives(data):
        wait_for("the record arrives", 90, lambda: cloud.has("from-lake", data) and cloud.has("from-archive", data))
        wait_for("it is archived", 90, lambda: names_with(cluster, cloud.store, "archive", data))
    arrives(put(admin, stream))
    cloud.renew_files()
    arrives(put(admin, stream))

    cloud.token, cloud.expiry = "another", {}
    data = put(admin, stream)
    said = health_with(cluster, "InvalidIdentityToken") + cluster.log("delivery-1") + cluster.log("archivist-1")
    assert not re.search(r"web\+token|secret/|session=", said)
    cloud.renew_files()
    arrives(data)
    cluster.run("weir-archivist", "fetch-state", "--s3", cloud.url, "--bucket", "archive", "--out", f"{cluster.dir}/state",
                "--credentials-file", f"{cluster.dir}/targets", "--target", "archive")


def test_credentials_are_for_one_name_and_address(cluster, cloud, subscriber):
    stream = new_stream(cluster)
    for verb, name, url in ("create", "other", cloud.url), ("update", "lake", subscriber.url.removesuffix("/hook")):
        cluster.run("weirctl", "delivery", "target", verb, name, "--s3", url, "--worker-credentials")
        delivery = deliver(cluster, stream, name)
        wait_for("the test fails", 30, lambda delivery=delivery: "endpoint_url" in str(cluster.run("weirctl", "delivery", "test", delivery, check=False)))
        cluster.run("weirctl", "delivery", "delete", delivery)
    assert not subscriber.requests and not cloud.store.bodies("from-other")
    cluster.run("weirctl", "delivery", "target", "update", "lake", "--s3", cloud.url, "--worker-credentials")


def test_rejected_credentials_are_renewed_early(cluster, admin, cloud):
    stream, cloud.life_s = new_stream(cluster), 3600
    deliver(cluster, stream, "archive")
    for _ in range(2):
        cloud.renew_files()
        data = put(admin, stream)
        wait_for("the record arrives", 90, lambda data=data: cloud.has("from-archive", data))


def test_fetch_state_sends_nothing_to_a_store_without_its_ca(cluster, tmp_path):
    key, certificate, paths = tmp_path / "key", tmp_path / "certificate", []
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-keyout", key, "-out", certificate,
                    "-subj", "/CN=store", "-addext", "subjectAltName=IP:127.0.0.1"], check=True, capture_output=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            paths.append(self.path)
            self.send_error(403)

    def fetch(*options):
        return cluster.run("weir-archivist", "fetch-state", "--s3", f"https://127.0.0.1:{server.server_port}", "--bucket", "cold", "--list", *options,
                           env=dict(cluster.env, AWS_ACCESS_KEY_ID="id", AWS_SECRET_ACCESS_KEY="secret"), check=False).stderr

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            assert "certificate" in fetch()
            assert f"cannot read {tmp_path}/missing" in fetch("--ca-file", f"{tmp_path}/missing")
            assert not paths
            assert "403" in fetch("--ca-file", str(certificate))
            assert paths[0].startswith("/cold")
        finally:
            server.shutdown()
