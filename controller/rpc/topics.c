/* TOPIC_CONTROL: changes become commands, the rest is read from the rows. */
#include "controller/rpc/topics.h"

#include "base/minmax.h"
#include "base/url.h"
#include "controller/active/keys/keys.h"
#include "controller/active/queues/queues.h"
#include "controller/context/lists.h"
#include "controller/context/rights.h"

enum { LIST_ROWS = 100, POSITION_BYTES = 16 };

static char nothing[] = "";

/* A reply under construction, in one read transaction. */
struct view {
    struct controller *c;
    struct arena arena;
    Weir__TopicControlReply reply;
    const char *missing; /* the text of a NOT_FOUND */
    Weir__TopicInfo *topics[TOPIC_PAGE_ROWS];
    Weir__SubscriptionInfo *subscriptions[TOPIC_PAGE_ROWS];
    Weir__TopicStream *streams[TOPIC_PAGE_ROWS];
    uint8_t position[POSITION_BYTES];
};

static void view_begin(struct view *v, struct controller *c)
{
    v->c = c;
    v->arena = (struct arena){0};
    v->missing = NULL;
    weir__topic_control_reply__init(&v->reply);
    v->reply.topics = v->topics;
    v->reply.subscriptions = v->subscriptions;
    v->reply.streams = v->streams;
    db_reads_begin(c->db);
}

static bool is_author(struct view *v, const struct session_call *call,
                      const Weir__SubscriptionRow *row)
{
    char source[NET_SOURCE_BYTES], principal[RIGHTS_ARN_BYTES];
    const struct rights_request by = rights_caller_of(v->c, call, source).by;
    rights_caller_arn(&by.caller, by.account, principal);
    return strcmp(principal, row->principal) == 0;
}

/* The query of a URL is a secret, except from its author and the topic's managers, as in the SNS API. */
static void hide_query(struct view *v, const struct session_call *call,
                       const Weir__SubscriptionInfo *info)
{
    if (info == NULL || strchr(info->row->endpoint, '?') == NULL) {
        return;
    }
    const struct access_resource topic =
        rights_resource(v->c, ARN_TOPIC, info->topic_name, &v->arena);
    if (call->caller.role != RPC_ROLE_USER || topic.topic == NULL ||
        !rights_probe(v->c, call, ACCESS_sns_Subscribe, topic) ||
        !(is_author(v, call, info->row) ||
          rights_probe(v->c, call, ACCESS_sns_SetTopicAttributes, topic))) {
        struct bytes shown = arena_format(&v->arena, "%s", url_shown(info->row->endpoint).text);
        info->row->endpoint = (char *)(uintptr_t)shown.data;
    }
}

static void view_end(struct view *v, struct session_call *call)
{
    db_reads_end(v->c->db);
    if (call->caller.role == RPC_ROLE_USER || call->caller.role == RPC_ROLE_CONSOLE) {
        if (v->reply.topic != NULL) {
            v->reply.topic->row->n_tags = 0; /* they have a permission of their own */
        }
        hide_query(v, call, v->reply.subscription);
        for (size_t i = 0; i < v->reply.n_subscriptions; i++) {
            hide_query(v, call, v->subscriptions[i]);
        }
    }
    if (v->arena.failed) {
        reply_no_memory(call);
    } else if (v->missing != NULL && db_error(v->c->db)->status == STATUS_OK) {
        session_reply_error(call, STATUS_NOT_FOUND, NULL, "%s", v->missing);
    } else {
        queues_reply(v->c, call, &v->reply.base);
    }
    arena_release(&v->arena);
}

/* ---- reads ---- */

static Weir__TopicInfo *topic_info(struct view *v, Weir__TopicRow *row)
{
    Weir__TopicInfo *info = arena_take(&v->arena, sizeof(*info));
    if (info != NULL) {
        weir__topic_info__init(info);
        info->row = row;
        db_topic_counts(v->c->db, row->id, info);
    }
    return info;
}

static Weir__SubscriptionInfo *subscription_info(struct view *v, const Weir__TopicRow *topic,
                                                 Weir__SubscriptionRow *row, bool with_status)
{
    Weir__SubscriptionInfo *info = arena_take(&v->arena, sizeof(*info));
    row->secret.len = 0;
    if (info != NULL) {
        weir__subscription_info__init(info);
        info->row = row;
        info->topic_name = topic->name;
    }
    if (info != NULL && with_status) {
        topics_subscription_status(v->c, topic, info);
    }
    return info;
}

static const Weir__TopicRow *add_topic(struct view *v, uint64_t id, const char *name)
{
    Weir__TopicRow *row = db_topic_find(v->c->db, id, name, &v->arena);
    v->reply.topic = row == NULL ? NULL : topic_info(v, row);
    v->missing = row == NULL ? COMMAND_NO_TOPIC : NULL;
    return row;
}

