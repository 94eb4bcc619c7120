#include "apps/cli/stream/settings.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include <weir/identity.h>

#include "apps/cli/common/text.h"
#include "apps/status/group_name.h"
#include "base/shard_metrics.h"
#include "client/admin/stream_details.h"
#include "lib/setting/stream.h"

static uint32_t open_shards(const struct weir_stream *stream)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < stream->shard_count; i++) {
        count += stream->shards[i].takes_records;
    }
    return count;
}

static bool archives_plaintext(const Weir__StreamAttributes *a)
{
    return a->archive_plaintext != WEIR__STREAM_ATTRIBUTES__PLAINTEXT__REFUSED;
}

struct settings_view settings_view_of(struct weir_client *client, const char *stream,
                                      uint32_t timeout_ms)
{
    char resource[sizeof("stream/") + WEIR_STREAM_NAME_BYTES];
    (void)snprintf(resource, sizeof(resource), "stream/%s", stream);
    const struct weir_permission wanted[] = {{"kinesis:ListTagsForStream", resource},
                                             {"kinesis:ListStreamConsumers", resource}};
    struct weir_identity *identity = NULL;
    struct settings_view view = {0};
    if (weir_identity_get(client, wanted, 2, timeout_ms, &identity, NULL) == WEIR_OK) {
        view =
            (struct settings_view){.tags = identity->allowed[0], .consumers = identity->allowed[1]};
        if (weir_sizes_get(client, timeout_ms, &view.sizes, NULL) != WEIR_OK) {
            view.sizes = NULL;
        }
        const struct probe probe = {.client = client, .timeout_ms = timeout_ms};
        struct weir_error error;
        if (groups_read(&probe, GROUP_ACTION(LIST_RECENT), "", &view.arena, &view.groups, &error) !=
            WEIR_OK) {
            view.groups = NULL;
        }
    }
    weir_identity_free(identity);
    return view;
}

void settings_view_release(struct settings_view *view)
{
    weir_sizes_free(view->sizes);
    arena_release(&view->arena);
}

/* The name of a group from *at on that reads the stream, or NULL. */
static const char *next_group(const struct settings_view *view, uint32_t stream, size_t *at)
{
    while (view->groups != NULL && *at < view->groups->n_positions) {
        const Weir__KafkaPositions *positions = view->groups->positions[(*at)++];
        for (size_t t = 0; t < positions->n_topics; t++) {
            if (positions->topics[t]->stream_id == stream) {
                return positions->group->name;
            }
        }
    }
    return NULL;
}

/* ---- text ---- */

static void print_applications(const struct weir_stream *stream, const struct settings_view *view)
{
    const struct weir_sizes *sizes = view->sizes;
    size_t shown = 0, at = 0;
    (void)printf("read by    ");
    for (size_t i = 0; sizes != NULL && i < sizes->lag_count; i++) {
        if (sizes->lags[i].stream == stream->id) {
            (void)printf("%s%s", shown++ > 0 ? ", " : "", sizes->lags[i].application);
        }
    }
    for (const char *name; (name = next_group(view, stream->id, &at)) != NULL;) {
        char label[GROUP_LABEL_BYTES];
        group_label(name, label);
        (void)printf("%s%s (Kafka)", shown++ > 0 ? ", " : "", label);
    }
    (void)puts(sizes == NULL ? "?" : shown == 0 ? "no application" : "");
}

/* Adds a member for each row, or without `json` prints a line. */
static void show_settings(const struct weir_stream *stream, struct json *json)
{
    for (size_t i = 0; i < STREAM_SETTING_COUNT; i++) {
        const char *name = stream_settings[i].row.name;
        char text[SETTING_TEXT_BYTES];
        stream_setting_text(&stream_settings[i], stream->retention_hours,
                            admin_stream_attributes(stream), text);
        if (json != NULL) {
            json_string(json, name, text);
        } else {
            (void)printf("%-11s%-20s%s\n", i == 0 ? "settings" : "", name, text);
        }
    }
}

static void print_lists(const Weir__StreamAttributes *a, struct settings_view view)
{
    (void)printf("consumers  %s", !view.consumers       ? "(needs kinesis:ListStreamConsumers)"
                                  : a->n_consumers == 0 ? "none with enhanced fan-out"
                                                        : "");
    for (size_t i = 0; view.consumers && i < a->n_consumers; i++) {
        (void)printf("%s%s", i > 0 ? ", " : "", a->consumers[i]->name);
    }
    (void)printf("\ntags       %s", !view.tags       ? "(needs kinesis:ListTagsForStream)"
                                    : a->n_tags == 0 ? "none"
                                                     : "");
    for (size_t i = 0; view.tags && i < a->n_tags; i++) {
        (void)printf("%s%s=%s", i > 0 ? ", " : "", a->tags[i]->key, a->tags[i]->value);
    }
    (void)printf("\n");
}

