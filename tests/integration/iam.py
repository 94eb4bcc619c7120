#!/usr/bin/env python3
"""Users and policies over a real cluster: managed by boto3's IAM client and by weirctl, obeyed at once by every broker, for clients of
the Kinesis API and native ones.

usage: iam.py --bin DIR [--main]"""
import concurrent.futures
import http.client
import json
import os
import re
import ssl
import subprocess
import sys
import time

from cluster import Cluster, Failed, arguments_of, expect, need_program, run_all, wait_until
from doors import a_key_of_ones_own_needs_a_right, doors_say_who_came_by_them, native_clients_come_by_doors_too
from harness.retries import sdk_client
from kinesis_api import Api, succeeds, with_boto3

ORDERS, CLICKS = "orders", "clicks"


class World:
    def __init__(self, cluster):
        self.cluster = cluster
        self.endpoints = cluster.env["WEIR_KINESIS_ENDPOINTS"].split(",")
        self.root = (cluster.env["AWS_ACCESS_KEY_ID"], cluster.env["AWS_SECRET_ACCESS_KEY"])

    def client(self, service, key=None, broker=0, attempts=4, url=None):
        from botocore.config import Config
        key = key or self.root
        return sdk_client(service, endpoint_url=url or self.endpoints[broker], region_name=self.cluster.env["AWS_REGION"],
                          verify=self.cluster.env["AWS_CA_BUNDLE"], aws_access_key_id=key[0], aws_secret_access_key=key[1],
                          aws_session_token=key[2] if len(key) > 2 else None,
                          config=Config(retries={"mode": "standard", "total_max_attempts": attempts}, read_timeout=20))

    def user(self, name):
        """A new one, who may do nothing yet."""
        iam = self.client("iam")
        iam.create_user(UserName=name)
        return new_key(iam, name)

    def weirctl(self, *words, check=True, **more):
        return self.cluster.run("weirctl", *words, check=check, **more)


def refused(call, **arguments):
    """The error that the call ends with; fails when it succeeds."""
    from botocore.exceptions import ClientError
    try:
        call(**arguments)
    except ClientError as problem:
        return problem.response["Error"]
    raise Failed(f"{call.__name__} was allowed")


def put(client, stream):
    return client.put_record(StreamName=stream, Data=b"x", PartitionKey="a")


def new_key(iam, user):
    made = iam.create_access_key(UserName=user)["AccessKey"]
    return made["AccessKeyId"], made["SecretAccessKey"]


def allow(action, stream):
    return json.dumps({"Version": "2012-10-17", "Statement": {
        "Effect": "Allow", "Action": action, "Resource": f"arn:aws:kinesis:*:*:stream/{stream}"}})


def the_first_administrator(world):
    """Nobody but an administrator's certificate may change rights at first."""
    iam = world.client("iam")
    expect(refused(iam.create_user, UserName="ann")["Code"] == "AccessDenied", "an access key may make users")
    world.weirctl("iam", "attach", "admin", "AdministratorAccess")
    iam.create_user(UserName="ann", Tags=[{"Key": "team", "Value": "<red> & blue"}])
    expect(iam.get_user(UserName="ann")["User"]["Tags"] == [{"Key": "team", "Value": "<red> & blue"}], "tags are not kept")


def a_policy_counts_at_once_everywhere(world):
    iam = world.client("iam")
    key = new_key(iam, "ann")
    clients = [world.client("kinesis", key, broker, attempts=1) for broker in range(3)]
    for client in clients:
        error = refused(client.put_record, StreamName=ORDERS, Data=b"x", PartitionKey="a")
        expect(error["Code"] == "AccessDeniedException" and "because no identity-based policy allows the kinesis:PutRecord action"
               in error["Message"] and '{"Effect": "Allow", "Action": "kinesis:PutRecord"' in error["Message"], str(error))
    took = []
    for _ in range(1000 if os.environ.get("WEIR_TEST_LONG") else 10):
        begin = time.monotonic()
        iam.put_user_policy(UserName="ann", PolicyName="p", PolicyDocument=allow("kinesis:Put*", ORDERS))
        took.append(time.monotonic() - begin)
        for client in clients:
            put(client, ORDERS)
            refused(client.put_record, StreamName=CLICKS, Data=b"x", PartitionKey="a")
        iam.delete_user_policy(UserName="ann", PolicyName="p")
        for client in clients:
            refused(client.put_record, StreamName=ORDERS, Data=b"x", PartitionKey="a")
    took.sort()
    return f"all brokers confirm a change after {1000 * took[len(took) // 2]:.0f} ms (p50), {1000 * took[len(took) * 99 // 100]:.0f} ms (p99)"


