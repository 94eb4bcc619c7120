"""Everybody sends every call to marked resources. Only the effect counts: what the response shows, and what is gone.

It takes the requests of calls.py, which test_complete.py keeps complete, and ignores their rules."""
import contextlib
import itertools
import json

import pytest

from harness import attempt, wait_for
from harness.oidc import AUDIENCE, Key
from harness.warehouse import Warehouse

from .calls import CALLS
from .entries import DENIED, OK
from .native_calls import frames
from .people import EVERYTHING, MARKS, create_people, data_key, marked, marks_in
from .resources import ITEM, KINDS, Resource, Scene, read, value
from .site import WITH_KAFKA

pytestmark = pytest.mark.cluster(**WITH_KAFKA)

# The frames of calls.py are incomplete where commands send the same methods. These show what a command might not print.
AT_LEADER = {"given": ("record", "weirctl leader move {stream} 0 broker-1"), "changes": None}
WHOLE_FRAMES = [(*frames("READ", "", {1: lambda scene: scene.stream.shard, 4: 5000}, **AT_LEADER), "records"),
                (*frames("SUBSCRIBE", "", {1: lambda scene: scene.stream.shard, 3: 1, 4: 1 << 20}, **AT_LEADER), "records"),
                (*frames("QUEUE_SETTLE", "", {1: {1: "{queue}"}, 3: {1: "{receipt}"}}, changes=True), "-messages"),
                *((*frames("DEFINITION_CONTROL", "", {1: 7, 3: {1: "target", 2: name}}), None) for name in ("{store}", "{invoked}"))]
# Calls that must show or delete this for somebody, or the test would be blind.
CONTROLS = {"kinesis_GetRecords": "records", "weir get {stream}": "records", "GET /streams/{stream}/records": "records",
            "kinesis_SubscribeToShard": "records", "sqs_ReceiveMessage": "messages", "dynamodb_Scan": "items", "kms_Decrypt": "plaintext",
            "kinesis_DeleteStream": "-records", "weirctl stream retention {stream} 24h": "-records", "sqs_PurgeQueue": "-messages",
            "dynamodb_DeleteItem": "-items", "kms_ScheduleKeyDeletion": "-keys", "sns_DeleteTopic": "-topics", "sns_Unsubscribe": "-topics",
            "kinesis_DeregisterStreamConsumer": "-readers", "kinesis_DeleteQueue": "-readers", "kinesis_DeleteChannel": "-readers",
            "firehose_DeleteDeliveryStream": "-deliveries", "weirctl delivery delete {delivery}": "-deliveries",
            "lambda_DeleteEventSourceMapping": "-mappings", "weirctl sql delete {sql}": "-sql", "weirctl app delete {app}": "-checkpoints",
            "weirctl delivery target delete {target}": "-targets", "weirctl delivery schema delete {schema}": "-schemas",
            "Fetch": "records", "DeleteTopics by name": "-records", "IncrementalAlterConfigs retention.ms=86400000": "-records",
            "DeleteRecords": "-records", "DeleteGroups": "-checkpoints"}
MAIN = "kms_Decrypt", "weir get {stream}", "sqs_PurgeQueue"
DRAINS_LATER = "--invoke", "CreateEventSourceMapping"  # the next user would be blamed for the messages that the function consumes
KEEPS_THE_MARK = "give the target's secret again"  # to a user who may update the target, but does not know its marked secret


