#!/usr/bin/env python3
"""What README.md and docs/ tell their readers to type is typed, as it stands there, against a local cluster. Every code block of
theirs is in TYPED, or in OTHERS, which says why it is not typed here. The directories that blocks name are replaced by
temporary ones, and HOME is temporary, too. A block fenced as `output` must match what the block before it prints, apart from
VARIABLE. --main leaves out what needs node.

usage: snippets.py --bin DIR [--main] [--only FILE]"""
import glob
import itertools
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import typing

import npm
from cluster import LOCAL, TREE, Cluster, alone, arguments_of, expect, patient, run_all, wait_until, with_modules
from markdown import blocks

DOCUMENTS = ["README.md"] + sorted(page for page in glob.glob("docs/**/*.md", root_dir=TREE, recursive=True)
                                   if "/decisions/" not in page)


class Typed(typing.NamedTuple):
    file: str
    begins: str  # the block's first characters
    prints: str = ""  # a regular expression that its output has
    before: str = ""  # what the page's reader has done before
    ends: bool = True  # else it is ended with Ctrl-C once it has printed that
    run: str = ""  # of a block that is a program or a file, which is called `typed` then: how it is used
    ready: str = ""  # a command that succeeds once the cluster is in the state that the page assumes


DIRECTORIES = ("/tmp/lake", "/srv/lake", "/srv/archive")  # the reader may have data there
TRADE = """echo '{"ticker": "ACME", "price": 10.5}' | weir put trades"""
TRADES = f"weirctl stream create trades; {TRADE}; for i in $(seq 600); do {TRADE}; sleep 1; done &"
# Parts of an output that differ between runs: timestamps, durations with rates, and the placement of replicas.
VARIABLE = r"\d{4}-\d\d-\d\d \d\d:\d\d:[\d.]+|in [\d.]+ s \([\d,]+|broker-\d( \([abc]\))?"
LAKE = "weirctl stream create clicks --shards 4; mkdir -p /srv/lake"
# Typed at a terminal, at which somebody types q from time to time.
TERMINAL = "set +o pipefail; while sleep 1; do printf q; done | script --quiet --return --command 'bash -e typed' /dev/null"
# The default port may belong to the developer's own weir dev.
ON_A_FREE_PORT = """port=$(python3 -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])')
weir() { exec weir "$@" --port "$port"; }
. ./typed; wait"""
QUERY = """weirctl stream create minutes
cat >app.sql <<'END'
CREATE INPUT trades ("ticker" VARCHAR(8), "price" DOUBLE) FROM STREAM 'trades' FORMAT JSON;
CREATE REFERENCE TABLE companies ("ticker" VARCHAR(8), "name" VARCHAR(32)) FROM FILE 'companies.csv' FORMAT CSV;
CREATE STREAM named (ticker VARCHAR(8), price DOUBLE, company VARCHAR(32));
CREATE PUMP p AS INSERT INTO named SELECT STREAM t."ticker", t."price", c."name"
    FROM trades AS t LEFT JOIN companies AS c ON t."ticker" = c."ticker";
CREATE OUTPUT FROM named TO STREAM 'minutes' FORMAT JSON;
END
echo 'ACME,Acme Incorporated' >companies.csv"""
ON_SALES = "cat sales.sql typed >query.sql; weir sql query.sql --until-now"

