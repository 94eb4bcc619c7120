#include "lib/objects/objects.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/clock.h"
#include "base/hex.h"
#include "base/minmax.h"
#include "base/url.h"
#include "lib/delivery/spec/match.h"
#include "lib/objects/connector.h"
#include "lib/objects/folder.h"
#include "lib/objects/s3.h"

enum {
    THROTTLED_MS_MAX = 65000, /* outlasts a quota for each minute */
    PAUSE_MS_MIN = 1000,
    STOP_CHECK_MS = 100,
};

struct objects {
    struct connector http;
    enum objects_failure failure;
    bool waits_if_throttled;
};

struct objects *objects_new(const struct guard *guard, const atomic_bool *stop)
{
    struct objects *objects = calloc(1, sizeof(*objects));
    if (objects != NULL) {
        objects->http = (struct connector){.guard = guard, .stop = stop};
    }
    return objects;
}

void objects_free(struct objects *objects)
{
    if (objects != NULL) {
        connector_release(&objects->http);
        free(objects);
    }
}

struct connector *objects_connector(struct objects *objects)
{
    return &objects->http;
}

static enum status ready_for_objects(struct objects *objects, const struct target *target,
                                     struct error *error)
{
    return target_traits(target)->has_buckets
               ? connector_prepare(&objects->http, target, error)
               : error_set(error, STATUS_INVALID, "%s is not an object store",
                           url_shown(target->url).text);
}

bool objects_got_version(const struct objects *objects)
{
    struct curl_header *header = NULL;
    return objects->http.curl != NULL && curl_easy_header(objects->http.curl, "x-amz-version-id", 0,
                                                          CURLH_HEADER, -1, &header) == CURLHE_OK;
}

void objects_wait_if_throttled(struct objects *objects, bool waits)
{
    objects->waits_if_throttled = waits;
}

/* After a request with this status. True: the store was busy, and it is time to repeat the request.
 * *since_ms is 0 before its first attempt. */
static bool wait_to_repeat(const struct objects *objects, enum status status, uint64_t *since_ms)
{
    if (!objects->waits_if_throttled || status != STATUS_UNAVAILABLE) {
        return false;
    }
    long code = 0;
    (void)curl_easy_getinfo(objects->http.curl, CURLINFO_RESPONSE_CODE, &code);
    uint64_t now_ms = clock_steady_ms();
    *since_ms = *since_ms != 0 ? *since_ms : now_ms;
    uint64_t end_ms = *since_ms + THROTTLED_MS_MAX;
    if ((code != 429 && code != 503) || now_ms >= end_ms) {
        return false;
    }
    uint64_t backoff_ms = max_u64(PAUSE_MS_MIN, now_ms - *since_ms);
    uint64_t pause_ms = max_u64(backoff_ms, connector_retry_after_ms(&objects->http));
    uint64_t until_ms = now_ms + min_u64(pause_ms, end_ms - now_ms);
    while (clock_steady_ms() < until_ms && !atomic_load(objects->http.stop)) {
        clock_sleep_ms(STOP_CHECK_MS);
    }
    return !atomic_load(objects->http.stop);
}

/* For directories. s3.c checks each request. */
static bool may_use(const struct target *target, const char *bucket, struct error *error)
{
    return target_check_bucket(target, bucket, error) == STATUS_OK;
}

static char protected_cluster[UUID_TEXT_BYTES];

void objects_protect_archive(const char *cluster)
{
    (void)snprintf(protected_cluster, sizeof(protected_cluster), "%s", cluster);
}

/* The archive's names have "CLUSTER-UUID/LINE/" in them. Directories and some stores skip "//" and
 * "/./", and ignore case, so any later part that looks like a line counts. */
static enum status check_name(const struct object *object, struct error *error)
{
    enum { LINE_DIGITS = 16 };
    char path[PATH_MAX], *rest = path;
    bool is_below = false;
    (void)snprintf(path, sizeof(path), "%s/%.*s", object->bucket, (int)object->key.size,
                   (const char *)object->key.data);
    while (protected_cluster[0] != '\0' && rest != NULL) {
        const char *part = strsep(&rest, "/");
        if (is_below && strlen(part) == LINE_DIGITS &&
            strspn(part, "0123456789abcdefABCDEF") == LINE_DIGITS) {
            return error_set(error, STATUS_VALIDATION,
                             "object names below %s/%s/ are reserved for the archive",
                             protected_cluster, part);
        }
        is_below = is_below || strcasecmp(part, protected_cluster) == 0;
    }
    return STATUS_OK;
}

static enum objects_failure failure_of(enum status status, unsigned requests)
{
    if (status == STATUS_NOT_FOUND || status == STATUS_VALIDATION) {
        return OBJECTS_IMPOSSIBLE;
    }
    if (requests == 0) {
        return OBJECTS_NOT_SENT;
    }
    if (status == STATUS_DENIED || status == STATUS_INVALID) {
        return requests == 1 ? OBJECTS_REJECTED : OBJECTS_REJECTED_LAST;
    }
    return OBJECTS_UNKNOWN;
}

enum objects_failure objects_last_failure(const struct objects *objects)
{
    return objects->failure;
}

