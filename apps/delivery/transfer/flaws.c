/* Notes what makes a table differ from its source although nobody chose that. It goes to the controllers
 * with the window's counts, and stays a finding until it is acknowledged. */
#include <stdio.h>
#include <string.h>

#include "apps/delivery/transfer/transfer.h"
#include "lib/delivery/spec/tables.h"
#include "lib/record/names.h"

/* With the transfer's lock. */
static void note_arrival(struct transfer *t, const struct group *group)
{
    uint64_t *since_ms = &t->flaws.since_ms;
    *since_ms = *since_ms == 0 || group->first_ms < *since_ms ? group->first_ms : *since_ms;
}

static bool is_declared(const struct columns *columns, const char *path)
{
    for (size_t i = 1; i < columns->total; i++) {
        if (names_match(columns->all[i]->path, bytes_of_string(path))) {
            return true;
        }
    }
    return false;
}

void transfer_note_dropped(const struct sending *s, const struct group *group,
                           const struct unmatched *unmatched, enum remedy remedy)
{
    struct transfer *t = s->transfer;
    (void)pthread_mutex_lock(&t->lock);
    for (size_t i = 0; i < unmatched->count && remedy != REMEDY_NONE; i++) {
        const struct unmatched_name *one = &unmatched->names[i];
        if (remedy != REMEDY_APPLY || is_declared(&s->plan->columns, one->name)) {
            unmatched_add(&t->flaws.dropped, (struct bytes){0}, bytes_of_string(one->name),
                          one->count);
            t->flaws.remedy = remedy;
            note_arrival(t, group);
        }
    }
    t->flaws.dropped.others +=
        remedy != REMEDY_NONE && remedy != REMEDY_APPLY ? unmatched->others : 0;
    (void)pthread_mutex_unlock(&t->lock);
}

void transfer_note_columns(struct transfer *t, const struct group *group,
                           const struct column_notices *notices)
{
    if (notices->siblings[0] != '\0' || notices->outdated[0] != '\0') {
        (void)pthread_mutex_lock(&t->lock);
        column_notices_merge(&t->flaws.notices, notices);
        note_arrival(t, group);
        (void)pthread_mutex_unlock(&t->lock);
    }
}

/* Reads a share of the records, and all of them while a column seems to be misspelt. */
static void check_spelling(struct spelling *check, const struct group *group)
{
    enum { SAMPLE_BYTES = 64 * 1024 };
    struct group_reader in = group_reader_at(group, 0);
    struct bytes record;
    const struct item *item;
    for (size_t size = 0; spelling_verdict(check) != SPELLING_RIGHT &&
                          (size < SAMPLE_BYTES || spelling_verdict(check) == SPELLING_WRONG) &&
                          (item = group_next(&in, &record)) != NULL;
         size += record.size) {
        if (item->writer != 0) { /* a schema's aliases may fill a column of another name */
            *check = (struct spelling){0};
        } else {
            spelling_add_objects(check, record);
        }
    }
}

void transfer_note_misspelt(const struct sending *s, const struct group *group)
{
    struct plan_spelling *spelling = s->plan->spelling;
    if (spelling == NULL) {
        return;
    }
    struct column_notices notices = {.outdated = "the column "};
    const size_t size = strlen(notices.outdated);
    (void)pthread_mutex_lock(&spelling->lock);
    check_spelling(&spelling->check, group);
    const bool is_wrong = spelling_verdict(&spelling->check) == SPELLING_WRONG;
    if (is_wrong) {
        spelling_describe(&spelling->check, bytes_of_string(s->transfer->parcel.delivery),
                          notices.outdated + size, sizeof(notices.outdated) - size);
    }
    (void)pthread_mutex_unlock(&spelling->lock);
    if (is_wrong) {
        transfer_note_columns(s->transfer, group, &notices);
    }
}

void transfer_note_rejected(struct transfer *t, const struct group *group, const char *reason)
{
    const struct plan *plan = plan_of_group(t->plan, group);
    if (plan == t->plan ? !spec_has_unique_keys(&plan->spec) : plan->spec.unique_keys[0] == '\0') {
        return;
    }
    (void)pthread_mutex_lock(&t->lock);
    flow_reason_copy(t->flaws.change, reason);
    note_arrival(t, group);
    (void)pthread_mutex_unlock(&t->lock);
}

static void write_remedy(const struct transfer *t, char out[FLOW_REASON_BYTES])
{
    static const struct {
        const char *before, *after; /* the delivery's name; NULL: it has none */
    } texts[] = {
        [REMEDY_NONE] = {"", NULL},
        [REMEDY_DECLARE] =
            {"it has the most columns, or these names cannot be columns: choose them with weirctl delivery update ",
             " --columns"},
        [REMEDY_INFER] = {"let the table gain columns with weirctl delivery update ",
                          " --columns auto"},
        [REMEDY_APPLY] =
            {"add the declared columns to the table by repeating weirctl delivery update ",
             " --columns"},
        [REMEDY_PROPERTY] = {"set the table's property " CATALOG_EVOLVE_PROPERTY " to true", NULL},
        [REMEDY_ENABLE] = {"enable SchemaEvolutionConfiguration with UpdateDestination", NULL},
        [REMEDY_ALTER] =
            {"add the columns with ALTER TABLE, or leave them out with weirctl delivery update ",
             " --columns"},
        [REMEDY_ALTER_AND_DECLARE] =
            {"add the columns with ALTER TABLE, and list all with weirctl delivery update ",
             " --columns"},
    };
    const char *after = texts[t->flaws.remedy].after;
    (void)snprintf(out, FLOW_REASON_BYTES, "%s%s%s", texts[t->flaws.remedy].before,
                   after != NULL ? t->parcel.delivery : "", after != NULL ? after : "");
}

void transfer_write_flaws(struct transfer *t, uint64_t rejected, struct flow_flaws *out)
{
    struct unmatched *dropped = &t->flaws.dropped;
    char names[2 * FLOW_REASON_BYTES] = "";
    enum { NAMES_SHOWN = 5 };
    unmatched_sort(dropped);
    for (size_t i = 0; i < dropped->count && i <= NAMES_SHOWN; i++) {
        size_t size = strlen(names);
        (void)snprintf(names + size, sizeof(names) - size, "%s%s", i > 0 ? ", " : "",
                       i < NAMES_SHOWN ? dropped->names[i].name : "and others");
    }
    *out = (struct flow_flaws){.dropped_values = unmatched_total(dropped),
                               .rejected_changes = t->flaws.change[0] != '\0' ? rejected : 0,
                               .since_unix_ms = t->flaws.since_ms,
                               .has_keys = spec_has_only_keyed_tables(&t->plan->spec)};
    flow_reason_copy(out->dropped_fields, names);
    flow_reason_copy(out->rejected_change, t->flaws.change);
    flow_reason_copy(out->sibling, t->flaws.notices.siblings);
    flow_reason_copy(out->outdated, t->flaws.notices.outdated);
    write_remedy(t, out->remedy);
}
