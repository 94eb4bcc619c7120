"""The procedures of docs/operating/archive.md that a living cluster goes through."""
import os
import shutil
import time
from unittest import mock

from ..archive_cipher import plaintext
from ..base import expect, wait_for, wait_until
from ..clients import Administrator, unique
from ..cluster import Cluster
from ..workloads import arn


def _wait_archive(cluster, condition):
    wait_until(lambda: condition(cluster.json("weirctl", "archive", "restore", "status")), 90,
               lambda: cluster.run("weirctl", "archive", "restore", "status").stdout, every=1)


def _wait_restored(cluster):
    _wait_archive(cluster, lambda status: status["shards_restoring"] + status["shards_behind"] == 0)


def _wait_uploaded(s):
    """Returns the marks up to which a restore has all."""
    marks, began = s.catch_up(), time.monotonic()
    _wait_archive(s.site, lambda status: max(status["lag_ms"], status["state_lag_ms"]) + status["wanted_lag_ms"] < (time.monotonic() - began) * 1000)
    return marks


def _line(cluster):
    return cluster.json("weirctl", "archive", "status")["line"]


def _fetch_command(s, line):
    return f"{s.site.real_bin}/weir-archivist", "fetch-state", *s.store_options, "--bucket", "cold", "--line", line


def _fetch_state(s, line, *options):
    s.site.run(*_fetch_command(s, line), *options, "--out", path := f"{s.site.work}/{unique('state')}")
    return path


def _take_objects(s, applies):
    with s.store.lock:
        return {name: s.store.objects.pop(name) for name, body in list(s.store.objects.items()) if name.startswith("cold/") and applies(name, body)}


def _put_back(s, objects):
    with s.store.lock:
        s.store.objects.update(objects)


def _other_stream(s):
    """Archived, with one record, which is its name."""
    s.site.create(name := unique("other"), 1)
    s.ctl("stream", "archive", name, "--local", "5s", "--allow-clear")
    s.site.run("weir", "put", name, stdin=f"[{name}]")
    _wait_uploaded(s)
    return name


def _read(s, name):
    return s.site.run("weir", "get", name, "--quiet", "--timeout", "5s", check=False).stdout.split()


def move_store(s):
    """The new server has the same objects."""
    workers, old = s.site.names_of(("archivist", "delivery")), s.servers["store"]
    s.site.term(*workers)
    s.serve("store", s.store.respond)
    old.respond = lambda request: None
    s.ctl("delivery", "target", "update", "store", *s.store_options)
    s.site.start(*workers)


def store_is_not_mounted(s):
    s.site.term(*(workers := s.site.names_of("archivist")))
    objects = _take_objects(s, lambda name, body: True)
    s.site.start(*workers)
    s.stands_still("archive", "archived")
    _put_back(s, objects)


def skip_damage_and_put_back(s):
    def is_unreadable():
        objects.update(_take_objects(s, lambda key, body: f"[{name}]".encode() in plaintext(s.site, key, body)))
        s.site.term(*workers)  # they cache what they have read
        s.site.start(*workers)
        s.goes_on()
        return not _read(s, name)
    name, objects, workers = _other_stream(s), {}, s.site.names_of("archivist")
    wait_for("the record is lost", 120, is_unreadable)
    wait_for("health names the damage", 60, lambda: any(one["code"] == "archive_damaged" and name in one["what"] for one in s.health()["findings"]))
    s.site.run("weir", "put", name, stdin="later")
    s.ctl("archive", "skip", name, "0", "--accept-loss")
    wait_for("readers pass the damage", 60, lambda: _read(s, name) == ["later"])
    _put_back(s, objects)
    s.site.term(*workers)
    s.site.start(*workers)
    wait_for("the record is back", 60, lambda: _read(s, name) == [f"[{name}]", "later"])
    s.ctl("stream", "delete", name)


def undo_deletion_and_switch_off(s):
    s.ctl("stream", "delete", name := _other_stream(s))
    wait_for("the stream is gone", 60, lambda: s.ctl("archive", "undo", name, "--dry-run", check=False).returncode == 0)
    s.ctl("archive", "undo", name)
    wait_for("the record is back", 60, lambda: _read(s, name) == [f"[{name}]"])
    expect(s.ctl("stream", "archive", name, "--off", check=False).returncode != 0, "the only copy is deleted without consent")
    s.ctl("stream", "archive", name, "--off", "--accept-loss")
    s.site.run("weir", "put", name, stdin="later")
    expect(_read(s, name)[-1:] == ["later"], "the stream is unreadable without its archive")
    s.ctl("stream", "delete", name)


def drill(s):
    """Whatever the drill sent to a subscriber or deleted from the store, the checkers would find."""
    marks, flow = _wait_uploaded(s), s.flows["archived"]
    state = _fetch_state(s, _line(s.site))
    with mock.patch.dict(os.environ, WEIR_TEST_BASE_PORT="7600"), Cluster(s.site.real_bin, controllers=1, deliveries=1, analysts=1, archivists=1) as other:
        other.local("down")
        shutil.copytree(s.site.certs, f"{other.dir}/certs", dirs_exist_ok=True)
        shutil.copy(f"{s.site.dir}/cluster-key", other.dir)
        other.env.update({name: s.site.env[name] for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY")})
        for name in other.names():
            s.site.issue(name, into=f"{other.dir}/certs")
        other.local("restore", "--state", state)
        _wait_restored(other)
        restored = set(flow.numbers(other.run("weir", "get", "archived", "--quiet").stdout.splitlines()))
        expect(not (lost := {n for n in flow.arrived if n < marks["archived"]} - restored), f"the drill lacks {sorted(lost)}")
        Administrator(other).sns.publish(TopicArn=arn("sns", "news"), Message="from the drill")
        other.run("weir", "queue", "delete", "archived/tasks")
        other.run("weirctl", "stream", "delete", "archived")
        s.catch_up()
        line = _line(other)
    expect(_take_objects(s, lambda name, body: f"/{line}/" in name), "the drill has no line")
