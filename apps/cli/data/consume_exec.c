/* weir consume-exec: record processors in any language, one child process for each shard, by the
 * MultiLangDaemon protocol. */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "apps/cli/data/child.h"
#include "apps/cli/data/multilang.h"
#include "apps/cli/data/worker.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/descriptors.h"

enum { RECORDS_DEFAULT = 1000, CHILDREN_MAX = 1024 };

struct daemon {
    struct program *program;
    char *const *command;
    enum weir_from from;
    uint32_t timeout_ms; /* of an answer; 0: none */
    _Atomic uint64_t records, failures;
};

/* A user record as a processor names it. Before the first one, `sequence` is a word such as "LATEST". */
struct record_name {
    char sequence[WEIR_SEQUENCE_NUMBER_BYTES];
    uint32_t sub;
};

/* A shard and its child; the lease's data. */
struct processor {
    struct daemon *daemon;
    struct weir_lease *lease;
    struct child *child; /* NULL: it failed */
    uint64_t created_s;
    bool noise_told; /* it prints what is no message, and that was said */
    bool has_ended, end_stored;
    struct record_name last;   /* that was delivered; at first, the checkpoint */
    struct record_name stored; /* the checkpoint */
    uint64_t plain_from;       /* no aggregate was delivered at or after this offset */
    struct json json;
};

static enum weir_processed fail(struct processor *p, const char *action, const char *why)
{
    worker_say(p->lease, "the record processor failed in %s: %s", action, why);
    p->daemon->failures++;
    child_end(p->child, true);
    p->child = NULL;
    return WEIR_FAILED;
}

/* As the Kinesis Client Library names them. NULL: it is stored. */
static const char *problem_of(enum weir_status status)
{
    switch ((unsigned)status) {
    case WEIR_OK:
        return NULL;
    case WEIR_FENCED:
        return "ShutdownException";
    case WEIR_INVALID:
        return "IllegalArgumentException";
    case WEIR_CANCELLED:
        return "InvalidStateException";
    default:
        return "KinesisClientLibDependencyException";
    }
}

/* As in the Kinesis Client Library, a missing subsequence number is 0. */
static bool names(const struct multilang_message *message, const struct record_name *record)
{
    return strcmp(message->sequence, record->sequence) == 0 && message->sub_sequence == record->sub;
}

/* Whether it covers all that was delivered, which after shardEnded includes the shard's end. */
static bool covers_all(const struct processor *p, const struct multilang_message *message)
{
    bool is_last_number =
        !message->has_sub_sequence && strcmp(message->sequence, p->last.sequence) == 0;
    return message->sequence[0] == '\0' || names(message, &p->last) ||
           (p->has_ended && (is_last_number || strcmp(message->sequence, "SHARD_END") == 0));
}

static enum weir_status checkpoint_all(struct processor *p, struct weir_error *error)
{
    enum weir_status status = weir_lease_checkpoint(p->lease, NULL, error);
    if (status == WEIR_OK) {
        p->stored = p->last;
        p->end_stored = p->has_ended;
    }
    return status;
}

static enum weir_status checkpoint_at(struct processor *p, const struct multilang_message *message,
                                      struct weir_error *error)
{
    struct weir_read_record record = {.sub_sequence = (uint32_t)message->sub_sequence};
    if (weir_sequence_number_parse(message->sequence, &record.position) != WEIR_OK ||
        record.position.shard != weir_lease_shard_number(p->lease) ||
        record.position.shard_created_s != p->created_s || message->sub_sequence >= UINT32_MAX) {
        (void)snprintf(error->text, sizeof(error->text), "'%s' is not a sequence number of %s",
                       message->sequence, weir_lease_shard(p->lease));
        error->status = WEIR_INVALID;
        return WEIR_INVALID;
    }
    /* A plain record that is taken for an aggregate of one is not delivered again either. */
    record.aggregated = record.position.offset < p->plain_from;
    enum weir_status status = weir_lease_checkpoint(p->lease, &record, error);
    if (status == WEIR_OK) {
        (void)snprintf(p->stored.sequence, sizeof(p->stored.sequence), "%s", message->sequence);
        p->stored.sub = record.sub_sequence;
    }
    return status;
}

NODISCARD static enum status answer_checkpoint(struct processor *p,
                                               const struct multilang_message *message,
                                               struct error *error)
{
    struct weir_error why = {.status = WEIR_OK};
    enum weir_status status =
        covers_all(p, message) ? checkpoint_all(p, &why) : checkpoint_at(p, message, &why);
    if (status == WEIR_INVALID && names(message, &p->stored)) {
        status = WEIR_OK; /* it repeats the checkpoint */
    }
    if (status != WEIR_OK) {
        worker_say(p->lease, "no checkpoint: %s", why.text);
    }
    p->json.out.size = 0;
    multilang_checkpointed(&p->json, message, problem_of(status));
    return child_write(p->child, buf_bytes(&p->json.out), p->daemon->timeout_ms, error);
}

