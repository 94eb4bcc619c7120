#include "lib/kafka_topic/settings.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/minmax.h"
#include "lib/archive/row.h"

#define POLICY     "cleanup.policy"
#define ERASURE    "max.compaction.lag.ms"
#define PLAIN      "max.decompressed.message.bytes"
#define MESSAGE    "max.message.bytes"
#define AFTER      "message.timestamp.after.max.ms"
#define BEFORE     "message.timestamp.before.max.ms"
#define APART      "message.timestamp.difference.max.ms"
#define TIMESTAMP  "message.timestamp.type"
#define BY_SIZE    "retention.bytes"
#define BY_TIME    "retention.ms"
#define TOMBSTONES "delete.retention.ms"
#define DIRTY      "min.cleanable.dirty.ratio"
#define YOUNG      "min.compaction.lag.ms"
#define ROLL_BYTES "segment.bytes"
#define ROLL_MS    "segment.ms"
#define UNLIMITED  "9223372036854775807"

enum { HOUR_MS = 3600 * 1000, MIB = 1024 * 1024 };

#define SETTING(topic, broker, value, ...)                             \
    {                                                                  \
        .name = (topic), .broker_name = (broker), .fallback = (value), \
        .type = KAFKA_SETTING_##__VA_ARGS__                            \
    }

/* Only those with a macro for their name have an effect. */
/* clang-format off */
const struct kafka_setting kafka_settings[] = {
    SETTING(POLICY, "log.cleanup.policy", "delete", LIST, .choices = "compact, delete"),
    SETTING("compression.gzip.level", NULL, "-1", INT, .least = -1, .most = 9),
    SETTING("compression.lz4.level", NULL, "9", INT, .least = 1, .most = 17),
    SETTING("compression.type", "compression.type", "producer", STRING,
            .choices = "producer, uncompressed, gzip, snappy, lz4, zstd"),
    SETTING("compression.zstd.level", NULL, "3", INT, .least = -131072, .most = 22),
    SETTING(TOMBSTONES, "log.cleaner.delete.retention.ms", "86400000", LONG),
    SETTING("errors.deadletterqueue.group.enable", NULL, "false", BOOLEAN),
    SETTING("file.delete.delay.ms", NULL, "60000", LONG),
    SETTING("flush.messages", NULL, "1", LONG, .least = 1),
    SETTING("flush.ms", NULL, "0", LONG),
    SETTING("follower.replication.throttled.replicas", NULL, "", LIST),
    SETTING("index.interval.bytes", NULL, "4096", INT),
    SETTING("leader.replication.throttled.replicas", NULL, "", LIST),
    SETTING("local.retention.bytes", NULL, "-2", LONG, .least = -2),
    SETTING("local.retention.ms", NULL, "-2", LONG, .least = -2),
    SETTING(ERASURE, NULL, UNLIMITED, LONG, .least = 1),
    SETTING(PLAIN, NULL, "2147483639", INT, .least = 1, .most = 2147483639),
    SETTING(MESSAGE, "message.max.bytes", "1048588", INT),
    SETTING("message.downconversion.enable", NULL, "false", BOOLEAN),
    SETTING("message.format.version", NULL, "3.0-IV1", STRING),
    SETTING(AFTER, "log.message.timestamp.after.max.ms", "3600000", LONG),
    SETTING(BEFORE, NULL, UNLIMITED, LONG),
    SETTING(APART, NULL, UNLIMITED, LONG),
    SETTING(TIMESTAMP, "log.message.timestamp.type", "CreateTime", STRING,
            .choices = "CreateTime, LogAppendTime"),
    SETTING(DIRTY, NULL, "0.5", DOUBLE),
    SETTING(YOUNG, NULL, "0", LONG),
    SETTING("min.insync.replicas", "min.insync.replicas", "2", INT, .least = 1),
    SETTING("preallocate", NULL, "false", BOOLEAN),
    SETTING("remote.copy.lag.bytes", NULL, "-1", LONG, .least = -1),
    SETTING("remote.copy.lag.ms", NULL, "0", LONG, .least = -1),
    SETTING("remote.log.copy.disable", NULL, "false", BOOLEAN),
    SETTING("remote.log.delete.on.disable", NULL, "false", BOOLEAN),
    SETTING("remote.storage.enable", NULL, "false", BOOLEAN),
    SETTING(BY_SIZE, "log.retention.bytes", "-1", LONG, .least = INT64_MIN),
    SETTING(BY_TIME, "log.retention.ms", "604800000", LONG, .least = -1),
    SETTING(ROLL_BYTES, "log.segment.bytes", "1073741824", INT, .least = 14),
    SETTING("segment.index.bytes", NULL, "10485760", INT, .least = 4),
    SETTING("segment.jitter.ms", NULL, "0", LONG),
    SETTING(ROLL_MS, "log.roll.ms", "604800000", LONG, .least = 1),
    SETTING("unclean.leader.election.enable", "unclean.leader.election.enable", "false", BOOLEAN),
};
/* clang-format on */
const size_t kafka_setting_count = sizeof(kafka_settings) / sizeof(kafka_settings[0]);

