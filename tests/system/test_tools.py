"""What Terraform, Ansible and connectors count on, without running them."""
import json
import time

import pytest
from harness import error_of, policy, unique, wait_for
from harness.clients import NO_ADDRESSES, create_role


@pytest.mark.parametrize("ahead_s", [-86400, 0, 60])
def test_a_reader_starts_by_its_own_clock(admin, cluster, ahead_s):
    kinesis, name = admin.kinesis, unique("stream")
    cluster.create(name, 1)
    start = time.time() + ahead_s
    for kind in "AT_TIMESTAMP", "FROM_TIMESTAMP":
        shard, = kinesis.list_shards(StreamName=name, ShardFilter={"Type": kind, "Timestamp": start})["Shards"]
    iterator = kinesis.get_shard_iterator(StreamName=name, ShardId=shard["ShardId"], ShardIteratorType="AT_TIMESTAMP", Timestamp=start)
    kinesis.put_record(StreamName=name, PartitionKey="k", Data=b"x")
    wait_for("the record", 10, lambda: kinesis.get_records(ShardIterator=iterator["ShardIterator"])["Records"])
    cluster.run("weir", "queue", "create", f"{name}/jobs", "--from", time.strftime("%FT%TZ", time.gmtime(start)))


def test_a_stream_shows_its_key_as_last_named(admin, cluster):
    key, name = admin.kms.create_key()["KeyMetadata"], unique("stream")
    cluster.create(name, 1)
    for given in key["KeyId"], key["Arn"]:
        admin.kinesis.start_stream_encryption(StreamName=name, EncryptionType="KMS", KeyId=given)
        wanted = {"KeyId": given, "StreamStatus": "ACTIVE"}.items()
        wait_for(given, 30, lambda wanted=wanted: wanted <= admin.kinesis.describe_stream(StreamName=name)["StreamDescription"].items())


def test_a_profile_holds_its_role(admin):
    iam, both = admin.iam, {"InstanceProfileName": "web", "RoleName": "web"}
    create_role(iam, "web", policy("sqs:*"))
    iam.delete_role_policy(RoleName="web", PolicyName="inline")
    iam.create_instance_profile(InstanceProfileName="web")
    iam.add_role_to_instance_profile(**both)
    profile, = iam.list_instance_profiles_for_role(RoleName="web")["InstanceProfiles"]
    assert profile["Roles"][0]["RoleName"] == "web" and iam.list_instance_profiles()["InstanceProfiles"] == [profile]
    assert error_of(iam.add_role_to_instance_profile, **both) == "LimitExceeded"
    assert error_of(iam.delete_role, RoleName="web") == error_of(iam.delete_instance_profile, InstanceProfileName="web") == "DeleteConflict"
    iam.remove_role_from_instance_profile(**both)
    iam.delete_role(RoleName="web")
    iam.delete_instance_profile(InstanceProfileName="web")
    assert error_of(iam.get_instance_profile, InstanceProfileName="web") == "NoSuchEntity"


def test_a_topic_keeps_addresses_out(admin):
    sns = admin.sns
    topic = sns.create_topic(Name=unique("topic"), DataProtectionPolicy=NO_ADDRESSES)["TopicArn"]
    assert json.loads(sns.get_data_protection_policy(ResourceArn=topic)["DataProtectionPolicy"]) == json.loads(NO_ADDRESSES)
    for text in "@ann", "ann@home. Bye", "lib@1.20.3":
        sns.publish(TopicArn=topic, Message=text)
    for text in "a@b.de", '{"to": "ann.b+c@mail.example.org"}':
        assert error_of(sns.publish, TopicArn=topic, Message=text) == "AuthorizationError"
    assert error_of(sns.publish, TopicArn=topic, MessageStructure="json", Message='{"default": "m", "sqs": "a@b.de"}') == "AuthorizationError"
    for change in ("Inbound", "Outbound"), ("Deny", "Audit"), ("EmailAddress", "Name"):
        assert error_of(sns.put_data_protection_policy, ResourceArn=topic, DataProtectionPolicy=NO_ADDRESSES.replace(*change)) == "InvalidParameter"
    sns.put_data_protection_policy(ResourceArn=topic, DataProtectionPolicy="")
    sns.publish(TopicArn=topic, Message="a@b.de")
