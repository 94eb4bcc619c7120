"""weirctl export, plan and apply."""
import json
import re
import signal
import subprocess

import pytest

from harness import ACCOUNT, unique, wait_for
from harness.clients import Caller, client

pytestmark = pytest.mark.cluster(deliveries=1, analysts=1)
DIFFERS, MISTAKE, DENIED = 7, 2, 6
SECRET, TOKEN = "the-secret-of-the-store", "the-token-of-the-hook"

MINUTES = """CREATE TABLE orders (customer STRING, total DOUBLE) WITH ('stream' = '@orders');
CREATE TABLE sums (customer STRING, total DOUBLE) WITH ('stream' = '@sums');
INSERT INTO sums SELECT customer, SUM(total) FROM orders GROUP BY customer;
"""
TIERS = """CREATE INPUT o ("customer" VARCHAR(8)) FROM STREAM 'orders' FORMAT JSON;
CREATE REFERENCE TABLE tiers ("customer" VARCHAR(8), "tier" VARCHAR(8)) FROM FILE 'tiers.csv' FORMAT CSV;
CREATE STREAM named (tier VARCHAR(8));
CREATE PUMP p AS INSERT INTO named SELECT STREAM t."tier" FROM o JOIN tiers AS t ON o."customer" = t."customer";
CREATE OUTPUT FROM named TO STREAM 'sums' FORMAT JSON;
"""
EVERYTHING = f"""
limits: {{open-shards: 500, creating-streams: none}}
teams:
  shop: {{prefix: [shop-*], tag: [team=shop], stored-bytes: 1024MiB}}
keys:
  payments: {{description: cards}}
targets:
  lake: {{folder: {{env: LAKE}}}}
  a-catalog: {{iceberg: 'https://127.0.0.1:9/catalog', store: store, auth: bearer, secret: {{env: HOOK_TOKEN}}}}
  store: {{s3: 'https://127.0.0.1:9', path-style: yes, buckets: [raw, logs-*], sse: AES256, access-key: AKIASTORE, secret: {{file: secret.txt}}}}
  hook: {{function: {{env: HOOK}}}}
  to-jobs: {{queue: jobs}}
  db: {{postgres: {{env: DATABASE}}, max-connections: 3}}
schemas:
  web.clicks: {{columns: [id bigint, url string]}}
archive: {{target: lake, prefix: archive, recovery-key: recovery.key, no-ca: true, lag: 30, no-all: true}}
streams:
  orders:
    shards: 2
    retention: 168
    write-bytes: 2 MiB
    tags: {{country: no, code: 010, size: 1e3, env: test}}
    consumers: [billing]
  sums:
  customers: {{kafka: true, kafka-settings: {{cleanup.policy: compact}}}}
  history: {{archive: 6, retention: 2y, encryption: alias/payments}}
  elastic: {{mode: on-demand, shards: 2}}
queues:
  jobs: &retried {{visibility: 120, dead-letter: unfinished, receives: 5, tags: {{team: shop}}}}
  mails:
    <<: *retried
    visibility: 45s
    policy:
      Version: 2012-10-17
      Statement: [{{Effect: Deny, Principal: '*', Action: 'sqs:PurgeQueue', Resource: '*'}}]
  unfinished: {{}}
  in-order.fifo: {{content-deduplication: true}}
  orders/mailer: {{from: trim-horizon, receives: 3}}
topics:
  news:
    archive-days: 3
    attribute: {{DisplayName: News}}
    tags: {{team: shop}}
    subscriptions:
      jobs: {{raw: true, filter: {{total: [{{numeric: ['>', 1e3]}}], country: [no, '010']}}, dead-letter: unfinished}}
      stream:sums:
      partner: {{url: {{env: PARTNER}}}}
sql:
  minutes: {{file: sql/minutes.sql, from: trim-horizon, tasks: 2}}
  tiers: {{file: sql/tiers.sql}}
deliveries:
  raw: {{stream: orders, target: lake, interval: 300, compression: gzip, filter: {{customer: [{{exists: true}}]}}}}
  typed: {{stream: orders, target: lake, prefix: typed/, columns: auto, initial-columns: customer string}}
  tasks: {{stream: sums, target: to-jobs}}
  calls: {{queue: jobs, invoke: hook, concurrency: 2}}
providers:
  https://127.0.0.1:9/realm: {{audience: [weir]}}
policies:
  no-deletes:
    document: {{Version: 2012-10-17, Statement: [{{Effect: Deny, Action: ['kinesis:DeleteStream'], Resource: '*'}}]}}
groups:
  readers: {{allow: [read *], policies: [no-deletes]}}
roles:
  loader:
    trust: {{Version: 2012-10-17, Statement: [{{Effect: Allow, Action: 'sts:AssumeRole', Principal: {{AWS: '{ACCOUNT}'}}}}]}}
    max-session: 2h
    allow: [team shop]
users:
  billing:
    groups: [readers]
    allow: [read orders --app billing, receive orders/mailer]
    policies: [AmazonKinesisReadOnlyAccess]
    boundary: WeirFullAccess
    certificates: true
    tags: {{cost: '7'}}
"""


