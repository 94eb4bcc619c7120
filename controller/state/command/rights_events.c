#include "controller/state/command/rights_events.h"

#include <stdio.h>
#include <string.h>

struct change {
    struct db *db;
    const Weir__RightsRow *before, *after;
    char who[160]; /* "user ann" */
};

/* "user ann: policy X was attached" */
static void record(const struct change *c, const char *what, const char *name, const char *verb)
{
    db_event(c->db, DB_TOPIC_RIGHTS, "", "%s: %s%s%.128s %s", c->who, what,
             name[0] == '\0' ? "" : " ", name, verb);
}

/* The name in a policy's ARN; any other text as it is. */
static const char *short_name(const char *text)
{
    const char *slash = strrchr(text, '/');
    return slash == NULL ? text : slash + 1;
}

/* Records the texts of `list` that `other` does not have. */
static void record_missing(const struct change *c, char *const *list, size_t count,
                           char *const *other, size_t other_count, const char *const words[2])
{
    for (size_t i = 0; i < count; i++) {
        size_t k = 0;
        while (k < other_count && strcmp(list[i], other[k]) != 0) {
            k++;
        }
        if (k == other_count) {
            record(c, words[0], short_name(list[i]), words[1]);
        }
    }
}

static void record_lists(const struct change *c)
{
    const Weir__RightsRow *a = c->after, *b = c->before;
    record_missing(c, a->attached, a->n_attached, b->attached, b->n_attached,
                   (const char *[]){"policy", "was attached"});
    record_missing(c, b->attached, b->n_attached, a->attached, a->n_attached,
                   (const char *[]){"policy", "was detached"});
    record_missing(c, a->groups, a->n_groups, b->groups, b->n_groups,
                   (const char *[]){"membership of group", "was added"});
    record_missing(c, b->groups, b->n_groups, a->groups, a->n_groups,
                   (const char *[]){"membership of group", "was removed"});
}

/* NULL: the row has none of this name. */
static const char *document_text(const Weir__RightsRow *row, const char *name)
{
    for (size_t i = 0; i < row->n_documents; i++) {
        if (strcmp(row->documents[i]->name, name) == 0) {
            return row->documents[i]->text;
        }
    }
    return NULL;
}

static void record_documents(const struct change *c)
{
    const Weir__RightsRow *a = c->after, *b = c->before;
    bool is_policy = a->kind == WEIR__RIGHTS_ROW__KIND__POLICY;
    const char *what = is_policy                                 ? "version"
                       : a->kind == WEIR__RIGHTS_ROW__KIND__DOOR ? "its"
                                                                 : "inline policy";
    for (size_t i = 0; i < a->n_documents; i++) {
        const char *name = a->documents[i]->name, *old = document_text(b, name);
        if (old == NULL || strcmp(old, a->documents[i]->text) != 0) {
            record(c, what, name, old == NULL ? "was added" : "was replaced");
        }
    }
    for (size_t i = 0; i < b->n_documents; i++) {
        if (document_text(a, b->documents[i]->name) == NULL) {
            record(c, what, b->documents[i]->name, "was removed");
        }
    }
    if (is_policy && a->n_documents > 0 && b->n_documents > 0 &&
        strcmp(a->documents[0]->name, b->documents[0]->name) != 0) {
        record(c, what, a->documents[0]->name, "became the default");
    }
}

/* NULL: the row has no such tag. */
static const char *tag_value(const Weir__RightsRow *row, const char *key)
{
    for (size_t i = 0; i < row->n_tags; i++) {
        if (strcmp(row->tags[i]->key, key) == 0) {
            return row->tags[i]->value;
        }
    }
    return NULL;
}

static void record_tags(const struct change *c)
{
    const Weir__RightsRow *a = c->after, *b = c->before;
    for (size_t i = 0; i < a->n_tags; i++) {
        const char *old = tag_value(b, a->tags[i]->key);
        if (old == NULL || strcmp(old, a->tags[i]->value) != 0) {
            record(c, "tag", a->tags[i]->key, "was set");
        }
    }
    for (size_t i = 0; i < b->n_tags; i++) {
        if (tag_value(a, b->tags[i]->key) == NULL) {
            record(c, "tag", b->tags[i]->key, "was removed");
        }
    }
}

