"""A store that loses, damages or withholds objects: only what nobody has is lost, and health names the rest.

WEIR_TEST_STORE is folder (the default), minio or garage. tests/sim/archive/losses.c tries any subset of objects."""
import contextlib
import json
import os
import shutil
import signal
import threading
import time

import pytest
from archive_restore import fetch_state, lose, restore, state_of, wait_restored, wait_safe
from archived import PREFIX, archived, offset_of
from harness.archive_cipher import altered, flipped
from harness.base import LOCAL

STORE = os.environ.get("WEIR_TEST_STORE", "folder")


@pytest.fixture
def start(bin_dir):
    with contextlib.ExitStack() as stack:
        yield lambda **options: stack.enter_context(archived(bin_dir, STORE, **{"keep": "24h", **options}))


def ctl(archive, words):
    return archive.cluster.json("weirctl", *words.split())


def with_pieces(archive, count, stream="s", **options):
    """A stream with 100 records for each piece."""
    records = archive.create(stream, **options)
    for _ in range(count):
        records.put(100)
        wait_safe(archive)
        records.wait_archived()
    return records


def holders(records, number, kind):
    """The objects of a kind that have this line."""
    store, line = records.archive.store, records.line(number).encode()
    return [name for name in store.sizes(PREFIX) if kind in name and line in records.archive.plaintext(name)]


def delete(archive, kind):
    for name in archive.store.sizes(PREFIX):
        if kind in name:
            archive.store.delete(name)


def stored_lines(records, count):
    """Those of the first lines that some object has."""
    store = records.archive.store
    bodies = b"".join(records.archive.plaintext(name) for name in store.sizes(PREFIX) if "/state/" not in name)
    return {number for number in range(count) if records.line(number).encode() in bodies}


def wait_reported(records, lines, kind="damaged"):
    def reported():
        ranges = [range(row["begin"], row["end"]) for row in records.archive.status()["problems"] if row["kind"] == kind]
        return {n for n, (_, number) in records.acknowledged().items() if any(offset_of(number) in one for one in ranges)}
    records.archive.wait(f"exactly {len(lines)} records are {kind}", lambda: reported() == lines)


def read(records, timeout="60s"):
    got = records.cluster.run("weir", "get", records.stream, "--timeout", timeout, check=False)
    return [json.loads(line)["n"] for line in got.stdout.splitlines()]


def skip_and_read(records, lost):
    wait_reported(records, lost)
    assert "archive_damaged" in records.archive.findings()
    assert len(lost) <= ctl(records.archive, "archive skip s 0 --dry-run")["records"] <= len(lost) + 2  # control batches
    wait_reported(records, lost)
    assert ctl(records.archive, "archive skip s 0 --accept-loss") == {"skipped": True}
    assert read(records) == sorted(set(range(records.count)) - lost)


def test_a_tree_is_rebuilt_from_pieces_packs_and_brokers(start):
    archive = start()
    records = with_pieces(archive, 4)
    records.wait_dropped()
    ctl(archive, "stream archive s --local 1h")
    pieces = records.status()["pieces"]
    archive.cluster.local("term", "archivist-1")
    records.put(25000)
    archive.cluster.local("start", "archivist-1")
    archive.wait("a piece is committed", lambda: records.status()["pieces"] > pieces)
    archive.cluster.local("term", "archivist-1")
    delete(archive, ".head")
    for name in {*holders(records, 50, ".piece"), *holders(records, 250, ""), *holders(records, 450, "")}:
        archive.store.delete(name)
    lost = set(range(400)) - stored_lines(records, 400)
    archive.cluster.local("start", "archivist-1")
    wait_reported(records, lost)  # without a reader
    ctl(archive, "stream archive s --local 5s")
    records.wait_dropped()
    skip_and_read(records, lost)


def test_a_restore_passes_a_missing_head_and_pack(start):
    archive = start()
    records = with_pieces(archive, 1)
    ctl(archive, "stream archive s --local 24h")
    for _ in range(3):
        records.put(100)
        wait_safe(archive)
    lose(archive.cluster)()
    delete(archive, ".head")
    for name in holders(records, 250, ""):
        archive.store.delete(name)
    for name in holders(records, 350, "/packs/"):
        archive.store.write(name, altered(archive.cluster, name, archive.store.read(name), b"\xff" + archive.plaintext(name)[1:]))
    lost = set(range(400)) - stored_lines(records, 400)
    fetch_state(archive)
    restore(archive)
    skip_and_read(records, lost)
    assert "LINE/packs/TIME-* from after TIME" in archive.cluster.log("archivist-1")


