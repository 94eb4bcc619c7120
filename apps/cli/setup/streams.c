/* Streams, and their consumers with enhanced fan-out. */
#include <string.h>

#include "apps/analytics/definition/calls.h"
#include "apps/cli/setup/kinds.h"
#include "base/array.h"
#include "base/clock.h"
#include "base/dev_cluster.h"
#include "base/stream_name.h"
#include "client/admin/admin.h"
#include "client/admin/stream_details.h"
#include "lib/archive/row.h"
#include "lib/kafka_topic/settings.h"
#include "lib/setting/stream.h"

enum { SETTLE_POLL_MS = 100, STREAM_SHARDS_MAX = 10000 };

struct stream_row {
    const Weir__StreamInfo *info;
    uint32_t open_shards;
};

enum weir_status setup_metadata(struct setup *setup, const Weir__MetadataUpdate **out,
                                struct weir_error *error)
{
    Weir__GetMetadata request = WEIR__GET_METADATA__INIT;
    struct admin_read read = {RPC_GET_METADATA, &request.base, &weir__metadata_update__descriptor,
                              &setup->arena, NULL};
    enum weir_status status = WEIR_OK;
    if (setup->shared[SETUP_STREAMS] == NULL) {
        status = admin_read(setup->program->client, &read, setup->program->timeout_ms, error);
        setup->shared[SETUP_STREAMS] = status == WEIR_OK ? read.reply : NULL;
    }
    *out = setup->shared[SETUP_STREAMS];
    return status;
}

bool setup_is_dev(struct setup *setup)
{
    const Weir__MetadataUpdate *all = NULL;
    return setup_metadata(setup, &all, &(struct weir_error){0}) == WEIR_OK &&
           all->cluster.len == CLUSTER_ID_BYTES && is_dev_cluster(all->cluster.data);
}

static int compare_stream_rows(const void *a, const void *b)
{
    const struct stream_row *left = a, *right = b;
    return (left->info->id > right->info->id) - (left->info->id < right->info->id);
}

static enum weir_status list_streams(struct setup *setup, const struct setup_resource *parent,
                                     struct weir_error *error)
{
    const Weir__MetadataUpdate *all = NULL;
    enum weir_status status = setup_metadata(setup, &all, error);
    (void)parent;
    if (status != WEIR_OK) {
        return status;
    }
    struct stream_row *rows = setup_take(setup, (all->n_streams + 1) * sizeof(*rows));
    for (size_t i = 0; i < all->n_streams; i++) {
        rows[i].info = all->streams[i];
    }
    array_sort(rows, all->n_streams, sizeof(*rows), compare_stream_rows);
    for (size_t i = 0; i < all->n_shards; i++) {
        ARRAY_SEARCH(size_t, at, all->n_streams, rows[at].info->id < all->shards[i]->stream);
        rows[at].open_shards += admin_shard_is_open(all->shards[i]);
    }
    for (size_t i = 0; i < all->n_streams; i++) {
        const Weir__StreamInfo *info = rows[i].info;
        if (!stream_is_internal(info->name) && !info->attributes->for_firehose &&
            (enum weir_stream_state)info->state != WEIR_STREAM_DELETING) {
            (void)setup_add_found(setup, SETUP_STREAMS, info->name, &rows[i]);
        }
    }
    return WEIR_OK;
}

void setup_show_tags(struct setup *setup, struct setup_resource *found, Weir__Tag *const *tags,
                     size_t count)
{
    for (size_t i = 0; i < count; i++) {
        (void)setup_put_member(setup, found, "tags", tags[i]->key, tags[i]->value);
    }
}

static void put_setting(struct setup *setup, struct setup_resource *resource,
                        const struct stream_setting *setting, const char *text)
{
    char fallback[SETTING_TEXT_BYTES];
    status_ignore(
        stream_setting_canonical(setting, setting->row.fallback, fallback, &(struct error){0}),
        "a default is valid");
    setup_put(setup, resource, setting->row.name, text != NULL ? text : fallback, fallback);
}

/* These two are the stream's retention and retention-size. */
static bool is_kafka_retention(const char *name)
{
    return strcmp(name, "retention.ms") == 0 || strcmp(name, "retention.bytes") == 0;
}

