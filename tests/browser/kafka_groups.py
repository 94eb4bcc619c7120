#!/usr/bin/python3
"""The console shows and changes a Kafka group like any other consumer, beside an application of the same name.

usage: kafka_groups.py --bin DIR"""
import subprocess
import sys

from browser import Browser
from cluster import Cluster, alone, arguments_of, expect, need_program, run_all


def kcat(cluster, group, *options):
    settings = {"security.protocol": "SASL_SSL", "ssl.ca.location": cluster.env["AWS_CA_BUNDLE"], "sasl.mechanism": "SCRAM-SHA-512",
                "sasl.username": cluster.env["AWS_ACCESS_KEY_ID"], "sasl.password": cluster.env["AWS_SECRET_ACCESS_KEY"],
                "auto.offset.reset": "earliest"}
    return ["kcat", "-b", cluster.env["KAFKA_BOOTSTRAP"], *(f"-X{name}={value}" for name, value in settings.items()), *options, "-G", group, "orders"]


def offsets(cluster, group):
    return [row["offset"] for row in cluster.json("weirctl", "app", "describe", group, "--kafka")["leases"]]


def a_group_beside_an_application(page):
    cluster = page.cluster
    cluster.create("orders", 1)
    cluster.run("weirctl", "stream", "kafka", "orders", "on")
    cluster.run("weir", "put", "orders", stdin="first\nsecond\n")
    cluster.run("weir", "consume", "billing", "orders", "--count", "1")
    cluster.run(*kcat(cluster, "billing", "-e"))
    cluster.run("weir", "put", "orders", stdin="third\nfourth\nfifth\n")
    page.go("/consumers")
    page.see_row("Consumers", {"Name": "billing", "Kind": "Native", "Records behind": "4"})
    page.see_row("Consumers", {"Name": "billing", "Kind": "Kafka", "Streams": "orders", "Records behind": "3"})
    page.go("/map")
    page.see_row("Connections", {"From": "Stream orders", "To": "Consumer billing"})
    page.open_row("Connections", "Kafka group billing")
    page.see_row("Partitions", {"Partition": "orders / 0", "Offset": "2", "Records behind": "3"})
    page.change("Skip")
    page.see_row("Partitions", {"Offset": "3"})
    page.click("button", "Reset")
    page.see("In 1 partition, 3 records will be read again and 0 skipped.")
    page.fill({"Type billing to confirm": "billing"})
    page.submit("Reset")
    page.see_row("Partitions", {"Offset": "0", "Records behind": "5"})
    page.change("Undo")
    page.see_row("Partitions", {"Offset": "3"})
    page.click("link", "First unread")
    page.see("fourth", "region", "Record")
    page.go("/consumers/billing?kind=kafka")
    page.change("Delete", {"Type billing to confirm": "billing"})
    page.see_row("Consumers", {"Name": "billing", "Kind": "Native", "Records behind": "4"})
    expect([row["kind"] for row in cluster.json("weirctl", "app", "list")["applications"]] == ["weir"], "the wrong one was deleted")


def members_and_an_odd_name(page):
    name = "team a/ü?#1"
    with subprocess.Popen(kcat(page.cluster, name, "-q"), stdout=subprocess.DEVNULL) as member:
        try:
            page.go("/consumers")
            page.see_row("Consumers", {"Name": name, "Workers": "1"})
            page.open_row("Consumers", name)
            page.see_row("Members", {"Partitions": "1"})
            page.see_row("Partitions", {"Offset": "5", "Records behind": "0"})
            page.click("button", "Reset")
            page.see("The group has members. Stop them first.")
        finally:
            member.terminate()
    page.wait(lambda: "The group has members" not in page.text(), "the form still refuses")
    page.fill({f"Type {name} to confirm": name})
    page.submit("Reset")
    expect(offsets(page.cluster, name) == [0], "the group was not reset")


def main():
    arguments = arguments_of(__doc__)
    alone()
    need_program("kcat")
    with Cluster(arguments.bin, controllers=1, console=True, kafka=True, deliveries=0, analysts=0, archivists=0,
                 controller_settings=["kafka-initial-rebalance-delay=0ms"]) as cluster, Browser(cluster) as page:
        return run_all(page.cases(a_group_beside_an_application, members_and_an_odd_name))


if __name__ == "__main__":
    sys.exit(main())
