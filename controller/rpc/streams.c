/* Streams and producer ids: calls that become commands. */
#include <stdlib.h>

#include "base/minmax.h"
#include "base/random.h"
#include "base/results_stream.h"
#include "base/stream_name.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/keys/keys.h"
#include "controller/active/queues/queues.h"
#include "controller/active/streams/streams.h"
#include "controller/context/rights.h"
#include "controller/rpc/internal.h"
#include "controller/state/secret/secret.h"
#include "lib/kafka_topic/settings.h"

enum { STREAM_ID_TEXT = 24, TOPIC_ID_BYTES = 16 };

static void answer_empty(struct controller *c, struct session_call *call, struct bytes body)
{
    (void)c;
    (void)body;
    reply_message(call, NULL);
}

static void answer_stream(struct controller *c, struct session_call *call, struct bytes body)
{
    (void)c;
    reply_result(call, body, &weir__stream_reply__descriptor);
}

static void answer_producers(struct controller *c, struct session_call *call, struct bytes body)
{
    (void)c;
    reply_result(call, body, &weir__producer_ids__descriptor);
}

/* 20 characters, a dash, 3 more: as Kinesis has them. */
static void make_stream_id(char out[STREAM_ID_TEXT + 1])
{
    static const char characters[] = "abcdefghijklmnopqrstuvwxyz0123456789";
    uint8_t random[STREAM_ID_TEXT];
    random_fill(random, sizeof(random));
    for (size_t i = 0; i < STREAM_ID_TEXT; i++) {
        out[i] = i == 20 ? '-' : characters[random[i] % (sizeof(characters) - 1)];
    }
    out[STREAM_ID_TEXT] = '\0';
}

/* Checks a change of a Kafka topic, and gives it its ID. False: the call was answered. */
static bool prepare_kafka(struct session_call *call, Weir__KafkaChange *in)
{
    struct error error;
    enum status status = kafka_change_check(in, &error);
    if ((unsigned)in->action > WEIR__KAFKA_CHANGE__ACTION__OFF ||
        (in->action == WEIR__KAFKA_CHANGE__ACTION__OFF && in->n_set + in->n_remove > 0)) {
        status = error_set(&error, STATUS_INVALID,
                           "Only a stream that is switched on has Kafka settings.");
    }
    free(in->id.data);
    in->id = (ProtobufCBinaryData){.data = malloc(TOPIC_ID_BYTES), .len = TOPIC_ID_BYTES};
    if (in->id.data == NULL) {
        status = error_set(&error, STATUS_NO_MEMORY, "out of memory");
    }
    if (status != STATUS_OK) {
        session_reply_error(call, status, NULL, "%s", error.text);
        return false;
    }
    random_fill(in->id.data, TOPIC_ID_BYTES);
    return true;
}

void handle_create_stream(struct controller *c, struct session_call *call, Weir__CreateStream *in)
{
    if (in->kafka != NULL && !prepare_kafka(call, in->kafka)) {
        return;
    }
    Weir__CmdCreateStream create;
    weir__cmd_create_stream__init(&create);
    create.name = in->name;
    create.shards = (uint32_t)max_u64(in->shards, scaling_warm_shards(c, NULL, in->warm_mibps));
    create.retention_hours = in->retention_hours;
    create.allow_fewer_zones = in->allow_fewer_zones;
    create.allow_dead_broker = stream_is_of_results(in->name);
    create.limited = in->limited;
    create.mode = in->mode;
    create.max_record_kib = in->max_record_kib;
    create.warm_mibps = in->warm_mibps;
    create.spread = in->spread;
    create.kafka = in->kafka;
    /* With it, the stream's own tags would not choose its team. */
    create.for_firehose = in->for_firehose && call->caller.role != RPC_ROLE_USER;
    create.tags = in->tags;
    create.n_tags = in->n_tags;
    char stream_id[STREAM_ID_TEXT + 1];
    make_stream_id(stream_id);
    create.stream_id = stream_id;
    Weir__Command command = COMMAND(CREATE_STREAM, create_stream, &create);
    command.request = in->request;
    command_for_call(c, call, &command, create.shards * PIPELINE_SHARD_WEIGHT, answer_stream);
}

