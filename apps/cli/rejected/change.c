/* weir rejected retry and weir rejected dismiss. */
#include <inttypes.h>
#include <stdlib.h>

#include "apps/cli/rejected/search.h"
#include "base/array.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "lib/flow/flow.h"

enum { RETRY_POLL_MS = 200 };

/* The chosen records of one store. */
struct chosen {
    const Weir__RejectedStore *store;
    uint64_t *ids;
    size_t count, capacity;
    bool has_failed; /* out of memory */
    uint64_t retry;  /* the id of its order; 0: none was given */
};

struct change {
    struct rejected_search search;
    struct chosen *chosen; /* for each store of the search */
    bool is_all;
    uint64_t records;
};

static void change_release(struct change *change)
{
    for (size_t i = 0; change->chosen != NULL && i < change->search.store_count; i++) {
        free(change->chosen[i].ids);
    }
    rejected_search_close(&change->search);
}

static bool keep_id(void *context, const struct found_record *found)
{
    struct chosen *chosen = context;
    chosen->has_failed = !ARRAY_ROOM(chosen->ids, chosen->count, chosen->capacity);
    if (!chosen->has_failed) {
        chosen->ids[chosen->count++] = found->id;
    }
    return !chosen->has_failed;
}

static bool names_its_records(const struct program *program)
{
    static const char *const options[] = {"--delivery", "--sql", "--stream", "--queue", "--id"};
    bool names = false;
    for (size_t i = 0; i < sizeof(options) / sizeof(*options); i++) {
        names = names || args_given(&program->args, options[i], 0) != NULL;
    }
    return names;
}

/* Searches all stores before any is changed, so that a search which fails changes nothing. */
static int choose(struct change *change, struct program *program)
{
    struct rejected_search *search = &change->search;
    if (!names_its_records(program)) {
        return program_fail(program, WEIR_INVALID,
                            "choose records with --delivery, --sql, --stream, --queue or --id");
    }
    int code = rejected_search_open(search, program);
    change->is_all = code == EXIT_CODE_OK && !rejected_search_has_conditions(search);
    change->chosen = arena_take(&search->arena, (search->store_count + 1) * sizeof(struct chosen));
    if (change->chosen == NULL) {
        return program_fail(program, WEIR_NO_MEMORY, "out of memory");
    }
    for (size_t i = 0; i < search->store_count && code == EXIT_CODE_OK; i++) {
        struct chosen *chosen = &change->chosen[i];
        chosen->store = search->stores[i];
        code =
            change->is_all ? code : rejected_search_store(search, chosen->store, keep_id, chosen);
        code = chosen->has_failed ? program_fail(program, WEIR_NO_MEMORY, "out of memory") : code;
        change->records += change->is_all ? chosen->store->open : chosen->count;
    }
    return code == EXIT_CODE_OK ? rejected_search_finish(search) : code;
}

typedef enum weir_status change_call(struct weir_client *client,
                                     const struct rejected_choice *choice, uint32_t timeout_ms,
                                     struct arena *arena, Weir__RejectedReply **out,
                                     struct weir_error *error);

/* Goes on after a store has failed, and returns the first failure's exit code. */
static int change_stores(struct change *change, change_call *call, uint64_t *out_records)
{
    struct program *program = change->search.program;
    int code = EXIT_CODE_OK;
    for (size_t i = 0; i < change->search.store_count; i++) {
        struct chosen *chosen = &change->chosen[i];
        const struct rejected_choice choice = {chosen->store->id, change->is_all, chosen->ids,
                                               chosen->count};
        Weir__RejectedReply *reply = NULL;
        struct weir_error error;
        if (change->is_all ? chosen->store->open == 0 : chosen->count == 0) {
            continue;
        }
        if (call(program->client, &choice, program->timeout_ms, &change->search.arena, &reply,
                 &error) != WEIR_OK) {
            int failed =
                program_fail(program, error.status, "%s %s: %s",
                             flow_kind_name(chosen->store->kind), chosen->store->flow, error.text);
            code = code != EXIT_CODE_OK ? code : failed;
            continue;
        }
        *out_records += reply->changed;
        if (reply->changed > 0 && reply->n_stores > 0 && reply->stores[0]->retry != NULL) {
            chosen->retry = reply->stores[0]->retry->id;
        }
    }
    return code;
}

int run_rejected_dismiss(struct program *program, const char *const *words)
{
    (void)words;
    AUTO(change_release) struct change change = {0};
    uint64_t dismissed = 0;
    int code = choose(&change, program);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    if (change.records > 0 &&
        !program_confirm(program, "Permanently dismiss %" PRIu64 " rejected record%s?",
                         change.records, change.records == 1 ? "" : "s")) {
        return EXIT_CODE_FAILED;
    }
    code = change_stores(&change, rejected_dismiss, &dismissed);
    if (!program->json) {
        (void)printf("%" PRIu64 " dismissed\n", dismissed);
    }
    int printed =
        program_print_totals(program, (struct program_total[]){{"dismissed", dismissed}, {0}});
    return code != EXIT_CODE_OK ? code : printed;
}

