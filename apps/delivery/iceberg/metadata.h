/* The metadata JSON of an Apache Iceberg table of format version 2. Pure; what is parsed never
 * changes, so any thread may use it. */
#pragma once

#include "base/json_tree.h"

enum { ICEBERG_NONE = -1 }; /* in place of the ID of a snapshot or a partition spec */

#define ICEBERG_MARK_PREFIX "weir.mark." /* of the properties that catalog/marks.h describes */

struct iceberg_snapshot {
    int64_t id, parent_id, sequence_number, timestamp_ms;
    const char *manifest_list; /* a URI; "": it has none, as format version 1 allowed */
    const struct node *node;   /* all of its JSON */
};

/* Owns all that it points to. A zeroed struct may be released. */
struct iceberg_metadata {
    const struct node *root, *properties;  /* the latter may be NULL */
    const struct node *schema, *spec;      /* the current ones */
    const char *uuid, *location;           /* the latter without a slash at its end */
    const char *data_path, *metadata_path; /* ditto: the URIs below which new files go */
    int64_t last_sequence_number, last_updated_ms;
    int64_t schema_id, spec_id, last_spec_id;
    int64_t unpartitioned_spec_id; /* of a spec without fields, or ICEBERG_NONE */
    size_t spec_count;
    struct iceberg_snapshot *snapshots;
    size_t snapshot_count;
    const struct iceberg_snapshot *current; /* of the branch main; NULL: the table is empty */
    struct arena arena;
};

/* `text` is a metadata file, or a catalog's response with the member "metadata"; it is copied.
 * With a reason: CORRUPT, UNSUPPORTED (format version, encryption), NO_MEMORY. */
NODISCARD enum status iceberg_metadata_parse(struct bytes text, struct iceberg_metadata *out,
                                             struct error *error);
void iceberg_metadata_release(struct iceberg_metadata *metadata);

/* The member as an exact 64-bit integer, quoted or not. `otherwise`: it is missing or no integer. */
int64_t iceberg_integer(const struct node *of, const char *name, int64_t otherwise);
/* Empty: the member is missing or no string. */
struct bytes iceberg_text(const struct node *of, const char *name);
