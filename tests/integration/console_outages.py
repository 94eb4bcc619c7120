#!/usr/bin/env python3
"""The console's API while the cluster is in trouble: it says what weirctl health says, signs users in, stays quick, and gives null for
what it does not know.

usage: console_outages.py --bin DIR [--only TEXT]"""
import concurrent.futures
import contextlib
import functools
import os
import pathlib
import re
import socket
import sys
import threading
import time

from cluster import expect, patient, wait_for, wait_until
from console_client import Browser, Live, console, run_cases, same
from health import expiring_certificate

S = {"stream": "night"}
# These must work; the others may say that something is unavailable.
ALWAYS = [("/health", {}), ("/overview", {}), ("/cluster", {}), ("/cluster/shards", {}), ("/streams", {}), ("/apps", {}),
          ("/search", {"q": "n"}), ("/history", {"of": "cluster"}), ("/history", {"of": "stream/night", "range": "3h"}),
          ("/streams/:stream", S), ("/streams/:stream/shards", S), ("/streams/:stream/records", S), ("/streams/:stream/timeline", S)]
OTHERS = [("/events", {}), ("/apps/:app", {"app": "reader"}), ("/deliveries", {}), ("/sql/apps", {}), ("/queues", {}), ("/topics", {}),
          ("/identities", {}), ("/denials", {}), ("/archive", {}), ("/processes/:process/log", {"process": "broker-1"})]


@functools.cache
def prepare(world):
    world.cluster.create("night", 6)
    world.cluster.run("weir", "put", "night", stdin="x\n" * 100)
    world.cluster.run("weir", "consume", "reader", "night", "--count", "100")
    world.cluster.run("weir", "queue", "create", "alarms")
    sns = world.client("sns")
    arn = sns.create_topic(Name="alarms")["TopicArn"]
    sns.subscribe(TopicArn=arn, Protocol="sqs", Endpoint=arn.replace("sns", "sqs"))
    world.admin.until(lambda reply: reply["applications"], "GET /apps")


def wait_healthy(world):
    prepare(world)
    world.admin.until(lambda reply: reply["verdict"] == "healthy" and not reply["missing"], "GET /health")


@contextlib.contextmanager
def broken(world, how, *names):
    wait_healthy(world)
    for name in names:
        world.cluster.local(how, name)
    try:
        yield
    finally:
        for name in names:
            world.cluster.local("cont" if how == "stop" else "start", name)


def check_pages(world, code):
    said = []

    def agrees():
        reply, first = world.admin("GET /health"), world.weirctl("health", check=False).stdout.split("\n")[0]
        said[:] = [re.sub(r"[\d.]+ .iB are free", "", text) for text in (f"{reply['verdict']}: {reply['summary']}", first)]
        return said[0] == said[1] and code in [finding["code"] for finding in reply["findings"]]
    wait_until(agrees, 60, lambda: f"the console and weirctl health, waiting for {code}: {said}", every=0.5)
    browser = Browser(world.console.url, world.root)

    def timed(page):
        began = time.monotonic()
        browser.but({})(f"GET {page[0]}", 200 if page in ALWAYS else (200, 503), **page[1])
        return time.monotonic() - began, page[0]
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        seconds, slowest = max(pool.map(timed, ALWAYS + OTHERS))
    expect(seconds < patient(2), f"{slowest} took {seconds:.1f} s")
    browser("DELETE /session")
    return f"slowest: {slowest}, {seconds:.1f} s"


def check_unknown(world, *names):
    cluster = world.admin.until(lambda r: [b["name"] for b in r["brokers"] if b["state"] == "away"] == list(names), "GET /cluster")
    for broker in cluster["brokers"]:
        figures = [broker[name] for name in ("in_bytes_per_s", "disk_free_bytes", "software")]
        same([figure is None for figure in figures] + [broker["name"] in cluster["missing"]], [broker["name"] in names] * 4, str(broker))
    expect(world.admin("GET /history", of="cluster")["incomplete"], "no value is marked as incomplete")


def one_broker(world):
    wait_healthy(world)
    with Live(world.admin) as live:
        tail = live.start("tails", **S)
        with broken(world, "kill", "broker-1"):
            wait_for("a tick says so", 3, lambda: "broker-1" in live.wait("tick")["missing"] and live.wait("tick")["findings"])
            said = check_pages(world, "broker_down")
            check_unknown(world, "broker-1")
            finding = next(one for one in world.admin("GET /health")["findings"] if one["code"] == "broker_down")
            same((finding["subject"]["name"], finding["command"]), ("broker-1", "weirctl broker replace broker-1"), "the finding")
            world.cluster.run("weir", "put", "night", stdin="x\n" * 20)
            world.cluster.run("weir", "consume", "reader", "night", "--count", "20")
            wait_for("the tail goes on", 20, lambda: len(live.items("records", tail)) == 20)
            for _ in range(6):  # each begins with a random broker
                same(len(world.admin("POST /topics/:topic/publish", topic="alarms", message="m")["id"]), 36, "a message's ID")
    return said