class Files:
    """Runs plan and apply on texts."""

    def __init__(self, cluster, folder, env=None):
        self.cluster, self.folder, self.env = cluster, folder, dict(env or cluster.env)
        self.prefix = unique("t") + "-"

    def write(self, text, name="weir.yaml"):
        (path := self.folder / name).parent.mkdir(exist_ok=True)
        path.write_bytes(text if isinstance(text, bytes) else text.replace("@", self.prefix).encode())
        return str(path)

    def run(self, *words, code=0):
        done = self.cluster.run("weirctl", *words, env=self.env, check=False)
        assert done.returncode == code, done.stdout[-1500:] + done.stderr
        return done

    def plan(self, text, *options, code=DIFFERS):
        return self.run("plan", self.write(text), *options, code=code)

    def changes(self, text, *options):
        return {(change["action"], change["name"].removeprefix(self.prefix)): change
                for change in json.loads(self.plan(text, "--json", *options).stdout)["changes"]}

    def apply(self, text, *options):
        """Afterwards there is nothing left to do."""
        done = self.run("apply", self.write(text), *options)
        self.plan(text, *(option for option in options if option == "--prune"), code=0)
        return done

    def export(self):
        return self.run("export", "--prefix", self.prefix).stdout.replace(self.prefix, "@")


@pytest.fixture
def files(cluster, tmp_path):
    return Files(cluster, tmp_path)


@pytest.mark.cluster(archivists=1)
def test_an_export_applied_to_an_empty_cluster_gives_the_same_export(own_cluster, tmp_path):
    first = Files(own_cluster, tmp_path)
    (tmp_path / "lake").mkdir()
    urls = {"HOOK": f"http://127.0.0.1:9/f?code={TOKEN}", "PARTNER": f"https://ann:{TOKEN}@127.0.0.1:9/hook"}
    first.env |= urls | {"LAKE": str(tmp_path / "lake"), "HOOK_TOKEN": TOKEN, "DATABASE": f"postgresql://ann:{SECRET}@127.0.0.1:9/shop"}
    first.write(SECRET + "\r\n", "secret.txt")
    first.write(MINUTES.replace("@", ""), "sql/minutes.sql")
    first.write(TIERS, "sql/tiers.sql")
    first.write("ann,gold\n", "sql/tiers.csv")
    first.run("archive", "key", "create", str(tmp_path / "recovery.key"))
    empty = first.run("export").stdout
    shown = first.plan(EVERYTHING).stdout
    assert first.run("export").stdout == empty
    shown += first.apply(EVERYTHING).stdout
    assert shown.index("created subscription jobs") < shown.index("created delivery")
    exported = first.run("export").stdout
    assert SECRET not in exported + shown and TOKEN not in exported + shown
    for text in ("retention: 7d", "country: 'no'", "code: '010'", "size: '1e3'", "visibility: 45s", "read orders --app billing", "team shop",
                 "ann,gold", "cleanup.policy: compact", "billing: {}", "secret: {env: WEIR_TARGET_STORE_SECRET}"):
        assert text in exported
    with type(own_cluster)(own_cluster.bin, archivists=1) as other:
        second = Files(other, tmp_path)
        assert "WEIR_TARGET_HOOK_URL is not set" in second.run("apply", second.write(exported.encode()), code=MISTAKE).stderr
        second.env |= {f"WEIR_TARGET_{name}_SECRET": SECRET for name in ("STORE", "DB", "A_CATALOG")}
        second.env |= {"WEIR_TARGET_HOOK_URL": urls["HOOK"], "WEIR_TOPIC_NEWS_URL_1": urls["PARTNER"]}
        (tmp_path / "lake").rename(tmp_path / "first-lake")
        (tmp_path / "lake").mkdir()
        second.apply(exported.encode())
        assert second.run("export").stdout == exported

    first.apply("streams: {sums: {archive: 1h, retention: 3y, encryption: alias/payments, shards: 2}}")

    # Each key that leaves the file gets its default again.
    bare = """
limits:
teams: {shop: {prefix: [shop-, store-]}}
targets: {lake: {folder: {env: LAKE}}, hook: {function: {env: HOOK}}}
streams: {orders: {retention: 7d}, sums: {retention: 3y}, history: {retention: 2y}, customers: {kafka: true, retention: forever}}
queues: [jobs, mails, in-order.fifo, orders/mailer]
topics: {news: {archive-days: 3, subscriptions: [jobs]}}
sql:
schemas:
deliveries: {raw: {stream: orders, target: lake}, calls: {queue: jobs, invoke: hook}}
providers:
policies:
groups:
roles: {loader: {allow: [team shop], trust: {Statement: [{Effect: Allow, Action: 'sts:AssumeRole', Principal: {AWS: '%s'}}]}}}
users: {billing: {allow: [read orders]}}
""" % ACCOUNT
    first.apply(bare, "--prune")
    exported = first.run("export").stdout
    for text in ("limits", "tags", "visibility", "policy", "filter", "gzip", "store:", "sql:", "boundary", "--app", "unfinished", "encryption"):
        assert text not in exported
    assert "stream/store-*" in first.run("iam", "show", "role/loader", "--json").stdout


