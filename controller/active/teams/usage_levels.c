/* What is charged by time: shards, consumers, on-demand streams, SQL's tasks and stored bytes. Each is a level, which holds until another one is seen. A new active controller charges the first level that it sees from the time up
 * to which its predecessor has stored them. */
#include "base/cleanup.h"
#include "base/derived_stream.h"
#include "base/minmax.h"
#include "base/stream_name.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/definitions/definitions.h"
#include "controller/active/teams/owners.h"
#include "controller/active/teams/usage.h"
#include "controller/core/lag/lag.h"
#include "controller/state/db/usage.h"
#include "lib/usage/owner.h"

enum {
    LEVELS_EVERY_MS = 1000,
    LEVELS_SHARDS_PER_MS = 2, /* each adds to that */
    LEVELS_MS_PER_APPLICATION = 20,
    LEVELS_GAP_MS_MAX = 15 * 60 * 1000, /* of a longer outage, only so much is charged */
    LEVELS_REPORTS_MS = 15 * 1000,      /* by then, SQL's workers have found a new controller */
    WEIGHED_ROWS_MAX = 5000,            /* in one look */
    WEIGH_AGAIN_MS_MAX = 10 * 60 * 1000,
};

/* Any other group is a ledger, by its shard. */
enum { GROUP_OF_STREAMS, GROUP_OF_SQL };

enum level_kind {
    LEVEL_SHARDS,
    LEVEL_CONSUMERS,
    LEVEL_ON_DEMAND,
    LEVEL_TASKS,
    LEVEL_BYTES,
    LEVEL_KINDS
};

static const enum usage_unit level_units[LEVEL_KINDS] = {
    [LEVEL_SHARDS] = USAGE_SHARD_MS,         [LEVEL_CONSUMERS] = USAGE_CONSUMER_SHARD_MS,
    [LEVEL_ON_DEMAND] = USAGE_ON_DEMAND_MS,  [LEVEL_TASKS] = USAGE_TASK_MS,
    [LEVEL_BYTES] = USAGE_STORED_BYTE_HOURS,
};

struct level {
    bool is_known;
    uint64_t value, since_ms;
    double owed; /* value times milliseconds, up to since_ms and within its hour */
};

/* Of a stream, an application, or a part of a queue. */
struct level_account {
    struct idmap_node node; /* by its id */
    uint64_t round;
    struct level levels[LEVEL_KINDS];
    double record_bytes; /* the mean of a stream's retained records */
    uint64_t weigh_ms;   /* when to compute that again; 0: it never was */
    Weir__UsageRow__Kind kind;
    char *name, *team; /* owned */
    bool is_deleted;
};

struct level_group {
    struct idmap_node node;
    struct idmap accounts;
    uint64_t round; /* of looks at all its accounts; 0 during the first */
};

/* ---- accounts ---- */

/* Of stored bytes, a fraction of the unit stays for the next time. */
static void charge_level(struct controller *c, struct level_account *account, enum level_kind kind,
                         uint64_t hour)
{
    struct level *level = &account->levels[kind];
    enum usage_unit unit = level_units[kind];
    double scale = kind == LEVEL_BYTES ? USAGE_HOUR_MS : 1;
    uint64_t amounts[USAGE_UNITS] = {0};
    amounts[unit] = level->owed < scale ? 0 : (uint64_t)(level->owed / scale);
    level->owed -= (double)amounts[unit] * scale;
    if (amounts[unit] > 0) {
        Weir__UsageRow row = WEIR__USAGE_ROW__INIT;
        row.kind = account->kind;
        row.name = account->name;
        row.team = account->team;
        row.hour = (uint32_t)hour;
        row.amounts = amounts;
        row.n_amounts = USAGE_UNITS;
        (account->is_deleted ? usage_charge_final : usage_charge)(c, &row);
    }
}

static void accrue_level(struct controller *c, struct level_account *account, enum level_kind kind)
{
    struct level *level = &account->levels[kind];
    uint64_t now_ms = controller_clock_ms(c);
    if (level->since_ms + LEVELS_GAP_MS_MAX < now_ms) {
        charge_level(c, account, kind, level->since_ms / USAGE_HOUR_MS);
        level->since_ms = now_ms - LEVELS_GAP_MS_MAX;
    }
    while (level->is_known && level->since_ms < now_ms) {
        uint64_t hour = level->since_ms / USAGE_HOUR_MS, end_ms = (hour + 1) * USAGE_HOUR_MS;
        uint64_t until_ms = min_u64(now_ms, end_ms);
        level->owed += (double)level->value * (double)(until_ms - level->since_ms);
        level->since_ms = until_ms;
        if (until_ms == end_ms) {
            charge_level(c, account, kind, hour);
        }
    }
}

