"""A standby follows the archive, takes over, runs drills, and a replaced site becomes the standby."""
import contextlib
import glob
import json
import os
import pathlib
import re
import signal
import subprocess
import time

import pytest
from console_client import Browser
from harness.archive_cipher import altered, plaintext
from harness.base import Failed, wait_until
from harness.clients import Administrator
from harness.cluster import Cluster
from harness.store import Store
from harness.two_sites import TwoSites, join, two_sites

TAKEOVER = "site takeover --accept-loss"
COPY = """CREATE INPUT i ("n" INTEGER) FROM STREAM 'source' FORMAT JSON; CREATE STREAM o ("n" INTEGER);
    CREATE PUMP p AS INSERT INTO o SELECT STREAM "n" FROM i; CREATE OUTPUT FROM o TO STREAM 'sink' FORMAT JSON;"""


@pytest.fixture
def sites(request, bin_dir):
    marker = request.node.get_closest_marker("cluster")
    with two_sites(bin_dir, **(marker.kwargs if marker else {})) as made:
        yield made


def put(site, stream, *lines, check=True):
    return site.run("weir", "put", stream, "--give-up", "30s" if check else "3s", stdin="".join(f"{line}\n" for line in lines), check=check)


def get(site, stream):
    return site.run("weir", "get", stream, check=False).stdout.split()


def fill(sites):
    sites.a.create("orders", 2)
    sites.ctl(sites.a, "stream encrypt orders --key alias/aws/kinesis")
    put(sites.a, "orders", "one", "two")
    sites.a.run("weir", "queue", "create", "jobs")
    sites.a.run("weir", "queue", "send", "jobs", stdin="job\n")
    sites.wait_saved(sites.a)


def expect_in_console(sites, site, key, stream):
    def is_listed():
        with contextlib.suppress(Failed):
            return stream in json.dumps(Browser(site.env["WEIR_CONSOLE_URL"], key)("GET /streams"))
    site.create(stream, 1)
    sites.wait(site, "the console that has kept running lists a new stream", is_listed, 40)


@pytest.mark.cluster(console=True)
def test_a_standby_takes_over_and_the_old_site_becomes_the_standby(sites):
    a, b, key = sites.a, sites.b, Administrator(sites.a).key
    fill(sites)
    assert "standby" in sites.ctl(b, "stream create other --timeout 2s", check=False).stderr
    other, = sites.wait(a, "the primary sees its standby", lambda: [site for site in sites.status(a)["sites"] if site["is_ready"]])
    assert (other["name"], other["followed_line"]) == ("b", sites.status(a)["line"])
    for site in a, b:
        sites.wait(site, "it is healthy", lambda site=site: not sites.findings(site))
    assert "this site is a standby" in sites.ctl(b, "health").stdout
    assert "--accept-loss" in sites.ctl(b, "site takeover", check=False).stderr
    assert "archive of its own" in sites.ctl(a, "site follow", check=False).stderr
    assert not sites.objects("^claims/")

    a.local("term", "archivist-1")
    put(a, "orders", "unsaved")
    sites.cut_power(a)
    pids = [b.pid(name) for name in sites.processes(b)]
    assert "primary" in sites.ctl(b, TAKEOVER).stdout
    put(b, "orders", "three")
    assert sorted(get(b, "orders")) == ["one", "three", "two"]
    assert "job" in b.run("weir", "queue", "receive", "jobs", "--delete").stdout
    assert [b.pid(name) for name in sites.processes(b)] == pids
    sites.ctl(b, TAKEOVER)
    assert "three" in get(b, "orders")
    expect_in_console(sites, b, key, "made-at-b")

    sites.start(a)
    assert put(a, "orders", "stray", check=False).returncode != 0
    sites.wait_role(a, "replaced")
    assert sites.wait(a, "its loss is counted", lambda: a.json("weirctl", "site", "lost"))["records"] == 1
    assert "1 record and 0 messages" in sites.ctl(a, "site follow", check=False).stderr
    assert "unsaved" in get(a, "orders")
    epochs = pathlib.Path(a.dir, "broker-1/data/epochs")
    epochs.touch()  # a broker writes this file only after many changes of leader
    sites.ctl(a, "site follow --discard")
    assert sites.status(a)["standby"]["followed_line"] == sites.status(b)["line"]
    assert glob.glob(f"{a.dir}/broker-1/data/set-aside-*/epochs") and not epochs.exists()
    assert glob.glob(f"{a.dir}/broker-1/data/set-aside-*/shards/*")
    sites.wait(b, "the new primary sees its standby", lambda: [site["name"] for site in sites.status(b)["sites"] if site["is_ready"]] == ["a"])

    sites.wait_saved(b)
    sites.ctl(a, TAKEOVER)  # beside a primary that still runs
    sites.wait_role(b, "replaced")
    expect_in_console(sites, a, key, "made-at-a")
    assert sorted(get(a, "orders")) == ["one", "three", "two"]
    sites.wait(b, "its loss is counted", lambda: b.json("weirctl", "site", "lost"))
    sites.ctl(b, "site follow")
    assert sites.status(b)["role"] == "standby"
    for site, code in (a, "lost_data_set_aside"), (b, "data_set_aside"):
        sites.wait(site, "it has only its former data", lambda site=site, code=code: set(sites.findings(site)) == {code})


