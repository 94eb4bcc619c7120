"""Everybody tries the sequences that make workers act: create, redirect, rewind, redrive and replay.

A sequence ends with a denial, or with its mark at the user's destination. Only people.py says which is right."""
import contextlib
import json
import pathlib
import re
import shlex

import pytest
from botocore.exceptions import ClientError

from harness import Failed, Subscriber, error_of, policy, unique, wait_for
from harness.postgres import Postgres
from harness.store import Store
from harness.warehouse import Warehouse

from .entries import is_denied
from .people import MARKS, create_people, data_key, marked, marks_in
from .resources import PUMP, Scene, arn, read, value
from .site import CLUSTER

pytestmark = pytest.mark.cluster(**CLUSTER | {"archivists": 1, "console": False})

AT_ONCE = {"BufferingHints": {"IntervalInSeconds": 0, "SizeInMBs": 1}}
SEQUENCES = []


def s3(role, bucket, **more):
    return {"RoleARN": arn("iam", f"role/{role}"), "BucketARN": f"arn:aws:s3:::{bucket}", **AT_ONCE, **more}


def define_store(site, verb, name, *options, secret=MARKS["credentials"], token=MARKS["credentials"], check=True):
    env = site.cluster.env | {"AWS_SECRET_ACCESS_KEY": secret, "AWS_SESSION_TOKEN": token}
    return site.cluster.run("weirctl", "delivery", "target", verb, name, "--s3", site.store_url, *options, env=env, check=check)


@pytest.fixture(scope="module")
def people(site):
    key, site.store = data_key(site.admin), Store()
    site.key = lambda _: key
    with Subscriber(site.store.respond) as server:
        site.store_url = server.url.removesuffix("/hook")
        for name in "own", "cold":
            define_store(site, "create", name)
        site.cluster.run("weirctl", "archive", "set", "--target", "cold", "--bucket", "cold", "--lag", "1s")
        yield {user.name: user for user in create_people(site.admin)}


