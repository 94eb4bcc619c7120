"""The commands of weir and weirctl, the console's routes, and native methods."""
import re

from .entries import TAGGING, UNTAGGING, Command, Frame, Route
from .rules import METHODS, USER_METHODS

READ = "kinesis_GetShardIterator stream; kinesis_GetRecords stream"
SEE = "kinesis_ListShards stream"  # or any other action on it
DESCRIBE = "weir:Describe* firehose:Describe* kinesisanalytics:Describe* sqs:GetQueueAttributes"
STREAMS = "SOURCE=stream DESTINATION=sink"
DELETE, CHANGE, RESTORE = 0, 1, 2  # QueueSettle.Action
ANY_ROW = r"^OK \x0a"  # the response starts with field 1
ONLY_ADMINISTRATORS = ["weirctl queue parts {queue} 2", "weirctl queue adopt", "weirctl keyring list", "weirctl keyring create",
                       "weirctl queue give-up _weir_ledger@1 --all --dry-run", "weirctl queue trim _weir_ledger@1 --keep 1d",
                       "weirctl controller backup --out {folder}/backup", "weirctl topic trim _weir_topics@1 --keep 1d",
                       "weirctl shard skip {stream} 0 --accept-loss", "weirctl shard force-recover {stream} 0 --from-archive --accept-loss",
                       "weirctl shard force-recover {stream} 0 --empty --accept-loss --force"]


def change(rules, *entries, **more):
    """Commands and routes that need the same permissions."""
    return [(Route if re.match("[A-Z]", entry) else Command)(entry, rules, **more) for entry in entries]


def look(rules, *entries, **more):
    return change(rules, *entries, changes=False, **more)


def streams():
    yield change("kinesis_CreateStream new_stream", "weir stream create {new_stream}", "weirctl stream create {new_stream}", "POST /streams name={new_stream}")
    yield change("kinesis_DeleteStream stream", "weir stream delete {stream}", "weirctl stream delete {stream}", "DELETE /streams/{stream}")
    yield change("kinesis_IncreaseStreamRetentionPeriod stream", "weirctl stream retention {stream} 48h")
    yield change("kinesis_DecreaseStreamRetentionPeriod stream", "weirctl stream retention {stream} 24h", given="weirctl stream retention {stream} 48h")
    yield change("kinesis_DecreaseStreamRetentionPeriod stream", by_size := "weirctl stream retention-size {stream} 1GiB", is_released=False)
    yield change("kinesis_IncreaseStreamRetentionPeriod stream", "weirctl stream retention-size {stream} 2GiB",
                 "weirctl stream retention-size {stream} none", given=by_size, is_released=False)
    yield change("kinesis_UpdateStreamMode stream", topic := "weirctl stream kafka {stream} on", "PUT /streams/{stream}/kafka state=on",
                 is_released=False)
    yield change("kinesis_UpdateStreamMode stream", "weirctl stream kafka {stream} off", "PUT /streams/{stream}/kafka state=off",
                 given=topic, is_released=False)
    yield change("kinesis_DecreaseStreamRetentionPeriod stream", "weirctl stream trim {stream} all", given=topic, changes=None, is_released=False)
    yield change("weir_EraseRecords stream", "weirctl stream erase {stream} --keys -", changes=None, is_released=False)
    for rule, setting in (("IncreaseStreamRetentionPeriod", "retention.ms=-1"), ("DecreaseStreamRetentionPeriod", "retention.bytes=5000000"),
                          ("UpdateMaxRecordSize", "max.message.bytes=5000"), ("UpdateStreamMode", "segment.ms=5000")):
        yield change(f"kinesis_{rule} stream", f"{topic} --set {setting}", given=topic, lookups="kinesis:ListShards", is_released=False)
    yield change("kinesis_UpdateStreamMode stream", "weirctl stream compact {stream}", given=f"{topic} --set cleanup.policy=compact", changes=None,
                 is_released=False)
    yield change("kinesis_UpdateShardCount stream", "weirctl stream reshard {stream} 2", "POST /streams/{stream}/reshard shards=2")
    yield change("kinesis_SplitShard stream", "weirctl shard split {stream} 0", "POST /streams/{stream}/split shard=0")
    yield change("kinesis_MergeShards plain", "weirctl shard merge {plain} 0 1", "POST /streams/{plain}/merge shard=0 neighbour=1")
    yield change("kinesis_UpdateStreamMode stream", "weirctl stream mode {stream} on-demand",
                 "weirctl stream third-copy {stream} 5ms", "weirctl stream limits {stream} --write-records 7")
    yield change("weir_LimitStream AFFECTED=stream", "weirctl stream limits {stream} --write-records 8", lookups="kinesis:ListShards", any_action=True)
    yield change("kinesis_UpdateMaxRecordSize stream", "weirctl stream record-size {stream} 2MiB")
    yield change("kinesis_StartStreamEncryption plain", "weirctl stream encrypt {plain}")
    yield change("kinesis_StopStreamEncryption stream", "weirctl stream decrypt {stream} --key {stream.key}")
    yield change("kinesis_EnableEnhancedMonitoring stream", monitor := "weirctl stream monitor {stream} ALL")
    yield change("kinesis_DisableEnhancedMonitoring stream", "weirctl stream unmonitor {stream} ALL", given=monitor)
    for rule, name, setting in (("IncreaseStreamRetentionPeriod", "stream", "retention=48h"), ("UpdateMaxRecordSize", "stream", "record-size=2MiB"),
                                ("StartStreamEncryption", "plain", "encryption=alias/aws/kinesis"), ("StopStreamEncryption", "stream", "encryption=none")):
        yield change(f"kinesis_{rule} {name}", f"weirctl stream update {{{name}}} --{setting}", f"PUT /streams/{{{name}}} {setting.replace('-', '_')}",
                     is_released=False)
    yield change("kinesis_AddTagsToStream stream", "weirctl stream tag {stream} a=b", "PUT /streams/{stream}/tags key=a value=b", context=TAGGING)
    yield change("kinesis_RemoveTagsFromStream stream", "weirctl stream untag {stream} name", "DELETE /streams/{stream}/tags key=name", context=UNTAGGING)
    yield change("kinesis_RegisterStreamConsumer stream", "weirctl consumer register {stream} new")
    yield change("kinesis_DeregisterStreamConsumer consumer", "weirctl consumer deregister {stream} {consumer}",
                 "DELETE /streams/{stream}/consumers/{consumer}")
    yield look(SEE, "weir stream list", "weirctl stream list --all", "GET /streams q={stream}", "GET /search q={stream}", "GET /overview",
               shows="{stream}", any_action=True)
    yield look(SEE, "weir stream describe {stream}", "weirctl stream describe {stream}",
               "weirctl shard list {stream}", "weirctl shard metrics {stream}",
               "GET /streams/{stream}", "GET /streams/{stream}/shards", "GET /streams/{stream}/shards/0", "GET /streams/{stream}/locate key=k",
               "GET /history of=stream/{stream} range=3h", any_action=True, given=monitor)
    yield look(SEE, "weirctl consumer list --stream {stream}", any_action=True)


