#!/usr/bin/env python3
"""The key ring as boto3's client of KMS manages it, and streams that are encrypted under such keys.

usage: kms.py --bin DIR [--main] [--only NAME]"""
import json
import sys
import time

from cluster import expect, wait_until
from kinesis_api import Api
from neighbours import client, lose_first_answer, main, refused


def test_a_key_in_its_life(cluster):
    kms, kinesis = client(cluster, "kms"), client(cluster, "kinesis")
    made = kms.create_key(Description='für "orders"', Tags=[{"TagKey": "team:name", "TagValue": "a"}, {"TagKey": "b", "TagValue": ""}])
    key, arn = made["KeyMetadata"]["KeyId"], made["KeyMetadata"]["Arn"]
    expect(kms.describe_key(KeyId=arn)["KeyMetadata"] == made["KeyMetadata"], "it is described otherwise than it was made")
    expect(made["KeyMetadata"]["Description"] == 'für "orders"' and abs(made["KeyMetadata"]["CreationDate"].timestamp() - time.time()) < 600,
           f"made: {made}")
    expect(key in cluster.run("weirctl", "keyring", "list").stdout, "weirctl does not know it")
    kms.tag_resource(KeyId=key, Tags=[{"TagKey": "c", "TagValue": "d"}])
    kms.untag_resource(KeyId=key, TagKeys=["b"])
    tags = kms.list_resource_tags(KeyId=key)["Tags"]
    expect(tags == [{"TagKey": "c", "TagValue": "d"}, {"TagKey": "team:name", "TagValue": "a"}], f"tags: {tags}")
    kms.update_key_description(KeyId=key, Description="other")
    expect(kms.describe_key(KeyId=key)["KeyMetadata"]["Description"] == "other", "the description stayed")
    expect(json.loads(kms.get_key_policy(KeyId=key, PolicyName="default")["Policy"])["Statement"][0]["Action"] == "kms:*", "its policy")

    kms.enable_key_rotation(KeyId=key, RotationPeriodInDays=100)
    rotation = kms.get_key_rotation_status(KeyId=key)
    expect(rotation["KeyRotationEnabled"] and round((rotation["NextRotationDate"].timestamp() - time.time()) / 86400) == 100, f"{rotation}")
    kms.disable_key_rotation(KeyId=key)
    expect(not kms.get_key_rotation_status(KeyId=key)["KeyRotationEnabled"], "it still rotates")

    kms.create_alias(AliasName="alias/orders", TargetKeyId=key)
    Api(cluster).create("orders")
    kinesis.start_stream_encryption(StreamName="orders", EncryptionType="KMS", KeyId="alias/orders")
    put = {"StreamName": "orders", "PartitionKey": "k", "Data": b"secret"}
    wait_until(lambda: kinesis.put_record(**put).get("EncryptionType") == "KMS", 60, "records are not encrypted")
    expect(kms.rotate_key_on_demand(KeyId=key)["KeyId"] == arn, "another key was rotated")
    kms.disable_key(KeyId=key)
    wait_until(lambda: refused(kinesis.put_record, **put)[0] == "KMSDisabledException", 60, "a disabled key encrypts")
    expect(refused(kms.rotate_key_on_demand, KeyId=key)[0] == "DisabledException", "a disabled key was rotated")
    deletion = kms.schedule_key_deletion(KeyId=key, PendingWindowInDays=7)
    expect(deletion["KeyState"] == "PendingDeletion" and deletion["PendingWindowInDays"] == 7, f"{deletion}")
    expect(refused(kms.enable_key, KeyId=key)[0] == "KMSInvalidStateException", "a key that is to be deleted was enabled")
    kms.cancel_key_deletion(KeyId=key)
    kms.enable_key(KeyId=key)
    wait_until(lambda: refused(kinesis.put_record, **put)[0] == "", 60, "an enabled key does not encrypt")
    expect("secret" in cluster.run("weir", "get", "orders").stdout, "its records cannot be read")


def test_aliases_and_pages(cluster):
    kms = client(cluster, "kms")
    first, second = (kms.create_key()["KeyMetadata"]["KeyId"] for _ in range(2))
    for number in range(5):
        kms.create_alias(AliasName=f"alias/page-{number}", TargetKeyId=(first, second)[number % 2])
    expect(refused(kms.create_alias, AliasName="alias/page-0", TargetKeyId=second)[0] == "AlreadyExistsException", "an alias was taken")
    expect(refused(kms.update_alias, AliasName="alias/none", TargetKeyId=second)[0] == "NotFoundException", "an update made an alias")
    kms.update_alias(AliasName="alias/page-0", TargetKeyId=second)
    kms.delete_alias(AliasName="alias/page-3")
    names = [alias["AliasName"] for alias in kms.list_aliases(KeyId=second)["Aliases"]]
    expect(names == ["alias/page-0", "alias/page-1"], f"of the second key: {names}")
    for operation, member in (("list_aliases", "Aliases"), ("list_keys", "Keys")):
        whole = getattr(kms, operation)()[member]
        paged = [one for page in kms.get_paginator(operation).paginate(PaginationConfig={"PageSize": 2}) for one in page[member]]
        expect(paged == whole and len(whole) > 2, f"{operation}: {paged} in pages, {whole} at once")
    expect(kms.describe_key(KeyId="alias/aws/kinesis")["KeyMetadata"]["KeyManager"] == "AWS", "the cluster's own key")


