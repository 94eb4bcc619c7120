#!/usr/bin/env python3
"""A new AWS service is its own folder and two lines, and a cluster gets it by a rolling upgrade.

The tree is copied to build/new-service, gets the folder sample/ as broker/gateway/sample and the two LINES, and
is built. A cluster of the last release is upgraded to it one process at a time. After every step, all role sessions issued so far work at all
brokers, old and new.

usage: new_service.py"""
import bisect
import http.client
import json
import os
import shutil
import ssl
import subprocess
import sys
import urllib.parse

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(os.path.dirname(HERE), "integration"))
from cluster import TREE, Cluster, alone, expect, making, patient, run_all, wait_until, with_modules  # noqa: E402
from harness.clients import assume_role, client, create_role, endpoint, error_of, policy  # noqa: E402
from old_programs import SERVERS, compile_programs, programs_of, releases  # noqa: E402

LINES = {"lib/aws/services.def": 'SERVICE(SAMPLE, sample, "sample")\n',
         "lib/access/operations.def": '#include "broker/gateway/sample/rules.def"\n'}
ALLOWED = ["kinesis:*", "dynamodb:*", "cloudwatch:*", "firehose:*", "sample:Ping"]
BROKERS = range(3)


# ---- the programs ----

def copy_tree(source):
    """Files keep their times, so that the next run compiles only what has changed."""
    shutil.rmtree(source, ignore_errors=True)
    for name in subprocess.check_output(os.path.join(TREE, "scripts", "files"), text=True).splitlines():
        os.makedirs(os.path.dirname(os.path.join(source, name)), exist_ok=True)
        shutil.copy2(os.path.join(TREE, name), os.path.join(source, name))


def build_with_sample(home):
    source = os.path.join(home, "source")
    copy_tree(source)
    shutil.copytree(os.path.join(HERE, "sample"), os.path.join(source, "broker", "gateway", "sample"))
    for name, line in LINES.items():
        with open(os.path.join(source, name), "a", encoding="utf-8") as file:
            file.write(line)
        shutil.copystat(os.path.join(TREE, name), os.path.join(source, name))
    return compile_programs(source, os.path.join(home, "build"), SERVERS)


# ---- requests ----

def call_sample(cluster, credentials, broker, operation="Ping"):
    """The HTTP status and the JSON body of the response to a signed request."""
    from botocore.auth import SigV4Auth
    from botocore.awsrequest import AWSRequest
    from botocore.credentials import Credentials
    request = AWSRequest("POST", endpoint(cluster, broker) + "/", data="{}",
                         headers={"Content-Type": "application/x-amz-json-1.1", "X-Amz-Target": f"Sample.{operation}"})
    SigV4Auth(Credentials(*credentials), "sample", cluster.env["AWS_REGION"]).add_auth(request)
    connection = http.client.HTTPSConnection(urllib.parse.urlsplit(request.url).netloc, timeout=patient(20),
                                             context=ssl.create_default_context(cafile=cluster.env["AWS_CA_BUNDLE"]))
    try:
        connection.request("POST", "/", "{}", dict(request.headers))
        response = connection.getresponse()
        return response.status, json.loads(response.read())
    finally:
        connection.close()


def expect_served(cluster, credentials, broker):
    said = call_sample(cluster, credentials, broker)
    expect(said == (200, {"Operation": "Ping"}), f"the new service at broker-{broker + 1} responds with {said}")


def expect_rejected(said, status, code, text=""):
    expect(said[0] == status and code in said[1]["__type"] and text in json.dumps(said[1]), f"expected {status} {code}, got {said}")


def use_first_services(cluster, credentials, broker):
    """One request to each of the four services of the release."""
    client(cluster, "kinesis", credentials, broker).put_record(StreamName="orders", PartitionKey="a", Data=b"x")
    client(cluster, "dynamodb", credentials, broker).list_tables()
    client(cluster, "cloudwatch", credentials, broker).put_metric_data(Namespace="test", MetricData=[{"MetricName": "n", "Value": 1}])
    client(cluster, "firehose", credentials, broker).list_delivery_streams()


def new_user(cluster, name):
    iam = client(cluster, "iam")
    iam.create_user(UserName=name)
    iam.put_user_policy(UserName=name, PolicyName="inline", PolicyDocument=policy(ALLOWED))
    key = iam.create_access_key(UserName=name)["AccessKey"]
    return key["AccessKeyId"], key["SecretAccessKey"]


