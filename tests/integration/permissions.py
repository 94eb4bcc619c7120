#!/usr/bin/env python3
"""Permissions give what they say and no more: workers, tables and consumers of others, metrics, condition keys, chains of roles,
weirctl's commands and the events of changes.

usage: permissions.py --bin DIR"""
import json
import subprocess
import sys

from cluster import Cluster, arguments_of, expect, run_all, wait_until
from iam import CLICKS, ORDERS, World, assumed, certificate, name_of, put, refused, told
from kinesis_api import Api, with_boto3


def policy(*statements):
    """Each is an effect, actions, and perhaps a condition: (operator, key, value)."""
    return json.dumps({"Version": "2012-10-17", "Statement": [
        {"Effect": effect, "Action": action, "Resource": "*", "Condition": {test: {key: value} for test, key, value in conditions}}
        for effect, action, *conditions in statements]})


def give(world, user, *statements):
    world.client("iam").put_user_policy(UserName=user, PolicyName="p", PolicyDocument=policy(*statements))


def denied(call, **arguments):
    error = refused(call, **arguments)
    expect("AccessDenied" in error["Code"], f"{arguments}: {error}")


def native(world, *words):
    """As a client with a certificate of the role `user`."""
    return world.cluster.run(*words, env=certificate(world.cluster), check=False)


def create_table(world, name, **more):
    return world.client("dynamodb").create_table(
        TableName=name, BillingMode="PAY_PER_REQUEST", KeySchema=[{"AttributeName": "k", "KeyType": "HASH"}],
        AttributeDefinitions=[{"AttributeName": key, "AttributeType": "S"} for key in ("k", "owner")], GlobalSecondaryIndexes=[
            {"IndexName": "owners", "KeySchema": [{"AttributeName": "owner", "KeyType": "HASH"}], "Projection": {"ProjectionType": "ALL"}}],
        **more)["TableDescription"]["TableArn"]


