"""An upgrade from the last release: what keeps it unfinished, the way back, and its end."""
import contextlib
import json
import os
import re
from unittest import mock

import pytest

from compat.kinds import Archived, Deliveries, KafkaTopics, SqlState
from harness import Administrator, Cluster, wait_for
from harness.base import expect_throughout
from harness.clients import error_of, policy
from harness.oidc import Provider
from harness.postgres import Postgres
from harness.queue_load import metric
from harness.two_sites import two_sites
from old_programs import programs_of, releases

UNFINISHED_S = 15  # longer than an upgrade waits before it finishes by itself


class Upgrade:
    """A cluster that gets a record and a message after every step."""

    def __init__(self, cluster, new):
        self.cluster, self.new, self.written = cluster, new, []
        cluster.create("orders", 2)
        self.sqs = Administrator(cluster).sqs
        self.queue = self.sqs.create_queue(QueueName="jobs")["QueueUrl"]

    def ctl(self, *words, check=True):
        return self.cluster.run(os.path.join(self.new, "weirctl"), *words, check=check)

    def check(self):
        return json.loads(self.ctl("upgrade", "check", "--json", check=False).stdout)

    def way_back(self):
        return self.check()["way_back"]

    def asks(self):
        """What health says of the unfinished upgrade, or None."""
        findings = json.loads(self.ctl("health", "--json", check=False).stdout)["findings"]
        return next((json.dumps(finding) for finding in findings if finding["code"] == "upgrade_unfinished"), None)

    def replace(self, name, programs, holds=False):
        with mock.patch.dict(os.environ, WEIR_HOLD_UPGRADE=str(holds).lower()):
            self.cluster.local("restart", name, "--bin", programs)
        self.written.append(f"{len(self.written)} {name}")
        self.cluster.run("weir", "put", "orders", stdin=self.written[-1] + "\n")
        self.sqs.send_message(QueueUrl=self.queue, MessageBody=self.written[-1])

    def expect_everything(self):
        assert sorted(self.cluster.run("weir", "get", "orders", "--from", "oldest", "--quiet").stdout.splitlines()) == sorted(self.written)
        bodies = set()

        def has_all():
            reply = self.sqs.receive_message(QueueUrl=self.queue, MaxNumberOfMessages=10, VisibilityTimeout=600)
            bodies.update(message["Body"] for message in reply.get("Messages", []))
            return bodies == set(self.written)
        wait_for("the queue has every message", 60, has_all)


class Workloads:
    """An archive, a Kafka topic with a group, a delivery and an SQL application with state."""

    def __init__(self, cluster):
        self.cluster, self.amounts = cluster, 20
        self.archived, self.topic, self.delivery, self.totals = Archived(), KafkaTopics(), Deliveries(), SqlState()
        for kind in self.archived, self.topic, self.delivery, self.totals:
            kind.store(cluster)

    def go_on(self):
        """Each gets new records, and must have every old and new result exactly once."""
        produced = self.topic.produce(self.cluster, 5)
        assert self.topic.consume(self.cluster) == produced
        self.delivery.put(self.cluster, 10)
        self.delivery.wait_delivered(self.cluster, self.delivery.lines)
        self.totals.add(self.cluster, self.amounts, self.amounts + 10)
        self.amounts += 10
        self.archived.add_piece(self.cluster)
        assert self.archived.get(self.cluster) == self.archived.lines
        assert self.topic.get(self.cluster) == self.topic.lines

    def fetch_state(self, programs):
        """The first step of a restore, which reads the newest metadata in the archive."""
        self.cluster.run(os.path.join(programs, "weir-archivist"), "fetch-state", "--folder", os.path.join(self.cluster.dir, "cold"),
                         "--out", os.path.join(self.cluster.dir, "fetched-state"))


