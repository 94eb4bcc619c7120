#include <strings.h>

#include "lib/iam/internal.h"

#define ACTIONS_OF_A_SERVICE 128

static const struct service {
    const char *name;
    const char *actions[ACTIONS_OF_A_SERVICE];
} services[] = {
#define SERVICE(name, ...) {name, {__VA_ARGS__}},
#include "lib/iam/actions.def"
#include "service_actions.def"
#undef SERVICE
};

/* Whether the pattern's first letters can be this service's: most patterns are ruled out here. */
static bool may_be_of(const struct template *pattern, const char *service)
{
    for (uint32_t i = 0; i < pattern->count && pattern->tokens[i] < TOKEN_ANY; i++) {
        if (service[i] == '\0') {
            return true;
        }
        if (pattern->tokens[i] != (uint8_t)service[i]) {
            return false;
        }
    }
    return true;
}

static bool has_star(const struct template *pattern)
{
    for (uint32_t i = 0; i < pattern->count; i++) {
        if (pattern->tokens[i] >= TOKEN_ANY) {
            return true;
        }
    }
    return false;
}

static bool is_new(const char *service, const char *action)
{
    return strcmp(service, "sqs:") == 0 || strcmp(service, "sns:") == 0 ||
           strcmp(service, "lambda:") == 0 || strcmp(service, "kafka-cluster:") == 0 ||
           strstr(action, "Queue") != NULL ||
           (strstr(action, "InstanceProfile") != NULL && strstr(action, "ForRole") == NULL) ||
           strcmp(action, "PutKeyPolicy") == 0 || strcmp(action, "ListKeyPolicies") == 0 ||
           strcmp(action, "ListGrants") == 0 || strcmp(action, "ShareTarget") == 0 ||
           strcmp(action, "EraseRecords") == 0 || strstr(action, "LeastPrivilege") != NULL ||
           strstr(action, "OpenIDConnect") != NULL || strstr(action, "WebIdentity") != NULL;
}

int actions_about(const struct template *pattern)
{
    struct subject subject;
    int about = ACTIONS_NONE;
    bool matches_new = false;
    for (size_t i = 0; i < sizeof(services) / sizeof(services[0]); i++) {
        const struct service *service = &services[i];
        if (!may_be_of(pattern, service->name)) {
            continue;
        }
        for (size_t k = 0; k < ACTIONS_OF_A_SERVICE && service->actions[k] != NULL; k++) {
            char name[96];
            size_t size = strlen(service->name), more = strlen(service->actions[k]);
            memcpy(name, service->name, size);
            memcpy(name + size, service->actions[k], more);
            subject_set(&subject, bytes_of(name, size + more), true);
            bool matches = template_matches(pattern->tokens, pattern->count, &subject);
            if (matches && !is_new(service->name, service->actions[k])) {
                return ACTIONS_SOME;
            }
            matches_new = matches_new || matches;
        }
        bool is_complete = strcmp(service->name, "lambda:") != 0; /* it lists a few of many */
        about = has_star(pattern) || !is_complete ? ACTIONS_NONE : ACTIONS_TYPO;
    }
    return matches_new ? ACTIONS_NEW : about;
}

static const struct service *find_service(struct bytes name)
{
    for (size_t i = 0; i < sizeof(services) / sizeof(services[0]); i++) {
        if (name.size + 1 == strlen(services[i].name) &&
            strncasecmp(services[i].name, (const char *)name.data, name.size) == 0) {
            return &services[i];
        }
    }
    return NULL;
}

bool actions_have_service(struct bytes name)
{
    return find_service(name) != NULL;
}

bool iam_action_is_known(struct bytes action)
{
    const uint8_t *colon = action.size == 0 ? NULL : memchr(action.data, ':', action.size);
    size_t prefix = colon == NULL ? 0 : (size_t)(colon - action.data);
    const struct service *service =
        colon == NULL ? NULL : find_service(bytes_of(action.data, prefix));
    for (size_t k = 0; service != NULL && k < ACTIONS_OF_A_SERVICE; k++) {
        const char *name = service->actions[k];
        if (name != NULL && strlen(name) == action.size - prefix - 1 &&
            strncasecmp(name, (const char *)colon + 1, strlen(name)) == 0) {
            return true;
        }
    }
    return false;
}

const char *iam_action_name(const char *prefix, uint32_t index)
{
    for (size_t i = 0; i < sizeof(services) / sizeof(services[0]); i++) {
        if (strcmp(prefix, services[i].name) == 0) {
            return index < ACTIONS_OF_A_SERVICE ? services[i].actions[index] : NULL;
        }
    }
    return NULL;
}