def padded(size):
    """Arguments of AssumeRole that take more of the token the greater `size` is."""
    return {"Policy": policy(ALLOWED, Sid="s" * size), "Tags": [{"Key": f"k{i}", "Value": "v" * 250} for i in range(5)]}


def largest_padding(cluster):
    from botocore.exceptions import ClientError

    def is_too_large(size):
        try:
            assume_role(cluster, "worker", **padded(size))
        except ClientError as problem:
            expect(problem.response["Error"]["Code"] == "PackedPolicyTooLarge", str(problem))
            return True
        return False

    size = bisect.bisect_left(range(1800), True, lo=1, key=is_too_large) - 1
    expect(0 < size < 1799, f"a token is full at a padding of {size}")
    return size


# ---- the upgrade ----

class Upgrade:
    def __init__(self, cluster, programs):
        self.cluster, self.programs = cluster, programs
        cluster.create("orders", 1)
        cluster.run("weirctl", "iam", "attach", "admin", "AdministratorAccess")
        create_role(client(cluster, "iam"), "worker", policy(ALLOWED))
        self.padding = largest_padding(cluster)
        self.old_session, _ = assume_role(cluster, "worker")
        self.credentials = [new_user(cluster, "before"), self.old_session]

    def step(self, name):
        """Upgrades one process and issues a session. All credentials so far work at all brokers."""
        self.cluster.local("restart", name, "--bin", self.programs)
        running = os.readlink(f"/proc/{self.cluster.pid(name)}/exe")
        expect(os.path.dirname(running) == os.path.realpath(self.programs), f"{name} runs {running}")
        self.credentials.append(assume_role(self.cluster, "worker")[0])
        for credentials in self.credentials:
            for broker in BROKERS:
                use_first_services(self.cluster, credentials, broker)

    def first_broker(self):
        """It gets the keys of the other services from controllers that do not know its new one."""
        self.step("broker-1")
        user = new_user(self.cluster, "midway")
        use_first_services(self.cluster, user, 0)
        expect_rejected(call_sample(self.cluster, user, 0), 503, "ServiceUnavailable")

    def controllers(self):
        """The upgraded broker gets the new key without a restart. The largest session of the release is still the largest, and
        old brokers accept it with the new key in it."""
        active = self.cluster.active_controller()
        for name in sorted((n for n in self.cluster.names() if n.startswith("controller")), key=lambda n: n == active):
            self.step(name)
        wait_until(lambda: call_sample(self.cluster, self.credentials[0], 0)[0] != 503, 60, "broker-1 gets the keys of the new service")
        expect_served(self.cluster, self.credentials[0], 0)
        largest, percent = assume_role(self.cluster, "worker", **padded(self.padding))
        expect(percent == 100, f"the largest session has a PackedPolicySize of {percent}")
        code = error_of(assume_role, cluster=self.cluster, name="worker", **padded(self.padding + 1))
        expect(code == "PackedPolicyTooLarge", f"a larger one gets {code}")
        expect_served(self.cluster, largest, 0)
        use_first_services(self.cluster, largest, 1)

    def other_brokers(self):
        issued_midway = self.credentials[-1]
        self.step("broker-2")
        self.step("broker-3")
        narrowed, _ = assume_role(self.cluster, "worker", Policy=policy("kinesis:*"))
        for broker in BROKERS:
            for credentials in (self.credentials[0], issued_midway):
                expect_served(self.cluster, credentials, broker)
                expect_rejected(call_sample(self.cluster, credentials, broker, "Reset"), 400, "AccessDeniedException", "sample:Reset")
            expect_rejected(call_sample(self.cluster, narrowed, broker), 400, "AccessDeniedException", "sample:Ping")
            expect_rejected(call_sample(self.cluster, self.old_session, broker), 400, "ExpiredTokenException", "Assume the role again")
            wrong_secret = issued_midway[0], self.old_session[1], issued_midway[2]
            expect_rejected(call_sample(self.cluster, wrong_secret, broker), 400, "InvalidSignatureException")


def a_new_service_is_its_own_folder_and_two_lines():
    old = programs_of(releases()[-1])
    home = os.path.join(TREE, "build", "new-service")
    with making(home):
        programs = build_with_sample(home)
        with Cluster(old, deliveries=0, analysts=0) as cluster:
            upgrade = Upgrade(cluster, programs)
            upgrade.first_broker()
            upgrade.controllers()
            upgrade.other_brokers()
            cluster.no_reports()


if __name__ == "__main__":
    with_modules(["boto3"], ["boto3"])
    alone()
    sys.exit(run_all([("a new service is its own folder and two lines", a_new_service_is_its_own_folder_and_two_lines)]))
