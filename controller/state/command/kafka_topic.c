/* A stream becomes a Kafka topic, gets other settings, or stops being one. The active controller has
 * checked the settings' names and values. */
#include "controller/state/command/kafka_topic.h"
#include "proto/schema/archive_rules.h"

#include <stdlib.h>

#include "base/cleanup.h"
#include "base/stream_name.h"
#include "controller/state/command/archive.h"
#include "controller/state/command/reshard.h"
#include "lib/kafka_topic/settings.h"
#include "proto/schema/command_version.h"

enum { ID_BYTES = 16, ID_STREAM_AT = 12 };

bool kafka_topic_refuses_merges(struct db *db, const char *name,
                                const Weir__StreamAttributes *attributes, struct db_result *result)
{
    if (attributes->kafka != NULL) {
        /* A refusal is stored with its request, so below version 8 it must be that of release 1.2. */
        command_refuse(result, STATUS_VALIDATION, "Stream %s is a Kafka topic, %s", name,
                       command_has_reached(db, COMMAND_VERSION_8)
                           ? "which cannot lose a partition. So its shards can be split, but not "
                             "merged or scaled on demand."
                           : "whose partitions are fixed. For more throughput, see weirctl stream "
                             "limits.");
    }
    return attributes->kafka != NULL;
}

bool kafka_topic_keeps_all(const char *name, const Weir__StreamAttributes *attributes,
                           struct db_result *result)
{
    bool keeps_all = attributes->kafka != NULL && attributes->kafka->keeps_all;
    if (keeps_all) {
        command_refuse(
            result, STATUS_INVALID,
            "Stream %s is a Kafka topic with cleanup.policy=compact, %s. Change that setting first.",
            name,
            attributes->kafka->compacts ? "whose records do not expire"
                                        : "which keeps every record");
    }
    return keeps_all;
}

/* ---- settings ---- */

static void remove_setting(Weir__KafkaTopic *topic, const char *name)
{
    for (size_t i = 0; i < topic->n_settings; i++) {
        if (strcmp(topic->settings[i]->name, name) == 0) {
            list_delete(&topic->settings, &topic->n_settings, i);
            return;
        }
    }
}

static bool put_setting(Weir__KafkaTopic *topic, const Weir__KafkaSetting *from)
{
    remove_setting(topic, from->name);
    Weir__KafkaSetting *made = malloc(sizeof(*made));
    if (made == NULL) {
        return false;
    }
    weir__kafka_setting__init(made);
    if (!text_set(&made->name, from->name) || !text_set(&made->value, from->value) ||
        !list_insert(&topic->settings, &topic->n_settings, topic->n_settings, made)) {
        weir__kafka_setting__free_unpacked(made, NULL);
        return false;
    }
    return true;
}

/* A retention that was set through the stream is not among the settings, but must return when
 * cleanup.policy=compact ends. */
static bool store_retention(struct control *c, const char *name)
{
    char number[KAFKA_SETTING_NUMBER_BYTES];
    Weir__KafkaSetting setting = WEIR__KAFKA_SETTING__INIT;
    setting.name = (char *)(uintptr_t)name;
    setting.value = number;
    return kafka_setting_value(kafka_setting_find(bytes_of_string(name)), c->attributes,
                               c->stream.retention_hours, number) != number ||
           put_setting(c->attributes->kafka, &setting);
}

/* Changes only the copies in `c`. */
static bool take_settings(struct control *c, const Weir__KafkaChange *in)
{
    Weir__StreamAttributes *a = c->attributes;
    const struct kafka_effects after = kafka_effects_of(a, c->stream.retention_hours, in);
    struct error error;
    const bool may_compact = command_has_reached(c->db, COMMAND_VERSION_9);
    if (!may_compact && kafka_change_check_erasure(a, in, &error) != STATUS_OK) {
        command_refuse(c->result, STATUS_INVALID, "%s", error.text);
        return false;
    }
    if (in->starts_compaction && !after.compacts) {
        command_refuse(
            c->result, STATUS_INVALID,
            "The cleanup.policy of topic %s lacks compact: set it with weirctl stream kafka.",
            c->stream.name);
        return false;
    }
    if (after.retention_mib != 0 && archive_forbids_size(a)) {
        command_refuse(c->result, STATUS_INVALID,
                       "Stream %s is archived, so its retention.bytes must be -1.", c->stream.name);
        return false;
    }
    if (after.keeps_all &&
        !(store_retention(c, "retention.ms") && store_retention(c, "retention.bytes"))) {
        return control_no_memory(c);
    }
    for (size_t i = 0; i < in->n_remove; i++) {
        remove_setting(a->kafka, in->remove[i]);
    }
    for (size_t i = 0; i < in->n_set; i++) {
        if (!put_setting(a->kafka, in->set[i])) {
            return control_no_memory(c);
        }
    }
    if (c->stream.id != 0) {
        (void)control_note_retention(c->db, &c->stream, a, after.retention_hours);
    }
    c->stream.retention_hours = after.retention_hours;
    a->retention_mib = after.retention_mib;
    a->kafka->max_message_bytes = after.max_message_bytes;
    a->kafka->log_append_time = after.log_append_time;
    a->kafka->keeps_all = after.keeps_all;
    a->kafka->compacts = after.compacts && may_compact;
    return true;
}

