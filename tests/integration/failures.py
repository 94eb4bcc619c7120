#!/usr/bin/env python3
"""Nothing is lost: 100,000 numbered lines at full speed while processes are killed, frozen and restarted.

After each failure: every line was acknowledged, is there exactly once, keys are in order, sequence numbers rise and are
the acknowledged ones. At the end the three replicas of every shard hold the same bytes. Prints the longest gap in
acknowledged writes for each failure.

usage: failures.py --bin DIR [--lines N] [--only NAME]"""
import argparse
import os
import signal
import sys
import time

from cluster import Cluster, expect, run_all
from harness.campaigns import PutCampaign


class Failures(PutCampaign):
    def kill_one(self, test, choose):
        def prepare(stream):
            self.down = choose(stream)
            pid = self.cluster.pid(self.down)
            return lambda: os.kill(pid, signal.SIGKILL)
        said = self.put_during(test, prepare)
        self.cluster.local("start", self.down)
        self.cluster.wait_in_sync(test)
        return said

    def leader(self):
        return self.kill_one("leader-killed", lambda stream: self.leader_and_follower(stream)[0])

    def follower(self):
        return self.kill_one("follower-killed", lambda stream: self.leader_and_follower(stream)[1])

    def controller(self):
        return self.kill_one("active-controller-killed", lambda _: self.cluster.active_controller())

    def frozen(self):
        def prepare(stream):
            pid = self.cluster.pid(self.leader_and_follower(stream)[0])

            def failure():
                os.kill(pid, signal.SIGSTOP)
                return lambda: (time.sleep(10), os.kill(pid, signal.SIGCONT))
            return failure
        said = self.put_during("leader-frozen", prepare)
        self.cluster.wait_in_sync("leader-frozen")
        return said

    def everything(self):
        def prepare(_):
            pids = [self.cluster.pid(name) for name in self.cluster.names()]

            def failure():
                for pid in pids:
                    os.kill(pid, signal.SIGKILL)
                return lambda: [time.sleep(0.3)] + [self.cluster.local("start", name) for name in self.cluster.names()]
            return failure
        said = self.put_during("everything-killed", prepare)
        self.cluster.wait_in_sync("everything-killed")
        return said

    def controllers(self):
        """No controller at all: data goes on flowing, also when they have been gone for 4 s."""
        names = [name for name in self.cluster.names() if name.startswith("controller")]

        def prepare(_):
            pids = [self.cluster.pid(name) for name in names]

            def failure():
                for pid in pids:
                    os.kill(pid, signal.SIGKILL)
            return failure
        return self.put_during("controllers-gone", prepare, hold=4, mend=lambda: [self.cluster.local("start", name) for name in names])

    def damaged(self):
        """Bytes of a stopped follower's journal change: it is uncertain of what it had, and promised, until others tell."""
        test = "journal-damaged"

        def prepare(stream):
            self.down = self.leader_and_follower(stream)[1]
            pid = self.cluster.pid(self.down)
            return lambda: os.kill(pid, signal.SIGKILL)
        said = self.put_during(test, prepare)
        journal = os.path.join(self.cluster.dir, self.down, "data", "journal")
        used = {}
        for name in os.listdir(journal):
            with open(os.path.join(journal, name), "rb") as file:
                used[name] = len(file.read().rstrip(b"\0"))
        name = max(used, key=used.get)
        with open(os.path.join(journal, name), "r+b") as file:
            file.seek(file.read().rindex(b"x" * 64, 0, used[name] // 2))  # in a record: nobody reads the zeros that fill a block
            file.write(b"y" * 64)
        self.cluster.local("start", self.down)
        self.cluster.wait_in_sync(test)
        start = [line for line in self.cluster.log(self.down).splitlines() if "/data: boot " in line][-1]
        expect("(0 uncertain" not in start, f"the damage was not noticed: {start}")
        return said


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bin", required=True)
    parser.add_argument("--lines", type=int, default=100000)
    parser.add_argument("--only")
    arguments = parser.parse_args()
    with Cluster(arguments.bin) as cluster:
        campaign = Failures(cluster, arguments.lines)
        # The first: on fresh disks the middle of what a journal file holds is sure to be still needed.
        tests = [("kill -9 of a follower, its journal damaged", campaign.damaged),
                 ("kill -9 of a shard's leader", campaign.leader), ("kill -9 of a follower", campaign.follower),
                 ("kill -9 of the active controller", campaign.controller),
                 ("SIGSTOP of a leader for 10 s", campaign.frozen),
                 ("kill -9 of all controllers, for 4 s", campaign.controllers),
                 ("kill -9 of everything, restarted", campaign.everything)]
        if arguments.only:
            tests = [(name, test) for name, test in tests if arguments.only in test.__name__]
        result = run_all(tests + [("replicas are byte-equal", campaign.replicas),
                                  ("no process reports a fault of ours", cluster.no_reports)])
        if result:
            cluster.show_logs()
    return result


if __name__ == "__main__":
    sys.exit(main())
