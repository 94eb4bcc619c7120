#!/usr/bin/env python3
"""Every released format stays readable. For each release in tests/compat/releases, a cluster of that release stores data of every
kind that it has (kinds.py), is backed up and is stopped. Today's programs open its directories, open them as a power cut leaves
them, and restore its backup. Each time everything must be there, and work must go on from where the release stopped. They also
restore the whole cluster from its archive.

usage: stored_data.py --bin DIR [--only RELEASE] [--main]      --main opens the directories of the last release"""
import contextlib
import glob
import os
import shlex
import shutil
import signal
import sqlite3
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "integration"))
from cluster import Cluster, alone, arguments_of, expect, run_all, wait_until, with_modules  # noqa: E402
from kinds import KINDS, AccessKeys, Archived, Iam, KafkaTopics, Stream, Tables  # noqa: E402
from old_programs import includes, programs_of, releases  # noqa: E402

# Small files, so that a few MB fill segments, get indexes and wrap the journal.
SETTINGS = ("journal-file-bytes=2MiB", "block-bytes=64KiB", "ring-bytes=1MiB", "segment-bytes=1MiB")
CONTROLLERS = ("controller-1", "controller-2", "controller-3")


def differences(before, after, path=""):
    """Yields what `after` lacks of `before`, or has otherwise. It may have further fields."""
    if isinstance(before, dict) and isinstance(after, dict):
        for key, value in before.items():
            yield from differences(value, after[key], f"{path}.{key}") if key in after else [f"{path}.{key} is missing"]
    elif isinstance(before, list) and isinstance(after, list):
        if len(before) != len(after):
            yield f"{path} had {len(before)} entries and has {len(after)}"
        for i, (one, other) in enumerate(zip(before, after)):
            yield from differences(one, other, f"{path}[{i}]")
    elif before != after:
        yield f"{path} was {before!r:.200} and is {after!r:.200}"


def wait_in_sync(cluster):
    for stream in cluster.json("weirctl", "stream", "list")["streams"]:
        cluster.wait_in_sync(stream["name"])


def wait_archived(cluster):
    """Until a restore from the archive would have all that was done so far."""
    began = time.time()

    def has_all():
        asked, status = time.time(), cluster.json("weirctl", "archive", "status")
        return status["state_bytes"] and asked - status["lag_ms"] / 1000 > began

    wait_until(has_all, 120, "the archive lacks the last changes", every=0.5)


def copy_as_if_killed(cluster, to):
    """The files as they are while all processes are frozen, which is what kill -9 would leave."""
    pids = [cluster.pid(os.path.basename(os.path.dirname(path))) for path in glob.glob(os.path.join(cluster.dir, "*", "pid"))]
    for pid in pids:
        os.kill(pid, signal.SIGSTOP)
    try:
        wait_until(lambda: all(is_frozen(pid) for pid in pids), 30, "a process does not freeze")
        subprocess.run(["cp", "-a", cluster.dir, to], check=True)
    finally:
        for pid in pids:
            os.kill(pid, signal.SIGCONT)


def is_frozen(pid):
    with open(f"/proc/{pid}/stat", encoding="ascii") as file:
        return file.read().rpartition(") ")[2].startswith("T")


def state_of(directory, controller):
    return os.path.join(directory, controller, "data", "state.db")


def stream_count(state):
    with contextlib.closing(sqlite3.connect(state)) as db:
        return db.execute("SELECT count(*) FROM streams").fetchone()[0]


class Stored:
    """What a cluster of one release has left in `home`: its directory at the start, killed and stopped, its backup, and what it
    reported of each kind of data."""

    def __init__(self, release, home):
        self.release = release
        self.live, self.early, self.killed, self.kept, self.backup = (
            os.path.join(home, name) for name in ("live", "early", "killed", "kept", "backup"))
        self.kinds, self.before = [], {}

    def make(self):
        if os.path.exists(self.kept):
            return
        for directory in self.live, self.early, self.killed:
            shutil.rmtree(directory, ignore_errors=True)
        programs = programs_of(self.release)
        self.kinds = [kind() for kind in KINDS if includes(self.release, kind.since)]
        with Cluster(programs, settings=SETTINGS, directory=self.live, kafka=includes(self.release, KafkaTopics.since)) as cluster:
            copy_as_if_killed(cluster, self.early)
            late = [kind for kind in self.kinds if getattr(kind, "follows_backup", False)]
            for kind in self.kinds:
                if kind not in late:
                    kind.store(cluster)
            wait_in_sync(cluster)
            self.before = {kind: kind.read(cluster) for kind in self.kinds if kind not in late}
            cluster.run("weirctl", "controller", "backup", "--out", self.backup)
            for kind in late:
                kind.store(cluster)
                self.before[kind] = kind.read(cluster)
            if includes(self.release, Archived.since):
                wait_archived(cluster)
            copy_as_if_killed(cluster, self.killed)
            cluster.no_reports()
        os.rename(self.live, self.kept)

    def copy(self, image):
        """Puts the directory back as the release left it. Configurations name its path."""
        self.make()
        shutil.rmtree(self.live, ignore_errors=True)
        subprocess.run(["cp", "-a", image, self.live], check=True)

    def verify(self, cluster, renewed=()):
        """`renewed`: (kind, field) of the numbers that must have risen."""
        wait_in_sync(cluster)
        for kind in self.kinds:
            before, after = self.before[kind], kind.read(cluster)
            for field in (field for name, field in renewed if name == type(kind).__name__):
                expect(after[field] > before[field], f"{field} is still {after[field]}")
                after[field] = before[field]
            wrong = list(differences(before, after, type(kind).__name__))
            expect(not wrong, f"{len(wrong)} differences: {'; '.join(wrong[:5])}")
        cluster.finish_upgrade()
        for kind in self.kinds:
            kind.resume(cluster)
        cluster.no_reports()
        return ", ".join(type(kind).__name__ for kind in self.kinds)


