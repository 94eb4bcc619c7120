/* Teams are set and deleted, and their quotas bound other commands. */
#include "controller/state/command/teams.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/cleanup.h"
#include "base/derived_stream.h"
#include "base/minmax.h"
#include "controller/state/command/attributes.h"
#include "controller/state/db/definition_tags.h"
#include "controller/state/db/indexes.h"
#include "proto/schema/cluster_limits.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.-"

/* ---- TEAM ---- */

static bool is_name(const char *text, size_t least, size_t most)
{
    size_t length = strlen(text);
    return length >= least && length <= most && strspn(text, NAME_CHARACTERS) == length;
}

static bool are_tags_valid(const Weir__Team *in, struct db_result *result)
{
    AUTO(attributes_free) Weir__StreamAttributes *trial = malloc(sizeof(*trial));
    if (trial == NULL) {
        result->status = STATUS_NO_MEMORY;
        return false;
    }
    weir__stream_attributes__init(trial);
    return tags_set(&trial->tags, &trial->n_tags, in->tags, in->n_tags, result);
}

static bool is_valid(const Weir__Team *in, struct db_result *result)
{
    if (in == NULL || !is_name(in->name, 1, TEAM_NAME_MAX)) {
        command_refuse(result, STATUS_INVALID,
                       "a team's name has 1 to %d characters of a-z A-Z 0-9 _ . -", TEAM_NAME_MAX);
        return false;
    }
    if (in->n_prefixes + in->n_tags > TEAM_SELECTORS_MAX) {
        command_refuse(result, STATUS_LIMIT, "a team has at most %d prefixes and tags together",
                       TEAM_SELECTORS_MAX);
        return false;
    }
    for (size_t i = 0; i < in->n_prefixes; i++) {
        if (!is_name(in->prefixes[i], 0, TEAM_PREFIX_MAX)) {
            command_refuse(result, STATUS_INVALID,
                           "a prefix has up to %d characters of a-z A-Z 0-9 _ . -",
                           TEAM_PREFIX_MAX);
            return false;
        }
    }
    return are_tags_valid(in, result);
}

static bool shares_selector(const Weir__Team *in, const Weir__Team *other, struct db_result *result)
{
    for (size_t i = 0; i < in->n_prefixes; i++) {
        if (team_has_prefix(other, in->prefixes[i])) {
            command_refuse(result, STATUS_EXISTS, "team %s has the prefix %s* already", other->name,
                           in->prefixes[i]);
            return true;
        }
    }
    for (size_t i = 0; i < in->n_tags; i++) {
        if (team_has_tag(other, in->tags[i])) {
            command_refuse(result, STATUS_EXISTS, "team %s has the tag %.60s=%.60s already",
                           other->name, in->tags[i]->key, in->tags[i]->value);
            return true;
        }
    }
    return false;
}

static uint64_t new_quota(uint64_t given, uint64_t former)
{
    return given == 0 ? former : given == UINT64_MAX ? 0 : given;
}

/* It borrows from both. */
static Weir__Team merge(const Weir__Team *in, const Weir__Team *former)
{
    Weir__Team team = in->n_prefixes + in->n_tags > 0 ? *in : *former;
    team.name = in->name;
    team.stored_bytes = new_quota(in->stored_bytes, former->stored_bytes);
    team.shards = new_quota(in->shards, former->shards);
    team.write_bytes = new_quota(in->write_bytes, former->write_bytes);
    /* The quotas of a team of release 1.2 were chosen for less. A script that repeats them must not
     * make the team full. */
    bool is_chosen = former->name[0] == '\0' || team.stored_bytes != former->stored_bytes ||
                     team.shards != former->shards || team.write_bytes != former->write_bytes;
    team.counts_all = former->counts_all || (in->counts_all && is_chosen);
    return team;
}

/* Stores the settings without the team `name`, and with `team` unless that is NULL. */
static void store(struct db *db, const Weir__ClusterSettings *settings, const char *name,
                  Weir__Team *team)
{
    Weir__Team *teams[TEAMS_MAX];
    Weir__ClusterSettings next = *settings;
    next.teams = teams;
    next.n_teams = 0;
    for (size_t i = 0; i <= settings->n_teams; i++) {
        int order = i < settings->n_teams ? strcmp(settings->teams[i]->name, name) : 1;
        if (order >= 0 && team != NULL) {
            teams[next.n_teams++] = team;
            team = NULL;
        }
        if (order != 0 && i < settings->n_teams) {
            teams[next.n_teams++] = settings->teams[i];
        }
    }
    db_settings_put(db, &next);
}

