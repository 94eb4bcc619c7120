"""The store can read nothing of the archive, and can pass nothing off. Rotations and upgrades lose no object."""
import contextlib
import os
import pathlib
import re
import secrets
import time
from unittest import mock

import pytest
from archive_restore import fetch_state, lose, put_and_check, restore, state_of, wait_safe
from archived import MARKER, PREFIX, archived
from harness.base import Failed, wait_until
from harness.cluster import Cluster
from harness.two_sites import two_sites
from old_programs import programs_of, releases

KINDS = r"\.(piece|page|head)$|/packs/|/state/"


@pytest.fixture
def start(bin_dir):
    with contextlib.ExitStack() as stack:
        yield lambda programs=bin_dir: stack.enter_context(archived(programs, "folder", keep="24h"))


def key_file(cluster):
    return pathlib.Path(cluster.dir, "cluster-key")


def objects(archive, pattern=KINDS):
    return {name: body for name, body in archive.store.objects(PREFIX) if re.search(pattern, name)}


def in_clear(archive):
    return {name for name, body in objects(archive).items() if body[4:7] != b"WEC"}


def fill(records, count=100):
    """Into pieces, which then have the only copy but for packs."""
    records.put(count)
    records.wait_dropped()
    wait_safe(records.archive)


def rotate(cluster):
    """As the manual says. Returns the former key."""
    old, new = key_file(cluster).read_text(), secrets.token_hex(32) + "\n"
    resealed = cluster.run("weirctl", "events").stdout.count("no secret needs a former cluster key")
    key_file(cluster).write_text(new + old)
    cluster.configure("controller-1", "")
    wait_until(lambda: cluster.run("weirctl", "events", check=False).stdout.count("no secret needs a former cluster key") > resealed,
               60, "the secrets are not sealed again")
    key_file(cluster).write_text(new)
    cluster.configure("controller-1", "")
    return old


@pytest.mark.main
def test_the_store_reads_nothing_and_a_rotation_loses_nothing(start):
    archive = start()
    cluster, records = archive.cluster, archive.create("telltale-name")
    fill(records)
    assert not in_clear(archive) and all(objects(archive, kind) for kind in (".piece", ".head", "/state/"))
    assert not [name for name, body in objects(archive, "").items() if re.search(f"{MARKER}|telltale".encode(), name.encode() + body)]
    assert archive.status()["is_encrypted"]

    former = pathlib.Path(cluster.dir, "former-key")
    former.write_text(rotate(cluster))
    cluster.local("term", "archivist-1")
    cluster.local("start", "archivist-1")
    records.put(100)
    wait_safe(archive)
    lose(cluster)()
    assert "lacks the key" in fetch_state(archive, "--cluster-key-file", str(former), check=False).stderr
    fetch_state(archive)
    assert b"telltale" not in pathlib.Path(state_of(archive)).read_bytes()
    restore(archive)
    put_and_check(records, range(200), 10)


def test_a_restore_with_another_cluster_key_says_so(start):
    archive = start()
    wait_safe(archive)
    lose(archive.cluster)()
    fetch_state(archive)
    key_file(archive.cluster).write_text(secrets.token_hex(32))
    with contextlib.suppress(Failed):
        archive.cluster.local("restore", "--state", state_of(archive))
    archive.wait("the controller names the cause", lambda: "cluster-key-file lacks the key" in archive.cluster.log("controller-1"))


def test_an_archive_without_a_cluster_key_needs_permission(bin_dir, tmp_path):
    with Cluster(bin_dir, controllers=1, deliveries=0, analysts=0) as cluster:
        cluster.run("weirctl", "delivery", "target", "create", "store", "--folder", str(tmp_path))
        cluster.configure("controller-1", "cluster-key-file =")
        refused = cluster.run("weirctl", "archive", "set", "--target", "store", check=False)
        assert refused.returncode != 0 and "cluster-key-file" in refused.stderr


