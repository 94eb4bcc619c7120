#!/usr/bin/env python3
"""Before a change, the console shows what the command would ask, and it offers only changes that can succeed.

usage: changes.py --bin DIR [--only NAME]"""
import json
import os
import shlex
import sys

from browser import Browser
from cluster import Cluster, alone, arguments_of, expect, run_all, wait_for


def run(page, *lines):
    for line in lines:
        page.cluster.run("weirctl", *shlex.split(line))


def fits(page):
    expect(page.js("[document.documentElement, ...document.querySelectorAll('dialog')].every(one => one.scrollWidth <= one.clientWidth)"),
           "the page scrolls sideways")


def shorter_retention(page):
    cluster = page.cluster
    run(page, "queue create jobs", "stream create logs --shards 1 --retention 7d")
    page.resize(1280, 800)
    page.go("/queues/jobs")
    page.click("button", "Change")
    page.see("A bare number is seconds")
    page.fill({"Retention": "60"})
    page.click("button", "Change")
    page.see("shorten its retention from 4d to 1m, and permanently delete")
    fits(page)
    expect(cluster.json("weir", "queue", "describe", "jobs")["retention_s"] == 4 * 86400, "it was changed before the answer")
    page.fill({"Retention": "120"})  # the answer is for one value only
    page.click("button", "Change")
    page.see("from 4d to 2m")
    page.submit("Yes, change")
    expect(cluster.json("weir", "queue", "describe", "jobs")["retention_s"] == 120, "it was not changed")
    page.see("2 min", "region", "Settings")
    page.change("Change", {"Retention": "1d"})
    page.go("/streams/logs/settings")
    page.change("Change", {"Retention": "3d"}, asks="permanently delete older records")
    page.see("3d", "region", "Retention")


def deletions_name_their_effects(page):
    cluster, lake = page.cluster, os.path.join(page.cluster.dir, "lake")
    os.mkdir(lake)
    run(page, "stream create orders --shards 1", "queue create failed", "queue create mail --dead-letter failed --receives 3",
        "queue create orders/pack", "topic create news", "topic subscribe news mail", f"delivery target create a-lake --folder {lake}",
        "delivery create raw --stream orders --target a-lake --interval 0ms")
    cluster.run("weir", "put", "orders", stdin="a\n")
    cluster.run("weir", "queue", "send", "mail", stdin="a\nb\n")

    def counts():
        return cluster.json("weirctl", "delivery", "describe", "raw").get("counts") or {}
    wait_for("the first record", 60, lambda: counts().get("delivered") == 1)
    run(page, "delivery pause raw")
    wait_for("the pause", 60, lambda: cluster.json("weirctl", "delivery", "describe", "raw")["workers"] == 0)
    cluster.run("weir", "put", "orders", stdin="b\nc\nd\n")
    wait_for("three pending records", 60, lambda: counts().get("pending") == 3)
    page.resize(1280, 800)
    for path, button, command, texts in (
            ("/queues/mail", "Delete", "queue delete mail", ["It has 2 messages.", "needed by subscription mail of topic news.", "cannot be undone"]),
            ("/queues/mail", "Purge", "queue purge mail", ["It has 2 messages."]),
            ("/queues/failed", "Delete", "queue delete failed", ["needed by queue mail."]),
            ("/deliveries", "Delete", "delivery target delete a-lake", ["needed by delivery raw."]),
            ("/deliveries/raw", "Delete", "delivery delete raw", ["3 records will not be delivered."]),
            ("/streams/orders/settings", "Delete stream", "stream delete orders", ["needed by delivery raw, queue orders/pack.", "cannot be undone"])):
        typed = cluster.run("script", "--quiet", "--command", f"exec {cluster.bin}/weirctl {command}", "/dev/null", stdin="n\n", check=False).stdout
        page.go(path)
        page.click("button", button)
        for text in texts:
            page.see(text, "dialog", "*")
            expect(text in typed, f"{command} asks {typed!r}")
        fits(page)
        page.submit("Cancel")
    expect(cluster.json("weir", "queue", "describe", "mail")["visible"] == 2, "a dialog has made its change")
    page.go("/queues/mail")
    page.change("Delete", {"Type mail to confirm": "mail"})
    expect("mail" not in cluster.run("weir", "queue", "list").stdout, "it was not deleted")


def subscriptions(page):
    cluster = page.cluster
    run(page, "topic create alerts", "queue create pager", "queue create lost",
        """topic subscribe alerts pager --filter '{"level": ["high"]}' --dead-letter lost""")

    def settings():
        return "".join(cluster.run("weirctl", "export").stdout.split("alerts:")[1].split("news:")[0].split())
    page.tolerate("status of 400")
    page.go("/topics/alerts")
    page.click("button", "Subscribe")
    page.fill({"Subscriber": "pager"})
    page.click("button", "Subscribe")
    page.see("already exists with different attributes")
    page.submit("Cancel")
    page.open_row("Subscriptions", "pager")
    nested = json.dumps({"alert": {"level": ["low"]}}, separators=(",", ":"))
    page.click("button", "Change")
    page.fill({"Filter policy": nested})
    page.click("button", "Change")
    page.see("“Filter policy”:")
    page.fill({"Filter on": "The body", "Deliver": "Only"})
    page.submit("Change")
    page.see("Filter on the body")
    expect("dead-letter:lost" in settings(), settings())
    cluster.run("weir", "topic", "publish", "alerts", stdin='{"alert":{"level":"high"}}\n{"alert":{"level":"low"}}\n')
    got = cluster.run("weir", "queue", "receive", "pager", "--count", "1", "--wait", "1m").stdout
    expect(got == '{"alert":{"level":"low"}}\n', got)
    page.change("Change", {"Filter policy": '{"level": ["low"]}', "Filter on": "Attributes", "Dead-letter queue": "none"})
    page.see("Filter on attributes")
    expect("dead-letter" not in settings() and "raw:true" in settings(), settings())
    run(page, "topic update-subscription alerts pager --unset filter,raw", "topic subscribe alerts pager")


