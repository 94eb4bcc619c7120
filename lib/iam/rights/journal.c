#include "lib/iam/rights/journal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/crc32c.h"
#include "base/credentials.h"
#include "base/date.h"
#include "base/text.h"
#include "proto/schema/audit_line.h"

enum {
    PLACES = 16384,
    WAYS = 8, /* the places that one key can have */
    MINUTE_MS = 60 * 1000,
    DAY_MS = 24 * 60 * MINUTE_MS,
    /* Lines in a minute: of all refusals, of those of signatures, and of one caller. */
    REFUSALS_MAX = 1000,
    UNVERIFIED_MAX = 300,
    CALLER_REFUSALS_MAX = 100,
    CALLERS = 1024,
};

struct rights_journal {
    struct said {
        uint64_t key;
        uint64_t until_ms; /* the same is not said again before */
        uint32_t unsaid;   /* how often it was since */
    } said[PLACES];
    struct refusals { /* that have a line */
        uint64_t minute;
        uint16_t all, unverified, of_caller[CALLERS];
    } refusals;
};

enum due { DUE_NOT, DUE, DUE_AS_LAST /* more such lines are left out in this minute */ };

struct rights_journal *rights_journal_new(void)
{
    return calloc(1, sizeof(struct rights_journal));
}

void rights_journal_free(struct rights_journal *journal)
{
    free(journal);
}

bool rights_is_change(const char *action)
{
    return audit_action_is_change(bytes_of_string(action));
}

/* ---- whether it is said ---- */

static uint64_t hash_of_texts(const char *const *parts, size_t count)
{
    uint32_t low = 0, high = 77;
    for (size_t i = 0; i < count; i++) {
        const char *part = parts[i] == NULL ? "" : parts[i];
        size_t size = strlen(part) + 1;
        low = crc32c(low, part, size);
        high = crc32c(high ^ low, part, size);
    }
    return (uint64_t)high << 32 | low;
}

static uint64_t key_of(const struct rights_request *request, const struct iam_decision *decision)
{
    const struct rights_caller *caller = &request->caller;
    const char *parts[] = {caller->name,
                           caller->session,
                           request->access_key != NULL ? request->access_key : request->certificate,
                           request->source,
                           request->action,
                           request->resource,
                           decision->is_allowed ? "+" : request->error_code,
                           request->door == NULL ? NULL : request->door->id};
    return hash_of_texts(parts, sizeof(parts) / sizeof(parts[0])) + caller->kind;
}

/* The key's own, or else the one that is free first. */
static struct said *said_of(struct rights_journal *journal, uint64_t key)
{
    struct said *set = &journal->said[key % (PLACES / WAYS) * WAYS], *first = set;
    for (size_t i = 0; i < WAYS; i++) {
        if (set[i].key == key) {
            return &set[i];
        }
        first = set[i].until_ms < first->until_ms ? &set[i] : first;
    }
    return first;
}

/* Whoever tries names or keys must leave room for the refusals of others. */
static enum due count_refusal(struct refusals *counts, const struct rights_request *request)
{
    if (counts->minute != request->now_ms / MINUTE_MS) {
        *counts = (struct refusals){.minute = request->now_ms / MINUTE_MS};
    }
    bool is_unverified = request->error_code != NULL;
    const char *caller = is_unverified ? request->source : request->caller.name;
    uint16_t *own = &counts->of_caller[hash_of_texts(&caller, 1) % CALLERS];
    if (counts->all == REFUSALS_MAX || *own == CALLER_REFUSALS_MAX ||
        (is_unverified && counts->unverified == UNVERIFIED_MAX)) {
        return DUE_NOT;
    }
    counts->all++;
    counts->unverified += is_unverified;
    (*own)++;
    return counts->all == REFUSALS_MAX || *own == CALLER_REFUSALS_MAX ||
                   (is_unverified && counts->unverified == UNVERIFIED_MAX)
               ? DUE_AS_LAST
               : DUE;
}

static enum due due_of(struct rights_journal *journal, const struct rights_request *request,
                       const struct iam_decision *decision, uint32_t *out_unsaid)
{
    uint64_t key = key_of(request, decision), now_ms = request->now_ms;
    struct said *said = said_of(journal, key);
    *out_unsaid = 0;
    if (said->key == key && now_ms < said->until_ms) {
        said->unsaid++;
        return DUE_NOT;
    }
    if (decision->is_allowed && rights_is_change(request->action)) {
        return DUE;
    }
    enum due due = decision->is_allowed ? DUE : count_refusal(&journal->refusals, request);
    if (due != DUE_NOT) {
        *out_unsaid = said->key == key ? said->unsaid : 0;
        *said = (struct said){.key = key,
                              .until_ms = decision->is_allowed ? (now_ms / DAY_MS + 1) * DAY_MS
                                                               : now_ms + MINUTE_MS};
    }
    return due;
}

/* ---- what is said ---- */

static void tell_if_any(struct json *json, const char *key, const char *text)
{
    if (text != NULL && text[0] != '\0') {
        json_string(json, key, text);
    }
}

