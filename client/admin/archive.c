/* The archive: its settings, and what a restore would lose. */
#include <weir/archive.h>

#include "base/cleanup.h"
#include "client/admin/admin.h"
#include "client/admin/empty_shard.h"
#include "client/admin/undo.h"
#include "client/admin/whole.h"
#include "client/handle/result.h"
#include "proto/schema/archive.pb-c.h"
#include "proto/schema/archive_rules.h"
#include "proto/schema/common.pb-c.h"
#include "proto/schema/in_arena.h"

/* ---- changes ---- */

static const Weir__ArchiveControl__Action actions[] = {
    [WEIR_ARCHIVE_SET] = WEIR__ARCHIVE_CONTROL__ACTION__SET,
    [WEIR_ARCHIVE_UNSET] = WEIR__ARCHIVE_CONTROL__ACTION__UNSET,
    [WEIR_ARCHIVE_STREAM_ON] = WEIR__ARCHIVE_CONTROL__ACTION__STREAM_ON,
    [WEIR_ARCHIVE_STREAM_OFF] = WEIR__ARCHIVE_CONTROL__ACTION__STREAM_OFF,
    [WEIR_ARCHIVE_SKIP] = WEIR__ARCHIVE_CONTROL__ACTION__SKIP,
    [WEIR_ARCHIVE_ADOPT] = WEIR__ARCHIVE_CONTROL__ACTION__ADOPT,
    [WEIR_ARCHIVE_ALLOW_FEWER_ZONES] = WEIR__ARCHIVE_CONTROL__ACTION__ALLOW_FEWER_ZONES,
    [WEIR_ARCHIVE_REINITIALIZE] = WEIR__ARCHIVE_CONTROL__ACTION__REINITIALIZE,
    [WEIR_ARCHIVE_SET_ALL] = WEIR__ARCHIVE_CONTROL__ACTION__SET,
    [WEIR_ARCHIVE_SET_NOT_ALL] = WEIR__ARCHIVE_CONTROL__ACTION__SET,
};

static const struct admin_wait until_known = {
    .every_ms = 20,
    .is_settled = admin_is_active,
    .late = "the stream is changed, but not all brokers know of it yet",
};

enum weir_status weir_archive_control(struct weir_client *client,
                                      const struct weir_archive_change *change, uint32_t timeout_ms,
                                      struct weir_error *error)
{
    return admin_archive_control(client, change, NULL, timeout_ms, error);
}

enum weir_status weir_archive_set(struct weir_client *client,
                                  const struct weir_archive_change *change,
                                  const char *recovery_key, uint32_t timeout_ms,
                                  struct weir_error *error)
{
    Weir__ArchiveSettings more = WEIR__ARCHIVE_SETTINGS__INIT;
    more.recovery_key = admin_text(recovery_key);
    if (strncmp(more.recovery_key, RECOVERY_PUBLIC_PREFIX, strlen(RECOVERY_PUBLIC_PREFIX)) != 0) {
        return handle_error(error, STATUS_INVALID,
                            "a recovery key's public half begins with " RECOVERY_PUBLIC_PREFIX);
    }
    return admin_archive_control(client, change, &more, timeout_ms, error);
}

enum weir_status admin_archive_control(struct weir_client *client,
                                       const struct weir_archive_change *change,
                                       const Weir__ArchiveSettings *more, uint32_t timeout_ms,
                                       struct weir_error *error)
{
    if (change->action < WEIR_ARCHIVE_SET || change->action > WEIR_ARCHIVE_SET_NOT_ALL) {
        return handle_error(error, STATUS_INVALID, "unknown action %d", (int)change->action);
    }
    Weir__ArchiveSettings settings = WEIR__ARCHIVE_SETTINGS__INIT;
    settings = more != NULL ? *more : settings;
    settings.target = admin_text(change->target);
    settings.bucket = admin_text(change->bucket);
    settings.prefix = admin_text(change->prefix);
    settings.lag_ms = change->lag_ms;
    settings.keep_ms = change->keep_ms;
    settings.covers_all = change->action == WEIR_ARCHIVE_SET_ALL;
    settings.allows_clear = settings.covers_all && change->allow_clear;

