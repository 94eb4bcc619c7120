#include "lib/objects/s3_errors.h"

#include <stdio.h>
#include <string.h>

#include "base/text.h"

enum status s3_status_of_bad_request(const char *code)
{
    static const struct {
        const char *code;
        enum status status;
    } known[] = {{"InvalidBucketName", STATUS_VALIDATION},
                 {"InvalidObjectName", STATUS_VALIDATION},
                 {"InvalidURI", STATUS_VALIDATION},
                 {"KeyTooLongError", STATUS_VALIDATION},
                 {"XMinioInvalidObjectName", STATUS_VALIDATION},
                 {"XMinioInvalidResourceName", STATUS_VALIDATION},
                 {"BadDigest", STATUS_IO},
                 {"InvalidDigest", STATUS_IO},
                 {"IncompleteBody", STATUS_IO},
                 {"RequestTimeout", STATUS_IO},
                 {"NoSuchUpload", STATUS_IO}};
    for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++) {
        if (strcmp(code, known[i].code) == 0) {
            return known[i].status;
        }
    }
    return STATUS_INVALID;
}

static const char *action_of(const char *method, const char *query, bool has_key)
{
    bool is_multipart = strstr(query, "upload") != NULL && strstr(query, "list-type=") == NULL;
    if (strcmp(method, "DELETE") == 0) {
        return is_multipart ? "AbortMultipartUpload" : "DeleteObject";
    }
    if (strcmp(method, "GET") == 0) {
        return has_key ? "GetObject" : is_multipart ? "ListBucketMultipartUploads" : "ListBucket";
    }
    return "PutObject";
}

struct s3_request_name s3_name_request(const char *method, const char *query,
                                       const struct object *object)
{
    enum { SHOWN_KEY_BYTES = 40 }; /* a message also needs room for the store's reason */
    struct s3_request_name name;
    struct bytes key = utf8_cut(object->key, SHOWN_KEY_BYTES);
    (void)snprintf(name.text, sizeof(name.text), "%s (s3:%s) of %.63s/%.*s%s", method,
                   action_of(method, query, key.size > 0), object->bucket, (int)key.size,
                   (const char *)key.data, key.size < object->key.size ? "..." : "");
    return name;
}