/* After a change it may have ended, and needs no status. */
static void add_subscription(struct view *v, const Weir__TopicRow *topic, ProtobufCBinaryData id,
                             bool after_change)
{
    Weir__SubscriptionRow *row =
        topic == NULL
            ? NULL
            : db_subscription_get(v->c->db, topic->id, bytes_of(id.data, id.len), &v->arena);
    if (row != NULL && (row->until == 0 || after_change)) {
        v->reply.subscription = subscription_info(v, topic, row, !after_change);
    } else {
        v->missing = COMMAND_NO_SUBSCRIPTION;
    }
}

static void add_stream(struct view *v, Weir__TopicStream *stream)
{
    if (stream != NULL && v->reply.n_streams < TOPIC_PAGE_ROWS) {
        topics_stream_status(v->c, stream);
        v->streams[v->reply.n_streams++] = stream;
    }
}

static void add_certificate(struct view *v)
{
    const Weir__TopicSigningKey *key = db_topic_key(v->c->db, 0, &v->arena);
    v->reply.certificate_id = key != NULL ? key->certificate->id : nothing;
}

static bool is_full(const struct view *v, const Weir__TopicControl *in)
{
    size_t count = v->reply.n_topics + v->reply.n_subscriptions;
    return count >= min_u64(in->limit == 0 ? LIST_ROWS : in->limit, TOPIC_PAGE_ROWS) ||
           (count > 0 && v->arena.taken > TOPIC_PAGE_BYTES);
}

static void list_topics(struct view *v, const struct session_call *call,
                        const Weir__TopicControl *in)
{
    bool lists_all = rights_list_all(v->c, call, ACCESS_sns_ListTopics), has_skipped = false;
    const char *after =
        in->after.len == 0
            ? ""
            : (const char *)arena_copy(&v->arena, bytes_of(in->after.data, in->after.len)).data;
    for (Weir__TopicRow *row; after != NULL; after = row->name) {
        row = db_topic_next(v->c->db, in->name, after, &v->arena);
        if (row == NULL || strncmp(row->name, in->name, strlen(in->name)) != 0) {
            return;
        }
        if (is_full(v, in) || (has_skipped && v->arena.taken > TOPIC_PAGE_BYTES)) {
            v->reply.next =
                (ProtobufCBinaryData){.len = strlen(after), .data = (uint8_t *)(uintptr_t)after};
            return;
        }
        if (!lists_all && !rights_list_one(v->c, call, access_topic(row->name, row, NULL))) {
            has_skipped = true;
            continue;
        }
        row->n_tags = 0;
        row->settings->policy = nothing;
        v->topics[v->reply.n_topics++] = topic_info(v, row);
    }
}

/* False: the page is full. A position is a topic's id and a fingerprint. */
static bool list_of_topic(struct view *v, const Weir__TopicControl *in, const Weir__TopicRow *topic,
                          uint64_t from)
{
    for (Weir__SubscriptionRow *row;
         topic != NULL &&
         (row = db_subscription_seek(v->c->db, topic->id, from, &v->arena)) != NULL;
         from = row->fingerprint + 1) {
        if (is_full(v, in)) {
            put_u64(v->position, topic->id);
            put_u64(v->position + 8, row->fingerprint);
            v->reply.next = (ProtobufCBinaryData){.len = POSITION_BYTES, .data = v->position};
            return false;
        }
        if (!in->with_status && in->action != WEIR__TOPIC_CONTROL__ACTION__EXPORT) {
            row->settings->filter_policy = nothing;
        }
        v->subscriptions[v->reply.n_subscriptions++] =
            subscription_info(v, topic, row, in->with_status);
    }
    return true;
}

static void list_subscriptions(struct view *v, const Weir__TopicControl *in)
{
    uint64_t id = in->after.len == 0 ? 0 : get_u64(in->after.data);
    uint64_t from = in->after.len == 0 ? 0 : get_u64(in->after.data + 8);
    if (in->topic != 0 || in->name[0] != '\0') {
        (void)list_of_topic(v, in, add_topic(v, in->topic, in->name), from);
        return;
    }
    const Weir__TopicRow *topic = db_topic_find(v->c->db, id, "", &v->arena);
    while (list_of_topic(v, in, topic, from) &&
           (topic = db_topic_next_subscribed(v->c->db, id, &v->arena)) != NULL) {
        id = topic->id;
        from = 0;
    }
}

static bool lists_subscriptions(const Weir__TopicControl *in)
{
    return in->action == WEIR__TOPIC_CONTROL__ACTION__LIST_SUBSCRIPTIONS ||
           in->action == WEIR__TOPIC_CONTROL__ACTION__EXPORT;
}

