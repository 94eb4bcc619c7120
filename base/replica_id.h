/* Who holds a shard, as the cores of brokers and controllers know it. Values, for any thread. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

enum { REPLICA_VOTERS_MAX = 6 /* three voters, and three more while a configuration changes */ };

/* A broker with one particular disk: a new or wiped disk is a different replica (R14). */
struct replica_id {
    uint32_t broker, disk_gen; /* broker 0: none */
};

struct replica_config {
    uint32_t version;
    uint32_t voter_count; /* 0: no configuration */
    struct replica_id voter[REPLICA_VOTERS_MAX];
};

static inline bool replica_id_equal(struct replica_id a, struct replica_id b)
{
    return a.broker == b.broker && a.disk_gen == b.disk_gen;
}

/* A pattern with disk generation 0 matches every disk of its broker. */
static inline bool replica_id_matches(struct replica_id id, struct replica_id pattern)
{
    return id.broker == pattern.broker &&
           (pattern.disk_gen == 0 || id.disk_gen == pattern.disk_gen);
}

/* Its place among the voters; voter_count: it is none. */
static inline uint32_t replica_config_find(const struct replica_config *config,
                                           struct replica_id id)
{
    uint32_t at = 0;
    while (at < config->voter_count && !replica_id_equal(config->voter[at], id)) {
        at++;
    }
    return at;
}

static inline bool replica_config_has(const struct replica_config *config, struct replica_id id)
{
    return replica_config_find(config, id) < config->voter_count;
}
