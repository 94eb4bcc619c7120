#!/usr/bin/env python3
"""A cluster from the files of Debian's packages: its console has a manual that can be searched, and shows an archive in S3.

usage: packaged.py --bin DIR"""
import os
import subprocess
import sys
import tempfile

from browser import Browser
from cluster import Cluster, alone, arguments_of, expect, run_all
from harness.store import Store
from harness.subscriber import Subscriber

PACKAGES = "weir", "weir-console", "weir-controller", "weir-broker", "weir-archivist"


def install(build, prefix):
    """What cpack puts into these packages."""
    subprocess.run(["cmake", "--build", build, "--target", "manuals", "site", "--", "--quiet"], check=True)
    for package in PACKAGES:
        subprocess.run(["cmake", "--install", build, "--component", package, "--prefix", prefix], check=True, stdout=subprocess.DEVNULL)


def the_manual_is_searched(page):
    page.resize(1280, 900)
    page.driver.get(page.find("link", "Manual").get_attribute("href"))
    page.see("The Weir manual")
    page.find("field", "Search").click()
    page.press("accept-copy")
    page.activate(lambda: page.js("document.querySelector('.md-search-result a[href*=\"failures.html\"]')"), "a result")
    page.wait(lambda: "failures.html" in page.driver.current_url, "the result does not open")
    page.see("Create the empty file accept-copy")
    page.driver.get(f"{page.url}/manual/using/console.html")
    page.wait(lambda: page.js("document.images.length > 0 && [...document.images].every(image => image.naturalWidth > 0)"), "a picture is missing")


def the_card_of_an_archive_in_s3(page):
    cluster, store = page.cluster, Store()
    with Subscriber(store.respond) as server:
        cluster.run("weirctl", "delivery", "target", "create", "lake", "--s3", server.url.removesuffix("/hook"), "--region", "us-east-1",
                    "--path-style")
        cluster.run("weirctl", "archive", "set", "--target", "lake", "--bucket", "cold", "--prefix", "site-a/", "--lag", "1s", "--allow-clear")
        cluster.create("orders", 1)
        cluster.run("weir", "put", "orders", stdin="saved\n")
        page.resize(1280, 900)
        page.go("/cluster")
        for text in "1 worker", "at most the last", "1 stream", "in target lake", "B of recent records", "cold", "site-a":
            page.see(text, "region", "Archive", seconds=60)
        names = store.named_bodies("cold")
        expect(names and all(name.startswith("cold/site-a/") for name in names), f"the store has {list(names)}")
        expect(page.js("document.documentElement.scrollWidth <= innerWidth"), "the page scrolls sideways")

        server.respond = lambda request: (403, b"<Error><Code>AccessDenied</Code></Error>")
        cluster.run("weir", "put", "orders", stdin="waiting\n")
        page.see("The store fails for 1 of 1 worker", "region", "Archive", seconds=90)
        page.see("AccessDenied", "region", "Archive")
        server.respond = store.respond
        page.wait(lambda: "fails" not in page.text("region", "Archive"), "the card still shows the failure", 120)


def main():
    arguments = arguments_of(__doc__)
    alone()
    with tempfile.TemporaryDirectory(prefix="weir-installed-") as prefix:
        install(os.path.dirname(os.path.abspath(arguments.bin)), prefix)
        with Cluster(f"{prefix}/bin", controllers=1, console=True, deliveries=0, analysts=0, archivists=1) as cluster, Browser(cluster) as page:
            return run_all(page.cases(the_manual_is_searched, the_card_of_an_archive_in_s3))


if __name__ == "__main__":
    sys.exit(main())