def test_a_pack_stays_until_its_piece_was_read(start):
    """The flipped byte is in a late piece, which the scrubber does not reach first."""
    archive = start()
    records = with_pieces(archive, 3)
    ctl(archive, "stream archive s --local 24h")
    records.put(100)
    wait_safe(archive)
    ctl(archive, "stream archive s --local 5s")
    records.wait_dropped()
    name, = holders(records, 350, ".piece")
    line = records.line(350).encode()
    archive.store.write(name, flipped(archive.store.read(name), archive.plaintext(name).index(line)))
    ctl(archive, "archive set --keep 4s")
    archive.wait("the packs go", lambda: not holders(records, 350, "/packs/"))
    records.check()


def test_a_follower_repairs_the_archive(start):
    archive = start()
    cluster, records = archive.cluster, archive.create("s", local="1h")
    cluster.local("term", "archivist-1")
    records.put(25000)
    cluster.local("start", "archivist-1")
    archive.wait("a piece is committed", lambda: records.status()["pieces"])
    cluster.local("term", "archivist-1")
    [shard] = cluster.shards("s")
    follower = next(row["broker"] for row in shard["replicas"] if row["broker"] != shard["leader"])
    for name in sorted({row["broker"] for row in shard["replicas"]} - {follower}, key=lambda name: name == shard["leader"]):
        cluster.local("kill", name)  # the leader last, so that there is no other
    for name in holders(records, 50, ""):
        archive.store.delete(name)
    cluster.local("start", "archivist-1")
    archive.wait("the piece is back", lambda: holders(records, 24999, ".piece") and not archive.status()["problems"])


def test_a_restore_reports_a_lost_end_and_takes_it_back(start):
    archive = start()
    records = with_pieces(archive, 1)
    wait_safe(archive)
    fetch_state(archive)
    records.put(100)
    records.wait_dropped()
    lose(archive.cluster)()
    delete(archive, "/packs/")
    delete(archive, "/state/")
    name, = holders(records, 199, ".piece")
    body = archive.store.read(name)
    archive.store.delete(name)
    lost = set(range(200)) - stored_lines(records, 200)
    restore(archive)
    records.put(100)
    wait_reported(records, lost)
    archive.store.write(name, body)
    wait_reported(records, set())
    records.check()


def test_an_emptied_store_is_noticed_at_rest_and_under_uploads(start):
    archive = start(lag="3s")
    records = with_pieces(archive, 1)
    records.wait_dropped()
    with records.feed(20):
        delete(archive, "")
        archive.wait("health tells", lambda: {"archive_store_failing", "archive_damaged"} & set(archive.findings()))
    ctl(archive, "archive reinitialize --accept-loss")
    archive.wait("the loss is reported", lambda: "archive_damaged" in archive.findings())
    records.wait_dropped()
    wait_safe(archive)
    worker = archive.cluster.pid("archivist-1")
    os.kill(worker, signal.SIGSTOP)  # a store that it finds half emptied is damaged instead
    delete(archive, "")
    os.kill(worker, signal.SIGCONT)
    archive.wait("the worker tells", lambda: "was emptied" in archive.status()["workers"][0]["error"])


@pytest.mark.folder
@pytest.mark.skipif(os.geteuid() != 0, reason="it mounts a directory")
@pytest.mark.parametrize("is_copy, reason", [(False, "none of this cluster's objects"), (True, "must share one directory")], ids=["empty", "old_copy"])
def test_a_worker_that_sees_another_directory_uploads_nothing(start, tmp_path, is_copy, reason):
    archive = start(archivists=2)
    cluster = archive.cluster
    wait_safe(archive)
    for name in "archivist-1", "archivist-2":
        cluster.local("term", name)
    if is_copy:
        shutil.copytree(archive.store.path, tmp_path, dirs_exist_ok=True)
    cluster.local("start", "archivist-1")
    records = with_pieces(archive, 1, shards=8)
    cluster.run("unshare", "-m", "sh", "-c", f'mount --bind "$0" {archive.store.path} && exec "$@"', tmp_path,
                LOCAL, "start", "archivist-2", "--dir", cluster.dir)
    records.put(400)
    archive.wait("health tells", lambda: reason in str(archive.findings()) or list(tmp_path.rglob("*.piece")))
    assert not list(tmp_path.rglob("*.piece"))
    records.wait_dropped()
    records.check()
    assert not archive.status()["problems"]


