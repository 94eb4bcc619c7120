#include "apps/cli/setup/plan.h"

#include <string.h>

#include "apps/cli/common/dependents.h"
#include "apps/cli/setup/kinds.h"

/* ---- differences ---- */

static void add_change(struct setup *setup, struct setup_resource *wanted,
                       const struct setup_entry *entry, const char *before, const char *after)
{
    struct setup_change **at = &wanted->changes;
    while (*at != NULL) {
        at = &(*at)->next;
    }
    *at = setup_take(setup, sizeof(**at));
    **at = (struct setup_change){entry->key, entry->member, before, after, NULL};
}

static const char *value_in(const struct setup_resource *resource, const struct setup_entry *like)
{
    const struct setup_entry *entry = setup_entry(resource, like->key, like->member);
    return entry == NULL ? NULL : entry->value;
}

static void compare(struct setup *setup, struct setup_resource *wanted)
{
    const struct setup_resource *found = wanted->found;
    struct setup_key key;
    SETUP_EACH(const struct setup_entry, entry, wanted->entries)
    {
        const char *before = value_in(found, entry);
        if (entry->value == NULL || (found == NULL && entry->is_default) ||
            (before != NULL && strcmp(before, entry->value) == 0 && !setup->updates_secrets) ||
            !setup_key_find(wanted->kind, entry->key, &key)) {
            continue;
        }
        /* The cluster tells only whether it has a secret. */
        if (before == NULL ? found == NULL || key.use != USE_AT_CREATION
            : key.shape == SHAPE_SECRET
                ? setup->updates_secrets
                : key.use != USE_AT_CREATION && strcmp(before, entry->value) != 0) {
            add_change(setup, wanted, entry, before, entry->value);
        }
    }
    SETUP_EACH(const struct setup_entry, entry, found == NULL ? NULL : found->entries)
    {
        if (entry->value != NULL && value_in(wanted, entry) == NULL &&
            setup_key_find(wanted->kind, entry->key, &key) && key.use == USE_ALWAYS) {
            add_change(setup, wanted, entry, entry->value, NULL);
        }
    }
}

/* ---- deletions ---- */

/* Whether the file speaks for it, but does not have it. */
static bool is_other(const struct setup *setup, const struct setup_resource *found)
{
    const struct setup_kind *kind = setup_kinds[found->kind];
    const struct setup_list *wanted = &setup->wanted[found->kind];
    return (kind->parent != SETUP_NONE || wanted->is_present) && !found->is_kept &&
           (kind->remove != NULL || kind->drop != NULL) && setup_covers(setup, found) &&
           setup_find(wanted, found->parent, found->name) == NULL;
}

struct setup_others setup_others(struct setup *setup)
{
    struct setup_others others = {0};
    for (enum setup_kind_id id = SETUP_NONE + 1; id < SETUP_KIND_END; id++) {
        for (size_t i = 0; i < setup->found[id].count; i++) {
            const struct setup_resource *found = setup->found[id].all[i];
            if (is_other(setup, found) && others.count++ < SETUP_OTHERS_NAMED) {
                others.first[others.count - 1] = found;
            }
        }
    }
    return others;
}

static void add_planned(struct setup *setup, struct setup_resource *resource)
{
    *setup->last_planned = resource;
    setup->last_planned = &resource->next_planned;
}

static void plan_deletion(struct setup *setup, struct setup_resource *found)
{
    const struct setup_kind *kind = setup_kinds[found->kind];
    if (kind->drop != NULL) {
        kind->drop(setup, found);
    } else if (kind->parent != SETUP_NONE) {
        (void)setup_step(setup, found, kind->remove, found->parent, found->name, NULL);
    } else {
        (void)setup_step(setup, found, kind->remove, found->name, NULL);
    }
    add_planned(setup, found);
}

/* Those that name another of their kind go first, such as a catalog before its store. */
static void plan_deletions(struct setup *setup, enum setup_kind_id id, bool of_dependants)
{
    for (size_t i = 0; i < setup->found[id].count; i++) {
        struct setup_resource *found = setup->found[id].all[i];
        bool depends = false;
        if (!is_other(setup, found)) {
            continue;
        }
        for (const struct setup_key *key = setup_kinds[id]->keys; key != NULL && key->name != NULL;
             key++) {
            if (key->refers == id) {
                setup_show(setup, found);
                depends |= setup_get(found, key->name) != NULL;
            }
        }
        if (depends == of_dependants) {
            plan_deletion(setup, found);
        }
    }
}

