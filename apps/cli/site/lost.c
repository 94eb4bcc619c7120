/* weirctl site lost: the records and messages that only a replaced cluster has.
 *
 * The controller counts records. Messages are counted here, by paging through each queue: a message's ID
 * says in which part of which queue, and at which offset, it was sent. */
#include <inttypes.h>
#include <stdio.h>

#include "apps/cli/common/values.h"
#include "apps/cli/queue/queue.h"
#include "apps/cli/site/lost_topics.h"
#include "apps/cli/site/site.h"
#include "base/array.h"
#include "base/cleanup.h"
#include "base/stream_name.h"
#include "client/admin/admin.h"
#include "client/queue/by_id.h"
#include "proto/schema/archive.pb-c.h"
#include "proto/wire/message_id.h"

enum { LOST_COMMAND_BYTES = 400 };

struct lost {
    struct program *program;
    struct arena arena;
    const Weir__SiteLost *first; /* the page that has the streams */
    const Weir__SiteLost__Queue **queues;
    size_t queue_count, queue_capacity;
    Weir__SiteLost__Part *parts; /* of all those queues, by ID */
    size_t part_count, part_capacity;
    struct lost_topics topics;

    struct table table;
    struct json json;
    uint64_t rows, records, messages;
    bool has_unknown;
    bool only_counts; /* and fills neither the table nor the JSON */
};

static void lost_release(struct lost *lost)
{
    arena_release(&lost->arena);
    free((void *)lost->queues);
    free(lost->parts);
    free(lost->topics.topics);
}

/* ---- asking ---- */

static int lost_compare_parts(const void *left, const void *right)
{
    const Weir__SiteLost__Part *a = left, *b = right;
    return (a->id > b->id) - (a->id < b->id);
}

static bool lost_keep_queue(struct lost *lost, const Weir__SiteLost__Queue *queue)
{
    for (size_t i = 0; i < queue->n_parts; i++) {
        if (!ARRAY_ROOM(lost->parts, lost->part_count, lost->part_capacity)) {
            return false;
        }
        lost->parts[lost->part_count++] = *queue->parts[i];
    }
    if (!ARRAY_ROOM(lost->queues, lost->queue_count, lost->queue_capacity)) {
        return false;
    }
    lost->queues[lost->queue_count++] = queue;
    return true;
}

static int lost_ask(struct lost *lost)
{
    struct program *program = lost->program;
    Weir__GetSiteLost request = WEIR__GET_SITE_LOST__INIT;
    do {
        struct admin_read call = {RPC_SITE_LOST, &request.base, &weir__site_lost__descriptor,
                                  &lost->arena, NULL};
        struct weir_error error;
        if (admin_read(program->client, &call, program->timeout_ms, &error) != WEIR_OK) {
            return program_error(program, &error);
        }
        const Weir__SiteLost *page = call.reply;
        lost->first = lost->first != NULL ? lost->first : page;
        for (size_t i = 0; i < page->n_queues; i++) {
            if (!lost_keep_queue(lost, page->queues[i])) {
                return program_fail(program, WEIR_NO_MEMORY, "out of memory");
            }
        }
        request.after = page->next;
    } while (request.after[0] != '\0');
    array_sort(lost->parts, lost->part_count, sizeof(*lost->parts), lost_compare_parts);
    return EXIT_CODE_OK;
}

/* ---- messages ---- */

/* A dead letter keeps the ID from its source queue. If it was sent early enough, the new cluster has it
 * there, unless this queue's ledger was not restored at all. */
static bool lost_has_message(const struct lost *lost, const Weir__SiteLost__Queue *queue,
                             const struct weir_queue_message *message)
{
    uint64_t part = 0, offset = 0;
    if (!message_id_read(message->id, &part, &offset)) {
        return true;
    }
    ARRAY_SEARCH(size_t, at, lost->part_count, lost->parts[at].id < part);
    return (at < lost->part_count && lost->parts[at].id == part &&
            offset >= lost->parts[at].offset) ||
           (message->source_queue[0] != '\0' && queue->parts[0]->offset == 0);
}

/* `printed` is the name of the queue or topic whose messages are printed, or NULL. The messages in a FIFO
 * topic's entrance count for that topic. */
