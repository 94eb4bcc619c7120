"""The upgrade from 1.3 writes what needed no Allow into policies, and gives nobody more than that."""
import json
import os
import pathlib
import re
import shutil
import subprocess
import time
from unittest import mock

import pytest
from bad_input import certificate
from old_programs import programs_of

from harness import ACCOUNT, Administrator, Caller, Cluster, policy, unique, wait_for
from harness.clients import assume_role, create_role

from .entries import is_denied
from .resources import arn
from .site import document

IMPLIED, EARLIER = "implied-before-2.0", "certificates-before-2.0"
RELEASE = "38eb943d6"


class Old:
    """A cluster of release 1.3, with the target `lake` and the queue `dead`."""

    def __init__(self, cluster, new, directory):
        self.cluster, self.new, self.directory, self.admin = cluster, new, directory, Administrator(cluster)
        self.ctl(f"delivery target create lake --folder {directory}")
        cluster.create("orders", 1)
        self.dead = self.admin.sqs.create_queue(QueueName="dead")["QueueUrl"]

    def ctl(self, line, **options):
        return self.cluster.run(f"{self.new}/weirctl", *line.split(), **options)

    def key(self, name, programs=None):
        """By the weirctl of 1.3, unless other programs are given."""
        key = json.loads(self.cluster.run(f"{programs or programs_of(RELEASE)}/weirctl", "key", "create", name, "--json").stdout)
        return Caller(self.cluster, name, (key["access_key_id"], key["secret_access_key"]))

    def certificate(self, name):
        """The environment of a new certificate."""
        uuid = re.search("uuid=(.*)", pathlib.Path(self.cluster.dir, "cluster").read_text())[1]
        files = certificate(str(self.directory), f"{self.cluster.dir}/certs", unique("file"), f"spiffe://{uuid}/user/{name}")
        return self.cluster.env | dict(zip(("WEIR_CERT", "WEIR_KEY"), files))

    def may_read(self, env):
        return self.ctl("get orders --quiet", env=env, check=False).returncode == 0

    def roll(self):
        with mock.patch.dict(os.environ, WEIR_HOLD_UPGRADE="true"):
            self.cluster.local("rolling-restart", "--bin", self.new)

    def finish(self):
        wait_for("the upgrade is finished", 60, lambda: self.ctl("upgrade finish --yes", check=False).returncode == 0)
        self.ctl(f"key create {unique('barrier')} --allow put:orders")  # returns when the brokers have all permissions

    def policies(self, user):
        return self.admin.iam.list_user_policies(UserName=user.name)["PolicyNames"]


@pytest.fixture
def old(bin_dir, tmp_path):
    with Cluster(programs_of(RELEASE), deliveries=1, analysts=0, archivists=0) as cluster:
        yield Old(cluster, bin_dir, tmp_path)


def create_firehose(user, **more):
    name = unique("logs")
    user.firehose.create_delivery_stream(DeliveryStreamName=name, Tags=[{"Key": "a", "Value": "b"}], **more, ExtendedS3DestinationConfiguration={
        "RoleARN": arn("iam", "role/lake"), "BucketARN": "arn:aws:s3:::raw"})
    return name


def redrive():
    return {"RedrivePolicy": json.dumps({"deadLetterTargetArn": f"arn:aws:sqs:us-east-1:{ACCOUNT}:dead", "maxReceiveCount": 1})}


def test_iam_check_names_grants_that_list_other_teams(old):
    def named():
        return set(re.findall(r"policy (\S+=\S+)", old.ctl("iam check", check=False).stdout))

    user, grants = old.admin.user(), ["team blue", "manage-queue dead", "manage-topic news", "manage-queue *"]
    old.cluster.run("weirctl", "team", "set", "blue", "--prefix", "blue-")
    for grant in grants:
        old.cluster.run(f"{programs_of(RELEASE)}/weirctl", "iam", "allow", user.name, *grant.split())
    old.roll()
    old.finish()
    assert named() == {"team=blue", "manage-queue=dead", "manage-topic=news"}
    for grant in grants:
        old.ctl(f"iam allow {user.name} {grant}")
    assert not named()


