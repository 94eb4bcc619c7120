"""Once an operator has said where buckets and functions are, AWS's calls alone are enough."""
import base64
import functools
import json
import pathlib

import pytest
from harness import ACCOUNT, error_of, policy, unique, wait_until

pytestmark = pytest.mark.cluster(deliveries=1, controllers=1)
FUNCTION = f"arn:aws:lambda:us-east-1:{ACCOUNT}:function:"
AT_ONCE = {"BufferingHints": {"SizeInMBs": 1, "IntervalInSeconds": 0}}
DENIED, INVALID = "AccessDeniedException", "InvalidArgumentException"


def target(caller, *words, **options):
    return caller.run("weirctl", "delivery", "target", *words, **options)


def s3(bucket, role=None):
    return {"RoleARN": f"arn:aws:iam::{ACCOUNT}:role/{role or unique('fresh')}", "BucketARN": f"arn:aws:s3:::{bucket}"}


def through(function):
    parameters = [{"ParameterName": "LambdaArn", "ParameterValue": FUNCTION + function}]
    return {"ProcessingConfiguration": {"Enabled": True, "Processors": [{"Type": "Lambda", "Parameters": parameters}]}}


def deliver(caller, kind="ExtendedS3", **settings):
    name = unique("hose")
    caller.firehose.create_delivery_stream(DeliveryStreamName=name, **{f"{kind}DestinationConfiguration": AT_ONCE | settings})
    caller.firehose.put_record(DeliveryStreamName=name, Record={"Data": b"text"})
    return name


def expect_object(folder, data=b"text"):
    wait_until(lambda: [path.read_bytes() for path in folder.rglob("hose*")] == [data], 30, f"no object in {folder}")


@pytest.fixture(scope="module", autouse=True)
def stores(cluster):
    root = pathlib.Path(cluster.dir, "stores")
    for name, *patterns in ("all", "--buckets", "raw,logs-*"), ("audit", "--buckets", "logs-audit*"), ("team", "--roles", "team-*"), ("plain",):
        (root / name).mkdir(parents=True)
        target(cluster, "create", name, "--folder", str(root / name), *patterns)
    return root


@pytest.fixture
def functions(cluster, subscriber):
    def respond(request):
        records = request.json().get("records", []) if request.body else []
        data = base64.b64encode(request.path.encode()).decode()
        return 200, {"records": [{"recordId": record["recordId"], "result": "Ok", "data": data} for record in records]}

    subscriber.respond = respond
    target(cluster, "create", "functions", "--function", subscriber.url + "/{name}/run", "--functions", "app-*")
    yield subscriber
    target(cluster, "delete", "functions")


@pytest.mark.main
def test_the_closest_target_gets_the_objects(admin, stores):
    cases = ("all", "logs-web", None), ("audit", "logs-audit", None), ("team", "other", "team-a"), ("plain", "raw", "plain")
    for _, bucket, role in cases:
        deliver(admin, **s3(bucket, role))
    for name, bucket, _ in cases:
        expect_object(stores / name / bucket)
    for settings in s3("other"), s3("other", "all"), s3("..", "team-a"):
        assert error_of(deliver, caller=admin, **settings) == INVALID


def test_endpoints_back_up_with_a_fresh_role(admin, stores, subscriber):
    subscriber.respond = lambda request: 500
    once = {"RetryOptions": {"DurationInSeconds": 0}}
    deliver(admin, "HttpEndpoint", EndpointConfiguration={"Url": subscriber.url}, S3Configuration=s3("logs-http"), **once)
    deliver(admin, "Splunk", HECEndpoint=subscriber.url, HECEndpointType="Raw", HECToken="t", S3Configuration=s3("logs-splunk"), **once)
    wait_until(lambda: all(list((stores / "all" / bucket).rglob("hose*")) for bucket in ("logs-http", "logs-splunk")), 60, "no backup")
    assert subscriber.requests


