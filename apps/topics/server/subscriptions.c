/* The topics that a slice has loaded, and all versions of their subscriptions. Pages of a load and
 * changes from the feed are merged in any order, since a version changes only by getting its end. */
#include <stdio.h>
#include <stdlib.h>

#include "apps/topics/server/internal.h"
#include "base/hash.h"
#include "base/minmax.h"
#include "base/trace.h"

enum {
    LOADS_MAX = 32,
    QUICK_PAGE_BYTES = 16 * 1024, /* the policies of a larger page are compiled off the loop */
    IDLE_MS = 3600 * 1000,        /* an unused topic is forgotten after it, */
    IDLE_TIGHT_MS = 60 * 1000,    /* or after this when subscriptions take half of the memory */
    SUBSCRIPTION_BYTES = 256,     /* a typical one */
};

struct topic_load {
    struct topics *topics;
    struct topic *topic; /* NULL: nobody waits any more */
    struct cluster_call call;
    Weir__TopicLoad request;
    Weir__TopicLoadReply *page;
    uv_work_t work;
    struct filter **filters; /* by row of the page; it or any of them may be NULL */
    uint8_t after[];
};

/* ---- subscriptions ---- */

static uint64_t key_of(const uint8_t *id)
{
    return get_u64(id) ^ idmap_mix(get_u64(id + sizeof(uint64_t)));
}

struct subscription *subscription_find(const struct topic *topic, ProtobufCBinaryData id)
{
    struct idmap_node *node =
        id.len == SUBSCRIPTION_ID_BYTES ? idmap_find(&topic->subscriptions, key_of(id.data)) : NULL;
    return node == NULL ? NULL : CONTAINER_OF(node, struct subscription, node);
}

const struct version *subscription_at(const struct subscription *subscription, uint64_t revision)
{
    const struct version *version = subscription->versions;
    while (version != NULL && !fanout_version_covers(version->since, version->until, revision)) {
        version = version->older;
    }
    return version;
}

const char *version_text(const struct version *version, enum version_text which)
{
    const char *text = version->texts;
    for (unsigned i = 0; i < which; i++) {
        text += strlen(text) + 1;
    }
    return text;
}

const char *subscription_region(const struct subscription *subscription)
{
    const char *region = version_text(subscription->versions, TEXT_REGION);
    return region[0] != '\0' ? region : subscription->topic->slice->topics->setup->region;
}

void subscription_arns(const struct subscription *subscription, struct arns *out)
{
    const struct topic *topic = subscription->topic;
    char id[UUID_TEXT_BYTES];
    uuid_write(subscription->id, id);
    (void)snprintf(out->topic, sizeof(out->topic), "arn:aws:sns:%s:%s:%s",
                   subscription_region(subscription), topic->slice->topics->setup->account,
                   topic->name);
    (void)snprintf(out->subscription, sizeof(out->subscription), "%s:%s", out->topic, id);
}

const char *arn_name(const char *arn)
{
    const char *name = arn + strlen(arn);
    while (name > arn && name[-1] != ':' && name[-1] != '/') {
        name--;
    }
    return name;
}

