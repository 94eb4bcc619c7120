/* Reads a line of the audit log as lib/iam/rights/journal.c writes it, and matches it with an
 * AuditQuery. Processes do that for their files, and weirctl for the answers of older ones.
 *
 * Nothing is parsed, because a query reads many megabytes. Quotes within texts are escaped, so only
 * the keys of `requestParameters` could pass for members: each member is searched from the end of
 * the line that they cannot precede. Pure. */
#pragma once

#include <string.h>

#include "base/bytes.h"
#include "proto/schema/process.pb-c.h"

/* In the lines that say that others were not written. */
#define AUDIT_GAP "\"omits\":true"

static inline const uint8_t *audit_find(struct bytes text, const char *part)
{
    return text.size == 0 ? NULL : memmem(text.data, text.size, part, strlen(part));
}

/* The text after the first `start`, which ends with its opening quote. It stays escaped. */
static inline struct bytes audit_text(struct bytes line, const char *start)
{
    const uint8_t *at = audit_find(line, start), *end = line.data + line.size;
    if (at == NULL) {
        return bytes_of_string("");
    }
    at += strlen(start);
    size_t size = 0;
    while (at + size < end && at[size] != '"') {
        size += at[size] == '\\' && at + size + 1 < end ? 2 : 1;
    }
    return bytes_of(at, size);
}

/* What precedes the parameters. */
static inline struct bytes audit_head(struct bytes line)
{
    const uint8_t *at = audit_find(line, "\"requestParameters\":");
    return at == NULL ? line : bytes_of(line.data, (size_t)(at - line.data));
}

/* What follows them. */
static inline struct bytes audit_tail(struct bytes line)
{
    const uint8_t *end = line.data + line.size;
    for (size_t skip = 0;; skip = 1) {
        const uint8_t *at =
            audit_find(bytes_of(line.data + skip, line.size - skip), "\"resources\":[");
        if (at == NULL) {
            return line;
        }
        line = bytes_of(at, (size_t)(end - at));
    }
}

static inline struct bytes audit_time(struct bytes line)
{
    return audit_text(line, "\"eventTime\":\"");
}

static inline bool audit_is_refusal(struct bytes line)
{
    return audit_find(audit_head(line), "\"errorCode\":") != NULL;
}

static inline bool audit_is_gap(struct bytes line)
{
    return audit_find(line, AUDIT_GAP) != NULL && audit_find(audit_tail(line), AUDIT_GAP) != NULL;
}

/* Whether "SERVICE:NAME" changes something that is not a record or an item. */
static inline bool audit_action_is_change(struct bytes action)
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
                                         "AlterGroup",
                                         "Simulate",
                                         "ShowPolicies",
                                         "CheckPolicies",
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
    const uint8_t *colon = audit_find(action, ":"), *name = colon == NULL ? action.data : colon + 1;
    size_t size = action.size - (size_t)(name - action.data);
    for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++) {
        if (size >= strlen(others[i]) && memcmp(name, others[i], strlen(others[i])) == 0) {
            return false;
        }
    }
    return true;
}

/* ---- queries ---- */

static inline bool audit_is_before(struct bytes time, const char *other)
{
    return time.size == strlen(other) && memcmp(time.data, other, time.size) < 0;
}

static inline bool audit_is_in_period(const Weir__AuditQuery *query, struct bytes line)
{
    const struct bytes time = audit_time(line);
    return !audit_is_before(time, query->from) &&
           (query->until[0] == '\0' || audit_is_before(time, query->until));
}

static inline bool audit_text_is(struct bytes line, const char *start, const char *wanted)
{
    return bytes_equal(audit_text(line, start), bytes_of_string(wanted));
}

/* "stream/a" is a part of "arn:...:stream/a/consumer/b", but not of "arn:...:stream/ab". */
static inline bool audit_has_part(struct bytes text, const char *part)
{
    size_t size = strlen(part);
    for (size_t at = 0; at + size <= text.size; at++) {
        if (memcmp(text.data + at, part, size) == 0 &&
            (at == 0 || text.data[at - 1] == ':' || text.data[at - 1] == '/') &&
            (at + size == text.size || text.data[at + size] == ':' ||
             text.data[at + size] == '/')) {
            return true;
        }
    }
    return size == 0;
}

/* Whether any of the line's resources has that part. */
static inline bool audit_has_resource(struct bytes tail, const char *part)
{
    static const char start[] = "\"ARN\":\"";
    const uint8_t *end = tail.data + tail.size;
    while (audit_find(tail, start) != NULL) {
        const struct bytes arn = audit_text(tail, start);
        if (audit_has_part(arn, part)) {
            return true;
        }
        tail = bytes_of(arn.data + arn.size, (size_t)(end - (arn.data + arn.size)));
    }
    return part[0] == '\0';
}

static inline bool audit_matches_caller(const Weir__AuditQuery *query, struct bytes head)
{
    const struct bytes arn = audit_text(head, "\"arn\":\"");
    bool is_closed = arn.size > 0 && arn.data + arn.size < head.data + head.size;
    return (query->caller[0] == '\0' ||
            (query->caller[0] == '"' && audit_find(head, query->caller) != NULL) || /* a member */
            (is_closed && audit_find(bytes_of(arn.data, arn.size + 1), query->caller) != NULL)) &&
           (query->access_key[0] == '\0' ||
            audit_text_is(head, "\"accessKeyId\":\"", query->access_key) ||
            audit_text_is(head, "\"issuerAccessKeyId\":\"", query->access_key)) &&
           (query->source[0] == '\0' ||
            audit_text_is(head, "\"sourceIPAddress\":\"", query->source));
}

static inline bool audit_matches(const Weir__AuditQuery *query, struct bytes line)
{
    if (line.size == 0 || (query->about[0] != '\0' && audit_find(line, query->about) == NULL) ||
        !audit_is_in_period(query, line)) {
        return false;
    }
    const struct bytes head = audit_head(line);
    if (!audit_matches_caller(query, head) || (query->errors && !audit_is_refusal(line)) ||
        (query->refusals && !audit_text_is(head, "\"errorCode\":\"", "AccessDenied"))) {
        return false;
    }
    const struct bytes tail = audit_tail(line), action = audit_text(tail, "\"action\":\"");
    return action.size > 0 && audit_has_part(action, query->action) &&
           audit_has_resource(tail, query->resource) &&
           (query->team[0] == '\0' || audit_text_is(tail, "\"team\":\"", query->team)) &&
           (!query->changes || (!audit_is_refusal(line) && audit_action_is_change(action)));
}