@pytest.mark.main
def test_plan_reports_drift_and_apply_ends_it(files):
    text = "streams:\n  '@orders': {shards: 1}\nqueues:\n  '@jobs': {visibility: 2m}\n"
    files.apply(text)
    assert files.run("apply", files.write(text)).stdout.startswith("No changes.")
    files.run("queue", "update", f"{files.prefix}jobs", "--visibility", "10", "--delay", "5")
    assert {(one["key"], one["from"], one["to"]) for one in files.changes(text)["update", "jobs"]["settings"]} == {
        ("visibility", "10s", "2m"), ("delay", "5s", "0s")}
    seen = json.loads(files.plan(text, "--json").stdout)["id"]
    files.run("queue", "update", f"{files.prefix}jobs", "--wait", "3")
    assert "is not plan" in files.run("apply", files.write(text), "--plan", seen, code=1).stderr
    files.apply(text, "--plan", json.loads(files.plan(text, "--json").stdout)["id"])
    assert files.export().endswith("queues:\n  @jobs:\n    visibility: 2m\n")


def test_a_subscription_is_changed_in_place(files):
    def text(settings):
        return f"queues: ['@jobs', '@failed']\ntopics: {{'@news': {{subscriptions: {{'@jobs': {{{settings}}}}}}}}}"
    for settings in ("filter: {a: [x]}", "filter: {a: {b: [x]}}, filter-body: true, raw: true, dead-letter: '@failed'",
                     "filter: {a: [y]}, attribute: {WeirKeepUndelivered: 'false'}", "raw: true"):
        files.apply(text(settings))
        files.plan(text(settings), code=0)


