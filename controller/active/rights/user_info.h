/* What providers' UserInfo says of people who are signing in. The active controller asks by itself,
 * because a trust policy cannot believe a client. Private to providers.c; the controller's loop. */
#pragma once

#include "base/bytes.h"
#include "lib/oidc/fetch.h"

enum { USER_INFOS_MAX = 64, USER_INFO_DIGEST_BYTES = 32 };

/* Zeroed, it is empty. */
struct user_infos {
    struct user_info {
        struct oidc_fetch *fetch;               /* NULL: the place is free */
        uint8_t digest[USER_INFO_DIGEST_BYTES]; /* of the provider's name and the access token */
        uint64_t started_ms;
    } all[USER_INFOS_MAX];
};

/* False: ask again soon. Otherwise *out is UserInfo's response, or NULL if none has come in time. It is
 * borrowed until the next call of these functions. */
bool user_infos_get(struct user_infos *infos, const struct oidc_source *source, uint64_t now_ms,
                    const char **out);
/* Forgets the old responses; with UINT64_MAX all. */
void user_infos_expire(struct user_infos *infos, uint64_t now_ms);
