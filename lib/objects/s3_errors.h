/* What the error codes of S3 stores mean. Pure. Private to this folder. */
#pragma once

#include "base/status.h"

/* Of a code with the HTTP status 400. VALIDATION: the name is at fault. IO: worth a retry. */
NODISCARD enum status s3_status_of_bad_request(const char *code);
