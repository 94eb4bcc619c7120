"""Updates of SQL applications: the state that they keep, rebuild and lose, and the rules that they get."""
import datetime
import json
import os
import pathlib
import signal
import time

import botocore.auth
import pytest
from old_programs import programs_of

from harness import wait_for
from harness.base import FAKETIME, wait_until
from harness.sql import lines, rows_of

pytestmark = pytest.mark.cluster(controllers=1, analysts=1)

TABLES = """CREATE TABLE e (k STRING, v INT, ts TIMESTAMP(3), WATERMARK FOR ts AS ts - INTERVAL '5' SECOND);
CREATE TABLE t (k STRING, factor INT) WITH ('path' = 't.csv', 'format' = 'csv');
"""
TOTAL = "SELECT e.k, SUM(v * factor) AS s FROM e JOIN t ON e.k = t.k GROUP BY e.k"
WINDOW = TOTAL + ", TUMBLE(ts, INTERVAL '10' MINUTE)"
KEYS = "abcdef"


class Apps:
    """Applications that read the stream e. Each writes a stream of its own name."""

    def __init__(self, cluster, folder):
        self.cluster, self.folder = cluster, folder
        cluster.run("weirctl", "stream", "create", "e", "--shards", "1", "--retention", "1h")
        self.set_factor(1)

    def set_factor(self, factor):
        (self.folder / "t.csv").write_text("".join(f"{k},{factor}\n" for k in KEYS))

    def file(self, name, query):
        (self.folder / "app.sql").write_text(f"{TABLES}CREATE STREAM o WITH ('stream' = '{name}') AS {query};")
        return str(self.folder / "app.sql")

    def sql(self, *words):
        return self.cluster.json("weirctl", "sql", *words)

    def create(self, name, query):
        self.cluster.create(name, 1)
        self.cluster.run("weirctl", "sql", "create", name, self.file(name, query), "--from", "trim-horizon")

    def update(self, name, query, *options):
        result = self.sql("update", name, self.file(name, query), *options)
        return {fate: [state["operator"] for state in result[fate]] for fate in ("kept", "rebuilt", "lost") if result[fate]}

    def put(self, value, minute, keys=KEYS):
        records = (json.dumps({"k": k, "v": value, "ts": f"2020-01-01 00:{minute:02}:00"}) + "\n" for k in keys)
        self.cluster.run("weir", "put", "e", stdin="".join(records))

    def wait_until_read(self, name, records):
        wait_for(f"{name} reads", 60, lambda: self.sql("describe", name)["records"] >= records)

    def expect(self, name, *sums):
        """Each key has exactly these rows."""
        self.cluster.run("weir", "get", name, "--follow", "--count", str(len(sums) * len(KEYS)), timeout=60)
        rows = [json.loads(line) for line in self.cluster.run("weir", "get", name).stdout.splitlines()]
        assert {k: tuple(row["s"] for row in rows if row["k"] == k) for k in KEYS} == dict.fromkeys(KEYS, sums)

    def let_the_input_expire(self, monkeypatch, is_killed=False):
        for name in [] if is_killed else self.cluster.workers("analyst"):
            self.cluster.local("term", name)
        self.cluster.local("down")
        for name, value in {"LD_PRELOAD": FAKETIME, "FAKETIME": "+90m",
                            "FAKETIME_DONT_FAKE_MONOTONIC": "1", "FAKETIME_FORCE_MONOTONIC_FIX": "0"}.items():
            monkeypatch.setenv(name, value)
        self.cluster.local("up", "--bin", self.cluster.bin)
        self.cluster.load_env()
        wait_for("the records expire", 60, lambda: not self.cluster.run("weir", "get", "e").stdout)


@pytest.mark.main
def test_a_total_outlives_its_table_and_is_rebuilt_when_it_changes(own_cluster, tmp_path):
    apps = Apps(own_cluster, tmp_path)
    own_cluster.create("total", 1)
    assert apps.sql("create", "total", apps.file("total", TOTAL))["version"] == 1
    apps.put(1, 0)
    apps.expect("total", 1)
    apps.set_factor(10)
    assert apps.update("total", TOTAL) == {"kept": ["running aggregate"]}
    apps.put(2, 1)
    apps.expect("total", 1, 21)
    assert apps.update("total", TOTAL.replace("v *", "-v *")) == {"rebuilt": ["running aggregate"]}
    apps.expect("total", 1, 21, -30)
    assert apps.sql("stop", "total")["state"] == "STOPPED"
    assert apps.sql("scale", "total", "2")["version"] == 4
    assert apps.sql("start", "total")["state"] != "STOPPED"
    assert apps.sql("delete", "total") == {"name": "total", "state": "DELETED"}


