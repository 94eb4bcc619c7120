#include "lib/archive/handover.h"

#include "lib/archive/mutant.h"

enum {
    /* Workers poll their definitions four times a second, and thereby become known. */
    PAUSING_LEAST_MS = 1000,
    DRAINING_LEAST_MS = 1000,
    /* Kafka's consumers commit their offsets every five seconds by default. */
    DRAINING_CONSUMERS_MS = 6000,
};

static struct handover_step handover_go_to(enum handover_stage stage)
{
    return (struct handover_step){.stage = stage};
}

static struct handover_step handover_give_up(enum handover_failure failure)
{
    return (struct handover_step){.stage = HANDOVER_NONE, .failure = failure};
}

static struct handover_step handover_wait(const struct handover_facts *facts,
                                          enum handover_failure if_late)
{
    bool is_late = facts->stage == HANDOVER_PAUSING ? facts->stage_ms >= HANDOVER_PAUSING_MS
                                                    : facts->fenced_ms >= HANDOVER_FENCED_MS;
    return is_late ? handover_give_up(if_late) : handover_go_to(facts->stage);
}

static struct handover_step handover_while_pausing(const struct handover_facts *facts)
{
    if (!facts->workers_rest || facts->stage_ms < PAUSING_LEAST_MS) {
        return handover_wait(facts, HANDOVER_WORKERS_BUSY);
    }
    return facts->shards_are_led ? handover_go_to(HANDOVER_DRAINING)
                                 : handover_wait(facts, HANDOVER_SHARDS_UNSETTLED);
}

static struct handover_step handover_while_draining(const struct handover_facts *facts)
{
    uint64_t least_ms = facts->has_consumers ? DRAINING_CONSUMERS_MS : DRAINING_LEAST_MS;
    return facts->stage_ms >= least_ms && facts->shards_are_led
               ? handover_go_to(HANDOVER_FROZEN)
               : handover_wait(facts, HANDOVER_SHARDS_UNSETTLED);
}

/* No leader is elected any more, so it is no use to wait for one. */
static struct handover_step handover_while_frozen(const struct handover_facts *facts)
{
    if (facts->logs_are_stored || ARCHIVE_MUTANT(HANDOVER_WITHOUT_LOGS)) {
        return handover_go_to(HANDOVER_SAVING);
    }
    return facts->shards_are_led ? handover_wait(facts, HANDOVER_LOGS_LATE)
                                 : handover_give_up(HANDOVER_LEADER_LOST);
}

/* An election that was proposed just before FROZEN may have been applied after the leader had told its
 * end. By now all such commands are applied, so the logs are checked once more. */
static struct handover_step handover_while_saving(const struct handover_facts *facts)
{
    if (!facts->logs_are_stored && !ARCHIVE_MUTANT(HANDOVER_WITHOUT_LOGS)) {
        return handover_give_up(HANDOVER_LEADER_LOST);
    }
    if (facts->state_is_stored || ARCHIVE_MUTANT(HANDOVER_WITHOUT_STATE)) {
        return handover_go_to(HANDOVER_HANDED);
    }
    return facts->shards_are_led ? handover_wait(facts, HANDOVER_STATE_LATE)
                                 : handover_give_up(HANDOVER_LEADER_LOST);
}

struct handover_step handover_decide(const struct handover_facts *facts)
{
    /* The claim may be in the store although its upload has failed. */
    bool is_final = facts->stage == HANDOVER_HANDED && !ARCHIVE_MUTANT(HANDOVER_TAKEN_BACK);
    if (facts->stage == HANDOVER_NONE || is_final) {
        return handover_go_to(facts->stage);
    }
    if (facts->is_inherited) {
        return handover_give_up(HANDOVER_INTERRUPTED);
    }
    if (!facts->standby_is_ready) {
        return handover_give_up(HANDOVER_STANDBY_LOST);
    }
    switch ((int)facts->stage) {
    case HANDOVER_PAUSING:
        return handover_while_pausing(facts);
    case HANDOVER_DRAINING:
        return handover_while_draining(facts);
    case HANDOVER_FROZEN:
        return handover_while_frozen(facts);
    default:
        return handover_while_saving(facts);
    }
}

const char *handover_failure_text(enum handover_failure failure)
{
    switch ((int)failure) {
    case HANDOVER_STANDBY_LOST:
        return "the standby is not ready any more: see weirctl site status";
    case HANDOVER_WORKERS_BUSY:
        return "a delivery has not finished its request or invocation within 60 s: pause it, and "
               "switch when it has stopped";
    case HANDOVER_SHARDS_UNSETTLED:
        return "a shard has had no leader, or was being split or merged, for 60 s: see weirctl health";
    case HANDOVER_LEADER_LOST:
        return "a shard has lost its leader: see weirctl health";
    case HANDOVER_LOGS_LATE:
        return "the newest records were not uploaded within 60 s: see weirctl archive status";
    case HANDOVER_STATE_LATE:
        return "the controllers' state was not uploaded within 60 s: see weirctl archive status";
    default:
        return "the active controller has changed, or the cluster was restarted or fenced";
    }
}

bool handover_resumes_exactly(bool has_arrived, uint64_t frozen_end, uint64_t restored_end)
{
    return (has_arrived || ARCHIVE_MUTANT(ARRIVAL_UNCLAIMED)) && frozen_end != 0 &&
           frozen_end == restored_end;
}
