/* The state of a flow in words, with advice. No command that it names loses any data. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "apps/status/archive.h"
#include "apps/status/flows.h"
#include "apps/status/group_name.h"
#include "apps/status/rules.h"
#include "base/date.h"
#include "lib/flow/totals.h"

struct wording {
    const char *noun;    /* before its name */
    const char *subject; /* judge_finding.kind */
    const char *unit;
    const char *command;            /* as in struct about */
    const char *program;            /* that runs it; NULL: the user's, or a broker */
    const char *advice;             /* if it does not advance */
    const char *codes[FLOW_STATES]; /* where they differ from the common ones */
};

#define APPLICATION                                                                           \
    {                                                                                         \
        "application", "app", "record", "weirctl app describe ", NULL,                        \
            "check that its workers run, process records and checkpoint",                     \
        {                                                                                     \
            [FLOW_UNATTENDED] = CODE(app_idle), [FLOW_UNREPORTED] = CODE(app_backlog_unknown) \
        }                                                                                     \
    }

static const struct wording wordings[FLOW_KINDS + 1] = {
    [FLOW_KIND(APP)] = APPLICATION,
    [FLOW_KIND(KCL)] = APPLICATION,
    [FLOW_KIND(DELIVERY)] = {"delivery",
                             "delivery",
                             "record",
                             "weirctl delivery describe ",
                             "weir-delivery",
                             "check that it is not paused and that its target responds",
                             {[FLOW_FAILING] = CODE(delivery_failing)}},
    [FLOW_KIND(SQL)] = {"SQL application",
                        "sql",
                        "record",
                        "weirctl sql describe ",
                        "weir-analyst",
                        "check its input and output streams, and the log of its worker",
                        {0}},
    [FLOW_KIND(
        TOPICS)] = {"the fan-out of topics in",
                    "topic",
                    "message",
                    "weirctl topic streams",
                    "weir-delivery",
                    "see the log of weir-delivery; add workers, or use weirctl topic isolate",
                    {[FLOW_UNATTENDED] = CODE(topics_without_worker),
                     [FLOW_BEHIND] = CODE(topics_late),
                     [FLOW_STALLED] = CODE(topics_late),
                     [FLOW_EXPIRING] = CODE(topics_late)}},
    [FLOW_KIND(
        SUBSCRIPTION)] = {"a subscriber of topic",
                          "topic",
                          "message",
                          "weirctl topic describe ",
                          "weir-delivery",
                          "fix the subscriber; weirctl topic replay sends retained messages again",
                          {[FLOW_BEHIND] = CODE(subscriber_behind),
                           [FLOW_STALLED] = CODE(subscriber_behind),
                           [FLOW_FAILING] = CODE(subscriber_behind),
                           [FLOW_EXPIRING] = CODE(subscriber_behind)}},
    [FLOW_KIND(FIFO_TOPIC)] = {"FIFO topic",
                               "topic",
                               "message",
                               "weirctl topic describe ",
                               NULL,
                               "check the topic's key, and the log of that broker",
                               {0}},
    [FLOW_KIND(QUEUE)] = {"queue",
                          "queue",
                          "message",
                          "weirctl queue ledgers",
                          NULL,
                          "check that its consumers run, and which errors they get",
                          {0}},
    [FLOW_KIND(DEAD_LETTERS)] = {"the transfer of dead letters from",
                                 "queue",
                                 "message",
                                 "weir queue describe ",
                                 NULL,
                                 "check that its dead-letter queue accepts messages",
                                 {0}},
    [FLOW_KIND(REDRIVE)] = {"the redrive of",
                            "queue",
                            "message",
                            "weir queue describe ",
                            NULL,
                            "check that its destination accepts messages",
                            {0}},
    [FLOW_KIND(LEDGER)] = {"ledger",
                           "queue",
                           "message",
                           "weirctl queue ledgers",
                           NULL,
                           "see its problem and its queues, and the log of that broker",
                           {[FLOW_FAILING] = CODE(ledger_failed)}},
    [FLOW_KIND(ARCHIVE)] = {"the archive of",
                            "stream",
                            "byte",
                            "weirctl archive status",
                            "weir-archivist",
                            "check the store, and the log of weir-archivist",
                            {0}},
    [FLOW_KIND(WORKER)] = {"worker", "cluster", "record", NULL, NULL, "see its log", {0}},
    [FLOW_KIND(KAFKA)] =
        {"Kafka group",
         "group",
         "record",
         NULL,
         NULL,
         "check that its members run, process records and commit offsets",
         {[FLOW_UNATTENDED] = CODE(app_idle), [FLOW_UNREPORTED] = CODE(app_backlog_unknown)}},
    [FLOW_KINDS] = {"flow", "cluster", "record", NULL, NULL, "a newer weirctl tells more", {0}},
};

