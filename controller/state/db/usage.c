#include "controller/state/db/usage.h"

#include <string.h>

#include "base/minmax.h"
#include "controller/state/db/internal.h"

#define USAGE_DAY_MS ((uint64_t)USAGE_DAY_HOURS * USAGE_HOUR_MS)
#define AMOUNTS(a)   (a)[0], (a)[1], (a)[2], (a)[3], (a)[4], (a)[5], (a)[6], (a)[7], (a)[8]
static_assert(USAGE_FIRST_UNITS == 9, "each of these has a column");

enum {
    USAGE_TIDIED_MAX = 1000, /* even at a command every five minutes, all are tidied in a day */
    USAGE_SENDER_DAYS = 30,
    USAGE_AMOUNT_BITS = 61, /* USAGE_ADD stops at 2^62, so no sum overflows */
};

const char *const db_schema_usage =
    "CREATE TABLE IF NOT EXISTS usage_resources (\n"
    "  id     INTEGER PRIMARY KEY,\n"
    "  kind   INTEGER NOT NULL, -- UsageRow.Kind\n"
    "  name   TEXT NOT NULL,\n"
    "  team   TEXT NOT NULL,\n"
    "  tidied INTEGER NOT NULL, -- the day on which its expired rows were deleted last\n"
    "  UNIQUE (kind, name, team)\n"
    ") STRICT;\n"
    "CREATE INDEX IF NOT EXISTS usage_resources_by_tidied ON usage_resources (tidied);\n"

    "CREATE TABLE IF NOT EXISTS usage_rows (\n"
    "  resource    INTEGER NOT NULL,\n"
    "  hours       INTEGER NOT NULL, -- 1 or 24\n"
    "  hour        INTEGER NOT NULL, -- the first of them\n"
    "  shard_ms    INTEGER NOT NULL, -- from here on, enum usage_unit\n"
    "  put_bytes   INTEGER NOT NULL,\n"
    "  put_records INTEGER NOT NULL,\n"
    "  read_bytes  INTEGER NOT NULL,\n"
    "  stored      INTEGER NOT NULL,\n"
    "  requests    INTEGER NOT NULL,\n"
    "  delivered   INTEGER NOT NULL,\n"
    "  converted   INTEGER NOT NULL,\n"
    "  task_ms     INTEGER NOT NULL,\n"
    "  PRIMARY KEY (resource, hours, hour)\n"
    ") STRICT, WITHOUT ROWID;\n"

    "CREATE TABLE IF NOT EXISTS usage_amounts ( -- of later units, beside a row of usage_rows\n"
    "  resource INTEGER NOT NULL,\n"
    "  hours    INTEGER NOT NULL,\n"
    "  hour     INTEGER NOT NULL,\n"
    "  unit     INTEGER NOT NULL, -- enum usage_unit\n"
    "  amount   INTEGER NOT NULL,\n"
    "  PRIMARY KEY (resource, hours, hour, unit)\n"
    ") STRICT, WITHOUT ROWID;\n"

    "CREATE TABLE IF NOT EXISTS usage_marks (\n"
    "  id      INTEGER PRIMARY KEY, -- enum db_usage_mark; negative: a sender\n"
    "  value   INTEGER NOT NULL,\n"
    "  time_ms INTEGER NOT NULL\n"
    ") STRICT;\n";

uint64_t db_usage_mark(struct db *db, uint64_t id)
{
    return DB_NUMBER(db, DB_USAGE_MARK_GET, id);
}

void db_usage_mark_put(struct db *db, uint64_t id, uint64_t value)
{
    DB_RUN(db, DB_USAGE_MARK_PUT, id, value, db->meta.time_ms);
}

static uint32_t midnight_before(uint64_t now_ms, uint64_t days)
{
    uint64_t today = now_ms / USAGE_DAY_MS;
    return (uint32_t)((today - min_u64(today, days)) * USAGE_DAY_HOURS);
}

uint32_t db_usage_first_hour(uint64_t now_ms)
{
    return midnight_before(now_ms, DB_USAGE_FINE_DAYS);
}

uint32_t db_usage_first_day(uint64_t now_ms)
{
    return midnight_before(now_ms, DB_USAGE_DAYS);
}

/* ---- writing ---- */

/* Creates it if it is new. */
static uint64_t usage_resource_id(struct db *db, const Weir__UsageRow *row)
{
    const char *name = row->name;
    uint32_t kind = (uint32_t)row->kind;
    uint64_t id = DB_NUMBER(db, DB_USAGE_RESOURCE_FIND, kind, name, row->team);
    uint64_t count = id == 0 ? db_usage_mark(db, DB_USAGE_RESOURCES) : 0;
    if (count >= db_history_bound(db, DB_USAGE_RESOURCES_MAX)) {
        name = DB_USAGE_OTHERS;
        id = DB_NUMBER(db, DB_USAGE_RESOURCE_FIND, kind, name, row->team);
    }
    if (id == 0) {
        id = DB_NUMBER(db, DB_USAGE_RESOURCE_LAST) + 1;
        DB_RUN(db, DB_USAGE_RESOURCE_ADD, id, kind, name, row->team, db->command_ms / USAGE_DAY_MS);
        db_usage_mark_put(db, DB_USAGE_RESOURCES, count + 1);
    }
    return id;
}

