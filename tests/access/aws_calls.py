"""The calls of AWS's APIs. An operation without a row gets the usual resource and the usual values of its required members."""
import json
import re

from harness import ACCOUNT, policy
from harness.clients import NO_ADDRESSES

from .entries import TAGGING, UNTAGGING, Aws, service_model
from .resources import BUCKET, HARMLESS, ITEM, PUMP, SCHEMA, SHARD, TABLE, TRUST, VIEWER, WRAPPING, Scene, arn
from .rules import RULES

TAGS = [{"Key": "a", "Value": "b"}]
USUAL_RESOURCES = {"STREAM": "stream", "CONSUMER": "consumer", "STREAM_QUEUE": "stream_queue", "CHANNEL": "channel", "QUEUE": "queue", "TOPIC": "topic",
                   "DELIVERY": "firehose", "SQL": "analytics", "TABLE": "table", "KMS": "key", "MAPPING": "mapping"}
# @ is the call's first resource.
USUAL_VALUES = {
    **dict.fromkeys(["StreamName", "QueueName", "Name", "DeliveryStreamName", "ApplicationName", "TableName", "UserName", "GroupName", "RoleName"], "{@}"),
    **dict.fromkeys(["StreamARN", "ConsumerARN", "QueueARN", "ChannelARN", "ResourceARN", "ResourceArn", "SourceArn", "TopicArn", "KeyId", "PolicyArn",
                     "RoleArn"], "{@.arn}"),
    **dict.fromkeys(["Data", "Message", "MessageBody", "Label", "Description", "ConsumerName", "PolicyName", "RoleSessionName", "Namespace",
                     "MetricName"], "text"),
    "QueueUrl": "{@.url}", "ReceiptHandle": "{receipt}", "VisibilityTimeout": 0, "SubscriptionArn": "{subscription}", "Token": "{token}",
    "InstanceProfileName": "{@}", "OpenIDConnectProviderArn": "{@.arn}",
    "Tags": TAGS, "TagKeys": ["name"], "ShardId": SHARD, "ShardIteratorType": "LATEST", "ShardLevelMetrics": ["ALL"], "EncryptionType": "KMS",
    "Key": ITEM, "Item": ITEM, "CurrentApplicationVersionId": 1, "InputId": "1.1", "StartTime": 0, "EndTime": 60, "Period": 60,
    "CurrentDeliveryStreamVersionId": "1", "DestinationId": "destinationId-000000000001", "AliasName": "alias/{alias}", "TargetKeyId": "{@.arn}",
    "PolicyDocument": HARMLESS, "AssumeRolePolicyDocument": TRUST, "PermissionsBoundary": VIEWER, "AccessKeyId": "{access_key}", "VersionId": "v1",
}
# These are sent even where they are optional.
IDENTIFIERS = {"stream": "StreamARN", "plain": "StreamARN", "consumer": "ConsumerARN", "topic": "TopicArn", "user": "UserName"}


def usual_resources(rule):
    kinds = dict.fromkeys(need.kind for need in RULES[rule] if need.role == "OWN" and need.kind != "CLUSTER")
    if "IAM" in kinds:
        return [next((kind.lower() for kind in ("User", "Role", "Group", "Policy") if kind in rule), "user")]
    return [USUAL_RESOURCES[kind] for kind in kinds] or [""]