const struct kafka_setting *kafka_setting_find(struct bytes name)
{
    for (size_t i = 0; i < kafka_setting_count; i++) {
        if (bytes_equal(name, bytes_of_string(kafka_settings[i].name))) {
            return &kafka_settings[i];
        }
    }
    return NULL;
}

/* ---- values ---- */

struct bytes kafka_list_take(struct bytes *list)
{
    const uint8_t *comma = list->size == 0 ? NULL : memchr(list->data, ',', list->size);
    struct bytes item =
        bytes_of(list->data, comma == NULL ? list->size : (size_t)(comma - list->data));
    *list = comma == NULL ? (struct bytes){0} : bytes_of(comma + 1, list->size - item.size - 1);
    while (item.size > 0 && item.data[0] == ' ') {
        item = bytes_of(item.data + 1, item.size - 1);
    }
    while (item.size > 0 && item.data[item.size - 1] == ' ') {
        item.size--;
    }
    return item;
}

bool kafka_list_has(const char *list, struct bytes item)
{
    for (struct bytes rest = bytes_of_string(list); rest.size > 0;) {
        if (bytes_equal(kafka_list_take(&rest), item)) {
            return true;
        }
    }
    return false;
}

static bool parse_number(const char *text, int64_t *out)
{
    char *end;
    errno = 0;
    *out = strtoll(text, &end, 10);
    return errno == 0 && end != text && end[strspn(end, " ")] == '\0';
}

static int64_t number_of(const char *text)
{
    int64_t number;
    return parse_number(text, &number) ? number : -1;
}

static bool has_only_choices(const struct kafka_setting *setting, const char *value)
{
    struct bytes rest = bytes_of_string(value);
    bool is_good = setting->type == KAFKA_SETTING_LIST || strchr(value, ',') == NULL;
    if (setting->type == KAFKA_SETTING_LIST && rest.size == 0) {
        return true;
    }
    do {
        is_good = is_good && kafka_list_has(setting->choices, kafka_list_take(&rest));
    } while (is_good && rest.size > 0);
    return is_good;
}

NODISCARD static enum status check_value(const struct kafka_setting *s, const char *value,
                                         struct error *error)
{
    int64_t number;
    int64_t most = s->most != 0 ? s->most : s->type == KAFKA_SETTING_INT ? INT32_MAX : INT64_MAX;
    char *end;
    char reason[128] = "";
    if (strlen(value) > KAFKA_SETTING_VALUE_MAX) {
        (void)snprintf(reason, sizeof(reason), "it is longer than %d bytes",
                       KAFKA_SETTING_VALUE_MAX);
    } else if (s->choices != NULL && !has_only_choices(s, value)) {
        (void)snprintf(reason, sizeof(reason), "the choices are %s", s->choices);
    } else if (s->type == KAFKA_SETTING_BOOLEAN && strcasecmp(value, "true") != 0 &&
               strcasecmp(value, "false") != 0) {
        (void)snprintf(reason, sizeof(reason), "it must be true or false");
    } else if (s->type == KAFKA_SETTING_DOUBLE) {
        double ratio = strtod(value, &end);
        if (end == value || *end != '\0' || !(ratio >= 0 && ratio <= 1)) {
            (void)snprintf(reason, sizeof(reason), "it must be a number from 0 to 1");
        }
    } else if ((s->type == KAFKA_SETTING_INT || s->type == KAFKA_SETTING_LONG) &&
               (!parse_number(value, &number) || number < s->least || number > most)) {
        (void)snprintf(reason, sizeof(reason),
                       "it must be a whole number from %" PRId64 " to %" PRId64, s->least, most);
    }
    return reason[0] == '\0' ? STATUS_OK
                             : error_set(error, STATUS_INVALID, "Invalid value '%.40s' for %s: %s.",
                                         value, s->name, reason);
}

