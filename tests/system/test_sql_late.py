"""A row is late only when its result has been emitted, and each shard has its watermark.

Times are whole seconds. The expected rows are computed naively from the manual's rules."""
import collections
import datetime
import json
import random
import statistics
import subprocess
import time

import pytest
from harness.base import CommandFailed, wait_until

pytestmark = pytest.mark.cluster(analysts=1)
main = pytest.mark.main

DELAY = 2
TABLE = "CREATE TABLE e (id INT, k INT, v INT, t TIMESTAMP(3), WATERMARK FOR t AS t - INTERVAL '2' SECOND {});"
Row = collections.namedtuple("Row", "id k v t watermark")  # the watermark when it arrives


def stamp(second):
    return (datetime.datetime(2026, 3, 1) + datetime.timedelta(seconds=second)).isoformat(" ", "milliseconds")


def seconds(count):
    return f"INTERVAL '{count}' SECOND"


def disordered():
    pick, latest = random.Random(1).randrange, 0
    for i in range(900):
        t = 100 + i // 3 - pick(3 if pick(3) else 25)
        yield Row(i, pick(12), pick(8), t, latest - DELAY)
        latest = max(latest, t)


ROWS = list(disordered())
# As operators get them: each row when the watermark has reached it.
PASSED = sorted(ROWS, key=lambda r: (max(r.t, r.watermark), r.id))
LINES = [{"at": stamp(1000 + r.id), "data": {**r._asdict(), "t": stamp(r.t)}} for r in ROWS]


@pytest.fixture
def replay(bin_dir, tmp_path):
    def run(select, lines=LINES, clause=""):
        """The rows, and the number of errors."""
        (tmp_path / "sql").write_text(select if select.startswith("CREATE INPUT") else TABLE.format(clause) + select)
        done = subprocess.run(["prlimit", "--cpu=20", "--data=200000000", f"{bin_dir}/weir", "sql", "replay", "--emit-changes", "sql", "-"], cwd=tmp_path,
                              input="".join(json.dumps(line) + "\n" for line in lines), capture_output=True, text=True)
        assert done.returncode == 0, done.stderr
        found = [json.loads(line) for line in done.stdout.splitlines()]
        rows = [tuple(line["row"].values()) for line in found if line["stream"] != "error_stream"]
        return rows, len(found) - len(rows)

    return run


def check(result, rows, late):
    assert collections.Counter(result[0]) == collections.Counter(rows)
    assert result[1] == late
    assert rows and late < sum(r.t < r.watermark for r in ROWS)


def in_windows(ends):
    """The rows of each window and key, and how many are in none."""
    groups = collections.defaultdict(list)
    for r in PASSED:
        for end in ends(r.t):
            if end > r.watermark:
                groups[stamp(end), r.k % 3].append(r)
    return groups.items(), sum(max(ends(r.t)) <= r.watermark for r in ROWS)


TUMBLE = f"TUMBLE(TABLE e, DESCRIPTOR(t), {seconds(10)})"
WINDOWS = {
    TUMBLE: lambda t: [t - t % 10 + 10],
    f"HOP(TABLE e, DESCRIPTOR(t), {seconds(4)}, {seconds(14)})": lambda t: [s + 14 for s in range(t - 13, t + 1) if s % 4 == 0],
    f"CUMULATE(TABLE e, DESCRIPTOR(t), {seconds(5)}, {seconds(20)})": lambda t: range(t - t % 5 + 5, t - t % 20 + 21, 5),
}
AGGREGATES = {
    "COUNT(*), MIN(v)": lambda v: (len(v), min(v)),
    "SUM(v), COUNT(DISTINCT v), SUM(DISTINCT v), SUM(DISTINCT v * 5e-1), MAX(DISTINCT v), MEDIAN(v), CHAR_LENGTH(LISTAGG(CAST(v AS STRING), ''))":
        lambda v: (sum(v), len(set(v)), sum(set(v)), sum(set(v)) / 2, max(v), statistics.median(v), len(v)),
}


@main
@pytest.mark.parametrize("window", WINDOWS, ids=["tumble", "hop", "cumulate"])
@pytest.mark.parametrize("columns", AGGREGATES, ids=["plain", "members"])
def test_windows(replay, window, columns):
    groups, late = in_windows(WINDOWS[window])
    check(replay(f"SELECT window_end, MOD(k, 3) AS g, {columns} FROM TABLE({window}) GROUP BY window_start, window_end, g"),
          [key + AGGREGATES[columns]([r.v for r in rows]) for key, rows in groups], late)


