"""An archive that is set without options: the audit log, its first upload, its outage, and the upgrade of an older one.
test_archive_all.py restores queues, topics and SQL from it."""
import json
import os
import pathlib

import pytest
from archive_restore import fetch_state, lose, restore, wait_safe
from archived import PREFIX, archived
from harness.clients import Administrator, policy
from harness.cluster import Cluster
from harness.two_sites import two_sites
from old_programs import programs_of


def ctl(cluster, words, **options):
    return cluster.run("weirctl", *words.split(), **options)


def streams(archive):
    return {stream["name"]: stream for stream in archive.status()["streams"]}


def audit_stream(archive):
    return archive.wait("the audit logs have a stream", lambda: next((name for name in streams(archive) if name.startswith("_weir_audit_")), None))


def wait_copied(archive, text):
    name = audit_stream(archive)
    archive.wait("the record is copied", lambda: text in archive.cluster.run("weir", "get", name, check=False).stdout)
    return name


def creations(cluster, stream, period="--from 1h"):
    return ctl(cluster, f"audit --changes --stream {stream} {period}").stdout.count("CreateStream")


@pytest.mark.main
def test_a_restore_brings_back_records_messages_and_the_audit_log(bin_dir):
    with archived(bin_dir, keep="24h", covers_all=True) as archive:
        cluster = archive.cluster
        cluster.create("orders", 1)
        cluster.run("weir", "put", "orders", stdin="card-4111\n")
        cluster.run("weir", "queue", "create", "payouts")
        cluster.run("weir", "queue", "send", "payouts", stdin="payout\n")
        wait_copied(archive, "stream/orders")
        assert creations(cluster, "orders") == 1
        wait_safe(archive)
        stored = b"".join(archive.store.read(name) for name in archive.store.sizes(PREFIX) if "/packs/" in name or name.endswith(".piece"))
        assert stored and b"card-4111" not in stored and b"eventTime" not in stored
        lose(cluster)()
        fetch_state(archive)
        restore(archive)
        assert "card-4111" in cluster.run("weir", "get", "orders").stdout
        archive.wait("the message", lambda: "payout" in cluster.run("weir", "queue", "peek", "payouts", check=False).stdout)
        assert creations(cluster, "orders") == 1
        assert "come from the archive" in ctl(cluster, "audit --from 1h").stderr


def test_the_copy_of_the_audit_log_is_guarded_and_repeats_nothing(bin_dir):
    with archived(bin_dir, keep="24h", covers_all=True) as archive:
        cluster, admin = archive.cluster, Administrator(archive.cluster)
        cluster.create("first", 1)
        name = wait_copied(archive, "stream/first")
        for process in "archivist-1", "controller-1":
            cluster.local("restart", process)
        cluster.create("second", 1)
        wait_copied(archive, "stream/second")
        lines = [line for line in cluster.run("weir", "get", name).stdout.splitlines() if "stream/first" in line]
        assert len(lines) == len(set(lines))

        owner, auditor = admin.user(policy("kinesis:*")), admin.user(policy("weir:DescribeCluster"), policy("weir:ReadAudit"))
        archive.wait("the users are known", lambda: owner.run("weir", "put", "first", stdin="x\n", check=False).returncode == 0)
        for words in ("weir", "get", name), ("weir", "put", name), ("weirctl", "stream", "delete", name, "--yes"):
            assert owner.run(*words, stdin="x\n", check=False).returncode != 0
        said = auditor.run("weirctl", "audit", "--changes", "--stream", "first")
        assert said.stdout.count("CreateStream") == 1 and "cannot be read" not in said.stderr, said


def test_the_audit_log_follows_a_switch(bin_dir):
    with two_sites(bin_dir) as sites:
        sites.a.create("orders", 1)
        sites.wait(sites.a, "the standby is ready", lambda: sites.ctl(sites.a, "site switch b", check=False).returncode == 0, 180)
        sites.wait_role(sites.b, "primary")
        assert creations(sites.b, "orders") == 1


def test_a_mistyped_place_can_be_corrected_or_given_up(bin_dir, tmp_path):
    with Cluster(bin_dir, controllers=1, deliveries=0, analysts=0, archivists=0) as cluster:
        cluster.create("orders", 1)
        for words in f"delivery target create cold --folder {tmp_path}", "archive set --target cold --prefix mistyped", "archive set --prefix right":
            ctl(cluster, words)
        assert [stream["name"] for stream in cluster.json("weirctl", "archive", "status")["streams"]] == ["orders"]
        ctl(cluster, "archive unset")
        assert not cluster.json("weirctl", "stream", "describe", "orders")["archived"]