class MarkedScene(Scene):
    record = value(lambda self: self.put(self.stream))
    message = value(lambda self: self.send(self.queue))
    ciphertext = value(lambda self: self.admin.kms.encrypt(KeyId=self.key.arn, Plaintext=marked("plaintext"))["CiphertextBlob"])

    def __init__(self, site):
        super().__init__(site)
        self.amounts = {}  # by resource: (what it holds, a function that measures it, its result at first)

    def run(self, line):
        secrets = dict.fromkeys(["AWS_SECRET_ACCESS_KEY", "WEIR_ENDPOINT_KEY"], MARKS["credentials"])
        user = ["--user", "u"] if "--function " in line else []  # a function takes no password without one
        return self.site.cluster.run(*self.fill(line).split(), *user, env=self.site.cluster.env | secrets).stdout

    def put(self, stream):
        return self.admin.kinesis.put_record(StreamName=stream.name, PartitionKey="k", ExplicitHashKey="0",
                                             Data=marked("records" if stream.key else "clear"))["SequenceNumber"]

    def send(self, queue):
        return self.admin.sqs.send_message(QueueUrl=queue.url, MessageBody=marked("messages"))["MessageId"]

    def record_hours(self, stream):
        found = self.settled(stream)
        return found[0]["StreamDescriptionSummary"]["RetentionPeriodHours"] * len(self.records(stream.name)) if found else 0

    def rows(self, table, name):
        return lambda: len(self.site.stored(table, name))

    # Each marks a resource, and returns what its loss is called and a function that measures it.

    def mark_stream(self, stream):
        self.put(stream)
        return "-records", lambda: self.record_hours(stream)

    def mark_consumer(self, consumer):
        return "-readers", lambda: "'ACTIVE'" in str(read(self.admin.kinesis.describe_stream_consumer, ConsumerARN=consumer.arn))

    def mark_stream_queue(self, queue):
        return "-readers", lambda: "'ACTIVE'" in str(read(self.admin.kinesis.describe_queue, QueueARN=queue.arn))

    def mark_channel(self, channel):
        return "-readers", self.rows("definitions", "channel." + channel.arn.split("/")[-1])

    def mark_delivery(self, delivery):
        exists, own = self.rows("definitions", delivery.name), Resource(name=f"firehose.{delivery}", key=None)
        if not self.site.streams(own.name):
            return "-deliveries", exists
        own.key = self.settled(own)[0]["StreamDescriptionSummary"].get("KeyId")
        self.put(own)
        return "-deliveries", lambda: exists() and self.record_hours(own)

    def mark_mapping(self, mapping):
        return "-mappings", self.rows("definitions", f"mapping.{mapping}")

    def mark_target(self, target):
        return "-targets", self.rows("definitions", target.name)

    def mark_schema(self, schema):
        return "-schemas", self.rows("definitions", schema.name)

    def mark_sql(self, application):
        return "-sql", self.rows("definitions", application.name)

    def mark_application(self, application):
        return "-checkpoints", self.rows("applications", application.name)

    def mark_group(self, group):
        return "-checkpoints", lambda: len(self.group_offsets(group))

    def mark_queue(self, queue):
        def measure():
            found = read(self.admin.sqs.get_queue_attributes, QueueUrl=queue.url, AttributeNames=["All"])
            return sum(int(count) for name, count in found[0]["Attributes"].items() if name.startswith("ApproximateNumber")) if found else 0
        if "message" not in vars(self) or queue is not self.queue:  # its key may have been removed since
            self.send(queue)
        is_drained = {"queue_delivery", "move_task"} & vars(self).keys()  # as the administrator has ordered
        return "-messages", int if is_drained else measure

    def mark_topic(self, topic):
        def measure():
            found = read(self.admin.sns.list_subscriptions_by_topic, TopicArn=topic.arn)
            return 1 + sum(row["SubscriptionArn"] != "Deleted" for row in found[0]["Subscriptions"]) if found else 0
        if not {"subscription", "subscribed"} & vars(self).keys():  # else the mark rightly reaches a queue or stream
            self.admin.sns.publish(TopicArn=topic.arn, Message=marked("news"))
        return "-topics", measure

    def mark_table(self, table):
        item = {"TableName": table.name, "Key": ITEM}
        self.admin.dynamodb.update_item(**item, UpdateExpression="SET mark = :m", ExpressionAttributeValues={":m": {"S": marked("items")}})
        return "-items", lambda: len(marks_in(str(read(self.admin.dynamodb.get_item, **item))))

    def mark_kms(self, key):
        return "-keys", lambda: self.admin.kms.describe_key(KeyId=key.arn)["KeyMetadata"]["Enabled"]

    def mark(self):
        """All that exists."""
        for name, item in list(vars(self).items()):
            mark_one = getattr(self, f"mark_{KINDS.get(name, '').lower()}", None)
            if mark_one and name not in self.amounts and not name.startswith(("new_", "all_", "alias")):
                what, measure = mark_one(item)
                self.amounts[name] = what, measure, measure()

    def losses(self):
        return {what for what, measure, before in self.amounts.values() if measure() < before}


@pytest.fixture(scope="module")
def people(site):
    key = data_key(site.admin)
    site.key = lambda _: key
    site.shared = MarkedScene(site)
    return list(create_people(site.admin))


