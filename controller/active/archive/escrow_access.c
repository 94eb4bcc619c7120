/* Access keys have no versions, and leave no row when they are deleted, so their lists are compared. */
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "controller/active/archive/escrow.h"

static void list_access_key(const struct db_key *key, void *context)
{
    struct escrow_access_keys *all = context;
    if (ARRAY_ROOM(all->key, all->count, all->capacity)) {
        memcpy(all->key[all->count].id, key->id, sizeof(key->id));
        all->key[all->count++].enabled = key->enabled;
    }
}

bool escrow_compare_access_keys(struct escrow_access_keys *known, struct db *db,
                                void (*visit)(const char *id, void *context), void *context)
{
    const struct escrow_access_keys old = *known;
    *known = (struct escrow_access_keys){0};
    db_key_each(db, list_access_key, known);
    for (size_t i = 0, k = 0; i < old.count || k < known->count;) {
        int order = i == old.count      ? 1
                    : k == known->count ? -1
                                        : strcmp(old.key[i].id, known->key[k].id);
        if (order != 0 || old.key[i].enabled != known->key[k].enabled) {
            visit(order < 0 ? old.key[i].id : known->key[k].id, context);
        }
        i += order <= 0;
        k += order >= 0;
    }
    free(old.key);
    return known->count == db_key_count(db);
}
