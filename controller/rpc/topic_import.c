/* Adds many confirmed subscriptions by one command. The operator's weirctl has validated their
 * endpoints and policies, as a broker does for Subscribe. */
#include "base/cleanup.h"
#include "controller/active/queues/queues.h"
#include "controller/rpc/topics.h"
#include "proto/schema/in_arena.h"

/* The others are sent with the cluster's authority, and nothing here decides about their targets. */
static bool is_plain_url(const Weir__SubscriptionRow *row)
{
    return (row->protocol == WEIR__SUBSCRIPTION_ROW__PROTOCOL__HTTP ||
            row->protocol == WEIR__SUBSCRIPTION_ROW__PROTOCOL__HTTPS) &&
           row->settings->dead_letter_queue[0] == '\0';
}

/* Keeps only what the caller may choose, and adds what the active controller chooses. */
static enum status prepare_row(const struct controller *c, const struct session_call *call,
                               Weir__SubscriptionRow *row, struct arena *arena, struct error *error)
{
    if (row->settings == NULL || row->settings->replay_from_ms != 0 ||
        (unsigned)row->protocol > WEIR__SUBSCRIPTION_ROW__PROTOCOL__KINESIS) {
        return error_set(error, STATUS_INVALID, "the subscription is malformed");
    }
    if (call->caller.role != RPC_ROLE_ADMIN && !is_plain_url(row)) {
        return error_set(error, STATUS_DENIED,
                         "without an admin certificate, only URLs without a RedrivePolicy can be "
                         "imported");
    }
    Weir__SubscriptionRow given = WEIR__SUBSCRIPTION_ROW__INIT;
    struct new_subscription made;
    given.protocol = row->protocol;
    given.endpoint = row->endpoint;
    given.secret = row->secret;
    given.settings = row->settings;
    given.authenticated = row->authenticated;
    given.may_send = row->may_send;
    enum status status = topics_prepare_subscription(c, &given, true, &made);
    if (status != STATUS_OK) {
        return error_set(error, status, "its password cannot be sealed");
    }
    uint8_t *kept = arena_take_bytes(arena, sizeof(made.id) + made.row.secret.len);
    if (kept == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    *row = made.row;
    row->id.data = memcpy(kept, made.id, sizeof(made.id));
    row->secret.data = memcpy(kept + sizeof(made.id), made.sealed, row->secret.len);
    return STATUS_OK;
}

/* False: it has replied. */
static bool prepare_import(struct controller *c, struct session_call *call, const char *name,
                           Weir__TopicImport *bulk, struct arena *arena)
{
    const Weir__TopicRow *topic = db_topic_find(c->db, 0, name, arena);
    const char *public_url = c->options.topics.public_url;
    if (topic == NULL) {
        session_reply_error(call, STATUS_NOT_FOUND, NULL, COMMAND_NO_TOPIC);
        return false;
    }
    if (bulk->base_url[0] == '\0' && (public_url == NULL || public_url[0] == '\0')) {
        session_reply_error(call, STATUS_INVALID, NULL,
                            "the links in notifications need the URL of the SNS API: give "
                            "--endpoint-url, or set public-url in the controllers' configuration");
        return false;
    }
    bulk->topic = topic->id;
    for (size_t i = 0; i < bulk->n_rows; i++) {
        struct error error;
        if (prepare_row(c, call, bulk->rows[i], arena, &error) != STATUS_OK) {
            session_reply_error(call, error.status, NULL, "line %u: %s", bulk->lines[i],
                                error.text);
            return false;
        }
    }
    return true;
}

void topics_import(struct controller *c, struct session_call *call, const Weir__TopicControl *in)
{
    AUTO(arena_release) struct arena arena = {0};
    Weir__CmdTopic topic = WEIR__CMD_TOPIC__INIT;
    Weir__CmdQueue queue = WEIR__CMD_QUEUE__INIT;
    topic.bulk = weir__topic_import__unpack(IN_ARENA(&arena), in->bulk.len, in->bulk.data);
    if (topic.bulk == NULL || topic.bulk->n_rows > TOPIC_PAGE_ROWS ||
        topic.bulk->n_lines != topic.bulk->n_rows) {
        reply_malformed(call);
    } else if (prepare_import(c, call, in->name, topic.bulk, &arena)) {
        queue.topic = &topic;
        queues_prepare(c, &queue);
        Weir__Command command = COMMAND(QUEUE, queue, &queue);
        command.request = in->request;
        command_for_call(c, call, &command,
                         PIPELINE_ENTRY_WEIGHT_MAX / TOPIC_PAGE_ROWS * (uint32_t)topic.bulk->n_rows,
                         topics_acknowledge);
    }
}
