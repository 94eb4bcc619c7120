#include "lib/sql/operator/expiry.h"

#include "lib/sql/operator/internal.h"
#include "lib/sql/operator/retraction.h"

/* Its map and spool are not among the operator's, which snapshots of format 1 consist of. */
void expiry_init(struct expiry *expiry, struct op *op)
{
    expiry->op = expiry->written.op = expiry->queue.op = op;
    expiry->written.is_hashed = true;
    expiry->next = op->expiries;
    op->expiries = expiry;
}

void expiry_release(struct expiry *expiry)
{
    map_release(&expiry->written);
    spool_release(&expiry->queue);
}

bool operator_set_ttl(struct op *op, unsigned side, int64_t ttl_ms)
{
    bool is_set = false;
    for (struct expiry *expiry = op->expiries; expiry; expiry = expiry->next) {
        if (expiry->side == side) {
            expiry->ttl_ms = ttl_ms;
            is_set = true;
        }
    }
    return is_set;
}

bool operator_renews(const struct op *op)
{
    for (; op; op = op->next) {
        if (op->expiries && op->expiries->ttl_ms > 0) {
            return true;
        }
    }
    return false;
}

/* These two are about the key in `written`. */

static int64_t written_ms(struct expiry *expiry)
{
    return map_get(&expiry->written) ? integer_decode(&expiry->written.found) : TIME_NEVER;
}

static void enqueue(struct expiry *expiry, int64_t time)
{
    struct encoder *entry = map_value(&expiry->written);
    integer_encode(entry, time);
    raw_encode(entry, encoded(&expiry->written.key));
    spool_append(&expiry->queue, entry);
}

void expiry_advance(struct expiry *expiry, int64_t now)
{
    struct spool *queue = &expiry->queue;
    int64_t limit = time_before(now, expiry->ttl_ms);
    expiry->now = now;
    while (expiry->ttl_ms > 0 && expiry->first_ms <= limit && spool_read(queue, queue->first)) {
        expiry->first_ms = integer_decode(&queue->found);
        if (expiry->first_ms > limit) {
            return;
        }
        raw_encode(map_key(&expiry->written), queue->found.rest);
        spool_drop_found(queue);
        int64_t written = expiry->rows ? limit : written_ms(expiry);
        if (written > limit) {
            enqueue(expiry, written);
        } else {
            expiry->forget(expiry, encoded(&expiry->written.key));
            map_delete(&expiry->written);
        }
    }
}

void expiry_visit(struct expiry *expiry, const struct terms *keys,
                  const struct column *const *values, const struct batch *batch, size_t row)
{
    if (expiry->ttl_ms == 0) {
        return;
    }
    expiry_advance(expiry, arrival_of(expiry->op, batch, row));
    keys_encode(map_key(&expiry->written), keys->list, keys->count, values, row);
    if (written_ms(expiry) <= time_before(expiry->now, expiry->ttl_ms)) {
        expiry->forget(expiry, encoded(&expiry->written.key));
    }
}

void expiry_write(struct expiry *expiry)
{
    if (expiry->ttl_ms == 0) {
        return;
    }
    int64_t written = expiry->rows ? TIME_NEVER : written_ms(expiry);
    if (written == TIME_NEVER) {
        enqueue(expiry, expiry->now);
    }
    if (!expiry->rows && written != expiry->now) {
        integer_encode(map_value(&expiry->written), expiry->now);
        map_put(&expiry->written);
    }
}

bool expiry_has_passed(struct expiry *expiry, struct bytes key)
{
    raw_encode(map_key(&expiry->written), key);
    return written_ms(expiry) <= time_before(expiry->op->flow->now, expiry->ttl_ms);
}

/* ---- snapshots ---- */

static void write_all(struct expiry *expiry)
{
    expiry->now = expiry->since_ms = expiry->op->flow->now;
    if (expiry->rows) {
        for (int64_t at = expiry->rows->first; spool_read(expiry->rows, at);
             at = spool_after(expiry->rows, at)) {
            expiry_write(expiry);
        }
        return;
    }
    struct map *keys = expiry->keys;
    for (bool has_more = map_first(keys); has_more; has_more = map_next(keys)) {
        size_t size =
            expiry->has_prefixes ? (size_t)integer_decode(&keys->found) : keys->tree.key.size;
        raw_encode(map_key(&expiry->written), bytes_of(keys->tree.key.data, size));
        expiry_write(expiry);
    }
    map_rehash(keys);
}

void expiry_persist(struct expiry *expiry, struct archive *archive)
{
    bool had_ttl = expiry->ttl_ms > 0 && archive->version >= 2;
    if (archive->version >= 2) {
        archive_flag(archive, &had_ttl);
    }
    if (had_ttl) {
        archive_integer(archive, &expiry->since_ms);
        map_persist(&expiry->written, archive);
        spool_persist(&expiry->queue, archive);
    }
    if (expiry->ttl_ms == 0) {
        map_clear(&expiry->written);
        while (spool_read(&expiry->queue, expiry->queue.first)) {
            spool_drop_found(&expiry->queue);
        }
    } else if (!had_ttl && archive_is_good(archive)) {
        write_all(expiry);
    }
}
