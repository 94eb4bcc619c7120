"""Cuts, joined packs and compressed states between real processes. tests/sim/archive tests their rules under faults."""
import contextlib
import json
import os
import shlex
import subprocess
import time
from unittest import mock

import pytest
from archive_restore import fetch_state, lose, put_and_check, restore, wait_safe
from archived import PREFIX, archived
from harness import Administrator, wait_for
from harness.base import TREE
from old_programs import programs_of, releases

ZSTD_MAGIC = b"\x28\xb5\x2f\xfd"


@pytest.fixture
def start(bin_dir):
    with contextlib.ExitStack() as stack:
        yield lambda programs=bin_dir, **options: stack.enter_context(archived(programs, "folder", keep="24h", **options))


def names(archive, kind):
    return sorted(name for name in archive.store.sizes(PREFIX) if f"/{kind}/" in name and not name.endswith(".part"))


def time_of(name):
    return int(name.rpartition("/")[2].partition("-")[0]) / 1000


def cover_all(archive):
    archive.cluster.run("weirctl", "archive", "set", "--all", "--allow-clear")
    archive.wait("a cut is written", lambda: names(archive, "cuts"))


def wait_cut(archive):
    now = time.time()
    archive.wait("a cut has all that was done so far", lambda: time_of(names(archive, "cuts")[-1]) > now)


class Jobs:
    """A queue."""

    def __init__(self, cluster):
        self.sqs = Administrator(cluster).sqs
        self.url = self.sqs.create_queue(QueueName="jobs")["QueueUrl"]

    def send(self, *bodies):
        for body in bodies:
            self.sqs.send_message(QueueUrl=self.url, MessageBody=body)

    def take(self, count):
        """Deletes at least so many messages, and all that are ready then. Returns their bodies."""
        bodies = []

        def is_empty():
            messages = self.sqs.receive_message(QueueUrl=self.url, MaxNumberOfMessages=10, WaitTimeSeconds=1).get("Messages", [])
            for message in messages:
                self.sqs.delete_message(QueueUrl=self.url, ReceiptHandle=message["ReceiptHandle"])
                bodies.append(message["Body"])
            return len(bodies) >= count and not messages
        wait_for(f"the queue has {count} messages", 60, is_empty)
        return sorted(bodies)


def test_a_queue_comes_back_as_of_the_cut_and_a_stream_with_all_records(start):
    archive = start()
    cover_all(archive)
    jobs, records = Jobs(archive.cluster), archive.create("s", local="1h")
    jobs.send("a", "b")
    wait_safe(archive)
    wait_cut(archive)
    earlier = {*names(archive, "cuts"), *names(archive, "state")}
    time.sleep(1)  # a state's cut is a moment later than its copy
    assert jobs.take(2) == ["a", "b"]
    jobs.send("too late")
    records.put(100)
    wait_safe(archive)
    lose(archive.cluster)()
    for name in {*names(archive, "cuts"), *names(archive, "state")} - earlier:
        archive.store.delete(name)
    assert json.loads(fetch_state(archive, "--json").stdout)["cut_ms"] / 1000 == time_of(names(archive, "cuts")[-1])
    restore(archive)
    kept = put_and_check(records, range(100))

    jobs.send("c")
    wait_safe(archive)
    line = archive.status()["line"]
    lose(archive.cluster)()
    assert "come back as of" in fetch_state(archive, "--line", line).stdout
    restore(archive)
    assert jobs.take(3) == ["a", "b", "c"]
    put_and_check(records, kept)


def test_cuts_go_on_beside_a_stuck_shard(start):
    archive = start()
    cover_all(archive)
    records = archive.create("s", local="1h")
    wait_safe(archive)
    obstacle = os.path.join(archive.store.path, names(archive, "cuts")[0].partition("/cuts/")[0], str(records.id))
    with open(obstacle, "x", encoding="ascii"):  # in place of the directory of the stream's pieces
        pass
    archive.cluster.run("weirctl", "shard", "split", "s", "0")
    records.put(10)
    wait_cut(archive)
    assert names(archive, "cuts")[-1].endswith(".ahead")
    archive.wait("cuts are recent again", lambda: time_of(names(archive, "cuts")[-1]) > time.time() - 3)
    assert "could not be uploaded up to" in fetch_state(archive).stderr
    assert archive.status()["lag_ms"] > 5000
    os.remove(obstacle)
    archive.wait("cuts have all shards again", lambda: not names(archive, "cuts")[-1].endswith(".ahead"))


def test_a_copy_that_takes_over_a_minute_is_saved_and_cuts_go_on(start, tmp_path):
    archive, library, hang = start(), tmp_path / "bad_disk.so", tmp_path / "hang"
    subprocess.run(["cc", "-D_GNU_SOURCE", "-shared", "-fPIC", "-o", library, f"{TREE}/tests/support/bad_disk.c", "-ldl"], check=True)
    with mock.patch.dict(os.environ, LD_PRELOAD=str(library), BAD_DISK_ROOT=archive.cluster.dir, BAD_DISK_ONLY="backup-archive.db",
                         BAD_DISK_CONTROL=str(tmp_path)):
        archive.cluster.local("restart", "controller-1")
    cover_all(archive)
    archive.create("s", local="1h").put(10)
    wait_safe(archive)
    archive.wait("the state is saved", lambda: archive.status()["state_lag_ms"] == 0)
    hang.touch()
    time.sleep(75)
    wait_cut(archive)
    before, now = names(archive, "state"), time.time()
    assert time_of(before[-1]) < now - 65
    hang.unlink()
    archive.wait("a state is uploaded", lambda: names(archive, "state") != before)
    slow = names(archive, "state")[len(before)]
    assert time_of(slow) < now - 60 and not slow.endswith(".ahead")
    assert archive.plaintext(slow).startswith(ZSTD_MAGIC)


def test_a_restore_needs_no_pack_that_was_joined(start):
    archive = start()
    records = archive.create("s", shards=3, local="1h")
    archive.wait("packs are joined", lambda: records.put(10) or names(archive, "joined"), seconds=180)
    records.put(10)
    wait_safe(archive)
    lose(archive.cluster)()
    assert not names(archive, "cuts")
    for name in names(archive, "packs")[:60]:
        archive.store.delete(name)
    fetch_state(archive)
    restore(archive)
    put_and_check(records, range(records.count))


def test_the_last_release_and_this_one_restore_the_archives_of_each_other_until_the_upgrade_is_finished(start, bin_dir):
    def lose_and_restore(programs):
        wait_safe(archive)
        location, env = archive.location()
        line, state = archive.status()["line"], os.path.join(cluster.dir, "state.bak")
        lose(cluster)()
        cluster.run(os.path.join(programs, "weir-archivist"), "fetch-state", *location, "--line", line, "--out", state, env=env)
        with open(os.path.join(cluster.dir, "cluster"), "a", encoding="utf-8") as settings:
            settings.write(f"bin={shlex.quote(os.path.abspath(programs))}\n")
        cluster.local("restore", "--state", state)
        assert os.path.samefile(f"/proc/{cluster.pid('archivist-1')}/exe", os.path.join(programs, "weir-archivist"))
        archive.wait("all shards are restored", lambda: archive.status()["shards_restoring"] == 0)
        return put_and_check(records, range(records.count))

    earlier = programs_of(releases()[-1])
    archive = start(earlier)
    cluster, records = archive.cluster, archive.create("s", shards=2, local="1h")
    records.put(100)
    with mock.patch.dict(os.environ, WEIR_HOLD_UPGRADE="true"):
        lose_and_restore(bin_dir)
    lose_and_restore(earlier)
    lose_and_restore(bin_dir)