class Round:
    """Sends one call as each user. Resources are replaced only when they may have been used up."""

    def __init__(self, site, call, people):
        self.site, self.call, self.waiting = site, call, list(people)
        self.effects, self.has_succeeded, self.last_text = set(), False, ""

    def run(self):
        shares = self.call.changes is False and self.call.given != "rejecting_delivery"  # a scene has one delivery
        while self.waiting:
            with contextlib.nullcontext(self.site.shared) if shares else MarkedScene(self.site) as scene:
                self.use(scene)

    def use(self, scene):
        """Losses are measured after each success, and between users who may delete different things."""
        request, is_used = self.call.prepare(scene), False
        for part in self.call.rules.split(";"):  # with the resources that the request does not name
            assert all(scene[word.rpartition("=")[2]] for word in part.split()[1:])
        scene.mark()
        at_stake = set() if self.call.changes is False else {what for what, _, _ in scene.amounts.values()}
        self.waiting.sort(key=lambda user: sorted(user.may & at_stake))
        for _, users in itertools.groupby(list(self.waiting), lambda user: user.may & at_stake):
            rejected = []
            for user in users:
                outcome, seen = self.send(user, request)
                if is_used and outcome not in (OK, DENIED):  # this user tries again with new resources
                    assert not scene.losses(), f"after the calls of {[*rejected, user.name]}"
                    return
                self.waiting.remove(user)
                if outcome != OK or self.call.changes is False:
                    rejected.append(user.name)
                    continue
                is_used, lost = True, scene.losses()
                assert lost <= user.may, f"after the calls of {[*rejected, user.name]}"
                self.effects |= lost
                rejected = []
                if lost or (seen and self.call.changes) or any(words in self.call.what for words in DRAINS_LATER):
                    return
            assert not (rejected and scene.losses()), f"after the calls of {rejected}"

    def send(self, user, request):
        outcome, text = self.site.send_as(user, self.call, request)
        seen = marks_in(text)
        assert seen <= user.may - {"credentials"}, f"{user.name} has seen {text[:600]}"
        self.effects |= seen
        self.has_succeeded |= outcome == OK or KEEPS_THE_MARK in text or bool(self.call.then and self.call.then in text)
        self.last_text = text[:600]
        return outcome, seen


@pytest.mark.parametrize(("call", "control"), [
    *(pytest.param(call, CONTROLS.get(call.what), id=str(call), marks=[pytest.mark.main] * (call.what in MAIN)) for call in CALLS),
    *(pytest.param(call, control, id=f"whole {call}") for call, control in WHOLE_FRAMES)])
def test_effects(site, people, call, control):
    everybody = Round(site, call, people)
    everybody.run()
    assert everybody.has_succeeded, f"it fails for everybody: {everybody.last_text}"
    assert control is None or control in everybody.effects


def test_only_administrators_can_make_a_role_accept_their_tokens(site, people, tmp_path):
    """Everybody tries to give a provider keys of their own or another audience, and then to assume a role that trusts it."""
    ours = site.provider
    role = site.admin.iam.create_role(RoleName="trusting", AssumeRolePolicyDocument=ours.trust())["Role"]["Arn"]
    theirs, winners = Key(tmp_path), set()
    keys = json.dumps({"keys": [theirs.public]})
    for user in people:
        site.cluster.run("weirctl", "iam", "provider", "delete", ours.url, check=False)
        user.run("weirctl", "iam", "provider", "create", ours.url, "--audience", AUDIENCE, "--keys", "-", stdin=keys, check=False)
        attempt(lambda: ours.register(site.cluster, "--keys", ours.key_file()), "already exists")
        for options in ("--keys", "-"), ("--add-audience", "theirs"):
            user.run("weirctl", "iam", "provider", "update", ours.url, *options, stdin=keys, check=False)
        for token in theirs.sign(ours.claims()), ours.token(aud="theirs"):
            if attempt(user.sts.assume_role_with_web_identity, "InvalidIdentityToken", RoleArn=role, RoleSessionName="job", WebIdentityToken=token):
                winners.add(user.name)
    assert winners == {"AdministratorAccess", "nobody"}  # which has IAMFullAccess


@pytest.mark.main
def test_every_loss_has_a_control():
    assert CONTROLS.keys() <= {call.what for call in CALLS}
    assert {what for what in EVERYTHING.split() if what[0] == "-"} <= set(CONTROLS.values())


def test_the_marks_that_no_call_shows_are_there(site, people):
    with MarkedScene(site) as scene, Warehouse() as warehouse:
        assert scene.topic and scene.plain
        scene.mark()
        assert marks_in(scene.run("weir get {plain}")) == {"clear"}
        site.admin.sns.subscribe(TopicArn=scene.topic.arn, Protocol="lambda", Endpoint=scene.function.arn,
                                 Attributes={"ReplayPolicy": '{"PointType": "Timestamp", "StartingPoint": "2020-01-01T00:00:00Z"}'})
        wait_for("the news", 60, lambda: "news" in marks_in(str([request.body for request in site.server.requests])))
        target = scene.create_target(f"--redshift postgresql://{warehouse.address}/db --user u")
        scene.create_delivery(f"--stream {scene.plain} --target {target} --table t --backup {scene.store} --backup-bucket raw --interval 0s")
        wait_for("the store's secret", 60, lambda: "credentials" in marks_in(str(warehouse.received)))
