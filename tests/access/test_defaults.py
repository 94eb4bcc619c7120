"""In a new cluster nobody has more than they were given, and a grant on one resource shows nothing of other teams."""
import json
import pathlib
import re
import subprocess

import pytest
from bad_input import certificate
from console_client import Browser

from harness import Administrator, Caller, patient, unique

from .entries import is_denied

pytestmark = pytest.mark.cluster(controllers=1, deliveries=1, analysts=0, archivists=0, console=True)

GRANTS = {"put": "shop-orders", "read": "shop-orders", "manage": "shop-orders", "send": "shop-jobs", "receive": "shop-jobs",
          "manage-queue": "shop-jobs", "publish": "shop-news", "subscribe": "shop-news", "manage-topic": "shop-news", "use": "shop-lake"}
COMMANDS = ["stream list", "queue list", "topic list", "app list", "consumer list", "delivery list", "delivery target list", "team list",
            "cluster status", "health --timeout 20s", "metrics all", "events", "space", "usage", "top --count 1", "moves list"]
ROUTES = ["streams", "queues", "topics", "apps", "deliveries", "teams", "health", "events", "cluster", "space"]


def new_key(cluster, *options):
    """A caller, and what the command has said beside the key."""
    name = unique("user")
    said = cluster.run("weirctl", "key", "create", name, *options, "--json")
    key = json.loads(said.stdout)
    return Caller(cluster, name, (key["access_key_id"], key["secret_access_key"])), said.stderr


@pytest.fixture(scope="module")
def teams(cluster, tmp_path_factory):
    """Everything of the other team has "hush" in its name."""
    for team in "shop", "hush":
        folder = tmp_path_factory.mktemp("lake")
        for line in (f"team set {team} --prefix {team}- --shards 1", f"stream create {team}-orders --shards 1", f"queue create {team}-jobs",
                     f"topic create {team}-news", f"delivery target create {team}-lake --folder {folder}"):
            cluster.run("weirctl", *line.split())
        cluster.run("weir", "put", f"{team}-orders", stdin="1\n")
    for line in ("consume hush-app hush-orders --from trim-horizon -n 1", "consumer register hush-orders hush-fan",
                 "delivery create hush-copy --stream hush-orders --target hush-lake"):
        cluster.run("weir", *line.split())


@pytest.mark.main
def test_a_new_user_may_do_nothing_until_it_is_granted_something(cluster, teams):
    user, said = new_key(cluster)
    assert is_denied(user.kinesis.list_streams) and is_denied(user.sqs.list_queues)
    assert user.run("weir", "put", "shop-orders", "--give-up", "2s", stdin="1\n", check=False).returncode != 0
    cluster.run(*re.search("weirctl iam allow .* put STREAM", said)[0].replace("STREAM", "shop-orders").split())
    user.run("weir", "put", "shop-orders", stdin="1\n")
    again = cluster.run("weirctl", "key", "create", user.name, "--json")
    key = json.loads(again.stdout)
    Caller(cluster, user.name, (key["access_key_id"], key["secret_access_key"])).run("weir", "put", "shop-orders", stdin="1\n")
    assert not again.stderr


@pytest.mark.main
def test_a_key_takes_its_grants_at_once(cluster, teams):
    user, said = new_key(cluster, "--allow", "read:shop-orders", "--app", "shop-app", "--allow", "send:shop-jobs")
    assert not said
    user.run("weir", "consume", "shop-app", "shop-orders", "--from", "trim-horizon", "-n", "1")
    assert "shop-app" in user.run("weir", "app", "describe", "shop-app").stdout
    user.run("weir", "queue", "send", "shop-jobs", stdin="1\n")
    assert is_denied(lambda: user.kinesis.put_record(StreamName="shop-orders", PartitionKey="k", Data="1"))
    cluster.run("weirctl", "key", "create", user.name, "--allow", "put:shop-orders")
    user.kinesis.put_record(StreamName="shop-orders", PartitionKey="k", Data="1")


