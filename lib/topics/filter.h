/* The filter policies of SNS (docs/using/sns.md). Pure; a compiled filter never changes, so
 * any thread may use it. */
#pragma once

#include "base/bytes.h"

enum {
    FILTER_POLICY_BYTES_MAX = 256 * 1024,
    FILTER_KEYS_MAX = 5, /* at the top of a policy */
    FILTER_COMBINATIONS_MAX = 150,
};

enum filter_scope { FILTER_ON_ATTRIBUTES, FILTER_ON_BODY };

struct filter_attribute {
    struct bytes name, type, value;
};

/* All borrowed. */
struct filter_message {
    struct bytes body;
    const struct filter_attribute *attributes;
    size_t attribute_count;
};

struct filter;

/* An empty text and {} give NULL, the filter that every message passes.
 * INVALID, with the reason; NO_MEMORY. */
NODISCARD enum status filter_compile(struct bytes policy, enum filter_scope scope,
                                     struct filter **out, struct error *error);
void filter_free(struct filter *filter); /* NULL is fine */

/* For many filters use index.h. NO_MEMORY. */
NODISCARD enum status filter_test(const struct filter *filter, const struct filter_message *message,
                                  bool *out_matches);
/* The same for a filter on the body, which is not NULL. INVALID: the body is no JSON object. */
NODISCARD enum status filter_test_object(const struct filter *filter, struct bytes body,
                                         bool *out_matches);
/* As filter_test(), for an event loop. BUSY: a long list meets a long array, which may take seconds. */
NODISCARD enum status filter_test_quickly(const struct filter *filter,
                                          const struct filter_message *message, bool *out_matches);

/* The same in slices of some milliseconds. It borrows the filter, which is not NULL, and the message.
 * One thread at a time. */
struct filter_run;
/* NULL when out of memory. */
struct filter_run *filter_run_new(const struct filter *filter,
                                  const struct filter_message *message);
/* False: call it again. */
bool filter_run_continue(struct filter_run *run, bool *out_matches);
void filter_run_free(struct filter_run *run); /* NULL is fine */
