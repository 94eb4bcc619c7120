#include "broker/stream/quota/quota.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/derived_stream.h"
#include "base/minmax.h"
#include "lib/team/team.h"

enum { ANSWERS = 1024 };

struct quota {
    char name[TEAM_NAME_MAX + 1];
    uint64_t stored_bytes, write_bytes; /* its quotas */
    uint64_t full_at;                   /* the quota of stored bytes that it has reached; or 0 */
    double share, equal_share;          /* of write_bytes */
    uint64_t share_until_ms;
    double owed_bytes; /* as of paid_ms; there is room while it is below one second's quota */
    uint64_t paid_ms;
    uint64_t written, rejected; /* since the last report */
    bool is_throttled;
    bool takes_copies, holds_publishes; /* as in TeamShares */
};

/* An exchange of an SQL application whose team is full. */
struct held_exchange {
    uint32_t stream;
    char team[TEAM_NAME_MAX + 1];
};

/* A resource's team. Streams have version 0, and rows of queues and topics never have. */
struct answer {
    uint64_t id, version;
    struct quota *quota;
};

struct quotas {
    const Weir__ClusterSettings *settings;
    uint32_t all_loops;
    uint64_t reported_ms;
    size_t count;
    struct quota teams[TEAMS_MAX]; /* as in the settings */
    struct answer answers[ANSWERS];
    struct held_exchange *held;
    size_t held_count, held_capacity;
};

struct quotas *quotas_new(void)
{
    return calloc(1, sizeof(struct quotas));
}

void quotas_free(struct quotas *all)
{
    if (all != NULL) {
        free(all->held);
    }
    free(all);
}

void quotas_on_settings(struct quotas *all, const Weir__ClusterSettings *settings,
                        uint32_t all_loops)
{
    struct quota former[TEAMS_MAX];
    size_t former_count = all->count, next = 0;
    memcpy(former, all->teams, former_count * sizeof(*former));
    all->settings = settings;
    all->all_loops = (uint32_t)max_u64(all_loops, 1);
    all->count = min_u64(settings->n_teams, TEAMS_MAX);
    for (size_t i = 0; i < all->count; i++) {
        const Weir__Team *team = settings->teams[i];
        struct quota *quota = &all->teams[i];
        while (next < former_count && strcmp(former[next].name, team->name) < 0) {
            next++;
        }
        if (next < former_count && strcmp(former[next].name, team->name) == 0) {
            *quota = former[next];
        } else {
            *quota = (struct quota){0};
            (void)snprintf(quota->name, sizeof(quota->name), "%s", team->name);
        }
        if (quota->write_bytes != team->write_bytes) {
            quota->owed_bytes = 0;
            quota->holds_publishes = false;
        }
        quota->stored_bytes = team->stored_bytes;
        quota->write_bytes = team->write_bytes;
        quota->equal_share = 1.0 / all->all_loops;
    }
    if (former_count > 0) {
        memset(all->answers, 0, sizeof(all->answers));
    }
}

/* ---- whose it is ---- */

/* NULL if `team` is NULL. */
static struct quota *quota_of(struct quotas *all, const Weir__Team *team)
{
    size_t at = team == NULL ? all->count : team_index(all->settings, team->name);
    return at < all->count ? &all->teams[at] : NULL;
}

/* Only the controllers know whose an exchange is. Its rows count for no rate, so it has a quota only
 * while its team is full. */
static struct quota *quota_of_exchange(struct quotas *all, uint32_t id)
{
    for (size_t i = 0; i < all->held_count; i++) {
        if (all->held[i].stream == id) {
            size_t at = team_index(all->settings, all->held[i].team);
            return at < all->count && quota_is_full(&all->teams[at]) ? &all->teams[at] : NULL;
        }
    }
    return NULL;
}

struct quota *quotas_of_stream(struct quotas *all, uint32_t id, const char *name,
                               const Weir__StreamAttributes *attributes)
{
    if (all == NULL || all->count == 0) {
        return NULL;
    }
    if (stream_is_exchange(name)) {
        return quota_of_exchange(all, id);
    }
    struct answer *answer = &all->answers[id % ANSWERS];
    if (answer->id != id || answer->version != 0) {
        *answer =
            (struct answer){id, 0, quota_of(all, team_of_stream(all->settings, name, attributes))};
    }
    return answer->quota;
}

struct row {
    uint64_t id, version;
    const char *name;
    Weir__Tag *const *tags;
    size_t tag_count;
};

static struct quota *quota_of_row(struct quotas *all, struct row row)
{
    if (all == NULL || all->count == 0) {
        return NULL;
    }
    struct answer *answer = &all->answers[row.id % ANSWERS];
    if (answer->id != row.id || answer->version != row.version) {
        const Weir__Team *team = team_of(all->settings, row.name, row.tags, row.tag_count);
        *answer = (struct answer){row.id, row.version, quota_of(all, team)};
    }
    return answer->quota;
}

/* What enters a FIFO topic was counted when it was published. */
struct quota *quotas_of_queue(struct quotas *all, const Weir__QueueRow *row)
{
    return row->topic != 0 ? NULL
                           : quota_of_row(all, (struct row){row->id, row->version, row->name,
                                                            row->tags, row->n_tags});
}

struct quota *quotas_of_topic(struct quotas *all, const Weir__TopicRow *row)
{
    return quota_of_row(all,
                        (struct row){row->id, row->version, row->name, row->tags, row->n_tags});
}

/* ---- writes ---- */

/* A raised quota holds at once, without a new verdict. */
bool quota_is_full(const struct quota *quota)
{
    return quota->stored_bytes != 0 && quota->stored_bytes <= quota->full_at;
}