class Flows:
    """A delivery, a subscriber and a SQL application of the primary."""

    def __init__(self, sites, subscriber, tmp_path):
        self.subscriber, self.lake, a = subscriber, tmp_path / "lake", sites.a
        self.admin = Administrator(a)
        self.lake.mkdir()
        for stream in "source", "sink":
            a.create(stream, 1)
        sites.ctl(a, f"delivery target create lake --folder {self.lake}")
        sites.ctl(a, "delivery create raw --stream source --target lake --interval 300ms --from trim-horizon")
        sites.ctl(a, "delivery create paused --stream source --target lake --prefix paused/ --from latest")
        sites.ctl(a, "delivery pause paused")
        (tmp_path / "copy.sql").write_text(COPY)
        sites.ctl(a, f"sql create copy {tmp_path}/copy.sql --from trim-horizon")
        self.topic = self.admin.sns.create_topic(Name="news")["TopicArn"]
        subscriber.subscribe(self.admin.sns, self.topic)

    def delivered(self):
        return {json.loads(line)["n"] for path in self.lake.rglob("*") if path.is_file() and path.suffix != ".part" for line in path.read_text().splitlines()}

    def expect(self, sites, site, n):
        """Passes the number through all three."""
        put(site, "source", json.dumps({"n": n}))
        site.run("weir", "topic", "publish", "news", stdin=f"news-{n}\n")
        sites.wait(site, "the subscriber is called", lambda: any(f"news-{n}" in str(request.body) for request in self.subscriber.requests))
        sites.wait(site, "the record is delivered", lambda: n in self.delivered())
        sites.wait(site, "SQL copies it", lambda: n in self.copied(site))

    @staticmethod
    def copied(site):
        return [json.loads(line)["n"] for line in site.run("weir", "get", "sink", check=False).stdout.splitlines()]


@pytest.mark.cluster(deliveries=1, analysts=1, lag="5s")
def test_deliveries_subscribers_and_sql_go_on_without_a_command_or_a_wait(sites, subscriber, tmp_path):
    flows = Flows(sites, subscriber, tmp_path)
    flows.expect(sites, sites.a, 1)
    sites.wait_saved(sites.a)
    sites.cut_power(sites.a)
    sites.ctl(sites.b, TAKEOVER)
    assert "restore_watching" not in sites.findings(sites.b)
    flows.expect(sites, sites.b, 2)
    assert flows.copied(sites.b) == [1, 2]
    assert {row["name"] for row in sites.b.json("weirctl", "delivery", "list")["deliveries"] if row["state"] == "paused"} == {"paused"}


