"""A key's policy decides together with those of users, for data and for the key itself."""
import json

import pytest
from harness import ACCOUNT, error_of, policy, unique, wait_for

SERVICES = policy(["sqs:*", "sns:*", "kinesis:*"])
KEY_DENIED = "KMS.AccessDeniedException"
RETRY = "ServiceUnavailable"


def statement(principal, action="kms:*", effect="Allow", **more):
    return {"Effect": effect, "Principal": {"AWS": principal}, "Action": action, "Resource": "*", **more}


def document(*statements):
    return json.dumps({"Version": "2012-10-17", "Statement": statements})


def queue_under(admin, *statements):
    key, name = admin.kms.create_key(Policy=document(*statements))["KeyMetadata"]["Arn"], unique("queue")
    admin.sqs.create_queue(QueueName=name, Attributes={"KmsMasterKeyId": key})
    return key, {"QueueUrl": name, "MessageBody": "m"}


@pytest.mark.main
def test_who_is_admitted(admin):
    named, powerful = admin.user(SERVICES), admin.user(SERVICES, policy("kms:*"))
    key, message = queue_under(admin, statement(admin.arn), statement(named.arn, "kms:GenerateDataKey*"))
    named.sqs.send_message(**message)
    assert error_of(named.sqs.receive_message, QueueUrl=message["QueueUrl"]) == KEY_DENIED
    assert error_of(powerful.sqs.send_message, **message) == KEY_DENIED
    assert error_of(powerful.kms.disable_key, KeyId=key) == "AccessDeniedException"

    admin.kms.put_key_policy(KeyId=key, Policy=(text := document(statement(ACCOUNT))))
    assert error_of(named.sqs.send_message, **message) == KEY_DENIED
    powerful.sqs.send_message(**message)
    assert admin.kms.get_key_policy(KeyId=key)["Policy"] == text

    admin.kms.put_key_policy(KeyId=key, Policy=document(statement(ACCOUNT), statement(powerful.arn, effect="Deny")))
    assert error_of(powerful.sqs.send_message, **message) == KEY_DENIED


def test_conditions_at_every_entry(admin, cluster):
    user, name = admin.user(SERVICES, policy("kms:*")), unique("data")
    key, message = queue_under(admin, statement(admin.arn), statement(ACCOUNT, Condition={"StringLike": {"kms:ViaService": "sqs.*"}}))
    topic = admin.sns.create_topic(Name=name, Attributes={"KmsMasterKeyId": key})["TopicArn"]
    cluster.create(name, 1)
    cluster.run("weirctl", "stream", "encrypt", name, "--key", key)
    record = {"StreamName": name, "PartitionKey": "k", "Data": b"x"}
    wait_for("encryption", 30, lambda: admin.kinesis.put_record(**record).get("EncryptionType") == "KMS")

    user.sqs.send_message(**message)
    assert error_of(user.kinesis.put_record, **record) == "KMSAccessDeniedException"
    assert error_of(user.sns.publish, TopicArn=topic, Message="m") == "KMSAccessDenied"
    assert "kms:Decrypt" in user.run("weir", "get", name, check=False).stderr
    assert cluster.run("weirctl", "iam", "explain", user.name, "sqs:SendMessage", message["QueueUrl"]).stdout.startswith("allowed")
    for action in "put", "read", "sns:Publish":
        said = cluster.run("weirctl", "iam", "explain", user.name, action, name).stdout
        assert said.startswith("denied") and f"{key} because no resource-based policy" in said


