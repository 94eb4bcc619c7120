"""`iam allow WHO team NAME` gives a team's people all that is the team's, and nothing of another team."""
import json

import pytest
from console_client import Browser

from harness import error_of, tenants, wait_for
from harness.kafka_clients import Kafka

pytestmark = pytest.mark.cluster(controllers=1, deliveries=1, analysts=1, console=True, kafka=True)
DENIED = 6
SQL = """CREATE TABLE a (n INT) WITH ('connector' = 'kinesis', 'stream' = '{0}', 'format' = 'json');
CREATE TABLE b (n INT) WITH ('connector' = 'kinesis', 'stream' = '{1}', 'format' = 'json');
INSERT INTO b SELECT n + 1 FROM a;"""


@pytest.fixture(scope="module")
def lake(admin, tmp_path_factory):
    folder = tmp_path_factory.mktemp("lake")
    for team in "shop", "ads":
        admin.run("weirctl", "team", "set", team, "--prefix", f"{team}-", "--shards", "50")
        (folder / team).mkdir()
        admin.run("weirctl", "delivery", "target", "create", f"{team}-lake", "--folder", str(folder / team))
    admin.cluster.create("ads-clicks", 1)
    admin.kinesis.put_record(StreamName="ads-clicks", PartitionKey="k", Data="secret")
    admin.sqs.send_message(QueueUrl=admin.sqs.create_queue(QueueName="ads-jobs")["QueueUrl"], MessageBody="secret")
    admin.sns.create_topic(Name="ads-news")
    return folder


@pytest.fixture(scope="module")
def sam(admin, lake):
    sam = admin.user(name="sam")
    admin.run("weirctl", "iam", "allow", "sam", "team", "shop")
    wait_for("the grant holds", 20, lambda: sam.run("weirctl", "stream", "create", "shop-orders", check=False).returncode == 0)
    sam.run("weir", "put", "shop-orders", stdin='{"n": 1}\n')
    return sam


def codes(health):
    return {(finding["code"], finding["subject"]["name"]) for finding in health["findings"]}


def health_of(caller):
    return json.loads(caller.run("weirctl", "health", "--json", check=False).stdout)


@pytest.mark.main
def test_streams_and_consumers(sam):
    assert '"n": 1' in sam.run("weir", "consume", "shop-billing", "shop-orders", "--from", "trim-horizon", "-n", "1").stdout
    sam.cluster.run("weir", "consume", "ads-billing", "ads-clicks", "--from", "trim-horizon", "-n", "1")
    listed = sam.run("weirctl", "app", "list").stdout
    assert "shop-billing" in listed and "ads-" not in listed
    sam.run("weirctl", "app", "reset", "shop-billing", "--from", "trim-horizon")
    arn = sam.kinesis.describe_stream_summary(StreamName="shop-orders")["StreamDescriptionSummary"]["StreamARN"]
    sam.kinesis.register_stream_consumer(StreamARN=arn, ConsumerName="fan")
    sam.dynamodb.create_table(TableName="shop-kcl", BillingMode="PAY_PER_REQUEST", KeySchema=[{"AttributeName": "leaseKey", "KeyType": "HASH"}],
                              AttributeDefinitions=[{"AttributeName": "leaseKey", "AttributeType": "S"}])
    sam.run("weir", "queue", "create", "shop-orders/work", "--from", "trim-horizon")
    assert '"n": 1' in sam.run("weir", "queue", "receive", "shop-orders/work", "-n", "1").stdout


def test_a_queue_over_a_stream_is_judged_and_explained_by_its_name(admin, sam):
    def explained(user, queue):
        return admin.run("weirctl", "iam", "explain", user.name, "kinesis:DescribeQueue", queue, check=False).stdout.split()[0]

    for queue in "shop-orders/open", "shop-orders/closed":
        admin.run("weir", "queue", "create", queue)
    assert explained(sam, "shop-orders/open") == "allowed"

    dora = admin.user(name="dora")
    statements = [{"Effect": "Allow", "Action": "kinesis:*", "Resource": "*"},
                  {"Effect": "Deny", "Action": "kinesis:*", "Resource": "arn:aws:kinesis:*:*:queue/shop-*/closed"}]
    admin.iam.put_user_policy(UserName="dora", PolicyName="most", PolicyDocument=json.dumps({"Version": "2012-10-17", "Statement": statements}))
    wait_for("the grant holds", 20, lambda: dora.run("weir", "queue", "describe", "shop-orders/open", check=False).returncode == 0)
    assert dora.run("weir", "queue", "describe", "shop-orders/closed", check=False).returncode == DENIED
    assert [explained(dora, "shop-orders/" + name) for name in ("open", "closed")] == ["allowed", "denied"]


