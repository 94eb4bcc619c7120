#!/usr/bin/env python3
"""The console's map shows what reads from what, and its link leads to a manual that can be searched.

usage: map_and_manual.py --bin DIR"""
import os
import sys

import shop
from browser import Browser
from cluster import TREE, Cluster, alone, arguments_of, expect, run_all


def the_map(page):
    cluster = page.cluster
    page.go("/map")
    page.see("Nothing is connected yet.")
    shop.build(cluster)
    cluster.run("weir", "put", "orders", stdin="{}\n{}\n{}\n")
    cluster.run("weir", "consume", "billing", "orders", "--count", "1")
    cluster.run("weir", "queue", "create", "orders/mailer", "--from", "trim-horizon")
    page.go("/map")
    for source, reader in (("Stream orders", "SQL large-orders"), ("Stream orders", "Delivery orders-archive"), ("Delivery orders-archive", "Target lake"),
                           ("Stream orders", "Consumer billing"), ("Topic order-events", "Queue emails"), ("Queue emails", "Queue emails-failed")):
        page.see_row("Connections", {"From": source, "To": reader})
    page.see_row("Connections", {"From": "Stream orders", "To": "Queue orders/mailer", "Lag": "3 waiting"})
    expect(any(row["From"] == "SQL large-orders" for row in page.rows("Connections")), "the application's output is missing")
    page.open_row("Connections", "Queue invoices")
    page.see("Send message")


def the_manual(page):
    cluster = page.cluster
    cluster.run(os.path.join(TREE, "scripts/manual"), os.path.join(cluster.bin, "../share/weir/manual"), timeout=300)
    address = page.find("link", "Manual").get_attribute("href")
    page.driver.get(f"{address}index.html?q=accept-copy")
    page.see("The Weir manual")
    page.wait(lambda: page.js("!!document.querySelector('.md-search-result a[href*=\"failures.html\"]')"), "the search finds nothing", 60)
    page.tolerate("404")
    for name in ("..%2f..%2fbin/weir.js", "missing.html", "mkdocs-material.copyright"):
        page.driver.get(address + name)
        page.see("This page is not installed.")


def main():
    arguments = arguments_of(__doc__)
    alone()
    with Cluster(arguments.bin, controllers=1, console=True) as cluster, Browser(cluster) as page:
        return run_all(page.cases(the_map, the_manual))


if __name__ == "__main__":
    sys.exit(main())
