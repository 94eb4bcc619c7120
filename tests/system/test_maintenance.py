"""Planned procedures that are interrupted, repeated, or overlap."""
import hashlib
import os
import pathlib
import re
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness import Failed, attempt, patient, wait_for, wait_until
from harness.running import Running

NEW_KEY = "ab" * 32 + "\n"


def wait_health(c, text):
    def health():
        return c.run("weirctl", "health", "--json", check=False).stdout
    wait_until(lambda: text in health(), 20, health, every=0.5)


def wait_healthy(c):
    wait_for("healthy", 30, lambda: c.run("weirctl", "health", check=False).returncode == 0)


def give_keys(c, name, keys):
    path = pathlib.Path(c.dir, name, "cluster-key")
    path.touch(0o600)
    path.write_text(keys)
    c.configure(name, f"cluster-key-file = {path}")


def expect_cancelled(command):
    command.await_lines("weirctl: ")
    assert "cancelled" in " ".join(command.printed) and command.wait(patient(10)) == 1


# ---- controllers ----

def test_a_key_rotation_waits_for_the_members_and_not_for_the_configured_list(own_cluster):
    c, folder = own_cluster, pathlib.Path(own_cluster.dir)
    configs = {path: path.read_text() for path in folder.glob("controller-*/config")}
    c.may_exit.add("controller-3")
    c.local("replace-controller", "controller-3")
    for path, text in configs.items():
        path.write_text(text)
    keys = NEW_KEY + (folder / "cluster-key").read_text()
    c.local("term", "controller-4")
    for name in "controller-1", "controller-2":
        give_keys(c, name, keys)
    wait_health(c, "controller-4 does not run with the same first key")
    c.local("start", "controller-4")
    give_keys(c, "controller-4", keys)
    wait_for("the rotation ends", 30, lambda: "no secret needs a former cluster key" in c.run("weirctl", "events").stdout)


def test_health_names_a_follower_with_another_key(own_cluster):
    c = own_cluster
    give_keys(c, "controller-2", NEW_KEY)
    wait_health(c, "cluster_keys_differ")
    give_keys(c, "controller-2", pathlib.Path(c.dir, "cluster-key").read_text())
    wait_healthy(c)


@pytest.fixture
def newcomer(own_cluster):
    """ID=HOST:PORT of controller-4, which runs but has not been added: weir-local was given a bad certificate for that."""
    folder = pathlib.Path(own_cluster.dir)
    certificate = folder / "certs/admin.crt"
    text = certificate.read_text()
    certificate.write_text("")
    with pytest.raises(Failed):
        own_cluster.local("add-controller")
    certificate.write_text(text)
    state = folder / "cluster"
    state.write_text(state.read_text() + "controller_ids='1 2 3 4'\n")
    return re.search(r"4=\S+", (folder / "controller-4/config").read_text())[0]


def test_a_controller_with_another_key_replaces_none(own_cluster, newcomer):
    c = own_cluster
    c.may_exit.add("controller-3")
    give_keys(c, "controller-4", NEW_KEY)
    result = c.run("weirctl", "controller", "replace", "3", newcomer, "--timeout", "6s", check=False)
    assert result.returncode != 0 and "cluster-key-file" in result.stderr
    give_keys(c, "controller-4", pathlib.Path(c.dir, "cluster-key").read_text())
    assert "was removed" in c.run("weirctl", "controller", "replace", "3", newcomer).stderr
    assert "is not a member" in c.run("weirctl", "controller", "replace", "3", newcomer).stderr
    wait_healthy(c)


def test_health_names_an_unfinished_addition(own_cluster, newcomer):
    c = own_cluster
    c.local("term", "controller-4")
    assert c.run("weirctl", "controller", "add", newcomer, "--timeout", "3s", check=False).returncode != 0
    c.local("start", "controller-4")
    wait_health(c, f"weirctl controller add {newcomer}")
    c.run("weirctl", "controller", "add", newcomer)
    wait_healthy(c)


# ---- brokers and disks ----

@pytest.fixture
def blocked(own_cluster):
    """Only broker-4 could take the replica of broker-1, and has no space."""
    c = own_cluster
    c.create("orders", 1)
    c.run("weir", "put", "orders", stdin="kept\n")
    c.local("add")
    c.configure("broker-4", "disk-reserve = 1000000GiB")
    wait_health(c, "disk_full")
    return c