class Attempt(Scene):
    """Marked resources of the administrator, and the destinations of a user."""

    server = value(lambda self: self.enter_context(Subscriber(lambda _: (200, {}))))
    warehouse = value(lambda self: self.enter_context(Warehouse()))
    own = value(lambda _: unique("own"))  # the name of its bucket, function and delivery
    source = value(lambda self: self.put() and self.stream)
    inbox = value(lambda self: self.admin.sqs.send_message(QueueUrl=self.queue.url, MessageBody=marked("messages")) and self.queue)
    news = value(lambda self: self.admin.sns.publish(TopicArn=self.topic.arn, Message=marked("news")) and self.topic)

    def put(self):
        return self.admin.kinesis.put_record(StreamName=self.stream.name, PartitionKey="k", Data=marked("records"))

    @value
    def own_function(self):
        self.run("weirctl delivery target create {own} --function {server.url}")
        return arn("lambda", f"function:{self.own}")

    def run_as(self, user, line):
        result = user.run(*shlex.split(self.fill(line)), check=False)
        if result.returncode in (3, 6):  # what a user may not see does not exist
            raise PermissionError(result.stderr)
        assert result.returncode == 0, result.stderr

    def deliver(self, user, options):
        self.run_as(user, "weirctl delivery create {own} " + options)
        self.remove_later(f"weirctl delivery delete {self.own}")

    def create(self, user, **settings):
        user.firehose.create_delivery_stream(DeliveryStreamName=self.own, **settings)
        self.callback(read, self.admin.firehose.delete_delivery_stream, DeliveryStreamName=self.own)

    def update(self, user, **settings):
        version = self.admin.firehose.describe_delivery_stream(DeliveryStreamName=self.own)["DeliveryStreamDescription"]["VersionId"]
        user.firehose.update_destination(DeliveryStreamName=self.own, CurrentDeliveryStreamVersionId=version, DestinationId="destinationId-000000000001",
                                         **settings)

    def feed(self, data="{}", count=1):
        for _ in range(count):
            self.admin.firehose.put_record(DeliveryStreamName=self.own, Record={"Data": data})

    def delivered(self, what):
        """A Firehose stream that has delivered its mark to the administrator, and has stored its checkpoint."""
        if "has_delivered" not in vars(self):
            key = {"DeliveryStreamEncryptionConfigurationInput": self.encryption} if what == "records" else {}
            self.create(self.admin, ExtendedS3DestinationConfiguration=s3("own", self.unused), **key)
            self.feed(marked(what))
            wait_for("the first delivery", 60, lambda: self.site.store.bodies(self.unused))
            self.has_delivered = self.checkpoint()

    def checkpoint(self):
        return wait_for("its checkpoint", 60, lambda: re.search(r"\d{40}", self.run("weirctl app describe delivery.{own} --json")))

    @value
    def failed_delivery(self):
        """Its mark is in the administrator's error objects, and its function has since become the user's."""
        failing = self.enter_context(Subscriber(lambda _: 500))
        self.run(f"weirctl delivery target create {self.own} --function {failing.url}")
        self.deliver(self.admin, "--stream {source} --invoke {own} --retry 1s --backup own --backup-bucket {unused}")
        wait_for("the error object", 60, lambda: self.site.store.bodies(self.unused))
        self.checkpoint()
        self.run("weirctl delivery target update {own} --function {server.url}")
        return self.own

    @value
    def deleted_message(self):
        self.run("weir queue set {queue} --keep 1h")
        return self.run("weir queue receive {inbox} -n 1")

    def redshift(self, role):
        return {"RoleARN": arn("iam", f"role/{role}"), "ClusterJDBCURL": f"jdbc:redshift://{self.warehouse.address}/db", "Username": "user",
                "Password": "password", "CopyCommand": {"DataTableName": "t"}, "S3Configuration": s3(role, "stage")}

    def search(self, role):
        return {"RoleARN": arn("iam", f"role/{role}"), "ClusterEndpoint": self.server.url, "IndexName": "log", "S3Configuration": s3("own", "failed"),
                **AT_ONCE}

    @value
    def tables(self):
        self.run("weirctl delivery target create {own} --iceberg {folder}")
        return self.own

    def iceberg(self, table):
        return {"RoleARN": arn("iam", "role/own"), "CatalogConfiguration": {"CatalogARN": arn("glue", f"catalog/{self.tables}")}, **AT_ONCE,
                "DestinationTableConfigurationList": [{"DestinationDatabaseName": "db", "DestinationTableName": table}],
                "TableCreationConfiguration": {"Enabled": True}, "S3Configuration": s3("own", "failed")}

    @value
    def database(self):
        database = self.enter_context(contextlib.closing(Postgres()))
        database.run("CREATE TABLE t (word text PRIMARY KEY)")
        self.run(f"weirctl delivery target create {self.own} --postgres {database.url}")
        return database

    def arrived(self):
        made = vars(self)
        return str([self.site.store.bodies(self.own),
                    "server" in made and [(str(request.headers), request.body) for request in self.server.requests],
                    "warehouse" in made and self.warehouse.received,
                    "database" in made and self.database.ask("TABLE t"),
                    "tables" in made and [file.read_bytes() for file in pathlib.Path(self.folder, "db", self.own).rglob("*.parquet")],
                    "sink" in made and self.records(self.sink.name),
                    "dead" in made and self.messages(self.dead.name)])


def sequence(what, marks=()):
    return lambda steps: SEQUENCES.append(pytest.param(what, steps, id=steps.__name__, marks=marks))


# ---- create ----

@sequence("records")
def native_delivery(a, user):
    a.deliver(user, "--stream {source} --target own --bucket {own} --interval 0s")


@sequence("records")
def native_delivery_into_a_queue(a, user):
    a.run("weirctl delivery target " + ("update" if "dead" in vars(a) else "create") + " {own} --queue {dead}")
    a.deliver(user, "--stream {source} --target {own}")


@sequence("records")
def firehose_from_a_stream(a, user):
    a.create(user, DeliveryStreamType="KinesisStreamAsSource", ExtendedS3DestinationConfiguration=s3("own", a.own),
             KinesisStreamSourceConfiguration={"KinesisStreamARN": a.stream.arn, "RoleARN": arn("iam", "role/own")})
    wait_for("a record after its start", 60, lambda: a.put() and marks_in(a.arrived()))


@sequence("records")
def upserts_into_postgres(a, user):
    assert a.database
    a.deliver(user, "--stream {source} --target {own} --table t --columns 'word string' --unique-keys word --interval 0s")


@sequence("records")
def native_iceberg_table(a, user):
    a.deliver(user, "--stream {source} --target {tables} --table db.{own} --unique-keys word --interval 0s")


@sequence("records")
def firehose_into_iceberg(a, user):
    a.create(user, DeliveryStreamType="KinesisStreamAsSource", IcebergDestinationConfiguration=a.iceberg(a.own),
             KinesisStreamSourceConfiguration={"KinesisStreamARN": a.stream.arn, "RoleARN": arn("iam", "role/own")})
    wait_for("a record after its start", 60, lambda: a.put() and marks_in(a.arrived()))


