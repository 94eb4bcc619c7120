"""Transfers that take longer than any timeout, and a worker that reaches only the controllers. With -s, it prints each link's use."""
import base64
import contextlib
import json
import os
import time

import pytest
from harness import unique, wait_for
from harness.consumers import consume, leases, put
from harness.network import run
from harness.running import Running

pytestmark = pytest.mark.cluster(controllers=1, controller_settings=("broker-timeout=10s",),
                                 settings=("limit-write-bytes=0", "limit-write-records=0"))
MARK = "0x20"


@pytest.fixture(autouse=True, scope="module")
def own_network():
    assert os.environ.get("WEIR_TEST_ALONE"), "needs a network namespace: use tests/run"
    run("ip", "link", "set", "lo", "mtu", "1500")


@contextlib.contextmanager
def new_connections(*target):
    """Applies an iptables target to both directions of the connections that are opened meanwhile. The servers have theirs already."""
    run("iptables", "-w", "-t", "mangle", "-A", "OUTPUT", "-p", "tcp", "--syn", "-j", "CONNMARK", "--set-mark", MARK)
    try:
        run("iptables", "-w", "-t", "mangle", "-A", "POSTROUTING", "-m", "connmark", "--mark", MARK, *target)
        yield
    finally:
        run("iptables", "-w", "-t", "mangle", "-F")


def moved_bytes():
    return next(q["bytes"] for q in json.loads(run("tc", "-s", "-j", "qdisc", "show", "dev", "lo").stdout) if q["kind"] == "bfifo")


@contextlib.contextmanager
def slow_link(mbit, useful_bytes, other_bytes=0):
    """Fails if much more than `useful_bytes` has passed: headers and acknowledgements add 7 %."""
    run("tc", "qdisc", "add", "dev", "lo", "root", "handle", "1:", "htb")
    try:
        run("tc", "class", "add", "dev", "lo", "parent", "1:", "classid", "1:1", "htb", "rate", f"{mbit}mbit")
        run("tc", "qdisc", "add", "dev", "lo", "parent", "1:1", "bfifo", "limit", f"{10 * mbit}k")
        began = time.monotonic()
        with new_connections("-j", "CLASSIFY", "--set-class", "1:1"):
            yield
        seconds = time.monotonic() - began
        moved = moved_bytes()
        print(f"data: {useful_bytes / moved:.1%} of the bytes moved, {useful_bytes * 8e-6 / mbit / seconds:.1%} of {mbit} Mbit/s")
        assert useful_bytes < moved < 1.25 * useful_bytes + other_bytes
    finally:
        run("tc", "qdisc", "del", "dev", "lo", "root")


