/* GIVE_UP: an administrator gives up the parts or the damaged records of a ledger, or asks what that
 * would lose. Its leader gets the order to count in the reply to a report, for as long as the
 * administrator repeats the call. */
#include "base/array.h"
#include "base/cleanup.h"
#include "controller/active/cluster/cluster.h"
#include "controller/active/queues/internal.h"

enum {
    SURVEYS_MAX = 16,
    ORDER_MS = 10000, /* after the last call */
    NAMED_MAX = 5,
    SCANNED_MAX = 5000, /* queues, for the names in a problem */
};

struct survey {
    Weir__QueueLoadsReply__Order order;
    uint64_t until_ms;
};

/* The parts that the rows list in one ledger. */
struct parts {
    Weir__LedgerSurvey__Part **items;
    size_t count, capacity;
};

static struct survey *own(const struct controller *c)
{
    return duty_state(c, DUTY_SURVEYS);
}

static char *text_of(struct bytes text)
{
    return (char *)(uintptr_t)(text.data != NULL ? (const char *)text.data : "");
}

/* ---- the parts of a ledger ---- */

static void parts_release(struct parts *parts)
{
    free(parts->items);
}

static void add_part(struct controller *c, struct parts *parts, const Weir__QueueRow *row,
                     uint64_t id, struct arena *arena)
{
    const Weir__TopicRow *topic = row->topic != 0 ? db_topic_get(c->db, row->topic, arena) : NULL;
    Weir__LedgerSurvey__Part *part = arena_take(arena, sizeof(*part));
    if (part == NULL ||
        !array_room(&parts->items, sizeof(void *), parts->count, &parts->capacity)) {
        arena->failed = true;
        return;
    }
    weir__ledger_survey__part__init(part);
    part->queue = row->id;
    part->part = id;
    part->name = text_of(topic != NULL ? arena_format(arena, "topic:%s", topic->name)
                                       : arena_format(arena, "%s", row->name));
    parts->items[parts->count++] = part;
}

static struct parts find_parts(struct controller *c, uint64_t ledger, size_t rows_max,
                               struct arena *arena)
{
    AUTO(arena_release) struct arena scratch = {0};
    struct parts parts = {0};
    const Weir__QueueRow *row;
    for (uint64_t version = 0;
         rows_max > 0 && (row = db_queue_since(c->db, DB_QUEUES_ALL, version, &scratch)) != NULL;
         arena_reuse(&scratch)) {
        version = row->version;
        rows_max -= !row->deleted;
        for (size_t l = 0; l < row->n_layouts; l++) {
            for (size_t i = 0; i < row->layouts[l]->n_parts; i++) {
                if (row->layouts[l]->parts[i]->ledger == ledger) {
                    add_part(c, &parts, row, row->layouts[l]->parts[i]->id, arena);
                }
            }
        }
    }
    return parts;
}

char *ledgers_problem(struct controller *c, uint64_t ledger, struct arena *arena)
{
    const Weir__QueueLoads__Ledger *report = ledgers_last_report(c, ledger);
    if (report == NULL || !report->is_damaged) {
        return report != NULL ? report->error : text_of((struct bytes){0});
    }
    AUTO(parts_release) struct parts parts = find_parts(c, ledger, SCANNED_MAX, arena);
    const char *text = report->error[0] != '\0' ? report->error : "some messages are damaged";
    for (size_t i = 0; i < parts.count && i <= NAMED_MAX; i++) {
        text = text_of(arena_format(arena, "%s%s %s", text, i == 0 ? "; it holds" : ",",
                                    i < NAMED_MAX ? parts.items[i]->name : "..."));
    }
    return text_of(arena_format(arena, "%s (see weirctl queue give-up)", text));
}

/* ---- orders ---- */