def what_is_not_there_looks_like_what_is(world):
    key = new_key(world.client("iam"), "ann")
    client = world.client("kinesis", key)
    there, missing = (refused(client.describe_stream_summary, StreamName=name) for name in (ORDERS, "nothing"))
    expect(there["Message"].replace(ORDERS, "nothing") == missing["Message"], f"{there} {missing}")
    expect(refused(client.list_streams)["Code"] == "AccessDeniedException", "ann may list streams")
    world.client("iam").put_user_policy(UserName="ann", PolicyName="list", PolicyDocument=json.dumps({"Statement": [
        {"Effect": "Allow", "Action": "kinesis:ListStreams", "Resource": "*"},
        {"Effect": "Allow", "Action": "kinesis:GetRecords", "Resource": f"arn:aws:kinesis:*:*:stream/{CLICKS}"}]}))
    expect(client.list_streams()["StreamNames"] == [CLICKS], "ListStreams shows streams that ann may do nothing with")


def terraforms_way(world):
    """What it asks for a user with a policy and a key: made, read again, changed and taken away."""
    iam = world.client("iam")
    user = iam.create_user(UserName="tf", Path="/apps/")["User"]
    expect(user["Arn"].endswith(":user/apps/tf"), str(user))
    policy = iam.create_policy(PolicyName="tf-put", PolicyDocument=allow("kinesis:PutRecord", ORDERS))["Policy"]
    arn = policy["Arn"]
    read = iam.get_policy_version(PolicyArn=arn, VersionId=iam.get_policy(PolicyArn=arn)["Policy"]["DefaultVersionId"])
    expect(read["PolicyVersion"]["Document"]["Statement"]["Action"] == "kinesis:PutRecord", str(read))
    iam.attach_user_policy(UserName="tf", PolicyArn=arn)
    expect([p["PolicyArn"] for p in iam.list_attached_user_policies(UserName="tf")["AttachedPolicies"]] == [arn], "not attached")
    key = new_key(iam, "tf")
    put(world.client("kinesis", key, 1), ORDERS)
    iam.create_policy_version(PolicyArn=arn, PolicyDocument=allow("kinesis:PutRecord", CLICKS), SetAsDefault=True)
    put(world.client("kinesis", key, 2), CLICKS)
    refused(world.client("kinesis", key, 2).put_record, StreamName=ORDERS, Data=b"x", PartitionKey="a")
    expect(refused(iam.delete_user, UserName="tf")["Code"] == "DeleteConflict", "a user with a key is deleted")
    iam.delete_access_key(UserName="tf", AccessKeyId=key[0])
    iam.detach_user_policy(UserName="tf", PolicyArn=arn)
    for version in iam.list_policy_versions(PolicyArn=arn)["Versions"]:
        if not version["IsDefaultVersion"]:
            iam.delete_policy_version(PolicyArn=arn, VersionId=version["VersionId"])
    iam.delete_policy(PolicyArn=arn)
    for paginator in ("list_mfa_devices", "list_ssh_public_keys", "list_signing_certificates", "list_groups_for_user"):
        getattr(iam, paginator)(UserName="tf")
    expect(refused(iam.get_login_profile, UserName="tf")["Code"] == "NoSuchEntity", "a login profile")
    expect(refused(iam.delete_login_profile, UserName="tf")["Code"] == "NoSuchEntity", "a login profile")
    expect(iam.list_virtual_mfa_devices()["VirtualMFADevices"] == [], "a device")
    iam.delete_user(UserName="tf")
    expect(refused(iam.get_user, UserName="tf")["Code"] == "NoSuchEntity", "tf is still there")


def a_transaction_needs_the_rights_of_its_parts(world):
    world.client("dynamodb").create_table(TableName="app", BillingMode="PAY_PER_REQUEST", KeySchema=[{"AttributeName": "k", "KeyType": "HASH"}],
                                          AttributeDefinitions=[{"AttributeName": "k", "AttributeType": "S"}])
    tables, at = world.client("dynamodb", world.user("kcl")), {"TableName": "app", "Key": {"k": {"S": "a"}}}
    new = {"Put": {"TableName": "app", "Item": {"k": {"S": "b"}}}}
    for statements in ([("Allow", ["dynamodb:PutItem", "dynamodb:GetItem", "dynamodb:ConditionCheckItem"])],
                       [("Allow", "dynamodb:*"), ("Deny", "dynamodb:DeleteItem")]):
        world.client("iam").put_user_policy(UserName="kcl", PolicyName="p", PolicyDocument=json.dumps(
            {"Statement": [{"Effect": effect, "Action": action, "Resource": "*"} for effect, action in statements]}))
        tables.transact_write_items(TransactItems=[new, {"ConditionCheck": dict(at, ConditionExpression="attribute_not_exists(k)")}])
        tables.transact_get_items(TransactItems=[{"Get": at}])
        error = refused(tables.transact_write_items, TransactItems=[new, {"Delete": at}])
        expect("dynamodb:DeleteItem" in error["Message"], str(error))