static const char *const common_codes[FLOW_STATES] = {[FLOW_BEHIND] = CODE(flow_behind),
                                                      [FLOW_STALLED] = CODE(flow_stalled),
                                                      [FLOW_UNREPORTED] = CODE(flow_unreported),
                                                      [FLOW_FAILING] = CODE(flow_failing),
                                                      [FLOW_UNATTENDED] = CODE(flow_without_worker),
                                                      [FLOW_EXPIRING] = CODE(records_expiring)};

/* The parts that the sentences about one flow share. */
struct phrases {
    const Weir__Flow *flow;
    const struct wording *wording;
    struct about about;
    char who[JUDGE_TEXT_BYTES];
    char facts[JUDGE_TEXT_BYTES];                           /* each begins with "; " */
    char operand[GROUP_OPERAND_BYTES + sizeof("--kafka ")]; /* of `weirctl app` */
    char command[JUDGE_TEXT_BYTES];
};

/* Clients choose the names of a group and its members. */
static void name_group(const Weir__Flow *flow, struct phrases *out)
{
    char label[GROUP_LABEL_BYTES], operand[GROUP_OPERAND_BYTES];
    group_label(flow->name, label);
    group_operand(flow->name, operand);
    (void)snprintf(out->who, sizeof(out->who), "%s %s", out->wording->noun, label);
    (void)snprintf(out->operand, sizeof(out->operand), "--kafka %s", operand);
    (void)snprintf(out->command, sizeof(out->command), "weirctl app describe %s", out->operand);
    out->about.command = out->command;
}

static void write_phrases(const Weir__Flow *flow, struct phrases *out)
{
    const struct wording *wording =
        &wordings[(unsigned)flow->kind < FLOW_KINDS ? flow->kind : FLOW_KINDS];
    bool is_hidden = flow->kind == FLOW_KIND(TOPICS) || flow->kind == FLOW_KIND(LEDGER);
    bool has_detail = flow->detail[0] != '\0';
    char waiting[64] = "", runner[GROUP_LABEL_BYTES];
    *out = (struct phrases){
        .flow = flow,
        .wording = wording,
        .about = {NULL, wording->subject, is_hidden ? flow->detail : flow->name, wording->command}};
    (void)snprintf(out->who, sizeof(out->who), "%s %s%s%s%s", wording->noun,
                   flow->name[0] != '\0' ? flow->name : "the cluster", has_detail ? " (" : "",
                   flow->detail, has_detail ? ")" : "");
    (void)snprintf(out->operand, sizeof(out->operand), "%s", flow->name);
    group_label(flow->runner, runner);
    if (flow->kind == FLOW_KIND(KAFKA)) {
        name_group(flow, out);
    }
    if (flow->waiting > 0) {
        (void)snprintf(waiting, sizeof(waiting), "; %s%" PRIu64 " %s%s",
                       flow_waiting_is_upper_bound(flow) ? "up to "
                       : flow->is_estimate               ? "about "
                                                         : "",
                       flow->waiting, wording->unit, flow->waiting == 1 ? " waits" : "s wait");
    }
    (void)snprintf(out->facts, sizeof(out->facts), "%s%s%.64s%s%s", waiting,
                   flow->runner[0] != '\0' ? "; it runs on " : "", runner,
                   flow->error[0] != '\0' ? "; last error: " : "", flow->error);
}

static void advise_on_abandoned(const struct phrases *p, char out[JUDGE_TEXT_BYTES])
{
    const Weir__Flow *flow = p->flow;
    (void)snprintf(
        out, JUDGE_TEXT_BYTES,
        "start a worker that reads %s; only if it no longer needs that stream: weirctl app remove-stream %s %s",
        flow->abandoned, p->operand, flow->abandoned);
}