enum status kafka_change_check(const Weir__KafkaChange *change, struct error *error)
{
    uint64_t seen = 0;
    static_assert(sizeof(kafka_settings) / sizeof(kafka_settings[0]) <= 64, "a bit for each");
    for (size_t i = 0; i < change->n_set + change->n_remove; i++) {
        bool sets = i < change->n_set;
        const char *name = sets ? change->set[i]->name : change->remove[i - change->n_set];
        const struct kafka_setting *setting = kafka_setting_find(bytes_of_string(name));
        if (setting == NULL) {
            return error_set(error, STATUS_INVALID, "Unknown topic config name: %.100s", name);
        }
        uint64_t bit = UINT64_C(1) << (setting - kafka_settings);
        if ((seen & bit) != 0) {
            return error_set(error, STATUS_INVALID, "The setting %s is named twice.", name);
        }
        seen |= bit;
        if (sets && check_value(setting, change->set[i]->value, error) != STATUS_OK) {
            return STATUS_INVALID;
        }
    }
    return STATUS_OK;
}

/* ---- effects ---- */

static const char *find_value(Weir__KafkaSetting *const *settings, size_t count, const char *name)
{
    for (size_t i = 0; i < count; i++) {
        if (strcmp(settings[i]->name, name) == 0) {
            return settings[i]->value;
        }
    }
    return NULL;
}

static const char *stored_value(const Weir__StreamAttributes *stream, const char *name)
{
    const Weir__KafkaTopic *topic = stream->kafka;
    return topic == NULL ? NULL : find_value(topic->settings, topic->n_settings, name);
}

static bool is_named(const Weir__KafkaChange *change, const char *name)
{
    bool is_removed = false;
    for (size_t i = 0; i < change->n_remove; i++) {
        is_removed = is_removed || strcmp(change->remove[i], name) == 0;
    }
    return is_removed || find_value(change->set, change->n_set, name) != NULL;
}

static const char *value_after(const Weir__StreamAttributes *stream,
                               const Weir__KafkaChange *change, const char *name)
{
    const char *value = is_named(change, name) ? find_value(change->set, change->n_set, name)
                                               : stored_value(stream, name);
    return value != NULL ? value : kafka_setting_find(bytes_of_string(name))->fallback;
}

enum status kafka_change_check_erasure(const Weir__StreamAttributes *stream,
                                       const Weir__KafkaChange *change, struct error *error)
{
    const char *lag = value_after(stream, change, ERASURE);
    if (number_of(lag) != INT64_MAX &&
        kafka_list_has(value_after(stream, change, POLICY), bytes_of_string("compact"))) {
        return error_set(
            error, STATUS_INVALID,
            "With cleanup.policy=compact, " ERASURE "=%.40s promises that old values "
            "are erased. That begins when the cluster's upgrade is finished: see weirctl upgrade check.",
            lag);
    }
    return STATUS_OK;
}

static const char *topic_value(const Weir__KafkaTopic *topic, const char *name)
{
    const char *value = find_value(topic->settings, topic->n_settings, name);
    return value != NULL ? value : kafka_setting_find(bytes_of_string(name))->fallback;
}