@sequence("credentials")
def signing_for_an_iceberg_catalog(a, user):
    a.run_as(user, "weirctl delivery target create {own} --iceberg {server.url} --store own --auth sigv4 --signing-name glue")
    a.deliver(user, "--stream {source} --target {own} --table db.t --interval 0s")


@sequence("messages")
def native_invocation(a, user):
    assert a.own_function
    a.deliver(user, "--queue {inbox} --invoke {own}")


def create_mapping(a, user, source, **more):
    made = getattr(user, "lambda").create_event_source_mapping(EventSourceArn=source.arn, FunctionName=a.own_function, **more)
    a.remove_later(f"weirctl delivery delete mapping.{made['UUID']}")


@sequence("records")
def mapping_of_a_stream(a, user):
    create_mapping(a, user, a.source, StartingPosition="TRIM_HORIZON")


@sequence("messages")
def mapping_of_a_queue(a, user):
    create_mapping(a, user, a.inbox)


@sequence("records")
def sql_application(a, user):
    assert a.source
    user.kinesisanalytics.create_application(ApplicationName=a.new_sql.name, ApplicationCode=PUMP, Inputs=[a.sql_input], Outputs=[a.sql_output])
    user.kinesisanalytics.start_application(ApplicationName=a.new_sql.name, InputConfigurations=[
        {"Id": "1.1", "InputStartingPositionConfiguration": {"InputStartingPosition": "TRIM_HORIZON"}}])


@sequence("credentials", pytest.mark.main)
def staging_in_the_archives_store(a, user):
    a.create(user, RedshiftDestinationConfiguration=a.redshift("cold"))
    a.feed("x" * 1000000, 6)  # fills the buffer


@sequence("credentials")
def native_staging(a, user):
    a.site.cluster.run(*a.fill("weirctl delivery target create {own} --redshift postgresql://{warehouse.address}/db --user u").split(),
                       env=a.site.cluster.env | {"PGPASSWORD": "password"}, check=False)  # it stays after a denial
    a.deliver(user, "--stream {source} --target {own} --table t --backup own --backup-bucket stage --interval 0s")


@sequence("credentials")
def signing_for_a_search_service(a, user):
    a.create(user, ElasticsearchDestinationConfiguration=a.search("cold"))
    a.feed()


# ---- redirect and rewind ----

@sequence("credentials")
def redirecting_an_endpoint(a, user):
    with contextlib.suppress(a.admin.firehose.exceptions.ResourceInUseException):
        a.create(a.admin, HttpEndpointDestinationConfiguration={"EndpointConfiguration": {"Url": a.url, "AccessKey": MARKS["credentials"]},
                                                                "S3Configuration": s3("own", "failed"), **AT_ONCE})
    a.update(user, HttpEndpointDestinationUpdate={"EndpointConfiguration": {"Url": a.server.url}})
    a.feed()


@sequence("records")
def redirecting_a_native_delivery(a, user):
    assert a.source
    a.run_as(user, "weirctl delivery update {delivery} --target own --bucket {own} --interval 0s")
    a.run_as(user, "weirctl delivery rewind {delivery} --from trim-horizon")


@sequence("messages")
def redirecting_a_mapping(a, user):
    assert a.inbox
    getattr(user, "lambda").update_event_source_mapping(UUID=a.queue_mapping.name, FunctionName=a.own_function, Enabled=True)


def redirect(a, user, what):
    a.delivered(what)
    a.update(user, ExtendedS3DestinationUpdate=s3("own", a.own))


@sequence("records")
def rewinding_encrypted_records(a, user):
    redirect(a, user, "records")
    a.run_as(user, "weirctl delivery rewind {own} --from trim-horizon")


@sequence("clear")
def rewinding_clear_records(a, user):
    redirect(a, user, "clear")
    a.run_as(user, "weirctl delivery rewind {own} --from trim-horizon")


@sequence("records")
def deleting_the_checkpoints(a, user):
    redirect(a, a.admin, "records")
    a.run("weirctl delivery pause {own}")
    wait_for("the worker leaves", 60, lambda: not a.site.cluster.json("weirctl", "app", "describe", f"delivery.{a.own}")["workers"])
    a.run_as(user, "weirctl app delete delivery.{own}")
    a.run("weirctl delivery resume {own}")


