#!/usr/bin/env python3
"""Every released format stays readable. For each release in tests/compat/releases, a cluster of that release stores data of every
kind that it has (kinds.py), is backed up and is stopped. Today's programs open its directories and, separately, restore its backup.
Both times everything must be there, and work must go on from where the release stopped.

usage: stored_data.py --bin DIR [--only RELEASE] [--main]      --main opens the directories of the last release"""
import contextlib
import os
import shutil
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "integration"))
from cluster import Cluster, alone, arguments_of, expect, run_all, wait_until, with_modules  # noqa: E402
from kinds import KINDS, KafkaTopics  # noqa: E402
from old_programs import includes, programs_of, releases  # noqa: E402

# Small files, so that a few MB fill segments, get indexes and wrap the journal.
SETTINGS = ("journal-file-bytes=2MiB", "block-bytes=64KiB", "ring-bytes=1MiB", "segment-bytes=1MiB")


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


class Stored:
    """What a cluster of one release has left in `home`: its directory, its backup, and what it reported of each kind of data."""

    def __init__(self, release, home):
        self.release = release
        self.live, self.kept, self.backup = (os.path.join(home, name) for name in ("live", "kept", "backup"))
        self.kinds, self.before = [], {}

    def make(self):
        if os.path.exists(self.kept):
            return
        shutil.rmtree(self.live, ignore_errors=True)
        programs = programs_of(self.release)
        self.kinds = [kind() for kind in KINDS if includes(self.release, kind.since)]
        with Cluster(programs, settings=SETTINGS, directory=self.live, kafka=includes(self.release, KafkaTopics.since)) as cluster:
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
            cluster.no_reports()
        os.rename(self.live, self.kept)

    def copy(self):
        """Puts the directory back as the release left it. Configurations name its path."""
        self.make()
        shutil.rmtree(self.live, ignore_errors=True)
        subprocess.run(["cp", "-a", self.kept, self.live], check=True)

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
        for kind in self.kinds:
            kind.resume(cluster)
        cluster.no_reports()
        return ", ".join(type(kind).__name__ for kind in self.kinds)


def directories_are_opened(stored, programs):
    stored.copy()
    with Cluster(programs, directory=stored.live) as cluster:
        return stored.verify(cluster)


def the_backup_is_restored(stored, programs):
    """The controllers begin with nothing but the backup. Records are not in it: the brokers keep their directories."""
    stored.copy()
    for name in ("controller-1", "controller-2", "controller-3"):
        data = os.path.join(stored.live, name, "data")
        shutil.rmtree(data)
        os.mkdir(data)
        with open(os.path.join(stored.live, name, "config"), "a", encoding="utf-8") as config:
            config.write(f"restore-file = {stored.backup}\n")
    with Cluster(programs, directory=stored.live) as cluster:
        wait_until(lambda: not cluster.json("weirctl", "balance", "status")["restored_wait"], 60, "brokers report what they hold")
        return stored.verify(cluster, renewed=[("Deliveries", "run")])


def main():
    arguments = arguments_of(__doc__, "--only", main=[f"the directories of {releases()[-1]} are opened"])
    with_modules(["boto3"], ["boto3"])
    alone()
    with contextlib.ExitStack() as homes:
        tests = []
        for release in releases():
            stored = Stored(release, homes.enter_context(tempfile.TemporaryDirectory(prefix="weir-test-")))
            tests += [(f"the directories of {release} are opened", lambda s=stored: directories_are_opened(s, arguments.bin)),
                      (f"the backup of {release} is restored", lambda s=stored: the_backup_is_restored(s, arguments.bin))]
        return run_all(tests, arguments.only)


if __name__ == "__main__":
    sys.exit(main())
