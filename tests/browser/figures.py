#!/usr/bin/env python3
"""The console shows no figure that is stale or of something else, and cuts nothing off at 1280 px.

usage: figures.py --bin DIR [--only CASE]"""
import re
import sys

import shop
from browser import Browser
from cluster import Cluster, alone, arguments_of, expect, run_all, wait_for
from harness import Administrator
from harness.two_sites import two_sites

CUT = "[...probe.find('table', arguments[0]).querySelectorAll('td')].filter(cell => cell.scrollWidth > cell.clientWidth).map(cell => cell.textContent)"
COVERED = """[...document.querySelectorAll('.page-head button')].filter(one => {
    const {x, y, width, height} = one.getBoundingClientRect();
    return !one.contains(document.elementFromPoint(x + width / 2, y + height / 2));
}).map(one => one.textContent)"""


def an_application_cannot_feed_itself(page):
    cluster = page.cluster
    cluster.create("loop", 1)
    cluster.run("weir", "put", "loop", stdin='{"cents": 7}\n')
    page.go("/sql")
    page.fill({"SQL": "SELECT STREAM cents FROM loop"})
    page.click("button", "Keep running")
    page.fill({"Name": "again", "Existing stream for the rows": "loop", "Start at": "trim-horizon"})
    page.tolerate("sql/apps")
    page.click("button", "Create")
    page.see("would feed its own input loop", "dialog", "*")
    expect(not cluster.json("weirctl", "sql", "list")["applications"], "it was created")


def the_map_gives_each_arrow_its_own_lag(page):
    cluster = page.cluster
    for name in "orders", "reviews":
        cluster.create(name, 1)
        cluster.run("weir", "put", name, stdin='{"id": 1, "total": 1}\n')
    cluster.run("weir", "consume", "billing", "orders,reviews", "--from", "trim-horizon", "--count", "2")
    cluster.run("weirctl", "consumer", "register", "orders", "fan")
    cluster.run("weirctl", "sql", "create", "large", "-", stdin=shop.APPLICATION)
    cluster.run("weirctl", "sql", "stop", "large")
    for command in ["list"], ["describe", "large"]:
        said = cluster.run("weirctl", "sql", *command).stdout
        expect("STOPPED" in said and not re.search(r"\d s\b", said), f"a stopped application has a lag: {said}")
    cluster.run("weir", "put", "orders", stdin='{"id": 2, "total": 1}\n')

    def lag(source, reader):
        return next((row["Lag"] for row in page.rows("Connections") if (row["From"], row["To"]) == (source, reader)), "")
    page.resize(1280, 800)
    page.go("/map")
    page.wait(lambda: lag("Stream orders", "Consumer billing").startswith("≥") and lag("Stream reviews", "Consumer billing") == "0 s",
              "billing does not lag in orders alone", 60)
    page.see_row("Connections", {"To": "SQL large", "Lag": "–"})
    page.open_row("Connections", "Consumer fan")
    page.see("fan", "table", "Consumers")

    page.go("/consumers/billing")
    link = page.find("link", "First unread")
    expect(page.js("arguments[0].getBoundingClientRect().right <= arguments[0].closest('td').getBoundingClientRect().right", link), "it is cut off")


def queues_and_topics_count_their_own(page):
    cluster = page.cluster
    cluster.run("weir", "queue", "create", "failed")
    for name in "mails", "bills":
        cluster.run("weir", "queue", "create", name, "--dead-letter", "failed", "--receives", "1")
    cluster.run("weir", "queue", "send", "mails", stdin="bounced")
    cluster.run("weir", "queue", "work", "mails", "--retry-delay", "0", "--until-empty", "--", "false", check=False)
    page.resize(1280, 800)
    page.go("/queues")
    page.see_row("Queues", {"Name": "failed", "Ready": "1"})
    page.see_row("Queues", {"Name": "bills", "Dead": "–"})
    page.go("/queues/bills")
    page.see("from all its sources", "region", "Dead")
    page.go("/queues/failed")
    page.open_row("Messages", "bounced")
    page.find("button", "Close")
    expect(not page.js(COVERED), f"the panel covers {page.js(COVERED)}")

    shop.create_topic(cluster, "news", {"mails": None})
    cluster.run("weir", "topic", "subscribe", "news", "http://127.0.0.1:9/never-confirmed", check=False)
    expect(cluster.json("weir", "topic", "list")["topics"][0]["pending"] == 1, "there is no unconfirmed subscription")
    page.go("/topics/news")
    page.click("button", "Publish")
    page.fill({"Message": "extra"})
    page.see("It would reach 1 of 1 confirmed subscription.")


def a_phone_shows_who_did_it(page):
    Administrator(page.cluster).kinesis.create_stream(StreamName="by-admin", ShardCount=1)
    page.resize(375, 700)
    page.go("/events?stream=by-admin")
    page.wait(lambda: page.js("[...document.querySelectorAll('.event > small')].some(one => one.checkVisibility() && /admin/.test(one.textContent))"),
              "nobody is named")
    expect(page.js("document.documentElement.scrollWidth") <= 375, "it scrolls sideways")


def the_loss_of_a_takeover_is_current(bin_dir):
    with two_sites(bin_dir, console=True) as sites, Browser(sites.a) as page:
        a, b = sites.a, sites.b

        def standby():
            return next(iter(page.rows("Standbys")), {"Role": "", "A takeover would lose": ""})

        def lost_s():
            found = re.search(r"last (?:(\d+) min)? ?(?:(\d+) s)?", standby()["A takeover would lose"])
            return 60 * int(found[1] or 0) + int(found[2] or 0) if found else 0
        a.create("orders", 1)
        key = Administrator(a).key
        page.sign_in()
        page.resize(1280, 800)
        page.go("/cluster")
        page.wait(lambda: standby()["Role"] == "standby" and lost_s(), "the standby is not ready", 90)

        a.local("kill", "archivist-1")
        a.run("weir", "put", "orders", stdin="unsaved\n")
        wait_for("the standby falls behind", 90, lambda: sites.status(b)["standby"]["behind_ms"] > 20000)
        page.wait(lambda: lost_s() >= 20 and "no weir-archivist" in standby()["Role"], "the primary's console does not say so", 15)
        expect(not page.js(CUT, "Standbys"), f"cut off: {page.js(CUT, 'Standbys')}")

        page.load(b.env["WEIR_CONSOLE_URL"])
        page.submit_key(*key)
        page.see("is a standby")
        expect("start them" not in page.text(), page.text())

        sites.ctl(b, "site takeover --accept-loss")
        a.local("start", "archivist-1")
        sites.wait_role(a, "replaced")
        page.sign_in_with(*key)
        page.go("/cluster")
        page.see("This site: replaced")
        page.see("has replaced this one keeps the archive")
        expect("at most the last" not in page.text(), page.text())


def main():
    arguments = arguments_of(__doc__, "--only")
    alone()
    with Cluster(arguments.bin, controllers=1, console=True, deliveries=1, analysts=1, archivists=0) as cluster, Browser(cluster) as page:
        cases = page.cases(an_application_cannot_feed_itself, the_map_gives_each_arrow_its_own_lag, queues_and_topics_count_their_own,
                           a_phone_shows_who_did_it)
        return run_all([*cases, ("the_loss_of_a_takeover_is_current", lambda: the_loss_of_a_takeover_is_current(arguments.bin))], arguments.only)


if __name__ == "__main__":
    sys.exit(main())
