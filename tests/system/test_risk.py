"""What can be lost next, as readiness, health, the upgrade check and forced recoveries see it."""
import http.server
import json
import os
import pathlib
import re
import resource
import shutil
import signal
import socket
import subprocess
import threading
import urllib.error
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness import wait_for, wait_until
from harness.base import LOCAL, TREE, expect_throughout
from harness.bridged import bridged_cluster, setting
from harness.network import address
from harness.site import enter_namespaces

SMALL = ["journal-files=3", "ring-bytes=16MiB"]
BROKERS = "broker-1", "broker-2", "broker-3"
pytestmark = pytest.mark.cluster(controllers=1, settings=SMALL)


@pytest.fixture
def c(own_cluster):
    return own_cluster


@pytest.fixture
def namespaces():
    if not enter_namespaces():
        pytest.skip("needs root to mount filesystems and to filter packets")
    assert os.system("ip link set lo up") == 0


def health(c):
    return json.loads(c.run("weirctl", "health", "--json", "--timeout", "8s", check=False).stdout)


def findings(c, code, count=1):
    """Waits for exactly so many with this code."""
    def look():
        found = [finding for finding in health(c)["findings"] if finding["code"] == code]
        return len(found) == count and found
    return wait_until(look, 30, lambda: f"not {count} of {code}: {health(c)}", every=0.5)


def wait_green(c):
    wait_until(lambda: health(c)["healthy"], 40, lambda: str(health(c)), every=0.5)


def follow(c, finding):
    c.run(*re.search(r"weirctl .*?(?=\. |$)", finding["what_to_do"])[0].split())


def why_not_ready(c, name):
    try:
        urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{setting(c, name, 'metrics-listen')}/readyz").close()
        return ""
    except urllib.error.HTTPError as error:
        return error.read().decode()
    except OSError as error:
        return str(error)


def passes_probe(c, name, *arguments):
    home = pathlib.Path(c.dir, name)
    shutil.copy(home / "config", home / f"{name.split('-')[0]}.conf")
    env = dict(os.environ, WEIR_RUN_DIR=str(home), KUBERNETES_SERVICE_HOST="127.0.0.1")
    return c.run(f"{TREE}/deploy/docker/healthcheck", *arguments, env=env, check=False).returncode == 0


def objections(c):
    return " ".join(json.loads(c.run("weirctl", "upgrade", "check", "--json", check=False).stdout)["reasons"])


def each(c, verb, *names):
    for name in names:
        c.local(verb, name)


def fill(c, count, size=1, shards=1):
    records = [f"{i:04}{os.urandom(size // 2).hex()}" for i in range(count)]
    c.create("s", shards)
    c.run("weir", "put", "s", stdin="\n".join(records) + "\n")
    c.wait_in_sync("s")
    return records


def read(c):
    return c.run("weir", "get", "s").stdout.split()


def move_to_tmpfs(c, name, options):
    home = pathlib.Path(c.dir, name)
    c.local("term", name)
    (home / "data").rename(home / "before")
    (home / "data").mkdir()
    c.run("mount", "-t", "tmpfs", "-o", options, "none", str(home / "data"))
    c.run("cp", "-a", f"{home}/before/.", str(home / "data"))
    c.local("start", name)
    return home / "data"


# ---- readiness ----

@pytest.mark.main
@pytest.mark.cluster(controllers=1, settings=[*SMALL, "copy-bandwidth=2MiB"])
def test_disks_that_are_replaced_at_each_green_signal_lose_nothing(c):
    records = fill(c, 60, 50000, shards=3)
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        signals = (lambda name: not why_not_ready(c, name),
                   lambda name: passes_probe(c, name, "--in-service", f"127.0.0.1:{closed.getsockname()[1]}"),
                   lambda name: not objections(c))
        for name, is_green in zip(BROKERS, signals):
            old = {replica["disk_gen"] for shard in c.shards("s") for replica in shard["replicas"] if replica["broker"] == name}
            c.local("kill", name)
            shutil.rmtree(c.groups(name)[0])
            c.local("start", name)
            wait_for(f"{name} is rebuilt", 60, lambda name=name, is_green=is_green: is_green(name))
            shards = c.shards("s")
            assert not old & {replica["disk_gen"] for shard in shards for replica in shard["replicas"] if replica["broker"] == name}, json.dumps(shards)
    assert sorted(read(c)) == records