def subscription_of_a_deleted_queue(page):
    run(page, "topic create prices", "queue create gone", "queue create stays", "topic subscribe prices gone", "topic subscribe prices stays",
        "queue delete gone")
    page.cluster.run("weir", "topic", "publish", "prices", stdin="1\n")
    page.go("/topics/prices")
    page.see_row("Subscriptions", {"Subscriber": "gone", "State": "Data lost"})
    page.see_row("Subscriptions", {"Subscriber": "stays", "State": "Active"})


def queue_over_a_stream(page):
    cluster = page.cluster
    run(page, "stream create parcels --shards 1", "queue create parcels/ship --receives 1 --from trim-horizon")
    cluster.run("weir", "put", "parcels", stdin="box\n")
    cluster.run("weir", "queue", "work", "parcels/ship", "--retry-delay", "0", "--until-empty", "--", "false", check=False)
    page.go("/queues/parcels%2Fship")
    page.see("1", "region", "Dead")
    expect(not any(page.js("probe.find('button', arguments[0])", name) for name in ("Purge", "Replay")), "it offers what must fail")
    page.change("Redrive")
    expect(cluster.run("weir", "queue", "receive", "parcels/ship", "--count", "1", "--wait", "1m").stdout == "box\n", "it has not come back")
    page.click("button", "Change")
    page.fill({"Visibility timeout": "1m"})
    expect("Retention" not in page.text("dialog", "*"), "it offers a retention")
    page.submit("Change")


def failures_have_reasons(page):
    run(page, "queue create stray", "queue create source --dead-letter stray --receives 1",
        "delivery target create worker --function http://127.0.0.1:9/", "delivery create work --queue source --invoke worker")
    page.cluster.run("weir", "queue", "send", "stray", stdin="from nowhere\n")
    page.go("/queues/stray")
    page.change("Redrive")
    page.see("has no source queue", "region", "Last redrive")
    page.tolerate("status of 400")
    page.click("button", "Change")
    page.fill({"Dead-letter queue": "source"})
    page.click("button", "Change")
    page.see("“Dead-letter queue” and “After how many receives” must be given together")
    page.submit("Cancel")
    page.go("/deliveries/work")
    page.find("button", "Pause")
    expect(not page.js("probe.find('button', 'Rewind')"), "it offers to rewind a queue")


def second_key(page):
    run(page, "key create loader --allow put:orders")
    page.go("/access/keys")
    page.click("button", "Create key")
    page.fill({"User": "loader"})
    page.click("button", "Create")
    page.see("cannot be shown again")
    page.submit("Done")
    expect([key["name"] for key in page.cluster.json("weirctl", "key", "list")["keys"]].count("loader") == 2, "the user has no second key")


def hidden_dependents(page):
    """A member is told that the list may be incomplete, but not what it lacks."""
    run(page, "team set shop --prefix shop- --shards 5", "queue create shop-mail", "topic create hush-news", "topic subscribe hush-news shop-mail")
    page.go("/queues/shop-mail")
    page.click("button", "Delete")
    page.see("of topic hush-news", "dialog", "*")
    expect("Not all" not in page.text("dialog", "*"), "something is hidden from the administrator")
    key = page.cluster.json("weirctl", "key", "create", "sam", "--allow", "team:shop")
    page.tolerate("status of 40[13]")
    page.sign_in_with(key["access_key_id"], key["secret_access_key"])
    page.go("/queues/shop-mail")
    page.click("button", "Delete")
    page.see("Not all that may need it could be listed.", "dialog", "*")
    expect("hush" not in page.text(), page.text())


def undo_exists(page):
    cluster, cold = page.cluster, os.path.join(page.cluster.dir, "cold")
    os.mkdir(cold)
    run(page, "stream create kept --shards 1", "queue create held", f"delivery target create cold --folder {cold}",
        "archive set --target cold --lag 1s")
    cluster.run("weir", "put", "kept", stdin="a\n")
    for path, button in ("/queues/held", "Delete"), ("/streams/kept/settings", "Delete stream"):
        page.go(path)
        page.click("button", button)
        page.see("'weirctl archive undo' can undo this", "dialog", "*")
        page.submit("Cancel")
    run(page, "stream delete kept", "archive undo kept")
    page.go("/events")
    page.see("its deletion was undone")


def main():
    arguments = arguments_of(__doc__, "--only")
    alone()
    with Cluster(arguments.bin, controllers=1, console=True, analysts=0) as cluster, Browser(cluster) as page:
        return run_all(page.cases(shorter_retention, deletions_name_their_effects, subscriptions, queue_over_a_stream, failures_have_reasons,
                                  second_key, hidden_dependents, undo_exists, subscription_of_a_deleted_queue), arguments.only)


if __name__ == "__main__":
    sys.exit(main())