@pytest.mark.cluster(deliveries=1, analysts=1)
def test_a_drill_disturbs_nothing_and_a_takeover_ends_it(sites, subscriber, tmp_path):
    a, b = sites.a, sites.b
    flows = Flows(sites, subscriber, tmp_path)
    flows.expect(sites, a, 1)
    fill(sites)
    a.local("term", "delivery-1")  # so the drill has something that it could deliver
    put(a, "source", '{"n": 2}')
    a.run("weir", "topic", "publish", "news", stdin="news-2\n")
    sites.wait_saved(a)
    calls, line = len(subscriber.requests), sites.status(a)["line"]

    others = [pathlib.Path(b.dir, path) for path in ("broker-1/data/bulk-exports", "controller-1/data/restore.bak")]
    for path in others:
        path.write_text("an operator's file, whose name begins like one of the server's")
    drill = b.json("weirctl", "site", "drill")
    assert all(path.exists() for path in others)
    assert (drill["role"], drill["last_drill"]["has_passed"], drill["last_drill"]["shards"], drill["last_drill"]["queues"]) == ("drill", True, 4, 1)
    assert sorted(get(b, "orders")) == ["one", "two"]
    assert put(b, "orders", "in the drill", check=False).returncode != 0
    a.local("term", "archivist-1")  # so the primary looks dead
    for command in "archive adopt --yes --accept-loss", "delivery resume raw", "stream delete orders --yes":
        assert "a drill" in sites.ctl(b, f"{command} --timeout 2s", check=False).stderr
    a.local("start", "archivist-1")
    user = b.env | {"WEIR_CERT": f"{b.dir}/certs/user.crt", "WEIR_KEY": f"{b.dir}/certs/user.key"}
    assert b.run("weir", "get", "orders", "--timeout", "2s", env=user, check=False).stdout == ""
    sites.ctl(a, "iam allow certificates read orders")
    assert a.run("weir", "get", "orders", env=user | {"WEIR_BOOTSTRAP": a.env["WEIR_BOOTSTRAP"]}).stdout
    sites.wait(a, "the primary shows the result", lambda: [site["last_drill"] for site in sites.status(a)["sites"]] == [drill["last_drill"]])
    sites.cut_power(b)  # it stays a drill
    sites.start(b)
    sites.wait(b, "only the drill is a finding", lambda: set(sites.findings(b)) == {"site_in_drill"})
    assert (len(subscriber.requests), flows.delivered(), sites.objects("^claims/")) == (calls, {1}, [])
    a.local("start", "delivery-1")
    flows.expect(sites, a, 3)

    assert b.json("weirctl", "site", "follow")["last_drill"] == drill["last_drill"]
    sites.wait(b, "the drill's line is deleted", lambda: {name.split("/")[0] for name in sites.objects("")} == {line, "recovery", "sites"})
    assert not glob.glob(f"{b.dir}/*/data/set-aside-*") and not glob.glob(f"{b.dir}/broker-1/data/shards/*")
    for site in a, b:
        sites.wait(site, "it is healthy", lambda site=site: not sites.findings(site))

    sites.ctl(b, "site drill")
    put(a, "orders", "three")
    sites.wait_saved(a)
    sites.cut_power(a)
    sites.ctl(b, TAKEOVER)
    assert sorted(get(b, "orders")) == ["one", "three", "two"]
    flows.expect(sites, b, 4)


def test_a_drill_finds_a_damaged_archive(sites):
    fill(sites)
    sites.a.local("term", "archivist-1")
    for path in glob.glob(f"{sites.store}/*/*/*/packs/*") + glob.glob(f"{sites.store}/*/*/*/*/*/*.piece"):
        content = pathlib.Path(path).read_bytes()
        pathlib.Path(path).write_bytes(content[:-8] + bytes(8))
    assert "the drill has failed" in sites.ctl(sites.b, "site drill", check=False).stderr
    sites.a.local("start", "archivist-1")
    sites.wait(sites.a, "the primary's health says so", lambda: "standby_drill_failed" in sites.findings(sites.a))