def a_worker_that_may_not_read_gets_and_keeps_no_lease(world):
    world.weirctl("iam", "allow", "certificates", "read", ORDERS, "--app", "billing")
    said = native(world, "weir", "consume", "billing", f"{ORDERS},{CLICKS}")
    expect(said.returncode == 6 and f"stream/{CLICKS}" in said.stderr, str(said))

    def owners():
        said = world.weirctl("app", "describe", "billing", "--json", check=False)
        return "doomed" in said.stdout

    with subprocess.Popen(["weir", "consume", "billing", ORDERS, "--worker", "doomed"], env=certificate(world.cluster),
                          stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as worker:
        try:
            wait_until(owners, 60, "the worker has not joined")
            world.client("iam").put_group_policy(GroupName="certificates", PolicyName="no",
                                                 PolicyDocument=policy(("Deny", "kinesis:GetRecords")))
            wait_until(lambda: worker.poll() is not None, 60, "the worker runs on without its permission")
        finally:
            worker.kill()
        expect(worker.returncode == 6 and "kinesis:GetRecords" in worker.stderr.read(), f"exit code {worker.returncode}")
    expect(not owners(), "it has not given its leases back")
    world.weirctl("iam", "detach", "certificates", "no")


def metrics_show_only_ones_own_streams_and_applications(world):
    world.cluster.run("weir", "put", CLICKS, "--quiet", stdin="1\n")
    world.cluster.run("weir", "consume", "secret", CLICKS, "--from", "trim-horizon", "--count", "1", "--quiet")
    wait_until(lambda: 'application="secret"' in world.weirctl("metrics", "all").stdout, 60, "the administrator does not see it")
    for command in ("metrics all", "top --once", "stream list"):
        said = native(world, "weirctl", *command.split()).stdout
        expect(ORDERS in said and CLICKS not in said and "secret" not in said, f"{command}: {said}")


def an_audit_log_that_cannot_be_read_is_an_error(world):
    for command in ("iam denied", "iam suggest admin", "audit"):
        said = native(world, "weirctl", *command.split())
        expect(said.returncode == 6 and said.stdout == "", f"{command}: {said}")
    expect("(no policy of the caller allows it" in world.weirctl("iam", "denied").stdout, "the reason is not in words")


def an_application_has_its_own_tables_and_consumer(world):
    key = world.user("kcl")
    own = ["billing", "billing-CoordinatorState", "billing-WorkerMetricStats", "billing_checkpoints", "extra"]
    for name in [*own, "billing-eu"]:
        create_table(world, name)
    for stream in (ORDERS, CLICKS):
        world.weirctl("iam", "allow", "kcl", "read", stream, "--app", "billing", "--table", "extra,more")
    tables, kinesis = world.client("dynamodb", key), world.client("kinesis", key)
    for name in own:
        tables.scan(TableName=name, IndexName="owners")
    denied(tables.scan, TableName="billing-eu")
    arn = kinesis.describe_stream_summary(StreamName=ORDERS)["StreamDescriptionSummary"]["StreamARN"]
    for name in ("billing", "billing-eu"):
        world.client("kinesis").register_stream_consumer(StreamARN=arn, ConsumerName=name)
    denied(kinesis.deregister_stream_consumer, StreamARN=arn, ConsumerName="billing-eu")
    kinesis.deregister_stream_consumer(StreamARN=arn, ConsumerName="billing")
    expect(world.weirctl("iam", "explain", "kcl", "dynamodb:Scan", "billing").stdout.startswith("allowed"), "explain denies it")
    expect("--table billing-eu" in world.weirctl("iam", "explain", "kcl", "dynamodb:Scan", "billing-eu").stdout, "wrong advice")
    expect("kinesis:ListStreamConsumers" in world.weirctl("iam", "show", "kcl").stdout, "show hides actions")


def replacing_a_grant_warns_and_suggestions_outlast_a_registration(world):
    def allow(application):
        return world.weirctl("iam", "allow", "kcl", "read", CLICKS, "--app", application).stderr
    warning = allow("audit")
    expect("application/billing" in warning and "table/extra" in warning and "audit" not in warning, warning)
    expect(allow("audit") == "", "the same again warns")
    wait_until(lambda: '/consumer/billing:*"' in world.weirctl("iam", "suggest", "kcl").stdout, 30, "suggest names a creation time")


def health_says_when_it_may_not_check_applications(world):
    expect("applications were not checked" in native(world, "weirctl", "health", "--timeout", "30s").stdout, "it does not say so")
    report = json.loads(world.weirctl("health", "--json", "--timeout", "30s", check=False).stdout)
    expect(report["applications_checked"], str(report))


def short_arns_and_wildcard_names_allow_lists(world):
    key = world.user("lister")
    kinesis, tables = world.client("kinesis", key), world.client("dynamodb", key)

    def allow(*resources):
        world.client("iam").put_user_policy(UserName="lister", PolicyName="p", PolicyDocument=json.dumps({
            "Version": "2012-10-17", "Statement": {"Effect": "Allow", "Action": ["kinesis:*", "dynamodb:*"], "Resource": resources}}))
    for resources in (("arn:aws:kinesis:*", "arn:aws:dynamodb:*"), ("arn:aws:kinesis:*:*:stream/*", "arn:aws:dynamodb:*:*:table/*")):
        allow(*resources)
        expect(ORDERS in kinesis.list_streams()["StreamNames"] and "billing" in tables.list_tables()["TableNames"], str(resources))
    allow(f"arn:aws:kinesis:*:*:stream/{ORDERS}", "arn:aws:dynamodb:*:*:table/billing")
    denied(kinesis.list_streams)
    denied(tables.list_tables)


def conditions_see_the_keys_and_attributes_of_items(world):
    tables, arn = world.client("dynamodb", world.user("dan")), create_table(world, "items", Tags=[{"Key": "team", "Value": "red"}])

    def key(text):
        return {"k": {"S": text}}

    give(world, "dan", ("Allow", "dynamodb:*", ("ForAllValues:StringLike", "dynamodb:LeadingKeys", "mine-*")),
         ("Deny", "dynamodb:*", ("Bool", "dynamodb:FullTableScan", "true")))
    for call, arguments in (
            (tables.put_item, lambda k: {"TableName": "items", "Item": {"a": {"S": "mine-0"}, **key(k)}}),
            (tables.get_item, lambda k: {"TableName": "items", "Key": key(k)}),
            (tables.query, lambda k: {"TableName": "items", "KeyConditionExpression": "k = :k", "ExpressionAttributeValues": {":k": {"S": k}}}),
            (tables.batch_get_item, lambda k: {"RequestItems": {"items": {"Keys": [key("mine-0"), key(k)]}}}),
            (tables.batch_write_item, lambda k: {"RequestItems": {"items": [{"DeleteRequest": {"Key": key(k)}}]}}),
            (tables.transact_write_items, lambda k: {"TransactItems": [{"Put": {"TableName": "billing", "Item": key("mine-0")}},
                                                                       {"Put": {"TableName": "items", "Item": key(k)}}]})):
        call(**arguments("mine-1"))
        denied(call, **arguments("theirs"))
    denied(tables.scan, TableName="items")
    expect(refused(tables.get_item, TableName="none", Key=key("mine-1"))["Code"] == "ResourceNotFoundException", "a missing table")

    give(world, "dan", ("Allow", "dynamodb:*", ("ForAllValues:StringEquals", "dynamodb:Attributes", ["k", "a", "b"])))
    update = {"TableName": "items", "Key": key("mine-1"), "ExpressionAttributeValues": {":v": {"S": "x"}}}
    tables.update_item(**update, UpdateExpression="SET a = if_not_exists(b, :v) REMOVE #n", ExpressionAttributeNames={"#n": "b"},
                       ConditionExpression="NOT a.deep[1] = :v AND NOT (b BETWEEN :v AND :v)")
    tables.update_item(TableName="items", Key=key("mine-1"), UpdateExpression="ADD b :n SET a = :n",
                       ExpressionAttributeValues={":n": {"N": "1"}})
    denied(tables.update_item, **update, UpdateExpression="SET a = :v REMOVE #n", ExpressionAttributeNames={"#n": "c"})
    denied(tables.update_item, **update, UpdateExpression="SET a = :v", ConditionExpression="a = :v OR size(c) > :v")

    give(world, "dan", ("Allow", "dynamodb:*", ("StringEquals", "aws:ResourceTag/team", "red")))
    tables.scan(TableName="items")
    denied(tables.scan, TableName="billing")
    world.client("iam").put_user_policy(UserName="dan", PolicyName="p", PolicyDocument=json.dumps(
        {"Statement": {"Effect": "Allow", "Action": "dynamodb:Scan", "Resource": arn + "/index/*"}}))
    tables.scan(TableName="items", IndexName="owners")
    denied(tables.scan, TableName="items")


def conditions_see_namespaces_and_the_tags_of_delivery_streams(world):
    key = world.user("cora")
    give(world, "cora", ("Allow", "cloudwatch:PutMetricData", ("StringEquals", "cloudwatch:namespace", "billing")),
         ("Allow", "firehose:*", ("StringEquals", "aws:ResourceTag/team", "red")),
         ("Allow", ["firehose:CreateDeliveryStream", "firehose:TagDeliveryStream"], ("StringEquals", "aws:RequestTag/team", "red")),
         ("Allow", ["weir:UseTarget", "iam:PassRole"]))
    metrics, firehose, data = world.client("cloudwatch", key), world.client("firehose", key), [{"MetricName": "m", "Value": 1}]
    metrics.put_metric_data(Namespace="billing", MetricData=data)
    denied(metrics.put_metric_data, Namespace="other", MetricData=data)
    world.weirctl("delivery", "target", "create", "lake", "--folder", world.cluster.dir)
    new = {"DeliveryStreamName": "tagged", "ExtendedS3DestinationConfiguration": {
        "RoleARN": "arn:aws:iam::000000000000:role/lake", "BucketARN": "arn:aws:s3:::raw"}}
    denied(firehose.create_delivery_stream, **new)
    firehose.create_delivery_stream(**new, Tags=[{"Key": "team", "Value": "red"}])
    firehose.untag_delivery_stream(DeliveryStreamName="tagged", TagKeys=["team"])
    denied(firehose.describe_delivery_stream, DeliveryStreamName="tagged")


def a_key_can_be_limited_to_one_stream(world):
    key = world.user("kay")
    world.weirctl("keyring", "create", "--alias", "shared")
    for stream in (ORDERS, CLICKS):
        world.weirctl("stream", "encrypt", stream, "--key", "alias/shared")
    give(world, "kay", ("Allow", "kinesis:*"), ("Deny", "kms:*", ("Null", "kms:ViaService", "true")),
         ("Allow", "kms:*", ("ArnLike", "kms:EncryptionContext:aws:kinesis:arn", f"arn:aws:kinesis:*:*:stream/{ORDERS}")))
    put(world.client("kinesis", key), ORDERS)
    denied(world.client("kinesis", key).put_record, StreamName=CLICKS, Data=b"x", PartitionKey="a")
    give(world, "kay", ("Allow", "kms:*", ("ForAnyValue:StringEquals", "kms:ResourceAliases", "alias/shared")))
    kms = world.client("kms", key)
    mine = kms.describe_key(KeyId="alias/shared")["KeyMetadata"]["KeyId"]
    denied(kms.describe_key, KeyId="alias/aws/kinesis")
    kms.tag_resource(KeyId=mine, Tags=[{"TagKey": name, "TagValue": ""} for name in "cab"])
    pages = list(kms.get_paginator("list_resource_tags").paginate(KeyId=mine, PaginationConfig={"PageSize": 2}))
    expect([[tag["TagKey"] for tag in page["Tags"]] for page in pages] == [["a", "b"], ["c"]], str(pages))
    expect(refused(kms.get_key_policy, KeyId=mine, PolicyName="other")["Code"] == "NotFoundException", "another policy")


def sessions_keep_what_a_deny_depends_on(world):
    iam, key = world.client("iam"), world.user("sam")
    user = iam.get_user(UserName="sam")["User"]
    expect(world.client("sts", key).get_caller_identity()["UserId"] == user["UserId"], "STS and IAM give two ids")
    trust = json.dumps({"Statement": {"Effect": "Allow", "Principal": "*", "Action": "sts:*"}})
    role = iam.create_role(RoleName="hop", AssumeRolePolicyDocument=trust)["Role"]["Arn"]
    statements = (("Allow", "kinesis:*"), ("Deny", "kinesis:ListShards", ("StringEquals", "aws:PrincipalTag/kind", "guest")),
                  ("Deny", "kinesis:ListStreams", ("Bool", "aws:MultiFactorAuthPresent", "false")))
    iam.put_role_policy(RoleName="hop", PolicyName="p", PolicyDocument=policy(*statements))
    give(world, "sam", *statements)
    tags = [{"Key": "kind", "Value": "guest"}]
    world.client("kinesis", assumed(world, assumed(world, key, role, Tags=tags), role)).list_shards(StreamName=ORDERS)
    third = assumed(world, assumed(world, assumed(world, key, role, Tags=tags, TransitiveTagKeys=["kind"], SourceIdentity="sam"), role), role)
    denied(world.client("kinesis", third).list_shards, StreamName=ORDERS)
    expect(world.client("sts", third).assume_role(RoleArn=role, RoleSessionName="last")["SourceIdentity"] == "sam", "no source identity")
    made = world.client("sts", key).get_session_token()["Credentials"]
    world.client("kinesis", key).list_streams()
    for session in (third, (made["AccessKeyId"], made["SecretAccessKey"], made["SessionToken"])):
        denied(world.client("kinesis", session).list_streams)
    error = refused(world.client("sts").assume_role_with_web_identity, RoleArn=role, RoleSessionName="pod", WebIdentityToken="token")
    expect(error["Code"] == "InvalidIdentityToken" and "JSON Web Token" in error["Message"], str(error))
    error = refused(world.client("sts", key).get_session_token, SerialNumber="arn:aws:iam::000000000000:mfa/sam", TokenCode="123456")
    expect("MFA" in error["Message"], str(error))


def explain_points_at_a_policy_of_another_account(world):
    world.user("eve")
    world.client("iam").put_user_policy(UserName="eve", PolicyName="copied", PolicyDocument=json.dumps({"Statement": {
        "Effect": "Allow", "Action": "kinesis:Put*", "Resource": f"arn:aws:kinesis:eu-west-1:999988887777:stream/{ORDERS}"}}))
    said = world.weirctl("iam", "explain", "eve", "put", ORDERS).stdout
    expect("policy copied" in said and "999988887777" in said, said)
    expect("999988887777" not in world.weirctl("iam", "explain", "eve", "read", ORDERS).stdout, "a hint about another action")


def users_are_listed_and_deleted_and_events_say_what_changed(world):
    iam = world.client("iam")
    world.user("lou")
    iam.create_group(GroupName="team")
    for _ in range(2):
        iam.add_user_to_group(GroupName="team", UserName="lou")
        world.weirctl("iam", "attach", "lou", "AWSLambdaKinesisExecutionRole")
        expect("no stream later" in world.weirctl("iam", "allow", "lou", "put", "later").stderr, "no warning")
    listed = [one for one in world.cluster.json("weirctl", "iam", "list")["identities"] if one["who"] == "lou"]
    expect(listed == [{"who": "lou", "policies": ["AWSLambdaKinesisExecutionRole", "put-later"], "groups": ["team"]}], str(listed))
    world.weirctl("iam", "revoke", "lou", "put", "later")
    for who, has in (("lou", "access keys"), ("group/team", "members")):
        expect(has in world.weirctl("iam", "delete", who, check=False).stderr, f"{who} is deleted while in use")
    world.weirctl("iam", "delete", "lou", "--force")
    for who in ("group/team", "role/hop"):
        world.weirctl("iam", "delete", who)
    expect(not {"lou", "group/team", "role/hop"} & set(world.weirctl("iam", "list").stdout.split()), "one is still listed")
    events = world.weirctl("events", "--json").stdout
    for text in (" was created", ": membership of group team was added", ": policy AWSLambdaKinesisExecutionRole was attached",
                 ": inline policy put-later was added", ": inline policy put-later was removed", " was deleted"):
        expect(events.count("user lou" + text) == 1, f"{text}: {events}")
    expect("put-later was replaced" not in events, "an event of a change that changed nothing")


def no_process_found_a_fault_in_itself(world):
    world.cluster.no_reports()


# In this order: they build on each other.
CASES = [a_worker_that_may_not_read_gets_and_keeps_no_lease, metrics_show_only_ones_own_streams_and_applications,
         an_audit_log_that_cannot_be_read_is_an_error, an_application_has_its_own_tables_and_consumer,
         replacing_a_grant_warns_and_suggestions_outlast_a_registration, health_says_when_it_may_not_check_applications,
         short_arns_and_wildcard_names_allow_lists,
         conditions_see_the_keys_and_attributes_of_items, conditions_see_namespaces_and_the_tags_of_delivery_streams,
         a_key_can_be_limited_to_one_stream, sessions_keep_what_a_deny_depends_on, explain_points_at_a_policy_of_another_account,
         users_are_listed_and_deleted_and_events_say_what_changed, no_process_found_a_fault_in_itself]


def main():
    options = arguments_of(__doc__)
    with_boto3()
    with Cluster(options.bin) as cluster:
        world, api = World(cluster), Api(cluster)
        for stream in (ORDERS, CLICKS):
            api.create(stream)
            cluster.wait_in_sync(stream)
        world.weirctl("iam", "attach", "admin", "AdministratorAccess")
        return run_all([(name_of(case), lambda case=case: told(case, world)) for case in CASES])


if __name__ == "__main__":
    sys.exit(main())