def test_a_reader_is_told_that_it_may_have_lost_its_grant(cluster, teams):
    user, _ = new_key(cluster, "--allow", "read:shop-orders")
    with subprocess.Popen([f"{cluster.bin}/weir", "get", "shop-orders", "--follow"], env=user.env, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE) as reader:
        try:
            assert reader.stdout.readline()
            cluster.run("weirctl", "iam", "revoke", user.name, "read", "shop-orders")
            assert re.search("access to it was lost|not authorized", reader.communicate(timeout=patient(60))[1])
        finally:
            reader.kill()


def test_an_administrators_key_creates_a_user_without_permissions(cluster):
    assert "may do nothing yet" in Administrator(cluster).run("weirctl", "key", "create", unique("user")).stderr


@pytest.mark.parametrize("options", ["--allow put", "--allow write:orders", "--allow put:a/b", "--allow put:", "--allow team:none",
                                     "--allow put:orders --app billing", "--allow put:orders --policy None"])
def test_a_wrong_grant_leaves_no_user(cluster, options):
    assert cluster.run("weirctl", "key", "create", "typo", *options.split(), check=False).returncode in (2, 3)
    assert "typo" not in cluster.run("weirctl", "iam", "list").stdout


@pytest.mark.main
def test_a_user_certificate_may_do_nothing(cluster, teams, tmp_path):
    uuid = re.search("uuid=(.*)", pathlib.Path(cluster.dir, "cluster").read_text())[1]
    for files in (f"{cluster.dir}/certs/user.crt", f"{cluster.dir}/certs/user.key"), certificate(
            str(tmp_path), f"{cluster.dir}/certs", "app", f"spiffe://{uuid}/user/app"):
        env = cluster.env | dict(zip(("WEIR_CERT", "WEIR_KEY"), files))
        assert cluster.run("weirctl", "stream", "create", "mine", env=env, check=False).returncode == 6
        assert "orders" not in cluster.run("weirctl", "stream", "list", env=env, check=False).stdout
    assert "no likely mistakes" in cluster.run("weirctl", "iam", "check").stdout


def everything_shown_to(user):
    """By where it was asked for."""
    from botocore.exceptions import ClientError
    shown = {}
    for line in COMMANDS:
        for form in (), ("--json",):
            said = user.run("weirctl", *line.split(), *form, check=False)
            shown[line, *form] = said.stdout + said.stderr
    for call in (user.kinesis.list_streams, user.sqs.list_queues, user.sns.list_topics, user.sns.list_subscriptions,
                 user.firehose.list_delivery_streams, user.dynamodb.list_tables, user.cloudwatch.list_metrics):
        try:
            shown[call.__name__] = str(call())
        except ClientError as problem:
            shown[call.__name__] = str(problem)
    browser = Browser(user.cluster.env["WEIR_CONSOLE_URL"], user.key)
    return shown | {route: str(browser.raw("GET", f"/api/v1/{route}")) for route in ROUTES}


def test_the_other_team_shows_to_an_administrator(cluster, teams):
    """The control of the next test."""
    admin = Administrator(cluster)
    wanted = {("stream list",), ("team list",), ("health --timeout 20s",), ("metrics all",), ("events",), "list_queues", "streams", "teams", "health"}
    shown = everything_shown_to(admin)
    assert not (lacking := {where: shown[where] for where in wanted if "hush" not in shown[where]}), str(lacking)


@pytest.mark.parametrize("verbs", [pytest.param(["read"], marks=pytest.mark.main), list(GRANTS)], ids=["read", "all"])
def test_grants_show_nothing_of_other_teams(cluster, teams, verbs):
    user, _ = new_key(cluster, *(word for verb in verbs for word in ("--allow", f"{verb}:{GRANTS[verb]}")))
    shown = everything_shown_to(user)
    assert "shop-orders" in shown["stream list",] and "shop-orders" in shown["streams"]
    assert not (leaks := {where: text for where, text in shown.items() if "hush" in text}), str(leaks)
