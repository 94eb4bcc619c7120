#!/usr/bin/env python3
"""Clusters with an archive are lost, wholly or in part, and come back: by the steps of docs/reference/archive.md, under load, by a
forced recovery, from an old backup, and in a drill beside the living cluster.

Without --store, the archive is a directory and the cluster is lost twice under load. With --store folder, minio or garage it is lost
20 times (or --losses N), KCL is among its readers, and restores of two sizes are timed.

usage: archive_restore.py --bin DIR [--main] [--only WORDS] [--store NAME] [--losses N]"""
import collections
import contextlib
import hashlib
import os
import random
import re
import shlex
import shutil
import signal
import socket
import subprocess
import time

from archive import metrics_of
from archived import PREFIX, Archive, archived
from cluster import LOCAL, TREE, Cluster, arguments_of, expect, patient, run_all
from harness.feeder import Feeder
from kinesis_api import with_boto3
from markdown import section
from maven import SECONDS, Program, prepare
from tools import run_main

LAG_S = 1
MARGIN_S = 10  # beyond the lag, for the last upload
KCL, KCL_MODES = "3.5.1", ("polling", "fan-out")


# ---- losing and restoring ----


def data_of(cluster, name):
    return os.path.join(cluster.dir, name, "data")


def lose(cluster):
    """Returns a function that kills all processes at the same moment, and deletes all data directories."""
    pids = [int(pid) for pid in re.findall(r"^\S+ +running +(\d+)", cluster.local("status"), re.M)]
    expect(len(pids) >= len(cluster.names()), f"only {len(pids)} processes run")
    return lambda: destroy(cluster, pids)


def destroy(cluster, pids):
    for pid in pids:
        os.kill(pid, signal.SIGKILL)
    cluster.local("down")
    for name in cluster.names():
        shutil.rmtree(data_of(cluster, name))


def fetch_state(archive, *options, check=True):
    """Into state.bak of the cluster's directory."""
    location, env = archive.location()
    return archive.cluster.run("weir-archivist", "fetch-state", *location, *options, "--out", state_of(archive), env=env, check=check)


def state_of(archive):
    return os.path.join(archive.cluster.dir, "state.bak")


def wait_restored(archive):
    archive.wait("all shards are restored",
                 lambda: "all are restored" in archive.cluster.run("weirctl", "archive", "restore", "status").stdout)


def restore(archive, state=None):
    archive.cluster.local("restore", "--state", state or state_of(archive))
    wait_restored(archive)


def safe_until(archive):
    """The time before which, by the cluster's own word, a restore would lose nothing."""
    asked, status = time.time(), archive.status()
    return asked - status["lag_ms"] / 1000 if status["state_bytes"] else 0


def wait_safe(archive):
    now = time.time()
    archive.wait("a restore would have all that was done so far", lambda: safe_until(archive) > now)


def no_problems(archive):
    expect(not archive.status()["problems"], archive.cluster.run("weirctl", "archive", "status").stdout)


def put_and_check(records, kept, count=300):
    """More lines are put. Then both readers get these and the lines `kept`, and no others. Returns all of those."""
    first = records.count
    records.put(count)
    wanted = {*kept, *range(first, records.count)}
    for reader, rows in (("weir get", records.by_get()), ("GetRecords", records.by_get_records())):
        back = records.compare(rows, reader, wanted) - wanted
        expect(not back, f"{reader}: {len(back)} lines that were lost are back")
    places = collections.Counter(records.acknowledged().values())
    expect(max(places.values()) == 1, f"acknowledged for two records: {places.most_common(1)}")
    return wanted


def line_objects(archive, line):
    return {name: size for name, size in archive.store.sizes(PREFIX).items() if name.split("/")[2] == line}


# ---- what reads a stream ----


class Consumer:
    """weir consume, over all of its runs."""

    def __init__(self, records, application="billing"):
        self.records, self.application, self.process = records, application, None
        self.path = os.path.join(records.cluster.dir, f"consumed-{application}")

    def start(self):
        with open(self.path, "ab") as out, open(self.path + ".errors", "ab") as errors:
            out.write(b"\n")  # the last run may have been killed in a line
            out.flush()
            self.process = subprocess.Popen(["weir", "consume", self.application, self.records.stream, "--worker", "only"],
                                            env=self.records.cluster.env, stdout=out, stderr=errors)

    def kill(self):
        if self.process:
            self.process.kill()
            self.process.wait()

    def lines(self):
        with open(self.path, encoding="ascii") as file:
            return numbers_in(file.read())

    def errors(self):
        with open(self.path + ".errors", encoding="utf-8") as file:
            return file.read()


