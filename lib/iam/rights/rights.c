#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/check.h"
#include "lib/iam/rights/accounts.h"
#include "lib/iam/rights/private.h"
#include "lib/iam/rights/size.h"

/* ---- holders ---- */

static void holder_free(struct holder *holder)
{
    if (holder != NULL) {
        for (size_t i = 0; i < holder->own_count; i++) {
            iam_policy_free(holder->own[i]);
        }
        free(holder->own);
        free(holder->all);
        weir__rights_row__free_unpacked(holder->row, NULL);
        free(holder);
    }
}

static Weir__RightsRow *copy_row(const Weir__RightsRow *row)
{
    size_t size = weir__rights_row__get_packed_size(row);
    uint8_t *packed = malloc(size + 1);
    if (packed == NULL) {
        return NULL;
    }
    (void)weir__rights_row__pack(row, packed);
    Weir__RightsRow *copy = weir__rights_row__unpack(NULL, size, packed);
    free(packed);
    return copy;
}

/* NULL: out of memory. */
static struct holder *holder_new(const struct rights *rights, const Weir__RightsRow *row)
{
    struct holder *holder = calloc(1, sizeof(*holder));
    if (holder == NULL || (holder->row = copy_row(row)) == NULL ||
        (holder->own = calloc(row->n_documents + 1, sizeof(struct iam_policy *))) == NULL) {
        holder_free(holder);
        return NULL;
    }
    if (row->kind == WEIR__RIGHTS_ROW__KIND__KEY) {
        return holder; /* compiled at its first use */
    }
    bool is_policy = row->kind == WEIR__RIGHTS_ROW__KIND__POLICY;
    enum iam_kind kind = is_policy                                   ? IAM_MANAGED
                         : row->kind == WEIR__RIGHTS_ROW__KIND__DOOR ? IAM_ENDPOINT
                                                                     : IAM_INLINE;
    size_t count = is_policy && row->n_documents > 1 ? 1 : row->n_documents;
    for (size_t i = 0; i < count; i++) {
        struct error error;
        enum status status = rights_compile(rights, row->documents[i]->text, kind,
                                            &holder->own[holder->own_count], &error);
        if (status == STATUS_NO_MEMORY) {
            holder_free(holder);
            return NULL;
        }
        holder->own_count += status == STATUS_OK;
        holder->is_broken = holder->is_broken || status != STATUS_OK;
    }
    return holder;
}

/* ---- tables ---- */

/* Where the name is, or belongs. */
static size_t place_of(const struct holders *holders, const char *name, bool *out_there)
{
    size_t from = 0, to = holders->count;
    while (from < to) {
        size_t middle = from + (to - from) / 2;
        int order = strcmp(holders->holder[middle]->row->name, name);
        if (order == 0) {
            *out_there = true;
            return middle;
        }
        from = order < 0 ? middle + 1 : from;
        to = order < 0 ? to : middle;
    }
    *out_there = false;
    return from;
}

struct rights *rights_new(void)
{
    struct rights *rights = calloc(1, sizeof(*rights));
    if (rights != NULL) {
        rights->changes = 1;
        rights->builtin = calloc(rights_builtin_count, sizeof(struct iam_policy *));
        rights->remembered = calloc(REMEMBERED, sizeof(*rights->remembered));
    }
    if (rights == NULL || rights->builtin == NULL || rights->remembered == NULL) {
        rights_free(rights);
        return NULL;
    }
    for (size_t i = 0; i < rights_builtin_count; i++) {
        struct error error;
        enum status status = iam_compile(bytes_of_string(rights_builtins[i].text), IAM_MANAGED,
                                         &rights->builtin[i], &error);
        CHECK(status != STATUS_INVALID);
        if (status != STATUS_OK) {
            rights_free(rights);
            return NULL;
        }
    }
    return rights;
}

static void clear_kind(struct rights *rights, size_t kind)
{
    struct holders *holders = &rights->of[kind];
    for (size_t i = 0; i < holders->count; i++) {
        holder_free(holders->holder[i]);
    }
    free(holders->holder);
    *holders = (struct holders){0};
    rights->changes++;
}

void rights_clear(struct rights *rights)
{
    for (size_t kind = 0; kind < KINDS; kind++) {
        clear_kind(rights, kind);
    }
}

void rights_clear_keys(struct rights *rights)
{
    clear_kind(rights, WEIR__RIGHTS_ROW__KIND__KEY);
}

void rights_free(struct rights *rights)
{
    if (rights != NULL) {
        rights_clear(rights);
        for (size_t i = 0; rights->builtin != NULL && i < rights_builtin_count; i++) {
            iam_policy_free(rights->builtin[i]);
        }
        free(rights->builtin);
        free(rights->remembered);
        arena_release(&rights->signer.arena);
        rights_documents_free(rights);
        free(rights);
    }
}

enum status rights_take(struct rights *rights, const Weir__RightsRow *row)
{
    if (row->kind <= WEIR__RIGHTS_ROW__KIND__NONE || (size_t)row->kind >= KINDS) {
        return STATUS_INVALID;
    }
    struct holders *holders = &rights->of[row->kind];
    bool is_there;
    size_t at = place_of(holders, row->name, &is_there);
    struct holder *made = row->gone ? NULL : holder_new(rights, row);
    if (!row->gone && (made == NULL || (!is_there && !ARRAY_ROOM(holders->holder, holders->count,
                                                                 holders->capacity)))) {
        holder_free(made);
        return STATUS_NO_MEMORY;
    }
    rights->changes++;
    if (is_there) {
        holders->bytes -= rights_row_bytes(holders->holder[at]->row);
        holder_free(holders->holder[at]);
    } else if (made != NULL) {
        memmove(holders->holder + at + 1, holders->holder + at,
                (holders->count - at) * sizeof(struct holder *));
        holders->count++;
    }
    if (made != NULL) {
        holders->holder[at] = made;
        holders->bytes += rights_row_bytes(made->row);
    } else if (is_there) {
        holders->count--;
        memmove(holders->holder + at, holders->holder + at + 1,
                (holders->count - at) * sizeof(struct holder *));
    }
    return STATUS_OK;
}

