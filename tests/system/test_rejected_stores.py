"""The stores of rejected records: their keys, their readers, their limits and their end. SQL fills them."""
import base64
import json

import pytest
from archive_restore import fetch_state, lose, restore, wait_safe
from archived import archived
from harness import Cluster, policy, unique
from harness.flows import counts_of, finding, poll, put, restart_later
from old_programs import programs_of, releases

pytestmark = pytest.mark.cluster(analysts=1, controllers=1)
SMALL = pytest.mark.cluster(analysts=1, controllers=1, controller_settings=["rejected-bytes=64KiB"])


def start(cluster, name):
    for stream in name, name + "-out":
        cluster.create(stream, 1)
    cluster.run("weirctl", "sql", "create", name, "-", "--from", "trim-horizon",
                stdin=f"CREATE TABLE t (n INT) WITH ('stream' = '{name}'); CREATE STREAM c WITH ('stream' = '{name}-out') AS SELECT n FROM t;")
    return name


def listed(caller, name):
    return [json.loads(line) for line in caller.run("weirctl", "rejected", "list", "--stream", name, "--json").stdout.splitlines()]


def reject(cluster, name, *texts):
    put(cluster, name, [{"n": text} for text in texts])
    poll("they are kept", 60, lambda: any(texts[-1] in record["data"] for record in listed(cluster, name)))


def stores(cluster):
    return {stream["name"] for stream in cluster.json("weirctl", "stream", "list", "--all")["streams"] if stream["name"].startswith("_weir_rejected_")}


def is_on_disk(cluster, text):
    return cluster.run("grep", "-rqaF", text, *(f"{cluster.dir}/broker-{n}" for n in (1, 2, 3)), check=False).returncode == 0


def test_a_store_follows_the_key_of_its_source(cluster, admin):
    name = start(cluster, unique("cards"))
    reject(cluster, name, "in-the-clear")
    keys = [cluster.json("weirctl", "keyring", "create")["id"] for _ in range(2)]
    for key, text in zip(keys, ("first-secret", "second-secret")):
        cluster.run("weirctl", "stream", "encrypt", name, "--key", key)
        reject(cluster, name, text)
    assert is_on_disk(cluster, "in-the-clear") and not is_on_disk(cluster, "first-secret") and not is_on_disk(cluster, "second-secret")

    def reader(*allowed):
        return admin.user(policy("kinesis:GetRecords"), *(policy("kms:Decrypt", f"arn:aws:kms:*:*:key/{key}") for key in allowed))
    assert len(listed(reader(*keys), name)) == 3
    for allowed in [], keys[:1], keys[1:]:
        result = reader(*allowed).run("weirctl", "rejected", "list", "--stream", name, check=False)
        assert result.returncode != 0 and "first-secret" not in result.stdout, result


def test_naming_the_stream_of_a_store_opens_nothing(cluster, admin):
    before, name = stores(cluster), start(cluster, unique("cards"))
    reject(cluster, name, "private")
    store, = stores(cluster) - before
    user = admin.user(policy(["kinesis:*", "weir:*", "firehose:*", "kinesisanalytics:*"], "arn:aws:*:*:*:*/_weir_*"))
    for command in ("get", store), ("put", store, "x"), ("stream", "delete", store, "--yes"), ("rejected", "list", "--stream", name):
        result = user.run("weir", *command, "--timeout", "3s", check=False)
        assert result.returncode != 0 and "private" not in result.stdout, result
    assert "stores of rejected records" in cluster.run("weirctl", "stream", "encrypt", store, check=False).stderr
    assert len(listed(cluster, name)) == 1