static void show_stream(struct setup *setup, struct setup_resource *found)
{
    const struct stream_row *row = found->row;
    const Weir__StreamAttributes *a = row->info->attributes;
    char text[SETTING_TEXT_BYTES];
    if (a->mode != WEIR__STREAM_MODE__STREAM_ON_DEMAND || setup->path != NULL) {
        setup_put(setup, found, "shards", setup_format(setup, "%u", row->open_shards), NULL);
    }
    for (size_t i = 0; i < STREAM_SETTING_COUNT; i++) {
        stream_setting_text(&stream_settings[i], row->info->retention_hours, a, text);
        put_setting(setup, found, &stream_settings[i], text);
    }
    setup_put(setup, found, "kafka", a->kafka != NULL ? "true" : NULL, NULL);
    for (size_t i = 0; a->kafka != NULL && i < a->kafka->n_settings; i++) {
        const Weir__KafkaSetting *one = a->kafka->settings[i];
        if (!is_kafka_retention(one->name)) {
            (void)setup_put_member(setup, found, "kafka-settings", one->name, one->value);
        }
    }
    if (a->archive_local_s != 0 && !a->archive_is_implied) {
        setup_put(setup, found, "archive",
                  setup_duration(setup, a->archive_local_s * UINT64_C(1000)), NULL);
    } else if (a->archive_local_s == 0) {
        setup_put(setup, found, "archive", "off", a->archive_is_off ? NULL : "off");
    }
    setup_show_tags(setup, found, a->tags, a->n_tags);
}

static const char *cleanup_policy(const struct setup_resource *stream)
{
    const struct setup_entry *entry = setup_entry(stream, "kafka-settings", "cleanup.policy");
    return entry == NULL ? "delete" : entry->value;
}

static bool keeps_all(const struct setup_resource *stream)
{
    return !kafka_list_has(cleanup_policy(stream), bytes_of_string("delete"));
}

static void check_kafka_settings(struct setup *setup, struct setup_resource *wanted)
{
    SETUP_EACH(const struct setup_entry, entry, wanted->entries)
    {
        Weir__KafkaSetting setting = WEIR__KAFKA_SETTING__INIT, *settings = &setting;
        Weir__KafkaChange change = WEIR__KAFKA_CHANGE__INIT;
        struct error why;
        if (strcmp(entry->key, "kafka-settings") != 0) {
            continue;
        }
        setting.name = admin_text(entry->member);
        setting.value = admin_text(entry->value);
        change.set = &settings;
        change.n_set = 1;
        const char *wrong =
            setup_get(wanted, "kafka") == NULL ? "kafka-settings needs kafka: true"
            : is_kafka_retention(entry->member)
                ? "for retention.ms and retention.bytes, use the keys retention and retention-size"
            : kafka_change_check(&change, &why) != STATUS_OK ? why.text
                                                             : NULL;
        if (wrong != NULL) {
            setup_mistake(setup, wanted, entry->key, "%s", wrong);
        }
    }
}

/* More than a year needs the archive or Kafka first. */
static bool is_long_retention(const struct setup_resource *wanted)
{
    return stream_setting_deletes(stream_setting_find("retention"), setup_get(wanted, "retention"),
                                  "365d");
}

static void check_stream(struct setup *setup, struct setup_resource *wanted)
{
    char text[SETTING_TEXT_BYTES];
    struct error why;
    uint64_t number = 0;
    const char *shards = setup_get(wanted, "shards"), *archive = setup_get(wanted, "archive");
    if (keeps_all(wanted) && setup_get(wanted, "retention") == NULL) {
        setup_put(setup, wanted, "retention", "forever", NULL);
    }
    for (size_t i = 0; i < STREAM_SETTING_COUNT; i++) {
        const struct stream_setting *setting = &stream_settings[i];
        const char *given = setup_get(wanted, setting->row.name);
        if (given != NULL && stream_setting_canonical(setting, given, text, &why) != STATUS_OK) {
            setup_mistake(setup, wanted, setting->row.name, "%s", why.text);
        } else {
            put_setting(setup, wanted, setting, given != NULL ? text : NULL);
        }
    }
    if (shards != NULL &&
        args_number(shards, "shards", 1, STREAM_SHARDS_MAX, &number, &why) != STATUS_OK) {
        setup_mistake(setup, wanted, "shards", "%s", why.text);
    } else if (shards != NULL) { /* once an on-demand stream exists, the cluster chooses */
        bool is_chosen =
            wanted->found != NULL && strcmp(setup_get(wanted, "mode"), "on-demand") == 0;
        setup_put(setup, wanted, "shards",
                  is_chosen ? NULL : setup_format(setup, "%u", (unsigned)number), NULL);
    }
    if (archive != NULL && strcmp(archive, "off") != 0) {
        if (args_period(archive, "archive", 3600 * 1000, ARCHIVE_LOCAL_S_MIN * UINT64_C(1000),
                        ARCHIVE_LOCAL_S_MAX * UINT64_C(1000), &number, &why) != STATUS_OK) {
            setup_mistake(setup, wanted, "archive",
                          "%s; it is how long brokers keep records, or off", why.text);
        }
        setup_put(setup, wanted, "archive", setup_duration(setup, (number + 999) / 1000 * 1000),
                  NULL);
    }
    check_kafka_settings(setup, wanted);
    if (!wanted->has_mistake && keeps_all(wanted) &&
        (strcmp(setup_get(wanted, "retention"), "forever") != 0 ||
         !setup_entry(wanted, "retention-size", "")->is_default)) {
        setup_mistake(setup, wanted, "kafka-settings",
                      "a retention needs the cleanup.policy 'compact,delete'");
    }
    if (!wanted->has_mistake && setup_is_dev(setup)) { /* it has no archive */
        setup_put(setup, wanted, "archive", NULL, NULL);
        if (is_long_retention(wanted) && setup_get(wanted, "kafka") == NULL) {
            setup_put(setup, wanted, "retention", "365d", NULL);
        }
    }
}

