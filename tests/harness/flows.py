"""Reads the counts and findings of one flow, for tests that know their exact values."""
import json
import re

from .base import FAKETIME, wait_until

OUTCOMES = "delivered", "filtered", "rejected", "given_up"


def put(cluster, stream, rows):
    cluster.run("weir", "put", stream, stdin="".join(json.dumps(row) + "\n" for row in rows))


def counts_of(cluster, flow):
    kind, name, *detail = flow.split("/")
    if kind != "subscription":
        return cluster.json("weirctl", kind, "describe", name)["counts"]
    return next(row["counts"] for row in cluster.json("weirctl", "topic", "describe", name)["subscriptions"] if [row["id"]] == detail)


def poll(what, seconds, condition):
    """For a condition that starts a program. The controller samples counts only every two seconds."""
    return wait_until(condition, seconds, f"not in time: {what}", every=1)


def expect_counts(cluster, flow, **wanted):
    """In `describe` and in the metrics."""
    def metrics():
        found = re.findall(rf'weir_flow_records_total{{flow="{flow}".*outcome="(\w+)".*}} (\d+)', cluster.run("weirctl", "metrics", "all").stdout)
        return {outcome: int(count) for outcome, count in found}
    wanted = dict.fromkeys(OUTCOMES, 0) | wanted
    whole = wanted | {"read": sum(wanted.values()), "pending": 0}
    wait_until(lambda: counts_of(cluster, flow).items() >= whole.items() and metrics() == wanted, 40,
               lambda: f"{flow}: {counts_of(cluster, flow)} and {metrics()}, not {whole}", every=1)


def finding(cluster, code, name):
    report = json.loads(cluster.run("weirctl", "health", "--json", "--timeout", "30s", check=False).stdout)
    return next((found for found in report["findings"] if found["code"] == code and name in found["what"]), None)


def crash(cluster, *names):
    for action in "kill", "start":
        for name in names:
            cluster.local(action, name)


def restart_later(cluster, monkeypatch, hours):
    """Starts the cluster again with all clocks so many hours ahead."""
    cluster.local("down")
    for name, value in {"LD_PRELOAD": FAKETIME, "FAKETIME": f"+{hours}h", "FAKETIME_DONT_FAKE_MONOTONIC": "1", "DONT_FAKE_MONOTONIC": "1",
                        "FAKETIME_FORCE_MONOTONIC_FIX": "0"}.items():
        monkeypatch.setenv(name, value)
    cluster.local("up")
    cluster.load_env()