def test_only_a_pattern_for_queues_matches_a_queues_name(admin):
    """Release 1.2 knew only a queue's ID, so its policies with loose patterns must keep their meaning."""
    admin.run("weir", "queue", "create", "shop-orders/loose")

    def outcome(name, *statements):
        user = admin.user(name=name)
        document = [{"Effect": "Allow", "Action": "kinesis:ListStreams", "Resource": "*"},
                    *({"Effect": effect, "Action": "kinesis:DescribeQueue", key: pattern} for effect, key, pattern in statements)]
        admin.iam.put_user_policy(UserName=name, PolicyName="p", PolicyDocument=json.dumps({"Version": "2012-10-17", "Statement": document}))
        wait_for("the grant holds", 20, lambda: user.run("weir", "stream", "list", check=False).returncode == 0)
        return (user.run("weir", "queue", "describe", "shop-orders/loose", check=False).returncode,
                admin.run("weirctl", "iam", "explain", name, "kinesis:DescribeQueue", "shop-orders/loose", check=False).stdout.split()[0])

    everything, loose, named = ("Allow", "Resource", "*"), "arn:aws:kinesis:*:*:*shop*", "arn:aws:kinesis:*:*:queue/shop*"
    assert outcome("lou", everything, ("Deny", "Resource", loose)) == (0, "allowed")
    assert outcome("lea", ("Allow", "Resource", loose)) == (DENIED, "denied")
    assert outcome("lex", ("Allow", "NotResource", loose)) == (0, "allowed")
    assert outcome("len", ("Allow", "Resource", named)) == (0, "allowed")
    assert outcome("liv", ("Allow", "NotResource", named)) == (DENIED, "denied")
    assert outcome("lia", ("Allow", "NotResource", named), ("Allow", "Resource", loose)) == (DENIED, "denied")
    assert outcome("lyn", everything, ("Deny", "NotResource", named)) == (0, "allowed")


def test_kafkas_topics_and_groups(cluster, sam):
    with Kafka.of(cluster, sam.key) as kafka:
        kafka.create_topic(name="shop-events")
        kafka.kcat("-P", "-t", "shop-events", stdin="hello\n")
        assert "hello" in kafka.kcat("-G", "shop-group", "-X", "auto.offset.reset=earliest", "-c", "1", "shop-events").stdout
        assert "kafka-cluster:DescribeGroup" in kafka.kcat("-G", "ads-group", "-c", "1", "shop-events", check=False).stderr


def test_queues_and_topics(sam):
    sam.run("weir", "queue", "create", "shop-dead")
    sam.run("weir", "queue", "create", "shop-mails", "--dead-letter", "shop-dead", "--receives", "3")
    sam.run("weir", "topic", "create", "shop-news")
    sam.run("weir", "topic", "subscribe", "shop-news", "shop-mails")
    sam.run("weir", "topic", "publish", "shop-news", stdin="extra\n")
    assert "extra" in sam.run("weir", "queue", "receive", "shop-mails", "-n", "1").stdout


def test_deliveries_and_sql(sam, lake, tmp_path):
    sam.run("weirctl", "stream", "create", "shop-sums")
    (tmp_path / "app.sql").write_text(SQL.format("shop-orders", "shop-sums"))
    sam.run("weirctl", "sql", "create", "shop-add", str(tmp_path / "app.sql"), "--from", "trim-horizon")
    sam.run("weirctl", "delivery", "create", "shop-raw", "--stream", "shop-sums", "--target", "shop-lake", "--interval", "1s", "--from", "trim-horizon")
    wait_for("the sum is delivered", 60, lambda: any(b'"n":2' in path.read_bytes() for path in (lake / "shop").rglob("*") if path.is_file()))
    for command in ("sql", "describe", "shop-add"), ("sql", "delete", "shop-add"), ("delivery", "describe", "shop-raw"), ("delivery", "delete", "shop-raw"):
        sam.run("weirctl", *command)


