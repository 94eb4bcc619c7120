"""Grants, and signing, imported and multi-region keys. The command openssl is the other party."""
import hashlib
import os
import pathlib
import subprocess
import time

import pytest
from harness import error_of, policy, unique, wait_for

DENIED = "AccessDeniedException"


def new_key(admin, **traits):
    return admin.kms.create_key(**traits)["KeyMetadata"]["Arn"]


def state_of(kms, key):
    return kms.describe_key(KeyId=key)["KeyMetadata"]["KeyState"]


def openssl(folder, public_key, words, data):
    (folder / "public").write_bytes(public_key)
    return subprocess.run(["openssl", "pkeyutl", "-pubin", "-keyform", "DER", "-inkey", "public", *words.split()],
                          cwd=folder, input=data, capture_output=True, check=True).stdout


def wrapped(folder, kms, key, material):
    given = kms.get_parameters_for_import(KeyId=key, WrappingAlgorithm="RSAES_OAEP_SHA_1", WrappingKeySpec="RSA_2048")
    return {"KeyId": key, "ImportToken": given["ImportToken"], "ExpirationModel": "KEY_MATERIAL_DOES_NOT_EXPIRE",
            "EncryptedKeyMaterial": openssl(folder, given["PublicKey"], "-encrypt -pkeyopt rsa_padding_mode:oaep", material)}


def test_brokers_enforce_grants(admin):
    key, user = new_key(admin, Policy=policy("kms:*", Principal={"AWS": admin.arn})), admin.user(policy("sqs:*"))
    url = admin.sqs.create_queue(QueueName=unique("queue"), Attributes={"KmsMasterKeyId": key})["QueueUrl"]
    message = {"QueueUrl": url, "MessageBody": "m"}
    assert error_of(user.sqs.send_message, **message) == f"KMS.{DENIED}"
    grant = admin.kms.create_grant(KeyId=key, GranteePrincipal=user.arn, Operations=["GenerateDataKey"])
    powerful = admin.user(policy("*"))  # brokers keep their keys through a change of IAM
    user.sqs.send_message(**message)
    assert error_of(powerful.sqs.send_message, **message) == f"KMS.{DENIED}"
    assert error_of(user.sqs.receive_message, QueueUrl=url) == f"KMS.{DENIED}"
    admin.kms.revoke_grant(KeyId=key, GrantId=grant["GrantId"])
    assert error_of(user.sqs.send_message, **message) == f"KMS.{DENIED}"


def test_a_grant_allows_no_more_than_it_says(admin):
    key, user, context = new_key(admin), admin.user(policy("kms:Decrypt", effect="Deny")), {"team": "${a}*"}
    grant = {"KeyId": key, "Name": "one", "GranteePrincipal": user.arn, "Operations": ["Encrypt", "Decrypt", "CreateGrant"],
             "Constraints": {"EncryptionContextEquals": context}}
    first = admin.kms.create_grant(**grant)
    assert admin.kms.create_grant(**grant)["GrantId"] == first["GrantId"]
    blob = user.kms.encrypt(KeyId=key, Plaintext=b"x", EncryptionContext=context)["CiphertextBlob"]
    assert error_of(user.kms.decrypt, CiphertextBlob=blob, EncryptionContext=context) == DENIED
    for other in {}, {"team": "b"}, {**context, "more": "c"}:
        assert error_of(user.kms.encrypt, KeyId=key, Plaintext=b"x", EncryptionContext=other) == DENIED
        assert error_of(admin.kms.decrypt, CiphertextBlob=blob, EncryptionContext=other) == "InvalidCiphertextException"
    for wider in {"Operations": ["DescribeKey"]}, {"Constraints": {}}, {"Constraints": {"EncryptionContextSubset": context}}:
        assert error_of(user.kms.create_grant, **grant | wider) == DENIED
    assert error_of(user.kms.encrypt, KeyId=key, Plaintext=b"x", EncryptionContext={"TEAM": context["team"], "team": "b"}) == "ValidationException"
    assert error_of(user.kms.create_grant, **grant | {"Operations": ["Encrypt"] * 2}) == "ValidationException"
    second = user.kms.create_grant(**grant, RetiringPrincipal=user.arn)
    assert [len(page["Grants"]) for page in admin.kms.get_paginator("list_grants").paginate(KeyId=key, Limit=1)] == [1, 1]
    assert error_of(user.kms.retire_grant, GrantToken=first["GrantToken"]) == DENIED
    user.kms.retire_grant(GrantToken=second["GrantToken"])
    [left] = admin.kms.list_grants(KeyId=key)["Grants"]
    assert {name: left[name] for name in grant} == grant


