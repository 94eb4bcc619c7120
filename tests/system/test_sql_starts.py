"""SQL that starts at a time writes what an application that had always run has written since, and no window with a part of its records."""
import datetime
import json
import time
from collections import Counter

import pytest

from harness import unique, wait_for
from harness.sql import lines, output, restart_later, rows_of, stamp

pytestmark = pytest.mark.cluster(controllers=1, analysts=1)
main = pytest.mark.main

TABLE = "CREATE TABLE f (id INT, k INT, ts TIMESTAMP(3), WATERMARK FOR ts AS ts - INTERVAL '2' SECOND IDLE NONE) WITH ('stream' = '%s');"
BY_ARRIVAL = "CREATE TABLE f (id INT, k INT) WITH ('stream' = '%s');"
TEN = "INTERVAL '10' SECOND"
TUMBLE = f"SELECT window_end, k, COUNT(*) AS n FROM TABLE(TUMBLE(TABLE f, DESCRIPTOR(ts), {TEN})) GROUP BY window_start, window_end, k"
OVER = "SELECT id, SUM(id) OVER (PARTITION BY k ORDER BY ts %s PRECEDING) AS n FROM f"
SESSIONS = "SELECT k, MIN(id) AS a, COUNT(*) AS n FROM f WHERE MOD(id, 20) < 15 GROUP BY k, SESSION(ts, INTERVAL '4' SECOND)"
TOTAL = "SELECT k, COUNT(*) AS n FROM f GROUP BY k"
QUERIES = {
    "tumble": TUMBLE,
    "hop": TUMBLE.replace("TUMBLE(", "HOP(").replace(TEN, f"INTERVAL '5' SECOND, {TEN}"),
    "cumulate": TUMBLE.replace("TUMBLE(", "CUMULATE(").replace(TEN, "INTERVAL '5' SECOND, INTERVAL '20' SECOND"),
    "top": f"SELECT window_end, id FROM TABLE(TUMBLE(TABLE f, DESCRIPTOR(ts), {TEN})) QUALIFY ROW_NUMBER() OVER (PARTITION BY window_end ORDER BY id) = 1",
    "session": SESSIONS,
    "range": OVER % f"RANGE {TEN}",
    "rows": OVER % "ROWS 3",
    "unbounded": OVER % "ROWS UNBOUNDED",
    "join": "SELECT a.id, b.id AS other FROM f AS a LEFT JOIN f AS b ON a.k = b.k AND b.ts BETWEEN a.ts - INTERVAL '6' SECOND AND a.ts - INTERVAL '1' SECOND",
    "total": TOTAL,
    "plain": "SELECT id FROM f",
}


def moment(seconds):
    return datetime.datetime.fromtimestamp(seconds, datetime.timezone.utc).isoformat(timespec="milliseconds")


def now():
    """A time that lies after all records so far, and before all later ones."""
    time.sleep(0.05)
    seconds = time.time()
    time.sleep(0.05)
    return moment(seconds)


class Scene:
    """An application for each query, over one stream whose records have the event times `ts(id)`."""

    def __init__(self, cluster, queries, ts=stamp, tasks="1", table=TABLE):
        self.cluster, self.stream, self.ts, self.count = cluster, unique("f"), ts, 0
        cluster.create(self.stream, 1)
        self.names = {kind: unique(kind).replace("-", "_") for kind in queries}
        self.sql = {kind: table % self.stream + output(self.names[kind], query) for kind, query in queries.items()}
        for kind, name in self.names.items():
            cluster.create(name, 1)
            self.control("create", kind, "--from", "trim-horizon", "--tasks", tasks)

    def control(self, verb, kind, *words, check=True):
        return self.cluster.run("weirctl", "sql", verb, self.names[kind], *([] if verb == "start" else ["-"]), *words, stdin=self.sql[kind], check=check)

    def put(self, ids):
        self.cluster.run("weir", "put", self.stream, "--key", "a", stdin=lines({"id": i, "k": i % 3, "ts": self.ts(i)} for i in ids))
        self.count += len(ids)

    def rows(self, kind):
        return rows_of(self.cluster, self.names[kind])

    def settle(self):
        def is_read(name):
            counts = self.cluster.json("weirctl", "sql", "describe", name)["counts"]
            return counts["read"] - counts["pending"] == self.count
        for name in self.names.values():
            wait_for(f"a checkpoint of {name}", 90, lambda name=name: is_read(name))
        return {kind: self.rows(kind) for kind in self.names}

    def around_a_time(self):
        """The time, all rows so far, and those that were written after it."""
        self.put(range(27))
        before, start = self.settle(), now()
        self.put([*range(27, 60), 200])
        both = self.settle()
        return start, both, {kind: both[kind][len(before[kind]):] for kind in both}

    def expect(self, kind, earlier, wanted):
        wait_for(f"the rows of {kind}", 90, lambda: len(self.rows(kind)) >= len(earlier) + len(wanted))
        assert wanted and Counter(self.rows(kind)[len(earlier):]) == Counter(wanted), kind


