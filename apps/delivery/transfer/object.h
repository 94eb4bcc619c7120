/* The objects that groups become, and their names. Pure. */
#pragma once

#include "apps/delivery/context/worker.h"

struct made_object {
    struct buf name, packed;
    struct buf failed; /* records that could not be converted, for the error prefix */
    struct bytes body; /* empty: all of them */
    const char *encoding;
    bool is_data;               /* else errors, or the backup */
    struct unmatched unmatched; /* members of its rows that have no column */
    struct column_notices notices;
};
/* What a group becomes; `origin` without its group. May be called again. NO_MEMORY, and others that
 * a name can have. */
NODISCARD enum status object_make(const char *delivery, const struct plan *plan,
                                  const struct name_origin *origin, const struct group *group,
                                  struct made_object *out);
/* A key's value makes a name that the store cannot have: appends an error for each record. NO_MEMORY.
 */
NODISCARD enum status object_refuse(const struct group *group, const char *code, const char *text,
                                    struct buf *failed);
/* Appends its name alone. As name_write(). */
NODISCARD enum status object_name(const char *delivery, const struct plan *plan,
                                  const struct name_origin *origin, const struct group *group,
                                  struct buf *out);
/* Of the UUID and the extension, which end that name. */
size_t object_name_tail_bytes(const struct spec *spec, const struct group *group);
/* As name_time(), for an error prefix that need not end with a slash. Pure. */
const char *error_object_time(const char *delivery, const char *error_prefix, const char *key);
void made_object_release(struct made_object *object);
/* A repetition may sort the records into other partitions, so those are named by their records. */
bool has_function_partitions(const struct spec *spec);
/* Of a group's ID, and of the records in these lines. */
void error_lines_digest(struct bytes id, struct bytes lines, uint8_t out[SHA256_BYTES]);
/* With a function, a repetition may have other errors. Names this group of error lines by its records. */
void object_digest_errors(const struct spec *spec, struct group *group);

/* Takes the name out of a store's error, for an object whose name has values of partition keys:
 *
 *     cannot create /lake/name=ada/...: Permission denied
 *     https://s3.example returned 403 AccessDenied for PUT (s3:PutObject) of lake/name=ada/... */
void object_hide_name(const struct target *target, struct error *error);
