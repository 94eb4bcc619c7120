"""Deleted rows leave the files of a table whose snapshots Weir expires, also when no records come."""
import pathlib

import pytest
from harness import iceberg, unique, wait_for, wait_until
from harness.flows import crash, restart_later
from test_iceberg_commits import Delivery

pytestmark = pytest.mark.cluster(deliveries=1, controllers=1)
PEOPLE = [{"n": n, "name": f"person-{n}"} for n in range(50)]
NAME = "AAA-ERASE-ME"  # the least of its column, so that manifests have it too


def deliver_and_delete(delivery):
    delivery.start("--unique-keys", "n")
    delivery.put(*PEOPLE, {"n": 50, "name": NAME})
    delivery.settles(51)
    first = delivery.metadata()["current-snapshot-id"]
    delivery.put({"n": 50, "__deleted": True})
    delivery.settles(52)
    return first


def test_only_files_of_weir_go_that_no_tag_names(cluster, lakehouse, subscribers):
    delivery = Delivery(cluster, lakehouse, subscribers)
    delivery.define()
    lakehouse.create(delivery.table, {"n": "long", "name": "string"}, properties={"weir.expire-snapshots": "true"})
    first = deliver_and_delete(delivery)
    (tagged,) = [file for file in delivery.files(".parquet") if "-deletes" not in file]
    before = set(delivery.files(".parquet"))
    other = {"n": 99, "name": unique("other")}
    assert lakehouse.append(delivery.table, [other])
    (foreign,) = set(delivery.files(".parquet")) - before
    delivery.alter({"action": "set-snapshot-ref", "ref-name": "first", "type": "tag", "snapshot-id": first},
                   {"action": "set-properties", "updates": {"weir.purge-interval-ms": "0", "history.expire.min-snapshots-to-keep": "1",
                                                            "history.expire.max-snapshot-age-ms": "0"}})
    purged = delivery.metadata()["properties"]["weir.purged-ms"]
    crash(cluster, "delivery-1")
    wait_for("a purge", 120, lambda: delivery.metadata()["properties"]["weir.purged-ms"] != purged)
    assert len(delivery.metadata()["snapshots"]) == 2 and tagged in delivery.files(".parquet")
    assert not [file for file in delivery.files(".parquet") if "-deletes" in file]
    assert lakehouse.compact(delivery.table)
    delivery.alter({"action": "remove-snapshot-ref", "ref-name": "first"})
    crash(cluster, "delivery-1")
    wait_until(lambda: len(delivery.files(".parquet")) == 2, 120, lambda: str(delivery.files(".parquet")), every=1)
    assert foreign in delivery.files(".parquet")
    assert lakehouse.rows(delivery.table) == iceberg.in_order([*PEOPLE, other])
    delivery.ctl("delete", delivery.name)


def test_a_quiet_table_loses_a_deleted_row_in_two_weeks(cluster, lakehouse, subscribers, monkeypatch):
    """The last case, since it leaves the cluster in the future."""
    delivery = Delivery(cluster, lakehouse, subscribers)
    delivery.define("directory")
    deliver_and_delete(delivery)

    def files_with_name():
        return lakehouse.python.call("search", folder=delivery.table, text=NAME)
    old, purged = files_with_name(), delivery.metadata()["properties"]["weir.purged-ms"]
    assert {pathlib.Path(file).suffix for file in old} == {".parquet", ".avro"}
    restart_later(cluster, monkeypatch, 7 * 24 + 1)
    wait_for("a purge", 120, lambda: delivery.metadata()["properties"]["weir.purged-ms"] != purged)
    assert delivery.metadata()["snapshots"][-1]["summary"]["operation"] == "replace"
    assert set(old) <= set(files_with_name())  # a reader may have begun just before
    restart_later(cluster, monkeypatch, 14 * 24 + 2)
    wait_until(lambda: not files_with_name(), 120, lambda: str(files_with_name()), every=2)
    assert lakehouse.rows(delivery.table, "pyiceberg") == iceberg.in_order(PEOPLE)
    delivery.ctl("delete", delivery.name)