def probe_of(tmp_path, broker):
    """The exit code of the chart's probe for a mock broker, while the Service has no other."""
    with http.server.HTTPServer(("127.0.0.1", 0), broker) as server, socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        (tmp_path / "broker.conf").write_text(f"metrics-listen = 127.0.0.1:{server.server_port}\n")
        threading.Thread(target=server.serve_forever, daemon=True).start()
        probe = subprocess.run([f"{TREE}/deploy/docker/healthcheck", "--in-service", f"127.0.0.1:{closed.getsockname()[1]}"],
                               env=dict(os.environ, WEIR_RUN_DIR=str(tmp_path)), check=False)
        server.shutdown()
    return probe.returncode


@pytest.mark.parametrize("requests", [1, 2])
def test_a_broker_that_registers_during_the_probe_does_not_pass_with_an_empty_disk(tmp_path, requests):
    paths = []

    class Broker(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            is_registered = len(paths) >= requests
            paths.append(self.path)
            self.send_response(200 if is_registered and self.path == "/serving" else 503)
            self.send_header("Weir-Reason", "rebuilding" if is_registered else "not_registered")
            self.end_headers()

    assert (probe_of(tmp_path, Broker), sorted(paths)) == (1, ["/readyz", "/serving"])


def test_a_broker_that_does_not_say_whether_it_is_ready_does_not_pass(tmp_path):
    class Broker(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            if self.path == "/serving":
                self.send_response(200)
                self.end_headers()

    assert probe_of(tmp_path, Broker) == 1


@pytest.mark.cluster(controllers=1, settings=[*SMALL, "copy-bandwidth=1MiB"])
def test_an_outage_of_the_controllers_does_not_hide_an_empty_disk(c):
    fill(c, 400, 100000)
    c.local("kill", "broker-1")
    shutil.rmtree(c.groups("broker-1")[0])
    c.local("start", "broker-1")
    wait_for("the rebuild", 30, lambda: "not rebuilt" in why_not_ready(c, "broker-1"))
    c.local("kill", "controller-1")
    wait_for("the brokers notice", 30, lambda: "not registered" in why_not_ready(c, "broker-2"))
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        expect_throughout(2, lambda: not passes_probe(c, "broker-1", "--in-service", f"127.0.0.1:{closed.getsockname()[1]}"), "the probe passes")


@pytest.mark.cluster(settings=SMALL)
def test_controllers_are_not_ready_without_one_to_spare(c):
    wait_green(c)
    active = c.active_controller()
    follower, victim = (name for name in c.names()[:3] if name != active)
    c.local("term", victim)
    wait_for("the follower notices", 30, lambda: "2 of 3" in why_not_ready(c, follower))
    assert passes_probe(c, follower, "--ready"), "the bootstrap Service would be empty"
    c.run("weirctl", "controller", "remove", victim, "--force")
    findings(c, "too_few_controllers")
    assert "2 of 2" in why_not_ready(c, active) and "no majority" in objections(c)


@pytest.mark.cluster(settings=SMALL)
def test_a_frozen_controller_counts_as_down(c):
    wait_green(c)
    active = c.active_controller()
    follower, victim = (name for name in c.names()[:3] if name != active)
    c.local("stop", victim)
    wait_for("both notice", 30, lambda: all("2 of 3" in why_not_ready(c, name) for name in (active, follower)))
    assert passes_probe(c, active, "--ready"), "the bootstrap Service would be empty"
    assert findings(c, "controller_down")[0]["subject"]["name"] == victim
    assert "majority" in c.run("weirctl", "controller", "remove", follower, "--force", check=False).stderr
    c.local("cont", victim)
    wait_green(c)


def test_a_pod_with_a_halted_replica_leaves_a_service_that_others_serve(c):
    fill(c, 1)
    name = c.shards("s")[0]["leader"]
    others = [other for other in BROKERS if other != name]
    each(c, "stop", *others)
    assert c.run("weir", "put", "s", "--give-up", "1s", stdin="never committed\n", check=False).returncode != 0
    each(c, "kill", name, *others)
    each(c, "start", *others)
    c.run("weir", "put", "s", stdin="committed\n")
    pathlib.Path(c.groups(name)[0], "accept-copy").touch()  # now it takes its whole log for committed
    c.local("start", name)
    wait_for("it halts", 30, lambda: "it has a halted replica" in why_not_ready(c, name))
    home, served = pathlib.Path(c.dir, name), setting(c, others[0], "metrics-listen")
    shutil.copy2(home / "config", home / "broker.conf")
    (home / "in-service").touch()
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        probes = [c.run(f"{TREE}/deploy/docker/healthcheck", "--in-service", service, env=dict(os.environ, WEIR_RUN_DIR=str(home)), check=False)
                  for service in (served, f"127.0.0.1:{closed.getsockname()[1]}", served)]
    assert [probe.returncode for probe in probes] == [1, 0, 0]


@pytest.mark.cluster(controllers=1, deliveries=1, analysts=1, archivists=1, settings=SMALL)
def test_workers_that_could_not_start_again_are_named(c):
    home = pathlib.Path(c.dir)
    sound = {path: path.read_text() for path in (home / "delivery-1/config", home / "certs/analyst-1.key", home / "certs/archivist-1.crt")}
    config, key, certificate = sound
    wait_green(c)
    config.write_text(sound[config] + "memroy = 1GiB\n")
    key.write_text((home / "certs/broker-1.key").read_text())
    certificate.unlink()
    said = {finding["subject"]["name"]: finding["what"] for finding in findings(c, "restart_would_fail", 3)}
    assert "memroy" in said["delivery-1"] and "not that of the certificate" in said["analyst-1"] and "cert-file" in said["archivist-1"]
    assert all(f"worker {name} could not start again" in objections(c) for name in said)
    for path, text in sound.items():
        path.write_text(text)
    wait_green(c)


@pytest.mark.main
def test_files_that_would_fail_the_next_start_are_named(c):
    home = pathlib.Path(c.dir)
    for name, file, text, cause in (("broker-1", "certs/broker-1.key", (home / "certs/broker-2.key").read_text(), "not that of the certificate"),
                                    ("broker-2", "broker-2/config", (home / "broker-2/config").read_text() + "zoen = a\n", "zoen"),
                                    ("broker-3", "broker-3/config", (home / "broker-3/config").read_text().replace("-3.key", "-2.key"), "2.key"),
                                    ("controller-1", "cluster-key", "no key\n", "cluster-key"),
                                    ("controller-1", "cluster-key", None, "cluster-key-file")):
        wait_green(c)
        (home / file).rename(home / "sound")
        if text:
            (home / file).write_text(text)
        for _ in "before a reload", "after it":
            finding, = findings(c, "restart_would_fail")
            assert finding["subject"]["name"] == name and cause in finding["what"] and cause in objections(c)
            os.kill(c.pid(name), signal.SIGHUP)
        assert "could not start again" in why_not_ready(c, name) and cause not in why_not_ready(c, name)
        (home / "sound").rename(home / file)
    wait_green(c)


def test_a_ca_that_one_process_does_not_trust_is_named(c):
    certs = pathlib.Path(c.dir, "certs")
    shutil.copy(certs / "ca.crt", certs / "own.crt")
    c.configure("controller-1", f"ca-file = {certs}/own.crt")
    wait_green(c)
    c.run("openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=new", "-days", "730",
          "-keyout", f"{certs}/new.key", "-out", f"{certs}/new.crt")
    (certs / "ca.crt").write_text((certs / "own.crt").read_text() + (certs / "new.crt").read_text())
    names = re.search(r"URI:.*", c.run("openssl", "x509", "-in", f"{certs}/broker-1.crt", "-noout", "-ext", "subjectAltName").stdout)[0]
    c.run("openssl", "req", "-x509", "-key", f"{certs}/broker-1.key", "-subj", "/CN=broker-1", "-days", "365", "-CA", f"{certs}/new.crt",
          "-CAkey", f"{certs}/new.key", "-addext", f"subjectAltName={names.replace('IP Address', 'IP')}", "-out", f"{certs}/broker-1.crt")
    for name in BROKERS:
        os.kill(c.pid(name), signal.SIGHUP)
    assert findings(c, "issuer_not_trusted")[0]["subject"]["name"] == "controller-1"
    assert "does not trust" in objections(c)
    shutil.copy(certs / "ca.crt", certs / "own.crt")
    os.kill(c.pid("controller-1"), signal.SIGHUP)
    wait_green(c)


@pytest.mark.cluster(controllers=1, brokers=4, settings=SMALL)
def test_replicas_in_one_zone_are_moved_apart(c):
    def zones():
        return {len({replica["zone"] for replica in shard["replicas"]}) for shard in c.shards("s")}

    records = fill(c, 20, shards=4)
    c.configure("broker-1", "disk-reserve = 1000TiB")
    c.configure("broker-4", "zone = b")
    assert "zone b" in findings(c, "replicas_share_zone")[0]["what"] and 2 in zones()
    c.configure("broker-1", "disk-reserve = 64MiB")
    wait_green(c)
    assert zones() == {3} and sorted(read(c)) == records


def test_a_full_disk_holds_scripts_but_no_pod(c):
    service = c.env["AWS_ENDPOINT_URL"].removeprefix("https://")
    records = fill(c, 20)
    c.wait_in_sync("s")
    c.configure("broker-2", "disk-reserve = 1000TiB")
    for name in BROKERS:
        wait_until(lambda name=name: "full disk of broker-2" in why_not_ready(c, name) and passes_probe(c, name, "--ready")
                   and passes_probe(c, name, "--in-service", service), 40, lambda name=name: why_not_ready(c, name))
    assert "full disk of broker-2" in objections(c) and sorted(read(c)) == records

    config = pathlib.Path(c.dir, "broker-2", "config")
    sound = config.read_text()
    config.write_text(f"{sound}\nno-such-key = 1\n")
    wait_until(lambda: "could not start again" in why_not_ready(c, "broker-2"), 20, "the full disk hides another reason")
    assert not passes_probe(c, "broker-2", "--ready")
    config.write_text(sound)
    c.configure("broker-2", "disk-reserve = 64MiB")
    wait_until(lambda: not objections(c) and not any(why_not_ready(c, name) for name in BROKERS), 40, lambda: objections(c))


# ---- advice ----

def test_a_failed_disk_may_be_wiped_only_while_others_have_its_records(c):
    def advice(count):
        return [finding["what_to_do"] for finding in findings(c, "disk_lost", count)]

    records = fill(c, 10)
    os.rename(f"{c.dir}/broker-1/data", f"{c.dir}/broker-1/away")
    wait_for("the others go on", 30, lambda: "empty directory" in advice(1)[0])
    for count, name in enumerate(BROKERS[1:], 2):
        os.rename(f"{c.dir}/{name}/data", f"{c.dir}/{name}/away")
        assert all(text.startswith("keep its data") for text in advice(count))
        assert not health(c)["takes_records"]
    each(c, "kill", *BROKERS)
    for name in BROKERS:
        os.rename(f"{c.dir}/{name}/away", f"{c.dir}/{name}/data")
    each(c, "start", *BROKERS)
    wait_green(c)
    assert read(c) == records


def delete_segments(c, which):
    for _ in range(2):  # until no journal has the records
        wait_green(c)
        each(c, "term", *BROKERS)
        each(c, "start", *BROKERS)
    wait_green(c)
    each(c, "term", *BROKERS)
    for name in BROKERS:
        for path in c.paths(name, "shards/*/*.log")[which]:
            os.unlink(path)
    each(c, "start", *BROKERS)


@pytest.mark.cluster(controllers=1, settings=[*SMALL, "segment-bytes=1MiB"])
@pytest.mark.parametrize("kept", [0, 1])
def test_a_shard_that_lost_segments_everywhere_goes_on_with_the_rest(c, kept):
    records = fill(c, 300, 10000)
    delete_segments(c, slice(kept, None))
    finding, = findings(c, "shards_need_recovery")
    assert not health(c)["takes_records"] and "stream s " in objections(c)
    assert "--survivor" in c.run("weirctl", "shard", "force-recover", "s", "0", "--empty", "--accept-loss", "--insist", check=False).stderr
    follow(c, finding)
    c.run("weir", "put", "s", stdin="after\n")
    wait_green(c)
    each(c, "kill", *BROKERS)
    each(c, "start", *BROKERS)
    wait_green(c)
    *left, last = read(c)
    assert last == "after" and left == records[:len(left)] and bool(left) == bool(kept)
    each(c, "term", *BROKERS)
    assert all(shard["commit_hint"] <= shard["end"] for name in BROKERS for shard in c.inspect(name).values())


@pytest.mark.cluster(controllers=1, settings=[*SMALL, "segment-bytes=1MiB"])
def test_a_long_damaged_log_is_preferred_to_a_short_sound_one(c):
    fill(c, 1)
    c.local("term", "broker-1")
    c.run("weir", "put", "s", stdin="".join(f"{os.urandom(5000).hex()}\n" for _ in range(300)))
    for _ in range(2):  # until its journal lacks the records
        c.local("term", "broker-2")
        c.local("start", "broker-2")
        c.run("weir", "put", "s", stdin="more\n")
    each(c, "term", "broker-2", "broker-3")
    os.unlink(c.paths("broker-2", "shards/*/*.log")[-1])
    shutil.rmtree(c.groups("broker-3")[0])
    each(c, "start", *BROKERS)
    advice = wait_until(lambda: re.search(r"--survivor (\S+)", str(health(c))), 30, lambda: str(health(c)), every=0.5)
    assert advice[1] == "broker-2"


def recover_as_advised(c):
    def follow_advice():
        said = health(c)
        for finding in said["findings"]:
            if "--survivor" in finding["what_to_do"]:
                follow(c, finding)
        return said["healthy"]

    wait_until(follow_advice, 40, lambda: str(health(c)), every=1)


def test_closed_shards_and_queues_recover_from_lost_segments(c, own_admin):
    fill(c, 50)
    c.run("weirctl", "shard", "split", "s", "0")
    queue = own_admin.sqs.create_queue(QueueName="jobs")["QueueUrl"]
    own_admin.sqs.send_message(QueueUrl=queue, MessageBody="before")
    delete_segments(c, slice(None))
    recover_as_advised(c)
    c.run("weir", "put", "s", stdin="after\n")
    assert c.run("weir", "consume", "app", "s", "--count", "1", timeout=20).stdout.split() == ["after"]
    own_admin.sqs.send_message(QueueUrl=queue, MessageBody="after")
    assert [message["Body"] for message in own_admin.sqs.receive_message(QueueUrl=queue, WaitTimeSeconds=20)["Messages"]] == ["after"]


def test_a_closed_shard_whose_survivor_is_whole_keeps_its_records(c):
    records = fill(c, 10)
    c.run("weirctl", "shard", "split", "s", "0")
    c.wait_in_sync("s")
    each(c, "kill", *BROKERS)
    for name in BROKERS[1:]:
        shutil.rmtree(c.groups(name)[0])
    each(c, "start", *BROKERS)
    recover_as_advised(c)
    c.run("weir", "put", "s", stdin="after\n")
    assert read(c) == [*records, "after"]


def test_streams_deleted_since_a_backup_are_named(c):
    records = fill(c, 10)
    for stream in "gone", "wanted":
        c.create(stream, 1)
        c.wait_in_sync(stream)
    c.run("weirctl", "controller", "backup", "--out", f"{c.dir}/backup")
    for stream in "gone", "wanted":
        c.run("weirctl", "stream", "delete", stream)
    wait_for("their replicas are deleted", 30, lambda: all(broker["replicas"] == 1 for broker in c.json("weirctl", "broker", "list")["brokers"]))
    c.local("term", "controller-1")
    shutil.rmtree(f"{c.dir}/controller-1/data")
    with open(f"{c.dir}/controller-1/config", "a", encoding="utf-8") as file:
        file.write(f"restore-file = {c.dir}/backup\n")
    c.local("start", "controller-1")
    gone, wanted = findings(c, "stream_without_replicas", 2)
    assert wanted["subject"]["name"] == "wanted" and "stream gone has no replica left" in objections(c)
    follow(c, gone)
    c.run("weirctl", "shard", "force-recover", "wanted", "0", "--empty", "--accept-loss")
    c.run("weir", "put", "wanted", stdin="after\n")
    wait_green(c)
    assert read(c) == records


# ---- causes ----

def test_a_lack_of_descriptors_is_named(c):
    wait_green(c)
    limits = resource.prlimit(c.pid("broker-1"), resource.RLIMIT_NOFILE)
    resource.prlimit(c.pid("broker-1"), resource.RLIMIT_NOFILE, (16, limits[1]))
    assert "16 file descriptors" in findings(c, "descriptors_exhausted")[0]["what"]
    assert "firewall" not in str(health(c))
    resource.prlimit(c.pid("broker-1"), resource.RLIMIT_NOFILE, limits)
    wait_green(c)


def test_a_lack_of_space_or_inodes_is_named(namespaces, c):
    small, few = move_to_tmpfs(c, "controller-1", "size=64m"), move_to_tmpfs(c, "broker-1", "size=1g,nr_inodes=200")
    try:
        wait_green(c)
        c.run("fallocate", "-l", str(shutil.disk_usage(small).free - (4 << 20)), f"{small}/ballast")
        for i in range(os.statvfs(few).f_favail):
            (few / f"ballast-{i}").touch()
        assert findings(c, "controller_disk_low")[0]["severity"] == "problem"
        assert "broker-1 has 0 of 200 inodes" in findings(c, "inodes_low")[0]["what"]
        for path in *small.glob("ballast"), *few.glob("ballast-*"):
            path.unlink()
        wait_green(c)
    finally:
        c.run("umount", "--lazy", str(small), str(few))


@pytest.mark.cluster(controllers=3, settings=SMALL)
def test_a_controller_behind_a_firewall_hands_over(namespaces, c):
    wait_green(c)
    name = c.active_controller()
    rule = "INPUT", "-p", "tcp", "--dport", setting(c, name, "listen-port"), "-j", "REJECT", "--reject-with", "tcp-reset"
    c.run("iptables", "-w", "-A", *rule)
    c.create("during", 3)
    c.run("weir", "put", "during", stdin="record\n")
    assert name in str(health(c)["findings"])
    c.run("iptables", "-w", "-D", *rule)
    wait_green(c)


@pytest.mark.cluster(controllers=3, settings=SMALL)
@pytest.mark.parametrize("how", ["DROP", "REJECT"])
def test_a_controller_that_a_client_cannot_reach_hands_over_once(namespaces, c, how):
    def block(name):
        c.run("iptables", "-w", "-F", "OUTPUT")
        c.run("iptables", "-w", "-A", "OUTPUT", "-p", "tcp", "--dport", setting(c, name, "listen-port"), "-m", "owner", "--gid-owner", "7311", "-j", how)

    def create(stream):
        c.run("setpriv", "--regid", "7311", "--clear-groups", "weirctl", "stream", "create", stream, "--timeout", "50s")

    wait_green(c)
    block(first := c.active_controller())
    create("first")
    block(second := c.active_controller())
    with ThreadPoolExecutor() as pool:
        waiting = pool.submit(create, "second")
        assert second in findings(c, "clients_cut_off")[0]["what"]
        assert c.active_controller() == second != first
        c.run("iptables", "-w", "-F", "OUTPUT")
        waiting.result()
    wait_green(c)


def test_a_controller_warns_of_a_shortened_history(c):
    warning = "test-history-divisor is"
    assert warning not in c.log("controller-1")
    c.configure("controller-1", "test-history-divisor = 2")
    wait_for("the warning", 30, lambda: f"{warning} 2" in c.log("controller-1"))
    assert "controller-1 has test-history-divisor 2" in findings(c, "history_shortened")[0]["what"]


def test_blocked_aws_ports_are_named(namespaces, c):
    def block(name, how):
        c.run("iptables", "-w", "-A", "INPUT", "-p", "tcp", "--dport", setting(c, name, "kinesis-listen-port"), "-j", how)

    wait_green(c)
    assert health(c)["aws_ports_checked"]
    block("broker-1", "DROP")
    block("broker-3", "REJECT")
    dropped, refused = findings(c, "aws_port_unreachable", 2)
    assert re.search("broker-1 .* timed out", dropped["what"]) and re.search("broker-3 .* refused", refused["what"])
    block("broker-2", "REJECT")
    wait_green(c)
    assert not health(c)["aws_ports_checked"] and "on any broker" in c.run("weirctl", "health", "--timeout", "8s", check=False).stdout


def test_network_faults_are_named_and_an_unreachable_broker_leads_nothing(namespaces, bin_dir):
    with bridged_cluster(bin_dir, controllers=1, deliveries=0, analysts=0, archivists=0, settings=SMALL) as (c, network):
        fill(c, 10, shards=3)
        c.run("weirctl", "leader", "move", "s", "0", "broker-2")
        network.rules("broker-2", "-A", "INPUT", "-p", "tcp", "--dport", setting(c, "broker-2", "listen-port"), "-j", "DROP")
        c.run("weir", "put", "s", stdin="".join(f"{i}\n" for i in range(60)), timeout=40)
        assert "broker-2" not in {shard["leader"] for shard in c.shards("s")}
        assert "unreachable" in findings(c, "broker_unfit")[0]["what"]
        network.heal()
        wait_green(c)

        network.drop("broker-1", "broker-3")
        assert {finding["subject"]["name"] for finding in findings(c, "link_down", 2)} == {"broker-1", "broker-3"}
        network.heal()
        wait_green(c)

        for name in BROKERS:
            network.rules(name, "-A", "INPUT", "-m", "iprange", "--src-range", f"{address(1)}-{address(3)}", "-m", "length", "--length", "1400:", "-j", "DROP")
        assert c.run("weir", "put", "s", "--give-up", "5s", stdin=os.urandom(10000).hex() + "\n", check=False).returncode != 0
        wait_until(lambda: "MTU" in str(health(c)), 10, lambda: str(health(c)), every=0.5)
        network.heal()
        wait_green(c)


@pytest.mark.parametrize("boot", ["another machine\n", ""], ids=["other", "hidden"])
def test_data_in_memory_is_a_finding_on_more_than_one_machine(namespaces, c, tmp_path, boot):
    boot_id, memory = "/proc/sys/kernel/random/boot_id", tmp_path / "memory"
    memory.mkdir()
    (tmp_path / "boot").write_text(boot)
    c.run("mount", "-t", "tmpfs", "tmpfs", memory)
    try:
        c.configure("broker-1", f"data-dir = {memory}/data")
        wait_green(c)
        c.local("term", "broker-1")
        c.run("unshare", "-m", "sh", "-c", f'mount --bind "$0" {boot_id} && exec "$@"', tmp_path / "boot", LOCAL, "start", "broker-1", "--dir", c.dir)
        wait_until(lambda: f"{memory}/data on a memory file system" in str(health(c)), 30, lambda: str(health(c)), every=0.5)
        assert not health(c)["healthy"]
        assert "on a memory file system" in c.run("weirctl", "upgrade", "check", check=False).stdout
        fill(c, 1)
        os.rename(f"{c.dir}/broker-2/data", f"{c.dir}/broker-2/away")
        findings(c, "disk_lost")
        c.run("weir", "put", "s", stdin="the others go on\n")
        expect_throughout(3, lambda: "empty directory" not in str(health(c)), "a replica in memory counts as safe")
    finally:
        c.run("umount", "-l", memory)


def test_a_mount_without_barriers_is_a_finding(namespaces, c, tmp_path):
    disk = tmp_path / "a disk"
    disk.mkdir()
    (tmp_path / "link").symlink_to(disk)
    (tmp_path / "boot").write_text("another machine\n")
    c.run("mkfs.ext4", "-q", "-J", "size=4", tmp_path / "image", "8G")
    c.run("mount", "-o", "loop,noinit_itable", tmp_path / "image", disk)
    try:
        c.configure("broker-1", f"data-dir = {tmp_path}/link/data")
        c.local("term", "broker-1")
        c.run("unshare", "-m", "sh", "-c", 'mount --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@"', tmp_path / "boot",
              LOCAL, "start", "broker-1", "--dir", c.dir)
        for option in "nobarrier", "barrier=0":
            c.run("mount", "-o", f"remount,{option}", disk)
            wait_until(lambda: "/data on a nobarrier file system" in str(health(c)), 30, lambda: str(health(c)), every=0.5)
            assert str(health(c)["findings"]).count("on a nobarrier file system") == 1
            c.run("mount", "-o", "remount,barrier", disk)
            wait_until(lambda: "nobarrier" not in str(health(c)), 30, lambda: str(health(c)), every=0.5)
    finally:
        c.run("umount", "-l", disk)
