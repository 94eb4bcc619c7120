/* A table's group that --retry has sent to the backup has no mark. If the worker fails before its
 * checkpoint, only the error object tells the next one not to store the rows as well. */
#include <string.h>

#include "apps/delivery/transfer/transfer.h"
#include "base/cleanup.h"
#include "base/clock.h"

/* An outage of the backup must not hold up a table that works. */
enum { READ_PATIENCE_MS = 5000, READ_PAUSE_MS = 500 };

static enum status read_backup(const struct sending *s, const struct object *object,
                               struct buf *body)
{
    struct error why;
    struct place *place = place_of(s, PLACE_BACKUP, &why);
    enum status status = STATUS_UNAVAILABLE;
    body->size = 0;
    if (place != NULL && target_has_objects(place->target.type)) {
        struct objects *objects = sink_objects(s->sink);
        status = objects_lacks(objects, &place->target, object)
                     ? STATUS_NOT_FOUND
                     : objects_get(objects, &place->target, object, body, &why);
    }
    place_drop(place);
    return status;
}

enum status backup_find_errors(const struct sending *s, const struct group *like, const char *type,
                               struct buf *lines)
{
    AUTO(made_object_release) struct made_object made = {0};
    AUTO(buf_release) struct buf body = {0};
    const struct parcel *parcel = &s->transfer->parcel;
    const struct group failed = error_group(s, like, type, lines);
    if (object_name(parcel->delivery, s->plan, &parcel->origin, &failed, &made.name) != STATUS_OK) {
        return STATUS_UNAVAILABLE;
    }
    const struct object object = object_of(s, PLACE_BACKUP, &made);
    const uint64_t until_ms = clock_steady_ms() + READ_PATIENCE_MS;
    enum status status = read_backup(s, &object, &body);
    while (status != STATUS_OK && status != STATUS_NOT_FOUND && status != STATUS_DENIED &&
           clock_steady_ms() < until_ms && !atomic_load(s->transfer->stop)) {
        clock_sleep_ms(READ_PAUSE_MS);
        status = read_backup(s, &object, &body);
    }
    if (status != STATUS_OK) {
        return status;
    }
    uint8_t wanted[SHA256_BYTES], found[SHA256_BYTES];
    error_lines_digest(like->id, buf_bytes(lines), wanted);
    error_lines_digest(like->id, buf_bytes(&body), found);
    if (memcmp(wanted, found, sizeof(found)) != 0) {
        return STATUS_NOT_FOUND;
    }
    buf_release(lines);
    *lines = body;
    body = (struct buf){0};
    return STATUS_OK;
}