def two_brokers(world):
    with broken(world, "kill", "broker-1", "broker-2"):
        said = check_pages(world, "shards_without_majority")
        check_unknown(world, "broker-1", "broker-2")
        expect(not any(shard["has_majority"] for shard in world.admin("GET /cluster/shards")["shards"]), "a shard has a majority")
        world.admin.until(lambda reply: (reply["unavailable_shards"], reply["lag_ms"]) == (6, None), "GET /streams/:stream", **S)
        expect(world.admin("GET /streams/:stream/records", **S)["unread_shards"], "the newest records claim to be complete")
        world.admin.until(lambda reply: reply["shards_without_leader"] == reply["shards"] > 6, "GET /cluster")
        world.admin.until(lambda reply: reply["records"] is None, "GET /streams/:stream", **S)
        world.admin.until(lambda reply: (reply["lag_ms"], reply["unknown_lags"]) == (None, 1), "GET /overview")
        same(world.admin("GET /topics/:topic", topic="alarms")["subscriptions"][0]["behind_ms"], None, "a subscription's lag")
        same(world.admin("GET /queues")["queues"][0]["visible"], None, "a queue's messages")
    world.admin.until(lambda reply: reply["shards_without_leader"] == 0, "GET /cluster")
    world.admin.until(lambda reply: reply["subscriptions"][0]["behind_ms"] == 0, "GET /topics/:topic", topic="alarms")
    return said


def frozen_broker(world):
    with broken(world, "stop", "broker-1"):
        said = check_pages(world, "broker_down")
        check_unknown(world, "broker-1")
    return said


def all_controllers(world):
    with broken(world, "kill", "controller-1", "controller-2", "controller-3"):
        said = check_pages(world, "no_controller")
        browser = Browser(world.console.url, world.root)
        same(len(browser("GET /streams/:stream/records", **S)["records"]), 50, "records")
        row = browser.until(lambda r: r["streams"][0]["records"] is None, "GET /streams")["streams"][0]
        same((row["in_bytes_per_s"], row["lag_ms"]), (0, None), "what brokers know, and what controllers know")
        same([(a["application"], a["lag_records"]) for a in browser("GET /apps")["applications"]], [("reader", None)], "applications")
        same(browser("POST /streams", 503, name="new")["code"], "unavailable", "a change")
        same(browser("GET /cluster")["moves"], None, "moves")
        for name in ("broker-1", "broker-2"):
            world.cluster.local("kill", name)
        check_unknown(world, "broker-1", "broker-2")
        expect(Browser(world.console.url, world.root)("GET /health")["no_controller_since_ms"], "with one broker and nothing else")
    for name in ("broker-1", "broker-2"):
        world.cluster.local("start", name)
    return said


def started_without_controllers(world):
    key = dict(zip(("access_key_id", "secret_access_key"), world.root, strict=True))
    with contextlib.ExitStack() as stack:
        with broken(world, "kill", "controller-1", "controller-2", "controller-3"):
            process = stack.enter_context(console(world.cluster))
            message = Browser(process.url)("POST /session", 503, **key)["message"]
            expect("has not reached a controller" in message, message)
            wait_until(lambda: re.search("warning.*controller", process.log()), 20, process.log)
        Browser(process.url).until(lambda reply: "csrf" in reply, "POST /session", expects=(200, 503), **key)


def expired_certificate(world):
    wait_healthy(world)
    with expiring_certificate(world.cluster, "broker-1"):
        return check_pages(world, "certificate_expired")


def slow_relay(port):
    """Returns a port that forwards to this one, at up to 3 MB/s for each connection, until the program ends."""
    def pump(source, sink):
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                sink.sendall(data)
                time.sleep(len(data) / 3e6)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)

    def accept():
        while True:
            with contextlib.suppress(ConnectionError):
                ends = listener.accept()[0], socket.create_connection(("127.0.0.1", port))
                for pair in (ends, ends[::-1]):
                    threading.Thread(target=pump, args=pair, daemon=True).start()
    listener = socket.create_server(("127.0.0.1", 0))
    threading.Thread(target=accept, daemon=True).start()
    return listener.getsockname()[1]


def a_move_shows_its_progress(world):
    """The link to the new broker is slowed down, so that the copy takes several rounds of the collector."""
    def progress(reply):
        return [move["progress"] for move in reply["moves"] or [] if move["stream"] == "large" and 0 < (move["progress"] or 0) < 1]
    cluster = world.cluster
    wait_healthy(world)
    cluster.create("large", 1)
    cluster.run("weir", "put", "large", stdin="".join(os.urandom(50_000).hex() + "\n" for _ in range(400)))
    cluster.local("add")
    port = world.admin.until(lambda reply: len(reply["brokers"]) == 4, "GET /cluster")["brokers"][3]["port"]
    cluster.configure("broker-4", f"advertised-port = {slow_relay(port)}")
    world.admin.until(lambda reply: reply["brokers"][3]["port"] != port and reply["brokers"][3]["state"] == "up", "GET /cluster")
    world.admin("POST /brokers/:broker/drain", broker="broker-1")
    first = progress(world.admin.until(progress, "GET /cluster"))
    later = progress(world.admin.until(lambda reply: progress(reply) > first, "GET /cluster"))
    world.admin.until(lambda reply: reply["brokers"][0]["replicas"] == 0, "GET /cluster")
    return f"{first[0]:.0%}, then {later[0]:.0%}"


def full_disk(world):
    config = pathlib.Path(world.cluster.dir, "broker-3", "config")
    with broken(world, "term", "broker-3"):
        config.write_text(re.sub(r"disk-reserve.*", "", config.read_text()) + "disk-reserve = 1000000GiB\n")
    return check_pages(world, "disk_full")


if __name__ == "__main__":
    sys.exit(run_cases(__doc__, (one_broker, two_brokers, frozen_broker, all_controllers, started_without_controllers,
                                 expired_certificate, a_move_shows_its_progress, full_disk), deliveries=1, analysts=0))
