#include "lib/access/subject.h"

#include "lib/access/private.h"

const char *access_arn_of(const struct access_caller *caller, const struct access_resource *r,
                          char out[ARN_BYTES])
{
    const struct arn_scope scope = {caller->by.region, caller->by.account};
    if (r->arn != NULL) {
        return r->arn;
    }
    if (r->queue != NULL) {
        return arn_of_queue(scope, r->queue, out);
    }
    if (r->consumer != NULL) {
        return arn_of_consumer(scope, r->name, r->consumer->name, r->consumer->created_s, out);
    }
    return r->kind == ARN_CONSUMER ? arn_of_consumer(scope, r->name, r->part, 0, out)
                                   : arn_format(scope, r->kind, r->name, out);
}

void access_note(const struct access_caller *caller, const char *action,
                 const struct access_resource *resource)
{
    char arn[ARN_BYTES];
    struct rights_request request = caller->by;
    request.action = action;
    request.resource = access_arn_of(caller, resource, arn);
    rights_note_allowed(caller->rights, &request);
}

void access_subject_of(const struct rights_request *request, struct access_subject *out)
{
    out->kind = arn_split(request->resource, out->name);
    out->is_decided = true;
    bool is_unnamed =
        out->kind == ARN_CLUSTER || out->kind == ARN_MAPPING || out->kind == ARN_STREAM_QUEUE;
    if (is_unnamed && request->changed[0] != NULL) {
        out->kind = arn_split(request->changed[0], out->name);
        out->is_decided = false;
    }
    /* A queue over a stream is "STREAM/NAME", and its name finds its team like any queue's. */
    out->kind = out->kind == ARN_STREAM_QUEUE && !out->is_decided ? ARN_QUEUE : out->kind;
    static const bool named[ARN_KINDS] = {
        [ARN_STREAM] = true,   [ARN_QUEUE] = true,       [ARN_TOPIC] = true,    [ARN_TABLE] = true,
        [ARN_DELIVERY] = true, [ARN_SQL] = true,         [ARN_FUNCTION] = true, [ARN_GROUP] = true,
        [ARN_TARGET] = true,   [ARN_APPLICATION] = true, [ARN_SCHEMA] = true};
    out->has_own_name = named[out->kind];
}