static void charge_account(struct controller *c, struct level_account *account)
{
    for (enum level_kind kind = 0; kind < LEVEL_KINDS; kind++) {
        accrue_level(c, account, kind);
        charge_level(c, account, kind, account->levels[kind].since_ms / USAGE_HOUR_MS);
    }
}

static void set_level(struct controller *c, struct level_account *account, enum level_kind kind,
                      uint64_t value)
{
    struct level *level = &account->levels[kind];
    if (level->is_known && level->value != value) {
        accrue_level(c, account, kind);
        if (kind != LEVEL_BYTES) {
            usage_store_soon(c);
        }
    }
    usage_levels_of(c)->has_moved |= level->value != value && kind == LEVEL_BYTES;
    level->value = value;
    level->is_known = true;
}

static void free_account(struct level_group *group, struct level_account *account)
{
    idmap_remove(&group->accounts, &account->node);
    free(account->name);
    free(account->team);
    free(account);
}

static void close_account(struct controller *c, struct level_group *group,
                          struct level_account *account)
{
    charge_account(c, account);
    free_account(group, account);
    usage_levels_of(c)->accounts--;
}

static void close_deleted(struct controller *c, struct level_group *group, uint64_t stream)
{
    struct level_account *account = (struct level_account *)idmap_find(&group->accounts, stream);
    if (account != NULL) {
        account->is_deleted = true;
        usage_levels_of(c)->deleted_ms = controller_clock_ms(c);
        close_account(c, group, account);
    }
}

/* Opens it if it is new, or has another team now. NULL: out of memory. */
static struct level_account *account_for(struct controller *c, struct level_group *group,
                                         uint64_t id, const Weir__UsageRow *owner,
                                         uint64_t created_ms)
{
    struct usage_levels *all = usage_levels_of(c);
    struct level_account *account = (struct level_account *)idmap_find(&group->accounts, id);
    if (account != NULL && strcmp(account->team, owner->team) != 0) {
        close_account(c, group, account);
        usage_store_soon(c);
        account = NULL;
    }
    if (account == NULL && (account = calloc(1, sizeof(*account))) != NULL) {
        account->node.key = id;
        account->kind = owner->kind;
        account->name = strdup(owner->name);
        account->team = strdup(owner->team);
        for (enum level_kind kind = 0; kind < LEVEL_KINDS; kind++) {
            account->levels[kind].since_ms =
                group->round == 0 ? max_u64(all->floor_ms, created_ms) : controller_clock_ms(c);
        }
        idmap_insert(&group->accounts, &account->node);
        if (account->name == NULL || account->team == NULL) {
            free_account(group, account);
            return NULL;
        }
        all->accounts++;
    }
    if (account != NULL) {
        account->round = group->round;
    }
    return account;
}

/* NULL: out of memory. */
static struct level_group *level_group_for(struct usage_levels *all, uint64_t id)
{
    struct level_group *group = (struct level_group *)idmap_find(&all->groups, id);
    if (group == NULL && (group = calloc(1, sizeof(*group))) != NULL) {
        group->node.key = id;
        idmap_insert(&all->groups, &group->node);
    }
    return group;
}

/* Closes the accounts that this look has not met. */
static void end_level_round(struct controller *c, struct level_group *group)
{
    IDMAP_FOR_EACH (node, &group->accounts) {
        if (((struct level_account *)node)->round != group->round) {
            close_account(c, group, (struct level_account *)node);
        }
    }
    group->round++;
}

/* ---- streams ---- */

/* Disks hold records compressed, in segments, or not at all once they are archived. But what was put
 * is known: the retained records are the newest of those. */
struct weighing {
    uint64_t records_left, rows;
    double bytes;
};

