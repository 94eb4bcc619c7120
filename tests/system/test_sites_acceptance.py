"""Two sites change their roles again and again, while clients of every kind keep running. Their store answers after 30 ms.

The cases named `short` are the same with fewer rounds. Each prints its counts, and the pauses that it has measured."""
import contextlib
import itertools
import os
import random
import time

import pytest
from harness.base import patient
from harness.feeder import Feeder
from harness.site_load import SiteLoad
from harness.store import Store
from harness.subscriber import Subscriber
from harness.two_sites import two_sites

LAG_S, MARGIN_S = 2, 3
QUIET_SHARDS = int(os.environ.get("WEIR_TEST_SHARDS", 1000))
LAGS_PER_HOUR = 60  # at the default lag. The test's lag is 1 s, so its day takes 24 minutes
HOURS = int(os.environ.get("WEIR_TEST_HOURS", 24))


@contextlib.contextmanager
def far_store():
    store = Store()
    with Subscriber(lambda request: time.sleep(0.03) or store.respond(request)) as server:
        yield server


@contextlib.contextmanager
def under_load(bin_dir):
    with far_store() as store, two_sites(bin_dir, lag=f"{LAG_S}s", s3=store.server_port, deliveries=1, analysts=1, kafka=True) as sites, \
            SiteLoad(sites.a, sites.b) as load:
        yield sites, load


def turns(sites, rounds):
    """The primary, the standby and its name."""
    return itertools.islice(itertools.cycle([(sites.a, sites.b, "b"), (sites.b, sites.a, "a")]), rounds)


def follow(sites, site, options=""):
    """On a busy machine, the command may give up before the new standby's first look at the store."""
    sites.ctl(site, f"site follow {options}", check=False)
    sites.wait_role(site, "standby")


def wait_ready(sites, primary):
    sites.wait(primary, "the standby is ready", lambda: any(site["is_ready"] for site in sites.status(primary)["sites"]))


@pytest.mark.parametrize("rounds", [pytest.param(2, id="short"), pytest.param(10, id="full")])
def test_planned_switches_lose_and_repeat_nothing(bin_dir, rounds):
    with under_load(bin_dir) as (sites, load):
        sites.ctl(sites.b, "site drill")  # a write that reached it would be missing at the primary
        load.goes_on()
        sites.ctl(sites.b, "site follow")
        for primary, standby, name in turns(sites, rounds):
            wait_ready(sites, primary)
            began = time.monotonic()
            sites.ctl(primary, f"site switch {name}")
            sites.wait_role(standby, "primary")
            load.goes_on()
            print(f"switch to {name}: writes paused for {load.pauses(began)} s")
            load.expect_exactly_once()
            follow(sites, primary)
        load.goes_on()
        load.expect_exactly_once()
        print("acknowledged:", {name: len(sent) for name, sent in load.sent.items()})
        sites.wait(standby, "the primary is healthy", lambda: set(sites.findings(standby)) <= {"data_set_aside", "lost_data_set_aside"})


@pytest.mark.parametrize("rounds", [pytest.param(2, id="short"), pytest.param(20, id="full")])
def test_takeovers_lose_only_the_last_seconds(bin_dir, rounds):
    """The trail `sqs` ends where a message is deleted, from its queue or as a dead letter."""
    def is_recent(moment):
        return any(lost_at - patient(LAG_S + MARGIN_S) < moment < noticed_at for lost_at, noticed_at in losses)

    losses = []
    with under_load(bin_dir) as (sites, load):
        for primary, standby, name in turns(sites, rounds):
            wait_ready(sites, primary)
            time.sleep(patient(LAG_S + MARGIN_S) + random.uniform(0, LAG_S))  # so that something must survive
            lost_at = time.monotonic()
            sites.cut_power(primary)
            losses.append((lost_at, asked_at := time.monotonic()))
            sites.ctl(standby, "site takeover --accept-loss")
            took_s = time.monotonic() - asked_at
            load.goes_on()
            load.catch_up(is_recent)
            for queue in "sqs", "subscribed queue":
                deleted = {}
                for number, moment in load.trails[queue].arrived.copy():
                    assert number not in deleted or is_recent(deleted[number]), f"the deletion of {number} from {queue} is undone"
                    deleted[number] = moment
            print(f"takeover by {name} in {took_s:.1f} s: writes paused for {load.pauses(lost_at)} s")

            sites.start(primary)
            assert primary.run("weir", "put", "puts", "--give-up", "3s", stdin="stray\n", check=False).returncode != 0
            sites.wait_role(primary, "replaced")
            follow(sites, primary, "--discard")
        print("acknowledged:", {name: len(sent) for name, sent in load.sent.items()})
        print("lost:", {name: sum(map(is_recent, map(trail.acknowledged.get, trail.missing()))) for name, trail in load.trails.items()})


def test_a_day_makes_neither_uploads_nor_takeovers_costlier(bin_dir):
    """A drill is a takeover without a claim. Each shard gets a record in about each tenth `lag`. The second hour is the first one with
    joined packs, so the day is compared with that."""
    def measure():
        before = len(store.requests)
        time.sleep(LAGS_PER_HOUR)
        requests = len(store.requests) - before
        sites.ctl(sites.b, "site drill")
        took_ms = sites.status(sites.b)["last_drill"]["took_ms"]
        sites.ctl(sites.b, "site follow")
        print(f"{requests} requests in an hour; a drill takes {took_ms} ms, and {len(store.requests) - before - requests} requests")
        return requests, took_ms

    with far_store() as store, two_sites(bin_dir, s3=store.server_port) as sites:
        sites.a.create("quiet", QUIET_SHARDS)
        with Feeder(sites.a, "quiet", max(QUIET_SHARDS // 10, 1), str, pause=0.5):
            time.sleep(LAGS_PER_HOUR)
            early = measure()
            time.sleep((HOURS - 3) * LAGS_PER_HOUR)
            late = measure()
        assert late[0] < 1.2 * early[0] and late[1] < patient(1.2 * early[1])
