#include "apps/cli/common/effects.h"

#include <inttypes.h>
#include <stdarg.h>
#include <string.h>

#include "apps/cli/common/dependents.h"
#include "apps/status/counts.h"
#include "apps/status/flows.h"
#include "apps/status/unseen.h"
#include "base/cleanup.h"
#include "client/admin/whole.h"
#include "lib/delivery/spec/spec.h"

enum { DEPENDENTS_NAMED_MAX = 10 };

struct effects {
    const struct program *program;
    const char *name;
    char *text;
    char last[DEPENDENT_LABEL_BYTES]; /* the last dependent */
    unsigned dependents;
};

[[gnu::format(printf, 2, 3)]] static void effect_add(struct effects *effects, const char *format,
                                                     ...)
{
    size_t size = strlen(effects->text);
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(effects->text + size, EFFECTS_BYTES - size, format, arguments);
    va_end(arguments);
}

static void effect_on_dependent(void *context, const struct dependent *dependent,
                                const char *needed)
{
    struct effects *effects = context;
    char label[DEPENDENT_LABEL_BYTES] = "";
    if (strcmp(needed, effects->name) != 0 ||
        strcmp(dependent_label(dependent, label), effects->last) == 0) {
        return;
    }
    memcpy(effects->last, label, sizeof(label));
    if (++effects->dependents <= DEPENDENTS_NAMED_MAX) {
        effect_add(effects, "%s%s", effects->dependents == 1 ? "It is needed by " : ", ", label);
    }
}

/* A list silently omits what the caller may not see, such as another team's delivery. */
static bool sees_all_dependents(const struct program *program)
{
    static struct judge unused; /* too large for the stack */
    AUTO(arena_release) struct arena arena = {0};
    const struct probe probe = {.client = program->client, .timeout_ms = program->timeout_ms};
    Weir__Flows *flows = NULL;
    return flows_check(&probe, false, &unused, &arena, &flows) == WEIR_OK &&
           !unseen_has(flows, UNSEEN_APPLICATIONS) && !unseen_has(flows, UNSEEN_DELIVERIES) &&
           !unseen_has(flows, UNSEEN_SQL) && !unseen_has(flows, UNSEEN_TOPICS) &&
           !unseen_has(flows, UNSEEN_QUEUES);
}

static void effect_on_dependents(struct effects *effects, const char *kind)
{
    const struct dependents_search search = {effects->program, kind, .is_quick = true,
                                             effect_on_dependent, effects};
    bool is_complete = dependents_visit(&search, &(struct weir_error){0}) == WEIR_OK &&
                       sees_all_dependents(effects->program);
    if (effects->dependents > DEPENDENTS_NAMED_MAX) {
        effect_add(effects, " and %u more", effects->dependents - DEPENDENTS_NAMED_MAX);
    }
    effect_add(effects, "%s%s", effects->dependents > 0 ? ".\n" : "",
               is_complete ? "" : "Not all that may need it could be listed.\n");
}

static void effect_on_undo(struct effects *effects, bool is_archived)
{
    effect_add(effects, is_archived ? "It is archived, so 'weirctl archive undo' can undo this "
                                      "within the archive's --keep.\n"
                                    : "It is not archived, so this cannot be undone.\n");
}

static void effect_on_stream(struct effects *effects)
{
    const struct program *program = effects->program;
    struct weir_stream *stream = NULL;
    if (weir_stream_describe(program->client, effects->name, false, program->timeout_ms, &stream,
                             NULL) == WEIR_OK) {
        effect_on_undo(effects, weir_stream_archive_local_s(stream) != 0);
    } else {
        effect_add(effects, "Unless it is archived, this cannot be undone.\n");
    }
    weir_stream_free(stream);
}

