#include "controller/active/consumers/kcl.h"

#include <stdlib.h>

#include "controller/active/consumers/leases.h"
#include "lib/dynamodb/key.h"
#include "proto/wire/seqnum.h"

enum { LEASES_MAX = 20000, KIND_BYTES = 16, SILENT_S = 60 };

/* A table under inspection. */
struct kcl {
    const struct controller *c;
    struct arena *arena;
    struct db_table *table;
    Weir__LeaseInfo **leases;
    size_t count, capacity;
    Weir__LeaseWorkerInfo **workers; /* by first sight */
    size_t worker_count;
    bool is_new, is_moved; /* of version 3; from version 2 */
    const char *stream;    /* of leases that do not say; NULL: unknown */
    uint32_t stream_id;
};

/* ---- items ---- */

static struct bytes text_of(const struct attribute *item, const char *name)
{
    const struct attribute *found = attribute_get(item, bytes_of_string(name));
    return found != NULL && found->kind == ATTRIBUTE_S ? found->bytes : (struct bytes){0};
}

static uint64_t number_of(const struct attribute *item, const char *name)
{
    const struct attribute *found = attribute_get(item, bytes_of_string(name));
    char text[24] = {0};
    if (found != NULL && found->kind == ATTRIBUTE_N && found->bytes.size < sizeof(text)) {
        memcpy(text, found->bytes.data, found->bytes.size);
    }
    return strtoull(text, NULL, 10);
}

static char *keep(struct arena *arena, struct bytes text)
{
    struct bytes copy = arena_copy(arena, text);
    return copy.data == NULL ? (char *)(uintptr_t) "" : (char *)(uintptr_t)copy.data;
}

char *kcl_text(struct arena *arena, const struct attribute *item, const char *name)
{
    return keep(arena, text_of(item, name));
}

void kcl_scan(const struct controller *c, const struct db_table *table,
              bool (*visit)(const struct db_row_of_item *row, void *context), void *context)
{
    struct buf end = {0};
    if (key_of_slot(KEY_SLOTS, &end) == STATUS_OK) {
        const struct db_range all = {.from = bytes_of("", 0), .to = buf_bytes(&end)};
        db_items_each(c->db, table, &all, visit, context);
    }
    buf_release(&end);
}

/* ---- streams ---- */

struct search {
    struct db *db;
    const struct seqnum *at;
    struct db_stream found;
};

static void look(const struct db_stream *stream, void *context)
{
    struct search *search = context;
    struct db_shard shard;
    if (search->found.id == 0 &&
        db_shard_get(search->db, db_shard_id(stream->id, search->at->shard_number), &shard) &&
        shard.created_s == search->at->created_s) {
        search->found = *stream;
    }
}

/* A sequence number names the second in which its shard was made: so a checkpoint tells the stream,
 * which the leases of one stream do not name. */
static void find_stream(struct kcl *k, const struct seqnum *at)
{
    struct search search = {.db = k->c->db, .at = at};
    if (k->stream == NULL) {
        db_stream_each(k->c->db, look, &search);
    }
    if (search.found.id != 0) {
        k->stream = keep(k->arena, bytes_of_string(search.found.name));
        k->stream_id = search.found.id;
    }
}

/* ---- leases ---- */

static Weir__LeasePosition *position_of(struct kcl *k, const struct attribute *item)
{
    static const struct {
        const char *text;
        uint32_t type;
    } words[] = {{"TRIM_HORIZON", DB_TRIM_HORIZON},
                 {"LATEST", DB_LATEST},
                 {"AT_TIMESTAMP", DB_AT_TIMESTAMP},
                 {"SHARD_END", DB_SHARD_END}};
    Weir__LeasePosition *out = arena_take(k->arena, sizeof(*out));
    const char *text = keep(k->arena, text_of(item, "checkpoint"));
    struct seqnum at;
    if (out == NULL) {
        return NULL;
    }
    weir__lease_position__init(out);
    for (size_t i = 0; i < sizeof(words) / sizeof(*words); i++) {
        if (strcmp(text, words[i].text) == 0) {
            out->type = (Weir__LeasePositionType)words[i].type;
        }
    }
    if (seqnum_from_decimal(text, &at) == STATUS_OK) {
        find_stream(k, &at);
        out->type = (Weir__LeasePositionType)DB_AT_OFFSET;
        out->offset = at.offset + 1; /* the library names the last record that was processed */
    }
    return out;
}