@pytest.mark.folder
@pytest.mark.parametrize("restarts", [False, True], ids=["running", "restarted"])
def test_an_old_copy_in_place_of_the_directory_takes_no_uploads(start, restarts):
    def swap():
        for source, to in (path, f"{path}.swap"), (f"{path}.other", path), (f"{path}.swap", f"{path}.other"):
            os.rename(source, to)

    archive = start()
    cluster, path, records = archive.cluster, archive.store.path, with_pieces(archive, 1)
    cluster.local("term", "archivist-1")
    shutil.copytree(path, f"{path}.other")
    pieces = records.objects(".piece")
    cluster.local("start", "archivist-1")
    records.put(100)
    records.wait_dropped()
    ctl(archive, "archive set --lag 1m")  # so that no upload is under way during the swap
    archive.wait("the state is saved", lambda: archive.status()["state_lag_ms"] == 0)
    names = ("archivist-1", "controller-1") if restarts else ()
    for name in names:
        cluster.local("term", name)
    swap()
    for name in reversed(names):
        cluster.local("start", name)
    ctl(archive, "archive set --lag 1s")
    records.put(100)
    archive.wait("health tells", lambda: "must share one directory" in str(archive.findings()) or records.objects(".piece") != pieces)
    assert records.objects(".piece") == pieces and not archive.status()["problems"]
    swap()
    records.wait_dropped()
    records.check()
    assert not archive.status()["problems"]


@pytest.mark.folder
def test_a_copy_with_the_newest_head_is_rejected_after_a_restart(start):
    archive = start()
    cluster, path, records = archive.cluster, archive.store.path, with_pieces(archive, 1)
    earlier = archive.store.sizes(PREFIX)
    cluster.create("later", 1)
    archive.wait("the state is saved", lambda: archive.status()["state_lag_ms"] == 0)
    for name in "archivist-1", "controller-1":
        cluster.local("term", name)
    shutil.copytree(path, f"{path}.true")
    for name in archive.store.sizes(PREFIX):
        if "/state/" in name and name not in earlier:
            archive.store.delete(name)
    before = archive.store.sizes(PREFIX)
    for name in "controller-1", "archivist-1":
        cluster.local("start", name)
    records.put(100)
    archive.wait("health tells", lambda: "must share one directory" in str(archive.findings()) or archive.store.sizes(PREFIX) != before)
    assert archive.store.sizes(PREFIX) == before
    assert all(way in str(archive.findings()) for way in ("add the original's newer files", "reinitialize --accept-loss"))
    cluster.run("cp", "-au", f"{path}.true/.", path)
    records.wait_dropped()
    records.check()


def test_a_store_that_lacks_only_its_marker_does_not_count_as_emptied(start):
    archive = start()
    records = with_pieces(archive, 2)
    [marker] = [name for name in archive.store.sizes(PREFIX) if name.endswith("/weir-marker")]
    archive.store.delete(marker)
    records.put(100)
    archive.wait("the marker is back", lambda: marker in archive.store.sizes(PREFIX))
    records.wait_archived()
    records.check()


def test_records_under_a_disabled_key_are_skipped(start):
    archive = start()
    for alias in ("old", "new"):
        ctl(archive, f"keyring create --alias {alias}")
    records = with_pieces(archive, 1, key="alias/old")
    records.put(50)
    ctl(archive, "stream encrypt s --key alias/new")
    records.put(100)
    records.wait_dropped()
    archive.cluster.run("weirctl", "keyring", "disable", "alias/old")
    archive.wait("nothing can be read", lambda: not read(records, "2s"))
    skip = f"archive skip s 0 --before {records.acknowledged()[150][1]}"
    assert 150 <= ctl(archive, f"{skip} --dry-run")["records"] <= 152
    assert not read(records, "2s")
    ctl(archive, f"{skip} --accept-loss")
    archive.wait("the rest can be read", lambda: read(records, "5s") == list(range(150, 250)))
    delete(archive, ".head")
    records.put(10)
    records.wait_dropped()
    assert read(records) == list(range(150, 260))


