/* weir queue peek, show and replay: the commands that page through messages without receiving. */
#include <inttypes.h>
#include <string.h>

#include "apps/cli/common/text.h"
#include "apps/cli/common/values.h"
#include "apps/cli/data/pick.h"
#include "apps/cli/queue/queue.h"
#include "base/clock.h"
#include "base/list.h"
#include "base/minmax.h"

struct scan {
    const struct program *program;
    const char *queue;
    struct weir_queue_query query; /* its message_id also filters other types than SHOW */
    uint64_t limit;
    /* Gets each message that matches. Returns false to stop. */
    bool (*visit)(struct scan *scan, const struct weir_queue_message *message);

    uint64_t visited, kept_since_ms;
};

static bool visit_page(struct scan *scan, struct pick *pick, const struct weir_queue_view *page,
                       int *code)
{
    const char *id = scan->query.message_id;
    scan->kept_since_ms = max_u64(scan->kept_since_ms, page->kept_since_ms);
    for (size_t i = 0; *code == EXIT_CODE_OK && i < page->message_count; i++) {
        const struct weir_queue_message *message = &page->messages[i];
        const struct weir_read_record body = {.data = message->body,
                                              .data_size = message->body_size};
        struct shown_record shown;
        if (pick_wants(scan->program, pick, &body, NULL, &shown, code) &&
            (id == NULL || strcasecmp(id, message->id) == 0) &&
            (!scan->visit(scan, message) || ++scan->visited == scan->limit)) {
            return false;
        }
    }
    return *code == EXIT_CODE_OK && page->cursor_size > 0;
}

static int run_scan(struct scan *scan)
{
    const struct program *program = scan->program;
    struct weir_queue_query query = scan->query;
    struct weir_queue_view *previous = NULL;
    struct pick pick;
    struct error bad;
    if (pick_open(&pick, program, &bad) != STATUS_OK) {
        return program_fail(program, WEIR_INVALID, "%s", bad.text);
    }
    pick.decoding = DECODE_NEVER; /* bodies are printed as they are */
    int code = EXIT_CODE_OK;
    for (bool more = true; more;) {
        struct weir_queue_view *page = NULL;
        struct weir_error error;
        query.after = previous;
        if (weir_queue_inspect(program->client, scan->queue, &query, program->timeout_ms, &page,
                               &error) != WEIR_OK) {
            code = program_error(program, &error);
        }
        weir_queue_view_free(previous);
        previous = page;
        more = page != NULL && visit_page(scan, &pick, page, &code);
    }
    weir_queue_view_free(previous);
    pick_close(&pick);
    return code;
}

static bool print_line(struct scan *scan, const struct weir_queue_message *message)
{
    return queue_print_message(scan->program, message);
}

int run_queue_peek(struct program *program, const char *const *words)
{
    struct values values = {.program = program};
    struct scan scan = {
        .program = program,
        .queue = words[0],
        .query = {.type = WEIR_QUEUE_PEEK, .group = values_text(&values, "--group")},
        .visit = print_line};
    const char *state = values_text(&values, "--state");
    for (enum weir_message_state i = WEIR_MESSAGE_READY; state != NULL && i <= WEIR_MESSAGE_DEAD;
         i++) {
        scan.query.state = strcmp(state, queue_state_name(i)) == 0 ? i : scan.query.state;
    }
    values_require(&values, state == NULL || scan.query.state != WEIR_MESSAGE_ANY,
                   "--state must be ready, in-flight, delayed or dead");
    scan.limit = values_number(&values, "--count", 1, UINT64_MAX - 1, UINT64_MAX);
    if (program->match == NULL && values_text(&values, "--where") == NULL) {
        scan.query.max_messages = (uint32_t)min_u64(scan.limit, WEIR_QUEUE_BATCH_MAX);
    }
    int code = values_finish(&values);
    return code == EXIT_CODE_OK ? run_scan(&scan) : code;
}

/* ---- show ---- */

static bool print_details(struct scan *scan, const struct weir_queue_message *message)
{
    const char *const texts[][2] = {{"group", message->group},
                                    {"deduplication", message->deduplication_id},
                                    {"sender", message->sender},
                                    {"source queue", message->source_queue}};
    bool is_hidden =
        message->state == WEIR_MESSAGE_IN_FLIGHT || message->state == WEIR_MESSAGE_DELAYED;
    char sent[TEXT_TIME_BYTES], until[TEXT_TIME_BYTES];
    text_time(message->sent_ms, sent);
    text_time(message->state_ms, until);
    queue_print_field("id", "%s", message->id);
    queue_print_field("state", "%s%s%s", queue_state_name(message->state),
                      is_hidden ? " until " : "", is_hidden ? until : "");
    queue_print_field("sent", "%s", sent);
    queue_print_field("receives", "%u", message->receive_count);
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        if (texts[i][1][0] != '\0') {
            queue_print_field(texts[i][0], "%s", texts[i][1]);
        }
    }
    for (size_t i = 0; i < message->attribute_count; i++) {
        const struct weir_queue_attribute *attribute = &message->attributes[i];
        if (strncmp(attribute->type, "Binary", strlen("Binary")) == 0) {
            queue_print_field("attribute", "%s (%zu bytes)", attribute->name,
                              attribute->value_size);
        } else {
            queue_print_field("attribute", "%s=%.*s", attribute->name, (int)attribute->value_size,
                              (const char *)attribute->value);
        }
    }
    (void)putchar('\n');
    return print_line(scan, message);
}