TYPED = [
    Typed("README.md", "export PATH=", r"(?m)^hello", run=ON_A_FREE_PORT),
    Typed("README.md", 'eval "$(deploy/local/weir-local env', r'(?ms)^hello$.*"extra".*"extra"'),
    Typed("docs/start.md", 'eval "$(deploy/local/weir-local env'),
    Typed("docs/start.md", "weirctl stream create visits"),
    Typed("docs/start.md", "weir put visits"),
    Typed("docs/start.md", "weir get visits"),
    Typed("docs/start.md", "aws kinesis list-shards"),
    Typed("docs/start.md", "leader="),
    Typed("docs/start.md", "weir consume reports", ready="weirctl upgrade check"),
    Typed("docs/start.md", "echo "),
    Typed("docs/start.md", "mkdir -p build/lake"),
    Typed("docs/start.md", "sort ", ready="grep /pay build/lake/*/*/*/*/visits-raw-*"),
    Typed("docs/start.md", "weir sql"),
    Typed("docs/using/sql.md", "weirctl stream create sales", '"userId":"bob"'),
    Typed("docs/using/sql.md", "CREATE TABLE", run="cp typed sales.sql; weir sql check sales.sql"),
    Typed("docs/using/sql.md", "SELECT window_start", '10:01:00.000","userId":"ann","total":30.00,"large":1', run=ON_SALES),
    Typed("docs/using/sql.md", "SELECT DATE_TRUNC", '"median":30', run=ON_SALES),
    Typed("docs/using/sql.md", "SELECT userId", '"ann","total":40', run=ON_SALES),
    Typed("docs/using/sql.md", "SELECT id, SUM", '"so_far":40.00,"recent":2,"previous":10', run=ON_SALES),
    Typed("docs/using/sql.md", "SELECT id, amount", '"amount":30.00,"place":2', run=ON_SALES),
    Typed("docs/using/sql.md", "SELECT a.id", '"id":1,"next_id":3', run=ON_SALES),
    Typed("docs/using/sql.md", "SELECT id, ship", '(?s)"tag":"gift".*Bonn', run=ON_SALES),
    Typed("docs/using/sql.md", "CREATE STREAM", '"id":3', "weirctl stream create large-sales",
          run="cat typed >>sales.sql; weirctl sql create large sales.sql --from trim-horizon; weir get large-sales --follow --count 2"),
    Typed("docs/using/sql-tables.md", "CREATE TABLE", run="weir sql check typed"),
    Typed("docs/using/analytics.md", "CREATE INPUT", run="weir sql check typed"),
    Typed("docs/using/analytics.md", "weir sql -c", "ACME", TRADES, ends=False),
    Typed("docs/using/analytics.md", "weirctl sql create", "minutes", QUERY),
    Typed("docs/using/analytics.md", '{"table"', "Acme Incorporated", run="weir sql replay app.sql typed"),
    Typed("docs/using/client.md", "weir consume-exec", "a: hello", "weirctl stream create orders --shards 2; echo hello | weir put orders --key a",
          ends=False),
    Typed("docs/using/delivery.md", "weirctl delivery target create lake --folder", "raw", LAKE),
    Typed("docs/using/delivery.md", "weirctl delivery create by-user"),
    Typed("docs/using/columns.md", "weirctl delivery create table"),
    Typed("docs/using/columns.md", "weirctl delivery schema infer", "user string", """echo '{"user": "ann"}' | weir put clicks"""),
    Typed("docs/using/firehose.md", "aws firehose", "DeliveryStreamARN"),
    Typed("docs/using/stream-queues.md", "import boto3", "order 1", "weirctl stream create orders", run="python3 typed"),
    Typed("docs/using/kinesis.md", "import boto3", "hello from Python", run="python3 typed"),
    Typed("docs/using/kinesis.md", "import { KinesisClient", "shardId-", run="cp typed typed.mjs && node typed.mjs"),
    Typed("docs/operating/operations.md", "weirctl health", "take records", run=TERMINAL, ready="weirctl app delete billing; weirctl health"),
    Typed("docs/operating/recovery.md", "weirctl controller backup --out FILE"),
    Typed("docs/operating/security.md", "weirctl key create mary"),
    Typed("docs/operating/iam.md", "weirctl key create bea", "denied"),
    Typed("docs/operating/iam.md", "weirctl iam attach admin", "assumed-role/loader/job1"),
    Typed("docs/reference/policies.md", '{"account"', "orders +allow", run="weirctl iam test typed"),
    Typed("docs/operating/encryption.md", "weirctl stream encrypt orders", before="weirctl stream create orders"),
    Typed("docs/using/topics.md", "weir topic create", "order 7\norder 7"),
    Typed("docs/using/topics.md", "weirctl topic list", "2 confirmed"),
    Typed("docs/using/topics.md", "weirctl topic replay", "order 7"),
    Typed("docs/using/functions.md", "weirctl delivery target create resize", "20 at a time"),
    Typed("docs/using/from-aws.md", "weirctl delivery target create", before="mkdir -p /srv/lake"),
    Typed("docs/using/queues.md", "weir queue create jobs", "resize b.png"),
    Typed("docs/using/queues.md", "echo 'resize c.png'", "done: resize c.png"),
    Typed("docs/using/queues.md", "weir queue create reminders", "1 delayed"),
    Typed("docs/using/queues.md", "weir queue create payments", "a1 close"),
    Typed("docs/using/queues.md", "weir queue create failed", "1 moved"),
    Typed("docs/using/queues.md", "weir queue replay", "1 replayed"),
    Typed("docs/using/sqs.md", "sqs() {", "MD5OfMessageBody"),
    Typed("docs/operating/archive.md", "weirctl delivery target create cold", "payments .* forever", "mkdir -p /srv/archive"),
    Typed("docs/start.md", "weir-local down"),  # last: it removes the cluster
]