def test_state_outlives_its_input(own_cluster, tmp_path, monkeypatch):
    apps = Apps(own_cluster, tmp_path)
    for name, query in {"total": TOTAL, "window": WINDOW, "stopped": TOTAL}.items():
        apps.create(name, query)
    for name in ("total", "window"):
        apps.sql("scale", name, "1+2")
    wait_for("the tasks", 60, lambda: [len(apps.sql("describe", name)["tasks"]) for name in ("total", "window")] == [2, 3])
    apps.put(100, 0)
    apps.put(20, 1)
    apps.expect("total", 100, 120)
    apps.expect("stopped", 100, 120)
    wait_for("the window", 60, lambda: sum(task["records"] for task in apps.sql("describe", "window")["tasks"]) == 4 * len(KEYS))
    apps.sql("stop", "stopped")
    apps.let_the_input_expire(monkeypatch)

    changed = TOTAL.replace("SUM", "MAX")
    assert apps.update("total", changed, "--dry-run") == {"lost": ["running aggregate"]}
    assert apps.update("window", WINDOW.replace("SUM", "MAX"), "--dry-run") == {"kept": ["watermark"], "lost": ["window"]}
    refusal = own_cluster.run("weirctl", "sql", "update", "total", apps.file("total", changed), check=False)
    assert refusal.returncode != 0
    assert "--accept-loss" in refusal.stderr
    assert apps.sql("describe", "total")["version"] == 2
    apps.sql("scale", "window", "1+3")

    own_cluster.create("more", 1)
    more = f"; CREATE STREAM p WITH ('stream' = 'more') AS {changed}"
    assert apps.update("total", TOTAL + more) == {"kept": ["running aggregate"], "rebuilt": ["running aggregate"]}
    assert apps.update("window", WINDOW.replace("SUM", "-SUM")) == {"kept": ["watermark", "window"]}
    for sign in "+-":
        apps.update("stopped", TOTAL.replace("SUM", f"1000 {sign} SUM"))
    apps.sql("start", "stopped")
    apps.put(3, 2)
    for name, sums in {"total": (100, 120, 123), "stopped": (100, 120, 880, 877), "more": (3,)}.items():
        own_cluster.local("kill", "analyst-1")
        own_cluster.local("start", "analyst-1")
        apps.expect(name, *sums)
    apps.put(0, 30, "z")
    apps.expect("window", -123)
    apps.update("stopped", changed, "--accept-loss")
    apps.expect("stopped", 100, 120, 880, 877, 3)
    assert apps.sql("describe", "stopped")["state_lost_in_version"] == 4


@pytest.mark.parametrize("tasks", ["1", "1+2"])
def test_a_migration_is_killed_ever_later(own_cluster, tmp_path, tasks):
    """The table changes, so a sum that was rebuilt would be ten times the one that is kept."""
    apps, copies = Apps(own_cluster, tmp_path), 5000
    apps.create("window", WINDOW)
    apps.sql("scale", "window", tasks)
    wait_for("the tasks", 60, lambda: len(apps.sql("describe", "window")["tasks"]) == sum(map(int, tasks.split("+"))))
    apps.put(1, 0)
    apps.put(1, 10, KEYS * copies)
    apps.put(0, 11)
    apps.expect("window", 1)
    apps.sql("stop", "window")
    own_cluster.local("term", "analyst-1")
    own_cluster.create("more", 1)
    apps.set_factor(10)
    more = f"; CREATE STREAM p WITH ('stream' = 'more') AS {WINDOW.replace('v *', '-v *')}"
    assert apps.update("window", WINDOW + more) == {"kept": ["watermark", "window"], "rebuilt": ["window"]}
    apps.sql("start", "window")
    for pause in (0, 0.02, 0.1, 0.2, 0.4, 0.8, 1.6):
        seen = len(own_cluster.log("analyst-1"))
        own_cluster.local("start", "analyst-1")
        wait_for("a run", 60, lambda seen=seen: "resuming" in own_cluster.log("analyst-1")[seen:])
        time.sleep(pause)
        os.kill(own_cluster.pid("analyst-1"), signal.SIGSTOP)
        own_cluster.local("kill", "analyst-1")
    own_cluster.local("start", "analyst-1")
    wait_for("the new version", 60, lambda: "the update keeps" in own_cluster.log("analyst-1"))
    apps.put(2, 12)
    apps.put(0, 30, "z")
    apps.expect("window", 1, copies + 20)
    apps.expect("more", -10 * copies - 20)


