#include "lib/objects/trust.h"

#include <stdint.h>
#include <string.h>

#include "base/system_cas.h"

enum status trust_apply(CURL *curl, struct trust trust)
{
    struct curl_blob pem = {.data = (void *)(uintptr_t)trust.pem,
                            .len = trust.pem == NULL ? 0 : strlen(trust.pem),
                            .flags = CURL_BLOB_COPY};
    struct system_cas cas = {0};
    if (pem.len == 0) {
        cas = trust.file != NULL && trust.file[0] != '\0' ? (struct system_cas){.file = trust.file}
                                                          : system_cas_find();
    }
    if (trust.adds_system) {
        cas.directory = system_cas_find().directory;
    } else if (trust.opens_many_connections && cas.is_file_complete) {
        cas.directory = NULL;
    }
    return curl_easy_setopt(curl, CURLOPT_CAINFO_BLOB, pem.len > 0 ? &pem : NULL) == CURLE_OK &&
                   curl_easy_setopt(curl, CURLOPT_CAINFO, cas.file) == CURLE_OK &&
                   curl_easy_setopt(curl, CURLOPT_CAPATH, cas.directory) == CURLE_OK
               ? STATUS_OK
               : STATUS_NO_MEMORY;
}