/* ---- retry ---- */

struct outcome {
    uint64_t ordered, retried, rejected_again, refused;
};

static int take_outcome(const struct program *program, const Weir__RejectedStore *store,
                        struct outcome *outcome)
{
    const Weir__RejectedRetry *retry = store->retry;
    const char *kind = flow_kind_name(store->kind);
    outcome->retried += retry->retried;
    outcome->rejected_again += retry->rejected_again;
    outcome->refused += retry->left;
    if (retry->rejected_again > 0) {
        (void)program_fail(program, WEIR_INVALID,
                           "%s %s has rejected %" PRIu64
                           " again: weir rejected list --%s %s shows why",
                           kind, store->flow, retry->rejected_again, kind, store->flow);
    }
    if (retry->left > 0) {
        (void)program_fail(program, WEIR_INVALID, "%s %s has not tried %" PRIu64 ": %s", kind,
                           store->flow, retry->left,
                           retry->refusal[0] != '\0' ? retry->refusal : "they " REJECTED_ARE_GONE);
    }
    return retry->rejected_again + retry->left > 0 ? EXIT_CODE_FAILED : EXIT_CODE_OK;
}

/* For as long as records get done, and --timeout beyond that. */
static int await_retry(const struct program *program, const struct chosen *chosen,
                       struct outcome *outcome)
{
    const Weir__RejectedStore *ordered = chosen->store;
    const struct rejected_filter filter = {.kind = ordered->kind, .flow = ordered->flow};
    const char *kind = flow_kind_name(ordered->kind);
    for (uint64_t left = 0, since_ms = clock_steady_ms();; clock_sleep_ms(RETRY_POLL_MS)) {
        AUTO(arena_release) struct arena arena = {0};
        Weir__RejectedReply *reply = NULL;
        const Weir__RejectedStore *store = NULL;
        struct weir_error error;
        if (rejected_list(program->client, &filter, program->timeout_ms, &arena, &reply, &error) !=
            WEIR_OK) {
            return program_fail(program, error.status, "the retry of %s %s is ordered, but: %s",
                                kind, ordered->flow, error.text);
        }
        for (size_t i = 0; i < reply->n_stores; i++) {
            store = reply->stores[i]->id == ordered->id ? reply->stores[i] : store;
        }
        if (store == NULL || store->retry == NULL || store->retry->id != chosen->retry) {
            return program_fail(program, WEIR_UNCERTAIN,
                                "the retry of %s %s was replaced by another, or its source deleted",
                                kind, ordered->flow);
        }
        if (store->retry->state == WEIR__REJECTED_RETRY__STATE__ENDED) {
            return take_outcome(program, store, outcome);
        }
        since_ms = store->retry->left == left ? since_ms : clock_steady_ms();
        left = store->retry->left;
        if (clock_steady_ms() - since_ms > program->timeout_ms) {
            outcome->retried += store->retry->retried;
            outcome->rejected_again += store->retry->rejected_again;
            return program_fail(program, WEIR_UNAVAILABLE,
                                "%s %s has not tried %" PRIu64
                                " yet, and will do so when it can: see weir %s describe %s",
                                kind, ordered->flow, left, kind, ordered->flow);
        }
    }
}

static int print_outcome(const struct program *program, const struct outcome *outcome)
{
    if (program->no_wait && !program->json) {
        (void)printf("%" PRIu64 " will be tried again\n", outcome->ordered);
    } else if (!program->json) {
        (void)printf("%" PRIu64 " accepted, %" PRIu64 " rejected again, %" PRIu64 " refused\n",
                     outcome->retried, outcome->rejected_again, outcome->refused);
    }
    const struct program_total totals[] = {{"ordered", outcome->ordered},
                                           {program->no_wait ? NULL : "accepted", outcome->retried},
                                           {"rejected_again", outcome->rejected_again},
                                           {"refused", outcome->refused},
                                           {0}};
    return program_print_totals(program, totals);
}

int run_rejected_retry(struct program *program, const char *const *words)
{
    (void)words;
    AUTO(change_release) struct change change = {0};
    struct outcome outcome = {0};
    int code = choose(&change, program);
    if (code != EXIT_CODE_OK) {
        return code;
    }
    code = change_stores(&change, rejected_order_retry, &outcome.ordered);
    for (size_t i = 0; i < change.search.store_count && !program->no_wait; i++) {
        int ended = change.chosen[i].retry == 0 ? EXIT_CODE_OK
                                                : await_retry(program, &change.chosen[i], &outcome);
        code = code != EXIT_CODE_OK ? code : ended;
    }
    int printed = print_outcome(program, &outcome);
    return code != EXIT_CODE_OK ? code : printed;
}