def test_functions_are_called_by_their_names(admin, stores, functions):
    deliver(admin, **s3("logs-changed"), **through("app-change:$LATEST"))
    topic = admin.sns.create_topic(Name=unique("news"))["TopicArn"]
    for name in "other", "app-notify":
        admin.sns.subscribe(TopicArn=topic, Protocol="lambda", Endpoint=FUNCTION + name)
    admin.sns.publish(TopicArn=topic, Message="m")
    expect_object(stores / "all/logs-changed", b"/hook/app-change/run")
    wait_until(lambda: {request.path for request in functions.requests} == {"/hook/app-change/run", "/hook/app-notify/run"}, 30, "other paths")
    for name in "other", "app-a?b", "app-%2f":
        assert error_of(deliver, caller=admin, **s3("raw"), **through(name)) == INVALID


@pytest.mark.main
@pytest.mark.usefixtures("functions")
def test_permissions_hold_on_the_chosen_target(admin):
    user = admin.user(policy("*"), policy("weir:UseTarget", ["arn:aws:weir:*:*:target/audit", "arn:aws:weir:*:*:target/functions"], "Deny"),
                      policy("iam:PassRole", ["arn:aws:iam::*:role/secret", "arn:aws:iam::*:role/team"], "Deny"))
    deliver(user, **s3("raw"))
    backup = {"S3BackupMode": "Enabled", "S3BackupConfiguration": s3("logs-audit")}
    for settings in s3("logs-audit"), s3("raw", "secret"), s3("other", "team-a"), s3("raw") | through("app-a"), s3("raw") | backup:
        assert error_of(deliver, caller=user, **settings) == DENIED
    topic = admin.sns.create_topic(Name=unique("news"))["TopicArn"]
    assert error_of(user.sns.subscribe, TopicArn=topic, Protocol="lambda", Endpoint=FUNCTION + "app-a") == "AuthorizationError"


@pytest.mark.main
def test_only_operators_set_patterns(admin, stores):
    user = functools.partial(target, admin.user(policy("weir:*Target")), check=False)
    assert "weir:OperateCluster" in user("create", "mine", "--folder", str(stores), "--roles", "*").stderr
    assert user("create", "mine", "--folder", str(stores)).returncode == 0
    assert "weir:OperateCluster" in user("update", "mine", "--folder", str(stores), "--buckets", "*").stderr
    assert "after its host" in user("create", "bad", "--function", "http://127.0.0.1:{name}/", "--functions", "*").stderr
    assert "--functions for a function" in user("create", "bad", "--folder", str(stores), "--functions", "*").stderr


def test_only_operators_override_patterns(admin, stores, functions):
    user = functools.partial(target, admin.user(policy("*"), policy("weir:OperateCluster", ["*"], "Deny")), check=False)
    assert "weir:OperateCluster" in user("create", "app-taken", "--function", functions.url).stderr
    assert "weir:OperateCluster" in user("update", "audit", "--folder", str(stores)).stderr
    assert user("create", "unmatched", "--function", functions.url).returncode == 0


def test_a_bucket_cannot_name_another_host(cluster, admin, subscribers):
    store, other = subscribers(lambda request: 200), subscribers(lambda request: 200)
    target(cluster, "create", "store", "--s3", f"http://localhost:{store.server_port}")
    deliver(admin, **s3(f"127.0.0.1:{other.server_port}#", "store"))
    wait_until(lambda: store.requests or other.requests, 30, "no request")
    assert not other.requests


@pytest.mark.main
@pytest.mark.usefixtures("functions")
def test_a_deny_holds_for_one_function_of_a_pattern(admin):
    user = admin.user(policy(["firehose:*", "lambda:*", "weir:UseTarget", "iam:PassRole"]), policy("lambda:InvokeFunction", FUNCTION + "app-secret", "Deny"))
    deliver(user, **s3("logs-open"), **through("app-open"))
    assert error_of(deliver, caller=user, **s3("raw"), **through("app-secret:live")) == DENIED


