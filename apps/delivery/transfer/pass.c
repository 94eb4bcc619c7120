/* Records pass through the definition's function, request by request, and through the expressions that
 * are partition keys, before they are sorted into objects. Who delivers a window again asks again. */
#include <string.h>

#include "apps/delivery/function/function.h"
#include "apps/delivery/transfer/transfer.h"
#include "base/array.h"
#include "base/cleanup.h"
#include "base/minmax.h"

struct passing {
    struct sending s;
    const struct spec *spec;
    struct group group; /* a copy: adding to the bundle moves the groups */
    size_t most;        /* records in a call, after one was too large; 0: no limit */
};

/* The JSON values in the data of some verdicts, in order, and what the expressions have made of them. */
struct keyed_values {
    struct keyed_value {
        size_t verdict; /* its index */
        struct bytes data;
        const char *why; /* these two: as in struct evaluated, and in the verdicts' arena */
        const struct bytes *keys;
    } * list;
    size_t count, capacity;
};

static void keyed_values_release(struct keyed_values *values)
{
    free(values->list);
}

static enum status fail(const struct passing *p, struct bytes record, const struct item *item,
                        const char *code, const char *text)
{
    const struct spec *spec = p->spec;
    return record_fail(record, item, code, text, spec->function[0] == '\0' ? NULL : spec->function,
                       p->s.transfer->bundle);
}

/* What the function says of one record. Dropped ones are gone: that is what it wants. */
static enum status take_verdict(const struct passing *p, struct bytes record,
                                const struct item *item, const struct verdict *verdict)
{
    switch (verdict->kind) {
    case VERDICT_OK:
        return record_add_passed(p->spec, verdict->data, item, &verdict->keys,
                                 p->s.transfer->bundle);
    case VERDICT_DROPPED:
        p->s.transfer->bundle->filtered++;
        return STATUS_OK;
    case VERDICT_FAILED:
        if (verdict->why != NULL) {
            return fail(p, record, item, verdict->code, verdict->why);
        }
        return fail(p, record, item, "Lambda.ProcessingFailedStatus",
                    "The function reported that it could not process the record");
    case VERDICT_MISSING:
    default:
        return fail(p, record, item, "Lambda.MissingRecordId",
                    "The function's response does not have the record's id, or is malformed");
    }
}

static enum status take_keyed_value(const struct passing *p, const struct item *item,
                                    const struct verdict *verdict, const struct keyed_value *value)
{
    const struct spec *spec = p->spec;
    if (value->why != NULL) {
        return fail(p, value->data, item, "DynamicPartitioning.MetadataExtractionFailed",
                    value->why);
    }
    struct record_keys keys = verdict->keys;
    for (size_t i = 0, at = 0; i < spec->key_count; i++) {
        if (spec->keys[i].is_expression) {
            CHECK(keys.count < SPEC_KEYS_MAX); /* of a function's keys only the wanted are kept */
            keys.keys[keys.count++] =
                (struct prefix_key){.name = spec->keys[i].name, .value = value->keys[at++]};
        }
    }
    return record_add_passed(spec, value->data, item, &keys, p->s.transfer->bundle);
}

static enum status take_answer(const struct passing *p, size_t first,
                               const struct verdicts *verdicts, const struct keyed_values *values)
{
    struct group_reader in = group_reader_at(&p->group, first);
    struct bytes record;
    enum status status = STATUS_OK;
    for (size_t i = 0, at = 0; i < verdicts->count && status == STATUS_OK; i++) {
        const struct item *item = group_next(&in, &record);
        if (verdicts->list[i].kind != VERDICT_OK || !p->spec->has_expressions) {
            status = take_verdict(p, record, item, &verdicts->list[i]);
        }
        while (status == STATUS_OK && at < values->count && values->list[at].verdict == i) {
            status = take_keyed_value(p, item, &verdicts->list[i], &values->list[at++]);
        }
    }
    return status;
}

