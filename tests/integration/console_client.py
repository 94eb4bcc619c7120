"""A client of the console's API for tests. Every reply and event is checked against apps/console/types.def."""
import contextlib
import functools
import gzip
import http.client
import json
import os
import re
import socket
import subprocess
import sys
import tempfile
import threading
import urllib.parse

from cluster import TREE, Cluster, arguments_of, expect, patient, run_all, wait_for, wait_until
from iam import World
from kinesis_api import with_boto3

sys.path.append(os.path.join(TREE, "scripts"))
import console_api  # noqa: E402

ROUTES = {route.name: route for route in console_api.read_routes()}
TYPES = console_api.read_types()
EVENTS = {member.name: member.type for member in TYPES["LiveEvents"]}
PLAIN = {"string": (str,), "number": (int, float), "boolean": (bool,)}


def check_type(value, kind, where):
    def wants(condition):
        expect(condition, condition or f"{where} is not {kind}: {value!r:.300}")
    if kind.endswith("?"):
        if value is not None:
            check_type(value, kind[:-1], where)
    elif kind.endswith(("[]", ">")):
        is_list = kind.endswith("[]")
        wants(isinstance(value, list if is_list else dict))
        for item in value if is_list else value.values():
            check_type(item, kind[:-2] if is_list else kind[4:-1], where + "[]")
    elif kind in TYPES:
        wants(isinstance(value, dict))
        for member in TYPES[kind]:
            if member.name == "...":
                check_type(value, member.type, where)
            elif member.name in value:
                check_type(value[member.name], member.type, f"{where}.{member.name}")
            else:
                expect(member.optional, f"{where} lacks {member.name}")
    elif kind != "json":
        wants(type(value) in PLAIN[kind] if kind in PLAIN else f"'{value}'" in kind.split("|"))


def same(found, wanted, what):
    expect(found == wanted, f"{what}: {found!r:.600} instead of {wanted!r:.600}")


class Browser:
    """browser("GET /streams/:stream", stream="orders") returns the reply, which must have the status `expects`."""

    def __init__(self, url, key=None, tls=None, headers=None, checks_types=True):
        self.url, self.tls, self.checks_types = url, tls, checks_types
        self.headers = {"Origin": url, "Content-Type": "application/json", "Accept-Encoding": "gzip", **(headers or {})}
        self.response, self.wire_bytes = None, 0
        if key:
            self.sign_in(**dict(zip(("access_key_id", "secret_access_key", "session_token"), key, strict=False)))

    def sign_in(self, **parameters):
        session = self("POST /session", **parameters)
        self.headers |= {"X-Weir-Csrf": session["csrf"], "Cookie": self.response.getheader("Set-Cookie").split(";")[0]}
        return session

    def but(self, headers):
        """The same session with other headers; None removes one."""
        return Browser(self.url, tls=self.tls, headers=self.headers | headers)

    def connect(self, method, path, body=None):
        kind = functools.partial(http.client.HTTPSConnection, context=self.tls) if self.tls else http.client.HTTPConnection
        connection = kind(self.url.split("//")[1], timeout=patient(60))
        connection.request(method, path, body, {name: value for name, value in self.headers.items() if value is not None})
        return connection

    def raw(self, method, path, body=None):
        with contextlib.closing(self.connect(method, path, body)) as connection:
            self.response = connection.getresponse()
            data = self.response.read()
        self.wire_bytes = len(data)
        return self.response.status, gzip.decompress(data) if self.response.getheader("Content-Encoding") else data

    def __call__(self, name, /, expects=200, **parameters):
        route = ROUTES[name]
        parameters = {key.rstrip("_"): value for key, value in parameters.items()}
        path = "/api/v1" + re.sub(r":(\w+)", lambda found: urllib.parse.quote(str(parameters.pop(found[1])), safe=""), route.path)
        if route.method == "GET":
            status, data = self.raw("GET", f"{path}?{urllib.parse.urlencode(parameters)}")
        else:
            status, data = self.raw(route.method, path, json.dumps(parameters))
        expect(status in (expects if isinstance(expects, tuple) else (expects,)), f"{name}: {status} instead of {expects}: {data[:500]}")
        if status == 200 and route.reply == "Download":
            return data
        reply = json.loads(data)
        check_type(reply, "Envelope" if status == 200 else "ApiError", name)
        if status == 200 and self.checks_types:
            check_type(reply["items"] if route.reply.endswith("[]") else reply, route.reply, name)
        return reply

    def until(self, condition, name, /, **parameters):
        """Repeats a request until its reply meets the condition."""
        replies = []

        def ask():
            replies[:] = [self(name, **parameters)]
            return condition(replies[0])
        wait_until(ask, 40, lambda: f"{name} stays at {replies[0]!r:.1500}", every=0.3)
        return replies[0]