static void record_boundary(const struct change *c)
{
    bool has_one = c->after->boundary[0] != '\0';
    if (strcmp(c->after->boundary, c->before->boundary) != 0) {
        record(c, "permissions boundary", short_name((has_one ? c->after : c->before)->boundary),
               has_one ? "was set" : "was removed");
    }
}

static void record_settings(const struct change *c)
{
    const Weir__RightsRow *a = c->after, *b = c->before;
    const struct {
        bool differs;
        const char *what, *verb;
    } settings[] = {
        {strcmp(a->trust, b->trust) != 0, "its trust policy", "was replaced"},
        {strcmp(a->path, b->path) != 0, "its path", "was changed"},
        {strcmp(a->description, b->description) != 0, "its description", "was changed"},
        {a->session_seconds != b->session_seconds, "its maximum session duration", "was changed"},
        {a->revoked_ms != b->revoked_ms, "its sessions", "were revoked"},
        {a->provider != NULL && a->updated_ms != b->updated_ms, "its settings", "were changed"},
        {a->provider != NULL && strcmp(a->provider->keys, b->provider->keys) != 0, "its keys",
         "have changed"},
        {a->certificates != b->certificates, "certificates of this name",
         a->certificates ? "now have its permissions" : "no longer have its permissions"},
    };
    for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]); i++) {
        if (settings[i].differs) {
            record(c, settings[i].what, "", settings[i].verb);
        }
    }
}

static void record_revocation(struct db *db, const Weir__RightsRow *row)
{
    int owner = (int)strcspn(row->name, "/");
    if (row->kind == WEIR__RIGHTS_ROW__KIND__PERSON) {
        db_event(db, DB_TOPIC_RIGHTS, "", "the role sessions of %.128s were revoked", row->name);
    } else if (row->revocation->role[0] == '\0') {
        db_event(db, DB_TOPIC_RIGHTS, "", "all certificates of %.64s were revoked", row->name);
    } else {
        db_event(db, DB_TOPIC_RIGHTS, "", "the %.16s certificate %.64s of %.*s was %s",
                 row->revocation->role, short_name(row->name), owner, row->name,
                 row->revoked_ms != 0 ? "revoked" : "issued");
    }
}

void rights_record_events(struct db *db, const Weir__RightsRow *row)
{
    static const char *const kinds[] = {
        [WEIR__RIGHTS_ROW__KIND__NONE] = "",
        [WEIR__RIGHTS_ROW__KIND__USER] = "user",
        [WEIR__RIGHTS_ROW__KIND__GROUP] = "group",
        [WEIR__RIGHTS_ROW__KIND__ROLE] = "role",
        [WEIR__RIGHTS_ROW__KIND__POLICY] = "policy",
        [WEIR__RIGHTS_ROW__KIND__DOOR] = "endpoint",
        [WEIR__RIGHTS_ROW__KIND__PROVIDER] = "identity provider",
    };
    static const Weir__RightsRow blank = WEIR__RIGHTS_ROW__INIT;
    if (row->kind == WEIR__RIGHTS_ROW__KIND__SETTING) {
        db_event(db, DB_TOPIC_RIGHTS, "", "%.128s was turned %s", row->name,
                 row->gone ? "off" : "on");
    }
    if (row->revocation != NULL) {
        record_revocation(db, row);
    }
    if ((size_t)row->kind >= sizeof(kinds) / sizeof(kinds[0]) || kinds[row->kind] == NULL) {
        return;
    }
    Weir__RightsRow *old = db_rights_get(db, row->kind, row->name);
    struct change c = {.db = db, .before = old == NULL ? &blank : old, .after = row};
    (void)snprintf(c.who, sizeof(c.who), "%s %.128s", kinds[row->kind], row->name);
    if (row->kind == WEIR__RIGHTS_ROW__KIND__DOOR) { /* the row is its policy, and no more */
        record_documents(&c);
    } else if (row->gone) {
        db_event(db, DB_TOPIC_RIGHTS, "", "%s was deleted", c.who);
    } else if (old == NULL) {
        db_event(db, DB_TOPIC_RIGHTS, "", "%s was created", c.who);
        record_lists(&c);
        record_boundary(&c);
    } else {
        record_lists(&c);
        record_documents(&c);
        record_tags(&c);
        record_boundary(&c);
        record_settings(&c);
    }
    weir__rights_row__free_unpacked(old, NULL);
}
