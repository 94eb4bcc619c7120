"""Controllers and brokers that start with empty, old and copied directories."""
import contextlib
import itertools
import json
import re
import select
import shutil
import signal
import subprocess
import time
from pathlib import Path

import pytest

from harness.postgres import Postgres
from harness import wait_for, wait_until
from harness.base import FAKETIME, LOCAL, TREE, expect_throughout, patient

CONTROLLERS, BROKERS = ([f"{kind}-{i}" for i in (1, 2, 3)] for kind in ("controller", "broker"))
SERVERS = ["controller-1", *BROKERS]


@pytest.fixture
def c(own_cluster):
    own_cluster.create("kept", 1)
    own_cluster.run("weir", "put", "kept", stdin="record\n")
    return own_cluster


def each(c, action, names):
    for name in names:
        c.local(action, name)


def data(c, name, which="data"):
    return Path(c.dir, name, which)


def swap(c, names, save_as, take=None):
    """Restarts the processes on the directories `take`, or on empty ones."""
    each(c, "kill", names)
    for name in names:
        data(c, name).rename(data(c, name, save_as))
        if take:
            data(c, name, take).rename(data(c, name))
    each(c, "start", names)


def snapshot(c, names):
    each(c, "stop", names)
    for name in names:
        shutil.copytree(data(c, name), data(c, name, "copy"))
    each(c, "cont", names)


def ask(c, *words):
    """{} while no controller responds."""
    return json.loads(c.run("weirctl", *words, "--json", "--timeout", f"{patient(5):.0f}s", check=False).stdout or "{}")


def wait_finding(c, code):
    wait_for(f"health reports {code}", 30, lambda: f'"{code}"' in json.dumps(ask(c, "health")))


def wait_whole(c):
    def all_vote():
        rows = ask(c, "controller", "list").get("controllers", [])
        return rows and all(row["voter"] and row["state"] in ("active", "follower") for row in rows)
    wait_for("all controllers vote", 30, all_vote)
    health = "weirctl", "health", "--timeout", f"{patient(10):.0f}s"
    wait_until(lambda: c.run(*health, check=False).returncode == 0, 60, lambda: c.run(*health, check=False).stdout, every=0.5)
    assert c.run("weir", "get", "kept").stdout == "record\n"


def probe(c, name):
    """The readiness probe of a controller's pod."""
    shutil.copy(data(c, name, "config"), data(c, name, "controller.conf"))
    return c.run("env", f"WEIR_RUN_DIR={data(c, name, '')}", "KUBERNETES_SERVICE_HOST=127.0.0.1", f"{TREE}/deploy/docker/healthcheck", "--ready", check=False)


def rejoins(c, name):
    return len(list(data(c, name).glob("replaced-*/raft.db")))


def restore(c, names):
    c.run("weirctl", "controller", "backup", "--out", f"{c.dir}/backup")
    for name in names:
        with data(c, name, "config").open("a") as config:
            config.write(f"restore-file = {c.dir}/backup\n")
    each(c, "kill", [name for name in CONTROLLERS[:c.controllers] if name not in names])
    swap(c, names, "unrestored")


def address(c, name):
    return "127.0.0.1:" + re.search(r"^listen-port = (\d+)", data(c, name, "config").read_text(), re.M)[1]


def like(c, name, *flags):
    return [f"{c.bin}/weir-{name.split('-')[0]}", "--config", data(c, name, "config"), "--metrics-listen", "", *flags]


@contextlib.contextmanager
def running(command, **options):
    with subprocess.Popen(command, **options) as process:
        try:
            yield process
        finally:
            process.kill()


@pytest.mark.main
@pytest.mark.cluster(controllers=1, analysts=1)
def test_brokers_and_workers_wait_for_their_own_controllers(c):
    wait_whole(c)
    swap(c, CONTROLLERS[:1], "true")
    each(c, "kill", BROKERS[:2])
    each(c, "start", BROKERS[:2])
    wait_for("all refuse", 30, lambda: all("another origin" in c.log(name) for name in (*BROKERS, "analyst-1")))
    wait_finding(c, "other_origin")
    assert ask(c, "broker", "list")["brokers"] == []
    swap(c, CONTROLLERS[:1], "false", "true")
    wait_whole(c)