def test_what_is_refused(cluster):
    kms = client(cluster, "kms")
    key = kms.create_key()["KeyMetadata"]["KeyId"]
    for call, arguments, code in (
            (kms.create_key, {"KeySpec": "RSA_2048"}, "UnsupportedOperationException"),
            (kms.create_key, {"Policy": "{}"}, "MalformedPolicyDocumentException"),
            (kms.create_key, {"Description": "x" * 2000}, "ValidationException"),
            (kms.generate_mac, {"KeyId": key, "Message": b"x", "MacAlgorithm": "HMAC_SHA_256"}, "UnsupportedOperationException"),
            (kms.describe_key, {"KeyId": "alias/nobody"}, "NotFoundException"),
            (kms.create_alias, {"AliasName": "alias/aws/mine", "TargetKeyId": key}, "ValidationException"),
            (kms.schedule_key_deletion, {"KeyId": key, "PendingWindowInDays": 6}, "ValidationException"),
            (kms.enable_key_rotation, {"KeyId": key, "RotationPeriodInDays": 9999}, "ValidationException"),
            (kms.tag_resource, {"KeyId": key, "Tags": [{"TagKey": f"k{n}", "TagValue": ""} for n in range(51)]}, "LimitExceededException")):
        said = refused(call, **arguments)
        expect(said[0] == code, f"{call.__name__} {str(arguments)[:80]}: {said}")
    expect(kms.list_resource_tags(KeyId=key)["Tags"] == [], "a refused call left tags")


def test_rights(cluster):
    """What every key of a program may do is not enough to change the ring; policies say which keys a user manages."""
    iam, kms = client(cluster, "iam"), client(cluster, "kms")
    ours, theirs = (kms.create_key(Tags=[{"TagKey": "team", "TagValue": team}])["KeyMetadata"]["KeyId"] for team in "ab")
    kms.create_alias(AliasName="alias/theirs", TargetKeyId=theirs)
    iam.create_user(UserName="ann")
    iam.attach_user_policy(UserName="ann", PolicyArn="arn:aws:iam::aws:policy/WeirFullAccess")
    made = iam.create_access_key(UserName="ann")["AccessKey"]
    ann = client(cluster, "kms", (made["AccessKeyId"], made["SecretAccessKey"]))
    for call, arguments in ((ann.create_key, {}), (ann.list_keys, {}), (ann.disable_key, {"KeyId": ours}), (ann.disable_key, {"KeyId": "x"})):
        expect(refused(call, **arguments)[0] == "AccessDeniedException", f"{call.__name__} needs no right")
    iam.put_user_policy(UserName="ann", PolicyName="keys", PolicyDocument=json.dumps({"Version": "2012-10-17", "Statement": [
        {"Effect": "Allow", "Action": "kms:*", "Resource": "*", "Condition": {"StringEquals": {"aws:ResourceTag/team": "a"}}},
        {"Effect": "Allow", "Action": "kms:*Alias", "Resource": "arn:aws:kms:*:*:alias/*"}]}))
    ann.disable_key(KeyId=ours)
    ann.create_alias(AliasName="alias/ours", TargetKeyId=ours)
    for call, arguments in ((ann.disable_key, {"KeyId": theirs}), (ann.delete_alias, {"AliasName": "alias/theirs"}),
                            (ann.update_alias, {"AliasName": "alias/theirs", "TargetKeyId": ours})):
        expect(refused(call, **arguments)[0] == "AccessDeniedException", f"{call.__name__} reached the key of another team")


def test_lost_answers(cluster):
    """A retry that is signed in a later second is still the same call, of IAM too."""
    kms, iam = client(cluster, "kms"), client(cluster, "iam")
    before = len(kms.list_keys()["Keys"])
    iam.create_user(UserName="bob")
    for at, operation, call in ((kms, "CreateKey", kms.create_key), (iam, "CreateAccessKey", lambda: iam.create_access_key(UserName="bob"))):
        lost = lose_first_answer(cluster, at, operation, pause=1.1)
        call()
        expect(lost and lost[0].status_code == 200, f"{operation}: no answer was lost")
    expect(len(kms.list_keys()["Keys"]) == before + 1, "one call made two keys")
    expect(len(iam.list_access_keys(UserName="bob")["AccessKeyMetadata"]) == 1, "one call made two access keys")


if __name__ == "__main__":
    sys.exit(main(__doc__, globals(), [test_a_key_in_its_life, test_aliases_and_pages, test_what_is_refused, test_rights],
                  lambda cluster: cluster.run("weirctl", "iam", "attach", "admin", "AdministratorAccess")))