def records():
    yield change("kinesis_PutRecords stream", "weir put {stream}", "POST /streams/{stream}/records id={unused} partition_key=k data=d")
    yield look(READ, "weir get {stream}", "weir sql discover {stream}", "weir sql -c {select} --from trim-horizon --until-now",
               "weirctl delivery schema infer --stream {stream}", "GET /streams/{stream}/records", "GET /streams/{stream}/records/0/{record}",
               "GET /streams/{stream}/records/0/{record}/download", "GET /streams/{stream}/export format=jsonl", "GET /streams/{stream}/columns",
               "GET /streams/{stream}/object-name name=n", given="record")
    yield look(READ, "POST /live/LIVE/tails watch=w stream={stream} from_ms=1", "POST /live/LIVE/searches watch=w stream={stream}",
               "POST /live/LIVE/queries watch=w sql={select} from=trim-horizon until_now=true", given="record", shows="secret|preview_base64")
    yield look("kinesis_GetRecords stream", "GET /streams/{stream}/hot-keys shard=0")
    yield look("kinesis_GetShardIterator stream", "GET /streams/{stream}/timeline", given="record")


def applications():
    yield change("weir_ConsumeApplication new_app SOURCE=stream", "weir consume {new_app} {stream} -n 1", "weir consume {new_app} {stream} -n 1 --push",
                 given="record")
    yield change("weir_AdoptApplication new_app SOURCE=kcl_app", "weirctl app adopt {kcl_app} {new_app}")
    yield look("weir_ListApplications; weir_ListVisibleApplications", "weirctl app list")
    yield look("weir_DescribeApplication app", "weirctl app describe {app}", "GET /apps/{app}", "GET /apps/{app}/reset from=latest")
    yield look("weir_DescribeApplication app", "GET /apps", shows="{app}", lookups="kinesis:ListShards", any_action=True)
    yield look("weir_DescribeApplication app", "GET /history of=app/{app} range=3h", any_action=True)
    yield change("weir_ResetApplication app", "weirctl app reset {app} --from trim-horizon", "POST /apps/{app}/reset from=trim-horizon")
    rewound = "weirctl app reset {app} --from trim-horizon"
    yield change("weir_ResetApplication app", "weirctl app undo {app}", "POST /apps/{app}/undo", given=rewound, is_released=False)
    yield change("weir_ResetApplication app", "weirctl app remove-stream {app} {stream}", "DELETE /apps/{app}/streams/{stream}", is_released=False)
    yield change("weir_ResetApplication app", "weirctl app skip {app} --shard 0", "POST /apps/{app}/skip shard=0", given=rewound,
                 lookups="weir:DescribeApplication kinesis:GetShardIterator kinesis:GetRecords kms:Decrypt", is_released=False)
    yield look("weir_DescribeApplication app", "weirctl app undo {app} --dry-run", given=rewound, is_released=False)
    yield change("weir_DeleteApplication app", "weirctl app delete {app}", "DELETE /apps/{app}")
    yield change("weir_DeleteApplication kcl_app AFFECTED=companion_table", "weirctl app delete {kcl_app} --force")


