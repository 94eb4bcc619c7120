/* One change of a stream beside its shards. All rules are checked on copies of the rows; only a
 * change that is allowed stores them. */
#include "controller/state/command/stream_control.h"
#include "proto/schema/archive_rules.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "base/stream_name.h"
#include "controller/state/command/archive.h"
#include "controller/state/command/kafka_topic.h"
#include "controller/state/command/reshard.h"
#include "controller/state/command/teams.h"
#include "controller/state/db/indexes.h"
#include "lib/setting/stream.h"
#include "lib/team/stream_limits.h"
#include "proto/schema/cluster_limits.h"

bool control_refuse_state(struct control *c, enum db_stream_state state)
{
    static const char *const names[] = {
        [DB_STREAM_CREATING] = "CREATING",
        [DB_STREAM_ACTIVE] = "ACTIVE",
        [DB_STREAM_DELETING] = "DELETING",
        [DB_STREAM_UPDATING] = "UPDATING",
    };
    command_refuse(c->result, STATUS_IN_USE,
                   "Stream %s under account %s not ACTIVE, instead in state %s", c->stream.name,
                   settings_account(c->settings), names[state]);
    return false;
}

static bool needs_active(struct control *c)
{
    return c->stream.state == DB_STREAM_ACTIVE || control_refuse_state(c, c->stream.state);
}

bool control_begin_update(struct control *c)
{
    c->stream.state = DB_STREAM_UPDATING;
    c->attributes->updating = ++c->attributes->change;
    c->stream_changed = true;
    return true;
}

bool control_no_memory(struct control *c)
{
    c->result->status = STATUS_NO_MEMORY;
    return false;
}

uint32_t control_limit(uint32_t setting, uint32_t fallback)
{
    return setting == 0 ? fallback : setting;
}

/* ---- one function per kind: true when the rows are to be stored ---- */

static bool change_retention(struct control *c)
{
    const Weir__StreamControl__Retention *in = c->in->retention;
    uint32_t now = c->stream.retention_hours;
    if (!needs_active(c) || kafka_topic_keeps_all(c->stream.name, c->attributes, c->result)) {
        return false;
    }
    if (in->hours < COMMAND_RETENTION_HOURS || in->hours > COMMAND_RETENTION_HOURS_MAX) {
        bool low = in->hours < COMMAND_RETENTION_HOURS;
        command_refuse(c->result, STATUS_INVALID,
                       "%s allowed retention period is %d hours. Requested retention period (%u "
                       "hours) is too %s.",
                       low ? "Minimum" : "Maximum",
                       low ? COMMAND_RETENTION_HOURS : COMMAND_RETENTION_HOURS_MAX, in->hours,
                       low ? "short" : "long");
        return false;
    }
    bool shrinks = in->hours<now, grows = in->hours> now;
    if ((shrinks && in->direction == WEIR__STREAM_CONTROL__DIRECTION__INCREASE) ||
        (grows && in->direction == WEIR__STREAM_CONTROL__DIRECTION__DECREASE)) {
        command_refuse(c->result, STATUS_INVALID,
                       "Requested retention period (%u hours) for stream %s can not be %s than "
                       "existing retention period (%u hours). Use %sRetentionPeriod API.",
                       in->hours, c->stream.name, shrinks ? "shorter" : "longer", now,
                       shrinks ? "Decrease" : "Increase");
        return false;
    }
    (void)control_note_retention(c->db, &c->stream, c->attributes, in->hours);
    c->stream.retention_hours = in->hours;
    return in->hours == now || control_begin_update(c);
}

static bool may_retain_by_size(struct control *c, uint64_t mib)
{
    if (mib != 0 && kafka_topic_keeps_all(c->stream.name, c->attributes, c->result)) {
        return false;
    }
    if (stream_is_internal(c->stream.name)) {
        command_refuse(c->result, STATUS_INVALID,
                       "Stream %s is one of Weir's own, which need all their records.",
                       c->stream.name);
        return false;
    }
    if (mib != 0 && archive_forbids_size(c->attributes)) {
        command_refuse(c->result, STATUS_INVALID,
                       "Stream %s is archived, so it cannot be retained by size. To bound what "
                       "brokers hold, use weirctl stream archive --local.",
                       c->stream.name);
        return false;
    }
    return true;
}

