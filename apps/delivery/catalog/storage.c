#include "apps/delivery/catalog/storage.h"

#include <stdio.h>

#include "base/random.h"
#include "base/trace.h"

/* What follows the prefix. NULL: the text does not have it. */
static const char *after_prefix(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0 ? text + strlen(prefix) : NULL;
}

/* BUCKET/KEY, or NULL. The bucket may become part of a host name. */
static const char *path_in_s3(const char *uri)
{
    const char *path = after_prefix(uri, "s3://");
    path = path != NULL ? path : after_prefix(uri, "s3a://");
    path = path != NULL ? path : after_prefix(uri, "s3n://");
    static const char allowed[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";
    return path != NULL && path[strspn(path, allowed)] == '/' ? path : NULL;
}

static const char *path_in_directory(const char *uri, const char *directory)
{
    const char *path = after_prefix(uri, "file://");
    path = path != NULL ? path : after_prefix(uri, "file:");
    path = path != NULL ? path : uri;
    size_t length = strlen(directory);
    while (length > 0 && directory[length - 1] == '/') {
        length--;
    }
    return strncmp(path, directory, length) == 0 && path[length] == '/' ? path + length + 1 : NULL;
}

static bool has_dot_segment(const char *path)
{
    while (*path != '\0') {
        size_t length = strcspn(path, "/");
        if (length > 0 && length <= 2 && strspn(path, ".") == length) {
            return true;
        }
        path += length + (path[length] == '/');
    }
    return false;
}

enum status storage_locate(const struct target *store, const char *uri,
                           char bucket[SPEC_BUCKET_BYTES], struct object *out, struct error *error)
{
    bool is_s3 = target_traits(store)->has_buckets;
    const char *path = is_s3 ? path_in_s3(uri) : path_in_directory(uri, store->path);
    size_t length = path == NULL ? 0 : strcspn(path, "/");
    if (length == 0 || length >= SPEC_BUCKET_BYTES || path[length] != '/' ||
        has_dot_segment(path)) {
        return error_set(error, STATUS_DENIED,
                         "the table has a location outside the target's store (%.100s): %s",
                         is_s3 ? "s3://BUCKET/KEY" : store->path, uri);
    }
    (void)snprintf(bucket, SPEC_BUCKET_BYTES, "%.*s", (int)length, path);
    *out = (struct object){.bucket = bucket, .key = bytes_of_string(path + length + 1)};
    return STATUS_OK;
}

static enum status put_uri(void *context, const char *uri, struct bytes body, struct error *error)
{
    const struct storage *storage = context;
    char bucket[SPEC_BUCKET_BYTES];
    struct object object = {0};
    enum status status = storage_locate(storage->store, uri, bucket, &object, error);
    if (status != STATUS_OK) {
        return status;
    }
    const char *extension = strrchr(uri, '.');
    object.body = body;
    object.kms_key = storage->kms_key;
    object.storage_class =
        extension != NULL && strcmp(extension, ".parquet") == 0 ? storage->storage_class : NULL;
    status = objects_put(storage->objects, storage->store, &object, error);
    if (status == STATUS_OK && storage->written != NULL) {
        status_ignore(buf_append(storage->written, uri, strlen(uri) + 1), "at worst an orphan");
    }
    return status;
}

static enum status get_uri(void *context, const char *uri, struct buf *out, struct error *error)
{
    const struct storage *storage = context;
    char bucket[SPEC_BUCKET_BYTES];
    struct object object;
    enum status status = storage_locate(storage->store, uri, bucket, &object, error);
    return status == STATUS_OK ? objects_get(storage->objects, storage->store, &object, out, error)
                               : status;
}

static enum status get_uri_range(void *context, const char *uri, uint64_t from, size_t size,
                                 struct buf *out, struct error *error)
{
    const struct storage *storage = context;
    char bucket[SPEC_BUCKET_BYTES];
    struct object object;
    enum status status = storage_locate(storage->store, uri, bucket, &object, error);
    return status == STATUS_OK ? objects_get_range(storage->objects, storage->store, &object,
                                                   (struct objects_range){from, size}, out, error)
                               : status;
}

static void fill_name(void *context, void *out, size_t size)
{
    (void)context;
    random_fill(out, size);
}

struct iceberg_io storage_io(struct storage *storage)
{
    return (struct iceberg_io){.context = storage,
                               .put = put_uri,
                               .get = get_uri,
                               .get_range = get_uri_range,
                               .random = fill_name};
}

bool storage_delete(const struct storage *storage, const char *uri)
{
    char bucket[SPEC_BUCKET_BYTES];
    struct object object;
    struct error error = {0};
    if (storage_locate(storage->store, uri, bucket, &object, &error) != STATUS_OK ||
        objects_delete(storage->objects, storage->store, &object, &error) != STATUS_OK) {
        trace(TRACE_WARNING, "delivery", "cannot delete the unused file %s: %s", uri, error.text);
        return false;
    }
    return true;
}

void storage_discard(const struct storage *storage, struct buf *uris)
{
    const char *text = (const char *)uris->data;
    size_t at = 0;
    while (at < uris->size && storage_delete(storage, text + at)) {
        at += strlen(text + at) + 1;
    }
    uris->size = 0;
}