enum status objects_put(struct objects *objects, const struct target *target,
                        const struct object *object, struct error *error)
{
    if (check_name(object, error) != STATUS_OK) {
        objects->failure = OBJECTS_IMPOSSIBLE;
        return STATUS_VALIDATION;
    }
    if (target_traits(target)->is_local) {
        enum status written = may_use(target, object->bucket, error)
                                  ? folder_put(target, object, error)
                                  : STATUS_DENIED;
        objects->failure = written == STATUS_UNCERTAIN ? OBJECTS_UNKNOWN : OBJECTS_REJECTED;
        return written;
    }
    objects->http.requests = 0;
    enum status status;
    uint64_t since_ms = 0;
    do {
        status = ready_for_objects(objects, target, error);
        status = status == STATUS_OK ? s3_put(objects->http.curl, target, object, error) : status;
    } while (wait_to_repeat(objects, status, &since_ms));
    objects->failure = failure_of(status, objects->http.requests);
    return connector_explain(&objects->http, target, status, error);
}

bool objects_lacks(struct objects *objects, const struct target *target,
                   const struct object *object)
{
    struct error why;
    if (target_traits(target)->is_local) {
        return folder_lacks(target, object);
    }
    return ready_for_objects(objects, target, &why) == STATUS_OK &&
           s3_lacks(objects->http.curl, target, object);
}

enum status objects_try(struct objects *objects, const struct target *target,
                        const struct object *object, struct error *error)
{
    if (check_name(object, error) != STATUS_OK) {
        return STATUS_VALIDATION;
    }
    if (target_traits(target)->is_local) {
        return may_use(target, object->bucket, error) ? folder_try(target, object, error)
                                                      : STATUS_DENIED;
    }
    enum status status = objects_put(objects, target, object, error);
    return status == STATUS_OK ? objects_delete(objects, target, object, error) : status;
}

enum status objects_delete(struct objects *objects, const struct target *target,
                           const struct object *object, struct error *error)
{
    if (target_traits(target)->is_local) {
        return may_use(target, object->bucket, error) ? folder_delete(target, object, error)
                                                      : STATUS_DENIED;
    }
    enum status status = ready_for_objects(objects, target, error);
    status = status == STATUS_OK ? s3_delete(objects->http.curl, target, object, error) : status;
    return connector_explain(&objects->http, target, status, error);
}

enum status objects_get(struct objects *objects, const struct target *target,
                        const struct object *object, struct buf *out, struct error *error)
{
    if (target_traits(target)->is_local) {
        return may_use(target, object->bucket, error) ? folder_get(target, object, out, error)
                                                      : STATUS_DENIED;
    }
    enum status status = ready_for_objects(objects, target, error);
    status = status == STATUS_OK ? s3_get(objects->http.curl, target, object, out, error) : status;
    return connector_explain(&objects->http, target, status, error);
}

enum status objects_get_range(struct objects *objects, const struct target *target,
                              const struct object *object, struct objects_range range,
                              struct buf *out, struct error *error)
{
    if (target_traits(target)->is_local) {
        return may_use(target, object->bucket, error)
                   ? folder_get_range(target, object, range, out, error)
                   : STATUS_DENIED;
    }
    enum status status;
    uint64_t since_ms = 0;
    do {
        status = ready_for_objects(objects, target, error);
        status = status == STATUS_OK
                     ? s3_get_range(objects->http.curl, target, object, range, out, error)
                     : status;
    } while (wait_to_repeat(objects, status, &since_ms));
    return connector_explain(&objects->http, target, status, error);
}

static enum status list_page(struct objects *objects, const struct target *target,
                             const struct objects_listing *listing, struct s3_cursor *cursor,
                             struct error *error)
{
    enum status status;
    uint64_t since_ms = 0, pages = cursor->pages;
    do { /* the visitor may have used the handle */
        status = ready_for_objects(objects, target, error);
        status = status == STATUS_OK ? s3_list(objects->http.curl, target, listing, cursor, error)
                                     : status;
    } while (cursor->pages == pages && wait_to_repeat(objects, status, &since_ms));
    return status;
}

enum status objects_each(struct objects *objects, const struct target *target,
                         const struct objects_listing *listing, struct error *error)
{
    if (target_traits(target)->is_local) {
        return may_use(target, listing->bucket, error) ? folder_each(target, listing, error)
                                                       : STATUS_DENIED;
    }
    struct s3_cursor cursor = {0};
    enum status status = STATUS_OK;
    do {
        status = list_page(objects, target, listing, &cursor, error);
    } while (status == STATUS_OK && cursor.token[0] != '\0');
    return connector_explain(&objects->http, target, status, error);
}

static enum status append_key(void *context, const char *key, uint64_t bytes)
{
    (void)bytes;
    return buf_append(context, key, strlen(key) + 1);
}

enum status objects_list(struct objects *objects, const struct target *target, const char *bucket,
                         const char *prefix, struct buf *out, struct error *error)
{
    const struct objects_listing listing = {
        .bucket = bucket, .prefix = prefix, .visit = append_key, .context = out};
    enum status status = objects_each(objects, target, &listing, error);
    return status == STATUS_NO_MEMORY ? error_set(error, status, "out of memory") : status;
}