static bool change_monitoring(struct control *c)
{
    const Weir__StreamControl__Monitoring *in = c->in->monitoring;
    if (!needs_active(c)) {
        return false;
    }
    uint32_t wanted = (c->attributes->monitoring | (in->enable & MONITORING_ALL)) & ~in->disable;
    if (wanted == c->attributes->monitoring) {
        return true;
    }
    c->attributes->monitoring = wanted;
    return control_begin_update(c);
}

bool control_may_be_on_demand(struct control *c)
{
    uint32_t limit = cluster_limits(c->settings).on_demand_stream_limit;
    uint32_t count = db_streams_on_demand(c->db);
    if (limit != UINT32_MAX && count >= limit) {
        command_refuse(c->result, STATUS_LIMIT,
                       "Account %s has %u on-demand streams, as many as its limit of %u allows. "
                       "Raise it with weirctl cluster limits --on-demand-streams.",
                       settings_account(c->settings), count, limit);
        return false;
    }
    return true;
}

bool control_warm_is_good(struct control *c, Weir__StreamMode mode, uint32_t mibps)
{
    if (mode != WEIR__STREAM_MODE__STREAM_ON_DEMAND) {
        command_refuse(c->result, STATUS_VALIDATION,
                       "Warm throughput is for streams in ON_DEMAND mode only.");
    } else if (c->settings->commitment == WEIR__COMMITMENT__COMMITMENT_DISABLED) {
        command_refuse(c->result, STATUS_VALIDATION,
                       "Warm throughput needs the minimum throughput billing commitment of the "
                       "account (UpdateAccountSettings).");
    } else if (mibps > COMMAND_WARM_MIBPS_MAX) {
        command_refuse(c->result, STATUS_INVALID, "Warm throughput is at most %d MiB/s.",
                       COMMAND_WARM_MIBPS_MAX);
    } else {
        return true;
    }
    return false;
}

bool control_count_change(struct control *c, uint32_t limit, uint64_t **times, size_t *count,
                          const char *what)
{
    *count = times_within_day(*times, *count, c->now_ms);
    if (limit != UINT32_MAX && *count >= limit) {
        command_refuse(
            c->result, STATUS_LIMIT,
            "The %s of stream %s under account %s was changed %zu times within 24 hours; "
            "the limit is %u.",
            what, c->stream.name, settings_account(c->settings), *count, limit);
        return false;
    }
    return time_append(times, count, c->now_ms) || control_no_memory(c);
}

static bool change_mode(struct control *c)
{
    const Weir__StreamControl__Mode *in = c->in->mode;
    Weir__StreamAttributes *a = c->attributes;
    bool on_demand = in->mode == WEIR__STREAM_MODE__STREAM_ON_DEMAND;
    if ((on_demand && kafka_topic_refuses_merges(c->db, c->stream.name, a, c->result)) ||
        !needs_active(c) || (in->has_warm && !control_warm_is_good(c, in->mode, in->warm_mibps))) {
        return false;
    }
    if (!on_demand && in->mode != WEIR__STREAM_MODE__STREAM_PROVISIONED) {
        command_refuse(c->result, STATUS_INVALID, "A stream's mode is PROVISIONED or ON_DEMAND.");
        return false;
    }
    uint32_t warm = in->has_warm ? in->warm_mibps : on_demand ? a->warm_mibps : 0;
    if (in->mode == a->mode && warm == a->warm_mibps) {
        return true;
    }
    if (in->mode != a->mode) {
        uint32_t limit = control_limit(c->settings->mode_change_limit, COMMAND_MODE_CHANGES_MAX);
        if ((on_demand &&
             (!control_may_be_on_demand(c) ||
              !teams_allow_on_demand(c->db, c->settings, c->stream.name, a, c->result))) ||
            !control_count_change(c, limit, &a->mode_changes_ms, &a->n_mode_changes_ms, "mode")) {
            return false;
        }
    }
    a->mode = in->mode;
    a->warm_mibps = warm;
    a->spread = a->spread && on_demand;
    return control_begin_update(c);
}

