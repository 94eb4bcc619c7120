/* Data protection policies. One kind of statement is supported: it keeps messages with an e-mail
 * address out of the topic. Any other is rejected, so having a policy says all about it. */
#include <ctype.h>

#include "broker/gateway/sns/private.h"
#include "lib/aws/tree.h"

#define EMAIL_ADDRESS "arn:aws:dataprotection::aws:data-identifier/EmailAddress"

static bool is_only(const struct value *list, const char *text)
{
    return value_count(list) == 1 &&
           bytes_equal(value_own_bytes(value_first(list)), bytes_of_string(text));
}

static bool is_supported(const struct value *statement)
{
    const struct value *operation = value_get(statement, "Operation");
    return value_count(statement) == 4U + value_has(statement, "Sid") &&
           value_is(statement, "DataDirection", "Inbound") &&
           is_only(value_get(statement, "Principal"), "*") &&
           is_only(value_get(statement, "DataIdentifier"), EMAIL_ADDRESS) &&
           value_count(operation) == 1 && value_has(operation, "Deny");
}

bool sns_check_protection(struct sns_request *q, const char *text)
{
    const struct value *policy = NULL;
    if (text[0] == '\0') {
        return true;
    }
    const struct value *statements =
        tree_read(q->arena, bytes_of_string(text), &policy) == STATUS_OK
            ? value_get(policy, "Statement")
            : NULL;
    return (value_count(statements) == 1 && is_supported(value_first(statements))) ||
           sns_invalid(q, SNS_PROTECTION ": Weir supports one statement, an Inbound Deny of "
                                         "EmailAddress for the Principal *");
}

/* NULL: it has none. */
static const char *policy_of(const Weir__TopicRow *row)
{
    for (size_t i = 0; i < row->settings->n_inert; i++) {
        if (strcmp(row->settings->inert[i]->key, SNS_PROTECTION) == 0) {
            return row->settings->inert[i]->value;
        }
    }
    return NULL;
}

static void on_described(struct sns_request *q, const Weir__TopicControlReply *reply)
{
    sns_respond_text(q, SNS_PROTECTION, policy_of(reply->topic->row));
}

void sns_get_protection(struct sns_request *q, const Weir__TopicRow *row)
{
    (void)row;
    if (sns_begin_control(q, WEIR__TOPIC_CONTROL__ACTION__GET)) {
        sns_call_control(q, on_described);
    }
}

/* All beyond ASCII counts. */
static bool is_letter(uint8_t c)
{
    return c >= 0x80 || isalpha(c);
}

static bool is_of_name(uint8_t c)
{
    return is_letter(c) || isdigit(c) || c == '-' || c == '_' || c == '+';
}

/* NAME@DOMAIN, where a dot in the domain is followed by two letters. */
static bool has_address(ProtobufCBinaryData text)
{
    bool is_in_domain = false;
    for (size_t i = 1; i + 2 < text.len; i++) {
        const uint8_t *at = text.data + i;
        if (*at == '@') {
            is_in_domain = is_of_name(at[-1]) && is_of_name(at[1]);
        } else if (*at != '.') {
            is_in_domain = is_in_domain && is_of_name(*at);
        } else if (is_in_domain && is_letter(at[1]) && is_letter(at[2])) {
            return true;
        }
    }
    return false;
}

bool sns_inspect(struct sns_request *q, const Weir__TopicRow *row, const Weir__TopicRecord *record)
{
    if (policy_of(row) == NULL) {
        return true;
    }
    bool is_denied = has_address(record->message);
    for (size_t i = 0; i < record->n_variants; i++) {
        is_denied = is_denied || has_address(record->variants[i]->message);
    }
    if (is_denied) {
        gateway_reject_code(
            q->r, 403, "AuthorizationError",
            "The topic's data protection policy denies messages with an e-mail address.");
    }
    return !is_denied;
}