static void weigh_puts(void *context, uint32_t hour, const uint64_t amounts[USAGE_UNITS])
{
    struct weighing *w = context;
    uint64_t records = min_u64(amounts[USAGE_PUT_RECORDS], w->records_left);
    (void)hour;
    w->rows++;
    w->records_left -= records;
    if (records > 0) {
        w->bytes +=
            (double)amounts[USAGE_PUT_BYTES] * (double)records / (double)amounts[USAGE_PUT_RECORDS];
    }
}

struct retained {
    uint64_t since_ms, records;
    double disk_bytes; /* of one, for those whose puts were not counted */
};

/* Returns how many rows it has read. */
static uint64_t weigh_records(struct controller *c, struct level_account *account,
                              const Weir__UsageRow *owner, struct retained retained)
{
    uint64_t now_ms = controller_clock_ms(c);
    uint32_t first = (uint32_t)(retained.since_ms / USAGE_HOUR_MS);
    uint32_t fine = db_usage_first_hour(now_ms);
    struct weighing w = {.records_left = retained.records};
    db_usage_each_named(c->db, owner,
                        (struct db_usage_range){1, first > fine ? first : fine, UINT32_MAX},
                        weigh_puts, &w);
    db_usage_each_named(
        c->db, owner,
        (struct db_usage_range){USAGE_DAY_HOURS, first - first % USAGE_DAY_HOURS, fine}, weigh_puts,
        &w);
    account->record_bytes =
        (w.bytes + (double)w.records_left * retained.disk_bytes) / (double)retained.records;
    /* The longer its past, the more this costs and the less the mean moves. */
    account->weigh_ms = controller_now(c) + 1 + min_u64(200 * w.rows * w.rows, WEIGH_AGAIN_MS_MAX);
    return w.rows;
}

static struct retained retained_by(const struct controller *c, const struct db_stream *stream)
{
    uint64_t now_ms = controller_clock_ms(c), bytes = 0, on_disk = 0;
    struct retained out = {
        .since_ms = now_ms - min_u64(now_ms, (uint64_t)stream->retention_hours * USAGE_HOUR_MS)};
    for (uint32_t i = 0; i < stream->shard_count; i++) {
        uint64_t id = db_shard_id(stream->id, i);
        const struct db_shard *row = watch_shard(c->watch, id);
        const struct lag_shard *size = lag_find(sizes_lag(c), id);
        if (row != NULL && row->phase != DB_SHARD_DELETED && size != NULL) {
            uint64_t first = max_u64(size->start, lag_offset_at(sizes_lag(c), id, out.since_ms));
            out.records += lag_behind_records(size, first);
            on_disk += size->records;
            bytes += size->bytes;
        }
    }
    out.disk_bytes = on_disk == 0 ? 0 : (double)bytes / (double)on_disk;
    return out;
}

static uint64_t billed_shards(const struct controller *c, const struct db_stream *stream)
{
    uint64_t count = 0;
    for (uint32_t i = 0; i < stream->shard_count; i++) {
        const struct db_shard *row = watch_shard(c->watch, db_shard_id(stream->id, i));
        count += row != NULL && row->phase != DB_SHARD_DELETED &&
                 (row->lineage.state == DB_SHARD_OPEN || row->lineage.state == DB_SHARD_SEALING);
    }
    return count;
}

static uint64_t billed_consumers(const Weir__StreamAttributes *attributes)
{
    uint64_t count = 0;
    for (size_t i = 0; i < attributes->n_consumers; i++) {
        count += attributes->consumers[i]->state == WEIR__CONSUMER_STATE__CONSUMER_ACTIVE;
    }
    return count;
}

/* False: nobody is charged for the stream. Like SNS, a topic pays only for an archive. */
static bool find_payer(struct controller *c, const struct db_stream *stream, struct arena *arena,
                       Weir__UsageRow *out)
{
    if (usage_owner_of_stream(watch_settings(c->watch), stream->name,
                              watch_attributes(c->watch, stream->id), out)) {
        return true;
    }
    const struct owner owner = owners_of_internal_stream(c, stream, arena);
    if (owner.kind == ARN_TOPIC) {
        const Weir__TopicRow *topic = db_topic_find(c->db, 0, owner.name, arena);
        *out = usage_owned_row(USAGE_KIND(TOPIC), owner.name, owner.team);
        return topic != NULL && topic->settings->archive_days != 0;
    }
    *out = usage_owned_row(owner.kind == ARN_SQL ? USAGE_KIND(SQL) : USAGE_KIND(DELIVERY),
                           owner.name, owner.team);
    return owner.kind != ARN_CLUSTER;
}