def aws(what, resources=None, rules=None, arguments=None, **more):
    """Capitalized keywords are members of the request; the others are those of Call."""
    service, operation = what.split("_")
    resources = usual_resources(what)[0] if resources is None else resources
    own, shape = resources.split(" ")[0], service_model(service).operation_model(operation).input_shape
    members = {name: more.pop(name) for name in list(more) if name[0].isupper() or name == "tags"}
    for name in shape.members if shape and not arguments else ():
        if name not in members and (name in shape.required_members or name == IDENTIFIERS.get(own)):
            assert name in USUAL_VALUES, f"{what} needs a row with {name}"
            usual = {"a": "b"} if (name, shape.members[name].type_name) == ("Tags", "map") else USUAL_VALUES[name]
            members[name] = usual.replace("@", own) if isinstance(usual, str) else usual
    more.setdefault("changes", not re.match("Get|BatchGet|TransactGet|List|Describe|Discover|Query|Scan|Simulate|Assume", operation))
    more.setdefault("context", TAGGING if {"Tags", "tags"} & members.keys() else UNTAGGING if "TagKeys" in members else {})
    return Aws(what, rules or f"{what} {resources}", arguments=arguments or members, **more)


def undone(call, what, **more):
    """The call, and an operation on the same resources that needs its result."""
    return call, aws(what, call.rules.partition(" ")[2], given=call, **more)


def kinesis():
    yield aws("kinesis_CreateStream", "new_stream", ShardCount=1)
    yield aws("kinesis_CreateStream", "new_stream", ShardCount=1, Tags={"a": "b"})
    yield aws("kinesis_ListStreams", "all_streams")
    yield aws("kinesis_ListStreams", "", "kinesis_ListStreams all_streams; kinesis_ListShards stream", shows="{stream}", any_action=True)
    yield aws("kinesis_PutRecord", PartitionKey="k")
    yield aws("kinesis_PutRecords", Records=[{"Data": "d", "PartitionKey": "k"}])
    yield aws("kinesis_GetRecords", ShardIterator=lambda scene: scene.first(scene.stream.name))
    yield aws("kinesis_SubscribeToShard", StartingPosition={"Type": "TRIM_HORIZON"}, given="record", changes=None)
    yield from undone(aws("kinesis_IncreaseStreamRetentionPeriod", RetentionPeriodHours=48), "kinesis_DecreaseStreamRetentionPeriod", RetentionPeriodHours=24)
    yield from undone(aws("kinesis_EnableEnhancedMonitoring"), "kinesis_DisableEnhancedMonitoring")
    yield aws("kinesis_RegisterStreamConsumer", Tags={"a": "b"})
    yield aws("kinesis_SplitShard", ShardToSplit=SHARD, NewStartingHashKey="1000")
    yield aws("kinesis_MergeShards", "plain", ShardToMerge=SHARD, AdjacentShardToMerge="shardId-000000000001")
    yield aws("kinesis_UpdateShardCount", TargetShardCount=2, ScalingType="UNIFORM_SCALING")
    yield aws("kinesis_StartStreamEncryption", "plain", KeyId="{key.arn}")
    yield aws("kinesis_StopStreamEncryption", KeyId="{stream.key}")
    yield aws("kinesis_UpdateMaxRecordSize", MaxRecordSizeInKiB=2048)
    yield (on_demand := aws("kinesis_UpdateStreamMode", StreamModeDetails={"StreamMode": "ON_DEMAND"}))
    yield aws("kinesis_UpdateStreamRecordDistributionStrategy", RecordDistributionStrategy="AUTO", given=on_demand)
    yield (commitment := aws("kinesis_UpdateAccountSettings", MinimumThroughputBillingCommitment={"Status": "ENABLED"}, changes=None))
    yield aws("kinesis_UpdateStreamWarmThroughput", WarmThroughputMiBps=1, given=(commitment, on_demand))
    for name in "stream", "consumer", "stream_queue":
        def document(scene, name=name):
            return policy("kinesis:ListTagsForResource", scene[name].arn, Principal={"AWS": scene.admin.arn})
        yield from undone(aws("kinesis_PutResourcePolicy", name, Policy=document), "kinesis_DeleteResourcePolicy")
    yield aws("kinesis_CreateChannel", "stream TARGET=target TARGET=target_role", arguments=lambda scene: scene.channel_settings)
    yield aws("kinesis_UpdateChannel", S3DestinationConfiguration={"DataFreshnessInSeconds": 600})
    yield aws("kinesis_ListChannels", "all_channels")
    yield aws("kinesis_CreateQueue", "new_stream_queue SOURCE=stream", QueueName="{unused}", StreamConfigurationList=[{"StreamARN": "{stream.arn}"}],
              Tags={"a": "b"})
    yield aws("kinesis_UpdateQueue", QueueAttributes={"VisibilityTimeoutSeconds": 5})
    for records, given, receipt in ("QueueRecords", "queued_record", "{record_receipt}"), ("DeadLetterQueueRecords", "dead_record", "{dead_receipt}"):
        yield aws(f"kinesis_Receive{records}", given=given, WaitTimeSeconds=10)
        yield aws(f"kinesis_Acknowledge{records}", Entries=[{"ReceiptHandle": receipt}])
        yield aws(f"kinesis_Update{records}Visibility", Entries=[{"ReceiptHandle": receipt, "VisibilityTimeoutSeconds": 0}])
    yield aws("kinesis_RestoreDeadLetterQueueRecords", Entries=[{"ReceiptHandle": "{dead_receipt}"}])


