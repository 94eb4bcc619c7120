#include "lib/topics/endpoint.h"

#include <stdlib.h>

#include "base/hex.h"
#include "lib/aws/message_names.h"

enum { SECRET_BYTES_MAX = 1024 };

/* Empty if it has an invalid escape or a control character. */
static struct bytes decode_secret(const char *at, const char *end, struct arena *arena)
{
    uint8_t *secret = arena_take_bytes(arena, (size_t)(end - at) + 1);
    size_t size = 0;
    bool has_password = memchr(at, ':', (size_t)(end - at)) != NULL;
    for (; secret != NULL && at < end; at++) {
        uint8_t c = (uint8_t)*at;
        if (c == '%') {
            if (!hex_read(at + 1, 1, &c)) {
                return bytes_of(NULL, 0);
            }
            at += 2;
        }
        if (c < ' ') {
            return bytes_of(NULL, 0);
        }
        secret[size++] = c;
    }
    if (secret != NULL && !has_password) {
        secret[size++] = ':';
    }
    return bytes_of(secret, size);
}

const char *endpoint_parse(struct bytes url, const char *scheme, struct arena *arena,
                           struct endpoint *out)
{
    *out = (struct endpoint){.shown = url, .bare = url};
    for (size_t i = 0; i < url.size; i++) {
        if (i == ENDPOINT_BYTES_MAX || url.data[i] <= ' ' || url.data[i] > '~' ||
            url.data[i] == '\\') {
            return "a URL has up to 2048 ASCII characters, without spaces and backslashes";
        }
    }
    const char *text = (const char *)arena_copy(arena, url).data;
    if (text == NULL || strncmp(text, scheme, strlen(scheme)) != 0 ||
        strncmp(text + strlen(scheme), "://", 3) != 0) {
        return "the URL must begin with the subscription's protocol and ://";
    }
    const char *authority = text + strlen(scheme) + 3;
    const char *at = memrchr(authority, '@', strcspn(authority, "/?#"));
    const char *host = at == NULL ? authority : at + 1;
    if (*host == ':' || !sqs_is_host(bytes_of(host, strcspn(host, "/?#")))) {
        return "the URL has no valid host";
    }
    if (at == NULL) {
        return NULL;
    }
    out->secret = decode_secret(authority, at, arena);
    out->bare = arena_format(arena, "%s://%s", scheme, host);
    out->shown = arena_format(arena, "%s://%.*s:****@%s", scheme, (int)strcspn(authority, ":@"),
                              authority, host);
    return out->secret.size == 0 || out->secret.size > SECRET_BYTES_MAX
               ? "user and password are percent-encoded text of up to 1024 bytes"
               : NULL;
}
