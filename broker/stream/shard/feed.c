#include "broker/stream/shard/feed.h"

/* What is committed without this follower keeps no producer waiting. */
static bool is_backlog(const struct feed *feed, const struct feed_offer *offer)
{
    bool is_in_gap =
        offer->is_in_memory && offer->from >= feed->gap_begin && offer->from < feed->gap_end;
    return offer->from < offer->commit && !offer->is_small && !is_in_gap;
}

enum feed_way feed_choose(struct feed *feed, const struct feed_offer *offer)
{
    if (offer->is_first && !offer->is_awaited) {
        *feed = (struct feed){0};
    }
    if (feed->state == FEED_COPYING) {
        return FEED_SEND_COPY;
    }
    if (feed->state == FEED_LIVE && !is_backlog(feed, offer)) {
        return FEED_SEND_LIVE;
    }
    if (offer->is_awaited) {
        return FEED_WAIT;
    }
    if (feed->state == FEED_COPIED) {
        feed->gap_end = offer->end;
    }
    feed->state = is_backlog(feed, offer) ? FEED_COPYING : FEED_LIVE;
    return feed->state == FEED_COPYING ? FEED_SEND_COPY : FEED_SEND_LIVE;
}

void feed_copied(struct feed *feed, uint64_t upto, uint64_t end)
{
    if (upto >= end) {
        *feed = (struct feed){.state = FEED_COPIED, .gap_begin = upto};
    }
}
