/* Users, groups, roles and policies: each is a message in a row. */
#include "controller/state/db/internal.h"

void db_rights_each(struct db *db, uint64_t version,
                    void (*visit)(const Weir__RightsRow *row, void *context), void *context)
{
    /* Rows from the index are sorted, and sorting all could need a temporary file. */
    sqlite3_stmt *each =
        version == 0 ? DB_USE(db, DB_RIGHTS_ALL) : DB_USE(db, DB_RIGHTS_EACH, version);
    for (struct bytes packed = {0}; DB_NEXT(db, each, packed);) {
        Weir__RightsRow *row = db_unpack(db, &weir__rights_row__descriptor, packed);
        if (row != NULL) {
            visit(row, context);
            weir__rights_row__free_unpacked(row, NULL);
        }
    }
}

Weir__RightsRow *db_rights_get(struct db *db, Weir__RightsRow__Kind kind, const char *name)
{
    sqlite3_stmt *get = DB_USE(db, DB_RIGHTS_GET, kind, name);
    Weir__RightsRow *row = db_message(db, get, &weir__rights_row__descriptor, false);
    if (row != NULL && row->gone) {
        weir__rights_row__free_unpacked(row, NULL);
        return NULL;
    }
    return row;
}

bool db_rights_has(struct db *db, Weir__RightsRow__Kind kind, const char *name)
{
    Weir__RightsRow *row = db_rights_get(db, kind, name);
    bool is_there = row != NULL;
    weir__rights_row__free_unpacked(row, NULL);
    return is_there;
}

void db_rights_put(struct db *db, const Weir__RightsRow *row)
{
    DB_RUN(db, DB_RIGHTS_PUT, row->kind, row->name, row->version, row->gone != 0, &row->base);
}

uint64_t db_rights_gone(struct db *db)
{
    return DB_NUMBER(db, DB_RIGHTS_GONE);
}

void db_rights_forget(struct db *db)
{
    DB_RUN(db, DB_RIGHTS_FORGET);
}
