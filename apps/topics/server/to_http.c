/* Sends to HTTP subscribers and functions. */
#include <stdio.h>
#include <stdlib.h>

#include "apps/topics/server/internal.h"
#include "base/minmax.h"
#include "lib/topics/retry.h"
#include "proto/schema/archive_rules.h"

enum { SECRET_BYTES = 1025, FUNCTION_REFRESH_MS = 1000, FUNCTION_REST_MS = 5 * 60 * 1000 };
enum { DOUBTED_MS = 4000 }; /* between attempts while a rejection may be meant for this worker */

/* The sources of a subscription share one endpoint, and so its limits. */
struct http_link {
    struct push_endpoint *endpoint;
    uint64_t revision; /* of the settings that it has */
    uint32_t sources;
    bool is_throttled;
};

/* The body is written when the request's turn comes, so that a waiting one is small. */
struct http_attempt {
    struct push_request request;
    struct send *send;
    struct arns *arns;
    struct buf body;
};

static struct retry_policy policy_of(const struct subscription *subscription)
{
    struct retry_policy policy = retry_policy_default();
    struct error error = {0};
    const char *own = version_text(subscription->versions, TEXT_DELIVERY_POLICY);
    if (retry_policy_apply(&policy, RETRY_OF_TOPIC,
                           bytes_of_string(subscription->topic->delivery_policy),
                           &error) != STATUS_OK ||
        retry_policy_apply(&policy, RETRY_OF_SUBSCRIPTION, bytes_of_string(own), &error) !=
            STATUS_OK) {
        return retry_policy_default(); /* out of memory: a broker has validated both */
    }
    return policy;
}

/* ---- endpoints ---- */

static bool is_function(const struct source *source)
{
    return source->subscription->protocol == WEIR__SUBSCRIPTION_ROW__PROTOCOL__LAMBDA;
}

void function_name(const char *arn, char out[STREAM_NAME_MAX + 1])
{
    static const char marker[] = ":function:";
    const char *at = strstr(arn, marker);
    const char *qualified = at == NULL ? "" : at + strlen(marker);
    (void)snprintf(out, STREAM_NAME_MAX + 1, "%.*s", (int)strcspn(qualified, ":"), qualified);
}

static enum status set_options(struct source *source, const struct push_endpoint_options *options,
                               struct error *error)
{
    struct http_link *link = source->http;
    return link->endpoint != NULL
               ? push_endpoint_update(link->endpoint, options, error)
               : push_endpoint_open(topics_of(source)->push, options, &link->endpoint, error);
}

static enum status set_function(struct source *source, struct push_endpoint_options options,
                                struct error *error)
{
    struct topics *topics = topics_of(source);
    char name[STREAM_NAME_MAX + 1];
    function_name(options.url, name);
    struct target target;
    if (!topics->options.find_target(topics->options.context, name, &target) ||
        !target_traits(&target)->is_function) {
        return error_set(
            error, STATUS_NOT_FOUND,
            "there is no function %s: weirctl delivery target create %s --function URL", name,
            name);
    }
    options.function_arn = options.url;
    options.url = target.url;
    options.user = target.access_key;
    options.password = target.secret;
    options.ca_pem = target.authority;
    return set_options(source, &options, error);
}

/* Changes when the endpoint should be updated. Targets of functions have no revision. */
static uint64_t endpoint_revision(const struct source *source)
{
    const struct subscription *subscription = source->subscription;
    return max_u64(subscription->versions->since, subscription->topic->version) +
           (is_function(source) ? net_now_ms(topics_of(source)->loop) / FUNCTION_REFRESH_MS : 0);
}

static bool join_link(struct source *source)
{
    struct http_link *link = NULL;
    for (const struct source *s = source->subscription->sources; s != NULL && link == NULL;
         s = s->sibling) {
        link = s->http;
    }
    source->http = link != NULL ? link : calloc(1, sizeof(*link));
    if (source->http != NULL) {
        source->http->sources++;
    }
    return source->http != NULL;
}