def stages(site, store):
    """What a crash waits for, in the order of a takeover."""
    def has_files(pattern):
        return lambda: glob.glob(f"{site.dir}/{pattern}")
    return {"the claim": lambda: glob.glob(f"{store}/*/*/claims/*"),
            "one controller has the state": has_files("controller-*/data/site-*.state"),
            "one controller has decided": lambda: [path for name in ("decided", "start") for path in glob.glob(f"{site.dir}/controller-*/data/site-{name}")],
            "a broker starts over": lambda: any("so does this broker" in pathlib.Path(path).read_text() for path in glob.glob(f"{site.dir}/broker-*/log")),
            "a shard is restored": has_files("broker-*/data/shards/*")}


@pytest.mark.cluster(standby={"controllers": 3, "archivists": 2})
def test_a_takeover_survives_a_power_cut_at_each_stage(sites):
    b = sites.b
    fill(sites)
    sites.cut_power(sites.a)
    pids = [b.pid(name) for name in sites.processes(b)]
    command = subprocess.Popen(["weirctl", *TAKEOVER.split()], env=b.env)
    for what, is_reached in stages(b, sites.store).items():
        wait_until(is_reached, 90, what, every=0.002)
        command.kill()
        command.wait()
        for pid in pids:
            os.kill(pid, signal.SIGKILL)
        b.local("down")
        sites.start(b)
        pids = [b.pid(name) for name in sites.processes(b)]
    sites.wait(b, "the command succeeds", lambda: sites.ctl(b, TAKEOVER))
    put(b, "orders", "three")
    assert sorted(get(b, "orders")) == ["one", "three", "two"]
    sites.wait(b, "it is healthy", lambda: not sites.findings(b))
    sites.wait(b, "both claims are stored", lambda: len(sites.objects("^claims/")) == 2)
    assert {name[-16:] for name in sites.objects("^claims/")} == {sites.status(b)["line"]}


def test_a_primary_without_its_store_stops_because_it_has_a_standby(sites):
    def wait_limit(site, ms):
        sites.wait(site, f"the limit is {ms} ms", lambda: sites.status(site)["max_behind_ms"] == ms)

    a, b = sites.a, sites.b
    fill(sites)
    wait_limit(a, 300_000)
    sites.wait_saved(a)
    saved_ms = time.time() * 1000
    sites.wait(b, "it has checked that state", lambda: sites.status(b)["standby"]["proven_ms"] > saved_ms + 3000)
    a.local("term", "archivist-1")
    put(a, "orders", "unsaved")
    told = sites.ctl(b, TAKEOVER).stderr
    assert "may be missing here" in told and "until about 5m after it last did" in told
    wait_limit(b, 0)

    sites.cut_power(a)
    for name in a.names():
        a.local("start", name)
    sites.wait_role(a, "behind")
    assert put(a, "orders", "stray", check=False).returncode != 0
    assert "the standby may have taken over" in sites.findings(a)["site_too_far_behind"]["what"]
    sites.ctl(a, "archive set --max-behind off")
    put(a, "orders", "insisted")
    assert "max-behind off" in sites.ctl(a, "archive status", check=False).stdout
    sites.ctl(a, "archive set --max-behind auto")
    wait_limit(a, 300_000)
    a.local("start", "archivist-1")
    sites.wait_role(a, "replaced")
    assert sites.wait(a, "its loss is counted", lambda: a.json("weirctl", "site", "lost"))["records"] == 2


@pytest.mark.cluster(standby={"controllers": 3, "brokers": 4})
def test_processes_that_were_down_join_the_new_primary(sites):
    b, absent = sites.b, ("controller-1", "broker-4")
    fill(sites)
    sites.cut_power(sites.a)
    for name in absent:
        b.local("kill", name)
    sites.ctl(b, TAKEOVER)
    for name in absent:
        b.local("start", name)
    sites.wait(b, "all take part", lambda: "has rejoined, and votes" in sites.ctl(b, "events").stdout and not sites.findings(b))
    b.local("kill", "controller-2")
    b.create("later", 4)
    assert sorted(get(b, "orders")) == ["one", "two"]