@pytest.mark.cluster(controllers=1)
def test_an_old_copy_of_all_controllers_needs_a_restore(c):
    snapshot(c, CONTROLLERS[:1])
    c.create("later", 1)
    c.run("weir", "put", "later", stdin="later\n")
    c.wait_in_sync("later")
    swap(c, CONTROLLERS[:1], "true", "copy")
    wait_for("all are rejected", 30, lambda: all("lack changes" in c.log(name) for name in BROKERS))
    for i in range(20):  # the copy's version overtakes that of the brokers
        c.run("weirctl", "stream", "retention", "kept", f"{25 + i}h")
    each(c, "kill", CONTROLLERS[:1])
    each(c, "start", CONTROLLERS[:1])
    wait_finding(c, "metadata_outdated")
    assert "lacks changes" in probe(c, "controller-1").stdout
    assert not any(row["session"] for row in ask(c, "broker", "list")["brokers"])
    restore(c, CONTROLLERS[:1])
    c.wait_in_sync("kept")
    c.create("new", 1)
    assert probe(c, "controller-1").returncode == 0
    assert c.run("weir", "get", "new").stdout == ""
    c.configure("controller-1", "restore-file =")
    swap(c, CONTROLLERS[:1], "restored", "true")
    wait_for("the restore is not undone", 30, lambda: all("before the last restore" in c.log(name) for name in BROKERS))


