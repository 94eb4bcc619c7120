#!/usr/bin/env python3
"""The console tells the truth: its figures agree with what was put, and in an outage it says what weirctl health says.

usage: outages.py --bin DIR [--only NAME]"""
import contextlib
import pathlib
import re
import sys
import time

import shop
from browser import Browser
from cluster import Cluster, alone, arguments_of, expect, run_all
from health import expiring_certificate, wait_healthy

PAGES = shop.EMPTY_PAGES | {f"stream/{tab}": f"/streams/kept/{tab}" for tab in ("", "traffic", "shards", "settings")}
UNKNOWN = "–"


def figures_agree(page):
    cluster = page.cluster
    cluster.create("counted", 1)
    page.go("/streams")
    page.see_row("Streams", {"Name": "counted", "In": "0 B/s"})
    for broker in ("broker-1", "broker-2", "broker-3"):
        cluster.run("weirctl", "leader", "move", "counted", "0", broker)
        cluster.run("weir", "put", "counted", stdin="record\n" * 500)
    cluster.run("weir", "consume", "slow", "counted", "--count", "200")
    page.go("/streams/counted")
    page.see("1 shard · 1,500 records")
    page.see("\n1,500 records\n")  # the timeline
    page.drag(page.find("image", "Records over time"), 0.002, 0.998)
    page.click("button", "Go on")
    page.see("400 matches")
    for span in ("15m", "3h"):
        page.go("/streams")
        page.go(f"/streams/counted/traffic?range={span}")
        page.see("Charted: 1,500 records", seconds=120)  # a minute counts when it is over
    page.go("/consumers")
    page.see_row("Consumers", {"Name": "slow", "Records behind": "1,300", "Workers": "0"})
    page.open_row("Consumers", "slow")
    page.click("button", "Reset")
    page.see("200 records will be read again and 0 skipped")
    page.fill({"Type slow to confirm": "slow"})
    page.submit("Reset")
    page.see("1,500", "region", "Records behind")
    page.change("Delete", {"Type slow to confirm": "slow"})


def hot_key_comes_first(page):
    page.cluster.create("skewed", 1)
    page.go("/streams/skewed/shards")
    page.click("image", "Lineage*")
    page.see("Sampling")
    lines = "".join(f"tenant-{17 if n % 5 else 20 + n % 80} x\n" for n in range(40_000))  # the leader samples them
    page.cluster.run("weir", "put", "skewed", "--key-field", "1", stdin=lines)
    page.wait(lambda: re.match(r"tenant-17\s+(7[5-9]|8[0-5])%", page.text("list", "Hottest keys")), "tenant-17 is not first with about 80%")
    page.see("Splitting will not help")


@contextlib.contextmanager
def fault(page, names, begin="kill", end="start"):
    for name in names:
        page.cluster.local(begin, name)
    try:
        yield
    finally:
        for name in names:
            page.cluster.local(end, name)
        wait_healthy(page.cluster)


def check_outage(page, words):
    """The headline has these words and is that of weirctl health, signing in works, and every page finishes loading."""
    def agrees():
        first = page.cluster.run("weirctl", "health", check=False).stdout.splitlines()[0].split(": ", 1)[1]
        return page.text("heading", "*").lower() == first.lower() + "."
    page.tolerate("status of 503")
    begin = time.monotonic()
    page.see(words, "heading", "*")
    noticed = time.monotonic() - begin
    page.wait(agrees, "the headline is not that of weirctl health")
    expect(re.match(r"\d+ (problem|warning)", page.driver.title), f"the tab's title is {page.driver.title}")
    page.sign_in_with(page.cluster.env["AWS_ACCESS_KEY_ID"], page.cluster.env["AWS_SECRET_ACCESS_KEY"])
    seconds = {}
    for name, path in PAGES.items():
        begin = time.monotonic()
        page.go(path)
        seconds[name] = time.monotonic() - begin
    slowest = max(seconds, key=seconds.get)
    return f"shown after {noticed:.1f} s; the slowest page, {slowest}, took {seconds[slowest]:.1f} s"


def check_unknown(page, broker):
    page.go("/cluster")
    page.see(f"In\n{UNKNOWN}\nOut\n{UNKNOWN}\nCommit p99\n{UNKNOWN}", "region", broker)
    page.go("/")
    page.see(f"without {broker}", "region", "In")


