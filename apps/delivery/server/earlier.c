/* An object's name has the arrival time of the first record that the function has accepted, which may be
 * another in a repetition. The UUID after that time stays the same, so a listing finds the object. */
#include <string.h>

#include "apps/delivery/server/transfer.h"
#include "base/cleanup.h"
#include "base/minmax.h"

struct name_search {
    struct bytes name;
    size_t begin, end; /* of the part of it that depends on the time */
    struct buf *found;
};

static enum status match_name(void *context, const char *key, uint64_t bytes)
{
    const struct name_search *search = context;
    size_t size = search->name.size;
    (void)bytes;
    bool matches =
        strlen(key) == size && strchr(key + search->begin, '/') == NULL &&
        memcmp(key + search->end, search->name.data + search->end, size - search->end) == 0;
    return matches && search->found->size == 0 ? buf_append(search->found, key, size) : STATUS_OK;
}

/* The group's names if it began with the window's first record, or with its last. */
static bool write_extreme_names(const struct sending *s, const struct group *group,
                                struct buf *first, struct buf *last)
{
    const struct transfer *t = s->transfer;
    struct group early = *group, late = *group;
    for (size_t i = 0; i < t->lane->sent.count; i++) {
        const struct group *other = &t->lane->sent.groups[i];
        early.first_ms = min_u64(early.first_ms, other->first_ms);
        if (other->records > 0) {
            late.first_ms = max_u64(late.first_ms, other->items[other->records - 1].arrival_ms);
        }
    }
    return object_name(t->parcel.delivery, s->plan, &t->parcel.origin, &early, first) ==
               STATUS_OK &&
           object_name(t->parcel.delivery, s->plan, &t->parcel.origin, &late, last) == STATUS_OK;
}

bool find_earlier_object(const struct sending *s, const struct target *target,
                         const struct group *group, struct buf *out)
{
    AUTO(buf_release) struct buf first = {0};
    AUTO(buf_release) struct buf last = {0};
    if (!s->transfer->is_repeated || s->plan->spec.function[0] == '\0' ||
        !write_extreme_names(s, group, &first, &last) || first.size != last.size ||
        bytes_equal(buf_bytes(&first), buf_bytes(&last))) {
        return false;
    }
    struct name_search search = {.name = buf_bytes(&first),
                                 .found = out,
                                 .end = first.size - object_name_tail_bytes(&s->plan->spec, group)};
    while (first.data[search.begin] == last.data[search.begin]) {
        search.begin++;
    }
    if (memchr(first.data + search.begin, '/', first.size - search.begin) != NULL) {
        return false; /* another directory may have the group's errors under this UUID */
    }
    last.data[search.begin] = '\0';
    const struct objects_listing listing = {.bucket = s->plan->spec.bucket,
                                            .prefix = (const char *)last.data,
                                            .visit = match_name,
                                            .context = &search};
    struct error why;
    status_ignore(objects_each(sink_objects(s->sink), target, &listing, &why),
                  "a key that may only write must still deliver");
    return out->size > 0;
}