def queues():
    yield change("sqs_CreateQueue new_queue DEAD_LETTERS=dead", "weir queue create {new_queue} --dead-letter {dead} --receives 5",
                 "POST /queues name={new_queue} dead_letter={dead} receives=5")
    yield change("sqs_SetQueueAttributes queue DEAD_LETTERS=dead", "weir queue set {queue} --dead-letter {dead} --receives 5",
                 "PUT /queues/{queue} dead_letter={dead} receives=5")
    yield look("sqs_ListQueues all_queues", "weir queue list", "GET /queues q={queue}", "GET /search q={queue}", shows="{queue}", given="queue")
    yield look("sqs_GetQueueAttributes queue", "weir queue describe {queue}", "GET /queues/{queue}")
    yield look("sqs_GetQueueAttributes queue", "GET /history of=queue/{queue}")
    yield change("sqs_SendMessage queue", "weir queue send {queue}", "POST /queues/{queue}/messages body=m")
    yield change("sqs_ReceiveMessage queue", "weir queue receive {queue} -n 1 --no-delete", given="message")
    yield look("sqs_ReceiveMessage queue", "weir queue peek {queue}", "weir queue show {queue} {message}", "GET /queues/{queue}/messages count=1",
               "GET /queues/{queue}/messages/{message}", given="message")
    deleted = "weir queue set {queue} --keep 1h", "message", "weir queue receive {queue} -n 1"
    yield change("sqs_ReceiveMessage queue", "GET /queues/{queue}/replay since=1h", given=deleted, changes=None)
    yield change("sqs_ReceiveMessage queue; sqs_SendMessage dead", "weir queue replay {queue} --since 1h --to {dead}",
                 "POST /queues/{queue}/replay since=1h to={dead}", given=deleted)
    yield change("sqs_StartMessageMoveTask dead DESTINATION=queue", "weir queue redrive {dead} --no-wait", "weir queue redrive {dead} --to {queue} --no-wait",
                 "POST /queues/{dead}/redrive to={queue}", given="dead_letters", lookups=DESCRIBE)
    yield change("weir_DecryptMessage queue", "weirctl delivery create {new_delivery} --invoke {invoked} --queue {queue}",
                 given=("message", "weir queue set {queue} --key none"), lookups="sqs:* weir:* firehose:*")
    yield change("sqs_CancelMessageMoveTask dead", "weir queue redrive {dead} --cancel", "DELETE /queues/{dead}/redrive", given="move_task")
    yield change("sqs_PurgeQueue queue", "weir queue purge {queue}", "POST /queues/{queue}/purge", given="message")
    yield change("sqs_DeleteQueue queue", "weir queue delete {queue}", "DELETE /queues/{queue}")

    yield change("kinesis_CreateQueue new_stream_queue SOURCE=stream", "weir queue create {new_stream_queue}")
    yield change("kinesis_UpdateQueue stream_queue", "weir queue set {stream_queue} --visibility 5s")
    yield look("kinesis_ListQueues", "weir queue list --prefix {stream}/", shows="{stream_queue}", given="stream_queue")
    yield look("kinesis_DescribeQueue stream_queue", "weir queue describe {stream_queue}", given="queued_record")
    yield change("kinesis_ReceiveQueueRecords stream_queue", "weir queue receive {stream_queue} -n 1 --no-delete", given="queued_record")
    yield change("kinesis_ReceiveDeadLetterQueueRecords stream_queue", "weir queue receive {stream_queue} -n 1 --no-delete --dead", given="dead_record")
    yield change("weir_PurgeStreamQueue stream_queue", "weir queue purge {stream_queue}", then="cannot be purged")
    yield change("kinesis_DeleteQueue stream_queue", "weir queue delete {stream_queue}")