void surveys_reply(struct controller *c, struct session_call *call)
{
    Weir__QueueLoadsReply__Order *orders[SURVEYS_MAX];
    Weir__QueueLoadsReply reply = WEIR__QUEUE_LOADS_REPLY__INIT;
    reply.surveys = orders;
    for (struct survey *s = own(c); s < own(c) + SURVEYS_MAX; s++) {
        if (controller_now(c) < s->until_ms) {
            orders[reply.n_surveys++] = &s->order;
        }
    }
    reply_message(call, &reply.base);
}

/* NULL: it has to wait for other surveys. */
static struct survey *order(struct controller *c, uint64_t ledger, const Weir__GiveUp *in)
{
    struct survey *chosen = NULL;
    for (struct survey *s = own(c); s < own(c) + SURVEYS_MAX; s++) {
        if (controller_now(c) >= s->until_ms) {
            chosen = s;
        } else if (s->order.ledger == ledger) {
            chosen = s->order.id == in->id ? s : NULL;
            break;
        }
    }
    if (chosen != NULL) {
        *chosen =
            (struct survey){WEIR__QUEUE_LOADS_REPLY__ORDER__INIT, controller_now(c) + ORDER_MS};
        chosen->order.ledger = ledger;
        chosen->order.id = in->id;
        chosen->order.salvage = in->damage && !in->dry_run;
    }
    return chosen;
}

/* NULL: it is under way. */
static const Weir__LedgerSurvey *survey_of(struct controller *c, const struct db_shard *shard,
                                           const Weir__GiveUp *in)
{
    static char no_leader[] = "the ledger has no leader";
    static const Weir__LedgerSurvey impossible = {
        .base = PROTOBUF_C_MESSAGE_INIT(&weir__ledger_survey__descriptor), .error = no_leader};
    const Weir__QueueLoads__Ledger *report = ledgers_last_report(c, shard->id);
    if (!elections_is_open(c, shard->id)) {
        return &impossible;
    }
    struct survey *survey = order(c, shard->id, in);
    if (survey == NULL || report == NULL || report->survey == NULL ||
        report->survey->id != in->id) {
        return NULL;
    }
    survey->until_ms = 0;
    return report->survey;
}

/* ---- the call ---- */

static const struct db_shard *find_ledger(const struct controller *c, const char *name)
{
    for (struct db_ledger ledger = {0}; db_ledger_next(c->db, ledger.stream, &ledger);) {
        const struct db_stream *stream = watch_stream(c->watch, ledger.stream);
        if (stream != NULL && strcmp(stream->name, name) == 0) {
            return watch_shard(c->watch, db_shard_id(ledger.stream, 0));
        }
    }
    return NULL;
}

/* One that is down, and may have what the others lack; or 0. */
static uint32_t missing_broker(const struct controller *c, const struct db_shard *shard)
{
    for (uint32_t v = 0; v < shard->cfg.voter_count; v++) {
        const struct db_broker *broker = watch_broker(c->watch, shard->cfg.voter[v].broker);
        if (broker != NULL && !broker->alive && broker->mode < DB_BROKER_REPLACED) {
            return broker->id;
        }
    }
    return 0;
}

static void select_queue(struct parts *parts, const char *name)
{
    size_t kept = 0;
    for (size_t i = 0; i < parts->count; i++) {
        if (name[0] == '\0' || strcmp(parts->items[i]->name, name) == 0) {
            parts->items[kept++] = parts->items[i];
        }
    }
    parts->count = kept;
}

static void reply_counts(struct session_call *call, Weir__LedgerSurvey survey,
                         const struct parts *parts)
{
    for (size_t i = 0; i < parts->count; i++) {
        Weir__LedgerSurvey__Part *part = parts->items[i];
        ARRAY_SEARCH(size_t, at, survey.n_parts, survey.parts[at]->part < part->part);
        if (at < survey.n_parts && survey.parts[at]->part == part->part) {
            part->intact = survey.parts[at]->intact;
            part->damaged = survey.parts[at]->damaged;
            part->is_rebuilt = survey.parts[at]->is_rebuilt;
        }
    }
    survey.parts = parts->items;
    survey.n_parts = parts->count;
    Weir__GiveUpReply reply = WEIR__GIVE_UP_REPLY__INIT;
    reply.survey = &survey;
    reply_message(call, &reply.base);
}