static int lost_scan_queue(struct lost *lost, const Weir__SiteLost__Queue *queue,
                           const char *printed, uint64_t *out_count)
{
    struct program *program = lost->program;
    struct weir_queue_query query = {.type = WEIR_QUEUE_PEEK, .max_messages = WEIR_QUEUE_BATCH_MAX};
    struct weir_queue_view *page = NULL;
    int code = EXIT_CODE_OK;
    do {
        struct weir_queue_view *previous = page;
        struct weir_error error;
        query.after = previous;
        page = NULL;
        if (queue_inspect_by_id(program->client, queue->name, queue->entrance, &query,
                                program->timeout_ms, &page, &error) != WEIR_OK) {
            code = program_fail(program, error.status, "queue %s: %s", queue->name, error.text);
        }
        weir_queue_view_free(previous);
        for (size_t i = 0; page != NULL && i < page->message_count && code == EXIT_CODE_OK; i++) {
            if (!lost_has_message(lost, queue, &page->messages[i])) {
                continue;
            }
            if (queue->entrance != 0) {
                code = lost_topics_add_waiting(program, &page->messages[i], printed, &lost->topics);
            } else {
                ++*out_count;
                code = printed == NULL || queue_print_message(program, &page->messages[i])
                           ? EXIT_CODE_OK
                           : EXIT_CODE_FAILED;
            }
        }
    } while (code == EXIT_CODE_OK && page != NULL && page->cursor_size > 0);
    weir_queue_view_free(page);
    return code;
}

static int lost_print_queue(struct lost *lost, const char *name)
{
    for (size_t i = 0; i < lost->queue_count; i++) {
        if (lost->queues[i]->entrance == 0 && strcmp(lost->queues[i]->name, name) == 0) {
            return lost_scan_queue(lost, lost->queues[i], name, &(uint64_t){0});
        }
    }
    return program_fail(lost->program, WEIR_NOT_FOUND,
                        "this cluster has no queue %.128s with messages that the new one lacks",
                        name);
}

static int lost_scan_topics(struct lost *lost, const char *printed)
{
    int code = EXIT_CODE_OK;
    for (size_t i = 0; i < lost->first->n_streams && code == EXIT_CODE_OK; i++) {
        if (stream_is_of_topics(lost->first->streams[i]->name)) {
            code = lost_topics_scan(lost->program, lost->first->streams[i], printed, &lost->topics);
        }
    }
    for (size_t i = 0; i < lost->queue_count && code == EXIT_CODE_OK; i++) {
        if (lost->queues[i]->entrance != 0) {
            code = lost_scan_queue(lost, lost->queues[i], printed, &(uint64_t){0});
        }
    }
    return code;
}

static int lost_print_topic(struct lost *lost, const char *name)
{
    int code = lost_scan_topics(lost, name);
    for (size_t i = 0; i < lost->topics.count; i++) {
        if (strcmp(lost->topics.topics[i].name, name) == 0) {
            return code;
        }
    }
    return code != EXIT_CODE_OK
               ? code
               : program_fail(
                     lost->program, WEIR_NOT_FOUND,
                     "this cluster has no topic %.128s with messages that the new one lacks", name);
}

/* ---- the list ---- */

struct lost_row {
    const char *kind, *name;
    uint64_t count; /* UINT64_MAX: not known */
    bool is_upper_bound;
    char command[LOST_COMMAND_BYTES];
};

static void lost_add_row(struct lost *lost, const struct lost_row *row)
{
    lost->rows++;
    lost->has_unknown |= row->count == UINT64_MAX;
    if (lost->only_counts) {
        return;
    }
    if (lost->program->json) {
        json_object_begin(&lost->json, NULL);
        json_string(&lost->json, "kind", row->kind);
        json_string(&lost->json, "name", row->name);
        if (row->count == UINT64_MAX) {
            json_null(&lost->json, "count");
        } else {
            json_number(&lost->json, "count", row->count);
        }
        json_bool(&lost->json, "is_upper_bound", row->is_upper_bound);
        json_string(&lost->json, "command", row->command);
        json_object_end(&lost->json);
        return;
    }
    table_add(&lost->table, TABLE_PLAIN, "%s", row->kind);
    table_add(&lost->table, TABLE_PLAIN, "%s", row->name);
    if (row->count == UINT64_MAX) {
        table_add(&lost->table, TABLE_PLAIN, "?");
    } else {
        table_add(&lost->table, TABLE_PLAIN, "%s%" PRIu64, row->is_upper_bound ? "up to " : "",
                  row->count);
    }
    table_add(&lost->table, TABLE_PLAIN, "%s", row->command);
}

static void lost_add_stream(struct lost *lost, const Weir__SiteLost__Stream *stream)
{
    for (size_t i = 0; i < stream->n_shards; i++) {
        const Weir__SiteLost__Shard *shard = stream->shards[i];
        struct lost_row row = {.kind = "stream",
                               .name = stream->name,
                               .count = shard->records,
                               .is_upper_bound = shard->is_upper_bound};
        int size = snprintf(row.command, sizeof(row.command), "weir get %.200s --shard %u",
                            stream->name, shard->number);
        if (shard->offset > 0) {
            (void)snprintf(row.command + size, sizeof(row.command) - (size_t)size,
                           " --from 'offset %" PRIu64 "'", shard->offset);
        }
        lost->records += shard->records != UINT64_MAX ? shard->records : 0;
        lost_add_row(lost, &row);
    }
}