def test_the_largest_record_is_kept_whole(cluster, admin):
    name = start(cluster, unique("large"))
    admin.kinesis.update_max_record_size(StreamARN=admin.kinesis.describe_stream_summary(StreamName=name)["StreamDescriptionSummary"]["StreamARN"],
                                         MaxRecordSizeInKiB=10240)
    data = (bytes(range(255, -1, -1)) * 40960)[:-1]
    poll("the stream takes it", 60, lambda: admin.kinesis.describe_stream_summary(StreamName=name)["StreamDescriptionSummary"]["StreamStatus"] == "ACTIVE")
    admin.kinesis.put_record(StreamName=name, PartitionKey="k", Data=data)
    record, = poll("it is kept", 60, lambda: listed(cluster, name))
    assert base64.b64decode(record["data_base64"]) == data


def test_a_store_outlives_its_flow_and_goes_with_its_source(cluster):
    before, name = stores(cluster), start(cluster, unique("orders"))
    reject(cluster, name, "x")
    store, = stores(cluster) - before
    cluster.run("weirctl", "sql", "delete", name)
    assert len(listed(cluster, name)) == 1
    assert "deleted" in cluster.run("weirctl", "rejected", "retry", "--stream", name, check=False).stderr
    poll("health still reports it", 60, lambda: "(deleted) has rejected 1 " in (finding(cluster, "flow_rejecting", name) or {}).get("what", ""))
    cluster.run("weirctl", "stream", "delete", name, "--yes")
    cluster.create(name, 1)
    assert not listed(cluster, name)
    poll("the store is gone", 60, lambda: store not in stores(cluster))


@pytest.mark.cluster(controllers=1, deliveries=1, analysts=0)
def test_a_retry_does_not_pass_to_a_new_delivery_of_the_same_name(own_cluster, tmp_path):
    cluster = own_cluster
    cluster.run("weirctl", "delivery", "target", "create", "lake", "--folder", str(tmp_path))
    for stream in "cards", "other":
        cluster.create(stream, 1)
    options = "sales", "--target", "lake", "--interval", "1s", "--from", "trim-horizon"
    cluster.run("weirctl", "delivery", "create", *options, "--stream", "cards", "--columns", "n int")
    reject(cluster, "cards", "private")
    cluster.local("kill", "delivery-1")
    cluster.run("weirctl", "rejected", "retry", "--delivery", "sales", "--no-wait")
    cluster.run("weirctl", "delivery", "delete", "sales", "--yes")
    cluster.run("weirctl", "delivery", "create", *options, "--stream", "other", "--prefix", "new/", "--error-prefix", "new-errors/")
    cluster.local("start", "delivery-1")
    put(cluster, "other", [{"n": "public"}])
    poll("the new one delivers", 60, lambda: counts_of(cluster, "delivery/sales")["delivered"] == 1)
    poll("the old retry holds up no redrive", 60, lambda: cluster.run("weirctl", "delivery", "redrive", "sales", check=False).returncode == 0)
    assert cluster.run("grep", "-rq", "private", str(tmp_path / "new"), check=False).returncode == 1 and len(listed(cluster, "cards")) == 1
    cluster.run("weirctl", "rejected", "dismiss", "--stream", "cards")
    assert not finding(cluster, "flow_rejecting", "sales")


@pytest.mark.parametrize("covers_all", [True, False])
def test_a_restored_store_has_its_records_or_says_that_they_are_lost(bin_dir, covers_all):
    with archived(bin_dir, keep="24h", analysts=1, covers_all=covers_all) as archive:
        cluster, name = archive.cluster, start(archive.cluster, "orders")
        cluster.run("weirctl", "stream", "archive", name)
        reject(cluster, name, "early", "before")
        poll("they are counted", 60, lambda: counts_of(cluster, f"sql/{name}")["rejected"] == 2)
        wait_safe(archive)
        lose(cluster)()
        fetch_state(archive)
        restore(archive)
        said = cluster.run("weirctl", "rejected", "list", "--stream", name, "--timeout", "60s")
        assert ("early" in said.stdout, "2 that were lost" in said.stderr) == (covers_all, not covers_all), said
        cluster.run("weirctl", "sql", "start", name)
        reject(cluster, name, "after")
        # Without `covers_all` the application's position is lost too, so it rejects the first two again.
        assert sorted(json.loads(record["data"])["n"] for record in listed(cluster, name)) == ["after", "before", "early"]


