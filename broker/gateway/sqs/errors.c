/* The errors of SQS, each with its two names. */
#include <inttypes.h>

#include "broker/gateway/sqs/private.h"

struct aws_fault sqs_fault(enum sqs_error error, struct bytes text)
{
    static const struct aws_fault faults[] = {
#define ERROR(id, shape, name, status) \
    [SQS_##id] = {.code = (shape), .query_code = (name), .http = (status)},
#include "broker/gateway/sqs/errors.def"
    };
    struct aws_fault fault = faults[error];
    fault.text = text;
    return fault;
}

enum sqs_error sqs_error_of(enum status status)
{
    static const struct {
        enum status status;
        enum sqs_error error;
    } errors[] = {
        {STATUS_NOT_FOUND, SQS_NO_QUEUE},         {STATUS_EXISTS, SQS_QUEUE_EXISTS},
        {STATUS_INVALID, SQS_INVALID_VALUE},      {STATUS_TOO_LARGE, SQS_INVALID_VALUE},
        {STATUS_VALIDATION, SQS_ATTRIBUTE_VALUE}, {STATUS_UNSUPPORTED, SQS_UNSUPPORTED},
        {STATUS_LIMIT, SQS_OVER_LIMIT},           {STATUS_THROTTLED, SQS_THROTTLED},
        {STATUS_KEY_DISABLED, SQS_KEY_DISABLED},  {STATUS_KEY_NOT_FOUND, SQS_KEY_NOT_FOUND},
        {STATUS_KEY_DENIED, SQS_KEY_DENIED},      {STATUS_KEY_STATE, SQS_KEY_STATE},
    };
    for (size_t i = 0; i < sizeof(errors) / sizeof(*errors); i++) {
        if (errors[i].status == status) {
            return errors[i].error;
        }
    }
    return SQS_UNAVAILABLE;
}

void sqs_reject(struct sqs_request *q, enum sqs_error error, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    const struct aws_fault fault = sqs_fault(error, arena_format_list(q->arena, format, arguments));
    va_end(arguments);
    if (q->arena->failed) { /* which may be what made the input look wrong */
        gateway_reject_status(q->r, STATUS_NO_MEMORY, NULL);
    } else {
        gateway_reject_fault(q->r, &fault);
    }
}

void sqs_reject_status(struct sqs_request *q, enum status status, const char *text)
{
    if (status == STATUS_NOT_FOUND) {
        text = "The specified queue does not exist."; /* AWS's words, which programs match */
    } else if (status == STATUS_KEY_DISABLED) {
        text = "The KMS key that encrypts the queue's messages is disabled.";
    }
    sqs_reject(q, sqs_error_of(status), "%s",
               text == NULL || *text == '\0' ? status_text(status) : text);
}

void sqs_reject_missing(struct sqs_request *q, const char *parameter)
{
    sqs_reject(q, SQS_MISSING, "The request must contain the parameter %s.", parameter);
}

bool sqs_check_range(struct sqs_request *q, const char *parameter, int64_t min, int64_t max)
{
    int64_t value = value_int(q->input, parameter, min);
    if (value < min || value > max) {
        sqs_reject(q, SQS_INVALID_VALUE,
                   "Value %" PRId64 " for parameter %s is invalid. Reason: Must be between %" PRId64
                   " and %" PRId64 ".",
                   value, parameter, min, max);
        return false;
    }
    return true;
}
