"""weirctl stream erase: what readers, disks, the archive and a restore have afterwards, who may ask, and whether the status is true."""
import base64
import json
import time

import pytest
from archive_restore import fetch_state, lose, restore, wait_safe
from archived import archived
from remains import files_with

from harness import Administrator, policy, unique, wait_for, wait_until
from harness.cluster import Cluster
from harness.flows import crash
from harness.kafka_clients import Kafka

SETTINGS = "journal-file-bytes=16MiB", "ring-bytes=16MiB"


@pytest.fixture(scope="module")
def cluster(bin_dir):
    with Cluster(bin_dir, controllers=1, settings=(*SETTINGS, "loops=2"), kafka=True, deliveries=1, analysts=0, archivists=0) as made:
        yield made


class People:
    """A stream whose records are "KEY secret-STREAM-KEY-N"."""

    def __init__(self, cluster, shards=2):
        self.cluster, self.name, self.count = cluster, unique("people"), 0
        cluster.create(self.name, shards)

    def secret(self, key):
        return f"secret-{self.name}-{key}-"

    def put(self, *options, keys=("ann", "bob", "eve", "joe", "sue"), pad=""):
        lines = "".join(f"{key} {self.secret(key)}{self.count + n}{pad}\n" for n in range(20) for key in keys)
        self.count += 20
        self.cluster.run("weir", "put", self.name, "--quiet", "--key-field", "1", *options, stdin=lines)

    def read(self):
        return sorted(self.cluster.run("weir", "get", self.name, "--json").stdout.splitlines())

    def without(self, records, *keys):
        rest = [line for line in records if not any(self.secret(key) in line for key in keys)]
        assert len(rest) < len(records)
        return rest

    def erase(self, *keys, wait=None):
        options = ("--wait", wait, "--timeout", "120s") if wait else ()
        done = self.cluster.run("weirctl", "stream", "erase", self.name, "--keys", "-", "--json", *options, stdin="\n".join(keys), timeout=300, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        return json.loads(done.stdout)

    def status(self):
        return self.cluster.json("weirctl", "stream", "erasures", self.name)["erasures"][-1]

    def waits_for(self, text):
        return wait_until(lambda: text in str((now := self.status())["waits_for"]) and now, 120, lambda: str(self.status()), every=0.5)

    def wait(self, status):
        done = self.cluster.run("weirctl", "stream", "erasures", self.name, "--wait", status, "--timeout", "120s", timeout=300, check=False)
        assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.main
def test_only_a_policy_that_names_the_action_allows_it(cluster):
    people, admin = People(cluster, 1), Administrator(cluster)
    arn = f"arn:aws:kinesis:*:*:stream/{people.name}"

    def may_erase(user):
        done = user.run("weirctl", "stream", "erase", people.name, "--keys", "-", stdin="some-person\nanother\n", check=False)
        assert done.returncode in (0, 6), done.stderr
        return done.returncode == 0
    all_but = json.dumps({"Version": "2012-10-17", "Statement": {"Effect": "Allow", "NotAction": "iam:*", "Resource": "*"}})
    for document in policy("kinesis:*"), policy("weir:*"), policy("weir:*Records"), policy("*", arn), all_but, policy("weir:EraseRecords", arn + "x"):
        assert not may_erase(admin.user(document)), document
    granted = admin.user()
    cluster.run("weirctl", "team", "set", "people", "--prefix", "people")
    cluster.run("weirctl", "iam", "allow", granted.name, "manage", people.name)
    cluster.run("weirctl", "iam", "allow", granted.name, "team", "people")
    for name in "WeirFullAccess", "WeirOperator", "PowerUserAccess":
        admin.iam.attach_user_policy(UserName=granted.name, PolicyArn=f"arn:aws:iam::aws:policy/{name}")
    assert not may_erase(granted)
    assert cluster.json("weirctl", "stream", "erasures", people.name)["erasures"] == []
    assert may_erase(admin.user(policy("weir:EraseRecords", arn))) and may_erase(admin.user(policy("*")))
    audit = cluster.run("weirctl", "audit", "--changes", "--json").stdout
    assert len([line for line in audit.splitlines() if "EraseRecords" in line and '"keys":2' in line.replace(" ", "")]) == 2, audit
    assert files_with(cluster, "some-person") == []


@pytest.mark.main
def test_a_file_of_keys_that_is_in_doubt_is_refused(cluster, tmp_path):
    people = People(cluster, 1)
    for text, options, why in (("", (), "has no key"), ("ann \n", (), "line 1 begins or ends with a space"), ("a\0n\0n\0\n", (), "UTF-8"),
                               ("ann\nbob\u00a0\n", (), "line 2 begins or ends with a space"),
                               ("YQ==\nann\n", ("--base64",), "line 2 is not base64"), ("ann\n", ("--wait", "done"), "--wait takes"),
                               ("".join(f"{n}\n" for n in range(20001)), (), "more than 20000")):
        assert why in cluster.run("weirctl", "stream", "erase", people.name, "--keys", "-", *options, stdin=text, check=False).stderr
    (tmp_path / "keys").write_text("ann\nmüller\n", encoding="cp1252")
    assert "line 2 is not text" in cluster.run("weirctl", "stream", "erase", people.name, "--keys", tmp_path / "keys", check=False).stderr
    assert cluster.run("weirctl", "stream", "erase", "missing", "--keys", "-", stdin="ann", check=False).returncode == 3
    assert cluster.json("weirctl", "stream", "erasures", people.name)["erasures"] == []


def test_the_records_of_two_keys_leave_readers_and_disks(cluster):
    people = People(cluster)
    people.put()
    people.put("--compression", "zstd", pad="x" * 3000)
    before = people.read()
    assert len(files_with(cluster, people.secret("ann"))) >= 3
    done = people.erase("\ufeffann\r", "\ufeffeve", "ann", "nobody", wait="erased")
    assert (done["status"], done["keys"], done["records"]) == ("erased", 3, 80)
    assert people.read() == people.without(before, "ann", "eve")
    assert files_with(cluster, people.secret("ann")) == files_with(cluster, people.secret("eve")) == []
    people.put(keys=["ann"])  # she has signed up again
    crash(cluster, "broker-1", "broker-2", "broker-3")
    assert people.erase(*map(str, range(19999)), "bob", wait="unreadable")["records"] == 40 and len(people.read()) == 20 + 80


def test_closed_shards_and_requests_that_overlap(cluster):
    people = People(cluster)
    people.put()
    cluster.run("weirctl", "stream", "reshard", people.name, "3")
    people.put()
    before = people.read()
    for key in "ann", "bob", "eve":
        people.erase(key)
    people.wait("erased")
    assert people.read() == people.without(before, "ann", "bob", "eve")
    assert [files_with(cluster, people.secret(key)) for key in ("ann", "bob", "eve")] == [[]] * 3


def test_a_record_of_an_aggregate_is_blanked_in_its_place(cluster):
    people = People(cluster)
    people.put("--aggregate")

    def users():
        return [json.loads(line) for line in cluster.run("weir", "get", people.name, "--json", "--deaggregate").stdout.splitlines()]

    def in_order(records):
        return sorted(map(json.dumps, records))
    before = users()
    people.erase("ann", wait="erased")
    assert in_order(users()) == in_order(one for one in before if one["partition_key"] != "ann")
    assert files_with(cluster, people.secret("ann")) == []
    people.erase("sue", wait="unreadable")
    cluster.run("weir", "put", people.name, "--aggregate", "--key-separator", ":", stdin="-:\n-:\n")  # these are no blanks
    assert sorted(one["partition_key"] for one in users()) == sorted(["-"] * 2 + ["bob", "eve", "joe"] * 20)


def test_a_binary_key_of_an_encrypted_topic(cluster):
    with Kafka.of(cluster) as kafka:
        topic = kafka.create_topic()
        cluster.run("weirctl", "stream", "encrypt", topic)
        kafka.kcat("-P", "-t", topic, "-K", ":", "-z", "lz4", stdin="a\x01b:gone\nab:kept\na\x01b:gone\n")
        cluster.run("weirctl", "stream", "erase", topic, "--keys", "-", "--base64", "--wait", "unreadable", stdin=base64.b64encode(b"a\x01b").decode())
        kafka.kcat("-P", "-t", topic, "-K", ":", stdin="ab:new\n")
        assert kafka.kcat("-C", "-t", topic, "-e", "-f", "%o=%s ").stdout.split() == ["1=kept", "3=new"]


def test_records_that_were_deleted_and_are_still_stored_go_too(cluster):
    people = People(cluster, 1)
    cluster.run("weirctl", "stream", "kafka", people.name, "on")
    people.put(keys=["ann"])
    people.put(keys=["bob"])
    cluster.run("weirctl", "stream", "trim", people.name, "20")
    before = people.read()
    assert len(before) == 20 and files_with(cluster, people.secret("ann"))
    people.erase("ann", wait="erased")
    assert people.read() == before and files_with(cluster, people.secret("ann")) == []


def test_what_a_delivery_holds_and_then_rejects_is_erased_too(cluster, tmp_path):
    people = People(cluster, 1)
    cluster.run("weirctl", "delivery", "target", "create", people.name, "--folder", tmp_path)
    cluster.run("weirctl", "stream", "record-size", people.name, "10MiB")
    people.put(keys=["ann", "bob"])
    cluster.run("weir", "put", people.name, "--key", "ann", stdin=people.secret("ann") * 200_000)  # it is kept in pieces
    cluster.run("weirctl", "delivery", "create", people.name, "--stream", people.name, "--target", people.name, "--columns", "n int", "--interval", "15s")
    wait_for("it runs", 60, lambda: cluster.json("weirctl", "delivery", "describe", people.name).get("report"))
    time.sleep(3)  # nothing shows that it has read them
    done = people.erase("ann", wait="erased")
    assert (done["records"], done["rejected_records"] >= 21) == (21, True) and people.name in done["cannot_reach"][0]
    listed = cluster.run("weir", "rejected", "list", "--stream", people.name, "--json")
    assert listed.stdout.count(people.secret("bob")) == 20 and people.secret("ann") not in listed.stdout and "gone" not in listed.stderr
    assert files_with(cluster, people.secret("ann")) == []


def test_a_reader_does_not_lag_by_erased_last_records(cluster, tmp_path):
    def counts():
        return cluster.json("weirctl", "delivery", "describe", people.name).get("counts") or {}
    people = People(cluster, 1)
    people.put(keys=["bob", "eve"])
    people.put(keys=["ann"])
    people.erase("ann", wait="unreadable")
    cluster.run("weirctl", "delivery", "target", "create", people.name, "--folder", tmp_path)
    cluster.run("weirctl", "delivery", "create", people.name, "--stream", people.name, "--target", people.name, "--interval", "1s")
    wait_until(lambda: {"read": 40, "pending": 0}.items() <= counts().items(), 40, lambda: str(counts()), every=0.5)
    assert people.erase("eve", wait="unreadable")["records"] == 20


def test_a_queue_over_the_stream_does_not_serve_them_from_its_cache(cluster):
    people = People(cluster, 1)
    people.put(keys=["ann", "bob"])
    queue = f"{people.name}/jobs"
    cluster.run("weir", "queue", "create", queue, "--from", "trim-horizon")
    assert people.secret("ann") in cluster.run("weir", "queue", "receive", queue, "-n", "1", "--wait", "30s").stdout
    people.erase("ann", wait="unreadable")
    rest = cluster.run("weir", "queue", "receive", queue, "-n", "40", "--wait", "10s").stdout
    assert (rest.count(people.secret("ann")), rest.count(people.secret("bob"))) == (0, 20)


def test_a_broker_that_is_down_holds_the_status_back(cluster):
    people = People(cluster, 1)
    people.put()
    before = people.read()
    cluster.local("kill", "broker-3")
    people.erase("ann")
    assert people.waits_for("a replica is away")["status"] == "running"
    crash(cluster, "controller-1")
    cluster.local("start", "broker-3")
    people.wait("erased")
    assert people.read() == people.without(before, "ann") and files_with(cluster, people.secret("ann")) == []


@pytest.mark.parametrize("is_closed", [False, True], ids=["open", "closed"])
def test_no_undo_and_no_restore_brings_them_back(bin_dir, is_closed):
    with archived(bin_dir, keep="20s", settings=SETTINGS, covers_all=True) as archive:
        cluster, people = archive.cluster, People(archive.cluster)
        cluster.run("weirctl", "stream", "archive", people.name, "--local", "5s")
        people.put()
        if is_closed:
            cluster.run("weirctl", "stream", "reshard", people.name, "1")
        people.put()
        wait_safe(archive)
        rest = people.without(people.read(), "ann")
        assert [path for path in files_with(cluster, people.secret("ann"), archive.store.path) if "/cold/" in path]
        people.erase("ann", wait="unreadable")
        assert people.waits_for("the archive")["status"] == "unreadable"
        cluster.run("weirctl", "stream", "delete", people.name, "--yes")
        cluster.run("weirctl", "archive", "undo", people.name)
        archive.wait("the stream is back", lambda: people.read() == rest)
        people.wait("erased")
        assert files_with(cluster, people.secret("ann"), archive.store.path) == []
        people.erase("bob", wait="unreadable")
        lose(cluster)()
        fetch_state(archive)
        restore(archive)
        assert people.read() == people.without(rest, "bob")


def test_a_bucket_with_versions_is_named_and_never_called_erased(bin_dir):
    with archived(bin_dir, "minio", settings=SETTINGS, covers_all=True, direct=True) as archive:
        people = People(archive.cluster, 1)
        people.put()
        wait_safe(archive)
        assert people.erase("bob", wait="erased")["status"] == "erased"
        archive.store.client().put_bucket_versioning(Bucket=archive.store.bucket[1], VersioningConfiguration={"Status": "Enabled"})
        people.erase("ann")
        done = archive.cluster.run("weirctl", "stream", "erasures", people.name, "--wait", "erased", "--timeout", "120s", timeout=300, check=False)
        assert done.returncode != 0 and "Object Lock" in done.stderr
        status = people.status()
        assert (status["status"], status["has_ended"]) == ("unreadable", True) and "old versions" in status["cannot_reach"][0]