static enum status update_endpoint(struct source *source, struct error *error)
{
    if (source->http == NULL && !join_link(source)) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    if (source->http->endpoint != NULL && source->http->revision == endpoint_revision(source)) {
        return STATUS_OK;
    }
    const struct subscription *subscription = source->subscription;
    const struct retry_policy policy = policy_of(subscription);
    char user[SECRET_BYTES];
    (void)snprintf(user, sizeof(user), "%s", version_text(subscription->versions, TEXT_SECRET));
    char *password = strchr(user, ':');
    if (password != NULL) {
        *password++ = '\0';
    }
    const struct push_endpoint_options options = {
        .url = version_text(subscription->versions, TEXT_ENDPOINT),
        .user = user,
        .password = password,
        .content_type = policy.content_type,
        .owner = subscription->owner,
        .concurrency = policy.concurrency,
        .per_second = policy.per_second,
        .health = (enum push_health)subscription->health};
    enum status status = is_function(source) ? set_function(source, options, error)
                                             : set_options(source, &options, error);
    if (status == STATUS_OK) {
        source->http->revision = endpoint_revision(source);
        source->http->is_throttled = policy.per_second != 0;
    }
    return status;
}

void to_http_close(struct source *source)
{
    struct http_link *link = source->http;
    source->http = NULL;
    if (link == NULL || --link->sources > 0) {
        return;
    }
    if (link->endpoint != NULL) {
        source->subscription->health = (uint8_t)push_endpoint_health(link->endpoint);
        push_endpoint_close(link->endpoint);
    }
    free(link);
}

/* Twice the window, so that requests are signed by the time that their turn comes. */
void to_http_prepare(struct source *source)
{
    struct error error = {0}; /* the next request reports it */
    bool is_open = source->http != NULL && update_endpoint(source, &error) == STATUS_OK;
    fanout_set_requests(&source->core,
                        2 * (is_open ? push_endpoint_window(source->http->endpoint) : 1));
}

bool to_http_is_throttled(const struct source *source)
{
    return source->http != NULL && source->http->is_throttled;
}

/* ---- requests ---- */

static void end_attempt(struct send *send)
{
    struct http_attempt *attempt = send->attempt;
    push_cancel(&attempt->request);
    topics_account(topics_of(send->source), -(int64_t)attempt->body.capacity);
    buf_release(&attempt->body);
    free(attempt->arns);
    free(attempt);
    send->attempt = NULL;
}

static void fail(struct send *send, bool is_away, const char *reason)
{
    struct topics *topics = topics_of(send->source);
    const struct retry_policy policy = policy_of(send->source->subscription);
    struct fanout_failure failure = {.retry_ms = FANOUT_NONE, .is_away = is_away};
    if (is_function(send->source) && !is_away) { /* its code has run, which has costs and effects */
        uint64_t now_ms = worker_time_ms(topics->options.process);
        uint64_t age_ms = now_ms - min_u64(now_ms, send->entries[0].message->arrival_ms);
        failure.rest_ms = min_u64(age_ms, FUNCTION_REST_MS);
    }
    if (send->retries < policy.retries) {
        /* The same for all its messages, so that they are read again in the order of the log. */
        uint64_t random = get_u64(send->source->subscription->id);
        failure.retry_ms =
            net_now_ms(topics->loop) + retry_policy_delay_ms(&policy, send->retries + 1, random);
    }
    send_failed(send, failure, reason);
}

/* An outage uses none of the retries, until the message has Lambda's maximum age. On a topic with a
 * short retention they start earlier, in time for the dead-letter queue. */
static void fail_invocation(struct send *send, const struct push_result *result)
{
    enum { EVENT_AGE_MAX_MS = 6 * 3600 * 1000 };
    const struct topics *topics = topics_of(send->source);
    const struct fanout_source *core = &send->source->core;
    const struct message *message = send->entries[0].message;
    uint64_t now_ms = net_now_ms(topics->loop), time_ms = worker_time_ms(topics->options.process);
    uint64_t age_ms = time_ms - min_u64(time_ms, message->arrival_ms);
    uint64_t max_age_ms = min_u64(EVENT_AGE_MAX_MS, (age_ms + message_remaining_ms(message)) / 2);
    bool is_up = fanout_is_trial(core, message->node.key);
    if (age_ms >= max_age_ms || invocation_uses_attempt(result->invocation, age_ms, is_up)) {
        fail(send, result->is_away, result->reason);
        return;
    }
    const struct fanout_failure failure = {
        .retry_ms = FANOUT_NONE, .keep_until_ms = now_ms + max_age_ms - age_ms, .is_away = true};
    send_failed(send, failure, result->reason);
}