def sqs():
    yield aws("sqs_CreateQueue", "new_queue")
    yield aws("sqs_CreateQueue", "new_queue DEAD_LETTERS=dead", Attributes={"RedrivePolicy": "{queue_redrive}"}, tags={"a": "b"})
    yield aws("sqs_SetQueueAttributes", "queue DEAD_LETTERS=dead", Attributes={"RedrivePolicy": "{queue_redrive}"})
    yield aws("sqs_ListQueues", "all_queues")
    yield from undone(aws("sqs_AddPermission", AWSAccountIds=[ACCOUNT], Actions=["SendMessage"]), "sqs_RemovePermission")
    yield aws("sqs_SendMessageBatch", Entries=[{"Id": "a", "MessageBody": "m"}])
    yield aws("sqs_ReceiveMessage", given="message", WaitTimeSeconds=10)
    yield aws("sqs_ReceiveMessage", "queue", "weir_DecryptMessage queue", given=("message", "weir queue set {queue} --key none"), lookups="sqs:*",
              WaitTimeSeconds=1, shows="secret")
    yield aws("sqs_PurgeQueue", given="message")
    yield aws("sqs_DeleteMessageBatch", Entries=[{"Id": "a", "ReceiptHandle": "{receipt}"}])
    yield aws("sqs_ChangeMessageVisibilityBatch", Entries=[{"Id": "a", "ReceiptHandle": "{receipt}", "VisibilityTimeout": 0}])
    yield aws("sqs_StartMessageMoveTask", "dead DESTINATION=queue", given="dead_letters")
    yield aws("sqs_StartMessageMoveTask", "dead DESTINATION=queue", given="dead_letters", DestinationArn="{queue.arn}")
    yield aws("sqs_CancelMessageMoveTask", "dead", TaskHandle="{move_task}")