void rights_set_version(struct rights *rights, uint64_t version)
{
    rights->changes += rights->version != version;
    rights->version = version;
}

uint64_t rights_version(const struct rights *rights)
{
    return rights->version;
}

struct holder *rights_holder(const struct rights *rights, Weir__RightsRow__Kind kind,
                             const char *name)
{
    bool is_there;
    size_t at = place_of(&rights->of[kind], name, &is_there);
    return is_there ? rights->of[kind].holder[at] : NULL;
}

const Weir__RightsRow *rights_find(const struct rights *rights, Weir__RightsRow__Kind kind,
                                   const char *name)
{
    const struct holder *holder = rights_holder(rights, kind, name);
    return holder == NULL ? NULL : holder->row;
}

const Weir__RightsRow *rights_at(const struct rights *rights, Weir__RightsRow__Kind kind,
                                 size_t index)
{
    return index < rights->of[kind].count ? rights->of[kind].holder[index]->row : NULL;
}

size_t rights_count(const struct rights *rights, Weir__RightsRow__Kind kind)
{
    return rights->of[kind].count;
}

const char *rights_policy_name(const char *arn)
{
    static const char before[] = "arn:aws:iam::";
    const char *kind = strncmp(arn, before, sizeof(before) - 1) == 0
                           ? strchr(arn + sizeof(before) - 1, ':')
                           : NULL;
    return kind != NULL && strncmp(kind, ":policy/", 8) == 0 ? strrchr(kind, '/') + 1 : NULL;
}

/* ---- their size ---- */

bool rights_row_is_for_brokers(const Weir__RightsRow *row)
{
    return row->kind != WEIR__RIGHTS_ROW__KIND__PROFILE &&
           row->kind != WEIR__RIGHTS_ROW__KIND__PROVIDER;
}

size_t rights_row_bytes(const Weir__RightsRow *row)
{
    if (row == NULL || row->gone || !rights_row_is_for_brokers(row)) {
        return 0;
    }
    Weir__RightsRow sent = *row;
    sent.version = sent.updated_ms = sent.revoked_ms = UINT64_MAX;
    if (row->kind == WEIR__RIGHTS_ROW__KIND__POLICY && row->n_documents > 1) {
        sent.n_documents = 1;
    }
    return weir__rights_row__get_packed_size(&sent);
}

bool rights_have_room(const struct rights *rights, size_t added, size_t removed)
{
    size_t bytes = added;
    for (size_t kind = 0; kind < KINDS; kind++) {
        bytes += rights->of[kind].bytes;
    }
    return added <= removed || bytes - removed <= RIGHTS_BYTES_MAX;
}

/* ---- what a caller goes by ---- */

struct gathering {
    struct rights *rights;
    const struct iam_policy *policy[POLICIES_MAX];
    size_t count;
    bool is_broken;
};

static void add(struct gathering *g, const struct iam_policy *policy)
{
    if (policy == NULL || g->count == POLICIES_MAX) {
        g->is_broken = true;
    } else {
        g->policy[g->count++] = policy;
    }
}

const struct iam_policy *rights_policy(const struct rights *rights, const char *arn)
{
    const struct rights_builtin *builtin = rights_builtin(arn);
    if (builtin != NULL) {
        return rights->builtin[builtin - rights_builtins];
    }
    const char *name = rights_policy_name(arn);
    const struct holder *holder =
        name == NULL ? NULL : rights_holder(rights, WEIR__RIGHTS_ROW__KIND__POLICY, name);
    return holder == NULL || holder->own_count == 0 ? NULL : holder->own[0];
}

static void add_all_of(struct gathering *g, const struct holder *holder)
{
    g->is_broken = g->is_broken || holder->is_broken;
    for (size_t i = 0; i < holder->own_count; i++) {
        add(g, holder->own[i]);
    }
    for (size_t i = 0; i < holder->row->n_attached; i++) {
        add(g, rights_policy(g->rights, holder->row->attached[i]));
    }
}

bool holder_gather(struct rights *rights, struct holder *holder)
{
    if (holder->all_at == rights->changes) {
        return !holder->all_broken;
    }
    struct gathering g = {.rights = rights};
    add_all_of(&g, holder);
    for (size_t i = 0; i < holder->row->n_groups; i++) {
        const struct holder *group =
            rights_holder(rights, WEIR__RIGHTS_ROW__KIND__GROUP, holder->row->groups[i]);
        if (group != NULL) {
            add_all_of(&g, group);
        }
    }
    const char *boundary = holder->row->boundary;
    holder->boundary = boundary[0] == '\0' ? NULL : rights_policy(rights, boundary);
    g.is_broken = g.is_broken || (boundary[0] != '\0' && holder->boundary == NULL);
    const struct iam_policy **all = realloc(holder->all, (g.count + 1) * sizeof(*all));
    if (all == NULL) {
        return false;
    }
    memcpy(all, g.policy, g.count * sizeof(*all));
    holder->all = all;
    holder->all_count = g.count;
    holder->all_broken = g.is_broken;
    holder->all_at = rights->changes;
    return !g.is_broken;
}