@pytest.mark.cluster(follows=False)
def test_new_machines_restore_a_lost_cluster_without_a_standby(sites):
    b = sites.b
    fill(sites)
    sites.cut_power(sites.a)
    assert "weirctl site follow" in sites.ctl(b, TAKEOVER, check=False).stderr
    assert "no target far" in sites.ctl(b, "site follow --target far", check=False).stderr
    b.create("mine", 1)
    assert "only an empty cluster" in sites.follow(check=False).stderr
    sites.ctl(b, "stream delete mine --yes")
    assert "no state below wrong/" in sites.wait(b, "the stream is gone", lambda: (text := sites.ctl(
        b, "site follow --target far --prefix wrong", check=False).stderr) and "empty" not in text and text)
    assert "not ready" in sites.ctl(b, TAKEOVER, check=False).stderr
    sites.follow("--name", "spare", check=False)
    assert sites.ctl(b, TAKEOVER).stdout.startswith("site         spare\nrole         primary")
    assert sorted(get(b, "orders")) == ["one", "two"]


@pytest.mark.cluster(settings=["groups-per-dir=2"])
def test_a_primary_switches_to_a_standby_of_its_own_name(sites):
    a, b = sites.a, sites.b
    fill(sites)
    sites.ctl(b, TAKEOVER)
    sites.wait_role(a, "replaced")
    sites.ctl(a, "site follow --name b --discard")
    sites.wait(b, "the primary sees its standby", lambda: [site["is_ready"] for site in sites.status(b)["sites"]] == [True])
    sites.ctl(b, "site switch b")
    assert "--name" in sites.ctl(b, "site follow", check=False).stderr
    sites.wait(a, "the records are back", lambda: sites.status(a)["role"] == "primary" and sorted(get(a, "orders")) == ["one", "two"])
    assert sites.status(b)["role"] == "replaced"


def test_a_switch_is_refused_while_two_standbys_have_one_name(sites, bin_dir):
    a = sites.a
    with Cluster(bin_dir, controllers=1, deliveries=0, analysts=0) as twin:
        join(twin, a)
        TwoSites(a, twin, sites.store).follow()
        sites.wait(a, "health names the cause", lambda: "two standbys" in sites.findings(a).get("standby_not_ready", {}).get("what", ""))
        assert sites.ctl(a, "site switch b", check=False).returncode != 0
        sites.ctl(twin, "site follow --name c")
        sites.wait(a, "both are ready", lambda: [site["is_ready"] for site in sites.status(a)["sites"]] == [True, True])
        assert sites.status(a)["role"] == "primary"


def test_the_standby_keeps_its_own_address_and_keys_for_the_store(bin_dir, subscribers):
    def create_target(site, name, server, key):
        site.run("weirctl", "delivery", "target", "create", name, "--s3", f"http://127.0.0.1:{server.server_port}", "--path-style",
                 env=site.env | {"AWS_ACCESS_KEY_ID": key, "AWS_SECRET_ACCESS_KEY": f"secret of {key}"})

    store, options = Store(), {"controllers": 1, "deliveries": 0, "analysts": 0}
    near, far = subscribers(store.respond), subscribers(store.respond)
    with Cluster(bin_dir, **options) as a, Cluster(bin_dir, **options) as b:
        sites = TwoSites(a, b, None)
        join(b, a)
        create_target(a, "store", near, "KEYOFA")
        create_target(b, "far", far, "KEYOFB")
        sites.ctl(a, "archive set --target store --bucket weir --lag 1s --all --allow-clear")
        fill(sites)
        sites.ctl(b, "site follow --target far --bucket weir")
        sites.ctl(b, "site drill")
        sites.ctl(b, "site follow")
        sites.cut_power(a)
        calls = len(near.requests)
        sites.ctl(b, TAKEOVER)
        put(b, "orders", "three")
        sites.wait_saved(b)
        assert sorted(get(b, "orders")) == ["one", "three", "two"]
        assert len(near.requests) == calls and all("KEYOFB" in request.headers["Authorization"] for request in far.requests)