static struct version *new_version(const Weir__SubscriptionRow *row)
{
    const Weir__SubscriptionSettings *settings = row->settings;
    const char *secret = row->secret.len == 0 ? "" : (const char *)row->secret.data;
    const struct bytes texts[TEXT_COUNT] = {
        [TEXT_ENDPOINT] = bytes_of_string(row->endpoint),
        [TEXT_REGION] = bytes_of_string(row->region),
        [TEXT_BASE_URL] = bytes_of_string(row->base_url),
        [TEXT_SECRET] = bytes_of(secret, strnlen(secret, row->secret.len)),
        [TEXT_DEAD_LETTER_QUEUE] = bytes_of_string(settings->dead_letter_queue),
        [TEXT_DELIVERY_POLICY] = bytes_of_string(settings->delivery_policy),
        [TEXT_FILTER_POLICY] = bytes_of_string(settings->filter_policy)};
    size_t size = offsetof(struct version, texts);
    for (size_t i = 0; i < TEXT_COUNT; i++) {
        size += texts[i].size + 1;
    }
    struct version *version = calloc(1, size);
    if (version == NULL) {
        return NULL;
    }
    *version = (struct version){.since = row->since,
                                .replay = row->replay,
                                .is_pending = row->pending,
                                .is_raw = settings->raw,
                                .filters_body = settings->filter_body,
                                .drops_undelivered = settings->drop_undelivered,
                                .may_send = row->may_send,
                                .may_send_dead_letters = settings->may_send_dead_letters};
    for (size_t i = 0, at = 0; i < TEXT_COUNT; at += texts[i++].size + 1) {
        memcpy(version->texts + at, texts[i].data, texts[i].size);
    }
    return version;
}

static void free_version(struct topic *topic, struct version **link)
{
    struct version *version = *link;
    *link = version->older;
    if (!version->is_pending) {
        filter_index_remove(topic->index, &version->member);
    }
    topic->closed_versions -= version->until != 0;
    topic->receivers -= version->until == 0 && !version->is_pending;
    free(version);
}

static void free_subscription(struct subscription *subscription)
{
    struct topic *topic = subscription->topic;
    CHECK(subscription->sources == NULL);
    while (subscription->versions != NULL) {
        free_version(topic, &subscription->versions);
    }
    idmap_remove(&topic->subscriptions, &subscription->node);
    topic->slice->topics->stats.subscriptions--;
    free(subscription);
}

/* All sessions of a role, "...:assumed-role/ROLE/SESSION", are one owner. */
static uint32_t owner_of(const char *principal)
{
    const char *name = strchr(principal, '/');
    const char *session = name != NULL ? strchr(name + 1, '/') : NULL;
    return (uint32_t)hash_name(
        bytes_of(principal, session != NULL ? (size_t)(session - principal) : strlen(principal)));
}

static struct subscription *add_subscription(struct topic *topic, const Weir__SubscriptionRow *row)
{
    struct subscription *subscription = malloc(sizeof(*subscription));
    if (subscription == NULL) {
        return NULL;
    }
    *subscription = (struct subscription){.node.key = key_of(row->id.data),
                                          .topic = topic,
                                          .owner = owner_of(row->principal),
                                          .protocol = (uint8_t)row->protocol};
    memcpy(subscription->id, row->id.data, SUBSCRIPTION_ID_BYTES);
    if (!idmap_add(&topic->subscriptions, &subscription->node)) {
        free(subscription);
        return NULL;
    }
    topic->slice->topics->stats.subscriptions++;
    return subscription;
}

static enum filter_scope scope_of(const Weir__SubscriptionSettings *settings)
{
    return settings->filter_body ? FILTER_ON_BODY : FILTER_ON_ATTRIBUTES;
}

/* Takes *compiled if there is one. */
static enum status index_version(struct topic *topic, struct version *version,
                                 const Weir__SubscriptionSettings *settings,
                                 struct filter **compiled, struct error *error)
{
    if (compiled == NULL || *compiled == NULL) {
        return filter_index_add(topic->index, &version->member,
                                bytes_of_string(settings->filter_policy), scope_of(settings),
                                error);
    }
    struct filter *filter = *compiled;
    *compiled = NULL;
    return filter_index_adopt(topic->index, &version->member, filter, error);
}

static bool add_version(struct subscription *subscription, struct version **link,
                        const Weir__SubscriptionRow *row, struct filter **compiled)
{
    struct version *version = new_version(row);
    struct error error = {0};
    if (version == NULL) {
        return false;
    }
    if (!row->pending &&
        index_version(subscription->topic, version, row->settings, compiled, &error) != STATUS_OK) {
        trace(TRACE_ERROR, "topics", "cannot load a filter policy: %s", error.text);
        free(version);
        return false;
    }
    version->subscription = subscription;
    version->older = *link;
    *link = version;
    subscription->topic->receivers += !row->pending;
    return true;
}