def test_a_held_cluster_goes_back_and_is_then_finished(bin_dir):
    old = programs_of(releases()[-1])
    with Cluster(old, deliveries=1, analysts=1, archivists=1, kafka=True) as cluster:
        upgrade, workloads = Upgrade(cluster, bin_dir), Workloads(cluster)
        controllers, brokers = cluster.names()[:cluster.controllers], cluster.names()[cluster.controllers:]
        workers = [name for kind in ("delivery", "analyst", "archivist") for name in cluster.workers(kind)]
        assert upgrade.way_back() == {"possible": True, "formats_of": "1.3", "ended_by": "last_process"}

        for name in brokers + controllers + workers:
            upgrade.replace(name, bin_dir, holds=name == "controller-2")
        for name in controllers:  # the hold outlasts each controller's turn away
            upgrade.replace(name, bin_dir, holds=name == "controller-2")
        wait_for("the hold is shown", 30, lambda: upgrade.way_back().get("ended_by") == "finish")
        assert "until 'weirctl upgrade finish', because controller-2 has hold-upgrade" in upgrade.ctl("upgrade", "check", check=False).stdout
        assert "weirctl upgrade finish" in upgrade.asks()
        for command in ("certificate", "revoke", "user"), ("iam", "revoke-sessions", "person/ann"):
            assert "upgrade" in upgrade.ctl(*command, check=False).stderr
        workloads.go_on()
        workloads.fetch_state(old)

        for name in workers + controllers + brokers:
            upgrade.replace(name, old)
        wait_for("the earlier release is healthy", 90, lambda: cluster.run("weirctl", "upgrade", "check", check=False).returncode == 0)
        workloads.go_on()
        assert "snapshot is lost" not in cluster.log("analyst-1")

        for name in brokers[1:] + controllers + workers:
            upgrade.replace(name, bin_dir, holds=name in controllers)
        refused = upgrade.ctl("upgrade", "finish", check=False)
        assert refused.returncode != 0 and "broker-1 runs an older version" in refused.stderr
        assert upgrade.way_back()["possible"]
        upgrade.replace("broker-1", bin_dir)
        assert "the upgrade is finished" in upgrade.ctl("upgrade", "finish").stdout
        assert not json.loads(upgrade.ctl("upgrade", "finish", "--json").stdout)["way_back"]["possible"]
        assert not upgrade.asks()
        upgrade.ctl("certificate", "revoke", "user")
        workloads.go_on()
        upgrade.expect_everything()


def test_the_last_worker_ends_the_way_back(bin_dir):
    with Cluster(programs_of(releases()[-1]), deliveries=1, analysts=0, archivists=0) as cluster:
        upgrade = Upgrade(cluster, bin_dir)
        for name in cluster.names()[cluster.controllers:] + ["controller-1", "controller-2"]:
            upgrade.replace(name, bin_dir)
        assert upgrade.ctl("upgrade", "finish", check=False).returncode != 0
        upgrade.replace("controller-3", bin_dir)
        wait_for("health names the worker", 30, lambda: "runs release 1.3.0" in (upgrade.asks() or ""))
        assert "not upgraded: worker " in upgrade.ctl("upgrade", "check", check=False).stdout
        expect_throughout(UNFINISHED_S, lambda: upgrade.way_back()["possible"], "the upgrade has finished by itself")
        upgrade.replace("delivery-1", bin_dir)
        wait_for("the way back is closed", 60, lambda: not upgrade.way_back()["possible"])
        assert not upgrade.asks()
        upgrade.expect_everything()


def test_an_older_standby_keeps_the_way_back_open(bin_dir):
    with two_sites(programs_of(releases()[-1])) as sites:
        upgrade = Upgrade(sites.a, bin_dir)
        for name in reversed(sites.processes(sites.a)):
            upgrade.replace(name, bin_dir)
        wait_for("health names the standby", 60, lambda: re.search("the standby .* runs release 1.3.0", upgrade.asks() or ""))
        expect_throughout(UNFINISHED_S, lambda: upgrade.way_back()["possible"], "the upgrade has finished by itself")
        for name in reversed(sites.processes(sites.b)):
            sites.b.local("restart", name, "--bin", bin_dir)
        wait_for("the standby is upgraded", 90, lambda: "runs release 1.3.0" not in (upgrade.asks() or "runs release 1.3.0"))
        assert "standby_limit" in [row["code"] for row in upgrade.check()["breaks"]]
        upgrade.ctl("upgrade", "finish")
        assert not upgrade.way_back()["possible"]
        wait_for("the limit is in force", 60, lambda: "because it has a standby" in upgrade.ctl("archive", "status").stdout)


def test_a_role_that_trusts_all_of_github_works_until_the_finish(bin_dir, tmp_path):
    with Cluster(programs_of(releases()[-1]), controllers=1, deliveries=0, analysts=0, archivists=0) as cluster, \
            Provider(tmp_path).as_github() as github:
        upgrade, admin = Upgrade(cluster, bin_dir), Administrator(cluster)
        github.register(cluster, "--keys", github.key_file())
        role = admin.iam.create_role(RoleName="deploy", AssumeRolePolicyDocument=github.trust())["Role"]["Arn"]
        request = {"RoleArn": role, "RoleSessionName": "job", "WebIdentityToken": github.token(sub="repo:stranger/x")}
        for name in reversed(cluster.names()):
            upgrade.replace(name, bin_dir)
        assert ("github_trust", "deploy") in [(row["code"], row["name"]) for row in upgrade.check()["breaks"]]
        assert admin.sts.assume_role_with_web_identity(**request)["Credentials"]
        upgrade.ctl("upgrade", "finish")
        assert error_of(admin.sts.assume_role_with_web_identity, **request) == "AccessDenied"