/* What libraries of the child print by accident is told once, and left out. */
static void note_noise(struct processor *p, struct bytes line)
{
    bool blank = true;
    for (size_t i = 0; i < line.size; i++) {
        blank = blank && (line.data[i] == ' ' || line.data[i] == '\r' || line.data[i] == '\t');
    }
    if (!blank && !p->noise_told) {
        p->noise_told = true;
        worker_say(p->lease,
                   "the record processor prints to standard output, which belongs to the protocol "
                   "(print to standard error): %.*s",
                   (int)(line.size < 120 ? line.size : 120), (const char *)line.data);
    }
}

/* Until it says that it is done with `action`. */
static enum weir_processed await(struct processor *p, const char *action)
{
    struct error error = {0};
    enum status status = STATUS_OK;
    while (status == STATUS_OK) {
        struct bytes line;
        struct multilang_message message;
        status = child_read(p->child, p->daemon->timeout_ms, &line, &error);
        if (status != STATUS_OK) {
            break;
        }
        status = multilang_parse(line, &message, &error);
        if (status == STATUS_INVALID) {
            note_noise(p, line);
            status = STATUS_OK;
        } else if (status == STATUS_OK && message.action == MULTILANG_CHECKPOINT) {
            status = answer_checkpoint(p, &message, &error);
        } else if (status == STATUS_OK && strcmp(message.response_for, action) == 0) {
            return WEIR_PROCESSED;
        } else if (status == STATUS_OK) {
            status = error_set(&error, STATUS_OUT_OF_ORDER, "unexpected response for '%s'",
                               message.response_for);
        }
    }
    return fail(p, action, error.text);
}

/* Sends what p->json has. */
static enum weir_processed ask(struct processor *p, const char *action)
{
    struct error error = {0};
    if (p->json.failed) {
        p->json.failed = false;
        return fail(p, action, "out of memory");
    }
    if (child_write(p->child, buf_bytes(&p->json.out), p->daemon->timeout_ms, &error) !=
        STATUS_OK) {
        return fail(p, action, error.text);
    }
    return await(p, action);
}

static enum weir_processed notice(struct processor *p, const char *action)
{
    p->json.out.size = 0;
    multilang_notice(&p->json, action);
    return ask(p, action);
}

/* ---- callbacks ---- */

static struct processor *processor_of(struct weir_lease *lease, struct daemon *daemon)
{
    struct processor *p = weir_lease_data(lease);
    if (p == NULL) {
        p = calloc(1, sizeof(*p));
        if (p != NULL) {
            p->daemon = daemon;
            p->lease = lease;
            weir_lease_set_data(lease, p);
        }
    }
    return p;
}

/* The last record that is processed, or where the application begins. */
static void start_of(const struct daemon *daemon, const struct weir_lease *lease,
                     const struct weir_lease_start *start,
                     char sequence[WEIR_SEQUENCE_NUMBER_BYTES], uint32_t *out_sub)
{
    struct weir_position position = {.shard_created_s = start->shard_created_s,
                                     .shard = weir_lease_shard_number(lease),
                                     .offset = start->offset};
    *out_sub = 0;
    if (start->fresh || (start->offset == 0 && start->sub_sequence == 0)) {
        const char *name = daemon->from == WEIR_LATEST         ? "LATEST"
                           : daemon->from == WEIR_AT_TIMESTAMP ? "AT_TIMESTAMP"
                                                               : "TRIM_HORIZON";
        (void)snprintf(sequence, WEIR_SEQUENCE_NUMBER_BYTES, "%s", name);
        return;
    }
    if (start->sub_sequence > 0) {
        *out_sub = start->sub_sequence - 1;
    } else {
        position.offset--;
    }
    weir_sequence_number(&position, sequence);
}

NODISCARD static enum status start_child(struct processor *p, struct error *error)
{
    static const char prefix[] = "WEIR_LEASE_";
    AUTO(arena_release) struct arena arena = {.limit = ARENA_REQUEST_LIMIT};
    const struct bytes own[] = {
        arena_format(&arena, "%sSTREAM=%s", prefix, weir_lease_stream(p->lease)),
        arena_format(&arena, "%sSHARD=%s", prefix, weir_lease_shard(p->lease))};
    char **environment = child_environment(&arena, prefix, own, sizeof(own) / sizeof(own[0]));
    return environment == NULL ? error_set(error, STATUS_NO_MEMORY, "out of memory")
                               : child_start(p->daemon->command, environment, &p->child, error);
}

static enum weir_processed on_initialised(struct weir_lease *lease,
                                          const struct weir_lease_start *start, void *context)
{
    struct daemon *daemon = context;
    struct processor *p = processor_of(lease, daemon);
    struct error error = {0};
    if (p == NULL) {
        return WEIR_FAILED;
    }
    child_end(p->child, true); /* of a run that another failure ended */
    p->child = NULL;
    p->has_ended = p->end_stored = false;
    p->plain_from = start->fresh ? 0 : start->offset + (start->sub_sequence > 0);
    p->created_s = start->shard_created_s;
    if (start_child(p, &error) != STATUS_OK) {
        worker_say(lease, "%s", error.text);
        return WEIR_FAILED;
    }
    start_of(daemon, lease, start, p->last.sequence, &p->last.sub);
    p->stored = p->last;
    p->json.out.size = 0;
    multilang_initialize(&p->json, weir_lease_stream(lease), weir_lease_shard(lease),
                         p->last.sequence, p->last.sub);
    return ask(p, "initialize");
}

