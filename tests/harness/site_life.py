"""The life of two sites, for the tests of each way to install them.

A site is an object with these methods:

    run(*command, stdin="", check=True)   runs weir or weirctl there, as an administrator
    apply()                               repeats the command that has installed it, and waits until that ends
    lose(), come_back()                   stops all of its processes at once, and starts them again
    starts()                              any value that changes when a supervisor restarts one of its processes
    destroy()                             removes its processes, data, certificates and keys
    recover(key)                          installs it again as a standby, with the text of the recovery key's file alone
"""
import contextlib
import json
import time

from .base import CommandFailed, expect, patient, wait_until


class SiteLife:
    """`a` is the primary and `b` its standby when the first step begins."""

    def __init__(self, a, b):
        self.a, self.b, self.records = a, b, []

    @staticmethod
    def status(site):
        return json.loads(site.run("weirctl", "site", "status", "--json").stdout)

    @staticmethod
    def wait(site, what, condition):
        """Goes on while commands fail."""
        def attempt():
            with contextlib.suppress(CommandFailed):
                return condition()
        wait_until(attempt, 240, lambda: f"not in time: {what}\n" + site.run("weirctl", "health", check=False).stdout, every=1)

    def wait_role(self, site, role):
        self.wait(site, f"the site is {role}", lambda: self.status(site)["role"] == role)

    def wait_standby(self, primary, name):
        self.wait(primary, f"the standby {name} is ready", lambda: [site["name"] for site in self.status(primary)["sites"] if site["is_ready"]] == [name])

    def wait_saved(self, site):
        def is_saved():
            passed_ms, status = (time.monotonic() - began) * 1000, self.status(site)
            return status["state_bytes"] and max(status["lag_ms"], status["state_lag_ms"]) < passed_ms
        began = time.monotonic()
        self.wait(site, "all is archived", is_saved)

    def serves(self, site):
        """It takes one more record, and has all earlier ones."""
        self.records.append(f"record-{len(self.records)}")
        site.run("weir", "put", "orders", stdin=self.records[-1] + "\n")
        read = site.run("weir", "get", "orders", check=False).stdout.split()  # a takeover's gap gives it another exit status
        expect(read == self.records, f"{read} instead of {self.records}")

    def keeps_role(self, site, role):
        site.apply()
        self.wait_role(site, role)

    def follows(self):
        expect(self.status(self.b)["role"] == "standby", f"the second site: {self.status(self.b)}")
        self.a.run("weirctl", "stream", "create", "orders", "--shards", "1")
        self.a.run("weirctl", "stream", "encrypt", "orders", "--key", "alias/aws/kinesis")  # only the same cluster key opens it
        self.serves(self.a)
        self.wait_standby(self.a, "b")
        self.keeps_role(self.b, "standby")

    def switches(self):
        starts = self.a.starts(), self.b.starts()
        self.wait_standby(self.a, "b")
        self.a.run("weirctl", "site", "switch", "b", "--timeout", f"{patient(120):.0f}s")
        self.wait_role(self.b, "primary")
        self.serves(self.b)
        self.wait_role(self.a, "replaced")
        self.a.run("weirctl", "site", "follow")
        self.wait_standby(self.b, "a")
        expect((self.a.starts(), self.b.starts()) == starts, f"processes were restarted: {starts}, then {self.a.starts()} and {self.b.starts()}")

    def keeps_roles(self):
        self.keeps_role(self.a, "standby")
        self.keeps_role(self.b, "primary")
        self.serves(self.b)

    def takes_over(self):
        self.wait_saved(self.b)
        self.b.lose()
        self.a.run("weirctl", "site", "takeover", "--accept-loss")
        self.serves(self.a)

    def goes_back(self):
        self.b.come_back()
        self.wait_role(self.b, "replaced")
        self.b.run("weirctl", "site", "follow", "--discard")
        self.wait_standby(self.a, "b")
        self.keeps_role(self.b, "standby")

    def recovers(self, key):
        """Not among the steps, since only some ways to install have destroy() and recover()."""
        self.wait_saved(self.a)
        self.a.destroy()
        self.b.destroy()
        self.b.recover(key)
        self.wait_role(self.b, "standby")
        self.b.run("weirctl", "site", "takeover", "--accept-loss")
        self.serves(self.b)

    def steps(self):
        return [("the second site follows", self.follows), ("a planned switch restarts no process", self.switches),
                ("installing again changes no role", self.keeps_roles), ("the standby takes over from a lost site", self.takes_over),
                ("the lost site returns, and becomes the standby", self.goes_back)]