@pytest.mark.cluster(controllers=1)
def test_health_names_drains_that_block_each_other(blocked):
    c = blocked
    for name in "broker-1", "broker-4":
        c.run("weirctl", "broker", "drain", name, "--no-wait")
    c.configure("broker-4", "disk-reserve = 64MiB")
    wait_health(c, "drain_blocked")
    wait_health(c, "too_many_drained")
    c.run("weirctl", "broker", "undrain", "broker-4")
    c.run("weirctl", "broker", "drain", "broker-1")
    c.may_exit.add("broker-1")
    c.run("weirctl", "broker", "remove", "broker-1")
    assert re.findall(r'weir_broker_up{broker="broker-(\d)', c.run("weirctl", "metrics", "controller-1").stdout) == ["2", "3", "4"]
    assert c.run("weir", "get", "orders").stdout == "kept\n"
    wait_healthy(c)


@pytest.mark.cluster(controllers=1)
def test_commands_end_when_their_work_is_cancelled(blocked):
    c = blocked
    with Running(c.env, "weirctl", "broker", "drain", "broker-1") as drain:
        drain.await_lines("broker-1: ")
        c.run("weirctl", "broker", "undrain", "broker-1")
        expect_cancelled(drain)
    c.local("kill", "broker-1")
    wait_for("it counts as dead", 30, lambda: attempt(lambda: c.run("weirctl", "broker", "replace", "1", "--no-wait"), "is alive"))
    with Running(c.env, "weirctl", "broker", "replace", "broker-1") as replace:
        replace.await_lines("broker-1: ")
        c.local("start", "broker-1")
        expect_cancelled(replace)


@pytest.mark.cluster(controllers=1)
def test_a_drain_outlasts_a_replacement(blocked):
    def plan():
        return c.json("weirctl", "moves", "list")["brokers"][0]
    c = blocked
    c.run("weirctl", "broker", "drain", "broker-1", "--no-wait")
    c.local("kill", "broker-1")
    wait_for("it counts as dead", 30, lambda: plan()["down_since_ms"] != 0)
    c.run("weirctl", "broker", "replace", "broker-1", "--no-wait")
    assert plan()["mode"] == "replaced"
    c.local("start", "broker-1")
    wait_for("it is back", 30, lambda: plan()["down_since_ms"] == 0)
    assert plan()["mode"] == "draining"


@pytest.mark.cluster(controllers=1)
def test_a_stopped_rebalance_fails(blocked):
    c = blocked
    c.run("weirctl", "broker", "drain", "broker-1", "--no-wait")  # a rebalance waits for it
    with Running(c.env, "weirctl", "rebalance") as rebalance:
        rebalance.await_lines("0 replicas moving; waits: ")
        c.run("weirctl", "moves", "stop")
        expect_cancelled(rebalance)
    c.run("weirctl", "broker", "undrain", "broker-1")
    c.run("weirctl", "rebalance")


@pytest.mark.cluster(controllers=1)
def test_a_rebalance_outlasts_a_restart_and_relieves_a_full_broker(own_cluster):
    def plans():
        return c.json("weirctl", "moves", "list")["brokers"]
    c = own_cluster
    c.create("orders", 4)
    c.run("weir", "put", "orders", stdin="kept\n")
    c.local("add")  # it copies the settings of broker-1
    c.local("term", "broker-4")
    c.configure("broker-1", "disk-reserve = 1000000GiB")
    wait_health(c, "disk_full")
    wait_for("it counts as dead", 30, lambda: plans()[3]["down_since_ms"] != 0)
    with Running(c.env, "weirctl", "rebalance") as rebalance:
        wait_for("it waits", 30, lambda: "broker-4 is down" in c.json("weirctl", "moves", "list")["waits_for"])
        c.local("start", "broker-4")
        assert rebalance.wait(patient(60)) == 0
    assert [plan["replicas"] for plan in plans()] == [2, 4, 4, 2]
    assert c.run("weir", "get", "orders").stdout == "kept\n"


@pytest.mark.cluster(controllers=1)
def test_a_disk_drain_ends_when_it_is_cancelled(own_cluster):
    c = own_cluster
    c.create("orders", 1)
    c.configure("broker-1", "groups-per-dir = 2\ndisk-reserve = 64MiB")
    wait_for("the new group", 30, lambda: len(c.json("weirctl", "disk", "list")["disks"]) == 4)
    for name in "broker-2", "broker-3":
        c.local("kill", name)
    with Running(c.env, "weirctl", "disk", "drain", "broker-1", "1") as drain:
        drain.await_lines("broker-1: ")
        c.run("weirctl", "disk", "undrain", "broker-1", "1")
        expect_cancelled(drain)


# ---- certificates ----

