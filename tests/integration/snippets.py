#!/usr/bin/env python3
"""Types the examples of README.md and docs/ as they stand there. Each page gets a new local cluster, and its blocks are typed in order.

A block that is followed by one fenced as `output` is typed into a shell, and must print that. White space and VARIABLE are ignored, and
"…" stands for any text. Every other block, and one that needs more than a shell, is in TYPED, or in OTHERS, which says why it is not
typed here. HOME and the directories that blocks name are temporary. --main types only the README and the tutorial.

usage: snippets.py --bin DIR [--main] [--only FILE]"""
import contextlib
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
from opentofu import running_provider
from tools import PREFIXES, tool

DOCUMENTS = ["README.md"] + sorted(page for page in glob.glob("docs/**/*.md", root_dir=TREE, recursive=True)
                                   if "/decisions/" not in page)
MAIN = ("README.md", "docs/start.md")


class Typed(typing.NamedTuple):
    file: str
    begins: str  # the block's first characters
    prints: str = ""  # a regular expression that its output has
    before: str = ""  # what the page's reader has done before
    ends: bool = True  # else it is ended with Ctrl-C once it has printed that
    run: str = ""  # of a block that is a program or a file, which is called `typed` then: how it is used
    ready: str = ""  # a command that succeeds once the cluster is in the state that the page assumes
    settles: bool = False  # the page says to wait before it, so it is repeated until it prints its output