@pytest.mark.main
def test_a_lockout_is_deliberate_and_can_be_undone(admin, cluster):
    key, message = queue_under(admin, statement(ACCOUNT))
    nobody = document(statement("*", effect="Deny"))
    for text in nobody, document(statement(ACCOUNT, "kms:Decrypt")), document(), "{":
        assert error_of(admin.kms.create_key, Policy=text) == "MalformedPolicyDocumentException"
        assert error_of(admin.kms.put_key_policy, KeyId=key, Policy=text) == "MalformedPolicyDocumentException"
    admin.kms.put_key_policy(KeyId=key, Policy=nobody, BypassPolicyLockoutSafetyCheck=True)
    assert error_of(admin.kms.describe_key, KeyId=key) == "AccessDeniedException"
    assert admin.run("weirctl", "keyring", "reset-policy", key, check=False).returncode != 0
    cluster.run("weir", "queue", "send", message["QueueUrl"], stdin="m\n")
    cluster.run("weirctl", "keyring", "reset-policy", key)
    assert "key-default-1" in admin.kms.get_key_policy(KeyId=key)["Policy"]


def test_builtin_keys(own_admin):
    kms = own_admin.kms
    for service in "kinesis", "sqs", "sns":
        key = kms.describe_key(KeyId=f"alias/aws/{service}")["KeyMetadata"]
        assert key["KeyManager"] == "AWS"
        assert kms.list_grants(KeyId=key["Arn"])["Grants"] == []
        assert kms.list_key_policies(KeyId=key["Arn"])["PolicyNames"] == ["default"]
        assert error_of(kms.put_key_policy, KeyId=key["Arn"], Policy=document(statement(ACCOUNT))) == "AccessDeniedException"


def test_a_builtin_key_needs_no_allow_under_its_arn(admin, cluster):
    user, denied, name = admin.user(SERVICES), admin.user(SERVICES, policy("kms:*", effect="Deny")), unique("data")
    cluster.create(name, 1)
    cluster.run("weirctl", "stream", "encrypt", name, "--key", admin.kms.describe_key(KeyId="alias/aws/kinesis")["KeyMetadata"]["Arn"])
    record = {"StreamName": name, "PartitionKey": "k", "Data": b"x"}
    wait_for("encryption", 30, lambda: admin.kinesis.put_record(**record).get("EncryptionType") == "KMS")
    user.kinesis.put_record(**record | {"Data": b"mine"})
    assert "mine" in user.run("weir", "get", name).stdout
    assert error_of(denied.kinesis.put_record, **record) == "KMSAccessDeniedException"


def decrypt(effect, queue):
    return policy("kms:Decrypt", effect=effect, Condition={"StringLike": {"kms:EncryptionContext:aws:sqs:arn": f"*:{queue}"}})


def receive(user, queue):
    return user.sqs.receive_message(QueueUrl=queue, VisibilityTimeout=0).get("Messages")


def redrive_to(sqs, queue):
    arn = sqs.get_queue_attributes(QueueUrl=queue, AttributeNames=["QueueArn"])["Attributes"]["QueueArn"]
    return {"RedrivePolicy": json.dumps({"deadLetterTargetArn": arn, "maxReceiveCount": 1})}


def leave_dead_letter(admin, source, key, dead, deletes=True):
    def count():
        return admin.sqs.get_queue_attributes(QueueUrl=dead, AttributeNames=["ApproximateNumberOfMessages"])["Attributes"]
    before = count()
    admin.sqs.create_queue(QueueName=source, Attributes={"KmsMasterKeyId": key, **redrive_to(admin.sqs, dead)})
    admin.sqs.send_message(QueueUrl=source, MessageBody="secret")
    receive(admin, source)
    wait_for("the dead letter", 20, lambda: not receive(admin, source) and count() != before)
    if deletes:
        admin.sqs.delete_queue(QueueUrl=source)


def delivery_error(user, queue):
    return user.run("weirctl", "delivery", "create", unique("out"), "--queue", queue, "--invoke", "own", check=False).stderr


def redrive_error(user, queue):  # the destination does not exist, so nothing moves
    arn = json.loads(redrive_to(user.sqs, queue)["RedrivePolicy"])["deadLetterTargetArn"]
    return error_of(user.sqs.start_message_move_task, SourceArn=arn, DestinationArn=arn + "-none")


def redrive_is_denied(user, queue):
    """By the first answer that is no temporary error, so a caller who is admitted only once counts as admitted."""
    [error] = wait_for("the sources are known", 20, lambda: {redrive_error(user, queue)} - {RETRY})
    assert error in (KEY_DENIED, "ResourceNotFoundException")
    return error == KEY_DENIED