@pytest.mark.s3
@pytest.mark.parametrize("status", [403, 500])
def test_a_withheld_piece_is_named_and_never_deleted(start, status):
    archive = start(keep="2s")
    records = with_pieces(archive, 3)
    records.wait_dropped()
    archive.wait("its packs are deleted", lambda: not holders(records, 150, "/packs/"))
    name, = holders(records, 150, ".piece")
    lines = {n for n, (_, number) in records.acknowledged().items() if offset_of(number) in records.offsets_in(name)}
    archive.way.rejects = lambda method, path, port: status if method == "GET" and path.endswith(name) else None
    skip_and_read(records, lines)
    assert os.path.basename(name) in archive.cluster.log("archivist-1")
    archive.way.rejects = lambda *_: None
    records.check()


@pytest.mark.s3
def test_a_restore_waits_for_a_withheld_pack(start):
    archive = start()
    records = archive.create("s", local="24h")
    records.put(100)
    wait_safe(archive)
    lose(archive.cluster)()
    name = holders(records, 99, "/packs/")[0]
    archive.way.rejects = lambda method, path, port: 403 if path.endswith(name) else None
    fetch_state(archive)
    archive.cluster.local("restore", "--state", state_of(archive))
    archive.wait("health names it", lambda: os.path.basename(name) in str(archive.findings()))
    archive.way.rejects = lambda *_: None
    wait_restored(archive)
    assert read(records) == list(range(100))


@pytest.mark.parametrize("is_put_back", [True, False], ids=["put back", "deleted"])
def test_a_restore_waits_for_a_pack_whose_beginning_is_damaged(start, is_put_back):
    archive = start()
    records = archive.create("s", local="24h")
    records.put(1)
    wait_safe(archive)
    lose(archive.cluster)()
    name, = holders(records, 0, "/packs/")
    whole = archive.store.read(name)
    archive.store.write(name, whole[:100] + bytes(8) + whole[108:])
    fetch_state(archive)
    archive.cluster.local("restore", "--state", state_of(archive))
    archive.wait("health names it", lambda: f"{os.path.basename(name)} is damaged" in str(archive.findings()))
    if is_put_back:
        archive.store.write(name, whole)
    else:
        archive.store.delete(name)
    wait_restored(archive)
    assert read(records) == [0] * is_put_back


def test_of_two_damaged_packs_a_restore_keeps_that_with_the_last_records(start):
    archive = start()
    records = archive.create("s", local="24h")
    records.put(1)
    wait_safe(archive)
    os.kill(worker := archive.cluster.pid("archivist-1"), signal.SIGSTOP)  # so that one pack gets them all
    for _ in range(8):
        records.put(50)
    os.kill(worker, signal.SIGCONT)
    wait_safe(archive)
    lose(archive.cluster)()
    (older,), (newer,) = holders(records, 0, "/packs/"), holders(records, 400, "/packs/")
    for name in older, newer:
        whole = archive.store.read(name)
        archive.store.write(name, whole[:100] + bytes(8) + whole[108:])
    fetch_state(archive)
    archive.cluster.local("restore", "--state", state_of(archive))
    archive.wait("health names the older one", lambda: f"{os.path.basename(older)} is damaged" in str(archive.findings()))
    archive.store.delete(older)
    wait_restored(archive)
    first = records.acknowledged()[351][1]
    lines = archive.cluster.run("weir", "get", "s", "--shard", "0", "--from", str(first)).stdout.splitlines()
    assert [json.loads(line)["n"] for line in lines] == list(range(351, 401))


@pytest.mark.s3
def test_an_undo_passes_withheld_packs_and_takes_them_back(start):
    archive = start()
    records, other = archive.create("s", local="24h"), archive.create("other", local="24h")
    for one in other, records, records:
        one.put(100)
        wait_safe(archive)
    name, = holders(records, 199, "/packs/")
    lines = {n for n in range(200) if records.line(n).encode() in archive.plaintext(name)}
    archive.way.rejects = lambda method, path, port: 403 if path.endswith(name) else None
    for stream in "s", "other":
        archive.cluster.run("weirctl", "stream", "delete", stream)
        ctl(archive, f"archive undo {stream}")
    wait_restored(archive)
    other.check()
    records.put(10)
    wait_reported(records, lines)
    archive.way.rejects = lambda *_: None
    wait_reported(records, set())
    records.check()


