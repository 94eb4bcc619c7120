#!/usr/bin/env python3
"""The console creates and replaces every type of target, and the right credentials arrive at the other end.

usage: targets.py --bin DIR [--only NAME]"""
import base64
import contextlib
import http.server
import pathlib
import shlex
import socketserver
import struct
import sys
import threading

from browser import Browser
from cluster import Cluster, alone, arguments_of, expect, run_all, wait_for


class Web(http.server.BaseHTTPRequestHandler):
    """Notes each request's headers and body, and refuses it."""

    def respond(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.seen.append(f"{self.headers}{body.decode(errors='replace')}")
        self.send_error(401)

    do_GET = do_HEAD = do_POST = do_PUT = do_DELETE = respond

    def log_message(self, *_):
        pass


class Database(socketserver.StreamRequestHandler):
    """Notes the user and the password of PostgreSQL's protocol."""

    def message(self):
        return self.rfile.read(struct.unpack("!I", self.rfile.read(4))[0] - 4)

    def handle(self):
        while len(startup := self.message()) == 4:  # a request for encryption
            self.wfile.write(b"N")
        self.wfile.write(b"R" + struct.pack("!II", 8, 3))
        if self.rfile.read(1):
            words = startup[4:].decode().split("\0")
            self.server.seen.append(f"{words[words.index('user') + 1]}:{self.message()[:-1].decode()}")


@contextlib.contextmanager
def listening(handler):
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), handler) as server:
        server.seen, server.daemon_threads = [], True
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()


def basic(login):
    return "Basic " + base64.b64encode(login.encode()).decode()


def stored(cluster, name):
    return next(row["target"] for row in cluster.json("weirctl", "delivery", "target", "list")["targets"] if row["name"] == name)


def create(page, name, kind, fields):
    page.go("/deliveries")
    page.change("Create target", {"Name": name, "Type": kind, **fields})


def begin_replace(page, name, fields):
    page.go("/")
    page.go("/deliveries")
    page.see_row("Targets", {"Name": name})
    page.activate(lambda: page.js("[...probe.find('table', 'Targets').rows].find(row => row.cells[0].textContent === arguments[0])"
                                  ".querySelector('button')", name), f"Replace of {name}")
    page.find("dialog", f"Replace {name}")
    page.fill(fields)


def replace(page, name, fields):
    begin_replace(page, name, fields)
    page.submit("Replace")


def server_case(name, kind, fields, options, first, changes, second, handler=Web, address="URL"):
    """`first` must arrive. After a Replace with `changes`, `second` must."""
    def case(page):
        cluster = page.cluster
        url = "http://127.0.0.1:{}" if handler is Web else "postgresql://127.0.0.1:{}/shop"

        def arrives(server, text):
            def is_seen():
                cluster.run("weirctl", "delivery", "test", name, check=False)
                return any(text in request for request in server.seen)
            wait_for(f"{text} at {name}", 60, is_seen)
        with listening(handler) as server:
            create(page, name, kind, {address: url.format(server.server_address[1]), **fields})
            cluster.run("weirctl", "delivery", "create", name, "--stream", "quiet", *shlex.split(options.format(name)))
            arrives(server, first)
            replace(page, name, changes)
            arrives(server, second)
            cluster.run("weirctl", "delivery", "delete", name)
    case.__name__ = name
    return case


