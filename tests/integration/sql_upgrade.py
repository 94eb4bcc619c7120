#!/usr/bin/env python3
"""SQL applications of release 557dabd continue at their positions while their workers are replaced one by one, and back.

usage: sql_upgrade.py --bin DIR"""
import os
import re
import sys

from cluster import Cluster, arguments_of, expect, run_all, wait_until
from old_programs import programs_of
from sql_tasks import COPY, COUNT, Application


def workers_are_replaced(new):
    old = programs_of("557dabd")
    with Cluster(old, controllers=1, deliveries=0, analysts=2) as c:
        apps = [Application(c, f"app{i}", COPY + COUNT * (i % 2), shards=2) for i in range(6)]
        feeders = [app.feed(50) for app in apps]

        def wait_for_progress(count):
            for app, goal in [(app, feeder.count + 150) for app, feeder in zip(apps[:count], feeders)]:
                c.run("weir", "get", f"{app.name}-copy", "--follow", "--count", str(goal))

        def replace(worker, how, programs):
            c.local(how, worker)
            c.local("up", "--bin", programs)  # starts what does not run
            wait_for_progress(len(apps) - 1)
        wait_for_progress(len(apps))
        apps[-1].control("stop")
        before = {name: len(c.log(name)) for name in ("analyst-1", "analyst-2")}
        replace("analyst-1", "term", new)
        replace("analyst-2", "term", old)  # gives all slots to the new worker, and takes some back
        replace("analyst-1", "term", old)
        replace("analyst-2", "kill", new)
        replace("analyst-1", "term", new)
        wait_until(lambda: [a["state"] for a in c.json("weirctl", "sql", "list")["applications"]] == ["RUNNING"] * 5 + ["STOPPED"], 30,
                   "the old weirctl does not see them run")
        c.bin = os.path.abspath(new)
        c.load_env()
        apps[-1].control("start")
        for app, stages in zip(apps, ({"whole": 2}, {"read": 2, "compute": 2})):
            app.control("scale", "4")
            app.wait_for(**stages)
        for app, feeder in zip(apps, feeders):
            feeder.end()
            app.check(feeder.count)
        anew = [line for name, at in before.items() for line in re.findall(r".*: (?:starting|begins)$", c.log(name)[at:], re.MULTILINE)]
        expect(not anew, f"positions were lost: {anew}")
        c.no_reports()


if __name__ == "__main__":
    sys.exit(run_all([("workers are replaced one by one", lambda: workers_are_replaced(arguments_of(__doc__).bin))]))