OTHERS = {
    ("README.md", "./deploy/local/quickstart"): "installs packages and builds; tests/integration/local_cluster and tests/run are these commands",
    ("docs/using/localstack.md", ""): "tests/system/test_dev_emulation.py, and with Docker tests/deploy/dev_image",
    ("docs/using/dev.md", ""): "starts clusters of its own, or needs Docker: tests/integration/dev.py",
    ("docs/internals/gateway.md", "SERVICE("): "a line of source code: tests/compat/new_service.py",
    ("docs/internals/queues.md", ""): "a diagram, the record format, and a benchmark",
    ("docs/CONTRIBUTING.md", "scripts/setup --tests"): "builds the tree once more",
    ("docs/CONTRIBUTING.md", "tests/run --only"): "is a step of tests/run",
    ("docs/internals/testing.md", "tests/run --full"): "takes hours: tests/runner has the options",
    ("docs/operating/membership.md", "weirctl certificates"): "copies to other machines: tests/system/test_certificates.py",
    ("docs/operating/recovery.md", "weirctl queue give-up"): "needs a damaged ledger: tests/system/test_queue_recovery.py",
    ("docs/using/delivery-targets.md", "[lake]"): "a worker's file: tests/system/test_store_credentials.py",
    ("docs/using/client.md", "cc first.c"): "tests/integration/library.py, with the installed library",
    ("docs/using/client.md", "#include"): "tests/integration/library.py, with the installed library",
    ("docs/using/delivery.md", "export AWS_ACCESS_KEY_ID=…"): "needs an S3-compatible store: tests/integration/delivery.py",
    ("docs/using/delivery.md", "weirctl delivery target create db"): "needs a PostgreSQL server: tests/integration/delivery_targets.py",
    ("docs/operating/install.md", "# On each machine"): "needs three machines: tests/deploy/machines",
    ("docs/operating/install.md", "# On each host"): "needs three hosts with Docker: tests/deploy/hosts",
    ("docs/operating/platforms.md", "tar "): "needs a release: tests/deploy/release",
    ("docs/operating/platforms.md", "useradd "): "needs a machine: tests/deploy/machines",
    ("docs/operating/disks.md", "data-dir"): "a broker's configuration: tests/integration/disks.py",
    ("docs/using/from-aws.md", "account-id"): "needs a new cluster: tests/system/test_moving.py",
    ("docs/using/from-aws.md", "# usage"): "needs KCL: tests/system/test_moving.py",
    ("docs/using/spark.md", ""): "needs Spark: tests/integration/spark.py",
    ("docs/operating/install.md", "docker build"): "needs a Docker Engine: tests/deploy/compose",
    ("docs/operating/install.md", "helm install"): "needs a Kubernetes: tests/deploy/kubelet",
    ("docs/operating/install.md", "listen kinesis"): "a part of HAProxy's configuration",
    ("docs/using/kcl.md", "weir_client_metric_sum_total"): "a line of metrics: tests/integration/tables.py",
    ("docs/using/kinesis.md", "keytool"): "ends in a program of the reader's: tests/integration/aws_libraries.py",
    ("docs/operating/recovery.md", "weirctl shard force-recover"): "accepts the loss of records: tests/integration/repair.py",
    ("docs/operating/restore.md", ""): "loses a cluster: tests/integration/archive_restore.py",
    ("docs/operating/operations.md", "2026-12-23T"): "what `weirctl events` prints: tests/integration/night.py",
    ("docs/reference/performance.md", "tests/bench/all"): "needs other systems, and minutes",
    ("docs/operating/network.md", "# a broker's configuration"): "needs addresses of other networks: tests/integration/doors.py",
    ("docs/operating/network.md", "weirctl endpoint list"): "needs those endpoints: tests/integration/doors.py",
    ("docs/operating/network.md", '{"Version"'): "the policy of such an endpoint: tests/integration/doors.py",
    ("docs/operating/iam.md", "weirctl iam denied"): "tells what somebody has done for days: tests/integration/iam.py",
}


