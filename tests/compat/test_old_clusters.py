"""What becomes of a stopped cluster of an earlier release, beyond the data of stored_data.py, and of its processes that still run."""
import contextlib
import json
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
from unittest import mock

from archive_restore import data_of, fetch_state, lose, restore, restore_beside, wait_safe
from archived import archived
from old_programs import programs_of
from test_kafka_splits import Partition, batch_of, contents, new_producer, outcome
from test_site import claims, ctl, cut_power, put, start, wait_role
from test_team_owners import new_team, put_visits, start_grouping, task_count

from harness import Administrator, Cluster, policy, wait_for
from harness.base import expect_throughout
from harness.kafka_clients import Kafka

SMALL = {"controllers": 1, "deliveries": 0, "analysts": 0, "archivists": 0}
BOTH_WAYS = re.compile("stop the whole cluster and start it with .*, or roll it to 1.3 first")


@contextlib.contextmanager
def replaced(cluster, name, programs):
    """Runs another release's program in place of one process. Gives a function that returns its log."""
    cluster.local("term", name)
    with tempfile.NamedTemporaryFile("w+") as log:
        words = [f"{programs}/weir-{name.split('-')[0]}", "--config", f"{cluster.dir}/{name}/config"]
        with subprocess.Popen(words, stdout=log, stderr=log) as process:
            try:
                yield lambda: pathlib.Path(log.name).read_text(encoding="utf-8")
            finally:
                process.kill()
    cluster.local("start", name)


def test_a_cluster_of_1_2_is_no_peer_until_it_is_stopped_and_started(bin_dir):
    old = programs_of("4366f038")
    with Cluster(old, **SMALL | {"controllers": 3, "deliveries": 1}) as cluster:
        cluster.create("orders", 1)
        cluster.run("weir", "put", "orders", stdin="old\n")
        assert BOTH_WAYS.search(cluster.run(f"{bin_dir}/weirctl", "upgrade", "check", check=False).stderr)
        for name in "broker-1", "controller-1", "delivery-1":
            with replaced(cluster, name, bin_dir) as log:
                wait_for(f"{name} says why it cannot join", 60, lambda log=log: BOTH_WAYS.search(log()))
        cluster.wait_in_sync("orders")  # 1.2 runs on as before, so it can still roll to 1.3

        cluster.upgrade(bin_dir)
        with replaced(cluster, "delivery-1", old) as log:
            wait_for("the old worker is told why", 60, lambda: BOTH_WAYS.search(log()))
        cluster.run(f"{old}/weir", "put", "orders", stdin="new\n")
        assert cluster.run(f"{old}/weir", "get", "orders").stdout == "old\nnew\n"


def test_a_cluster_that_is_still_held_before_1_3(bin_dir):
    """A broker of today leaves it alone. Today's controllers finish that upgrade, and hold only their own."""
    with Cluster(programs_of("4366f038"), **SMALL) as cluster:
        cluster.create("orders", 1)
        cluster.run("weir", "put", "orders", stdin="kept\n")
        with mock.patch.dict(os.environ, WEIR_HOLD_UPGRADE="true"):
            cluster.upgrade(programs_of("38eb943d6"), finishes=False)
            with replaced(cluster, "broker-1", bin_dir) as log:
                wait_for("the broker says what to do", 60, lambda: "run weirctl upgrade finish first" in log())
            cluster.upgrade(bin_dir, finishes=False)
            assert "migrating the metadata" in cluster.log("controller-1")
            assert "1.3" in cluster.run("weirctl", "upgrade", "check", check=False).stdout
            cluster.upgrade(programs_of("38eb943d6"), finishes=False)
        assert cluster.run("weir", "get", "orders").stdout == "kept\n"


def test_an_upgrade_keeps_the_audit_trail(bin_dir):
    with Cluster(programs_of("4891400d"), **SMALL) as cluster:
        user = Administrator(cluster).user(policy("kinesis:*"))
        cluster.create("orders", 1)
        user.kinesis.add_tags_to_stream(StreamName="orders", Tags={"team": "shop"})
        cluster.upgrade(bin_dir)
        assert "AddTagsToStream" in cluster.run("weirctl", "audit", "--changes", "--name", user.name, "--stream", "orders", "--from", "1h").stdout
        assert "AddTagsToStream" not in cluster.run("weirctl", "audit", "--refused").stdout


