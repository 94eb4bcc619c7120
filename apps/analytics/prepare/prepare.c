#include <stdio.h>

#include "apps/analytics/definition/calls.h"
#include "apps/analytics/definition/streams.h"
#include "apps/analytics/live/handover.h"
#include "apps/analytics/live/live.h"
#include "apps/analytics/prepare/internal.h"
#include "client/admin/admin.h"
#include "lib/aws/tree.h"
#include "lib/delivery/spec/heartbeat.h"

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

/* A list comes with the reports of all kinds of definitions, and with the workers' heartbeats. */
static bool is_about_application(const struct weir_definitions *list,
                                 const struct weir_report *report)
{
    for (size_t i = 0; i < list->count; i++) {
        if (list->definitions[i].id == report->definition) {
            return true;
        }
    }
    return false;
}

/* The most senior worker reports, and in an upgrade that is an old one until the last has gone.
 * False: no application runs. */
static bool find_reported_rules(const struct weir_definitions *list, struct arena *arena,
                                uint32_t *out)
{
    uint64_t age_ms = UINT64_MAX;
    for (size_t i = 0; i < list->report_count; i++) {
        const struct weir_report *from = &list->reports[i];
        struct definition_report report;
        if (from->age_ms < age_ms && is_about_application(list, from) &&
            definition_report_read(bytes_of(from->body, from->body_size), arena, &report) ==
                STATUS_OK &&
            !report.is_for_gaps) {
            age_ms = from->age_ms;
            *out = report.revision;
        }
    }
    return age_ms != UINT64_MAX;
}

static bool has_heartbeat_of_1_0(const struct weir_definitions *list, struct arena *arena)
{
    enum { FRESH_MS = 3000 };
    for (size_t i = 0; i < list->report_count; i++) {
        const struct weir_report *from = &list->reports[i];
        const uint8_t *body = from->body;
        const struct value *heartbeat = NULL;
        if (from->definition == HEARTBEAT_DEFINITION && from->age_ms < FRESH_MS &&
            from->body_size > HEARTBEAT_ID_BYTES &&
            tree_read(arena,
                      bytes_of(body + HEARTBEAT_ID_BYTES, from->body_size - HEARTBEAT_ID_BYTES),
                      &heartbeat) == STATUS_OK &&
            value_is(heartbeat, "program", "weir-analyst") &&
            !value_get(heartbeat, "cannot_start")) {
            return true;
        }
    }
    return false;
}