class Delivery:
    """The delivery `raw`, into a directory that is not lost."""

    def __init__(self, records):
        self.cluster, self.path = records.cluster, os.path.join(records.cluster.dir, "delivered")
        os.mkdir(self.path)
        self.cluster.run("weirctl", "delivery", "target", "create", "delivered", "--folder", self.path)
        self.cluster.run("weirctl", "delivery", "create", "raw", "--stream", records.stream, "--target", "delivered", "--interval", "300ms",
                         "--from", "trim-horizon")

    def start(self):
        self.cluster.run("weirctl", "delivery", "resume", "raw")

    def kill(self):
        """Its worker dies with the cluster."""

    def lines(self):
        found = []
        for at, _, names in os.walk(self.path):
            for name in names:
                with contextlib.suppress(FileNotFoundError), open(os.path.join(at, name), encoding="ascii") as file:
                    found += [] if name.endswith(".part") else numbers_in(file.read())
        return found


class Kcl:
    """An application of the Kinesis Client Library, over all of its runs."""

    def __init__(self, records, mode):
        self.records, self.mode, self.runs = records, mode, []

    def start(self):
        self.runs.append(Program(self.records.cluster, KCL, "Libraries", self.records.stream, 0, self.mode, settings=[f"-Dclient={KCL}"]))

    def kill(self):
        for run in self.runs:
            run.kill()

    def lines(self):
        return numbers_in("\n".join(" ".join(words) for run in self.runs for words in run.of(self.mode, "record")))


def numbers_in(text):
    return [int(number) for number in re.findall(r'"n": (\d+), "pad": "[\w-]*"\}', text)]


def wait_read(archive, readers, wanted):
    for name, reader in readers.items():
        def has_all(reader=reader):
            missing = sorted(wanted - set(reader.lines()))
            expect(not missing, f"{len(missing)} are missing, from {missing[:1]} to {missing[-1:]}")
            return True
        archive.wait(f"{name} has every line", has_all, seconds=SECONDS if isinstance(reader, Kcl) else 60)


# ---- the page ----


class Machines:
    """Types the blocks of that page. Machine N has its own /etc/weir, and its services are the processes of weir-local that end in N."""
    COMMANDS = """
        install() { command install "$1" "$2" "${@:5}"; }  # there is no group weir
        systemctl() {
            [ "$1 $2" = 'enable --now' ]
            for unit in "${@:3}"; do
                name=${unit#weir-}-$MACHINE
                [ "$unit" != weir-controller ] || cp "etc-$MACHINE/controller.conf" "$name/config"
                [ ! -d "$name" ] || "$LOCAL" start "$name" --dir .
            done
        }
    """

    def __init__(self, archive):
        self.archive, self.cluster = archive, archive.cluster
        self.blocks = section("docs/reference/archive.md", "Restoring by hand")
        for number in (1, 2, 3):
            os.mkdir(self.path(f"etc-{number}"))
            shutil.copy(self.path(f"controller-{number}/config"), self.path(f"etc-{number}/controller.conf"))

    def path(self, name):
        return os.path.join(self.cluster.dir, name)

    def type(self, begins, machines=(1,), until=None, through=()):
        """The next block; with `until`, again until it succeeds and prints that."""
        text = self.blocks.pop(0).text
        expect(text.startswith(begins), f"the next step does not begin with {begins}: {text}")
        location, env = self.archive.location()
        text = re.sub(r"--s3 .* --prefix \S+", shlex.join(location), text, flags=re.S)
        for number in machines:
            script = f"cd {shlex.quote(self.cluster.dir)}\n{self.COMMANDS}\n" + text.replace("/etc/weir", self.path(f"etc-{number}"))

            def run(script=script, number=number):
                return self.cluster.run("bash", "-ec", script, env={**env, "MACHINE": str(number), "LOCAL": LOCAL}).stdout
            if until is not None:
                self.archive.wait(f"{begins} prints {until}", lambda run=run: until in run(), through=through)
            else:
                run()

    def restore(self):
        every = (1, 2, 3)
        self.type("weir-archivist fetch-state")
        self.type("install", every)
        self.type("systemctl enable --now weir-broker", every)
        self.archive.wait("all brokers are listed", lambda: sum(
            broker["session"] for broker in self.cluster.json("weirctl", "broker", "list")["brokers"]) == len(every))
        expect("shards_restoring" in self.archive.findings(), f"weirctl health does not mention the restore: {self.archive.findings()}")
        self.type("systemctl enable --now weir-archivist", every)
        self.type("weirctl archive restore status", until="all are restored")
        self.type("sed", every)
        expect("paused" in self.cluster.run("weirctl", "delivery", "list").stdout.lower(), "the delivery is not paused")
        self.type("weirctl delivery list")
        self.type("weirctl archive adopt", until="", through=["still writes"])
        self.type("weirctl acknowledge", until="healthy", through=["problem", "warning"])
        expect(not self.blocks, f"not typed: {self.blocks}")


