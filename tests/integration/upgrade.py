#!/usr/bin/env python3
"""usage: upgrade.py BIN [NAME]: a cluster of each release in tests/compat/releases, under load of native clients and of boto3, is
upgraded process by process to the programs in BIN. No request fails, nothing is lost or doubled. Then a broker and a controller go
back and forth again. Where a format has changed they may be refused instead: a broker of ecd3ef3 because the cluster has users and
policies by then, which it does not know. What an older controller does not know is refused as long as there is one, and users and
policies wait for the last broker, too, as do queues. With NAME, only the cases that have it in their names run.

old_programs.py builds the releases. Where the history does not have one (a shallow clone, a tarball) its cases are skipped."""
import collections
import hashlib
import itertools
import json
import os
import shlex
import signal
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
from cluster import LOCAL, Cluster, expect, patient, run_all, wait_until  # noqa: E402
from harness.load import Load  # noqa: E402
from harness.steady_load import Native, Sdk  # noqa: E402
from iam import World, certificate, put, refused  # noqa: E402
from kinesis_api import with_boto3  # noqa: E402
from old_programs import includes, programs_of, releases  # noqa: E402

BIN = os.path.abspath(sys.argv[1] if len(sys.argv) > 1 else "build/release/bin")
BEFORE_RIGHTS, WITH_RIGHTS = "ecd3ef3", "557dabd"  # the last release without users and policies, and the first with them


# ---- going there and back ----

def program_of(cluster, name):
    return os.readlink(f"/proc/{cluster.local('pid', name).strip()}/exe")


def expect_programs(cluster, directory, names):
    for name in names:
        expect(program_of(cluster, name) == os.path.realpath(os.path.join(directory, "weir-" + name.split("-")[0])),
               f"{name} runs {program_of(cluster, name)}, not that of {directory}")


def contents(directory):
    """What a directory's files are, but for what each start begins anew: the count of starts, and locks."""
    found = {}
    for root, _, files in os.walk(directory):
        for name in files:
            path = os.path.join(root, name)
            if name not in ("boot", "lock"):
                with open(path, "rb") as file:
                    found[os.path.relpath(path, directory)] = hashlib.sha256(file.read()).hexdigest()
    return found


def wait_for_progress(loads, lines=50):
    """Until every native load has had so many more lines acknowledged."""
    goals = [(load, load.acks.count + lines) for load in loads]
    wait_until(lambda: all(load.acks.count >= goal for load, goal in goals), 60, "the native clients go on")


def go_back(cluster, name, old, new, loads, may_refuse):
    """One process runs the older program again; or the older one says that it does not know what the newer ones have made, changes
    nothing, and the newer one goes on. Then forward."""
    result = subprocess.run([LOCAL, "restart", name, "--bin", old, "--dir", cluster.dir], capture_output=True, text=True,
                            timeout=patient(150), check=False)
    if result.returncode == 0:
        expect_programs(cluster, old, [name])
        wait_for_progress(loads)
        cluster.local("restart", name, "--bin", new)
        expect_programs(cluster, new, [name])
        return f"{name} went back and forth"
    last = cluster.log(name).splitlines()[-1]
    expect(may_refuse, f"{name} cannot go back although no format has changed: {result.stderr}{last}")
    reasons = ("this cluster uses IAM policies", "this cluster has queues") if name.startswith("broker") else (
        "newer Weir", "newer version")
    expect(any(reason in last for reason in reasons), f"{name} does not run with the older program: {result.stderr}{last}")
    before = contents(os.path.join(cluster.dir, name, "data"))
    again = subprocess.run([os.path.join(old, "weir-" + name.split("-")[0]), "--config", os.path.join(cluster.dir, name, "config")],
                           capture_output=True, text=True, timeout=patient(30), check=False)
    # A controller that can open its directory runs until the first command that it does not know.
    met_command = name.startswith("controller") and "has a command that this version does not know" in again.stderr
    expect(again.returncode in ((1, 75) if met_command else (1,)), f"the older program exits with {again.returncode}: {again.stderr}")
    # A broker knows its disk, and works on it until the controllers turn it away. The readers see that its records are whole.
    expect(name.startswith("broker") or met_command or contents(os.path.join(cluster.dir, name, "data")) == before,
           f"{name}: the older program changed what it does not know")
    cluster.local("start", name)
    expect_programs(cluster, new, [name])
    wait_safe(cluster)
    return f"{name} cannot go back, as the older program says ({last.split('weir-')[-1][:120]})"


