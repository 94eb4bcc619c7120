#include "apps/analytics/prepare/prepare.h"

#include <stdio.h>

#include "apps/analytics/definition/streams.h"
#include "apps/analytics/live/handover.h"

static enum weir_status fail(struct weir_error *error, enum weir_status status, const char *text)
{
    *error = (struct weir_error){.status = status};
    (void)snprintf(error->text, sizeof(error->text), "%s", text);
    return status;
}

/* *out_pairs: of a shard that it reads and one that it writes. */
static enum weir_status count_pairs(const struct preparation *p, uint64_t *out_pairs,
                                    struct weir_error *error)
{
    const struct plan *plan = p->plan;
    uint64_t read = 0, written = 0;
    for (size_t i = 0; i < plan->input_count + plan->output_count; i++) {
        const struct bytes from = i < plan->input_count
                                      ? plan->inputs[i].source
                                      : plan->outputs[i - plan->input_count].target;
        char name[WEIR_STREAM_NAME_BYTES];
        struct weir_stream *stream = NULL;
        if (snprintf(name, sizeof(name), "%.*s", NAME_ARGUMENTS(from)) != (int)from.size) {
            return fail(error, WEIR_INVALID,
                        "the name of a stream has at most 128 characters, and no NUL");
        }
        enum weir_status status =
            weir_stream_describe(p->client, name, false, p->timeout_ms, &stream, error);
        if (status != WEIR_OK) {
            return status;
        }
        for (uint32_t k = 0; k < stream->shard_count; k++) {
            *(i < plan->input_count ? &read : &written) += stream->shards[k].takes_records;
        }
        weir_stream_free(stream);
    }
    *out_pairs = read * written;
    return WEIR_OK;
}

/* Reading by shard and in one order give other marks, so an application that continues keeps its way. */
static enum weir_status continue_old(const struct preparation *p, struct definition_body *body,
                                     struct sql_errors *warnings, struct weir_error *error)
{
    struct sql_errors errors = {0};
    const struct plan_given given = {
        .is_lenient = true, .is_stored = true, .rules = definition_rules(p->old)};
    struct plan *before = plan_new(p->old->sql, &given, &errors);
    const struct handover_update update = {.before = before,
                                           .after = p->plan,
                                           .now_ms = p->now_ms,
                                           .version = p->version,
                                           .body_before = p->old,
                                           .body_after = body};
    enum weir_status status = WEIR_OK;
    body->by_shard = p->old->by_shard || (before && before->order == ORDER_BY_SHARD);
    body->handover = p->old->handover;
    if (p->plan->order == (body->by_shard ? ORDER_IN_ORDER : ORDER_BY_SHARD)) {
        status = fail(error, WEIR_INVALID, "");
        (void)snprintf(
            error->text, sizeof(error->text),
            "the application reads %s and cannot continue %s, because rows could be duplicated: start over with --from latest or --from trim-horizon",
            body->by_shard ? "by shard" : "in one order", body->by_shard ? "IN ORDER" : "BY SHARD");
    } else if (before && !handover_plan(&update, &body->handover, warnings)) {
        status = fail(error, WEIR_NO_MEMORY, "out of memory");
    }
    plan_free(before);
    return status;
}

enum weir_status definition_prepare(const struct preparation *p, struct definition_body *body,
                                    struct sql_errors *warnings, struct weir_error *error)
{
    enum { PAIRS_MAX = 4096 }; /* each is a question at the start, and has batches of its own */
    struct plan *plan = p->plan;
    uint64_t pairs = 0;
    enum weir_status status =
        plan->select != SIZE_MAX
            ? fail(error, WEIR_INVALID,
                   "a SELECT by itself has no destination for its rows: write a pump")
        : plan->input_count == 0 ? fail(error, WEIR_INVALID, "the application reads no stream")
                                 : count_pairs(p, &pairs, error);
    if (status != WEIR_OK) {
        return status;
    }
    if (!definition_declare_streams(body, plan)) {
        return fail(error, WEIR_NO_MEMORY, "out of memory");
    }
    body->revision = DEFINITION_REVISION;
    if (p->old != NULL && p->old->sql.size > 0) {
        return continue_old(p, body, warnings, error);
    }
    body->handover = (struct handover){0};
    body->by_shard = plan->order == ORDER_BY_SHARD ||
                     (plan->order == ORDER_UNSAID && !plan->has_state && pairs <= PAIRS_MAX);
    return WEIR_OK;
}

enum weir_status definition_create_slots(struct weir_client *client, uint32_t timeout_ms,
                                         struct weir_error *error)
{
    const struct weir_create_options options = {.shards = DEFINITION_SLOTS,
                                                .retention_hours = 8760,
                                                .allow_fewer_zones = true,
                                                .timeout_ms = timeout_ms};
    enum weir_status status = weir_stream_create(client, DEFINITION_STREAM, &options, error);
    return status == WEIR_EXISTS || status == WEIR_DENIED ? WEIR_OK : status;
}