def topics():
    yield look("sns_ListTopics all_topics", "weirctl topic list", "GET /topics q={topic}", "GET /search q={topic}", shows="{topic}", given="topic")
    yield look("sns_GetTopicAttributes topic; sns_ListSubscriptionsByTopic topic", "weirctl topic describe {topic}")
    yield look("sns_ListSubscriptionsByTopic topic", "GET /topics/{topic}", "POST /topics/{topic}/match message=m")
    yield look("sns_GetTopicAttributes topic", "GET /history of=topic/{topic}")
    yield change("sns_CreateTopic new_topic", "weir topic create {new_topic}", "POST /topics name={new_topic}")
    yield change("sns_Subscribe topic DESTINATION=queue DEAD_LETTERS=dead", "weir topic subscribe {topic} {queue} --dead-letter {dead}",
                 "POST /topics/{topic}/subscriptions endpoint={queue} dead_letter={dead}")
    yield change("sns_SetSubscriptionAttributes topic", "weir topic update-subscription {topic} {subscription} --raw",
                 "PUT /topics/{topic}/subscriptions/{subscription} raw=true", is_released=False)
    yield change("sns_Unsubscribe topic", "weir topic unsubscribe {topic} {subscription}", "DELETE /topics/{topic}/subscriptions/{subscription}")
    yield change("sns_DeleteTopic topic", "weir topic delete {topic}", "DELETE /topics/{topic}")
    yield look("sns_ListSubscriptionsByTopic topic; sns_SetTopicAttributes topic; sns_Subscribe topic", "weirctl topic export {topic} {folder}/export",
               is_released=False)
    yield change("weir_OperateCluster; sns_Subscribe topic", "weirctl topic import {topic} {subscribers} --endpoint-url https://sns.test", is_released=False)
    yield change("sns_PublishBatch topic", "weir topic publish {topic}", given="subscribed")
    yield change("sns_Publish topic", "POST /topics/{topic}/publish message=m", given="subscribed")
    yield change("sns_SetSubscriptionAttributes topic SOURCE=topic", "weirctl topic replay {topic} {subscription} --from 1h",
                 "POST /topics/{topic}/replay subscription={subscription} from=1h")