def the_steps_of_the_page(options):
    with archived(options.bin, options.store, controllers=3, deliveries=1) as archive:
        cluster = archive.cluster
        records, doomed = archive.create("orders", 2, key="alias/aws/kinesis"), archive.create("doomed")
        quiet = archive.create("quiet", local="24h")  # its records are only in packs
        delivery = Delivery(records)
        cluster.create("plain", 1)
        cluster.run("weir", "put", "plain", stdin="lost\n")
        cluster.run("weir", "queue", "create", "jobs")
        cluster.run("weir", "queue", "send", "jobs", stdin="lost\n")
        for stream in (records, doomed, quiet):
            stream.put(500)
        cluster.run("weirctl", "shard", "split", "orders", "0")
        records.put(500)
        doomed.wait_archived()
        wait_safe(archive)
        old_line = archive.status()["line"]
        lose(cluster)()

        machines = Machines(archive)
        machines.restore()
        wait_read(archive, {"the delivery": delivery}, put_and_check(records, range(1000)))
        put_and_check(quiet, range(500))
        cluster.run("weir", "put", "plain", stdin="new\n")
        expect(cluster.run("weir", "get", "plain").stdout == "new\n", "the stream without an archive is not empty, or takes no records")
        cluster.run("weir", "queue", "send", "jobs", stdin="new\n")
        expect(cluster.run("weir", "queue", "receive", "jobs", "--count", "1", "--wait", "1m").stdout == "new\n", "the queue's message")

        expect(doomed.objects(), "the old cluster has left no objects")
        cluster.run("weirctl", "stream", "delete", "doomed")
        cluster.local("kill", "controller-1")
        shutil.copy(machines.path("etc-1/controller.conf"), machines.path("controller-1/config"))
        cluster.local("start", "controller-1")
        archive.wait("the old cluster's objects of a deleted stream go", lambda: not doomed.objects())
        archive.wait("its states go", lambda: not any("/state/" in name for name in line_objects(archive, old_line)))
        archive.wait_healthy(lost="delivery/raw app/billing")
        metrics_are_documented(archive)


def metrics_are_documented(archive):
    with open(os.path.join(TREE, "docs/reference/metrics.md"), encoding="utf-8") as file:
        part = file.read().split("### The whole archive")[1].split("\n## ")[0]
    optional = {"weir_archive_disks_last_seconds"}
    documented = set(re.findall(r"^\| `(\w+)`", part, re.M))
    shown = set(re.findall(r"weir_archive_\w+", archive.cluster.run("weirctl", "metrics", archive.cluster.active_controller()).stdout))
    expect(shown - optional == documented - optional, f"shown or documented, but not both: {shown ^ documented}")


# ---- losses under load ----


class TimedFeeder(Feeder):
    """Notes how far its acknowledgements have come at what time."""

    def __init__(self, records):
        options = records.put_options()
        self.first, self.ack_log, self.progress = records.count, records.ack_logs[-1][0], []
        super().__init__(records.cluster, records.stream, 500, records.next_line, *options, pause=0.02)

    def feed(self, due):
        super().feed(due)
        with contextlib.suppress(FileNotFoundError):
            self.progress.append((os.path.getsize(self.ack_log), time.time()))

    def acknowledged(self):
        """{line: a time by which it was acknowledged}"""
        found, size, progress = {}, 0, collections.deque(self.progress)
        with contextlib.suppress(FileNotFoundError), open(self.ack_log, encoding="ascii") as file:
            for line in file:
                size += len(line)
                while progress and progress[0][0] < size:
                    progress.popleft()
                if progress:
                    found[self.first + int(line.split()[0]) - 1] = progress[0][1]
        return found


