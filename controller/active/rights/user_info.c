#include "controller/active/rights/user_info.h"

#include <openssl/evp.h>

enum {
    WAIT_MS = 6000,          /* less than clients wait for their call */
    KEEP_MS = OIDC_FETCH_MS, /* the console tries several roles with one token */
};

static bool digest_of(const struct oidc_source *source, uint8_t out[USER_INFO_DIGEST_BYTES])
{
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    bool is_made =
        context != NULL && EVP_DigestInit(context, EVP_sha256()) == 1 &&
        EVP_DigestUpdate(context, source->name, strlen(source->name) + 1) == 1 &&
        EVP_DigestUpdate(context, source->access_token, strlen(source->access_token)) == 1 &&
        EVP_DigestFinal(context, out, NULL) == 1;
    EVP_MD_CTX_free(context);
    return is_made;
}

bool user_infos_get(struct user_infos *infos, const struct oidc_source *source, uint64_t now_ms,
                    const char **out)
{
    struct user_info wanted = {.started_ms = now_ms}, *place = NULL;
    struct error unused;
    *out = NULL;
    if (!digest_of(source, wanted.digest)) {
        return true;
    }
    for (struct user_info *one = infos->all; one < infos->all + USER_INFOS_MAX; one++) {
        if (one->fetch == NULL) {
            place = one;
        } else if (memcmp(one->digest, wanted.digest, sizeof(wanted.digest)) == 0) {
            bool is_over = oidc_fetch_is_over(one->fetch);
            *out = is_over ? oidc_fetch_result(one->fetch, &unused) : NULL;
            return is_over || now_ms >= one->started_ms + WAIT_MS;
        }
    }
    if (place == NULL) {
        return false;
    }
    wanted.fetch = oidc_fetch_start(source);
    *place = wanted;
    return wanted.fetch == NULL;
}

void user_infos_expire(struct user_infos *infos, uint64_t now_ms)
{
    for (struct user_info *one = infos->all; one < infos->all + USER_INFOS_MAX; one++) {
        if (one->fetch != NULL && now_ms >= one->started_ms + KEEP_MS) {
            oidc_fetch_free(one->fetch);
            one->fetch = NULL;
        }
    }
}
