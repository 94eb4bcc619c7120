"""A SQL worker that keeps running while all servers start from snapshots."""
import json
import time

import pytest
from test_identity import SERVERS, each, snapshot, swap

from harness import wait_for

RESTART_S = 2  # machines take longer than this to start from snapshots


def put(c, stream, name, count):
    records = [json.dumps({"v": f"{name}-{i}"}) for i in range(count)]
    c.run("weir", "put", stream, stdin="".join(f"{record}\n" for record in records))
    return records


def roll_back(c):
    time.sleep(RESTART_S)
    swap(c, SERVERS, "true", "copy")


@pytest.mark.cluster(controllers=1, analysts=1)
def test_a_running_application_skips_nothing(own_cluster):
    def wait_rows(records):
        wanted = {json.loads(record)["v"] for record in records}
        wait_for(f"the output has {wanted}", 60, lambda: wanted <= {json.loads(line)["v"] for line in c.run("weir", "get", "o").stdout.splitlines()})

    c = own_cluster
    for name in "eo":
        c.create(name, 1)
    c.run("weirctl", "sql", "create", "a", "-", "--from", "trim-horizon",
          stdin="CREATE TABLE e (v STRING); CREATE STREAM o WITH ('stream' = 'o') AS SELECT v FROM e;")
    wait_rows(put(c, "e", "before", 1))
    c.local("stop", "analyst-1")
    backlog = put(c, "e", "backlog", 5)  # the snapshots have these records, but not their rows
    snapshot(c, SERVERS)
    c.local("cont", "analyst-1")
    wait_rows(backlog + put(c, "e", "undone", 10))
    time.sleep(RESTART_S)  # for a checkpoint
    each(c, "stop", SERVERS)
    seen = len(c.log("analyst-1"))
    wait_for("the worker notices the outage", 60, lambda: "the log of tasks is unavailable" in c.log("analyst-1")[seen:])
    roll_back(c)
    wait_rows(backlog)
    wait_rows(put(c, "e", "after", 30))
