"""docs/using/erasure.md, typed as it stands. Then all files are searched for the name."""
import json
import re

import pytest
from markdown import blocks
from remains import files_with

from harness import wait_for, wait_until
from harness.flows import restart_later
from harness.iceberg import Lakehouse

pytestmark = pytest.mark.cluster(controllers=1, deliveries=1, analysts=0, archivists=1)
NAME = "Alice Quill"


def test_one_customer_leaves_all_files(cluster, tmp_path, monkeypatch):
    prepare, delete, erase, erased, search, nothing = (block.text.replace("/tmp/", f"{tmp_path}/") for block in blocks("docs/using/erasure.md"))
    table, archive = f"{tmp_path}/lake/shop/people", tmp_path / "archive"

    def typed(text):
        env = {**cluster.env, "DATA_DIRS": cluster.dir, "PATH": f"{cluster.bin}:{cluster.env['PATH']}"}
        return cluster.run("/bin/bash", "-ec", f"cd {tmp_path}\n{text}", env=env, timeout=600).stdout

    def settles(delivered):
        def counts():
            found = cluster.json("weirctl", "delivery", "describe", "people").get("counts") or {}
            return found.get("delivered"), found.get("rejected")
        wait_until(lambda: counts() == (delivered, 1), 120, lambda: str(counts()), every=0.5)

    with Lakehouse(None) as lake:
        typed(prepare)
        settles(2)
        wait_for("the archive has her", 60, lambda: [path for path in files_with(cluster, NAME, archive) if str(archive) in path])
        assert lake.python.call("search", folder=table, text=NAME) and NAME in typed("weir rejected list --stream customers")
        typed(delete)
        settles(3)
        assert re.fullmatch(".*".join(map(re.escape, erased.split("…"))), typed(erase))
        assert files_with(cluster, NAME, archive) == []
        assert "Bob Stone" in typed("weir get customers") and files_with(cluster, "Bob Stone", archive)
        health = json.loads(cluster.run("weirctl", "health", "--json", check=False).stdout)
        assert [finding["code"] for finding in health["findings"]] == ["table_lacks_changes"]  # no rejected record is open

        purged = lake.load(table)["metadata"]["properties"]["weir.purged-ms"]
        restart_later(cluster, monkeypatch, 7 * 24 + 1)
        wait_for("a purge", 120, lambda: lake.load(table)["metadata"]["properties"]["weir.purged-ms"] != purged)
        restart_later(cluster, monkeypatch, 15 * 24)
        wait_for("the table's files have lost her", 120, lambda: not lake.python.call("search", folder=table, text=NAME))
        assert lake.rows(table, "pyiceberg") == [{"id": 16, "name": "Bob Stone", "age": 52}]
        assert typed(search) == nothing and files_with(cluster, NAME, tmp_path) == []