struct kafka_compaction kafka_compaction_of(const Weir__KafkaTopic *topic)
{
    if (topic == NULL || !topic->compacts) {
        return (struct kafka_compaction){0};
    }
    return (struct kafka_compaction){
        .is_on = true,
        .dirty_ratio = strtod(topic_value(topic, DIRTY), NULL),
        .min_lag_ms = (uint64_t)number_of(topic_value(topic, YOUNG)),
        .max_lag_ms = (uint64_t)number_of(topic_value(topic, ERASURE)),
        .segment_ms = (uint64_t)number_of(topic_value(topic, ROLL_MS)),
        .segment_bytes = (uint64_t)number_of(topic_value(topic, ROLL_BYTES)),
        .delete_retention_ms = (uint64_t)number_of(topic_value(topic, TOMBSTONES))};
}

bool kafka_compaction_is_withheld(const Weir__KafkaTopic *topic)
{
    return topic != NULL && !topic->compacts &&
           kafka_list_has(topic_value(topic, POLICY), bytes_of_string("compact"));
}

/* Setting cleanup.policy=compact again asks for nothing, because MirrorMaker repeats it. */
static bool compacts_after(const Weir__StreamAttributes *stream, const Weir__KafkaChange *change)
{
    return kafka_list_has(value_after(stream, change, POLICY), bytes_of_string("compact")) &&
           (!kafka_compaction_is_withheld(stream->kafka) || change->starts_compaction ||
            (is_named(change, ERASURE) &&
             number_of(value_after(stream, change, ERASURE)) != INT64_MAX));
}

struct kafka_admission kafka_admission_of(const Weir__KafkaTopic *topic)
{
    int64_t apart = INT64_MAX, after = -1, before = -1;
    struct kafka_admission out = {.record_bytes = INT64_MAX, .needs_keys = topic->keeps_all};
    for (size_t i = 0; i < topic->n_settings; i++) {
        const char *name = topic->settings[i]->name, *value = topic->settings[i]->value;
        int64_t *number = strcmp(name, AFTER) == 0    ? &after
                          : strcmp(name, BEFORE) == 0 ? &before
                          : strcmp(name, APART) == 0  ? &apart
                          : strcmp(name, PLAIN) == 0  ? &out.record_bytes
                                                      : NULL;
        if (number != NULL) {
            *number = number_of(value);
        } else if (strcmp(name, POLICY) == 0 && value[0] == '\0') {
            out.needs_keys = false;
        }
    }
    /* As in Kafka 3.6, the older setting stands in for the two newer ones. */
    out.after_ms = after >= 0 ? after : apart != INT64_MAX ? apart : HOUR_MS;
    out.before_ms = before >= 0 ? before : apart;
    return out;
}

/* Both round up, so that nothing goes earlier than it would in Kafka. */
static uint32_t hours_of(const char *text)
{
    int64_t ms = number_of(text);
    return ms < 0 ? ARCHIVE_RETENTION_FOREVER
                  : (uint32_t)min_u64(max_u64(1, ((uint64_t)ms + HOUR_MS - 1) / HOUR_MS),
                                      ARCHIVE_RETENTION_FOREVER);
}

static uint32_t mib_of(const char *text)
{
    int64_t bytes = number_of(text);
    uint64_t mib = bytes < 0 ? 0 : max_u64(1, ((uint64_t)bytes + MIB - 1) / MIB);
    return mib > UINT32_MAX ? 0 : (uint32_t)mib;
}

struct kafka_effects kafka_effects_of(const Weir__StreamAttributes *stream, uint32_t hours,
                                      const Weir__KafkaChange *change)
{
    bool kept_all = stream->kafka != NULL && stream->kafka->keeps_all;
    struct kafka_effects after = {
        .retention_hours = hours,
        .retention_mib = stream->retention_mib,
        .max_message_bytes = (uint32_t)number_of(value_after(stream, change, MESSAGE)),
        .log_append_time = kafka_list_has(value_after(stream, change, TIMESTAMP),
                                          bytes_of_string("LogAppendTime")),
        .compacts = compacts_after(stream, change),
        .keeps_all =
            !kafka_list_has(value_after(stream, change, POLICY), bytes_of_string("delete")),
    };
    if (after.keeps_all) {
        after.retention_hours = ARCHIVE_RETENTION_FOREVER;
        after.retention_mib = 0;
        return after;
    }
    if (kept_all || is_named(change, BY_TIME)) {
        after.retention_hours = hours_of(value_after(stream, change, BY_TIME));
    }
    if (kept_all || is_named(change, BY_SIZE)) {
        after.retention_mib = mib_of(value_after(stream, change, BY_SIZE));
    }
    return after;
}

