/* A catalog of Apache Iceberg: REST at `url`, or else the directory `path`. */
#include <string.h>

#include "lib/delivery/spec/usable.h"

static bool is_location(const char *text)
{
    const char *path = strncmp(text, "s3://", 5) == 0     ? text + 4
                       : strncmp(text, "file://", 7) == 0 ? text + 7
                                                          : text;
    return path[0] == '/' && path[1] != '\0' && strstr(path, "//") == NULL &&
           strstr(path, "/.") == NULL && strpbrk(path, "?#%\\\r\n") == NULL;
}

enum status target_check_location(const struct target *catalog, const char *location,
                                  struct error *error)
{
    size_t length = strlen(catalog->location);
    length -= length > 0 && catalog->location[length - 1] == '/';
    bool is_below = length > 0 && strncmp(location, catalog->location, length) == 0 &&
                    (location[length] == '\0' || location[length] == '/');
    return is_below && is_location(location)
               ? STATUS_OK
               : error_set(
                     error, STATUS_INVALID,
                     "WarehouseLocation must be at or below the --location of the catalog's target (%.120s)",
                     length > 0 ? catalog->location : "it has none");
}

static bool is_http_url(const char *url)
{
    return target_check_url(url, true, &(struct error){0}) == STATUS_OK &&
           strpbrk(url, "?#") == NULL;
}

/* NULL: none. */
static const char *rest_problem(const struct target *t)
{
    bool is_oauth = t->auth == TARGET_AUTH_OAUTH2, signs = t->auth == TARGET_AUTH_SIGV4;
    if (!is_http_url(t->url) || t->path[0] != '\0') {
        return "a catalog's address must be https://HOST:PORT (or http://), with an optional path";
    }
    if (t->store[0] == '\0') {
        return "a REST catalog needs --store, the S3 or directory target that has its tables' files";
    }
    if (t->location[0] != '\0' && !is_location(t->location)) {
        return "--location must be s3://BUCKET/PREFIX, or an absolute path in a directory --store";
    }
    if (is_oauth != (t->access_key[0] != '\0')) {
        return "--auth oauth2 and --user, the client ID, need each other";
    }
    if (t->oauth_url[0] != '\0' && !is_http_url(t->oauth_url)) {
        return "--oauth-url must begin with https:// or http://, and have no query";
    }
    if (t->signing_name[strspn(t->signing_name, "abcdefghijklmnopqrstuvwxyz0123456789-")] != '\0') {
        return "--signing-name is the name of a service, such as glue or s3tables";
    }
    return strcmp(t->role, signs ? t->store : "") != 0
               ? "only a catalog's store signs its requests, with --auth sigv4"
               : NULL;
}

static enum status check_catalog(const struct target *target, struct error *error)
{
    if (target->url[0] == '\0') {
        return target_check_directory(target, error);
    }
    const char *problem = rest_problem(target);
    return problem == NULL ? STATUS_OK : error_set(error, STATUS_INVALID, "%s", problem);
}

/* The parts of the name become parts of paths and URLs. */
static bool is_table_name(const char *name)
{
    static const char allowed[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.";
    const char *last = strrchr(name, '.');
    return last != NULL && last[1] != '\0' && name[0] != '.' && strstr(name, "..") == NULL &&
           name[strspn(name, allowed)] == '\0';
}

static enum status check_iceberg(const struct spec *spec, struct error *error)
{
    if (!is_table_name(spec->table)) {
        return error_set(
            error, STATUS_INVALID,
            "an Iceberg table's name is NAMESPACE.TABLE, of letters, digits, _ and -, not '%.80s'",
            spec->table);
    }
    if (spec->bucket[0] != '\0' || spec->prefix[0] != '\0') {
        return error_set(
            error, STATUS_INVALID,
            "the catalog decides where an Iceberg table's files are: --bucket and --prefix do not apply");
    }
    return spec->file != SPEC_PARQUET || spec->format == FORMAT_ZIP ||
                   spec->format == FORMAT_HADOOP_SNAPPY
               ? error_set(
                     error, STATUS_INVALID,
                     "Iceberg tables are written as Parquet, compressed with snappy, zstd, gzip or none")
               : STATUS_OK;
}

const struct target_traits iceberg_traits = {.is_catalog = true,
                                             .needs_table = true,
                                             .manages_table = true,
                                             .adds_columns = TARGET_ADDS_COLUMNS,
                                             .check = check_catalog,
                                             .check_spec = check_iceberg};