static bool take_subscription(struct topic *topic, const Weir__SubscriptionRow *row,
                              struct filter **compiled)
{
    if (row->id.len != SUBSCRIPTION_ID_BYTES || row->settings == NULL) {
        return false;
    }
    struct subscription *subscription = subscription_find(topic, row->id);
    subscription = subscription != NULL ? subscription : add_subscription(topic, row);
    if (subscription == NULL) {
        return false;
    }
    struct version **link = &subscription->versions;
    while (*link != NULL && (*link)->since > row->since) {
        link = &(*link)->older;
    }
    if ((*link == NULL || (*link)->since != row->since) &&
        !add_version(subscription, link, row, compiled)) {
        if (subscription->versions == NULL) {
            free_subscription(subscription);
        }
        return false;
    }
    if ((*link)->until == 0 && row->until != 0) {
        (*link)->until = row->until;
        (*link)->is_unsubscribed = row->unsubscribed;
        (*link)->expires_s = (uint32_t)(row->expires_ms / 1000);
        topic->closed_versions++;
        topic->receivers -= !row->pending;
    }
    counts_note_change(subscription, max_u64(row->since, row->until));
    return true;
}

/* ---- topics ---- */

static struct topic *find_topic(const struct slice *slice, uint64_t id)
{
    struct idmap_node *node = idmap_find(&slice->loaded, id);
    return node == NULL ? NULL : CONTAINER_OF(node, struct topic, node);
}

static bool replace_text(char **text, const char *with)
{
    char *copy = strdup(with);
    if (copy != NULL) {
        free(*text);
        *text = copy;
    }
    return copy != NULL;
}

static bool take_topic(struct topic *topic, const Weir__TopicRow *row)
{
    static const Weir__TopicSettings defaults = WEIR__TOPIC_SETTINGS__INIT;
    const Weir__TopicSettings *settings = row->settings != NULL ? row->settings : &defaults;
    if (row->version < topic->version) {
        return true;
    }
    topic->version = row->version;
    topic->is_fifo |= row->entrance != 0;
    topic->is_deleted = row->deleted_ms != 0;
    topic->signature_version = settings->signature_version;
    topic->signs_for_queues = !settings->unsigned_for_queues;
    return replace_text(&topic->delivery_policy, settings->delivery_policy) &&
           replace_text(&topic->name, row->name);
}

/* It is loaded again, over what it has, when it is next needed. */
static void invalidate(struct topic *topic)
{
    if (topic->load != NULL) {
        topic->load->topic = NULL;
        topic->load = NULL;
    }
    topic->is_loaded = false;
    topic->version = 0;
}

static void free_topic(struct topic *topic)
{
    CHECK(topic->users == 0);
    counts_flush(topic);
    invalidate(topic);
    IDMAP_FOR_EACH (node, &topic->subscriptions) {
        free_subscription(CONTAINER_OF(node, struct subscription, node));
    }
    idmap_remove(&topic->slice->loaded, &topic->node);
    filter_index_free(topic->index);
    free(topic->recent.items);
    free(topic->name);
    free(topic->delivery_policy);
    free(topic);
}

static void load_page(struct topic *topic, ProtobufCBinaryData after);

static void take_page(struct topic *topic, const Weir__TopicLoadReply *page,
                      struct filter **filters)
{
    bool is_good = page->topic != NULL && take_topic(topic, page->topic);
    for (size_t i = 0; is_good && i < page->n_subscriptions; i++) {
        is_good =
            take_subscription(topic, page->subscriptions[i], filters != NULL ? &filters[i] : NULL);
    }
    if (is_good && page->next.len > 0) {
        load_page(topic, page->next);
    } else {
        topic->is_loaded = is_good;
    }
}