class Reader:
    """Somebody in a copy of the tree, with a shell in the environment of weir-local, whose quickstart's cluster runs."""

    def __init__(self, cluster, home):
        path = os.pathsep.join([os.path.dirname(LOCAL), os.path.dirname(sys.executable), cluster.env["PATH"]])
        self.home, self.env = home, dict(cluster.env, PATH=path, HOME=home)
        for name in ("deploy", "scripts", "client"):
            os.symlink(os.path.join(TREE, name), os.path.join(self.home, name))

    def confined(self, text):
        """The text with DIRECTORIES moved into the reader's home. Fails if it names another directory of this machine."""
        others = [path for path in re.findall(r"""(?<![\w.:/)}*])/(?:tmp|srv|var|etc|opt|usr|home|root|mnt|run|data)\b[^\s"');]*""", text)
                  if path not in DIRECTORIES]
        expect(not others, f"it names {others}: add that to DIRECTORIES")
        return re.sub("|".join(DIRECTORIES), lambda found: self.home + found[0], text)

    def succeeds(self, command):
        return subprocess.run(["bash", "-c", command], cwd=self.home, env=self.env, stdin=subprocess.DEVNULL, capture_output=True,
                              timeout=patient(90), check=False).returncode == 0

    def type(self, typed, block, output):
        """Types the block in a shell that ends at the first line that fails."""
        names_its_endpoint(block)
        if needs_node(typed):
            missing = npm.sdk()
            expect(not missing, missing)
            os.symlink(os.path.join(npm.FOLDER, "node_modules"), os.path.join(self.home, "node_modules"))
        if typed.ready:
            wait_until(lambda: self.succeeds(typed.ready), 90, f"this does not succeed: {typed.ready}", every=0.3)
        with open(os.path.join(self.home, "typed"), "w", encoding="utf-8") as file:
            file.write(self.confined(block.text))
        script = self.confined(f"{{ {typed.before or ':'}\n}} >/dev/null 2>&1\nset -eo pipefail\n" + (typed.run or block.text))
        out = os.path.join(self.home, "out")
        with open(out, "wb") as file:
            process = subprocess.Popen(["bash", "-c", script], cwd=self.home, env=self.env, stdin=subprocess.DEVNULL, stdout=file, stderr=file,
                                       start_new_session=True)
        try:
            wait_until(lambda: process.poll() is not None or (not typed.ends and re.search(typed.prints, self.read(out))), 90,
                       lambda: f"it goes on for ever, and has printed: {self.read(out)[-1500:]}")
            if not typed.ends:
                expect(process.poll() is None, f"it has ended by itself: {self.read(out)[-1500:]}")
                os.killpg(process.pid, signal.SIGINT)
            code = process.wait(patient(60))
            said = self.read(out)
            expect(code == 0 or not typed.ends, f"exit code {code}: {said[-1500:]}")
            expect(re.search(typed.prints, said), f"it does not print {typed.prints}: {said[-1500:]}")
            expect(output is None or stable(said) == stable(output), f"the page shows:\n{output}but it prints:\n{said}")
        finally:
            try:
                os.killpg(process.pid, signal.SIGKILL)
            except ProcessLookupError:
                pass

    @staticmethod
    def read(path):
        with open(path, encoding="utf-8", errors="replace") as file:
            return file.read()


def stable(output):
    return re.sub(VARIABLE, "*", output).split()


def needs_node(typed):
    return "node " in typed.run


def names_its_endpoint(block):
    """Debian's AWS CLI ignores AWS_ENDPOINT_URL: without --endpoint-url it calls Amazon."""
    for command in re.findall(r"(?:^|[\s(])(aws [a-z][^;|&\n]*)", block.text.replace("\\\n", " ")):
        expect("--endpoint-url" in command, f"{block.file}:{block.line}: this has no --endpoint-url: {command[:80]}")


def is_about(key, block):
    return block.file == key[0] and block.text.startswith(key[1])


def whole(every):
    """Each block is in one of the tables, and each line of the tables is about a block."""
    keys = [*TYPED, *OTHERS]
    for block in every:
        expect(any(is_about(key, block) for key in keys), f"{block.file}:{block.line} is new: say in {__file__} how it is typed, or why not")
    for key in keys:
        expect(any(is_about(key, block) for block in every), f"{key[0]} no longer has a block that begins with {key[1]}")
    return f"{len(every)} blocks"


def main():
    found = [block for document in DOCUMENTS for block in blocks(document)]
    outputs = {block: after.text for block, after in itertools.pairwise(found) if after.language == "output"}
    every = [block for block in found if block.language != "output"]
    cases = {f"{block.file}:{block.line}: {typed.begins}": (typed, block, outputs.get(block))
             for typed in TYPED if (block := next((b for b in every if is_about(typed, b)), None))}
    known = "every block of the documents is known"
    options = arguments_of(__doc__, "--only", main=[known, *(name for name, (typed, *_) in cases.items() if not needs_node(typed))])
    with_modules(["boto3", "awscli"], ["boto3", "awscli"])
    alone()
    home = tempfile.mkdtemp(prefix="weir-reader-")
    try:
        with Cluster(options.bin, directory=os.path.join(home, "build", "quickstart")) as cluster:
            reader = Reader(cluster, home)
            tests = [(name, lambda case=case: reader.type(*case)) for name, case in cases.items()]
            return run_all([(known, lambda: whole(every)), *tests], options.only)
    finally:
        shutil.rmtree(home, ignore_errors=True)


if __name__ == "__main__":
    sys.exit(main())