def sns():
    replay = json.dumps({"PointType": "Timestamp", "StartingPoint": "2020-01-01T00:00:00Z"})
    yield aws("sns_CreateTopic", "new_topic")
    yield aws("sns_CreateTopic", "new_topic", Tags=TAGS)
    yield aws("sns_ListTopics", "all_topics")
    yield aws("sns_ListSubscriptions", "all_topics")
    yield aws("sns_SetTopicAttributes", AttributeName="DisplayName", AttributeValue="news")
    yield from undone(aws("sns_AddPermission", AWSAccountId=[ACCOUNT], ActionName=["Publish"]), "sns_RemovePermission")
    yield aws("sns_PutDataProtectionPolicy", DataProtectionPolicy=NO_ADDRESSES)
    yield aws("sns_Publish", given="subscribed")
    yield aws("sns_PublishBatch", PublishBatchRequestEntries=[{"Id": "a", "Message": "m"}], given="subscribed")
    yield aws("sns_Subscribe", "topic DESTINATION=queue DEAD_LETTERS=dead", Protocol="sqs", Endpoint="{queue.arn}",
              Attributes={"RedrivePolicy": "{topic_redrive}"})
    yield aws("sns_Subscribe", "topic DESTINATION=stream", Protocol="kinesis", Endpoint="{stream.arn}",
              context={"sns:Protocol": "kinesis", "sns:Endpoint": "{stream.arn}"})
    yield aws("sns_Subscribe", "topic DESTINATION=encrypted_firehose", Protocol="firehose", Endpoint="{encrypted_firehose.arn}",
              Attributes={"SubscriptionRoleArn": arn("iam", "role/sns")})
    yield aws("sns_Subscribe", "topic DESTINATION=function DESTINATION=invoked", Protocol="lambda", Endpoint="{function.arn}")
    yield aws("sns_SetSubscriptionAttributes", AttributeName="RawMessageDelivery", AttributeValue="true")
    yield aws("sns_SetSubscriptionAttributes", "topic SOURCE=topic DEAD_LETTERS=dead", AttributeName="RedrivePolicy", AttributeValue="{topic_redrive}")
    yield aws("sns_SetSubscriptionAttributes", "topic SOURCE=topic", AttributeName="ReplayPolicy", AttributeValue=replay)
    yield aws("sns_Subscribe", "topic SOURCE=topic", Protocol="sqs", Endpoint="{queue.arn}", Attributes={"ReplayPolicy": replay})


def firehose():
    target, store = "TARGET=target TARGET=target_role", "TARGET=store STAGING=store_role"
    s3, staging = {"RoleARN": "{target_role.arn}", "BucketARN": BUCKET}, {"RoleARN": "{store_role.arn}", "BucketARN": BUCKET}
    redshift = {"RoleARN": "{store_role.arn}", "ClusterJDBCURL": "jdbc:redshift://{address}/db", "Username": "user", "Password": "secret",
                "CopyCommand": {"DataTableName": "t"}}
    processing = {"Enabled": True, "Processors": [{"Type": "Lambda", "Parameters": [{"ParameterName": "LambdaArn", "ParameterValue": "{function.arn}"}]}]}
    yield aws("firehose_CreateDeliveryStream", f"new_delivery SOURCE=stream {target}", DeliveryStreamType="KinesisStreamAsSource",
              KinesisStreamSourceConfiguration=lambda scene: scene.from_stream, Tags=TAGS, ExtendedS3DestinationConfiguration=s3)
    yield aws("firehose_CreateDeliveryStream", f"new_delivery {target} TARGET=invoked TARGET=function TARGET=store TARGET=store_role",
              ExtendedS3DestinationConfiguration=s3 | {"ProcessingConfiguration": processing, "S3BackupMode": "Enabled", "S3BackupConfiguration": staging})
    yield (staged := aws("firehose_CreateDeliveryStream", f"new_delivery {store}",
                         f"firehose_CreateDeliveryStream new_delivery {store}; weir_ShareTarget store",
                         RedshiftDestinationConfiguration=redshift | {"S3Configuration": staging}))
    yield aws("firehose_CreateDeliveryStream", "new_delivery TARGET=sharing_store STAGING=sharing_role", is_released=False,
              RedshiftDestinationConfiguration=redshift | {"S3Configuration": staging | {"RoleARN": "{sharing_role.arn}"}})
    yield aws("firehose_CreateDeliveryStream", f"new_delivery {target} TARGET=catalog STAGING=catalog_role", is_released=False,
              IcebergDestinationConfiguration={
                  "RoleARN": "{target_role.arn}", "S3Configuration": s3, "CatalogConfiguration": {"CatalogARN": "arn:aws:glue:::catalog/{catalog}"},
                  "DestinationTableConfigurationList": [{"DestinationDatabaseName": "db", "DestinationTableName": "t"}]})
    encrypted = {"DeliveryStreamEncryptionConfigurationInput": lambda scene: scene.encryption}
    yield aws("firehose_CreateDeliveryStream", f"new_encrypted {target}", ExtendedS3DestinationConfiguration=s3, **encrypted)
    yield aws("firehose_StartDeliveryStreamEncryption", "to_encrypt", **encrypted)
    yield aws("firehose_UpdateDestination", "encrypted_firehose", "weir_RedirectDelivery encrypted_firehose SOURCE=firehose_stream",
              ExtendedS3DestinationUpdate={"Prefix": "new/"})
    yield aws("firehose_UpdateDestination", f"encrypted_firehose {target}", ExtendedS3DestinationUpdate={"CompressionFormat": "GZIP"})
    yield aws("firehose_UpdateDestination", f"stream_firehose SOURCE=stream {target}", ExtendedS3DestinationUpdate={"Prefix": "new/"})
    yield aws("firehose_UpdateDestination", f"new_delivery {store}", RedshiftDestinationUpdate=redshift, given=staged)
    yield aws("firehose_PutRecord", "encrypted_firehose", Record={"Data": "d"})
    yield aws("firehose_PutRecordBatch", "encrypted_firehose", Records=[{"Data": "d"}])
    yield from undone(aws("firehose_StartDeliveryStreamEncryption"), "firehose_StopDeliveryStreamEncryption")


