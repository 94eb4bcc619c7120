/* Which commands every controller knows: what one of them does not know stops it, so the active one
 * proposes nothing of the kind while the controllers are being upgraded.
 *
 * A member's word counts until it says another one: also while it is away, so that a cluster with
 * a dead member goes on. One that has said nothing since this process started knows what the
 * replicated state says that all have reached.
 *
 * Whatever is newer than the version that the cluster has reached is held back, even if all members
 * know it. Suppose that a cluster at version 8 is upgraded to a release with version 9: it goes on
 * writing version 8, so that it can go back. The command VERSION_REACHED is not held back, and ends
 * that (controller/active/upgrade/versions.c).
 *
 * Pure: no clock, no I/O. One thread. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "controller/raft/raft.h"

enum { GATE_TEXT_BYTES = 160 };

struct gate_member {
    uint32_t id;
    uint32_t version; /* of commands that it applies; 0: it has not told */
    bool holds;       /* it has the setting hold-upgrade */
};

struct gate {
    uint32_t self, count;
    uint32_t reached; /* the version that a member counts as until it has told its own */
    struct gate_member member[RAFT_NODE_SERVERS_MAX];
};

void gate_init(struct gate *gate, uint32_t self);

/* These are the members, whether they vote or not, ourselves included; at most
 * RAFT_NODE_SERVERS_MAX. What was heard of others is forgotten. */
void gate_follow(struct gate *gate, const uint32_t *ids, uint32_t count);

/* Controller `id` applies commands up to `version`. Of one that is no member nothing is kept. */
void gate_heard(struct gate *gate, uint32_t id, uint32_t version);

/* Whether controller `id`, which may be ourselves, has the setting hold-upgrade. */
void gate_note_hold(struct gate *gate, uint32_t id, bool holds);

/* The replicated state says that all members have applied commands of `version`. Never lowers it. */
void gate_reach(struct gate *gate, uint32_t version);

/* Whether the member is not known to apply commands of `version`. We ourselves apply all that we
 * propose. */
bool gate_is_older(const struct gate *gate, const struct gate_member *member, uint32_t version);

/* The first member that is older than `version`, or else, until the cluster has reached that
 * version, one with hold-upgrade or any other. NULL: commands of `version` may be proposed. */
const struct gate_member *gate_holder(const struct gate *gate, uint32_t version);

/* Why the holder of `version` holds it back, and what to do. */
void gate_text(const struct gate *gate, uint32_t version, char out[GATE_TEXT_BYTES]);