static void end_load(struct topic_load *load)
{
    struct topic *topic = load->topic;
    load->topics->loads--;
    if (topic != NULL) {
        topic->load = NULL;
        topic->retry_ms = net_now_ms(load->topics->loop) + TOPICS_RETRY_MS;
        if (load->page != NULL) {
            take_page(topic, load->page, load->filters);
        }
        slice_wake(topic->slice);
    }
    for (size_t i = 0;
         load->page != NULL && load->filters != NULL && i < load->page->n_subscriptions; i++) {
        filter_free(load->filters[i]);
    }
    free((void *)load->filters);
    weir__topic_load_reply__free_unpacked(load->page, NULL);
    free(load);
}

/* On a thread of the pool. What fails here is tried again on the loop, which reports it. */
static void compile_page(uv_work_t *work)
{
    struct topic_load *load = CONTAINER_OF(work, struct topic_load, work);
    load->filters =
        (struct filter **)calloc(load->page->n_subscriptions + 1, sizeof(struct filter *));
    for (size_t i = 0; load->filters != NULL && i < load->page->n_subscriptions; i++) {
        const Weir__SubscriptionSettings *settings = load->page->subscriptions[i]->settings;
        struct filter *filter = NULL;
        struct error error;
        if (settings != NULL && filter_compile(bytes_of_string(settings->filter_policy),
                                               scope_of(settings), &filter, &error) == STATUS_OK) {
            load->filters[i] = filter;
        }
    }
}

static void on_compiled(uv_work_t *work, int result)
{
    (void)result;
    end_load(CONTAINER_OF(work, struct topic_load, work));
}

static void on_page(struct cluster_call *call, const struct cluster_reply *reply)
{
    struct topic_load *load = CONTAINER_OF(call, struct topic_load, call);
    if (load->topic == NULL) {
        end_load(load);
        return;
    }
    if (reply->status == STATUS_OK) {
        load->page = weir__topic_load_reply__unpack(NULL, reply->body.size, reply->body.data);
    } else if (reply->status == STATUS_NOT_FOUND) {
        load->topic->is_loaded = true; /* if it is newer than our revision, the feed brings it */
    } else if (topics_may_log(load->topics)) {
        trace(TRACE_WARNING, "topics", "cannot load subscriptions: %s", reply->text);
    }
    if (load->page != NULL && reply->body.size > QUICK_PAGE_BYTES) {
        CHECK(uv_queue_work(&load->topics->uv, &load->work, compile_page, on_compiled) == 0);
    } else {
        end_load(load);
    }
}

static void load_page(struct topic *topic, ProtobufCBinaryData after)
{
    struct topics *topics = topic->slice->topics;
    struct topic_load *load = calloc(1, sizeof(*load) + after.len);
    if (load == NULL) {
        return;
    }
    load->topics = topics;
    load->topic = topic;
    weir__topic_load__init(&load->request);
    load->request.topic = topic->node.key;
    load->request.slice = topic->slice->index;
    load->request.slices = topic->slice->count;
    load->request.revision = topics->feed.request.revision;
    if (after.len > 0) {
        load->request.after.data = memcpy(load->after, after.data, after.len);
        load->request.after.len = after.len;
    }
    if (cluster_call(topics->client->cluster, &load->call, RPC_TOPIC_LOAD, &load->request.base,
                     false, TOPICS_CALL_MS, on_page) != STATUS_OK) {
        free(load);
        return;
    }
    topic->load = load;
    topics->loads++;
}

static struct topic *add_topic(struct slice *slice, uint64_t id)
{
    struct topic *topic = malloc(sizeof(*topic));
    if (topic == NULL) {
        return NULL;
    }
    *topic = (struct topic){.node.key = id, .slice = slice, .index = filter_index_new()};
    list_init(&topic->undecided);
    for (int i = 0; i < 2; i++) {
        list_init(&topic->lines[i][0].waiting);
        list_init(&topic->lines[i][1].waiting);
    }
    if (topic->index == NULL || !idmap_add(&slice->loaded, &topic->node)) {
        filter_index_free(topic->index);
        free(topic);
        return NULL;
    }
    return topic;
}

