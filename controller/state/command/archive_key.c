/* A91: the metadata keeps every key that has encrypted objects of the archive. */
#include "base/cleanup.h"
#include "controller/state/command/archive.h"

static bool is_lost(const Weir__CmdArchive *in, uint32_t id)
{
    for (size_t i = 0; i < in->n_lost_keys; i++) {
        if (in->lost_keys[i] == id) {
            return true;
        }
    }
    return false;
}

void archive_add_key(struct db *db, const Weir__ClusterSettings *settings,
                     const Weir__CmdArchive *in, struct db_result *result)
{
    const Weir__ArchiveSettings *old = settings->archive;
    if (old == NULL || (archive_find_key(old, in->key->id) != NULL && !is_lost(in, in->key->id))) {
        return;
    }
    AUTO(free_pointer)
    Weir__ArchiveKey **keys = calloc(old->n_keys + 1, sizeof(Weir__ArchiveKey *));
    if (keys == NULL) {
        result->status = STATUS_NO_MEMORY;
        return;
    }
    Weir__ArchiveSettings next = *old;
    next.keys = keys;
    next.n_keys = 0;
    for (size_t i = 0; i < old->n_keys; i++) {
        if (!is_lost(in, old->keys[i]->id)) {
            keys[next.n_keys++] = old->keys[i];
        }
    }
    keys[next.n_keys++] = in->key;
    if (!archive_is_encrypted(old)) {
        next.was_clear = old->has_objects || old->n_old_lines > 0;
    }
    Weir__ClusterSettings changed = *settings;
    changed.archive = &next;
    db_settings_put(db, &changed);
    if (!archive_is_encrypted(old) && next.covers_all) {
        archive_cover_all(db, &next);
    }
    db_event(db, DB_TOPIC_SETTING, "", "archive: %s",
             archive_is_encrypted(old) ? "it has a key for another cluster key"
                                       : "new objects are encrypted");
}