class Live:
    """An event stream, for `with`."""

    def __init__(self, browser):
        self.browser, self.lines, self.watches = browser, [], 0
        self.connection = browser.connect("GET", "/api/v1/live")
        self.thread = threading.Thread(target=self.read, args=(self.connection.getresponse(),), daemon=True)
        self.thread.start()
        self.id = self.wait("hello")["live"]

    def read(self, response):
        with contextlib.suppress(OSError, http.client.HTTPException):
            for line in response:
                self.lines += line.splitlines()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        with contextlib.suppress(OSError):
            self.connection.sock.shutdown(socket.SHUT_RDWR)
        self.thread.join()
        self.connection.close()

    def events(self, name, watch=None):
        lines, found = list(self.lines), []
        for head, data, end in zip(lines[::3], lines[1::3], lines[2::3], strict=False):
            expect(head.startswith(b"event: ") and data.startswith(b"data: ") and not end, f"broken framing: {head[:200]}")
            if head[7:].decode() == name and (event := json.loads(data[6:])).get("watch") == watch:
                if self.browser.checks_types:
                    check_type(event, EVENTS[name], name)
                found.append(event)
        return found

    def wait(self, name, watch=None):
        return wait_until(lambda: self.events(name, watch), 40, lambda: f"no event {name}: {self.lines[-9:]!r:.1500}", every=0.05)[-1]

    def start(self, kind, **parameters):
        self.watches += 1
        self.browser(f"POST /live/:live/{kind}", live=self.id, watch=str(self.watches), **parameters)
        return str(self.watches)

    def stop(self, watch):
        self.browser("DELETE /live/:live/watches/:watch", live=self.id, watch=watch)

    def items(self, name, watch):
        """All records or rows so far."""
        return [item for event in self.events(name, watch) for item in event[name]]

    def finish(self, kind, **parameters):
        """Runs a search or a query; returns its records or rows, and its end."""
        watch = self.start(kind, **parameters)
        end = self.wait("end", watch)
        return self.items("records" if kind == "searches" else "rows", watch), end


@contextlib.contextmanager
def console_cluster(bin_dir, **options):
    """A cluster with a certificate for console(), and no console running."""
    with Cluster(bin_dir, console=True, **options) as cluster:
        cluster.local("term", "console-1")
        yield cluster


def console_command(cluster, *options):
    certs = os.path.join(cluster.dir, "certs")
    return [os.environ.get("WEIR_TEST_CONSOLE") or os.path.join(cluster.bin, "weir-console"),
            "--controllers", cluster.env["WEIR_BOOTSTRAP"], "--ca-file", f"{certs}/ca.crt", "--cert-file", f"{certs}/console-1.crt",
            "--key-file", f"{certs}/console-1.key", "--api-endpoint", cluster.env["AWS_ENDPOINT_URL"], *options]


@contextlib.contextmanager
def console(cluster, *options):
    """A console process with its `url` and `log()`. It must end cleanly. WEIR_TEST_CONSOLE names a build with sanitizers."""
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    with tempfile.TemporaryFile() as log, \
            subprocess.Popen(console_command(cluster, "--listen", f"127.0.0.1:{port}", *options), stderr=log, env=cluster.env) as process:
        process.log = lambda: os.pread(log.fileno(), 1 << 20, 0).decode()
        try:
            process.url = wait_for("the console starts", 20, lambda: re.search(r"ready at (\S+)\n", process.log()))[1]
            yield process
        finally:
            process.terminate()
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(patient(30))
            process.kill()
            expect(process.returncode == 0 and "runtime error" not in process.log(), f"exit {process.returncode}: {process.log()[-6000:]}")


def run_cases(text, cases, main=(), **options):
    """Each case gets a World with `console`, and `admin`, who is signed in there."""
    arguments = arguments_of(text, "--only", main=main)
    with_boto3()
    with console_cluster(arguments.bin, **options) as cluster, console(cluster) as process:
        world = World(cluster)
        world.console, world.admin = process, Browser(process.url, world.root)
        return run_all([(case.__name__, functools.partial(case, world)) for case in cases], arguments.only)