def test_a_store_is_in_its_teams_usage_and_not_in_its_quotas(cluster):
    team = unique("shop")
    cluster.run("weirctl", "team", "set", team, "--prefix", team, "--shards", "2", "--stored-bytes", "1GiB")
    name = start(cluster, team + "-orders")
    reject(cluster, name, *(f"{n}".ljust(100000, "x") for n in range(5)))

    def stored():
        rows = cluster.json("weirctl", "usage", "--team", team, "--by", "resource")["rows"]
        return [row for row in rows if row["kind"] == "sql" and row["stored_byte_hours"] > 0]
    poll("its bytes are in the usage", 120, stored)
    shown, = (row for row in cluster.json("weirctl", "team", "list")["teams"] if row["name"] == team)
    assert shown["shards"]["used"] == 2 and shown["stored_bytes"]["internal"] == 0, shown


@SMALL
def test_a_full_store_holds_its_flow_until_input_would_expire(own_cluster, monkeypatch):
    cluster, name = own_cluster, start(own_cluster, "orders")

    def fill_and_wait(good):
        reject(cluster, name, f"large-{good}".ljust(70000, "x"))
        delivered = counts_of(cluster, f"sql/{name}")["delivered"]
        put(cluster, name, [{"n": f"waits-{good}"}, {"n": good}])
        poll("it says why it waits", 60, lambda: "waits to keep" in (finding(cluster, "rejected_store_full", name) or {}).get("what", ""))
        assert counts_of(cluster, f"sql/{name}")["delivered"] == delivered

    fill_and_wait(1)
    assert "0 refused" in cluster.run("weirctl", "rejected", "retry", "--sql", name, check=False).stdout and len(listed(cluster, name)) == 1
    cluster.run("weirctl", "rejected", "dismiss", "--sql", name)
    poll("it goes on", 60, lambda: counts_of(cluster, f"sql/{name}")["delivered"] == 1)
    assert not finding(cluster, "rejected_store_full", name) and not finding(cluster, "flow_dropping", name)

    fill_and_wait(2)
    restart_later(cluster, monkeypatch, 13)
    poll("it makes room", 90, lambda: counts_of(cluster, f"sql/{name}")["delivered"] == 2)
    assert [record["data"] for record in listed(cluster, name)] == ['{"n": "waits-2"}']
    assert "lost 2 rejected records" in poll("the loss", 60, lambda: finding(cluster, "flow_dropping", name))["what"]
    cluster.run("weirctl", "acknowledge", f"sql/{name}")
    assert not finding(cluster, "flow_dropping", name) and finding(cluster, "flow_rejecting", name)

    restart_later(cluster, monkeypatch, 13 + 14 * 24 - 1)
    assert len(poll("it is still kept", 60, lambda: listed(cluster, name))) == 1
    restart_later(cluster, monkeypatch, 13 + 14 * 24 + 1)
    poll("it expires", 60, lambda: not listed(cluster, name))
    assert "lost 1 rejected record" in poll("the loss", 60, lambda: finding(cluster, "flow_dropping", "rejected record"))["what"]


def test_there_are_no_stores_until_the_upgrade_is_finished(bin_dir):
    with Cluster(programs_of(releases()[-1]), controllers=1, deliveries=0, analysts=1, archivists=0, controller_settings=["hold-upgrade=true"]) as cluster:
        name = start(cluster, "orders")
        cluster.upgrade(bin_dir, finishes=False)
        put(cluster, name, [{"n": "early"}, {"n": 1}])
        poll("it goes on", 60, lambda: counts_of(cluster, f"sql/{name}")["delivered"] == 1)
        assert "upgrade is finished" in cluster.run("weirctl", "rejected", "list", "--sql", name, check=False).stderr and not stores(cluster)
        assert "upgrade finish" in poll("a finding", 60, lambda: finding(cluster, "flow_rejecting", name))["what_to_do"]
        cluster.finish_upgrade()
        reject(cluster, name, "late")
