"""A recovery key and the store restore a site: nothing else of the lost one is used."""
import json
import os
import pathlib
import secrets
import shutil
import socket
import subprocess

import boto3
import pytest
from botocore.config import Config
from harness import Cluster, wait_for
from harness.base import LOCAL, need_program, patient
from harness.clients import Administrator, policy
from harness.two_sites import TwoSites
from old_programs import programs_of, releases

SMALL = {"controllers": 1, "deliveries": 0, "analysts": 0}


class Restored(Cluster):
    """An empty cluster with the keys that fetch-keys has written."""

    def __init__(self, bin_dir, keys):
        super().__init__(bin_dir, **SMALL)
        self.keys = keys

    def up(self):
        subprocess.run([LOCAL, "up", "--dir", self.dir, "--bin", self.bin, "--keys", self.keys, "--controllers", "1", "--deliveries", "0",
                        "--analysts", "0", "--no-console", "--set", "journal-file-bytes=16MiB"], check=True, timeout=patient(120))
        self.load_env()


class Operator:
    """Has a directory of files, and the store's address and keys."""

    def __init__(self, bin_dir, home, store=None, credentials=None):
        self.bin, self.home, self.sites = bin_dir, home, TwoSites(None, None, home / "store")
        self.sites.store.mkdir()
        self.store, self.place = store or f"--folder {self.sites.store}", "--bucket weir" * bool(store)
        self.env = {"PATH": f"{os.path.abspath(bin_dir)}:{os.environ['PATH']}"} | (credentials or {})

    def run(self, text, cluster=None, fails=False):
        env = (cluster.env | {"WEIR_RECOVERY_KEY": ""} if cluster else {}) | self.env
        result = subprocess.run(text.split(), cwd=self.home, env=env, text=True, capture_output=True, timeout=patient(240), check=False)
        assert (result.returncode != 0) == fails, result.stdout + result.stderr
        return result.stdout + result.stderr

    def archive(self, cluster, options=""):
        self.run("weirctl archive key create first.key")
        self.run(f"weirctl delivery target create store {self.store}", cluster)
        self.run(f"weirctl archive set --target store {self.place} --lag 1s --all --recovery-key first.key {options}", cluster)
        for command in "weirctl stream create orders --shards 1", "weirctl stream encrypt orders", "weir queue create jobs":
            self.run(command, cluster)
        cluster.run("weir", "queue", "send", "jobs", stdin="job-1\n")
        cluster.run("weir", "put", "orders", stdin="order-1\n")
        self.sites.wait_saved(cluster)

    def fetch(self, key, out="weir-cluster/authority", fails=False):
        return self.run(f"weir-archivist fetch-keys {self.store} {self.place} --recovery-key {key} --out {out}", fails=fails)

    def take_over(self, cluster, records):
        self.run(f"weirctl delivery target create store {self.store}", cluster)
        self.run(f"weirctl site follow --target store {self.place}", cluster)
        self.run("weirctl site takeover --accept-loss", cluster)
        assert cluster.run("weir", "get", "orders", check=False).stdout.split() == records
        assert "job-1" in self.run("weir queue receive jobs --count 1", cluster)


def use_cluster_keys(cluster, *keys):
    pathlib.Path(cluster.dir, "cluster-key").write_text("".join(f"{key}\n" for key in keys))
    cluster.local("term", "controller-1")
    cluster.local("start", "controller-1")


@pytest.mark.main
def test_the_key_and_the_store_restore_a_site_after_both_keys_were_rotated(bin_dir, tmp_path):
    me = Operator(bin_dir, tmp_path)
    with Cluster(bin_dir, **SMALL) as lost:
        me.archive(lost)
        old, new = pathlib.Path(lost.dir, "cluster-key").read_text().strip(), secrets.token_hex(32)
        ca = pathlib.Path(lost.dir, "certs", "ca.key").read_text()
        me.run("weirctl archive key create second.key")
        me.run("weirctl archive set --recovery-key second.key", lost)
        (tmp_path / "first.key").unlink()
        me.sites.wait_saved(lost)
        use_cluster_keys(lost, new, old)  # no command sees a recovery key from here on
        me.sites.wait(lost, "all is sealed again", lambda: "no secret needs a former" in lost.run("weirctl", "events").stdout)
        use_cluster_keys(lost, new)
        lost.run("weir", "put", "orders", stdin="order-2\n")
        me.sites.wait_saved(lost)
        secret = (tmp_path / "second.key").read_text().split()[-1]
        hidden = ca.split("\n")[1].encode(), new.encode(), bytes.fromhex(new), secret.encode(), bytes.fromhex(secret)
        for file in [*me.sites.store.rglob("*"), *pathlib.Path(lost.dir, "controller-1", "data").rglob("*")]:
            body = file.read_bytes() if file.is_file() else b""
            assert not any(text in body for text in hidden), file
        me.sites.cut_power(lost)
        shutil.copy(pathlib.Path(lost.dir, "certs", "ca.crt"), tmp_path / "of-clients.crt")
    me.fetch("second.key")
    authority = tmp_path / "weir-cluster" / "authority"
    me.run("weirctl certificates 10.0.0.1,10.0.0.2,10.0.0.3")
    assert (tmp_path / "weir-cluster" / "10.0.0.2" / "cluster-key").read_text().split() == [new, old]
    assert (authority / "ca.key").read_text() == ca
    with Restored(bin_dir, authority) as site:
        site.env["WEIR_CA"] = str(tmp_path / "of-clients.crt")
        me.take_over(site, ["order-1", "order-2"])
        assert not {"archive_without_recovery_key", "archive_has_former_ca"} & set(me.sites.findings(site))


