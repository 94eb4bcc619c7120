/* Queues. */
#include <string.h>

#include "apps/cli/common/values.h"
#include "apps/cli/queue/queue.h"
#include "apps/cli/setup/kinds.h"
#include "client/admin/admin.h"
#include "proto/schema/queue_rows.pb-c.h"

enum {
    OF_PLAIN = 1 << WEIR_QUEUE_STANDARD | 1 << WEIR_QUEUE_FIFO,
    OF_FIFO = 1 << WEIR_QUEUE_FIFO,
    OF_ALL = OF_PLAIN | 1 << WEIR_QUEUE_OVER_STREAM,
    OVER_STREAM_RECEIVES = 6
};

/* As `queue create` has them. */
static const struct queue_key {
    const char *name, *fallback;
    unsigned kinds;
    enum { AS_SECONDS, AS_SIZE, AS_NUMBER, AS_SWITCH, AS_SCOPE, AS_NAME } type;
    size_t offset;
} queue_keys[] = {
#define FIELD(name) offsetof(struct weir_queue_settings, name)
    {"visibility", "30s", OF_ALL, AS_SECONDS, FIELD(visibility_s)},
    {"retention", "4d", OF_PLAIN, AS_SECONDS, FIELD(retention_s)},
    {"delay", "0s", OF_PLAIN, AS_SECONDS, FIELD(delay_s)},
    {"delay-max", "15m", OF_PLAIN, AS_SECONDS, FIELD(delay_max_s)},
    {"wait", "0s", OF_ALL, AS_SECONDS, FIELD(wait_s)},
    {"max-size", "1MiB", OF_PLAIN, AS_SIZE, FIELD(max_message_bytes)},
    {"dead-letter", "none", OF_PLAIN, AS_NAME, FIELD(dead_letter_queue)},
    {"receives", "0", OF_ALL, AS_NUMBER, FIELD(max_receives)},
    {"keep", "1h", OF_PLAIN, AS_SECONDS, FIELD(keep_s)},
    {"content-deduplication", "off", OF_FIFO, AS_SWITCH, FIELD(content_deduplication)},
    {"deduplication-scope", "queue", OF_FIFO, AS_SCOPE, FIELD(deduplicate_by_group)},
    {"key", "none", OF_PLAIN, AS_NAME, FIELD(key)},
#undef FIELD
    {0}};

static const char *queue_value(struct setup *setup, const struct queue_key *key,
                               const struct weir_queue_settings *settings)
{
    const void *field = (const char *)settings + key->offset;
    switch (key->type) {
    case AS_SECONDS:
        return setup_duration(setup, *(const uint32_t *)field * UINT64_C(1000));
    case AS_SIZE:
        return setup_size(setup, *(const uint32_t *)field);
    case AS_NUMBER:
        return setup_format(setup, "%u", *(const uint32_t *)field);
    case AS_SWITCH:
        return *(const bool *)field ? "on" : "off";
    case AS_SCOPE:
        return *(const bool *)field ? "group" : "queue";
    case AS_NAME:
        break;
    }
    return **(const char *const *)field == '\0' ? "none" : *(const char *const *)field;
}

/* Of the file's queue, only the keys that it has come from `settings`. */
static void put_queue_settings(struct setup *setup, struct setup_resource *queue,
                               const struct weir_queue_settings *settings)
{
    enum weir_queue_kind kind = weir_queue_kind_of(queue->name);
    for (const struct queue_key *key = queue_keys; key->name != NULL; key++) {
        bool is_given = setup_get(queue, key->name) != NULL;
        const char *fallback = kind == WEIR_QUEUE_OVER_STREAM && key->type == AS_NUMBER
                                   ? setup_format(setup, "%d", OVER_STREAM_RECEIVES)
                                   : key->fallback;
        if ((key->kinds >> kind & 1) != 0) {
            setup_put(setup, queue, key->name,
                      is_given || queue->line == 0 ? queue_value(setup, key, settings) : fallback,
                      fallback);
        } else if (is_given) {
            setup_mistake(setup, queue, key->name, "%s is %s", key->name,
                          key->kinds == OF_FIFO
                              ? "only for a FIFO queue, whose name ends with .fifo"
                              : "not for a queue over a stream");
        }
    }
}

static enum weir_status list_queues(struct setup *setup, const struct setup_resource *parent,
                                    struct weir_error *error)
{
    struct weir_queue_request request = {.action = WEIR_QUEUE_LIST, .after = ""};
    enum weir_status status;
    (void)parent;
    do {
        struct weir_queues *page = NULL;
        status = weir_queue_admin(setup->program->client, &request, setup->program->timeout_ms,
                                  &page, error);
        for (size_t i = 0; status == WEIR_OK && i < page->count; i++) {
            struct weir_queue_settings *row = setup_take(setup, sizeof(*row));
            *row = page->queues[i].settings;
            row->dead_letter_queue = setup_text(setup, bytes_of_string(row->dead_letter_queue));
            row->key = setup_text(setup, bytes_of_string(row->key));
            row->policy = NULL;
            (void)setup_add_found(setup, SETUP_QUEUES, page->queues[i].name, row);
        }
        request.after = status == WEIR_OK ? setup_text(setup, bytes_of_string(page->next)) : "";
        weir_queues_free(page);
    } while (request.after[0] != '\0');
    return status;
}