def live_times():
    base = time.time() // 20 * 20 - 220
    return lambda i: moment(base + i)[:19].replace("T", " ")


@pytest.mark.parametrize("kinds, times", [pytest.param(["tumble", "total"], live_times, marks=main), (QUERIES, live_times), (QUERIES, lambda: stamp)],
                         ids=["some", "live", "backfilled"])
def test_an_update_from_a_time_repeats_exactly_the_later_rows(cluster, kinds, times):
    scene = Scene(cluster, {kind: QUERIES[kind] for kind in kinds}, times())
    start, both, later = scene.around_a_time()
    said = scene.control("update", "tumble", "--from", start, "--dry-run").stdout
    assert f"{scene.names['tumble']} gets every result that is due after {start[:23]}Z" in said and "ended by the event time" in said
    for kind in kinds:
        scene.control("update", kind, "--from", start)
    for kind in kinds:
        scene.expect(kind, both[kind], later[kind])
        cluster.run("weirctl", "sql", "delete", scene.names[kind])


def test_a_new_application_and_a_query_fill_windows_but_no_totals(cluster):
    scene = Scene(cluster, {"tumble": TUMBLE})
    start, _, later = scene.around_a_time()
    windows, totals = (unique(name).replace("-", "_") for name in "wt")
    for name in windows, totals:
        cluster.create(name, 1)
    sql = TABLE % scene.stream + output(windows, TUMBLE) + output(totals, TOTAL)
    cluster.run("weirctl", "sql", "create", windows, "-", "--from", start, stdin=sql)
    wait_for("the rows", 60, lambda: len(rows_of(cluster, windows)) >= len(later["tumble"]) and len(rows_of(cluster, totals)) >= 34)
    assert rows_of(cluster, windows) == later["tumble"] and dict(rows_of(cluster, totals)) == {0: 11, 1: 11, 2: 12}
    printed = cluster.run("weir", "sql", "-c", TABLE % scene.stream + TUMBLE + " LIMIT 3", "--from", start).stdout
    assert [tuple(json.loads(line)["row"].values()) for line in printed.splitlines()] == later["tumble"][:3]
    final = cluster.run("weir", "sql", "-c", TABLE % scene.stream + TUMBLE, "--from", start, "--until-now")
    assert sum(json.loads(line)["row"]["n"] for line in final.stdout.splitlines()) == 34 and "EMIT CHANGES" in final.stderr
    whole = cluster.run("weir", "sql", "-c", TABLE % scene.stream + TUMBLE + " EMIT CHANGES", "--from", start, "--until-now").stdout
    assert [tuple(json.loads(line)["row"].values()) for line in whole.splitlines()][:-1] == later["tumble"]


def test_a_period_gives_the_rows_that_were_due_in_it(cluster):
    scene = Scene(cluster, {kind: QUERIES[kind] for kind in QUERIES if kind != "unbounded"}, live_times())
    scene.put(range(27))
    before, start = scene.settle(), now()
    scene.put(range(27, 47))
    during, end = scene.settle(), now()
    scene.put(range(47, 70))
    after = scene.settle()
    period = "--from", start, "--until", end
    assert "replace newer rows" in cluster.run("weir", "sql", "-c", scene.sql.pop("total"), *period, check=False).stderr
    for kind, sql in scene.sql.items():
        cluster.run("weir", "sql", "-c", sql, *period)
        assert scene.rows(kind)[len(after[kind]):] == during[kind][len(before[kind]):] != [], kind


def test_divided_tasks_start_again_and_survive_a_crash(own_cluster):
    scene = Scene(own_cluster, {"tumble": TUMBLE}, live_times(), tasks="2+2")
    start, both, later = scene.around_a_time()
    assert "gets every result" in scene.control("start", "tumble", "--from", start, "--dry-run").stdout
    scene.control("start", "tumble", "--from", start)
    scene.expect("tumble", both["tumble"], later["tumble"])
    own_cluster.local("kill", "analyst-1")
    own_cluster.local("start", "analyst-1")
    scene.put([215])
    scene.expect("tumble", both["tumble"], [*later["tumble"], (scene.ts(210) + ".000", 2, 1)])