def check(cluster):
    """What `weirctl upgrade check` of the newer tools says: exit code and JSON."""
    result = cluster.run(os.path.join(BIN, "weirctl"), "upgrade", "check", "--json", check=False)
    expect(result.returncode in (0, 1), f"upgrade check: {result}")
    return result.returncode, json.loads(result.stdout)


def wait_safe(cluster, seconds=60):
    said = {}

    def is_safe():
        code, answer = check(cluster)
        said.update(answer)
        return code == 0

    wait_until(is_safe, seconds, lambda: f"not safe after {seconds} s: {said['reasons']}", every=0.2)
    return said


def formats_written(said):
    return {(f["name"], f["writes"]) for process in said["processes"] for f in process["formats"]}


def expect_formats(said):
    """Every process tells what it writes and reads, as docs/operating/upgrades.md has it."""
    for process in said["processes"]:
        kind = process["name"].split("-")[0]
        names = {f["name"] for f in process["formats"]}
        wanted = {"protocol", "journal", "directory", "batch"} if kind == "broker" else {"protocol", "raft-log", "state", "backup"}
        expect(wanted <= names, f"{process['name']} tells its formats: {sorted(names)}")
        expect(all(0 < f["oldest"] <= f["writes"] for f in process["formats"]), f"formats of {process['name']}: {process['formats']}")


class Rights(Load):
    """Tries at every broker, again and again, what a stream's policy denies to a key and its session, and what it does not; and puts
    with a user's certificate, which only a release with rights holds to policies."""

    def __init__(self, cluster, has_rights):
        super().__init__()
        self.cluster, self.answers = cluster, collections.Counter()
        world, made = World(cluster), cluster.json("weirctl", "key", "create", "--name", "bob")
        key = made["access_key_id"], made["secret_access_key"]
        made = json.loads(cluster.run("weirctl", "key", "session", "--json",
                                      env=dict(cluster.env, AWS_ACCESS_KEY_ID=key[0], AWS_SECRET_ACCESS_KEY=key[1])).stdout)
        session = made["AccessKeyId"], made["SecretAccessKey"], made["SessionToken"]
        self.clients = [world.client("kinesis", who, broker, attempts=1) for who in (key, session) for broker in range(3)]
        for stream in ("open", "closed"):
            cluster.create(stream, 1)
        arn = "arn:aws:kinesis:us-east-1:000000000000:stream/closed"
        world.client("kinesis").put_resource_policy(ResourceARN=arn, Policy=json.dumps({"Version": "2012-10-17", "Statement": [
            {"Effect": "Deny", "Principal": {"AWS": "*"}, "Action": "kinesis:Put*", "Resource": arn}]}))
        self.native = certificate(cluster)
        self.wanted = {("open", "allowed"), ("closed", "AccessDeniedException"), ("native", "denied" if has_rights else "allowed")}
        wait_until(lambda: set(self.attempts()) == self.wanted, 60, lambda: f"before the upgrade: {set(self.attempts())}")
        self.repeat(0.05, lambda _: self.answers.update(self.attempts()))

    def attempts(self):
        from botocore.exceptions import BotoCoreError, ClientError
        for client, stream in itertools.product(self.clients, ("open", "closed")):
            try:
                put(client, stream)
                yield stream, "allowed"
            except ClientError as problem:
                if problem.response["ResponseMetadata"]["HTTPStatusCode"] < 500:
                    yield stream, problem.response["Error"]["Code"]
            except BotoCoreError:
                pass  # this broker restarts
        result = self.cluster.run("weir", "put", "closed", stdin="1\n", env=self.native, check=False)
        yield "native", "allowed" if result.returncode == 0 else "denied" if "not authorized" in result.stderr else result.stderr

    def verdict(self):
        self.finish()
        expect(set(self.answers) == self.wanted, f"rights have changed: {self.answers}")
        return f"{self.answers.total()} calls were judged as before"


