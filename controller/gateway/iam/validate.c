/* Checks of a request's parameters that do not depend on what there is. A parameter that an operation
 * does not follow is rejected: it might have changed the result. */
#include <stdio.h>
#include <string.h>

#include "controller/gateway/iam/internal.h"

enum { FIELDS_MAX = 2000, ARN_MIN = 20, ARN_MAX = 2048 };

/* "Tags" of "Tags.member.1.Key". */
static struct bytes base_name(struct bytes name)
{
    const uint8_t *dot = name.size == 0 ? NULL : memchr(name.data, '.', name.size);
    return dot == NULL ? name : bytes_of(name.data, (size_t)(dot - name.data));
}

/* Takes the next word off a list, without its "!". Empty at the end. */
static struct bytes next_word(const char **list, bool *out_required)
{
    struct bytes word = bytes_of(*list, strcspn(*list, "! "));
    *out_required = (*list)[word.size] == '!';
    *list += word.size + strspn(*list + word.size, "! ");
    return word;
}

static bool is_among(struct bytes word, const char *list)
{
    bool is_required;
    while (*list != '\0') {
        if (bytes_equal(word, next_word(&list, &is_required))) {
            return true;
        }
    }
    return false;
}

#define SHORTENED(text) (int)((text).size < 100 ? (text).size : 100), (const char *)(text).data

static bool check_choice(struct iam_call *call, struct bytes name, struct bytes value)
{
    static const char entities[] = "User Role Group LocalManagedPolicy AWSManagedPolicy";
    static const char *const choices[][2] = {
        {"Scope", "All AWS Local"},
        {"PolicyUsageFilter", "PermissionsPolicy PermissionsBoundary"},
        {"EntityFilter Filter", entities},
        {"AssignmentStatus", "Assigned Unassigned Any"},
        {"Kind PolicySourceKind", "User Group Role"},
        {"OnlyAttached SetAsDefault AllUsers Certificates RevokeSessions Force", "true false"},
    };
    for (size_t i = 0; i < sizeof(choices) / sizeof(choices[0]); i++) {
        if (value.size > 0 && is_among(name, choices[i][0]) && !is_among(value, choices[i][1])) {
            return refuse(call, 400, "ValidationError", "%.*s is '%.*s', and must be one of: %s.",
                          SHORTENED(name), SHORTENED(value), choices[i][1]);
        }
    }
    return true;
}

static bool check_arn(struct iam_call *call, struct bytes name, struct bytes value)
{
    if (value.size == 0 ||
        !is_among(name,
                  "PolicyArn PermissionsBoundary RoleArn CallerArn OpenIDConnectProviderArn")) {
        return true;
    }
    if (value.size < ARN_MIN || value.size > ARN_MAX || memcmp(value.data, "arn:", 4) != 0) {
        return refuse(call, 400, "ValidationError", "%.*s: '%.*s' is not a valid ARN.",
                      SHORTENED(name), SHORTENED(value));
    }
    return true;
}

bool check_values(struct iam_call *call)
{
    if (call->form->count > FIELDS_MAX) {
        return refuse(call, 400, "ValidationError", "A request has at most %d parameters.",
                      FIELDS_MAX);
    }
    for (uint32_t i = 0; i < call->form->count; i++) {
        struct bytes name = base_name(call->form->fields[i].name);
        struct bytes value = call->form->fields[i].value;
        if (value.size > 0 && memchr(value.data, '\0', value.size) != NULL) {
            return refuse(call, 400, "ValidationError", "%.*s contains a zero character.",
                          SHORTENED(name));
        }
        if (!check_choice(call, name, value) || !check_arn(call, name, value)) {
            return false;
        }
    }
    return true;
}

bool check_required(struct iam_call *call, const char *known)
{
    while (*known != '\0') {
        bool is_required, is_there = false;
        struct bytes word = next_word(&known, &is_required);
        for (uint32_t i = 0; is_required && !is_there && i < call->form->count; i++) {
            const struct form_field *field = &call->form->fields[i];
            is_there = field->value.size > 0 && bytes_equal(base_name(field->name), word);
        }
        if (is_required && !is_there) {
            return refuse(call, 400, "ValidationError", "The parameter %.*s is required.",
                          SHORTENED(word));
        }
    }
    return true;
}

bool check_known(struct iam_call *call, const char *known)
{
    static const char common[] = "Action Version ContentType Timestamp Expires AWSAccessKeyId "
                                 "Signature SignatureMethod SignatureVersion SecurityToken";
    for (uint32_t i = 0; i < call->form->count; i++) {
        struct bytes name = base_name(call->form->fields[i].name);
        bool is_of_signature = name.size > 6 && memcmp(name.data, "X-Amz-", 6) == 0;
        if (call->form->fields[i].value.size > 0 && !is_of_signature && !is_among(name, known) &&
            !is_among(name, common)) {
            return refuse(call, 400, "ValidationError",
                          "This cluster does not support the parameter %.*s of this operation.",
                          SHORTENED(name));
        }
    }
    return true;
}

bool iam_check_parameters(struct iam_call *call, const char *known)
{
    if (parameter(call, "SerialNumber")[0] != '\0') {
        return refuse(call, 400, "ValidationError",
                      "SerialNumber: there are no MFA devices here; leave mfa_serial out.");
    }
    return check_values(call) && check_required(call, known) && check_known(call, known);
}