static void add_unattended(struct judge *judge, const struct phrases *p)
{
    const Weir__Flow *flow = p->flow;
    char todo[JUDGE_TEXT_BYTES], command[64];
    if (p->wording->program == NULL) {
        if (flow->abandoned[0] != '\0') {
            advise_on_abandoned(p, todo);
        } else if (flow->kind == FLOW_KIND(KAFKA) && flow->runner[0] != '\0') {
            (void)snprintf(
                todo, sizeof(todo),
                "its members have left these out; make them rebalance: start or remove one");
        } else {
            (void)snprintf(todo, sizeof(todo),
                           "start its workers; only if it is no longer used: weirctl app delete %s",
                           p->operand);
        }
        judge_add(judge, &p->about, WARNING, todo,
                  "%s is not reading %u of %u %s: %" PRIu64 " record%s", p->who,
                  flow->unattended_lanes, flow->lanes,
                  flow->kind == FLOW_KIND(KAFKA) ? "partitions" : "shards",
                  flow->unattended_waiting, flow->unattended_waiting == 1 ? " waits" : "s wait");
        return;
    }
    (void)snprintf(todo, sizeof(todo), "start a %s; if one is running, see its log",
                   p->wording->program);
    (void)snprintf(command, sizeof(command), "systemctl start %s", p->wording->program);
    judge_add(judge, ABOUT(p->about.code, p->about.kind, p->about.name, command), PROBLEM, todo,
              "%s has no worker%s", p->who, p->facts);
}

static void add_expiring(struct judge *judge, const struct phrases *p)
{
    const Weir__Flow *flow = p->flow;
    char left[DURATION_BYTES], todo[JUDGE_TEXT_BYTES];
    judge_duration(flow->retention_ms > flow->oldest_ms ? flow->retention_ms - flow->oldest_ms : 0,
                   left);
    (void)snprintf(todo, sizeof(todo), "%s; a %s gives more time", p->wording->advice,
                   flow->is_by_size ? "greater size (weirctl stream retention-size)"
                                    : "longer retention");
    if (flow->abandoned[0] != '\0' && strcmp(flow->abandoned, flow->source) == 0) {
        advise_on_abandoned(p, todo);
    }
    if (flow->is_by_size) {
        judge_add(judge, &p->about, PROBLEM, todo,
                  "%s has not read most of what a shard of %s keeps by size, so further puts will "
                  "delete unread records%s",
                  p->who, flow->source, p->facts);
    } else if (flow->source[0] != '\0') {
        judge_add(judge, &p->about, PROBLEM, todo,
                  "%s has not read records of %s that expire in %s%s", p->who, flow->source, left,
                  p->facts);
    } else {
        judge_add(judge, &p->about, PROBLEM, todo, "%s has messages that expire in %s%s", p->who,
                  left, p->facts);
    }
}

static void add_state(struct judge *judge, const struct phrases *p, enum flow_state state)
{
    char time[DURATION_BYTES];
    switch (state) {
    case FLOW_BEHIND:
        judge_duration(p->flow->oldest_ms, time);
        judge_add(judge, &p->about, WARNING, p->wording->advice, "%s is %s behind%s", p->who, time,
                  p->facts);
        break;
    case FLOW_STALLED:
        judge_duration(p->flow->still_ms, time);
        judge_add(judge, &p->about, WARNING, p->wording->advice, "%s has not advanced for %s%s",
                  p->who, time, p->facts);
        break;
    case FLOW_UNREPORTED:
        judge_add(judge, &p->about, WARNING,
                  "check the brokers that store its data, and their logs",
                  "no broker reports on %s: its backlog is unknown", p->who);
        break;
    case FLOW_FAILING:
        judge_add(judge, &p->about, p->flow->kind == FLOW_KIND(LEDGER) ? PROBLEM : WARNING,
                  "fix the cause of its last error; it retries by itself", "%s %s%s", p->who,
                  p->flow->kind == FLOW_KIND(SUBSCRIPTION)
                      ? "fails for some messages, which are being retried"
                      : "is failing",
                  p->facts);
        break;
    case FLOW_UNATTENDED:
        add_unattended(judge, p);
        break;
    case FLOW_EXPIRING:
        add_expiring(judge, p);
        break;
    case FLOW_OK:
    case FLOW_STATES:
        break;
    }
}