/* It has failed as often as the definition allows. */
static enum status give_up(const struct passing *p, size_t first, size_t count, const char *why)
{
    struct group_reader in = group_reader_at(&p->group, first);
    struct bytes record;
    enum status status = STATUS_OK;
    while (count-- > 0 && status == STATUS_OK) {
        const struct item *item = group_next(&in, &record);
        status = fail(p, record, item, "Lambda.FunctionError", why);
    }
    return status;
}

static enum status ask(const struct passing *p, size_t first, uint64_t attempts,
                       struct verdicts *out, struct error *error)
{
    struct transfer *t = p->s.transfer;
    struct place *place = place_of(&p->s, PLACE_FUNCTION, error);
    struct parcel parcel = t->parcel;
    parcel.spec = p->spec;
    parcel.columns = &t->plan->columns;
    parcel.group = &p->group;
    parcel.first = first;
    parcel.most = p->most;
    parcel.attempts = attempts;
    atomic_store(&t->is_orphaned, place == NULL);
    enum status status =
        place == NULL ? STATUS_NOT_FOUND : sink_ask(t->sink, &place->target, &parcel, out, error);
    if (place != NULL && t->lane != NULL) {
        trial_note_response(t->lane->delivery, t->sink, true);
    }
    place_drop(place);
    struct group_reader in = group_reader_at(&p->group, t->keeps_data ? first : 0);
    for (size_t i = 0; t->keeps_data && status == STATUS_OK && i < out->count; i++) {
        (void)group_next(&in, &out->list[i].data);
    }
    return status;
}

/* ---- expressions ---- */

enum { RECORDS_MAX = 5000, BYTES_MAX = 1024 * 1024 };

/* Without a function they come as they are. */
static enum status take_records(const struct passing *p, size_t first, struct verdicts *out)
{
    struct group_reader in = group_reader_at(&p->group, first);
    struct bytes record;
    size_t bytes = 0;
    out->list = calloc(RECORDS_MAX, sizeof(*out->list));
    while (out->list != NULL && out->count < RECORDS_MAX && bytes < BYTES_MAX &&
           group_next(&in, &record) != NULL) {
        out->list[out->count++] = (struct verdict){.kind = VERDICT_OK, .data = record};
        bytes += record.size;
    }
    return out->list == NULL ? STATUS_NO_MEMORY : STATUS_OK;
}

/* A function may return several values for a record. Other records are split already. False: no memory. */
static bool list_values(const struct spec *spec, const struct verdicts *verdicts,
                        struct keyed_values *out)
{
    for (size_t i = 0; i < verdicts->count; i++) {
        struct bytes rest = verdicts->list[i].data;
        for (bool more = verdicts->list[i].kind == VERDICT_OK; more; more = rest.size > 0) {
            struct keyed_value value = {.verdict = i, .data = rest};
            if (spec->function[0] != '\0') {
                (void)record_take_value(&rest, &value.data); /* jq rejects what is broken */
            } else {
                rest.size = 0;
            }
            if (!ARRAY_ROOM(out->list, out->count, out->capacity)) {
                return false;
            }
            out->list[out->count++] = value;
        }
    }
    return true;
}