def use_queues(cluster, old):
    """One of SQS, and one over a stream that the older release has begun. Older tools do not see their ledgers."""
    sqs = World(cluster).client("sqs")
    url = sqs.create_queue(QueueName="jobs")["QueueUrl"]
    sqs.send_message(QueueUrl=url, MessageBody="first")
    expect(sqs.receive_message(QueueUrl=url)["Messages"][0]["Body"] == "first", "the queue has another message")
    cluster.run("weir", "queue", "create", "orders/work", "--from", "oldest")
    stored = set(cluster.run("weir", "get", "orders", "--from", "oldest", "--quiet").stdout.splitlines())
    received = []

    def has_all():
        received.extend(cluster.run("weir", "queue", "receive", "orders/work", "--count", "500").stdout.splitlines())
        return stored <= set(received)

    wait_until(has_all, 60, lambda: f"the queue has {len(received)} of the stream's {len(stored)} records")
    expect(len(received) == len(set(received)) >= len(stored) > 0, "the queue has records twice")
    listed = cluster.run(os.path.join(old, "weirctl"), "stream", "list", "--json").stdout
    expect("orders" in listed and "ledger" not in listed, f"the older tools list {listed}")
    return f"a queue has the {len(stored)} records of a stream"


def empty_controllers_are_refused(c):
    """The upgrade has given the cluster an origin."""
    controllers, brokers = c.names()[:c.controllers], c.names()[c.controllers:]
    for name in c.names():
        c.local("kill", name)
    for name in controllers:
        os.rename(os.path.join(c.dir, name, "data"), os.path.join(c.dir, name, "unmounted"))
    for name in c.names():
        c.local("start", name)
    wait_until(lambda: all("another origin" in c.log(name) for name in brokers), 30, "the brokers refuse empty controllers")


def an_older_cluster_is_upgraded_under_load(release):
    old = programs_of(release)
    with Cluster(old) as c:
        for stream in ("orders", "returns", "clicks"):
            c.create(stream, 6 if stream == "clicks" else 3)
            c.wait_in_sync(stream)
        expect_programs(c, old, c.names())
        loads = [Native(c, "orders", "older", bin_dir=old, rate=50)]
        loads.append(Native(c, "returns", "newer", bin_dir=BIN, rate=50))
        rights, sdk = Rights(c, includes(release, WITH_RIGHTS)), Sdk(c, "clicks")
        wait_for_progress(loads, 100)
        before = wait_safe(c)
        began = time.monotonic()
        said = c.local("rolling-restart", "--bin", BIN)
        took = time.monotonic() - began
        names = c.names() + [name for kind in ("delivery", "analyst", "archivist") for name in c.workers(kind)]
        expect(said.count("restarted") == len(names), f"{names} are upgraded: {said}")
        c.bin = BIN
        c.load_env()
        expect_programs(c, BIN, names)
        after = wait_safe(c)
        expect_formats(after)
        may_refuse = formats_written(after) != formats_written(before)
        c.run("weirctl", "iam", "show", "certificates")  # there are users and policies now
        sdk.stop()  # a broker that is turned away is gone for longer than an SDK with one endpoint tries
        back = [go_back(c, "broker-1", old, BIN, loads, may_refuse)]
        follower = next(n for n in c.names() if n.startswith("controller") and n != c.active_controller())
        back.append(go_back(c, follower, old, BIN, loads, may_refuse))
        back.append(use_queues(c, old))
        wait_for_progress(loads)
        back.insert(0, rights.verdict())
        for load in loads:
            load.end()
        empty_controllers_are_refused(c)
        c.no_reports()
        return (f"upgraded in {took:.1f} s; {'; '.join(back)}\n    " + "\n    ".join(
            f"{load.name} native client: {load.figures()}" for load in loads) + "\n    " + sdk.figures())


