/* The rows of options.def, and their values in a definition. Pure; any thread.
 *
 * `type` is that of the delivery's target, or TARGET_TYPES if that is not known. */
#pragma once

#include "lib/delivery/spec/options.def"
#include "lib/delivery/spec/spec.h"
#include "lib/delivery/spec/target.h"
#include "lib/setting/setting.h"

enum {
#define X(NAME, word, value, help) TO_##NAME = 1 << TARGET_##NAME,
    DESTINATIONS(X)
#undef X
        TO_FUNCTION_FROM_QUEUE = 1 << TARGET_TYPES
};

struct spec_option {
    struct setting row;
    size_t offset, size; /* in struct spec */
    unsigned to;         /* the destinations to which it applies */
    const char *with;    /* it has an effect only with this other option; or NULL */
    const char *needs;   /* the permission on what it names; or NULL */
    bool is_essential;   /* where it does not apply, ignoring it would give wrong results */
};

#define X(...) +1 /* NOLINT(bugprone-macro-parentheses) */
enum { SPEC_OPTION_COUNT = 0 SPEC_OPTIONS(X) };
#undef X
extern const struct spec_option spec_options[SPEC_OPTION_COUNT];

/* By its name without "--". NULL: there is none. */
const struct spec_option *spec_option_find(struct bytes name);

bool spec_option_applies(const struct spec_option *option, const struct spec *spec,
                         enum target_type type);
bool spec_option_has_default(const struct spec_option *option, const struct spec *spec,
                             enum target_type type);

enum { SPEC_OPTION_TEXT_BYTES = 64 * 1024 }; /* for the longest partition keys */

/* Writes its value as it would be typed; "true" for a flag. Equal values get equal texts. False: a
 * command that creates this delivery leaves it out, because it has its default, does not apply, or is
 * a second name of another option. */
bool spec_option_text(const struct spec_option *option, const struct spec *spec,
                      enum target_type type, char out[SPEC_OPTION_TEXT_BYTES]);

/* For all but --from, whose times need a clock. It checks only this value. INVALID with a sentence. */
NODISCARD enum status spec_option_set(const struct spec_option *option, const char *text,
                                      struct spec *spec, struct error *error);
void spec_option_reset(const struct spec_option *option, enum target_type type, struct spec *spec);

/* For an option that somebody gives. INVALID with a sentence if it would have no effect. */
NODISCARD enum status spec_option_check(const struct spec_option *option, const struct spec *spec,
                                        enum target_type type, struct error *error);
/* For a whole definition. It may have options without effect, from Firehose's API or an earlier
 * target, unless they are essential or its records keep their keys. INVALID with a sentence. */
NODISCARD enum status spec_check_options(const struct spec *spec, enum target_type type,
                                         struct error *error);