LOGIN, PASSWORD = {"User": "ann", "Password or token": "one"}, {"Password or token": "two"}
KEYS, NEW_KEYS = {"Access key ID": "AKIAONE", "Secret access key": "one"}, {"Access key ID": "AKIATWO", "Secret access key": "two"}
TABLE = "--target {} --table shop.orders --columns 'id bigint'"
SERVERS = [
    server_case("function", "Function", LOGIN, "--invoke {}", basic("ann:one"), PASSWORD, basic("ann:two")),
    server_case("http", "HTTP endpoint", {"Password or token": "one"}, "--target {}", "Access-Key: one", PASSWORD, "Access-Key: two"),
    server_case("splunk", "Splunk", {"Password or token": "one"}, "--target {}", "Splunk one", PASSWORD, "Splunk two"),
    server_case("search", "Elastic", LOGIN, "--target {} --index orders", basic("ann:one"), PASSWORD, basic("ann:two")),
    server_case("signed-search", "Elastic", {"Region": "eu-west-1", **KEYS}, "--target {} --index orders", "Credential=AKIAONE/", NEW_KEYS,
                "Credential=AKIATWO/"),
    server_case("s3", "S3", {"Bucket name": "In the path", **KEYS}, "--target {} --bucket lake", "Credential=AKIAONE/", NEW_KEYS,
                "Credential=AKIATWO/"),
    server_case("registry", "Schema registry", LOGIN, "--target files --registry {}", basic("ann:one"), PASSWORD, basic("ann:two")),
    server_case("bearer-catalog", "Iceberg", {"Store": "files", "Authentication": "Bearer", "Token": "one"}, TABLE, "Bearer one",
                {"Token": "two"}, "Bearer two", address="URL or path"),
    server_case("oauth-catalog", "Iceberg", {"Store": "files", "Authentication": "OAuth2", "Client ID": "ann", "Client secret": "one"}, TABLE,
                "client_id=ann&client_secret=one", {"Client secret": "two"}, "client_id=ann&client_secret=two", address="URL or path"),
    server_case("postgres", "PostgreSQL", LOGIN, "--target {} --table orders", "ann:one", PASSWORD, "ann:two", Database),
    server_case("redshift", "Redshift", LOGIN, "--target {} --table orders --backup staging --backup-bucket lake", "ann:one", PASSWORD,
                "ann:two", Database),
]


def directories_queues_and_topics(page):
    cluster = page.cluster
    for number in 1, 2:
        pathlib.Path(cluster.dir, f"out-{number}").mkdir()
        cluster.run("weir", "topic", "create", f"news-{number}")
        for queue in f"jobs-{number}", f"readers-{number}":
            cluster.run("weir", "queue", "create", queue)
        cluster.run("weir", "topic", "subscribe", f"news-{number}", f"readers-{number}", "--raw")
    addresses = {"Directory": ("Path", f"{cluster.dir}/out-"), "Queue": ("Queue", "jobs-"), "Topic": ("Topic", "news-")}
    cluster.create("local", 1)
    cluster.run("weir", "put", "local", stdin="hello\n")
    for number in 1, 2:
        for kind, (label, prefix) in addresses.items():
            if number == 1:
                create(page, kind, kind, {label: f"{prefix}1"})
            else:
                replace(page, kind, {label: f"{prefix}2"})
            cluster.run("weirctl", "delivery", "create", kind, "--stream", "local", "--target", kind, "--interval", "0ms")
        for queue in f"jobs-{number}", f"readers-{number}":
            expect("hello" in cluster.run("weir", "queue", "receive", queue, "--count", "1", "--wait", "1m").stdout, f"{queue} gets nothing")
        out = pathlib.Path(cluster.dir, f"out-{number}")
        wait_for("an object", 60, lambda out=out: any(path.is_file() for path in out.rglob("*")))
        for kind in addresses:
            cluster.run("weirctl", "delivery", "delete", kind)