/* How many rows a command on this stream touches. */
static uint32_t weight_of(const struct controller *c, const char *name)
{
    const struct db_stream *stream = watch_stream_find(c->watch, name);
    return stream == NULL ? 1 : stream->shard_count * PIPELINE_SHARD_WEIGHT;
}

/* Unused ledgers go by themselves, except after a restore. */
static void delete_ledger(struct controller *c, struct session_call *call,
                          const Weir__DeleteStream *in)
{
    const struct db_stream *stream = watch_stream_find(c->watch, in->name);
    if (stream == NULL || call->caller.role != RPC_ROLE_ADMIN) {
        session_reply_error(call, STATUS_NOT_FOUND, NULL, "there is no stream %.128s", in->name);
        return;
    }
    const Weir__QueueLoads__Ledger *report = ledgers_last_report(c, db_shard_id(stream->id, 0));
    if (report != NULL && report->n_orphans > 0) {
        session_reply_error(
            call, STATUS_IN_USE, NULL,
            "the ledger holds queues that a backup lacked: see weirctl queue adopt");
        return;
    }
    Weir__CmdQueue queue = WEIR__CMD_QUEUE__INIT;
    queue.unused_ledger = stream->id;
    queue.even_restored = true;
    Weir__Command command = COMMAND(QUEUE, queue, &queue);
    command.request = in->request;
    command_for_call(c, call, &command, 1, answer_empty);
}

/* A stream may seem lost only because its disks are rejected. True: the call was answered. */
static bool reject_while_displaced(const struct controller *c, struct session_call *call)
{
    uint32_t broker = stamps_displaced_broker(c);
    if (broker != 0) {
        session_reply_error(
            call, STATUS_IN_USE, NULL,
            "a rejected disk of broker-%u may have records that seem lost. Bring it back as weirctl health says, or give it up: weirctl acknowledge disks/broker-%u",
            broker, broker);
    }
    return broker != 0;
}

void handle_delete_stream(struct controller *c, struct session_call *call, Weir__DeleteStream *in)
{
    /* A broker only cleans up after a Firehose stream, and would not try again. */
    if (call->caller.role != RPC_ROLE_BROKER && reject_while_displaced(c, call)) {
        return;
    }
    if (stream_is_ledger(in->name)) {
        delete_ledger(c, call, in);
        return;
    }
    Weir__CmdDeleteStream delete;
    weir__cmd_delete_stream__init(&delete);
    delete.name = in->name;
    Weir__Command command = COMMAND(DELETE_STREAM, delete_stream, &delete);
    command.request = in->request;
    deletions_propose(c, call, &command, in->name, weight_of(c, in->name), answer_empty);
}

void handle_change_retention(struct controller *c, struct session_call *call,
                             Weir__ChangeRetention *in)
{
    Weir__CmdChangeRetention change;
    weir__cmd_change_retention__init(&change);
    change.name = in->name;
    change.retention_hours = in->retention_hours;
    Weir__Command command = COMMAND(CHANGE_RETENTION, change_retention, &change);
    command.request = in->request;
    command_for_call(c, call, &command, 1, answer_empty);
}

void handle_allocate_producers(struct controller *c, struct session_call *call,
                               Weir__AllocateProducers *in)
{
    Weir__CmdAllocateProducers allocate = WEIR__CMD_ALLOCATE_PRODUCERS__INIT;
    allocate.count = DB_PRODUCER_BLOCK;
    Weir__Command command = COMMAND(ALLOCATE_PRODUCERS, allocate_producers, &allocate);
    command.request = in->request;
    command_for_call(c, call, &command, 1, answer_producers);
}