static const char *with_acknowledgement(const Weir__Flow *flow, const char *advice,
                                        char out[JUDGE_TEXT_BYTES + FLOW_ID_BYTES])
{
    static const char then[] = "; then weirctl acknowledge ";
    char id[FLOW_ID_BYTES], quoted[GROUP_OPERAND_BYTES];
    flow_id(flow->kind, flow->name, flow->detail, id);
    group_operand(id, quoted);
    (void)snprintf(out, JUDGE_TEXT_BYTES + FLOW_ID_BYTES, "%.*s%s%s",
                   (int)(JUDGE_TEXT_BYTES - sizeof(then)), advice, then,
                   flow->kind == FLOW_KIND(KAFKA) ? quoted : id);
    return out;
}

static void add_loss(struct judge *judge, const struct phrases *p)
{
    const Weir__Flow *flow = p->flow;
    const struct flow_counts counts = flow_totals_counts(flow->counts);
    char ago[DURATION_BYTES], todo[JUDGE_TEXT_BYTES + FLOW_ID_BYTES];
    bool is_subscription = flow->kind == FLOW_KIND(SUBSCRIPTION);
    judge_duration(flow->dropped_ms, ago);
    /* Until its next checkpoint, what a mapping has given up still counts as pending. */
    bool has_given_up = counts.is_known && flow->counts->given_up_at_ms != 0 &&
                        counts.of[OUTCOME_GIVEN_UP] + counts.pending >= flow->dropped;
    if (is_subscription || has_given_up) {
        const char *advice =
            is_subscription
                ? p->wording->advice
                : "fix the function; weirctl delivery rewind sends retained records again";
        bool has_reason = flow->error[0] == '\0' && counts.reason[0] != '\0';
        judge_add(judge, &p->about, PROBLEM, with_acknowledgement(flow, advice, todo),
                  "%s has lost %" PRIu64 " %s%s, the last %s ago%s%s%s", p->who, flow->dropped,
                  p->wording->unit, flow->dropped == 1 ? "" : "s", ago, has_reason ? ": " : "",
                  has_reason ? counts.reason : "", p->facts);
    } else if (flow->kind == FLOW_KIND(QUEUE) && strcmp(flow->detail, FLOW_UNCERTAIN) == 0) {
        judge_add(
            judge, &p->about, PROBLEM,
            with_acknowledgement(flow, "check whether records are missing, and send those again",
                                 todo),
            "queue %s may have a gap, found %s ago: part of its stream expired unseen, and it is uncertain whether that held records for the queue",
            flow->name, ago);
    } else {
        const char *advice =
            flow->kind == FLOW_KIND(DELIVERY) || flow->kind == FLOW_KIND(SQL)
                ? "send them again if they are needed; unless they were deleted, a longer retention allows longer pauses, and KPL aggregates must not mix keys of several shards"
            : flow->kind == FLOW_KIND(QUEUE) && strchr(flow->name, '/') != NULL
                ? "send them again if they are needed; if the stream was rolled back, create the queue again with a --from before that"
                : "send them again if they are needed; if they expired, and were not deleted by DeleteRecords or weirctl stream trim, a longer retention allows longer pauses";
        judge_add(judge, &p->about, PROBLEM, with_acknowledgement(flow, advice, todo),
                  "%s has a gap: %ss expired or were lost before they were processed, %s ago%s",
                  p->who, p->wording->unit, ago, p->facts);
    }
}

static void add_lost_rejected(struct judge *judge, const struct phrases *p)
{
    const Weir__Flow *flow = p->flow;
    char ago[DURATION_BYTES], todo[JUDGE_TEXT_BYTES + FLOW_ID_BYTES];
    uint64_t lost = flow->lost_rejected;
    judge_duration(flow->dropped_ms, ago);
    judge_add(
        judge, &p->about, PROBLEM,
        with_acknowledgement(
            flow,
            "retry or dismiss rejected records sooner; a rewind reads those again that the source still has",
            todo),
        "%s has lost %" PRIu64
        " rejected record%s, the last %s ago: after 14 days, or to make room in a full store",
        p->who, lost, lost == 1 ? "" : "s", ago);
}

