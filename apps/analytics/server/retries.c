/* Runs the retries that users order for the rejected records of SQL applications. Any worker may claim
 * one; it needs no lease of a task.
 *
 * A record's rows are marked with its id, under an identity of the retry. So a successor that repeats a
 * step with the same version of the text, which the claim's note names, writes no row twice. */
#include <inttypes.h>
#include <stdio.h>

#include "apps/analytics/live/rejections.h"
#include "apps/analytics/live/retry.h"
#include "apps/analytics/server/run.h"
#include "base/cleanup.h"
#include "base/trace.h"

enum { RETRY_STEP_RECORDS = 1000, RETRY_STEP_BYTES = 8 << 20 };

struct sql_retry {
    struct server *server;
    const Weir__RejectedStore *store;
    struct rejected_claim claim;
    struct app_text text;
    struct live_retry *live;
    bool may_have_written; /* rows of records that are still open */
    uint64_t next_id;
    const char *refusal; /* static; NULL: no record was refused */
    struct weir_error error;
};

/* The records of one step. */
struct retry_step {
    struct sql_retry *retry;
    struct arena arena;
    uint64_t ids[RETRY_STEP_RECORDS];
    Weir__RejectedRecord *records[RETRY_STEP_RECORDS];
    size_t count;
    bool has_more;
};

/* ---- what is refused ---- */

static const char *refusal_of_plan(const struct plan *plan)
{
    if (plan->has_state) {
        return "its results depend on the order of records, and their windows may be closed";
    }
    for (size_t i = 0; i < plan->output_count; i++) {
        if (plan->outputs[i].key_count > 0 || plan->keyed_input.line != 0 ||
            plan->streams[plan->outputs[i].stream].is_updating) {
            return "its rows have keys, and a key may have a newer change";
        }
    }
    return NULL;
}

/* input_count: there is none. */
static size_t input_of(const struct sql_retry *retry, const Weir__RejectedRecord *record)
{
    const struct plan *plan = retry->text.plan;
    size_t i = 0;
    while (i < plan->input_count && (strcmp(retry->text.inputs[i], retry->store->source) != 0 ||
                                     !bytes_equal(plan->streams[plan->inputs[i].stream].name,
                                                  bytes_of_string(record->input)))) {
        i++;
    }
    return i;
}

static const char *refusal_of_record(const struct sql_retry *retry,
                                     const Weir__RejectedRecord *record)
{
    bool has_no_rows =
        bytes_equal(bytes_of(record->note.data, record->note.len), bytes_of_string(NOTE_NO_ROWS));
    return record->run != retry->text.body.begin
               ? "it has started over since, and may have read them again"
           : !has_no_rows                 ? "they may have given some of their rows already"
           : record->shard_created_s == 0 ? "their stream no longer had them when they were kept"
           : input_of(retry, record) == retry->text.plan->input_count
               ? "it no longer has the input that read them"
               : NULL;
}

/* ---- steps ---- */

static bool take_record(void *context, uint64_t id, const Weir__RejectedRecord *record)
{
    struct retry_step *step = context;
    const char *refusal = refusal_of_record(step->retry, record);
    step->retry->next_id = id + 1;
    if (refusal != NULL) {
        step->retry->refusal = refusal;
        return true;
    }
    step->ids[step->count] = id;
    step->records[step->count++] = rejected_copy(record, &step->arena);
    step->has_more = step->count == RETRY_STEP_RECORDS || step->arena.taken >= RETRY_STEP_BYTES;
    return !step->has_more && !step->arena.failed;
}