@main
def test_top_and_distinct_of_a_window(replay):
    groups, late = in_windows(WINDOWS[TUMBLE])
    top = f"SELECT window_end, id FROM TABLE({TUMBLE}) QUALIFY ROW_NUMBER() OVER (PARTITION BY window_end, MOD(k, 3) ORDER BY id DESC) = 1"
    distinct = f"SELECT DISTINCT window_end, MOD(k, 3) FROM TABLE({TUMBLE})"
    check(replay(f"SELECT * FROM ({top}) UNION ALL {distinct}"),
          [row for key, rows in groups for row in (key, (key[0], max(rows).id))], late)


@main
def test_queries_without_a_closed_result_lose_no_row(replay):
    check(replay("SELECT COUNT(*) FROM e GROUP BY CAST(t AS DATE)"), [(len(ROWS),)], 0)
    check(replay("SELECT id, ROWTIME FROM e"), [(r.id, stamp(r.t)) for r in ROWS], 0)
    check(replay("SELECT DISTINCT k, t FROM e"), {(r.k, stamp(r.t)) for r in ROWS}, 0)
    check(replay("SELECT k, t FROM e QUALIFY ROW_NUMBER() OVER (PARTITION BY k, t ORDER BY t) = 1"), {(r.k, stamp(r.t)) for r in ROWS}, 0)


