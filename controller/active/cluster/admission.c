#include "controller/active/cluster/admission.h"

#include <string.h>

#include "base/random.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/duty.h"
#include "lib/identity/identity.h"
#include "proto/schema/site_rules.h"

enum {
    RECORD_EVERY_MS = 250,
    RESTORE_RETRY_MS = 60 * 60 * 1000, /* a restore so soon after another may be a retry */
    DUPLICATE_PROOF_MS = 3000, /* a process that sends heartbeats for so long is not just ending */
};

struct admission {
    uint64_t first_version; /* of the metadata when this controller became active */
};

/* ---- recording the origin ---- */

static void propose(struct controller *c, uint64_t disk_ahead)
{
    Weir__CmdOrigin origin = WEIR__CMD_ORIGIN__INIT;
    origin.founding = random_u64() | 1;
    origin.disk_ahead = disk_ahead;
    command_of_ours(c, &COMMAND(ORIGIN, origin, &origin), 1);
}

bool standby_is_to_be_founded(const struct controller *c)
{
    return c->options.start != NULL && c->options.start->kind == START_KIND(FOLLOW) &&
           watch_settings(c->watch)->origin == NULL;
}

static uint64_t tick(struct controller *c)
{
    if (watch_settings(c->watch)->origin != NULL) {
        return 0;
    }
    if (!standby_is_to_be_founded(c)) {
        propose(c, 0);
    }
    return controller_now(c) + RECORD_EVERY_MS;
}

static uint64_t begin(struct controller *c)
{
    struct admission *admission = duty_state(c, DUTY_ADMISSION);
    admission->first_version = db_meta(c->db)->version;
    return tick(c);
}

const struct duty admission_duty = {.state_bytes = sizeof(struct admission),
                                    .begin = begin,
                                    .tick = tick};

/* ---- disks of other metadata ---- */

/* A broker reports only versions from an active controller that has registered it. */
static uint64_t newest_version_for(const struct controller *c, uint32_t broker)
{
    const struct admission *admission = duty_state(c, DUTY_ADMISSION);
    const struct liveness_broker *live = liveness_get(&c->liveness, broker);
    bool is_first_visit = c->counts.activations == 1 && (live == NULL || live->up_ms == 0);
    return is_first_visit ? admission->first_version : db_meta(c->db)->version;
}

/* Controllers whose mounts fail load whatever restore-file still names. Nobody has asked for that if
 * the file has not been touched since the restore before. */
static bool is_unasked_restore(const struct controller *c, struct origin theirs, struct origin ours)
{
    uint64_t file_ms = c->options.restore_file_ms;
    /* A failed mount uncovers a directory that has been empty for longer. */
    bool is_retry = ours.restore <= theirs.restore + RESTORE_RETRY_MS &&
                    c->options.emptied_ms >= theirs.restore;
    return controller_awaits_escrow(c) && (watch_settings(c->watch)->n_disks_ahead > 0 ||
                                           (file_ms != 0 && file_ms < theirs.restore && !is_retry));
}

/* A broker of a release up to 1.0 tells nothing about the metadata that it has seen. */
static void read_metadata(const struct controller *c, const Weir__RegisterBroker *in,
                          struct disk_claim *claim, struct disk_memory *memory)
{
    if (in->seen == NULL) {
        return;
    }
    claim->origin = origin_from_message(in->seen->origin);
    claim->version = in->seen->version;
    claim->highest_stream = in->highest_stream;
    claim->has_replicas = in->has_replicas;
    memory->has_metadata = true;
    memory->origin = origin_of_state(c->db, watch_settings(c->watch));
    memory->version = newest_version_for(c, in->broker);
    memory->next_stream = db_meta(c->db)->next_stream;
    memory->was_ahead = origin_has_disk_ahead(watch_settings(c->watch), get_u64(in->disk.data));
    memory->is_unasked_restore = is_unasked_restore(c, claim->origin, memory->origin);
}

/* Returns the label of the rejection. Old copies of the controllers catch up, and a restore-file may
 * be removed, so these two findings are recorded. */
static const char *reject_foreign(struct controller *c, struct session_call *call,
                                  const Weir__CmdRegisterBroker *command,
                                  struct disk_verdict verdict)
{
    const Weir__ClusterSettings *settings = watch_settings(c->watch);
    uint64_t disk = get_u64(command->disk.data);
    struct db_result result = {0};
    if (verdict.reason == DISK_OF_LATER_RESTORE) {
        session_reply_error(call, STATUS_WRONG_CLUSTER, "origin",
                            "the controllers run on directories from before the last restore: %s",
                            verdict.way_out);
        return "outdated";
    }
    if (verdict.reason == DISK_BEFORE_UNASKED_RESTORE) {
        if (settings->n_disks_ahead == 0) {
            propose(c, disk);
        }
        session_reply_error(
            call, STATUS_WRONG_CLUSTER, "origin",
            "the controllers have started from a restore-file that is older than the last restore: %s",
            verdict.way_out);
        return "repeated";
    }
    if (verdict.reason == DISK_AHEAD_OF_METADATA) {
        if (!origin_has_disk_ahead(settings, disk)) {
            propose(c, disk);
        }
        session_reply_error(call, STATUS_WRONG_CLUSTER, "origin",
                            "the controllers lack changes that broker-%u has seen: %s",
                            command->broker, verdict.way_out);
        return "outdated";
    }
    if (command_restored_disks(c->db, command, &result) != 0) {
        /* Without the hint that marks the disks: this cluster may be a drill. */
        session_reply_error(call, STATUS_STALE, NULL, "%s", result.text);
    } else {
        session_reply_error(
            call, STATUS_WRONG_CLUSTER, "origin",
            "the controllers' metadata has another origin than the disks of broker-%u: %s",
            command->broker, verdict.way_out);
    }
    return "origin";
}

