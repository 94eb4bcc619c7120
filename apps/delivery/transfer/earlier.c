/* For an earlier attempt whose results are not stored.
 *
 * An object's name has the arrival time of the first record that the function has accepted, which may be
 * another in a repetition. The UUID after that time stays the same, so a listing finds the object. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "apps/delivery/transfer/transfer.h"
#include "base/array.h"
#include "base/cleanup.h"
#include "base/trace.h"

struct name_search {
    const struct sending *sending;
    const struct group *group;
    uint64_t *seconds; /* in which the window's records have arrived, in order */
    size_t count, capacity;
    size_t begin, end; /* those of them whose names are in the directory that is listed */
    struct buf name;   /* for any one of them */
    struct buf *found;
};

static void name_search_release(struct name_search *search)
{
    free(search->seconds);
    buf_release(&search->name);
}

static int compare_seconds(const void *a, const void *b)
{
    uint64_t left = *(const uint64_t *)a, right = *(const uint64_t *)b;
    return (left > right) - (left < right);
}

static void collect_seconds(struct name_search *search, const struct bundle *window)
{
    for (size_t g = 0; g < window->count; g++) {
        for (size_t i = 0; i < window->groups[g].records; i++) {
            uint64_t second = window->groups[g].items[i].arrival_ms / 1000;
            if (search->count == 0 || search->seconds[search->count - 1] != second) {
                bool has_room = ARRAY_ROOM(search->seconds, search->count, search->capacity);
                CHECK(has_room); /* as in transfer_send() */
                search->seconds[search->count++] = second;
            }
        }
    }
    if (search->count < 2) {
        return;
    }
    qsort(search->seconds, search->count, sizeof(*search->seconds), compare_seconds);
    size_t kept = 1;
    for (size_t i = 1; i < search->count; i++) {
        if (search->seconds[i] != search->seconds[kept - 1]) {
            search->seconds[kept++] = search->seconds[i];
        }
    }
    search->count = kept;
}

/* Replaces `out` by the name that the group has if it begins in seconds[index]. */
static enum status write_candidate(const struct name_search *search, size_t index, struct buf *out)
{
    const struct parcel *parcel = &search->sending->transfer->parcel;
    struct group group = *search->group;
    group.first_ms = search->seconds[index] * 1000;
    out->size = 0;
    return object_name(parcel->delivery, search->sending->plan, &parcel->origin, &group, out);
}

/* The group's errors can have its UUID too, so whole names are compared. */
static enum status match_name(void *context, const char *key, uint64_t bytes)
{
    struct name_search *search = context;
    struct buf *name = &search->name;
    size_t size = strlen(key);
    size_t tail = object_name_tail_bytes(&search->sending->plan->spec, search->group);
    (void)bytes;
    if (search->found->size > 0 || size < tail || name->size < tail ||
        memcmp(key + size - tail, name->data + name->size - tail, tail) != 0) {
        return STATUS_OK;
    }
    enum status status = STATUS_OK;
    for (size_t i = search->begin; i < search->end && status == STATUS_OK; i++) {
        status = write_candidate(search, i, name);
        if (status == STATUS_OK && bytes_equal(buf_bytes(name), bytes_of(key, size))) {
            return buf_append(search->found, key, size);
        }
    }
    return status;
}

/* Goes on to the names in the next directory. `prefix` gets their common start, as a string. */
static enum status next_directory(struct name_search *search, struct buf *prefix)
{
    struct buf *name = &search->name;
    search->begin = search->end;
    enum status status = write_candidate(search, search->begin, prefix);
    while (status == STATUS_OK && search->end < search->count &&
           (status = write_candidate(search, search->end, name)) == STATUS_OK) {
        size_t same = 0;
        while (same < prefix->size && same < name->size && prefix->data[same] == name->data[same]) {
            same++;
        }
        if (memchr(name->data + same, '/', name->size - same) != NULL) {
            break;
        }
        prefix->size = same;
        search->end++;
    }
    return status == STATUS_OK ? buf_append(prefix, "", 1) : status;
}

static enum status search_directory(struct name_search *search, const struct target *target,
                                    struct error *error)
{
    const struct sending *s = search->sending;
    AUTO(buf_release) struct buf prefix = {0};
    enum status status = next_directory(search, &prefix);
    if (status != STATUS_OK) {
        return error_set(error, status, "%s", status_text(status));
    }
    const struct objects_listing listing = {.bucket = s->plan->spec.bucket,
                                            .prefix = (const char *)prefix.data,
                                            .visit = match_name,
                                            .context = search};
    return objects_each(sink_objects(s->sink), target, &listing, error);
}

enum status find_earlier_object(const struct sending *s, const struct target *target,
                                const struct group *group, struct buf *out, struct error *error)
{
    const struct transfer *t = s->transfer;
    if (t->function == WINDOW_SAME_RESULTS) {
        return STATUS_OK;
    }
    if (group->has_digest) {
        return t->function == WINDOW_OLD_RESULTS
                   ? error_set(error, STATUS_NOT_FOUND,
                               "a worker of release 1.0 left the batch unfinished")
                   : STATUS_OK;
    }
    if (!t->is_repeated || s->plan->spec.function[0] == '\0' || group->error_type != NULL) {
        return STATUS_OK;
    }
    AUTO(name_search_release)
    struct name_search search = {.sending = s, .group = group, .found = out};
    collect_seconds(&search, &t->lane->sent);
    enum status status = STATUS_OK;
    while (status == STATUS_OK && search.count > 1 && search.end < search.count && out->size == 0) {
        status = search_directory(&search, target, error);
    }
    return out->size > 0 ? STATUS_OK : status;
}

void transfer_warn_of_repeats(struct transfer *t, const char *why)
{
    struct error warning;
    (void)pthread_mutex_lock(&t->lock);
    (void)snprintf(t->repeat_cause, sizeof(t->repeat_cause), "%s", why);
    (void)pthread_mutex_unlock(&t->lock);
    (void)error_set(&warning, STATUS_UNCERTAIN,
                    "it goes on, but may have stored records twice (%s): %s", t->range, why);
    if (t->lane != NULL) {
        delivery_warn(t->lane->delivery, REPEATS_SHOWN_MS, warning.text);
    } else {
        trace(TRACE_WARNING, "delivery", "%s: %s", t->parcel.delivery, warning.text);
    }
}
