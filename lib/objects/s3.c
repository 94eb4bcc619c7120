#include "lib/objects/s3.h"

#include <arpa/inet.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <openssl/evp.h>

#include "base/cleanup.h"
#include "base/clock.h"
#include "base/text.h"
#include "base/url.h"
#include "lib/aws/xml.h"
#include "lib/delivery/spec/match.h"
#include "lib/objects/document.h"
#include "lib/objects/exchange.h"
#include "lib/objects/md5.h"
#include "lib/objects/s3_errors.h"

enum {
    HOST_BYTES = 512,
    ANSWER_MAX = 16 * 1024 * 1024, /* a list of 1,000 keys */
    ERROR_MAX = 64 * 1024,
    OBJECT_MAX = 1024 * 1024 * 1024,
    QUERY_BYTES = 4 * 1024,
    ID_BYTES = 1024,
    TAG_BYTES = 128,
    REPEATS_MAX = 4,
    REPEAT_MS = 50, /* before the first; it doubles */
    PART_BYTES = 8 * 1024 * 1024,
    /* Beyond, an object goes in parts. The archive's have up to 32 MiB before their encryption. */
    WHOLE_MAX = 4 * PART_BYTES + 256 * 1024,
};

/* ---- the request ---- */

struct request {
    const char *method;
    const struct target *target;
    struct object object;    /* key: "" for the bucket's own */
    const uint8_t *md5;      /* of its body, where that is known already */
    char query[QUERY_BYTES]; /* encoded and sorted */
    char range[64];          /* the header; "": none */
    char host[HOST_BYTES];   /* with the port */
    struct buf path, url;
    struct exchange x;
    const struct element *xml; /* of the response; NULL: it is an object, or no XML */
    struct arena arena;        /* of `xml` */
    bool has_encoded_keys;
};

static void request_release(struct request *request)
{
    buf_release(&request->path);
    buf_release(&request->url);
    exchange_release(&request->x);
    arena_release(&request->arena);
}

static enum status add(struct buf *to, const char *text)
{
    return buf_append(to, text, strlen(text));
}

