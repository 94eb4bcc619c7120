/* PARSE_URL. As in Flink, nothing is decoded, and a URL must have a protocol that Java knows. */
#include "lib/sql/operator/functions.h"

/* A part that is missing is {NULL, 0}. */
struct url {
    struct bytes protocol, authority, user, host, file, path, query, fragment;
};

/* Ends `text` before the first `mark`, and returns what was behind it. */
static struct bytes cut_at(struct bytes *text, const char *mark)
{
    struct bytes rest = *text;
    return text_next_part(&rest, bytes_of_string(mark), text) ? rest : bytes_of(NULL, 0);
}

static struct bytes known_protocol(struct bytes name)
{
    static const char *const known[] = {"http", "https", "ftp", "file", "mailto"};
    for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++) {
        if (is_same_in_any_case(name, bytes_of_string(known[i]))) {
            return bytes_of_string(known[i]);
        }
    }
    return bytes_of(NULL, 0);
}

/* user@host:port. False: the port is no number. */
static bool split_authority(struct url *url)
{
    struct bytes user = url->authority, host = cut_at(&user, "@");
    url->user = host.data ? user : host;
    host = host.data ? host : user;
    size_t end = host.size;
    while (end > 0 && host.data[end - 1] >= '0' && host.data[end - 1] <= '9') {
        end--;
    }
    host.size = end > 0 && host.data[end - 1] == ':' ? end - 1 : host.size;
    url->host = host;
    return host.size == 0 || (host.data[0] == '[' ? host.data[host.size - 1] == ']'
                                                  : !memchr(host.data, ':', host.size));
}

static bool split(struct bytes text, struct url *out)
{
    while (text.size > 0 && (text.data[0] <= ' ' || text.data[text.size - 1] <= ' ')) {
        text = bytes_of(text.data + (text.data[0] <= ' '), text.size - 1);
    }
    struct bytes rest = cut_at(&text, ":");
    *out = (struct url){.protocol = known_protocol(text), .host = bytes_of("", 0)};
    if (!rest.data || !out->protocol.data) {
        return false;
    }
    out->fragment = cut_at(&rest, "#");
    if (rest.size >= 2 && memcmp(rest.data, "//", 2) == 0) {
        out->authority = bytes_of(rest.data + 2, rest.size - 2);
        (void)cut_at(&out->authority, "?");
        (void)cut_at(&out->authority, "/");
        rest = bytes_of(rest.data + 2 + out->authority.size, rest.size - 2 - out->authority.size);
    }
    out->file = out->path = rest;
    out->query = cut_at(&out->path, "?");
    return !out->authority.data || split_authority(out);
}

static struct bytes parameter_of(struct bytes query, struct bytes wanted)
{
    while (query.data) {
        struct bytes name = query;
        query = cut_at(&name, "&");
        struct bytes value = cut_at(&name, "=");
        if (value.data && bytes_equal(name, wanted)) {
            return value;
        }
    }
    return query;
}

enum fault scalar_parse_url(struct scalar *s, const union cell *a, union cell *out)
{
    struct url url;
    bool is_valid = split(a[0].text, &url);
    if (s->e->argument_count > 2) {
        url = (struct url){.query = parameter_of(url.query, a[2].text)};
    }
    const struct {
        const char *name;
        struct bytes text;
    } parts[] = {{"PROTOCOL", url.protocol}, {"AUTHORITY", url.authority}, {"USERINFO", url.user},
                 {"HOST", url.host},         {"FILE", url.file},           {"PATH", url.path},
                 {"QUERY", url.query},       {"REF", url.fragment}};
    out->text = bytes_of(NULL, 0);
    for (size_t i = 0; is_valid && i < sizeof(parts) / sizeof(parts[0]); i++) {
        if (bytes_equal(a[1].text, bytes_of_string(parts[i].name))) {
            out->text = parts[i].text;
        }
    }
    s->is_null = !out->text.data;
    return FAULT_NONE;
}