static void add_amounts(struct db *db, uint64_t id, uint32_t hours, uint32_t hour,
                        const uint64_t amounts[USAGE_UNITS])
{
    DB_RUN(db, DB_USAGE_ADD, id, hours, hour, AMOUNTS(amounts));
    for (uint32_t unit = USAGE_FIRST_UNITS; unit < USAGE_UNITS; unit++) {
        if (amounts[unit] != 0) {
            DB_RUN(db, DB_USAGE_AMOUNT_ADD, id, hours, hour, unit, amounts[unit]);
        }
    }
}

static void expire_amounts(struct db *db, uint64_t id, uint32_t hours, uint32_t first_hour)
{
    DB_RUN(db, DB_USAGE_EXPIRE, id, hours, first_hour);
    DB_RUN(db, DB_USAGE_AMOUNTS_EXPIRE, id, hours, first_hour);
}

void db_usage_add(struct db *db, const Weir__UsageRow *row)
{
    uint64_t amounts[USAGE_UNITS], bits = 0;
    for (enum usage_unit unit = 0; unit < USAGE_UNITS; unit++) {
        amounts[unit] = min_u64(usage_amount(row, unit), UINT64_C(1) << USAGE_AMOUNT_BITS);
        bits |= amounts[unit];
    }
    if (bits != 0) {
        uint64_t id = usage_resource_id(db, row);
        add_amounts(db, id, 1, row->hour, amounts);
        add_amounts(db, id, USAGE_DAY_HOURS, row->hour - row->hour % USAGE_DAY_HOURS, amounts);
    }
}

void db_usage_tidy(struct db *db)
{
    uint64_t now_ms = db->command_ms, today = now_ms / USAGE_DAY_MS, id = 0;
    for (size_t i = 0; i < USAGE_TIDIED_MAX && (id = DB_NUMBER(db, DB_USAGE_UNTIDY, today)) != 0;
         i++) {
        expire_amounts(db, id, 1, db_usage_first_hour(now_ms));
        expire_amounts(db, id, USAGE_DAY_HOURS, db_usage_first_day(now_ms));
        DB_RUN(db, DB_USAGE_TIDIED, today, id);
        DB_RUN(db, DB_USAGE_RESOURCE_EXPIRE, id);
        if (db_has_changed_rows(db)) {
            db_usage_mark_put(db, DB_USAGE_RESOURCES, db_usage_mark(db, DB_USAGE_RESOURCES) - 1);
        }
    }
    DB_RUN(db, DB_USAGE_SENDERS_EXPIRE, now_ms - min_u64(now_ms, USAGE_SENDER_DAYS * USAGE_DAY_MS));
}

/* ---- reading ---- */

bool db_usage_resource_next(struct db *db, uint64_t after, struct db_usage_resource *out)
{
    return DB_ONE(db, DB_USE(db, DB_USAGE_RESOURCE_NEXT, after), out->id, out->kind, out->name,
                  out->team);
}

static void visit_usage_rows(struct db *db, sqlite3_stmt *rows, db_usage_visit *visit,
                             void *context)
{
    uint64_t amounts[USAGE_UNITS] = {0};
    uint32_t hour = 0;
    while (DB_NEXT(db, rows, hour, AMOUNTS(amounts))) {
        visit(context, hour, amounts);
    }
}

void db_usage_each(struct db *db, uint64_t resource, struct db_usage_range range,
                   db_usage_visit *visit, void *context)
{
    if (range.from_hour >= range.until_hour) {
        return;
    }
    visit_usage_rows(
        db, DB_USE(db, DB_USAGE_ROWS, resource, range.hours, range.from_hour, range.until_hour),
        visit, context);
    sqlite3_stmt *later =
        DB_USE(db, DB_USAGE_AMOUNTS, resource, range.hours, range.from_hour, range.until_hour);
    uint64_t amount = 0;
    for (uint32_t hour = 0, unit = 0; DB_NEXT(db, later, hour, unit, amount);) {
        uint64_t amounts[USAGE_UNITS] = {0};
        if (unit < USAGE_UNITS) {
            amounts[unit] = amount;
            visit(context, hour, amounts);
        }
    }
}

void db_usage_each_named(struct db *db, const Weir__UsageRow *like, struct db_usage_range range,
                         db_usage_visit *visit, void *context)
{
    if (range.from_hour < range.until_hour) {
        visit_usage_rows(db,
                         DB_USE(db, DB_USAGE_NAMED_ROWS, (uint32_t)like->kind, like->name,
                                range.hours, range.from_hour, range.until_hour),
                         visit, context);
    }
}

bool db_usage_definition_name(struct db *db, uint64_t id, char out[DB_USAGE_TEXT_BYTES])
{
    char name[DB_USAGE_TEXT_BYTES] = "";
    bool exists = DB_ONE(db, DB_USE(db, DB_DEFINITION_NAME, id), name);
    memcpy(out, name, sizeof(name));
    return exists;
}