def test_an_outage_of_the_store_is_one_finding(bin_dir):
    with archived(bin_dir, keep="24h", covers_all=True) as archive:
        cluster = archive.cluster
        cluster.run("weir", "queue", "create", "jobs")
        for name in "a", "b", "c":
            cluster.create(name, 1)
        audit_stream(archive)
        wait_safe(archive)
        with archive.away():
            for name in "a", "b", "c":
                cluster.run("weir", "put", name, stdin="x\n")
            cluster.run("weir", "queue", "send", "jobs", stdin="x\n")
            archive.wait("streams would count as stalled", lambda: archive.status()["lag_ms"] > 75000, 150)
            findings = json.loads(ctl(cluster, "health --json", check=False).stdout)["findings"]
            assert [found["code"] for found in findings if "archive" in found["what"]] == ["archive_store_failing"], findings


def test_plaintext_is_held_back_until_the_archive_is_encrypted(bin_dir):
    with archived(programs_of("38eb943d6"), keep="24h", controller_settings=["hold-upgrade=true"]) as archive:
        cluster = archive.cluster
        cluster.upgrade(bin_dir, finishes=False)
        for name in "early", "mixed":
            cluster.create(name, 1)
        cluster.run("weir", "put", "early", stdin="card-4111\n")
        assert "not encrypted" in ctl(cluster, "stream archive early", check=False).stderr
        ctl(cluster, "stream encrypt early")
        archive.wait("the refusal", lambda: "before it was encrypted" in ctl(cluster, "stream archive early --local 1h", check=False).stderr)
        for verb in "encrypt", "decrypt":
            ctl(cluster, f"stream {verb} mixed")
        cluster.run("weir", "put", "mixed", stdin="card-4111\n")
        for verb in "encrypt", "archive":
            ctl(cluster, f"stream {verb} mixed")
        assert "--allow-clear" in ctl(cluster, "stream decrypt mixed", check=False).stderr
        archive.wait("health says so", lambda: "plaintext is held back" in str(archive.findings()))
        cluster.finish_upgrade()
        wait_safe(archive)
        ctl(cluster, "stream decrypt mixed")
        names = [name for name in archive.store.sizes(PREFIX) if "/packs/" in name or name.endswith(".piece")]
        assert any(b"card-4111" in archive.plaintext(name) for name in names)
        assert not any(b"card-4111" in archive.store.read(name) for name in names)


def test_an_upgrade_covers_all_but_exceptions_and_its_first_upload_stops_no_write(bin_dir):
    with archived(programs_of("38eb943d6"), keep="24h", controller_settings=["hold-upgrade=true"]) as archive:
        cluster = archive.cluster
        archive.create("named", local="1h")
        for name in "plain", "excepted":
            cluster.create(name, 1)
            cluster.run("weir", "put", name, stdin="".join(f"card-4111 {os.urandom(500).hex()}\n" for _ in range(2000)))
        cluster.run("weir", "queue", "create", "jobs")
        wait_safe(archive)
        cluster.upgrade(bin_dir, finishes=False)
        ctl(cluster, "stream archive excepted --off")

        def added():
            found = json.loads(ctl(cluster, "upgrade check --json", check=False).stdout)["breaks"]
            texts = {one["name"]: one["text"] for one in found if one["code"] == "archive_coverage"}
            return "at least" not in str(texts) and texts
        texts = archive.wait("the sizes are known", added)
        assert texts.keys() == {"lake", "plain"} and all(" MiB" in text for text in texts.values()), texts
        assert streams(archive).keys() == {"named"}

        line, = pathlib.Path(archive.store.path).glob(f"{PREFIX}/*/{archive.status()['line']}")
        (obstacle := line / str(cluster.json("weirctl", "stream", "describe", "plain")["id"])).touch()  # so its pieces cannot be written
        cluster.run("weir", "put", "plain", stdin="".join(f"{os.urandom(500).hex()}\n" for _ in range(12000)))
        assert "upgrade finish" in ctl(cluster, "archive set --max-behind auto", check=False).stderr
        ctl(cluster, "archive set --max-behind 8s")
        cluster.finish_upgrade()
        archive.wait("the first upload is late", lambda: streams(archive).get("plain", {}).get("lag_ms", 0) > 60000, 120)
        assert "site_too_far_behind" not in archive.findings()
        cluster.run("weir", "put", "named", stdin="goes on\n")
        assert "excepted" not in streams(archive) and any(name.startswith("_weir_ledger@") for name in streams(archive))

        obstacle.unlink()
        wait_safe(archive)
        assert not any(b"card-4111" in archive.store.read(name) for name in archive.store.sizes(PREFIX) if name.endswith(".piece"))
        ctl(cluster, "archive set --max-behind off")
        lose(cluster)()
        fetch_state(archive)
        restore(archive)
        assert cluster.run("weir", "get", "plain").stdout.count("card-4111") == 2000
