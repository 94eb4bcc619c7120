"""weirctl certificates, as the manual types it. The /etc/weir of each machine is a directory here."""
import json
import os
import re
import shutil
import subprocess

import pytest
from harness.base import FAKETIME
from markdown import section

HOSTS = [f"10.0.0.{i}" for i in (1, 2, 3, 4)]


class Office:
    """Where an operator keeps weir-cluster."""

    def __init__(self, folder, bin_dir):
        self.folder, self.out = folder, folder / "weir-cluster"
        self.env = dict(os.environ, PATH=f"{os.path.abspath(bin_dir)}:{os.environ['PATH']}")
        for host in HOSTS:
            self.etc(host).mkdir(parents=True)

    def etc(self, host):
        return self.folder / f"root@{host}:/etc/weir"

    def run(self, commands, day=0, fails=False):
        result = subprocess.run(["env", f"LD_PRELOAD={FAKETIME}", f"FAKETIME=+{day}d", "bash", "-ec", 'scp() { cp "$@"; }\n' + commands],
                                cwd=self.folder, env=self.env, capture_output=True, text=True)
        assert (result.returncode != 0) == fails, result.stderr
        return result.stdout + result.stderr

    def type(self, page, heading, day=0):
        lines = section(f"docs/operating/{page}.md", heading)[0].text.splitlines()
        self.run("\n".join(line for line in lines if re.search("weirctl certificates|scp ", line)), day)

    def files(self):
        return {path: path.read_bytes() for path in self.folder.rglob("*") if path.is_file()}

    def changed_since(self, before):
        return {path for path, content in before.items() if path.read_bytes() != content}


@pytest.fixture
def office(tmp_path, pytestconfig):
    """After the installation, settings were edited in both places, and the cluster key was rotated on the machines."""
    office = Office(tmp_path, pytestconfig.getoption("--bin"))
    office.type("install", "Three Debian machines")
    office.run(f"sed -i 's/^zone.*/zone = a/' weir-cluster/*/broker.conf; sed -i 's/^zone.*/zone = b/' root*/etc/weir/broker.conf\n"
               f"sed -i 1i{'ab' * 32} root*/etc/weir/cluster-key")
    return office


def test_no_other_machine_may_read_the_metrics(office):
    files = list(office.etc(HOSTS[0]).glob("*.conf"))
    assert len(files) == 6 and all(re.search(r"^metrics-listen = :93\d1$", path.read_text(), re.M) for path in files)


def test_renewals_change_only_certificates(office):
    for day in 350, 3000, 4000:
        before = office.files()
        shutil.copy(office.etc(HOSTS[0]) / "ca.crt", office.folder / "former.crt")
        office.type("membership", "Rotating certificates", day)
        assert {path.suffix for path in office.changed_since(before)} == {".crt", ".key"}
        assert office.out / "authority/ca.key" not in office.changed_since(before)
        # Python is that strict since 3.13.
        office.run("openssl verify -x509_strict -CAfile former.crt root*/etc/weir/*-?.crt weir-cluster/client/admin.crt", day + 300)


@pytest.mark.parametrize("is_of_earlier_release", [False, True])
def test_a_new_machine_changes_no_other(office, is_of_earlier_release):
    if is_of_earlier_release:
        (office.out / "authority/machines").unlink()
    before = office.files()
    office.type("membership", "Adding a machine")
    office.run("weirctl certificates a.example,10.0.0.3,10.0.0.1; weirctl certificates b.example")
    assert office.changed_since(before) <= {office.out / "authority/machines"}
    assert re.search("id = 4\n.*4=10.0.0.4:7301\njoin = true", (office.etc(HOSTS[3]) / "controller.conf").read_text())
    assert len((office.etc(HOSTS[3]) / "cluster-key").read_text().split()) == 2
    for number, host in (5, "a.example"), (6, "b.example"):
        assert f"id = {number}\n" in (office.out / host / "broker.conf").read_text()
        assert not (office.out / host / "controller.conf").exists()
    assert "10.0.0.4/controller-4.crt" in office.run("weirctl certificates " + ",".join(HOSTS), day=350)


@pytest.mark.parametrize("arguments", ["a,b,c", "a,10.0.0.1,c --renumber"])
def test_the_machines_of_a_restore_get_all_cluster_keys(office, arguments):
    shutil.copy(office.etc(HOSTS[1]) / "cluster-key", office.out / HOSTS[1])
    office.run("weirctl certificates " + arguments)
    assert "id = 3\ncontrollers = 1=a:7301," in (office.out / "c/controller.conf").read_text()
    assert len((office.out / "c/cluster-key").read_text().split()) == 2
    assert "1=a:7301" in (office.out / "client/env").read_text()
    assert "was broker-2" in office.run("weirctl certificates a,10.0.0.2", fails=True)


def test_a_mistake_changes_nothing(office):
    before = office.files()
    assert "higher ID" in office.run("weirctl certificates 10.0.0.1,d --controller 2=d", fails=True)
    assert "given hosts" in office.run("weirctl certificates 10.0.0.1 --controller 4=d", fails=True)
    assert "put it back" in office.run("mv weir-cluster/authority safe; weirctl certificates 10.0.0.1", fails=True)
    office.run("mv safe weir-cluster/authority")
    assert office.files() == before


def test_an_interrupted_first_run_can_be_repeated(office):
    office.run("mkdir -p other/b/ca.crt; weirctl certificates a,b,c --out other", fails=True)
    assert "Copy each directory" in office.run("rmdir other/b/ca.crt; weirctl certificates a,b,c --out other")
    for host in "abc":
        assert "1=a:7301,2=b:7301,3=c:7301\n" in (office.folder / "other" / host / "controller.conf").read_text()


def test_renumbering_warns_against_overwriting_settings(office):
    assert "copy only *.{crt,key}" in office.run("weirctl certificates a,b,c --renumber")


def test_repeated_renumbering_keeps_the_former_settings(office):
    office.run("for run in 1 2; do weirctl certificates 10.0.0.1,b,c --renumber; done")
    assert "zone = a" in (office.out / HOSTS[0] / "broker.conf.old").read_text()


def test_json_stays_valid_when_the_ca_is_renewed(office):
    office.run("weirctl certificates 10.0.0.1 --json >issued", day=3000)
    assert json.loads((office.folder / "issued").read_text())["issued"]