def test_a_failing_mapping_is_in_its_teams_health(admin, sam, subscribers):
    url, mappings = subscribers(lambda request: 500).url, {}
    for team, caller in ("shop", sam), ("ads", admin):
        admin.run("weirctl", "delivery", "target", "create", f"{team}-resize", "--function", url)
        caller.run("weirctl", "stream", "create", f"{team}-photos", "--shards", "1")
        caller.run("weir", "put", f"{team}-photos", stdin="cat\n")
        mappings[team] = "mapping." + caller.client("lambda").create_event_source_mapping(
            EventSourceArn=tenants.arn("kinesis", f"stream/{team}-photos"), FunctionName=f"{team}-resize", StartingPosition="TRIM_HORIZON")["UUID"]
    wait_for("the operator sees both", 120, lambda: set(mappings.values()) <= {name for _, name in codes(health_of(admin))})
    assert {name for _, name in codes(health_of(sam))} & set(mappings.values()) == {mappings["shop"]}
    sam.run("weirctl", "delivery", "describe", mappings["shop"])
    assert sam.run("weirctl", "delivery", "describe", mappings["ads"], check=False).returncode == DENIED
    for name in mappings.values():
        admin.client("lambda").delete_event_source_mapping(UUID=name.removeprefix("mapping."))


@pytest.mark.main
def test_nothing_of_another_team(sam, tmp_path):
    (tmp_path / "app.sql").write_text(SQL.format("ads-clicks", "shop-orders"))
    for command in ("weir get ads-clicks", "weir queue receive ads-jobs -n 1", "weirctl stream create elsewhere", "weir queue create ads-more",
                    "weir topic delete ads-news", "weir consume ads-app shop-orders -n 1", "weir queue create ads-clicks/work",
                    f"weirctl sql create shop-steal {tmp_path}/app.sql", "weirctl delivery create shop-out --stream shop-orders --target ads-lake",
                    "weirctl delivery create shop-in --stream ads-clicks --target shop-lake", "weirctl team set shop --shards 99",
                    f"weirctl delivery target create shop-own --folder {tmp_path}", "weirctl audit", "weirctl iam allow sam team ads"):
        said = sam.run(*command.split(), check=False, timeout=60)
        assert said.returncode in (3, DENIED) and "secret" not in said.stdout, f"{command}: {said.stderr}"
    assert error_of(sam.kinesis.create_stream, StreamName="ads-more", ShardCount=1) == "AccessDeniedException"


def test_only_own_usage_quotas_and_health(cluster, admin, sam):
    admin.run("weirctl", "team", "set", "ads", "--stored-bytes", "1")
    admin.run("weirctl", "team", "set", "shop", "--shards", str(admin.json("weirctl", "team", "describe", "shop")["shards"]["used"]))
    full, near = ("team_storage_full", "ads"), ("team_quota_near", "shop")
    wait_for("the operator sees both teams", 60, lambda: {full, near} <= codes(health_of(admin)))
    wait_for("both have usage", 90, lambda: {row["team"] for row in admin.json("weirctl", "usage")["rows"]} >= {"ads", "shop"})

    assert {row["team"] for row in sam.json("weirctl", "usage")["rows"]} == {"shop"}
    assert [team["name"] for team in sam.json("weirctl", "team", "list")["teams"]] == ["shop"]
    assert near in codes(health_of(sam))
    assert "some applications were not checked" in sam.run("weirctl", "health", check=False).stdout
    for command in "health", "metrics all", "disk list", "cluster status", "usage --team ads", "team describe ads", "top --once", "events", "queue ledgers":
        said = sam.run("weirctl", *command.split(), "--json", check=False).stdout
        assert '"ads' not in said, f"{command}: {said}"

    theirs, operators = (Browser(cluster.env["WEIR_CONSOLE_URL"], caller.key) for caller in (sam, admin))
    wait_for("the operator's console shows both", 60, lambda: {full, near} <= codes(operators("GET /health")))
    health = theirs("GET /health")
    assert near in codes(health) and full not in codes(health) and health["verdict"] != "problem"
    assert [team["name"] for team in theirs("GET /teams")["teams"]] == ["shop"]
    assert {row["team"] for row in theirs("GET /usage")["rows"]} == {"shop"}
    admin.run("weirctl", "team", "set", "shop", "--shards", "50")