struct topic *topic_need(struct slice *slice, uint64_t id)
{
    struct topic *topic = find_topic(slice, id);
    topic = topic != NULL ? topic : add_topic(slice, id);
    if (topic == NULL) {
        return NULL;
    }
    topic->used_ms = net_now_ms(slice->topics->loop);
    /* Large topics leave half of the calls to the others. */
    uint64_t most = slice->is_shared ? LOADS_MAX : LOADS_MAX / 2;
    if (!topic->is_loaded && topic->load == NULL && topic->used_ms >= topic->retry_ms &&
        slice->topics->loads < most) {
        load_page(topic, (ProtobufCBinaryData){0});
    }
    return topic->is_loaded ? topic : NULL;
}

void subscriptions_apply(struct slice *slice, const Weir__TopicChanges *changes)
{
    bool has_replays = changes->reset;
    if (changes->reset) {
        IDMAP_FOR_EACH (node, &slice->loaded) {
            struct topic *topic = CONTAINER_OF(node, struct topic, node);
            (topic->users == 0 ? free_topic : invalidate)(topic);
        }
    }
    for (size_t i = 0; i < changes->n_topics; i++) {
        struct topic *topic = find_topic(slice, changes->topics[i]->id);
        if (topic != NULL && !take_topic(topic, changes->topics[i])) {
            invalidate(topic);
        }
    }
    for (size_t i = 0; i < changes->n_subscriptions; i++) {
        const Weir__SubscriptionRow *row = changes->subscriptions[i];
        if (row->id.len == 0 || row->id.data[0] * slice->count / (UINT8_MAX + 1) != slice->index) {
            continue;
        }
        struct topic *topic = find_topic(slice, row->topic);
        if (topic != NULL &&
            (!take_subscription(topic, row, NULL) || (topic->is_loaded && topic->name == NULL))) {
            invalidate(topic);
        }
        has_replays |= row->replay == row->since;
    }
    LIST_FOR_EACH (node, &slice->passes) {
        CONTAINER_OF(node, struct pass, node)->must_list |= has_replays;
    }
}

static void prune_versions(struct subscription *subscription, uint64_t wall_ms)
{
    struct topic *topic = subscription->topic;
    struct version **link =
        subscription->sources == NULL ? &subscription->versions : &subscription->versions->older;
    while (*link != NULL) {
        if ((*link)->expires_s != 0 && wall_ms / 1000 > (*link)->expires_s) {
            free_version(topic, link);
        } else {
            link = &(*link)->older;
        }
    }
    if (subscription->versions == NULL) {
        free_subscription(subscription);
    }
}

void subscriptions_prune(struct slice *slice)
{
    const struct topics *topics = slice->topics;
    uint64_t now_ms = net_now_ms(topics->loop);
    uint64_t wall_ms = worker_confirmed_time_ms(topics->options.process);
    IDMAP_FOR_EACH (node, &slice->loaded) {
        struct topic *topic = CONTAINER_OF(node, struct topic, node);
        bool is_tight =
            slice->is_shared && /* a large topic takes minutes to load */
            topics->stats.subscriptions * SUBSCRIPTION_BYTES > topics->options.memory / 2;
        if (topic->users == 0 && now_ms > topic->used_ms + (is_tight ? IDLE_TIGHT_MS : IDLE_MS)) {
            free_topic(topic);
        } else if (topic->closed_versions > 0 && topic->offers == 0) {
            IDMAP_FOR_EACH (member, &topic->subscriptions) {
                prune_versions(CONTAINER_OF(member, struct subscription, node), wall_ms);
            }
        }
    }
}

void subscriptions_release(struct slice *slice)
{
    IDMAP_FOR_EACH (node, &slice->loaded) {
        free_topic(CONTAINER_OF(node, struct topic, node));
    }
}