def test_a_table_in_several_tasks_outlives_its_input(own_cluster, tmp_path, monkeypatch):
    apps, run = Apps(own_cluster, tmp_path), own_cluster.run

    def file(name, value="v"):
        (tmp_path / "join.sql").write_text(f"""CREATE TABLE e (k STRING PRIMARY KEY, v INT);
            CREATE TABLE asks (k STRING); CREATE TABLE {name} (k STRING, s INT) PARTITIONED BY (k);
            INSERT INTO {name} SELECT a.k, {value} FROM asks a LEFT JOIN e FOR SYSTEM_TIME AS OF PROCTIME() ON a.k = e.k""")
        return str(tmp_path / "join.sql")

    def ask(name, readers, computers, *answers):
        def is_ready():
            seen = apps.sql("describe", name)
            return seen["state"] == "RUNNING" and [task["stage"] for task in seen["tasks"]] == ["read"] * readers + ["compute"] * computers

        wait_for(f"{name} has {readers}+{computers} tasks", 90, is_ready)
        run("weir", "put", "asks", stdin="".join(json.dumps({"k": k}) + "\n" for k in KEYS))
        apps.expect(name, *answers)

    for stream in ("asks", "joined", "halted", "fresh"):
        own_cluster.create(stream, 1)
    apps.put(7, 0)
    for name in ("joined", "halted"):
        apps.sql("create", name, file(name), "--tasks", "1+2")
    ask("joined", 1, 2, 7)
    apps.expect("halted", 7)
    apps.sql("stop", "halted")
    apps.sql("scale", "halted", "1")
    apps.sql("scale", "joined", "1+3")
    ask("joined", 1, 3, 7, 7)
    apps.let_the_input_expire(monkeypatch)

    apps.sql("start", "halted")
    apps.sql("scale", "joined", "2+4")
    apps.sql("update", "joined", file("joined", "v + 1"))
    ask("joined", 2, 4, 7, 7, 8)
    for command in ("kill", "start"):
        own_cluster.local(command, "analyst-1")
    apps.expect("halted", 7, 7, 7)
    apps.sql("scale", "halted", "1+3")
    ask("halted", 1, 3, 7, 7, 7, 7)
    for key in KEYS:
        run("weir", "put", "e", "--key", key, stdin="null\n")
    ask("joined", 2, 4, 7, 7, 8, 8, None)
    apps.put(9, 1)
    apps.sql("create", "fresh", file("fresh"), "--tasks", "1+2", "--accept-loss")
    ask("fresh", 1, 2, 9)
    apps.sql("update", "fresh", file("fresh"), "--from", "latest", "--tasks", "1+3", "--accept-loss")
    ask("fresh", 1, 3, 9, 9)


@pytest.mark.parametrize(("before", "after", "step"), [(2, 3, "moved"), (1, 2, "moved"), (1, 2, "prepared")])
def test_a_table_expires_while_its_keys_move(own_cluster, tmp_path, monkeypatch, before, after, step):
    apps, run = Apps(own_cluster, tmp_path), own_cluster.run
    asks = "".join(json.dumps({"k": k}) + "\n" for k in KEYS)
    for stream in ("asks", "joined"):
        own_cluster.create(stream, 1)
    apps.put(7, 0)
    run("weirctl", "sql", "create", "joined", "-", "--tasks", f"1+{before}", stdin="""CREATE TABLE e (k STRING PRIMARY KEY, v INT);
        CREATE TABLE asks (k STRING); CREATE TABLE joined (k STRING, s INT) PARTITIONED BY (k);
        INSERT INTO joined SELECT a.k, v FROM asks a LEFT JOIN e FOR SYSTEM_TIME AS OF PROCTIME() ON a.k = e.k""")
    run("weir", "put", "asks", stdin=asks)
    apps.expect("joined", 7)
    apps.sql("scale", "joined", f"1+{after}")
    if step == "moved":
        wait_until(lambda: f"of {1 + after}: resuming" in own_cluster.log("analyst-1"), 60, "no new task runs", every=0.005)
    else:
        time.sleep(3)  # a single writer needs 10 s to reach its limit
    os.kill(own_cluster.pid("analyst-1"), signal.SIGSTOP)
    own_cluster.local("kill", "analyst-1")
    apps.let_the_input_expire(monkeypatch, is_killed=True)
    run("weir", "put", "asks", stdin=asks)
    apps.expect("joined", 7, 7)


