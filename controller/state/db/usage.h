/* What resources have used, by hour and by day (docs/internals/usage.md): a part of db.h. */
#pragma once

#include "lib/usage/usage.h"

struct db;

enum {
    DB_USAGE_DAYS = 400,
    DB_USAGE_FINE_DAYS = 7, /* so many whole days before today also have their hours */
    DB_USAGE_RESOURCES_MAX = 200000,
    DB_USAGE_TEXT_BYTES = 512, /* more than any name of a resource or team */
};
/* Beyond DB_USAGE_RESOURCES_MAX, new resources of a kind and team share this name. */
#define DB_USAGE_OTHERS "(others)"

/* Numbers that are stored beside the rows. Any other id is a UsageReport.sender, with its sequence. */
enum db_usage_mark { DB_USAGE_BEGAN_MS = 1, DB_USAGE_LEVELS_MS, DB_USAGE_RESOURCES };
uint64_t db_usage_mark(struct db *db, uint64_t id); /* 0: there is none */
void db_usage_mark_put(struct db *db, uint64_t id, uint64_t value);

/* To its hour and its day. */
void db_usage_add(struct db *db, const Weir__UsageRow *row);
/* Deletes what has expired, for a bounded number of resources. */
void db_usage_tidy(struct db *db);

/* The first hour that is kept as such, and the first whose day is, at this time. Both are midnights. */
uint32_t db_usage_first_hour(uint64_t now_ms);
uint32_t db_usage_first_day(uint64_t now_ms);

/* A name under one team. */
struct db_usage_resource {
    uint64_t id;
    uint32_t kind;
    char name[DB_USAGE_TEXT_BYTES], team[DB_USAGE_TEXT_BYTES];
};
/* The first whose id is above `after`. */
bool db_usage_resource_next(struct db *db, uint64_t after, struct db_usage_resource *out);

/* The rows of one length that begin in [from_hour, until_hour). */
struct db_usage_range {
    uint32_t hours; /* 1 or USAGE_DAY_HOURS */
    uint32_t from_hour, until_hour;
};
typedef void db_usage_visit(void *context, uint32_t hour, const uint64_t amounts[USAGE_UNITS]);
/* An hour can be visited several times, with amounts that add up. */
void db_usage_each(struct db *db, uint64_t resource, struct db_usage_range range,
                   db_usage_visit *visit, void *context);
/* Those of a name under any team, newest first, and only with the first units. */
void db_usage_each_named(struct db *db, const Weir__UsageRow *like, struct db_usage_range range,
                         db_usage_visit *visit, void *context);

/* False: there is no definition with this id. */
bool db_usage_definition_name(struct db *db, uint64_t id, char out[DB_USAGE_TEXT_BYTES]);
