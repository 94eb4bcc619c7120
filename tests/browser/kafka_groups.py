#!/usr/bin/env python3
"""The console shows and changes a Kafka group like any other consumer, beside an application of the same name. It also shows a
record's key and headers, and decodes a value behind a registry's header.

usage: kafka_groups.py --bin DIR"""
import subprocess
import sys

from browser import Browser
from cluster import Cluster, alone, arguments_of, expect, need_program, run_all


def kcat_client(cluster):
    settings = {"security.protocol": "SASL_SSL", "ssl.ca.location": cluster.env["AWS_CA_BUNDLE"], "sasl.mechanism": "SCRAM-SHA-512",
                "sasl.username": cluster.env["AWS_ACCESS_KEY_ID"], "sasl.password": cluster.env["AWS_SECRET_ACCESS_KEY"],
                "auto.offset.reset": "earliest"}
    return ["kcat", "-b", cluster.env["KAFKA_BOOTSTRAP"], *(f"-X{name}={value}" for name, value in settings.items())]


def kcat(cluster, group, *options):
    return [*kcat_client(cluster), *options, "-G", group, "orders"]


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
    page.change("Skip", asks="1 skipped")
    page.see_row("Partitions", {"Offset": "3"})
    page.click("button", "Reset")
    page.see("In 1 partition, 3 records will be read again and 0 skipped.")
    page.fill({"Type billing to confirm": "billing"})
    page.submit("Reset")
    page.see_row("Partitions", {"Offset": "0", "Records behind": "5"})
    page.change("Undo", asks="3 skipped")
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


def a_record_with_details(page):
    cluster = page.cluster
    cluster.create("framed", 1)
    cluster.run("weirctl", "stream", "kafka", "framed", "on")
    cluster.run(*kcat_client(cluster), "-P", "-t", "framed", "-K|", "-Htrace=<b>t1</b>", "-Hnothing",
                stdin='\0\0\0\0\1{"id":7}|\0\0\0\0\2{"item":"tea"}\navro|\0\0\0\0\3\2a\n')
    page.go("/streams/framed/records")
    page.see_row("Records", {"Key": '{"id":7}'})
    page.open_row("Records", '{"item":"tea"}')
    for text in "trace: <b>t1</b>", "nothing: null", "Partition 0, offset 0", '"item": "tea"':
        page.see(text, "region", "Record")
    page.open_row("Records", "avro")
    page.see("with schema ID 3", "region", "Record")


def main():
    arguments = arguments_of(__doc__)
    alone()
    need_program("kcat")
    with Cluster(arguments.bin, controllers=1, console=True, kafka=True, deliveries=0, analysts=0, archivists=0,
                 controller_settings=["kafka-initial-rebalance-delay=0ms"]) as cluster, Browser(cluster) as page:
        return run_all(page.cases(a_group_beside_an_application, members_and_an_odd_name, a_record_with_details))


if __name__ == "__main__":
    sys.exit(main())
