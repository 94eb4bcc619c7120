/* Finds definitions that are well formed and can never deliver a record. These checks are for new
 * and updated definitions. Stored ones only have to pass spec_check() and target_check(), so that
 * they can still be read and corrected. Pure; any thread. */
#pragma once

#include "lib/delivery/spec/spec.h"
#include "lib/delivery/spec/target.h"

/* The prefixes name only partition keys that are defined, and give names that a store can have.
 * INVALID with a message; NO_MEMORY. */
NODISCARD enum status spec_check_usable(const struct spec *spec, struct error *error);

/* A prefix has the week-based year Y and no week, which is almost always meant to be y. */
bool spec_has_week_year(const struct spec *spec);

/* The definition suits a target of this type. INVALID with a message; NO_MEMORY. */
NODISCARD enum status spec_check_target(const struct spec *spec, enum target_type type,
                                        struct error *error);
/* The same for its backup. */
NODISCARD enum status spec_check_backup(const struct spec *spec, enum target_type type,
                                        struct error *error);

/* Sets the entry of each top-level column that is among the unique keys. INVALID with a message. */
NODISCARD enum status spec_find_key_columns(const struct spec *spec, const struct columns *columns,
                                            bool *is_key, struct error *error);

/* Credentials fit into HTTP headers, and a database's URL has only parameters that workers follow.
 * INVALID with a message that has no secret in it. */
NODISCARD enum status target_check_usable(const struct target *target, struct error *error);

#define SPEC_SAMPLE_LABEL "_weir-test" /* readers of tables skip such names */

enum spec_prefix { SPEC_PREFIX_DATA, SPEC_PREFIX_ERRORS, SPEC_PREFIX_BACKUP };

/* The objects under that prefix, and the errors, can be files of the directory `target`. */
NODISCARD enum status spec_check_folder(const struct spec *spec, enum spec_prefix which,
                                        const char *target, const char *kms_key,
                                        struct error *error);

/* Appends a name such as an object under that prefix could have, with `label` in the place of the
 * delivery's name and of each partition key's value. `number` makes it unique. As name_write(). */
NODISCARD enum status spec_sample_name(const struct spec *spec, enum spec_prefix which,
                                       const char *label, uint64_t now_ms, uint64_t number,
                                       struct buf *out);
