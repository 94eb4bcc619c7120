/* For tests of a service's api.def: what a JSON body is rejected with. */
#pragma once

#include "lib/aws/api.h"
#include "tests/support/test.h"

#define ONE_FAULT "1 validation error detected: Value "
#define MUST      "' failed to satisfy constraint: Member must "

/* `text` is that of the ValidationException; NULL: the body is valid. */
static inline void assert_validated(const struct shape *shape, const char *body, const char *text)
{
    struct arena arena = {0};
    struct api_error error = {0};
    const struct value *value = NULL;
    enum status status = api_parse(shape, API_JSON, bytes_of_string(body), &arena, &value, &error);
    if (status == STATUS_OK) {
        assert_null(text);
    } else {
        assert_string_equal((const char *)arena_copy(&arena, error.text).data,
                            text == NULL ? "valid" : text);
        assert_int_equal(error.exception, EXCEPTION_VALIDATION);
    }
    arena_release(&arena);
}
