#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/date.h"
#include "lib/iam/rights/key_row.h"
#include "lib/iam/rights/private.h"

static void add_values(struct facts *facts, enum iam_key key, struct bytes tag,
                       const struct bytes *values, size_t count)
{
    if (facts->count == FACTS_MAX) {
        facts->are_too_many = true;
        return;
    }
    facts->fact[facts->count++] = (struct iam_fact){key, tag, values, (uint32_t)count};
}

static void add_one(struct facts *facts, enum iam_key key, struct bytes tag, struct bytes value)
{
    size_t at = facts->count;
    add_values(facts, key, tag, &facts->single[at < FACTS_MAX ? at : 0], 1);
    if (facts->count > at) {
        facts->single[at] = value;
    }
}

static void add(struct facts *facts, enum iam_key key, struct bytes value)
{
    if (value.size > 0) {
        add_one(facts, key, (struct bytes){0}, value);
    }
}

static void add_tags(struct facts *facts, enum iam_key key, Weir__Tag *const *tags, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        add_one(facts, key, bytes_of_string(tags[i]->key), bytes_of_string(tags[i]->value));
    }
}

static void add_tag_keys(struct facts *facts, const struct rights_request *request)
{
    size_t count = 0;
    for (size_t i = 0; i < request->request_tag_count && count < FACTS_MAX; i++) {
        facts->keys[count++] = bytes_of_string(request->request_tags[i]->key);
    }
    for (size_t i = 0; i < request->tag_key_count && count < FACTS_MAX; i++) {
        facts->keys[count++] = request->tag_keys[i];
    }
    facts->are_too_many = facts->are_too_many || count == FACTS_MAX;
    if (count > 0) {
        add_values(facts, IAM_TAG_KEYS, (struct bytes){0}, facts->keys, count);
    }
}

static struct bytes time_text(uint64_t time_ms, char out[DATE_ISO_BYTES])
{
    return bytes_of(out, date_write(out, DATE_ISO_BYTES, DATE_ISO, time_ms));
}

/* Long ones count as far as they can be judged: they are what the client says, and no control. */
static struct bytes shortened(struct bytes text)
{
    return bytes_of(text.data, text.size > 512 ? 512 : text.size);
}

static const char symmetric[] = "SYMMETRIC_DEFAULT";

static void add_key_traits(struct facts *facts, const Weir__RightsRow *key)
{
    const char *signing = key_row_trait(key, KEY_ROW_SIGNING_SPEC);
    const char *origin = key_row_trait(key, KEY_ROW_ORIGIN);
    struct bytes type = bytes_of_string(key_row_trait(key, KEY_ROW_MULTI_REGION));
    struct bytes spec = bytes_of_string(signing[0] != '\0' ? signing : symmetric);
    struct bytes usage = bytes_of_string(signing[0] != '\0' ? "SIGN_VERIFY" : "ENCRYPT_DECRYPT");
    add(facts, IAM_KMS_KEY_ORIGIN, bytes_of_string(origin[0] != '\0' ? origin : "AWS_KMS"));
    add(facts, IAM_KMS_KEY_SPEC, spec);
    add(facts, IAM_KMS_MASTER_KEY_SPEC, spec);
    add(facts, IAM_KMS_KEY_USAGE, usage);
    add(facts, IAM_KMS_MASTER_KEY_USAGE, usage);
    add(facts, IAM_KMS_MULTI_REGION, bytes_of_string(type.size > 0 ? "true" : "false"));
    add(facts, IAM_KMS_MULTI_REGION_TYPE, type);
}

/* Puts and reads use their key as Kinesis does at AWS. */
static void add_key_facts(struct facts *facts, const struct rights_request *request,
                          const Weir__RightsRow *key)
{
    add(facts, IAM_KMS_CALLER_ACCOUNT, bytes_of_string(request->account));
    if (strstr(request->resource, ":key/") == NULL &&
        strcmp(request->action, "kms:CreateKey") != 0) {
        return;
    }
    add_key_traits(facts, key);
    if (strstr(request->action, "Grant") != NULL) { /* no service manages grants here */
        add(facts, IAM_KMS_GRANT_FOR_SERVICE, bytes_of_string("false"));
    }
    if (request->via_stream == NULL) {
        return;
    }
    static const char *const services[][3] = {{"arn:aws:sqs:", "sqs", "aws:sqs:arn"},
                                              {"arn:aws:sns:", "sns", "aws:sns:topicArn"},
                                              {"arn:aws:firehose:", "firehose", "aws:firehose:arn"},
                                              {"", "kinesis", "aws:kinesis:arn"}};
    size_t i = 0;
    while (strncmp(request->via_stream, services[i][0], strlen(services[i][0])) != 0) {
        i++;
    }
    const char *context = services[i][2];
    (void)snprintf(facts->service, sizeof(facts->service), "%s.%.32s.amazonaws.com", services[i][1],
                   request->region);
    add(facts, IAM_KMS_VIA_SERVICE, bytes_of_string(facts->service));
    (void)snprintf(facts->called_via, sizeof(facts->called_via), "%s.amazonaws.com",
                   services[i][1]);
    add(facts, IAM_CALLED_VIA, bytes_of_string(facts->called_via));
    add(facts, IAM_CALLED_VIA_FIRST, bytes_of_string(facts->called_via));
    add(facts, IAM_CALLED_VIA_LAST, bytes_of_string(facts->called_via));
    add(facts, IAM_KMS_ALGORITHM, bytes_of_string(symmetric));
    add(facts, IAM_KMS_CONTEXT_KEYS, bytes_of_string(context));
    add_one(facts, IAM_KMS_CONTEXT, bytes_of_string(context), bytes_of_string(request->via_stream));
}