static void read_rows(struct view *v, const struct session_call *call, const Weir__TopicControl *in)
{
    struct db *db = v->c->db;
    if (in->action == WEIR__TOPIC_CONTROL__ACTION__GET) {
        const Weir__TopicRow *topic = add_topic(v, in->topic, in->name);
        for (size_t i = 0; topic != NULL && i < topic->n_places; i++) {
            add_stream(v, db_topic_stream_get(db, topic->places[i]->stream, &v->arena));
        }
    } else if (in->action == WEIR__TOPIC_CONTROL__ACTION__LIST) {
        list_topics(v, call, in);
    } else if (in->action == WEIR__TOPIC_CONTROL__ACTION__GET_SUBSCRIPTION) {
        add_subscription(v, add_topic(v, in->topic, in->name),
                         in->subscription != NULL ? in->subscription->id : (ProtobufCBinaryData){0},
                         false);
    } else if (lists_subscriptions(in)) {
        list_subscriptions(v, in);
    } else {
        for (Weir__TopicStream *s = db_topic_stream_seek(db, 0, &v->arena); s != NULL;
             s = db_topic_stream_seek(db, s->stream + 1, &v->arena)) {
            add_stream(v, s);
        }
        add_certificate(v);
    }
}

/* ---- changes ---- */

static void reply_change(struct controller *c, struct session_call *call,
                         const Weir__QueueResult *result)
{
    struct view v;
    view_begin(&v, c);
    v.reply.existed = result->existed;
    if (result->imported != NULL) {
        v.reply.imported = result->imported;
    } else if (result->subscription.len > 0) {
        add_subscription(&v, add_topic(&v, result->topic, ""), result->subscription, true);
    } else if (result->topic != 0) {
        (void)add_topic(&v, result->topic, "");
        topics_ensure_key(c);
    } else {
        add_certificate(&v);
    }
    view_end(&v, call);
}

void topics_acknowledge(struct controller *c, struct session_call *call, struct bytes body)
{
    queues_await_brokers(c, call, body, reply_change);
}

static void change(struct controller *c, struct session_call *call, Weir__TopicControl control)
{
    struct new_subscription subscription;
    Weir__CmdTopic topic = WEIR__CMD_TOPIC__INIT;
    Weir__CmdQueue queue = WEIR__CMD_QUEUE__INIT;
    topic.control = &control;
    queue.topic = &topic;
    queues_prepare(c, &queue);
    enum status status = STATUS_OK;
    if (control.action == WEIR__TOPIC_CONTROL__ACTION__SUBSCRIBE && control.subscription != NULL) {
        status = topics_prepare_subscription(c, control.subscription, false, &subscription);
        control.subscription = &subscription.row;
    }
    if (status != STATUS_OK) {
        session_reply_error(call, status, NULL, "%s",
                            status == STATUS_INVALID ? "Endpoint: the password is too long"
                                                     : status_text(status));
        return;
    }
    Weir__Command command = COMMAND(QUEUE, queue, &queue);
    command.request = control.request;
    /* Among a million subscriptions, each index of a new row has its own page. A full entry must
     * apply well within the election timeout. */
    enum { CHANGES_PER_ENTRY = 200 };
    command_for_call(c, call, &command, PIPELINE_ENTRY_WEIGHT_MAX / CHANGES_PER_ENTRY,
                     topics_acknowledge);
}

static enum status check(const Weir__TopicControl *in, struct error *error)
{
    const ProtobufCMessageDescriptor *settings = in->subscription != NULL
                                                     ? &weir__subscription_settings__descriptor
                                                     : &weir__topic_settings__descriptor;
    uint32_t unknown = in->given >> (settings->n_fields + 1);
    if (in->action == WEIR__TOPIC_CONTROL__ACTION__NONE || unknown != 0 ||
        protobuf_c_enum_descriptor_get_value(&weir__topic_control__action__descriptor,
                                             (int)in->action) == NULL) {
        return error_set(error, STATUS_UNSUPPORTED, "the controllers do not know this request yet");
    }
    if (lists_subscriptions(in) && in->after.len != 0 && in->after.len != POSITION_BYTES) {
        return error_set(error, STATUS_INVALID, "NextToken");
    }
    return STATUS_OK;
}

void handle_topic_control(struct controller *c, struct session_call *call, Weir__TopicControl *in)
{
    struct error error;
    bool imports = in->action == WEIR__TOPIC_CONTROL__ACTION__IMPORT;
    if (check(in, &error) != STATUS_OK) {
        session_reply_error(call, error.status, NULL, "%s", error.text);
    } else if (in->action >= WEIR__TOPIC_CONTROL__ACTION__GET && !imports) {
        struct view v;
        view_begin(&v, c);
        read_rows(&v, call, in);
        view_end(&v, call);
    } else if (!has_cluster_key(c, call) || sealing_refuses(c, call)) {
        return;
    } else if (in->action == WEIR__TOPIC_CONTROL__ACTION__ROTATE_KEY) {
        topics_rotate_key(c, call, in->request);
    } else if (imports) {
        topics_import(c, call, in);
    } else {
        change(c, call, *in);
    }
}
