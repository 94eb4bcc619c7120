"""What "ready" compares, the directories that were set aside, and what two idle sites cost."""
import collections
import concurrent.futures
import glob
import os
import pathlib
import time
import urllib.parse

from harness.cluster import Cluster
from harness.store import Store
from harness.two_sites import TwoSites, join, two_sites

TAKEOVER = "site takeover --accept-loss"
DOLLARS = {"PUT": 0.005 / 1000, "LIST": 0.005 / 1000, "GET": 0.0004 / 1000, "DELETE": 0}  # S3 Standard in us-east-1


def standby_of(sites, primary):
    return next(iter(sites.status(primary)["sites"]), collections.defaultdict(str))


def set_aside(site):
    return sorted(glob.glob(f"{site.dir}/*/data/set-aside-*"))


def switch(sites, primary, standby):
    sites.wait(primary, "the standby is ready", lambda: standby_of(sites, primary)["is_ready"])
    sites.ctl(primary, f"site switch {standby_of(sites, primary)['name']}")
    sites.wait_role(standby, "primary")
    sites.wait_role(primary, "replaced")
    sites.ctl(primary, "site follow")


def test_a_standby_that_would_serve_less_is_not_ready_but_can_take_over(bin_dir):
    less = {"kafka": False, "settings": ["disk-reserve=100000GiB"]}
    with two_sites(bin_dir, kafka=True, analysts=1, standby=less) as sites:
        a, b = sites.a, sites.b
        a.create("orders", 1)
        a.run("weir", "put", "orders", stdin="one\n")
        b.local("term", "analyst-1")
        for site in a, b:
            sites.wait(site, "health names all three", lambda site=site: all(
                word in sites.findings(site).get("standby_not_ready", {}).get("what", "") for word in ("Kafka", "weir-analyst", "room")))
        assert not standby_of(sites, a)["is_ready"]
        assert "Kafka" in sites.ctl(a, "site switch b", check=False).stderr
        for broker in "broker-1", "broker-2", "broker-3":
            b.configure(broker, "disk-reserve = 64MiB")
        sites.wait(a, "it has room", lambda: (lacks := standby_of(sites, a)["lacks"]) and "room" not in lacks)

        a.local("term", "archivist-1")
        sites.wait(a, "the loss grows", lambda: standby_of(sites, a)["behind_ms"] > 8000)
        sites.cut_power(a)
        b.local("kill", "broker-3")
        sites.wait(b, "it misses the broker", lambda: sites.status(b)["standby"]["obstacle"])
        assert "three of its brokers" in sites.ctl(b, TAKEOVER, check=False).stderr
        b.local("start", "broker-3")
        sites.wait(b, "it has the broker", lambda: not sites.status(b)["standby"]["obstacle"])
        assert "has failed: it lacks Kafka's protocol (kafka-listen-port), a weir-analyst" in sites.ctl(b, "site drill", check=False).stderr
        assert "serves less" in sites.ctl(b, TAKEOVER).stderr
        assert b.run("weir", "get", "orders", check=False).stdout.split() == ["one"]


def test_follow_waits_for_a_broker_that_starts_slowly(bin_dir):
    with two_sites(bin_dir) as sites, concurrent.futures.ThreadPoolExecutor() as pool:
        sites.b.local("kill", "broker-3")
        sites.wait(sites.b, "it misses the broker", lambda: "brokers" in sites.status(sites.b)["standby"]["obstacle"])
        following = pool.submit(sites.ctl, sites.b, "site follow")
        time.sleep(12)  # longer than any other obstacle is awaited
        sites.b.local("start", "broker-3")
        assert "three of its brokers" in following.result().stderr


def test_a_shard_that_cannot_be_uploaded_counts_for_the_loss(bin_dir):
    with two_sites(bin_dir) as sites:
        a, b = sites.a, sites.b
        a.create("orders", 1)
        line, = pathlib.Path(sites.store).glob(f"*/*/{sites.status(a)['line']}")
        (obstacle := line / str(a.json("weirctl", "stream", "describe", "orders")["id"])).touch()  # so its pieces cannot be written
        a.run("weir", "put", "orders", stdin="".join(f"{os.urandom(500).hex()}\n" for _ in range(14000)))
        sites.wait(a, "cuts go on without it", lambda: sites.objects(r"/cuts/.*\.ahead"))
        sites.wait(b, "the standby counts it", lambda: sites.status(b)["standby"]["behind_ms"] > 25000)
        obstacle.unlink()
        sites.wait(b, "it has caught up", lambda: sites.status(b)["standby"]["behind_ms"] < 15000)