def mappings():
    function = "DESTINATION=function TARGET=invoked"
    by_function = {"context": {"lambda:FunctionArn": "{function.arn}"}}
    yield aws("lambda_CreateEventSourceMapping", f"new_mapping all_mappings SOURCE=queue {function}", EventSourceArn="{queue.arn}", FunctionName="{function}",
              Enabled=False, Tags={"a": "b"})
    for source, mapping, more in ("stream", "mapping", {"StartingPosition": "LATEST"}), ("queue", "queue_mapping", {}):
        yield aws("lambda_CreateEventSourceMapping", f"new_mapping SOURCE={source} {function}", EventSourceArn=f"{{{source}.arn}}", FunctionName="{function}",
                  Enabled=False, **by_function, **more)
        yield aws("lambda_UpdateEventSourceMapping", f"{mapping} SOURCE={source} {function}", UUID=f"{{{mapping}}}", BatchSize=7, **by_function)
    for uses, destination in ("DEAD_LETTERS=dead", "{dead.arn}"), ("TARGET=buckets TARGET=buckets_role", "arn:aws:s3:::{bucket}"):
        more = {"DestinationConfig": {"OnFailure": {"Destination": destination}}}
        yield aws("lambda_CreateEventSourceMapping", f"new_mapping SOURCE=stream {function} {uses}", EventSourceArn="{stream.arn}", FunctionName="{function}",
                  Enabled=False, StartingPosition="LATEST", **more)
        yield aws("lambda_UpdateEventSourceMapping", f"mapping SOURCE=stream {function} {uses}", UUID="{mapping}", **more)
    to_topic = {"DestinationConfig": {"OnFailure": {"Destination": "{topic.arn}"}}}
    uses = f"SOURCE=stream SOURCE=consumer {function} DEAD_LETTERS=topic"
    yield aws("lambda_CreateEventSourceMapping", f"new_mapping {uses}", EventSourceArn="{consumer.arn}", FunctionName="{function}",
              Enabled=False, StartingPosition="LATEST", is_released=False, **to_topic)
    yield aws("lambda_UpdateEventSourceMapping", f"consumer_mapping {uses}", UUID="{consumer_mapping}", is_released=False, **to_topic)
    yield aws("lambda_ListEventSourceMappings")
    yield from (aws(f"lambda_{verb}EventSourceMapping", UUID="{mapping}", **by_function) for verb in ("Get", "Delete"))
    yield from (aws(f"lambda_{name}", Resource="{mapping.arn}") for name in ("ListTags", "TagResource", "UntagResource"))


