/* For how long a stream keeps its records. */
#include "base/cleanup.h"
#include "base/minmax.h"
#include "controller/state/command/archive.h"
#include "controller/state/command/attributes.h"
#include "controller/state/command/kafka_topic.h"
#include "controller/state/command/stream_control.h"
#include "proto/schema/command_version.h"

bool control_note_retention(struct db *db, const struct db_stream *stream,
                            Weir__StreamAttributes *attributes, uint32_t hours)
{
    if (attributes->archive_local_s != 0) { /* there, raising it undoes a shortening */
        return archive_note_retention(db, stream, attributes, hours);
    }
    uint64_t kept_ms = (uint64_t)stream->retention_hours * 3600 * 1000, now_ms = db_command_ms(db);
    /* A clock that was ahead may have dated the stream too. */
    uint64_t created_ms = now_ms < db_meta(db)->time_ms ? 0 : stream->created_ms;
    if (hours <= stream->retention_hours ||
        now_ms <= max_u64(created_ms, attributes->expired_ms) + kept_ms ||
        !command_has_reached(db, COMMAND_VERSION_6)) {
        return false;
    }
    AUTO(settings_free) Weir__ClusterSettings *settings = db_settings_get(db);
    if (settings == NULL) {
        db_abort(db, STATUS_NO_MEMORY, "out of memory");
        return false;
    }
    if (settings->escrow_above != 0) {
        return false; /* this retention is a restored backup's, and has expired nothing */
    }
    attributes->expired_ms = now_ms - kept_ms;
    attributes->expired_hours = stream->retention_hours;
    return true;
}

static bool may_keep_long(struct db *db, uint32_t stream)
{
    AUTO(attributes_free) Weir__StreamAttributes *attributes = db_attributes_get(db, stream);
    return (attributes != NULL && attributes->kafka != NULL) ||
           archive_stream_since_ms(db, stream) != 0;
}

static bool hours_are_good(struct db *db, const Weir__CmdChangeRetention *in,
                           struct db_result *result)
{
    struct db_stream stream;
    uint32_t hours = in->retention_hours;
    if (hours >= 1 && hours <= COMMAND_RETENTION_HOURS_MAX) {
        return true;
    }
    if (!db_stream_find(db, in->name, &stream) || !may_keep_long(db, stream.id)) {
        command_refuse(result, STATUS_INVALID, "records are kept for 1 to %d hours%s",
                       COMMAND_RETENTION_HOURS_MAX,
                       hours == 0 ? ""
                                  : "; for longer, archive the stream: weirctl stream archive");
    } else if (hours == 0 ||
               (hours > ARCHIVE_RETENTION_HOURS_MAX && hours != ARCHIVE_RETENTION_FOREVER)) {
        command_refuse(result, STATUS_INVALID,
                       "an archived stream keeps records for 1 to %d hours, or forever",
                       ARCHIVE_RETENTION_HOURS_MAX);
    }
    return result->status == STATUS_OK;
}

void command_change_retention(struct db *db, const Weir__Command *command, struct db_result *result)
{
    const Weir__CmdChangeRetention *in = command->change_retention;
    struct db_stream stream;
    if (!command_name_is_good(in->name, result) || !hours_are_good(db, in, result)) {
        return;
    }
    if (!db_stream_find(db, in->name, &stream) || stream.state == DB_STREAM_DELETING) {
        command_refuse(result, STATUS_NOT_FOUND, "there is no stream %s", in->name);
        return;
    }
    AUTO(attributes_free) Weir__StreamAttributes *attributes = db_attributes_get(db, stream.id);
    if (attributes != NULL && in->retention_hours != stream.retention_hours &&
        kafka_topic_keeps_all(stream.name, attributes, result)) {
        return;
    }
    if (attributes != NULL &&
        control_note_retention(db, &stream, attributes, in->retention_hours)) {
        db_attributes_put(db, stream.id, attributes);
    }
    if (stream.retention_hours != in->retention_hours) {
        stream.retention_hours = in->retention_hours;
        db_stream_put(db, &stream);
    }
    command_answer_stream(db, result, &stream);
}
