/* Asking the disk for a segment's bytes before they are read: extents.h. */
#include <fcntl.h>

#include "base/minmax.h"
#include "broker/storage/log/extents_private.h"

/* The extent up to which a reader of `index` asks ahead. Of small extents it needs more to keep the
 * disk busy, but one that wants a single batch must not pay for them. */
static uint32_t ahead_end(const struct view *view, uint32_t index)
{
    uint32_t end = index + EXTENTS_AHEAD + view->extents_read;
    uint32_t small_end = view_find(view, view->item[index].extent.at + EXTENTS_AHEAD_BYTES);
    end = end < small_end ? end : small_end;
    end = end > index + EXTENTS_AHEAD ? end : index + EXTENTS_AHEAD;
    return end < view->count ? end : view->count;
}

static void ask_for_extents(struct extents *x, const struct view *view, uint32_t at, uint32_t end)
{
    while (at < end) {
        uint64_t serial = view->item[at].extent.serial;
        int fd = bulk_open(x, serial, O_RDONLY);
        if (fd < 0) {
            return;
        }
        for (; at < end && view->item[at].extent.serial == serial; at++) {
            const struct extent *extent = &view->item[at].extent;
            (void)posix_fadvise(fd, extent->offset, extent->bytes, POSIX_FADV_WILLNEED);
        }
        (void)x->under->close(x->under->context, fd);
    }
}

/* Other shards' batches lie between those of one, so the kernel does not see what comes next. This
 * goes on into the next bulk files. */
void view_read_ahead(struct extents *x, struct view *view, uint32_t index)
{
    uint32_t end = ahead_end(view, index);
    view->extents_read += view->extents_read < view->count ? 1 : 0;
    if (!x->under->is_os || (index + end) / 2 < view->ahead) {
        return;
    }
    ask_for_extents(x, view, view->ahead > index ? view->ahead : index + 1, end);
    view->ahead = end;
}

/* The kernel shortens a request to the disk's read-ahead size, so a long range takes several. */
static void ask_for_range(int fd, uint64_t from, uint64_t to)
{
    enum { STEP_BYTES = 256 * 1024 };
    for (; from < to; from += STEP_BYTES) {
        (void)posix_fadvise(fd, (off_t)from, (off_t)min_u64(to - from, STEP_BYTES),
                            POSIX_FADV_WILLNEED);
    }
}

void extents_ask_ahead(struct extents *x, int fd, uint64_t from, uint64_t to)
{
    if (!x->under->is_os) {
        return;
    }
    const struct view *view = view_of(x, fd);
    if (view != NULL) {
        uint32_t first = view_find(view, from), end = first;
        for (; end < view->count && view->item[end].extent.at < to; end++) {
            const struct extent *extent = &view->item[end].extent;
            ask_for_range(fd, from, extent->at);
            from = extent->at + extent->bytes;
        }
        ask_for_extents(x, view, first, end);
    }
    ask_for_range(fd, from, to);
}

uint64_t extents_asked_to(struct extents *x, int fd)
{
    const struct view *view = view_of(x, fd);
    if (view == NULL || view->ahead == 0) {
        return 0;
    }
    const struct extent *last = &view->item[view->ahead - 1].extent;
    return last->at + last->bytes;
}

void extents_read_on(struct extents *x, int fd, uint64_t asked_to)
{
    struct view *view = view_of(x, fd);
    if (view != NULL) {
        view->ahead = view_find(view, asked_to);
        view->extents_read = asked_to > 0 ? view->extents_read : 0;
    }
}

size_t extents_memory(struct extents *x, int fd)
{
    const struct view *view = view_of(x, fd);
    return view == NULL ? 0 : sizeof(*view) + view->capacity * sizeof(*view->item);
}

void extents_read_no_further(struct extents *x, int fd)
{
    struct view *view = view_of(x, fd);
    if (view != NULL) {
        view->ahead = view->count;
    }
}
