/* weir queue send: every line of standard input becomes a message. */
#include <inttypes.h>
#include <stdatomic.h>
#include <string.h>
#include <unistd.h>

#include "apps/cli/common/signals.h"
#include "apps/cli/common/values.h"
#include "apps/cli/data/input.h"
#include "apps/cli/queue/queue.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/hex.h"
#include "base/minmax.h"
#include "base/random.h"
#include "lib/record/moment.h"

enum { ERRORS_SHOWN = 5, ID_PREFIX_MAX = 100, ATTRIBUTE_NAME_MAX = 256 };

struct send {
    const struct program *program;
    struct weir_queue_sender *sender;
    struct weir_queue_entry entry; /* what all messages share */
    struct weir_queue_attribute attributes[WEIR_QUEUE_ATTRIBUTES_MAX];
    char attribute_names[WEIR_QUEUE_ATTRIBUTES_MAX][ATTRIBUTE_NAME_MAX + 1];
    char id_prefix[QUEUE_ID_BYTES]; /* "": no deduplication IDs */
    struct input input;
    uint64_t due_ms;
    atomic_uint_least64_t sent, duplicates, failed;
};

void queue_unique_prefix(char out[QUEUE_ID_BYTES])
{
    uint8_t noise[16];
    random_fill(noise, sizeof(noise));
    hex_write(noise, sizeof(noise), out);
    out[2 * sizeof(noise)] = '\0';
}

/* Other errors end the command, and are printed once. */
static bool is_of_one_message(enum weir_status status)
{
    return status == WEIR_INVALID || status == WEIR_TOO_LARGE;
}

static void fail_line(struct send *send, uint64_t number, enum weir_status status, const char *text)
{
    if (send->failed++ < ERRORS_SHOWN && is_of_one_message(status)) {
        (void)fprintf(stderr, "%s: line %" PRIu64 ": %s\n", send->program->name, number, text);
    }
}

/* On the client's thread. */
static void on_sent(const struct weir_queue_result *result, void *line, void *context)
{
    struct send *send = context;
    if (result->status != WEIR_OK) {
        fail_line(send, (uintptr_t)line, result->status, result->error);
        return;
    }
    send->sent += !result->duplicate;
    send->duplicates += result->duplicate;
    if (send->program->json) {
        (void)printf("{\"line\": %" PRIuPTR ", \"id\": \"%s\", \"duplicate\": %s}\n",
                     (uintptr_t)line, result->message_id, result->duplicate ? "true" : "false");
        (void)fflush(stdout);
    }
}

/* Returns false if the sender has failed. */
static bool send_line(struct send *send, uint64_t number, struct bytes line)
{
    struct weir_queue_entry entry = send->entry;
    struct weir_error error;
    char group[QUEUE_ID_BYTES], id[QUEUE_ID_BYTES];
    entry.body = line.data;
    entry.body_size = line.size;
    if (send->input.field != NULL) {
        struct bytes field;
        const char *wrong = input_key(&send->input, line, &field);
        if (wrong != NULL) {
            fail_line(send, number, WEIR_INVALID, wrong);
            return true;
        }
        (void)snprintf(group, sizeof(group), "%.*s", (int)field.size, (const char *)field.data);
        entry.group = group;
    }
    if (send->id_prefix[0] != '\0') {
        (void)snprintf(id, sizeof(id), "%.*s-%" PRIu64, ID_PREFIX_MAX, send->id_prefix, number);
        entry.deduplication_id = id;
    }
    if (send->due_ms != 0) {
        entry.delay_ms = send->due_ms - min_u64(send->due_ms, clock_unix_ms());
    }
    if (weir_queue_sender_add(send->sender, &entry, (void *)(uintptr_t)number, &error) != WEIR_OK) {
        fail_line(send, number, error.status, error.text);
        return is_of_one_message(error.status);
    }
    return true;
}

static int send_lines(struct send *send)
{
    struct input *input = &send->input;
    struct bytes line;
    enum lines_got got;
    if (isatty(STDIN_FILENO) != 0 && !send->program->quiet) {
        (void)fputs("Each line that you type becomes a message; Ctrl-D ends.\n", stderr);
    }
    while (signals_received() == 0 && (got = input_next(input, &line)) != LINES_END) {
        if (got == LINES_TOO_LONG) {
            fail_line(send, input->number, WEIR_TOO_LARGE, "a message has at most 1 MiB");
        } else if (line.size > 0 && !send_line(send, input->number, line)) {
            break;
        }
    }
    input_release(input);
    return input->code;
}

