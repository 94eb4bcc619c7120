/* A duty: something that the active controller sees to for as long as it is the active one.
 *
 * Its state belongs to its file, and its timer to the loop that runs all duties (duties.c), which
 * stops it when the duty ends. What must outlive an active controller is in the rows. */
#pragma once

#include "controller/active/active.h"
#include "controller/active/duties.def"
#include "controller/context/calls.h"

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
    /* Adds its families to a page; also while we are not active. */
    void (*metrics)(const struct controller *c, struct metrics *m);

    /* News from an earlier subject, which may not call this one. Everything is borrowed. */
    void (*shard_reported)(struct controller *c, const struct db_shard *shard, uint64_t bytes);
    void (*ledger_reported)(struct controller *c, const Weir__QueueLoads__Ledger *report);
    void (*resealed)(struct controller *c);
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

/* These tell every duty that has the member. The shard's leader has reported the size of its log; a
 * ledger's leader has reported its load; no secret needs a former cluster key any more. */
void duties_shard_reported(struct controller *c, const struct db_shard *shard, uint64_t bytes);
void duties_ledger_reported(struct controller *c, const Weir__QueueLoads__Ledger *report);
void duties_resealed(struct controller *c);