static void add_open_rejected(struct judge *judge, struct phrases *p)
{
    const Weir__Flow *flow = p->flow;
    const Weir__FlowCounts *counts = flow->counts; /* a deleted flow has none */
    const char *kind = flow_kind_name(flow->kind), *reason = counts != NULL ? counts->reason : "";
    char todo[JUDGE_TEXT_BYTES];
    bool has_keys = counts != NULL && counts->flaws != NULL && counts->flaws->has_keys;
    const char *way = has_keys ? "weirctl delivery rewind, or " : "weirctl rejected retry, or ";
    (void)snprintf(todo, sizeof(todo),
                   "see them with weirctl rejected list --%s %s; then %sweirctl rejected dismiss",
                   kind, flow->name, counts != NULL ? way : "");
    p->about.command = counts == NULL ? NULL : p->about.command;
    judge_add(judge, &p->about, WARNING, todo,
              "%s has rejected %" PRIu64 " record%s that nobody has retried or dismissed%s%s",
              p->who, flow->open_rejected, flow->open_rejected == 1 ? "" : "s",
              reason[0] != '\0' ? "; the last reason: " : "", reason);
    if (flow->has_full_store) {
        p->about.code = CODE(rejected_store_full);
        judge_add(judge, &p->about, PROBLEM, todo,
                  "%s has no room for more rejected records, so it waits at the next one%s", p->who,
                  p->facts);
    }
}

/* Of a flow without a store: a subscription, or any flow before the upgrade is finished. */
static void add_rejecting(struct judge *judge, const struct phrases *p)
{
    const Weir__FlowCounts *totals = p->flow->counts;
    uint64_t records = totals->period_records + totals->earlier_records;
    uint64_t rejected = totals->period_rejected + totals->earlier_rejected;
    char todo[JUDGE_TEXT_BYTES + FLOW_ID_BYTES];
    const char *advice =
        p->flow->kind == FLOW_KIND(SUBSCRIPTION)
            ? "fix the subscriber; its dead-letter queue has the messages"
            : "correct it or its input; after weirctl upgrade finish the cluster keeps such records";
    judge_add(judge, &p->about, WARNING, with_acknowledgement(p->flow, advice, todo),
              "%s has rejected %" PRIu64 " of its last %" PRIu64 " %ss: %s", p->who, rejected,
              records > rejected ? records : rejected, p->wording->unit, totals->reason);
}

static void add_changed_columns(struct judge *judge, struct phrases *p,
                                const Weir__TableFlaws *flaws)
{
    char todo[JUDGE_TEXT_BYTES + FLOW_ID_BYTES];
    if (flaws->sibling[0] != '\0') {
        p->about.code = CODE(table_has_sibling);
        judge_add(
            judge, &p->about, WARNING,
            with_acknowledgement(
                p->flow,
                "query both columns, or declare a type that takes all values with --columns, which in Iceberg needs a new table",
                todo),
            "%s has put values that a column cannot take into another column: %s", p->who,
            flaws->sibling);
    }
    if (flaws->outdated[0] != '\0') {
        p->about.code = CODE(table_rows_outdated);
        judge_add(
            judge, &p->about, WARNING,
            with_acknowledgement(
                p->flow, "send the older rows again; with Debezium, take a new snapshot", todo),
            "the table of %s differs from its source: %s", p->who, flaws->outdated);
    }
}