static void lost_add_queue(struct lost *lost, const Weir__SiteLost__Queue *queue)
{
    struct lost_row row = {.kind = "queue", .name = queue->name};
    (void)snprintf(row.command, sizeof(row.command), "weirctl site lost --queue %s", queue->name);
    if (lost_scan_queue(lost, queue, NULL, &row.count) != EXIT_CODE_OK) {
        row.count = UINT64_MAX;
    } else {
        lost->messages += row.count;
    }
    if (row.count > 0) {
        lost_add_row(lost, &row);
    }
}

static void lost_add_topics(struct lost *lost)
{
    lost->has_unknown |= lost_scan_topics(lost, NULL) != EXIT_CODE_OK;
    for (size_t i = 0; i < lost->topics.count; i++) {
        const struct lost_topic *topic = &lost->topics.topics[i];
        struct lost_row row = {.kind = "topic", .name = topic->name, .count = topic->messages};
        (void)snprintf(row.command, sizeof(row.command), "weirctl site lost --topic %s",
                       topic->name);
        if (topic->name[0] != '\0') {
            lost->messages += row.count;
            lost_add_row(lost, &row);
        }
    }
}

static void lost_add_all(struct lost *lost)
{
    for (size_t i = 0; i < lost->first->n_streams; i++) {
        if (!stream_is_internal(lost->first->streams[i]->name)) {
            lost_add_stream(lost, lost->first->streams[i]);
        }
    }
    for (size_t i = 0; i < lost->queue_count; i++) {
        if (lost->queues[i]->entrance == 0) {
            lost_add_queue(lost, lost->queues[i]);
        }
    }
    lost_add_topics(lost);
}

static int lost_print_list(struct lost *lost)
{
    static const char *const headings[] = {"KIND", "NAME", ">ONLY HERE", "READ WITH"};
    struct program *program = lost->program;
    int code = EXIT_CODE_OK;
    table_init(&lost->table, headings, sizeof(headings) / sizeof(headings[0]));
    if (program->json) {
        json_object_begin(&lost->json, NULL);
        json_array_begin(&lost->json, "lost");
    }
    lost_add_all(lost);
    if (program->json) {
        json_array_end(&lost->json);
        json_number(&lost->json, "records", lost->records);
        json_number(&lost->json, "messages", lost->messages);
        json_object_end(&lost->json);
        code = program_print_json(program, &lost->json);
    } else if (lost->rows == 0 && !lost->has_unknown) {
        (void)printf("the new cluster has all records and messages of this one\n");
    } else {
        code = program_print_table(program, &lost->table);
        (void)printf("\nonly this cluster has %" PRIu64 " record%s and %" PRIu64 " message%s\n",
                     lost->records, lost->records == 1 ? "" : "s", lost->messages,
                     lost->messages == 1 ? "" : "s");
    }
    return code == EXIT_CODE_OK && lost->has_unknown
               ? program_fail(program, WEIR_UNAVAILABLE,
                              "some shards or queues could not be counted: start all brokers, and "
                              "try again in a few seconds")
               : code;
}

/* False: some page, shard or queue has not answered. */
static bool lost_count(struct lost *lost)
{
    if (lost_ask(lost) != EXIT_CODE_OK) {
        return false;
    }
    lost_add_all(lost);
    return !lost->has_unknown;
}

bool site_has_lost_nothing(struct program *program)
{
    AUTO(lost_release) struct lost lost = {.program = program, .only_counts = true};
    return lost_count(&lost) && lost.rows == 0;
}

int site_require_nothing_lost(struct program *program)
{
    AUTO(lost_release) struct lost lost = {.program = program, .only_counts = true};
    if (!lost_count(&lost)) {
        return program_fail(program, WEIR_UNAVAILABLE,
                            "what only this site has cannot be counted now: see weirctl site lost, "
                            "or give it up with --discard");
    }
    return lost.rows == 0
               ? EXIT_CODE_OK
               : program_fail(program, WEIR_IN_USE,
                              "only this site has %" PRIu64 " record%s and %" PRIu64
                              " message%s: save them with weirctl site lost, then pass --discard",
                              lost.records, lost.records == 1 ? "" : "s", lost.messages,
                              lost.messages == 1 ? "" : "s");
}

int run_site_lost(struct program *program, const char *const *words)
{
    (void)words;
    struct values values = {.program = program};
    AUTO(lost_release) struct lost lost = {.program = program};
    const char *queue = values_text(&values, "--queue");
    const char *topic = values_text(&values, "--topic");
    values_exclusive(&values, "--queue", "--topic");
    int code = values_finish(&values);
    code = code == EXIT_CODE_OK ? lost_ask(&lost) : code;
    if (code != EXIT_CODE_OK) {
        return code;
    }
    return queue != NULL   ? lost_print_queue(&lost, queue)
           : topic != NULL ? lost_print_topic(&lost, topic)
                           : lost_print_list(&lost);
}
