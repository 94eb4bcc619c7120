#!/usr/bin/env python3
"""The console searches rejected records, tries them again and dismisses them.

usage: rejected.py --bin DIR"""
import json
import pathlib
import sys

from browser import Browser
from cluster import Cluster, alone, arguments_of, expect, run_all, wait_for

TABLE = "Rejected records"


def kept(cluster):
    lines = cluster.run("weir", "rejected", "list", "--json").stdout.splitlines()
    return sorted(json.loads(json.loads(line)["data"])["id"] for line in lines)


def search_retry_and_dismiss(page):
    cluster, lake = page.cluster, pathlib.Path(page.cluster.dir, "lake")
    lake.mkdir()
    cluster.create("orders", 1)
    cluster.run("weir", "put", "orders", stdin="".join(f'{{"id":{number},"note":"<b>x</b>"}}\n' for number in range(16, 20)))
    cluster.run("weir", "delivery", "target", "create", "lake", "--folder", str(lake))
    cluster.run("weir", "delivery", "create", "daily", "--stream", "orders", "--target", "lake", "--interval", "0ms", "--partition", "day=.day",
                "--prefix", "rows/!{partitionKeyFromQuery:day}/")
    wait_for("the rejected records", 60, lambda: kept(cluster) == [16, 17, 18, 19])
    page.go("/streams/orders")
    page.click("link", TABLE)
    page.see_row(TABLE, {"By": "daily", "Data": '{"id":16,"note":"<b>x</b>"}'})
    page.fill({"Condition": "id = 17"})
    page.wait(lambda: len(page.rows(TABLE)) == 1, "one record matches")
    page.open_row(TABLE, '"id":17')
    page.see("orders, shard 0, offset", "region", "Rejected record")

    page.tolerate("rejected/retry")
    page.click("button", "Retry record")
    page.click("button", "Retry")
    page.see("has rejected 1 again")
    page.submit("Cancel")
    cluster.run("weir", "delivery", "update", "daily", "--partition", 'day=.day // "none"')
    page.go("/deliveries/daily")
    page.click("link", TABLE)
    page.fill({"Condition": "id = 17"})
    page.change("Retry matching")
    page.see("1 record accepted.")
    page.see("No rejected record matches.")
    expect([path.read_text() for path in lake.glob("rows/*/*")] == ['{"id":17,"note":"<b>x</b>"}\n'], "the record is not delivered once")

    page.go("/rejected?delivery=daily")
    page.open_row(TABLE, '"id":18')
    page.change("Dismiss record", {"Type dismiss to confirm": "dismiss"})
    expect(kept(cluster) == [16, 19], kept(cluster))
    page.change("Dismiss all", {"Type dismiss to confirm": "dismiss"})
    page.see("There are no rejected records.")


def main():
    arguments = arguments_of(__doc__)
    alone()
    with Cluster(arguments.bin, controllers=1, console=True, deliveries=1, analysts=0, archivists=0) as cluster, Browser(cluster) as page:
        return run_all(page.cases(search_retry_and_dismiss))


if __name__ == "__main__":
    sys.exit(main())