def test_directories_that_were_set_aside_expire_unless_they_have_lost_records(bin_dir):
    with two_sites(bin_dir, kafka=True) as sites:
        a, b = sites.a, sites.b
        a.create("orders", 1)
        sites.wait_saved(a)
        drill = sites.ctl(b, "site drill")
        assert "passed" in drill.stdout and "warning" not in drill.stderr
        a.local("term", "archivist-1")
        a.run("weir", "put", "orders", stdin="unsaved\n")
        sites.ctl(b, TAKEOVER)
        a.local("start", "archivist-1")
        sites.wait_role(a, "replaced")
        sites.wait(a, "its loss is counted", lambda: a.json("weirctl", "site", "lost"))
        sites.ctl(a, "site follow --discard")
        lost = sites.wait(a, "all servers have set aside", lambda: len(set_aside(a)) == 4 and set_aside(a))
        assert "set-aside-" in sites.wait(a, "health names them", lambda: sites.findings(a).get("lost_data_set_aside"))["what"]

        sites.ctl(b, "site dismiss --accept-loss")  # which is in the state that `a` restores, but is not about its directories
        switch(sites, b, a)
        sites.wait(b, "health names them", lambda: "data_set_aside" in sites.findings(b))
        assert len(set_aside(b)) == 4
        sites.ctl(a, "archive set --keep 10s")
        sites.wait(b, "they are deleted", lambda: not set_aside(b) and not sites.findings(b))
        assert set_aside(a) == lost
        assert "--accept-loss" in sites.ctl(a, "site dismiss", check=False).stderr
        sites.ctl(a, "site dismiss --accept-loss")
        sites.wait(a, "they are deleted", lambda: not set_aside(a) and not sites.findings(a))


def test_two_idle_sites_cost_under_a_dollar_a_day(bin_dir, subscribers):
    """The method of docs/reference/archive.md. A slow machine makes fewer requests, never more."""
    store, options = Store(), {"controllers": 1, "deliveries": 0, "analysts": 0, "archivists": 3}
    server = subscribers(store.respond)
    with Cluster(bin_dir, **options) as a, Cluster(bin_dir, **options) as b:
        sites = TwoSites(a, b, None, server.server_port)
        join(b, a)
        for site in a, b:
            site.env |= {"AWS_ACCESS_KEY_ID": "KEY", "AWS_SECRET_ACCESS_KEY": "secret"}
        sites.ctl(a, f"delivery target create store {sites.target}")
        sites.ctl(a, f"archive set --target store {sites.place} --lag 2s --all --allow-clear")
        sites.wait_saved(a)
        sites.follow()
        for _ in range(3):
            switch(sites, a, b)
            a, b = b, a
        a.create("orders", 100)
        a.run("weir", "put", "orders", stdin="".join(f"{n}\n" for n in range(500)))
        for n in range(50):
            a.run("weir", "queue", "create", f"jobs-{n}")
        sites.wait_saved(a)
        time.sleep(40)  # the new primary watches the old lines
        first, began = len(server.requests), time.monotonic()
        time.sleep(60)
        requests, seconds = server.requests[first:], time.monotonic() - began
        assert standby_of(sites, a)["is_ready"]
    counts = collections.Counter()
    for request in requests:
        path = urllib.parse.unquote(request.path)
        folder = next((name for name in ("cuts", "state", "claims", "sites", "packs", "marker") if name in path), "other")
        counts["LIST" if "list-type" in path else request.method, folder] += 1
    dollars = sum(DOLLARS[method] * count for (method, _), count in counts.items()) * 86400 / seconds
    print(f"${dollars:.2f} a day: {sorted(counts.items())} in {seconds:.0f} s")
    assert dollars < 1, counts