def test_patterns_confine_a_target(cluster, admin, subscribers, tmp_path):
    """Also for deliveries that are older than the patterns."""
    store, stream = subscribers(lambda request: 200), unique("stream")
    places = {"narrow-s3": ("--s3", f"http://127.0.0.1:{store.server_port}"), "narrow-folder": ("--folder", str(tmp_path))}
    database = f"127.0.0.1:{store.server_port}/db"
    create = functools.partial(cluster.run, "weirctl", "delivery", "create", "--stream", stream, "--interval", "1s")
    cluster.create(stream, 1)
    for name, place in places.items():
        target(cluster, "create", name, *place)
        create(name, "--target", name, "--bucket", "secret")
        target(cluster, "update", name, *place, "--buckets", "open*")
        for bucket in ("--bucket", "secret"), ("--bucket", "open/../secret"), ("--prefix", "secret/"):
            assert "do not match" in create("other", "--target", name, *bucket, check=False).stderr
    target(cluster, "create", "database", "--redshift", f"postgresql://{database}", "--user", "u")
    create("staged", "--target", "database", "--table", "t", "--backup", "narrow-s3", "--backup-bucket", "open")
    for name in places:
        wait_until(lambda name=name: cluster.run("weirctl", "delivery", "test", name, check=False).returncode != 0, 30, "the test passes")
    before = len(store.requests)
    admin.kinesis.put_record(StreamName=stream, PartitionKey="k", Data="text")
    for name in *places, "staged":
        wait_until(lambda name=name: "--buckets" in cluster.run("weirctl", "delivery", "describe", name).stdout, 30, f"{name} has no trouble")
    assert not [request for request in store.requests[before:] if "secret" in request.path] and not list(tmp_path.rglob("narrow*"))
    assert error_of(admin.firehose.create_delivery_stream, DeliveryStreamName="copy", RedshiftDestinationConfiguration={
        "RoleARN": s3("open")["RoleARN"], "ClusterJDBCURL": f"jdbc:redshift://{database}", "Username": "u", "Password": "password",
        "CopyCommand": {"DataTableName": "t"}, "S3Configuration": s3("open")}) == INVALID


def test_an_endpoint_and_a_domain_replace_each_other(admin, subscribers, tmp_path):
    old, new = (subscribers().url.removesuffix("/hook") for _ in range(2))
    admin.run("weirctl", "delivery", "target", "create", "old-domain", "--search", old)
    admin.run("weirctl", "delivery", "target", "create", "search-backup", "--folder", tmp_path)
    name, role = {"DeliveryStreamName": "moving"}, {"RoleARN": f"arn:aws:iam::{ACCOUNT}:role/search-backup"}
    domain = {"DomainARN": f"arn:aws:es:us-east-1:{ACCOUNT}:domain/old-domain"}
    admin.firehose.create_delivery_stream(**name, AmazonopensearchserviceDestinationConfiguration={
        **role, **domain, "IndexName": "log", "S3Configuration": {**role, "BucketARN": "arn:aws:s3:::failed"}})
    for version, place, target in (("1", {"ClusterEndpoint": new.replace("http:", "https:")}, "moving"), ("2", domain, "old-domain")):
        admin.firehose.update_destination(**name, CurrentDeliveryStreamVersionId=version, DestinationId="destinationId-000000000001",
                                          AmazonopensearchserviceDestinationUpdate=place)
        (described,) = admin.firehose.describe_delivery_stream(**name)["DeliveryStreamDescription"]["Destinations"]
        assert described["AmazonopensearchserviceDestinationDescription"].keys() & {"DomainARN", "ClusterEndpoint"} == place.keys()
        assert json.loads(admin.run("weirctl", "delivery", "describe", "moving", "--json").stdout)["definition"]["target"] == target
    admin.firehose.delete_delivery_stream(**name)