/* A listing has no policies and tags, which have permissions of their own. */
static void show_queue(struct setup *setup, struct setup_resource *found)
{
    Weir__QueueControl request = WEIR__QUEUE_CONTROL__INIT;
    request.action = WEIR__QUEUE_CONTROL__ACTION__GET;
    request.name = admin_text(found->name);
    struct admin_read read = {RPC_QUEUE_CONTROL, &request.base,
                              &weir__queue_control_reply__descriptor, &setup->arena, NULL};
    struct weir_error error;
    if (admin_read(setup->program->client, &read, setup->program->timeout_ms, &error) != WEIR_OK) {
        setup_fail(setup, found, &error);
        return;
    }
    const Weir__QueueRow *row = ((const Weir__QueueControlReply *)read.reply)->row;
    put_queue_settings(setup, found, found->row);
    setup_put(setup, found, "from",
              row->start == WEIR__QUEUE_ROW__START__TRIM_HORIZON ? "trim-horizon" : NULL, NULL);
    setup_put(setup, found, "policy",
              setup_json(setup, bytes_of_string(row->settings->policy), NULL), NULL);
    setup_show_tags(setup, found, row->tags, row->n_tags);
}

static void require_queues_stream(struct setup *setup, struct setup_resource *queue)
{
    size_t size = strcspn(queue->name, "/");
    if (queue->name[size] != '\0') {
        setup_require(setup, queue, NULL, SETUP_STREAMS,
                      setup_text(setup, bytes_of(queue->name, size)));
    }
}

static void check_queue_settings(struct setup *setup, struct setup_resource *wanted)
{
    struct program program;
    struct weir_queue_settings settings = {0};
    struct values values = {.program = &program};
    const char *slash = strchr(wanted->name, '/');
    if (!setup_parse_creation(setup, wanted, &(struct setup_step){0}, &program)) {
        return;
    }
    queue_read_settings(&values, wanted->name, &settings);
    values_require(&values, program.from == NULL || slash != NULL,
                   "--from applies only to a queue over a stream, STREAM/NAME");
    if (values.error.status != STATUS_OK) {
        setup_mistake(setup, wanted, NULL, "%s", values.error.text);
        return;
    }
    put_queue_settings(setup, wanted, &settings);
    setup_check_policies(setup, wanted, "policy", IAM_RESOURCE);
    require_queues_stream(setup, wanted);
}

/* The words are the queue, a tag's key and, unless it is removed, its value. */
static int tag_queue(struct program *program, const struct setup_step *step)
{
    Weir__Tag tag = WEIR__TAG__INIT, *tags = &tag;
    Weir__QueueControl body = WEIR__QUEUE_CONTROL__INIT;
    tag.key = admin_text(step->words[1]);
    tag.value = admin_text(step->words[2]);
    body.action = WEIR__QUEUE_CONTROL__ACTION__TAG;
    body.name = admin_text(step->words[0]);
    body.tags = &tags;
    body.n_tags = step->words[2] != NULL;
    body.untag = &tag.key;
    body.n_untag = step->words[2] == NULL;
    const struct admin_question question = {
        .method = RPC_QUEUE_CONTROL, .body = &body.base, .changes = true};
    struct weir_error error;
    return admin_ask(program->client, &question, ADMIN_WAIT(program->timeout_ms, NULL, &error)) ==
                   WEIR_OK
               ? EXIT_CODE_OK
               : program_error(program, &error);
}

static int set_queue_policy(struct program *program, const struct setup_step *step)
{
    const struct weir_queue_request request = {
        .action = WEIR_QUEUE_SET,
        .name = step->words[0],
        .settings = {.given = WEIR_QUEUE_SET_POLICY, .policy = step->words[1]}};
    return queue_admin(program, &request, NULL);
}

bool setup_becomes_shorter(const struct setup_change *change)
{
    uint64_t before = 0, after = 0;
    struct error why;
    return change != NULL && change->before != NULL &&
           args_delay(change->before, "", UINT64_MAX, &before, &why) == STATUS_OK &&
           args_delay(change->after, "", UINT64_MAX, &after, &why) == STATUS_OK && after < before;
}

static void change_queue(struct setup *setup, struct setup_resource *wanted)
{
    struct setup_step *step = setup_add_command(setup, wanted);
    const char *dead_letter = setup_get(wanted, "dead-letter");
    bool moves = setup_changed(wanted, "dead-letter") != NULL;
    if (wanted->found != NULL && dead_letter != NULL &&
        moves != (setup_changed(wanted, "receives") != NULL)) {
        const char *other = moves ? "receives" : "dead-letter"; /* they are given together */
        setup_option(setup, step, other, setup_get(wanted, other));
    }
    for (const struct queue_loss *loss = queue_losses; loss->name != NULL; loss++) {
        if (setup_becomes_shorter(setup_changed(wanted, loss->name))) {
            setup_lose(setup, wanted, loss->what);
        }
    }
    SETUP_EACH(const struct setup_change, change, wanted->changes)
    {
        if (strcmp(change->key, "policy") == 0) {
            setup_step(setup, wanted, NULL, wanted->name, change->after, NULL)->call =
                set_queue_policy;
        } else if (strcmp(change->key, "tags") == 0) {
            setup_step(setup, wanted, NULL, wanted->name, change->member, change->after, NULL)
                ->call = tag_queue;
        }
    }
}

const struct setup_kind setup_queues = {
    "queues",
    "queue",
    "queue create",
    "queue update",
    "queue delete",
    "its messages",
    (const struct setup_key[]){{"from", .use = USE_AT_CREATION},
                               {"dead-letter", .refers = SETUP_QUEUES},
                               {"key", .refers = SETUP_KEYS},
                               {"policy", .shape = SHAPE_JSON},
                               {"tags", .shape = SHAPE_MAP},
                               {0}},
    .list = list_queues,
    .show = show_queue,
    .check_name = setup_check_name,
    .check = check_queue_settings,
    .change = change_queue};