bool control_max_record_is_good(struct db_result *result, uint32_t kib)
{
    if (kib >= COMMAND_MAX_RECORD_KIB && kib <= COMMAND_MAX_RECORD_KIB_MAX) {
        return true;
    }
    command_refuse(result, STATUS_VALIDATION,
                   "The largest record of a stream is %d to %d KiB, not %u.",
                   COMMAND_MAX_RECORD_KIB, COMMAND_MAX_RECORD_KIB_MAX, kib);
    return false;
}

bool control_may_spread(struct control *c)
{
    if (c->attributes->mode == WEIR__STREAM_MODE__STREAM_ON_DEMAND) {
        return true;
    }
    command_refuse(c->result, STATUS_INVALID,
                   "The record distribution strategy AUTO is for streams in ON_DEMAND mode only.");
    return false;
}

static bool change_limits(struct control *c)
{
    Weir__StreamAttributes *a = c->attributes;
    if (!needs_active(c)) {
        return false;
    }
    const Weir__StreamLimits *in = c->in->stream_limits;
    if (c->limits_by_user && stream_limits_reserved(a, in) != NULL) {
        command_refuse(c->result, STATUS_DENIED, "An operator has just set limits of stream %s.",
                       c->stream.name);
        return false;
    }
    a->user_limits = c->limits_by_user ? a->user_limits | stream_limits_changed(a, in) : 0;
    Weir__StreamLimits *copy = malloc(sizeof(*copy));
    if (copy == NULL) {
        return control_no_memory(c);
    }
    weir__stream_limits__init(copy);
    copy->write_bytes = in->write_bytes;
    copy->write_records = in->write_records;
    copy->read_bytes = in->read_bytes;
    copy->read_calls = in->read_calls;
    copy->iterator_calls = in->iterator_calls;
    copy->subscription_bytes = in->subscription_bytes;
    weir__stream_limits__free_unpacked(a->limits, NULL);
    a->limits = copy;
    return control_begin_update(c);
}

/* The rules that a row cannot state, and the refusals whose text is that of Kinesis. */
static bool may_set(struct control *c, const struct stream_setting *setting, uint64_t value)
{
    struct error why;
    switch ((unsigned)c->in->kind_case) {
    case WEIR__STREAM_CONTROL__KIND_RETENTION_SIZE:
        return may_retain_by_size(c, value);
    case WEIR__STREAM_CONTROL__KIND_MAX_RECORD:
        return control_max_record_is_good(c->result, (uint32_t)value);
    case WEIR__STREAM_CONTROL__KIND_WARM:
        return control_warm_is_good(c, c->attributes->mode, (uint32_t)value);
    case WEIR__STREAM_CONTROL__KIND_DISTRIBUTION:
        return value == 0 || control_may_spread(c);
    default:
        if (setting_check(&setting->row, value, &why) == STATUS_OK) {
            return true;
        }
        command_refuse(c->result, STATUS_INVALID, "%s", why.text);
        return false;
    }
}

/* A row of lib/setting/stream.def that is one number. */
static bool change_setting(struct control *c)
{
    const struct stream_setting *setting = stream_setting_of(c->in->kind_case);
    CHECK(setting != NULL);
    uint64_t value = stream_setting_sent(setting, c->in);
    if (!needs_active(c) || !may_set(c, setting, value)) {
        return false;
    }
    if (value == stream_setting_value(setting, c->stream.retention_hours, c->attributes)) {
        return true;
    }
    stream_setting_store(setting, value, c->attributes);
    return control_begin_update(c);
}

/* Deletes and answers by itself, so there is nothing left to store. */
static bool delete_stream(struct control *c)
{
    if (c->stream.state == DB_STREAM_DELETING) {
        return control_refuse_state(c, c->stream.state);
    }
    if (c->attributes->n_consumers > 0 && !c->in->delete_stream->enforce_consumer_deletion) {
        command_refuse(c->result, STATUS_IN_USE,
                       "Stream %s under account %s has registered consumers: deregister them "
                       "first, or set EnforceConsumerDeletion.",
                       c->stream.name, settings_account(c->settings));
        return false;
    }
    command_begin_deletion(c->db, &c->stream, c->result);
    return false;
}

