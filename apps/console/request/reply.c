#include "apps/console/request/reply.h"

#include <stdio.h>

static const struct {
    uint16_t status;
    const char *name, *what_to_do;
} faults[] = {
    [FAULT_NONE] = {200, "", NULL},
    [FAULT_INVALID] = {400, "invalid", NULL},
    [FAULT_UNAUTHENTICATED] = {401, "unauthenticated", NULL},
    [FAULT_DENIED] = {403, "denied", "ask an administrator for the permission"},
    [FAULT_FORBIDDEN] = {403, "forbidden", "reload the page"},
    [FAULT_READ_ONLY] = {403, "read_only", "use weirctl or the AWS APIs"},
    [FAULT_NOT_FOUND] = {404, "not_found", NULL},
    [FAULT_CONFLICT] = {409, "conflict", NULL},
    [FAULT_FAILED] = {409, "failed", NULL},
    [FAULT_TOO_MANY] = {429, "too_many", NULL},
    [FAULT_UNAVAILABLE] = {503, "unavailable", "check the cluster with weirctl health"},
    [FAULT_UNCERTAIN] = {503, "uncertain", "check whether it has happened before you try again"},
};

enum fault_code fault_of_status(enum weir_status status)
{
    switch ((unsigned)status) {
    case WEIR_OK:
        return FAULT_NONE;
    case WEIR_INVALID:
    case WEIR_VALIDATION:
    case WEIR_TOO_LARGE:
        return FAULT_INVALID;
    case WEIR_DENIED:
        return FAULT_DENIED;
    case WEIR_NOT_FOUND:
        return FAULT_NOT_FOUND;
    case WEIR_EXISTS:
    case WEIR_IN_USE:
        return FAULT_CONFLICT;
    case WEIR_BUSY:
    case WEIR_THROTTLED:
    case WEIR_LIMIT:
        return FAULT_TOO_MANY;
    case WEIR_UNCERTAIN:
        return FAULT_UNCERTAIN;
    case WEIR_UNAVAILABLE:
    case WEIR_TIMEOUT:
    case WEIR_NO_QUORUM:
    case WEIR_NOT_LEADER:
    case WEIR_CLOSING:
    case WEIR_NO_MEMORY:
    case WEIR_DISK_FULL:
        return FAULT_UNAVAILABLE;
    default:
        return FAULT_FAILED;
    }
}

enum fault_code fault_of_http(unsigned status)
{
    for (enum fault_code code = FAULT_DENIED; code < FAULT_UNCERTAIN; code++) {
        if (faults[code].status == status) {
            return code;
        }
    }
    return status >= 500 ? FAULT_UNAVAILABLE : FAULT_INVALID;
}

uint16_t fault_http_status(enum fault_code code)
{
    return faults[code].status;
}

static struct bytes word_after(const char *text, const char *phrase)
{
    const char *found = strstr(text, phrase);
    const char *word = found == NULL ? "" : found + strlen(phrase);
    return bytes_of(word, strcspn(word, " \n"));
}

void fault_write(enum fault_code code, const char *message, struct json *json)
{
    struct bytes action = word_after(message, "not authorized to perform: ");
    json_string(json, "code", faults[code].name);
    json_string(json, "message", message);
    /* No permission lets anybody change a target without its secret. */
    json_nonempty(json, "what_to_do",
                  strstr(message, "secret again") == NULL ? faults[code].what_to_do : NULL);
    if (code != FAULT_DENIED || action.size == 0) {
        json_null(json, "needs");
        return;
    }
    json_object_begin(json, "needs");
    json_text(json, "action", action);
    json_text(json, "resource", word_after(message, " on resource: "));
    json_object_end(json);
}

void json_figure(struct json *json, const char *key, double value)
{
    char text[32];
    if (!isfinite(value)) {
        json_null(json, key);
    } else if (value == 0 || fabs(value) >= 1e6) {
        json_signed(json, key, llround(value));
    } else {
        (void)snprintf(text, sizeof(text), "%.7g", value);
        json_raw(json, key, bytes_of_string(text));
    }
}

void json_nonzero(struct json *json, const char *key, uint64_t value)
{
    json_figure(json, key, figure_if(value != 0, value));
}

void json_nonempty(struct json *json, const char *key, const char *text)
{
    if (text == NULL || text[0] == '\0') {
        json_null(json, key);
    } else {
        json_string(json, key, text);
    }
}

void json_bool_if(struct json *json, const char *key, bool is_known, bool value)
{
    json_raw(json, key, bytes_of_string(!is_known ? "null" : value ? "true" : "false"));
}
