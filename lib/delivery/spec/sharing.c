#include "lib/delivery/spec/sharing.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "lib/delivery/spec/tables.h"

/* ---- servers ---- */

/* "HOST:PORT", or for a database several with commas. Empty if they are not certain: libpq also takes
 * hosts and ports from the query. */
static struct bytes servers_of(const char *url)
{
    const char *hosts = strstr(url, "://"), *query = url + strcspn(url, "?");
    bool is_database = strncmp(url, "http", strlen("http")) != 0;
    if (hosts == NULL ||
        (is_database && (strstr(query, "host") != NULL || strstr(query, "port") != NULL ||
                         strchr(query, '%') != NULL))) {
        return bytes_of_string("");
    }
    hosts += strlen("://");
    return bytes_of(hosts, strcspn(hosts, "/?"));
}

/* A registry can have several URLs between commas, and servers_of() sees only the first. */
static bool has_several_urls(const char *url)
{
    const char *comma = memchr(url, ',', strcspn(url, "?"));
    return comma != NULL && strstr(comma, "://") != NULL;
}

bool sharing_is_same_server(const char *url, const char *other)
{
    struct bytes servers = servers_of(url);
    return strcmp(url, other) == 0 ||
           (servers.size > 0 && !has_several_urls(url) && bytes_equal(servers, servers_of(other)) &&
            strncmp(url, other, strcspn(url, ":") + 1) == 0);
}

/* An entry without a port stands for all ports of its host. */
static bool is_listed(const char *list, const char *server)
{
    for (size_t size = 0; *list != '\0'; list += size + (list[size] == ',')) {
        size = strcspn(list, ",");
        const char *rest = size > 0 && strncasecmp(list, server, size) == 0 ? server + size : NULL;
        if (rest != NULL &&
            (rest[0] == '\0' ||
             (rest[0] == ':' && rest[1 + strspn(rest + 1, "0123456789")] == '\0'))) {
            return true;
        }
    }
    return false;
}

enum status sharing_check(const struct target *store, const char *url, struct error *error)
{
    char copy[TARGET_PATH_BYTES], *rest = copy;
    struct bytes servers = servers_of(url);
    (void)snprintf(copy, sizeof(copy), "%.*s", (int)servers.size, (const char *)servers.data);
    while (store->share_with[0] != '\0' && rest != NULL) {
        const char *server = strsep(&rest, ",");
        if (strcmp(store->share_with, "none") == 0 || !is_listed(store->share_with, server)) {
            return error_set(
                error, STATUS_DENIED,
                "%.100s would get the credentials of a target whose --share-with does not list it",
                server[0] != '\0' ? server : "the destination");
        }
    }
    return STATUS_OK;
}

enum status sharing_check_list(const struct target *target, struct error *error)
{
    const char *list = target->share_with;
    if (list[0] != '\0' && !target_traits(target)->has_buckets) {
        return error_set(error, STATUS_INVALID, "--share-with is for an object store");
    }
    return strpbrk(list, "/*?@#% ") == NULL
               ? STATUS_OK
               : error_set(error, STATUS_INVALID,
                           "--share-with is none, or HOST[:PORT] separated by commas: not '%.80s'",
                           list);
}

/* ---- prefixes ---- */

/* As one path, since a directory's bucket is only its first part. */
static bool is_within(struct store_area area, const char *target, const char *bucket,
                      const char *prefix)
{
    char root[SPEC_BUCKET_BYTES + PREFIX_BYTES_MAX + 2], path[sizeof(root)];
    (void)snprintf(root, sizeof(root), "%s%s%s%s", area.bucket, area.bucket[0] == '\0' ? "" : "/",
                   area.prefix, area.prefix[0] == '\0' ? "" : "/");
    (void)snprintf(path, sizeof(path), "%s%s%s", bucket, bucket[0] == '\0' ? "" : "/", prefix);
    return strcmp(target, area.target) == 0 && strncmp(path, root, strlen(root)) == 0;
}

bool sharing_writes_into(const struct spec *spec, struct store_area area)
{
    const char *const prefixes[] = {spec->prefix, spec->error_prefix, spec->backup_prefix};
    for (size_t i = 0; i < sizeof(prefixes) / sizeof(*prefixes); i++) {
        if ((!spec->own_target && is_within(area, spec->target, spec->bucket, prefixes[i])) ||
            is_within(area, spec->backup, spec->backup_bucket, prefixes[i])) {
            return true;
        }
    }
    struct spec_table table;
    for (struct bytes rest = bytes_of_string(spec->tables); spec_next_table(&rest, &table);) {
        char prefix[PREFIX_BYTES_MAX + 1];
        (void)snprintf(prefix, sizeof(prefix), "%.*s", (int)table.error_prefix.size,
                       (const char *)table.error_prefix.data);
        if (prefix[0] != '\0' && is_within(area, spec->backup, spec->backup_bucket, prefix)) {
            return true;
        }
    }
    return false;
}