/* Keys come from nobody but us. */
static enum status own_data_key(struct controller *c, Weir__StreamControl *in)
{
    Weir__StreamControl__Encryption *encryption = in->encryption;
    const struct db_stream *stream = watch_stream_find(c->watch, in->name);
    free(encryption->data_key.data);
    encryption->data_key = (ProtobufCBinaryData){0};
    if (encryption->ring_key != protobuf_c_empty_string) {
        free(encryption->ring_key);
    }
    encryption->ring_key = (char *)(uintptr_t)protobuf_c_empty_string;
    return c->active && encryption->encrypt && stream != NULL
               ? ring_data_key(c, stream->id, encryption)
               : STATUS_OK;
}

static enum status check_control(struct controller *c, const struct session_call *call,
                                 Weir__StreamControl *in)
{
    if (in->kind_case == WEIR__STREAM_CONTROL__KIND__NOT_SET) {
        return STATUS_UNSUPPORTED; /* a newer caller's: it must not get into the log */
    }
    if (in->kind_case == WEIR__STREAM_CONTROL__KIND_LIMITS && call->caller.role != RPC_ROLE_ADMIN &&
        call->caller.role != RPC_ROLE_USER) {
        return STATUS_DENIED;
    }
    return in->kind_case == WEIR__STREAM_CONTROL__KIND_ENCRYPTION ? own_data_key(c, in) : STATUS_OK;
}

static uint32_t warm_shards_of(const struct controller *c, const Weir__StreamControl *in)
{
    const struct db_stream *stream = watch_stream_find(c->watch, in->name);
    const Weir__StreamAttributes *a =
        stream == NULL ? NULL : watch_attributes(c->watch, stream->id);
    uint32_t mibps = in->kind_case == WEIR__STREAM_CONTROL__KIND_WARM ? in->warm->mibps
                     : in->kind_case == WEIR__STREAM_CONTROL__KIND_MODE && in->mode->has_warm
                         ? in->mode->warm_mibps
                         : 0;
    return mibps == 0 || a == NULL ? 0 : scaling_warm_shards(c, a->limits, mibps);
}

void handle_stream_control(struct controller *c, struct session_call *call, Weir__StreamControl *in)
{
    enum status status = check_control(c, call, in);
    bool deletes = in->kind_case == WEIR__STREAM_CONTROL__KIND_DELETE_STREAM;
    bool is_of_kafka = in->kind_case == WEIR__STREAM_CONTROL__KIND_KAFKA;
    if (status != STATUS_OK) {
        session_reply_error(call, status, NULL, "this change of a stream: %s", status_text(status));
    } else if (is_of_kafka ? prepare_kafka(call, in->kafka)
                           : !deletes || !reject_while_displaced(c, call)) {
        bool touches_shards =
            deletes || (is_of_kafka && in->kafka->action == WEIR__KAFKA_CHANGE__ACTION__ON);
        Weir__CmdStreamControl control = WEIR__CMD_STREAM_CONTROL__INIT;
        control.control = in;
        control.warm_shards = warm_shards_of(c, in);
        control.limits_by_user = in->kind_case == WEIR__STREAM_CONTROL__KIND_STREAM_LIMITS &&
                                 !rights_probe(c, call, ACCESS_weir_LimitStream, access_cluster);
        Weir__Command command = COMMAND(STREAM_CONTROL, stream_control, &control);
        command.request = in->request;
        uint32_t weight = touches_shards ? weight_of(c, in->name) : 1 + control.warm_shards;
        if (deletes) {
            deletions_propose(c, call, &command, in->name, weight, answer_stream);
        } else {
            command_for_call(c, call, &command, weight, answer_stream);
        }
    }
}

void handle_reshard(struct controller *c, struct session_call *call, Weir__Reshard *in)
{
    if (in->kind_case == WEIR__RESHARD__KIND__NOT_SET) {
        session_reply_error(call, STATUS_INVALID, NULL, "a split, a merge or a number of shards");
        return;
    }
    Weir__CmdReshard reshard = WEIR__CMD_RESHARD__INIT;
    reshard.reshard = in;
    Weir__Command command = COMMAND(RESHARD, reshard, &reshard);
    command.request = in->request;
    uint32_t weight = in->kind_case == WEIR__RESHARD__KIND_COUNT ? in->count->shards : 2;
    command_for_call(c, call, &command, weight, answer_stream);
}