def analytics():
    def change(operation, application="analytics", **more):
        return aws(f"kinesisanalytics_{operation}", f"{application} SOURCE=stream DESTINATION=sink", **more)

    oldest = {"InputStartingPosition": "TRIM_HORIZON"}
    yield change("CreateApplication", "new_sql", ApplicationCode=PUMP, Inputs=[lambda scene: scene.sql_input], Outputs=[lambda scene: scene.sql_output],
                 Tags=TAGS)
    yield change("UpdateApplication", ApplicationUpdate={"ApplicationCodeUpdate": PUMP + " -- new"})
    yield change("AddApplicationInput", "without_input", Input=lambda scene: scene.sql_input)
    yield change("AddApplicationOutput", "without_output", Output=lambda scene: scene.sql_output)
    yield change("AddApplicationCloudWatchLoggingOption", "without_log", CloudWatchLoggingOption=Scene.sql_log)
    yield change("DeleteApplicationCloudWatchLoggingOption", CloudWatchLoggingOptionId="1.1")
    yield change("DeleteApplicationOutput", OutputId="1.1")
    yield aws("kinesisanalytics_DeleteApplicationReferenceDataSource", ReferenceId="1.1", then="no such ReferenceId")
    yield (start := change("StartApplication", InputConfigurations=[{"Id": "1.1", "InputStartingPositionConfiguration": oldest}]))
    yield aws("kinesisanalytics_StopApplication", given=start)
    yield aws("kinesisanalytics_DeleteApplication", CreateTimestamp=lambda scene: scene.analytics.detail["CreateTimestamp"].isoformat())
    yield aws("kinesisanalytics_DiscoverInputSchema", "SOURCE=stream", ResourceARN="{stream.arn}", InputStartingPositionConfiguration=oldest, given="record")
    yield aws("kinesisanalytics_AddApplicationReferenceDataSource", ReferenceDataSource={"TableName": "T", "ReferenceSchema": SCHEMA}, then="InvalidArgument")
    yield aws("kinesisanalytics_AddApplicationInputProcessingConfiguration", then="InvalidArgument",
              InputProcessingConfiguration={"InputLambdaProcessor": {"ResourceARN": "{function.arn}", "RoleARN": arn("iam", "role/sql")}})
    yield aws("kinesisanalytics_DeleteApplicationInputProcessingConfiguration", then="InvalidArgument")


def dynamodb():
    def part(key, member="Key", **more):
        return {"TableName": "{table}", member: {"leaseKey": {"S": key}}, **more}

    yield aws("dynamodb_CreateTable", "new_table", Tags=TAGS, **TABLE)
    yield aws("dynamodb_ListTables", "all_tables")
    yield aws("dynamodb_UpdateTable", DeletionProtectionEnabled=True)
    yield aws("dynamodb_UpdateTimeToLive", TimeToLiveSpecification={"Enabled": True, "AttributeName": "t"})
    yield aws("dynamodb_UpdateItem", UpdateExpression="REMOVE a", context={"dynamodb:LeadingKeys": SHARD, "dynamodb:Attributes": "a"})
    yield aws("dynamodb_Query", KeyConditionExpression="leaseKey = :k", ExpressionAttributeValues={":k": {"S": SHARD}})
    yield aws("dynamodb_BatchGetItem", RequestItems={"{table}": {"Keys": [ITEM]}})
    yield aws("dynamodb_BatchWriteItem", RequestItems={"{table}": [{"PutRequest": {"Item": ITEM}}]})
    yield aws("dynamodb_TransactGetItems", "", "dynamodb_GetItem table", TransactItems=[{"Get": part("a")}],
              context={"dynamodb:EnclosingOperation": "TransactGetItems", "dynamodb:LeadingKeys": "a"})
    yield aws("dynamodb_TransactWriteItems", "", "; ".join(f"dynamodb_{verb}Item table" for verb in ("Put", "Update", "Delete", "ConditionCheck")),
              TransactItems=[{"Put": part("a", "Item")}, {"Update": part("b", UpdateExpression="REMOVE a")}, {"Delete": part("c")},
                             {"ConditionCheck": part("d", ConditionExpression="attribute_not_exists(a)")}])