def only_readers_say_where_a_stream_is_delivered(world):
    firehose = world.client("firehose", world.user("fay"))
    world.weirctl("iam", "attach", "fay", "AmazonKinesisFirehoseFullAccess")
    world.weirctl("delivery", "target", "create", "lake", "--folder", world.cluster.dir)
    world.client("iam").put_user_policy(UserName="fay", PolicyName="target", PolicyDocument=json.dumps({"Statement": {
        "Effect": "Allow", "Action": "weir:UseTarget", "Resource": "*"}}))
    world.weirctl("iam", "allow", "fay", "use", "lake")
    role, stream = "arn:aws:iam::000000000000:role/lake", f"arn:aws:kinesis:us-east-1:000000000000:stream/{ORDERS}"
    new = {"DeliveryStreamName": "copy", "KinesisStreamSourceConfiguration": {"KinesisStreamARN": stream, "RoleARN": role},
           "ExtendedS3DestinationConfiguration": {"RoleARN": role, "BucketARN": "arn:aws:s3:::raw"}}
    expect("kinesis:Get" in refused(firehose.create_delivery_stream, **new)["Message"], "she is refused for another reason")
    world.weirctl("iam", "allow", "fay", "read", ORDERS)
    firehose.create_delivery_stream(**new)
    world.client("iam").delete_user_policy(UserName="fay", PolicyName=f"read-{ORDERS}")
    error = refused(firehose.update_destination, DeliveryStreamName="copy", CurrentDeliveryStreamVersionId="1",
                    DestinationId="destinationId-000000000001", ExtendedS3DestinationUpdate={"BucketARN": "arn:aws:s3:::hers"})
    expect("kinesis:Get" in error["Message"], str(error))
    firehose.delete_delivery_stream(DeliveryStreamName="copy")
    world.weirctl("iam", "revoke", "fay", "use", "lake")


def a_targets_keys_go_only_where_they_may_be_passed(world):
    """A COPY shows the keys of its store to whatever the caller calls a Redshift."""
    firehose = world.client("firehose", new_key(world.client("iam"), "fay"))
    role = "arn:aws:iam::000000000000:role/lake"
    new = {"DeliveryStreamName": "red", "RedshiftDestinationConfiguration": {
        "RoleARN": role, "ClusterJDBCURL": "jdbc:redshift://127.0.0.1:5439/db", "Username": "user", "Password": "secret",
        "CopyCommand": {"DataTableName": "t"}, "S3Configuration": {"RoleARN": role, "BucketARN": "arn:aws:s3:::raw"}}}
    error = refused(firehose.create_delivery_stream, **new)
    expect("iam:PassRole" in error["Message"] and role in error["Message"], str(error))
    world.client("iam").put_user_policy(UserName="fay", PolicyName="pass", PolicyDocument=json.dumps({"Statement": {
        "Effect": "Allow", "Action": "iam:PassRole", "Resource": role,
        "Condition": {"StringEquals": {"iam:PassedToService": "firehose.amazonaws.com"}}}}))
    expect("--share-with" in refused(firehose.create_delivery_stream, **new)["Message"], "it does not say how to allow the address")
    world.client("iam").put_user_policy(UserName="fay", PolicyName="share", PolicyDocument=json.dumps({"Statement": {
        "Effect": "Allow", "Action": "weir:ShareTarget", "Resource": "arn:aws:weir:*:*:target/lake"}}))
    firehose.create_delivery_stream(**new)
    firehose.delete_delivery_stream(DeliveryStreamName="red")


def a_streams_policy_binds_native_clients_however_it_is_indented(world):
    kinesis, arn = world.client("kinesis"), f"arn:aws:kinesis:us-east-1:000000000000:stream/{CLICKS}"
    policy = json.dumps({"Version": "2012-10-17", "Statement": [
        {"Effect": "Deny", "Principal": "*", "Action": ["kinesis:GetShardIterator", "kinesis:GetRecords"], "Resource": arn}]})

    def reads():
        return world.cluster.run("weir", "get", CLICKS, "--quiet", env=certificate(world.cluster), check=False).returncode == 0

    world.weirctl("iam", "attach", "certificates", "WeirFullAccess")
    for indent in ("", "    "):
        kinesis.put_resource_policy(ResourceARN=arn, Policy=indent + policy)
        wait_until(lambda: not reads(), 20, f"a native client reads, though a policy that begins with '{indent}' denies it")
        kinesis.delete_resource_policy(ResourceARN=arn)
        wait_until(reads, 20, "a policy that was deleted denies")


def certificate(cluster):
    """The environment of a native client of the role `user`."""
    certs = os.path.join(cluster.dir, "certs")
    return dict(cluster.env, WEIR_CERT=os.path.join(certs, "user.crt"), WEIR_KEY=os.path.join(certs, "user.key"))