enum weir_status fetch_worker_rules(const struct preparation *p, uint32_t *out,
                                    struct weir_error *error)
{
    struct weir_define_options options = {
        .what = WEIR_DEFINE_LIST, .definition = {.kind = DEFINITION_KIND}, .want_reports = true};
    struct weir_definitions *list = NULL;
    struct arena arena = {0};
    bool exists = p->old->sql.size > 0;
    *out = DEFINITION_REVISION;
    enum weir_status status = weir_define(p->client, &options, p->timeout_ms, &list, error);
    if (status == WEIR_DENIED && exists && p->name) { /* the caller may only see this application */
        options.what = WEIR_DEFINE_GET;
        options.definition.name = p->name;
        status = weir_define(p->client, &options, p->timeout_ms, &list, error);
    }
    if (status == WEIR_OK && !find_reported_rules(list, &arena, out) && exists &&
        has_heartbeat_of_1_0(list, &arena)) {
        *out = SQL_RULES_2;
    }
    arena_release(&arena);
    weir_definitions_free(list);
    return status == WEIR_DENIED ? WEIR_OK : status;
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

/* An ordinary update leaves keys and times as they are read, so it needs no consent for them. Only a text that
 * release 1.2 refuses has no choice. `before` is NULL if there is no old plan. Both plans are set to what
 * their bodies say. */
static void choose_key_reading(const struct preparation *p, struct plan *before, struct plan *after,
                               struct definition_body *body)
{
    bool may_change = !before || !(plan_reads_keys(before) || before->topic_input.line != 0) ||
                      p->starts_over || p->is_upgrade || after->exceeds_1_2;
    plan_keep_text_keys(after, false);
    body->reads_keys = after->rules >= SQL_RULES_3 &&
                       (plan_reads_keys(after) || after->uses_topics) &&
                       (p->old->reads_keys || (p->may_read_keys && may_change));
    plan_keep_text_keys(after, !body->reads_keys);
    if (before) {
        plan_keep_text_keys(before, !p->old->reads_keys);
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

static enum weir_status replace_old(const struct preparation *p, struct plan *after,
                                    struct definition_body *body, struct forecast *out,
                                    struct weir_error *error);

/* As replace_old(), for a text that is to read its topics as release 1.2 did. */
static enum weir_status replace_as_in_1_2(const struct preparation *p, const struct plan *after,
                                          struct definition_body *body, struct forecast *out,
                                          struct weir_error *error)
{
    const struct plan_given given = {.is_of_1_2 = true, .rules = after->rules};
    struct plan *plan = plan_new(body->sql, &given, &(struct sql_errors){0});
    struct preparation older = *p;
    older.may_read_keys = false;
    enum weir_status status =
        plan
            ? replace_old(&older, plan, body, out, error)
            : call_fail(
                  error, WEIR_INVALID,
                  "this SQL reads or writes topics in a way that release 1.2 does not know: finish the upgrade of the cluster and its workers first");
    if (status == WEIR_OK && reads_create_time(after)) {
        sql_error_add(
            &out->warnings, after->topic_input,
            p->may_read_keys
                ? "weirctl sql upgrade gives it the create time"
                : "run weirctl sql upgrade when the cluster and its workers are upgraded",
            "warning: as in release 1.2, the time of this topic's records is their time of arrival");
    }
    plan_free(plan);
    return status;
}

/* `after`: the new text under some rules. */
static enum weir_status replace_old(const struct preparation *p, struct plan *after,
                                    struct definition_body *body, struct forecast *out,
                                    struct weir_error *error)
{
    const struct plan_given given = {.is_lenient = true,
                                     .is_stored = true,
                                     .is_of_1_2 = !p->old->reads_keys,
                                     .rules = definition_rules(p->old)};
    struct plan *before =
        p->old->sql.size > 0 ? plan_new(p->old->sql, &given, &(struct sql_errors){0}) : NULL;
    body->revision = after->rules;
    choose_key_reading(p, before, after, body);
    if (after->uses_topics && !body->reads_keys) {
        plan_free(before);
        return replace_as_in_1_2(p, after, body, out, error);
    }
    if (p->old->sql.size == 0) {
        return WEIR_OK;
    }
    bool has_new_workers = p->worker_rules >= SQL_RULES_3; /* after 1.0 */
    struct plan_diff diff = {.before = definition_diff_side(p->old, before),
                             .after = definition_diff_side(body, after),
                             .forbids_heirs = !has_new_workers};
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
                                               .has_snapshots = has_new_workers};
        struct transition transition = {0};
        bool is_planned = handover_plan(&update, &body->handover, &transition, &out->warnings);
        out->keeps_all &= !transition.reroutes;
        if (has_new_workers && out->is_running) {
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
    plan_free(before);
    return status;
}

/* ---- the rules ---- */

/* SQL_RULES_4 change the types of output columns, so no update adds or removes that change. */
static enum sql_rules allowed_rules(const struct preparation *p, uint32_t newest)
{
    bool has_field = p->plan->single_field.line != 0;
    bool takes_field = p->old->sql.size > 0 ? definition_rules(p->old) >= SQL_RULES_4
                                            : has_field && newest >= SQL_RULES_4;
    if (p->plan->rules == SQL_RULES_5 && newest >= SQL_RULES_5 && (takes_field || !has_field)) {
        return SQL_RULES_5;
    }
    return takes_field ? SQL_RULES_4 : p->plan->rules < SQL_RULES_3 ? p->plan->rules : SQL_RULES_3;
}

/* As replace_old(). */
static enum weir_status replace_keeping_types(const struct preparation *p,
                                              struct definition_body *body, struct forecast *out,
                                              struct weir_error *error)
{
    const struct plan_given given = {.rules = allowed_rules(p, p->worker_rules)};
    if (given.rules == p->plan->rules) {
        return replace_old(p, p->plan, body, out, error);
    }
    bool is_newest = given.rules >= SQL_RULES_4;
    struct plan *plan = plan_new(body->sql, &given, &(struct sql_errors){0});
    if (!plan || (plan->single_field.line != 0 && p->plan->single_field.line == 0)) {
        plan_free(plan);
        return call_fail(
            error, WEIR_INVALID,
            is_newest
                ? "in this application, UNNEST(…) AS t(x) gives the only field of a ROW: write AS item, and select item.field"
                : "in this application, UNNEST(…) AS t(x) gives the whole ROW: write AS item, and select item.field");
    }
    enum weir_status status = replace_old(p, plan, body, out, error);
    plan_free(plan);
    return status;
}

/* For a body that is complete under newer rules: gives it these, if the workers or its state need that.
 * Then *out_reason says which. */
static enum weir_status fall_back(const struct preparation *p, enum sql_rules rules,
                                  struct definition_body *body, struct forecast *out,
                                  const char **out_reason, struct weir_error *error)
{
    bool waits = p->worker_rules <= (uint32_t)rules, loses = out->lost > 0 && !p->accepts_loss;
    struct plan *plan = waits || loses ? plan_new(body->sql, &(struct plan_given){.rules = rules},
                                                  &(struct sql_errors){0})
                                       : NULL;
    struct definition_body other = *body;
    struct forecast forecast = {0};
    enum weir_status status = plan ? replace_old(p, plan, &other, &forecast, error) : WEIR_OK;
    if (plan && status == WEIR_OK && (waits || forecast.lost == 0)) {
        *body = other;
        *out = forecast;
        *out_reason =
            waits ? "some workers are of an earlier release: update it again when they are upgraded"
                  : "the new rules would lose state: to get them, update it with --accept-loss";
    }
    plan_free(plan);
    return status;
}

static enum weir_status choose_rules(const struct preparation *p, struct definition_body *body,
                                     struct forecast *out, struct weir_error *error)
{
    enum weir_status status = WEIR_OK;
    const char *reason = NULL;
    if (body->revision == SQL_RULES_5 && definition_rules(p->old) < SQL_RULES_5) {
        status = fall_back(p, allowed_rules(p, SQL_RULES_4), body, out, &reason, error);
    }
    if (p->plan->rules == SQL_RULES_5 && body->revision < SQL_RULES_5) {
        out->lacks_correction = true;
        sql_error_add(&out->warnings, p->plan->clock,
                      reason ? reason
                             : "declare a column in the input, arrived AS PROCTIME(), and use that",
                      "warning: as in release 1.1, this is the row's event time, not its arrival");
    }
    reason = NULL;
    if (status == WEIR_OK && body->revision >= SQL_RULES_3 &&
        definition_rules(p->old) < SQL_RULES_3) {
        status = fall_back(p, SQL_RULES_2, body, out, &reason, error);
    }
    if (reason && p->plan->corrected.line != 0) {
        out->lacks_correction = true;
        sql_error_add(&out->warnings, p->plan->corrected, reason,
                      "warning: this keeps the results of release 1.0, which can be wrong");
    }
    if (reason && p->plan->keyed_input.line != 0) {
        sql_error_add(
            &out->warnings, p->plan->keyed_input, reason,
            "warning: as in release 1.0, each query keeps its own copy of this table, and a declared " DELETED_FIELD
            " deletes no row");
    }
    if (status == WEIR_OK && definition_rules(p->old) == SQL_RULES_1 && !p->plan->has_ttl) {
        status = fall_back(p, SQL_RULES_1, body, out, &out->old_rules, error);
    }
    return status;
}

/* An earlier update may still be pending. A version that changes no state, such as that of AWS's
 * StartApplication, leaves the consent to its loss as it is, unless the caller says otherwise. */
static void set_consents(const struct preparation *p, const struct forecast *forecast,
                         struct definition_body *body)
{
    const bool inherits =
        !p->accepts_loss && !p->rejects_loss && !p->starts_over && !forecast->changes_state;
    const bool loses =
        forecast->lost > 0 || (forecast->waits_for_loss && !p->rejects_loss && !inherits);
    body->repeats_version = p->accepts_repeats ? p->version : 0;
    /* After a check that is long ago, a worker checks again. One of 1.1 then waits. */
    const int64_t checked_ms = forecast->trusts_worker ? 1 : p->now_ms;
    body->lossless_ms = inherits                                  ? p->old->lossless_ms
                        : p->rejects_loss && p->old->sql.size > 0 ? checked_ms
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
    struct preparation complete = *p;
    status = status == WEIR_OK ? fetch_worker_rules(p, &complete.worker_rules, error) : status;
    plan_keep_text_keys(p->plan, false);
    complete.may_read_keys = (plan_reads_keys(plan) || plan->uses_topics) &&
                             complete.worker_rules >= DEFINITION_REVISION;
    status = status == WEIR_OK ? choose_registry(p, body, error) : status;
    const bool has_keys = plan_reads_keys(plan);
    if (status != WEIR_OK) {
        return status;
    }
    if (!definition_declare_streams(body, plan)) {
        return call_lacks_memory(error);
    }
    body->handover = (struct handover){0};
    body->by_shard = plan->order == ORDER_BY_SHARD ||
                     (plan->order == ORDER_UNSAID && !plan->has_state && pairs <= PAIRS_MAX);
    status = replace_keeping_types(&complete, body, out, error);
    status = status == WEIR_OK ? choose_rules(&complete, body, out, error) : status;
    if (plan->single_field.line != 0 && body->revision < SQL_RULES_4) {
        sql_error_add(
            &out->warnings, plan->single_field, "write UNNEST(…) AS item, and select item.field",
            "warning: this is the whole ROW: only a new application on workers after 1.0 gets its only field");
    }
    if (p->is_upgrade && has_keys && !body->reads_keys && !complete.may_read_keys) {
        sql_error_add(
            &out->warnings, plan->keyed_input,
            "upgrade it again when the upgrade of the cluster and its workers is finished",
            "warning: as in release 1.2, a tombstone whose key is JSON or binary deletes no row");
    }
    if (p->old->sql.size > 0 && !p->old->reads_keys && body->reads_keys && !p->starts_over &&
        plan->topic_input.line != 0 && reads_create_time(plan)) {
        sql_error_add(
            &out->warnings, plan->topic_input, NULL,
            "warning: from this version on, the time of a topic's records is their create time");
    }
    set_consents(p, out, body);
    return status;
}

enum weir_status definition_create_slots(struct weir_client *client, uint32_t timeout_ms,
                                         struct weir_error *error)
{
    enum weir_status status =
        call_create(client, DEFINITION_STREAM, DEFINITION_SLOTS, 8760, timeout_ms, error);
    return status == WEIR_DENIED ? WEIR_OK : status;
}
