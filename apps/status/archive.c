#include "apps/status/archive.h"

#include <inttypes.h>
#include <stdio.h>

#include "apps/status/rules.h"
#include "client/admin/whole.h"
#include "proto/schema/archive_rules.h"

const char *archive_problem_name(enum weir_archive_problem_kind kind)
{
    return kind == WEIR_ARCHIVE_DAMAGED ? "damaged"
           : kind == WEIR_ARCHIVE_GAP   ? "gap"
           : kind == WEIR_ARCHIVE_FORK  ? "fork"
                                        : "lost";
}

void archive_problem_explain(const struct weir_archive_problem *problem,
                             char what[JUDGE_TEXT_BYTES], char todo[JUDGE_TEXT_BYTES])
{
    char range[JUDGE_NAME_BYTES], skip[JUDGE_NAME_BYTES];
    (void)snprintf(range, sizeof(range), "offsets %" PRIu64 " to %" PRIu64 " of %.128s shard %u",
                   problem->begin, problem->end - (problem->end > problem->begin), problem->stream,
                   problem->shard);
    (void)snprintf(skip, sizeof(skip), "weirctl archive skip %.128s %u --accept-loss",
                   problem->stream, problem->shard);
    switch (problem->kind) {
    case WEIR_ARCHIVE_DAMAGED:
        (void)snprintf(
            what, JUDGE_TEXT_BYTES,
            "%s cannot be read: an object of the archive is missing or corrupt, or the store withholds it",
            range);
        (void)snprintf(
            todo, JUDGE_TEXT_BYTES,
            "put the object back or make it readable (the log of weir-archivist names it), or give these "
            "records up: %s",
            skip);
        break;
    case WEIR_ARCHIVE_GAP:
        (void)snprintf(what, JUDGE_TEXT_BYTES,
                       "brokers dropped %s before they were archived: its uploads have stopped",
                       range);
        (void)snprintf(todo, JUDGE_TEXT_BYTES, "give these records up, so that uploads resume: %s",
                       skip);
        break;
    case WEIR_ARCHIVE_FORK:
        (void)snprintf(what, JUDGE_TEXT_BYTES,
                       "the log of %.128s shard %u does not continue its archive at offset %" PRIu64
                       ": its uploads have stopped",
                       problem->stream, problem->shard, problem->begin);
        (void)snprintf(todo, JUDGE_TEXT_BYTES,
                       "copy the old records that you need, then archive the stream anew: weirctl "
                       "stream archive %.128s --off --accept-loss, and again without these options",
                       problem->stream);
        break;
    case WEIR_ARCHIVE_LOST:
        (void)snprintf(what, JUDGE_TEXT_BYTES, "%s were given up", range);
        (void)snprintf(todo, JUDGE_TEXT_BYTES,
                       "nothing to do: readers are told, and continue after them");
        break;
    }
}

void archive_loss_text(const struct weir_archive *archive, char out[ARCHIVE_TEXT_BYTES])
{
    char lag[DURATION_BYTES];
    judge_duration(archive->lag_ms + 999, lag);
    if (archive->state_bytes == 0) {
        (void)snprintf(out, ARCHIVE_TEXT_BYTES,
                       "no copy of the cluster's state is known to be in the store");
    } else {
        (void)snprintf(out, ARCHIVE_TEXT_BYTES, "a restore would lose at most the last %s", lag);
    }
}

void archive_disks_text(const struct weir_archive *archive, char out[ARCHIVE_TEXT_BYTES])
{
    char left[DURATION_BYTES];
    out[0] = '\0';
    if (archive->disks_last_s <= UINT64_MAX / 1000) {
        judge_duration(archive->disks_last_s * 1000, left);
        (void)snprintf(out, ARCHIVE_TEXT_BYTES,
                       "without uploads the disk of broker-%u is full in %s",
                       archive->fullest_broker, left);
    }
}

/* ---- JSON ---- */