def one_broker(page):
    with fault(page, ["broker-1"]):
        said = check_outage(page, "broker-1")
        check_unknown(page, "broker-1")
    page.go("/events")
    page.see("Outage of broker-1 for")
    return said


def two_brokers(page):
    with fault(page, ["broker-1", "broker-2"]):
        said = check_outage(page, "None of")
        check_unknown(page, "broker-1")
        page.go("/streams")
        page.see_row("Streams", {"Name": "kept", "State": "Unavailable"})
        page.go("/streams/kept")
        expect(not re.search(r"\b0 records|Waiting for the first", page.text()), "an unreadable stream looks empty")
        page.see("broker-1, broker-2 are down. What to do")
        page.go("/topics/alarms")
        page.see_row("Subscriptions", {"State": "Unknown", "Lag": UNKNOWN, "Behind": UNKNOWN})
        page.go("/access/denials")
        page.see("Denials at broker-1 and broker-2 are missing")
    page.go("/events")
    page.see("Outage of broker-1 and broker-2 for")
    expect("Outage of broker-2" not in page.text(), "the second broker has an outage of its own, which is too short")
    return said


def frozen_broker(page):
    with fault(page, ["broker-3"], "stop", "cont"):
        said = check_outage(page, "broker-3")
        check_unknown(page, "broker-3")
    return said


def no_controller(page):
    with fault(page, ["controller-1"]):
        said = check_outage(page, "controller")
        page.go("/streams/kept")
        page.see("No controller since")
        page.see("before the outage")
        page.go("/cluster")
        page.see("Unknown", "region", "Replica moves")
    return said


def full_disk(page):
    def restart(text):
        config.write_text(text)
        page.cluster.local("term", "broker-2")
        page.cluster.local("start", "broker-2")
    config = pathlib.Path(page.cluster.dir, "broker-2", "config")
    before = config.read_text()
    try:
        restart(re.sub(r"(?m)^disk-reserve.*", "", before) + "disk-reserve = 1000000GiB\n")
        page.see("Disk full", "region", "broker-2")
        return check_outage(page, "disk")
    finally:
        restart(before)
        wait_healthy(page.cluster)


def expired_certificate(page):
    with expiring_certificate(page.cluster, "broker-3"):
        return check_outage(page, "has expired")


def bounds_are_marked(page):
    from archived import archived  # on the path that browser.py has set
    with archived(page.cluster.bin, console=True) as archive, Browser(archive.cluster) as other:
        records = archive.create("orders")
        records.put(10)
        records.wait_dropped()
        archive.cluster.run("weir", "consume", "billing", "orders", "--count", "1")
        archive.cluster.local("term", "archivist-1")
        archive.cluster.run("weir", "queue", "create", "orders/tasks", "--from", "trim-horizon")
        other.sign_in()
        for path in "/queues", "/consumers", "/consumers/billing":
            other.go(path)
            other.see("≤")


def console_restarts(page):
    page.tolerate("net::ERR_|status of (401|503)")
    page.go("/sql")
    page.fill({"SQL": "-- a draft"})
    with fault(page, ["console-1"]):
        page.see("The console does not respond. This page is as of")
        expect("Healthy" not in page.text() + page.driver.title, "an old verdict is shown")
    page.find("dialog", "Your session has ended")
    page.submit_key(page.cluster.env["AWS_ACCESS_KEY_ID"], page.cluster.env["AWS_SECRET_ACCESS_KEY"])
    page.see("Live,")
    page.see("-- a draft")


def main():
    arguments = arguments_of(__doc__, "--only")
    alone()
    with Cluster(arguments.bin, controllers=1, deliveries=0, analysts=0, console=True) as cluster, Browser(cluster) as page:
        cluster.create("kept", 3)
        cluster.run("weir", "put", "kept", stdin="before the outage\n" * 30)
        cluster.run("weir", "queue", "create", "pager")
        shop.create_topic(cluster, "alarms", {"pager": None})
        return run_all(page.cases(one_broker, two_brokers, frozen_broker, no_controller, full_disk, expired_certificate, console_restarts,
                                  hot_key_comes_first, figures_agree, bounds_are_marked), arguments.only)


if __name__ == "__main__":
    sys.exit(main())