def test_the_store_cannot_pass_off_other_objects(start):
    archive = start()
    cluster, records, other = archive.cluster, archive.create("s"), archive.create("other")
    other.put(100)
    fill(records)
    other.wait_dropped()
    lose(cluster)()
    key = "--cluster-key-file", str(key_file(cluster))

    # A state in plaintext, under either kind of name, and an older state under a newer name.
    fetch_state(archive, *key)
    backup, states = pathlib.Path(state_of(archive)).read_bytes(), objects(archive, "/state/")
    folder, later = os.path.dirname(max(states)), int(time.time() * 1000) + 1000
    forged = {f"{folder}/{later}-999999": backup, f"{folder}/{later}-999998.enc": backup, f"{folder}/{later}-999997.enc": states[min(states)]}
    for name, body in forged.items():
        archive.store.write(name, body)
        assert fetch_state(archive, *key, "--state", os.path.basename(name), check=False).returncode != 0
    assert '-99999' not in fetch_state(archive, *key, "--json").stdout

    # Another stream's piece, where no copy is left.
    for name in objects(archive, "/packs/"):
        archive.store.delete(name)
    for name in records.objects(".piece"):
        archive.store.write(name, archive.store.read(min(other.objects(".piece"))))
    restore(archive)
    assert cluster.run("weir", "get", "s", "--timeout", "3s", check=False).stdout == ""
    archive.wait("the damage is reported", lambda: {row["stream"] for row in archive.status()["problems"]} == {"s"})
    put_and_check(other, range(100), 10)


def test_an_archive_of_the_last_release_is_encrypted_from_the_end_of_the_upgrade(start, bin_dir):
    archive = start(programs_of(releases()[-1]))
    cluster, records = archive.cluster, archive.create("s")
    fill(records)
    with mock.patch.dict(os.environ, WEIR_HOLD_UPGRADE="true"):
        cluster.upgrade(bin_dir, finishes=False)
    fill(records)
    assert in_clear(archive) == set(objects(archive)) and not archive.status()["is_encrypted"]
    cluster.finish_upgrade()
    archive.wait("it is encrypted", lambda: archive.status()["is_encrypted"])
    wait_safe(archive)
    earlier = in_clear(archive)
    fill(records)
    cluster.local("restart", "archivist-1", "--bin", os.path.abspath(programs_of(releases()[-1])))
    archive.wait("the earlier worker is refused", lambda: "would upload plaintext" in cluster.log("archivist-1"))
    cluster.local("restart", "archivist-1", "--bin", os.path.abspath(bin_dir))
    assert in_clear(archive) <= earlier
    records.check()
    lose(cluster)()
    fetch_state(archive)
    restore(archive)
    put_and_check(records, range(300), 10)


def test_a_standby_needs_only_the_current_cluster_key(bin_dir):
    with two_sites(bin_dir, follows=False) as sites:
        a, b = sites.a, sites.b
        a.create("orders", 1)
        a.run("weir", "put", "orders", stdin="before\n")
        sites.wait_saved(a)
        sites.follow()
        rotate(a)
        sites.wait(a, "the cluster takes records", lambda: a.run("weir", "put", "orders", stdin="after\n"))
        sites.wait_saved(a)
        sites.wait(a, "the standby lacks the key", lambda: "cluster-key-file" in sites.findings(a).get("standby_not_ready", {}).get("what", ""))
        key_file(b).write_text(key_file(a).read_text())
        b.configure("controller-1", "")
        sites.wait(a, "the standby is ready", lambda: not any(code.startswith("standby") for code in sites.findings(a)))
        sites.ctl(b, "site takeover --accept-loss")
        sites.wait(b, "it has both records", lambda: b.run("weir", "get", "orders").stdout.split() == ["before", "after"])
        sites.wait_role(a, "replaced")
        root, = pathlib.Path(sites.store, PREFIX).iterdir()
        shared = sites.objects(r"^(claims|sites)/[^.]")
        assert len(shared) >= 2 and all((root / name).read_bytes().startswith(b"WECS") for name in shared)
