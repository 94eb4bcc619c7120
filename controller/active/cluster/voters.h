/* Configurations of replicas as messages that protobuf-c can pack. */
#pragma once

#include <stddef.h>

#include "controller/core/election/election.h"
#include "proto/schema/control.pb-c.h"

struct config_message {
    Weir__ReplicaConfig config;
    Weir__ReplicaId voter[REPLICA_VOTERS_MAX];
    Weir__ReplicaId *voters[REPLICA_VOTERS_MAX];
};

static inline Weir__ReplicaId replica_message(struct replica_id replica)
{
    Weir__ReplicaId out = WEIR__REPLICA_ID__INIT;
    out.broker = replica.broker;
    out.disk_gen = replica.disk_gen;
    return out;
}

/* In *out; NULL when the configuration has no voters. */
static inline Weir__ReplicaConfig *config_message(struct config_message *out,
                                                  const struct replica_config *config)
{
    if (config->voter_count == 0) {
        return NULL;
    }
    weir__replica_config__init(&out->config);
    for (uint32_t v = 0; v < config->voter_count; v++) {
        out->voter[v] = replica_message(config->voter[v]);
        out->voters[v] = &out->voter[v];
    }
    out->config.version = config->version;
    out->config.n_voters = config->voter_count;
    out->config.voters = out->voters;
    return &out->config;
}
