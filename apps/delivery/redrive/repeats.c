/* Which records of a redrive an earlier one may have stored too. */
#include <stdio.h>
#include <string.h>

#include "apps/delivery/redrive/redrive.h"
#include "base/trace.h"

#define GAP_TEXT "cannot tell whether a redrive began before an update: "

enum { SEARCH_KEYS = 10000 };

void redrive_count_repeats(struct redrive *r, struct error_object *source, const char *cause)
{
    if (cause[0] == '\0') {
        return;
    }
    (void)pthread_mutex_lock(&r->lock);
    r->report.possibly_repeated += source->may_be_repeated ? 0 : source->records;
    (void)snprintf(r->report.repeat_cause, sizeof(r->report.repeat_cause), "%s", cause);
    (void)pthread_mutex_unlock(&r->lock);
    source->may_be_repeated = true;
}

static void note_gap(struct redrive *r, const char *cause)
{
    (void)error_set(&r->gap, STATUS_UNCERTAIN, GAP_TEXT "%s", cause);
}

static void search_version(struct redrive *r, struct plan *plan, bool has_old_errors)
{
    const struct spec *spec = &plan->spec, *newest = &r->plan->spec;
    bool has_function = spec->function[0] != '\0';
    if (!has_function && plan == r->plan) {
        return; /* this redrive writes the same objects */
    }
    struct error doubt = {0};
    for (int part = r->is_beside_data ? WINDOW_DATA : WINDOW_ERRORS; part <= WINDOW_ERRORS;
         part++) {
        const struct leftover_scope scope = {plan, (enum window_part)part, &r->place->target,
                                             r->bucket};
        struct error why = {0};
        if (leftovers_search(&r->leftovers, &scope, sink_objects(r->sink), &why) != STATUS_OK) {
            doubt = why;
        }
    }
    if (!has_function && r->is_beside_data && doubt.status != STATUS_OK &&
        redrive_look_up_leftovers(r, plan, &doubt) == STATUS_OK) {
        doubt = (struct error){0};
    }
    const char *cause = doubt.text;
    if (strcmp(spec->target, newest->target) != 0 || strcmp(spec->bucket, newest->bucket) != 0) {
        cause = "the target has changed";
    } else if (!r->is_beside_data && spec->table[0] != '\0' && has_function_partitions(spec)) {
        cause = "the table has partition keys";
    }
    if (doubt.status != STATUS_OK) {
        trace(TRACE_WARNING, "delivery",
              "%s: the search for a redrive without a marker under version %u is incomplete: %s",
              r->name, plan->version, doubt.text);
    }
    if (!has_function && (spec->table[0] != '\0' || (r->is_beside_data && cause != doubt.text))) {
        r->needs_markers = true;
    } else if (!has_function && r->is_beside_data && doubt.status != STATUS_OK) {
        note_gap(r, doubt.text);
    }
    if (cause[0] != '\0' && has_function && has_old_errors && r->doubt.text[0] == '\0') {
        (void)error_set(&r->doubt, STATUS_UNCERTAIN, "cannot tell whether 1.0 began a redrive: %s",
                        cause);
    }
}

/* Under each version that an earlier redrive can have used. A failure stops no redrive. */
void redrive_search_leftovers(struct redrive *r)
{
    bool has_old_errors = false;
    for (size_t i = 0; i < r->count; i++) {
        has_old_errors = has_old_errors || r->objects[i].may_be_old;
    }
    if (r->leftovers.second_count == 0) {
        return;
    }
    r->leftovers.keys_left[WINDOW_DATA] = r->leftovers.keys_left[WINDOW_ERRORS] = SEARCH_KEYS;
    search_version(r, r->plan, has_old_errors);
    for (uint32_t version = r->plan->version;
         version > r->first_version && !atomic_load(&r->stop);) {
        struct error why = {0};
        struct plan *plan = plan_fetch(r->worker, r->name, --version, &(uint32_t){0}, &why);
        if (plan == NULL) {
            trace(TRACE_INFO, "delivery", "%s: no search for redrives up to version %u: %s",
                  r->name, version, why.text);
            if (r->is_beside_data) {
                note_gap(r, why.text);
            }
            return;
        }
        search_version(r, plan, has_old_errors);
        plan_drop(plan);
    }
}

/* They must stay: one may have the only copy of a record that is dropped or rejected now. */
void redrive_report_leftovers(struct redrive *r, struct error_object *source)
{
    if (source->may_be_old && !source->may_be_repeated) {
        redrive_count_repeats(r, source, r->doubt.text);
    }
    if (source->version != r->plan->version && !source->may_be_repeated) {
        bool is_blind = source->is_marker_denied && r->needs_markers;
        redrive_count_repeats(r, source,
                              is_blind ? GAP_TEXT "the store denies markers" : r->gap.text);
    }
    for (size_t i = 0; i < r->leftovers.count; i++) {
        struct leftover *leftover = &r->leftovers.found[i];
        bool is_rewritten =
            leftover->version != 0 && leftover->version == source->rewritten_version;
        if (leftover->origin != source->origin || !leftover->is_stored || leftover->is_settled ||
            is_rewritten) {
            continue;
        }
        struct error cause;
        (void)error_set(&cause, STATUS_EXISTS,
                        "an earlier redrive left %s; the worker's log names all such objects",
                        leftover->key);
        trace(TRACE_WARNING, "delivery", "%s: an earlier redrive left %s, with records of %s",
              r->name, leftover->key, source->key);
        redrive_count_repeats(r, source, cause.text);
        leftover->is_settled = true;
    }
}