/* ---- the switch ---- */

static bool may_be_topic(struct control *c, const char *name, const Weir__KafkaChange *in)
{
    if (stream_is_internal(name) || c->attributes->for_firehose) {
        command_refuse(c->result, STATUS_VALIDATION,
                       "Stream %s would be, or is, one of Weir's own, which are no Kafka topics.",
                       name);
    } else if (strcmp(name, ".") == 0 || strcmp(name, "..") == 0) {
        command_refuse(c->result, STATUS_VALIDATION, "A Kafka topic cannot be named '%s'.", name);
    } else if (c->attributes->mode == WEIR__STREAM_MODE__STREAM_ON_DEMAND) {
        command_refuse(c->result, STATUS_VALIDATION,
                       "Stream %s is in on-demand mode, but a Kafka topic %s: change it with "
                       "weirctl stream mode.",
                       name,
                       command_has_reached(c->db, COMMAND_VERSION_8) ? "cannot merge shards"
                                                                     : "has fixed partitions");
    } else if (in->id.len != ID_BYTES) {
        command_refuse(c->result, STATUS_INVALID, "A topic's ID has %d bytes.", ID_BYTES);
    }
    return c->result->status == STATUS_OK;
}

/* Its shards and epochs are still zero. */
static bool make_topic(struct control *c, const Weir__KafkaChange *in, size_t partitions)
{
    Weir__KafkaTopic *topic = c->attributes->kafka = malloc(sizeof(*topic));
    if (topic == NULL) {
        return control_no_memory(c);
    }
    weir__kafka_topic__init(topic);
    topic->id = (ProtobufCBinaryData){.data = malloc(ID_BYTES), .len = ID_BYTES};
    topic->shards = calloc(partitions, sizeof(*topic->shards));
    topic->first_epochs = calloc(partitions, sizeof(*topic->first_epochs));
    if (topic->id.data == NULL || topic->shards == NULL || topic->first_epochs == NULL) {
        return control_no_memory(c);
    }
    memcpy(topic->id.data, in->id.data, ID_BYTES);
    topic->n_shards = topic->n_first_epochs = partitions;
    return true;
}

static void note_use(struct db *db, Weir__ClusterSettings *settings)
{
    if (!settings->has_kafka) {
        settings->has_kafka = true;
        db_settings_put(db, settings);
    }
}

void kafka_topic_note_producers(struct db *db, const Weir__ClusterSettings *settings,
                                Weir__KafkaTopic *topic)
{
    if (settings->command_version >= COMMAND_VERSION_8) {
        topic->first_producer_id = db_meta(db)->next_producer;
    }
}

void kafka_topic_begin(struct control *c, uint32_t stream)
{
    uint8_t *id = c->attributes->kafka->id.data;
    id[0] &= 0x7f; /* Kafka's tools would take an ID that begins with '-' for an option */
    for (int i = ID_STREAM_AT; i < ID_BYTES; i++) {
        id[i] = (uint8_t)(stream >> 8 * (ID_BYTES - 1 - i));
    }
    kafka_topic_note_producers(c->db, c->settings, c->attributes->kafka);
    note_use(c->db, c->settings);
}

bool kafka_topic_prepare(struct control *c, const Weir__CmdCreateStream *in)
{
    c->stream = (struct db_stream){.retention_hours =
                                       control_limit(in->retention_hours, KAFKA_RETENTION_HOURS)};
    if (!may_be_topic(c, in->name, in->kafka) || !make_topic(c, in->kafka, in->shards)) {
        return false;
    }
    for (uint32_t i = 0; i < in->shards; i++) {
        c->attributes->kafka->shards[i] = i;
        c->attributes->kafka->first_epochs[i] = 1;
    }
    return take_settings(c, in->kafka);
}

static int compare_ranges(const void *a, const void *b)
{
    const struct reshard_shard *x = a, *y = b;
    return hash_key_compare(x->range.first, y->range.first);
}

