/* Whether this broker may still go by its rights and keys (lib/iam/rights/doubt.h). When it may not,
 * users are answered that it is unavailable, and their subscriptions end. Private to the folder. */
#pragma once

#include "lib/iam/rights/doubt.h"
#include "proto/net/net.h"

struct controllers;
struct keys;
struct presence;
struct rights;
struct route;

/* Filled in by hand: what it looks at, and who is called when the answer has changed; the rest is
 * its own. */
struct doubts {
    uint32_t broker;
    uint64_t life_ms; /* as configured */
    struct net_loop *loop;
    struct rights *rights;
    struct keys *keys;
    struct route *route;
    struct presence *presence;
    struct controllers *controllers;
    void (*changed)(void *context);
    void *context;

    struct doubt doubt;
    struct net_timer timer;
    enum doubt_why logged;
};

/* On the control thread. Other loops get a copy of `doubt`. */
NODISCARD enum status doubts_begin(struct doubts *doubts);

/* It has rights, and may go by them. */
bool doubts_none(const struct doubts *doubts);
/* It knows that it has missed a change. */
bool doubts_is_behind(const struct doubts *doubts);

/* The versions of rights and keys that this broker has, and that another one has. */
void doubts_tell(const struct doubts *doubts, uint64_t *rights, uint64_t *keys);
void doubts_hear(struct doubts *doubts, uint64_t rights, uint64_t keys);