/* For how long what comes next has waited, as with Kinesis: it grows while this processor is slow. 0
 * when these are the newest records. */
static uint64_t behind_ms(const struct weir_delivery *delivery)
{
    if (delivery->behind_records == 0 || delivery->count == 0) {
        return 0;
    }
    uint64_t now_ms = clock_unix_ms();
    uint64_t last_ms = delivery->records[delivery->count - 1].position.arrival_ms;
    return now_ms > last_ms + delivery->behind_ms ? now_ms - last_ms : delivery->behind_ms;
}

static void note_delivered(struct processor *p, const struct weir_delivery *delivery)
{
    for (size_t i = 0; i < delivery->count; i++) {
        const struct weir_read_record *record = &delivery->records[i];
        p->plain_from = record->aggregated ? record->position.offset + 1 : p->plain_from;
        if (i + 1 == delivery->count) {
            weir_sequence_number(&record->position, p->last.sequence);
            p->last.sub = record->sub_sequence;
        }
    }
}

static enum weir_processed on_records(struct weir_lease *lease,
                                      const struct weir_delivery *delivery, void *context)
{
    struct processor *p = weir_lease_data(lease);
    (void)context;
    worker_say_gaps(lease, delivery);
    note_delivered(p, delivery);
    p->json.out.size = 0;
    multilang_process_records(&p->json, delivery->records, delivery->count, behind_ms(delivery));
    enum weir_processed result = ask(p, "processRecords");
    p->daemon->records += result == WEIR_PROCESSED ? delivery->count : 0;
    return result;
}

static enum weir_processed on_ended(struct weir_lease *lease, void *context)
{
    struct processor *p = weir_lease_data(lease);
    (void)context;
    p->has_ended = true;
    enum weir_processed result = notice(p, "shardEnded");
    if (result == WEIR_PROCESSED && !p->end_stored) {
        return fail(
            p, "shardEnded",
            "it must checkpoint (at the last record, or without a sequence number) before it responds, or the child shards never start");
    }
    return result;
}

static void on_shutdown(struct weir_lease *lease, enum weir_shutdown why, void *context)
{
    struct processor *p = weir_lease_data(lease);
    (void)why;
    (void)context;
    if (p != NULL && p->child != NULL) {
        (void)notice(p, "shutdownRequested");
    }
}

static void on_lost(struct weir_lease *lease, void *context)
{
    struct processor *p = weir_lease_data(lease);
    (void)context;
    if (p != NULL && p->child != NULL) {
        (void)notice(p, "leaseLost");
    }
}

static void on_closed(struct weir_lease *lease, void *context)
{
    struct processor *p = weir_lease_data(lease);
    (void)context;
    if (p != NULL) {
        child_end(p->child, false);
        json_release(&p->json);
        free(p);
    }
}

int run_consume_exec(struct program *program, const char *const *words)
{
    struct daemon daemon = {.program = program, .command = program->rest};
    struct worker_names names;
    struct weir_consumer_options options;
    struct error bad;
    if (daemon.command == NULL || daemon.command[0] == NULL) {
        return program_fail(
            program, WEIR_INVALID,
            "the command is missing: weir consume-exec APP STREAM [options] -- COMMAND...");
    }
    if (!child_exists(daemon.command[0])) { /* later it may only be away for a moment */
        return program_fail(program, WEIR_INVALID,
                            "'%.120s' cannot be started: there is no such "
                            "program",
                            daemon.command[0]);
    }
    enum status status = worker_options(program, words[0], words[1], &names, &options, &bad);
    if (status == STATUS_OK && program->answer_within != NULL) {
        status = args_duration(program->answer_within, "--answer-within", &daemon.timeout_ms, &bad);
    }
    if (status != STATUS_OK) {
        return program_fail(program, WEIR_INVALID, "%s", bad.text);
    }
    descriptors_raise_limit();      /* each child takes two */
    (void)signal(SIGCHLD, SIG_DFL); /* an inherited SIG_IGN would discard exit codes */
    options.checkpoint_self = true;
    options.threads = CHILDREN_MAX; /* each waits for its child */
    options.records_max = options.records_max != 0 ? options.records_max : RECORDS_DEFAULT;
    daemon.from = options.from;
    const struct weir_processor processor = {.context = &daemon,
                                             .initialised = on_initialised,
                                             .records = on_records,
                                             .ended = on_ended,
                                             .shutdown = on_shutdown,
                                             .lost = on_lost,
                                             .closed = on_closed,
                                             .trouble = worker_trouble};
    int code = worker_run(program, &options, &processor, false);
    const struct program_total totals[] = {
        {"records", daemon.records}, {"failures", daemon.failures}, {NULL, 0}};
    return code == EXIT_CODE_OK ? program_print_totals(program, totals) : code;
}