def test_a_stopped_version_does_not_resume(own_cluster, tmp_path):
    apps = Apps(own_cluster, tmp_path)
    query = "SELECT k, SUM(v) AS s FROM e GROUP BY k, TUMBLE(PROCTIME(), INTERVAL '1' SECOND)"
    apps.create("sums", query)
    apps.sql("scale", "sums", "1+2")
    wait_for("the tasks", 60, lambda: len(apps.sql("describe", "sums")["tasks"]) == 3)
    apps.put(1, 0)
    apps.expect("sums", 1)
    apps.sql("stop", "sums")
    apps.put(2, 0)
    apps.update("sums", query.replace("SUM", "-SUM"))
    apps.sql("start", "sums")
    apps.expect("sums", 1, -2)


def test_the_api_of_aws_keeps_state_unless_it_has_consent(own_cluster, own_admin, tmp_path, monkeypatch):
    apps, api = Apps(own_cluster, tmp_path), own_admin.client("kinesisanalyticsv2")

    def update(function, **run):
        code = pathlib.Path(apps.file("total", TOTAL.replace("SUM", function))).read_text()
        version = api.describe_application(ApplicationName="total")["ApplicationDetail"]["ApplicationVersionId"]
        api.update_application(ApplicationName="total", CurrentApplicationVersionId=version, RunConfigurationUpdate=run,
                               ApplicationConfigurationUpdate={"ApplicationCodeConfigurationUpdate": {"CodeContentUpdate": {"TextContentUpdate": code}}})
        return apps.sql("describe", "total").get("state_lost_in_version")

    apps.create("total", TOTAL)
    apps.put(1, 0)
    apps.expect("total", 1)
    apps.let_the_input_expire(monkeypatch)
    later = botocore.auth.get_current_datetime() + datetime.timedelta(minutes=90)
    monkeypatch.setattr(botocore.auth, "get_current_datetime", lambda: later)
    restore = {"ApplicationRestoreConfiguration": {"ApplicationRestoreType": "RESTORE_FROM_LATEST_SNAPSHOT"}}
    for run in ({}, restore, {"FlinkRunConfiguration": {"AllowNonRestoredState": False}}):
        with pytest.raises(api.exceptions.InvalidArgumentException, match="AllowNonRestoredState"):
            update("MAX", **run)
    assert update("-SUM", **restore) is None
    assert update("MAX", **restore, FlinkRunConfiguration={"AllowNonRestoredState": True}) == 3
    assert update("MIN", ApplicationRestoreConfiguration={"ApplicationRestoreType": "SKIP_RESTORE_FROM_SNAPSHOT"}) == 4


def wait_until_corrected(cluster, name):
    wait_for(f"{name} has the newest rules", 60,
             lambda: not (found := cluster.json("weirctl", "sql", "describe", name)).get("old_rules") and found["state"] == "RUNNING")


def test_the_clock_before_a_window_of_1_1_is_corrected(own_cluster):
    """Each record is an hour old when it arrives."""
    for name in "eo":
        own_cluster.create(name, 1)
    own_cluster.run(f"{programs_of('4891400d')}/weirctl", "sql", "create", "a", "-", stdin="""
        CREATE TABLE e (ts TIMESTAMP(3), WATERMARK FOR ts AS ts);
        CREATE TABLE o WITH ('stream' = 'o') AS SELECT MAX(TIMESTAMPDIFF(HOUR, ts, CURRENT_TIMESTAMP)) AS hours
        FROM e GROUP BY TUMBLE(ts, INTERVAL '1' SECOND);""")
    wait_until_corrected(own_cluster, "a")
    first = int(time.time()) - 3700
    own_cluster.run("weir", "put", "e", stdin=lines([{"ts": first}, {"ts": first + 2}]))
    wait_for("the first window", 60, lambda: rows_of(own_cluster, "o")[:1] == [(1,)])


def test_a_table_of_1_2_gets_to_read_the_json_keys_of_tombstones(own_cluster):
    def put(name, record):
        own_cluster.run("weir", "put", "t", "--key", json.dumps({"id": name}), stdin=json.dumps(record))

    for name in "to":
        own_cluster.create(name, 1)
    for name in "abc":
        put(name, {"id": name})
    own_cluster.run(f"{programs_of('4366f038')}/weirctl", "sql", "create", "a", "-", "--from", "trim-horizon", stdin="""
        CREATE TABLE t (id STRING PRIMARY KEY NOT ENFORCED); CREATE TABLE o WITH ('stream' = 'o') AS SELECT COUNT(*) AS n FROM t;""")
    wait_until_corrected(own_cluster, "a")
    put("a", None)
    wait_for("the row is deleted", 60, lambda: [row[0] for row in rows_of(own_cluster, "o")][-2:] == [3, 2])


