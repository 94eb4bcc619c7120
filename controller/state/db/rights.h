/* Users, groups, roles and policies: a part of db.h. */
#pragma once

#include <stdbool.h>

#include "proto/schema/rights.pb-c.h"

struct db;

/* Those that have changed since `version`, also those that are gone. The visitor must not use them.
 */
void db_rights_each(struct db *db, uint64_t version,
                    void (*visit)(const Weir__RightsRow *row, void *context), void *context);
/* Whether there is one that is not gone. */
bool db_rights_has(struct db *db, Weir__RightsRow__Kind kind, const char *name);
/* NULL: there is none, or it is gone. The caller frees it. */
Weir__RightsRow *db_rights_get(struct db *db, Weir__RightsRow__Kind kind, const char *name);
void db_rights_put(struct db *db, const Weir__RightsRow *row);
/* How many are gone; forgets them. */
uint64_t db_rights_gone(struct db *db);
void db_rights_forget(struct db *db);

/* For a restore. Removes all rights, access keys and keys of the ring; the access keys' last uses stay. */
void db_permissions_clear(struct db *db);
/* Removes the last uses of access keys that do not exist. */
void db_key_uses_drop_orphans(struct db *db);