@main
def test_first_rows(replay):
    first = {}
    late = sum(r.t < first.setdefault(r.id // 8, r).t for r in PASSED)
    select = "SELECT id FROM e QUALIFY ROW_NUMBER() OVER (PARTITION BY id / 8 ORDER BY t) = 1"
    check(replay(select), [(r.id,) for r in first.values()], late)
    assert replay(f"SELECT COUNT(*) FROM ({select})")[0] == [(n + 1,) for n in range(len(first))]


@main
def test_sessions(replay):
    sessions = collections.defaultdict(list)
    for r in PASSED:
        own = sessions[r.k]
        if own and max(own[-1]) + 4 >= max(r.t, r.watermark) and r.t + 4 >= min(own[-1]):
            own[-1].append(r.t)
        elif r.t + 4 >= r.watermark:
            own.append([r.t])
    rows = [(k, stamp(min(s)), stamp(max(s) + 4), len(s)) for k, own in sessions.items() for s in own]
    check(replay(f"""SELECT k, window_start, window_end, COUNT(*) FROM TABLE(SESSION(TABLE e PARTITION BY k, DESCRIPTOR(t), {seconds(4)}))
                     GROUP BY k, window_start, window_end"""), rows, len(ROWS) - sum(row[3] for row in rows))


@main
@pytest.mark.parametrize(("frame", "length", "count"), [("", 999, 999), (f"RANGE {seconds(6)} PRECEDING", 6, 999), ("ROWS 2 PRECEDING", 999, 3)])
def test_over(replay, frame, length, count):
    seen, rows = collections.defaultdict(list), []
    for r in PASSED:
        if r.t + length >= r.watermark and all(other.t <= r.t for other in seen[r.k]):
            seen[r.k].append(r)
            peers = [other for other in PASSED if (other.k, other.t) == (r.k, r.t) and other.t >= other.watermark
                     and other not in seen[r.k] and not frame.startswith("ROWS")]
            rows.append((r.id, sum(other.v for other in seen[r.k][-count:] + peers if other.t >= r.t - length)))
    check(replay(f"SELECT id, SUM(v) OVER (PARTITION BY k ORDER BY t {frame}) FROM e"), rows, len(ROWS) - len(rows))


@main
@pytest.mark.parametrize("select", [
    "SELECT id FROM e ORDER BY t",
    "SELECT id FROM TABLE(GROUP_RANK(CURSOR(SELECT id, ROWTIME AS r FROM e), 'id', 'place', 'desc', 'asc', 10, 0))",
], ids=["plain", "rank"])
def test_order_by(replay, select):
    lines = [{"at": stamp(100), "data": {"id": t, "t": stamp(t)}} for t in (1, 20, 8, 5, 9)]
    assert replay(select, lines) == ([(1,), (8,), (9,), (20,)], 1)


@main
def test_within(replay):
    lines = [{"at": stamp(100), "data": {"id": t, "t": stamp(t)}} for t in (1, 20, 8, 5, 9, 6)]
    assert replay(f"SELECT id FROM e ORDER BY t WITHIN {seconds(1)}", lines) == ([(1,), (5,), (8,), (9,), (20,)], 1)


JOIN = f"(SELECT * FROM e WHERE v < 4) a {{}} JOIN (SELECT * FROM e WHERE v >= 4) b ON a.k = b.k AND b.t BETWEEN a.t AND a.t + {seconds(9)}"
JOINED = [r for r in ROWS if r.t + 9 >= r.watermark]
PAIRS = [(a, b) for a in JOINED if a.v < 4 for b in JOINED if b.v >= 4 and a.k == b.k and a.t <= b.t <= a.t + 9]


@main
def test_interval_joins(replay):
    late = len(ROWS) - len(JOINED)
    check(replay("SELECT a.id, b.id AS other FROM " + JOIN.format("")), [(a.id, b.id) for a, b in PAIRS], late)
    matched = {a for a, b in PAIRS if b.watermark <= a.t + 9}
    check(replay("SELECT a.id, b.id AS other FROM " + JOIN.format("LEFT")),
          [(a.id, b.id) for a, b in PAIRS if a in matched] + [(a.id, None) for a in JOINED if a.v < 4 and a not in matched],
          late + len({b for a, b in PAIRS if a not in matched}))


@main
@pytest.mark.parametrize("order", ["a.t <= b.t", "b.t <= a.t"])
def test_a_join_with_one_bound_loses_no_row(replay, order):
    pairs = [(a, b) for a in ROWS for b in ROWS if (a.k, a.v) == (b.k, b.v) and a.t <= b.t]
    check(replay(f"SELECT a.id, b.id AS other FROM e a JOIN e b ON a.k = b.k AND a.v = b.v AND {order}"),
          [(a.id, b.id) if order[0] == "a" else (b.id, a.id) for a, b in pairs], 0)


@main
def test_a_join_across_two_clocks(replay):
    rows = [(r.id, r.id) for r in ROWS]
    join = "SELECT a.id, b.id AS other FROM e a JOIN (SELECT t AS ROWTIME, id FROM e) b ON a.id = b.id AND "
    check(replay(join + f"b.ROWTIME BETWEEN a.t AND a.t + {seconds(30)}"), rows, 0)
    found, late = replay(join + f"b.ROWTIME BETWEEN a.t AND a.t + {seconds(9)}")
    assert {(r.id, r.id) for r in JOINED} <= set(found)
    assert len(rows) - len(found) == late > 0


@main
def test_a_union_of_two_clocks_loses_no_row(replay):
    both = "(SELECT k FROM (SELECT t AS ROWTIME, k FROM e) a UNION ALL SELECT k FROM (SELECT t AS ROWTIME, k FROM e) b) u"
    rows, late = replay(f"SELECT k, COUNT(*) OVER (PARTITION BY k ROWS 999 PRECEDING) FROM {both}")
    check((rows, late), [(k, i + 1) for k, count in collections.Counter(r.k for r in 2 * ROWS).items() for i in range(count)], 0)


@main
def test_as_rowtime(replay):
    check(replay("SELECT t AS ROWTIME, id FROM e"), [(r.id,) for r in ROWS], 0)
    counts, latest = collections.Counter(), 0
    for r in PASSED:
        latest = max(latest, r.t)
        counts[stamp(r.t - r.t % 10 + 10)] += r.v < 2 and r.t // 10 == latest // 10
    check(replay(f"SELECT ROWTIME, COUNT(*) FROM (SELECT e.ROWTIME + {seconds(0)} AS ROWTIME, v FROM e) s "
                 f"WHERE v < 2 GROUP BY STEP(s.ROWTIME BY {seconds(10)})"),
          list((+counts).items()), sum(r.v < 2 for r in ROWS) - counts.total())


@main
def test_window_after_a_join(replay):
    late = {(a, b) for a, b in PAIRS if a.t - a.t % 10 + 10 + 9 <= max(a, b).watermark}
    counts = collections.Counter(stamp(a.t - a.t % 10 + 10) for a, b in PAIRS if (a, b) not in late)
    check(replay(f"SELECT ROWTIME, COUNT(*) FROM {JOIN.format('')} GROUP BY TUMBLE(a.t, {seconds(10)})"),
          list(counts.items()), len(ROWS) - len(JOINED) + len({max(pair) for pair in late}))


@main
def test_a_row_without_its_time_is_one_error(replay):
    lines = [{"at": stamp(9), "data": {"id": i, "t": t and stamp(t)}} for i, t in enumerate((1, None, 3))]
    assert replay("SELECT id FROM e QUALIFY ROW_NUMBER() OVER (ORDER BY t DESC) = 1", lines) == ([(0,), (2,)], 1)
    assert replay("SELECT id FROM e ORDER BY t", lines) == ([(0,), (2,)], 1)
    assert replay("SELECT id FROM e", lines) == ([(0,), (1,), (2,)], 0)


@main
@pytest.mark.parametrize("kind", ["HOP", "CUMULATE"])
def test_overlapping_windows_keep_a_value_once(replay, kind):
    """A copy for each window would exceed the limits of the replay."""
    lines = [{"at": stamp(9), "data": {"id": i, "t": stamp(0)}} for i in range(10001)]
    assert replay(f"""SELECT COUNT(DISTINCT id), MEDIAN(id) FROM TABLE({kind}(TABLE e, DESCRIPTOR(t), {seconds(60)}, INTERVAL '1' DAY))
                      GROUP BY window_start, window_end""", lines) == ([(10001, 5000)] * 1440, 0)


@main
def test_each_of_three_streams_keeps_its_window(replay):
    pick, lengths = random.Random(2).randrange, {"a": 9, "b": 4, "c": 6}
    records = [(t, "abc"[pick(3)]) for t in range(90)]
    sql = "".join(f"CREATE INPUT {name} (t INT) FROM STREAM '{name}' FORMAT JSON;" for name in lengths)
    a, b, c = (f"{name} OVER (RANGE {seconds(length)} PRECEDING)" for name, length in lengths.items())
    rows, _ = replay(f"{sql} SELECT STREAM a.t AS x, b.t AS y, c.t AS z FROM {a} JOIN {b} ON TRUE JOIN {c} ON TRUE",
                     [{"at": stamp(t), "input": name, "data": {"T": t}} for t, name in records])
    a, b, c = ([t for t, own in records if own == name] for name in lengths)
    assert sorted(rows) == [(x, y, z) for x in a for y in b for z in c if max(x, y, z) <= min(x + 9, y + 4, z + 6)]


# ---- shards ----

WHOLE, LOW, HIGH = ({"hash_first": str(a << 127), "hash_last": str((b << 127) - 1)} for a, b in ((0, 2), (0, 1), (1, 2)))
COUNT = f"SELECT COUNT(*) FROM e WHERE t < TIMESTAMP '{stamp(10)}' GROUP BY TUMBLE(t, {seconds(10)})"
SHARDS = {  # records as (arrival, shard, event time); a clause; when the first window closes
    "the slowest decides": ([(0, LOW, 1), (0, LOW, 50), (1, HIGH, 2), (9, HIGH, 3), (9, LOW, 51), (15, HIGH, 12)], "", 15),
    "an empty one": ([(0, LOW, 1), (1, LOW, 50), (8, LOW, 51)], "", 10),
    "one that stays empty": ([(0, LOW, 1), (8, LOW, 2), (16, LOW, 50)], "", 19),
    "one that becomes idle": ([(0, LOW, 1), (2, HIGH, 2), (5, LOW, 50)], "", 12),
    "IDLE": ([(0, LOW, 1), (2, HIGH, 2), (5, LOW, 50)], f"IDLE {seconds(60)}", 62),
    "after a pause": ([(0, LOW, 1), (0, HIGH, 2), (60, LOW, 50), (68, HIGH, 3), (69, HIGH, 50)], "", 69),
    "a split": ([(0, WHOLE, 1), (8, WHOLE, 1), (11, LOW, 50), (16, HIGH, 2), (17, HIGH, 50)], "", 17),
    "a merge": ([(0, LOW, 1), (0, HIGH, 2), (1, WHOLE, 50)], "", 1),
    "only names": ([(0, {"shard": "a"}, 50), (1, {"shard": "b"}, 1), (2, {"shard": "b"}, 50)], "", 10),
}


@main
@pytest.mark.parametrize("case", SHARDS)
def test_shards(replay, case):
    records, clause, closes = SHARDS[case]
    for until, rows in ((closes - 0.001, []), (closes, [(sum(t < 10 for _, _, t in records),)])):
        lines = [{"at": stamp(100 + at), **shard, "data": {"t": stamp(t)}} for at, shard, t in records if at <= until]
        assert replay(COUNT, [*lines, {"until": stamp(100 + until)}], clause) == (rows, 0)


def test_a_sorted_file_gives_the_same_rows_in_any_shards_and_tasks(cluster, tmp_path):
    select = f"SELECT k, COUNT(*) AS n FROM e GROUP BY k, TUMBLE(t, {seconds(60)})"
    layouts = {"1": 1, "2+1": 3, "4+2": 6}

    def put(times):
        cluster.run("weir", "put", "e", stdin="".join(json.dumps({"k": t % 4, "t": stamp(t)}) + "\n" for t in times))

    def counts(*command):
        return [row.get("row", row)["n"] for row in map(json.loads, cluster.run("weir", *command).stdout.splitlines())]

    def blocks():
        names = [s["name"] for s in cluster.json("weirctl", "stream", "list", "--all")["streams"] if s["name"].startswith("_weir_sql_rows")]
        try:
            ends = [shard["end"] for name in names for shard in cluster.shards(name)]
        except CommandFailed:  # the stream of a former layout was just deleted
            return float("nan")
        return float("nan") if None in ends else sum(ends)  # a new shard has no leader yet

    def is_resting():
        before, began = blocks(), time.monotonic()
        time.sleep(2)
        return 0 < blocks() - before < 20 * (time.monotonic() - began)  # in 10 lanes

    cluster.create("e", 5)
    for layout, tasks in layouts.items():
        cluster.create(f"out{tasks}", 1)
        (tmp_path / "sql").write_text(f"{TABLE.format('')} CREATE STREAM o WITH ('stream' = 'out{tasks}') AS {select}")
        cluster.run("weirctl", "sql", "create", f"app{tasks}", str(tmp_path / "sql"), "--from", "trim-horizon")
        cluster.run("weirctl", "sql", "scale", f"app{tasks}", layout)
    wait_until(lambda: all(len(cluster.json("weirctl", "sql", "describe", f"app{n}")["tasks"]) == n for n in layouts.values()), 60, "not divided")
    put(range(3600))
    cluster.run("weirctl", "shard", "split", "e", "0")
    put(range(3600, 7200))
    wait_until(is_resting, 60, "idle readers keep writing")
    put(range(7200, 10800))
    assert counts("sql", "--until-now", "-c", TABLE.format("") + select) == [15] * 720
    for n in layouts.values():
        wait_until(lambda n=n: len(counts("get", f"out{n}")) >= 716, 60, "windows stay open", every=1)
        assert counts("get", f"out{n}") == [15] * 716


def test_health_shows_a_shard_that_holds_results_back(cluster):
    times = iter(range(100, 10000))

    def is_reported(*, is_old):
        for key, t in (("a", next(times)), ("b", 1 if is_old else next(times))):  # in different shards
            cluster.run("weir", "put", "clocks", "--key", key, stdin=json.dumps({"t": stamp(t)}))
        return "none with a later time" in cluster.run("weirctl", "health", "--json", check=False).stdout

    cluster.create("clocks", 2)
    cluster.create("counted", 1)
    cluster.run("weirctl", "sql", "create", "held", "-", "--from", "trim-horizon",
                stdin=f"{TABLE.format('')[:-1]} WITH ('stream' = 'clocks'); CREATE STREAM o WITH ('stream' = 'counted') AS {COUNT}")
    wait_until(lambda: is_reported(is_old=True), 120, "health stays green", every=1)
    wait_until(lambda: not is_reported(is_old=False), 60, "the finding stays", every=1)
    wait_until(lambda: cluster.run("weir", "get", "counted").stdout, 60, "the window stays open", every=1)
    assert cluster.json("weirctl", "sql", "describe", "held")["errors"] == 0