static void add_flaws(struct judge *judge, struct phrases *p, const Weir__TableFlaws *flaws)
{
    char since[DATE_ISO_BYTES], advice[2 * JUDGE_TEXT_BYTES],
        todo[JUDGE_TEXT_BYTES + FLOW_ID_BYTES];
    char rewind[JUDGE_TEXT_BYTES];
    (void)date_write(since, sizeof(since), DATE_ISO, flaws->since_unix_ms);
    (void)snprintf(rewind, sizeof(rewind), "weirctl delivery rewind %s --from %s", p->flow->name,
                   since);
    if (flaws->dropped_values > 0) {
        (void)snprintf(advice, sizeof(advice), "%s%s%s", flaws->remedy,
                       flaws->has_keys ? "; fill them with " : "", flaws->has_keys ? rewind : "");
        p->about.code = CODE(table_lacks_columns);
        judge_add(judge, &p->about, WARNING, with_acknowledgement(p->flow, advice, todo),
                  "%s has dropped %" PRIu64 " value%s without a column since %s: %s", p->who,
                  flaws->dropped_values, flaws->dropped_values == 1 ? "" : "s", since,
                  flaws->dropped_fields);
    }
    if (flaws->rejected_changes > 0) {
        (void)snprintf(
            advice, sizeof(advice),
            "change the row at its source again, or correct the table or the delivery and run %s",
            rewind);
        p->about.code = CODE(table_lacks_changes);
        judge_add(judge, &p->about, WARNING, with_acknowledgement(p->flow, advice, todo),
                  "the table of %s lacks %" PRIu64 " rejected change%s%s %s", p->who,
                  flaws->rejected_changes, flaws->rejected_changes == 1 ? "" : "s",
                  flaws->rejected_changes == 1 ? ":" : ", such as", flaws->rejected_change);
    }
}

/* False: it is a worker's role. */
static bool add_own_work(struct judge *judge, const Weir__Flow *flow)
{
    static const char *const key_users[] = {FLOW_ROLE_STREAM, FLOW_ROLE_QUEUE, FLOW_ROLE_TOPIC};
    for (size_t i = 0; i < sizeof(key_users) / sizeof(*key_users); i++) {
        if (strcmp(flow->detail, key_users[i]) == 0) {
            judge_add(
                judge, ABOUT(CODE(key_unusable), key_users[i], flow->name, "weirctl keyring list"),
                PROBLEM,
                "weirctl keyring enable, after cancel-deletion if needed; or name another key",
                "%s", flow->error);
            return true;
        }
    }
    if (strcmp(flow->detail, FLOW_ROLE_RESHARD) == 0) {
        judge_add(
            judge,
            ABOUT(CODE(shards_without_children), "stream", flow->name, "weirctl shard list "),
            PROBLEM,
            "restore a newer backup; or split each such shard again, which gives up the records of its former children",
            "%s (%u such shard%s)", flow->error, flow->lanes, flow->lanes == 1 ? "" : "s");
    } else if (strcmp(flow->detail, FLOW_ROLE_RESTORE) == 0) {
        judge_add(
            judge, ABOUT(CODE(stream_without_archive), "stream", flow->name), PROBLEM,
            "restore the controllers again, from the backup of weir-archivist fetch-state; or give those records up: weirctl stream archive NAME --off --accept-loss",
            "stream %s: %s", flow->name, flow->error);
    } else if (strcmp(flow->detail, FLOW_ROLE_ESCROW) == 0) {
        judge_add(
            judge, ABOUT(CODE(escrow_failing), "broker", flow->name, "weirctl broker list"),
            WARNING,
            "check its disks; it retries by itself. A restore of the controllers needs these copies",
            "%s", flow->error);
    } else if (strcmp(flow->detail, FLOW_ROLE_PROVIDER) == 0) {
        judge_add(
            judge,
            ABOUT(CODE(provider_unreachable), "cluster", flow->name, "weirctl iam provider list"),
            WARNING,
            "check the provider, its CA and the controllers' way to it; the known keys stay valid",
            "the keys of identity provider %s cannot be fetched: %s", flow->name, flow->error);
    } else if (strcmp(flow->detail, FLOW_ROLE_RESTART) == 0) {
        judge_add(judge, ABOUT(CODE(restart_would_fail), "cluster", flow->name), PROBLEM,
                  CORRECT_FILE, "worker %s runs, but it could not start again: %s", flow->name,
                  flow->error);
    } else if (strcmp(flow->detail, FLOW_ROLE_CLEAR) == 0) {
        judge_add(judge,
                  ABOUT(CODE(archive_not_encrypted), "cluster", "", "weirctl archive status"),
                  WARNING, "give all controllers the same cluster-key-file, and restart them", "%s",
                  flow->error);
    } else if (strcmp(flow->detail, FLOW_ROLE_RESEAL) == 0 && flow->name[0] != '\0') {
        judge_add(
            judge, ABOUT(CODE(cluster_keys_differ), "controller", flow->name), WARNING,
            "keep all lines of both files, and run every controller with the same cluster-key-file",
            "%s", flow->error);
    } else if (strcmp(flow->detail, FLOW_ROLE_RESEAL) == 0) {
        judge_add(
            judge, ABOUT(CODE(former_cluster_key_needed), "cluster", "", "weirctl cluster status"),
            WARNING,
            "keep all lines of cluster-key-file, and run every controller with the same file and release",
            "%s", flow->error);
    } else {
        return false;
    }
    return true;
}