static void note_worker(struct kcl *k, char *name, uint64_t time_ms)
{
    uint64_t now_ms = controller_clock_ms(k->c);
    uint64_t age_ms = now_ms > time_ms ? now_ms - time_ms : 0;
    size_t i = 0;
    while (i < k->worker_count && strcmp(k->workers[i]->name, name) != 0) {
        i++;
    }
    if (i == k->worker_count) {
        Weir__LeaseWorkerInfo *made = arena_take(k->arena, sizeof(*made));
        if (made == NULL || i == COMMAND_LEASE_WORKERS_MAX) {
            return;
        }
        weir__lease_worker_info__init(made);
        made->name = name;
        made->seen = true;
        made->age_ms = age_ms;
        k->workers[k->worker_count++] = made;
    }
    k->workers[i]->leases++;
    k->workers[i]->age_ms = age_ms < k->workers[i]->age_ms ? age_ms : k->workers[i]->age_ms;
}

/* Workers renew their leases every few seconds, which writes them. */
static void say_why_stuck(struct kcl *k, Weir__LeaseInfo *lease, uint64_t time_ms)
{
    uint64_t now_ms = controller_clock_ms(k->c);
    uint64_t silent_s = now_ms > time_ms ? (now_ms - time_ms) / 1000 : 0;
    bool is_finished = lease->checkpoint != NULL &&
                       lease->checkpoint->type == WEIR__LEASE_POSITION_TYPE__LEASE_SHARD_END;
    if (silent_s >= SILENT_S && !is_finished) {
        struct bytes text =
            arena_format(k->arena,
                         lease->worker[0] == '\0' ? "no worker has leased it for %llu s"
                                                  : "its worker has not renewed it for %llu s",
                         (unsigned long long)silent_s);
        lease->stuck = keep(k->arena, text);
    }
}

/* "shardId-000000000003", or "123456789012:stream:1700000000:shardId-000000000003" of an application
 * that reads several streams. */
static bool read_shard(struct kcl *k, struct bytes key, uint32_t *out_number, char **out_stream)
{
    char *text = keep(k->arena, key);
    char *shard = strstr(text, "shardId-");
    char *first = strchr(text, ':');
    char *second = first == NULL ? NULL : strchr(first + 1, ':');
    if (shard == NULL) {
        return false;
    }
    *out_number = (uint32_t)strtoul(shard + strlen("shardId-"), NULL, 10);
    *out_stream = second == NULL ? NULL : first + 1;
    if (second != NULL) {
        *second = '\0';
    }
    return true;
}

static void add_lease(struct kcl *k, const struct attribute *item, uint64_t time_ms)
{
    char *stream;
    uint32_t number;
    struct kcl_lease *made = arena_take(k->arena, sizeof(*made));
    struct bytes key = text_of(item, "leaseKey");
    if (made == NULL || !read_shard(k, key, &number, &stream)) {
        return;
    }
    Weir__LeaseInfo *lease = &made->info;
    made->table = k->table;
    made->item = *item;
    made->sub_done = (uint32_t)number_of(item, "checkpointSubSequenceNumber") + 1;
    weir__lease_info__init(lease);
    lease->shard = number;
    lease->stream = stream;
    lease->worker = keep(k->arena, text_of(item, "leaseOwner"));
    lease->counter = number_of(item, "leaseCounter");
    lease->checkpoint = position_of(k, item);
    lease->confirmed = true;
    if (text_of(item, "checkpointOwner").size > 0) {
        lease->hand_over_ms = 1;
    }
    if (lease->worker[0] != '\0') {
        note_worker(k, lease->worker, time_ms);
    }
    say_why_stuck(k, lease, time_ms);
    k->leases[k->count++] = lease;
}

static bool see(const struct db_row_of_item *row, void *context)
{
    struct kcl *k = context;
    struct bytes rest = arena_copy(k->arena, row->item);
    struct attribute item;
    if (attribute_decode(&rest, k->arena, &item) != STATUS_OK) {
        return false;
    }
    k->is_new = k->is_new || attribute_get(&item, bytes_of_string("entityType")) != NULL;
    /* The states of a migration name the version that it comes from. */
    k->is_moved =
        k->is_moved || (bytes_equal(text_of(&item, "leaseKey"), bytes_of_string("Migration3.0")) &&
                        memmem(row->item.data, row->item.size, "_2X", 3) != NULL);
    if (attribute_get(&item, bytes_of_string("leaseCounter")) != NULL &&
        text_of(&item, "checkpoint").size > 0) {
        add_lease(k, &item, row->time_ms);
    }
    return k->count < k->capacity && !k->arena->failed;
}

