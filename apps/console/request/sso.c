#include "apps/console/request/sso.h"

#include "apps/console/request/guard.h"
#include "base/split.h"

enum status sso_roles_parse(const char *text, struct sso_roles *out, struct error *error)
{
    out->count = 0;
    for (struct bytes rest = bytes_of_string(text); rest.size > 0;) {
        struct bytes entry = bytes_split(&rest, ',');
        const uint8_t *equals = memchr(entry.data, '=', entry.size);
        size_t start = equals == NULL ? 0 : (size_t)(equals - entry.data) + 1;
        const struct sso_role one = {
            .group = guard_trim(bytes_of(entry.data, start - (start > 0))),
            .role = guard_trim(bytes_of(entry.data + start, entry.size - start))};
        if (one.role.size == 0 || memchr(one.role.data, ' ', one.role.size) != NULL ||
            (equals != NULL && one.group.size == 0)) {
            return error_set(error, STATUS_INVALID,
                             "oidc-roles: '%.*s' is neither GROUP=ROLE nor ROLE", (int)entry.size,
                             (const char *)entry.data);
        }
        if (out->count == SSO_ROLES_MAX) {
            return error_set(error, STATUS_INVALID, "oidc-roles takes at most %d entries",
                             SSO_ROLES_MAX);
        }
        out->list[out->count++] = one;
    }
    return STATUS_OK;
}