void stream_settings_print(const struct weir_stream *stream, struct settings_view view)
{
    const Weir__StreamAttributes *a = admin_stream_attributes(stream);
    char created[TEXT_TIME_BYTES], local[TEXT_DURATION_BYTES];
    text_time(stream->created_ms, created);
    (void)printf("stream     %s\nstate      %s\nshards     %u\n", stream->name,
                 weir_stream_state_name(stream->state), open_shards(stream));
    show_settings(stream, NULL);
    if (a->archive_local_s != 0) {
        text_duration((uint64_t)a->archive_local_s * 1000, local);
        (void)printf("archived   yes; brokers keep the last %s\nplaintext  %s in the archive\n",
                     local, archives_plaintext(a) ? "allowed" : "not allowed");
    } else {
        (void)printf("archived   no\n");
    }
    stream_kafka_print(stream);
    print_applications(stream, &view);
    print_lists(a, view);
    (void)printf("created    %s\nmetadata   version %" PRIu64 "\n\n", created, stream->version);
}

/* ---- JSON ---- */

void stream_limits_show(const struct weir_stream *stream, struct json *json)
{
    for (size_t i = 0; i < STREAM_SETTING_COUNT; i++) {
        const struct stream_setting *setting = &stream_settings[i];
        if (stream_setting_kind(setting) != WEIR__STREAM_CONTROL__KIND_STREAM_LIMITS) {
            continue;
        }
        const char *name = strchr(setting->stored, '.') + 1;
        uint64_t value = stream_setting_value(setting, 0, admin_stream_attributes(stream));
        char text[SETTING_TEXT_BYTES];
        setting_write(&setting->row, value, text);
        bool is_word = value == WEIR_CLUSTER_LIMIT || value == WEIR_NO_LIMIT;
        if (json == NULL) {
            (void)printf("%-20s %s%s\n", name, text, is_word ? "" : "/s");
        } else if (is_word) {
            json_string(json, name, text);
        } else {
            json_number(json, name, value);
        }
    }
}

static void write_lists(struct json *json, const Weir__StreamAttributes *a,
                        struct settings_view view)
{
    json_array_begin(json, "shard_metrics");
    for (int i = 0; i < SHARD_METRICS; i++) {
        if ((a->monitoring >> i & 1) != 0) {
            json_string(json, NULL, shard_metric_names[i]);
        }
    }
    json_array_end(json);
    if (view.consumers) {
        json_array_begin(json, "consumers");
        for (size_t i = 0; i < a->n_consumers; i++) {
            json_string(json, NULL, a->consumers[i]->name);
        }
        json_array_end(json);
    } else {
        json_null(json, "consumers");
    }
    if (!view.tags) {
        json_null(json, "tags");
        return;
    }
    json_object_begin(json, "tags");
    for (size_t i = 0; i < a->n_tags; i++) {
        json_key(json, bytes_of_string(a->tags[i]->key));
        json_string(json, NULL, a->tags[i]->value);
    }
    json_object_end(json);
}

static void write_applications(struct json *json, const struct weir_stream *stream,
                               const struct weir_sizes *sizes)
{
    if (sizes == NULL) {
        json_null(json, "applications");
        return;
    }
    json_array_begin(json, "applications");
    for (size_t i = 0; i < sizes->lag_count; i++) {
        if (sizes->lags[i].stream == stream->id) {
            json_string(json, NULL, sizes->lags[i].application);
        }
    }
    json_array_end(json);
}

void stream_settings_write(struct json *json, const struct weir_stream *stream,
                           struct settings_view view)
{
    const Weir__StreamAttributes *a = admin_stream_attributes(stream);
    json_number(json, "open_shard_count", open_shards(stream));
    json_object_begin(json, "settings");
    show_settings(stream, json);
    json_object_end(json);
    /* Scripts read these members. A new setting needs none. */
    if (a->retention_mib != 0) {
        json_number(json, "retention_bytes", (uint64_t)a->retention_mib << 20);
    } else {
        json_null(json, "retention_bytes");
    }
    json_bool(json, "archived", a->archive_local_s != 0);
    if (a->archive_local_s != 0) {
        json_number(json, "archive_local_s", a->archive_local_s);
        json_bool(json, "archive_plaintext", archives_plaintext(a));
    }
    json_string(json, "mode",
                a->mode == WEIR__STREAM_MODE__STREAM_ON_DEMAND ? "on-demand" : "provisioned");
    json_bool(json, "is_kafka_topic", a->kafka != NULL);
    stream_kafka_write(json, stream);
    json_number(json, "warm_mibps", a->warm_mibps);
    json_string(json, "record_distribution", a->spread ? "AUTO" : "USER_PARTITION_KEY");
    json_number(json, "max_record_kib",
                stream_setting_value(stream_setting_find("record-size"), 0, a));
    if (a->encrypted) {
        json_string(json, "encryption_key", a->key_id);
    } else {
        json_null(json, "encryption_key");
    }
    json_object_begin(json, "limits");
    stream_limits_show(stream, json);
    json_object_end(json);
    write_applications(json, stream, view.sizes);
    if (a->kafka != NULL && view.groups != NULL) {
        size_t at = 0;
        json_array_begin(json, "kafka_groups");
        for (const char *name; (name = next_group(&view, stream->id, &at)) != NULL;) {
            json_string(json, NULL, name);
        }
        json_array_end(json);
    }
    write_lists(json, a, view);
}
