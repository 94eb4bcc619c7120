/* The requests for ACLs get the answer of a Kafka without an authorizer. Consoles and MirrorMaker know
 * that answer, and go on without ACLs. */
#include "broker/kafka/cluster/private.h"

static const char no_acls[] = "Weir has no ACLs. IAM policies decide: see weirctl iam.";

void refuse_describe_acls(struct kafka_request *r)
{
    r->out.describe_acls.error_code = KAFKA_SECURITY_DISABLED;
    r->out.describe_acls.error_message = no_acls;
    kafka_respond(r);
}

void refuse_create_acls(struct kafka_request *r)
{
    struct kafka_create_acls_response *out = &r->out.create_acls;
    KAFKA_LIST(&r->arena, out->results, new_acl_result, r->in.create_acls.creations.count);
    for (uint32_t i = 0; i < out->results.count; i++) {
        out->results.at[i].error_code = KAFKA_SECURITY_DISABLED;
        out->results.at[i].error_message = no_acls;
    }
    kafka_respond(r);
}

void refuse_delete_acls(struct kafka_request *r)
{
    struct kafka_delete_acls_response *out = &r->out.delete_acls;
    KAFKA_LIST(&r->arena, out->filter_results, acl_filter_result, r->in.delete_acls.filters.count);
    for (uint32_t i = 0; i < out->filter_results.count; i++) {
        out->filter_results.at[i].error_code = KAFKA_SECURITY_DISABLED;
        out->filter_results.at[i].error_message = no_acls;
    }
    kafka_respond(r);
}