def test_a_restart_at_latest_keeps_the_open_window_whole(cluster):
    base = time.time() // 60 * 60 - 120
    scene = Scene(cluster, {"open": "SELECT COUNT(*) AS n FROM f GROUP BY TUMBLE(ts, INTERVAL '1' MINUTE)"},
                  lambda i: moment(base + i)[:19].replace("T", " "))
    scene.put(range(5))
    time.sleep(1.5)
    scene.control("update", "open", "--from", "latest")
    scene.put([5, 6, 70])
    assert wait_for("the row", 60, lambda: scene.rows("open")) == [(7,)]


@main
def test_a_start_at_latest_drops_no_total_without_consent(cluster):
    scene = Scene(cluster, {"total": TOTAL})
    scene.put([0, 3])
    wait_for("the total", 60, lambda: scene.rows("total") == [(0, 1), (0, 2)])
    for verb in "update", "start":
        assert "needs --accept-loss" in scene.control(verb, "total", "--from", "latest", "--dry-run").stdout
        refused = scene.control(verb, "total", "--from", "latest", check=False)
        assert refused.returncode != 0 and "would lose the state of the running aggregate of line 1" in refused.stderr
    scene.control("update", "total", "--from", "trim-horizon")  # all records are retained
    wait_for("the same total", 60, lambda: scene.rows("total")[2:] == [(0, 1), (0, 2)])
    scene.control("update", "total", "--from", "latest", "--accept-loss")
    scene.put([6])
    wait_for("a new total", 60, lambda: scene.rows("total")[4:] == [(0, 1)])
    cluster.run("weirctl", "sql", "delete", scene.names["total"])


def test_it_reads_as_far_back_as_the_window_needs(own_cluster, monkeypatch):
    base = time.time()
    day = TUMBLE.replace(TEN, "INTERVAL '1' DAY")
    scene = Scene(own_cluster, {"day": day, "ten": TUMBLE}, lambda i: moment(base + i)[:19].replace("T", " "))
    scene.put(range(-20, 0))
    scene.settle()
    restart_later(own_cluster, monkeypatch, "+20m")
    scene.put(range(1170, 1190))
    scene.settle()
    reads = {kind: json.loads(scene.control("update", kind, "--from", "0s", "--dry-run", "--json").stdout)["reads_from_ms"] / 1000 for kind in scene.names}
    assert reads["day"] <= (base + 1187) // 86400 * 86400 and base + 1100 < reads["ten"] <= (base + 1187) // 10 * 10


def test_windows_with_expired_records_are_left_out(own_cluster, monkeypatch):
    scene = Scene(own_cluster, {kind: QUERIES[kind] for kind in ("tumble", "cumulate", "session", "range", "total", "plain")})
    scene.put(range(27))
    scene.settle()
    own_cluster.run("weirctl", "stream", "retention", scene.stream, "1h")
    restart_later(own_cluster, monkeypatch, "+90m")
    wait_for("the expiry", 30, lambda: not own_cluster.run("weir", "get", scene.stream).stdout)
    scene.put([27, 28])
    time.sleep(1.1)
    scene.put([*range(29, 60), 200])
    both = scene.settle()
    for verb, start in ("update", "30m"), ("update", "trim-horizon"), ("start", "trim-horizon"):
        assert "--accept-loss" in scene.control(verb, "total", "--from", start, check=False).stderr
    scene.sql["total"] = scene.sql["total"].replace(TOTAL, QUERIES["plain"])
    assert "has expired in part" in scene.control("update", "total", "--from", "latest", check=False).stderr
    for kind in "tumble", "cumulate", "session", "range", "plain":
        assert ("left out" in scene.control("update", kind, "--from", "30m" if kind == "session" else "trim-horizon").stderr) == (kind != "plain")
    for kind in "tumble", "cumulate":
        scene.expect(kind, both[kind], [row for row in both[kind] if row[0] > stamp(41)])
    scene.expect("session", both["session"], [row for row in both["session"] if row[1] >= 40])
    scene.expect("plain", both["plain"], both["plain"][27:])
    wait_for("the last row", 60, lambda: scene.rows("range")[len(both["range"]):][-1:] == both["range"][-1:])
    assert set(scene.rows("range")) == set(both["range"])