@pytest.mark.s3
def test_rejected_deletions_are_named_and_stop_nothing(start):
    archive = start(keep="2s")
    archive.way.rejects = lambda method, path, port: 403 if method == "DELETE" else None
    records = with_pieces(archive, 2)
    records.wait_dropped()
    archive.wait("health tells", lambda: "archive_not_deleting" in archive.findings())
    for name in holders(records, 50, ""):
        archive.store.delete(name)
    wait_reported(records, set(range(200)) - stored_lines(records, 200))
    assert "archive_store_failing" not in archive.findings()
    archive.way.rejects = lambda *_: None
    archive.wait("the warning ends", lambda: "archive_not_deleting" not in archive.findings())


def has_port(pid, port):
    with open("/proc/net/tcp", encoding="ascii") as table:
        sockets = {f"socket:[{row[9]}]" for row in map(str.split, table) if row[1].endswith(f":{port:04X}")}
    return any(os.path.basename(os.path.realpath(f"/proc/{pid}/fd/{fd}")) in sockets for fd in os.listdir(f"/proc/{pid}/fd"))


@pytest.mark.s3
@pytest.mark.parametrize("status, only_reads", [(503, False), (403, False), (403, True)])
def test_a_worker_that_the_store_rejects_leaves_its_shards(start, status, only_reads):
    archive = start(archivists=2)
    records = with_pieces(archive, 1, shards=8)
    pid = archive.cluster.pid("archivist-1" if status == 503 else "archivist-2")
    archive.way.rejects = lambda method, path, port: (
        status if (not only_reads or (method == "GET" and "?" not in path)) and has_port(pid, port) else None)
    archive.cluster.create("other", 1)
    records.put(400)
    records.wait_dropped()
    records.check()
    assert not archive.status()["problems"]
    archive.way.rejects = lambda *_: None
    archive.wait("it is back", lambda: [worker["error"] for worker in archive.status()["workers"]] == ["", ""])


def one_a_second(part):
    """For Way.rejects: a rate limit for the reads and listings that have `part` in their path."""
    def rejects(method, path, _):
        nonlocal free_at
        if method != "GET" or part not in path:
            return None
        if time.monotonic() < free_at:
            return 429
        free_at = time.monotonic() + 1
        return None
    free_at = 0
    return rejects


@pytest.mark.s3
@pytest.mark.parametrize("part", ["state", "packs"])
def test_a_restore_keeps_to_the_rate_limit_of_the_store(start, part):
    archive = start()
    records = archive.create("s", local="24h")
    for _ in range(4):
        records.put(10)
        wait_safe(archive)
    lose(archive.cluster)()
    archive.way.rejects = one_a_second(part)
    fetch_state(archive)
    archive.way.rejects = one_a_second("packs")
    restore(archive)
    assert any(one.status == 429 for one in archive.way.answered)
    records.check()
    assert not archive.status()["problems"]


@pytest.mark.s3
def test_a_shard_uploads_during_its_repair(start):
    """The repair reads the directories of all packs, which are slow until a new piece is uploaded."""
    def delay(method, path, _):
        if method == "GET" and os.path.basename(path) in packs:
            read_packs.add(os.path.basename(path))
            is_uploaded.wait(3)
    archive, is_uploaded, read_packs = start(), threading.Event(), set()
    records = archive.create("s", local="24h")
    for _ in range(10):
        records.put(10)
        wait_safe(archive)
    ctl(archive, "stream archive s --local 5s")
    records.wait_dropped()
    packs = {os.path.basename(name) for name in archive.store.sizes(PREFIX) if "/packs/" in name}
    archive.way.rejects = delay
    archive.store.delete(*holders(records, 0, ".piece"))
    read(records, "2s")
    archive.wait("the repair begins", lambda: read_packs)
    records.put(100)
    archive.wait("a new piece is uploaded", lambda: holders(records, 100, ".piece"))
    assert read_packs < packs
    is_uploaded.set()
    wait_reported(records, set())
    records.wait_dropped()
    records.check()