def native_clients_have_the_same_rights(world):
    env = certificate(world.cluster)

    def native(*words, **more):
        return world.cluster.run(*words, env=env, **more)

    world.weirctl("iam", "attach", "certificates", "WeirFullAccess")
    native("weir", "put", ORDERS, "--quiet", stdin="1\n2\n")
    world.weirctl("iam", "detach", "certificates", "WeirFullAccess")
    expect(native("weir", "put", ORDERS, "--quiet", "--give-up", "2s", check=False, stdin="3\n").returncode != 0, "app may still put")
    expect(native("weirctl", "stream", "list", "--json", check=False).stdout.find(ORDERS) < 0, "app still sees streams")
    world.weirctl("iam", "allow", "certificates", "put", ORDERS)
    native("weir", "put", ORDERS, "--quiet", stdin="4\n")
    said = native("weir", "get", ORDERS, "--count", "1", "--quiet", check=False)
    expect(said.returncode == 6 and "kinesis:Get" in said.stderr, f"app may read: {said}")
    world.weirctl("iam", "allow", "certificates", "read", "ord*")
    expect(len(native("weir", "get", ORDERS, "--count", "2", "--quiet").stdout.splitlines()) == 2, "app may not read")
    said = native("weirctl", "stream", "delete", ORDERS, check=False)
    expect(said.returncode == 6 and "kinesis:DeleteStream" in said.stderr, f"app may delete: {said}")


