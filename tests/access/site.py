"""The cluster of the tests, with the one user whose policy they change."""
import contextlib
import copy
import functools
import json
import pathlib
import re
import sqlite3
import uuid

from bad_input import certificate
from console_client import Browser
from wire import Wire

from harness import Administrator, wait_until
from harness.kafka_clients import Kafka

from .resources import RECORD, Scene

CLUSTER = {"controllers": 1, "deliveries": 1, "analysts": 1, "archivists": 0, "console": True,
           "settings": ["limit-read-calls=0", "limit-iterator-calls=0"]}
WITH_KAFKA = CLUSTER | {"kafka": True}  # which no release has
# Where no API shows all of a resource. The user's own policy changes with every attempt.
STORED = {"rights": "SELECT * FROM rights WHERE name != 'user'",
          "access_keys": "SELECT * FROM access_keys",
          "ring_keys": "SELECT * FROM ring_keys",
          "definitions": "SELECT * FROM definitions WHERE name = ?",
          "applications": "SELECT name FROM lease_applications WHERE name = ?",
          "stream_attributes": "SELECT a.* FROM stream_attributes a JOIN streams s ON s.id = a.stream WHERE s.name = ?"}


def document(statements):
    return json.dumps({"Version": "2012-10-17", "Statement": statements})


class Site:
    """`server` is the address of every subscriber and target. `shared` has the resources of calls that change nothing."""

    def __init__(self, cluster, server, provider):
        self.provider = provider
        self.cluster, self.server, self.admin, self.keys = cluster, server, Administrator(cluster), {}
        self.user = self.admin.user(name="user")
        cluster.run("weirctl", "iam", "certificates", "user", "on")
        cluster.run("weirctl", "balance", "off", "all")
        self.id = uuid.UUID(re.search("uuid=(.*)", pathlib.Path(cluster.dir, "cluster").read_text())[1])
        self.database = sqlite3.connect(f"file:{cluster.paths('controller-1', '**/state.db')[0]}?mode=ro", uri=True)
        self.shared = Scene(self)

    def grant(self, statements):
        harmless = {"Effect": "Allow", "Action": "s3:GetObject", "Resource": "*"}  # a policy cannot be empty
        self.admin.iam.put_user_policy(UserName="user", PolicyName="p", PolicyDocument=document(statements or [harmless]))

    def wait(self, condition):
        return wait_until(condition, 20, "a resource does not get ready", every=0.02)

    def key(self, purpose):
        if purpose not in self.keys:
            self.keys[purpose] = self.admin.kms.create_key()["KeyMetadata"]["Arn"]
        return self.keys[purpose]

    def stored(self, table, *name):
        return self.database.execute(STORED[table], name).fetchall()

    def streams(self, pattern):
        """Name: id, also of hidden streams."""
        return dict(self.database.execute("SELECT name, id FROM streams WHERE name GLOB ?", [pattern]))

    @functools.cached_property
    def hidden_streams(self):
        """One of queues and one of topics, each with a message."""
        self.admin.sqs.send_message(QueueUrl=self.admin.sqs.create_queue(QueueName="hidden")["QueueUrl"], MessageBody=RECORD)
        self.admin.sns.publish(TopicArn=self.admin.sns.create_topic(Name="hidden")["TopicArn"], Message=RECORD)
        return dict(max(self.streams(pattern).items(), key=lambda row: row[1]) for pattern in ("_weir_ledger@*", "_weir_topics@*"))

    @functools.cached_property
    def archive(self):
        target = Scene(self).target
        self.cluster.run("weirctl", "archive", "set", "--target", target.name)
        return target

    @contextlib.contextmanager
    def browser(self):
        """A new session, which has cached nothing."""
        browser = Browser(self.cluster.env["WEIR_CONSOLE_URL"], self.user.key, checks_types=False)  # it may be of a release
        yield browser
        browser("DELETE /session")

    @functools.cached_property
    def kafka(self):
        """The administrator's clients."""
        return Kafka.of(self.cluster, self.admin.key)

    def kafka_of(self, user):
        return Kafka(self.kafka.bootstrap, self.kafka.ca, user.key)

    def ask_kafka(self, api, broker=1, **fields):
        with self.kafka_of(self.admin) as kafka:
            return kafka.connect(broker).call(api, **fields)

    def wire(self, process):
        home, name = pathlib.Path(self.cluster.dir), self.user.name
        if not (home / f"certs/{name}.crt").exists():
            certificate(str(home / "certs"), str(home / "certs"), name, f"spiffe://{self.id}/user/{name}")
            self.cluster.run("weirctl", "iam", "certificates", name, "on")
        port = re.search(r"^listen-port = (\d+)$", (home / f"{process}-1/config").read_text(), re.M)[1]
        return Wire(int(port), self.cluster.env, cert=home / f"certs/{name}.crt", key=home / f"certs/{name}.key", name=name, cluster=self.id.bytes)

    def send_as(self, user, call, request):
        other = copy.copy(self)
        other.user = user
        return call.send(other, request)