static void pay(struct quota *quota, uint64_t now_ms)
{
    if (now_ms <= quota->paid_ms) {
        return;
    }
    bool is_outdated = now_ms >= quota->share_until_ms && quota->share < quota->equal_share;
    double paid = (is_outdated ? quota->equal_share : quota->share) * (double)quota->write_bytes *
                  (double)(now_ms - quota->paid_ms) / 1000;
    quota->owed_bytes = paid < quota->owed_bytes ? quota->owed_bytes - paid : 0;
    quota->paid_ms = now_ms;
}

static bool is_within_rate(struct quota *quota, uint64_t now_ms)
{
    pay(quota, now_ms);
    return quota->write_bytes == 0 || quota->owed_bytes < (double)quota->write_bytes;
}

bool quota_has_room(struct quota *quota, uint64_t now_ms)
{
    return quota == NULL || (is_within_rate(quota, now_ms) && !quota_is_full(quota));
}

bool quota_has_room_for_copy(struct quota *quota, uint64_t now_ms)
{
    return quota == NULL ||
           (is_within_rate(quota, now_ms) && (!quota_is_full(quota) || quota->takes_copies));
}

enum status quota_admit_publish(struct quota *quota, uint64_t now_ms, struct error *error)
{
    if (!quota_has_room(quota, now_ms)) {
        return quota_reject(quota, error);
    }
    if (quota == NULL || !quota->holds_publishes || now_ms >= quota->share_until_ms) {
        return STATUS_OK;
    }
    quota->rejected++;
    quota->is_throttled = true;
    return error_set(error, STATUS_THROTTLED,
                     "Team %s exceeds its quota of %" PRIu64
                     " bytes a second with what its topics send to HTTP subscribers. Publish "
                     "less, or ask the operator to raise it.",
                     quota->name, quota->write_bytes);
}

enum status quota_reject(struct quota *quota, struct error *error)
{
    quota->rejected++;
    if (quota_is_full(quota)) {
        return error_set(error, STATUS_THROTTLED,
                         "Team %s has reached its quota of %" PRIu64
                         " stored bytes. Delete messages, streams or SQL applications, lower a "
                         "retention-size, or remove topics' archives or failing subscriptions.",
                         quota->name, quota->stored_bytes);
    }
    quota->is_throttled = true;
    return error_set(error, STATUS_THROTTLED,
                     "Team %s exceeds its quota of %" PRIu64
                     " bytes a second. Slow down, or ask the operator to raise it.",
                     quota->name, quota->write_bytes);
}

void quota_note_waiting(struct quota *quota)
{
    quota->is_throttled = true;
}

void quota_spend(struct quota *quota, uint64_t bytes)
{
    if (quota != NULL) {
        quota->written += bytes;
        quota->owed_bytes += (double)bytes;
    }
}

/* ---- the exchange ---- */

bool quotas_report(struct quotas *all, uint64_t now_ms, struct arena *arena, Weir__TeamLoads *out)
{
    uint64_t elapsed_ms = max_u64(now_ms - all->reported_ms, 1);
    all->reported_ms = now_ms;
    if (all->count == 0) {
        return false;
    }
    weir__team_loads__init(out);
    out->all_loops = all->all_loops;
    out->loads = arena_take(arena, all->count * sizeof(Weir__TeamLoads__Load *));
    Weir__TeamLoads__Load *load = arena_take(arena, all->count * sizeof(*load));
    if (out->loads == NULL || load == NULL) {
        return false;
    }
    for (struct quota *quota = all->teams; quota < all->teams + all->count; quota++) {
        pay(quota, now_ms);
        uint64_t owed = quota->write_bytes == 0 ? 0 : (uint64_t)quota->owed_bytes;
        if (quota->written > 0 || quota->rejected > 0 || owed > 0) {
            weir__team_loads__load__init(load);
            load->team = quota->name;
            load->write_bytes = quota->written * 1000 / elapsed_ms;
            load->rejected_writes = quota->rejected;
            load->is_throttled = quota->is_throttled;
            load->owed_bytes = owed;
            out->loads[out->n_loads++] = load++;
        }
        quota->written = quota->rejected = 0;
        quota->is_throttled = false;
    }
    return true;
}

static void hold_exchanges(struct quotas *all, const Weir__TeamShares__Share *share)
{
    size_t kept = 0;
    for (size_t i = 0; i < all->held_count; i++) {
        if (strcmp(all->held[i].team, share->team) != 0) {
            all->held[kept++] = all->held[i];
        }
    }
    all->held_count = kept;
    for (size_t i = 0;
         i < share->n_exchanges && ARRAY_ROOM(all->held, all->held_count, all->held_capacity);
         i++) {
        struct held_exchange *held = &all->held[all->held_count++];
        held->stream = share->exchanges[i];
        (void)snprintf(held->team, sizeof(held->team), "%s", share->team);
    }
}

void quotas_on_shares(struct quotas *all, uint64_t now_ms, const Weir__TeamShares *in)
{
    for (size_t i = 0; all->count > 0 && i < in->n_shares; i++) {
        const Weir__TeamShares__Share *share = in->shares[i];
        size_t at = team_index(all->settings, share->team);
        if (at >= all->count) {
            continue;
        }
        struct quota *quota = &all->teams[at];
        pay(quota, now_ms);
        quota->share = share->millionths / 1e6;
        quota->share_until_ms = now_ms + QUOTA_SHARE_LIFE_MS;
        quota->holds_publishes = share->holds_publishes;
        if (share->storage != WEIR__TEAM_SHARES__SHARE__STORAGE__UNKNOWN) {
            bool is_full = share->storage == WEIR__TEAM_SHARES__SHARE__STORAGE__FULL;
            quota->full_at = is_full ? share->stored_quota : 0;
            quota->takes_copies = share->takes_copies;
            hold_exchanges(all, share);
        }
    }
}