def test_what_ran_goes_on_and_nobody_gains(old):
    admin, cluster = old.admin, old.cluster
    default, idle, guest = old.key("default"), admin.user(), admin.user()
    web, queues = admin.user(policy("firehose:Create*")), admin.user(policy("sqs:CreateQueue"))
    create_role(admin.iam, "loader", policy("firehose:*"))
    session = Caller(cluster, "loader", assume_role(cluster, "loader")[0])
    admin.iam.create_group(GroupName="makers")
    admin.iam.put_group_policy(GroupName="makers", PolicyName="p", PolicyDocument=policy("firehose:*"))
    member = admin.user()
    admin.iam.add_user_to_group(GroupName="makers", UserName=member.name)
    granted = document([{"Effect": "Allow", "Principal": {"AWS": guest.arn}, "Action": "sqs:SetQueueAttributes", "Resource": "*"}])

    def work():
        for user in default, web, session, member:
            create_firehose(user)
        queues.sqs.create_queue(QueueName=unique("q"), Attributes=redrive())
        url = admin.sqs.create_queue(QueueName=unique("q"), Attributes={"Policy": granted})["QueueUrl"]
        guest.sqs.set_queue_attributes(QueueUrl=url, Attributes=redrive())
        assert is_denied(lambda: queues.sqs.send_message(QueueUrl=old.dead, MessageBody="x"))
        assert is_denied(lambda: web.firehose.tag_delivery_stream(DeliveryStreamName=create_firehose(web), Tags=[{"Key": "c", "Value": "d"}]))

    work()
    old.roll()
    work()
    late = old.key("late")  # the rules of 1.3 still hold
    assert "may do nothing yet" in old.ctl("key create careful").stderr
    assert is_denied(old.key("careful", old.new).kinesis.list_streams)
    keeper = admin.user(policy(["iam:CreateAccessKey", "weir:DescribeCluster"]))  # may neither see nor create the user
    assert "secret access key" in old.ctl(f"key create {idle.name}", env=keeper.env).stdout
    assert IMPLIED not in old.policies(web) and "least_privilege" not in old.ctl("upgrade check", check=False).stdout
    old.finish()
    work()
    create_firehose(late)
    assert not old.policies(idle) and not old.policies(admin)
    said = old.ctl("iam check").stdout
    for who in f"user {web.name}", "user default", "role loader", f"group {EARLIER}":
        assert f"{who}, policy {IMPLIED}" in said
    assert "iam:PassRole" in old.ctl(f"iam show {web.name}").stdout

    assert is_denied(old.key("new").kinesis.list_streams)
    assert is_denied(create_firehose, admin.user(policy("firehose:*")))
    admin.iam.put_user_policy(UserName=queues.name, PolicyName="later", PolicyDocument=policy("firehose:*"))
    assert is_denied(create_firehose, queues)
    old.ctl(re.search(f"iam detach user/{web.name} {IMPLIED}", said)[0])
    assert is_denied(create_firehose, web)


def test_certificates_and_their_renewals_keep_their_rights(old):
    running, occasional, unused = (old.certificate(name) for name in ("running", "occasional", "unused"))
    old.roll()
    with subprocess.Popen([f"{old.new}/weir", "get", "orders", "--follow", "--quiet"], env=running, stdout=subprocess.PIPE, text=True) as reader:
        try:
            old.cluster.run("weir", "put", "orders", stdin="before\n")
            assert reader.stdout.readline() == "before\n"
            old.finish()
            old.cluster.run("weir", "put", "orders", stdin="after\n")
            assert reader.stdout.readline() == "after\n"
            wait_for("its name is stored", 30, lambda: "running" in old.ctl("iam check").stdout)
        finally:
            reader.kill()
    assert old.may_read(occasional)
    wait_for("its name is stored", 30, lambda: "occasional" in old.ctl("iam check").stdout)
    for name in "running", "occasional", "user":
        renewed = old.certificate(name)
        wait_for(f"a renewal of {name} reads", 30, lambda renewed=renewed: old.may_read(renewed))
    stranger = old.certificate("stranger")
    assert not old.may_read(stranger) and old.may_read(unused)
    assert "allowed" in old.ctl(f"iam explain group/{EARLIER} read orders").stdout

    old.admin.iam.put_group_policy(GroupName="certificates", PolicyName="no", PolicyDocument=policy("kinesis:GetRecords", effect="Deny"))
    assert not old.may_read(occasional)
    old.ctl("iam detach certificates no")
    old.ctl(f"iam delete group/{EARLIER} --force")
    assert not old.may_read(occasional)