static void set(struct db *db, const Weir__ClusterSettings *settings, const Weir__Team *in,
                struct db_result *result)
{
    static const Weir__Team none = WEIR__TEAM__INIT;
    size_t at = team_index(settings, in->name);
    Weir__Team team = merge(in, at < settings->n_teams ? settings->teams[at] : &none);
    for (size_t i = 0; i < settings->n_teams; i++) {
        if (i != at && shares_selector(in, settings->teams[i], result)) {
            return;
        }
    }
    if (team.n_prefixes + team.n_tags == 0) {
        command_refuse(result, STATUS_INVALID,
                       "there is no team %s yet, and a new one needs a prefix or a tag", in->name);
    } else if (at == TEAMS_MAX) {
        command_refuse(result, STATUS_LIMIT, "there are %d teams: delete one first", TEAMS_MAX);
    } else {
        store(db, settings, in->name, &team);
        db_event(db, DB_TOPIC_LIMITS, "",
                 "team %s has %zu prefixes, %zu tags, and quotas of %" PRIu64
                 " stored bytes, %" PRIu64 " shards and %" PRIu64 " bytes a second (0: none)",
                 team.name, team.n_prefixes, team.n_tags, team.stored_bytes, team.shards,
                 team.write_bytes);
    }
}

void command_team(struct db *db, const Weir__Command *command, struct db_result *result)
{
    const Weir__Team *in = command->team->team;
    AUTO(settings_free) Weir__ClusterSettings *settings = db_settings_get(db);
    if (settings == NULL) {
        result->status = STATUS_NO_MEMORY;
    } else if (!is_valid(in, result)) {
        return;
    } else if (!command->team->deletes) {
        set(db, settings, in, result);
    } else if (team_index(settings, in->name) == settings->n_teams) {
        command_refuse(result, STATUS_NOT_FOUND, "there is no team %s", in->name);
    } else {
        store(db, settings, in->name, NULL);
        db_event(db, DB_TOPIC_LIMITS, "", "team %s was deleted", in->name);
    }
}

/* ---- shards ---- */

struct leaves {
    bool *is_leaf; /* by number */
    uint32_t numbers;
};

/* A child has a greater number than its parents, so it comes later. */
static void mark_leaf(const struct db_shard *shard, void *context)
{
    struct leaves *all = context;
    if ((uint32_t)shard->id >= all->numbers || shard->phase == DB_SHARD_DELETED) {
        return;
    }
    all->is_leaf[(uint32_t)shard->id] = shard->lineage.state != DB_SHARD_CLOSED;
    for (uint32_t i = 0; i < shard->lineage.parent_count; i++) {
        all->is_leaf[shard->lineage.parent[i] % all->numbers] = false;
    }
}

/* The open shards that a stream has once its splits and merges are done. */
static uint64_t final_shards(struct db *db, const struct db_stream *stream)
{
    uint32_t count = 0;
    if (db_reshard_get(db, stream->id, &count) && count != 0) {
        return count;
    }
    AUTO(free_pointer) bool *is_leaf = calloc(stream->shard_count + 1, sizeof(*is_leaf));
    if (is_leaf == NULL) {
        db_abort(db, STATUS_NO_MEMORY, "out of memory");
        return 0;
    }
    db_shard_each(db, stream->id, mark_leaf, &(struct leaves){is_leaf, stream->shard_count});
    for (uint32_t i = 0; i < stream->shard_count; i++) {
        count += is_leaf[i];
    }
    return count;
}

static const Weir__Team *team_of_row(struct db *db, const Weir__ClusterSettings *settings,
                                     const struct db_stream *stream)
{
    AUTO(attributes_free) Weir__StreamAttributes *attributes = db_attributes_get(db, stream->id);
    if (attributes == NULL || !definition_tags_inherit(db, stream->name, attributes)) {
        db_abort(db, STATUS_NO_MEMORY, "out of memory");
        return NULL;
    }
    return team_of_stream(settings, stream->name, attributes);
}

struct tally {
    struct db *db;
    const Weir__ClusterSettings *settings;
    const Weir__Team *team;
    uint64_t shards;
};

static void add_stream(const struct db_stream *stream, void *context)
{
    struct tally *tally = context;
    AUTO(arena_release) struct arena arena = {0};
    if (stream->state == DB_STREAM_DELETING) {
        return;
    }
    const Weir__Team *team =
        tally->team->counts_all && stream_is_exchange(stream->name)
            ? db_owner(tally->db, tally->settings, ARN_STREAM, stream->name, &arena).team
            : team_of_row(tally->db, tally->settings, stream);
    tally->shards += team == tally->team ? final_shards(tally->db, stream) : 0;
}

bool teams_allow_shards(struct db *db, const Weir__ClusterSettings *settings,
                        const Weir__Team *team, uint64_t more, struct db_result *result)
{
    struct tally tally = {db, settings, team, 0};
    if (team == NULL || team->shards == 0 || more == 0) {
        return true;
    }
    db_stream_each(db, add_stream, &tally);
    if (tally.shards + more <= team->shards) {
        return true;
    }
    command_refuse(result, STATUS_LIMIT,
                   "Team %s has %" PRIu64 " open shards, and %" PRIu64
                   " more would exceed its quota of %" PRIu64
                   ". Merge or delete some, or ask the operator to raise it.",
                   team->name, tally.shards, more, team->shards);
    return false;
}