/* ---- the file's resources ---- */

static void plan_resource(struct setup *setup, struct setup_resource *wanted);

void setup_require(struct setup *setup, struct setup_resource *wanted, const char *key,
                   enum setup_kind_id id, const char *name)
{
    struct setup_resource *other = setup_find(&setup->wanted[id], "", name);
    if (other != NULL) {
        if (id == wanted->kind) { /* a dead-letter queue comes before its source */
            plan_resource(setup, other);
        }
        return;
    }
    /* Who may not list them finds out when the step runs. */
    const struct setup_list *list = setup_found(setup, id);
    const struct setup_resource *found = setup_find(list, "", name);
    if (found == NULL && list->error.status == WEIR_OK) {
        setup_mistake(setup, wanted, key, "neither the file nor the cluster has the %s '%s'",
                      setup_kinds[id]->noun, name);
    } else if (found != NULL && setup->prunes && is_other(setup, found)) {
        setup_mistake(setup, wanted, key, "it needs the %s %s, which --prune would delete",
                      setup_kinds[id]->noun, name);
    }
}

static void check_references(struct setup *setup, struct setup_resource *wanted)
{
    SETUP_EACH(const struct setup_entry, entry, wanted->entries)
    {
        struct setup_key key;
        if (entry->value == NULL || entry->is_default ||
            !setup_key_find(wanted->kind, entry->key, &key) || key.refers == SETUP_NONE) {
            continue;
        }
        const char *name = key.shape == SHAPE_LIST ? entry->member : entry->value;
        bool is_unchanged = value_in(wanted->found, entry) != NULL &&
                            strcmp(value_in(wanted->found, entry), entry->value) == 0;
        /* Keys have IDs and ARNs too, and those of the services are made when they are used. */
        bool is_name = key.refers == SETUP_KEYS
                           ? strncmp(name, "alias/", 6) == 0 && strncmp(name, "alias/aws/", 10) != 0
                           : strchr(name, ':') == NULL;
        if (is_name && (!is_unchanged || setup->prunes)) {
            setup_require(setup, wanted, entry->key, key.refers, name);
        }
    }
}

static void plan_resource(struct setup *setup, struct setup_resource *wanted)
{
    const struct setup_kind *kind = setup_kinds[wanted->kind];
    if (wanted->is_planned || setup->failure != EXIT_CODE_OK) {
        return;
    }
    wanted->is_planned = true;
    wanted->found = setup_find(&setup->found[wanted->kind], wanted->parent, wanted->name);
    if (wanted->found != NULL) {
        setup_show(setup, wanted->found);
    }
    if (!wanted->has_mistake && kind->check != NULL && setup->failure == EXIT_CODE_OK) {
        kind->check(setup, wanted);
    }
    if (!wanted->has_mistake) {
        check_references(setup, wanted);
    }
    if (wanted->has_mistake || setup->failure != EXIT_CODE_OK) {
        return;
    }
    compare(setup, wanted);
    if (wanted->found != NULL && wanted->changes == NULL) {
        return;
    }
    if (kind->change != NULL) {
        kind->change(setup, wanted);
    } else {
        (void)setup_add_command(setup, wanted);
    }
    SETUP_EACH(const struct setup_step, step, wanted->steps)
    {
        (void)setup_parse(setup, wanted, step, &(struct program){0});
    }
    add_planned(setup, wanted);
}

static void plan_kind(struct setup *setup, enum setup_kind_id id)
{
    const struct setup_kind *kind = setup_kinds[id];
    struct setup_list *wanted = &setup->wanted[id];
    bool is_needed = wanted->is_present || (kind->parent != SETUP_NONE && setup->prunes);
    if (id == SETUP_ARCHIVE && is_needed && setup_is_dev(setup)) {
        (void)fprintf(stderr, "%s: note: weir dev has no archive, so that is left out\n",
                      setup->program->name);
        return;
    }
    if (!is_needed || setup_load(setup, id, &setup->wanted[kind->parent]) == NULL) {
        return;
    }
    for (size_t i = 0; i < wanted->count; i++) {
        struct setup_resource *one = wanted->all[i];
        if (i > 0 && strcmp(one->name, wanted->all[i - 1]->name) == 0 &&
            strcmp(one->parent, wanted->all[i - 1]->parent) == 0) {
            setup_mistake(setup, one, NULL, "it is given twice");
        }
        plan_resource(setup, one);
    }
}