# ---- what is new waits for the last controller, and users and policies for the last broker ----

def define(cluster, name):
    """A change that ecd3ef3 does not know."""
    return cluster.run(os.path.join(BIN, "weir-define"), name, check=False)


def expect_refused(cluster, holder, why):
    """Nothing new is proposed for the sake of `holder`."""
    results = []

    def names_the_holder():  # once all have met again; but done it is never
        results.append(define(cluster, "refused"))
        expect(results[-1].returncode != 0, f"{holder} {why}, and nobody minds")
        return f"{holder} {why}" in results[-1].stderr

    wait_until(names_the_holder, 30, lambda: f"what is new waits for {holder}: {results[-1]}", every=0.5)


def wait_for_success(command, seconds, what):
    """Runs command() until the process that it returns has exited with 0."""
    results = []

    def succeeds():
        results.append(command())
        return results[-1].returncode == 0

    wait_until(succeeds, seconds, lambda: f"{what}: {results[-1]}", every=0.2)


def expect_done(cluster, name, seconds=30):
    """It works, at the latest when all controllers have met again."""
    wait_for_success(lambda: define(cluster, name), seconds, f"define {name}")


def use_programs(cluster, directory):
    """What is started from now on is of that directory."""
    path = os.path.join(cluster.dir, "cluster")
    with open(path, encoding="utf-8") as file:
        lines = file.read().splitlines()
    with open(path, "w", encoding="utf-8") as file:
        file.writelines(f"bin={shlex.quote(directory)}\n" if line.startswith("bin=") else line + "\n" for line in lines)


def wait_active(cluster, seconds=30):
    wait_for_success(lambda: cluster.run("weirctl", "cluster", "status", "--json", "--timeout", "2s", check=False), seconds,
                     "a controller is active")
    return cluster.active_controller()


def expect_no_rights(cluster, why, timeout="2s"):
    result = cluster.run(os.path.join(BIN, "weirctl"), "iam", "show", "certificates", "--timeout", timeout, check=False)
    expect(result.returncode != 0 and why in result.stderr, f"users and policies wait, as {why}: {result}")


def rights_wait_for_an_older_broker(cluster, old):
    """Also while it is away: it comes back as it was, and is let in."""
    for name in ("broker-2", "broker-3"):
        cluster.local("restart", name, "--bin", BIN)
    cluster.local("term", "broker-1")
    expect_no_rights(cluster, "broker-1 is down and may run an older version")
    use_programs(cluster, old)
    cluster.local("start", "broker-1")
    wait_safe(cluster)
    expect_programs(cluster, old, ["broker-1"])
    with ThreadPoolExecutor() as pool:  # the cause is named even if the last attempt gets no response
        controllers = [int(cluster.local("pid", f"controller-{i}")) for i in (1, 2, 3)]
        call = pool.submit(expect_no_rights, cluster, "broker-1 runs an older version", "4s")
        time.sleep(3)
        for pid in controllers:
            os.kill(pid, signal.SIGSTOP)
    for pid in controllers:
        os.kill(pid, signal.SIGCONT)
    call.result()
    wait_safe(cluster)
    cluster.local("restart", "broker-1", "--bin", BIN)
    cluster.run(os.path.join(BIN, "weirctl"), "iam", "show", "certificates")