/* An apply that was interrupted may have left the stream changing, or being deleted. */
static int settle_stream(struct program *program, const struct setup_step *step)
{
    for (uint64_t end_ms = clock_steady_ms() + program->timeout_ms; clock_steady_ms() < end_ms;
         clock_sleep_ms(SETTLE_POLL_MS)) {
        struct weir_stream *stream = NULL;
        bool is_settled = weir_stream_describe(program->client, step->words[0], false,
                                               program->timeout_ms, &stream, NULL) != WEIR_OK ||
                          stream->state == WEIR_STREAM_ACTIVE;
        weir_stream_free(stream);
        if (is_settled) {
            break;
        }
    }
    return EXIT_CODE_OK; /* else the next command says what is wrong */
}

/* So that a stream which an interrupted apply has left half made needs no --accept-loss. In doubt, true. */
static bool has_records(const struct setup *setup, const struct setup_resource *found)
{
    const struct stream_row *row = found == NULL ? NULL : found->row;
    bool has = row != NULL && row->info->shard_count != row->open_shards;
    for (uint32_t shard = 0; row != NULL && !has && shard < row->open_shards; shard++) {
        struct weir_records *first = NULL;
        has = call_read_first(setup->program->client, found->name, shard, 0,
                              setup->program->timeout_ms, &first,
                              &(struct weir_error){0}) != WEIR_OK ||
              first->count > 0 || !first->at_tip;
        weir_records_free(first);
    }
    return has;
}

static void lose_records(struct setup *setup, struct setup_resource *wanted, const char *which)
{
    if (has_records(setup, wanted->found)) {
        setup_lose(setup, wanted, which);
    }
}

static void change_kafka(struct setup *setup, struct setup_resource *wanted)
{
    if (setup_changed(wanted, "kafka") == NULL && setup_changed(wanted, "kafka-settings") == NULL) {
        return;
    }
    bool is_on = setup_get(wanted, "kafka") != NULL;
    struct setup_step *step =
        setup_step(setup, wanted, "stream kafka", wanted->name, is_on ? "on" : "off", NULL);
    SETUP_EACH(const struct setup_change, change, is_on ? wanted->changes : NULL)
    {
        if (strcmp(change->key, "kafka-settings") == 0) {
            setup_option(setup, step, change->after != NULL ? "set" : "unset",
                         change->after != NULL
                             ? setup_format(setup, "%s=%s", change->member, change->after)
                             : change->member);
        }
    }
    if (is_on && wanted->found != NULL && keeps_all(wanted->found) && !keeps_all(wanted)) {
        /* Else Kafka's default would hold until the next step. */
        setup_option(setup, step, "set", "retention.ms=-1");
    }
    const struct bytes compact = bytes_of_string("compact");
    if (!is_on) {
        setup_lose(setup, wanted, "the offsets of Kafka's groups");
    } else if (wanted->found != NULL && kafka_list_has(cleanup_policy(wanted), compact) &&
               !kafka_list_has(cleanup_policy(wanted->found), compact)) {
        lose_records(setup, wanted, "each key's replaced records");
    }
}