def test_an_upgrade_makes_no_team_full(bin_dir):
    with Cluster(programs_of("4366f038"), controllers=1, deliveries=0, analysts=1, archivists=0) as cluster:
        team = new_team(cluster, "--stored-bytes", "1MiB", "--shards", "2")
        put_visits(cluster, source := start_grouping(cluster, team, "2+2"), 0, 1)
        wait_for("it has its tasks", 60, lambda: task_count(cluster, team) == 4)
        put_visits(cluster, source, 1, 1000)
        cluster.upgrade(bin_dir)

        def findings():
            health = json.loads(cluster.run("weirctl", "health", "--json", check=False).stdout)
            return sorted(finding["code"] for finding in health["findings"] if finding["subject"]["name"] == team)

        def put():
            return cluster.run("weir", "put", f"{team}-counts", "--give-up", "2s", stdin="{}\n", check=False).stderr
        wait_for("health says so", 120, lambda: findings() == ["team_quota_uncounted"] * 2)
        cluster.run("weirctl", "team", "set", team, "--stored-bytes", "1MiB", "--shards", "2")
        expect_throughout(4, lambda: "quota" not in put(), "the team is full")
        cluster.run("weirctl", "team", "set", team, "--shards", "10")
        wait_for("now all counts", 30, lambda: findings() == ["team_storage_full"])


def test_a_topic_of_release_1_2_grows_after_the_upgrade(bin_dir):
    with Cluster(programs_of("4366f038"), controllers=1, deliveries=0, analysts=0, kafka=True) as cluster, Kafka.of(cluster) as kafka:
        producer, topic = new_producer(kafka), kafka.create_topic(2)
        assert [Partition(kafka, topic, index).produce(batch_of(producer, 0)) for index in (0, 1)] == [0, 0]
        cluster.upgrade(bin_dir)
        cluster.run("weirctl", "stream", "reshard", topic, "4")
        for index in 0, 1:
            p = Partition(kafka, kafka.wait_for_topic(topic, 4), index)
            assert [outcome(p, batch_of(producer, n)) for n in (0, 1)] == [0, 1] and list(contents(p)) == [0, 1]


def test_a_site_of_1_2_ends_no_final_adoption_and_stops_once_upgraded(bin_dir):
    with archived(programs_of("4366f038"), keep="24h") as old, Cluster(bin_dir, controllers=1, deliveries=0, analysts=0) as other:
        old.create("orders")
        old.cluster.create("invoices", 1)
        put(old, "orders", "saved\n")
        wait_safe(old)
        cut_power(old)
        fetch_state(old)
        new = restore_beside(old, other)
        ctl(new, "archive adopt --yes")
        wait_role(new, "primary")
        assert "invoices" in new.findings()["restored_empty"]["what"]
        assert "restored" in ctl(new, "audit --changes --from 1h", check=False).stderr

        start(old)
        put(old, "orders", "alone\n")
        new.wait("the old site's states are seen", lambda: put(old, "invoices", "x\n") and new.status()["living_line"])
        assert not new.status()["needs_adoption"]
        old.cluster.upgrade(bin_dir, finishes=False)
        lost = old.wait("it is replaced", lambda: old.cluster.run("weirctl", "site", "lost").stdout,
                        through=["has not been replaced", "could not be counted"])
        # The brokers keep this stream for 5 s, and a count of records that are only in the archive is an upper bound.
        assert re.search(r"stream +orders +(1|up to \d) ", lost)


def test_controllers_from_a_backup_of_1_2_are_not_replaced_by_their_own_claim(bin_dir):
    with archived(programs_of("4366f038"), keep="24h") as archive:
        cluster = archive.cluster
        archive.create("orders")
        wait_safe(archive)
        lose(cluster)()
        fetch_state(archive)
        restore(archive)
        ctl(archive, "archive adopt --yes")
        ctl(archive, f"controller backup --out {cluster.dir}/backup")
        cluster.upgrade(bin_dir)
        archive.wait("the claim is stored", lambda: len(claims(archive)) == 2)
        line = archive.status()["line"]
        cluster.local("kill", "controller-1")
        shutil.rmtree(data_of(cluster, "controller-1"))
        with open(f"{cluster.dir}/controller-1/config", "a", encoding="utf-8") as file:
            file.write(f"restore-file = {cluster.dir}/backup\n")
        cluster.local("start", "controller-1")
        archive.wait("it has looked at the claims, and uploads", lambda: (status := archive.status())["line"] != line and status["state_bytes"], 40)
        put(archive, "orders", "goes on\n")
