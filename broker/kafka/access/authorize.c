#include "base/check.h"
#include "base/hash.h"
#include "base/minmax.h"
#include "broker/gateway/service.h"
#include "broker/kafka/access/private.h"
#include "proto/route/kafka.h"

enum {
    NAME_BYTES = 512,         /* more than any valid name has */
    REFUSALS_TOLD_MAX = 100,  /* in one response */
    REFUSED_NAMES_MAX = 1000, /* in one request: each takes a decision for every rule of Kinesis */
    COMMIT_PAUSE_MS = 10 * 60 * 1000, /* ends a run of commits */
};

/* ---- callers and resources ---- */

static const Weir__StreamAttributes *find_stream(const void *route, uint32_t id)
{
    const struct route_stream *stream = route_stream(route, id);
    return stream == NULL ? NULL : stream->attributes;
}

static struct access_caller access_caller_of(struct kafka_request *r)
{
    const struct identity *identity = &caller_of(r->connection)->identity;
    struct access_caller caller = {.rights = r->kafka->broker->rights,
                                   .by = caller_origin(r),
                                   .find_stream = find_stream,
                                   .metadata = r->kafka->broker->route};
    CHECK(identity->who.name != NULL);
    caller.by.caller = identity->who;
    caller.by.access_key =
        identity->signer.access_key[0] != '\0' ? identity->signer.access_key : NULL;
    caller.by.token = identity->signer.token;
    r->access.is_decided = true;
    return caller;
}

const char *kafka_principal(const struct kafka_request *r)
{
    return caller_of(r->connection)->identity.signer.principal;
}

/* A zero byte must not shorten a name to another, which may be allowed. */
static const char *text_of(struct bytes name, char out[NAME_BYTES])
{
    size_t size = min_u64(name.size, NAME_BYTES - 1);
    for (size_t i = 0; i < size; i++) {
        out[i] = (char)(name.data[i] != 0 ? name.data[i] : '?');
    }
    out[size] = '\0';
    return out;
}

/* A stream that is no topic has its tags and policy all the same. */
static struct access_resource stream_named(const struct kafka_request *r, struct bytes name,
                                           char text[NAME_BYTES])
{
    const struct route_stream *stream =
        route_stream_by_name(r->kafka->broker->route, text_of(name, text));
    return access_stream(text, stream == NULL ? NULL : stream->attributes);
}

static struct access_resource group_named(struct bytes name, char text[NAME_BYTES])
{
    return (struct access_resource){.kind = ARN_GROUP, .name = text_of(name, text)};
}

/* ---- decisions ---- */

static enum kafka_error error_of(struct kafka_request *r, enum access_verdict verdict,
                                 enum arn_kind kind, const char *why)
{
    if (verdict == ACCESS_ALLOWED) {
        r->access.is_allowed = true;
        return KAFKA_NONE;
    }
    r->access.refusal = r->access.refusals++ < REFUSALS_TOLD_MAX
                            ? (const char *)arena_copy(&r->arena, bytes_of_string(why)).data
                            : "The caller is not authorized.";
    return verdict == ACCESS_UNAVAILABLE ? KAFKA_NOT_LEADER_OR_FOLLOWER
           : kind == ARN_GROUP           ? KAFKA_GROUP_AUTHORIZATION_FAILED
                                         : KAFKA_TOPIC_AUTHORIZATION_FAILED;
}

static enum kafka_error decide(struct kafka_request *r, enum access_rule rule,
                               struct access_resource resource)
{
    char why[RIGHTS_TEXT_BYTES];
    const struct change change = {r, resource.name};
    struct access_caller caller = access_caller_of(r);
    caller.by.write_parameters = change_write_parameters;
    caller.by.input = &change;
    return error_of(r, access_decide(&caller, rule, ACCESS_OWN, &resource, why), resource.kind,
                    why);
}

static bool probe(struct kafka_request *r, enum access_rule rule, struct access_resource resource)
{
    const struct access_caller caller = access_caller_of(r);
    return access_probe(&caller, rule, &resource);
}

enum kafka_error kafka_authorize_topic(struct kafka_request *r, enum access_rule rule,
                                       struct bytes name, const struct route_stream **out)
{
    const struct route_stream *stream = route_topic_by_name(r->kafka->broker->route, name);
    enum kafka_error error = stream != NULL ? kafka_authorize_stream(r, rule, stream)
                                            : kafka_authorize_name(r, rule, name);
    *out = error == KAFKA_NONE ? stream : NULL;
    return error == KAFKA_NONE && stream == NULL ? KAFKA_UNKNOWN_TOPIC_OR_PARTITION : error;
}

