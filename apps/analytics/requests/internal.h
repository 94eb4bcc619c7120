/* One request, and the members of its response. */
#pragma once

#include <weir/weir.h>

#include "lib/aws/tree.h"

enum { REQUEST_CALL_MS = 4000 };

struct request {
    struct weir_client *client;
    struct arena arena;
    const struct value *in;
    struct json out;
};

void request_reject(struct request *request, const char *code, struct bytes message);
void request_fail(struct request *request, const struct weir_error *error);

void request_compile(struct request *request);
void request_discover(struct request *request, const char *stream);