def reshard(records):
    """Splits one of few shards, and merges two of many."""
    cluster = records.cluster
    count = sum(shard["state"].lower() == "open" for shard in cluster.shards(records.stream))
    cluster.run("weirctl", "stream", "reshard", records.stream, str(count + 1 if count < 3 else count - 1))


def lose_under_load(archive, records, readers, reshards):
    """Returns the lines that a restore must have, and the age at the loss of each line that was acknowledged meanwhile."""
    load = TimedFeeder(records)
    try:
        archive.wait("records are acknowledged", load.acknowledged)
        wait_safe(archive)
        strike = lose(archive.cluster)
        time.sleep(random.uniform(0, 3))  # any moment between two pieces
        safe = safe_until(archive)
        if reshards:  # the store may have none, some or all of it
            reshard(records)
            time.sleep(random.uniform(0, 0.5))
        lost_at = time.time()
        strike()
    finally:
        load.kill()
        for reader in readers:
            reader.kill()
    times = load.acknowledged()
    needed = {line for line, at in times.items() if at < max(safe, lost_at - LAG_S - patient(MARGIN_S))}
    expect(needed, "nothing of this load had to survive")
    return needed, {line: lost_at - at for line, at in times.items()}


def everything_is_lost_under_load(options):
    losses = int(options.losses or (20 if options.store else 2))
    with archived(options.bin, options.store, lag=f"{LAG_S}s", controllers=3 if options.store else 1, deliveries=1) as archive, \
            contextlib.ExitStack() as stack:
        records = archive.create("orders", 2, key="alias/aws/kinesis")
        readers = {"the consumer": Consumer(records), "the delivery": Delivery(records)}
        readers |= {f"KCL by {mode}": Kcl(records, mode) for mode in KCL_MODES if options.store}
        for reader in readers.values():
            stack.callback(reader.kill)
        kept, lost_ages = set(), []

        for loss in range(losses + 1):
            # Each start of KCL takes minutes of its own waiting. It dies in the first loss, and catches up after the third.
            running = {name: reader for name, reader in readers.items() if not isinstance(reader, Kcl) or loss in (0, min(3, losses))}
            for reader in running.values():
                reader.start()
            kept = put_and_check(records, kept)
            wait_read(archive, running, kept)
            no_problems(archive)
            if loss == losses:
                break
            line = archive.status()["line"]
            needed, ages = lose_under_load(archive, records, running.values(), reshards=loss % 2 == 0)
            fetch_state(archive, "--line", line)
            restore(archive)
            kept = records.compare(records.by_get(), f"after loss {loss + 1}", kept | needed)
            lost_ages += [age for line, age in ages.items() if line not in kept]
            if loss % 3 == 1:
                archive.cluster.run("weirctl", "archive", "adopt")

        again = ", ".join(f"{len(lines := reader.lines()) - len(set(lines))} by {name}" for name, reader in readers.items())
        return (f"{losses} losses, {len(kept)} records in {len(archive.cluster.shards('orders'))} shards; {len(lost_ages)} lost, the oldest "
                f"{max(lost_ages, default=0):.1f} s before its loss; read again: {again}")


def the_state_is_ahead_of_the_records(options):
    """Checkpoints lie beyond the archive's end, and a shard is closed whose last records and SEAL are lost."""
    with archived(options.bin, options.store, deliveries=1) as archive, contextlib.ExitStack() as stack:
        cluster, records = archive.cluster, archive.create("orders", 2, local="24h")
        consumer = Consumer(records)
        readers = {"the consumer": consumer, "the delivery": Delivery(records)}
        stack.callback(consumer.kill)
        consumer.start()
        records.put(300)
        wait_safe(archive)
        cluster.local("kill", "archivist-1")
        records.put(300)
        cluster.run("weirctl", "shard", "split", "orders", "0")
        records.put(300)
        wait_read(archive, readers, set(range(900)))
        consumer.process.terminate()  # it stores its checkpoints
        consumer.process.wait(patient(30))
        cluster.run("weirctl", "controller", "backup", "--out", state_of(archive))
        lose(cluster)()

        restore(archive)
        for reader in readers.values():
            reader.start()
        wait_read(archive, readers, put_and_check(records, range(300)))
        expect(len(consumer.lines()) == records.count, f"the consumer has read {len(consumer.lines())} of {records.count} lines")
        expect("lost" in consumer.errors(), f"the consumer is not told of the loss: {consumer.errors()}")
        archive.wait("the delivery counts the loss", lambda: cluster.json("weirctl", "delivery", "describe", "raw")["gaps"])
        archive.wait("health names it", lambda: "raw has a gap" in str(archive.findings().get("flow_dropping")))
        wait_safe(archive)
        archive.wait_healthy(lost="delivery/raw app/billing")