def cloudwatch():
    metric = {"Namespace": "AWS/Kinesis", "MetricName": "IncomingBytes", "Dimensions": [{"Name": "StreamName", "Value": "{stream}"}]}
    yield aws("cloudwatch_PutMetricData", MetricData=[{"MetricName": "m", "Value": 1}], changes=None, context={"cloudwatch:namespace": "text"})
    yield aws("cloudwatch_GetMetricStatistics", Statistics=["Sum"], **metric)
    yield aws("cloudwatch_GetMetricData", MetricDataQueries=[{"Id": "a", "MetricStat": {"Metric": metric, "Period": 60, "Stat": "Sum"}}])


def iam():
    viewer = {"PolicyArn": VIEWER, "context": {"iam:PolicyARN": VIEWER}}
    for kind in "User", "Group", "Role":
        yield aws(f"iam_Create{kind}", f"new_{kind.lower()}")
        yield from undone(aws(f"iam_Attach{kind}Policy", **viewer), f"iam_Detach{kind}Policy", **viewer)
        yield from undone(put := aws(f"iam_Put{kind}Policy"), f"iam_Delete{kind}Policy")
        yield aws(f"iam_Get{kind}Policy", given=put)
    yield aws("iam_UpdateRole", Description="new")
    for kind in "user", "group":
        yield aws(f"iam_Update{kind.title()}", f"{kind} DESTINATION=moved_{kind}", NewPath="/new/")
    for kind in "User", "Role":
        yield aws(f"iam_Create{kind}", f"new_{kind.lower()}", Tags=TAGS)
        yield from undone(aws(f"iam_Put{kind}PermissionsBoundary"), f"iam_Delete{kind}PermissionsBoundary")
    yield from undone(aws("iam_AddUserToGroup", "group", UserName="{user}"), "iam_RemoveUserFromGroup", UserName="{user}")
    yield aws("iam_CreatePolicy", "new_policy", PolicyName="{new_policy}", Tags=TAGS)
    yield from undone(version := aws("iam_CreatePolicyVersion"), "iam_DeletePolicyVersion", VersionId="v2")
    yield aws("iam_SetDefaultPolicyVersion", VersionId="v2", given=version)
    yield aws("iam_UpdateAccessKey", Status="Inactive")
    yield aws("iam_UpdateAssumeRolePolicy", PolicyDocument=TRUST.replace("sts:*", "sts:AssumeRole"))
    # 1.0.0 decided these two on "*".
    yield aws("iam_SimulatePrincipalPolicy", "user", PolicySourceArn="{user.arn}", ActionNames=["sqs:ListQueues"], is_released=False)
    yield aws("iam_GetAccessKeyLastUsed", "user", is_released=False)
    yield aws("iam_CreateInstanceProfile", "new_profile", Tags=TAGS)
    yield aws("iam_ListInstanceProfiles")
    for operation in "GetInstanceProfile", "DeleteInstanceProfile", "TagInstanceProfile", "UntagInstanceProfile", "ListInstanceProfileTags":
        yield aws(f"iam_{operation}", "profile")
    role = {"RoleName": "{role}"}
    yield from undone(aws("iam_AddRoleToInstanceProfile", "profile", **role), "iam_RemoveRoleFromInstanceProfile", **role)
    yield aws("iam_CreateOpenIDConnectProvider", "new_provider", Url="{new_provider.url}", Tags=TAGS, is_released=False)
    yield aws("iam_ListOpenIDConnectProviders", is_released=False)
    for operation, members in {"Get%": {}, "Delete%": {}, "Tag%": {}, "Untag%": {}, "List%Tags": {}, "AddClientIDTo%": {"ClientID": "new"},
                               "RemoveClientIDFrom%": {"ClientID": "weir"}, "Update%Thumbprint": {"ThumbprintList": ["0" * 40]}}.items():
        yield aws("iam_" + operation.replace("%", "OpenIDConnectProvider"), "provider", **members, is_released=False)
    yield aws("iam_GetLoginProfile", then="NoSuchEntity")
    yield aws("iam_DeleteLoginProfile", then="NoSuchEntity")
    yield aws("sts_AssumeRole", context={"sts:RoleSessionName": "text"})
    yield aws("sts_AssumeRole", "role", "sts_AssumeRole role; sts_TagSession role; sts_SetSourceIdentity role", Tags=TAGS, SourceIdentity="ann")


