/* What the quotas of teams need to know of the streams of topics (docs/internals/quotas.md). On the
 * loop. */
#pragma once

#include "base/idmap.h"
#include "controller/active/duty.h"

/* ---- topic_space.c ---- */

/* The stream's bytes from the oldest message on that a subscriber still lacks. It is an estimate, by
 * the mean size of each shard's messages. False: a shard's size is not known. */
bool topic_space_owed(struct controller *c, const Weir__TopicStream *stream, uint64_t *out_bytes);
/* Has the messages before those dropped, as far as they fill whole segments. */
void topic_space_free_delivered(struct controller *c, const Weir__TopicStream *stream);

/* ---- topic_archives.c: the streams whose messages somebody has asked to keep ---- */

/* A zeroed struct is empty. */
struct topic_archives {
    struct idmap topics;  /* that have an ArchivePolicy */
    struct idmap streams; /* that hold those archives */
    uint64_t version;     /* of the last row that was read */
    bool is_current;
};

/* Reads a bounded number of the topics that have changed, and sets `is_current`. */
void topic_archives_follow(struct controller *c, struct topic_archives *all);
static inline bool topic_archives_are_in(const struct topic_archives *all, uint32_t stream)
{
    return idmap_find(&all->streams, stream) != NULL;
}
void topic_archives_release(struct topic_archives *all); /* leaves it empty */
