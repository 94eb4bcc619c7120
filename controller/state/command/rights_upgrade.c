#include "controller/state/command/rights_upgrade.h"

#include <string.h>

#include "base/array.h"
#include "base/cleanup.h"
#include "controller/state/command/attributes.h"
#include "controller/state/implied.h"
#include "lib/iam/rights/accounts.h"
#include "lib/iam/rights/survey.h"

struct upgrade {
    struct db *db;
    struct rights *rights; /* as they were */
    struct arena arena;
    uint64_t version;
    unsigned policies; /* that were written */
};

static void take_row(const Weir__RightsRow *row, void *context)
{
    struct upgrade *u = context;
    u->arena.failed |= rights_take(u->rights, row) == STATUS_NO_MEMORY;
}

/* Stores a copy of the row, with the inline policy unless `text` is NULL. */
static void put_with_policy(struct upgrade *u, Weir__RightsRow row, const char *text)
{
    static char name[] = IMPLIED_POLICY;
    Weir__RightsDocument document = WEIR__RIGHTS_DOCUMENT__INIT;
    Weir__RightsDocument **all = arena_take(&u->arena, (row.n_documents + 1) * sizeof(*all));
    size_t count = 0;
    if (all == NULL) {
        return;
    }
    for (size_t i = 0; i < row.n_documents; i++) {
        if (text == NULL || strcmp(row.documents[i]->name, name) != 0) {
            all[count++] = row.documents[i];
        }
    }
    if (text != NULL) {
        document.name = name;
        document.text = (char *)(uintptr_t)text;
        document.created_ms = db_meta(u->db)->time_ms;
        all[count++] = &document;
        u->policies++;
    }
    row.documents = all;
    row.n_documents = count;
    row.version = u->version;
    db_rights_put(u->db, &row);
}

/* The group `certificates` also stands for all future certificates, so what it had by default moves
 * to a group of those that exist. What an operator gave to it stays, and counts for both. */
static void split_certificates(struct upgrade *u, const Weir__RightsRow *old, const char *text)
{
    /* Every installer issues a certificate with the name "user". */
    static char full_access[] = FULL_ACCESS, all[] = RIGHTS_CERTIFICATES, user[] = "user";
    char id[24], *attached = full_access, *group = all, *name = user;
    Weir__RightsRow rest = *old;
    rest.attached = arena_take(&u->arena, (old->n_attached + 1) * sizeof(char *));
    rest.n_attached = 0;
    for (size_t i = 0; rest.attached != NULL && i < old->n_attached; i++) {
        if (strcmp(old->attached[i], FULL_ACCESS) != 0) {
            rest.attached[rest.n_attached++] = old->attached[i];
        }
    }
    bool had_full_access = rest.n_attached < old->n_attached;
    if (!had_full_access && text == NULL) {
        return;
    }
    if (db_rights_has(u->db, WEIR__RIGHTS_ROW__KIND__GROUP, RIGHTS_EARLIER_CERTIFICATES)) {
        put_with_policy(u, *old, text); /* an operator's group of that name must gain nothing */
        return;
    }
    Weir__RightsRow earlier = rights_new_row(u->db, WEIR__RIGHTS_ROW__KIND__GROUP,
                                             RIGHTS_EARLIER_CERTIFICATES, u->version, id);
    earlier.attached = &attached;
    earlier.n_attached = had_full_access;
    earlier.groups = &group;
    earlier.n_groups = 1;
    /* A certificate's date has whole seconds. */
    earlier.certificates_before_ms = db_meta(u->db)->time_ms / 1000 * 1000;
    earlier.certificate_names = &name;
    earlier.n_certificate_names = 1;
    put_with_policy(u, earlier, text);
    put_with_policy(u, rest, NULL);
}

static void write_policies(struct upgrade *u, const char *account)
{
    struct implied_survey *survey = implied_survey_of(u->db, u->rights, account, &u->arena);
    bool were_implied = !rights_have_least_privilege(u->rights);
    const Weir__RightsRow *row;
    for (size_t i = 0; !u->arena.failed && (row = implied_caller(survey, i)) != NULL; i++) {
        const char *text = were_implied ? implied_policy(survey, i) : NULL;
        if (row->kind == WEIR__RIGHTS_ROW__KIND__GROUP) {
            split_certificates(u, row, text);
        } else if (text != NULL) {
            put_with_policy(u, *row, text);
        }
    }
}

void rights_upgrade(struct db *db, const Weir__ClusterSettings *settings)
{
    struct upgrade u = {.db = db, .rights = rights_new(), .version = settings->rights_version};
    if (u.rights != NULL) {
        rights_set_cluster(u.rights, db_meta(db)->cluster);
        db_rights_each(db, 0, take_row, &u);
        write_policies(&u, settings_account(settings));
    }
    if (u.rights == NULL || u.arena.failed) {
        db_abort(db, STATUS_NO_MEMORY, "out of memory");
    } else if (u.policies > 0) {
        db_event(db, DB_TOPIC_RIGHTS, "",
                 "every action now needs an Allow: %u identities got the policy " IMPLIED_POLICY
                 ", see weirctl iam check",
                 u.policies);
    }
    rights_free(u.rights);
    arena_release(&u.arena);
}

bool rights_add_certificate_names(struct db *db, char *const *names, size_t count, uint64_t version)
{
    Weir__RightsRow *row =
        db_rights_get(db, WEIR__RIGHTS_ROW__KIND__GROUP, RIGHTS_EARLIER_CERTIFICATES);
    bool has_changed = false;
    for (size_t i = 0; row != NULL && row->certificates_before_ms != 0 && i < count; i++) {
        size_t known = row->n_certificate_names;
        ARRAY_SEARCH(size_t, at, known, strcmp(row->certificate_names[at], names[i]) < 0);
        if (at < known && strcmp(row->certificate_names[at], names[i]) == 0) {
            continue;
        }
        char *copy = strdup(names[i]);
        if (copy == NULL ||
            !list_insert(&row->certificate_names, &row->n_certificate_names, at, copy)) {
            free(copy);
            db_abort(db, STATUS_NO_MEMORY, "out of memory");
            break;
        }
        has_changed = true;
    }
    if (has_changed) {
        row->version = version;
        db_rights_put(db, row);
    }
    weir__rights_row__free_unpacked(row, NULL);
    return has_changed;
}