/* Leaves the ids of the records that were used at the front of `ids`, and the others at that of `records`. */
static enum weir_status put_step(struct retry_step *step, size_t *out_used)
{
    struct sql_retry *retry = step->retry;
    enum weir_status status = WEIR_OK;
    *out_used = 0;
    for (size_t i = 0; status == WEIR_OK && i < step->count; i++) {
        Weir__RejectedRecord *record = step->records[i];
        bool is_used = false;
        status = live_retry_put(retry->live, step->ids[i], input_of(retry, record), record,
                                &step->arena, &is_used, &retry->error);
        record->version = retry->text.version;
        if (is_used) {
            step->ids[(*out_used)++] = step->ids[i];
        } else {
            step->records[i - *out_used] = record;
        }
    }
    return status != WEIR_OK ? status : live_retry_flush(retry->live, &retry->error);
}

static enum weir_status run_step(struct retry_step *step)
{
    struct sql_retry *retry = step->retry;
    struct weir_client *client = retry->server->client;
    const struct rejected_reading reading = {.store = retry->store->id,
                                             .from_id = retry->next_id,
                                             .only_ordered = true,
                                             .visit = take_record,
                                             .context = step};
    enum weir_status status = rejected_read(client, &reading, RUN_CALL_MS, &retry->error);
    if (status != WEIR_OK || step->count == 0) {
        return status;
    }
    uint8_t version[4];
    Weir__RejectedReply *reply = NULL;
    size_t used = 0;
    put_u32(version, retry->text.version);
    status = rejected_retry_claim(client, &retry->claim, &(struct bytes){version, sizeof(version)},
                                  RUN_CALL_MS, &step->arena, &reply, &retry->error);
    retry->may_have_written = true;
    status = status != WEIR_OK ? status : put_step(step, &used);
    const struct rejected_batch again = {.owner = retry->store->owner,
                                         .source = retry->store->source,
                                         .records = step->records,
                                         .count = step->count - used,
                                         .is_retry = true};
    status = status != WEIR_OK ? status : rejected_keep(client, &again, RUN_CALL_MS, &retry->error);
    if (status == WEIR_LIMIT) {
        retry->refusal = "they were rejected again, and keep their old reasons in the full store";
        status = WEIR_OK;
    }
    status = status != WEIR_OK ? status
                               : rejected_retry_done(client, &retry->claim, step->ids, used,
                                                     RUN_CALL_MS, &retry->error);
    retry->may_have_written = status != WEIR_OK;
    return status;
}

static bool is_worker_stopping(void *context)
{
    const struct server *server = context;
    return atomic_load(&server->process->is_stopping);
}

static enum weir_status run_steps(struct sql_retry *retry)
{
    struct app_text *text = &retry->text;
    char identity[96];
    (void)snprintf(identity, sizeof(identity), "sql-%" PRIu64 "-retry-%u-%" PRIu64,
                   retry->store->owner, retry->store->id, retry->claim.retry);
    const struct live_options options = {
        .client = retry->server->client,
        .plan = text->plan,
        .limits = retry->server->limits,
        .timeout_ms = RUN_CALL_MS,
        .registry = (const char *)arena_copy(&text->arena, text->body.registry).data,
        .schemas = text->body.schemas,
        .history = {.client = retry->server->client,
                    .kind = HISTORY_OF_SQL,
                    .name = retry->store->flow,
                    .owner = retry->store->owner,
                    .timeout_ms = RUN_CALL_MS},
        .tables = text->body.tables,
        .identity = identity};
    enum weir_status status =
        text_fetch_tables(text, options.client,
                          (struct table_cancel){is_worker_stopping, retry->server}, &retry->error);
    if (status == WEIR_OK && (retry->live = live_retry_open(&options, &retry->error)) == NULL) {
        status = retry->error.status;
    }
    for (bool has_more = true; status == WEIR_OK && has_more;) {
        struct retry_step step = {.retry = retry};
        status = is_worker_stopping(retry->server)
                     ? call_fail(&retry->error, WEIR_CANCELLED, "the worker stops")
                     : run_step(&step);
        has_more = step.has_more;
        arena_release(&step.arena);
    }
    live_retry_close(retry->live);
    return status;
}

/* ---- a retry ---- */

