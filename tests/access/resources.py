"""The resources that calls name. Each is created on first use, with a tag of its name, and with its own key if it holds data."""
import contextlib
import functools
import json
import pathlib
import subprocess
import tempfile
import types

from botocore.exceptions import ClientError

from harness import ACCOUNT, policy, unique, wait_for

SHARD = "shardId-000000000000"
RECORD = '{"word": "secret"}'
HARMLESS = policy("kinesis:DescribeLimits")
TRUST = json.dumps({"Statement": [{"Effect": "Allow", "Action": "sts:*", "Principal": {"AWS": f"arn:aws:iam::{ACCOUNT}:root"}}]})
VIEWER = "arn:aws:iam::aws:policy/ReadOnlyAccess"
SCHEMA = {"RecordFormat": {"RecordFormatType": "JSON"}, "RecordColumns": [{"Name": "word", "SqlType": "VARCHAR(9)", "Mapping": "$.word"}]}
PUMP = 'CREATE STREAM o (word VARCHAR(9)); CREATE PUMP p AS INSERT INTO o SELECT STREAM "word" FROM s_001;'
TABLE = {"KeySchema": [{"AttributeName": "leaseKey", "KeyType": "HASH"}], "BillingMode": "PAY_PER_REQUEST",
         "AttributeDefinitions": [{"AttributeName": "leaseKey", "AttributeType": "S"}]}
ITEM = {"leaseKey": {"S": SHARD}}
BUCKET = "arn:aws:s3:::raw"
WRAPPING = {"WrappingAlgorithm": "RSAES_OAEP_SHA_1", "WrappingKeySpec": "RSA_2048"}
KINDS = {}  # the name of a resource in calls: its enum arn_kind


class Resource(types.SimpleNamespace):
    """`state()` is what a denied call must leave as it is. `key` is the ARN of its key, and `tag` its value of the tag "name"."""
    key = tag = set_policy = None

    def state(self):
        return None

    def __format__(self, _):
        return self.name


def arn(service, path):
    return f"arn:aws:{service}:{'' if service == 'iam' else 'us-east-1'}:{ACCOUNT}:{path}"


def read(*calls, **arguments):
    """The responses, up to that which says that the resource does not exist."""
    try:
        return [call(**arguments) | {"ResponseMetadata": None} for call in calls]
    except ClientError as problem:
        if not any(words in problem.response["Error"]["Code"] for words in ("NotFound", "NoSuch", "NonExistent")):
            raise
        return None


def tag_list(item, prefix=""):
    return [{f"{prefix}Key": key, f"{prefix}Value": value} for key, value in tag_map(item).items()]


def tag_map(item):
    item.tag = item.name
    return {"name": item.name}


class resource(functools.cached_property):
    """A member of Scene: `name = resource(KIND, function)`, or the decorator `@resource(KIND)`."""

    def __init__(self, kind, create=lambda _: None):
        super().__init__(create)
        self.kind = kind

    def __call__(self, create):
        return resource(self.kind, create)

    def __set_name__(self, owner, name):
        super().__set_name__(owner, name)
        KINDS[name] = self.kind


def fixed(kind, service, path):
    return resource(kind, lambda _: Resource(name="*", arn=arn(service, path)))


value = functools.cached_property


