/* Endpoints, their owners and hosts, and whose request starts next. */
#include <search.h>
#include <stdlib.h>
#include <strings.h>

#include "apps/topics/push/internal.h"
#include "base/minmax.h"
#include "lib/topics/retry.h"

enum {
    STARTS_PER_TURN = 64,
    YOUNG_MS = 25,
    REFUSAL_MS = 50,
    SMALL_WINDOW = 8,
    CROWDED_MS = 1000,
    THROTTLE_SLACK_US = 10000, /* that a late timer may make up for */
};

static bool has_room(const struct push_pool *pool, enum push_health health)
{
    uint32_t failing = pool->active[PUSH_FAILING], unproven = failing + pool->active[PUSH_UNTRIED];
    return unproven + pool->active[PUSH_HEALTHY] < pool->max &&
           (health == PUSH_HEALTHY || unproven < pool->max - pool->max / 4) &&
           (health != PUSH_FAILING || failing < (pool->max + 3) / 4);
}

/* ---- owners ---- */

/* NULL: out of memory. */
static struct push_owner *join_owner(struct push *push, uint32_t id)
{
    struct idmap_node *node = idmap_find(&push->owners, id);
    struct push_owner *owner =
        node != NULL ? CONTAINER_OF(node, struct push_owner, node) : calloc(1, sizeof(*owner));
    if (owner == NULL || owner->endpoints++ > 0) {
        return owner;
    }
    owner->node.key = id;
    list_init(&owner->turn);
    list_init(&owner->readers);
    for (int i = 0; i < HEALTH_COUNT; i++) {
        list_init(&owner->lanes[i]);
    }
    if (!idmap_add(&push->owners, &owner->node)) {
        free(owner);
        return NULL;
    }
    return owner;
}

static void leave_owner(struct push *push, struct push_owner *owner)
{
    if (--owner->endpoints == 0) {
        list_remove(&owner->turn);
        idmap_remove(&push->owners, &owner->node);
        free(owner);
    }
}

static uint32_t active_of(const struct push_owner *owner)
{
    const uint32_t *active = owner->pool.active;
    return active[PUSH_UNTRIED] + active[PUSH_HEALTHY] + active[PUSH_FAILING];
}

/* The connections that other owners do not use. */
static uint32_t left_to(const struct push *push, const struct push_owner *owner)
{
    return push->connections - (push->stats.active - active_of(owner));
}

/* ---- hosts ---- */

static int compare_hosts(const void *a, const void *b)
{
    const struct push_host *x = a, *y = b;
    if (x->owner != y->owner) {
        return x->owner->node.key < y->owner->node.key ? -1 : 1;
    }
    int order = strcasecmp(x->name, y->name);
    return order != 0 ? order : strcmp(x->port, y->port);
}

static void free_host(struct push_host *host)
{
    curl_free(host->name);
    curl_free(host->port);
    free(host);
}

static CURLUcode parse_host(const char *text, struct push_host *host)
{
    if (strncasecmp(text, "http://", 7) != 0 && strncasecmp(text, "https://", 8) != 0) {
        return CURLUE_UNSUPPORTED_SCHEME;
    }
    CURLU *url = curl_url();
    CURLUcode code = url != NULL ? curl_url_set(url, CURLUPART_URL, text, 0) : CURLUE_OUT_OF_MEMORY;
    if (code == CURLUE_OK) {
        code = curl_url_get(url, CURLUPART_HOST, &host->name, 0);
    }
    if (code == CURLUE_OK) {
        code = curl_url_get(url, CURLUPART_PORT, &host->port, CURLU_DEFAULT_PORT);
    }
    curl_url_cleanup(url);
    return code;
}

static CURLUcode join_host(struct push *push, struct push_owner *owner, const char *url,
                           struct push_host **out)
{
    struct push_host *host = calloc(1, sizeof(*host));
    if (host == NULL) {
        return CURLUE_OUT_OF_MEMORY;
    }
    host->owner = owner;
    host->pool.max = PUSH_HOST_REQUESTS_MAX;
    for (int i = 0; i < HEALTH_COUNT; i++) {
        list_init(&host->lanes[i].node);
        list_init(&host->lanes[i].endpoints);
    }
    CURLUcode code = parse_host(url, host);
    struct push_host **found =
        code == CURLUE_OK ? tsearch(host, &push->hosts, compare_hosts) : NULL;
    if (found == NULL) {
        free_host(host);
        return code != CURLUE_OK ? code : CURLUE_OUT_OF_MEMORY;
    }
    *out = *found;
    (*out)->endpoints++;
    if (*out != host) {
        free_host(host);
    }
    return CURLUE_OK;
}

/* ---- turns ---- */