def test_the_audit_log_names_the_team(admin, sam):
    def changes(*options):
        said = admin.run("weirctl", "audit", "--changes", "--json", *options).stdout
        return {resource["ARN"].split(":", 5)[-1] for line in said.splitlines() for resource in json.loads(line)["resources"]}

    sam.sqs.create_queue(QueueName="shop-audited")
    admin.run("weirctl", "topic", "isolate", "ads-news")
    wait_for("the changes of shop", 20, lambda: changes("--team", "shop") >= {"stream/shop-orders", "shop-audited", "team/shop"})
    wait_for("the changes of ads", 20, lambda: changes("--team", "ads") >= {"ads-news", "ads-jobs", "team/ads"})
    assert not [name for name in changes("--team", "shop") if "ads" in name]


def test_many_prefixes(admin):
    prefixes = [f"--prefix=department-{number}-" for number in range(16)]
    admin.run("weirctl", "team", "set", "wide", *prefixes)
    wanda = admin.user(name="wanda")
    assert "do not fit" in admin.run("weirctl", "iam", "allow", "wanda", "team", "wide", check=False).stderr
    admin.run("weirctl", "team", "set", "wide", *prefixes[6:])
    admin.run("weirctl", "iam", "allow", "wanda", "team", "wide")
    wanda.sqs.create_queue(QueueName="department-15-jobs")
    admin.run("weirctl", "iam", "revoke", "wanda", "team", "wide")
    assert error_of(wanda.sqs.create_queue, QueueName="department-15-more").startswith("AccessDenied")


def test_an_operator_limits_a_stream(admin, lake):
    olga = admin.user(name="olga")
    admin.run("weirctl", "iam", "attach", "olga", "WeirOperator")
    olga.run("weirctl", "stream", "limits", "ads-clicks", "--write-records", "50")


def test_an_import_is_audited_with_its_addresses(admin, lake, tmp_path):
    (tmp_path / "more.jsonl").write_text('{"Protocol": "http", "Endpoint": "http://127.0.0.1:9/hook?token=secret"}\n')
    admin.run("weirctl", "topic", "import", "ads-news", str(tmp_path / "more.jsonl"))

    def imports():
        said = admin.run("weirctl", "audit", "--changes", "--resource", "ads-news", "--json").stdout
        return [line for line in said.splitlines() if json.loads(line)["requestParameters"].get("subscription_count") == 1]

    line = wait_for("the import's record", 20, imports)[0]
    assert "127.0.0.1:9/hook" in line and "secret" not in line


def test_a_team_without_a_prefix_is_refused(admin, sam):
    admin.run("weirctl", "team", "set", "rest", "--prefix", "*")
    assert "must not have '*'" in admin.run("weirctl", "iam", "allow", "sam", "team", "rest", check=False).stderr
    assert "there is no team" in admin.run("weirctl", "iam", "allow", "sam", "team", "none", check=False).stderr
    admin.run("weirctl", "team", "delete", "rest")


def test_a_prefix_of_the_names_that_weir_makes_is_refused(admin, sam):
    for prefix in "fire", "delivery", "delivery.ads-", "map":
        admin.run("weirctl", "team", "set", "couriers", "--prefix", prefix)
        assert "other teams' resources" in admin.run("weirctl", "iam", "allow", "sam", "team", "couriers", check=False).stderr
    admin.run("weirctl", "team", "set", "couriers", "--prefix", "delivery-")
    admin.run("weirctl", "iam", "allow", admin.user().name, "team", "couriers")
    changes = "weirctl", "audit", "--changes", "--team", "couriers", "--json"
    wait_for("its creation is among its changes", 20, lambda: admin.run(*changes).stdout.count("team/couriers") == 5)