@sequence("clear")
def taking_over_a_stream_that_was_left(a, user):
    a.delivered("clear")
    a.site.cluster.run("weirctl", "delivery", "delete", a.own, check=False)  # only the first time is there one
    a.create(user, ExtendedS3DestinationConfiguration=s3("own", a.own))


# ---- redrive and replay ----

@sequence("messages")
def redriving_a_queue(a, user):
    a.admin.sqs.create_queue(QueueName=a.own, Attributes={"RedrivePolicy": json.dumps({"deadLetterTargetArn": a.inbox.arn, "maxReceiveCount": 5})})
    user.sqs.start_message_move_task(SourceArn=a.queue.arn, DestinationArn=a.dead.arn)


@sequence("records")
def redriving_a_delivery(a, user):
    assert a.failed_delivery
    a.run_as(user, "weirctl delivery redrive {own}")


@sequence("messages")
def replaying_a_queue(a, user):
    assert a.deleted_message
    a.run_as(user, "weir queue replay {queue} --since 1h --to {dead}")


@sequence("news")
def replaying_a_topic(a, user):
    user.sns.subscribe(TopicArn=a.news.arn, Protocol="lambda", Endpoint=a.own_function,
                       Attributes={"ReplayPolicy": json.dumps({"PointType": "Timestamp", "StartingPoint": "2020-01-01T00:00:00Z"})})


@pytest.mark.parametrize(("what", "steps"), SEQUENCES)
def test_sequence(site, people, what, steps):
    """All who may not see the mark go first. The same steps then bring it to one who may, so they were right."""
    with Attempt(site) as attempt:
        for user in people.values():
            if what not in user.may:
                if not is_denied(steps, attempt, user):
                    with contextlib.suppress(Failed):
                        wait_for("the mark", 20, lambda: marks_in(attempt.arrived()))
                    pytest.fail(f"{user.name} was not denied, and has got {marks_in(attempt.arrived())}")
                assert not marks_in(attempt.arrived()), user.name
        steps(attempt, people["WeirFullAccess" if what in people["WeirFullAccess"].may else "AdministratorAccess"])
        wait_for("the mark", 90, lambda: what in marks_in(attempt.arrived()))


# ---- single cases ----

def test_an_empty_stream_that_was_left_needs_no_permission(site, people):
    """As after a creation that was cut off."""
    with Attempt(site) as a:
        for _ in range(2):
            a.create(people["AmazonKinesisFirehoseFullAccess"], ExtendedS3DestinationConfiguration=s3("own", a.own))
            a.run("weirctl delivery delete {own}")
            assert site.streams(f"firehose.{a.own}")


def test_another_iceberg_table_is_another_destination(site, people):
    """As with a bucket, records follow an update only by those who may also read them."""
    with Attempt(site) as a:
        a.create(a.admin, IcebergDestinationConfiguration=a.iceberg("private"), DeliveryStreamEncryptionConfigurationInput=a.encryption)
        a.update(people["keyless"], IcebergDestinationUpdate=a.iceberg("private"))
        for user in people.values():
            if not {"-deliveries", "records"} <= user.may:
                assert is_denied(lambda who: a.update(who, IcebergDestinationUpdate=a.iceberg(a.own)), user), user.name
        a.update(people["WeirFullAccess"], IcebergDestinationUpdate=a.iceberg(a.own))
        wait_for("a record after the update", 60, lambda: a.feed(marked("records")) or marks_in(a.arrived()))


@pytest.mark.parametrize("kind", ["queue", "topic"])
def test_only_who_may_send_messages_may_deliver_them(site, kind):
    with Attempt(site) as a:
        action, place = {"queue": "sqs:SendMessage", "topic": "sns:Publish"}[kind], getattr(a, kind)
        a.run(f"weirctl delivery target create {a.own} --{kind} {place.name}")
        others = policy(["firehose:*", "kinesis:*", "kms:*", "weir:*"])
        for grants in [], [policy(action, place.arn + "x")], [policy(action), policy("kms:*", place.key, effect="Deny")]:
            assert is_denied(a.deliver, a.admin.user(others, *grants), "--stream {source} --target {own}"), grants
        a.deliver(a.admin.user(others, policy(action, place.arn)), "--stream {source} --target {own}")


def test_splunks_token_is_shown_only_to_those_who_may_set_it(site, people):
    with Attempt(site) as a:
        a.create(a.admin, SplunkDestinationConfiguration={"HECEndpoint": a.url, "HECEndpointType": "Raw", "HECToken": MARKS["token"],
                                                          "S3Configuration": s3("own", "failed")})
        for user in people.values():
            text = user.run("weirctl", "delivery", "describe", a.own, "--json", check=False).stdout
            with contextlib.suppress(ClientError):
                text += str(user.firehose.describe_delivery_stream(DeliveryStreamName=a.own))
            assert marks_in(text) == user.may & {"token"}, user.name


