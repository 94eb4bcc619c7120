"""The rule of levels.py finds planted growth, and nothing else."""
import contextlib
import os
import sqlite3

import pytest

from harness.levels import KIB, MIB, bytes_by_kind, growing, of_files, of_process, read_database, report

SHORT, LONG = 24, 480  # rounds


@pytest.mark.parametrize("rounds, name, value, is_leak", [
    (SHORT, "broker-1: descriptors", lambda n: 40 + n, True),
    (SHORT, "controller-1: rows of a_new_table", lambda n: n, True),
    (LONG, "analyst-1: threads", lambda n: 9 + n // 20, True),
    (LONG, "delivery-1: memory", lambda n: n % 5 * MIB + n * 10 * KIB, True),
    (LONG, "delivery-1: memory", lambda n: n % 5 * MIB, False),
    (LONG, "delivery-1: memory", lambda n: 50 * MIB * (n > 350), False),
    (LONG, "delivery-1: memory", lambda n: n * MIB * (n % 30 == 0), False),
    (LONG, "broker-1: disk bytes", lambda n: n * 20 * KIB, True),
    (LONG, "broker-1: disk bytes", lambda n: min(n, 260) * 20 * KIB, False),
    (SHORT, "broker-1: disk bytes", lambda n: n * 20 * KIB, False),
    (LONG, "controller-1: rows of topics", lambda n: min(n, 60), False),
    (LONG, "controller-1: rows of topics", lambda n: n // 10, True),
    (SHORT, "controller-1: rows of topics", lambda n: min(n, 13), False),
    (SHORT, "controller-1: rows of topics", lambda n: n, True),
    (LONG, "broker-1: memory", lambda n: n * 10 * KIB, True),
    (LONG, "controller-1: log entries", lambda n: 100 + 70 * n % 400, False),
    (LONG, "controller-1: log entries", lambda n: 70 * n, True),
])
def test_rule(rounds, name, value, is_leak):
    samples = [{"minute": n / 4, "broker-2: files": 50, name: value(n)} for n in range(rounds)]
    assert growing(samples) == ([name] if is_leak else [])
    assert ("GROWS" in report(samples)) == is_leak


def test_files_are_added_up_by_kind(tmp_path):
    for name in "shards/7-0/001.log", "group-1/shards/8-1/002.log", "shards/9-0/001.log", "escrow":
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_bytes(os.urandom(64 * KIB))
    size = (tmp_path / "escrow").stat().st_blocks * 512
    assert bytes_by_kind(tmp_path, {7: "orders1", 8: "orders22"}) == {
        "disk bytes in shards/ordersN/N.log": 2 * size, "disk bytes in shards/deleted/N.log": size, "disk bytes in escrow": size}


def test_real_leaks_are_sampled(tmp_path):
    samples, held = [], []
    with contextlib.ExitStack() as stack:
        db = stack.enter_context(contextlib.closing(sqlite3.connect(tmp_path / "db", isolation_level=None)))
        db.executescript("PRAGMA synchronous = OFF; CREATE TABLE leaked (n); CREATE TABLE empty (n)")
        for n in range(SHORT):
            held.append(b"x" * (2 * MIB))
            stack.enter_context(open(tmp_path / str(n), "wb", buffering=0)).write(os.urandom(64 * KIB))
            db.execute("INSERT INTO leaked VALUES (1)")
            found = of_process(os.getpid()) | of_files(tmp_path) | read_database(tmp_path / "db")[1]
            samples.append({"minute": n / 4} | {f"test: {measure}": value for measure, value in found.items()})
    assert growing(samples) == [f"test: {measure}" for measure in ("descriptors", "disk bytes", "files", "leaked", "memory")]