static int by_shard(const void *a, const void *b)
{
    uint64_t x = (*(Weir__LeaseInfo *const *)a)->shard, y = (*(Weir__LeaseInfo *const *)b)->shard;
    return (x > y) - (x < y);
}

/* Leases that do not name their stream get the one that was found by the checkpoints. */
static void name_streams(struct kcl *k)
{
    for (size_t i = 0; i < k->count; i++) {
        Weir__LeaseInfo *lease = k->leases[i];
        struct db_stream stream = {.id = k->stream_id};
        if (lease->stream != NULL && !db_stream_find(k->c->db, lease->stream, &stream)) {
            stream.id = 0;
        }
        if (lease->stream == NULL) {
            lease->stream = (char *)(uintptr_t)(k->stream == NULL ? "" : k->stream);
        }
        lease->shard = db_shard_id(stream.id, (uint32_t)lease->shard);
    }
    if (k->count > 1) {
        qsort((void *)k->leases, k->count, sizeof(*k->leases), by_shard);
    }
}

static bool make_room(struct kcl *k, size_t leases)
{
    k->capacity = leases;
    k->leases = arena_take(k->arena, (leases + 1) * sizeof(*k->leases));
    k->workers = arena_take(k->arena, (leases + 1) * sizeof(*k->workers));
    return !k->arena->failed;
}

/* ---- applications ---- */

static void name_app_streams(struct kcl *k, Weir__AppInfo *app)
{
    const char *last = "";
    app->streams = arena_take(k->arena, (k->count + 1) * sizeof(*app->streams));
    for (size_t i = 0; i < k->count && !k->arena->failed; i++) {
        Weir__LeaseStream *stream = NULL;
        if (k->leases[i]->shard >> 32 != 0 && strcmp(last, k->leases[i]->stream) != 0 &&
            (stream = arena_take(k->arena, sizeof(*stream))) != NULL) {
            weir__lease_stream__init(stream);
            last = stream->name = k->leases[i]->stream;
            app->streams[app->n_streams++] = stream;
        }
    }
}

static void sum_up(struct kcl *k, const char *name, const char *kind, uint64_t created_ms,
                   Weir__AppReply *out)
{
    Weir__AppInfo *app = arena_take(k->arena, sizeof(*app));
    Weir__AppInfo **apps = arena_take(k->arena, sizeof(*apps));
    if (k->arena->failed) {
        return;
    }
    weir__app_info__init(app);
    app->name = keep(k->arena, bytes_of_string(name));
    app->kind = (char *)(uintptr_t)kind;
    app->created_ms = created_ms;
    app->workers = (uint32_t)k->worker_count;
    for (size_t i = 0; i < k->count; i++) {
        const Weir__LeaseInfo *lease = k->leases[i];
        bool is_finished = lease->checkpoint->type == (Weir__LeasePositionType)DB_SHARD_END;
        app->finished += is_finished;
        app->leases += !is_finished;
        app->unowned += !is_finished && lease->confirmed && lease->worker[0] == '\0';
    }
    name_app_streams(k, app);
    apps[0] = app;
    out->applications = apps;
    out->n_applications = 1;
    out->leases = k->leases;
    out->n_leases = k->count;
    out->workers = k->workers;
    out->n_workers = k->worker_count;
}

static bool is_of_kcl(const struct db_table *table)
{
    return table != NULL && strcmp(table->info->key->hash, "leaseKey") == 0;
}

static void describe_table(const struct controller *c, struct db_table *table, struct arena *arena,
                           Weir__AppReply *out)
{
    struct kcl k = {.c = c, .arena = arena, .table = table};
    if (make_room(&k, table->items < LEASES_MAX ? (size_t)table->items : LEASES_MAX) &&
        k.capacity > 0) {
        kcl_scan(c, table, see, &k);
        name_streams(&k);
    }
    bool is_new = k.is_new || table->info->n_indexes > 0;
    sum_up(&k, table->info->name,
           !is_new      ? "kcl 1/2"
           : k.is_moved ? "kcl 3 (from 2)"
                        : "kcl 3",
           table->info->created_ms, out);
}