int run_queue_show(struct program *program, const char *const *words)
{
    struct scan scan = {.program = program,
                        .queue = words[0],
                        .query = {.type = WEIR_QUEUE_SHOW, .message_id = words[1]},
                        .limit = 1,
                        .visit = program->json ? print_line : print_details};
    int code = run_scan(&scan);
    /* A dead letter keeps the ID that it had in its source queue, so only a search finds it. */
    if (code == EXIT_CODE_OK && scan.visited == 0 &&
        weir_queue_kind_of(words[0]) != WEIR_QUEUE_OVER_STREAM) {
        scan.query.type = WEIR_QUEUE_PEEK;
        code = run_scan(&scan);
    }
    return code != EXIT_CODE_OK || scan.visited > 0 || ferror(stdout) != 0
               ? code
               : program_fail(program, WEIR_NOT_FOUND, "queue %s has no message %.80s", words[0],
                              words[1]);
}

/* ---- replay ---- */

struct replay {
    struct scan scan;
    struct weir_queue_sender *sender;
    char id_prefix[QUEUE_ID_BYTES]; /* for a FIFO destination, which would drop the old IDs */
    struct weir_error error;
    uint64_t sent; /* the client's thread's, until the flush */
};

static void on_replayed(const struct weir_queue_result *result, void *message, void *context)
{
    struct replay *replay = context;
    (void)message;
    replay->sent += result->status == WEIR_OK;
}

static bool send_again(struct scan *scan, const struct weir_queue_message *message)
{
    struct replay *replay = CONTAINER_OF(scan, struct replay, scan);
    char id[QUEUE_ID_BYTES];
    (void)snprintf(id, sizeof(id), "%.32s-%" PRIu64, replay->id_prefix, scan->visited);
    const struct weir_queue_entry entry = {.body = message->body,
                                           .body_size = message->body_size,
                                           .group = message->group,
                                           .deduplication_id =
                                               replay->id_prefix[0] != '\0' ? id : NULL,
                                           .attributes = message->attributes,
                                           .attribute_count = message->attribute_count};
    return weir_queue_sender_add(replay->sender, &entry, NULL, &replay->error) == WEIR_OK;
}

static int replay_into(struct replay *replay, const char *destination)
{
    const struct program *program = replay->scan.program;
    const struct weir_queue_sender_options options = {
        .on_sent = on_replayed, .context = replay, .timeout_ms = program->timeout_ms};
    if (weir_queue_kind_of(destination) == WEIR_QUEUE_FIFO) {
        queue_unique_prefix(replay->id_prefix);
    }
    if (weir_queue_sender_open(program->client, destination, &options, &replay->sender,
                               &replay->error) != WEIR_OK) {
        return program_error(program, &replay->error);
    }
    replay->scan.visit = send_again;
    int code = run_scan(&replay->scan);
    if (weir_queue_sender_flush(replay->sender, &replay->error) != WEIR_OK ||
        replay->error.status != WEIR_OK) {
        code = program_error(program, &replay->error);
    }
    weir_queue_sender_close(replay->sender);
    if (!program->json) {
        (void)printf("%" PRIu64 " replayed into %s\n", replay->sent, destination);
    }
    int printed = queue_print_outcome(program, destination, "replayed", replay->sent);
    return code != EXIT_CODE_OK ? code : printed;
}

int run_queue_replay(struct program *program, const char *const *words)
{
    struct values values = {.program = program};
    struct replay replay = {.scan = {.program = program,
                                     .queue = words[0],
                                     .query.type = WEIR_QUEUE_HISTORY,
                                     .limit = UINT64_MAX,
                                     .visit = print_line}};
    struct weir_queue_query *query = &replay.scan.query;
    values_require(&values, weir_queue_kind_of(words[0]) != WEIR_QUEUE_OVER_STREAM,
                   "to replay a stream, create another queue over it with --from");
    values_require(&values, program->from != NULL, "--from TIME is required");
    query->since_ms = values_time(&values, "--from", 0);
    /* A fixed end, or what consumers delete during the replay would be replayed again. */
    query->until_ms = min_u64(values_time(&values, "--until", UINT64_MAX), clock_unix_ms());
    values_require(&values, query->since_ms < query->until_ms,
                   "--from must be before --until, and in the past");
    int code = values_finish(&values);
    if (code == EXIT_CODE_OK) {
        code = values_text(&values, "--dry-run") != NULL
                   ? run_scan(&replay.scan)
                   : replay_into(&replay, program->to != NULL ? program->to : words[0]);
    }
    if (replay.scan.kept_since_ms > query->since_ms + 1000) {
        char time[TEXT_TIME_BYTES];
        text_time(replay.scan.kept_since_ms, time);
        (void)fprintf(stderr,
                      "%s: the queue's history starts at %s (see 'weir queue update --keep')\n",
                      program->name, time);
    }
    return code;
}
