/* A memo is "w", and then hexadecimal numbers: five for the history, and seven for each span. */
#include "apps/delivery/destination/weir/history.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash_key.h"

enum { HEAD_NUMBERS = 5, SPAN_NUMBERS = 7 };

int sent_mark_compare(struct weir_mark a, struct weir_mark b)
{
    return hash_key_compare((struct hash_key){a.high, a.low}, (struct hash_key){b.high, b.low});
}

static void drop_oldest(struct sent_history *history)
{
    memmove(history->spans, history->spans + 1, --history->count * sizeof(*history->spans));
    history->is_cut = true;
}

void history_add(struct sent_history *history, const struct sent_span *span)
{
    struct sent_span *last = history->count > 0 ? &history->spans[history->count - 1] : NULL;
    if (last != NULL && last->shard == span->shard && last->tag == span->tag) {
        last->last = span->last;
        last->sent_s = span->sent_s;
        return;
    }
    if (history->count == HISTORY_SPANS_MAX) {
        drop_oldest(history);
    }
    history->spans[history->count++] = *span;
}

/* False: it does not fit. */
static bool write_all(const struct sent_history *history, uint64_t now_ms, struct lease_memo *out)
{
    size_t size = (size_t)snprintf(out->text, sizeof(out->text),
                                   "w%012" PRIx64 " %x %x %" PRIx64 " %x", now_ms, history->run,
                                   history->stream, history->recoveries, history->is_cut ? 1U : 0U);
    for (size_t i = 0; i < history->count && size < sizeof(out->text); i++) {
        const struct sent_span *s = &history->spans[i];
        size += (size_t)snprintf(out->text + size, sizeof(out->text) - size,
                                 " %x %x %" PRIx64 " %" PRIx64 " %" PRIx64 " %" PRIx64 " %" PRIx64,
                                 s->shard, s->tag, s->first.high, s->first.low, s->last.high,
                                 s->last.low, s->sent_s);
    }
    return size < sizeof(out->text);
}

struct lease_memo history_write(const struct sent_history *history, uint64_t now_ms)
{
    struct sent_history kept = *history;
    struct lease_memo memo;
    while (!write_all(&kept, now_ms, &memo)) {
        drop_oldest(&kept);
    }
    return memo;
}

static bool read_numbers(const char **text, uint64_t *out, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        char *end = NULL;
        out[i] = strtoull(*text, &end, 16);
        if (end == *text) {
            return false;
        }
        *text = end;
    }
    return true;
}

struct sent_history history_read(const struct lease_memo *memo, uint32_t run)
{
    struct sent_history history = {.run = run};
    const char *rest = memo->text + 1;
    uint64_t n[SPAN_NUMBERS];
    if (memo->text[0] != 'w' || !read_numbers(&rest, n, HEAD_NUMBERS) || n[1] != run) {
        return history;
    }
    history.stream = (uint32_t)n[2];
    history.recoveries = n[3];
    history.is_cut = n[4] != 0;
    while (history.count < HISTORY_SPANS_MAX && read_numbers(&rest, n, SPAN_NUMBERS)) {
        history.spans[history.count++] =
            (struct sent_span){(uint32_t)n[0], (uint32_t)n[1], {n[2], n[3]}, {n[4], n[5]}, n[6]};
    }
    return history;
}
