#!/usr/bin/env python3
"""A new user's first hour in the console: sign in by link, create, put, tail, split, search, query and deliver.

usage: first_hour.py --bin DIR"""
import pathlib
import sys

from browser import Browser, Keys
from cluster import Cluster, alone, arguments_of, expect, run_all

LOGIN, CART, PAY = '{"page": "/login", "ms": 12}', '{"page": "/cart", "ms": 48}', '{"page": "/pay", "ms": 95}'
QUERY = 'SELECT page, ms FROM visits WHERE ms > 40 EMIT CHANGES'  # the tutorial's


def wait_column(page, table, column, values):
    page.wait(lambda: sorted(row.get(column, "") for row in page.rows(table)) == sorted(values), f"{column} of {table} is not {values}")


def first_hour(page):
    cluster = page.cluster
    expect("login" not in page.driver.current_url, "the link's code stays in the address")
    page.see("No streams yet.")
    page.change("Create stream", {"Name": "visits"})
    page.see("Waiting for the first record")

    page.change("Put record", {"Partition key": "ann", "Data": LOGIN})
    wait_column(page, "Records", "Data", [LOGIN])
    cluster.run("weir", "put", "visits", "--key", "bob", stdin=CART)
    wait_column(page, "Records", "Data", [LOGIN, CART])

    page.click("link", "Shards")
    page.open_row("Shards")
    page.click("button", "Split*")
    page.submit("Split")
    wait_column(page, "Shards", "State", ["Closed", "Open", "Open"])
    cluster.run("weir", "put", "visits", "--key", "ann", stdin=PAY)

    page.click("link", "Records")
    page.fill({"Key": "ann"})
    page.press(Keys.ENTER)
    page.see("Complete")
    wait_column(page, "Records", "Data", [LOGIN, PAY])
    page.open_row("Records", "/pay")
    page.see('{\n  "page": "/pay",\n  "ms": 95\n}', "region", "Record")

    page.click("link", "SQL")
    page.fill({"SQL": QUERY})
    page.click("button", "Run")
    wait_column(page, "Rows", "page", ["/cart", "/pay"])

    lake = pathlib.Path(cluster.dir, "lake")
    lake.mkdir()
    page.click("link", "Deliveries")
    page.change("Create target", {"Name": "raw", "Path": str(lake)})
    page.change("Create delivery", {"Name": "visits-raw", "Stream": "visits", "Target": "raw", "Buffer for at most": "1s"})
    page.see("\n3\n", "region", "Records delivered")
    page.see("\n0\n", "region", "Records waiting")
    lines = [line for path in lake.glob("*/*/*/*/visits-raw-*") for line in path.read_text().splitlines()]
    expect(sorted(lines) == [CART, LOGIN, PAY], f"delivered: {lines}")

    page.go("/deliveries")
    page.change("Create target", {"Name": "tables", "Type": "Iceberg catalog", "URL or path": str(lake)})
    page.change("Create delivery", {"Name": "pages", "Stream": "visits", "Target": "tables", "Table": "web.pages", "Unique keys": "page",
                                    "Buffer for at most": "1s"})
    page.see("\n3\n", "region", "Records delivered")
    page.see("Unique keys", "region", "Settings")
    expect((lake / "web/pages/metadata/version-hint.text").exists(), "there is no Iceberg table")

    page.click("link", "Usage")
    page.see_row("Resources", {"Resource": "stream/visits", "Team": "(none)"})
    page.see("Shard hours per day")


def main():
    arguments = arguments_of(__doc__)
    alone()
    with Cluster(arguments.bin, controllers=1, analysts=0, console=True) as cluster, Browser(cluster) as page:
        return run_all(page.cases(first_hour))


if __name__ == "__main__":
    sys.exit(main())
