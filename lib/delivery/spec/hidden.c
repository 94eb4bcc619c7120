#include "lib/delivery/spec/hidden.h"

#include "base/url.h"
#include "lib/delivery/spec/target.h"

enum { RESTORED_MAX = 8 }; /* a definition has two at most, and each costs a pass */

/* A pass over the URLs that have a query. */
struct urls {
    struct bytes body;
    size_t at;
    struct bytes address, query; /* of the current one; the address ends with "?" */
};

bool hidden_applies_to(const char *kind)
{
    return strcmp(kind, TARGET_KIND) == 0 || strcmp(kind, TARGET_OWN_KIND) == 0 ||
           strcmp(kind, "delivery") == 0;
}

/* The next JSON string, still escaped. */
static bool next_string(struct urls *u, struct bytes *out)
{
    while (u->at < u->body.size && u->body.data[u->at] != '"') {
        u->at++;
    }
    size_t start = ++u->at;
    while (u->at < u->body.size && u->body.data[u->at] != '"') {
        u->at += u->body.data[u->at] == '\\' ? 2 : 1;
    }
    if (u->at >= u->body.size) {
        return false;
    }
    *out = bytes_of(u->body.data + start, u->at++ - start);
    return true;
}

/* A target's field, and those of Firehose's destinations. */
static bool names_url(struct bytes name)
{
    static const char *const fields[] = {"url", "Url", "HECEndpoint", "ClusterEndpoint"};
    bool found = false;
    for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++) {
        found = found || bytes_equal(name, bytes_of_string(fields[i]));
    }
    return found;
}

static bool next_url(struct urls *u)
{
    for (struct bytes name = {0}, text; next_string(u, &text); name = text) {
        bool is_token = bytes_equal(name, bytes_of_string("HECToken")); /* all of it is secret */
        u->query = is_token ? text : url_query(text);
        if (u->query.size > 0 && (is_token || names_url(name))) {
            u->address = bytes_of(text.data, text.size - u->query.size);
            return true;
        }
    }
    return false;
}

/* Empty if there is none. */
static struct bytes stored_query(struct bytes stored, struct bytes address)
{
    for (struct urls u = {.body = stored}; next_url(&u);) {
        if (bytes_equal(u.address, address)) {
            return u.query;
        }
    }
    return (struct bytes){0};
}

/* `stored` is NULL to hide the queries. */
static enum status rewrite(struct bytes body, const struct bytes *stored, struct buf *out)
{
    const struct bytes hidden = bytes_of_string(URL_HIDDEN);
    size_t copied = 0, restored = 0;
    enum status status = STATUS_OK;
    for (struct urls u = {.body = body}; status == STATUS_OK && next_url(&u);) {
        if (stored != NULL && !bytes_equal(u.query, hidden)) {
            continue;
        }
        if (stored != NULL && ++restored > RESTORED_MAX) {
            return STATUS_TOO_LARGE;
        }
        struct bytes query = stored == NULL ? hidden : stored_query(*stored, u.address);
        size_t start = (size_t)(u.query.data - body.data);
        status =
            query.size == 0 ? STATUS_INVALID : buf_append(out, body.data + copied, start - copied);
        status = status == STATUS_OK ? buf_append(out, query.data, query.size) : status;
        copied = start + u.query.size;
    }
    return status == STATUS_OK && copied < body.size
               ? buf_append(out, body.data + copied, body.size - copied)
               : status;
}

enum status hidden_mask(struct bytes body, struct buf *out)
{
    return rewrite(body, NULL, out);
}

enum status hidden_restore(struct bytes body, struct bytes stored, struct buf *out)
{
    return rewrite(body, &stored, out);
}