def test_dead_letters_keep_their_context_under_the_same_key(admin):
    key, message = queue_under(admin, statement(ACCOUNT))
    sqs, source, dead = admin.sqs, unique("source"), message["QueueUrl"]
    sqs.create_queue(QueueName=source, Attributes={"KmsMasterKeyId": key, **redrive_to(sqs, dead)})
    denied, narrow = admin.user(SERVICES, policy("kms:*"), decrypt("Deny", source)), admin.user(SERVICES, decrypt("Allow", dead))
    assert not receive(denied, dead)
    sqs.send_message(QueueUrl=source, MessageBody="secret")
    wait_for("the dead letter", 20, lambda: not receive(admin, source) and receive(narrow, dead))
    assert error_of(denied.sqs.receive_message, QueueUrl=dead, WaitTimeSeconds=5) == KEY_DENIED
    fenced = admin.user(SERVICES, policy("kms:*"), decrypt("Deny", dead).replace("StringLike", "StringNotLike"))
    wait_for("a Deny of all other queues admits it", 20, lambda: receive(fenced, dead))
    sqs.set_queue_attributes(QueueUrl=dead, Attributes={"KmsMasterKeyId": admin.kms.create_key()["KeyMetadata"]["Arn"]})
    wait_for("the former key needs no other Allow", 20, lambda: receive(narrow, dead))
    assert error_of(denied.sqs.receive_message, QueueUrl=dead, WaitTimeSeconds=5) == KEY_DENIED


@pytest.mark.parametrize("has_same_key", [True, False])
def test_a_deny_holds_beyond_the_listed_sources(own_admin, own_cluster, subscribers, has_same_key):
    admin = own_admin
    key, other = (admin.kms.create_key()["KeyMetadata"]["Arn"] for _ in range(2))
    admin.sqs.create_queue(QueueName="dead", Attributes={"KmsMasterKeyId": key})
    for number in range(67):
        leave_dead_letter(admin, f"source-{number}", key if has_same_key else other, "dead")
    own_cluster.run("weirctl", "delivery", "target", "create", "own", "--function", subscribers().url)
    denied = admin.user(policy("*"), decrypt("Deny", "source-66"))
    dead = json.loads(redrive_to(admin.sqs, "dead")["RedrivePolicy"])["deadLetterTargetArn"]

    def is_denied():  # the destination does not exist, so nothing moves
        return error_of(denied.sqs.start_message_move_task, SourceArn=dead, DestinationArn=dead + "-none") == KEY_DENIED
    wait_for("a redrive is denied", 5, is_denied)
    assert "sources of some dead letters are not known" in delivery_error(denied, "dead")
    assert "kms:Decrypt" not in delivery_error(admin.user(policy("*")), "dead")


def test_many_current_sources_are_not_unknown(own_admin):
    admin = own_admin
    key, other = (admin.kms.create_key()["KeyMetadata"]["Arn"] for _ in range(2))
    admin.sqs.create_queue(QueueName="dead", Attributes={"KmsMasterKeyId": key})
    for number in range(66):
        leave_dead_letter(admin, f"source-{number}", key, "dead", deletes=False)
    leave_dead_letter(admin, "last", other, "dead", deletes=False)
    of_other = admin.user(policy("*"), policy("kms:Decrypt", other, effect="Deny"))
    wait_for("the leader has reported all", 10, lambda: redrive_is_denied(of_other, "dead"))
    unrelated, denied = (admin.user(policy("*"), decrypt("Deny", name)) for name in ("unrelated", "source-65"))
    assert redrive_is_denied(denied, "dead") and not redrive_is_denied(unrelated, "dead")
    admin.sqs.set_queue_attributes(QueueUrl="dead", Attributes={"KmsMasterKeyId": "alias/aws/sqs"})
    assert redrive_is_denied(denied, "dead") and not redrive_is_denied(unrelated, "dead")