static void set_listed(struct list *list, struct list *node, bool is_listed)
{
    if (!is_listed) {
        list_remove(node);
    } else if (list_empty(node)) {
        list_push(list, node);
    }
}

static void reschedule_host(struct push *push, struct push_host *host)
{
    for (enum push_health health = 0; health <= PUSH_FAILING; health++) {
        struct push_lane *lane = &host->lanes[health];
        set_listed(&host->owner->lanes[health], &lane->node,
                   !list_empty(&lane->endpoints) && has_room(&host->pool, health));
    }
    set_listed(&push->turns, &host->owner->turn, true);
}

/* An endpoint may have as many as are left of the half for large windows, so some always are. */
static bool is_within_share(const struct push_endpoint *endpoint, uint32_t requests)
{
    return requests + active_of(endpoint->owner) < left_to(endpoint->push, endpoint->owner) / 2;
}

/* When it may start a request, or should look again. Widens a window that has stalled. */
static uint64_t next_start_ms(struct push_endpoint *endpoint, uint64_t now_ms)
{
    struct push_window *window = &endpoint->window;
    uint32_t active = endpoint->active_count;
    if (list_empty(&endpoint->waiting) || active >= window->max) {
        return UINT64_MAX;
    }
    if (active >= window->size && now_ms < push_window_stall_ms(window)) {
        return push_window_stall_ms(window);
    }
    if (active >= window->size && is_within_share(endpoint, 2 * active)) {
        push_window_widen(window);
    }
    bool is_full =
        active >= window->size || (active >= SMALL_WINDOW && !is_within_share(endpoint, active));
    return is_full ? now_ms + CROWDED_MS : endpoint->next_us / 1000;
}

/* Puts the endpoint and its host's lanes on the lists that their state calls for. */
static void reschedule(struct push_endpoint *endpoint)
{
    struct push *push = endpoint->push;
    struct push_host *host = endpoint->host;
    uint64_t now_ms = uv_now(push->loop), due_ms = next_start_ms(endpoint, now_ms);
    if (due_ms > now_ms && due_ms != UINT64_MAX) {
        heap_put(&push->throttled, &endpoint->timer, due_ms);
    } else {
        heap_remove(&push->throttled, &endpoint->timer);
    }
    set_listed(&host->lanes[endpoint->options.health].endpoints, &endpoint->node, due_ms <= now_ms);
    reschedule_host(push, host);
}

static void start(struct push_endpoint *endpoint)
{
    struct push *push = endpoint->push;
    struct push_request *request = CONTAINER_OF(endpoint->waiting.next, struct push_request, node);
    if (endpoint->options.per_second != 0) {
        endpoint->next_us =
            max_u64(endpoint->next_us, uv_now(push->loop) * 1000 - THROTTLE_SLACK_US) +
            1000000 / endpoint->options.per_second;
    }
    if (request->on_turn == NULL || request->on_turn(request)) {
        request->attempt = push_attempt_start(request);
    }
    if (request->attempt == NULL) {
        push_finish_request(
            request, &(struct push_result){.outcome = PUSH_FAILED,
                                           .is_away = true,
                                           .reason = "the worker could not create the request"});
        return;
    }
    enum push_health health = request->attempt->health = endpoint->options.health;
    list_remove(&request->node);
    list_push(&endpoint->active, &request->node);
    request->attempt->ticket = push_window_start(&endpoint->window, uv_now(push->loop));
    list_push(&push->young, &request->attempt->young);
    endpoint->active_count++;
    endpoint->host->pool.active[health]++;
    endpoint->owner->pool.active[health]++;
    push->stats.waiting--;
    push->stats.active++;
    push->stats.requests++;
    reschedule(endpoint);
}

static struct push_endpoint *take_turn_of(struct push *push, struct push_owner *owner)
{
    bool has_lanes = false;
    owner->pool.max = left_to(push, owner) - left_to(push, owner) / 4;
    for (unsigned i = 0; i < HEALTH_COUNT; i++) {
        enum push_health health = owner->next_lane = (owner->next_lane + 1) % HEALTH_COUNT;
        has_lanes |= !list_empty(&owner->lanes[health]);
        if (!list_empty(&owner->lanes[health]) && has_room(&owner->pool, health)) {
            struct push_lane *lane =
                CONTAINER_OF(list_pop(&owner->lanes[health]), struct push_lane, node);
            list_remove(&owner->turn); /* reschedule() puts it at the end */
            return CONTAINER_OF(list_pop(&lane->endpoints), struct push_endpoint, node);
        }
    }
    set_listed(&push->turns, &owner->turn, has_lanes);
    return NULL;
}