class Readers:
    """An application whose queries read the table e. Each writes a stream of its own name."""
    JOIN = "FROM asks a JOIN e FOR SYSTEM_TIME AS OF PROCTIME() ON a.k = e.k"
    BY_TIME = JOIN.replace("PROCTIME()", "a.ts")

    def __init__(self, cluster, folder):
        self.cluster, self.apps, self.queries, self.columns, self.minute = cluster, Apps(cluster, folder), {}, "v INT, w INT", 0
        cluster.create("asks", 1)

    def store(self, *words, program="weirctl", check=True, **queries):
        for name in queries.keys() - self.queries.keys():
            self.cluster.create(name, 1)
        self.queries |= queries
        sql = f"""CREATE TABLE e (k STRING PRIMARY KEY, {self.columns}, ts TIMESTAMP(3), WATERMARK FOR ts AS ts IDLE INTERVAL '1' SECOND);
                  CREATE TABLE asks (k STRING, ts TIMESTAMP(3), WATERMARK FOR ts AS ts IDLE INTERVAL '1' SECOND);"""
        sql += "".join(f"CREATE TABLE {name} WITH ('stream' = '{name}') AS {query};\n" for name, query in self.queries.items())
        return self.cluster.run(program, "sql", words[0], "app", "-", *words[1:], stdin=sql, check=check)

    def put(self, stream, keys=KEYS + "z", **values):
        self.minute += 5
        ts = str(datetime.datetime(2020, 1, 1) + datetime.timedelta(minutes=self.minute))
        self.cluster.run("weir", "put", stream, stdin="".join(json.dumps({"k": k, "ts": ts, **values}) + "\n" for k in keys))

    def fill(self):
        self.put("e", v=0, w=0, x=0)
        self.put("e", v=1, w=20, x=300)
        self.put("e", "z", **{"__deleted": True})

    def ask(self, **answers):
        self.put("asks")
        for name, sums in answers.items():
            self.apps.expect(name, *sums)

    def wait_for_last(self, name, row):
        wait_for(f"{name} ends with {row}", 60, lambda: [json.loads(line) for line in self.cluster.run("weir", "get", name).stdout.splitlines()[-1:]] == [row])


@pytest.mark.parametrize("first", ["JOIN", "BY_TIME"])
def test_later_queries_see_a_table_whose_records_have_expired(own_cluster, tmp_path, monkeypatch, first):
    app, join = Readers(own_cluster, tmp_path), getattr(Readers, first)
    app.fill()
    app.store("create", "--from", "trim-horizon", one=f"SELECT a.k, v AS s {join}")
    app.ask(one=[1])
    app.apps.let_the_input_expire(monkeypatch)

    said = app.store("update", one=f"SELECT a.k, v + w AS s {join}", latest=f"SELECT a.k, w AS s {app.JOIN}", timed=f"SELECT a.k, w AS s {app.BY_TIME}",
                     sums=f"SELECT a.k, SUM(w) AS s {app.JOIN} GROUP BY a.k", total="SELECT SUM(w) AS s FROM e",
                     viewed=f"SELECT a.k, d AS s {app.JOIN.replace('JOIN e', 'JOIN (SELECT k, 2 * w AS d FROM e)').replace(' ON', ' AS e ON')}").stderr
    assert said.count("expired") == said.count("rebuilt running aggregate") == 1  # sums: a replaced row would be missing
    app.ask(one=[1, 21], latest=[20], timed=[20], sums=[40], viewed=[40])
    own_cluster.local("kill", "analyst-1")
    own_cluster.local("start", "analyst-1")
    app.put("e", "y", w=5, x=7)
    app.wait_for_last("total", {"s": 125})

    app.columns += ", x INT"
    assert "finds NULL" in app.store("update", "--dry-run").stderr
    assert "--accept-loss" in app.store("update", check=False, total="SELECT SUM(w) + SUM(x) AS s FROM e").stderr
    app.store("update", "--accept-loss")
    app.wait_for_last("total", {"s": 132})
    app.ask(one=[1, 21, 21], latest=[20, 20], timed=[20, 20], sums=[40, 60], viewed=[40, 40])
