#include "lib/iam/rights/journal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/crc32c.h"
#include "base/date.h"

enum { PLACES = 16384, MINUTE_MS = 60 * 1000, DAY_MS = 24 * 60 * MINUTE_MS, REFUSALS_MAX = 1000 };

struct rights_journal {
    struct said {
        uint64_t key;
        uint64_t until_ms; /* the same is not said again before */
        uint32_t unsaid;   /* how often it was since */
    } said[PLACES];
    uint64_t minute;   /* of `refusals` */
    uint32_t refusals; /* that have a line */
};

struct rights_journal *rights_journal_new(void)
{
    return calloc(1, sizeof(struct rights_journal));
}

void rights_journal_free(struct rights_journal *journal)
{
    free(journal);
}

static bool begins(const char *text, const char *with)
{
    return strncmp(text, with, strlen(with)) == 0;
}

bool rights_is_change(const char *action)
{
    static const char *const others[] = {"Get",
                                         "List",
                                         "Read",
                                         "Describe",
                                         "PutRecord",
                                         "SubscribeToShard",
                                         "Batch",
                                         "Query",
                                         "Scan",
                                         "PutItem",
                                         "UpdateItem",
                                         "DeleteItem",
                                         "PutMetricData",
                                         "Decrypt",
                                         "Encrypt",
                                         "Sign",
                                         "Verify",
                                         "Generate",
                                         "Consume",
                                         "Simulate",
                                         "Transact",
                                         "ConditionCheckItem",
                                         "SendMessage",
                                         "Publish",
                                         "Receive",
                                         "DeleteMessage",
                                         "ChangeMessageVisibility",
                                         "Acknowledge",
                                         "UpdateQueueRecords",
                                         "UpdateDeadLetter",
                                         "RestoreDeadLetter"};
    const char *colon = strchr(action, ':'), *name = colon == NULL ? action : colon + 1;
    for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++) {
        if (begins(name, others[i])) {
            return false;
        }
    }
    return true;
}

/* ---- whether it is said ---- */

static uint64_t key_of(const struct rights_request *request, const struct iam_decision *decision)
{
    const struct rights_caller *caller = &request->caller;
    const char *parts[] = {caller->name,
                           caller->session == NULL ? "" : caller->session,
                           request->action,
                           request->resource,
                           decision->is_allowed ? "+" : "-",
                           request->door == NULL ? "" : request->door->id};
    uint32_t low = (uint32_t)caller->kind, high = 77;
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        size_t size = strlen(parts[i]) + 1;
        low = crc32c(low, parts[i], size);
        high = crc32c(high ^ low, parts[i], size);
    }
    return (uint64_t)high << 32 | low;
}

static bool is_due(struct rights_journal *journal, const struct rights_request *request,
                   const struct iam_decision *decision, uint32_t *out_unsaid)
{
    *out_unsaid = 0;
    if (decision->is_allowed && rights_is_change(request->action)) {
        return true;
    }
    uint64_t key = key_of(request, decision), now_ms = request->now_ms;
    struct said *said = &journal->said[key % PLACES];
    if (said->key == key && now_ms < said->until_ms) {
        said->unsaid++;
        return false;
    }
    if (!decision->is_allowed) {
        journal->refusals = journal->minute == now_ms / MINUTE_MS ? journal->refusals + 1 : 1;
        journal->minute = now_ms / MINUTE_MS;
        if (journal->refusals > REFUSALS_MAX) {
            return false; /* somebody tries names: the other lines must stay */
        }
    }
    *out_unsaid = said->key == key ? said->unsaid : 0;
    *said = (struct said){.key = key,
                          .until_ms = decision->is_allowed ? (now_ms / DAY_MS + 1) * DAY_MS
                                                           : now_ms + MINUTE_MS};
    return true;
}

/* ---- what is said ---- */

static void tell_identity(struct json *json, const struct rights_request *request)
{
    static const char *const types[] = {[RIGHTS_ROOT] = "Root",
                                        [RIGHTS_USER] = "IAMUser",
                                        [RIGHTS_CERTIFICATE] = "Certificate",
                                        [RIGHTS_SESSION] = "AssumedRole",
                                        [RIGHTS_WEB_IDENTITY] = "WebIdentityUser"};
    const struct rights_caller *caller = &request->caller;
    char arn[RIGHTS_ARN_BYTES];
    rights_caller_arn(caller, request->account, arn);
    json_object_begin(json, "userIdentity");
    json_string(json, "type", types[caller->kind]);
    json_string(json, "arn", arn);
    json_string(json, "accountId", request->account);
    if (caller->kind == RIGHTS_USER) {
        json_string(json, "userName", caller->name);
    }
    if (caller->provider != NULL && caller->provider[0] != '\0') {
        json_string(json, "identityProvider", caller->provider);
        json_string(json, "subject", caller->subject);
    }
    if (caller->source_identity != NULL && caller->source_identity[0] != '\0') {
        json_string(json, "sourceIdentity", caller->source_identity);
    }
    if (request->console != NULL && request->console[0] != '\0') {
        json_string(json, "invokedBy", request->console);
    }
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

bool rights_journal_take(struct rights_journal *journal, const struct rights_request *request,
                         const struct iam_decision *decision, struct json *out)
{
    char why[IAM_WHY_BYTES];
    uint32_t unsaid;
    if (!is_due(journal, request, decision, &unsaid)) {
        return false;
    }
    iam_why_text(decision, why);
    json_object_begin(out, NULL);
    json_string(out, "eventVersion", "1.08");
    tell_identity(out, request);
    tell_event(out, request);
    if (!decision->is_allowed) {
        char text[RIGHTS_TEXT_BYTES];
        rights_refusal(request, decision, text);
        json_string(out, "errorCode", "AccessDenied");
        json_string(out, "errorMessage", text);
    }
    if (request->parameters.size > 0) {
        json_raw(out, "requestParameters", request->parameters);
    } else {
        json_null(out, "requestParameters");
    }
    json_array_begin(out, "resources");
    json_object_begin(out, NULL);
    json_string(out, "ARN", request->resource);
    json_object_end(out);
    json_array_end(out);
    json_string(out, "requestID", request->id == NULL ? "" : request->id);
    json_string(out, "eventType", "AwsApiCall");
    json_object_begin(out, "weir");
    json_string(out, "action", request->action);
    json_string(out, "decision", decision->is_allowed ? "allow" : "deny");
    json_string(out, "why", why);
    if (decision->policy != NULL) {
        json_text(out, "statement", iam_statement_text(decision->policy, decision->statement));
    }
    json_number(out, "unsaid", unsaid);
    json_object_end(out);
    json_object_end(out);
    return !out->failed;
}