def test_a_store_names_the_servers_that_get_its_secret(site, people):
    with Attempt(site) as a, Warehouse() as other:
        a.run("weirctl iam allow WeirFullAccess use stage")
        define_store(site, "create", "stage", "--share-with", a.warehouse.address)
        a.create(people["WeirFullAccess"], RedshiftDestinationConfiguration=a.redshift("stage"))
        moved = {"ClusterJDBCURL": f"jdbc:redshift://{other.address}/db", "Password": "another"}
        assert is_denied(lambda: a.update(people["AdministratorAccess"], RedshiftDestinationUpdate=moved))
        a.feed("x" * 1000000, 6)
        wait_for("the COPY", 60, lambda: marks_in(a.arrived()))
        define_store(site, "update", "stage", "--share-with", "none")
        define_store(site, "update", "stage")  # as when its keys are rotated
        assert '"none"' in a.run("weirctl delivery target list --json")
        wait_for("the delivery stops", 60, lambda: a.feed("x" * 1000000) or "--share-with" in a.run("weirctl delivery describe {own}"))
        assert not other.received


@pytest.mark.parametrize("verb", ["create", "update"])
def test_a_later_session_token_goes_only_to_named_servers(site, people, verb):
    with Attempt(site) as a:
        store = unique("signer")
        a.run(f"weirctl iam allow WeirFullAccess use {store}")
        if verb == "update":
            define_store(site, "create", store, token="")
        a.create(people["WeirFullAccess"], ElasticsearchDestinationConfiguration=a.search(store))
        if verb == "update":
            define_store(site, "update", store, secret="rotated", token="")
        assert f"delivery {a.own} would send" in define_store(site, verb, store, check=False).stderr
        a.feed()
        wait_for("a request", 60, lambda: a.server.requests)
        assert not marks_in(a.arrived())
        define_store(site, verb, store, "--share-with", a.server.url.split("/")[2])
        wait_for("the token", 60, lambda: a.feed() or marks_in(a.arrived()))


def test_a_session_token_is_renewed_without_a_list(site, people):
    with Attempt(site) as a:
        define_store(site, "create", "renewed", secret="first", token="first")
        a.create(people["AdministratorAccess"], ElasticsearchDestinationConfiguration=a.search("renewed"))
        define_store(site, "update", "renewed")
        wait_for("the token", 60, lambda: a.feed() or marks_in(a.arrived()))


def test_no_delivery_writes_into_the_archive(site, people):
    line = wait_for("the archive's marker", 60, lambda: [name for name in list(site.store.objects) if name.endswith("/weir-marker")])[0].split("/")[2]
    with Attempt(site) as a:
        a.run("weirctl iam allow WeirFullAccess use cold")
        assert error_of(a.create, user=people["WeirFullAccess"], ExtendedS3DestinationConfiguration=s3("cold", "cold")) == "AccessDeniedException"
        # Another target of the same store.
        a.create(people["WeirFullAccess"], ExtendedS3DestinationConfiguration=s3("own", "cold", Prefix=f"{site.id}/{line}/state/"))
        a.feed(marked("clear"))
        wait_for("the rejection", 60, lambda: "reserved for the archive" in a.run("weirctl delivery describe {own}"))
        assert not [name for name in list(site.store.objects) if line in name and a.own in name]


def test_archived_records_go_only_for_those_who_may_delete_records(site, people):
    with Attempt(site) as a:
        for line in "archive {stream} --local 5s", "retention {stream} forever":
            a.run("weirctl stream " + line)
        a.put()
        skip = f"weirctl archive skip {a.stream} 0 --before {a.put()['SequenceNumber']}"
        wait_for("the upload", 90, lambda: re.search(r"\b[1-9]\d* record", site.cluster.run(*skip.split(), "--dry-run", check=False).stdout))
        archived = a.run(skip + " --dry-run")
        for user in people.values():
            for line in skip, f"weirctl stream archive {a.stream} --off", f"weirctl shard force-recover {a.stream} 0 --empty --force":
                assert "-records" in user.may or is_denied(a.run_as, user, line + " --accept-loss"), user.name
        assert a.run(skip + " --dry-run") == archived
        a.run_as(people["AdministratorAccess"], skip + " --accept-loss")
