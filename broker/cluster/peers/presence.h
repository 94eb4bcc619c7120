/* What a broker's pings tell it of the other brokers, and what they tell the others of its groups.
 *
 * Only the first group exchanges pings with every broker, so their cost does not grow with the
 * number of groups. All groups share the result here.
 *
 * Any thread may read, and never waits. Links and the health of brokers are set by the first group,
 * and a group's health by that group. `now_ms` is net_now_ms() of the caller's loop. */
#pragma once

#include "base/disk_set.h"
#include "base/replica_id.h"
#include "broker/cluster/health/slow.h"

enum {
    PING_EVERY_MS = 200,
    PEER_HEARD_MS = 1000,  /* a ping sent this long ago was answered: the broker is heard */
    PEER_REACHED_MS = 600, /* the same for the controllers: less than their heartbeat timeout */
    PEER_SILENT_PINGS = PEER_HEARD_MS / PING_EVERY_MS,
    PEER_WHY_BYTES = 160,
};

/* As in struct store_status. */
struct peer_disk {
    bool full, low;
};

/* The contents of a PONG. */
struct broker_health {
    struct slow_figures figures;
    struct peer_disk all;      /* true of every disk */
    struct disk_set full, low; /* only with several groups */
};

struct presence;

/* For a broker with 1 to DISKS_MAX groups. NULL: out of memory. */
struct presence *presence_new(uint32_t groups);
void presence_free(struct presence *p); /* accepts NULL */

/* From `at_ms` on, no ping is answered: a loop of this broker hangs. UINT64_MAX lifts that. */
void presence_mute_after(struct presence *p, uint64_t at_ms);
bool presence_is_muted(struct presence *p, uint64_t now_ms);

/* ---- other brokers ---- */

/* The state of a link. Times are 0 for never. */
struct link_state {
    bool is_open;
    bool is_reset;          /* reset or refused, and not open again */
    uint32_t quiet_pings;   /* sent since `received_ms` */
    uint32_t lacks;         /* Ping.lacking of its last ping */
    uint32_t round_trip_us; /* as in heard.h; 0: not known */
    uint64_t lacks_ms;      /* when that arrived */
    uint64_t received_ms;   /* when any message arrived last */
    uint64_t heard_ms;      /* when the newest answered ping was sent */
    uint64_t pong_ms;       /* when the last PONG arrived */
    uint64_t pong_wall_ms;  /* its wall clock then */
};

/* Without memory for a new broker, it stays unknown until the next call. */
void presence_set_link(struct presence *p, uint32_t broker, const struct link_state *link);
void presence_set_health(struct presence *p, uint32_t broker, const struct broker_health *health);
/* All zero for an unknown broker. */
struct link_state presence_link(struct presence *p, uint32_t broker);

/* It answered a ping that was sent within PEER_HEARD_MS. */
bool presence_is_heard(struct presence *p, uint32_t broker, uint64_t now_ms);
/* Nothing came from it while a second's pings were sent. Counted in pings and not in time: a broker
 * that was too busy to read, or whose pings wait behind its own puts, blames nobody. */
bool presence_is_silent(struct presence *p, uint32_t broker);

/* Brokers that answered a ping within PEER_REACHED_MS; brokers whose link is reset. At most
 * `capacity`, ascending. */
size_t presence_reachable(struct presence *p, uint64_t now_ms, uint32_t *out, size_t capacity);
size_t presence_reset(struct presence *p, uint32_t *out, size_t capacity);

/* Its wall clock, extrapolated from its last PONG. False: it is not heard. */
bool presence_wall_ms(struct presence *p, uint32_t broker, uint64_t now_ms, uint64_t *out_ms);
/* Neither full nor low if its broker is not heard. */
struct peer_disk presence_disk(struct presence *p, struct replica_id disk, uint64_t now_ms);
/* Of at most `capacity` brokers that are heard. */
size_t presence_figures(struct presence *p, uint64_t now_ms, struct slow_figures *out,
                        size_t capacity);

/* ---- this broker's groups ---- */

struct group_health {
    uint32_t disk_gen; /* 0: unknown */
    struct peer_disk disk;
    struct slow_figures figures;
};

void presence_set_group(struct presence *p, uint32_t group, const struct group_health *health);
/* The figures are the median sync time of the groups that write, and the longest stall. */
void presence_own_health(struct presence *p, struct broker_health *out);

/* The bandwidth for followers that lag is the broker's: one group may use all of it. Returns for how
 * many milliseconds copies must pause at `rate` bytes per second, which is not 0. A quarter of a
 * second's worth may be used at once. */
uint64_t presence_copy_wait_ms(struct presence *p, uint64_t rate, uint64_t now_ms);
void presence_note_copied(struct presence *p, size_t bytes);

/* Counts the shards led here that lack a replica and have a voter on `broker` (Ping.lacking). Each
 * group adds the changes of its own count. False: out of memory, and nothing was added. */
bool presence_add_lacking(struct presence *p, uint32_t broker, int64_t change);
uint32_t presence_lacking(struct presence *p, uint32_t broker);