def deliveries():
    create, update = "firehose_CreateDeliveryStream new_delivery", "firehose_UpdateDestination"
    for name, source, target, options, setting in (("delivery", "stream", "target", "--stream {stream} --target {target}", "--interval 7s"),
                                                   ("queue_delivery", "queue", "invoked", "--queue {queue} --invoke {invoked}", "--batch 7")):
        uses = f"SOURCE={source} TARGET={target}" + " TARGET=function" * (target == "invoked")
        yield change(f"{create} {uses}", f"weirctl delivery create {{new_delivery}} {options}", lookups=DESCRIBE)
        yield change(f"{update} {name} {uses}", f"weirctl delivery update {{{name}}} {setting}", lookups=DESCRIBE)
        yield change(f"weir_RunDelivery {name} {uses}", f"weirctl delivery resume {{{name}}}", f"POST /deliveries/{{{name}}}/resume",
                     given=f"weirctl delivery pause {{{name}}}")
        yield change(f"weir_UpdateTarget {target} SOURCE={source}", f"weirctl delivery target update {{{target}}} --function {{url}}2", given=name,
                     lookups=DESCRIBE)
    uses, staged = "SOURCE=stream TARGET=target", "SOURCE=stream TARGET=redshift TARGET=store STAGING=store_role"
    yield change(f"{create} {uses} TARGET=invoked TARGET=function", "POST /deliveries name={new_delivery} stream={stream} target={target} through={invoked}",
                 lookups=DESCRIBE)
    yield change(f"{create} {staged}; weir_ShareTarget store",
                 "weirctl delivery create {new_delivery} --stream {stream} --target {redshift} --table t --backup {store} "
                 "--backup-bucket raw", lookups=DESCRIBE)
    yield change(f"{create} {uses} TARGET=registry", "weirctl delivery create {new_delivery} --stream {stream} --target {target} --registry {registry}",
                 lookups=DESCRIBE, is_released=False)
    for target in "postgres", "catalog":
        yield change(f"{create} SOURCE=stream TARGET={target}",
                     f"POST /deliveries name={{new_delivery}} stream={{stream}} target={{{target}}} table=db.t columns='id int' unique_keys=id",
                     lookups=DESCRIBE, is_released=False)
    yield change(f"{update} staged_delivery {staged}", "PUT /deliveries/{staged_delivery} interval=7s", lookups=DESCRIBE)
    yield look("firehose_DescribeDeliveryStream delivery", "weirctl delivery list", "GET /deliveries", "GET /search q={delivery}", shows="{delivery}")
    yield look("firehose_DescribeDeliveryStream delivery", "weirctl delivery describe {delivery}", "GET /deliveries/{delivery}")
    rejected, rejecting = "kinesis_GetRecords stream", {"given": "rejecting_delivery", "is_released": False}
    yield look(rejected, "weir rejected list --stream {stream}", "GET /rejected stream={stream} count=1", shows="secret", **rejecting)
    yield change(f"{rejected}; weir_RunDelivery rejecting_delivery", "weir rejected dismiss --stream {stream}",
                 "POST /rejected/dismiss stream={stream}", **rejecting)
    yield change(f"{rejected}; weir_RunDelivery rejecting_delivery", "weir rejected retry --stream {stream} --no-wait",
                 "POST /rejected/retry stream={stream} no_wait=true", changes=None, **rejecting)
    yield change("weir_PauseDelivery delivery", "weirctl delivery pause {delivery}", "POST /deliveries/{delivery}/pause")
    yield change(f"weir_RunDelivery delivery {uses}", "weirctl delivery rewind {delivery} --from latest", "POST /deliveries/{delivery}/rewind from=latest")
    yield change(f"weir_RunDelivery delivery {uses}", "weirctl delivery test {delivery}", "POST /deliveries/{delivery}/test",
                 "weirctl delivery redrive {delivery}", "POST /deliveries/{delivery}/redrive", changes=None, lookups=DESCRIBE)
    yield change("weir_RunDelivery encrypted_firehose SOURCE=firehose_stream", "weirctl delivery rewind {encrypted_firehose} --from latest",
                 is_released=False)
    yield change("firehose_DeleteDeliveryStream delivery", "weirctl delivery delete {delivery}", "DELETE /deliveries/{delivery}")


def targets():
    yield change("weir_CreateTarget new_target", "weirctl delivery target create {new_target} --folder {folder}",
                 "POST /targets name={new_target} folder={folder}")
    yield change("weir_UpdateTarget store; weir_ShareTarget store", "weirctl delivery target update {store} --s3 http://{address} --share-with none",
                 lookups=DESCRIBE, is_released=False)
    yield change("weir_UpdateTarget target", "PUT /targets/{target} folder={folder}2", lookups=DESCRIBE)
    yield change("weir_UpdateTarget redshift SOURCE=stream STAGING=store_role; weir_ShareTarget store",
                 "weirctl delivery target update {redshift} --redshift postgresql://localhost:{site.server.server_port}/other --user u",
                 given="staged_delivery", lookups=DESCRIBE)
    yield change("weir_CreateTarget new_target TARGET=store; weir_ShareTarget store",
                 "POST /targets name={new_target} iceberg=http://{address} store={store}", lookups=DESCRIBE, is_released=False)
    yield change("weir_CreateTarget new_target TARGET=archive; weir_ShareTarget archive; weir_OperateCluster",
                 "weirctl delivery target create {new_target} --iceberg {url} --store {archive}", lookups=DESCRIBE, is_released=False)
    yield change("weir_UpdateTarget catalog SOURCE=stream TARGET=target; weir_ShareTarget target",
                 "weirctl delivery target update {catalog} --iceberg {url} --store {target} --auth none", given="table_delivery", lookups=DESCRIBE,
                 is_released=False)
    yield change("weir_UpdateTarget target SOURCE=stream", "weirctl delivery target update {target} --folder {folder}/tables",
                 given="table_delivery", lookups=DESCRIBE, is_released=False)
    yield look("weir_DescribeTarget catalog", "weirctl delivery target list --json", shows="{catalog}", is_released=False)
    yield change("weir_UpdateTarget archive AFFECTED=cluster", "weirctl delivery target update {archive} --folder {folder}", lookups=DESCRIBE)
    yield change("weir_CreateTarget redshift SOURCE=stream STAGING=store_role; weir_ShareTarget store",
                 "weirctl delivery target create {redshift} --redshift postgresql://{address}/db --user u",
                 given=("staged_delivery", "weirctl delivery target delete {redshift}"))
    yield change("weir_CreateTarget invoked SOURCE=queue", "weirctl delivery target create {invoked} --function {url}",
                 given=("queue_delivery", "weirctl delivery target delete {invoked}"))
    yield look("weir_DescribeTarget target", "weirctl delivery target list", shows="{target}")
    yield look("weir_DescribeTarget target", "GET /targets", shows='"name": ?"{target}"')  # a catalog names it as its store
    yield change("weir_DeleteTarget target", "weirctl delivery target delete {target}", "DELETE /targets/{target}")
    yield change("weir_CreateSchema new_schema", "weirctl delivery schema create {new_schema} --columns 'a int'")
    yield change("weir_UpdateSchema schema", "weirctl delivery schema update {schema} --columns 'b int'")
    yield look("weir_DescribeSchema schema", "weirctl delivery schema list", shows="{schema}")
    yield change("weir_DeleteSchema schema", "weirctl delivery schema delete {schema}")