static struct push_endpoint *take_turn(struct push *push)
{
    LIST_FOR_EACH_SAFE (node, &push->turns) {
        struct push_endpoint *endpoint =
            take_turn_of(push, CONTAINER_OF(node, struct push_owner, turn));
        if (endpoint != NULL) {
            return endpoint;
        }
    }
    return NULL;
}

static void free_host_place(struct push_attempt *attempt)
{
    struct push_endpoint *endpoint = attempt->request->endpoint;
    if (!list_empty(&attempt->young)) {
        list_remove(&attempt->young);
        endpoint->host->pool.active[attempt->health]--;
        reschedule_host(endpoint->push, endpoint->host);
    }
}

static uint64_t young_until_ms(const struct push *push)
{
    return list_empty(&push->young)
               ? UINT64_MAX
               : CONTAINER_OF(push->young.next, struct push_attempt, young)->ticket.started_ms +
                     YOUNG_MS;
}

uint64_t push_due_ms(const struct push *push)
{
    return min_u64(young_until_ms(push), heap_next(&push->throttled));
}

bool push_start_requests(struct push *push)
{
    while (young_until_ms(push) <= uv_now(push->loop)) {
        free_host_place(CONTAINER_OF(push->young.next, struct push_attempt, young));
    }
    while (heap_next(&push->throttled) <= uv_now(push->loop)) {
        reschedule(CONTAINER_OF(push->throttled.items[1], struct push_endpoint, timer));
    }
    for (int i = 0; i < STARTS_PER_TURN; i++) {
        struct push_endpoint *endpoint = take_turn(push);
        if (endpoint == NULL) {
            return false;
        }
        start(endpoint);
    }
    return true;
}

/* ---- requests ---- */

void push_send(struct push_endpoint *endpoint, struct push_request *request)
{
    push_check_home(endpoint->push);
    CHECK(request->endpoint == NULL);
    request->endpoint = endpoint;
    list_push(&endpoint->waiting, &request->node);
    endpoint->push->stats.waiting++;
    reschedule(endpoint);
    push_wake(endpoint->push);
}

void push_cancel(struct push_request *request)
{
    struct push_endpoint *endpoint = request->endpoint;
    if (endpoint == NULL) {
        return;
    }
    struct push *push = endpoint->push;
    push_check_home(push);
    if (request->attempt != NULL) {
        endpoint->active_count--;
        free_host_place(request->attempt);
        endpoint->owner->pool.active[request->attempt->health]--;
        push->stats.active--;
        push_attempt_end(push, request->attempt);
    } else {
        push->stats.waiting--;
    }
    list_remove(&request->node);
    request->endpoint = NULL;
    request->attempt = NULL;
    reschedule(endpoint);
    push_wake(push);
}

static void adapt_window(const struct push_request *request, const struct push_result *result)
{
    struct push_endpoint *endpoint = request->endpoint;
    const struct window_ticket ticket = request->attempt->ticket;
    uint64_t now_ms = uv_now(endpoint->push->loop);
    /* A server that sheds load does so at once. A later error comes from work on the message. */
    bool is_quick = now_ms < ticket.started_ms + max_u64(REFUSAL_MS, endpoint->window.usual_ms / 2);
    bool is_refusal = result->http_status == 429 || (result->is_away && is_quick);
    enum window_event event = is_refusal ? WINDOW_REFUSED : WINDOW_ANSWERED;
    if (result->outcome == PUSH_DELIVERED && request->type == ENVELOPE_NOTIFICATION) {
        event = WINDOW_ACCEPTED;
    } else if (result->is_away && now_ms > ticket.started_ms + endpoint->window.limit_ms / 2) {
        event = WINDOW_TIMED_OUT;
    } else if (is_refusal && request->is_retry && result->http_status != 429) {
        return;
    }
    push_window_end(&endpoint->window, now_ms, ticket, event, endpoint->active_count);
}

void push_finish_request(struct push_request *request, const struct push_result *result)
{
    struct push_endpoint *endpoint = request->endpoint;
    enum push_health health = result->http_status == 0 ? PUSH_FAILING : PUSH_HEALTHY;
    if (health != endpoint->options.health) {
        list_remove(&endpoint->node);
        endpoint->options.health = health;
    }
    if (request->attempt != NULL) {
        adapt_window(request, result);
    }
    push_cancel(request);
    request->on_done(request, result);
}

/* ---- endpoints ---- */