@pytest.mark.cluster(controllers=1)
def test_a_broker_waits_for_its_registration_before_it_acknowledges(c):
    """An old copy, and then the true disk, with the same boot ID. Neither can register, so both count after the wait."""
    c.wait_in_sync("kept")
    leader = ask(c, "shard", "list", "kept")["shards"][0]["leader"]
    copied, absent = (name for name in BROKERS if name != leader)
    snapshot(c, [copied])
    with running([f"{c.bin}/weir", "put", "kept", "--ack-log", "/dev/stdout"], env=c.env, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as put:
        def is_acknowledged(record):
            put.stdin.write(f"{record}\n".encode())
            return select.select([put.stdout], [], [], patient(30))[0] and put.stdout.readline()

        assert is_acknowledged("first")
        each(c, "kill", ["controller-1", absent])
        waits = []
        for save_as, take in ("true", "copy"), ("copy", "true"):
            began = time.monotonic()
            swap(c, [copied], save_as, take)
            assert is_acknowledged(take), f"no majority with the directory '{take}'"
            waits.append(time.monotonic() - began)
    assert min(waits) > 4.9  # a lower bound holds on any machine
    each(c, "start", ["controller-1", absent])
    c.wait_in_sync("kept")
    assert c.run("weir", "get", "kept").stdout.split() == ["record", "first", "copy", "true"]


def test_a_running_consumer_skips_nothing_after_a_rollback_of_all_machines(c):
    def put_and_see(*records):
        c.run("weir", "put", "kept", stdin="".join(f"{record}\n" for record in records))
        wait_for(f"it prints {records[0]} and the rest", 40, lambda: set(records) <= set(output.read_text().split()))

    output = Path(c.dir, "consumed")
    with output.open("w") as file, running([f"{c.bin}/weir", "consume", "app", "kept"], env=c.env, stdout=file):
        put_and_see("before")
        snapshot(c, CONTROLLERS + BROKERS)
        put_and_see(*(f"undone-{i}" for i in range(10)))
        swap(c, CONTROLLERS + BROKERS, "true", "copy")
        put_and_see(*(f"after-{i}" for i in range(20)))


@pytest.mark.cluster(controllers=1, deliveries=1)
def test_a_delivery_loses_no_row_after_a_rollback_of_all_machines(c):
    def put_and_see(*records):
        c.run("weir", "put", "kept", stdin="".join(f"{record}\n" for record in records))
        wait_for(f"the table has {records}", 30, lambda: set(records) <= set(database.ask("TABLE kept").split()))

    with contextlib.closing(Postgres()) as database:
        database.run("CREATE TABLE kept (data text)")
        c.run("weirctl", "delivery", "target", "create", "db", "--postgres", f"postgresql://weir@127.0.0.1:{database.port}/postgres")
        c.run("weirctl", "delivery", "create", "rows", "--stream", "kept", "--target", "db", "--table", "kept", "--interval", "50ms")
        put_and_see("before")
        snapshot(c, SERVERS)
        put_and_see("undone-1", "undone-2")
        swap(c, SERVERS, "true", "copy")
        put_and_see("after")
        assert database.ask("SELECT count(*) FROM weir_delivery") == "1"  # of two leases


@pytest.mark.cluster(controllers=1, deliveries=1)
def test_a_delivery_replaces_no_object_after_a_rollback_of_all_machines(c):
    def delivered():
        return {line for file in lake.rglob("files-1-*") if not file.suffix for line in file.read_text().split()}

    lake = Path(c.dir, "lake")
    lake.mkdir(exist_ok=True)
    c.run("weirctl", "delivery", "target", "create", "lake", "--folder", str(lake))
    c.local("term", "delivery-1")
    c.run("weirctl", "delivery", "create", "files", "--stream", "kept", "--target", "lake", "--interval", "1s", "--from", "trim-horizon")
    snapshot(c, SERVERS)
    for record in "undone", "after":  # each shares a window with the stream's first record
        if record == "after":
            c.local("kill", "delivery-1")
            swap(c, SERVERS, "true", "copy")
        c.run("weir", "put", "kept", stdin=f"{record}\n")
        c.local("start", "delivery-1")
        wait_for(f"'{record}' is delivered", 30, lambda record=record: record in delivered())
    assert delivered() == {"record", "undone", "after"}


def stamps(c, name="controller-1"):
    """Those in the controller's file, by broker and disk."""
    file = data(c, name) / "stamps"
    words = [int(line) for line in file.read_text().splitlines()[1:-1]] if file.exists() else []
    return {divmod(key, 2**32): stamp for key, stamp in zip(words[::19], words[1::19])}


def outdated_snapshot(c, names):
    """Copies the brokers' disks, and waits until all controllers have stored higher stamps."""
    def has_risen():
        c.run("weirctl", "stream", "retention", "kept", f"{next(hours)}h")
        # When the copies were taken, one write may not have been reported, and one not stored.
        return all(stamps(c, name).get(disk, 0) > stamp + 2 for name in CONTROLLERS[:c.controllers] for disk, stamp in before.items())

    c.wait_in_sync("kept")
    wait_for("all disks have stamps", 30, lambda: len({broker for broker, _ in stamps(c)}) == len(BROKERS))
    snapshot(c, names)
    before, hours = stamps(c), itertools.count(25)
    wait_until(has_risen, 60, "the stamps do not rise", every=0.5)


def test_recent_copies_are_rejected_after_a_crash_of_all_controllers(c):
    outdated_snapshot(c, BROKERS)
    each(c, "kill", CONTROLLERS + BROKERS)
    for name in CONTROLLERS[:2]:
        (data(c, name) / "stamps").write_text("weir stamps 1\n7\n7\n")
    each(c, "start", CONTROLLERS)
    wait_for("the damaged files are rebuilt", 30, lambda: all(stamps(c, name) for name in CONTROLLERS))
    for name in BROKERS:
        for words in "lacks writes", "accept-copy":
            assert words in c.run(*like(c, name, "--data-dir", data(c, name, "copy")), check=False).stderr
    each(c, "start", BROKERS)
    wait_whole(c)
    swap(c, BROKERS[:1], "lost")
    wait_for("the replaced disk is forgotten", 60, lambda: all((1, 1) not in stamps(c, name) for name in CONTROLLERS))
    assert (2, 1) in stamps(c)


@pytest.mark.cluster(controllers=1)
def test_a_displaced_disk_is_reported_until_it_is_given_up(c):
    outdated_snapshot(c, BROKERS[:1])
    c.local("kill", "controller-1")
    (data(c, "controller-1") / "stamps").unlink()
    swap(c, BROKERS[:1], "true", "copy")
    c.local("start", "controller-1")
    wait_whole(c)
    c.local("restart", "broker-1")
    wait_whole(c)
    c.local("term", "broker-1")
    assert "is newer than a copy" in c.run(*like(c, "broker-1", "--data-dir", data(c, "broker-1", "true")), check=False).stderr
    c.local("term", "controller-1")
    each(c, "start", ["controller-1", "broker-1"])
    c.run("weirctl", "acknowledge", "all")
    wait_finding(c, "disk_displaced")
    assert "acknowledge disks/broker-1" in c.run("weirctl", "stream", "delete", "kept", check=False).stderr
    obstacle = data(c, "controller-1") / "stamps.new"
    wait_for("no write is under way", 30, lambda: c.run("mkdir", obstacle, check=False).returncode == 0)
    assert "cannot write its file stamps" in c.run("weirctl", "acknowledge", "disks/broker-1", check=False).stderr
    wait_finding(c, "stamps_not_stored")
    wait_finding(c, "disk_displaced")
    obstacle.rmdir()
    c.run("weirctl", "acknowledge", "disks/broker-1")
    c.local("kill", "controller-1")
    c.local("start", "controller-1")
    wait_whole(c)


@pytest.mark.cluster(controllers=1)
def test_the_true_disk_returns_after_an_operator_has_accepted_a_copy(c):
    def accept(which):
        for identity in data(c, "broker-1", which).rglob("identity"):
            identity.with_name("accept-copy").touch()

    outdated_snapshot(c, BROKERS[:1])
    accept("copy")
    swap(c, BROKERS[:1], "true", "copy")
    wait_whole(c)
    c.local("term", "broker-1")
    c.local("start", "broker-1")
    wait_whole(c)
    c.local("term", "broker-1")
    true = like(c, "broker-1", "--data-dir", data(c, "broker-1", "true"))
    assert "is newer than a copy" in c.run(*true, check=False).stderr
    accept("true")
    refusal = c.run(*true, check=False).stderr
    assert "start it again" in refusal and "aside" not in refusal
    shutil.rmtree(data(c, "broker-1"))
    data(c, "broker-1", "true").rename(data(c, "broker-1"))
    c.local("start", "broker-1")
    wait_whole(c)


@pytest.mark.cluster(controllers=1)
def test_an_old_copy_stays_old_after_the_disk_has_lost_its_stamp(c):
    outdated_snapshot(c, BROKERS[:1])
    c.local("term", "broker-1")
    before = stamps(c)[1, 1]
    for file in data(c, "broker-1").rglob("origin"):
        file.unlink()
    c.local("start", "broker-1")
    wait_for("the stamp begins higher", 30, lambda: stamps(c)[1, 1] > before + 100)
    c.local("term", "broker-1")
    assert "mount the newer disk" in c.run(*like(c, "broker-1", "--data-dir", data(c, "broker-1", "copy")), check=False).stderr


def put_many(c, name, count):
    records = [f"{name}-{i}" for i in range(count)]
    c.run("weir", "put", "kept", stdin="".join(f"{record}\n" for record in records))
    return records


@pytest.mark.cluster(controllers=1)
@pytest.mark.parametrize("count", [2, 30])  # the new log ends below the old position, or above it
def test_suspended_clients_notice_a_rollback(c, count):
    def wait_printed(file, records):
        wait_for(f"{file.name} has {records}", 40, lambda: set(records) <= set(file.read_text().split()))

    consumed, read = Path(c.dir, "consumed"), Path(c.dir, "read")
    with (consumed.open("w") as one, running([f"{c.bin}/weir", "consume", "app", "kept"], env=c.env, stdout=one) as consumer,
          read.open("w") as two, running([f"{c.bin}/weir", "get", "kept", "--follow"], env=c.env, stdout=two, stderr=two) as reader):
        wait_printed(consumed, ["record"])
        wait_printed(read, ["record"])
        each(c, "kill", BROKERS)  # a restart is no rollback
        each(c, "start", BROKERS)
        wait_printed(read, put_many(c, "restarted", 1))
        snapshot(c, SERVERS)
        undone = put_many(c, "undone", 10)
        for process, file in (consumer, consumed), (reader, read):
            wait_printed(file, undone)
            process.send_signal(signal.SIGSTOP)
        swap(c, SERVERS, "true", "copy")
        after = put_many(c, "after", count)
        for process in consumer, reader:
            process.send_signal(signal.SIGCONT)
        wait_printed(consumed, after)
        assert reader.wait(patient(30)) != 0
        assert "was rolled back" in read.read_text() and "after-" not in read.read_text()


@pytest.mark.cluster(controllers=1)
def test_a_reader_takes_no_forced_recovery_for_a_rollback(c):
    c.wait_in_sync("kept")
    c.local("term", "broker-3")
    put_many(c, "lost", 10)
    output = Path(c.dir, "read")
    with output.open("w") as file, running([f"{c.bin}/weir", "get", "kept", "--follow"], env=c.env, stdout=file):
        wait_for("it reads what will be lost", 30, lambda: "lost-9" in output.read_text())
        each(c, "kill", BROKERS[:2])
        c.local("start", "broker-3")
        recover = "weirctl", "shard", "force-recover", "kept", "0", "--survivor", "broker-3", "--accept-loss", "--insist"
        wait_for("the recovery is accepted", 60, lambda: c.run(*recover, check=False).returncode == 0)
        each(c, "start", BROKERS[:2])
        put_many(c, "after", 1)
        wait_for("it goes on", 30, lambda: "after-0" in output.read_text())


@pytest.mark.cluster(controllers=1, deliveries=1)
@pytest.mark.parametrize("stored", ["checkpoint", "prepared"])
def test_a_delivery_skips_nothing_if_the_controllers_are_ahead_of_the_brokers(c, stored):
    def wait_rows(records):
        wait_for(f"the table has {records}", 40, lambda: set(records) <= set(database.ask("TABLE kept").split()))

    with contextlib.closing(Postgres()) as database:
        database.run("CREATE TABLE kept (data text)")
        c.run("weirctl", "delivery", "target", "create", "db", "--postgres", f"postgresql://weir@127.0.0.1:{database.port}/postgres")
        c.run("weirctl", "delivery", "create", "rows", "--stream", "kept", "--target", "db", "--table", "kept", "--interval", "200ms")
        before = put_many(c, "before", 1)
        wait_rows(before)
        snapshot(c, BROKERS)
        if stored == "prepared":
            c.local("term", "delivery-1")  # the next lease has no mark yet
            database.run("ALTER TABLE kept RENAME TO away")
            c.local("start", "delivery-1")
        undone = put_many(c, "undone", 10)
        if stored == "prepared":
            wait_for("the window waits", 30, lambda: "does not exist" in c.log("delivery-1"))
            snapshot(c, ["controller-1"])
            c.local("stop", "controller-1")
            wait_for("it replaces no marks without its lease", 60, lambda: "not renewed" in c.log("delivery-1"))
            c.local("cont", "controller-1")
            database.run("ALTER TABLE away RENAME TO kept")
        wait_rows(undone)
        c.local("term", "delivery-1")
        if stored == "checkpoint":
            snapshot(c, ["controller-1"])
        (data(c, "controller-1", "copy") / "stamps").unlink(missing_ok=True)  # as if the snapshots were too close to tell
        swap(c, SERVERS, "true", "copy")
        after = put_many(c, "after", 30)
        c.local("start", "delivery-1")
        wait_rows(after)
        assert sorted(database.ask("SELECT * FROM kept WHERE data <> 'record'").split()) == sorted(before + undone + after)
        assert database.ask("SELECT count(*) FROM weir_delivery") == "1"


@pytest.mark.cluster(controllers=1)
def test_health_leads_back_to_the_true_disks_after_copies_were_accepted(c):
    def advice():
        return [finding.get("what_to_do") or "" for finding in ask(c, "health").get("findings", [])]

    def recover():
        for command in re.findall(r"weirctl shard force-recover \S+ \d+ --survivor \S+ --accept-loss", "\n".join(advice())):
            c.run(*command.split(), check=False)
        return ask(c, "health").get("healthy")

    outdated_snapshot(c, BROKERS)
    wait_whole(c)
    c.create("later", 1)
    for stream in "kept", "later":
        c.run("weir", "put", stream, stdin="newer\n")
        c.wait_in_sync(stream)
    c.local("kill", "controller-1")
    (data(c, "controller-1") / "stamps").unlink()
    swap(c, BROKERS, "true", "copy")
    c.local("start", "controller-1")
    deletions = wait_for("health misses the stream", 60, lambda: [text for text in advice() if "stream delete" in text])
    assert re.search("unmounted disk.*accept-copy.*Only if you deleted", deletions[0])
    each(c, "kill", BROKERS)
    for name in BROKERS:
        shutil.rmtree(data(c, name))
        data(c, name, "true").rename(data(c, name))
        for _ in "by the controller", "by its mark":
            refusal = c.run(*like(c, name), check=False).stderr
            assert "keep both" in refusal and "accept-copy" in refusal and "aside" not in refusal
        wait_finding(c, "disk_displaced")
        for group in c.groups(name):
            Path(group, "accept-copy").touch()
    each(c, "start", BROKERS)
    wait_until(recover, 60, lambda: str(advice()), every=0.5)
    assert [c.run("weir", "get", stream).stdout.split() for stream in ("kept", "later")] == [["record", "newer"], ["newer"]]


@pytest.mark.parametrize("settings", [pytest.param("log", marks=pytest.mark.main), pytest.param("snapshots", marks=pytest.mark.cluster(
    controller_settings=("snapshot-entries=4", "trailing-entries=2")))])
def test_each_controller_in_turn_rejoins_with_an_empty_directory(c, settings):
    for name in CONTROLLERS:
        wait_whole(c)
        swap(c, [name], "lost")
        wait_for(f"{name} rejoins from the {settings}", 30, lambda name=name: rejoins(c, name) == 1)
    wait_whole(c)
    c.create("after", 1)


def test_a_controller_rejoins_from_a_copy_and_from_its_former_directory(c):
    name = next(name for name in CONTROLLERS if name != c.active_controller())
    snapshot(c, [name])
    c.create("later", 1)
    for save_as, take in (("former", "copy"), ("rejoined", "former")):
        swap(c, [name], save_as, take)
        wait_for(f"{name} rejoins from {take}", 30, lambda: rejoins(c, name) == 1)
        wait_whole(c)


def test_two_old_copies_do_not_outvote_the_third_controller(c):
    wait_whole(c)
    active = c.active_controller()
    names = sorted(CONTROLLERS, key=lambda name: name != active)[:2]
    snapshot(c, names)
    c.create("later", 1)
    each(c, "restart", names)
    wait_whole(c)
    swap(c, names, "true", "copy")
    wait_finding(c, "controller_forgetful")
    expect_throughout(3, lambda: all("active in term" not in c.log(name).rpartition("ready: ")[2] for name in names), "a copy is elected")
    swap(c, names[:1], "copy", "true")
    wait_whole(c)
    c.wait_in_sync("later")


def test_two_empty_controllers_neither_vote_nor_end_the_third(c):
    wait_whole(c)
    swap(c, CONTROLLERS[:2], "true")
    for _ in range(3):
        wait_finding(c, "controller_forgetful")
        assert c.run("weirctl", "stream", "create", "trial", "--timeout", "2s", check=False).returncode != 0
        each(c, "kill", CONTROLLERS[:2])
        each(c, "start", CONTROLLERS[:2])
    swap(c, CONTROLLERS[:1], "false", "true")
    wait_whole(c)
    assert [rejoins(c, name) for name in CONTROLLERS] == [0, 1, 0]


def test_a_controller_from_before_a_restore_joins_the_restored_ones(c):
    restore(c, CONTROLLERS[:2])
    c.wait_in_sync("kept")
    c.local("start", "controller-3")
    wait_whole(c)
    assert [rejoins(c, name) for name in CONTROLLERS] == [0, 0, 1]
    c.run("weirctl", "controller", "backup", "--out", f"{c.dir}/backup")
    c.local("restart", "controller-1")
    wait_finding(c, "restore_file_ignored")
    Path(c.dir, "backup").rename(Path(c.dir, "newer"))
    c.local("restart", "controller-1")
    Path(c.dir, "newer").rename(Path(c.dir, "backup"))
    swap(c, ["controller-2"], "lost")  # and restores the newer backup alone
    wait_whole(c)
    assert rejoins(c, "controller-2") == 1


@pytest.mark.cluster(controllers=1, settings=["loops=1"])
def test_a_restore_keeps_a_disk_that_was_replaced_twice_since_the_backup(c):
    c.run("weirctl", "controller", "backup", "--out", f"{c.dir}/backup")
    for lost in "first", "second":
        swap(c, ["broker-1"], lost)
        wait_whole(c)
    with data(c, "controller-1", "config").open("a") as config:
        config.write(f"restore-file = {c.dir}/backup\n")
    swap(c, CONTROLLERS[:1], "unrestored")
    wait_whole(c)
    c.local("restart", "broker-1")
    wait_whole(c)
    assert re.findall(r"disk generation (\d+)", c.log("broker-1"))[-1] == "3"
    swap(c, ["broker-1"], "third")
    wait_whole(c)
    c.run("weirctl", "stream", "delete", "kept")
    wait_for("the stream is gone", 30, lambda: "kept" not in c.run("weirctl", "stream", "list").stdout)


def test_a_controller_with_a_newer_backup_joins_the_restored_ones(c):
    c.run("weirctl", "controller", "backup", "--out", f"{c.dir}/older")
    for i in range(100):  # more entries than the restore writes
        c.run("weirctl", "stream", "retention", "kept", f"{25 + i}h")
    c.run("weirctl", "controller", "backup", "--out", f"{c.dir}/newer")
    for name, file in zip(CONTROLLERS, ("older", "older", "newer"), strict=True):
        with data(c, name, "config").open("a") as config:
            config.write(f"restore-file = {c.dir}/{file}\n")
    c.local("kill", "controller-3")
    swap(c, CONTROLLERS[:2], "unrestored")
    c.wait_in_sync("kept")
    shutil.rmtree(data(c, "controller-3"))
    c.local("start", "controller-3")
    wait_whole(c)
    assert rejoins(c, "controller-3") == 1


@pytest.mark.cluster(controllers=1)
def test_a_failed_mount_soon_after_a_restore_is_no_retry(c):
    one = CONTROLLERS[:1]
    data(c, "controller-1", "mount-point").mkdir()
    restore(c, one)
    wait_whole(c)
    c.run("weirctl", "stream", "tag", "kept", "since=backup")
    each(c, "term", BROKERS)
    swap(c, one, "true", "mount-point")
    c.local("term", "controller-1")
    each(c, "start", SERVERS)
    wait_finding(c, "restore_repeated")
    swap(c, one, "false", "true")
    wait_whole(c)
    assert "since" in c.run("weirctl", "stream", "describe", "kept").stdout
    swap(c, one, "emptied")  # a retry
    wait_whole(c)


@pytest.mark.cluster(controllers=1)
def test_a_backup_that_is_days_old_is_restored_twice(c, monkeypatch):
    one = CONTROLLERS[:1]
    restore(c, one)
    wait_whole(c)
    each(c, "term", one + BROKERS)
    for key, value in {"LD_PRELOAD": FAKETIME, "FAKETIME": "+2d", "FAKETIME_DONT_FAKE_MONOTONIC": "1"}.items():
        monkeypatch.setenv(key, value)
    each(c, "start", one + BROKERS)
    for aside in "first", "second":
        c.wait_in_sync("kept")
        epoch = max(shard["epoch"] for shard in c.shards("kept"))
        Path(c.dir, "backup").touch()
        swap(c, one, aside)
        wait_for("it is healthy", 60, lambda: c.run("weirctl", "health", check=False).stdout.startswith("healthy"))
        assert min(shard["epoch"] for shard in c.shards("kept")) > epoch


@pytest.mark.cluster(controllers=1, analysts=1)
def test_a_leftover_restore_file_is_not_restored_unasked(c, monkeypatch):
    one = CONTROLLERS[:1]
    restore(c, one)
    wait_whole(c)
    c.run("weirctl", "stream", "tag", "kept", "since=backup")
    for key, value in {"LD_PRELOAD": FAKETIME, "FAKETIME": "+2h", "FAKETIME_DONT_FAKE_MONOTONIC": "1", "NO_FAKE_STAT": "1"}.items():
        monkeypatch.setenv(key, value)
    each(c, "term", BROKERS)
    swap(c, one, "true")
    each(c, "start", BROKERS)
    wait_finding(c, "restore_repeated")
    c.configure("controller-1", "restore-file =")
    wait_finding(c, "restore_repeated")
    swap(c, one, "false", "true")
    wait_whole(c)
    assert "since" in c.run("weirctl", "stream", "describe", "kept").stdout
    assert "is not used" not in c.log("analyst-1")

    Path(c.dir, "backup").touch()
    c.configure("controller-1", f"restore-file = {c.dir}/backup")
    swap(c, one, "lost")
    wait_whole(c)


@pytest.mark.cluster(controllers=1, analysts=1)
def test_a_worker_follows_another_founding_only_when_that_is_in_use(c):
    wait_whole(c)
    swap(c, ["controller-1", "broker-1"], "true")
    wait_for("the empty broker joins", 30, lambda: ask(c, "broker", "list").get("brokers"))
    refusals = c.log("analyst-1").count("is not used")
    wait_for("the worker still waits", 30, lambda: c.log("analyst-1").count("is not used") > refusals)
    c.may_exit.add("analyst-1")
    exits = data(c, "analyst-1", "exits")
    for count, change in enumerate([(BROKERS[1:], "true"), (["controller-1", *BROKERS], "false", "true")], 1):
        swap(c, *change)
        wait_for("it exits, to be restarted", 30, lambda count=count: exits.exists() and exits.read_text().count(" 75\n") == count)
        c.local("start", "analyst-1")
    wait_whole(c)


@pytest.mark.cluster(controllers=1)
def test_a_file_origin_that_is_damaged_or_cannot_be_written(c):
    wait_whole(c)
    c.local("term", "broker-1")
    files = [Path(path) for path in c.paths("broker-1", "origin")]
    for file in files:
        file.write_bytes(file.read_bytes()[:-1])
    for _ in range(2):
        refused = c.run(*like(c, "broker-1"), check=False)
        assert refused.returncode == 1 and "then delete that file" in refused.stderr
    for file in files:
        file.unlink()
    obstacle = files[0].with_suffix(".tmp")
    obstacle.mkdir()
    c.local("start", "broker-1")
    wait_for("health names the file", 30, lambda: str(files[0]) in json.dumps(ask(c, "health")))
    obstacle.rmdir()
    wait_whole(c)


@pytest.mark.cluster(controllers=1)
@pytest.mark.parametrize("has_disk", [False, True])
def test_a_second_broker_is_rejected_for_good(c, has_disk):
    if has_disk:
        snapshot(c, ["broker-1"])
    port = int(address(c, "broker-3").split(":")[1]) + 1
    copy = like(c, "broker-1", "--data-dir", data(c, "broker-1", "copy"), "--listen-port", str(port), "--kinesis-listen-port", "0")
    first = c.run(*copy, check=False)
    assert first.returncode == 76 and "broker-1 already runs at" in first.stderr
    events = c.run("weirctl", "events").stdout
    assert "a second broker-1" in events and "is back" not in events and "was restarted" not in events
    c.local("term", "broker-1")
    again = c.run(*copy, check=False)
    assert again.returncode == 76 and "while another broker-1 ran" in again.stderr
    c.local("start", "broker-1")
    wait_whole(c)


def test_a_second_controller_does_not_displace_the_first(c):
    wait_whole(c)
    snapshot(c, ["controller-3"])
    port = int(address(c, "controller-3").split(":")[1]) + 1
    with running(like(c, "controller-3", "--data-dir", data(c, "controller-3", "copy"), "--listen-port", str(port))):
        wait_finding(c, "duplicate_process")
    c.local("restart", "controller-3")
    wait_whole(c)
    assert rejoins(c, "controller-3") == 0


@pytest.mark.parametrize("join", ["true", "false"])
def test_a_new_id_takes_a_lost_controllers_address_and_learns_the_others(c, join):
    place, certs = address(c, "controller-2"), f"{c.dir}/certs"
    uuid = re.search(r"uuid=(.*)", Path(c.dir, "cluster").read_text())[1]
    c.run("openssl", "req", "-x509", "-config", "/dev/null", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-noenc", "-subj", "/CN=controller-4",
          "-keyout", f"{certs}/4.key", "-out", f"{certs}/4.crt", "-CA", f"{certs}/ca.crt", "-CAkey", f"{certs}/ca.key",
          "-days", "365", "-addext", f"subjectAltName=URI:spiffe://{uuid}/controller/controller-4,IP:127.0.0.1")
    c.local("kill", "controller-2")
    c.env["WEIR_BOOTSTRAP"] = address(c, "controller-1")
    wait_for("a controller is active", 30, lambda: ask(c, "cluster", "status").get("active_controller"))
    typo = c.run("weirctl", "controller", "add", f"4={address(c, 'broker-1')}", "--timeout", f"{patient(2):.0f}s", check=False)
    assert "controller-4 does not respond at" in typo.stderr
    with running(like(c, "controller-2", "--id", "4", f"--join={join}", "--controllers", f"4={place}", "--data-dir", data(c, "controller-2", "new"),
                      "--cert-file", f"{certs}/4.crt", "--key-file", f"{certs}/4.key")):
        c.run("weirctl", "controller", "replace", "2", f"4={place}")
        wait_whole(c)
        each(c, "kill", ["controller-1", "controller-3"])
        c.env["WEIR_BOOTSTRAP"] = place
        rows = wait_for("controller-4 responds", 30, lambda: ask(c, "controller", "list").get("controllers"))
        assert [f"{row['host']}:{row['port']}" for row in rows] == [address(c, "controller-1"), address(c, "controller-3"), place]


def test_a_stray_restore_file_is_reported_until_it_is_removed(c):
    c.run("weirctl", "controller", "backup", "--out", f"{c.dir}/backup")
    config = data(c, "controller-2", "config")
    plain = config.read_text()
    config.write_text(f"{plain}restore-file = {c.dir}/backup\n")
    swap(c, ["controller-2"], "lost")
    wait_finding(c, "restore_file_left")
    config.write_text(plain)
    wait_whole(c)


@pytest.mark.cluster(controllers=1)
def test_a_broker_remembers_the_controllers(c):
    c.configure("broker-1", f"controllers = {address(c, 'broker-2')}")
    wait_whole(c)
    assert "Update the key controllers" in c.log("broker-1")


@pytest.mark.cluster(controllers=1, brokers=4)
def test_a_removed_broker_leaves_no_label(own_cluster):
    own_cluster.may_exit.add("broker-4")
    own_cluster.run("weirctl", "broker", "label", "broker-4", "zone=old")
    own_cluster.run("weirctl", "broker", "drain", "broker-4")
    own_cluster.run("weirctl", "broker", "remove", "broker-4")
    wait_for("it exits for good", 30, lambda: data(own_cluster, "broker-4", "exits").read_text().endswith(" 76\n"))
    shutil.rmtree(data(own_cluster, "broker-4"))
    own_cluster.local("start", "broker-4")
    rows = wait_for("it joins anew", 30, lambda: ask(own_cluster, "broker", "list")["brokers"][3:])
    assert rows[0]["zone"] != "old"


def test_a_container_with_a_new_volume_gets_ready_as_a_voter(c, tmp_path):
    """The image's scripts, with the variables that Compose and the chart set."""
    wait_whole(c)
    config = dict(re.findall(r"^([\w-]+) = (.*)$", data(c, "controller-2", "config").read_text(), re.M))
    env = {f"WEIR_{key.upper().replace('-', '_')}": config[key] for key in ("controllers", "listen-host", "listen-port", "metrics-listen", "cluster-key-file")}
    env |= {"PATH": c.env["PATH"], "WEIR_HOSTNAME": "controller-2", "WEIR_CERTS": f"{c.dir}/certs", "WEIR_RUN_DIR": tmp_path,
            "WEIR_DATA_DIR": tmp_path / "data"}
    c.local("term", "controller-2")
    with running([f"{TREE}/deploy/docker/entrypoint", "controller"], env=env):
        wait_for("it is configured", 30, (tmp_path / "controller.conf").exists)
        wait_for("it is ready", 30, lambda: c.run(f"{TREE}/deploy/docker/healthcheck", "--ready", env=env, check=False).returncode == 0)
        c.local("kill", "controller-1")
        c.create("after", 1)


@pytest.mark.cluster(controllers=1, brokers=1, deliveries=1)
def test_weir_local_reports_a_worker_that_cannot_start(own_cluster):
    own_cluster.may_exit.add("delivery-1")
    own_cluster.local("term", "delivery-1")
    data(own_cluster, "delivery-1", "config").write_text("no-such-key = 1\n")
    for command in (["start", "delivery-1"], ["up"]):
        result = own_cluster.run(LOCAL, *command, "--dir", own_cluster.dir, check=False)
        assert result.returncode != 0 and "delivery-1 exited immediately" in result.stderr