def sql():
    yield change(f"kinesisanalytics_CreateApplication new_sql {STREAMS}", "weirctl sql create {new_sql} {sql_file}", "weirctl sql import {sql_export}",
                 "POST /sql/apps name={new_sql} sql={sql_text}")
    yield change(f"kinesisanalytics_UpdateApplication sql {STREAMS}", "weirctl sql update {sql} {sql_file}", "PUT /sql/apps/{sql} sql={sql_text}",
                 "weirctl sql scale {sql} 2", lookups=DESCRIBE)
    yield look("kinesisanalytics_DescribeApplication sql", "weirctl sql list", "GET /sql/apps", shows="{sql}")
    yield look("kinesisanalytics_DescribeApplication sql", "weirctl sql describe {sql}", "GET /sql/apps/{sql}", "GET /sql/apps/{sql}/text")
    yield change("kinesisanalytics_StopApplication sql", stop := "weirctl sql stop {sql}", "POST /sql/apps/{sql}/stop")
    yield change(f"kinesisanalytics_StartApplication sql {STREAMS}", "weirctl sql start {sql}", "POST /sql/apps/{sql}/start", given=stop)
    yield change("kinesisanalytics_DeleteApplication sql", "weirctl sql delete {sql}", "DELETE /sql/apps/{sql}")


def cluster():
    yield look("weir_DescribeCluster", "weirctl cluster status", "weirctl broker list", "weirctl disk list", "weirctl controller list", "weirctl moves list",
               "weirctl balance status", "weirctl archive status", "weirctl metrics all", "weirctl queue ledgers", "weirctl topic streams",
               "GET /cluster", "GET /cluster/shards", "GET /archive", "GET /history of=cluster range=3h", given="archive")
    yield look("weir_DescribeCluster", "GET /health", shows='"takes_records":(true|false)')
    yield look("weir_ListEvents", "weirctl events -n 10000", "GET /events q={stream}", shows="{stream}", given="stream", any_action=True)
    yield look("weir_ReadLogs", "GET /processes/broker-1/log")
    yield look("weir_ReadUsage", "weirctl usage", "GET /usage", is_released=False)
    yield look("weir_ReadAudit", "weirctl audit -n 1", "weirctl iam denied --name admin", "GET /denials name=admin", lookups=DESCRIBE)
    yield change("weir_OperateCluster", "weirctl log-level all info", "weirctl broker undrain broker-1", "POST /brokers/broker-1/undrain",
                 "weirctl rebalance --no-wait", "POST /rebalance", "weirctl moves stop", "DELETE /rebalance", "weirctl leader balance",
                 "POST /cluster/balance-leaders", "weirctl cluster consent-failover", "POST /cluster/consent-failover", "weirctl balance off all",
                 "weirctl topic rotate-key", "weirctl topic isolate {topic}", "weirctl leader move {stream} 0 broker-1",
                 "POST /streams/{stream}/move-leader shard=0 broker=broker-1", changes=None, lookups=DESCRIBE)
    yield change("weir_OperateCluster", "weirctl cluster limits --open-shards 20000", changes=None, lookups=DESCRIBE)
    yield change("weir_OperateCluster", team := "weirctl team set ads --prefix ads- --shards 9", changes=None, lookups=DESCRIBE, is_released=False)
    yield change("weir_OperateCluster", "weirctl team delete ads", given=team, changes=None, is_released=False)
    yield look("weir_DescribeCluster", "weirctl team list", "weirctl team describe ads", "GET /teams", given=team, any_action=True,
               shows="ads", is_released=False)
    yield look("weir_DescribeStatus; weir_DescribeTeam team", "weirctl team describe {team}", any_action=True, is_released=False)
    yield look("weir_ReadTeamUsage team", "weirctl usage --team {team}", any_action=True, is_released=False)
    yield change("weir_OperateCluster", "weirctl broker drain broker-1 --no-wait", "POST /brokers/broker-1/drain", then="add a broker first")
    yield change("weir_OperateCluster", "weirctl broker replace broker-1 --no-wait", "POST /brokers/broker-1/replace", then="is alive")