/* `budget`: of rows that may still be read. NULL: its bytes are not looked at. */
static void sample_stream(struct controller *c, struct level_group *group,
                          const struct db_stream *stream, uint64_t *budget)
{
    if (stream->state == DB_STREAM_DELETING) {
        close_deleted(c, group, stream->id);
        return;
    }
    const bool is_new = idmap_find(&group->accounts, stream->id) == NULL;
    AUTO(arena_release) struct arena arena = {0};
    const Weir__StreamAttributes *attributes = watch_attributes(c->watch, stream->id);
    Weir__UsageRow owner;
    uint64_t bytes = 0;
    struct level_account *account =
        find_payer(c, stream, &arena, &owner)
            ? account_for(c, group, stream->id, &owner, stream->created_ms)
            : NULL;
    if (account == NULL) {
        return;
    }
    if (is_new && stream->created_ms < usage_levels_of(c)->deleted_ms) {
        usage_store_soon(c); /* after an undo, a successor would charge its past again */
    }
    bool is_plain = owner.kind == USAGE_KIND(STREAM);
    uint64_t shards = is_plain || stream_is_exchange(stream->name) ? billed_shards(c, stream) : 0;
    set_level(c, account, LEVEL_SHARDS, shards);
    set_level(c, account, LEVEL_CONSUMERS, shards * billed_consumers(attributes));
    set_level(c, account, LEVEL_ON_DEMAND,
              is_plain && attributes->mode == WEIR__STREAM_MODE__STREAM_ON_DEMAND);
    if (budget == NULL || !sizes_of_stream(c, stream, &bytes)) {
        return;
    }
    if (stream_is_internal(stream->name) && owner.kind != USAGE_KIND(TOPIC)) {
        set_level(c, account, LEVEL_BYTES, bytes); /* no puts are counted that could weigh it */
        return;
    }
    const struct retained retained = retained_by(c, stream);
    if (retained.records > 0 && *budget > 0 && controller_now(c) >= account->weigh_ms) {
        *budget -= min_u64(*budget, 1 + weigh_records(c, account, &owner, retained));
    }
    if (retained.records == 0 || account->weigh_ms != 0) {
        set_level(c, account, LEVEL_BYTES,
                  (uint64_t)(account->record_bytes * (double)retained.records + 0.5));
    }
}

void usage_levels_applied(struct controller *c, const struct db_changes *changes)
{
    struct level_group *group =
        (struct level_group *)idmap_find(&usage_levels_of(c)->groups, GROUP_OF_STREAMS);
    for (size_t i = 0; group != NULL && i < changes->streams.count; i++) {
        const struct db_stream *stream = watch_stream(c->watch, (uint32_t)changes->streams.id[i]);
        if (stream != NULL) {
            sample_stream(c, group, stream, NULL);
        }
    }
    for (size_t i = 0; group != NULL && i < changes->deleted_streams.count; i++) {
        close_deleted(c, group, changes->deleted_streams.id[i]);
    }
}

/* ---- queues ---- */

void usage_levels_note_ledger(struct controller *c, const Weir__QueueLoads__Ledger *report)
{
    struct usage_levels *all = usage_levels_of(c);
    const Weir__QueueLoads__Sizes *sizes = report->sizes;
    struct level_group *group = sizes == NULL || all->floor_ms == 0 || report->ledger >> 32 == 0
                                    ? NULL
                                    : level_group_for(all, report->ledger);
    if (group == NULL || sizes->n_queue != sizes->n_part || sizes->n_bytes != sizes->n_part) {
        return;
    }
    for (size_t i = 0; i < sizes->n_part; i++) {
        AUTO(arena_release) struct arena arena = {0};
        const Weir__QueueRow *row = db_queue_find(c->db, sizes->queue[i], "", &arena);
        if (row == NULL || row->topic != 0 || row->kind == WEIR__QUEUE_ROW__KIND__STREAM) {
            continue;
        }
        const Weir__UsageRow owner = usage_owner(watch_settings(c->watch), USAGE_KIND(QUEUE),
                                                 row->name, row->tags, row->n_tags);
        struct level_account *account =
            account_for(c, group, sizes->part[i], &owner, row->created_ms);
        if (account != NULL) {
            set_level(c, account, LEVEL_BYTES, sizes->bytes[i]);
        }
    }
    end_level_round(c, group);
}