static void tell_identity(struct json *json, const struct rights_request *request)
{
    static const char *const types[] = {[RIGHTS_ROOT] = "Root",
                                        [RIGHTS_USER] = "IAMUser",
                                        [RIGHTS_CERTIFICATE] = "Certificate",
                                        [RIGHTS_SESSION] = "AssumedRole",
                                        [RIGHTS_WEB_IDENTITY] = "WebIdentityUser"};
    const struct rights_caller *caller = &request->caller;
    char arn[RIGHTS_ARN_BYTES] = "";
    struct session_token token;
    if (request->error_code == NULL) {
        rights_caller_arn(caller, request->account, arn);
    }
    json_object_begin(json, "userIdentity");
    json_string(json, "type", request->error_code == NULL ? types[caller->kind] : "Unknown");
    json_string(json, "arn", arn);
    json_string(json, "accountId", request->account);
    tell_if_any(json, "userName", caller->kind == RIGHTS_USER ? caller->name : NULL);
    if (caller->provider != NULL && caller->provider[0] != '\0') {
        json_string(json, "identityProvider", caller->provider);
        json_string(json, "subject", caller->subject);
    }
    tell_if_any(json, "sessionName", caller->session);
    tell_if_any(json, "accessKeyId", request->access_key);
    if (request->token.size > 0 && session_token_parse(request->token, &token) == STATUS_OK) {
        json_string(json, "issuerAccessKeyId", token.owner);
    }
    tell_if_any(json, "certificate", request->certificate);
    tell_if_any(json, "sourceIdentity", caller->source_identity);
    tell_if_any(json, "invokedBy", request->console);
    json_object_end(json);
}

static void tell_event(struct json *json, const struct rights_request *request)
{
    const char *colon = strchr(request->action, ':');
    size_t size = colon == NULL ? 0 : (size_t)(colon - request->action);
    char time[32], source[64];
    date_write(time, sizeof(time), DATE_ISO, request->now_ms);
    (void)snprintf(source, sizeof(source), "%.*s.amazonaws.com", (int)(size > 32 ? 32 : size),
                   request->action);
    json_string(json, "eventTime", time);
    json_string(json, "eventSource", source);
    json_string(json, "eventName", colon == NULL ? request->action : colon + 1);
    json_string(json, "awsRegion", request->region);
    json_string(json, "sourceIPAddress", request->source == NULL ? "" : request->source);
    if (request->door != NULL) {
        json_string(json, "vpcEndpointId", request->door->id);
    }
    json_text(json, "userAgent",
              bytes_of(request->user_agent.data,
                       request->user_agent.size > 256 ? 256 : request->user_agent.size));
}

static void tell_error(struct json *json, const struct rights_request *request,
                       const struct iam_decision *decision)
{
    char text[RIGHTS_TEXT_BYTES];
    if (request->error_code != NULL) {
        json_string(json, "errorCode", request->error_code);
        json_text(json, "errorMessage", utf8_cut(request->error_text, 256));
    } else if (!decision->is_allowed) {
        rights_refusal(request, decision, text);
        json_string(json, "errorCode", "AccessDenied");
        json_string(json, "errorMessage", text);
    }
}

static void tell_parameters(struct json *json, const struct rights_request *request,
                            const struct iam_decision *decision)
{
    if (request->parameters.size > 0) {
        json_raw(json, "requestParameters", request->parameters);
    } else if (request->write_parameters != NULL && decision->is_allowed &&
               rights_is_change(request->action)) {
        json_object_begin(json, "requestParameters");
        request->write_parameters(request->input, json);
        json_object_end(json);
    } else {
        json_null(json, "requestParameters");
    }
}

static void tell_resource(struct json *json, const char *arn)
{
    json_object_begin(json, NULL);
    json_string(json, "ARN", arn);
    json_object_end(json);
}

/* The first is always the one that the policies were asked about. */
static void tell_resources(struct json *json, const struct rights_request *request)
{
    json_array_begin(json, "resources");
    tell_resource(json, request->resource);
    for (size_t i = 0; i < sizeof(request->changed) / sizeof(*request->changed); i++) {
        const char *arn = request->changed[i];
        if (arn != NULL && arn[0] != '\0' && strcmp(arn, request->resource) != 0 &&
            rights_is_change(request->action)) {
            tell_resource(json, arn);
        }
    }
    json_array_end(json);
}

bool rights_journal_take(struct rights_journal *journal, const struct rights_request *request,
                         const struct iam_decision *decision, struct json *out)
{
    char why[IAM_WHY_BYTES] = "not authenticated";
    uint32_t unsaid;
    enum due due = due_of(journal, request, decision, &unsaid);
    if (due == DUE_NOT) {
        return false;
    }
    if (request->error_code == NULL) {
        iam_why_text(decision, why);
    }
    json_object_begin(out, NULL);
    json_string(out, "eventVersion", "1.08");
    tell_identity(out, request);
    tell_event(out, request);
    tell_error(out, request, decision);
    tell_parameters(out, request, decision);
    tell_resources(out, request);
    json_string(out, "requestID", request->id == NULL ? "" : request->id);
    json_string(out, "eventType", "AwsApiCall");
    json_object_begin(out, "weir");
    json_string(out, "action", request->action);
    json_string(out, "decision", decision->is_allowed ? "allow" : "deny");
    json_string(out, "why", why);
    tell_if_any(out, "team", request->team);
    if (decision->policy != NULL) {
        json_text(out, "statement", iam_statement_text(decision->policy, decision->statement));
    }
    json_number(out, "unsaid", unsaid);
    if (due == DUE_AS_LAST) {
        json_bool(out, "omits", true);
    }
    json_object_end(out);
    json_object_end(out);
    return !out->failed;
}