    Weir__ArchiveControl body = WEIR__ARCHIVE_CONTROL__INIT;
    body.action = actions[change->action];
    body.settings = body.action == WEIR__ARCHIVE_CONTROL__ACTION__SET ? &settings : NULL;
    body.ends_all = change->action == WEIR_ARCHIVE_SET_NOT_ALL;
    body.stream = admin_text(change->stream);
    body.shard = change->shard;
    body.local_s = change->local_s;
    body.allow_clear = change->allow_clear;
    body.accept_loss = change->accept_loss;

    struct admin_question question = {
        .method = RPC_ARCHIVE_CONTROL, .body = &body.base, .changes = true};
    if (change->action == WEIR_ARCHIVE_STREAM_ON || change->action == WEIR_ARCHIVE_STREAM_OFF) {
        question.stream = body.stream;
        question.then = admin_wait;
        question.wait = &until_known;
    }
    return admin_ask(client, &question, ADMIN_WAIT(timeout_ms, NULL, error));
}

static Weir__ArchiveControl skip_message(const struct weir_archive_skip_options *options)
{
    Weir__ArchiveControl body = WEIR__ARCHIVE_CONTROL__INIT;
    body.stream = admin_text(options->stream);
    body.shard = options->shard;
    body.before = options->before;
    return body;
}

enum weir_status weir_archive_skip(struct weir_client *client,
                                   const struct weir_archive_skip_options *options,
                                   uint32_t timeout_ms, struct weir_error *error)
{
    Weir__ArchiveControl body = skip_message(options);
    body.action = options->before != 0 ? WEIR__ARCHIVE_CONTROL__ACTION__SKIP_BEFORE
                                       : WEIR__ARCHIVE_CONTROL__ACTION__SKIP;
    body.accept_loss = true;
    struct admin_question question = {
        .method = RPC_ARCHIVE_CONTROL, .body = &body.base, .changes = true};
    return admin_ask(client, &question, ADMIN_WAIT(timeout_ms, NULL, error));
}

enum weir_status weir_archive_skip_count(struct weir_client *client,
                                         const struct weir_archive_skip_options *options,
                                         uint32_t timeout_ms, uint64_t *out,
                                         struct weir_error *error)
{
    struct arena arena = {0};
    Weir__ArchiveControl body = skip_message(options);
    body.action = WEIR__ARCHIVE_CONTROL__ACTION__COUNT_SKIP;
    struct admin_read read = {.method = RPC_ARCHIVE_CONTROL,
                              .body = &body.base,
                              .reply_type = &weir__archive_skip_count__descriptor,
                              .arena = &arena};
    enum weir_status status = admin_read(client, &read, timeout_ms, error);
    if (status == WEIR_OK) {
        *out = ((const Weir__ArchiveSkipCount *)read.reply)->records;
    }
    arena_release(&arena);
    return status;
}

/* ---- recoveries ---- */

/* A dry run comes first in any case: afterwards nobody knows what was lost. */
enum weir_status admin_archive_undo(struct weir_client *client, Weir__ArchiveControl *body,
                                    unsigned flags, uint32_t timeout_ms, struct arena *arena,
                                    struct weir_archive_recovered *out,
                                    const Weir__ArchiveUndos__Item **out_undone,
                                    struct weir_error *error)
{
    body->accept_loss = (flags & WEIR_ARCHIVE_ACCEPT_LOSS) != 0;
    body->recovery->insist = (flags & WEIR_ARCHIVE_INSIST) != 0;
    body->recovery->is_dry_run = true;
    struct admin_read read = {.method = RPC_ARCHIVE_CONTROL,
                              .body = &body->base,
                              .reply_type = &weir__archive_recovered__descriptor,
                              .arena = arena};
    enum weir_status status = admin_read(client, &read, timeout_ms, error);
    if (status != WEIR_OK) {
        return status;
    }
    const Weir__ArchiveRecovered *reply = read.reply;
    *out_undone = reply->undone;
    *out = (struct weir_archive_recovered){.shards = reply->shards,
                                           .retention_hours = reply->retention_hours,
                                           .safe_ms = reply->safe_ms,
                                           .lost_records = reply->lost_records,
                                           .until_ms = reply->until_ms};
    body->recovery->is_dry_run = false;
    const struct admin_question question = {
        .method = RPC_ARCHIVE_CONTROL, .body = &body->base, .changes = true};
    return (flags & WEIR_ARCHIVE_DRY_RUN) != 0
               ? WEIR_OK
               : admin_ask(client, &question, ADMIN_WAIT(timeout_ms, NULL, error));
}

