"""Random commands before and after the input expires. None consents to a loss, so each application must keep its state or wait."""
import os
import random
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from botocore.exceptions import ClientError

from harness import wait_for
from harness.sql import END, expire_input, lines, output, row, rows_of, shift_signatures

pytestmark = pytest.mark.cluster(controllers=1, analysts=1)

WATERMARKED = "CREATE TABLE f (k INT, v INT, w INT, x INT, ts TIMESTAMP(3), WATERMARK FOR ts AS ts - INTERVAL '5' SECOND);"
TOTALS = "SELECT k, SUM(%s) AS n FROM f GROUP BY k"
MINUTES = "SELECT k, SUM(%s) AS n FROM f GROUP BY k, TUMBLE(ts, INTERVAL '1' MINUTE)"
SEED = int(os.environ.get("WEIR_TEST_SEED") or 1)
APPLICATIONS = 12
TASKS = ["1", "1+1", "1+2", "1+3"]
WINDOWS = [query % total for query in [MINUTES, MINUTES.replace("BY k,", "BY k, w,")] for total in ["v", "ABS(v)"]]
RUNNING = [TOTALS % "v", TOTALS % "ABS(v)"]
LOG_STREAM = {"LogStreamARN": "arn:aws:logs:us-east-1:000000000000:log-group:g:log-stream:s"}


class Subject:
    def __init__(self, cluster, api, name, seed):
        self.cluster, self.api, self.name, self.random, self.history = cluster, api, name, random.Random(seed), []
        self.queries = self.random.choice([WINDOWS, WINDOWS, RUNNING])
        cluster.create(name, 1)
        self.command("create", "-", "--from", "trim-horizon", "--tasks", self.random.choice(TASKS), query=self.queries[0])

    def command(self, command, *words, query=None):
        """An update or scaling may be rejected because it needs consent."""
        result = self.cluster.run("weirctl", "sql", command, self.name, *words, stdin=query and WATERMARKED + output(self.name, query), check=False)
        self.history.append((command, *words, query and self.queries.index(query), result.returncode))
        assert result.returncode == 0 or "--accept-" in result.stderr or "rebuild" in result.stderr, result.stderr

    def call(self, operation, **arguments):
        self.history.append(operation)
        try:
            getattr(self.api, operation)(ApplicationName=self.name, **arguments)
        except ClientError as error:
            assert error.response["Error"]["Code"] == "ResourceInUseException"

    def add_logging(self):
        version = self.api.describe_application(ApplicationName=self.name)["ApplicationDetail"]["ApplicationVersionId"]
        self.call("add_application_cloud_watch_logging_option", CurrentApplicationVersionId=version, CloudWatchLoggingOption=LOG_STREAM)

    def set_running(self, runs):
        command = "start" if runs else "stop"
        if self.random.random() < 0.5:
            self.command(command)
        else:
            self.call(f"{command}_application")

    def change(self, steps, then_runs):
        choice = self.random.choice
        actions = [lambda: self.command("scale", choice(TASKS)), lambda: self.command("update", "-", query=choice(self.queries)),
                   lambda: self.set_running(choice([True, False]))]
        for _ in range(steps):
            (self.add_logging if self.random.random() < 0.1 and "add_application_cloud_watch_logging_option" not in self.history else choice(actions))()
            self.history.append(choice([0, 0.3, 1, 2, 4]))
            time.sleep(self.history[-1])
        self.set_running(then_runs)

    def describe(self):
        return self.cluster.json("weirctl", "sql", "describe", self.name)

    def is_saved(self):
        return "is not saved" not in self.describe()["trouble"]

    def outcome(self):
        """None: it has yet to come."""
        state, rows = self.describe(), rows_of(self.cluster, self.name)
        sums = [total for key, total in rows if key == 1]
        if "may lack" in state["trouble"]:
            return state["trouble"]
        if any(key == 9 for key, _ in rows):
            return "exact" if (sum(sums) if self.queries is WINDOWS else sums[-1]) == 3 else f"wrong: {sums}"
        return "waits" if state["state"] == "BLOCKED" and "it waits because" in state["trouble"] else None


@pytest.mark.parametrize("seed", range(SEED, SEED + 3))
def test_no_state_is_lost_without_consent(own_cluster, own_admin, monkeypatch, seed):
    own_cluster.create("f", 1)
    own_cluster.run("weir", "put", "f", stdin=lines([row(1)]))
    api = own_admin.client("kinesisanalyticsv2")
    subjects = [Subject(own_cluster, api, f"a{i}", f"{seed}.{i}") for i in range(APPLICATIONS)]
    wait_for("the first record", 60, lambda: all(s.describe()["counts"]["read"] == 1 for s in subjects))
    with ThreadPoolExecutor(APPLICATIONS) as pool:
        list(pool.map(lambda s: s.change(s.random.randint(1, 4), then_runs=False), subjects))
        try:
            wait_for("the snapshots", 30, lambda: all(s.is_saved() for s in subjects))
            expire_input(own_cluster, monkeypatch)
            shift_signatures(monkeypatch, 90)
            list(pool.map(lambda s: s.change(s.random.randint(0, 2), then_runs=True), subjects))
            own_cluster.run("weir", "put", "f", stdin=lines([row(2, v=2), *END]))
            outcomes = {s.name: wait_for(f"an outcome of {s.name}", 60, s.outcome) for s in subjects}
            assert not {name: outcome for name, outcome in outcomes.items() if outcome not in ("exact", "waits")}
            assert "exact" in outcomes.values()
        finally:
            for s in subjects:
                print(s.name, s.queries is WINDOWS, s.history, s.describe()["trouble"])
