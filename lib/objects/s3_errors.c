#include "lib/objects/s3_errors.h"

#include <string.h>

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
