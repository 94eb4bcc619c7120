/* A message for millions of subscribers takes minutes, and the checkpoint can only be before or after it.
 * So the pass offers it by rising rank, and each write of cursors says below which rank every subscriber
 * has it or has a cursor (F7). The next owner gets that as the lease's memo. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "apps/topics/server/internal.h"
#include "base/minmax.h"

#define ALL_RANKS (UINT64_C(1) << 32)

/* The fields of the memo, in hexadecimal. With the shard first, a lease's own sorts after its parents'.
 * The time tells the message from one that has its offset after a rollback. */
enum { MEMO_SHARD, MEMO_OFFSET, MEMO_ARRIVAL, MEMO_RANK, MEMO_FIELDS };

void progress_inherit(struct pass *pass)
{
    struct lease_memo memo = lease_get_memo(pass->lease);
    uint64_t fields[MEMO_FIELDS];
    char *at = memo.text;
    for (size_t i = 0; i < MEMO_FIELDS; i++) {
        fields[i] = strtoull(at, &at, 16);
    }
    if (*at == '\0' && fields[MEMO_SHARD] == pass->own.shard &&
        fields[MEMO_OFFSET] >= pass->own.core.next) {
        pass->progress = (struct progress){.is_kept = true,
                                           .offset = fields[MEMO_OFFSET],
                                           .arrival_ms = fields[MEMO_ARRIVAL],
                                           .inherited = fields[MEMO_RANK]};
    }
    lease_set_memo(pass->lease, &(struct lease_memo){0}); /* checkpoints must not store it again */
}

static bool is_at_message(const struct pass *pass)
{
    return pass->progress.is_kept && pass->message != NULL &&
           pass->message->node.key == pass->progress.offset &&
           pass->message->arrival_ms == pass->progress.arrival_ms;
}

/* A source's cursor may be older than the message, and knows best whether it is owed. */
bool progress_covers(const struct pass *pass, struct match found)
{
    return found.rank < pass->progress.inherited && is_at_message(pass) &&
           source_find(found.subscription, &pass->own, 0) == NULL;
}

/* It stays with a message until the checkpoint has passed that, or the message would begin again. */
void progress_update(struct pass *pass, uint64_t checkpoint)
{
    struct progress *progress = &pass->progress;
    progress->is_kept = progress->is_kept && checkpoint <= progress->offset;
    if (!progress->is_kept && pass->message != NULL && pass->match_count >= LONG_MESSAGE_MATCHES) {
        *progress = (struct progress){.is_kept = true,
                                      .offset = pass->message->node.key,
                                      .arrival_ms = pass->message->arrival_ms};
    }
    if (is_at_message(pass)) {
        fanout_pass_note_progress(&pass->own.core, progress->offset);
    }
}

/* It may have been offered the message by an earlier owner, and not yet by this one. */
void progress_note_deletion(struct source *source)
{
    struct pass *pass = source->log->pass;
    struct progress *progress = &pass->progress;
    if (source->log == &pass->own && source->replay == 0 && source->core.next <= progress->offset) {
        progress->inherited = min_u64(progress->inherited, subscription_rank(source->subscription));
    }
}

static uint64_t offered_below(const struct pass *pass)
{
    if (is_at_message(pass)) {
        return pass->offered < pass->match_count ? pass->matches[pass->offered].rank : ALL_RANKS;
    }
    return pass->own.core.next > pass->progress.offset ? ALL_RANKS : 0;
}

struct lease_memo progress_text(const struct pass *pass)
{
    const struct progress *progress = &pass->progress;
    struct lease_memo memo = {0};
    if (!progress->is_kept) {
        return memo;
    }
    uint64_t rank = max_u64(progress->inherited, offered_below(pass));
    LIST_FOR_EACH (node, &pass->own.core.sources) {
        const struct source *source = CONTAINER_OF(node, struct source, core.node);
        if (source->replay == 0 && fanout_is_exposed(&source->core, progress->offset)) {
            rank = min_u64(rank, subscription_rank(source->subscription));
        }
    }
    (void)snprintf(memo.text, sizeof(memo.text), "%016" PRIx64 " %" PRIx64 " %" PRIx64 " %" PRIx64,
                   pass->own.shard, progress->offset, progress->arrival_ms, rank);
    return memo;
}