static enum status evaluate_values(const struct passing *p, size_t first,
                                   struct keyed_value *values, size_t count, struct arena *arena,
                                   struct error *error)
{
    const struct transfer *t = p->s.transfer;
    size_t width = p->spec->key_count;
    AUTO(free_pointer) struct evaluator_input *inputs = calloc(count, sizeof(*inputs));
    AUTO(free_pointer) struct evaluated *results = calloc(count, sizeof(*results));
    struct bytes *keys = arena_take(arena, count * width * sizeof(*keys));
    if (inputs == NULL || results == NULL || keys == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    for (size_t i = 0; i < count; i++) {
        inputs[i] = (struct evaluator_input){
            .data = values[i].data,
            .arrival_ms = p->group.items[first + values[i].verdict].arrival_ms};
    }
    enum status status = evaluator_run(*t->evaluator, t->parcel.delivery, inputs, count, t->stop,
                                       arena, results, error);
    for (size_t i = 0; i < count && status == STATUS_OK; i++) {
        values[i].why = results[i].why;
        values[i].keys = memcpy(&keys[i * width], results[i].values, width * sizeof(*keys));
    }
    return status;
}

static enum status evaluate(const struct passing *p, size_t first, struct verdicts *verdicts,
                            struct keyed_values *out, struct error *error)
{
    struct evaluator **evaluator = p->s.transfer->evaluator;
    const struct spec *spec = p->spec;
    if (!list_values(spec, verdicts, out)) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    if (*evaluator != NULL && !evaluator_fits(*evaluator, spec)) {
        evaluator_free(*evaluator);
        *evaluator = NULL;
    }
    enum status status = *evaluator == NULL ? evaluator_new(spec, evaluator, error) : STATUS_OK;
    for (size_t at = 0; at < out->count && status == STATUS_OK; at += RECORDS_MAX) {
        status = evaluate_values(p, first, &out->list[at], min_u64(out->count - at, RECORDS_MAX),
                                 &verdicts->arena, error);
    }
    return status;
}

/* ---- all of them ---- */

/* A halved call grows again by this part, so that one large record does not slow all others. */
enum { REGROWTH_PART = 8 };

/* False: stopped. */
static bool pass_group(struct passing *p, size_t *first)
{
    const struct spec *spec = p->spec;
    struct transfer *t = p->s.transfer;
    struct retry *retry = &t->pass_retry;
    while (*first < p->group.records && !atomic_load(t->stop)) {
        AUTO(verdicts_release) struct verdicts verdicts = {0};
        AUTO(keyed_values_release) struct keyed_values values = {0};
        struct error error = {0};
        enum status status = spec->function[0] == '\0'
                                 ? take_records(p, *first, &verdicts)
                                 : ask(p, *first, retry->attempts + 1, &verdicts, &error);
        bool answered = status == STATUS_OK, is_too_large = status == STATUS_TOO_LARGE;
        if (is_too_large && verdicts.count > 1) {
            p->most = verdicts.count / 2;
            continue;
        }
        if (answered && spec->has_expressions) {
            status = evaluate(p, *first, &verdicts, &values, &error);
        }
        bool is_last_try = is_too_large || (spec->function_tries != 0 &&
                                            retry->attempts + 1 >= spec->function_tries);
        bool over = !answered && is_last_try && verdicts.count > 0 && !atomic_load(t->stop);
        if (status != STATUS_OK && !over) {
            if (!transfer_retry(&p->s, retry, error.text)) {
                return false;
            }
            continue;
        }
        status = over ? give_up(p, *first, verdicts.count, error.text)
                      : take_answer(p, *first, &verdicts, &values);
        /* Part of them may be in: the window is begun anew from the checkpoint. */
        CHECK(status == STATUS_OK);
        *first += verdicts.count;
        p->most = min_u64(p->most + (p->most + REGROWTH_PART - 1) / REGROWTH_PART, RECORDS_MAX);
        transfer_retry_done(&p->s, retry);
    }
    return *first == p->group.records;
}

bool transfer_pass(struct transfer *t, const struct spec *spec, size_t *first)
{
    for (size_t i = 0; i < t->bundle->count; i++) {
        const struct group *group = &t->bundle->groups[i];
        if (group->error_type != NULL && strcmp(group->error_type, GROUP_PASSING) == 0) {
            struct passing passing = {.s = {.transfer = t, .sink = t->sink, .plan = t->plan},
                                      .spec = spec,
                                      .group = *group};
            passing.group.origins = buf_bytes(&t->bundle->origins);
            return pass_group(&passing, first);
        }
    }
    return true;
}