def test_windows_by_arrival_and_stagger_windows_are_written_as_before(cluster):
    scene = Scene(cluster, {
        "step": "SELECT MIN(id) AS a, COUNT(*) AS n FROM f GROUP BY STEP(f.ROWTIME BY INTERVAL '2' SECOND)",
        "stagger": "SELECT MIN(id) AS a, COUNT(*) AS n FROM f WINDOWED BY STAGGER (PARTITION BY k RANGE INTERVAL '2' SECOND)"}, table=BY_ARRIVAL)
    times = [scene.put([i]) or now() for i in range(30)]
    wait_for("all windows", 60, lambda: all(sum(n for _, n in scene.rows(kind)) == 30 for kind in scene.names))
    for kind in scene.names:
        first = scene.rows(kind)
        scene.control("update", kind, "--from", times[15])
        wait_for("the last window", 60, lambda kind=kind, first=first: scene.rows(kind)[len(first):][-1:] == first[-1:])
        again = scene.rows(kind)[len(first):]
        assert again == first[-len(again):] and sum(n for _, n in again) >= 14


def create_by_api(cluster, api, frame):
    """Returns the name of an application that counts the rows of that frame, and of its input."""
    name, arn = unique("api"), "arn:aws:kinesis:us-east-1:123456789012:stream/"
    role = {"RoleARN": "arn:aws:iam::123456789012:role/analytics"}
    for stream in name, f"{name}-out":
        cluster.create(stream, 1)
    schema = {"RecordFormat": {"RecordFormatType": "JSON", "MappingParameters": {"JSONMappingParameters": {"RecordRowPath": "$"}}},
              "RecordColumns": [{"Name": "ID", "SqlType": "INTEGER", "Mapping": "$.id"}]}
    api.create_application(
        ApplicationName=name,
        ApplicationCode="CREATE STREAM O (n INTEGER);"
                        f"CREATE PUMP p AS INSERT INTO O SELECT STREAM COUNT(*) OVER ({frame} PRECEDING) FROM S_001",
        Inputs=[{"NamePrefix": "S", "KinesisStreamsInput": {"ResourceARN": arn + name, **role}, "InputSchema": schema}],
        Outputs=[{"Name": "O", "KinesisStreamsOutput": {"ResourceARN": f"{arn}{name}-out", **role}, "DestinationSchema": {"RecordFormatType": "JSON"}}])
    return name


def position(name):
    return [{"Id": "1.1", "InputStartingPositionConfiguration": {"InputStartingPosition": name}}]


def test_a_start_at_now_in_the_api_fills_the_open_window(cluster, admin):
    name = create_by_api(cluster, admin.kinesisanalytics, "RANGE INTERVAL '1' HOUR")
    cluster.run("weir", "put", name, stdin=lines({"id": i} for i in range(5)))
    now()
    admin.kinesisanalytics.start_application(ApplicationName=name, InputConfigurations=position("NOW"))
    cluster.run("weir", "put", name, stdin=lines([{"id": 5}]))
    assert wait_for("a row", 60, lambda: rows_of(cluster, f"{name}-out")) == [(6,)]


def test_only_the_first_start_at_now_in_the_api_needs_no_consent_for_a_total(cluster, admin):
    api = admin.kinesisanalytics
    name = create_by_api(cluster, api, "ROWS UNBOUNDED")

    def detail():
        return api.describe_application(ApplicationName=name)["ApplicationDetail"]

    def count_one(counts):
        wait_for("its start", 60, lambda: detail()["ApplicationStatus"] == "RUNNING")
        cluster.run("weir", "put", name, stdin=lines([{"id": 1}]))
        wait_for("the row", 60, lambda: [n for n, in rows_of(cluster, f"{name}-out")] == counts)
        api.stop_application(ApplicationName=name)

    api.tag_resource(ResourceARN=detail()["ApplicationARN"], Tags=[{"Key": "a"}])
    api.start_application(ApplicationName=name, InputConfigurations=position("NOW"))
    count_one([1])
    with pytest.raises(api.exceptions.InvalidArgumentException, match="would lose the state .* LAST_STOPPED_POINT"):
        api.start_application(ApplicationName=name, InputConfigurations=position("NOW"))
    api.start_application(ApplicationName=name, InputConfigurations=position("LAST_STOPPED_POINT"))
    count_one([1, 2])
    admin.client("kinesisanalyticsv2").start_application(ApplicationName=name, RunConfiguration={
        "SqlRunConfigurations": [{"InputId": "1.1", "InputStartingPositionConfiguration": {"InputStartingPosition": "NOW"}}],
        "ApplicationRestoreConfiguration": {"ApplicationRestoreType": "SKIP_RESTORE_FROM_SNAPSHOT"}})
    count_one([1, 2, 1])