/* ---- the whole ---- */

static bool apply(struct control *c)
{
    switch ((unsigned)c->in->kind_case) {
    case WEIR__STREAM_CONTROL__KIND_RETENTION:
        return change_retention(c);
    case WEIR__STREAM_CONTROL__KIND_MONITORING:
        return change_monitoring(c);
    case WEIR__STREAM_CONTROL__KIND_MODE:
        return change_mode(c);
    case WEIR__STREAM_CONTROL__KIND_ENCRYPTION:
        return control_encryption(c);
    case WEIR__STREAM_CONTROL__KIND_TAGS:
        return control_tags(c);
    case WEIR__STREAM_CONTROL__KIND_POLICY:
        return control_policy(c);
    case WEIR__STREAM_CONTROL__KIND_REGISTER_CONSUMER:
        return control_register(c);
    case WEIR__STREAM_CONTROL__KIND_DEREGISTER_CONSUMER:
        return control_deregister(c);
    case WEIR__STREAM_CONTROL__KIND_DELETE_STREAM:
        return delete_stream(c);
    case WEIR__STREAM_CONTROL__KIND_STREAM_LIMITS:
        return change_limits(c);
    case WEIR__STREAM_CONTROL__KIND_KAFKA:
        return control_kafka(c);
    default:
        return change_setting(c);
    }
}

static bool find_stream(struct control *c)
{
    if (db_stream_find(c->db, c->in->name, &c->stream) &&
        (c->in->stream == 0 || c->in->stream == c->stream.id)) {
        c->attributes = db_attributes_get(c->db, c->stream.id);
        return c->attributes != NULL || control_no_memory(c);
    }
    command_refuse(c->result, STATUS_NOT_FOUND, "Stream %.*s under account %s not found.",
                   STREAM_NAME_MAX, c->in->name, settings_account(c->settings));
    return false;
}

static void store(struct control *c, uint32_t warm_shards)
{
    size_t size = weir__stream_attributes__get_packed_size(c->attributes);
    if (size > ATTRIBUTES_BYTES_MAX) {
        command_refuse(c->result, STATUS_LIMIT,
                       "The tags and policies of stream %s under account %s would need %zu bytes "
                       "together; the limit is %d.",
                       c->stream.name, settings_account(c->settings), size, ATTRIBUTES_BYTES_MAX);
        return;
    }
    if (warm_shards != 0 && !teams_allow_growth(c->db, &c->stream, warm_shards, c->result)) {
        return;
    }
    db_attributes_put(c->db, c->stream.id, c->attributes);
    if (c->stream_changed) {
        db_stream_put(c->db, &c->stream);
        if (warm_shards != 0 && !reshard_warm_up(c->db, &c->stream, warm_shards, c->result)) {
            return;
        }
    }
    command_answer_change(c->db, c->result, &c->stream, c->attributes, &c->before, c->consumer);
}

static void control_release(struct control *c)
{
    attributes_free(&c->attributes);
    settings_free(&c->settings);
}

void command_stream_control(struct db *db, const Weir__Command *command, struct db_result *result)
{
    AUTO(control_release)
    struct control c = {.db = db,
                        .in = command->stream_control->control,
                        .limits_by_user = command->stream_control->limits_by_user,
                        .result = result,
                        .settings = db_settings_get(db),
                        .now_ms = db_meta(db)->time_ms};
    if (c.settings == NULL) {
        (void)control_no_memory(&c);
    } else if (c.in->kind_case == WEIR__STREAM_CONTROL__KIND_ACCOUNT) {
        control_account(&c);
    } else if (c.in->kind_case == WEIR__STREAM_CONTROL__KIND_LIMITS) {
        control_limits(&c);
    } else if (find_stream(&c)) {
        weir__stream_attributes__init(&c.before);
        c.before.monitoring = c.attributes->monitoring;
        c.before.mode = c.attributes->mode;
        c.before.max_record_kib = c.attributes->max_record_kib;
        c.before.warm_mibps = c.attributes->warm_mibps;
        c.before.encrypted = c.attributes->encrypted;
        if (apply(&c)) {
            store(&c, command->stream_control->warm_shards);
        }
    }
}