def what_an_older_controller_does_not_know_waits():
    old = programs_of(BEFORE_RIGHTS)
    with Cluster(old, brokers=3) as c:
        c.create("orders", 3)
        c.wait_in_sync("orders")
        first = c.active_controller()
        other, last = (f"controller-{i}" for i in (1, 2, 3) if f"controller-{i}" != first)
        for name in (other, first):
            c.local("restart", name, "--bin", BIN)
        if wait_active(c) == last:
            c.local("restart", last, "--bin", old)
        active = wait_active(c)
        expect(active != last, f"a newer controller is active, not {active}")
        expect_programs(c, old, [last])
        pid = c.local("pid", last)
        older = "runs an older version, which does not know this change: upgrade it first"
        expect_refused(c, last, older)
        lines = c.log(active).count("upgrade: what is new since then waits")
        expect_refused(c, last, older)
        expect(c.log(active).count("upgrade: what is new since then waits") == lines > 0, f"{active} says for whom it waits, once")
        c.create("returns", 2)  # what has always been goes on
        c.wait_in_sync("returns")
        wait_safe(c)
        expect(c.local("pid", last) == pid, f"{last} goes on")

        def restart_the_others():
            for name in (first, other):
                c.local("term", name)
                c.local("start", name)
                wait_active(c)

        c.local("term", last)
        use_programs(c, BIN)
        restart_the_others()
        expect_refused(c, last, "has not connected yet and may run an older version")
        c.local("start", last)
        expect_done(c, "first")
        c.local("term", last)
        expect_done(c, "second", seconds=5)  # its word counts while it is away
        restart_the_others()
        expect_done(c, "restarted")  # the replicated state says that all have reached the version
        c.create("clicks", 2)
        c.local("start", last)
        expect_done(c, "third")
        wait_safe(c)
        rights_wait_for_an_older_broker(c, old)
        c.no_reports()
        return f"{last} was the older one"


def queues_wait_for_the_last_process():
    old = programs_of(WITH_RIGHTS)
    with Cluster(old) as c:
        def create():
            return c.run(os.path.join(BIN, "weir"), "queue", "create", "jobs", check=False)

        def waits_for(why):
            wait_until(lambda: why in create().stderr, 30, lambda: f"queues do not wait, although {why}: {create()}", every=0.5)

        for name in ("broker-2", "broker-3"):
            c.local("restart", name, "--bin", BIN)
        c.create("orders", 1)
        kinesis, arn = World(c).client("kinesis", broker=1), "arn:aws:kinesis:us-east-1:000000000000:"
        error = refused(kinesis.create_queue, QueueName="a", StreamConfigurationList=[{"StreamARN": arn + "stream/orders"}])
        expect("upgrade of all controllers" in error["Message"], f"a queue under older controllers: {error}")
        error = refused(kinesis.describe_queue, QueueARN=arn + "queue/a")
        expect(error["Code"] == "ResourceNotFoundException", f"a newer broker under older controllers: {error}")
        for name in c.names()[:3]:
            c.local("restart", name, "--bin", BIN)
        waits_for("broker-1 runs an older version, which does not know queues")
        c.local("term", "broker-1")
        waits_for("broker-1 is away and may run an older version")
        use_programs(c, BIN)
        c.local("start", "broker-1")
        wait_safe(c)
        wait_for_success(create, 30, "a queue is created")
        wait_safe(c)
        said = go_back(c, "broker-1", old, BIN, [], may_refuse=True)
        expect("this cluster has queues" in said, said)
        c.no_reports()


def main():
    with_boto3()
    Cluster.journal_file_bytes = None
    tests = [(f"a cluster of {release} is upgraded under load", lambda release=release: an_older_cluster_is_upgraded_under_load(release))
             for release in releases()]
    tests.append((f"what a controller or broker of {BEFORE_RIGHTS} does not know waits for its upgrade",
                  what_an_older_controller_does_not_know_waits))
    tests.append((f"queues wait for the last process of {WITH_RIGHTS}", queues_wait_for_the_last_process))
    return run_all(tests, sys.argv[2] if len(sys.argv) > 2 else "")


if __name__ == "__main__":
    sys.exit(main())