def test_nothing_is_deleted_or_lost_without_being_told(files):
    files.write(MINUTES, "minutes.sql")
    text = "prefix: '@'\nstreams: {'@orders': {retention: 7d}, '@sums': , '@old': }\nqueues: ['@jobs']\nsql: {'@minutes': {file: minutes.sql}}\n"
    files.apply(text)
    files.cluster.run("weir", "put", f"{files.prefix}orders", stdin='{"customer": "ann", "total": 1}\n')
    files.run("stream", "create", other := unique("other"))
    before = files.export()
    fewer = text.replace(", '@old': ", "").replace("queues: ['@jobs']\n", "")
    assert files.apply(fewer).stdout.endswith(f"deleted only by --prune:\n    stream {files.prefix}old\n")
    for lossy in (text.replace("retention: 7d", ""), text.replace("7d", "7d, retention-size: 1GiB"),
                  text.replace("retention: 7d", "kafka: true, kafka-settings: {cleanup.policy: compact}"),
                  text.replace("['@jobs']", "{'@jobs': {retention: 1h}, '@new': }")):
        assert "needs --accept-loss" in files.run("apply", files.write(lossy), code=MISTAKE).stdout
    assert files.export() == before
    assert list(files.changes(fewer, "--prune")) == [("delete", "old")]
    files.apply(fewer.replace("7d", "2d"), "--prune", "--accept-loss")
    assert "@old" not in files.export() and "@jobs" in files.export()
    files.run("stream", "describe", other)

    files.write(MINUTES.replace("SUM", "MAX"), "minutes.sql")
    assert [line.split(" FROM")[0] for line in files.plan(fewer.replace("7d", "2d")).stdout.splitlines() if line.startswith(" " * 8)] == [
        f"        {sign} INSERT INTO sums SELECT customer, {function}(total)" for sign, function in (("-", "SUM"), ("+", "MAX"))]
    files.apply(fewer.replace("7d", "2d"), "--accept-repeats")
    assert "MAX(total)" in files.export()


def test_an_interrupted_apply_is_finished_by_the_next(files):
    text = "streams:\n" + "".join(f"  '@s{i}': {{shards: 2, tags: {{a: b, c: d}}, kafka: true, consumers: [c],"
                                  " kafka-settings: {cleanup.policy: compact}}\n" for i in range(4))
    files.run("stream", "create", f"{files.prefix}s3", "--shards", "2")  # as after its first step
    for delay in 0, 0.02, 0.1:
        with subprocess.Popen([f"{files.cluster.bin}/weirctl", "apply", files.write(text)], env=files.env, stdout=subprocess.PIPE, text=True) as running:
            next(line for line in running.stdout if line.startswith(("Plan", "No changes")))
            try:
                running.wait(delay)
            except subprocess.TimeoutExpired:
                running.send_signal(signal.SIGKILL)
    files.apply(text)
    assert files.export().count("c: d") == 4


def test_a_team_applies_its_own_prefix(files, tmp_path):
    name = files.prefix[:-1]
    files.write(MINUTES, "minutes.sql")
    files.apply(f"teams: {{{name}: {{prefix: '@'}}}}\ntargets: {{'@lake': {{folder: {tmp_path}}}}}\n"
                f"users: {{{name}: {{allow: team {name}}}}}\nstreams: [not-{name}]")
    key = json.loads(files.run("key", "create", name, "--json").stdout)
    team = Files(files.cluster, tmp_path, Caller(files.cluster, name, (key["access_key_id"], key["secret_access_key"])).env)
    team.prefix = files.prefix
    text = """prefix: '@'
streams: {'@orders': {tags: {a: b}}, '@sums': }
queues: {'@jobs': {tags: {a: b}}}
topics: {'@news': {tags: {a: b}, subscriptions: ['@jobs']}}
sql: {'@minutes': {file: minutes.sql}}
deliveries: {'@raw': {stream: '@orders', target: '@lake'}}
"""
    wait_for("the key works", 30, lambda: team.cluster.run("weirctl", "stream", "list", env=team.env, check=False).returncode == 0)
    files.apply(f"queues: [not-{name}]\ntopics: {{not-{name}: {{subscriptions: [not-{name}]}}}}")
    team.apply(text.replace("queues: {", "queues: {'@old': , "))
    team.apply(text, "--prune")  # although it may not read what others have
    assert team.export() == files.export()
    team.plan(team.export().replace("@", team.prefix), code=0)
    assert "weir.yaml:2: stream theirs: it is outside the file's prefix" in team.plan("prefix: '@'\nstreams: [theirs]", code=MISTAKE).stderr
    assert "weir.yaml:1: stream theirs: " in team.run("apply", team.write("streams: [theirs]"), code=DENIED).stderr
    team.plan("streams: [theirs, '@sums']\nusers: [ann]", "--prefix", team.prefix, code=0)
    assert "--prefix" in team.run("export", code=DENIED).stderr


