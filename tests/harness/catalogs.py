"""Further Iceberg catalogs over the store of a Lakehouse: a real Nessie, and a stand-in for AWS Glue."""
import contextlib
import glob
import json
import os
import re
import urllib.parse

from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from .base import expect, wait_for
from .iceberg import BUCKET, KEY, REGION, SECRET
from .postgres import free_port


class Nessie:
    """It ends with the lakehouse."""

    def __init__(self, lakehouse):
        import maven
        maven.prepare("nessie")
        self.lakehouse, self.port = lakehouse, free_port()
        self.url = f"http://{lakehouse.host}:{self.port}/iceberg"
        s3 = "nessie.catalog.service.s3.default-options"
        settings = {"quarkus.http.host": lakehouse.host, "quarkus.http.port": self.port, "quarkus.management.host": lakehouse.host,
                    "quarkus.management.port": free_port(), "quarkus.log.console.stderr": "true", "quarkus.http.access-log.enabled": "false",
                    "quarkus.otel.sdk.disabled": "true", "java.io.tmpdir": lakehouse.dir, "nessie.catalog.default-warehouse": "lake",
                    "nessie.catalog.warehouses.lake.location": f"s3://{BUCKET}/nessie", f"{s3}.region": REGION,
                    f"{s3}.endpoint": lakehouse.store_url, f"{s3}.path-style-access": "true",
                    f"{s3}.access-key": "urn:nessie-secret:quarkus:store", "store.name": KEY, "store.secret": SECRET}
        server = lakehouse.start("nessie", "java", *maven.THRIFTY, "-Xmx1g", *(f"-D{name}={value}" for name, value in settings.items()),
                        "-jar", *glob.glob(os.path.join(maven.FOLDER, "nessie", "lib", "*.jar")))

        def is_up():
            expect(server.process.poll() is None, f"Nessie has ended: {server.log.read_text()[:3000]}")
            with contextlib.suppress(ConnectionError):
                return self.get("config")
            return False

        self.prefix = wait_for("Nessie is up", 120, is_up)["defaults"]["prefix"]

    def get(self, path):
        status, body = self.lakehouse.exchange(self.port, "GET", f"/iceberg/v1/{path}")
        return json.loads(body) if status == 200 else None

    def rows(self, table):
        """By ClickHouse, in no order."""
        *levels, name = table.split(".")
        loaded = self.get(f"{self.prefix}/namespaces/{'%1F'.join(levels)}/tables/{name}")
        if not loaded or not loaded["metadata"].get("snapshots"):
            return []
        return self.lakehouse.python.call("clickhouse", metadata=loaded["metadata-location"], s3=self.lakehouse.s3_properties)


class Glue:
    """Subscriber(glue.respond) serves the lakehouse's catalog below /iceberg, by these rules of Glue's endpoint:

    - Requests are signed for the service glue, with their Content-Type.
    - Paths have the prefix catalogs/ACCOUNT.
    - A new table needs a location, and cannot be staged.
    - A namespace has one level, and only the location that its creator has given it.

    Requests whose "METHOD PATH" matches `denied` get 403."""
    ACCOUNT = "123456789012"

    def __init__(self, lakehouse):
        self.lakehouse, self.locations, self.denied = lakehouse, {}, "nothing"

    def create_database(self, name, location):
        self.lakehouse.rest("POST", "namespaces", {"namespace": [name]})
        self.locations[name] = {"location": location}

    @staticmethod
    def is_signed(request):
        found = re.search(r"/glue/.*SignedHeaders=(.*?),.*Signature=(\w+)", request.headers.get("Authorization", ""))
        if not found or ("Content-Type" in request.headers and "content-type" not in found[1]):
            return False
        copy = AWSRequest(request.method, f"http://{request.headers['Host']}{request.path}", data=request.body,
                          headers={name: request.headers[name] for name in found[1].split(";")})
        copy.context["timestamp"] = request.headers["x-amz-date"]
        signer = SigV4Auth(Credentials(KEY, SECRET), "glue", REGION)
        return found[2] == signer.signature(signer.string_to_sign(copy, signer.canonical_request(copy)), copy)

    def respond(self, request):
        def refusal(status, message):
            return status, {"error": {"code": status, "type": "InvalidInputException", "message": message}}

        if not self.is_signed(request) or re.search(self.denied, f"{request.method} {request.path}"):
            return refusal(403, "Not authorized")
        if urllib.parse.urlsplit(request.path).path == "/iceberg/v1/config":
            return 200, {"defaults": {"prefix": f"catalogs/{self.ACCOUNT}"}, "overrides": {}}
        path, body = request.path.removeprefix(f"/iceberg/v1/catalogs/{self.ACCOUNT}/"), json.loads(request.body or "{}")
        if "%1F" in path or len(body.get("namespace", ())) > 1:
            return refusal(400, "Multi-level namespaces are not supported")
        if request.method == "POST" and path.endswith("/tables") and (body["stage-create"] or not body.get("location")):
            return refusal(400, "Location information cannot be null while creating an iceberg table")
        status, response = self.lakehouse.exchange(self.lakehouse.port, request.method, f"/v1/{path}", request.body)
        if status == 200 and (found := re.fullmatch(r"namespaces/(\w+)", path)):
            return 200, {"namespace": [found[1]], "properties": self.locations.get(found[1], {})}
        return status, response
