/* A web identity token, a line break, and the key set of its provider. */
#include "base/cleanup.h"
#include "base/split.h"
#include "lib/oidc/jwks.h"
#include "tests/fuzz/fuzz.h"

static void read_claims(const struct jwt *jwt)
{
    struct bytes subject = jwt_text(jwt->claims, "sub");
    uint64_t ms;
    CHECK(memchr(subject.data, '\0', subject.size) == NULL);
    CHECK(!jwt_time(jwt->claims, "exp", &ms) || ms % 1000 == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    AUTO(arena_release) struct arena arena = {0};
    struct bytes set = bytes_of(data, size), text = bytes_split(&set, '\n'), keys = {0}, again;
    struct error error;
    struct jwt jwt;
    bool has_keys = jwks_normalize(set, &arena, &keys, &error) == STATUS_OK;
    if (has_keys) {
        CHECK(jwks_normalize(keys, &arena, &again, &error) == STATUS_OK);
        CHECK(bytes_equal(keys, again));
    }
    if (jwt_parse(text, &arena, &jwt, &error) != STATUS_OK) {
        return 0;
    }
    read_claims(&jwt);
    if (jwks_check_header(&jwt, &error) == STATUS_OK && has_keys &&
        jwks_verify(keys, &jwt, &arena)) {
        jwt.signed_part.size--;
        CHECK(!jwks_verify(keys, &jwt, &arena));
    }
    return 0;
}
