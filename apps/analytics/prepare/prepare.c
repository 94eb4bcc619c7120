#include <stdio.h>

#include "apps/analytics/definition/calls.h"
#include "apps/analytics/definition/streams.h"
#include "apps/analytics/live/handover.h"
#include "apps/analytics/live/live.h"
#include "apps/analytics/prepare/internal.h"
#include "base/cleanup.h"
#include "client/admin/admin.h"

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
            return call_fail(error, WEIR_INVALID,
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

struct diff_side definition_diff_side(const struct definition_body *body, struct plan *plan)
{
    struct diff_side side = {.plan = plan, .expired = body->handover.expired};
    for (size_t i = 0; i < body->table_count; i++) {
        side.tables[i] = definition_table_sum(body, i);
    }
    return side;
}

/* Reading by shard and in one order give other marks, so an application that continues keeps its way. */
static enum weir_status keep_order(const struct preparation *p, const struct plan *before,
                                   struct definition_body *body, struct weir_error *error)
{
    body->by_shard = p->old->by_shard || (before && before->order == ORDER_BY_SHARD);
    body->handover = p->old->handover;
    if (p->plan->order != (body->by_shard ? ORDER_IN_ORDER : ORDER_BY_SHARD)) {
        return WEIR_OK;
    }
    (void)snprintf(
        error->text, sizeof(error->text),
        "the application reads %s and cannot continue %s, because rows could be duplicated: start over with --from latest or --from trim-horizon",
        body->by_shard ? "by shard" : "in one order", body->by_shard ? "IN ORDER" : "BY SHARD");
    return error->status = WEIR_INVALID;
}

/* What the worker would wait for. A rejection is better, since the old version then keeps running.
 * False: out of memory. */
static bool foresee_repeats(struct handover_update update, struct transition transition,
                            struct forecast *out)
{
    out->reopening = transition.reopening;
    update.mismatched = transition.foreseen;
    if (update.mismatched != 0 && !handover_transition(&update, &transition)) {
        return false;
    }
    if (transition.repeating != 0) {
        bool cancels_all = (transition.repeating & ~transition.drain.cancelled) != 0;
        out->repeats = transition.repeating | (cancels_all ? transition.drain.outputs : 0);
        out->repeats_from_ms = forecast_repeats_from(update.after, &update.body_after->handover,
                                                     (struct position){.time_ms = update.now_ms});
    }
    return true;
}

static void note_totals(const struct preparation *p, const struct plan_diff *diff,
                        const struct forecast *forecast, struct handover *handover)
{
    struct partial_totals *list = handover->partial;
    handover->expired = diff->after.expired;
    if (forecast->totals_since_ms != 0) {
        memmove(list + 1, list, (PARTIAL_TOTALS_MAX - 1) * sizeof(*list));
        list[0] = (struct partial_totals){p->version, forecast->totals_since_ms};
    }
}

static bool reads_create_time(const struct plan *plan)
{
    bool reads = false;
    for (size_t i = 0; i < plan->input_count; i++) {
        const struct plan_stream *stream = &plan->streams[plan->inputs[i].stream];
        for (size_t k = 0; k < stream->count; k++) {
            reads |= stream->columns[k].part == PART_CREATE_TIME && !stream->columns[k].is_unused;
        }
    }
    return reads;
}

struct plan *plan_stored(const struct definition_body *body)
{
    const struct plan_given given = definition_given(body);
    return body->sql.size > 0 ? plan_new(body->sql, &given, &(struct sql_errors){0}) : NULL;
}

struct plan_given definition_next_given(const struct definition_body *old, bool is_upgrade,
                                        struct arena *arena)
{
    struct plan *before = definition_has_old_rules(old) ? plan_stored(old) : NULL;
    const struct plan_given given = {
        .keeps_standard = old->keeps_standard || (before && before->is_select_standard),
        .is_old_text = is_upgrade && (old->is_old_text || definition_has_old_rules(old)),
        .clock_resets = old->clock_resets,
        .forms = before ? plan_forms(before, arena) : old->forms};
    plan_free(before);
    return given;
}

/* `before` is NULL if the old version has no plan. */
static enum weir_status replace_old(const struct preparation *p, struct plan *before,
                                    struct definition_body *body, struct forecast *out,
                                    struct weir_error *error)
{
    struct plan *after = p->plan;
    struct plan_diff diff = {.before = definition_diff_side(p->old, before),
                             .after = definition_diff_side(body, after)};
    enum weir_status status = p->starts_over ? WEIR_OK : keep_order(p, before, body, error);
    status = status == WEIR_OK && before ? forecast_update(p, body, &diff, out, error) : status;
    if (status == WEIR_OK && before && !p->starts_over) {
        note_totals(p, &diff, out, &body->handover);
        const struct handover_update update = {.before = before,
                                               .after = after,
                                               .now_ms = p->now_ms,
                                               .version = p->version,
                                               .body_before = p->old,
                                               .body_after = body,
                                               .restated = diff.restated,
                                               .follows_drain = out->follows_drain,
                                               .has_history = out->has_history,
                                               .spared = out->spared,
                                               .has_errors = out->has_errors,
                                               .has_snapshots = true};
        struct transition transition = {0};
        bool is_planned = handover_plan(&update, &body->handover, &transition, &out->warnings);
        out->keeps_all &= !transition.reroutes;
        out->drains = transition.drain.outputs != 0;
        if (out->is_running) {
            is_planned &= foresee_repeats(update, transition, out);
        }
        out->needs_old_version = transition.needs_snapshot || transition.changes_marks ||
                                 transition.checkable ||
                                 (transition.rewinds && transition.pairing.added) ||
                                 live_compare_outputs(before, p->old->handover.generations, after,
                                                      body->handover.generations)
                                     .lose_marks;
        body->handover.generations = arena_copy(&p->plan->arena, body->handover.generations);
        body->handover.state_from_ms = out->state_from_ms;
        body->handover.retired = arena_copy(&p->plan->arena, body->handover.retired);
        out->warnings.count = out->keeps_all ? 0 : out->warnings.count;
        status = is_planned && !p->plan->arena.failed ? WEIR_OK : call_lacks_memory(error);
    }
    arena_release(&diff.arena);
    return status;
}

/* How a text that was written for its old rules might go wrong under the newest; NULL: it cannot. */
static const char *find_reliance(const struct preparation *p, const struct plan *before)
{
    const struct plan *plan = p->plan;
    for (size_t i = 0; before->rules == SQL_RULES_1 && i < plan->input_count; i++) {
        const struct plan_stream *stream = &plan->streams[plan->inputs[i].stream];
        if (p->old->revision == 0 && plan->inputs[i].format.kind == RECORD_CSV) {
            return "its CSV records may have extra fields, which would then be rejected";
        }
        for (size_t k = 0; k < stream->count; k++) {
            if (type_is_nested(stream->columns[k].type) && !stream->columns[k].is_unused) {
                return "its nested values may have undeclared fields, which would then be left out";
            }
        }
    }
    return before->relies_on_old_rules;
}

static const char *find_obstacle(const struct preparation *p, const struct forecast *forecast)
{
    if (forecast->lost > 0) {
        const struct bytes text = arena_format(
            &p->plan->arena,
            "the state of the %s of line %u would be lost: it changes, and its input has expired in part or is compacted",
            forecast->states[0].name, forecast->states[0].line);
        return text.data ? (const char *)text.data : "state would be lost";
    }
    return forecast->drains               ? "its open windows would be closed early"
           : forecast->warnings.count > 0 ? "rows could be repeated or missing"
                                          : NULL;
}

static enum weir_status compare_rules(const struct preparation *p, const struct plan *before,
                                      struct forecast *out, struct weir_error *error)
{
    const struct plan *after = p->plan;
    if (p->is_upgrade && before->is_select_standard != after->is_select_standard) {
        return call_fail(
            error, WEIR_INVALID,
            "its SELECT would become standard SQL: write SELECT STREAM, and use weirctl sql update");
    }
    const char *reliance = find_reliance(p, before);
    out->obstacle = reliance ? reliance : find_obstacle(p, out);
    out->changes_results = before->lacks_correction || before->rules == SQL_RULES_1 ||
                           (!p->old->reads_keys && (after->uses_topics || plan_reads_keys(after)));
    if (reliance) {
        sql_error_add(&out->warnings, (struct place){1, 1, 0, 1}, "check that with weir sql replay",
                      "warning: the application gets the rules of this release, but %s", reliance);
    }
    if (!p->old->reads_keys && !p->starts_over && after->topic_input.line != 0 &&
        reads_create_time(after)) {
        sql_error_add(
            &out->warnings, after->topic_input, NULL,
            "warning: from this version on, the time of a topic's records is their create time");
    }
    return WEIR_OK;
}

/* An earlier update may still be pending. A version that changes no state, such as that of AWS's
 * StartApplication, leaves the consent to its loss as it is, unless the caller says otherwise. */
static void set_consents(const struct preparation *p, const struct forecast *forecast,
                         struct definition_body *body)
{
    const bool rejects =
        p->rejects_loss || (!p->accepts_loss && !p->starts_over && forecast->changes_state);
    const bool inherits = !p->accepts_loss && !rejects && !p->starts_over;
    const bool loses = forecast->lost > 0 || (forecast->waits_for_loss && !rejects && !inherits);
    body->repeats_version = p->accepts_repeats ? p->version : 0;
    /* After a check that is long ago, a worker checks again. One of 1.1 then waits. */
    const int64_t checked_ms = forecast->trusts_worker ? 1 : p->now_ms;
    body->lossless_ms = inherits                          ? p->old->lossless_ms
                        : rejects && p->old->sql.size > 0 ? checked_ms
                                                          : 0;
    body->lossy_update = p->starts_over ? 0 : loses ? p->version : p->old->lossy_update;
    body->loss_version = p->starts_over ? 0 : loses ? p->version : p->old->loss_version;
}

/* An update that names no registry keeps the one that the application has. */
static enum weir_status choose_registry(const struct preparation *p, struct definition_body *body,
                                        struct weir_error *error)
{
    struct registry_choice choice = p->plan->registry;
    char name[REGISTRY_NAME_BYTES] = "";
    if (choice.name.size == 0 && choice.url.size == 0) {
        choice.name = p->old->registry;
    }
    enum weir_status status =
        choice.place.line != 0
            ? live_choose_registry(p->client, p->timeout_ms, &choice, name, error)
            : WEIR_OK;
    body->registry = arena_copy(&p->plan->arena, bytes_of_string(name));
    return status;
}

/* A column of an update may be known only from records that have expired. A text that stays is not refused,
 * and keeps what its names have meant. */
static enum weir_status learn_schemas(const struct preparation *p, struct definition_body *body,
                                      struct weir_error *error)
{
    enum { SCHEMAS_BYTES_MAX = DEFINITION_BYTES_MAX / 4 }; /* else the workers learn them alone */
    AUTO(serde_history_release) struct serde_history history = {0};
    AUTO(buf_release) struct buf text = {0};
    const bool is_same = bytes_equal(body->sql, p->old->sql);
    struct versions_request request = {.client = p->client,
                                       .plan = p->plan,
                                       .registry = (const char *)body->registry.data,
                                       .timeout_ms = p->timeout_ms,
                                       .history = &history,
                                       .checks_columns = !is_same && !p->is_upgrade};
    if (body->registry.size == 0 || (is_same && p->old->schemas.size > 0)) {
        body->schemas = body->registry.size > 0 ? p->old->schemas : bytes_of("", 0);
        return WEIR_OK;
    }
    if (p->old->sql.size > 0 && !p->is_upgrade) {
        request.checks_columns &= live_recall_versions(&request, p->name, p->old->schemas);
    }
    enum weir_status status = live_learn_versions(&request, error);
    if (status == WEIR_OK && history.changes > 0 &&
        serde_history_write(&history, &text) != STATUS_OK) {
        return call_lacks_memory(error);
    }
    text.size = text.size <= SCHEMAS_BYTES_MAX ? text.size : 0;
    body->schemas = arena_copy(&p->plan->arena, buf_bytes(&text));
    return status;
}

enum weir_status definition_prepare(const struct preparation *p, struct definition_body *body,
                                    struct forecast *out, struct weir_error *error)
{
    enum { PAIRS_MAX = 4096 }; /* each is a question at the start, and has batches of its own */
    struct plan *plan = p->plan;
    uint64_t pairs = 0;
    *out = (struct forecast){0};
    enum weir_status status =
        plan->select != SIZE_MAX
            ? call_fail(error, WEIR_INVALID,
                        "a SELECT by itself has no destination for its rows: write a pump")
        : plan->input_count == 0 ? call_fail(error, WEIR_INVALID, "the application reads no stream")
                                 : count_pairs(p, &pairs, error);
    status = status == WEIR_OK ? choose_registry(p, body, error) : status;
    status = status == WEIR_OK ? learn_schemas(p, body, error) : status;
    if (status != WEIR_OK) {
        return status;
    }
    if (!definition_declare_streams(body, plan)) {
        return call_lacks_memory(error);
    }
    body->handover = (struct handover){0};
    body->by_shard = plan->order == ORDER_BY_SHARD ||
                     (plan->order == ORDER_UNSAID && !plan->has_state && pairs <= PAIRS_MAX);
    const bool is_newest = plan->rules == SQL_RULES_NEWEST;
    if (is_newest) {
        body->revision = DEFINITION_REVISION;
        body->reads_keys = true;
        body->keeps_standard = plan->keeps_standard;
        body->forms = plan_forms(plan, &plan->arena);
        body->is_old_text = plan->is_old_text;
    }
    struct plan *before = plan_stored(p->old);
    status = plan->arena.failed                    ? call_lacks_memory(error)
             : bytes_equal(body->sql, p->old->sql) ? WEIR_OK
                                                   : check_feeds_no_input(p, error);
    if (status == WEIR_OK) {
        status = check_tables_are_whole(p, body, p->starts_over ? NULL : before, error);
    }
    if (status == WEIR_OK && p->old->sql.size > 0) {
        status = replace_old(p, before, body, out, error);
    }
    if (status == WEIR_OK && before && is_newest && definition_has_old_rules(p->old)) {
        status = compare_rules(p, before, out, error);
    }
    plan_free(before);
    body->clock_resets = plan->flow.clock_resets;
    if (status == WEIR_OK && (p->starts_over || p->old->sql.size == 0)) {
        status = definition_prepare_start(p, body, out, error);
    }
    set_consents(p, out, body);
    return status;
}