def another_cluster(page):
    """The first key signs in, but may not see the stream. The second one may put."""
    cluster = page.cluster
    cluster.create("edge", 1)
    cluster.run("weir", "put", "edge", stdin="hello\n")
    with Cluster(cluster.bin, controllers=1, deliveries=0, analysts=0, archivists=0) as centre:
        centre.create("all", 1)

        def key(*arguments):
            made = centre.json("weirctl", "key", "create", *arguments)
            return {"Access key ID": made["access_key_id"], "Secret access key": made["secret_access_key"]}
        create(page, "centre", "Another", {"Controllers": centre.env["WEIR_BOOTSTRAP"], **key("stranger"),
                                           "CA certificate": pathlib.Path(centre.env["WEIR_CA"]).read_text()})
        cluster.run("weirctl", "delivery", "create", "up", "--stream", "edge", "--target", "centre", "--into", "all", "--interval", "0ms")
        wait_for("the first key's denial", 60, lambda: "there is no stream 'all'" in cluster.run("weirctl", "delivery", "describe", "up").stdout)
        replace(page, "centre", key("edge", "--allow", "put:all"))
        expect(centre.run("weir", "get", "all", "--follow", "--count", "1").stdout == "hello\n", "the record does not arrive")
        cluster.run("weirctl", "delivery", "delete", "up")


def keeps_what_it_does_not_show(page):
    cluster = page.cluster
    cluster.run("weirctl", "delivery", "target", "create", "borrowed", "--s3", "http://127.0.0.1:9", "--worker-credentials", "--buckets", "logs-*",
                "--path-style", "--sse", "aws:kms", "--sse-kms-key-id", "alias/lake")
    before = stored(cluster, "borrowed")
    replace(page, "borrowed", {"Region": "eu-west-1"})
    expect(stored(cluster, "borrowed") == before | {"region": "eu-west-1"}, stored(cluster, "borrowed"))
    replace(page, "borrowed", {"Credentials": "An access key", **KEYS})
    after = stored(cluster, "borrowed")
    expect((after["access_key"], after.get("worker_credentials", False), after["buckets"]) == ("AKIAONE", False, "logs-*"), after)


def a_change_needs_the_secret(page):
    page.tolerate("status of 403")
    create(page, "moved", "S3", {"URL": "http://127.0.0.1:9", **KEYS})
    begin_replace(page, "moved", {"Region": "eu-west-1"})
    page.see("enter that again with any change", "dialog", "*")
    page.click("button", "Replace")
    page.see("Give the target's secret again", "dialog", "*")
    expect("administrator" not in page.text("dialog", "*"), "it advises to ask for a permission")
    page.fill(KEYS)
    page.submit("Replace")
    expect(stored(page.cluster, "moved")["region"] == "eu-west-1", "it was not changed")


def errors_name_the_fields(page):
    page.tolerate("status of 400")
    page.go("/deliveries")
    page.click("button", "Create target")
    page.fill({"Name": "refused", "Type": "Function", "URL": "http://127.0.0.1:9/", "Password or token": "never sent"})
    page.click("button", "Create")
    page.see("gets “Password or token” as the password of “User”")
    page.fill({"Name": "refused", "Type": "S3", "URL": "http://127.0.0.1:9/"})
    page.click("button", "Create")
    page.see("Set “Access key ID” and “Secret access key” to")
    page.submit("Cancel")
    refused = page.cluster.run("weirctl", "delivery", "target", "create", "refused", "--splunk", "http://127.0.0.1:9/", "--user", "ann", check=False)
    expect("--user does not apply" in refused.stderr, refused.stderr)


def main():
    arguments = arguments_of(__doc__, "--only")
    alone()
    with (Cluster(arguments.bin, controllers=1, console=True, deliveries=1, analysts=0, archivists=0) as cluster, Browser(cluster) as page,
          listening(Web) as staging):
        cluster.create("quiet", 1)
        pathlib.Path(cluster.dir, "files").mkdir()
        cluster.run("weirctl", "delivery", "target", "create", "files", "--folder", f"{cluster.dir}/files")
        cluster.run("weirctl", "delivery", "target", "create", "staging", "--s3", f"http://127.0.0.1:{staging.server_address[1]}", "--path-style")
        return run_all(page.cases(*SERVERS, directories_queues_and_topics, another_cluster, keeps_what_it_does_not_show, errors_name_the_fields,
                                  a_change_needs_the_secret), arguments.only)


if __name__ == "__main__":
    sys.exit(main())
