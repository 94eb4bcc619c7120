/* The origin of the metadata (proto/schema/origin.h). */
#include <stdlib.h>

#include "base/cleanup.h"
#include "base/minmax.h"
#include "controller/state/command/attributes.h"
#include "controller/state/command/internal.h"

struct origin origin_of_state(const struct db *db, const Weir__ClusterSettings *settings)
{
    struct origin origin = origin_from_message(settings->origin);
    if (db_is_to_be_renewed(db)) {
        origin.restore = ORIGIN_RESTORING;
    } else if (settings->origin == NULL) {
        origin.restore = db_restored_about_ms(db);
    }
    return origin;
}

bool origin_has_disk_ahead(const Weir__ClusterSettings *settings, uint64_t disk)
{
    for (size_t i = 0; i < settings->n_disks_ahead; i++) {
        if (settings->disks_ahead[i] == disk) {
            return true;
        }
    }
    return false;
}

void origin_found_anew(const struct db *db, Weir__ClusterSettings *settings)
{
    if (settings->origin != NULL) {
        settings->origin->founding = (settings->origin->founding + 2 * db_meta(db)->time_ms) | 1;
    }
}

void origin_renew(struct db *db)
{
    AUTO(settings_free) Weir__ClusterSettings *settings = db_settings_get(db);
    if (settings == NULL || settings->origin == NULL) {
        return;
    }
    Weir__Origin *origin = settings->origin;
    origin->restore = max_u64(db_meta(db)->time_ms, origin->restore + 1);
    settings->n_disks_ahead = 0;
    db_settings_put(db, settings);
}

/* False: out of memory. */
static bool record(const struct db *db, Weir__ClusterSettings *settings, uint64_t founding)
{
    struct origin origin = origin_of_state(db, settings);
    /* Brokers may know a founding that was recorded after the backup. */
    origin.founding = origin.restore == 0 ? founding : 0;
    settings->origin = malloc(sizeof(*settings->origin));
    if (settings->origin == NULL) {
        return false;
    }
    *settings->origin = origin_to_message(origin);
    return true;
}

static bool add_disk_ahead(Weir__ClusterSettings *settings, uint64_t disk)
{
    uint64_t *grown = realloc(settings->disks_ahead, (settings->n_disks_ahead + 1) * sizeof(disk));
    if (grown == NULL) {
        return false;
    }
    grown[settings->n_disks_ahead++] = disk;
    settings->disks_ahead = grown;
    return true;
}

void command_origin(struct db *db, const Weir__Command *command, struct db_result *result)
{
    const Weir__CmdOrigin *in = command->origin;
    AUTO(settings_free) Weir__ClusterSettings *settings = db_settings_get(db);
    if (settings == NULL) {
        result->status = STATUS_NO_MEMORY;
        return;
    }
    bool records = in->founding != 0 && settings->origin == NULL;
    bool adds = in->disk_ahead != 0 && !origin_has_disk_ahead(settings, in->disk_ahead);
    if ((records && !record(db, settings, in->founding)) ||
        (adds && !add_disk_ahead(settings, in->disk_ahead))) {
        result->status = STATUS_NO_MEMORY;
    } else if (records || adds) {
        db_settings_put(db, settings);
    }
}
