/* The admission of a port (admission.h), shared by all loops that serve it.
 *
 * Its lock is taken when a connection begins, authenticates and ends, not for each request. A ticket
 * belongs to the thread of its connection. */
#pragma once

#include "base/lock.h"
#include "proto/net/admission.h"

struct gate {
    struct lock lock;
    _Atomic uint32_t holders;
    _Atomic size_t unverified; /* bytes of HTTP bodies */
    /* Under the lock. */
    struct admission admission;
    struct sources principals; /* who signs, and on how many connections */
    struct list evicted;       /* tickets whose loops do not know it yet */
    uint32_t known;            /* tickets that gate_know() has accepted */
    uint64_t now_ms;           /* the latest of the loops' clocks */
};

/* A connection's place. Embedded in it; zeroed but for the first two. */
struct ticket {
    struct net_loop *loop;
    /* It has not authenticated, and has lost its place to another: the connection must be closed. */
    void (*on_evicted)(struct ticket *ticket);

    struct gate *gate;        /* NULL: it was not admitted */
    struct source *source;    /* its address; valid until gate_leave() */
    struct source *principal; /* of gate_sign(); NULL: none */
    bool is_from_known;       /* somebody has authenticated from that address lately */
    uint64_t renew_ms;        /* when gate_know() takes the lock again; 0: not known yet */
    struct guest guest;
    struct list node;
};

/* NULL when out of memory. It is freed when all holders and tickets are gone. */
struct gate *gate_new(uint32_t places, const struct net_source_limits *limits);
struct gate *gate_hold(struct gate *gate);
void gate_drop(struct gate *gate);

/* As admission_is_full(). */
bool gate_is_full(struct gate *gate);
/* NULL: admitted; else the reason. It may call `on_evicted` of another ticket. */
const char *gate_enter(struct gate *gate, const char *address, struct ticket *ticket);
/* The connection has authenticated. Cheap to repeat. False: `most` others have, or it was evicted. */
bool gate_know(struct ticket *ticket, uint32_t most);
/* Counts the connection for a principal, who may have as many as are free, and at most `most` unless
 * that is 0. Cheap to repeat. BUSY, NO_MEMORY. */
NODISCARD enum status gate_sign(struct ticket *ticket, const char *principal, uint32_t most);
/* Harmless if it was not admitted. */
void gate_leave(struct ticket *ticket);
