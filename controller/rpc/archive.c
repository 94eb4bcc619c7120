/* ARCHIVE_CONTROL: checks what a command cannot, because it differs between releases or is not in
 * the rows, and proposes the change. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/cleanup.h"
#include <stdio.h>

#include "controller/active/archive/archive.h"
#include "controller/active/keys/keys.h"
#include "controller/active/queues/queues.h"
#include "controller/active/site/site.h"
#include "controller/rpc/internal.h"
#include "lib/iam/rights/resource.h"
#include "proto/schema/command_version.h"

/* Slashes at the ends do not count. */
static bool names_other(const char *given, const char *old)
{
    const char *name = given + strspn(given, "/");
    size_t length = strlen(old);
    return given[0] != '\0' &&
           (strncmp(name, old, length) != 0 || name[length + strspn(name + length, "/")] != '\0');
}

/* A copy of the store would lack what this restore has written and adopted. */
static bool has_restore_written(struct controller *c)
{
    uint64_t state_bytes = 0;
    (void)archive_state_lag_ms(c, &state_bytes);
    return state_bytes != 0 && db_archive_count(c->db, ARCHIVE_RESTORING) > 0;
}

static enum status check_set(struct controller *c, const Weir__ArchiveSettings *in,
                             struct error *error)
{
    static const Weir__ArchiveSettings none = WEIR__ARCHIVE_SETTINGS__INIT;
    const Weir__ArchiveSettings *old = watch_settings(c->watch)->archive;
    in = in != NULL ? in : &none;
    old = old != NULL ? old : &none;
    if (archive_keys_check(c, in, error) != STATUS_OK) {
        return error->status;
    }
    if ((names_other(in->target, old->target) || names_other(in->bucket, old->bucket) ||
         names_other(in->prefix, old->prefix)) &&
        has_restore_written(c)) {
        return error_set(
            error, STATUS_IN_USE,
            "the archive's target, bucket and prefix cannot change after a restore has written there");
    }
    enum status status =
        archive_check_target(c, in->target[0] != '\0' ? in->target : old->target,
                             in->bucket[0] != '\0' ? in->bucket : old->bucket, error);
    return status == STATUS_OK ? archive_recovery_key_check(c, in, error) : status;
}

static void answer(struct controller *c, struct session_call *call, struct bytes body)
{
    (void)c;
    (void)body;
    reply_empty(call);
}

static void count_skip(struct controller *c, struct session_call *call,
                       const Weir__ArchiveControl *in)
{
    const struct db_stream *stream = watch_stream_find(c->watch, in->stream);
    Weir__ArchiveSkipCount count = WEIR__ARCHIVE_SKIP_COUNT__INIT;
    struct archive_row row;
    if (stream == NULL || !db_archive_get(c->db, db_shard_id(stream->id, in->shard), &row) ||
        row.state == ARCHIVE_DROPPED) {
        session_reply_error(call, STATUS_NOT_FOUND, NULL,
                            "shard %u of stream %.128s has no archive", in->shard, in->stream);
        return;
    }
    count.records = archive_row_count_skip(&row, in->before);
    queues_reply(c, call, &count.base);
}

static bool is_recovery(const Weir__ArchiveControl *in)
{
    return in->action == WEIR__ARCHIVE_CONTROL__ACTION__RECOVER_SHARD ||
           in->action == WEIR__ARCHIVE_CONTROL__ACTION__UNDO;
}

/* It has been applied, and gets its first result again. */
static bool is_repeated(struct controller *c, const Weir__ArchiveControl *in)
{
    struct db_result result = {0};
    bool is_known = in->request.len == DB_REQUEST_BYTES && !in->recovery->is_dry_run &&
                    db_request_get(c->db, in->request.data, &result);
    buf_release(&result.body);
    return is_known;
}

static enum status check(struct controller *c, const Weir__ArchiveControl *in,
                         Weir__ArchiveRecovered *out, struct error *error)
{
    if (in->recovery != NULL && is_recovery(in)) {
        if (rights_stream_is_reserved(in->recovery->new_name)) {
            return error_set(error, STATUS_INVALID, "that name is reserved for Weir's own streams");
        }
        return is_repeated(c, in) ? STATUS_OK : archive_recovery_check(c, in, out, error);
    }
    if (in->recovery != NULL || (unsigned)in->action > WEIR__ARCHIVE_CONTROL__ACTION__SKIP_BEFORE ||
        (in->action == WEIR__ARCHIVE_CONTROL__ACTION__SKIP_BEFORE) != (in->before != 0)) {
        return error_set(error, STATUS_UNSUPPORTED,
                         "the controllers do not know this change of the archive");
    }
    if (in->action == WEIR__ARCHIVE_CONTROL__ACTION__ADOPT) {
        return archive_adoption_check(c, in->accept_loss, error);
    }
    return in->action == WEIR__ARCHIVE_CONTROL__ACTION__SET ? check_set(c, in->settings, error)
                                                            : STATUS_OK;
}

/* Ahead of the call's own command, so it is stored when that is answered. */
static void note_exception(struct controller *c, const struct db_stream *stream)
{
    static char kind[] = ARCHIVE_EXCEPTION_KIND;
    char name[16];
    (void)snprintf(name, sizeof(name), "%u", stream->id);
    Weir__Definition row = WEIR__DEFINITION__INIT;
    Weir__DefinitionControl control = WEIR__DEFINITION_CONTROL__INIT;
    Weir__CmdDefinition body = WEIR__CMD_DEFINITION__INIT;
    row.kind = kind;
    row.name = name;
    control.action = WEIR__DEFINITION_CONTROL__ACTION__CREATE;
    control.definition = &row;
    body.control = &control;
    command_of_ours(c, &COMMAND(DEFINITION, definition, &body), 1);
}