def test_mistakes_are_refused_and_a_lost_object_returns(bin_dir, tmp_path):
    me = Operator(bin_dir, tmp_path)
    with Cluster(bin_dir, **SMALL) as cluster:
        me.run(f"weirctl delivery target create other {me.store}", cluster)
        assert "archive key create" in me.run("weirctl archive set --target other", cluster, fails=True)
        assert "archive key create" in me.run("weirctl archive set --target other --recovery-key absent", cluster, fails=True)
        public = json.loads(me.run("weirctl archive key create other.key --json"))["public"]
        assert "exists" in me.run("weirctl archive key create other.key", fails=True)
        mistyped = public[:20] + "10"[public[20] == "1"] + public[21:]
        assert "mistyped" in me.run(f"weirctl archive set --target other --recovery-key {mistyped}", cluster, fails=True)
        assert "damaged" in me.run(f"weirctl archive set --target other --recovery-key {cluster.dir}/cluster-key", cluster, fails=True)
        assert "no archive with a recovery key" in me.fetch("other.key", fails=True)
        me.archive(cluster)
        assert "but cluster" in me.fetch("other.key", fails=True)
        assert "only the public half" in me.fetch(public, fails=True)

        me.run("weirctl certificates 10.0.0.1 --out foreign")
        assert "not among" in me.run("weirctl archive set --ca-dir foreign/authority", cluster, fails=True)
        assert "differs" in me.fetch("first.key", "foreign/authority", fails=True)
        user = Administrator(cluster).user(policy("*"))
        wait_for("it may change the archive", 30, lambda: not user.run("weirctl", "archive", "set", "--keep", "2d", check=False).returncode)
        assert "administrator" in user.run("weirctl", "archive", "set", "--recovery-key", public, check=False).stderr
        shutil.copy(pathlib.Path(cluster.dir, "certs", "ca.crt"), tmp_path)
        assert "--no-ca" in me.run(f"weirctl archive set --recovery-key {public} --ca ca.crt", cluster, fails=True)
        before = cluster.json("weirctl", "archive", "status")["recovery_key"]
        cluster.run("weirctl", "archive", "set", "--target", "store")  # with another key in WEIR_RECOVERY_KEY
        assert cluster.json("weirctl", "archive", "status")["recovery_key"] == before

        stored, = me.sites.store.glob("*/recovery/*")
        stored.write_bytes(stored.read_bytes()[:40] + b"damage" + stored.read_bytes()[46:])
        assert "no whole copy" in me.fetch("first.key", fails=True)
        cluster.local("restart", "archivist-1")
        wait_for("it is uploaded again", 60, lambda: len(list(me.sites.store.glob("*/recovery/[0-9]*"))) == 2)
        assert "is damaged" in me.fetch("first.key")

        cluster.local("rotate-certificates", "--authority")
        me.sites.wait(cluster, "health notices", lambda: "archive_has_former_ca" in me.sites.findings(cluster))
        me.run(f"weirctl archive set --ca-dir {cluster.dir}/certs", cluster)
        assert "archive_has_former_ca" not in me.sites.findings(cluster)


