#include "apps/cli/site/lost_topics.h"

#include <stdio.h>

#include <weir/reader.h>

#include "apps/cli/common/print.h"
#include "base/array.h"
#include "base/cleanup.h"
#include "base/clock.h"
#include "base/formats.h"
#include "client/admin/admin.h"
#include "proto/schema/in_arena.h"
#include "proto/schema/topic.pb-c.h"

enum { LOST_READ_MS = 1000 };

struct topics_scan {
    struct program *program;
    const char *printed;
    struct lost_topics *all;
};

static int lost_topic_name(struct program *program, struct lost_topic *topic)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__TopicControl request = WEIR__TOPIC_CONTROL__INIT;
    request.action = WEIR__TOPIC_CONTROL__ACTION__GET;
    request.topic = topic->id;
    struct admin_read call = {RPC_TOPIC_CONTROL, &request.base,
                              &weir__topic_control_reply__descriptor, &arena, NULL};
    struct weir_error error;
    enum weir_status status = admin_read(program->client, &call, program->timeout_ms, &error);
    const Weir__TopicControlReply *reply = call.reply;
    if (status == WEIR_OK && reply->topic != NULL && reply->topic->row != NULL) {
        (void)snprintf(topic->name, sizeof(topic->name), "%s", reply->topic->row->name);
    }
    return status == WEIR_OK || status == WEIR_NOT_FOUND ? EXIT_CODE_OK
                                                         : program_error(program, &error);
}

static int lost_topic_print(struct program *program, const Weir__TopicRecord *message,
                            uint64_t published_ms)
{
    const struct bytes body = bytes_of(message->message.data, message->message.len);
    if (!program->json) {
        (void)print_data(body);
        return putchar('\n') == EOF ? EXIT_CODE_FAILED : EXIT_CODE_OK;
    }
    struct json json = {0};
    json_object_begin(&json, NULL);
    json_text(&json, "message", body);
    json_string(&json, "subject", message->subject);
    json_string(&json, "group", message->group);
    json_number(&json, "published_ms", published_ms);
    json_object_end(&json);
    return program_print_json(program, &json);
}

/* `waiting` is the sequence number of a message in an entrance, and 0 for a record of a stream. A relay
 * deletes a message after it has put it, so the message may be in both. */
static int lost_topic_visit(const struct topics_scan *scan, struct bytes record,
                            uint64_t published_ms, uint64_t waiting)
{
    AUTO(arena_release) struct arena arena = {0};
    struct lost_topics *all = scan->all;
    const Weir__TopicRecord *message =
        record.size == 0 || record.data[0] != FORMAT_TOPIC
            ? NULL
            : weir__topic_record__unpack(IN_ARENA(&arena), record.size - 1, record.data + 1);
    if (message == NULL) {
        return program_fail(scan->program, WEIR_CORRUPT, "a record of a topic cannot be decoded");
    }
    if (message->kind != WEIR__TOPIC_RECORD__KIND__MESSAGE) {
        return EXIT_CODE_OK;
    }
    ARRAY_SEARCH(size_t, at, all->count, all->topics[at].id < message->topic);
    int code = EXIT_CODE_OK;
    if (at == all->count || all->topics[at].id != message->topic) {
        if (!ARRAY_ROOM(all->topics, all->count, all->capacity)) {
            return program_fail(scan->program, WEIR_NO_MEMORY, "out of memory");
        }
        memmove(&all->topics[at + 1], &all->topics[at], (all->count++ - at) * sizeof(*all->topics));
        all->topics[at] = (struct lost_topic){.id = message->topic};
        code = lost_topic_name(scan->program, &all->topics[at]);
    }
    if (waiting != 0 && waiting <= all->topics[at].relayed) {
        return code;
    }
    all->topics[at].relayed = waiting != 0 ? waiting : message->sequence_number;
    all->topics[at].messages++;
    return code == EXIT_CODE_OK && scan->printed != NULL &&
                   strcmp(scan->printed, all->topics[at].name) == 0
               ? lost_topic_print(scan->program, message, published_ms)
               : code;
}

static int lost_topics_read(const struct topics_scan *scan, struct weir_reader *reader)
{
    struct program *program = scan->program;
    uint64_t until_ms = clock_steady_ms() + program->timeout_ms;
    int code = EXIT_CODE_OK;
    for (bool is_over = false; !is_over && code == EXIT_CODE_OK;) {
        struct weir_records *got = NULL;
        struct weir_error error;
        if (weir_reader_get(reader, LOST_READ_MS, &got, &error) != WEIR_OK) {
            return program_error(program, &error);
        }
        for (size_t i = 0; i < got->count && code == EXIT_CODE_OK; i++) {
            const struct weir_read_record *record = &got->records[i];
            code = lost_topic_visit(scan, bytes_of(record->data, record->data_size),
                                    record->position.arrival_ms, 0);
        }
        is_over = got->ended || (got->at_tip && got->count == 0);
        until_ms = got->count > 0 ? clock_steady_ms() + program->timeout_ms : until_ms;
        weir_records_free(got);
        if (!is_over && clock_steady_ms() > until_ms) {
            return program_fail(program, WEIR_TIMEOUT, "a stream of topics cannot be read");
        }
    }
    return code;
}

int lost_topics_scan(struct program *program, const Weir__SiteLost__Stream *stream,
                     const char *printed, struct lost_topics *out)
{
    const struct topics_scan scan = {program, printed, out};
    int code = EXIT_CODE_OK;
    for (size_t i = 0; i < stream->n_shards && code == EXIT_CODE_OK; i++) {
        const Weir__SiteLost__Shard *shard = stream->shards[i];
        char number[WEIR_SEQUENCE_NUMBER_BYTES];
        weir_sequence_number(&(struct weir_position){.shard = shard->number,
                                                     .shard_created_s = shard->created_s,
                                                     .offset = shard->offset},
                             number);
        const struct weir_reader_options options = {
            .from = shard->offset > 0 ? WEIR_AT_SEQUENCE_NUMBER : WEIR_TRIM_HORIZON,
            .sequence_number = shard->offset > 0 ? number : NULL,
            .confirm_tip = true,
            .uncounted = true};
        struct weir_reader *reader = NULL;
        struct weir_error error;
        if (weir_reader_open(program->client, stream->name, shard->number, &options,
                             program->timeout_ms, &reader, &error) != WEIR_OK) {
            return program_error(program, &error);
        }
        code = lost_topics_read(&scan, reader);
        weir_reader_close(reader);
    }
    return code;
}

int lost_topics_add_waiting(struct program *program, const struct weir_queue_message *message,
                            const char *printed, struct lost_topics *out)
{
    return lost_topic_visit(&(struct topics_scan){program, printed, out},
                            bytes_of(message->body, message->body_size), message->sent_ms,
                            message->sequence_number);
}
