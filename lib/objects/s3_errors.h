/* What the error codes of S3 stores mean. Pure. Private to this folder. */
#pragma once

#include "lib/objects/objects.h"

/* Of a code with the HTTP status 400. VALIDATION: the name is at fault. IO: worth a retry. */
NODISCARD enum status s3_status_of_bad_request(const char *code);

struct s3_request_name {
    char text[160];
};
/* With the action that a policy must allow: "DELETE (s3:DeleteObject) of lake/errors/2026/...". */
struct s3_request_name s3_name_request(const char *method, const char *query,
                                       const struct object *object);