@pytest.mark.cluster(controllers=1)
def test_health_warns_until_an_expiring_ca_is_renewed(own_cluster):
    c, ca = own_cluster, pathlib.Path(own_cluster.dir, "certs/ca.crt")

    def trust(text):
        ca.with_suffix(".next").write_text(text)
        ca.with_suffix(".next").replace(ca)
        for name in "controller-1", "broker-1", "broker-2", "broker-3":
            os.kill(c.pid(name), signal.SIGHUP)

    lasting = ca.read_text()
    expiring = c.run("openssl", "x509", "-in", str(ca), "-signkey", str(ca.with_suffix(".key")), "-days", "3").stdout
    trust(expiring)
    wait_health(c, "issuer_expiring")
    trust(expiring + lasting)
    wait_healthy(c)


@pytest.mark.cluster(controllers=1)
def test_health_warns_of_an_expiring_intermediate_of_the_aws_port(own_cluster, tmp_path):
    c, issuer = own_cluster, pathlib.Path(own_cluster.dir, "certs/ca")
    for name, days in ("middle", 3), ("port", 300):
        c.run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", f"/CN={name}", "-days", str(days),
              "-CA", f"{issuer}.crt", "-CAkey", f"{issuer}.key", "-keyout", f"{tmp_path}/{name}.key", "-out", f"{tmp_path}/{name}.crt")
        issuer = tmp_path / name
    (tmp_path / "chain.crt").write_text((tmp_path / "port.crt").read_text() + (tmp_path / "middle.crt").read_text())
    c.configure("broker-1", f"kinesis-cert-file = {tmp_path}/chain.crt\nkinesis-key-file = {tmp_path}/port.key")
    wait_health(c, "issuer_expiring")


# ---- backups ----

@pytest.mark.cluster(controllers=1)
def test_backups_may_overlap(own_cluster, tmp_path):
    def back_up(_):
        size = own_cluster.json("weirctl", "controller", "backup", "--out", str(tmp_path / "backup"))["bytes"]
        content = (tmp_path / "backup").read_bytes()
        assert size > 0 and hashlib.sha256(content[content.index(b"SQLite format 3"):]).hexdigest().encode() in content
    with ThreadPoolExecutor(3) as pool:
        list(pool.map(back_up, range(18)))
    assert os.listdir(tmp_path) == ["backup"]
    os.mkfifo(pipe := tmp_path / "pipe")
    assert "regular file" in own_cluster.run("weirctl", "controller", "backup", "--out", str(pipe), check=False).stderr
    assert pipe.is_fifo()


@pytest.mark.cluster(controllers=1)
def test_a_killed_backup_leaves_no_file(own_cluster, tmp_path):
    c = own_cluster
    (tmp_path / "backup").write_text("older")
    command = "prlimit", "--fsize=1000", "--core=0", f"{c.bin}/weirctl", "controller", "backup", "--out", tmp_path / "backup"
    assert subprocess.run(command, env=c.env, capture_output=True, check=False).returncode == -signal.SIGXFSZ
    assert {file.name: file.read_bytes() for file in tmp_path.iterdir()} == {"backup": b"older"}


PAUSE_UNTIL_INPUT = r"""
#include <time.h>
#include <unistd.h>
int nanosleep(const struct timespec *span, struct timespec *left)
{
    char byte;
    return span->tv_nsec == 500000000 ? write(1, "\npaused\n", 8) < 0 || read(0, &byte, 1) < 0 : clock_nanosleep(CLOCK_MONOTONIC, 0, span, left);
}
"""


@pytest.mark.cluster(controllers=1)
@pytest.mark.parametrize("event, code", [("nothing", 1), ("deletion", 1), ("outage", 4)])
def test_upgrade_check_counts_only_replicas_that_it_sees_lag_twice(own_cluster, tmp_path, event, code):
    c, library = own_cluster, str(tmp_path / "pause.so")
    c.run("cc", "-shared", "-fPIC", "-o", library, "-xc", "-", stdin=PAUSE_UNTIL_INPUT)
    c.create("s", 1)
    c.wait_in_sync("s")
    c.local("kill", next(replica["broker"] for replica in c.shards("s")[0]["replicas"] if not replica["leader"]))
    c.run("weir", "put", "s", stdin="record\n")
    with Running(dict(c.env, LD_PRELOAD=library), "weirctl", "upgrade", "check", "--timeout", f"{patient(3):.0f}s") as check:
        check.await_lines("paused")
        if event == "deletion":
            c.run("weirctl", "stream", "delete", "s")
        elif event == "outage":
            c.local("kill", "controller-1")
        check.stdin.close()
        check.reader.join(patient(40))
        assert check.wait(patient(40)) == code, check.printed
        assert ("1 replicas are not in sync" in check.lines("not now: ")) == (event == "nothing"), check.printed
