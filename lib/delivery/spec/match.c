#include "lib/delivery/spec/match.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#define PLACEHOLDER "{name}"
#define WORD        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"

/* A target of the right name and another type comes last, since a role and a function often have
 * one name. */
enum { RANK_NONE, RANK_OTHER_TYPE, RANK_PATTERN, RANK_NAME = 4 * TARGET_PATH_BYTES };

static bool has_only(const char *text, const char *allowed)
{
    return text[strspn(text, allowed)] == '\0';
}

/* RANK_NONE, or RANK_PATTERN plus the literal characters of the best match. No pattern is "*". */
static size_t rank_patterns(const char *patterns, const char *name)
{
    char copy[TARGET_PATH_BYTES], *rest = copy;
    size_t best = RANK_NONE;
    (void)snprintf(copy, sizeof(copy), "%s", patterns[0] == '\0' ? "*" : patterns);
    while (rest != NULL) {
        const char *pattern = strsep(&rest, ",");
        size_t rank = RANK_PATTERN;
        for (const char *at = pattern; *at != '\0'; at++) {
            rank += *at != '*';
        }
        best = rank > best && fnmatch(pattern, name, 0) == 0 ? rank : best;
    }
    return best;
}

static size_t rank_function(const struct target *target, bool is_named, const char *function)
{
    if (is_named) {
        return RANK_NAME;
    }
    /* The name becomes part of a URL, so it has no dot, slash or escape. */
    return target_has_patterns(target) && function[0] != '\0' && has_only(function, WORD)
               ? rank_patterns(target->functions, function)
               : RANK_NONE;
}

static size_t rank_bucket(const struct target *target, const char *bucket)
{
    return bucket[0] != '.' && has_only(bucket, WORD ".") ? rank_patterns(target->buckets, bucket)
                                                          : RANK_NONE;
}

static size_t rank_store(const struct target *target, bool is_named, struct target_query query)
{
    if (!target_has_patterns(target)) {
        return is_named ? RANK_NAME : RANK_NONE;
    }
    size_t role = is_named ? RANK_NAME : rank_patterns(target->roles, query.name);
    size_t bucket = rank_bucket(target, query.bucket);
    return role == RANK_NONE || bucket == RANK_NONE ? RANK_NONE : role + bucket;
}

void target_consider(const struct target *target, const char *name, struct target_query query,
                     struct target_choice *choice)
{
    bool is_named = strcmp(name, query.name) == 0;
    size_t rank = is_named ? RANK_OTHER_TYPE : RANK_NONE;
    if (query.bucket == NULL && target_traits(target)->is_function) {
        rank = rank_function(target, is_named, query.name);
    } else if (query.bucket != NULL && target_has_objects(target->type)) {
        rank = rank_store(target, is_named, query);
    }
    if (rank > choice->rank ||
        (rank == choice->rank && choice->name != NULL && strcmp(name, choice->name) < 0)) {
        *choice = (struct target_choice){.name = name, .rank = rank};
    }
}

bool target_bind_function(struct target *target, const char *name, const char *function)
{
    char url[TARGET_PATH_BYTES];
    const char *at = strstr(target->url, PLACEHOLDER);
    if (rank_function(target, strcmp(name, function) == 0, function) == RANK_NONE) {
        return false;
    }
    if (at == NULL) {
        return true;
    }
    int length = snprintf(url, sizeof(url), "%.*s%s%s", (int)(at - target->url), target->url,
                          function, at + strlen(PLACEHOLDER));
    if (length < 0 || (size_t)length >= sizeof(url)) {
        return false;
    }
    memcpy(target->url, url, (size_t)length + 1);
    return true;
}

bool target_is_confined(const struct target *target)
{
    return rank_patterns(target->buckets, "/") == RANK_NONE; /* which only * matches */
}

enum status target_check_bucket(const struct target *target, const char *bucket,
                                struct error *error)
{
    return !target_is_confined(target) ||
                   (bucket[0] != '\0' && rank_bucket(target, bucket) != RANK_NONE)
               ? STATUS_OK
               : error_set(error, STATUS_DENIED,
                           "the target's --buckets %.80s do not match the bucket '%.80s'",
                           target->buckets, bucket);
}

enum status target_check_staging(const struct target *target, struct error *error)
{
    return !target_is_confined(target)
               ? STATUS_OK
               : error_set(
                     error, STATUS_DENIED,
                     "Redshift gets the credentials of its staging target, which --buckets could not confine: use a target without them");
}

bool target_has_patterns(const struct target *target)
{
    return target->roles[0] != '\0' || target->buckets[0] != '\0' || target->functions[0] != '\0';
}

/* Users choose the name, so it must not choose the host. */
static bool has_fixed_host(const char *url)
{
    const char *at = strstr(url, PLACEHOLDER), *host = strstr(url, "://");
    return at == NULL || (host != NULL && at > host + 3 + strcspn(host + 3, "/?") &&
                          strstr(at + 1, PLACEHOLDER) == NULL);
}

enum status target_check_patterns(const struct target *target, struct error *error)
{
    const char *const lists[] = {target->roles, target->buckets, target->functions};
    for (size_t i = 0; i < sizeof(lists) / sizeof(*lists); i++) {
        bool fits = lists[i] == target->functions ? target_traits(target)->is_function
                                                  : target_has_objects(target->type);
        if (lists[i][0] != '\0' && !fits) {
            return error_set(
                error, STATUS_INVALID,
                "--roles and --buckets are for a directory or an object store, --functions for a function");
        }
        if (!has_only(lists[i], WORD ".+=@*,")) {
            return error_set(
                error, STATUS_INVALID,
                "patterns are names with *, separated by commas, such as logs-*,raw: not '%.80s'",
                lists[i]);
        }
    }
    return target->functions[0] == '\0' || has_fixed_host(target->url)
               ? STATUS_OK
               : error_set(error, STATUS_INVALID,
                           "a function's address may have " PLACEHOLDER
                           " once, after its host and port");
}