static enum weir_status recover(struct weir_client *client, Weir__ArchiveControl *body,
                                unsigned flags, uint32_t timeout_ms,
                                struct weir_archive_recovered *out, struct weir_error *error)
{
    AUTO(arena_release) struct arena arena = {0};
    const Weir__ArchiveUndos__Item *undone = NULL;
    return admin_archive_undo(client, body, flags, timeout_ms, &arena, out, &undone, error);
}

enum weir_status weir_archive_recover_shard(struct weir_client *client, const char *stream,
                                            uint32_t shard, unsigned flags, uint32_t timeout_ms,
                                            struct weir_archive_recovered *out,
                                            struct weir_error *error)
{
    Weir__ArchiveRecovery recovery = WEIR__ARCHIVE_RECOVERY__INIT;
    Weir__ArchiveControl body = WEIR__ARCHIVE_CONTROL__INIT;
    body.action = WEIR__ARCHIVE_CONTROL__ACTION__RECOVER_SHARD;
    body.stream = admin_text(stream);
    body.shard = shard;
    body.recovery = &recovery;
    return recover(client, &body, flags, timeout_ms, out, error);
}

enum weir_status admin_empty_shard(struct weir_client *client, const char *stream, uint32_t shard,
                                   unsigned flags, uint32_t timeout_ms,
                                   struct weir_archive_recovered *out, struct weir_error *error)
{
    Weir__ArchiveRecovery recovery = WEIR__ARCHIVE_RECOVERY__INIT;
    Weir__ArchiveControl body = WEIR__ARCHIVE_CONTROL__INIT;
    body.action = WEIR__ARCHIVE_CONTROL__ACTION__RECOVER_SHARD;
    body.stream = admin_text(stream);
    body.shard = shard;
    body.before = ARCHIVE_BEFORE_ALL;
    body.recovery = &recovery;
    return recover(client, &body, flags, timeout_ms, out, error);
}

enum weir_status weir_archive_undo(struct weir_client *client, const char *stream,
                                   const char *new_name, unsigned flags, uint32_t timeout_ms,
                                   struct weir_archive_recovered *out, struct weir_error *error)
{
    Weir__ArchiveRecovery recovery = WEIR__ARCHIVE_RECOVERY__INIT;
    Weir__ArchiveControl body = WEIR__ARCHIVE_CONTROL__INIT;
    recovery.new_name = admin_text(new_name);
    recovery.is_stream = true;
    body.action = WEIR__ARCHIVE_CONTROL__ACTION__UNDO;
    body.stream = admin_text(stream);
    body.recovery = &recovery;
    return recover(client, &body, flags, timeout_ms, out, error);
}

/* ---- the status ---- */

void weir_archive_free(struct weir_archive *archive)
{
    result_free(archive);
}

bool weir_archive_is_withheld(const struct weir_archive *archive)
{
    return ((const struct whole_archive *)archive)->is_withheld;
}

static void fill_settings(const Weir__ArchiveSettings *from, struct weir_archive *out)
{
    out->is_set = true;
    out->target = from->target;
    out->bucket = from->bucket;
    out->prefix = from->prefix;
    out->wanted_lag_ms = from->lag_ms;
    out->keep_ms = from->keep_ms;
    out->line = from->line;
    out->restored_ms = from->restored_ms;
    out->needs_adoption = from->n_old_lines > 0 && !from->owns_old_lines;
}