static void reply_given_up(struct controller *c, struct session_call *call,
                           const Weir__QueueResult *result)
{
    (void)c;
    (void)result;
    reply_counts(call, (Weir__LedgerSurvey)WEIR__LEDGER_SURVEY__INIT, &(struct parts){0});
}

static void on_given_up(struct controller *c, struct session_call *call, struct bytes body)
{
    queues_await_brokers(c, call, body, reply_given_up);
}

static void give_up_parts(struct controller *c, struct session_call *call, uint64_t ledger,
                          const struct parts *parts, bool is_all)
{
    AUTO(free_pointer) uint64_t *queues = calloc(parts->count + 1, sizeof(*queues));
    if (queues == NULL) {
        reply_no_memory(call);
        return;
    }
    Weir__CmdQueue command = WEIR__CMD_QUEUE__INIT;
    command.lost_ledger = (uint32_t)(ledger >> 32);
    command.losing_queues = queues;
    command.even_restored = is_all;
    for (size_t i = 0; i < parts->count; i++) {
        queues[command.n_losing_queues++] = parts->items[i]->queue;
    }
    queues_prepare(c, &command);
    command_for_call(c, call, &COMMAND(QUEUE, queue, &command), 1 + (uint32_t)parts->count,
                     on_given_up);
}

/* `survey` NULL: the parts are given up. */
static void conclude(struct controller *c, struct session_call *call, const Weir__GiveUp *in,
                     uint64_t ledger, const Weir__LedgerSurvey *survey)
{
    AUTO(arena_release) struct arena arena = {0};
    db_reads_begin(c->db);
    AUTO(parts_release) struct parts parts = find_parts(c, ledger, SIZE_MAX, &arena);
    db_reads_end(c->db);
    select_queue(&parts, in->queue);
    if (arena.failed) {
        reply_no_memory(call);
    } else if (parts.count == 0 && in->queue[0] != '\0') {
        session_reply_error(call, STATUS_NOT_FOUND, NULL, "%s has no part in ledger %s", in->queue,
                            in->ledger);
    } else if (survey == NULL) {
        give_up_parts(c, call, ledger, &parts, in->queue[0] == '\0');
    } else if (in->damage && survey->error[0] != '\0') {
        session_reply_error(call, STATUS_IN_USE, NULL, "%s cannot be read: %s", in->ledger,
                            survey->error);
    } else {
        if (!in->dry_run && survey->damaged_records > 0) {
            command_note(c, "%llu damaged records of ledger %s were given up",
                         (unsigned long long)survey->damaged_records, in->ledger);
        }
        reply_counts(call, *survey, &parts);
    }
}

void handle_give_up(struct controller *c, struct session_call *call, Weir__GiveUp *in)
{
    const struct db_shard *shard = find_ledger(c, in->ledger);
    const Weir__LedgerSurvey *survey = NULL;
    if (shard == NULL) {
        session_reply_error(call, STATUS_NOT_FOUND, NULL,
                            "there is no ledger %s: weirctl queue ledgers lists them", in->ledger);
    } else if (!in->dry_run && missing_broker(c, shard) != 0) {
        session_reply_error(call, STATUS_IN_USE, NULL,
                            "broker-%u is down and may have these messages: start it, or run "
                            "weirctl broker replace if it is lost",
                            missing_broker(c, shard));
    } else if ((in->dry_run || in->damage) && (survey = survey_of(c, shard, in)) == NULL) {
        reply_empty(call);
    } else {
        conclude(c, call, in, shard->id, survey);
    }
}

const struct duty surveys_duty = {.state_bytes = SURVEYS_MAX * sizeof(struct survey)};