class Scene(contextlib.ExitStack):
    """The resources of one case. Those named new_* do not exist yet."""

    def __init__(self, site):
        super().__init__()
        self.site, self.admin, self.url = site, site.admin, site.server.url

    def __getitem__(self, name):
        return getattr(self, name)

    def fill(self, template):
        """Replaces {resource} and {resource.member} in strings, and calls functions with the scene."""
        if isinstance(template, dict):
            return {self.fill(key): self.fill(item) for key, item in template.items()}
        if isinstance(template, list):
            return [self.fill(item) for item in template]
        if isinstance(template, str):
            return template if template.startswith('{"') else template.format_map(self)
        return template(self) if callable(template) else template

    def run(self, line):
        token = {"WEIR_ENDPOINT_KEY": "token"} if "--auth" in line else {}
        return self.site.cluster.run(*self.fill(line).split(), env=self.site.cluster.env | token).stdout

    def listed(self, line):
        """The one list in the command's JSON."""
        return next(member for member in json.loads(self.run(line + " --json")).values() if isinstance(member, list))

    def remove_later(self, line):
        self.callback(self.site.cluster.run, *line.split(), check=False)

    def named(self, service, prefix, state, suffix=""):
        name = unique("r") + "x" + suffix  # no name contains another
        item = Resource(name=name, arn=arn(service, prefix + name))
        item.state = lambda: state(item)
        return item

    def file(self, text):
        path = pathlib.Path(self.site.cluster.dir, unique("file") + ".sql")
        path.write_text(text)
        return str(path)

    cluster = resource("CLUSTER", lambda _: Resource(name="*", arn="*"))
    all_streams = fixed("STREAM", "kinesis", "stream/*")
    all_channels = fixed("CHANNEL", "kinesis", "channel/*")
    all_mappings = fixed("MAPPING", "lambda", "event-source-mapping:*")
    all_queues = fixed("QUEUE", "sqs", "*")
    all_topics = fixed("TOPIC", "sns", "*")
    all_tables = fixed("TABLE", "dynamodb", "table/*")
    unused = value(lambda _: unique("unused"))

    # ---- streams ----

    def stream_state(self, stream):
        summary = self.settled(stream)
        return summary and [summary, self.records(stream.name), self.site.stored("stream_attributes", stream.name)]

    def first(self, name):
        return self.admin.kinesis.get_shard_iterator(StreamName=name, ShardId=SHARD, ShardIteratorType="TRIM_HORIZON")["ShardIterator"]

    def records(self, name):
        return self.admin.kinesis.get_records(ShardIterator=self.first(name))["Records"]

    def with_kinesis_policy(self, item):
        item.set_policy = lambda text: self.admin.kinesis.put_resource_policy(ResourceARN=item.arn, Policy=text)
        return item

    def settled(self, stream):
        """Its summary once it is active, or None once it is gone."""
        def look():
            found = read(self.admin.kinesis.describe_stream_summary, StreamName=stream.name)
            return (not found or found[0]["StreamDescriptionSummary"]["StreamStatus"] == "ACTIVE") and [found]
        return self.site.wait(look)[0]

    def delete_stream(self, stream):
        with contextlib.suppress(ClientError):  # the call may have deleted it, or given it a queue
            self.admin.kinesis.delete_stream(StreamName=stream.name, EnforceConsumerDeletion=True)

    def create_stream(self, key=None, shards=1):
        kinesis, stream = self.admin.kinesis, self.named("kinesis", "stream/", self.stream_state)
        kinesis.create_stream(StreamName=stream.name, ShardCount=shards, Tags=tag_map(stream))
        self.callback(self.delete_stream, stream)
        self.settled(stream)
        stream.shard = self.site.streams(stream.name)[stream.name] << 32
        if key:
            stream.key = self.site.key(key)
            kinesis.start_stream_encryption(StreamName=stream.name, EncryptionType="KMS", KeyId=stream.key)
            self.settled(stream)
        return self.with_kinesis_policy(stream)

    new_stream = resource("STREAM", lambda self: self.named("kinesis", "stream/", self.stream_state))
    stream = resource("STREAM", lambda self: self.create_stream("stream"))
    sink = resource("STREAM", lambda self: self.create_stream("sink"))
    plain = resource("STREAM", lambda self: self.create_stream(shards=2))
    record = value(lambda self: self.admin.kinesis.put_record(StreamName=self.stream.name, PartitionKey="k", Data=RECORD)["SequenceNumber"])

    def part_of_stream(self, describe, member):
        kinesis = self.admin.kinesis
        item = self.named("kinesis", "", lambda item: [read(describe, **{member: item.arn}),
                                                       read(kinesis.list_tags_for_resource, kinesis.get_resource_policy, ResourceARN=item.arn)])
        item.key = self.stream.key
        return self.with_kinesis_policy(item)

    @resource("CONSUMER")
    def consumer(self):
        kinesis = self.admin.kinesis
        item = self.part_of_stream(kinesis.describe_stream_consumer, "ConsumerARN")
        item.arn = kinesis.register_stream_consumer(StreamARN=self.stream.arn, ConsumerName=item.name, Tags=tag_map(item))["Consumer"]["ConsumerARN"]
        self.site.wait(lambda: "ACTIVE" in str(item.state()))
        return item

    def app_state(self, app):
        result = self.site.cluster.run("weirctl", "app", "describe", app.name, "--json", check=False)
        return result.returncode or [lease["checkpoint"] for lease in json.loads(result.stdout)["leases"]]

    new_app = resource("APPLICATION", lambda self: self.named("weir", "application/", self.app_state))

    @resource("APPLICATION")
    def app(self):
        app = self.named("weir", "application/", self.app_state)
        assert self.record
        self.run(f"weir consume {app} {self.stream} --count 1")
        return app

    @resource("APPLICATION")
    def kcl_app(self):
        lease = {"leaseCounter": {"N": "1"}, "checkpoint": {"S": self.record}, "checkpointSubSequenceNumber": {"N": "0"}}
        self.admin.dynamodb.put_item(TableName=self.table.name, Item=ITEM | lease)
        return Resource(name=self.table.name, arn=arn("weir", f"application/{self.table}"))

    @resource("TABLE")
    def companion_table(self):
        name = f"{self.kcl_app}-CoordinatorState"
        return Resource(name=name, arn=self.admin.dynamodb.create_table(TableName=name, **TABLE)["TableDescription"]["TableArn"])

    # ---- queues ----

    def messages(self, name):
        result = self.site.cluster.run("weir", "queue", "peek", name, "--json", check=False)
        return result.returncode, result.stdout

    new_stream_queue = resource("STREAM_QUEUE", lambda self: Resource(
        name=f"{self.stream}/{self.unused}", arn=arn("kinesis", "queue/*"), state=lambda: self.run("weir queue list --prefix {stream}/")))

    @resource("STREAM_QUEUE")
    def stream_queue(self):
        item = self.part_of_stream(self.admin.kinesis.describe_queue, "QueueARN")
        item.arn = self.admin.kinesis.create_queue(
            QueueName=item.name, Tags=tag_map(item), StreamConfigurationList=[{"StreamARN": self.stream.arn, "StartingPosition": {"Type": "TRIM_HORIZON"}}],
            QueueAttributes={"VisibilityTimeoutSeconds": 900, "DeadLetterConfiguration": {"TargetType": "BUILT_IN", "MaxReceiveCount": 1}},
        )["QueueDescription"]["QueueARN"]
        item.name, settings = f"{self.stream}/{item}", item.state
        item.state = lambda: [settings(), self.messages(item.name)]
        self.remove_later(f"weir queue delete {item}")
        return item

    def receive_record(self, receive):
        return wait_for("a record", 30, lambda: receive(QueueARN=self.stream_queue.arn, WaitTimeSeconds=1)["QueueRecords"])[0]["ReceiptHandle"]

    queued_record = value(lambda self: self.record and self.site.wait(lambda: "secret" in self.run("weir queue peek {stream_queue}")))
    record_receipt = value(lambda self: self.record and self.receive_record(self.admin.kinesis.receive_queue_records))
    dead_receipt = value(lambda self: self.dead_record and self.receive_record(self.admin.kinesis.receive_dead_letter_queue_records))

    @value
    def dead_record(self):
        entry = {"ReceiptHandle": self.record_receipt, "VisibilityTimeoutSeconds": 0}
        self.admin.kinesis.update_queue_records_visibility(QueueARN=self.stream_queue.arn, Entries=[entry])
        self.admin.kinesis.receive_queue_records(QueueARN=self.stream_queue.arn, WaitTimeSeconds=1)  # this attempt is one too many
        return self.site.wait(lambda: "secret" in self.run("weir queue peek {stream_queue} --state dead"))

    def queue_state(self, queue):
        sqs, url = self.admin.sqs, f"{self.admin.sqs.meta.endpoint_url}/{ACCOUNT}/{queue}"
        found = read(sqs.list_queue_tags, functools.partial(sqs.get_queue_attributes, AttributeNames=["All"]), QueueUrl=url)
        return found and [found, [task["Status"] for task in sqs.list_message_move_tasks(SourceArn=queue.arn).get("Results", [])]]

    def create_queue(self, key):
        sqs, queue = self.admin.sqs, self.named("sqs", "", self.queue_state)
        queue.key = self.site.key(key)
        queue.url = sqs.create_queue(QueueName=queue.name, tags=tag_map(queue),
                                     Attributes={"KmsMasterKeyId": queue.key, "VisibilityTimeout": "900"})["QueueUrl"]
        queue.set_policy = lambda text: sqs.set_queue_attributes(QueueUrl=queue.url, Attributes={"Policy": text})
        return queue

    new_queue = resource("QUEUE", lambda self: self.named("sqs", "", self.queue_state))
    queue = resource("QUEUE", lambda self: self.create_queue("queue"))
    dead = resource("QUEUE", lambda self: self.create_queue("dead"))
    message = value(lambda self: self.admin.sqs.send_message(QueueUrl=self.queue.url, MessageBody=RECORD)["MessageId"])
    receipt = value(lambda self: self.message and self.admin.sqs.receive_message(QueueUrl=self.queue.url, WaitTimeSeconds=20)["Messages"][0]["ReceiptHandle"])
    queue_redrive = value(lambda self: json.dumps({"deadLetterTargetArn": self.dead.arn, "maxReceiveCount": 5}))
    topic_redrive = value(lambda self: json.dumps({"deadLetterTargetArn": self.dead.arn}))
    dead_letters = value(lambda self: self.admin.sqs.set_queue_attributes(QueueUrl=self.queue.url, Attributes={"RedrivePolicy": self.queue_redrive}))

    @value
    def move_task(self):
        """One that runs for ten minutes. Meanwhile only its status counts as the state of either queue."""
        assert self.dead_letters
        self.site.cluster.run("weir", "queue", "send", self.dead.name, stdin="m\n" * 600)
        self.dead.state = self.queue.state = lambda: self.queue_state(self.dead)[1]
        self.remove_later(f"weir queue delete {self.dead}")
        return self.admin.sqs.start_message_move_task(SourceArn=self.dead.arn, DestinationArn=self.queue.arn, MaxNumberOfMessagesPerSecond=1)["TaskHandle"]

    # ---- topics ----

    def topic_state(self, topic):
        sns = self.admin.sns
        found = read(sns.get_topic_attributes, sns.list_subscriptions_by_topic, TopicArn=topic.arn)
        return found and [found, read(sns.list_tags_for_resource, sns.get_data_protection_policy, ResourceArn=topic.arn),
                          [read(sns.get_subscription_attributes, SubscriptionArn=row["SubscriptionArn"])
                           for row in found[1]["Subscriptions"] if row["SubscriptionArn"].startswith("arn:")]]

    new_topic = resource("TOPIC", lambda self: self.named("sns", "", self.topic_state))

    @resource("TOPIC")
    def topic(self):
        sns, topic = self.admin.sns, self.named("sns", "", self.topic_state)
        topic.key = self.site.key("topic")
        sns.create_topic(Name=topic.name, Tags=tag_list(topic), Attributes={"KmsMasterKeyId": topic.key})
        topic.set_policy = lambda text: sns.set_topic_attributes(TopicArn=topic.arn, AttributeName="Policy", AttributeValue=text)
        return topic

    subscription = value(lambda self: self.admin.sns.subscribe(TopicArn=self.topic.arn, Protocol="sqs", Endpoint=self.queue.arn)["SubscriptionArn"])

    @resource("STREAM")
    def subscribed(self):
        """Its records show what has been published."""
        self.admin.sns.subscribe(TopicArn=self.topic.arn, Protocol="kinesis", Endpoint=self.sink.arn)
        return self.sink

    @value
    def token(self):
        self.admin.sns.subscribe(TopicArn=self.topic.arn, Protocol="http", Endpoint=self.url)
        return self.site.wait(lambda: [request for request in self.site.server.requests if self.topic.arn.encode() in request.body])[0].json()["Token"]

    # ---- Kafka ----

    @resource("STREAM")
    def kafka_topic(self):
        stream = self.create_stream("stream")
        self.run(f"weirctl stream kafka {stream} on")
        self.settled(stream)
        stream.broker = self.site.kafka.leader_id(self.site.kafka.wait_for_topic(stream.name))
        return stream

    kafka_record = value(lambda self: self.admin.kinesis.put_record(StreamName=self.kafka_topic.name, PartitionKey="k", Data=RECORD))

    def group_offsets(self, group):
        return self.site.ask_kafka("OffsetFetch", group_id=group.name, topics=None).to_dict()["topics"]

    @resource("GROUP")
    def kafka_group(self):
        """It has an offset."""
        ask = self.site.ask_kafka
        group = self.named("kafka", "group/", lambda group: [self.group_offsets(group), ask("DescribeGroups", groups=[group.name]).to_dict()])
        group.broker = ask("FindCoordinator", key=group.name, key_type=0).node_id
        ask("OffsetCommit", group_id=group.name, generation_id_or_member_epoch=-1, member_id="", topics=[
            {"name": self.kafka_topic.name, "partitions": [{"partition_index": 0, "committed_offset": 0, "committed_metadata": ""}]}])
        assert self.group_offsets(group)
        return group

    kafka_join = value(lambda self: {"group_id": self.kafka_group.name, "member_id": "", "group_instance_id": "static", "protocol_type": "any",
                                     "session_timeout_ms": 300000, "rebalance_timeout_ms": 300000, "protocols": [{"name": "a", "metadata": b""}]})
    kafka_member = value(lambda self: self.site.ask_kafka("JoinGroup", **self.kafka_join))

    # ---- deliveries ----

    def definition(self, service, prefix, suffix=""):
        return self.named(service, prefix, lambda item: self.site.stored("definitions", item.name), suffix)

    def create_target(self, options):
        target = self.definition("weir", "target/")
        self.run(f"weirctl delivery target create {target} {options}")
        self.remove_later(f"weirctl delivery target delete {target}")
        return target

    folder = value(lambda self: tempfile.mkdtemp(dir=self.site.cluster.dir))

    @value
    def subscribers(self):
        with tempfile.NamedTemporaryFile("w", dir=self.folder, delete=False) as file:
            file.write(json.dumps({"Protocol": "http", "Endpoint": self.url}))
        return file.name

    address = value(lambda self: self.url.split("/")[2])
    new_target = resource("TARGET", lambda self: self.definition("weir", "target/"))
    target = resource("TARGET", lambda self: self.create_target("--folder {folder}"))
    store = resource("TARGET", lambda self: self.create_target("--s3 http://{address} --path-style"))
    sharing_store = resource("TARGET", lambda self: self.create_target("--s3 http://{address} --share-with {address}"))
    sharing_role = resource("ROLE", lambda self: Resource(arn=arn("iam", f"role/{self.sharing_store}")))
    redshift = resource("TARGET", lambda self: self.create_target("--redshift postgresql://{address}/db --user u"))
    registry = resource("TARGET", lambda self: self.create_target("--registry http://{address}"))
    postgres = resource("TARGET", lambda self: self.create_target("--postgres postgresql://{address}/db --user u"))
    catalog = resource("TARGET", lambda self: self.create_target("--iceberg http://{address} --store {target} --auth bearer"))
    catalog_role = resource("ROLE", lambda self: Resource(arn=arn("iam", f"role/{self.catalog}")))
    invoked = resource("TARGET", lambda self: self.create_target("--function {url}"))
    function = resource("FUNCTION", lambda self: Resource(name=self.invoked.name, arn=arn("lambda", f"function:{self.invoked}")))
    bucket = value(lambda self: f"failed-{self.invoked}")
    buckets = resource("TARGET", lambda self: self.create_target("--folder {folder} --buckets {bucket}"))
    buckets_role = resource("ROLE", lambda self: Resource(arn=arn("iam", f"role/{self.buckets}")))
    target_role = resource("ROLE", lambda self: Resource(arn=arn("iam", f"role/{self.target}")))
    store_role = resource("ROLE", lambda self: Resource(arn=arn("iam", f"role/{self.store}")))
    new_schema = resource("SCHEMA", lambda self: self.definition("weir", "schema/", ".t"))
    archive = resource("TARGET", lambda self: self.site.archive)
    s3 = value(lambda self: {"RoleARN": self.target_role.arn, "BucketARN": BUCKET})

    @resource("TEAM")
    def team(self):
        team = self.named("weir", "team/", lambda _: None)
        self.site.cluster.run("weirctl", "team", "set", team.name, "--prefix", team.name)
        self.remove_later(f"weirctl team delete {team}")
        return team

    @resource("SCHEMA")
    def schema(self):
        self.site.cluster.run("weirctl", "delivery", "schema", "create", self.new_schema.name, "--columns", "a int")
        return self.new_schema

    @resource("DELIVERY")
    def new_delivery(self):
        delivery = self.definition("firehose", "deliverystream/")
        self.remove_later(f"weirctl delivery delete {delivery}")
        return delivery

    def create_delivery(self, options):
        options = self.fill(options)
        self.run(f"weirctl delivery create {self.new_delivery} {options}")
        return self.new_delivery

    delivery = resource("DELIVERY", lambda self: self.create_delivery("--stream {stream} --target {target}"))
    queue_delivery = resource("DELIVERY", lambda self: self.create_delivery("--queue {queue} --invoke {invoked}"))
    staged_delivery = resource("DELIVERY", lambda self: self.create_delivery(
        "--stream {stream} --target {redshift} --table t --backup {store} --backup-bucket raw"))
    table_delivery = resource("DELIVERY", lambda self: self.create_delivery("--stream {stream} --target {catalog} --table db.t"))

    @resource("DELIVERY")
    def rejecting_delivery(self):
        """Its state is its rejected records. It has a name of its own, because a shared scene has `delivery` too."""
        delivery = self.definition("firehose", "deliverystream/")
        self.remove_later(f"weirctl delivery delete {delivery}")
        self.run(f"weirctl delivery create {delivery} "
                 "--stream {stream} --target {target} --interval 0ms --partition k=.none --prefix !{{partitionKeyFromQuery:k}}/")
        self.admin.kinesis.put_record(StreamName=self.stream.name, PartitionKey="k", Data=RECORD)
        delivery.state = lambda: self.run(f"weir rejected list --delivery {delivery}")
        wait_for("a rejected record", 60, delivery.state)
        return delivery

    from_stream = value(lambda self: {"KinesisStreamARN": self.stream.arn, "RoleARN": self.target_role.arn})

    def create_firehose(self, **source):
        item = self.definition("firehose", "deliverystream/")
        self.admin.firehose.create_delivery_stream(DeliveryStreamName=item.name, Tags=tag_list(item), ExtendedS3DestinationConfiguration=self.s3, **source)
        self.callback(read, self.admin.firehose.delete_delivery_stream, DeliveryStreamName=item.name)
        self.site.wait(lambda: "'ACTIVE'" in str(self.admin.firehose.describe_delivery_stream(DeliveryStreamName=item.name)))
        if "DeliveryStreamType" not in source:
            item.state = lambda: (row := self.site.stored("definitions", item.name)) and [row, self.stream_state(Resource(name=f"firehose.{item}"))]
        return item

    firehose = resource("DELIVERY", create_firehose)
    stream_firehose = resource("DELIVERY", lambda self: self.create_firehose(DeliveryStreamType="KinesisStreamAsSource",
                                                                             KinesisStreamSourceConfiguration=self.from_stream))
    channel_settings = value(lambda self: {
        "ChannelName": self.unused, "ServiceExecutionRoleARN": self.target_role.arn,
        "StreamConfigurationList": [{"StreamARN": self.stream.arn, "RecordConfiguration": {"RecordFormatType": "JSON"}}],
        "S3DestinationConfiguration": {"StorageConfiguration": {"BucketARN": BUCKET, "ExpectedBucketOwner": ACCOUNT, "CompressionType": "NONE"}}})

    encryption = value(lambda self: {"KeyType": "CUSTOMER_MANAGED_CMK", "KeyARN": self.site.key("stream")})

    def with_key(self, item):
        item.key = self.encryption["KeyARN"]
        return item

    encrypted_firehose = resource("DELIVERY", lambda self: self.with_key(self.create_firehose(DeliveryStreamEncryptionConfigurationInput=self.encryption)))
    new_encrypted = resource("DELIVERY", lambda self: self.with_key(self.new_delivery))
    to_encrypt = resource("DELIVERY", lambda self: self.with_key(self.firehose))

    @resource("STREAM")
    def firehose_stream(self):
        name = f"firehose.{self.encrypted_firehose}"
        return self.with_kinesis_policy(self.with_key(Resource(name=name, arn=arn("kinesis", f"stream/{name}"))))

    @resource("CHANNEL")
    def channel(self):
        kinesis = self.admin.kinesis
        name = kinesis.create_channel(**self.channel_settings)["ChannelDescription"]["ChannelARN"]
        self.callback(read, kinesis.delete_channel, ChannelARN=name)
        return Resource(name=self.unused, arn=name, state=lambda: read(kinesis.describe_channel, ChannelARN=name))

    @resource("CLUSTER")
    def new_mapping(self):
        api, function = getattr(self.admin, "lambda"), self.function.name
        item = Resource(name="*", arn="*", state=lambda: api.list_event_source_mappings(FunctionName=function)["EventSourceMappings"])
        self.callback(lambda: [api.delete_event_source_mapping(UUID=row["UUID"]) for row in item.state()])
        return item

    def create_mapping(self, source, **more):
        api = getattr(self.admin, "lambda")
        made = api.create_event_source_mapping(EventSourceArn=source.arn, FunctionName=self.function.name, Enabled=False, Tags={"name": self.unused}, **more)
        self.callback(read, api.delete_event_source_mapping, UUID=made["UUID"])
        return Resource(name=made["UUID"], arn=made["EventSourceMappingArn"], tag=self.unused,
                        state=lambda: self.site.stored("definitions", "mapping." + made["UUID"]))

    mapping = resource("MAPPING", lambda self: self.create_mapping(self.stream, StartingPosition="LATEST"))
    consumer_mapping = resource("MAPPING", lambda self: self.create_mapping(self.consumer, StartingPosition="LATEST"))
    queue_mapping = resource("MAPPING", lambda self: self.create_mapping(self.queue))

    # ---- SQL applications ----

    select = value(lambda self: f"SELECT STREAM * FROM \"{self.stream}\"")
    sql_text = value(lambda self: f"CREATE INPUT s_001 (\"word\" VARCHAR(9)) FROM STREAM '{self.stream}' FORMAT JSON; {PUMP} "
                                  f"CREATE OUTPUT FROM o TO STREAM '{self.sink}' FORMAT JSON;")
    sql_file = value(lambda self: self.file(self.sql_text))
    sql_input = value(lambda self: {"NamePrefix": "S", "InputSchema": SCHEMA,
                                    "KinesisStreamsInput": {"ResourceARN": self.stream.arn, "RoleARN": arn("iam", "role/sql")}})
    sql_output = value(lambda self: {"Name": "O", "DestinationSchema": {"RecordFormatType": "JSON"},
                                     "KinesisStreamsOutput": {"ResourceARN": self.sink.arn, "RoleARN": arn("iam", "role/sql")}})
    sql_log = {"LogStreamARN": arn("logs", "log-group:g:log-stream:s"), "RoleARN": arn("iam", "role/sql")}
    sql_export = value(lambda self: self.file(json.dumps(
        {"ApplicationName": self.new_sql.name, "ApplicationCode": PUMP, "Inputs": [self.sql_input], "Outputs": [self.sql_output]})))

    def name_sql(self):
        item = self.definition("kinesisanalytics", "application/")
        self.remove_later(f"weirctl sql delete {item}")
        return item

    new_sql = resource("SQL", name_sql)

    @resource("SQL")
    def sql(self):
        self.run("weirctl sql create {new_sql} {sql_file}")
        return self.new_sql

    def create_analytics(self, **parts):
        api, item = self.admin.kinesisanalytics, self.name_sql()
        api.create_application(ApplicationName=item.name, ApplicationCode=PUMP, Tags=tag_list(item), **parts)
        item.detail = api.describe_application(ApplicationName=item.name)["ApplicationDetail"]
        return item

    analytics = resource("SQL", lambda self: self.create_analytics(Inputs=[self.sql_input], Outputs=[self.sql_output], CloudWatchLoggingOptions=[self.sql_log]))
    without_input = resource("SQL", lambda self: self.create_analytics(Outputs=[self.sql_output]))
    without_output = resource("SQL", lambda self: self.create_analytics(Inputs=[self.sql_input]))
    without_log = resource("SQL", lambda self: self.create_analytics(Inputs=[self.sql_input], Outputs=[self.sql_output]))

    # ---- tables ----

    @resource("TABLE")
    def new_table(self):
        api = self.admin.dynamodb
        return self.named("dynamodb", "table/", lambda table: [
            read(api.describe_table, api.scan, api.describe_time_to_live, TableName=table.name),
            read(api.list_tags_of_resource, ResourceArn=table.arn)])

    @resource("TABLE")
    def table(self):
        self.admin.dynamodb.create_table(TableName=self.new_table.name, Tags=tag_list(self.new_table), **TABLE)
        self.admin.dynamodb.put_item(TableName=self.new_table.name, Item=ITEM | {"a": {"S": "a"}})
        return self.new_table

    # ---- IAM and KMS ----

    def identity(self, kind):
        return self.named("iam", f"{kind}/", lambda _: [self.site.stored("rights"), self.site.stored("access_keys")])

    def create_identity(self, kind, **more):
        item = self.identity(kind)
        tags = {} if kind == "group" else {"Tags": tag_list(item)}
        getattr(self.admin.iam, f"create_{kind}")(**{f"{kind.title()}Name": item.name}, **tags, **more)
        return item

    new_user = resource("IAM", lambda self: self.identity("user"))
    new_group = resource("IAM", lambda self: self.identity("group"))
    new_role = resource("IAM", lambda self: self.identity("role"))
    new_policy = resource("IAM", lambda self: self.identity("policy"))
    user = resource("IAM", lambda self: self.create_identity("user"))
    group = resource("IAM", lambda self: self.create_identity("group"))
    role = resource("IAM", lambda self: self.create_identity("role", AssumeRolePolicyDocument=TRUST))
    policy = resource("IAM", lambda self: self.create_identity("policy", PolicyDocument=HARMLESS))
    moved_user = resource("IAM", lambda self: Resource(arn=arn("iam", f"user/new/{self.user}")))
    moved_group = resource("IAM", lambda self: Resource(arn=arn("iam", f"group/new/{self.group}")))
    identity_batch = resource("IAM", lambda _: Resource(arn="*"))
    all_identities = resource("IAM", lambda _: Resource(arn=arn("iam", "*")))
    access_key = value(lambda self: self.admin.iam.create_access_key(UserName=self.user.name)["AccessKey"]["AccessKeyId"])
    endpoint_policy = value(lambda self: self.file(policy("*", Principal="*")))

    new_profile = resource("IAM", lambda self: self.identity("instance-profile"))

    @resource("IAM")
    def profile(self):
        item = self.identity("instance-profile")
        self.admin.iam.create_instance_profile(InstanceProfileName=item.name, Tags=tag_list(item))
        return item

    key_set = value(lambda self: self.site.provider.key_file())

    @resource("IAM")
    def new_provider(self):
        item = self.identity(f"oidc-provider/{self.site.provider.name}")
        item.url = f"{self.site.provider.url}/{item}"
        self.remove_later(f"weirctl iam provider delete {item.url}")
        return item

    @resource("IAM")
    def provider(self):
        """Its keys are given, so that no fetch changes its state."""
        item = self.new_provider
        self.run(f"weirctl iam provider create {item.url} --audience weir --keys {self.key_set}")
        self.admin.iam.tag_open_id_connect_provider(OpenIDConnectProviderArn=item.arn, Tags=tag_list(item))
        return item

    @resource("IAM")
    def endpoint(self):
        name = unique("vpce-")
        return Resource(name=name, arn=arn("iam", f"vpc-endpoint/{name}"), state=lambda: self.site.stored("rights"))

    def create_key(self, **traits):
        key = self.named("kms", "", lambda _: self.site.stored("ring_keys"))
        key.arn = self.admin.kms.create_key(Tags=tag_list(key, "Tag"), **traits)["KeyMetadata"]["Arn"]
        return key

    def wrap_material(self):
        public = pathlib.Path(self.file(""))
        public.write_bytes(self.wrapping["PublicKey"])
        return subprocess.check_output(["openssl", "pkeyutl", "-encrypt", "-pubin", "-keyform", "DER", "-inkey", public,
                                        "-pkeyopt", "rsa_padding_mode:oaep"], input=bytes(32))

    key = resource("KMS", create_key)
    other_key = resource("KMS", create_key)
    signing_key = resource("KMS", lambda self: self.create_key(KeySpec="ECC_NIST_P256", KeyUsage="SIGN_VERIFY"))
    primary_key = resource("KMS", lambda self: self.create_key(MultiRegion=True))
    external_key = resource("KMS", lambda self: self.create_key(Origin="EXTERNAL"))
    ciphertext = value(lambda self: self.admin.kms.encrypt(KeyId=self.key.arn, Plaintext="text")["CiphertextBlob"])
    wrapping = value(lambda self: self.admin.kms.get_parameters_for_import(KeyId=self.external_key.arn, **WRAPPING))
    grant = value(lambda self: self.admin.kms.create_grant(KeyId=self.key.arn, GranteePrincipal=self.user.arn, Operations=["Decrypt"])["GrantId"])
    alias = resource("KMS", lambda self: self.named("kms", "alias/", lambda _: self.site.stored("ring_keys")))