def test_keys_that_another_cluster_has_put_into_the_store_are_not_taken(bin_dir, tmp_path):
    me = Operator(bin_dir, tmp_path)
    with Cluster(bin_dir, **SMALL) as cluster:
        me.archive(cluster)
    own, = me.sites.store.glob("*/recovery/[0-9]*")
    me.fetch("first.key", "before")
    me.run("weirctl certificates 10.0.0.1 --out other")
    shutil.copy(tmp_path / "before" / "cluster", tmp_path / "other" / "authority")
    (tmp_path / "elsewhere").mkdir()
    with Restored(bin_dir, tmp_path / "other" / "authority") as other:  # the same UUID, with its own CA and cluster key
        me.run(f"weirctl delivery target create store --folder {tmp_path}/elsewhere", other)
        me.run("weirctl archive set --target store --lag 1s --recovery-key first.key", other)
        me.sites.wait_saved(other)
    foreign, = tmp_path.glob("elsewhere/*/recovery/[0-9]*")
    added = pathlib.Path(shutil.copy(foreign, own.parent))
    assert f"{added.name} and {own.name} share no cluster key" in me.fetch("first.key", fails=True)
    me.fetch(f"first.key --object {own.name}", "before")  # it would refuse to replace a file that differs

    keys_end = 3 + own.read_bytes()[1] % 128 + own.read_bytes()[2] * 128  # of the first field
    added.write_bytes(own.read_bytes()[:keys_end] + foreign.read_bytes()[keys_end:])  # our keys, and their CA
    assert f"{added.name} is damaged" in me.fetch("first.key", "before")


def test_an_archive_of_the_last_release_is_reported_until_it_has_a_key(bin_dir, tmp_path):
    me = Operator(bin_dir, tmp_path)
    me.run("weirctl archive key create first.key")
    with Cluster(programs_of(releases()[-1]), **SMALL) as cluster:
        cluster.run("weirctl", "delivery", "target", "create", "store", *me.store.split())
        cluster.run("weirctl", "archive", "set", "--target", "store", "--lag", "1s")
        cluster.upgrade(bin_dir, finishes=False)
        assert "upgrade" in me.run("weirctl archive set --recovery-key first.key", cluster, fails=True)
        assert "archive_without_recovery_key" not in me.sites.findings(cluster)
        cluster.finish_upgrade()
        me.run("weirctl archive set --target store --keep 2d", cluster)
        me.sites.wait(cluster, "health reports it", lambda: "archive_without_recovery_key" in me.sites.findings(cluster))
        me.run("weirctl archive set --recovery-key first.key", cluster)
        assert "archive_without_recovery_key" not in me.sites.findings(cluster)
        me.sites.wait_saved(cluster)
        me.fetch("first.key")
        assert (tmp_path / "weir-cluster/authority/cluster-key").read_text() == pathlib.Path(cluster.dir, "cluster-key").read_text()


@pytest.fixture
def locked_bucket(tmp_path):
    """(URL, variables, client) of a MinIO whose bucket weir locks each object for a day."""
    with socket.create_server(("127.0.0.1", 0)) as free:
        address = f"127.0.0.1:{free.getsockname()[1]}"
    key, secret = "operator", secrets.token_hex(16)
    env = os.environ | {"MINIO_ROOT_USER": key, "MINIO_ROOT_PASSWORD": secret, "MINIO_BROWSER": "off", "MINIO_UPDATE": "off"}
    with subprocess.Popen([need_program("minio"), "server", "--quiet", "--address", address, tmp_path / "minio"], env=env) as server:
        try:
            s3 = boto3.client("s3", endpoint_url=f"http://{address}", aws_access_key_id=key, aws_secret_access_key=secret, region_name="us-east-1",
                              config=Config(s3={"addressing_style": "path"}, retries={"mode": "standard", "total_max_attempts": 12}))
            s3.create_bucket(Bucket="weir", ObjectLockEnabledForBucket=True)
            s3.put_object_lock_configuration(Bucket="weir", ObjectLockConfiguration={
                "ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 1}}})
            yield f"http://{address}", {"AWS_ACCESS_KEY_ID": key, "AWS_SECRET_ACCESS_KEY": secret}, s3
        finally:
            server.kill()


def test_a_site_without_its_ca_is_restored_from_a_bucket_with_object_lock(bin_dir, tmp_path, locked_bucket):
    url, credentials, s3 = locked_bucket
    me = Operator(bin_dir, tmp_path, f"--s3 {url} --path-style", credentials)

    def versions():
        return s3.list_object_versions(Bucket="weir")
    with Cluster(bin_dir, **SMALL) as lost:
        me.archive(lost, "--no-ca --keep 4s")
        wait_for("something is deleted", 120, lambda: versions().get("DeleteMarkers"))
        assert not [code for code in me.sites.findings(lost) if code.startswith("archive_")]
        me.run("weirctl archive set --keep 1h", lost)
        me.sites.wait_saved(lost)
        me.sites.cut_power(lost)
    assert "has no CA" in me.fetch("first.key")
    with Restored(bin_dir, tmp_path / "weir-cluster" / "authority") as site:
        me.take_over(site, ["order-1"])
        site.run("weir", "put", "orders", stdin="order-2\n")
        me.sites.wait_saved(site)
    assert sum("/sites/" in one["Key"] for one in versions()["Versions"]) > 1, "no report was overwritten"
