/* What the files of this folder ask of each other. */
#pragma once

#include "controller/active/cluster/cluster.h"
#include "controller/active/duty.h"
#include "controller/core/election/election.h"

struct placement_disks;
struct plan_output;

/* Whether it makes sense to have this broker lead: it is here, and well. */
bool brokers_may_lead(const struct controller *c, uint32_t broker);
/* What a beat says of whether its broker should lead. */
void fitness_note_beat(struct controller *c, const struct client *client,
                       const Weir__BrokerBeat *beat);
/* The voter that could lead instead of the shard's leader: it is there, and well. 0: none. */
uint32_t fitness_heir_of(const struct controller *c, const struct db_shard *row);

/* Whether a shard that it has a replica of takes no records. */
bool rejoins_miss(const struct controller *c, uint32_t broker);

/* As rejoins_left_ms(), of a broker that asks to register. */
uint64_t rejoins_wait_ms(struct controller *c, uint32_t broker, uint64_t boot);
/* Calls those who wait and are missed. */
void rejoins_look(struct controller *c);

void balance_opened(struct controller *c, uint64_t shard);
/* An administrator has moved the shard's leadership: it stays there for a while. */
void balance_touched(struct controller *c, uint64_t shard);

/* Elections wait: a backup was restored, and not every broker has said what it knows better. */
bool recall_holds(const struct controller *c);

void elections_feed(struct controller *c, const struct election_input *input);
void elections_broker_up(struct controller *c, const struct client *client);
void elections_broker_down(struct controller *c, uint32_t broker);

/* Looks soon for voters whose replicas have never been made. */
void replicas_look_again(struct controller *c);
bool replica_is_made(const struct db_shard *shard, uint32_t broker, uint32_t disk_gen);
/* Whether it has certainly never reported, so that an election may make it. */
bool replica_is_new(const struct db_shard *shard, uint32_t broker, uint32_t disk_gen);
/* A voter has reported to the fence of a shard that has its leader. */
void replicas_reported(struct controller *c, uint64_t shard, struct db_replica replica);

/* Sends DROP_SHARDS for what the brokers here owe; again later until they have confirmed. */
void drops_send(struct controller *c);

/* Whether the disk is there, and both it and its broker are well. */
bool disks_may_lead(const struct controller *c, struct db_replica replica);
/* A broker's disks with their health and room, and the replicas that its last heartbeat counted. */
void disks_describe(const struct controller *c, const struct db_broker *row,
                    struct placement_disks *out);
/* True: the registration was rejected, because of a restored disk. */
bool disks_reject(struct controller *c, struct session_call *call,
                  const Weir__CmdRegisterBroker *in);

/* A disk of the broker with room for a replica of the shard, at `index` if possible. 0: none. */
uint32_t moves_choose_disk(const struct controller *c, uint64_t shard, uint32_t broker,
                           uint32_t index);
/* Begins these moves of replicas; the rows judge once more. */
void moves_propose(struct controller *c, const struct plan_output *plan);

/* What a leader says of its shards' sizes. */
void sizes_report(struct controller *c, uint32_t broker, const Weir__BrokerLoad *in);

/* Asks the broker to make the learner `to`; or, as the leader, to feed it, or with NULL none. */
void moves_send_learn(const struct controller *c, uint32_t broker, const struct db_shard *row,
                      const struct db_replica *to, bool make);
/* Asks the shard's leader to let that voter lead; whether it was sent. */
bool moves_send_handover(const struct controller *c, const struct db_shard *row, uint32_t heir);

/* A leader has opened its epoch. */
void leaders_opened(struct controller *c, uint64_t shard);
