/* The options of weir-archivist fetch-state and fetch-keys, and the store that they name. Private to this folder. */
#pragma once

#include <string.h>

#include "base/config.h"
#include "lib/archive/location.h"
#include "lib/objects/objects.h"
#include "lib/objects/proxy.h"

struct fetch_options {
    char *credentials_file, *target, *proxy, *proxy_hosts, *recovery_key;
    char *s3, *region, *ca_file, *folder, *bucket, *prefix, *cluster, *line, *state, *out;
    char *cluster_key_file, *object;
    bool allow_clear, path_style, list, dry_run, json;
};

#define FETCH_KEY(name, type, field, fallback, help)                      \
    {                                                                     \
        name, type, offsetof(struct fetch_options, field), fallback, help \
    }

/* Those that name the store and the cluster. */
#define FETCH_STORE_KEYS                                                                      \
    FETCH_KEY("s3", CONFIG_STRING, s3, "", "address of the object store: https://host:port"), \
        FETCH_KEY("region", CONFIG_STRING, region, "us-east-1", "its region"),                \
        FETCH_KEY("path-style", CONFIG_BOOL, path_style, "false",                             \
                  "the bucket goes into the path"),                                           \
        FETCH_KEY("ca-file", CONFIG_STRING, ca_file, "",                                      \
                  "the store's CA (PEM); empty: the system's"),                               \
        FETCH_KEY("credentials-file", CONFIG_STRING, credentials_file, "",                    \
                  "a worker's, in place of AWS keys"),                                        \
        FETCH_KEY("target", CONFIG_STRING, target, "", "the section of that file"),           \
        FETCH_KEY("proxy", CONFIG_STRING, proxy, "", PROXY_HELP),                             \
        FETCH_KEY("proxy-hosts", CONFIG_STRING, proxy_hosts, "", PROXY_HOSTS_HELP),           \
        FETCH_KEY("folder", CONFIG_STRING, folder, "",                                        \
                  "the directory of a folder target, in place of --s3"),                      \
        FETCH_KEY("bucket", CONFIG_STRING, bucket, "", "as in weirctl archive set"),          \
        FETCH_KEY("prefix", CONFIG_STRING, prefix, "", "as in weirctl archive set"),          \
        FETCH_KEY("cluster", CONFIG_STRING, cluster, "",                                      \
                  "the cluster's UUID, if the store has several")

/* False: it does not fit. `text` may be NULL. */
static inline bool copy_text(char *to, size_t size, const char *text)
{
    size_t length = text != NULL ? strlen(text) : 0, kept = length < size ? length : size - 1;
    memcpy(to, text != NULL ? text : "", kept);
    to[kept] = '\0';
    return kept == length;
}

/* INVALID: they do not go together. */
NODISCARD enum status fetch_check_options(const struct fetch_options *o, struct error *error);
/* *out is for objects_free(). */
NODISCARD enum status fetch_open_store(const struct fetch_options *o,
                                       struct archive_location *location, struct target *target,
                                       struct objects **out, struct error *error);