def a_subscription_ends_with_its_right(world):
    env = certificate(world.cluster)
    reader = subprocess.Popen(["weir", "get", ORDERS, "--follow", "--quiet"], env=env, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
    reader.stdout.readline()
    world.cluster.run("weir", "put", ORDERS, "--quiet", stdin="5\n")
    begin = time.monotonic()
    world.weirctl("iam", "attach", "certificates", "AmazonKinesisFirehoseFullAccess")
    for policy in ("read-ord+", f"put-{ORDERS}"):
        world.client("iam").delete_group_policy(GroupName="certificates", PolicyName=policy)
    try:
        wait_until(lambda: reader.poll() is not None, 30, "the reader goes on without its right")
    finally:
        reader.kill()
    world.weirctl("iam", "attach", "certificates", "WeirFullAccess")
    return f"{time.monotonic() - begin:.1f} s"


def words_for_people(world):
    world.weirctl("key", "create", "--name", "bob", "--no-policy")
    expect("denied" in world.weirctl("iam", "explain", "bob", "put", ORDERS).stdout, "bob may put")
    world.weirctl("iam", "allow", "bob", "put", ORDERS)
    expect("allowed\nby {" in world.weirctl("iam", "explain", "bob", "put", ORDERS).stdout, "it is not explained")
    expect("put-orders" in world.weirctl("iam", "show", "bob").stdout, "the policy is not shown")
    expect("denied" in world.weirctl("iam", "explain", "bob", "put", CLICKS).stdout, "bob may put elsewhere")
    said = world.weirctl("iam", "allow", "nobody", "put", ORDERS, check=False)
    expect(said.returncode == 3 and "nobody" in said.stderr, str(said))


def rights_survive(world):
    """A new active controller, and a broker that starts without knowing anything."""
    key = new_key(world.client("iam"), "bob")
    killed = world.cluster.active_controller()
    world.cluster.local("kill", killed)
    world.cluster.local("kill", "broker-1")
    world.cluster.local("start", "broker-1")
    succeeds(lambda: put(world.client("kinesis", key, 0), ORDERS), 60, "bob may not put", "AccessDenied", "UnrecognizedClient")
    refused(world.client("kinesis", key, 0).put_record, StreamName=CLICKS, Data=b"x", PartitionKey="a")
    world.cluster.local("start", killed)


def trust(*principals, **more):
    return json.dumps({"Version": "2012-10-17", "Statement": [
        {"Effect": "Allow", "Principal": {"AWS": list(principals)}, "Action": ["sts:AssumeRole", "sts:TagSession"], **more}]})


def role_for(world, *actions):
    """A role that may do these, and the environment of a user who may do nothing but assume it."""
    world.weirctl("iam", "attach", "admin", "AdministratorAccess")
    iam, key = world.client("iam"), world.user("tool")
    role = iam.create_role(RoleName="tool", AssumeRolePolicyDocument=trust(iam.get_user(UserName="tool")["User"]["Arn"]))["Role"]["Arn"]
    iam.put_role_policy(RoleName="tool", PolicyName="work",
                        PolicyDocument=json.dumps({"Statement": {"Effect": "Allow", "Action": actions, "Resource": "*"}}))
    return role, {"AWS_ACCESS_KEY_ID": key[0], "AWS_SECRET_ACCESS_KEY": key[1]}


def assumed(world, who, role, broker=0, **more):
    """The keys of a session, as World.client() takes them."""
    said = world.client("sts", who, broker).assume_role(RoleArn=role, RoleSessionName="job1", **more)["Credentials"]
    return said["AccessKeyId"], said["SecretAccessKey"], said["SessionToken"]


def roles_are_assumed(world):
    """By whom the trust policy names, and by nobody else; every broker takes the session at once, and no longer when it is revoked."""
    iam = world.client("iam")
    ann, bob = world.user("jane"), world.user("rob")
    account = iam.get_user(UserName="jane")["User"]["Arn"].split(":")[4]
    role = iam.create_role(RoleName="loader", Path="/jobs/", MaxSessionDuration=7200, AssumeRolePolicyDocument=trust(
        f"arn:aws:iam::{account}:user/jane", Condition={"StringEquals": {"sts:ExternalId": "x1"}}))["Role"]["Arn"]
    expect(iam.update_role_description(RoleName="loader", Description="loads")["Role"]["Description"] == "loads", "it has no description")
    iam.put_role_policy(RoleName="loader", PolicyName="put", PolicyDocument=allow("kinesis:*", "*"))
    for who, more in ((ann, {}), (ann, {"ExternalId": "x2"}), (bob, {"ExternalId": "x1"})):
        error = refused(world.client("sts", who).assume_role, RoleArn=role, RoleSessionName="job1", **more)
        there = refused(world.client("sts", who).assume_role, RoleArn=role + "s", RoleSessionName="job1", **more)
        expect(error["Code"] == "AccessDenied" and there["Message"].replace("loaders", "loader") == error["Message"], f"{error} {there}")
    session = assumed(world, ann, role, ExternalId="x1", DurationSeconds=7200)
    for broker in range(3):
        put(world.client("kinesis", session, broker, attempts=1), ORDERS)
    said = world.client("sts", session).get_caller_identity()
    expect(said["Arn"] == f"arn:aws:sts::{account}:assumed-role/loader/job1" and said["UserId"].endswith(":job1"), str(said))
    changed = session[0], session[1], session[2][:-8] + ("A" if session[2][-8] != "A" else "B") + session[2][-7:]
    for wrong in (changed, (session[0], ann[1], session[2])):
        refused(world.client("kinesis", wrong, attempts=1).list_streams)
        refused(world.client("sts", wrong, attempts=1).get_caller_identity)
    expect(refused(world.client("sts", ann).assume_role, RoleArn=role, RoleSessionName="job1", ExternalId="x1",
                   DurationSeconds=7201)["Code"] == "ValidationError", "a session is longer than its role allows")

    narrow = assumed(world, ann, role, broker=1, ExternalId="x1", Policy=allow("kinesis:Put*", ORDERS),
                     Tags=[{"Key": "team", "Value": "red"}])
    put(world.client("kinesis", narrow, 2), ORDERS)
    error = refused(world.client("kinesis", narrow, 2).put_record, StreamName=CLICKS, Data=b"x", PartitionKey="a")
    expect("no session policy allows" in error["Message"] and "assumed-role/loader/job1" in error["Message"], str(error))
    by_arn = assumed(world, ann, role, ExternalId="x1", PolicyArns=[{"arn": "arn:aws:iam::aws:policy/AmazonKinesisReadOnlyAccess"}])
    refused(world.client("kinesis", by_arn).put_record, StreamName=ORDERS, Data=b"x", PartitionKey="a")
    world.client("kinesis", by_arn).list_shards(StreamName=ORDERS)

    # Whoever the account is trusted through needs a policy of their own.
    iam.update_assume_role_policy(RoleName="loader", PolicyDocument=trust(f"arn:aws:iam::{account}:root"))
    expect(refused(world.client("sts", bob).assume_role, RoleArn=role, RoleSessionName="job1")["Code"] == "AccessDenied", "rob may")
    iam.put_user_policy(UserName="rob", PolicyName="assume", PolicyDocument=json.dumps({"Version": "2012-10-17", "Statement": {
        "Effect": "Allow", "Action": "sts:AssumeRole", "Resource": role}}))
    put(world.client("kinesis", assumed(world, bob, role)), ORDERS)

    world.weirctl("iam", "revoke-sessions", "loader")
    for broker in range(3):
        error = refused(world.client("kinesis", session, broker, attempts=1).put_record, StreamName=ORDERS, Data=b"x", PartitionKey="a")
        expect(error["Code"] == "AccessDeniedException", str(error))
    session = assumed(world, bob, role)
    put(world.client("kinesis", session), ORDERS)
    iam.delete_role_policy(RoleName="loader", PolicyName="put")
    iam.delete_role(RoleName="loader")
    refused(world.client("kinesis", session, 1).put_record, StreamName=ORDERS, Data=b"x", PartitionKey="a")

    # A role of the same name is another one.
    iam.create_role(RoleName="loader", Path="/jobs/", AssumeRolePolicyDocument=trust(f"arn:aws:iam::{account}:user/jane"))
    iam.put_role_policy(RoleName="loader", PolicyName="put", PolicyDocument=allow("kinesis:*", "*"))
    put(world.client("kinesis", assumed(world, ann, role), 1), ORDERS)
    refused(world.client("kinesis", session, 1).put_record, StreamName=ORDERS, Data=b"x", PartitionKey="a")
    iam.delete_role_policy(RoleName="loader", PolicyName="put")
    iam.delete_role(RoleName="loader")


def tools_assume_roles_by_themselves(world):
    """With a profile, as Flink, Fluent Bit and the AWS CLI are told a role: the SDK's own provider asks STS."""
    import boto3
    iam = world.client("iam")
    key = world.user("flink")
    arn = iam.get_user(UserName="flink")["User"]["Arn"]
    role = iam.create_role(RoleName="job", AssumeRolePolicyDocument=trust(arn))["Role"]["Arn"]
    iam.attach_role_policy(RoleName="job", PolicyArn="arn:aws:iam::aws:policy/AmazonKinesisFullAccess")
    path = os.path.join(world.cluster.dir, "aws-config")
    with open(path, "w", encoding="utf-8") as file:
        file.write(f"[profile base]\naws_access_key_id = {key[0]}\naws_secret_access_key = {key[1]}\n"
                   f"[profile job]\nrole_arn = {role}\nsource_profile = base\nregion = {world.cluster.env['AWS_REGION']}\n"
                   f"endpoint_url = {world.endpoints[1]}\nca_bundle = {world.cluster.env['AWS_CA_BUNDLE']}\n")
    before = dict(os.environ)
    try:
        for name in [name for name in os.environ if name.startswith("AWS_") and name != "AWS_EC2_METADATA_DISABLED"]:
            del os.environ[name]
        os.environ["AWS_CONFIG_FILE"] = path
        session = boto3.Session(profile_name="job")
        put(session.client("kinesis"), ORDERS)
        expect(":assumed-role/job/" in session.client("sts").get_caller_identity()["Arn"], "it is not the role's session")
    finally:
        os.environ.clear()
        os.environ.update(before)


def a_form_may_stand_in_the_query(world):
    """As Fluent Bit asks: by GET, not sorted, and not encoded as it was signed. All of it is signed all the same."""
    from botocore.auth import SigV4Auth
    from botocore.awsrequest import AWSRequest
    from botocore.credentials import Credentials
    role, env = role_for(world, "kinesis:PutRecords")
    form = {"Version": "2011-06-15", "Action": "AssumeRole", "RoleSessionName": "a@b", "RoleArn": role}
    request = AWSRequest("GET", world.endpoints[0] + "/", params=form)
    SigV4Auth(Credentials(*env.values()), "sts", world.cluster.env["AWS_REGION"]).add_auth(request)
    query = "&".join(f"{name}={value}" for name, value in form.items())
    for sent, wanted in ((query, "assumed-role/tool/a@b"), (query.replace("a@b", "a%40b"), "assumed-role/tool/a@b"),
                         (query.replace("a@b", "a@c"), "does not match"), (query + "&DurationSeconds=900", "does not match"),
                         (query + "&RoleSessionName=x", "a name twice")):
        connection = http.client.HTTPSConnection(world.endpoints[0].split("/")[2],
                                                 context=ssl.create_default_context(cafile=world.cluster.env["AWS_CA_BUNDLE"]))
        connection.request("GET", "/?" + sent, headers=dict(request.headers))
        answer = connection.getresponse().read().decode()
        expect(wanted in answer, f"{sent}: {answer}")


def the_command_line_of_aws(world):
    """A user in a group whose policy lets her assume a role."""
    program = need_program("aws", "--tests")

    def aws(words, *more, env=None):
        return json.loads(world.cluster.run(program, "--endpoint-url", world.endpoints[0], "--output", "json", *words.split(), *more,
                                            env=env).stdout or "{}")

    user = aws("iam create-user --user-name cleo")["User"]["Arn"]
    role = aws("iam create-role --role-name typed --assume-role-policy-document", trust(user.replace("user/cleo", "root")))["Role"]["Arn"]
    aws("iam create-group --group-name typists")
    aws("iam add-user-to-group --group-name typists --user-name cleo")
    aws("iam put-group-policy --group-name typists --policy-name p --policy-document",
        json.dumps({"Statement": {"Effect": "Allow", "Action": "sts:AssumeRole", "Resource": role}}))
    key = aws("iam create-access-key --user-name cleo")["AccessKey"]
    hers = dict(world.cluster.env, AWS_ACCESS_KEY_ID=key["AccessKeyId"], AWS_SECRET_ACCESS_KEY=key["SecretAccessKey"])
    expect(aws("sts get-caller-identity", env=hers)["Arn"] == user, "she is somebody else")
    session = aws("sts assume-role --role-session-name one --role-arn", role, env=hers)["AssumedRoleUser"]["Arn"]
    expect(session.endswith(":assumed-role/typed/one"), session)


def rights_travel_in_a_file(world):
    """What is exported, removed and imported again is there as before; a file of another account's rights, as the AWS CLI prints it, too."""
    iam = world.client("iam")
    policy = iam.create_policy(PolicyName="travel", Path="/team/", PolicyDocument=allow("kinesis:PutRecord", ORDERS))["Policy"]["Arn"]
    iam.create_group(GroupName="travellers")
    iam.put_group_policy(GroupName="travellers", PolicyName="read", PolicyDocument=allow("kinesis:Get*", ORDERS))
    iam.create_user(UserName="tom", Tags=[{"Key": "team", "Value": "\u00e4 <&> \\"}], PermissionsBoundary=policy)
    iam.add_user_to_group(GroupName="travellers", UserName="tom")
    iam.attach_user_policy(UserName="tom", PolicyArn=policy)
    iam.create_role(RoleName="trip", MaxSessionDuration=7200, AssumeRolePolicyDocument=trust("*"), Description="a 'trip'")

    def ours(text):
        """Without what a new row has anew."""
        whole = json.loads(text)
        names = {"travel", "travellers", "tom", "trip"}
        for rows in whole.values():
            rows[:] = [row for row in rows if names & {row.get(name) for name in ("PolicyName", "GroupName", "UserName", "RoleName")}]
            for row in rows + [version for one in rows for version in one.get("PolicyVersionList", [])]:
                for name in ("CreateDate", "UpdateDate", "UserId", "GroupId", "RoleId", "PolicyId"):
                    row.pop(name, None)
        return whole

    file = world.weirctl("iam", "export").stdout
    before = ours(file)
    expect([len(before[name]) for name in ("Policies", "GroupDetailList", "RoleDetailList", "UserDetailList")] == [1] * 4, str(before))
    boto = iam.get_account_authorization_details(Filter=["User"])
    tom = [user for user in boto["UserDetailList"] if user["UserName"] == "tom"][0]
    expect(tom["GroupList"] == ["travellers"] and boto["Policies"] == [], str(tom))
    iam.remove_user_from_group(GroupName="travellers", UserName="tom")
    iam.detach_user_policy(UserName="tom", PolicyArn=policy)
    iam.delete_user(UserName="tom")
    iam.delete_group_policy(GroupName="travellers", PolicyName="read")
    iam.delete_group(GroupName="travellers")
    iam.delete_role(RoleName="trip")
    iam.delete_policy(PolicyArn=policy)
    path = os.path.join(world.cluster.dir, "rights.json")
    with open(path, "w", encoding="utf-8-sig", newline="\r\n") as out:
        out.write(file)
    world.weirctl("iam", "import", path)
    after = ours(world.weirctl("iam", "export").stdout)
    expect(after == before, f"{after}\n{before}")
    expect(world.weirctl("iam", "import", path).stdout == "0 changes\n", "the second import changed something")

    theirs = json.loads(json.dumps({name: rows for name, rows in before.items() if name != "GroupDetailList"}).replace(
        policy.split(":")[4], "999988887777"))
    theirs["UserDetailList"][0]["UserName"] = "tina"
    theirs["UserDetailList"][0]["AttachedManagedPolicies"] += [{"PolicyName": "AmazonS3FullAccess", "PolicyArn":
                                                                "arn:aws:iam::aws:policy/AmazonS3FullAccess"}]
    theirs["RoleDetailList"] += [{"RoleName": "AWSServiceRoleForSupport", "Path": "/aws-service-role/support.amazonaws.com/"}]
    theirs["Policies"][0]["PolicyVersionList"][0]["Document"]["Statement"] = []
    with open(path, "w", encoding="utf-8") as out:
        json.dump(theirs, out)
    refused_file = world.weirctl("iam", "import", path, check=False)
    expect(refused_file.returncode == 2 and "the policy travel" in refused_file.stderr, refused_file.stderr)
    theirs["Policies"] = []
    with open(path, "w", encoding="utf-8") as out:
        json.dump(theirs, out)
    said = world.weirctl("iam", "import", path)
    expect("User tina is imported without the policy AmazonS3FullAccess" in said.stderr, said.stderr)
    expect(iam.list_attached_user_policies(UserName="tina")["AttachedPolicies"][0]["PolicyArn"] == policy, "tina has another's policy")


def the_log_says_who_did_what(world):
    """Refusals with what would allow them, what somebody uses as a policy, and every change of rights."""
    iam = world.client("iam")
    key = world.user("pat")
    account = iam.get_user(UserName="pat")["User"]["Arn"].split(":")[4]
    for _ in range(3):
        refused(world.client("kinesis", key, 1).put_record, StreamName=ORDERS, Data=b"x", PartitionKey="a")
    said = world.weirctl("iam", "denied", "--name", "pat").stdout
    statement = json.loads(re.search(r"allowed by (.*)", said)[1])
    expect(statement["Action"] == "kinesis:PutRecord" and statement["Resource"].endswith(":stream/orders"), said)
    iam.put_user_policy(UserName="pat", PolicyName="p", PolicyDocument=json.dumps({"Version": "2012-10-17", "Statement": statement}))
    put(world.client("kinesis", key, 1), ORDERS)
    iam.attach_user_policy(UserName="pat", PolicyArn="arn:aws:iam::aws:policy/WeirFullAccess")
    world.client("kinesis", key, 2).list_shards(StreamName=ORDERS)
    for stream in (ORDERS, CLICKS):
        put(world.client("kinesis", key, 0), stream)
    smallest = world.weirctl("iam", "suggest", "pat").stdout
    used = {(action, resource.split("/")[-1]) for one in json.loads(smallest)["Statement"] for action in one["Action"]
            for resource in one["Resource"]}
    expect(used == {("kinesis:PutRecord", ORDERS), ("kinesis:PutRecord", CLICKS), ("kinesis:ListShards", ORDERS)}, smallest)
    iam.detach_user_policy(UserName="pat", PolicyArn="arn:aws:iam::aws:policy/WeirFullAccess")
    iam.put_user_policy(UserName="pat", PolicyName="p", PolicyDocument=smallest)
    put(world.client("kinesis", key, 0), CLICKS)
    lines = []
    for name in world.cluster.names():
        path = os.path.join(world.cluster.dir, name, "data", "audit", "audit.log")
        with open(path, encoding="utf-8") as file:
            lines += [json.loads(line) for line in file]
    changes = [line for line in lines if line["eventName"] == "PutUserPolicy" and line["resources"][0]["ARN"].endswith(":user/pat")]
    expect(len(changes) == 2 and changes[0]["requestParameters"]["PolicyName"] == "p" and changes[0]["eventSource"] ==
           "iam.amazonaws.com" and changes[0]["userIdentity"]["arn"] == f"arn:aws:iam::{account}:user/admin", str(changes))
    expect(not any(key[1] in json.dumps(line) for line in lines), "a secret is in the log")


def doors(world):
    world.weirctl("iam", "attach", "certificates", "WeirFullAccess")
    doors_say_who_came_by_them(world, ORDERS, refused, put)
    native_clients_come_by_doors_too(world, ORDERS, certificate(world.cluster))


def keys_of_streams(world):
    world.weirctl("iam", "attach", "certificates", "WeirFullAccess")
    a_key_of_ones_own_needs_a_right(world, CLICKS, refused, put, certificate(world.cluster))


def told(test, world):
    from botocore.exceptions import BotoCoreError, ClientError
    try:
        return test(world)
    except (BotoCoreError, ClientError) as problem:
        raise Failed(str(problem)) from problem


def changes_at_the_same_time_all_happen(world):
    """As Terraform makes them, ten at a time; without the help of the client's retries."""
    iam, names = world.client("iam", attempts=1), [f"crowd-{number}" for number in range(24)]

    def make(name):
        return iam.create_group(GroupName=name) if name < "crowd-5" else world.weirctl("iam", "allow", "certificates", "read", name)

    with concurrent.futures.ThreadPoolExecutor(10) as pool:
        list(pool.map(make, names))
    there = {group["GroupName"] for group in iam.list_groups()["Groups"]}
    said = world.weirctl("iam", "show", "certificates", "--json").stdout
    missing = [name for name in names if name not in there and f"stream/{name}" not in said]
    expect(not missing, f"these are missing: {missing}")


def no_process_found_a_fault_in_itself(world):
    world.cluster.no_reports()


# In this order: they build on each other's users.
CASES = [the_first_administrator, a_policy_counts_at_once_everywhere, what_is_not_there_looks_like_what_is, terraforms_way,
         native_clients_have_the_same_rights, a_subscription_ends_with_its_right, words_for_people, roles_are_assumed,
         tools_assume_roles_by_themselves, rights_travel_in_a_file, the_log_says_who_did_what, rights_survive, doors, keys_of_streams,
         a_form_may_stand_in_the_query, the_command_line_of_aws, a_transaction_needs_the_rights_of_its_parts,
         only_readers_say_where_a_stream_is_delivered, a_targets_keys_go_only_where_they_may_be_passed,
         a_streams_policy_binds_native_clients_however_it_is_indented, changes_at_the_same_time_all_happen,
         no_process_found_a_fault_in_itself]
MAIN = [the_first_administrator, a_policy_counts_at_once_everywhere, what_is_not_there_looks_like_what_is, terraforms_way,
        native_clients_have_the_same_rights, a_subscription_ends_with_its_right, words_for_people, roles_are_assumed,
        tools_assume_roles_by_themselves, rights_travel_in_a_file, rights_survive, no_process_found_a_fault_in_itself]


def name_of(case):
    return case.__name__.replace("_", " ")


def main():
    options = arguments_of(__doc__, main=[name_of(case) for case in MAIN])
    with_boto3()
    with Cluster(options.bin, settings=["endpoints=vpce-native=127.0.0.1"],
                 controller_settings=["endpoints=vpce-native=127.0.0.1"]) as cluster:
        world, api = World(cluster), Api(cluster)
        for stream in (ORDERS, CLICKS):
            api.create(stream)
            cluster.wait_in_sync(stream)
        return run_all([(name_of(case), lambda case=case: told(case, world)) for case in CASES])


if __name__ == "__main__":
    sys.exit(main())
