/* What the files of the duty `teams` share (docs/internals/quotas.md). Private to this folder. */
#pragma once

#include "controller/active/duty.h"
#include "controller/active/queues/queues.h"
#include "controller/core/team_rate.h"
#include "lib/team/team.h"

struct team {
    char name[TEAM_NAME_MAX + 1];
    struct team_sums {
        uint64_t stream_bytes, queue_bytes, topic_bytes, shards;
        uint64_t derived_bytes, derived_shards; /* they count only with Team.counts_all */
        uint64_t owed_bytes;      /* the part of topic_bytes that waits for subscribers */
        uint64_t delivered_bytes; /* that topics keep while the team has room; they never count */
        bool is_incomplete;
    } sums;
    uint64_t complete_ms; /* when the sums last were */
    struct team_rate rate;
    uint64_t rejected_writes, throttled_until_ms;
    uint64_t fan_out_bytes; /* sent to HTTP subscribers, and not yet paid for by its rate */
    uint64_t fan_out_quota; /* the rate at which that debt arose */
    struct {
        uint32_t *ids; /* owned */
        size_t count, capacity;
    } exchanges;
};

struct teams {
    size_t count;
    struct team all[TEAMS_MAX]; /* as in the settings */
    uint64_t began_ms, paid_ms, free_ms;
    struct topic_archives archives;
    uint64_t topics_version;  /* rows up to here are in the right streams, or were told to move */
    uint64_t topics_again_ms; /* when all are checked again, since a move may fail; or 0 */
};

static inline struct teams *teams_of(const struct controller *c)
{
    return duty_state(c, DUTY_TEAMS);
}

static inline uint64_t team_stored_bytes(const struct team *team, bool counts_all)
{
    return team->sums.stream_bytes + team->sums.queue_bytes + team->sums.topic_bytes +
           (counts_all ? team->sums.derived_bytes : 0);
}

static inline uint64_t team_open_shards(const struct team *team, bool counts_all)
{
    return team->sums.shards + (counts_all ? team->sums.derived_shards : 0);
}

static inline bool team_fan_out_is_ahead(const struct team *team, const Weir__Team *row)
{
    return row->write_bytes != 0 && team->fan_out_bytes / 2 > row->write_bytes;
}

/* NULL: there is none. */
struct team *teams_find(const struct controller *c, const char *name);

/* Computes the sums of every team anew. */
void teams_sum_up(struct controller *c);
/* Frees what topics have delivered. It stays for replays until the team's quota has no room for it. */
void teams_free_delivered(struct controller *c);
/* Has some topics moved to their teams' streams. Returns whether it has reached the newest row. */
bool teams_move_topics(struct controller *c);
/* Takes the rate of the time that has passed from fan_out_bytes. */
void teams_pay_for_fan_out(struct controller *c);
void teams_metrics(const struct controller *c, struct metrics *m);
/* The team's topics have sent so many bytes to HTTP subscribers. `name` may be of no team. */
void teams_note_fan_out(const struct controller *c, const char *name, uint64_t bytes);