static void write_stream(const struct weir_archive_stream *stream, struct json *json)
{
    json_object_begin(json, NULL);
    json_string(json, "name", stream->name);
    json_number(json, "local_s", stream->local_s);
    json_number(json, "retention_hours", stream->retention_hours);
    json_number(json, "shards", stream->shards);
    json_number(json, "bytes", stream->bytes);
    json_number(json, "pieces", stream->pieces);
    json_number(json, "pending_bytes", stream->pending_bytes);
    json_number(json, "lag_ms", stream->lag_ms);
    json_object_end(json);
}

static void write_problem(const struct weir_archive_problem *problem, struct json *json)
{
    json_object_begin(json, NULL);
    json_string(json, "kind", archive_problem_name(problem->kind));
    json_string(json, "stream", problem->stream);
    json_number(json, "shard", problem->shard);
    json_number(json, "begin", problem->begin);
    json_number(json, "end", problem->end);
    json_object_end(json);
}

static void write_lists(const struct weir_archive *archive, struct json *json)
{
    json_array_begin(json, "streams");
    for (size_t i = 0; i < archive->stream_count; i++) {
        write_stream(&archive->streams[i], json);
    }
    json_array_end(json);
    json_array_begin(json, "problems");
    for (size_t i = 0; i < archive->problem_count; i++) {
        write_problem(&archive->problems[i], json);
    }
    json_array_end(json);
    json_array_begin(json, "restored");
    for (size_t i = 0; i < archive->restored_count; i++) {
        json_object_begin(json, NULL);
        json_string(json, "stream", archive->restored[i].stream);
        json_number(json, "least_ms", archive->restored[i].least_ms);
        json_number(json, "most_ms", archive->restored[i].most_ms);
        json_object_end(json);
    }
    json_array_end(json);
    json_array_begin(json, "workers");
    for (size_t i = 0; i < archive->worker_count; i++) {
        json_object_begin(json, NULL);
        json_string(json, "name", archive->workers[i].name);
        json_string(json, "error", archive->workers[i].error);
        json_number(json, "failing_ms", archive->workers[i].failing_ms);
        json_object_end(json);
    }
    json_array_end(json);
}

void archive_write(const struct weir_archive *archive, struct json *json)
{
    char line[17];
    (void)snprintf(line, sizeof(line), "%016" PRIx64, archive->line);
    json_bool(json, "is_set", archive->is_set);
    json_string(json, "target", archive->target);
    json_string(json, "bucket", archive->bucket);
    json_string(json, "prefix", archive->prefix);
    json_number(json, "wanted_lag_ms", archive->wanted_lag_ms);
    json_number(json, "keep_ms", archive->keep_ms);
    json_bool(json, "is_encrypted", archive_is_encrypted(whole_archive_status(archive)->settings));
    json_string(json, "line", line);
    (void)snprintf(line, sizeof(line), "%016" PRIx64, archive->living_line);
    json_string(json, "living_line", archive->living_line != 0 ? line : "");
    json_number(json, "restored_ms", archive->restored_ms);
    json_bool(json, "needs_adoption", archive->needs_adoption);
    json_number(json, "lag_ms", archive->lag_ms);
    json_number(json, "state_lag_ms", archive->state_lag_ms);
    json_number(json, "state_bytes", archive->state_bytes);
    if (!archive->is_set || archive->disks_last_s == UINT64_MAX) {
        json_null(json, "disks_last_s");
    } else {
        json_number(json, "disks_last_s", archive->disks_last_s);
    }
    json_number(json, "fullest_broker", archive->fullest_broker);
    json_number(json, "shards_behind", archive->shards_behind);
    json_number(json, "shards_restoring", archive->shards_restoring);
    json_number(json, "shards_dropped", archive->shards_dropped);
    json_string(json, "restore_error", archive->restore_error);
    json_string(json, "delete_error", archive->delete_error);
    write_lists(archive, json);
}