static void change_stream_archive(struct setup *setup, struct setup_resource *wanted)
{
    const struct setup_change *change = setup_changed(wanted, "archive");
    if (change == NULL) {
        return;
    }
    struct setup_step *step = setup_step(setup, wanted, "stream archive", wanted->name, NULL);
    if (strcmp(change->after, "off") == 0) {
        setup_option(setup, step, "off", NULL);
        setup_option(setup, step, "accept-loss", NULL);
        lose_records(setup, wanted, "its records in the archive");
        return;
    }
    setup_option(setup, step, "local", change->after);
    if (setup_get(wanted, "allow-clear") != NULL) {
        setup_option(setup, step, "allow-clear", NULL);
    }
}

/* Of an existing stream, the settings that have changed, but for `except`. */
static void update_stream(struct setup *setup, struct setup_resource *wanted, const char *except)
{
    struct setup_step *step = NULL;
    SETUP_EACH(const struct setup_change, change, wanted->changes)
    {
        const struct stream_setting *setting = stream_setting_find(change->key);
        if (setting != NULL && strcmp(change->key, except) != 0) {
            step = step != NULL ? step
                                : setup_step(setup, wanted, "stream update", wanted->name, NULL);
            setup_option(setup, step, change->key, change->after);
        }
        if (setting != NULL && stream_setting_deletes(setting, change->before, change->after)) {
            lose_records(setup, wanted,
                         setup_format(setup, "the records beyond its new %s", change->key));
        }
    }
    if (setup_changed(wanted, "shards") != NULL) {
        (void)setup_step(setup, wanted, "stream reshard", wanted->name, setup_get(wanted, "shards"),
                         NULL);
    }
}

/* Settings precede Kafka and the archive, which may need them. But a long retention needs those two,
 * and a topic that keeps all its records takes no retention. */
static void change_stream(struct setup *setup, struct setup_resource *wanted)
{
    struct setup_entry *retention = setup_entry(wanted, "retention", "");
    const char *kept = retention->value;
    bool is_long = is_long_retention(wanted);
    bool ends_keeping = wanted->found != NULL && keeps_all(wanted->found) && !keeps_all(wanted);
    setup_step(setup, wanted, NULL, wanted->name, NULL)->call = settle_stream;
    if (ends_keeping) {
        change_kafka(setup, wanted);
    }
    if (wanted->found == NULL) {
        retention->value = is_long ? "365d" : kept;
        (void)setup_add_command(setup, wanted);
        retention->value = kept;
    } else {
        update_stream(setup, wanted, is_long ? "retention" : "");
    }
    if (!ends_keeping) {
        change_kafka(setup, wanted);
    }
    change_stream_archive(setup, wanted);
    if (is_long && setup_changed(wanted, "retention") != NULL) {
        setup_option(setup, setup_step(setup, wanted, "stream update", wanted->name, NULL),
                     "retention", kept);
    }
    SETUP_EACH(const struct setup_change, change, wanted->changes)
    {
        if (strcmp(change->key, "tags") == 0) {
            (void)setup_step(
                setup, wanted, change->after != NULL ? "stream tag" : "stream untag", wanted->name,
                change->after != NULL ? setup_format(setup, "%s=%s", change->member, change->after)
                                      : change->member,
                NULL);
        }
    }
}

const struct setup_kind setup_streams = {
    "streams",
    "stream",
    "stream create",
    "stream update",
    "stream delete",
    "its records",
    (const struct setup_key[]){{"shards", .use = USE_IF_GIVEN},
                               {"allow-fewer-zones", SHAPE_FLAG, .use = USE_AT_CREATION},
                               {"encryption", .refers = SETUP_KEYS},
                               {"tags", .shape = SHAPE_MAP},
                               {"kafka", .shape = SHAPE_FLAG},
                               {"kafka-settings", .shape = SHAPE_MAP},
                               {"archive", .use = USE_IF_GIVEN},
                               {"allow-clear", SHAPE_FLAG, .use = USE_AT_CREATION},
                               {0}},
    .list = list_streams,
    .show = show_stream,
    .check_name = setup_check_name,
    .check = check_stream,
    .change = change_stream};

/* ---- consumers: applications register theirs too, so none is deleted ---- */

static enum weir_status list_consumers(struct setup *setup, const struct setup_resource *stream,
                                       struct weir_error *error)
{
    const Weir__StreamAttributes *a = ((const struct stream_row *)stream->row)->info->attributes;
    (void)error;
    for (size_t i = 0; i < a->n_consumers; i++) {
        (void)setup_add_found(setup, SETUP_CONSUMERS, a->consumers[i]->name, NULL);
    }
    return WEIR_OK;
}

const struct setup_kind setup_consumers = {"consumers",
                                           "consumer",
                                           "consumer register",
                                           .parent = SETUP_STREAMS,
                                           .list = list_consumers,
                                           .check_name = setup_check_name};