MISTAKES = [
    ("streams:\n  a:\n    retenton: 7d", "3: stream a: unknown key 'retenton'; did you mean retention?"),
    ("# nothing", "1: expected a section"),
    ("streams:\n  a:\n    retention: 30d\n    kafka: true\n    kafka-settings: {cleanup.policy: compact}", "5: stream a: a retention needs"),
    ("stream:\n  a:", "1: unknown section 'stream'; did you mean streams?"),
    ("streams:\n  a:\n  b:\n  a:", "4: 'a' is given twice, first in line 2"),
    ("streams:\n  a:\n\tshards: 1", "3: the line is indented with a tab"),
    ("streams:\n  a:\n    shards: 1e3", "3: stream a: shards must be a number"),
    ("streams:\n  a:\n    retention:", "3: stream a: retention: it has no value"),
    ("streams: [a]\n---\nqueues: [b]", "3: a second document"),
    ("streams:\n  a b:", "2: stream a b: a name has only"),
    ("streams:\n  a: {kafka: maybe}", "2: stream a: kafka: it must be true or false"),
    ("queues:\n  a:\n    delay: 1s\n    visibility: 13h", "4: queue a: visibility must be at most 12h"),
    ("queues:\n  a:\n    receives: 1\n    dead-letter: missing", "4: queue a: neither the file nor the cluster has the queue 'missing'"),
    ("queues:\n  a: {content-deduplication: on}", "2: queue a: content-deduplication is only for a FIFO queue"),
    ("queues: [q]\ntopics:\n  a:\n    subscriptions:\n      q:\n        filter:\n          zip: [010]",
     "7: subscription q of topic a: filter: 010 has several readings"),
    ("topics:\n  a:\n    subscriptions:\n      function:missing:live:",
     "4: subscription function:missing:live of topic a: neither the file nor the cluster has the target 'missing'"),
    ("targets:\n  a:\n    http: https://127.0.0.1:9\n    secret: hunter2", "4: target a: secret: a secret does not belong in this file"),
    ("targets:\n  a:\n    postgres: postgresql://ann:hunter2@127.0.0.1:9/db", "3: target a: a password does not belong in this file"),
    ("targets:\n  a:\n    s3: https://127.0.0.1:9", "2: target a: it needs access-key and secret"),
    ("deliveries:\n  a:\n    prefix: !{timestamp:yyyy}/", "3: "),
    ("targets: {t: {folder: /tmp}}\nstreams: [s]\ndeliveries:\n  a:\n    stream: s\n    target: t\n    index: i", "7: delivery a: index"),
    ("sql:\n  a:\n    code: |\n      -- a comment\n      SELEKT 1;", "5: SQL application a: "),
    ("sql:\n  a:\n    file: missing.sql", "3: SQL application a: "),
    ("users:\n  a:\n    allow:\n      - put orders\n      - write orders", "5: user a: 'write orders' is not a VERB"),
    ("policies:\n  a:\n    document: {Statement: [{Effect: Maybe}]}", "3: policy a: document: "),
    ("x-0: &a0 [a, a]\n" + "".join(f"x-{i + 1}: &a{i + 1} [*a{i}, *a{i}]\n" for i in range(40)), "19: there are more than"),
]


@pytest.mark.main
def test_a_mistake_is_reported_by_its_line_and_changes_nothing(files):
    for text, message in MISTAKES:
        done = files.run("apply", files.write(text.encode()), code=MISTAKE)
        assert f"weir.yaml:{message}" in done.stderr and "hunter2" not in done.stderr and not done.stdout, text


def test_the_same_file_as_other_programs_save_it(files):
    text = "streams:\n  a:\n    shards: 010\n    kafka: No\n    tags:\n      country: no\n      city: Köln\n"
    for saved in text.encode(), text.encode("utf-8-sig"), text.encode("utf-16"), text.replace("\n", "\r\n").encode(), f"---\n{text}...\n".encode():
        assert {one["key"]: one["to"] for one in files.changes(saved)["create", "a"]["settings"]} == {"shards": "10", "tags.country": "no", "tags.city": "Köln"}
    assert "--encoding" in files.plan(text.encode("cp1252"), code=MISTAKE).stderr