enum kafka_error kafka_authorize_stream(struct kafka_request *r, enum access_rule rule,
                                        const struct route_stream *stream)
{
    const struct access_loop *loop = r->kafka->state[KAFKA_PART_ACCESS];
    const struct allowance now = {stream->id, rule, loop->changes,
                                  gateway_wall_ms(r->kafka->options.gateway) / 1000};
    struct allowance *last = &caller_of(r->connection)->identity.allowed[stream->id % ALLOWANCES];
    if (memcmp(last, &now, sizeof(now)) == 0) {
        r->access.is_decided = r->access.is_allowed = true;
        return KAFKA_NONE;
    }
    enum kafka_error error = decide(r, rule, access_stream(stream->name, stream->attributes));
    if (error == KAFKA_NONE &&
        (rule == ACCESS_kinesis_PutRecords || rule == ACCESS_kinesis_GetRecords)) {
        *last = now;
    }
    return error;
}

enum kafka_error kafka_authorize_name(struct kafka_request *r, enum access_rule rule,
                                      struct bytes name)
{
    char text[NAME_BYTES];
    /* A new stream gets neither the tags nor the policy of one that is being deleted. */
    return decide(r, rule,
                  rule == ACCESS_kinesis_CreateStream ? access_stream(text_of(name, text), NULL)
                                                      : stream_named(r, name, text));
}

enum access_rule kafka_rule_for_offsets(struct kafka_request *r, enum access_rule of_readers,
                                        struct bytes name)
{
    char text[NAME_BYTES];
    return probe(r, of_readers, stream_named(r, name, text)) ? of_readers
                                                             : ACCESS_kinesis_DescribeStreamSummary;
}

enum kafka_error kafka_authorize_group(struct kafka_request *r, enum access_rule rule,
                                       struct bytes group)
{
    char text[NAME_BYTES];
    return decide(r, rule, group_named(group, text));
}

enum kafka_error kafka_authorize_again(struct kafka_request *r, enum access_rule rule,
                                       const struct route_stream *stream)
{
    enum standing standing = caller_standing(r->connection);
    if (standing == STANDING_REVOKED) {
        return error_of(r, ACCESS_DENIED, ARN_STREAM, "The access key was disabled or deleted.");
    }
    return standing == STANDING_GOOD ? kafka_authorize_stream(r, rule, stream)
                                     : KAFKA_NOT_LEADER_OR_FOLLOWER;
}

enum kafka_error kafka_authorize_batches(struct kafka_request *r, const struct route_stream *stream,
                                         struct access_batches batches)
{
    if (stream->attributes->n_former_keys == 0) {
        return KAFKA_NONE;
    }
    char why[RIGHTS_TEXT_BYTES];
    const struct access_caller caller = access_caller_of(r);
    const struct access_resource resource = access_stream(stream->name, stream->attributes);
    return error_of(r, access_decide_batches(&caller, &resource, batches, why), ARN_STREAM, why);
}

void kafka_note_outside_commit(struct kafka_request *r, const char *group)
{
    uint64_t hash = hash_name(bytes_of_string(group)), now_ms = kafka_now_ms(r->kafka);
    struct commit_run *run = &caller_of(r->connection)->runs[hash % COMMIT_RUNS];
    if (run->group != hash || now_ms >= run->until_ms) {
        const struct change change = {r, group};
        struct access_caller caller = access_caller_of(r);
        caller.by.write_parameters = change_write_parameters;
        caller.by.input = &change;
        access_note(&caller, "kafka-cluster:SetOffsets",
                    &(struct access_resource){.kind = ARN_GROUP, .name = group});
    }
    *run = (struct commit_run){.group = hash, .until_ms = now_ms + COMMIT_PAUSE_MS};
}

/* ---- lists ---- */

bool kafka_shows_stream(struct kafka_request *r, const struct route_stream *stream)
{
    const struct access_caller caller = access_caller_of(r);
    return access_shows_stream(&caller, stream->name, stream->attributes);
}

bool kafka_shows_name(struct kafka_request *r, struct bytes name)
{
    if (r->access.refusals >= REFUSED_NAMES_MAX) {
        return false;
    }
    char text[NAME_BYTES];
    const struct access_caller caller = access_caller_of(r);
    const struct access_resource stream = stream_named(r, name, text);
    return access_shows_stream(&caller, stream.name, stream.stream) ||
           decide(r, ACCESS_kinesis_DescribeStreamSummary, stream) == KAFKA_NONE;
}

bool kafka_probe_stream(struct kafka_request *r, enum access_rule rule,
                        const struct route_stream *stream)
{
    return probe(r, rule, access_stream(stream->name, stream->attributes));
}

bool kafka_probe_group(struct kafka_request *r, enum access_rule rule, struct bytes group)
{
    char text[NAME_BYTES];
    return probe(r, rule, group_named(group, text));
}