def archive():
    archived = "archive", "weirctl stream archive {stream}"
    yield change("weir_SetArchive TARGET=archive", "weirctl archive set --target {archive} --lag 50s", "weirctl archive set --lag 40s", changes=None)
    yield change("weir_ArchiveStream AFFECTED=stream", "weirctl stream archive {stream}", given="archive")
    yield change("weir_ArchiveStreamInClear AFFECTED=plain", "weirctl stream archive {plain} --allow-clear", given="archive")
    yield change("weir_ReduceArchive AFFECTED=stream", "weirctl stream archive {stream} --off", given=archived)
    yield change("weir_ReduceArchive AFFECTED=stream", "weirctl archive skip {stream} 0 --accept-loss", given=archived, then="no damaged range")
    yield change("weir_ReduceArchive AFFECTED=stream", "weirctl archive skip {stream} 0 --dry-run", given=archived, changes=None)
    yield change("weir_ArchiveStream AFFECTED=stream", "weirctl archive undo {stream}",
                 given=(*archived, "weirctl stream retention {stream} 2"))
    yield look("weir_OperateCluster", "weirctl archive undoable", given="archive", is_released=False)
    yield change("weir_ReduceArchive AFFECTED=stream", "weirctl archive reinitialize --accept-loss", given=archived, changes=None)
    yield change("weir_DeleteArchivedRecords AFFECTED=stream", "weirctl stream archive {stream} --off --accept-loss", given=archived)


def identities():
    yield change("iam_CreateAccessKey user", "weirctl key create --name {user}", "POST /keys name={user}")
    yield look("iam_ListAccessKeys user", "weirctl key list", "GET /keys", shows="{access_key}", given="access_key")
    yield change("iam_UpdateAccessKey user", disable := "weirctl key disable {access_key}", "POST /keys/{access_key}/disable")
    yield change("iam_UpdateAccessKey user", "weirctl key enable {access_key}", "POST /keys/{access_key}/enable", given=disable)
    yield change("iam_DeleteAccessKey user", "weirctl key delete {access_key}", "DELETE /keys/{access_key}")
    yield change("iam_PutUserPolicy user", allow := "weirctl iam allow {user} put s", "POST /identities/{user}/allow verb=put resource=s")
    yield change("iam_DeleteUserPolicy user", "weirctl iam revoke {user} put s", "POST /identities/{user}/revoke verb=put resource=s", given=allow)
    yield change("iam_AttachUserPolicy user", attach := "weirctl iam attach {user} WeirViewer", "POST /identities/{user}/attach policy=WeirViewer",
                 lookups="iam:ListPolicies")
    yield change("iam_DetachUserPolicy user", "weirctl iam detach {user} WeirViewer", "POST /identities/{user}/detach policy=WeirViewer", given=attach,
                 lookups="iam:ListPolicies")
    yield change("iam_DeleteUser user", "weirctl iam delete {user}", "DELETE /identities/{user}", lookups="iam:List* iam:Get*")
    yield change("iam_UpdateUser user", "weirctl iam certificates {user} on")
    yield change("iam_UpdateRole role", "weirctl iam revoke-sessions {role}")
    yield change("iam_RevokeSessions", "weirctl iam revoke-sessions person/{user}", changes=None, is_released=False)
    yield look("iam_ListCertificates", "weirctl certificate list", is_released=False)
    yield change("iam_UpdateOpenIDConnectProviderKeys provider", "weirctl iam provider update {provider.url} --keys {key_set}", is_released=False)
    yield change("iam_CreateOpenIDConnectProvider new_provider; iam_UpdateOpenIDConnectProviderKeys new_provider",
                 "weirctl iam provider create {new_provider.url} --audience weir --keys {key_set}", is_released=False)
    yield change("iam_DeleteOpenIDConnectProvider provider", "weirctl iam provider delete {provider.url}", is_released=False)
    yield change("iam_PutEndpointPolicy endpoint", "weirctl endpoint policy {endpoint} {endpoint_policy}")
    yield look("iam_ListEndpointPolicies", "weirctl endpoint list", lookups=DESCRIBE)
    yield look("iam_GetAccountAuthorizationDetails", "weirctl iam export", "weirctl iam list", "GET /identities")
    yield look("iam_ShowPolicies", "weirctl iam show {user}", "GET /identities/{user}")
    yield look("iam_SimulatePrincipalPolicy all_identities", "weirctl iam explain admin put s", "GET /identities/admin/explain verb=put resource=s",
               is_released=False)
    yield look("iam_SimulatePrincipalPolicy identity_batch", "GET /streams/{stream}/access", lookups="iam:List* iam:Get* kinesis:ListShards")
    yield look("iam_CheckPolicies", "weirctl iam check", "GET /policy-findings")
    yield look("iam_ListUsers", "POST /iam/ListUsers")