def test_both_sites_say_what_is_wrong_with_the_standby(sites):
    def expect(code, *where):
        for site in where:
            finding = sites.wait(site, f"health has {code}", lambda site=site: sites.findings(site).get(code))
        return finding["what"]

    a, b, key = sites.a, sites.b, pathlib.Path(sites.b.dir, "cluster-key")
    fill(sites)
    right = key.read_text()
    key.write_text("ab" * 32)
    b.configure("controller-1", "")
    assert "cluster-key-file" in expect("standby_not_ready", a, b)
    assert sites.ctl(b, TAKEOVER, check=False).returncode != 0 and not sites.objects("^claims/")
    key.write_text(right)
    b.configure("controller-1", "")

    a.local("term", "archivist-1")
    newest = max(glob.glob(f"{sites.store}/*/*/*/state/*"))
    body = pathlib.Path(newest).read_bytes()
    state = subprocess.run(["zstd", "-dc"], input=plaintext(a, newest, body), check=True, capture_output=True).stdout
    pathlib.Path(newest).write_bytes(altered(a, newest, body, re.sub(rb"software weir \d", b"software weir 9", state, count=1)))
    assert "the primary 9." in expect("standby_too_old", b)
    expect("standby_behind", b)
    sites.wait(b, "the report has both", lambda: sites.status(b)["standby"]["is_behind"])
    time.sleep(5)  # for its upload
    b.local("term", "archivist-1")
    a.local("start", "archivist-1")
    expect("standby_behind", a)
    expect("standby_too_old", a)
    expect("standby_silent", a, b)
    assert "a takeover would lose" not in sites.ctl(a, "site status").stdout
    sites.ctl(a, "site forget b")
    assert not sites.findings(a) and not sites.objects("^sites/")
    sites.wait(a, "it no longer depends on the store", lambda: sites.status(a)["max_behind_ms"] == 0)
    b.local("start", "archivist-1")
    sites.wait(a, "the standby reports again", lambda: [site["is_ready"] and not site["is_behind"] for site in sites.status(a)["sites"]] == [True])


@pytest.mark.main
def test_certificates_for_a_second_site(bin_dir, tmp_path):
    def certificates(*words):
        return subprocess.run([f"{bin_dir}/weirctl", "certificates", "--out", tmp_path, *words], capture_output=True, text=True, check=False)

    assert "first site" in certificates("--site", "b", "10.2.0.1").stderr
    assert certificates("10.1.0.1,10.1.0.2,10.1.0.3").returncode == 0
    with open(tmp_path / "10.1.0.2/cluster-key", "a", encoding="ascii") as file:  # a rotation
        file.write("\n" + "cd" * 32)
    first = {path: path.read_bytes() for path in tmp_path.rglob("*") if path.is_file()}
    assert "a site's name" in certificates("--site", "../b", "10.2.0.1").stderr
    assert "site follow" in certificates("--site", "b", "10.2.0.1,10.2.0.2,10.2.0.3").stdout
    assert certificates("--site", "b", "10.2.0.1,10.2.0.4").returncode == 0
    assert first == {path: path.read_bytes() for path in first}
    second = tmp_path / "sites/b/10.2.0.1"
    for name in "ca.crt", "cluster-key":
        assert (second / name).read_bytes() == first[tmp_path / "10.1.0.2" / name]
    assert "id = 1\nsite = b\ncontrollers = 1=10.2.0.1:7301,2=10.2.0.2:7301,3=10.2.0.3:7301\n" in (second / "controller.conf").read_text()
    assert "id = 4\n" in (tmp_path / "sites/b/10.2.0.4/broker.conf").read_text()
    subprocess.run(["openssl", "verify", "-CAfile", tmp_path / "authority/ca.crt", second / "broker-1.crt"], check=True)
    text = subprocess.run(["openssl", "x509", "-text", "-in", second / "broker-1.crt"], check=True, capture_output=True, text=True).stdout
    assert f"spiffe://{(tmp_path / 'authority/cluster').read_text().strip()}/broker/broker-1" in text
    assert not list((tmp_path / "sites").rglob("ca.key"))