void judge_flow(struct judge *judge, const Weir__Flow *flow, const struct weir_archive *archive)
{
    enum flow_state state = flow_state(flow);
    struct phrases p;
    if (flow->kind == FLOW_KIND(ARCHIVE) && flow->name[0] == '\0' && archive != NULL) {
        judge_uploads(judge, archive, state);
        return;
    }
    if (flow->kind == FLOW_KIND(WORKER) && state == FLOW_FAILING && add_own_work(judge, flow)) {
        return;
    }
    if (flow->kind == FLOW_KIND(QUEUE) && state == FLOW_FAILING &&
        strcmp(flow->detail, FLOW_UNREAD) == 0) {
        judge_add(
            judge, ABOUT(CODE(queue_not_searched), "queue", flow->name, "weirctl queue ledgers"),
            WARNING,
            "enable its keys, and check that the leaders of its ledgers serve and run this release; a long queue only needs time",
            "queue %s is not searched for the sources of its dead letters yet: callers with a Deny of kms:Decrypt by context cannot redrive it or create deliveries from it",
            flow->name);
        return;
    }
    if (flow->kind == FLOW_KIND(SQL) && state == FLOW_FAILING &&
        strcmp(flow->error, FLOW_SQL_ENDED_UNSAVED) == 0) {
        judge_add(
            judge, ABOUT(CODE(sql_state_not_saved), "sql", flow->name, "weirctl sql start "),
            WARNING, "start it, and stop it again once it runs",
            "SQL application %s is stopped, but its latest state is not saved, and is lost if its input expires",
            flow->name);
        return;
    }
    write_phrases(flow, &p);
    if (flow_is_dropping(flow)) {
        p.about.code = CODE(flow_dropping);
        if (flow->lost_rejected > 0) {
            add_lost_rejected(judge, &p);
        }
        if (flow->dropped > flow->lost_rejected || flow->lost_rejected == 0) {
            add_loss(judge, &p);
        }
    }
    if (flow->is_rejecting && (flow->counts != NULL || flow->open_rejected > 0)) {
        p.about.code = CODE(flow_rejecting);
        if (flow->open_rejected > 0) {
            add_open_rejected(judge, &p);
        } else {
            add_rejecting(judge, &p);
        }
    }
    if (flow->counts != NULL && flow->counts->flaws != NULL) {
        add_flaws(judge, &p, flow->counts->flaws);
        add_changed_columns(judge, &p, flow->counts->flaws);
    }
    p.about.code = p.wording->codes[state] != NULL ? p.wording->codes[state] : common_codes[state];
    const bool is_explained = flow->kind == FLOW_KIND(SQL) && judge_sql(judge, flow, &p.about);
    if (!is_explained || state != FLOW_FAILING) {
        add_state(judge, &p, state);
    }
    if (flow->keeps_rebalancing) {
        p.about.code = CODE(group_rebalancing);
        judge_add(
            judge, &p.about, WARNING,
            "look for members that restart, or exceed max.poll.interval.ms or session.timeout.ms",
            "%s keeps rebalancing%s", p.who, p.facts);
    }
}

void judge_flows_unknown(struct judge *judge, const char *why)
{
    judge_add(judge, ABOUT(CODE(flows_unknown), "cluster", "", "weirctl health --timeout 30s"),
              WARNING, "resolve the other findings, and check again",
              "not all flows of data were checked: %s", why);
}
