"""Certificates are issued and revoked, and the CA is replaced, while programs run."""
import pathlib
import re
import shutil
import subprocess

import pytest
from harness import patient, unique, wait_for
from harness.base import expect_throughout
from harness.running import Running
from harness.steady_load import Native
from harness.two_sites import two_sites
from markdown import section

DENIED = 6


def certs(cluster):
    return pathlib.Path(cluster.dir, "certs")


def using(cluster, file):
    return cluster.env | {"WEIR_CERT": str(file), "WEIR_KEY": str(file.with_suffix(".key"))}


def issue(cluster, name, *options):
    """Returns the file."""
    out = pathlib.Path(cluster.dir, unique("issued"))
    cluster.run("weirctl", "certificate", "issue", name, "--ca-dir", str(certs(cluster)), "--out", str(out), *options)
    return out / f"{name}.crt"


def cluster_id(cluster):
    text = cluster.run("openssl", "x509", "-in", cluster.env["WEIR_CERT"], "-noout", "-ext", "subjectAltName").stdout
    return text.split("spiffe://")[1][:36]


def issue_elsewhere(cluster, role, name, serial):
    """As another tool would, with small serial numbers."""
    file = pathlib.Path(cluster.dir, unique(name) + ".crt")
    cluster.run("openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/O=other", "-set_serial", str(serial),
                "-CA", str(certs(cluster) / "ca.crt"), "-CAkey", str(certs(cluster) / "ca.key"), "-out", str(file),
                "-keyout", str(file.with_suffix(".key")), "-addext", "basicConstraints=CA:FALSE",
                "-addext", f"subjectAltName=URI:spiffe://{cluster_id(cluster)}/{role}/{name}")
    return file


def is_refused(cluster, file):
    result = cluster.run("weirctl", "cluster", "status", env=using(cluster, file), check=False)
    assert result.returncode == 0 or (result.returncode == DENIED and "is revoked" in result.stderr), result
    return result.returncode != 0


def refusal(cluster, *words, env=None):
    result = cluster.run("weirctl", "certificate", *map(str, words), env=env, check=False)
    assert result.returncode != 0, result
    return result.stderr


def listed(cluster, name):
    return [one for one in cluster.json("weirctl", "certificate", "list")["Certificates"] if one["Name"] == name]


def weir_cluster(cluster, folder):
    """The directory that an installation would have left."""
    authority = folder / "weir-cluster" / "authority"
    authority.mkdir(parents=True)
    for file in certs(cluster) / "ca.crt", certs(cluster) / "ca.key", pathlib.Path(cluster.dir, "cluster-key"):
        shutil.copy(file, authority)
    (authority / "cluster").write_text(cluster_id(cluster))
    shell(cluster.env, folder, "weirctl certificates 10.0.0.1,10.0.0.2,10.0.0.3")
    return authority.parent


def shell(env, folder, text):
    result = subprocess.run(["bash", "-ec", text], cwd=folder, env=env, capture_output=True, text=True, timeout=patient(120))
    assert result.returncode == 0, result.stderr
    return result.stdout


@pytest.mark.main
def test_a_revocation_ends_open_connections(cluster):
    cluster.create("cards", 1)
    ann, bob = issue(cluster, "ann", "--role", "admin"), issue(cluster, "bob", "--role", "admin")
    cluster.run("weirctl", "stream", "create", "by-ann", env=using(cluster, ann))
    with Running(using(cluster, ann), "weir", "get", "cards", "--follow") as hers, \
            Running(using(cluster, ann), "weir", "put", "cards") as producer, \
            Running(using(cluster, bob), "weir", "get", "cards", "--follow") as his:
        producer.stdin.write("before\n")
        hers.await_lines("before")
        cluster.run("weirctl", "certificate", "revoke", "ann", env=using(cluster, bob))
        producer.stdin.write("forbidden\n")
        producer.stdin.close()
        assert hers.wait(patient(40)) == DENIED and producer.wait(patient(40)) != 0, (hers.printed, producer.printed)
        cluster.run("weir", "put", "cards", stdin="after\n")
        his.await_lines("after")
        assert not his.lines("forbidden")
    assert is_refused(cluster, ann)
    assert not is_refused(cluster, issue(cluster, "ann", "--role", "admin"))
    assert sorted(one["Status"] for one in listed(cluster, "ann")) == ["revoked", "revoked", "valid"]
    events = cluster.json("weirctl", "events")["events"]
    assert [event["by"] for event in events if "all certificates of ann were revoked" in str(event)] == ["bob"]
    for option, shown in ("--changes", "stream/by-ann"), ("--refused", "CertificateRevoked"):
        wait_for(f"the audit log has {shown}", 20, lambda option=option, shown=shown: any(
            shown in line and "certificate/ann" in line
            for line in cluster.run("weirctl", "audit", "--name", "certificate/ann", option).stdout.splitlines()))