/* ---- SQL's tasks ---- */

static void sample_application(struct controller *c, struct level_group *group,
                               const Weir__Definition *row)
{
    AUTO(arena_release) struct arena arena = {0};
    const Weir__UsageRow owner =
        usage_owned_row(USAGE_KIND(SQL), row->name,
                        db_owner(c->db, watch_settings(c->watch), ARN_SQL, row->name, &arena).team);
    struct level_account *account = account_for(c, group, row->id, &owner, row->created_ms);
    uint64_t tasks = 0;
    bool is_known = row->paused || sql_count_tasks(c, row->id, &tasks) ||
                    controller_clock_ms(c) > usage_levels_of(c)->began_ms + LEVELS_REPORTS_MS;
    if (account != NULL && is_known) {
        set_level(c, account, LEVEL_TASKS, tasks);
    }
}

/* Returns how many there are. */
static uint64_t sample_applications(struct controller *c, struct level_group *group)
{
    uint64_t count = 0;
    Weir__Definition *row = db_definition_next(c->db, "sql", "");
    for (; row != NULL && strcmp(row->kind, "sql") == 0; count++) {
        sample_application(c, group, row);
        Weir__Definition *next = db_definition_next(c->db, "sql", row->name);
        weir__definition__free_unpacked(row, NULL);
        row = next;
    }
    weir__definition__free_unpacked(row, NULL);
    end_level_round(c, group);
    return count;
}

/* ---- all ---- */

static void close_deleted_ledgers(struct controller *c, struct usage_levels *all)
{
    IDMAP_FOR_EACH (node, &all->groups) {
        struct level_group *group = (struct level_group *)node;
        if (node->key >> 32 != 0 && watch_stream(c->watch, (uint32_t)(node->key >> 32)) == NULL) {
            end_level_round(c, group);
            idmap_clear(&group->accounts);
            idmap_remove(&all->groups, node);
            free(group);
        }
    }
}

uint64_t usage_levels_sample(struct controller *c)
{
    struct usage_levels *all = usage_levels_of(c);
    if (all->floor_ms == 0) {
        uint64_t stored_ms = db_usage_mark(c->db, DB_USAGE_LEVELS_MS);
        all->began_ms = controller_clock_ms(c);
        all->floor_ms = stored_ms != 0 ? min_u64(stored_ms, all->began_ms) : all->began_ms;
    }
    struct level_group *of_streams = level_group_for(all, GROUP_OF_STREAMS);
    struct level_group *of_sql = level_group_for(all, GROUP_OF_SQL);
    if (of_streams == NULL || of_sql == NULL) {
        return LEVELS_EVERY_MS;
    }
    size_t count = 0;
    uint64_t budget = WEIGHED_ROWS_MAX, shards = 0;
    const struct db_stream *const *streams = watch_streams(c->watch, &count);
    for (size_t i = 0; i < count; i++) {
        /* Each look begins elsewhere, so that all streams get a share of the budget. */
        const struct db_stream *stream =
            streams[(i + idmap_mix(of_streams->round) % count) % count];
        sample_stream(c, of_streams, stream, &budget);
        shards += stream->shard_count;
    }
    end_level_round(c, of_streams);
    close_deleted_ledgers(c, all);
    return LEVELS_EVERY_MS + shards / LEVELS_SHARDS_PER_MS +
           sample_applications(c, of_sql) * LEVELS_MS_PER_APPLICATION;
}

void usage_levels_charge(struct controller *c)
{
    struct usage_levels *all = usage_levels_of(c);
    IDMAP_FOR_EACH (group, &all->groups) {
        IDMAP_FOR_EACH (node, &((struct level_group *)group)->accounts) {
            charge_account(c, (struct level_account *)node);
        }
    }
    all->has_moved = false;
}

void usage_levels_release(struct usage_levels *levels)
{
    IDMAP_FOR_EACH (group_node, &levels->groups) {
        struct level_group *group = (struct level_group *)group_node;
        IDMAP_FOR_EACH (node, &group->accounts) {
            free_account(group, (struct level_account *)node);
        }
        idmap_clear(&group->accounts);
    }
    idmap_free_nodes(&levels->groups);
    *levels = (struct usage_levels){0};
}
