#include "lib/access/arn.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

static const struct {
    const char *service, *prefix;
    bool is_global;
} kinds[ARN_KINDS] = {
    [ARN_STREAM] = {"arn:aws:kinesis:", ":stream/", false},
    [ARN_CONSUMER] = {"arn:aws:kinesis:", ":stream/", false},
    [ARN_STREAM_QUEUE] = {"arn:aws:kinesis:", ":queue/", false},
    [ARN_CHANNEL] = {"arn:aws:kinesis:", ":channel/", false},
    [ARN_QUEUE] = {"arn:aws:sqs:", ":", false},
    [ARN_TOPIC] = {"arn:aws:sns:", ":", false},
    [ARN_TABLE] = {"arn:aws:dynamodb:", ":table/", false},
    [ARN_DELIVERY] = {"arn:aws:firehose:", ":deliverystream/", false},
    [ARN_SQL] = {"arn:aws:kinesisanalytics:", ":application/", false},
    [ARN_FUNCTION] = {"arn:aws:lambda:", ":function:", false},
    [ARN_MAPPING] = {"arn:aws:lambda:", ":event-source-mapping:", false},
    [ARN_GROUP] = {"arn:aws:kafka:", ":group/", false},
    [ARN_APPLICATION] = {"arn:aws:weir:", ":application/", false},
    [ARN_TARGET] = {"arn:aws:weir:", ":target/", false},
    [ARN_SCHEMA] = {"arn:aws:weir:", ":schema/", false},
    [ARN_TEAM] = {"arn:aws:weir:", ":team/", false},
    [ARN_WEIR] = {"arn:aws:weir:", ":", false},
    [ARN_KEY] = {"arn:aws:kms:", ":key/", false},
    [ARN_KMS] = {"arn:aws:kms:", ":", false},
    [ARN_ROLE] = {"arn:aws:iam:", ":role/", true},
    [ARN_IAM] = {"arn:aws:iam:", ":", true},
};

/* Without snprintf(), because every put and read comes here. */
char *arn_format(struct arn_scope scope, enum arn_kind kind, const char *name, char out[ARN_BYTES])
{
    if (kind == ARN_CLUSTER) {
        return memcpy(out, "*", sizeof("*"));
    }
    const char *region = kinds[kind].is_global ? "" : scope.region;
    const char *parts[] = {kinds[kind].service, region, ":", scope.account,
                           kinds[kind].prefix,  name};
    size_t size = 0;
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        size_t more = strlen(parts[i]), room = ARN_BYTES - 1 - size;
        more = more < room ? more : room;
        memcpy(out + size, parts[i], more);
        size += more;
    }
    out[size] = '\0';
    return out;
}

/* What follows the region and the account, with the colon before it. NULL: `arn` is shorter. */
static const char *after_account(const char *arn, const char *service)
{
    const char *account = strchr(arn + strlen(service), ':');
    return account == NULL ? NULL : strchr(account + 1, ':');
}

enum arn_kind arn_split(const char *arn, char out_name[ARN_BYTES])
{
    out_name[0] = '\0';
    for (enum arn_kind kind = ARN_CLUSTER + 1; kind < ARN_KINDS; kind++) {
        const char *service = kinds[kind].service, *prefix = kinds[kind].prefix;
        const char *rest =
            strncmp(arn, service, strlen(service)) == 0 ? after_account(arn, service) : NULL;
        if (rest != NULL && strncmp(rest, prefix, strlen(prefix)) == 0) {
            const char *name = rest + strlen(prefix);
            const char *ends = kind == ARN_STREAM || kind == ARN_TABLE ? "/"
                               : kind == ARN_TOPIC                     ? ":"
                                                                       : "";
            (void)snprintf(out_name, ARN_BYTES, "%.*s", (int)strcspn(name, ends), name);
            return strcmp(name, "*") == 0 ? ARN_CLUSTER : kind;
        }
    }
    return ARN_CLUSTER;
}

char *arn_of_queue(struct arn_scope scope, const Weir__QueueRow *row, char out[ARN_BYTES])
{
    if (row->kind != WEIR__QUEUE_ROW__KIND__STREAM) {
        return arn_format(scope, ARN_QUEUE, row->name, out);
    }
    char id[17];
    (void)snprintf(id, sizeof(id), "%016" PRIx64, row->id);
    return arn_format(scope, ARN_STREAM_QUEUE, id, out);
}

char *arn_of_consumer(struct arn_scope scope, const char *stream, const char *name,
                      uint64_t created_s, char out[ARN_BYTES])
{
    char path[ARN_BYTES];
    (void)snprintf(path, sizeof(path), "%.256s/consumer/%.256s:%" PRIu64, stream, name, created_s);
    return arn_format(scope, ARN_CONSUMER, path, out);
}

const char *arn_new(struct arena *arena, struct arn_scope scope, enum arn_kind kind,
                    const char *name)
{
    char arn[ARN_BYTES];
    struct bytes copy = arena_copy(arena, bytes_of_string(arn_format(scope, kind, name, arn)));
    return copy.data == NULL ? "" : (const char *)copy.data;
}