/* True: its site has left the broker's metadata behind, and the broker is told to start over. */
static bool rejects_given_up(const struct controller *c, struct session_call *call,
                             const Weir__RegisterBroker *in)
{
    const Weir__Site *site = watch_settings(c->watch)->site;
    const Weir__GivenUp *given_up =
        site == NULL || site->home == NULL || in->seen == NULL
            ? NULL
            : origin_given_up(origin_from_message(in->seen->origin), site->home->given_up,
                              site->home->n_given_up);
    if (given_up != NULL) {
        bool loses_nothing = given_up == site->home->given_up[0] && site->began != NULL &&
                             site->began->loses_nothing;
        const char *hint = !given_up->keeps_data ? "given-up"
                           : loses_nothing       ? "given-up-keep-spare"
                                                 : "given-up-keep";
        session_reply_error(call, STATUS_BUSY, hint,
                            "the site has started over: broker-%u needs empty directories",
                            in->broker);
    }
    return given_up != NULL;
}

/* ---- a second process ---- */

/* A new active controller has no sessions yet, and keeps the place for the machine that had it. */
static bool is_another_process(const struct session_call *call, const Weir__RegisterBroker *in,
                               const struct client *holder, const struct db_broker *row)
{
    if (holder != NULL) {
        return session_peer(holder->session)->process != session_peer(call->session)->process;
    }
    return memcmp(row->disk, in->disk.data, sizeof(row->disk)) != 0 ||
           strcmp(row->host, in->address->host) != 0 || row->port != in->address->port;
}

static bool is_place_taken(struct controller *c, const struct session_call *call,
                           const Weir__RegisterBroker *in)
{
    const struct liveness_broker *live = liveness_get(&c->liveness, in->broker);
    const struct db_broker *row = watch_broker(c->watch, in->broker);
    return live != NULL && row != NULL && !live->dead && !live->lost &&
           controller_now(c) <= live->beat_ms + c->options.broker_timeout_ms &&
           is_another_process(call, in, brokers_client(c, in->broker), row);
}

static const char *reject_duplicate(struct controller *c, struct session_call *call,
                                    const Weir__RegisterBroker *in, struct disk_verdict verdict)
{
    struct client *client = session_data(call->session);
    const struct liveness_broker *live = liveness_get(&c->liveness, in->broker);
    const struct db_broker *row = watch_broker(c->watch, in->broker);
    client->duplicate_ms = client->duplicate_ms == 0 ? controller_now(c) : client->duplicate_ms;
    /* One with replicas of its own may be the true broker, so it only waits. */
    bool is_dispensable = (in->seen != NULL && !in->has_replicas) ||
                          memcmp(row->disk, in->disk.data, sizeof(row->disk)) == 0;
    bool is_final =
        is_dispensable && live->here && live->beat_ms > client->duplicate_ms + DUPLICATE_PROOF_MS;
    if (is_final) {
        command_note(c, "a second broker-%u at %.64s:%u was rejected", in->broker,
                     in->address->host, in->address->port);
    }
    session_reply_error(call, is_final ? STATUS_STALE : STATUS_BUSY, "duplicate",
                        "broker-%u already runs at %.64s:%u: %s", in->broker, row->host,
                        (unsigned)row->port, verdict.way_out);
    return "duplicate";
}

bool admission_rejects(struct controller *c, struct session_call *call,
                       const Weir__RegisterBroker *in, const Weir__CmdRegisterBroker *command)
{
    struct client *client = session_data(call->session);
    if (!c->active || in->disk.len != DB_DISK_ID_BYTES || in->address == NULL) {
        return false; /* the command fails */
    }
    if ((db_is_to_be_renewed(c->db) && watch_settings(c->watch)->origin != NULL) ||
        standby_is_to_be_founded(c)) {
        session_reply_error(call, STATUS_BUSY, NULL, "the restore has not been committed yet");
        return true;
    }
    if (rejects_given_up(c, call, in)) {
        return true;
    }
    struct disk_claim claim = {.broker = in->broker, .boot = in->boot};
    struct disk_memory memory = {.is_place_taken = is_place_taken(c, call, in)};
    read_metadata(c, in, &claim, &memory);
    const struct disk_verdict verdict = disk_judge(&claim, &memory);
    if (verdict.kind == DISK_FOREIGN) {
        client->rejection = reject_foreign(c, call, command, verdict);
    } else if (verdict.kind == DISK_DUPLICATE) {
        client->rejection = reject_duplicate(c, call, in, verdict);
    } else {
        client->rejection = NULL;
        client->duplicate_ms = 0;
    }
    return client->rejection != NULL;
}