/* Returns the epoch, whose leader counts the records. */
static uint32_t begin_epoch(struct db *db, uint64_t shard)
{
    struct db_shard row;
    if (!db_shard_get(db, shard, &row)) {
        return 0; /* the database has failed */
    }
    if (row.leader.broker != 0) {
        db_leaderless_put(db, row.id, row.leader.broker);
    }
    row.phase = DB_SHARD_ELECTING;
    row.epoch++;
    row.leader = (struct db_replica){0};
    row.leader_boot = 0;
    db_shard_put(db, &row);
    return row.epoch;
}

static bool shards_are_settled(struct control *c)
{
    uint32_t target;
    if (c->stream.state == DB_STREAM_CREATING || db_reshard_get(c->db, c->stream.id, &target)) {
        return control_refuse_state(c, c->stream.state);
    }
    return !command_waits_for_held(c->db, c->result) &&
           !archive_holds_stream(c->db, c->stream.id, c->result);
}

static bool switch_on(struct control *c, const Weir__KafkaChange *in)
{
    if (!may_be_topic(c, c->stream.name, in) || !shards_are_settled(c)) {
        return false;
    }
    AUTO(open_shards_release) struct open_shards open = {0};
    open_shards_load(c->db, c->stream.id, &open);
    if (open.failed) {
        return control_no_memory(c);
    }
    if (open.count == 0) {
        return control_refuse_state(c, c->stream.state);
    }
    if (!make_topic(c, in, open.count) || !take_settings(c, in)) {
        return false;
    }
    /* Nothing may be refused once a shard's row has changed. Each number takes at most five bytes. */
    if (weir__stream_attributes__get_packed_size(c->attributes) + 8 * open.count + 64 >
        ATTRIBUTES_BYTES_MAX) {
        command_refuse(c->result, STATUS_LIMIT,
                       "The tags and policies of stream %s leave no room for its partitions.",
                       c->stream.name);
        return false;
    }
    Weir__KafkaTopic *topic = c->attributes->kafka;
    qsort(open.shard, open.count, sizeof(*open.shard), compare_ranges);
    for (size_t i = 0; i < open.count; i++) {
        topic->shards[i] = open.shard[i].number;
        topic->first_epochs[i] = begin_epoch(c->db, db_shard_id(c->stream.id, topic->shards[i]));
    }
    topic->is_starting = true;
    kafka_topic_begin(c, c->stream.id);
    return true;
}

bool control_kafka(struct control *c)
{
    const Weir__KafkaChange *in = c->in->kafka;
    Weir__StreamAttributes *a = c->attributes;
    if (c->stream.state == DB_STREAM_DELETING) {
        return control_refuse_state(c, c->stream.state);
    }
    if (in->action == WEIR__KAFKA_CHANGE__ACTION__OFF) {
        if (a->kafka == NULL) {
            return true;
        }
        weir__kafka_topic__free_unpacked(a->kafka, NULL);
        a->kafka = NULL;
    } else if (a->kafka == NULL && in->action != WEIR__KAFKA_CHANGE__ACTION__ON) {
        command_refuse(c->result, STATUS_NOT_FOUND, "Stream %s is not a Kafka topic.",
                       c->stream.name);
        return false;
    } else if (!(a->kafka == NULL ? switch_on(c, in) : take_settings(c, in))) {
        return false;
    }
    /* Kafka's clients know no states, so a topic's settings can change in any. */
    c->stream_changed = true;
    return c->stream.state == DB_STREAM_CREATING || control_begin_update(c);
}

/* ---- restores ---- */

void kafka_topic_renew_id(struct db *db, Weir__StreamAttributes *attributes)
{
    uint64_t index = db_meta(db)->applied_index;
    for (int i = 1; attributes->kafka != NULL && i < ID_STREAM_AT; i++, index >>= 8) {
        attributes->kafka->id.data[i] ^= (uint8_t)index;
    }
}

void kafka_topic_restore(struct db *db, const struct db_stream *stream,
                         const Weir__StreamAttributes *from)
{
    AUTO(attributes_free) Weir__StreamAttributes *old = db_attributes_get(db, stream->id);
    AUTO(settings_free) Weir__ClusterSettings *settings = db_settings_get(db);
    if (old == NULL || settings == NULL) {
        db_abort(db, STATUS_NO_MEMORY, "out of memory");
        return;
    }
    if ((old->kafka == NULL && from->kafka == NULL) || stream->state == DB_STREAM_DELETING) {
        return;
    }
    Weir__StreamAttributes merged = *old;
    merged.kafka = from->kafka;
    merged.mode = from->mode;
    merged.spread = from->spread;
    merged.warm_mibps = from->warm_mibps;
    db_attributes_put(db, stream->id, &merged);
    db_stream_put(db, stream);
    note_use(db, settings);
}
