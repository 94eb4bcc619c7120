/* The smallest AWS service: each operation checks its permission and responds with its own name.
 *
 * It follows docs/internals/architecture.md, "Adding an AWS service". tests/compat/new_service.py copies this
 * folder to broker/gateway/sample in a copy of the tree. The loop's thread only. */
#include "broker/gateway/service.h"

static const struct operation {
    const char *name, *action, *response;
} operations[] = {
    {"Ping", "sample:Ping", "{\"Operation\":\"Ping\"}"},
    {"Reset", "sample:Reset", "{\"Operation\":\"Reset\"}"},
};

static const char *operation_name(uint32_t operation)
{
    return operation < sizeof(operations) / sizeof(operations[0]) ? operations[operation].name
                                                                  : NULL;
}

static void on_request(struct gateway_request *r)
{
    if (r->operation == GATEWAY_NO_OPERATION) {
        gateway_reject(r, EXCEPTION_UNKNOWN_OPERATION, "The operations are Ping and Reset.");
        return;
    }
    const struct operation *operation = &operations[r->operation];
    if (!gateway_allows(r, operation->action, "*")) {
        return;
    }
    struct buf body = {0};
    enum status status = buf_append(&body, operation->response, strlen(operation->response));
    if (status == STATUS_OK) {
        gateway_respond(r, 200, &body);
    } else {
        gateway_reject_status(r, status, NULL);
    }
}

const struct gateway_service sample_service = {
    .name = "sample",
    .operation_name = operation_name,
    .on_request = on_request,
};