def kms():
    tags = [{"TagKey": "a", "TagValue": "b"}]
    yield aws("kms_CreateKey", Tags=tags, given="key")
    yield aws("kms_PutKeyPolicy", Policy=policy("kms:*", Principal={"AWS": ACCOUNT}))
    yield aws("kms_ListKeyPolicies")
    yield aws("kms_ListGrants")
    yield aws("kms_TagResource", Tags=tags)
    yield from undone(aws("kms_DisableKey"), "kms_EnableKey")
    yield from undone(aws("kms_EnableKeyRotation"), "kms_DisableKeyRotation")
    yield from undone(aws("kms_ScheduleKeyDeletion"), "kms_CancelKeyDeletion")
    yield from undone(alias := aws("kms_CreateAlias", "key alias"), "kms_DeleteAlias")
    yield aws("kms_UpdateAlias", "other_key alias key", given=alias)

    reads = {"changes": False}
    signing = {"SigningAlgorithm": "ECDSA_SHA_256"}
    yield aws("kms_CreateGrant", GranteePrincipal="{user.arn}", Operations=["Decrypt"])
    yield aws("kms_RetireGrant", KeyId="{key.arn}", GrantId="{grant}")
    yield aws("kms_RevokeGrant", GrantId="{grant}")
    yield aws("kms_Encrypt", Plaintext="text", **reads)
    yield aws("kms_GenerateDataKey", KeySpec="AES_256", **reads)
    yield aws("kms_Decrypt", CiphertextBlob=lambda s: s.ciphertext, **reads)
    yield aws("kms_GetPublicKey", "signing_key", **reads)
    yield aws("kms_Sign", "signing_key", **signing, **reads)
    yield aws("kms_Verify", "signing_key", **signing, **reads,
              Signature=lambda s: s.admin.kms.sign(KeyId=s.signing_key.arn, Message="text", **signing)["Signature"])
    yield aws("kms_GetParametersForImport", "external_key", **WRAPPING, **reads)
    yield from undone(aws("kms_ImportKeyMaterial", "external_key", ImportToken=lambda s: s.wrapping["ImportToken"],
                          EncryptedKeyMaterial=Scene.wrap_material, ExpirationModel="KEY_MATERIAL_DOES_NOT_EXPIRE"),
                      "kms_DeleteImportedKeyMaterial")
    yield aws("kms_ReplicateKey", "primary_key", "kms_ReplicateKey primary_key; kms_CreateKey", ReplicaRegion="ap-south-1")


def all_calls():
    rows = [call for service in (kinesis, sqs, sns, firehose, mappings, analytics, dynamodb, cloudwatch, iam, kms) for call in service()]
    yield from rows
    for rule in sorted(RULES.keys() - {call.what for call in rows} - {"sts_AssumeRoleWithWebIdentity"}):  # it has no caller
        service, operation = rule.split("_")
        if service != "weir" and operation in service_model(service).operation_names:
            yield from (aws(rule, name) for name in usual_resources(rule))