def older_records_count_as_unsaved(options):
    """Those from before their stream was archived, too."""
    with archived(options.bin, options.store) as archive, archive.away():
        archive.cluster.create("orders", 1)
        archive.cluster.run("weir", "put", "orders", stdin="old\n")
        put_by = time.time()
        archive.cluster.run("weirctl", "stream", "archive", "orders", "--allow-clear")
        archive.wait("the worker reports the record", lambda: archive.status()["streams"][0]["pending_bytes"])
        age_ms = int((time.time() - put_by) * 1000)
        lag_ms = archive.status()["streams"][0]["lag_ms"]
        expect(lag_ms >= age_ms, f"a restore would lose a record of {age_ms} ms ago, but is said to lose only {lag_ms} ms")


# ---- a store that lacks objects ----


def empty_the_store(archive, aside):
    """As a directory that is not mounted."""
    os.rename(archive.store.path, aside)
    os.mkdir(archive.store.path)
    archive.wait("the worker finds the store empty", lambda: "none of this cluster's objects" in archive.status()["workers"][0]["error"])


def an_empty_store_is_not_believed(options):
    """Nothing is written to it or called damaged, also by a cluster that starts anew. Later a restore has all records."""
    with archived(options.bin) as archive:
        cluster, quiet, old = archive.cluster, archive.create("quiet", local="24h"), archive.create("old")
        for records in (quiet, old):
            records.put(100)
        old.wait_dropped()
        wait_safe(archive)
        aside = os.path.join(cluster.dir, "aside")
        empty_the_store(archive, aside)
        cluster.local("down")
        cluster.local("up")
        for records in (quiet, old):
            records.put(100)
        got = cluster.run("weir", "get", "old", "--timeout", "3s", check=False)
        expect(got.returncode != 0 and not got.stdout, f"weir get exited {got.returncode}: {got.stderr}")
        archive.wait("the status does not count them as safe", lambda: quiet.status()["lag_ms"] > 5000)
        no_problems(archive)
        os.rmdir(archive.store.path)
        os.rename(aside, archive.store.path)
        quiet.put(100)
        wait_safe(archive)
        lose(cluster)()
        fetch_state(archive)
        restore(archive)
        for records in (quiet, old):
            records.compare(records.by_get(), "weir get")


def a_missing_pack_is_uploaded_again(options):
    with archived(options.bin, options.store) as archive:
        records = archive.create("quiet", local="24h")
        for _ in range(3):
            records.put(100)
            wait_safe(archive)
        expect("uploaded again" not in archive.cluster.log("archivist-1"), "sound packs are uploaded again")
        archive.store.delete(min(name for name in archive.store.sizes(PREFIX) if "/packs/" in name))
        archive.wait("the worker misses it", lambda: "uploaded again" in archive.cluster.log("archivist-1"))
        wait_safe(archive)
        lose(archive.cluster)()
        fetch_state(archive)
        restore(archive)
        records.compare(records.by_get(), "weir get")


def a_lost_store_is_filled_again(options):
    with archived(options.bin) as archive:
        cluster, records = archive.cluster, archive.create("quiet", local="24h")
        records.put(100)
        wait_safe(archive)
        empty_the_store(archive, os.path.join(cluster.dir, "aside"))
        expect(cluster.run("weirctl", "archive", "reinitialize", check=False).returncode != 0, "it needs no --accept-loss")
        cluster.run("weirctl", "archive", "reinitialize", "--accept-loss")
        records.put(100)
        wait_safe(archive)
        archive.wait_healthy()
        lose(cluster)()
        fetch_state(archive)
        restore(archive)
        records.compare(records.by_get(), "weir get")