bool teams_allow_growth(struct db *db, const struct db_stream *stream, uint64_t shards,
                        struct db_result *result)
{
    AUTO(settings_free) Weir__ClusterSettings *settings = db_settings_get(db);
    if (settings == NULL) {
        result->status = STATUS_NO_MEMORY;
        return false;
    }
    const Weir__Team *team = settings->n_teams == 0 ? NULL : team_of_row(db, settings, stream);
    uint64_t present = team == NULL ? shards : final_shards(db, stream);
    return shards <= present ||
           (teams_allow_shards(db, settings, team, shards - present, result) &&
            teams_allow_share(
                db,
                (struct share_claim){.what = SHARED_SHARDS,
                                     .used = db_shards_in_quota(db, settings->command_version),
                                     .more = shards - present,
                                     .limit = cluster_limits(settings).shard_limit,
                                     .name = stream->name},
                result));
}

struct exchanges {
    struct db *db;
    const char *application;
    uint64_t most_shards;
};

static void note_exchange(const struct db_stream *stream, void *context)
{
    struct exchanges *all = context;
    AUTO(arena_release) struct arena arena = {0};
    if (stream->state != DB_STREAM_DELETING && stream_is_exchange(stream->name) &&
        strcmp(db_owner(all->db, NULL, ARN_STREAM, stream->name, &arena).name, all->application) ==
            0) {
        all->most_shards = max_u64(all->most_shards, stream->shard_count);
    }
}

/* An exchange replaces the application's present one, so only its further shards need room. */
static bool allow_exchange(struct db *db, const Weir__ClusterSettings *settings,
                           const Weir__StreamAttributes *attributes, uint64_t shards,
                           struct db_result *result)
{
    AUTO(arena_release) struct arena arena = {0};
    const struct owner owner = db_owner_of_exchange(db, settings, attributes, &arena);
    struct exchanges present = {db, owner.name, 0};
    if (owner.team == NULL || !owner.team->counts_all || owner.team->shards == 0) {
        return true;
    }
    db_stream_each(db, note_exchange, &present);
    return teams_allow_shards(db, settings, owner.team,
                              shards - min_u64(shards, present.most_shards), result);
}

bool teams_allow_stream(struct db *db, const Weir__ClusterSettings *settings, const char *name,
                        const Weir__StreamAttributes *attributes, uint64_t shards,
                        struct db_result *result)
{
    if (stream_is_exchange(name)) {
        return allow_exchange(db, settings, attributes, shards, result);
    }
    const Weir__Team *team = team_of_stream(settings, name, attributes);
    if (team == NULL) {
        return true;
    }
    const struct share_claim of_shards = {SHARED_SHARDS,
                                          db_shards_in_quota(db, settings->command_version),
                                          shards,
                                          cluster_limits(settings).shard_limit,
                                          name,
                                          attributes->tags,
                                          attributes->n_tags};
    return teams_allow_shards(db, settings, team, shards, result) &&
           teams_allow_share(db, of_shards, result) &&
           (attributes->mode != WEIR__STREAM_MODE__STREAM_ON_DEMAND ||
            teams_allow_on_demand(db, settings, name, attributes, result));
}

/* ---- shares of the cluster's limits ---- */

bool teams_allow_share(struct db *db, struct share_claim claim, struct db_result *result)
{
    struct error error;
    enum status status = db_share_check(db, claim, &error);
    if (status != STATUS_OK) {
        command_refuse(result, status, "%s", error.text);
    }
    return status == STATUS_OK;
}

bool teams_allow_on_demand(struct db *db, const Weir__ClusterSettings *settings, const char *name,
                           const Weir__StreamAttributes *attributes, struct db_result *result)
{
    const struct share_claim claim = {SHARED_ON_DEMAND,
                                      db_streams_on_demand(db),
                                      1,
                                      cluster_limits(settings).on_demand_stream_limit,
                                      name,
                                      attributes->tags,
                                      attributes->n_tags};
    return teams_allow_share(db, claim, result);
}

/* ---- tags ---- */

bool teams_allow_move(struct db *db, const Weir__ClusterSettings *settings, const Weir__Team *from,
                      const Weir__Team *to, const struct db_stream *stream,
                      struct db_result *result)
{
    if (from == to) {
        return true;
    }
    /* Many tools tag a resource only after they have created it. */
    if (from != NULL && team_has_quota(from) && !team_has_prefix(from, "")) {
        command_refuse(result, STATUS_INVALID,
                       "This change of tags would take the resource out of team %s, which has "
                       "quotas. Only the operator can move it: see weirctl team set.",
                       from->name);
        return false;
    }
    return stream == NULL || teams_allow_shards(db, settings, to, final_shards(db, stream), result);
}