static bool on_turn(struct push_request *request)
{
    struct http_attempt *attempt = CONTAINER_OF(request, struct http_attempt, request);
    const struct source *source = attempt->send->source;
    struct message *message = attempt->send->entries[0].message;
    attempt->arns = malloc(sizeof(*attempt->arns));
    if (attempt->arns == NULL || source_is_obsolete(source, message)) {
        return false;
    }
    subscription_arns(source->subscription, attempt->arns);
    request->type = message_type(message);
    request->message_id = message_id(message);
    request->topic_arn = attempt->arns->topic;
    request->subscription_arn = attempt->arns->subscription;
    request->trace_header = message->record->trace_header;
    request->is_retry = attempt->send->retries > 0;
    request->is_raw = message_is_raw(message, source);
    enum status status =
        message_body(message, source, attempt->arns, &attempt->body, &request->body);
    topics_account(topics_of(source), (int64_t)attempt->body.capacity);
    return status == STATUS_OK;
}

/* Whether the subscriber has accepted another message well after this one's last attempt. */
static bool is_rejected_alone(const struct send *send, uint64_t now_ms)
{
    return send->retries > 0 && send->source->core.parked.accepted_ms + DOUBTED_MS * 3 / 4 > now_ms;
}

static void on_done(struct push_request *request, const struct push_result *result)
{
    struct send *send = CONTAINER_OF(request, struct http_attempt, request)->send;
    uint64_t now_ms = net_now_ms(topics_of(send->source)->loop);
    bool may_move = source_note_response(send->source, result->http_status);
    end_attempt(send);
    if (result->outcome == PUSH_DELIVERED) {
        send->entries[0].outcome = SEND_DELIVERED;
    } else if (source_is_obsolete(send->source, send->entries[0].message)) {
        send->entries[0].outcome = SEND_OBSOLETE;
    } else if (result->outcome == PUSH_REJECTED && may_move && !is_rejected_alone(send, now_ms)) {
        send_failed(send, (struct fanout_failure){.retry_ms = now_ms + DOUBTED_MS, .is_away = true},
                    result->reason);
        return;
    } else if (result->outcome == PUSH_REJECTED) {
        send_failed(send, (struct fanout_failure){.retry_ms = FANOUT_NONE}, result->reason);
        return;
    } else {
        if (result->http_status == 0) {
            source_suspect(send->source);
        }
        if (is_function(send->source)) {
            fail_invocation(send, result);
        } else {
            fail(send, result->is_away, result->reason);
        }
        return;
    }
    send_settle(send);
}

void to_http(struct send *send)
{
    struct source *source = send->source;
    struct error error = {0};
    CHECK(send->count == 1);
    const struct route *metadata = cluster_metadata(topics_of(source)->client->cluster);
    if (archive_may_be_drill(route_settings(metadata)->archive,
                             worker_time_ms(topics_of(source)->options.process))) {
        send_later(send, "this cluster was restored, and calls no subscriber until it is adopted, "
                         "and six times the archive's lag have passed");
        return;
    }
    if (update_endpoint(source, &error) != STATUS_OK) {
        fail(send, true, error.text);
        return;
    }
    struct http_attempt *attempt = malloc(sizeof(*attempt));
    if (attempt == NULL) {
        send_later(send, status_text(STATUS_NO_MEMORY));
        return;
    }
    *attempt =
        (struct http_attempt){.request = {.on_turn = on_turn, .on_done = on_done}, .send = send};
    send->attempt = attempt;
    send->cancel = end_attempt;
    push_send(source->http->endpoint, &attempt->request);
}