def a_copy_of_the_store_gets_the_newest_records(options):
    """Those that went into packs between the copying and the change of the target, once it has the newest state."""
    with archived(options.bin) as archive:
        cluster, records = archive.cluster, archive.create("quiet", local="24h")
        records.put(100)
        wait_safe(archive)
        cluster.local("kill", "archivist-1")
        copy = shutil.copytree(archive.store.path, os.path.join(cluster.dir, "copy"))
        cluster.create("changes-the-state", 1)
        cluster.local("start", "archivist-1")
        records.put(100)
        wait_safe(archive)
        cluster.run("weirctl", "delivery", "target", "update", "lake", "--folder", copy)
        records.put(100)
        archive.wait("the old copy is rejected", lambda: "lacks the newest uploads" in cluster.run("weirctl", "archive", "status").stdout)
        for name in archive.store.sizes():
            if "/state/" in name:
                shutil.copy(os.path.join(archive.store.path, name), os.path.join(copy, name))
        archive.store.path = copy
        wait_safe(archive)
        lose(cluster)()
        fetch_state(archive)
        restore(archive)
        records.compare(records.by_get(), "weir get")


# ---- partial losses ----


def a_survivor_is_behind_the_archive(options):
    with archived(options.bin, options.store) as archive:
        cluster, records = archive.cluster, archive.create("orders")
        records.put(300)
        cluster.wait_in_sync("orders")
        cluster.local("kill", "broker-1")
        records.put(300)
        last = records.last_offsets()[0]
        archive.wait("only the store has them", lambda: records.log_starts("broker-2").get(0, 0) > last)
        cluster.local("kill", "archivist-1")
        records.put(300)
        for broker in ("broker-2", "broker-3"):
            cluster.local("kill", broker)
            shutil.rmtree(data_of(cluster, broker))
        cluster.local("up")
        archive.wait("the recovery is accepted", lambda: cluster.run("weirctl", "shard", "force-recover", "orders", "0", "--survivor", "broker-1",
                                                                     "--accept-loss"), through=("may come back", "is not there", "needs no forced recovery"))
        kept = put_and_check(records, range(600))
        records.wait_archived()
        cluster.wait_in_sync("orders")
        put_and_check(records, kept)
        no_problems(archive)


def offsets_in_pieces(*streams):
    """{(stream, shard, offset)}. Names would not do: a piece whose commit was interrupted is uploaded again, and then deleted."""
    return {(records.stream, name.split("/")[4], offset)
            for records in streams for name in records.objects(".piece") for offset in records.offsets_in(name)}


def the_controllers_come_back_from_an_old_backup(options):
    with archived(options.bin, options.store) as archive:
        cluster, records = archive.cluster, archive.create("orders", 2)
        records.put(300)
        records.wait_archived()
        cluster.run("weirctl", "controller", "backup", "--out", state_of(archive))
        later = archive.create("later")
        later.put(100)
        for _ in range(2 if options.store else 1):  # the second time, the backup does not know the line with the newest records
            records.put(300)
            records.wait_dropped()
            later.wait_archived()
            needed, old_line = offsets_in_pieces(records, later), archive.status()["line"]
            cluster.local("kill", "controller-1")
            shutil.rmtree(data_of(cluster, "controller-1"))
            with open(os.path.join(cluster.dir, "controller-1", "config"), "r+", encoding="utf-8") as config:
                config.write("" if "restore-file" in config.read() else f"restore-file = {state_of(archive)}\n")
            cluster.local("start", "controller-1")
            wait_restored(archive)
            put_and_check(records, range(records.count))
        archive.wait("health tells of the newer state", lambda: "archive_has_newer_state" in archive.findings())
        expect("newer state" in cluster.run("weirctl", "archive", "adopt", check=False).stderr, "it is given up unasked")
        cluster.run("weirctl", "archive", "adopt", "--accept-loss")
        expect("archive_has_newer_state" not in archive.findings(), "the warning stays")
        heads = set(records.objects(".head"))
        archive.wait("the cluster deletes what it does not need", lambda: not heads & set(records.objects(".head")))
        gone = needed - offsets_in_pieces(records, later)
        expect(not gone and archive.status()["line"] != old_line, f"deleted: {gone}")
        cluster.configure("archivist-1", "log-level = info")  # its cache is empty
        records.check()
        no_problems(archive)


# ---- a drill ----


def digests(archive, line):
    return {name: hashlib.sha256(archive.store.read(name)).digest() for name in line_objects(archive, line) if not name.endswith(".part")}


def restore_beside(living, other):
    """Makes the cluster `other` a drill, from the state that was fetched last."""
    other.local("down")
    shutil.copytree(os.path.join(living.cluster.dir, "certs"), os.path.join(other.dir, "certs"), dirs_exist_ok=True)
    for name in ("cluster-key", "credentials"):
        shutil.copy(os.path.join(living.cluster.dir, name), other.dir)
    other.load_env()
    drill = Archive(other, living.store, living.way)
    restore(drill, state_of(living))
    return drill