/* 0: the newest. */
static enum weir_status fetch_text_of_retry(struct sql_retry *retry, uint32_t version)
{
    struct weir_client *client = retry->server->client;
    const struct weir_define_options get = {
        .what = WEIR_DEFINE_GET,
        .definition = {.kind = DEFINITION_KIND, .name = retry->store->flow, .version = version}};
    struct weir_definitions *found = NULL;
    enum weir_status status = weir_define(client, &get, RUN_CALL_MS, &found, &retry->error);
    if (status == WEIR_OK) {
        status = text_fetch(&retry->text, client, retry->store->flow, retry->store->owner,
                            found->definitions->version, &retry->error);
    }
    weir_definitions_free(found);
    return status;
}

/* After an error that may pass, the next poll goes on with it. */
static void run_retry(struct sql_retry *retry, const ProtobufCBinaryData *note)
{
    const Weir__RejectedStore *store = retry->store;
    char refusal[WEIR_ERROR_TEXT_BYTES + 400] = "";
    retry->may_have_written = note->len == 4;
    enum weir_status status =
        fetch_text_of_retry(retry, retry->may_have_written ? get_u32(note->data) : 0);
    if (status == WEIR_OK && (retry->refusal = refusal_of_plan(retry->text.plan)) == NULL) {
        status = run_steps(retry);
    }
    if (status != WEIR_OK &&
        (retry->may_have_written || run_is_transient(status) || status == WEIR_CANCELLED)) {
        trace(TRACE_WARNING, "sql", "%s: the retry of rejected records waits: %s", store->flow,
              retry->error.text);
        return;
    }
    if (status != WEIR_OK) {
        (void)snprintf(refusal, sizeof(refusal), "%s", retry->error.text);
    } else if (retry->refusal != NULL) {
        (void)snprintf(refusal, sizeof(refusal),
                       "%s. To rewind it and compute all again: weirctl sql update %s FILE --from "
                       "trim-horizon; then dismiss them",
                       retry->refusal, store->flow);
    }
    if (rejected_retry_end(retry->server->client, &retry->claim, refusal, RUN_CALL_MS,
                           &retry->error) != WEIR_OK) {
        trace(TRACE_WARNING, "sql", "%s: cannot end the retry of rejected records: %s", store->flow,
              retry->error.text);
    }
}

static enum weir_status list_retries(struct server *server, struct arena *arena,
                                     Weir__RejectedReply **out)
{
    const struct rejected_filter filter = {.kind = WEIR__FLOW__KIND__SQL, .only_retries = true};
    enum weir_status status =
        rejected_list(server->client, &filter, RUN_CALL_MS, arena, out, &(struct weir_error){0});
    if (status == WEIR_OK) {
        atomic_store(&server->has_stores, true);
    }
    return status;
}

void retries_look_for_stores(struct server *server)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__RejectedReply *list = NULL;
    if (!atomic_load(&server->has_stores)) {
        (void)list_retries(server, &arena, &list);
    }
}

void retries_poll(void *context)
{
    AUTO(arena_release) struct arena arena = {0};
    struct server *server = context;
    Weir__RejectedReply *list = NULL, *claimed = NULL;
    char worker[17];
    (void)snprintf(worker, sizeof(worker), "%016" PRIx64, server->self.id);
    size_t count = list_retries(server, &arena, &list) == WEIR_OK ? list->n_stores : 0;
    for (size_t i = 0; i < count; i++) {
        const Weir__RejectedStore *store = list->stores[i];
        struct sql_retry retry = {
            .server = server, .store = store, .claim = {store->id, store->retry->id, worker}};
        if (!store->is_orphaned &&
            rejected_retry_claim(server->client, &retry.claim, NULL, RUN_CALL_MS, &arena, &claimed,
                                 &retry.error) == WEIR_OK) {
            run_retry(&retry, &claimed->stores[0]->retry->note);
        }
        text_release(&retry.text);
    }
}