def test_prune_keeps_what_is_needed_outside_the_file(files, tmp_path):
    files.write(MINUTES, "minutes.sql")
    files.apply(f"streams: ['@orders', '@sums', '@idle']\nqueues: ['@orders/mailer']\ntargets: {{'@lake': {{folder: {tmp_path}}}}}\n"
                "deliveries: {'@raw': {stream: '@orders', target: '@lake'}}\nsql: {'@minutes': {file: minutes.sql}}")
    before = files.export()
    said = files.run("apply", files.write("prefix: '@'\nstreams:\ntargets:"), "--prune", code=MISTAKE).stderr.replace(files.prefix, "")
    assert {line.split("would delete ")[1].split(" needs")[0] for line in said.splitlines()} == {
        "stream orders, which queue orders/mailer", "stream orders, which delivery raw", "target lake, which delivery raw",
        "stream orders, which SQL application minutes", "stream sums, which SQL application minutes"}
    assert files.export() == before
    assert list(files.changes("prefix: '@'\nstreams: ['@orders', '@sums']", "--prune")) == [("delete", "idle")]
    files.apply("prefix: '@'\nstreams:\ntargets:\nqueues:\ndeliveries:\nsql:", "--prune")


def test_prune_keeps_what_other_teams_and_other_apis_need(files, cluster, tmp_path):
    mine = "prefix: '@'\nstreams: ['@orders', '@copies']\nqueues: ['@jobs', '@failed', '@unsent', '@mapped']\n"
    files.apply(mine + "targets: {'@hook': {function: 'http://127.0.0.1:9/f'}}")
    other = unique("other")
    files.apply(f"""targets: {{{other}: {{folder: {tmp_path}}}}}
queues: {{{other}: {{dead-letter: '@failed', receives: 2}}}}
topics: {{{other}: {{subscriptions: {{'@jobs': {{dead-letter: '@unsent'}}, 'stream:@copies': , 'function:@hook': }}}}}}
deliveries: {{{other}: {{stream: '@orders', target: {other}}}}}""")
    mapping = client(cluster, "lambda").create_event_source_mapping(
        FunctionName=files.prefix + "hook", EventSourceArn=f"arn:aws:sqs:us-east-1:{ACCOUNT}:{files.prefix}mapped")["UUID"]
    before = files.export()
    said = files.run("apply", files.write("prefix: '@'\nstreams:\nqueues:\ntargets:\ntopics:\ndeliveries:"), "--prune", code=MISTAKE).stderr
    said = re.sub(rf"delivery \S*{mapping}", "the mapping", said.replace(files.prefix, "").replace(other, "other"))
    assert {line.split("would delete ")[1].split(" needs")[0] for line in said.splitlines()} == {
        "stream orders, which delivery other", "queue failed, which queue other", "queue jobs, which subscription jobs of topic other",
        "queue unsent, which subscription jobs of topic other", "stream copies, which subscription stream:copies of topic other",
        "target hook, which subscription function:hook of topic other", "target hook, which the mapping", "queue mapped, which the mapping"}
    assert files.export() == before


def test_sql_with_tabs_and_other_line_ends(files):
    text = "streams: ['@orders', '@sums']\nsql: {'@minutes': {file: minutes.sql}}"
    files.write(code := MINUTES.replace("INSERT INTO ", "\tINSERT INTO\t"), "minutes.sql")
    files.apply(text)
    files.write(code.replace("\n", "\r\n"), "minutes.sql")
    files.plan(text, code=0)
    files.write(code.replace("SUM", "MAX"), "minutes.sql")
    assert "\n        +     INSERT INTO    sums SELECT customer, MAX(total) FROM orders GROUP BY customer;\n" in files.plan(text).stdout


def test_a_password_with_special_characters_is_not_shown(files):
    for target, url in (("postgres", "postgresql://ann:a@hunter2@127.0.0.1:9/db"), ("postgres, user: ann", "postgresql://ann:1/hunter2@127.0.0.1:9/db"),
                        ("http", "https://ann:a/hunter2@127.0.0.1:9/x"), ("s3, worker-credentials: true", "https://ann:hunter2@127.0.0.1:9")):
        files.env["URL"] = url
        done = files.plan("targets: {t: {%s}}" % re.sub(r"^\w+", r"\g<0>: {env: URL}", target), code=MISTAKE)
        assert "target t: " in done.stderr and "hunter2" not in done.stderr + done.stdout
    files.plan(b"targets: {t: {http: 'https://127.0.0.1:9/to/@ann'}}")