def test_a_program_gets_only_what_it_is_granted_and_renews_while_it_runs(cluster):
    cluster.create("sales", 1)
    file = issue(cluster, "shop")
    env = using(cluster, file)
    assert cluster.run("weir", "put", "sales", stdin="denied\n", env=env, check=False).returncode != 0
    cluster.run("weirctl", "iam", "allow", "shop", "put", "sales")
    old, = listed(cluster, "shop")
    with Running(env, "weir", "put", "sales") as producer, Running(cluster.env, "weir", "get", "sales", "--follow") as reader:
        producer.stdin.write("first\n")
        reader.await_lines("first")
        cluster.run("weirctl", "certificate", "issue", "shop", "--ca-dir", str(certs(cluster)), "--out", str(file.parent))
        expect_throughout(patient(3), lambda: producer.poll() is None, "it goes on, and reads its new files")
        cluster.run("weirctl", "certificate", "revoke", "shop", "--serial", old["Serial"])
        producer.stdin.write("second\n")
        reader.await_lines("second")
        assert reader.printed == ["first", "second"]


def test_certificates_of_other_tools_stay_revoked_after_a_restart(cluster):
    first, second, third = (issue_elsewhere(cluster, "admin", "cy", serial) for serial in (1, 2, 3))
    same_serial = issue_elsewhere(cluster, "admin", "di", 1)
    assert "give its file" in refusal(cluster, "revoke", "cy", "--serial", "01")
    cluster.run("weirctl", "certificate", "revoke", str(first))
    assert [is_refused(cluster, file) for file in (first, second, same_serial)] == [True, False, False]
    cluster.run("weirctl", "certificate", "revoke", "cy")
    recorded = issue(cluster, "cy", "--role", "admin")
    serial, = (one["Serial"] for one in listed(cluster, "cy") if one["Status"] == "valid")
    cluster.run("weirctl", "certificate", "revoke", "cy", "--serial", serial)
    for name in cluster.names():
        cluster.local("kill", name)
    for name in cluster.names():
        cluster.local("start", name)
    assert not is_refused(cluster, same_serial)
    assert all(is_refused(cluster, file) for file in (first, second, third, recorded))


@pytest.mark.cluster(deliveries=1)
def test_nobody_locks_the_cluster_out(own_cluster, tmp_path):
    cluster = own_cluster
    for own in "admin", cluster.env["WEIR_CERT"]:
        assert "last administrator" in refusal(cluster, "revoke", own)
    for server in cluster.names():
        assert "by its file" in refusal(cluster, "revoke", server)
        assert "belongs to the cluster" in refusal(cluster, "revoke", certs(cluster) / f"{server}.crt", "--force")
    worker = wait_for("the worker is connected", 30, lambda: [
        one["Name"] for one in cluster.json("weirctl", "certificate", "list")["Certificates"] if one.get("Role") == "worker"])[0]
    assert "--force" in refusal(cluster, "revoke", worker)
    made = cluster.run("weirctl", "key", "create", "ops", "--policy", "AdministratorAccess", "--export").stdout
    with_key = cluster.env | {f"WEIR_{name}": value for name, value in re.findall(r"AWS_(\w*ACCESS_KEY\w*)='?([^'\s]+)", made)}
    assert "role admin" in refusal(cluster, "revoke", "admin", env=with_key)
    shell(cluster.env, tmp_path, "weirctl certificates 10.0.0.1,10.0.0.2,10.0.0.3")
    assert "another cluster" in refusal(cluster, "revoke", tmp_path / "weir-cluster/client/user.crt")
    assert "is not among" in refusal(cluster, "issue", "ann", "--ca-dir", tmp_path / "weir-cluster/authority", "--out", tmp_path / "ann")
    assert "ca.key" in refusal(cluster, "issue", "ann", "--ca-dir", tmp_path, "--out", tmp_path / "ann")
    assert not (tmp_path / "ann").exists()

    old = shutil.copy(certs(cluster) / "broker-1.crt", tmp_path)
    cluster.local("term", "broker-1")
    assert "belongs to the cluster" in refusal(cluster, "revoke", old)
    new = issue_elsewhere(cluster, "broker", "broker-1", 7)
    for ending in ".crt", ".key":
        shutil.copy(new.with_suffix(ending), certs(cluster) / f"broker-1{ending}")
    cluster.local("start", "broker-1")
    wait_for("the old certificate is revoked", 30, lambda: cluster.run("weirctl", "certificate", "revoke", old, check=False).returncode == 0)
    cluster.create("orders", 1)
    cluster.wait_in_sync("orders")
    cluster.may_exit = {"delivery-1"}
    cluster.run("weirctl", "certificate", "revoke", worker, "--force")
    wait_for("the worker is cut off", 30, lambda: not any(one.get("Connected") for one in listed(cluster, worker)))