def a_drill_changes_nothing(options):
    # The living cluster itself deletes nothing within its `keep`.
    with archived(options.bin, options.store, keep="24h") as living, Cluster(options.bin, controllers=1, deliveries=0, analysts=0) as other:
        records = living.create("orders", 2, key="alias/aws/kinesis")
        records.put(500)
        records.wait_archived()
        wait_safe(living)
        fetch_state(living)
        line = living.status()["line"]
        before = digests(living, line)

        drill = restore_beside(living, other)
        drill_line = drill.status()["line"]

        def drill_objects():
            return [name for name in records.objects() if name.split("/")[2] == drill_line]
        with records.feed(200):
            got = other.run("weir", "get", "orders").stdout
            expect(sorted(numbers_in(got)) == list(range(500)), f"the drill has {len(numbers_in(got))} records")
            other.run("weirctl", "archive", "set", "--keep", "1s")
            other.run("weir", "put", "orders", stdin="of the drill\n" * 100)
            drill.wait("the drill uploads", drill_objects)
            other.run("weirctl", "stream", "delete", "orders")
            drill.wait("the drill deletes its own objects", lambda: not drill_objects())
        other.no_reports()
        other.local("down")

        after = digests(living, line)
        touched = [name for name in before if after.get(name) != before[name]]
        expect(not touched, f"changed or deleted: {touched}")
        records.check()
        no_problems(living)
        asked = fetch_state(living, check=False)
        expect(asked.returncode == 1 and line in asked.stderr and drill_line in asked.stderr, f"fetch-state does not ask for a line: {asked}")
        for name in line_objects(living, drill_line):
            living.store.delete(name)
        expect(line in fetch_state(living).stdout, "fetch-state takes another line")
        return f"{len(before)} objects"


# ---- how much it reads ----


def mebibytes_to_restore(options, mebibytes):
    """Read from the store until the stream takes puts. With a long `keep`, the scrubber reads nothing."""
    with archived(options.bin, options.store, keep="24h") as archive:
        with socket.create_server(("127.0.0.1", 0)) as probe:
            address = f"127.0.0.1:{probe.getsockname()[1]}"
        archive.cluster.configure("archivist-1", f"metrics-listen = {address}")
        records = archive.create("orders", 4, size=4096)
        for _ in range(mebibytes // 8):
            records.put(2048)
        records.wait_dropped()
        wait_safe(archive)
        lose(archive.cluster)()
        fetch_state(archive)
        restore(archive)
        records.put(100)
        fetched = metrics_of(f"http://{address}/metrics")["weir_archivist_fetched_bytes_total"]
        expect(fetched > 0, "the worker counts no bytes")
        records.compare(records.by_get(), "weir get")
        return (os.path.getsize(state_of(archive)) + fetched) / 2**20


def restores_of_two_sizes(options):
    """The larger archive has more packs, whose directories are read."""
    small, large = (mebibytes_to_restore(options, size) for size in (32, 320))
    said = f"{small:.1f} MiB are read to restore 32 MiB, and {large:.1f} to restore 320"
    expect(large - small < (320 - 32) / 20, said)
    return said


MAIN = (everything_is_lost_under_load, older_records_count_as_unsaved)
# These take long, so each is a step of its own in the default tier.
WAITING = (the_steps_of_the_page, the_state_is_ahead_of_the_records)
OTHERS = (a_survivor_is_behind_the_archive, the_controllers_come_back_from_an_old_backup, a_drill_changes_nothing,
          a_missing_pack_is_uploaded_again)
OF_A_FOLDER = (an_empty_store_is_not_believed, a_lost_store_is_filled_again, a_copy_of_the_store_gets_the_newest_records)


def main():
    options = arguments_of(__doc__, "--only", "--store", "--losses", main=MAIN)
    with_boto3()
    if options.store:
        prepare(KCL, "Libraries.java")
    cases = MAIN + WAITING + OTHERS + (OF_A_FOLDER if options.store in ("", "folder") else ()) + ((restores_of_two_sizes,) if options.store else ())
    return run_all([(case.__name__, lambda case=case: case(options)) for case in cases], options.only)


if __name__ == "__main__":
    run_main(main)