def random_lines(count, size):
    return [base64.b64encode(os.urandom(size * 3 // 4)).decode() for _ in range(count)]


def stream_of(cluster, shards):
    name = unique("far")
    cluster.create(name, shards)
    cluster.wait_in_sync(name)
    return name


@pytest.mark.parametrize(("mbit", "count", "options"), [(20, 40000, ()), (20, 40000, ("--push",)), (2, 6000, ("--push",))])
def test_a_backlog_crosses_the_link_once(cluster, mbit, count, options):
    stream, lines = stream_of(cluster, 16), random_lines(count, 1000)
    put(cluster, stream, lines, "--gather", "100ms")
    with slow_link(mbit, count * 1000):
        done = cluster.run("weir", "consume", stream, stream, "--count", str(count), "--quiet", *options)
    assert sorted(done.stdout.split()) == sorted(lines) and done.stderr == ""


def test_a_large_record_crosses_the_link_once_each_way(cluster):
    stream, lines = stream_of(cluster, 1), random_lines(1, 1000000)
    with slow_link(1, 2000000):
        put(cluster, stream, lines)
        assert cluster.run("weir", "get", stream).stdout.split() == lines


def test_a_follower_catches_up_over_a_slow_link(own_cluster):
    stream = stream_of(own_cluster, 1)
    follower = "broker-1" if own_cluster.shards(stream)[0]["leader"] != "broker-1" else "broker-2"
    own_cluster.local("kill", follower)
    put(own_cluster, stream, random_lines(4, 1000000))
    with slow_link(2, 4000000, other_bytes=2000000):  # the leader's probe, pings, and the test's own commands
        own_cluster.local("start", follower)
        wait_for("the copy", 60, lambda: moved_bytes() > 4200000)
        own_cluster.wait_in_sync(stream)
    assert not any("no answer to pings" in own_cluster.log(name) for name in own_cluster.names())


def test_a_worker_without_brokers_hands_its_shards_over(cluster):
    stream = stream_of(cluster, 6)
    controller = cluster.env["WEIR_BOOTSTRAP"].rsplit(":", 1)[1]
    with consume(cluster, stream, stream, "--worker", "sound") as sound:
        put(cluster, stream, range(200))
        wait_for("the first records", 30, lambda: len(sound.records()) == 200)
        with new_connections("-p", "tcp", "--syn", "!", "--dport", controller, "-j", "DROP"), \
                consume(cluster, stream, stream, "--worker", "cut") as cut:
            wait_for("its report", 60, lambda: "no broker answered" in cut.errors())
            wait_for("the hand-over", 60, lambda: leases(cluster, stream) == ["sound"] * 6)


def test_clients_replace_connections_that_a_firewall_has_forgotten(cluster):
    stream = stream_of(cluster, 1)
    with new_connections(), Running(cluster.env, "weir", "put", stream) as producer, \
            Running(cluster.env, "weir", "get", stream, "--follow") as reader:
        producer.stdin.write("first\n")
        reader.await_lines("first")
        for line in run("ss", "-Htnp").stdout.splitlines():  # by port, because a connection's mark ends with the broker's reset
            if '(("weir",' in line:
                port = line.split()[3].rsplit(":", 1)[1]
                run("iptables", "-w", "-t", "mangle", "-A", "INPUT", "-p", "tcp", "-m", "multiport", "--ports", port, "-j", "DROP")
        assert "DROP" in run("iptables", "-w", "-t", "mangle", "-S").stdout
        producer.stdin.write("second\n")
        wait_for("the second record", 60, lambda: reader.lines("second"))
    assert cluster.run("weir", "get", stream).stdout.split() == ["first", "second"]


def test_a_send_whose_reply_is_lost_is_stored_once_after_its_queue_has_moved(cluster):
    def visible():
        return cluster.json("weir", "queue", "describe", name)["visible"]

    name = unique("jobs")
    cluster.run("weir", "queue", "create", name)
    with new_connections(), Running(cluster.env, "weir", "queue", "send", name, "--json", "--timeout", "2m") as sender:
        sender.stdin.write("first\n")
        sender.await_lines('{"line": 1')
        run("iptables", "-w", "-t", "mangle", "-F", "OUTPUT")  # later connections work
        run("iptables", "-w", "-t", "mangle", "-A", "POSTROUTING", "-m", "connmark", "--mark", MARK,
            "-m", "conntrack", "--ctdir", "REPLY", "-p", "tcp", "--tcp-flags", "RST", "NONE", "-j", "DROP")
        sender.stdin.write("second\n")
        wait_for("it is stored", 30, lambda: visible() == 2)
        cluster.run("weirctl", "queue", "parts", name, "2")
        # Otherwise, a sender that is connected to all brokers waits until TCP gives up.
        reset = "OUTPUT", "-p", "tcp", "-m", "connmark", "--mark", MARK, "-m", "conntrack", "--ctdir", "ORIGINAL", "-j", "REJECT", "--reject-with", "tcp-reset"
        run("iptables", "-w", "-A", *reset)
        try:
            sender.await_lines('{"line": 2')
        finally:
            run("iptables", "-w", "-D", *reset)
    assert visible() == 2
