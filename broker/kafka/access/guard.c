/* Catches a handler that has forgotten its decision. A new request needs one until it is listed here. */
#include "base/trace.h"
#include "broker/kafka/access/private.h"
#include "broker/kafka/wire/shape.h"

/* Everybody who has logged in may send these. ListGroups filters what the controllers answer. */
static bool is_for_everybody(enum kafka_api api)
{
    return api == KAFKA_API_API_VERSIONS || api == KAFKA_API_SASL_HANDSHAKE ||
           api == KAFKA_API_SASL_AUTHENTICATE || api == KAFKA_API_DESCRIBE_CLUSTER ||
           api == KAFKA_API_INIT_PRODUCER_ID || api == KAFKA_API_LIST_GROUPS;
}

/* Whether any error code in it is NONE. The table bounds the depth. */
static bool has_success(const struct kafka_shape *shape, /* NOLINT(misc-no-recursion) */
                        const uint8_t *message, bool counts_own_code)
{
    bool has = false;
    for (const struct kafka_field *f = shape->fields; f < shape->fields + shape->count; f++) {
        if (f->kind == FIELD_LIST) {
            struct any_list list;
            const struct kafka_shape *element = f->element();
            memcpy(&list, message + f->offset, sizeof(list));
            for (uint32_t i = 0; i < list.count && !has; i++) {
                has = has_success(element, (const uint8_t *)list.at + i * element->size, true);
            }
        } else if (counts_own_code && strcmp(f->name, "error_code") == 0) {
            int16_t code;
            memcpy(&code, message + f->offset, sizeof(code));
            has = has || code == KAFKA_NONE;
        }
    }
    return has;
}

static bool reports_success(const struct kafka_request *r)
{
    enum kafka_api api = r->header.api;
    if (api == KAFKA_API_DESCRIBE_CONFIGS) { /* the brokers' defaults are no secret */
        const struct kafka_describe_configs_response *out = &r->out.describe_configs;
        bool has = false;
        for (uint32_t i = 0; i < out->results.count; i++) {
            has = has || (out->results.at[i].resource_type == RESOURCE_TYPE_TOPIC &&
                          out->results.at[i].error_code == KAFKA_NONE);
        }
        return has;
    }
    if (api == KAFKA_API_DESCRIBE_LOG_DIRS) { /* only its topics tell anything */
        const struct kafka_describe_log_dirs_response *out = &r->out.describe_log_dirs;
        return out->results.count > 0 && out->results.at[0].topics.count > 0;
    }
    /* The code of a whole Fetch is only about its session. */
    return has_success(kafka_apis[api].response(), (const uint8_t *)&r->out,
                       api != KAFKA_API_FETCH);
}

static bool complain_unless(bool is_good, const struct kafka_request *r)
{
    if (!is_good) {
        trace(TRACE_ERROR, "kafka", "a request for %s lacks a decision",
              kafka_apis[r->header.api].name);
    }
    return is_good;
}

bool guard_may_respond(const struct kafka_request *r)
{
    return complain_unless(
        r->access.is_decided || is_for_everybody(r->header.api) || !reports_success(r), r);
}

bool guard_may_call(const struct kafka_request *r)
{
    return complain_unless(r->access.is_allowed || is_for_everybody(r->header.api), r);
}