DIRECTORIES = ("/tmp/lake", "/tmp/archive")  # the reader may have data there
TRADE = """echo '{"ticker": "ACME", "price": 10.5}' | weir put trades"""
TRADES = f"weirctl stream create trades; {TRADE}; for i in $(seq 600); do {TRADE}; sleep 1; done &"
# Parts of an output that differ between runs.
VARIABLE = "|".join([
    r"(?!2026-03-0)\d{4}-\d\d-\d\d[ T]\d\d:\d\d:[\d.]+",  # times, except those in the examples' records
    r"\d{4}/\d\d/\d\d/\d\d/", r"\d{4}(-\d\d){5}",  # times in the names of objects
    r"in [\d.]+ s \([\d,]+", r"\b\d+(\.\d)? (s|ms)\b", r"\d+% CPU", r"[\d.]+ ([KMGT]iB|B|bytes)\b",
    r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", r"127\.0\.0\.1:\d+", r"broker-\d( \([abc]\))?"])
# Typed at a terminal, at which somebody types q from time to time.
TERMINAL = "set +o pipefail; while sleep 1; do printf q; done | script --quiet --return --command 'bash -e typed' /dev/null"
# The default port may belong to the developer's own weir dev.
FREE_PORT = """port=$(python3 -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])')
weir() { case "$1 $2" in "dev env" | "dev reset") command weir "$@" --port "$port" ;; dev*) exec weir "$@" --port "$port" ;; *) command weir "$@" ;; esac; }
unset AWS_ENDPOINT_URL_KINESIS
"""
ON_A_FREE_PORT = FREE_PORT + ". ./typed; wait"
# Each line is typed beside a running weir dev, and must delete a stream.
EACH_LINE_RESETS = FREE_PORT + """weir dev >weir-dev.log &
eval "$(weir dev env)"
while read -r line <&3; do
    weir stream create left-over
    eval "$line"
    if weir stream describe left-over; then exit 1; fi
done 3<typed
kill $!; wait"""
KAFKA, DETAILS = "docs/using/kafka.md", "docs/using/record-details.md"
WITH_KAFKA = KAFKA, DETAILS, "docs/reference/kafka.md"  # their clusters have Kafka's ports, also for the last release's pages
QUERY = """cat >app.sql <<'END'
CREATE INPUT trades ("ticker" VARCHAR(8), "price" DOUBLE) FROM STREAM 'trades' FORMAT JSON;
CREATE REFERENCE TABLE companies ("ticker" VARCHAR(8), "name" VARCHAR(32)) FROM FILE 'companies.csv' FORMAT CSV;
CREATE STREAM named (ticker VARCHAR(8), price DOUBLE, company VARCHAR(32));
CREATE PUMP p AS INSERT INTO named SELECT STREAM t."ticker", t."price", c."name"
    FROM trades AS t LEFT JOIN companies AS c ON t."ticker" = c."ticker";
CREATE OUTPUT FROM named TO STREAM 'minutes' FORMAT JSON;
END
echo 'ACME,Acme Incorporated' >companies.csv"""
ON_SALES = "cat sales.sql typed >query.sql; weir sql query.sql --until-now"
# The store has all that was put before the first look.
UPLOADED = """test -s asked || date +%s%3N >asked; now=$(date +%s%3N); status=$(weirctl archive status --json)
test "$(jq .state_bytes <<<"$status")" -gt 0 && test $((now - $(jq .lag_ms <<<"$status"))) -gt "$(cat asked)"
"""
PYTHON = "python3 typed"

TYPED = [
    Typed("docs/start.md", 'eval "$(deploy/local/weir-local env'),
    Typed("docs/start.md", "weir consume reports", ready="weirctl upgrade check"),
    Typed("docs/start.md", "mkdir -p build/lake"),
    Typed("docs/start.md", "sort ", settles=True),
    Typed("docs/start.md", "weir topic create", "MessageId"),
    Typed("docs/start.md", "weir-local down"),

    Typed("docs/using/setup-files.md", "streams:", run="cp typed weir.yaml"),
    Typed("docs/using/setup-files.md", "targets:", "1 to create", run="STORE_URL=https://127.0.0.1:9 STORE_KEY_ID=id weirctl plan typed || test $? = 7"),

    Typed("docs/internals/sql.md", "CREATE TABLE", run="cp typed totals.sql"),

    Typed("docs/operating/archive.md", "mkdir"),
    Typed("docs/operating/archive.md", "weirctl archive status", settles=True),
    Typed("docs/operating/archive.md", "weirctl archive set --lag"),
    Typed("docs/operating/install.md", "weirctl health", ready="weirctl health"),
    Typed("docs/operating/membership.md", "weirctl stream create"),
    Typed("docs/operating/membership.md", "weirctl broker list", settles=True),
    Typed("docs/operating/operations.md", "weirctl stream create"),
    Typed("docs/operating/operations.md", "weirctl health\n", settles=True),
    Typed("docs/operating/operations.md", "weir-local kill"),
    Typed("docs/operating/operations.md", "weirctl health ||", settles=True),
    Typed("docs/operating/operations.md", "weir-local start", run=TERMINAL),
    Typed("docs/operating/platforms.md", "tar ", run="tail -n 1 typed | bash"),  # tests/deploy/release types all of it
    Typed("docs/operating/archive.md", "weir-archivist fetch-state --folder /tmp", ready=UPLOADED),
    Typed("docs/operating/archive.md", "weirctl archive restore status\nweir get", ready="weirctl archive restore status | grep 'all are restored'"),
    Typed("docs/operating/upgrades.md", "weirctl upgrade check", ready="weirctl upgrade check"),
    Typed("docs/operating/upgrades.md", "weirctl upgrade finish"),

    # The broker accepts these lines, and then stops for lack of the other keys.
    Typed("docs/reference/configuration.md", "zone =", ": id, data-dir, .* are required", run="! weir-broker --config typed"),
    Typed("docs/reference/counts.md", "mkdir"),
    Typed("docs/reference/counts.md", "weirctl delivery describe", settles=True),
    Typed("docs/reference/deliveries.md", "mkdir"),
    Typed("docs/reference/deliveries.md", "(cd", settles=True),
    Typed("docs/reference/health.md", "weirctl health", ready="weirctl health"),
    Typed("docs/reference/metrics.md", "weirctl metrics", settles=True),
    Typed("docs/reference/policies.md", '{"account"', "orders +allow", run="weirctl iam test typed"),
    Typed("docs/reference/sizing.md", "weirctl stream create", "p99"),
    Typed("docs/reference/sql-kinesis.md", "CREATE INPUT", run="weir sql check typed"),
    Typed("docs/reference/sql-kinesis.md", "weir sql -c", "ACME", TRADES, ends=False),
    Typed("docs/reference/sql.md", '{"table"', "Acme Incorporated", QUERY, run="weir sql replay app.sql typed"),
    Typed("docs/reference/upgrade-notes.md", "weirctl upgrade check", "going back", ready="weirctl upgrade check && weirctl health"),

    Typed("docs/using/analytics.md", "CREATE TABLE", run="cp typed app.sql"),
    # tests/integration/library.py runs the page's C program, which puts these records.
    Typed("docs/using/client.md", "weir get", before="weir stream create orders; printf '%s\\n' opened paid shipped | weir put orders --key order-17"),
    Typed("docs/using/client.md", "weir consume-exec", "order-17: shipped", ends=False),
    Typed("docs/operating/encryption.md", "from pathlib", run=PYTHON),
    Typed("docs/using/columns.md", "mkdir"),
    Typed("docs/using/columns.md", "(cd", settles=True),
    Typed("docs/using/delivery.md", "(cd", settles=True),
    Typed("docs/using/delivery.md", "weirctl delivery list", settles=True),
    Typed("docs/using/delivery.md", "weirctl delivery target update exports"),
    Typed("docs/using/delivery.md", "mkdir"),
    Typed("docs/using/delivery.md", "cat", settles=True),
    Typed("docs/using/dev.md", "weir dev reset", run=EACH_LINE_RESETS),
    Typed("docs/using/dev.md", "weir dev", run=ON_A_FREE_PORT),
    Typed("docs/using/firehose.md", "mkdir", "DeliveryStreamARN"),
    Typed("docs/using/firehose.md", "cat", settles=True),
    Typed("docs/using/functions.md", "import json", run="cp typed resize.py"),
    Typed("docs/using/functions.md", "weirctl delivery target create", "resizing cat.png", ends=False),
    Typed(DETAILS, "mkdir"),
    Typed(KAFKA, "weir dev", run=ON_A_FREE_PORT.replace('exec weir "$@"', 'exec weir "$@" --kafka-port 0')),
    Typed(KAFKA, "weirctl stream create orders"),
    Typed(KAFKA, "weirctl stream reshard"),
    Typed(KAFKA, "weirctl stream create prices"),
    Typed(KAFKA, "import", run=f". ./billing.env; {PYTHON}"),
    Typed("docs/using/kinesis.md", "import boto3", before="weir stream create orders", run=PYTHON),
    Typed("docs/using/kinesis.md", "import { KinesisClient", "shardId-", run="cp typed typed.mjs && node typed.mjs"),
    Typed("docs/using/localstack.md", "mkdir ready.d", run=ON_A_FREE_PORT),
    Typed("docs/operating/usage.md", "weirctl team set shop", "shop +stream/shop-orders"),
    Typed("docs/operating/usage.md", "weirctl usage --month last", '"shop","stream","stream/shop-orders"'),
    Typed("docs/operating/usage.md", "currency,EUR", "COST EUR", run="weirctl usage --prices typed"),
    Typed("docs/using/repair.md", "weirctl stream create"),
    Typed("docs/using/repair.md", "from pyiceberg", run='"$TOOL_PREFIXES/iceberg/bin/python" typed', settles=True),
    Typed("docs/using/rejected-records.md", "mkdir"),
    Typed("docs/using/rejected-records.md", "weirctl rejected list", settles=True),
    Typed("docs/using/queues.md", "weir queue create failed"),
    Typed("docs/using/queues.md", "weir queue peek failed", ready="weir queue peek failed | grep broken"),
    Typed("docs/using/sns.md", "import", run=PYTHON),
    Typed("docs/reference/sql-kinesis.md", '{"ApplicationName"', run="cp typed application.json"),
    Typed("docs/using/analytics.md", "weirctl stream create hits"),
    Typed("docs/using/analytics.md", "weirctl sql describe", settles=True),
    Typed("docs/using/sql.md", "weirctl stream create rates"),
    Typed("docs/using/sql.md", "CREATE TABLE rates", run="cp typed euros.sql; weir sql euros.sql --until-now"),
    Typed("docs/using/sql.md", "CREATE TABLE sales", run="cp typed sales.sql; weir sql check sales.sql"),
    Typed("docs/using/sql.md", "SELECT", run=ON_SALES),
    Typed("docs/using/sql.md", "CREATE STREAM", '"id":3', "weirctl stream create large-sales",
          run="cat typed >>sales.sql; weirctl sql create large sales.sql --from trim-horizon; weir get large-sales --follow --count 2"),
    Typed("docs/using/sqs.md", "import", run=PYTHON),
    Typed("docs/using/queues.md", "import boto3", before="weirctl stream create orders", run=PYTHON),
    Typed("docs/using/terraform.md", "provider", run="cp typed main.tf"),
    Typed("docs/reference/topics.md", "aws sns", "1 added", "weir queue create jobs; weir topic create new",
          run="SNS_URL=$AWS_ENDPOINT_URL TOPIC_ARN=$(weir topic create old); weir topic subscribe old jobs; . ./typed; "
              "weirctl topic import new subscribers.jsonl"),
    Typed("docs/using/topics.md", "weirctl topic describe", settles=True),
]

OTHERS = {
    ("README.md", "./deploy/local/quickstart"): "installs packages and builds; tests/integration/local_cluster and tests/run are these commands",
    ("README.md", "docker build"): "needs a Docker Engine: tests/deploy/compose",
    ("README.md", "helm install"): "needs a Kubernetes: tests/deploy/kubelet",
    (KAFKA, "deploy/local/weir-local up"): "starts the cluster that this page is given",
    ("docs/using/from-kafka.md", "clusters="): "needs Kafka and MirrorMaker: tests/system/test_kafka_mirror.py",
    ("docs/using/from-kafka.md", "weir->kafka"): "needs Kafka and MirrorMaker: tests/system/test_kafka_mirror.py",
    (KAFKA, "bootstrap.servers="): "needs Java: tests/system/test_kafka_clients.py",
    ("docs/using/localstack.md", ""): "tests/system/test_dev_emulation.py, and with Docker tests/deploy/dev_image",
    ("docs/using/python.md", ""): "needs the wheel: tests/python/test_python_programs.py",
    ("docs/using/dev.md", ""): "starts clusters of its own, or needs Docker: tests/integration/dev.py",
    ("docs/internals/gateway.md", "SERVICE("): "a line of source code: tests/compat/new_service.py",
    ("docs/internals/queues.md", ""): "a diagram, the record format, and a benchmark",
    ("docs/CONTRIBUTING.md", "scripts/setup --tests"): "builds the tree once more",
    ("docs/CONTRIBUTING.md", "tests/run --only"): "is a step of tests/run",
    ("docs/internals/testing.md", "tests/run --"): "takes hours: tests/runner has the options",
    ("docs/operating/membership.md", "weirctl certificates"): "copies to other machines: tests/system/test_certificates.py",
    ("docs/operating/security.md", "weirctl certificate issue"): "needs the directory weir-cluster: tests/system/test_revocation.py",
    ("docs/operating/failures.md", "weirctl queue give-up"): "needs a damaged ledger: tests/system/test_queue_recovery.py",
    ("docs/reference/delivery-targets.md", "[lake]"): "a worker's file: tests/system/test_store_credentials.py",
    ("docs/reference/delivery-targets.md", "proxy ="): "a worker's configuration: tests/system/test_proxy.py",
    ("docs/reference/delivery-targets.md", "delivery-1:"): "is output: tests/system/test_store_policies.py",
    ("docs/using/client.md", "cc first.c"): "tests/integration/library.py, with the installed library",
    ("docs/using/client.md", "#include"): "tests/integration/library.py, with the installed library",
    ("docs/using/erasure.md", "mkdir"): "needs two weeks to pass: tests/system/test_erasure_guide.py",
    ("docs/using/erasure.md", "echo"): "needs two weeks to pass: tests/system/test_erasure_guide.py",
    ("docs/using/erasure.md", "grep"): "needs two weeks to pass: tests/system/test_erasure_guide.py",
    ("docs/using/delivery.md", "AWS_ACCESS_KEY_ID=…"): "needs an S3-compatible store: tests/integration/delivery.py",
    ("docs/using/delivery.md", "weirctl delivery create totals"): "needs a PostgreSQL server: tests/system/test_upserts.py",
    ("docs/using/delivery.md", "weirctl delivery target create db"): "needs a PostgreSQL server: tests/integration/delivery_targets.py",
    ("docs/operating/install.md", "# On each machine"): "needs three machines: tests/deploy/machines",
    ("docs/operating/install.md", "# On each host"): "needs three hosts with Docker: tests/deploy/hosts",
    ("docs/operating/platforms.md", "pip install"): "builds the tree once more: tests/deploy/from_source",
    ("docs/operating/platforms.md", "useradd "): "needs a machine: tests/deploy/machines",
    ("docs/operating/disks.md", "data-dir"): "a broker's configuration: tests/integration/disks.py",
    ("docs/using/from-aws.md", "account-id"): "needs a new cluster: tests/system/test_moving.py",
    ("docs/using/from-aws.md", "# usage"): "needs KCL: tests/system/test_moving.py",
    ("docs/using/schemas.md", ""): "needs a schema registry: tests/system/test_real_registry.py",
    ("docs/using/files.md", "weir put sales --rows --encoding"): "needs a file in that encoding: tests/system/test_encodings.py",
    ("docs/using/edge.md", ""): "needs two clusters: tests/system/test_edge.py",
    ("docs/using/iceberg.md", ""): "needs a catalog and readers: tests/system/test_iceberg_api.py",
    ("docs/reference/sql-applications.md", "weirctl sql upgrade"): "needs applications of an earlier release: tests/system/test_sql_rules.py",
    ("docs/reference/sql-applications.md", "warning: the update drains"): "is output: tests/system/test_sql_closed.py",
    ("docs/internals/sql-update-cases.md", "the update has rebuilt"): "is output: tests/system/test_sql_left_out.py",
    ("docs/internals/sql-update-cases.md", "the rebuilt state may not"): "is output: tests/system/test_sql_mismatches.py",
    ("docs/reference/iceberg.md", ""): "needs a catalog: tests/system/test_iceberg_files.py",
    ("docs/using/spark.md", ""): "needs Spark: tests/integration/spark.py",
    ("docs/operating/install.md", "docker build"): "needs a Docker Engine: tests/deploy/compose",
    ("docs/operating/install.md", "helm install"): "needs a Kubernetes: tests/deploy/kubelet",
    ("docs/operating/install.md", "kafka-listen-port"): "a broker's configuration: tests/system/test_kafka_wire.py",
    ("docs/operating/install.md", "docker compose"): "needs a Docker Engine: tests/deploy/compose",
    ("docs/operating/install.md", "helm upgrade"): "needs a Kubernetes: tests/deploy/kubelet",
    ("docs/operating/install.md", "storeCredentials:"): "values of the chart: tests/deploy/test_archive.py",
    ("docs/operating/archive.md", "weirctl delivery target create store"): "needs an object store: tests/deploy/test_archive.py",
    ("docs/operating/install.md", "listen kinesis"): "a part of HAProxy's configuration",
    ("docs/using/cloudwatch.md", "weir_client_metric_sum_total"): "a line of metrics: tests/integration/tables.py",
    ("docs/using/kinesis.md", "keytool"): "ends in a program of the reader's: tests/integration/aws_libraries.py",
    ("docs/operating/failures.md", "weirctl shard force-recover"): "accepts the loss of records: tests/integration/repair.py",
    ("docs/operating/failures.md", "weirctl shard skip"): "needs damage on all replicas: tests/system/test_ways_out.py",
    ("docs/operating/standby.md", ""): "needs two sites: tests/system/test_standby.py, test_switch.py and test_sites_acceptance.py",
    ("docs/operating/upgrades.md", "break:"): "is output: tests/system/test_held_upgrade.py",
    ("docs/operating/archive.md", ""): "loses a cluster or a stream: tests/integration/archive_restore.py",
    ("docs/reference/archive.md", ""): "loses a cluster: tests/integration/archive_restore.py",
    ("docs/operating/operations.md", "2026-12-23T"): "what `weirctl events` prints: tests/integration/night.py",
    ("docs/reference/performance.md", "tests/bench/all"): "needs other systems, and minutes",
    ("docs/operating/security.md", "# a broker's configuration"): "needs addresses of other networks: tests/integration/doors.py",
    ("docs/operating/single-sign-on.md", "weirctl iam provider create"): "needs a provider: tests/system/test_web_identity.py",
    ("docs/operating/single-sign-on.md", "weirctl login"): "needs a provider: tests/system/test_login.py",
    ("docs/operating/single-sign-on.md", "weirctl certificate revoke"): "needs a provider: tests/integration/console_sign_on.py",
    ("docs/operating/single-sign-on.md", "weirctl audit"): "needs a provider: tests/integration/console_sign_on.py",
    ("docs/operating/single-sign-on.md", "sasl.mechanism"): "needs a provider: tests/system/test_kafka_access.py",
    ("docs/operating/single-sign-on.md", "issuer="): "needs a Kubernetes: tests/deploy/kubelet",
    ("docs/operating/single-sign-on.md", "spec:"): "needs a Kubernetes: tests/deploy/kubelet",
    ("docs/operating/single-sign-on.md", "oidc-issuer"): "the console's configuration: tests/browser/sign_on.py",
    ("docs/operating/iam.md", "weirctl iam denied"): "tells what somebody has done for days: tests/integration/iam.py",
}
# These show an output, but need a second cluster or more time. tests/system/test_site.py, test_edge.py and test_erasure_guide.py type them.
TYPED_ELSEWHERE = [("docs/using/schemas.md", "weirctl delivery schema infer"), ("docs/using/erasure.md", "echo 17"), ("docs/using/erasure.md", "grep"),
                   ("docs/operating/archive.md", "weirctl site lost"), ("docs/using/edge.md", "weir get all-readings")]


class Reader:
    """Somebody in a copy of the tree, with a shell in the environment of weir-local, whose quickstart's cluster runs."""

    def __init__(self, cluster, home):
        path = os.pathsep.join([os.path.dirname(LOCAL), os.path.dirname(sys.executable), cluster.env["PATH"]])
        self.cluster, self.home, self.env = cluster, home, dict(cluster.env, PATH=path, HOME=home, TOOL_PREFIXES=PREFIXES)
        for name in ("deploy", "scripts", "client"):
            os.symlink(os.path.join(TREE, name), os.path.join(self.home, name))

    def confined(self, text):
        """The text with DIRECTORIES moved into the reader's home. Fails if it names another directory of this machine."""
        others = [path for path in re.findall(r"""(?<![\w.:/)}*])/(?:tmp|srv|var|etc|opt|usr|home|root|mnt|run|data)\b[^\s"');]*""", text)
                  if "/".join(os.path.normpath(path).split("/")[:3]) not in DIRECTORIES]
        expect(not others, f"it names {others}: add that to DIRECTORIES")
        return re.sub("|".join(DIRECTORIES), lambda found: self.home + found[0], text)

    def succeeds(self, command):
        return subprocess.run(["bash", "-c", command], cwd=self.home, env=self.env, stdin=subprocess.DEVNULL, capture_output=True,
                              timeout=patient(90), check=False).returncode == 0

    def type(self, typed, block, output):
        names_its_endpoint(block)
        if "node " in typed.run:
            missing = npm.sdk()
            expect(not missing, missing)
            os.symlink(os.path.join(npm.FOLDER, "node_modules"), os.path.join(self.home, "node_modules"))
        if typed.ready:
            wait_until(lambda: self.succeeds(typed.ready), 90, f"this does not succeed: {typed.ready}", every=0.3)
        if block.text.startswith("tofu "):
            program = tool("tofu")
            with running_provider(self.cluster) as provider:
                said = self.run(typed, block, TF_REATTACH_PROVIDERS=provider, PATH=os.path.dirname(program) + os.pathsep + self.env["PATH"])
        else:
            said = self.run(typed, block)

        def is_settled():
            nonlocal said
            return shows(output, said) or shows(output, said := self.run(typed, block))

        def difference():
            return f"the page shows:\n{output}but it prints:\n{said}"

        if typed.settles:
            wait_until(is_settled, 90, difference, every=0.3)
        expect(output is None or shows(output, said), difference())

    def run(self, typed, block, **variables):
        """Types the block in a shell that ends at the first line that fails. Returns what it has printed."""
        with open(os.path.join(self.home, "typed"), "w", encoding="utf-8") as file:
            file.write(self.confined(block.text))
        script = self.confined(f"{{ {typed.before or ':'}\n}} >/dev/null 2>&1\nset -eo pipefail\n" + (typed.run or block.text))
        out = os.path.join(self.home, "out")
        with open(out, "wb") as file:
            process = subprocess.Popen(["bash", "-c", script], cwd=self.home, env=self.env | variables, stdin=subprocess.DEVNULL, stdout=file,
                                       stderr=file, start_new_session=True)
        try:
            wait_until(lambda: process.poll() is not None or (not typed.ends and re.search(typed.prints, self.read(out))), 90,
                       lambda: f"it goes on for ever, and has printed: {self.read(out)[-1500:]}")
            said = self.read(out)
            if not typed.ends:
                expect(process.poll() is None, f"it has ended by itself: {self.read(out)[-1500:]}")
                os.killpg(process.pid, signal.SIGINT)
            code = process.wait(patient(60))
            expect(code == 0 or not typed.ends or typed.settles, f"exit code {code}: {said[-1500:]}")
            expect(re.search(typed.prints, said), f"it does not print {typed.prints}: {said[-1500:]}")
            return said.replace(self.home + "/tmp", "/tmp")
        finally:
            try:
                os.killpg(process.pid, signal.SIGKILL)
            except ProcessLookupError:
                pass

    @staticmethod
    def read(path):
        with open(path, encoding="utf-8", errors="replace") as file:
            return file.read()


class Readers(contextlib.ExitStack):
    """Gives each page a new reader and cluster, so that no example depends on another page."""

    def __init__(self, bin_dir):
        super().__init__()
        self.bin, self.page, self.reader = bin_dir, None, None

    def of(self, page):
        if page != self.page:
            self.close()
            home = tempfile.mkdtemp(prefix="weir-reader-")
            self.callback(shutil.rmtree, home, ignore_errors=True)
            cluster = self.enter_context(Cluster(self.bin, directory=os.path.join(home, "build", "quickstart"), console=True,
                                                 kafka=page in WITH_KAFKA))
            self.page, self.reader = page, Reader(cluster, home)
        return self.reader


def shows(output, said):
    """Whether a page's output block describes what was printed."""
    output, said = (" ".join(re.sub(VARIABLE, "*", text).split()) for text in (output, said))
    return re.fullmatch(".*".join(re.escape(part.strip()) for part in output.split("…")), said)


def names_its_endpoint(block):
    """Debian's AWS CLI ignores AWS_ENDPOINT_URL: without --endpoint-url it calls Amazon."""
    for command in re.findall(r"(?:^|[\s(])(aws [a-z][^;|&\n]*)", block.text.replace("\\\n", " ")):
        expect("--endpoint-url" in command, f"{block.file}:{block.line}: this has no --endpoint-url: {command[:80]}")


def is_about(key, block):
    return block.file == key[0] and block.text.startswith(key[1])


def whole(every, outputs):
    """Each block has an output or is in one of the tables, and each line of the tables is about a block."""
    keys = [*TYPED, *TYPED_ELSEWHERE, *OTHERS]
    for block in every:
        expect(block in outputs or any(is_about(key, block) for key in keys),
               f"{block.file}:{block.line} is new: say in {__file__} how it is typed, or why not")
    for key in keys:
        expect(any(is_about(key, block) for block in every), f"{key[0]} no longer has a block that begins with {key[1]}")
    return f"{len(every)} blocks"


def outputs_of(found):
    return {block: after.text for block, after in itertools.pairwise(found) if after.language == "output"}


def cases_of(found, table, elsewhere):
    """By name, the arguments of Reader.type() for each block that is typed. The tables are such as TYPED and TYPED_ELSEWHERE."""
    cases, outputs = {}, outputs_of(found)
    for block in (block for block in found if block.language != "output"):
        plain = Typed(block.file, "") if block in outputs and not any(is_about(key, block) for key in elsewhere) else None
        if typed := next((typed for typed in table if is_about(typed, block)), plain):
            cases[f"{block.file}:{block.line}: {block.text.splitlines()[0][:40]}"] = (typed, block, outputs.get(block))
    return cases


def main():
    found = [block for document in DOCUMENTS for block in blocks(document)]
    every, outputs = [block for block in found if block.language != "output"], outputs_of(found)
    cases = cases_of(found, TYPED, TYPED_ELSEWHERE)
    known = "every block of the documents is known"
    options = arguments_of(__doc__, "--only", main=[known, *(name for name, (typed, *_) in cases.items() if typed.file in MAIN)])
    with_modules(["boto3", "awscli"], ["boto3", "awscli"])
    alone()
    with Readers(options.bin) as readers:
        tests = [(name, lambda case=case: readers.of(case[0].file).type(*case)) for name, case in cases.items()]
        return run_all([(known, lambda: whole(every, outputs)), *tests], options.only)


if __name__ == "__main__":
    sys.exit(main())