/* The alias that data was written under counts even after it has moved to another key. */
static void add_key_names(struct facts *facts, const char *via_key, const Weir__RightsRow *key)
{
    const char *alias = via_key == NULL ? NULL : strstr(via_key, "alias/");
    size_t count = 0;
    if (key != NULL) {
        add_tags(facts, IAM_RESOURCE_TAG, key->tags, key->n_tags);
        for (; count < key->n_attached && count < RIGHTS_KEY_ALIASES_MAX; count++) {
            facts->aliases[count] = bytes_of_string(key->attached[count]);
        }
    }
    if (alias != NULL) {
        add(facts, IAM_KMS_REQUEST_ALIAS, bytes_of_string(alias));
        facts->aliases[count++] = bytes_of_string(alias);
    }
    if (count > 0) {
        add_values(facts, IAM_KMS_RESOURCE_ALIASES, (struct bytes){0}, facts->aliases, count);
    }
}

static void add_resource(struct facts *facts, const struct rights_request *request,
                         const Weir__RightsRow *key)
{
    add_tags(facts, IAM_RESOURCE_TAG, request->resource_tags, request->resource_tag_count);
    if (strncmp(request->resource, "arn:aws:iam:", strlen("arn:aws:iam:")) == 0) {
        add_tags(facts, IAM_ENTITY_TAG, request->resource_tags, request->resource_tag_count);
    }
    if (strncmp(request->action, "kms:", strlen("kms:")) == 0) {
        add_key_facts(facts, request, key);
    }
}

static void add_web_identity(struct facts *facts, const struct rights_request *request)
{
    const struct rights_caller *caller = &request->caller;
    if (caller->provider != NULL && caller->provider[0] != '\0') {
        (void)snprintf(facts->provider, sizeof(facts->provider), PROVIDER_ARN_FORMAT,
                       request->account, caller->provider);
        (void)snprintf(facts->subject_key, sizeof(facts->subject_key), "%s:sub", caller->provider);
        add(facts, IAM_FEDERATED_PROVIDER, bytes_of_string(facts->provider));
        add_one(facts, IAM_OTHER, bytes_of_string(facts->subject_key),
                bytes_of_string(caller->subject));
    }
}

void facts_make(struct facts *facts, const struct rights_request *request,
                const Weir__RightsRow *row, const Weir__RightsRow *key)
{
    const struct rights_caller *caller = &request->caller;
    facts->count = 0;
    facts->are_too_many = false;
    for (size_t i = 0; i < request->fact_count; i++) {
        const struct iam_fact *fact = &request->facts[i];
        add_values(facts, fact->key, fact->tag, fact->values, fact->count);
    }
    const struct door *door = request->door;
    add(facts, door == NULL ? IAM_SOURCE_IP : IAM_VPC_SOURCE_IP,
        bytes_of_string(request->source == NULL ? "" : request->source));
    if (door != NULL) {
        add(facts, IAM_SOURCE_VPCE, bytes_of_string(door->id));
        add(facts, IAM_SOURCE_VPC, bytes_of_string(door->network));
    }
    add(facts, IAM_SECURE_TRANSPORT, bytes_of_string(request->is_secure ? "true" : "false"));
    add(facts, IAM_PRINCIPAL_IS_SERVICE, bytes_of_string("false"));
    add(facts, IAM_VIA_SERVICE, bytes_of_string(request->via_stream != NULL ? "true" : "false"));
    if (request->operation != NULL) {
        add(facts, IAM_OPERATION, bytes_of_string(request->operation));
    }
    add(facts, IAM_REQUESTED_REGION, bytes_of_string(request->region));
    add(facts, IAM_CURRENT_TIME, time_text(request->now_ms, facts->now));
    (void)snprintf(facts->epoch, sizeof(facts->epoch), "%" PRIu64, request->now_ms / 1000);
    add(facts, IAM_EPOCH_TIME, bytes_of_string(facts->epoch));
    add(facts, IAM_USER_AGENT, shortened(request->user_agent));
    add(facts, IAM_REFERER, shortened(request->referer));
    if (caller->issued_ms != 0) {
        add(facts, IAM_TOKEN_ISSUE_TIME, time_text(caller->issued_ms, facts->issued));
        add(facts, IAM_MFA_PRESENT, bytes_of_string("false")); /* there are no MFA devices */
    }
    if (caller->source_identity != NULL) {
        add(facts, IAM_BEHIND_SESSION, bytes_of_string(caller->source_identity));
    }
    if (row != NULL) {
        (void)snprintf(facts->id, sizeof(facts->id), "%.30s%s%.64s", row->id,
                       caller->kind == RIGHTS_SESSION ? ":" : "",
                       caller->kind == RIGHTS_SESSION ? caller->session : "");
        add(facts, IAM_USER_ID, bytes_of_string(facts->id));
        add_tags(facts, IAM_PRINCIPAL_TAG, caller->tags, caller->tag_count);
        add_tags(facts, IAM_PRINCIPAL_TAG, row->tags, row->n_tags);
    }
    add_web_identity(facts, request);
    add_resource(facts, request, key);
    add_key_names(facts, request->via_key, key);
    add_tags(facts, IAM_REQUEST_TAG, request->request_tags, request->request_tag_count);
    add_tag_keys(facts, request);
}