struct pruning {
    struct setup *setup;
    enum setup_kind_id kind;
};

/* The file's own resources were checked as they will be. A consumer's checkpoints hold no stream. */
static bool stays_as_it_is(const struct setup *setup, const struct dependent *dependent)
{
    bool has_topic = dependent->topic[0] != '\0';
    const char *name = has_topic ? dependent->topic : dependent->name;
    for (enum setup_kind_id id = SETUP_NONE + 1; id < SETUP_KIND_END; id++) {
        if (strcmp(setup_kinds[id]->noun, has_topic ? "topic" : dependent->kind) == 0) {
            const struct setup_resource *found = setup_find(&setup->found[id], "", name);
            return setup_find(&setup->wanted[id], "", name) == NULL &&
                   (found == NULL || !is_other(setup, found));
        }
    }
    return false;
}

static void check_dependent(void *context, const struct dependent *dependent, const char *needed)
{
    const struct pruning *pruning = context;
    struct setup *setup = pruning->setup;
    const struct setup_resource *found = setup_find(&setup->found[pruning->kind], "", needed);
    char label[DEPENDENT_LABEL_BYTES];
    if (found != NULL && is_other(setup, found) && stays_as_it_is(setup, dependent)) {
        (void)fprintf(
            stderr,
            "%s: --prune would delete %s, which %s needs: keep it in the file, or delete that first\n",
            setup->path, setup_label(setup, found), dependent_label(dependent, label));
        setup->mistakes++;
    }
}

/* A file with only `streams:` must not take the stream from a delivery, of which it says nothing. Nor
 * must a team's file, if the delivery is another team's. */
static void check_what_stays(struct setup *setup)
{
    static const enum setup_kind_id kinds[] = {SETUP_TARGETS, SETUP_STREAMS, SETUP_QUEUES,
                                               SETUP_TOPICS};
    for (size_t k = 0; k < sizeof(kinds) / sizeof(kinds[0]); k++) {
        const struct dependents_search search = {setup->program, setup_kinds[kinds[k]]->noun,
                                                 .visit = check_dependent,
                                                 &(struct pruning){setup, kinds[k]}};
        struct weir_error error;
        bool deletes = false;
        for (size_t i = 0; i < setup->found[kinds[k]].count; i++) {
            deletes |= is_other(setup, setup->found[kinds[k]].all[i]);
        }
        if (deletes && setup->failure == EXIT_CODE_OK &&
            dependents_visit(&search, &error) != WEIR_OK && error.status != WEIR_DENIED) {
            setup->failure =
                program_fail(setup->program, error.status, "cannot find out what needs the %s: %s",
                             setup_kinds[kinds[k]]->section, error.text);
        }
    }
}

int setup_plan(struct setup *setup)
{
    int code = setup_read(setup);
    setup->last_planned = &setup->planned;
    for (enum setup_kind_id id = SETUP_NONE + 1; id < SETUP_KIND_END; id++) {
        for (size_t i = 0; setup_kinds[id]->check_name != NULL && i < setup->wanted[id].count;
             i++) {
            setup_kinds[id]->check_name(setup, setup->wanted[id].all[i]);
        }
        setup_sort(&setup->wanted[id]);
    }
    for (enum setup_kind_id id = SETUP_NONE + 1; code == EXIT_CODE_OK && id < SETUP_KIND_END;
         id++) {
        plan_kind(setup, id);
        code = setup->failure;
    }
    if (code == EXIT_CODE_OK && setup->prunes && setup_others(setup).count > 0) {
        check_what_stays(setup);
        code = setup->failure;
    }
    for (enum setup_kind_id id = SETUP_KIND_END - 1;
         code == EXIT_CODE_OK && setup->prunes && id > SETUP_NONE; id--) {
        plan_deletions(setup, id, true);
        plan_deletions(setup, id, false);
        code = setup->failure;
    }
    return code == EXIT_CODE_OK && setup->mistakes > 0 ? EXIT_CODE_USAGE : code;
}