static void add_other_lease(struct kcl *k, const struct other_lease *other)
{
    struct kcl_lease *made = arena_take(k->arena, sizeof(*made));
    Weir__LeasePosition *checkpoint = arena_take(k->arena, sizeof(*checkpoint));
    if (k->arena->failed) {
        return;
    }
    *made = (struct kcl_lease){
        .info = WEIR__LEASE_INFO__INIT, .table = other->table, .item = other->item};
    *checkpoint = lease_position_message(&other->checkpoint);
    Weir__LeaseInfo *lease = &made->info;
    lease->shard = other->shard;
    lease->stream = other->stream;
    lease->worker = other->owner;
    lease->checkpoint = checkpoint;
    lease->confirmed = other->has_owners;
    if (lease->worker[0] != '\0') {
        note_worker(k, lease->worker, other->written_ms);
    }
    if (other->has_owners) {
        say_why_stuck(k, lease, other->written_ms);
    }
    k->leases[k->count++] = lease;
}

/* The application of the first lease. Returns how many of the leases are its own. */
static size_t describe_other(const struct controller *c, const struct other_lease *others,
                             size_t count, struct arena *arena, Weir__AppReply *out)
{
    struct kcl k = {.c = c, .arena = arena};
    size_t own = 1;
    while (own < count && strcmp(others[own].application, others->application) == 0) {
        own++;
    }
    if (make_room(&k, own)) {
        for (size_t i = 0; i < own; i++) {
            add_other_lease(&k, &others[i]);
        }
        sum_up(&k, others->application, others->kind, others->created_ms, out);
    }
    return own;
}

struct all_tables {
    struct arena *arena;
    char **name;
    struct db_table **table;
    size_t count, capacity;
};

static bool add_name(const char *name, void *context)
{
    struct all_tables *all = context;
    if (all->count < all->capacity) {
        all->name[all->count++] = keep(all->arena, bytes_of_string(name));
    }
    return all->count < all->capacity;
}

static struct all_tables list_tables(const struct controller *c, struct arena *arena)
{
    struct all_tables all = {.arena = arena, .capacity = (size_t)db_tables_count(c->db)};
    size_t found = 0;
    all.name = arena_take(arena, (all.capacity + 1) * sizeof(*all.name));
    all.table = arena_take(arena, (all.capacity + 1) * sizeof(*all.table));
    if (!arena->failed) {
        db_table_each(c->db, "", add_name, &all);
    }
    for (size_t i = 0; i < all.count; i++) {
        all.table[found] = db_table_find(c->db, all.name[i]);
        found += all.table[found] != NULL;
    }
    all.count = found;
    return all;
}

Weir__AppReply *kcl_describe_all(const struct controller *c, struct arena *arena, size_t *out_count)
{
    const struct all_tables all = list_tables(c, arena);
    size_t count = 0, other_count = 0;
    const struct other_lease *others =
        kcl_other_leases(c, all.table, all.count, arena, &other_count);
    Weir__AppReply *apps = arena_take(arena, (all.count + other_count + 1) * sizeof(*apps));
    for (size_t i = 0; i < all.count && !arena->failed; i++) {
        if (is_of_kcl(all.table[i])) {
            describe_table(c, all.table[i], arena, &apps[count++]);
        }
    }
    for (size_t i = 0; i < other_count && !arena->failed;) {
        i += describe_other(c, others + i, other_count - i, arena, &apps[count++]);
    }
    *out_count = arena->failed ? 0 : count;
    return apps;
}

bool kcl_describe(const struct controller *c, const char *name, struct arena *arena,
                  Weir__AppReply *out)
{
    struct db_table *table = db_table_find(c->db, name);
    if (is_of_kcl(table)) {
        describe_table(c, table, arena, out);
        return true;
    }
    const struct all_tables all = list_tables(c, arena);
    size_t count = 0;
    const struct other_lease *others = kcl_other_leases(c, all.table, all.count, arena, &count);
    for (size_t i = 0; i < count; i++) {
        if (strcmp(others[i].application, name) == 0) {
            (void)describe_other(c, others + i, count - i, arena, out);
            return true;
        }
    }
    return arena->failed;
}

bool kcl_has_abandoned(const Weir__AppReply *app, const char *stream)
{
    bool has_workers = false;
    for (size_t i = 0; i < app->n_leases; i++) {
        const Weir__LeaseInfo *lease = app->leases[i];
        if (lease->worker[0] != '\0' && !kcl_is_unattended(lease)) {
            if (strcmp(lease->stream, stream) == 0) {
                return false;
            }
            has_workers = true;
        }
    }
    return has_workers;
}