@pytest.mark.parametrize("spec", ["ECC_NIST_P256", "ECC_NIST_P521", "ECC_SECG_P256K1", "RSA_2048"])
def test_signatures(admin, tmp_path, spec):
    kms, key = admin.kms, new_key(admin, KeySpec=spec, KeyUsage="SIGN_VERIFY")
    public = kms.get_public_key(KeyId=key)
    assert public["SigningAlgorithms"]
    for algorithm in public["SigningAlgorithms"]:
        how, name = {"KeyId": key, "SigningAlgorithm": algorithm}, f"sha{algorithm[-3:]}"
        digest, signature = hashlib.new(name, b"text").digest(), kms.sign(**how, Message=b"text")["Signature"]
        (tmp_path / "signature").write_bytes(signature)
        padding = "-pkeyopt rsa_padding_mode:pss -pkeyopt rsa_pss_saltlen:digest" if "PSS" in algorithm else ""
        openssl(tmp_path, public["PublicKey"], f"-verify -sigfile signature -pkeyopt digest:{name} {padding}", digest)
        assert kms.verify(**how, Message=digest, MessageType="DIGEST", Signature=signature)["SignatureValid"]
        assert error_of(kms.verify, **how, Message=b"other", Signature=signature) == "KMSInvalidSignatureException"
    assert error_of(kms.encrypt, KeyId=key, Plaintext=b"x") == "InvalidKeyUsageException"
    assert error_of(kms.enable_key_rotation, KeyId=key) == "UnsupportedOperationException"
    kms.disable_key(KeyId=key)
    assert error_of(kms.sign, **how, Message=b"text") == "DisabledException"


def test_data_returns_with_its_material(admin, tmp_path):
    kms, key, material = admin.kms, new_key(admin, Origin="EXTERNAL"), os.urandom(32)
    assert error_of(kms.enable_key, KeyId=key) == "KMSInvalidStateException"
    request = wrapped(tmp_path, kms, key, material)
    assert error_of(kms.import_key_material, **request | {"KeyId": new_key(admin, Origin="EXTERNAL")}) == "InvalidImportTokenException"
    assert error_of(kms.import_key_material, **request | {"EncryptedKeyMaterial": material}) == "InvalidCiphertextException"
    kms.import_key_material(**request)
    url = admin.sqs.create_queue(QueueName=unique("queue"), Attributes={"KmsMasterKeyId": key, "VisibilityTimeout": "0"})["QueueUrl"]
    admin.sqs.send_message(QueueUrl=url, MessageBody="kept")

    def received():
        try:
            return [message["Body"] for message in admin.sqs.receive_message(QueueUrl=url).get("Messages", [])]
        except admin.sqs.exceptions.ClientError as error:
            return error.response["Error"]["Code"]

    kms.import_key_material(**request | {"ExpirationModel": "KEY_MATERIAL_EXPIRES", "ValidTo": time.time() + 10})
    wait_for("the expiry", 40, lambda: state_of(kms, key) == "PendingImport")
    wait_for("the refusal", 30, lambda: received() == "KMS.InvalidStateException")
    assert error_of(kms.import_key_material, **wrapped(tmp_path, kms, key, os.urandom(32))) == "IncorrectKeyMaterialException"
    kms.import_key_material(**request)
    wait_for("the message", 60, lambda: received() == ["kept"])
    kms.delete_imported_key_material(KeyId=key)
    assert state_of(kms, key) == "PendingImport"


def test_deleted_material_leaves_the_escrow(admin, cluster, tmp_path):
    def is_kept():
        return any(mark.encode() in path.read_bytes() for path in pathlib.Path(cluster.dir).glob("broker-*/**/escrow"))
    key, mark = new_key(admin, Origin="EXTERNAL"), unique("row-with-material")
    admin.kms.import_key_material(**wrapped(tmp_path, admin.kms, key, os.urandom(32)))
    admin.kms.update_key_description(KeyId=key, Description=mark)
    wait_for("a broker has it", 30, is_kept)
    admin.kms.update_key_description(KeyId=key, Description="another")
    admin.kms.delete_imported_key_material(KeyId=key)
    wait_for("no broker has it", 30, lambda: not is_kept())


def test_a_replica_shares_only_the_material(admin, cluster, monkeypatch):
    kms, key = admin.kms, new_key(admin, MultiRegion=True)
    monkeypatch.setitem(cluster.env, "AWS_REGION", "ap-south-1")
    remote = admin.client("kms")
    assert error_of(remote.list_keys) == "InvalidSignatureException"
    replica = kms.replicate_key(KeyId=key, ReplicaRegion="ap-south-1")["ReplicaKeyMetadata"]["Arn"]
    assert error_of(kms.replicate_key, KeyId=key, ReplicaRegion="ap-south-1") == "AlreadyExistsException"
    assert [one["KeyArn"] for one in remote.list_keys()["Keys"]] == [replica]
    assert error_of(remote.create_key) == "UnsupportedOperationException"
    assert error_of(remote.describe_key, KeyId=key) == error_of(kms.describe_key, KeyId=replica) == "NotFoundException"

    before = kms.generate_data_key(KeyId=key, KeySpec="AES_256")
    kms.rotate_key_on_demand(KeyId=key)
    after = kms.generate_data_key(KeyId=key, NumberOfBytes=7)
    kms.schedule_key_deletion(KeyId=key)
    for made in before, after:
        assert remote.decrypt(CiphertextBlob=made["CiphertextBlob"])["Plaintext"] == made["Plaintext"]
        assert error_of(kms.decrypt, CiphertextBlob=made["CiphertextBlob"]) == "KMSInvalidStateException"