static void list_undos(struct controller *c, struct session_call *call, const char *prefix)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__ArchiveUndos undos = WEIR__ARCHIVE_UNDOS__INIT;
    if (archive_undo_list(c, prefix, &arena, &undos)) {
        queues_reply(c, call, &undos.base);
    } else {
        reply_no_memory(call);
    }
}

static void reply_undone(struct controller *c, struct session_call *call,
                         const Weir__QueueResult *result)
{
    (void)c;
    (void)result;
    reply_empty(call);
}

static void await_brokers(struct controller *c, struct session_call *call, struct bytes body)
{
    queues_await_brokers(c, call, body, reply_undone);
}

/* False: the request is not about a queue. */
static bool undo_queue(struct controller *c, struct session_call *call,
                       const Weir__ArchiveControl *in)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__ArchiveRecovered recovered = WEIR__ARCHIVE_RECOVERED__INIT;
    Weir__ArchiveUndos__Item item;
    struct error error;
    if (in->action != WEIR__ARCHIVE_CONTROL__ACTION__UNDO || in->recovery == NULL ||
        is_repeated(c, in)) {
        return false;
    }
    const Weir__QueueRow *row = archive_undo_find_queue(c, in, &arena);
    if (row == NULL && !in->recovery->is_queue) {
        return false;
    }
    if (archive_undo_check_queue(c, in, row, &item, &error) != STATUS_OK) {
        session_reply_error(call, error.status, NULL, "%s", error.text);
    } else if (in->recovery->is_dry_run) {
        recovered.undone = &item;
        recovered.until_ms = item.until_ms;
        reply_message(call, &recovered.base);
    } else {
        Weir__CmdQueue__Undo undo = WEIR__CMD_QUEUE__UNDO__INIT;
        Weir__CmdQueue queue = WEIR__CMD_QUEUE__INIT;
        CHECK(row != NULL);
        undo.queue = row->id;
        undo.time_ms = item.time_ms;
        undo.name = in->recovery->new_name[0] != '\0' ? in->recovery->new_name : in->stream;
        queue.undo = &undo;
        queues_prepare(c, &queue);
        Weir__Command command = COMMAND(QUEUE, queue, &queue);
        command.request = in->request;
        command_for_call(c, call, &command, 1, await_brokers);
    }
    return true;
}

void handle_archive_control(struct controller *c, struct session_call *call,
                            Weir__ArchiveControl *in)
{
    struct error error;
    if (in->action == WEIR__ARCHIVE_CONTROL__ACTION__COUNT_SKIP) {
        count_skip(c, call, in);
        return;
    }
    if (in->action == WEIR__ARCHIVE_CONTROL__ACTION__LIST_UNDOS) {
        list_undos(c, call, in->stream);
        return;
    }
    if (undo_queue(c, call, in)) {
        return;
    }
    char why[GATE_TEXT_BYTES];
    if (in->settings != NULL && in->settings->max_behind_ms == ARCHIVE_MAX_BEHIND_AUTO &&
        command_is_held_back(c, COMMAND_VERSION_9, why)) {
        session_reply_error(call, STATUS_UNSUPPORTED, NULL, "--max-behind auto: %s", why);
        return;
    }
    if (in->recovery != NULL) {
        in->recovery->is_stream = in->recovery->is_queue = false;
    }
    Weir__ArchiveUndos__Item undone = WEIR__ARCHIVE_UNDOS__ITEM__INIT;
    Weir__ArchiveRecovered recovered = WEIR__ARCHIVE_RECOVERED__INIT;
    recovered.undone = in->action == WEIR__ARCHIVE_CONTROL__ACTION__UNDO ? &undone : NULL;
    if (check(c, in, &recovered, &error) != STATUS_OK) {
        session_reply_error(call, error.status, NULL, "%s", error.text);
        return;
    }
    if (in->recovery != NULL && in->recovery->is_dry_run) {
        reply_message(call, &recovered.base);
        return;
    }
    const struct db_stream *stream = watch_stream_find(c->watch, in->stream);
    const Weir__ArchiveSettings *set = watch_settings(c->watch)->archive;
    if (in->action == WEIR__ARCHIVE_CONTROL__ACTION__STREAM_ON && !in->allow_clear &&
        stream != NULL && !archive_takes_plaintext(set) && ring_finds_plaintext(c, stream)) {
        session_reply_error(
            call, STATUS_INVALID, NULL,
            "the stream has records from before it was encrypted, which would be in plaintext in the object store: wait until they expire, or pass --allow-clear");
        return;
    }
    if (in->action == WEIR__ARCHIVE_CONTROL__ACTION__STREAM_OFF && stream != NULL &&
        !stream_is_hidden(stream->name) && set != NULL && !set->covers_all &&
        watch_settings(c->watch)->command_version < COMMAND_VERSION_9) {
        note_exception(c, stream);
    }
    if (in->action == WEIR__ARCHIVE_CONTROL__ACTION__ADOPT && in->accept_loss) {
        archive_override_others(c);
    }
    Weir__CmdArchive archive = WEIR__CMD_ARCHIVE__INIT;
    archive.control = in;
    Weir__Command command = COMMAND(ARCHIVE, archive, &archive);
    command.request = in->request;
    command_for_call(c, call, &command, stream != NULL ? stream->shard_count : recovered.shards + 1,
                     answer);
}