static void read_attributes(struct values *values, struct send *send)
{
    const char *text;
    for (size_t i = 0; (text = args_given(&send->program->args, "--attribute", i)) != NULL; i++) {
        size_t length = strcspn(text, "=");
        if (i == WEIR_QUEUE_ATTRIBUTES_MAX || text[length] != '=' || length > ATTRIBUTE_NAME_MAX) {
            values_require(values, false, "--attribute must be NAME=VALUE, at most %d times",
                           WEIR_QUEUE_ATTRIBUTES_MAX);
            return;
        }
        memcpy(send->attribute_names[i], text, length);
        send->attributes[send->entry.attribute_count++] =
            (struct weir_queue_attribute){.name = send->attribute_names[i],
                                          .value = text + length + 1,
                                          .value_size = strlen(text + length + 1)};
    }
    send->entry.attributes = send->attributes;
}

static int read_options(struct send *send, enum weir_queue_kind kind)
{
    const struct program *program = send->program;
    struct values values = {.program = program};
    const char *prefix = values_text(&values, "--deduplication-id");
    values_require(&values, kind != WEIR_QUEUE_OVER_STREAM,
                   "a queue over a stream gets the stream's records: use 'weir put'");
    values_exclusive(&values, "--delay", "--at");
    values_exclusive(&values, "--group", "--group-field");
    send->entry.delay_ms = values_duration(&values, "--delay", QUEUE_DELAY_MS_MAX, 0);
    send->entry.no_delay = values_text(&values, "--delay") != NULL || program->at != NULL;
    send->entry.group = values_text(&values, "--group");
    struct error why;
    if (program->at != NULL &&
        moment_read_future(program->at, clock_unix_ms(), &send->due_ms, &why) != STATUS_OK) {
        values_require(&values, false, "--at: %s", why.text);
    }
    values_require(&values, program->at == NULL || send->due_ms > clock_unix_ms(),
                   "--at is in the past; for a duration from now, use --delay");
    input_init(&send->input, &values, "--group-field", WEIR_QUEUE_MESSAGE_BYTES_MAX);
    values_require(
        &values, kind != WEIR_QUEUE_FIFO || send->entry.group != NULL || send->input.field != NULL,
        "a FIFO queue needs --group or --group-field");
    if (prefix != NULL) {
        values_require(&values, prefix[0] != '\0' && strlen(prefix) <= ID_PREFIX_MAX,
                       "--deduplication-id has 1 to %d characters", ID_PREFIX_MAX);
        (void)snprintf(send->id_prefix, sizeof(send->id_prefix), "%s", prefix);
    }
    read_attributes(&values, send);
    return values_finish(&values);
}

/* Gives each line an ID of its own, unless the queue deduplicates by content. */
static int choose_ids(struct send *send, const char *queue)
{
    struct weir_queues *found = NULL;
    int code = queue_get(send->program, queue, &found);
    if (found != NULL && !found->queues[0].settings.content_deduplication) {
        queue_unique_prefix(send->id_prefix);
    }
    weir_queues_free(found);
    return code;
}

int run_queue_send(struct program *program, const char *const *words)
{
    struct send send = {.program = program};
    const struct weir_queue_sender_options options = {
        .on_sent = on_sent, .context = &send, .timeout_ms = program->timeout_ms};
    struct weir_error error;
    enum weir_queue_kind kind = weir_queue_kind_of(words[0]);
    int code = read_options(&send, kind);
    if (code == EXIT_CODE_OK && kind == WEIR_QUEUE_FIFO && send.id_prefix[0] == '\0') {
        code = choose_ids(&send, words[0]);
    }
    if (code != EXIT_CODE_OK) {
        return code;
    }
    if (weir_queue_sender_open(program->client, words[0], &options, &send.sender, &error) !=
        WEIR_OK) {
        return program_error(program, &error);
    }
    code = send_lines(&send);
    if (weir_queue_sender_flush(send.sender, &error) != WEIR_OK &&
        !is_of_one_message(error.status)) {
        code = program_error(program, &error);
    }
    weir_queue_sender_close(send.sender);
    if (!program->quiet) {
        (void)fprintf(stderr, "%" PRIu64 " sent, ", (uint64_t)send.sent);
        if (send.duplicates > 0) {
            (void)fprintf(stderr, "%" PRIu64 " deduplicated, ", (uint64_t)send.duplicates);
        }
        (void)fprintf(stderr, "%" PRIu64 " failed\n", (uint64_t)send.failed);
    }
    if (signals_received() != 0) {
        (void)program_fail(program, WEIR_CANCELLED, "stopped: the rest of the input was not read");
        signals_end_by(signals_received());
    }
    return code == EXIT_CODE_OK && send.failed > 0 ? EXIT_CODE_FAILED : code;
}