/* Returns the block that the options point into afterwards. NULL: out of memory. */
static char *copy_texts(struct push_endpoint_options *options, size_t *out_bytes)
{
    const char **texts[] = {&options->url,    &options->user,         &options->password,
                            &options->ca_pem, &options->content_type, &options->function_arn};
    *out_bytes = 0;
    for (size_t i = 0; i < sizeof(texts) / sizeof(*texts); i++) {
        *texts[i] = *texts[i] != NULL ? *texts[i] : "";
        *out_bytes += strlen(*texts[i]) + 1;
    }
    char *block = malloc(*out_bytes);
    for (size_t i = 0, at = 0; block != NULL && i < sizeof(texts) / sizeof(*texts); i++) {
        size_t size = strlen(*texts[i]) + 1;
        *texts[i] = memcpy(block + at, *texts[i], size);
        at += size;
    }
    return block;
}

static void free_texts(char *texts, size_t bytes)
{
    if (texts != NULL) {
        explicit_bzero(texts, bytes);
        free(texts);
    }
}

static void leave_host(struct push_endpoint *endpoint)
{
    LIST_FOR_EACH (node, &endpoint->active) {
        free_host_place(CONTAINER_OF(node, struct push_request, node)->attempt);
    }
    list_remove(&endpoint->node);
    reschedule_host(endpoint->push, endpoint->host);
    if (--endpoint->host->endpoints == 0) {
        (void)tdelete(endpoint->host, &endpoint->push->hosts, compare_hosts);
        free_host(endpoint->host);
    }
}

enum status push_endpoint_update(struct push_endpoint *endpoint,
                                 const struct push_endpoint_options *options, struct error *error)
{
    push_check_home(endpoint->push);
    struct push_endpoint_options copy = *options;
    struct push_host *host = NULL;
    size_t bytes;
    char *texts = copy_texts(&copy, &bytes);
    CURLUcode code = texts == NULL ? CURLUE_OUT_OF_MEMORY
                                   : join_host(endpoint->push, endpoint->owner, copy.url, &host);
    if (code != CURLUE_OK) {
        free_texts(texts, bytes);
        return error_set(error, code == CURLUE_OUT_OF_MEMORY ? STATUS_NO_MEMORY : STATUS_INVALID,
                         "cannot use the endpoint's URL: %s", curl_url_strerror(code));
    }
    if (endpoint->host != NULL) {
        copy.health = endpoint->options.health;
        leave_host(endpoint);
    }
    free_texts(endpoint->texts, endpoint->text_bytes);
    endpoint->texts = texts;
    endpoint->text_bytes = bytes;
    endpoint->options = copy;
    endpoint->host = host;
    struct push_window *window = &endpoint->window;
    window->max = copy.concurrency != 0 ? copy.concurrency : RETRY_CONCURRENCY_MAX;
    window->size = (uint32_t)min_u64(window->size, window->max);
    window->limit_ms = push_is_function(endpoint) ? INVOCATION_MS
                       : copy.attempt_ms != 0     ? copy.attempt_ms
                                                  : PUSH_ATTEMPT_MS;
    reschedule(endpoint);
    push_wake(endpoint->push);
    return STATUS_OK;
}

enum status push_endpoint_open(struct push *push, const struct push_endpoint_options *options,
                               struct push_endpoint **out, struct error *error)
{
    struct push_endpoint *endpoint =
        heap_room(&push->throttled, push->endpoints + 1) ? calloc(1, sizeof(*endpoint)) : NULL;
    if (endpoint == NULL || (endpoint->owner = join_owner(push, options->owner)) == NULL) {
        free(endpoint);
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    endpoint->push = push;
    endpoint->window.size = 1;
    list_init(&endpoint->node);
    list_init(&endpoint->waiting);
    list_init(&endpoint->active);
    enum status status = push_endpoint_update(endpoint, options, error);
    if (status != STATUS_OK) {
        leave_owner(push, endpoint->owner);
        free(endpoint);
        return status;
    }
    push->endpoints++;
    *out = endpoint;
    return STATUS_OK;
}

void push_endpoint_close(struct push_endpoint *endpoint)
{
    if (endpoint == NULL) {
        return;
    }
    push_check_home(endpoint->push);
    LIST_FOR_EACH_SAFE (node, &endpoint->waiting) {
        push_cancel(CONTAINER_OF(node, struct push_request, node));
    }
    LIST_FOR_EACH_SAFE (node, &endpoint->active) {
        push_cancel(CONTAINER_OF(node, struct push_request, node));
    }
    leave_host(endpoint);
    leave_owner(endpoint->push, endpoint->owner);
    endpoint->push->endpoints--;
    free_texts(endpoint->texts, endpoint->text_bytes);
    free(endpoint);
}

uint32_t push_endpoint_window(const struct push_endpoint *endpoint)
{
    return endpoint->window.size;
}

enum push_health push_endpoint_health(const struct push_endpoint *endpoint)
{
    return endpoint->options.health;
}
