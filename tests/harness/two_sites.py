"""Two local clusters that share a CA, a cluster key and an archive in a directory.

    with two_sites(bin_dir) as sites:       # `a` is the primary, and `b` its standby
        sites.wait_saved(sites.a)
        sites.cut_power(sites.a)
        sites.ctl(sites.b, "site takeover --accept-loss")
"""
import contextlib
import json
import os
import re
import shutil
import signal
import tempfile
import time

from .base import CommandFailed, wait_until
from .cluster import Cluster

PREFIX = "cold"
COMMAND_S = 240  # for one that makes a site start over


class TwoSites:
    """`a` and `b` are Clusters, and `store` is the archive's directory."""

    def __init__(self, a, b, store, s3=None):
        self.a, self.b, self.store = a, b, store
        self.target = f"--s3 http://127.0.0.1:{s3} --region us-east-1 --path-style" if s3 else f"--folder {store}"
        self.place = f"--prefix {PREFIX}" + " --bucket weir" * bool(s3)

    @staticmethod
    def ctl(site, text, check=True):
        return site.run("weirctl", *text.split(), check=check, timeout=COMMAND_S)

    @staticmethod
    def status(site):
        return site.json("weirctl", "site", "status")

    @staticmethod
    def findings(site):
        """Of weirctl health: {code: finding}."""
        health = json.loads(site.run("weirctl", "health", "--json", check=False).stdout)
        return {finding["code"]: finding for finding in health["findings"]}

    def wait(self, site, what, condition, seconds=90):
        """Goes on while commands fail."""
        def attempt():
            with contextlib.suppress(CommandFailed):
                return condition()
        return wait_until(attempt, seconds, lambda: f"not in time: {what}\n" + "".join(
            self.ctl(site, command, check=False).stdout for command in ("site status", "health")), every=0.25)

    def wait_role(self, site, role):
        self.wait(site, f"the site is {role}", lambda: self.status(site)["role"] == role)

    def wait_saved(self, site):
        """Until the archive has all that the primary has done so far."""
        def is_saved():
            asked, status = time.monotonic(), self.status(site)
            return status["state_bytes"] and max(status["lag_ms"], status["state_lag_ms"]) < (asked - began) * 1000
        began = time.monotonic()
        self.wait(site, "all is archived", is_saved)

    def follow(self, *options, check=True):
        """Makes the empty cluster `b` a standby. Its target has another name than the primary's."""
        self.ctl(self.b, f"delivery target create far {self.target}", check=check)
        return self.b.run("weirctl", "site", "follow", "--target", "far", *self.place.split(), *options, check=check, timeout=COMMAND_S)

    @staticmethod
    def processes(site):
        return [*site.names(), *site.workers("archivist"), *site.workers("delivery"), *site.workers("analyst"), *site.workers("console")]

    @staticmethod
    def cut_power(site):
        for pid in re.findall(r"^\S+ +running +(\d+)", site.local("status"), re.M):
            os.kill(int(pid), signal.SIGKILL)
        site.local("down")

    def start(self, site):
        for name in self.processes(site):
            site.local("start", name)

    def objects(self, pattern):
        """The names below the cluster's directory that match a regular expression."""
        root, = os.scandir(os.path.join(self.store, PREFIX))
        names = (os.path.relpath(os.path.join(folder, file), root.path) for folder, _, files in os.walk(root.path) for file in files)
        return sorted(name for name in names if re.search(pattern, name))


def join(second, first):
    """Starts the cluster `second` again: empty, and with the certificates and the cluster key of `first`."""
    second.local("down")
    shutil.copytree(os.path.join(first.dir, "certs"), os.path.join(second.dir, "certs"), dirs_exist_ok=True)
    for name in "cluster-key", "credentials":
        shutil.copy(os.path.join(first.dir, name), second.dir)
    for name in second.names():
        shutil.rmtree(os.path.join(second.dir, name, "data"))
    for name in TwoSites.processes(second):
        second.local("start", name)
    second.load_env()


@contextlib.contextmanager
def two_sites(bin_dir, lag="1s", follows=True, standby=None, s3=None, **options):
    """`options` are those of both Clusters, and the dictionary `standby` enlarges `b`. Without `follows`, `b` is only empty.
    `s3` is the local port of an object store, in place of the directory."""
    options = {"controllers": 1, "deliveries": 0, "analysts": 0, **options}
    with tempfile.TemporaryDirectory(prefix="weir-store-") as store, Cluster(bin_dir, **options) as a, \
            Cluster(bin_dir, **options | (standby or {})) as b:
        sites = TwoSites(a, b, store, s3)
        join(*((a, b) if standby else (b, a)))  # the larger one has the certificates for both
        sites.ctl(a, f"delivery target create store {sites.target}")
        sites.ctl(a, f"archive set --target store {sites.place} --lag {lag} --all --allow-clear")
        sites.wait_saved(a)
        if follows:
            sites.follow()
        yield sites