def directories_are_opened(stored, programs):
    stored.copy(stored.kept)
    with Cluster(programs, directory=stored.live) as cluster:
        return stored.verify(cluster)


def the_log_is_replayed(stored, programs):
    """state.db is not synced, so a power cut can set it back. Here it lacks all streams, and today's controllers apply the release's
    commands again. They must come to the rows that the release had, such as the brokers that hold each shard."""
    stored.copy(stored.killed)
    for name in CONTROLLERS:
        state = state_of(stored.live, name)
        for path in glob.glob(state + "*"):
            os.remove(path)
        for path in glob.glob(state_of(stored.early, name) + "*"):
            shutil.copy2(path, os.path.dirname(state))
        expect(stream_count(state) < stream_count(state_of(stored.killed, name)), f"{state} is not behind its log")
    with Cluster(programs, directory=stored.live) as cluster:
        return stored.verify(cluster)


def the_backup_is_restored(stored, programs):
    """The controllers begin with nothing but the backup. Records are not in it: the brokers keep their directories."""
    stored.copy(stored.kept)
    for name in CONTROLLERS:
        data = os.path.join(stored.live, name, "data")
        shutil.rmtree(data)
        os.mkdir(data)
        with open(os.path.join(stored.live, name, "config"), "a", encoding="utf-8") as config:
            config.write(f"restore-file = {stored.backup}\n")
    with Cluster(programs, directory=stored.live) as cluster:
        wait_until(lambda: not cluster.json("weirctl", "balance", "status")["restored_wait"], 60, "brokers report what they hold")
        return stored.verify(cluster, renewed=[("Deliveries", "run")])


def the_archive_is_restored(stored, programs):
    """All disks are lost. The archive has the metadata, and the records of the streams that were archived."""
    stored.copy(stored.kept)
    state = os.path.join(stored.live, "fetched")
    subprocess.run([os.path.join(programs, "weir-archivist"), "fetch-state", "--folder", os.path.join(stored.live, "cold"),
                    "--out", state], check=True, stdout=subprocess.DEVNULL)
    with open(os.path.join(stored.live, "cluster"), "a", encoding="utf-8") as settings:
        settings.write(f"bin={shlex.quote(os.path.abspath(programs))}\n")
    cluster = Cluster(programs, directory=stored.live)
    cluster.local("restore", "--state", state)
    with cluster:
        wait_until(lambda: "all are restored" in cluster.run("weirctl", "archive", "restore", "status").stdout, 120, "shards are not restored")
        kinds = [kind for kind in stored.kinds if isinstance(kind, (AccessKeys, Iam, Tables, Archived))]
        for kind in kinds:
            before, after = stored.before[kind], kind.read(cluster)
            if isinstance(kind, Stream):
                before, after = ([shard["Records"] for shard in stream["shards"]] for stream in (before, after))
            wrong = list(differences(before, after, type(kind).__name__))
            expect(not wrong, f"{len(wrong)} differences: {'; '.join(wrong[:5])}")
        for kind in kinds:
            kind.resume(cluster)
        return ", ".join(type(kind).__name__ for kind in kinds)


def main():
    arguments = arguments_of(__doc__, "--only", main=[f"the directories of {releases()[-1]} are opened"])
    with_modules(["boto3"], ["boto3"])
    alone()
    with contextlib.ExitStack() as homes:
        tests = []
        for release in releases():
            stored = Stored(release, homes.enter_context(tempfile.TemporaryDirectory(prefix="weir-test-")))
            tests += [(f"the directories of {release} are opened", lambda s=stored: directories_are_opened(s, arguments.bin)),
                      (f"the log of {release} is replayed", lambda s=stored: the_log_is_replayed(s, arguments.bin)),
                      (f"the backup of {release} is restored", lambda s=stored: the_backup_is_restored(s, arguments.bin))]
            if includes(release, Archived.since):
                tests.append((f"the archive of {release} is restored", lambda s=stored: the_archive_is_restored(s, arguments.bin)))
        return run_all(tests, arguments.only)


if __name__ == "__main__":
    sys.exit(main())