def frames(method, rules, fields=None, changes=False, **more):
    return [Frame(f"{method} at {process}", rules, changes=changes, fields=fields, **more)
            for process in ("controller", "broker") if process[0].upper() in METHODS[method].receivers]


def methods():
    # Commands settle only what they have received, and that is a change.
    for rules, action, is_dead in (("sqs_DeleteMessage queue", DELETE, 0), ("sqs_ChangeMessageVisibility queue", CHANGE, 0),
                                   ("kinesis_AcknowledgeQueueRecords stream_queue", DELETE, 0),
                                   ("kinesis_UpdateQueueRecordsVisibility stream_queue", CHANGE, 0),
                                   ("kinesis_AcknowledgeDeadLetterQueueRecords stream_queue", DELETE, 1),
                                   ("kinesis_UpdateDeadLetterQueueRecordsVisibility stream_queue", CHANGE, 1),
                                   ("kinesis_RestoreDeadLetterQueueRecords stream_queue", RESTORE, 1)):
        yield frames("QUEUE_SETTLE", rules, {1: {1: f"{{{rules.split()[1]}}}"}, 2: action, 3: {1: "handle"}, 4: is_dead})
    yield frames("REGISTRY_SCHEMA", "weir_UseRegistry registry", {1: "{registry}"}, changes=None, is_released=False)
    yield frames("LEASE_CHECKPOINT", "weir_ConsumeApplication app", {1: "{app}"})
    for method in "WATCH", "GET_METADATA", "BROKER_METADATA":
        yield frames(method, SEE, shows="{stream}", any_action=True)
    # On a stream of its own: the shared one got its record at any broker.
    yield frames("TRAFFIC", SEE, given=("weirctl leader move {stream} 0 broker-1", "record"), shows=ANY_ROW, any_action=True, changes=None)
    yield frames("SIZES", SEE, shows=ANY_ROW, any_action=True)
    of_app = {"shows": "{app}", "lookups": "kinesis:ListShards", "any_action": True}
    yield frames("SIZES", "weir_DescribeApplication app", **of_app)
    yield frames("FLOWS", "weir_DescribeApplication app", {1: 1}, given="weirctl app reset {app} --from trim-horizon", **of_app)
    for method, (check, rule) in USER_METHODS.items():
        if method == "SPACE":
            yield frames(method, rule)
        elif method in ("RISKS", "FLOW_ACKNOWLEDGE", "TEAMS", "TEAM_CONTROL", "UPGRADE_STATUS", "UPGRADE_FINISH"):
            yield frames(method, rule, is_released=False)
        elif method in ("LOCATE", "DELETE_RECORDS"):
            yield frames(method, f"{rule} stream", {1: lambda scene: scene.stream.shard}, is_released=False)
        elif rule != "NO_RULE":
            yield frames(method, f"{rule} stream", {1: lambda scene: scene.stream.shard}) if check == "ON_SHARD" else frames(method, rule)


def all_calls():
    groups = streams, records, applications, queues, topics, deliveries, targets, sql, identities, methods, cluster, archive
    return [call for group in groups for row in group() for call in row]
