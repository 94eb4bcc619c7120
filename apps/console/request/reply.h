/* The conventions of replies: errors, and null for what is unknown. Pure. */
#pragma once

#include <math.h>

#include <weir/status.h>

#include "base/json.h"

#define UNKNOWN ((double)NAN)

enum fault_code {
    FAULT_NONE,
    FAULT_INVALID,
    FAULT_UNAUTHENTICATED,
    FAULT_DENIED,    /* by the cluster */
    FAULT_FORBIDDEN, /* by a guard of the console */
    FAULT_READ_ONLY,
    FAULT_NOT_FOUND,
    FAULT_CONFLICT,
    FAULT_FAILED,
    FAULT_TOO_MANY,
    FAULT_UNAVAILABLE,
    FAULT_UNCERTAIN,
};

enum fault_code fault_of_status(enum weir_status status);
enum fault_code fault_of_http(unsigned status); /* of an AWS API */
uint16_t fault_http_status(enum fault_code code);
/* The members of an ApiError. The permission that a denial names becomes `needs`. */
void fault_write(enum fault_code code, const char *message, struct json *json);

static inline double figure_if(bool is_known, uint64_t value)
{
    return is_known ? (double)value : UNKNOWN;
}

/* Null for UNKNOWN, for zero, and for NULL or "", respectively. */
void json_figure(struct json *json, const char *key, double value);
void json_nonzero(struct json *json, const char *key, uint64_t value);
void json_nonempty(struct json *json, const char *key, const char *text);
void json_bool_if(struct json *json, const char *key, bool is_known, bool value);
