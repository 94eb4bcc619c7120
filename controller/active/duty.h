/* A duty: something that the active controller sees to for as long as it is the active one.
 *
 * Its state belongs to its file, and its timer to the loop that runs all duties (duties.c), which
 * stops it when the duty ends. What must outlive an active controller is in the rows. */
#pragma once

#include "controller/active/active.h"
#include "controller/active/duties.def"
#include "controller/context/calls.h"
#include "controller/core/election/election.h"

struct duty {
    size_t state_bytes; /* of duty_state(): zeroed, there until the controller is freed */
    /* When the controller is made and freed; `release` also when `make` has failed. */
    bool (*make)(struct controller *c); /* false: out of memory */
    void (*release)(struct controller *c);
    /* Begins; returns when tick() is due first, on controller_now(); 0: not until duty_at(). */
    uint64_t (*begin)(struct controller *c);
    /* Does what is due; returns when it is due again; 0: as duty_at() has said, or not. */
    uint64_t (*tick)(struct controller *c);
    /* An entry was applied, and the image has it. */
    void (*applied)(struct controller *c, const struct db_changes *changes);
    /* At the end of a turn of the loop: sends what the turn has gathered. */
    void (*flush)(struct controller *c);
    void (*end)(struct controller *c);
};

enum duty_id {
#define NUMBER(ID, name) DUTY_##ID,
    CONTROLLER_DUTIES(NUMBER)
#undef NUMBER
        DUTY_COUNT
};

void *duty_state(const struct controller *c, enum duty_id id);
/* tick() is due then, and not at the time it was due before; UINT64_MAX: not at all. Nothing
 * happens while we are not active. */
void duty_at(struct controller *c, enum duty_id id, uint64_t at_ms);
/* The same, unless it is due anyway. */
void duty_by(struct controller *c, enum duty_id id, uint64_t at_ms);
/* Now, from inside the call. */
void duty_now(struct controller *c, enum duty_id id);

/* ---- what duties ask of each other ---- */

enum {
    DUTY_PATIENCE_MS = 2000, /* with brokers, of a controller that has just become active */
    ELECTION_FRAME_SHARDS_MAX = 4000, /* in one FENCE or GRANT: 600 KiB */
};

/* Right behind the first command of a new cluster, which has no release to go back to: proposes the
 * newest version of commands, or that of a controller which is known to be older. */
void versions_begin_cluster(struct controller *c);

/* Elections wait: a backup was restored, and not every broker has said what it knows better. */
bool recall_holds(const struct controller *c);

void elections_feed(struct controller *c, const struct election_input *input);
void elections_all_rows(struct controller *c);
void elections_broker_up(struct controller *c, const struct client *client);
void elections_broker_down(struct controller *c, uint32_t broker);

/* Looks soon for voters whose replicas have never been made. */
void replicas_look_again(struct controller *c);
bool replica_is_made(const struct db_shard *shard, uint32_t broker, uint32_t disk_gen);
/* Whether it has certainly never reported, so that an election may make it. */
bool replica_is_new(const struct db_shard *shard, uint32_t broker, uint32_t disk_gen);
/* A voter has reported to the fence of a shard that has its leader. */
void replicas_reported(struct controller *c, uint64_t shard, struct db_replica replica);

/* Nothing is deleted on the word of one clock: half of the brokers that are here must agree. */
bool expiry_clock_is_confirmed(const struct controller *c, uint64_t wall_ms);

/* Proposes the first data key of a hidden stream, or before that the cluster's key for it. */
void ring_first_data_key(struct controller *c, uint32_t stream);

/* command_of_ours(), after queues_prepare(). */
void queues_propose(struct controller *c, Weir__CmdQueue *command, size_t weight);
/* The streams of the ledgers that are reported as damaged. Borrowed for this turn of the loop. */
uint32_t *ledgers_damaged(const struct controller *c, size_t *out_count);
/* Replies to a QUEUE_LOADS with the surveys that administrators wait for. */
void surveys_reply(struct controller *c, struct session_call *call);

/* Sends DROP_SHARDS for what the brokers here owe; again later until they have confirmed. */
void drops_send(struct controller *c);
/* What a beat says of whether its broker should lead. */
void fitness_note_beat(struct controller *c, const struct client *client,
                       const Weir__BrokerBeat *beat);
/* The voter that could lead instead of the shard's leader: it is there, and well. 0: none. */
uint32_t fitness_heir_of(const struct controller *c, const struct db_shard *row);

struct placement_disks;
/* Whether the disk is there, and both it and its broker are well. */
bool disks_may_lead(const struct controller *c, struct db_replica replica);
/* Of a disk's filesystem. Zeroed if its broker does not report it. */
struct disk_space {
    uint64_t bytes, free_bytes, reserve_bytes;
    uint32_t filesystem; /* as in struct placement_disk */
    bool is_full;
};
struct disk_space disks_space(const struct controller *c, struct db_replica disk);
/* A broker's disks with their health and room, and the replicas that its last heartbeat counted. */
void disks_describe(const struct controller *c, const struct db_broker *row,
                    struct placement_disks *out);
/* True: the registration was rejected, because of a restored disk. */
bool disks_reject(struct controller *c, struct session_call *call,
                  const Weir__CmdRegisterBroker *in);

/* As rejoins_left_ms(), of a broker that asks to register. */
uint64_t rejoins_wait_ms(struct controller *c, uint32_t broker, uint64_t boot);
/* Calls those who wait and are missed. */
void rejoins_look(struct controller *c);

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
void balance_opened(struct controller *c, uint64_t shard);
/* An administrator has moved the shard's leadership: it stays there for a while. */
void balance_touched(struct controller *c, uint64_t shard);
