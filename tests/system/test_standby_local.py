"""Two sites with weir-local up --standby-of."""
import os
import re
import subprocess

from harness import Cluster
from harness.base import patient
from harness.cluster import LOCAL
from harness.site_life import SiteLife
from harness.two_sites import TwoSites


class Site:
    def __init__(self, cluster, *options):
        self.cluster, self.options = cluster, options

    def run(self, *command, stdin="", check=True):
        return self.cluster.run(*command, stdin=stdin, check=check, timeout=240)

    def apply(self):
        self.cluster.local("up", *self.options)

    come_back = apply

    def lose(self):
        TwoSites.cut_power(self.cluster)

    def starts(self):
        return re.findall(r"^(\S+) +running +(\d+)", self.cluster.local("status"), re.M)

    def metrics(self):
        return dict(re.findall(r'(weir_s(?:ite|tandby)_\S+) +(\d+)$', self.run("weirctl", "metrics", "controller-1").stdout, re.M))


def test_two_local_sites(bin_dir, tmp_path):
    with Cluster(bin_dir, controllers=1, console=True) as first:
        second = Cluster(bin_dir, controllers=1, directory=str(tmp_path / "b"))
        os.mkdir(tmp_path / "store")
        first.run("weirctl", "delivery", "target", "create", "another", "--folder", tmp_path)
        first.run("weirctl", "delivery", "target", "create", "store", "--folder", tmp_path / "store")
        first.run("weirctl", *"archive set --target store --prefix cold --lag 1s --all --allow-clear".split())
        try:
            second.local("up", "--standby-of", first.dir, "--bin", first.bin, "--controllers", "1")
            second.load_env()
            a, b = Site(first), Site(second, "--standby-of", first.dir)
            life = SiteLife(a, b)
            life.follows()
            well = {"weir_site_replaced": "0"} | {f'weir_standby_{kind}{{standby="b"}}': "0" for kind in ("silent", "behind", "unfit")}
            life.wait(a, "both sites show a good standby", lambda: a.metrics() == b.metrics() == well)
            second.local("term", "archivist-1")
            life.wait(a, "the standby is silent", lambda: a.metrics() == well | {'weir_standby_silent{standby="b"}': "1"})
            b.apply()
            life.switches()
            assert "http://" in second.local("console")  # signs in with the first site's access key
            life.keeps_roles()
            life.takes_over()
            assert "http://" in first.local("console")
            b.come_back()
            life.wait(b, "the old primary shows that it is replaced", lambda: b.metrics() == {"weir_site_replaced": "1"})
            life.goes_back()
        finally:
            second.__exit__()


def test_only_a_new_directory_becomes_a_standby(bin_dir, tmp_path):
    def up(primary, directory):
        return subprocess.run([LOCAL, "up", "--standby-of", primary, "--dir", directory], capture_output=True, text=True, timeout=patient(60))
    assert "no cluster" in up(tmp_path, tmp_path / "b").stderr
    small = {"controllers": 1, "brokers": 1, "deliveries": 0, "analysts": 0, "archivists": 0}
    with Cluster(bin_dir, **small) as first, Cluster(bin_dir, **small) as other:
        assert "another cluster" in up(first.dir, other.dir).stderr