def test_nothing_is_granted_where_least_privilege_was_on(old):
    default, web = old.key("default"), old.admin.user(policy("firehose:*"))
    old.admin.iam.put_user_permissions_boundary(UserName=web.name, PermissionsBoundary="arn:aws:iam::aws:policy/AmazonKinesisFirehoseFullAccess")
    for line in "iam least-privilege on", "iam detach certificates WeirFullAccess":
        old.cluster.run("weirctl", *line.split())
    before = json.loads(old.ctl("iam export").stdout)
    old.roll()
    assert "least_privilege" not in old.ctl("upgrade check", check=False).stdout
    old.finish()
    after = json.loads(old.ctl("iam export").stdout)
    after["UserDetailList"] = [user for user in after["UserDetailList"] if not user["UserName"].startswith("barrier")]
    assert after == before
    assert is_denied(create_firehose, default) and is_denied(create_firehose, web)


def test_the_check_names_who_will_be_stopped(old):
    admin = old.admin
    bounded, producer, free = (admin.user(policy(action)) for action in ("firehose:Create*", "firehose:Put*", "kinesis:PutRecords"))
    for user, boundary in (bounded, "AmazonKinesisFirehoseFullAccess"), (free, "AmazonKinesisFullAccess"):
        admin.iam.put_user_permissions_boundary(UserName=user.name, PermissionsBoundary=f"arn:aws:iam::aws:policy/{boundary}")
    broad = admin.user(policy("*"))
    streams = document([{"Effect": "Allow", "Action": ["kinesis:*", "firehose:*"], "Resource": "*"}])
    boundary = admin.iam.create_policy(PolicyName="streams", PolicyDocument=streams)
    admin.iam.put_user_permissions_boundary(UserName=broad.name, PermissionsBoundary=boundary["Policy"]["Arn"])
    old.roll()

    def named(user):
        breaks = json.loads(old.ctl("upgrade check --json", check=False).stdout)["breaks"]
        return " ".join(str(one) for one in breaks if user.name in one.values())

    assert "boundary" in named(bounded) and "iam:PassRole" in named(bounded) and not named(free) and not named(producer)
    assert all(action in named(broad) for action in ("weir:UseTarget", "kms:GenerateDataKey", "lambda:ListTags"))
    key = admin.kms.create_key(Policy=document([{"Effect": "Allow", "Principal": {"AWS": admin.arn}, "Action": "kms:*", "Resource": "*"}]))["KeyMetadata"]
    sealed = create_firehose(admin, DeliveryStreamEncryptionConfigurationInput={"KeyType": "CUSTOMER_MANAGED_CMK", "KeyARN": key["Arn"]})
    assert f"kms:GenerateDataKey on key {key['KeyId']}" in named(producer)
    caller, file = admin.user(policy("sqs:CreateQueue")), old.directory / "endpoint.json"
    file.write_text(policy("sqs:CreateQueue", Principal="*"))
    old.ctl(f"endpoint policy vpce-1 {file}")
    assert "sqs:SendMessage through endpoint vpce-1" in named(caller)

    def put():
        producer.firehose.put_record(DeliveryStreamName=sealed, Record={"Data": "{}"})

    put()
    create_firehose(bounded)
    old.finish()
    assert is_denied(put) and is_denied(create_firehose, bounded)


@pytest.mark.parametrize("way", ["stopped", "restored"])
def test_a_cluster_that_does_not_roll_is_migrated_too(old, way):
    web, backup = old.admin.user(policy("firehose:*")), old.directory / "backup"
    own = old.certificate("app")
    old.cluster.run("weirctl", "controller", "backup", "--out", backup)
    time.sleep(1)  # a certificate's date has whole seconds
    old.cluster.local("down")
    for name in old.cluster.names() if way == "restored" else ():
        if name.startswith("controller"):
            shutil.rmtree(data := pathlib.Path(old.cluster.dir, name, "data"))
            data.mkdir()
            with (data.parent / "config").open("a") as config:
                config.write(f"restore-file = {backup}\n")
    old.cluster.local("up", "--bin", old.new)
    old.finish()
    assert IMPLIED in old.policies(web) and old.may_read(own)
    create_firehose(web)
    assert is_denied(old.key("new").kinesis.list_streams)