static void effect_on_queue_undo(struct effects *effects)
{
    const struct program *program = effects->program;
    struct weir_archive *archive = NULL;
    bool is_known =
        weir_archive_status(program->client, program->timeout_ms, &archive, NULL) == WEIR_OK;
    bool is_archived = is_known && archive->is_set;
    const Weir__Holdings *others = is_archived ? whole_archive_status(archive)->unprotected : NULL;
    for (size_t i = 0; others != NULL && i < others->n_queues; i++) {
        is_archived &= strcmp(others->queues[i], effects->name) != 0;
    }
    if (is_known && !(is_archived && others != NULL && others->has_more)) {
        effect_on_undo(effects, is_archived && whole_archive_status(archive)->settings->covers_all);
    } else {
        effect_add(effects, "Unless it is archived, this cannot be undone.\n");
    }
    weir_archive_free(archive);
}

static void effect_on_queue(struct effects *effects)
{
    const struct program *program = effects->program;
    const struct weir_queue_query query = {.type = WEIR_QUEUE_COUNTS};
    struct weir_queue_view *view = NULL;
    if (weir_queue_inspect(program->client, effects->name, &query, program->timeout_ms, &view,
                           NULL) == WEIR_OK) {
        const struct weir_queue_counts *counts = &view->counts;
        uint64_t total = counts->visible + counts->in_flight + counts->delayed + counts->dead;
        effect_add(effects, "It has %s%" PRIu64 " message%s.\n",
                   weir_queue_view_is_upper_bound(view) ? "up to "
                   : weir_queue_view_is_estimate(view)  ? "about "
                                                        : "",
                   total, total == 1 ? "" : "s");
    }
    weir_queue_view_free(view);
    if (weir_queue_kind_of(effects->name) == WEIR_QUEUE_OVER_STREAM) {
        effect_add(effects, "The stream keeps its records.\n");
    } else {
        effect_on_queue_undo(effects);
    }
}

/* The controllers count also while no worker reports, as during a pause. */
static void effect_on_delivery(struct effects *effects)
{
    const struct program *program = effects->program;
    const struct weir_define_options get = {
        .what = WEIR_DEFINE_GET, .definition = {.kind = SPEC_KIND, .name = effects->name}};
    AUTO(counts_release) struct counts_list all = {0};
    struct weir_definitions *list = NULL;
    if (weir_define(program->client, &get, program->timeout_ms, &list, NULL) == WEIR_OK) {
        counts_of_definitions(
            &(struct probe){.client = program->client, .timeout_ms = program->timeout_ms},
            FLOW_KIND(DELIVERY), list, &all);
    }
    const struct flow_counts counts = counts_at(&all, 0);
    if (!counts.is_known) {
        effect_add(effects, "How many records it has not delivered is not known.\n");
    } else if (counts.pending > 0) {
        effect_add(effects, "%s%" PRIu64 " record%s will not be delivered.\n",
                   counts.is_pending_inexact ? "About " : "", counts.pending,
                   counts.pending == 1 ? "" : "s");
    }
    effect_add(effects, "What it has delivered stays.\n");
    weir_definitions_free(list);
}

void effects_write(const struct program *program, const char *command, const char *name,
                   char out[EFFECTS_BYTES])
{
    static const struct {
        const char *command;
        const char *deleted; /* the kind of resource; or NULL */
        void (*add_losses)(struct effects *effects);
    } all[] = {
        {"stream delete", "stream", effect_on_stream},
        {"queue delete", "queue", effect_on_queue},
        {"queue purge", NULL, effect_on_queue},
        {"topic delete", "topic", NULL},
        {"delivery delete", "delivery", effect_on_delivery},
        {"delivery target delete", "target", NULL},
    };
    struct effects effects = {.program = program, .name = name, .text = out};
    out[0] = '\0';
    for (size_t i = 0; i < sizeof(all) / sizeof(*all); i++) {
        if (strcmp(all[i].command, command) == 0 && all[i].add_losses != NULL) {
            all[i].add_losses(&effects);
        }
        if (strcmp(all[i].command, command) == 0 && all[i].deleted != NULL) {
            effect_on_dependents(&effects, all[i].deleted);
        }
    }
}