@pytest.mark.cluster(deliveries=1)
def test_the_manual_revokes_the_shared_certificate_and_replaces_a_lost_ca(own_cluster, tmp_path):
    cluster, out = own_cluster, weir_cluster(own_cluster, tmp_path)
    shared = using(cluster, out / "client/admin.crt")
    assert "revoked" in shell(shared, tmp_path, section("docs/operating/security.md", "Certificates")[0].text)
    assert is_refused(cluster, out / "client/admin.crt")

    cluster.create("orders", 2)
    (out / "authority/ca.key").unlink()
    for step, says in ("switch", "first step is add"), ("swap", "the steps are"):
        assert says in cluster.run("weirctl", "certificates", "10.0.0.1", "--out", str(out), "--replace-ca", step, check=False).stderr
    hosts = "weirctl certificates 10.0.0.1,10.0.0.2,10.0.0.3"

    def take(block):
        """All machines share one directory here, and its client's files."""
        command, = (line for line in block.text.splitlines() if line.startswith(hosts))
        shell(cluster.env, tmp_path, f"{command}; {command}")
        for file in *out.glob("10.*/*-?.*"), *(out / "client").glob("admin.*" if "switch" in command else "none"), out / "client/ca.crt":
            if file.name.startswith(("broker", "controller", "admin", "ca")) or (certs(cluster) / file.name).exists():
                pathlib.Path(shutil.copy(file, tmp_path / "copy")).replace(certs(cluster) / file.name)
        if "remove" not in command:
            count = len(old.printed)
            wait_for("the old certificate reads on, while all reload", 60, lambda: len(old.printed) > count + 4 * rate)

    add, switch, remove = section("docs/operating/membership.md", "Replacing the CA")
    rate = 20
    load = Native(cluster, "orders", "load", rate=rate)
    with Running(using(cluster, tmp_path / "ann/ann.crt"), "weir", "get", "orders", "--follow") as old:
        old.await_lines("load")
        take(add)
        take(switch)
        shell(cluster.env, tmp_path, "weirctl certificate issue bob --role admin")
        take(remove)
        wait_for("the old certificate reaches no broker", 30, lambda: sum("(retrying)" in line for line in old.printed) == 2)
        last = old.lines("load")[-1]
        assert "refused our certificate" in refusal(cluster, "list", env=using(cluster, tmp_path / "ann/ann.crt"))
        cluster.wait_in_sync("orders")
        count = load.got.count
        wait_for("the others read on", 60, lambda: load.got.count > count + 2 * rate)
        assert old.lines("load")[-1] == last
    load.end()
    assert (certs(cluster) / "ca.crt").read_text().count("BEGIN") == 1
    assert not is_refused(cluster, tmp_path / "bob/bob.crt")
    wait_for("the cluster is healthy", 60, lambda: cluster.run("weirctl", "health", check=False).returncode == 0)


def test_a_revocation_reaches_the_standby(pytestconfig):
    with two_sites(pytestconfig.getoption("--bin")) as sites:
        a, b = sites.a, sites.b
        ann, bob = issue(a, "ann", "--role", "admin"), issue(a, "bob", "--role", "admin")
        assert not is_refused(b, ann)
        a.run("weirctl", "certificate", "revoke", "ann")
        again = issue(a, "ann", "--role", "admin")
        wait_for("the standby refuses her, but not her new certificate", 90, lambda: is_refused(b, ann) and not is_refused(b, again))
        sites.cut_power(a)
        b.run("weirctl", "certificate", "revoke", "bob")
        sites.ctl(b, "site takeover --accept-loss")
        assert is_refused(b, ann) and not is_refused(b, again)
        assert is_refused(b, bob), "the takeover has forgotten what was revoked at the standby"
        wait_for("the file is deleted", 30, lambda: not list(pathlib.Path(b.dir).glob("controller-*/data/site-revoked")))