static const char *value_now(const Weir__StreamAttributes *stream, uint32_t hours, const char *name,
                             char number[KAFKA_SETTING_NUMBER_BYTES])
{
    const struct kafka_setting *setting = kafka_setting_find(bytes_of_string(name));
    const char *value = kafka_setting_value(setting, stream, hours, number);
    return value != NULL ? value : setting->fallback;
}

/* This counts even while "compact" suspends them. Otherwise retention.ms=1 and cleanup.policy=delete,
 * sent together, could each look harmless. */
static bool lowers_retention(const Weir__StreamAttributes *stream, uint32_t hours,
                             const Weir__KafkaChange *change)
{
    char number[KAFKA_SETTING_NUMBER_BYTES];
    return (is_named(change, BY_TIME) && hours_of(value_after(stream, change, BY_TIME)) <
                                             hours_of(value_now(stream, hours, BY_TIME, number))) ||
           (is_named(change, BY_SIZE) && mib_of(value_after(stream, change, BY_SIZE)) - 1 <
                                             mib_of(value_now(stream, hours, BY_SIZE, number)) - 1);
}

unsigned kafka_change_needs(const Weir__StreamAttributes *stream, uint32_t hours,
                            const Weir__KafkaChange *change)
{
    const struct kafka_effects after = kafka_effects_of(stream, hours, change);
    uint32_t size = stream->retention_mib - 1,
             size_after = after.retention_mib - 1; /* none is most */
    size_t of_retention =
        (size_t)is_named(change, BY_TIME) + is_named(change, BY_SIZE) + is_named(change, POLICY);
    size_t others = change->n_set + change->n_remove - of_retention - is_named(change, MESSAGE);
    unsigned needs = is_named(change, MESSAGE) ? KAFKA_NEEDS_RECORD_SIZE : 0;
    if (after.retention_hours < hours || size_after < size ||
        lowers_retention(stream, hours, change)) {
        needs |= KAFKA_NEEDS_SHORTER;
    }
    if (after.retention_hours > hours || size_after > size ||
        (of_retention > 0 && (needs & KAFKA_NEEDS_SHORTER) == 0)) {
        needs |= KAFKA_NEEDS_LONGER;
    }
    if (after.compacts && stream->kafka != NULL && !stream->kafka->compacts) {
        needs |= KAFKA_NEEDS_SHORTER; /* it removes records */
    }
    bool switches = stream->kafka == NULL || change->action == WEIR__KAFKA_CHANGE__ACTION__OFF;
    return switches || others > 0 || needs == 0 ? needs | KAFKA_NEEDS_MODE : needs;
}

const char *kafka_setting_value(const struct kafka_setting *setting,
                                const Weir__StreamAttributes *stream, uint32_t hours,
                                char number[KAFKA_SETTING_NUMBER_BYTES])
{
    const char *stored = stored_value(stream, setting->name);
    const char *claimed = stored != NULL ? stored : setting->fallback;
    int64_t actual;
    if (stream->kafka != NULL && stream->kafka->keeps_all) {
        return stored; /* as in Kafka, its retention settings wait for the policy "delete" */
    }
    if (strcmp(setting->name, BY_TIME) == 0 &&
        (hours_of(claimed) != hours || (uint64_t)number_of(claimed) < HOUR_MS)) {
        actual = hours == ARCHIVE_RETENTION_FOREVER ? -1 : (int64_t)hours * HOUR_MS;
    } else if (strcmp(setting->name, BY_SIZE) == 0 && mib_of(claimed) != stream->retention_mib) {
        actual = stream->retention_mib == 0 ? -1 : (int64_t)stream->retention_mib * MIB;
    } else {
        return stored;
    }
    (void)snprintf(number, KAFKA_SETTING_NUMBER_BYTES, "%" PRId64, actual);
    return number;
}