static void fill_totals(const Weir__ArchiveStatus *from, struct weir_archive *out)
{
    out->lag_ms = from->lag_ms;
    out->state_lag_ms = from->state_lag_ms;
    out->state_bytes = from->state_bytes;
    out->disks_last_s = from->disks_last_s;
    out->fullest_broker = from->fullest_broker;
    out->shards_behind = from->shards_behind;
    out->shards_restoring = from->shards_restoring;
    out->shards_dropped = from->shards_dropped;
    out->restore_error = from->restore_error;
    out->delete_error = from->delete_error;
    out->living_line = from->living_line;
}

static void fill_lists(const Weir__ArchiveStatus *from, struct weir_archive *out)
{
    struct arena *arena = result_arena(out);
    out->streams = in_arena_take(arena, from->n_streams * sizeof(*out->streams));
    out->problems = in_arena_take(arena, from->n_problems * sizeof(*out->problems));
    out->workers = in_arena_take(arena, from->n_workers * sizeof(*out->workers));
    out->restored = in_arena_take(arena, from->n_streams * sizeof(*out->restored));
    if (arena->failed) {
        return;
    }
    for (size_t i = 0; i < from->n_streams; i++) {
        const Weir__ArchiveStatus__Stream *one = from->streams[i];
        out->streams[out->stream_count++] =
            (struct weir_archive_stream){.name = one->name,
                                         .local_s = one->local_s,
                                         .retention_hours = one->retention_hours,
                                         .shards = one->shards,
                                         .bytes = one->bytes,
                                         .pieces = one->pieces,
                                         .pending_bytes = one->pending_bytes,
                                         .lag_ms = one->lag_ms};
        if (one->is_restored) {
            out->restored[out->restored_count++] = (struct weir_archive_restored){
                one->name, one->restored_least_ms, one->restored_most_ms};
        }
    }
    for (size_t i = 0; i < from->n_problems; i++) {
        const Weir__ArchiveRange *range = from->problems[i]->range;
        if (range != NULL && range->kind >= WEIR_ARCHIVE_DAMAGED &&
            range->kind <= WEIR_ARCHIVE_LOST) {
            out->problems[out->problem_count++] =
                (struct weir_archive_problem){.kind = (enum weir_archive_problem_kind)range->kind,
                                              .stream = from->problems[i]->stream,
                                              .shard = from->problems[i]->shard,
                                              .begin = range->begin,
                                              .end = range->end};
        }
    }
    size_t failing = 0, withheld = 0;
    for (size_t i = 0; i < from->n_workers; i++) {
        const Weir__ArchiveStatus__Worker *one = from->workers[i];
        out->workers[out->worker_count++] = (struct weir_archive_worker){
            .name = one->name, .error = one->error, .failing_ms = one->failing_ms};
        failing += one->error[0] != '\0';
        withheld += one->is_withheld != 0;
    }
    ((struct whole_archive *)out)->is_withheld = withheld > 0 && withheld == failing;
}

enum weir_status weir_archive_status(struct weir_client *client, uint32_t timeout_ms,
                                     struct weir_archive **out, struct weir_error *error)
{
    struct weir_archive *archive = result_new(sizeof(struct whole_archive));
    if (archive == NULL) {
        return handle_error(error, STATUS_NO_MEMORY, "out of memory");
    }
    *archive = (struct weir_archive){
        .target = "", .bucket = "", .prefix = "", .restore_error = "", .delete_error = ""};
    Weir__Empty body = WEIR__EMPTY__INIT;
    struct admin_read read = {.method = RPC_ARCHIVE_STATUS,
                              .body = &body.base,
                              .reply_type = &weir__archive_status__descriptor,
                              .arena = result_arena(archive)};
    enum weir_status status = admin_read(client, &read, timeout_ms, error);
    const Weir__ArchiveStatus *reply = read.reply;
    ((struct whole_archive *)archive)->status = reply;
    if (status == WEIR_OK && reply->settings != NULL) {
        fill_settings(reply->settings, archive);
        fill_totals(reply, archive);
        fill_lists(reply, archive);
    }
    return result_give(archive, status, out, error);
}