bool s3_uses_path_style(const struct target *target, const char *bucket)
{
    const char *host = strstr(target->url, "://") + 3;
    char name[HOST_BYTES];
    struct in_addr address;
    (void)snprintf(name, sizeof(name), "%.*s", (int)strcspn(host, ":/"), host);
    /* Users name buckets, and any other character could end the host's name early. */
    static const char in_hosts[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_";
    return target->path_style || bucket[strspn(bucket, in_hosts)] != '\0' || name[0] == '[' ||
           inet_pton(AF_INET, name, &address) == 1 ||
           (strncmp(target->url, "https://", 8) == 0 && strchr(bucket, '.') != NULL);
}

static enum status write_path(struct request *r)
{
    enum status status = add(&r->path, "/");
    if (status == STATUS_OK && s3_uses_path_style(r->target, r->object.bucket)) {
        status = url_encode(bytes_of_string(r->object.bucket), false, &r->path);
        status = status == STATUS_OK && r->object.key.size > 0 ? add(&r->path, "/") : status;
    }
    if (status == STATUS_OK) {
        status = url_encode(r->object.key, true, &r->path);
    }
    return status == STATUS_OK ? buf_append(&r->path, "", 1) : status;
}

static enum status write_url(struct request *r)
{
    const char *url = r->target->url, *host = strstr(url, "://") + 3;
    int length = (int)strcspn(host, "/");
    int written = s3_uses_path_style(r->target, r->object.bucket)
                      ? snprintf(r->host, HOST_BYTES, "%.*s", length, host)
                      : snprintf(r->host, HOST_BYTES, "%s.%.*s", r->object.bucket, length, host);
    enum status status = written < 0 || written >= HOST_BYTES ? STATUS_INVALID : write_path(r);
    status = status == STATUS_OK ? buf_append(&r->url, url, (size_t)(host - url)) : status;
    status = status == STATUS_OK ? add(&r->url, r->host) : status;
    status = status == STATUS_OK ? add(&r->url, (const char *)r->path.data) : status;
    status = status == STATUS_OK && r->query[0] != '\0' ? add(&r->url, "?") : status;
    status = status == STATUS_OK ? add(&r->url, r->query) : status;
    return status == STATUS_OK ? buf_append(&r->url, "", 1) : status;
}

/* A body has one digest, since each costs as much as all else: MD5, which the store checks. */
static enum status write_headers(struct request *r)
{
    uint8_t digest[MD5_BYTES] = {0};
    char md5[25] = "";
    struct bytes body = r->object.body;
    /* A bucket with Object Lock demands it also of an empty object. */
    bool has_md5 = body.size > 0 || strcmp(r->method, "PUT") == 0;
    if (r->md5 == NULL && has_md5 &&
        EVP_Digest(body.data, body.size, digest, NULL, EVP_md5(), NULL) != 1) {
        return STATUS_NO_MEMORY;
    }
    base64_encode(bytes_of(r->md5 != NULL ? r->md5 : digest, MD5_BYTES), (uint8_t *)md5);
    r->x.method = r->method;
    r->x.body = body;
    struct exchange_place place = {.service = "s3",
                                   .host = r->host,
                                   .path = (const char *)r->path.data,
                                   .query = r->query,
                                   .range = r->object.range,
                                   .storage_class = r->object.storage_class,
                                   .md5 = has_md5 ? md5 : NULL};
    bool has_body = strcmp(r->method, "PUT") == 0 || strcmp(r->method, "POST") == 0;
    if (has_body && strstr(r->query, "uploadId=") == NULL) { /* a part must not repeat it */
        target_choose_sse(r->target, r->object.kms_key, &place.sse, &place.kms_key);
    }
    enum status status =
        has_body ? exchange_header(&r->x, "Content-Type", "application/octet-stream") : STATUS_OK;
    status = status == STATUS_OK ? exchange_sign(&r->x, r->target, &place) : status;
    if (status == STATUS_OK && r->range[0] != '\0') {
        status = exchange_header(&r->x, "Range", r->range);
    }
    return status == STATUS_OK && r->object.encoding != NULL
               ? exchange_header(&r->x, "Content-Encoding", r->object.encoding)
               : status;
}

/* ---- the answer ---- */

/* A field of an error response, for a message. */
static void take_element(const struct request *r, const char *name, char *out, size_t size)
{
    struct bytes text = utf8_cut(bytes_of_string(element_text(r->xml, name)), size - 1);
    memcpy(out, text.data, text.size);
    out[text.size] = '\0';
}

/* Listings are requested with encoded keys, since XML cannot hold every character. A store that
 * complies says so, or shows it in the prefix. NULL: as document_unescape(). */
static const char *listed_key(struct request *r, const char *text, const char *prefix)
{
    bool is_encoded = r->has_encoded_keys || strncmp(text, prefix, strlen(prefix)) != 0;
    return is_encoded ? document_unescape(text, &r->arena) : text;
}

static bool lacks_key(const struct request *r)
{
    return r->x.code == 404 && strcmp(element_text(r->xml, "Code"), "NoSuchKey") == 0;
}

/* A store may begin its response with 200 before it knows whether the request succeeds. */
static enum status read_response(CURL *curl, struct request *r, struct error *error)
{
    char why[64], text[120];
    const char *url = r->target->url;
    long code = r->x.code;
    bool is_success = code >= 200 && code < 300;
    bool is_object = is_success && strcmp(r->method, "GET") == 0 && r->object.key.size > 0;
    arena_release(&r->arena);
    r->arena.limit = ARENA_REQUEST_LIMIT;
    r->xml = is_object ? NULL : document_parse(buf_bytes(&r->x.answer), &r->arena);
    r->has_encoded_keys = strcasecmp(element_text(r->xml, "EncodingType"), "url") == 0;
    if (is_success && !element_is(r->xml, "Error")) {
        return STATUS_OK;
    }
    take_element(r, "Code", why, sizeof(why));
    take_element(r, "Message", text, sizeof(text));
    if (code == 404 && strcmp(why, "NoSuchKey") != 0 && strcmp(why, "NoSuchUpload") != 0) {
        return error_set(error, STATUS_NOT_FOUND, "%s has no bucket %s", url, r->object.bucket);
    }
    if (code >= 300 && code < 400) {
        char region[64];
        struct curl_header *header = NULL;
        take_element(r, "Region", region, sizeof(region));
        if (curl_easy_header(curl, "x-amz-bucket-region", 0, CURLH_HEADER, -1, &header) ==
            CURLHE_OK) {
            (void)snprintf(region, sizeof(region), "%s", header->value);
        }
        return error_set(
            error, STATUS_INVALID,
            "%s redirects requests for the bucket %s (%ld %s%s%s): correct the target's address or region",
            url, r->object.bucket, code, why, region[0] != '\0' ? ", region " : "", region);
    }
    if (code == 401 || code == 403) {
        return error_set(error, STATUS_DENIED, "%s returned %ld %s for %s: %s", url, code, why,
                         s3_name_request(r->method, r->query, &r->object).text, text);
    }
    enum status status = is_success || code == 429 || code >= 500 ? STATUS_UNAVAILABLE
                                                                  : s3_status_of_bad_request(why);
    return error_set(error, status, "%s returned %ld %s %s", url, code, why, text);
}

/* A busy store refuses some requests. An object in parts needs many in a row, and would never be
 * through if each refusal began it anew. Who says how long to wait is left to our caller. */
static bool is_worth_repeating(CURL *curl, const struct request *r, enum status status)
{
    curl_off_t wait_s = 0;
    (void)curl_easy_getinfo(curl, CURLINFO_RETRY_AFTER, &wait_s);
    bool is_there = r->x.code != 0 || strstr(r->query, "uploadId=") != NULL;
    return status == STATUS_UNAVAILABLE && is_there && wait_s == 0;
}

static enum status ask_signed(CURL *curl, struct request *r, struct error *error)
{
    exchange_release(&r->x);
    r->x = (struct exchange){.url = (const char *)r->url.data,
                             .answer_max = r->x.answer_max != 0 ? r->x.answer_max : ANSWER_MAX};
    enum status status = write_headers(r);
    if (status != STATUS_OK) {
        return exchange_not_made(status, r->target, error);
    }
    for (int repeats = 0;; repeats++) {
        status = exchange_run(curl, r->target, &r->x, error);
        status = status == STATUS_OK ? read_response(curl, r, error) : status;
        if (repeats == REPEATS_MAX || !is_worth_repeating(curl, r, status)) {
            return status;
        }
        clock_sleep_ms((uint64_t)REPEAT_MS << repeats);
    }
}

static enum status ask(CURL *curl, struct request *r, struct error *error)
{
    if (target_check_bucket(r->target, r->object.bucket, error) != STATUS_OK) {
        return STATUS_DENIED;
    }
    enum status status = write_url(r);
    if (status != STATUS_OK) {
        return error_set(error, status, "cannot create the request: %s", status_text(status));
    }
    /* A store or proxy that normalizes paths would leave the bucket that the patterns allow. */
    if (r->target->buckets[0] != '\0' && strstr((const char *)r->path.data, "/../") != NULL) {
        return error_set(error, STATUS_VALIDATION,
                         "a target with --buckets takes no object name with /../ in it");
    }
    status = ask_signed(curl, r, error);
    return r->x.was_clock_off ? ask_signed(curl, r, error) : status;
}

/* ---- objects in parts ---- */

struct upload {
    const struct target *target;
    const struct object *object;
    char id[ID_BYTES]; /* encoded, for queries */
    char (*tags)[TAG_BYTES];
    size_t parts;
    uint8_t md5[MD5_LANES][MD5_BYTES]; /* of the part that is sent, and of its neighbours */
};

/* The object's headers go only with the request that begins the upload. */
static struct object name_of(const struct upload *upload)
{
    return (struct object){.bucket = upload->object->bucket, .key = upload->object->key};
}

static enum status write_encoded(const char *text, char *out, size_t size)
{
    struct buf encoded = {0};
    enum status status = url_encode(bytes_of_string(text), false, &encoded);
    if (status == STATUS_OK && encoded.size >= size) {
        status = STATUS_INVALID;
    }
    if (status == STATUS_OK) {
        memcpy(out, encoded.data, encoded.size);
        out[encoded.size] = '\0';
    }
    buf_release(&encoded);
    return status;
}

static enum status begin_upload(CURL *curl, struct upload *upload, struct error *error)
{
    AUTO(request_release)
    struct request r = {
        .method = "POST", .target = upload->target, .object = *upload->object, .query = "uploads="};
    r.object.body = (struct bytes){0};
    enum status status = ask(curl, &r, error);
    if (status == STATUS_OK) {
        const char *id = element_text(r.xml, "UploadId");
        status = id[0] == '\0' ? STATUS_INVALID : write_encoded(id, upload->id, ID_BYTES);
        status = status == STATUS_OK
                     ? status
                     : error_set(error, status, "%s did not start a multipart upload",
                                 upload->target->url);
    }
    return status;
}

static size_t keep_tag(char *data, size_t size, size_t count, void *context)
{
    static const char name[] = "etag:";
    struct bytes line = bytes_of(data, size * count);
    char *tag = context;
    if (line.size > sizeof(name) && strncasecmp(data, name, sizeof(name) - 1) == 0) {
        size_t from = sizeof(name) - 1, length = 0;
        for (; from < line.size && length + 1 < TAG_BYTES; from++) {
            if (strchr(" \r\n", data[from]) == NULL) {
                tag[length++] = data[from];
            }
        }
        tag[length] = '\0';
    }
    return line.size;
}

static struct bytes part_of(const struct upload *upload, size_t part)
{
    struct bytes all = upload->object->body;
    size_t from = part * PART_BYTES, left = all.size - from;
    return bytes_of(all.data + from, left < PART_BYTES ? left : PART_BYTES);
}

/* Parts are asked for in their order. */
static const uint8_t *md5_of(struct upload *upload, size_t part)
{
    if (part % MD5_LANES == 0) {
        struct bytes next[MD5_LANES];
        size_t count = 0;
        for (; count < MD5_LANES && part + count < upload->parts; count++) {
            next[count] = part_of(upload, part + count);
        }
        md5_each(next, count, upload->md5);
    }
    return upload->md5[part % MD5_LANES];
}

static enum status put_part(CURL *curl, struct upload *upload, size_t part, struct error *error)
{
    AUTO(request_release)
    struct request r = {.method = "PUT", .target = upload->target, .object = name_of(upload)};
    r.object.body = part_of(upload, part);
    r.md5 = md5_of(upload, part);
    (void)snprintf(r.query, sizeof(r.query), "partNumber=%zu&uploadId=%s", part + 1, upload->id);
    (void)curl_easy_setopt(curl, CURLOPT_HEADERFUNCTION, keep_tag);
    (void)curl_easy_setopt(curl, CURLOPT_HEADERDATA, (void *)upload->tags[part]);
    enum status status = ask(curl, &r, error);
    (void)curl_easy_setopt(curl, CURLOPT_HEADERFUNCTION, NULL);
    (void)curl_easy_setopt(curl, CURLOPT_HEADERDATA, NULL);
    return status;
}

static enum status complete(CURL *curl, const struct upload *upload, struct error *error)
{
    AUTO(request_release)
    struct request r = {.method = "POST", .target = upload->target, .object = name_of(upload)};
    AUTO(buf_release) struct buf body = {0};
    struct xml xml = xml_writer(&body);
    xml_begin(&xml, "CompleteMultipartUpload");
    for (size_t i = 0; i < upload->parts; i++) {
        xml_begin(&xml, "Part");
        xml_number(&xml, "PartNumber", i + 1);
        xml_string(&xml, "ETag", upload->tags[i]);
        xml_end(&xml);
    }
    xml_end(&xml);
    enum status status = xml_finish(&xml);
    if (status != STATUS_OK) {
        return error_set(error, status, "out of memory");
    }
    r.object.body = buf_bytes(&body);
    (void)snprintf(r.query, sizeof(r.query), "uploadId=%s", upload->id);
    status = ask(curl, &r, error);
    bool failed = status == STATUS_OK && r.xml == NULL;
    return failed ? error_set(error, STATUS_UNAVAILABLE, "%s did not complete a multipart upload",
                              upload->target->url)
                  : status;
}

static void abort_upload(CURL *curl, const struct upload *upload)
{
    AUTO(request_release)
    struct request r = {.method = "DELETE", .target = upload->target, .object = name_of(upload)};
    struct error why;
    (void)snprintf(r.query, sizeof(r.query), "uploadId=%s", upload->id);
    status_ignore(ask(curl, &r, &why), "the next upload of this object tries it again");
}

/* What a worker that died has begun of the same object takes room until somebody removes it. */
static void abort_left(CURL *curl, const struct target *target, const struct object *object)
{
    AUTO(request_release)
    struct request r = {.method = "GET",
                        .target = target,
                        .object = {.bucket = object->bucket, .key = bytes_of("", 0)}};
    struct upload left = {.target = target, .object = object};
    struct error why;
    struct buf encoded = {0};
    enum status status = url_encode(object->key, false, &encoded);
    (void)snprintf(r.query, sizeof(r.query),
                   "encoding-type=url&prefix=%.*s&uploads=", (int)encoded.size,
                   (const char *)encoded.data);
    buf_release(&encoded);
    if (status != STATUS_OK || ask(curl, &r, &why) != STATUS_OK || r.xml == NULL) {
        return;
    }
    for (const struct element *one = r.xml->first; one != NULL; one = one->next) {
        const char *id = element_text(one, "UploadId");
        const char *key = listed_key(&r, element_text(one, "Key"), "");
        if (id[0] != '\0' && key != NULL && bytes_equal(bytes_of_string(key), object->key) &&
            write_encoded(id, left.id, ID_BYTES) == STATUS_OK) {
            abort_upload(curl, &left);
        }
    }
}

static enum status put_in_parts(CURL *curl, const struct target *target,
                                const struct object *object, struct error *error)
{
    struct upload upload = {.target = target,
                            .object = object,
                            .parts = (object->body.size + PART_BYTES - 1) / PART_BYTES};
    AUTO(free_pointer) char(*tags)[TAG_BYTES] = calloc(upload.parts, sizeof(*tags));
    upload.tags = tags;
    if (tags == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    abort_left(curl, target, object);
    enum status status = begin_upload(curl, &upload, error);
    if (status != STATUS_OK) {
        return status;
    }
    for (size_t i = 0; i < upload.parts && status == STATUS_OK; i++) {
        status = put_part(curl, &upload, i, error);
    }
    status = status == STATUS_OK ? complete(curl, &upload, error) : status;
    if (status != STATUS_OK && status != STATUS_CANCELLED) {
        abort_upload(curl, &upload);
    }
    return status;
}

/* ---- what others see ---- */

enum status s3_put(CURL *curl, const struct target *target, const struct object *object,
                   struct error *error)
{
    AUTO(request_release)
    struct request r = {.method = "PUT", .target = target, .object = *object};
    return object->body.size > WHOLE_MAX ? put_in_parts(curl, target, object, error)
                                         : ask(curl, &r, error);
}

enum status s3_delete(CURL *curl, const struct target *target, const struct object *object,
                      struct error *error)
{
    AUTO(request_release)
    struct request r = {.method = "DELETE",
                        .target = target,
                        .object = {.bucket = object->bucket, .key = object->key}};
    enum status status = ask(curl, &r, error);
    return lacks_key(&r) ? STATUS_OK : status; /* as Google Cloud Storage responds */
}

enum status s3_get(CURL *curl, const struct target *target, const struct object *object,
                   struct buf *out, struct error *error)
{
    AUTO(request_release)
    struct request r = {.method = "GET",
                        .target = target,
                        .object = {.bucket = object->bucket, .key = object->key},
                        .x = {.answer_max = OBJECT_MAX}};
    enum status status = ask(curl, &r, error);
    if (status == STATUS_OK) {
        status = buf_append(out, r.x.answer.data, r.x.answer.size);
    }
    return status;
}

bool s3_lacks(CURL *curl, const struct target *target, const struct object *object)
{
    AUTO(request_release)
    struct request r = {.method = "GET",
                        .target = target,
                        .object = {.bucket = object->bucket, .key = object->key},
                        .x = {.answer_max = ERROR_MAX}};
    struct error why;
    return ask(curl, &r, &why) == STATUS_VALIDATION || r.x.code == 404;
}

enum status s3_get_range(CURL *curl, const struct target *target, const struct object *object,
                         struct objects_range range, struct buf *out, struct error *error)
{
    AUTO(request_release)
    struct request r = {.method = "GET",
                        .target = target,
                        .object = {.bucket = object->bucket, .key = object->key},
                        .x = {.answer_max = range.size + ERROR_MAX}};
    (void)snprintf(r.range, sizeof(r.range), "bytes=%" PRIu64 "-%" PRIu64, range.from,
                   range.from + range.size - 1);
    enum status status = ask(curl, &r, error);
    if (status != STATUS_OK) {
        return r.x.code == 416 ? STATUS_OK
               : lacks_key(&r)
                   ? error_set(error, STATUS_NOT_FOUND, "%s has no object %.*s", target->url,
                               (int)object->key.size, (const char *)object->key.data)
               : status == STATUS_NOT_FOUND ? STATUS_UNAVAILABLE
                                            : status;
    }
    if (r.x.answer.size > range.size || (r.x.code != 206 && range.from > 0)) {
        return error_set(error, STATUS_INVALID, "%s does not return ranges of objects",
                         target->url);
    }
    status = buf_append(out, r.x.answer.data, r.x.answer.size);
    return status == STATUS_OK ? status : error_set(error, status, "out of memory");
}

/* A page that is not the last must say how to go on: callers take what is not listed for lost. */
static bool is_listing(const struct element *root)
{
    return root != NULL && strstr(root->name, "ListBucket") != NULL &&
           (strcmp(element_text(root, "IsTruncated"), "true") != 0 ||
            element_text(root, "NextContinuationToken")[0] != '\0');
}

static enum status visit_entry(struct request *r, const struct element *entry,
                               const struct objects_listing *listing, struct error *error)
{
    bool is_folder = listing->only_folders;
    enum status status = STATUS_OK;
    const struct element *one =
        element_is(entry, is_folder ? "CommonPrefixes" : "Contents") ? entry->first : NULL;
    for (; one != NULL && status == STATUS_OK; one = one->next) {
        const char *key = element_is(one, is_folder ? "Prefix" : "Key")
                              ? listed_key(r, one->text, listing->prefix)
                              : "";
        if (key == NULL) {
            status = error_set(error, STATUS_UNAVAILABLE, "%s has listed an invalid key",
                               r->target->url);
        } else if (strlen(key) > (is_folder ? strlen(listing->prefix) : 0)) {
            status = listing->visit(listing->context, key,
                                    strtoull(element_text(entry, "Size"), NULL, 10));
        }
    }
    return status;
}

enum status s3_list(CURL *curl, const struct target *target, const struct objects_listing *listing,
                    struct s3_cursor *cursor, struct error *error)
{
    AUTO(request_release)
    struct request r = {.method = "GET",
                        .target = target,
                        .object = {.bucket = listing->bucket, .key = bytes_of("", 0)}};
    char key[QUERY_BYTES / 2];
    char after[QUERY_BYTES / 2] = "";
    bool goes_on = cursor->token[0] != '\0', skips = !goes_on && listing->after != NULL;
    if (write_encoded(listing->prefix, key, sizeof(key)) != STATUS_OK ||
        (skips && write_encoded(listing->after, after, sizeof(after)) != STATUS_OK) ||
        snprintf(r.query, sizeof(r.query), "%s%s%s%sencoding-type=url&list-type=2&prefix=%s%s%s",
                 goes_on ? "continuation-token=" : "", cursor->token, goes_on ? "&" : "",
                 listing->only_folders ? "delimiter=%2F&" : "", key, skips ? "&start-after=" : "",
                 after) >= (int)sizeof(r.query)) {
        return error_set(error, STATUS_INVALID, "the prefix %s is too long", listing->prefix);
    }
    enum status status = ask(curl, &r, error);
    if (status != STATUS_OK) {
        return status;
    }
    const char *token = element_text(r.xml, "NextContinuationToken");
    cursor->token[0] = '\0';
    cursor->pages++;
    if (!is_listing(r.xml) ||
        (token[0] != '\0' &&
         write_encoded(token, cursor->token, sizeof(cursor->token)) != STATUS_OK)) {
        return error_set(error, STATUS_UNAVAILABLE, "%s did not return a complete listing",
                         target->url);
    }
    for (const struct element *one = r.xml->first; one != NULL && status == STATUS_OK;
         one = one->next) {
        status = visit_entry(&r, one, listing, error);
    }
    return status;
}