def test_a_break_waits_for_the_operator(bin_dir):
    with Cluster(programs_of(releases()[-1]), controllers=1, deliveries=0, analysts=0, archivists=0) as cluster:
        upgrade = Upgrade(cluster, bin_dir)
        cluster.create("payments", 1)
        Administrator(cluster).kinesis.start_stream_encryption(StreamName="payments", EncryptionType="KMS", KeyId="alias/aws/kinesis")
        assert "breaks" not in upgrade.check()
        for name in reversed(cluster.names()):
            upgrade.replace(name, bin_dir)
        wait_for("health asks", 30, lambda: "breaks affect 1 resource" in (upgrade.asks() or ""))
        assert [(row["code"], row["name"]) for row in upgrade.check()["breaks"]] == [("compressed_encryption", "payments")]
        assert "break: stream payments: " in upgrade.ctl("upgrade", "check", check=False).stdout
        viewer = Administrator(cluster).user(policy("weir:DescribeCluster"))
        assert "payments" not in viewer.run("weirctl", "upgrade", "check", check=False).stdout
        expect_throughout(UNFINISHED_S, lambda: upgrade.way_back()["possible"], "the upgrade has finished by itself")
        upgrade.ctl("upgrade", "finish")
        assert not upgrade.asks() and upgrade.check()["breaks"] == []
        before = sum(metric(cluster, "weir_put_saved_bytes_total"))
        Administrator(cluster).kinesis.put_record(StreamName="payments", PartitionKey="k", Data=b"compressible " * 1000)
        assert sum(metric(cluster, "weir_put_saved_bytes_total")) > before


def test_deliveries_whose_times_get_one_unit_are_listed(bin_dir, tmp_path):
    with Cluster(programs_of(releases()[-1]), controllers=1, deliveries=0, analysts=0, archivists=0) as cluster:
        cluster.create("people", 1)
        cluster.run("weirctl", "delivery", "target", "create", "lake", "--folder", str(tmp_path))
        for name, options in {"guessed": ["who struct<born:timestamp>"], "stated": ["born timestamp", "--time-format", "millis"], "none": ["n int"]}.items():
            cluster.run("weirctl", "delivery", "create", name, "--stream", "people", "--target", "lake", "--prefix", f"{name}/", "--columns", *options)
        cluster.upgrade(bin_dir, finishes=False)
        listed = wait_for("the list", 30, lambda: json.loads(cluster.run("weirctl", "upgrade", "check", "--json", check=False).stdout).get("breaks"))
        assert [(row["code"], row["name"]) for row in listed] == [("time_units", "guessed")]


def test_a_database_without_tls_gets_rows_until_the_upgrade_is_finished(bin_dir):
    """0.0.0.0 leads to this machine, but is no loopback address."""
    def listed():
        return json.loads(cluster.run("weirctl", "upgrade", "check", "--json", check=False).stdout).get("breaks")

    with Cluster(programs_of(releases()[-1]), controllers=1, deliveries=1, analysts=0, archivists=0) as cluster, contextlib.closing(Postgres()) as database:
        cluster.create("orders", 1)
        far = database.url.replace("127.0.0.1", "0.0.0.0")
        for name, url in {"far": far, "near": database.url, "chosen": f"{far}?sslmode=disable"}.items():
            database.run(f"CREATE TABLE {name} (data text)")
            cluster.run("weirctl", "delivery", "target", "create", name, "--postgres", url)
            cluster.run("weirctl", "delivery", "create", name, "--stream", "orders", "--target", name, "--table", name, "--interval", "1s")
        cluster.upgrade(bin_dir, finishes=False)
        assert [(row["code"], row["name"]) for row in wait_for("the list", 30, listed)] == [("database_tls", "far")]
        cluster.run("weir", "put", "orders", stdin="first\n")
        wait_for("the row", 60, lambda: database.ask("TABLE far") == "first")
        cluster.run("weirctl", "upgrade", "finish")
        wait_for("the refusal", 60, lambda: "has no TLS" in cluster.run("weirctl", "delivery", "test", "far", check=False).stdout)
        cluster.run("weir", "put", "orders", stdin="second\n")
        wait_for("the other rows", 60, lambda: database.ask("SELECT count(*) FROM (TABLE near UNION ALL TABLE chosen) both_tables") == "4")
        assert database.ask("TABLE far") == "first"


@pytest.mark.cluster(controllers=1, controller_settings=["hold-upgrade=true"])
def test_a_new_cluster_is_not_held(own_cluster):
    wait_for("it writes today's formats", 30,
             lambda: "going back: not possible" in own_cluster.run("weirctl", "upgrade", "check", check=False).stdout)
