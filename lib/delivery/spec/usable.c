#include "lib/delivery/spec/usable.h"

#include <string.h>

#include "base/cleanup.h"
#include "lib/delivery/name/name.h"
#include "lib/delivery/spec/expression.h"
#include "lib/delivery/spec/metadata.h"
#include "lib/delivery/spec/options.h"
#include "lib/delivery/spec/tables.h"
#include "lib/record/columns.h"

enum { FILE_NAME_MAX = 255 };

static const char *const prefix_names[] = {"prefix", "error prefix", "backup prefix"};

/* ---- names of objects ---- */

enum status spec_sample_name(const struct spec *spec, enum spec_prefix which, const char *label,
                             uint64_t now_ms, uint64_t number, struct buf *out)
{
    struct prefix_key keys[SPEC_KEYS_MAX];
    bool is_data = which == SPEC_PREFIX_DATA;
    for (size_t i = 0; i < spec->key_count; i++) {
        keys[i] = (struct prefix_key){.name = spec->keys[i].name, .value = bytes_of_string(label)};
    }
    struct zone *zone = zone_utc();
    const struct name_options options = {.delivery = label,
                                         .prefix = is_data ? spec->prefix
                                                   : which == SPEC_PREFIX_ERRORS
                                                       ? spec->error_prefix
                                                       : spec->backup_prefix,
                                         .extension = is_data ? spec->extension : "",
                                         .is_key = is_data && spec->names_are_keys};
    const struct prefix_facts facts = {.zone = zone,
                                       .first_ms = now_ms,
                                       .error_type =
                                           which == SPEC_PREFIX_ERRORS ? "processing-failed" : NULL,
                                       .keys = keys,
                                       .key_count = is_data ? spec->key_count : 0};
    const struct name_origin origin = {.offset = number};
    enum status status =
        zone == NULL ? STATUS_NO_MEMORY : name_write(&options, &origin, &facts, out);
    zone_free(zone);
    return status;
}

static bool has_key(const struct spec *spec, struct bytes name)
{
    for (size_t i = 0; i < spec->key_count; i++) {
        if (bytes_equal(name, bytes_of_string(spec->keys[i].name))) {
            return true;
        }
    }
    return false;
}

static enum status check_keys(const struct spec *spec, struct error *error)
{
    static const char begin[] = "!{partitionKeyFrom";
    for (const char *at = strstr(spec->prefix, begin); at != NULL; at = strstr(at + 1, begin)) {
        const char *name = at + strcspn(at, ":");
        name += *name == ':';
        size_t length = strcspn(name, "}");
        if (!has_key(spec, bytes_of(name, length))) {
            return error_set(error, STATUS_INVALID,
                             "the prefix names the partition key '%.*s', which is not defined",
                             (int)length, name);
        }
    }
    return STATUS_OK;
}

/* What a file system cannot have between two slashes. NULL: nothing. */
static const char *bad_path_part(const char *name)
{
    for (size_t length; *name != '\0'; name += length + (name[length] == '/')) {
        length = strcspn(name, "/");
        if (length > FILE_NAME_MAX) {
            return "more than 255 bytes between two slashes";
        }
        if (length == 2 && memcmp(name, "..", 2) == 0) {
            return "'..' between two slashes";
        }
    }
    return NULL;
}

static enum status check_name(const struct spec *spec, enum spec_prefix which, bool is_folder,
                              struct error *error)
{
    AUTO(buf_release) struct buf name = {0};
    enum status status = spec_sample_name(spec, which, "x", 0, 0, &name);
    status = status == STATUS_OK ? buf_append(&name, "", 1) : status;
    if (status == STATUS_TOO_LARGE) {
        return error_set(error, STATUS_INVALID,
                         "the %s is too long: an object's name has at most %d bytes, and with "
                         "partition keys at most %d between two slashes",
                         prefix_names[which], NAME_BYTES_MAX, NAME_PART_BYTES_MAX);
    }
    if (status != STATUS_OK) {
        return error_set(error, status, "the %s: %s", prefix_names[which], status_text(status));
    }
    const char *bad = is_folder ? bad_path_part((const char *)name.data) : NULL;
    return bad == NULL ? STATUS_OK
                       : error_set(error, STATUS_INVALID, "the %s produces invalid file names: %s",
                                   prefix_names[which], bad);
}

/* Columns that the user has listed do not grow, so a value without a column would be dropped. */
static enum status check_metadata_columns(const struct spec *spec, struct error *error)
{
    AUTO(columns_release) struct columns columns = {0};
    struct metadata_columns metadata;
    if (spec->metadata[0] == '\0' || spec->columns[0] == '\0' || spec->infers_columns ||
        spec->key_count > 0) {
        return STATUS_OK;
    }
    enum status status = metadata_parse(spec->metadata, &metadata, error);
    status = status == STATUS_OK ? spec_columns(spec, &columns, error) : status;
    for (size_t i = 0; status == STATUS_OK && columns.rest == NULL && i < metadata.count; i++) {
        struct bytes name = metadata.column[i].name;
        if (column_find(columns.all[0], name) == NULL) {
            status = error_set(error, STATUS_INVALID, "--metadata: %.*s is not among the --columns",
                               (int)name.size, (const char *)name.data);
        }
    }
    return status;
}

static enum status check_error_name(const struct spec *spec, struct error *error)
{
    return check_name(spec, SPEC_PREFIX_ERRORS, false, error);
}

enum status spec_check_usable(const struct spec *spec, struct error *error)
{
    enum status status = expression_check_program(spec->query, error);
    for (size_t i = 0; i < spec->key_count && status == STATUS_OK; i++) {
        status = expression_check_program(spec->keys[i].path, error);
    }
    status = status == STATUS_OK ? check_keys(spec, error) : status; /* a syntax error hides keys */
    status = status == STATUS_OK ? check_metadata_columns(spec, error) : status;
    for (int which = 0; which <= SPEC_PREFIX_BACKUP && status == STATUS_OK; which++) {
        status = check_name(spec, (enum spec_prefix)which, false, error);
    }
    return status == STATUS_OK ? spec_check_tables(spec, check_error_name, error) : status;
}

static bool has_week_year(const char *prefix)
{
    static const char begin[] = "!{timestamp:";
    bool has_year = false, has_week = false;
    for (const char *at = strstr(prefix, begin); at != NULL; at = strstr(at, begin)) {
        bool is_quoted = false;
        for (at += strlen(begin); *at != '\0' && *at != '}'; at++) {
            is_quoted = is_quoted != (*at == '\'');
            has_year = has_year || (!is_quoted && *at == 'Y');
            has_week = has_week || (!is_quoted && *at == 'w');
        }
    }
    return has_year && !has_week;
}

bool spec_has_week_year(const struct spec *spec)
{
    return has_week_year(spec->prefix) || has_week_year(spec->error_prefix) ||
           has_week_year(spec->backup_prefix);
}

/* ---- with its targets ---- */

enum status spec_check_folder(const struct spec *spec, enum spec_prefix which, const char *target,
                              const char *kms_key, struct error *error)
{
    if (kms_key[0] != '\0') {
        return error_set(
            error, STATUS_INVALID,
            "the target %s is a directory, which cannot encrypt objects with a KMS key", target);
    }
    enum status status = check_name(spec, which, true, error);
    return status == STATUS_OK ? check_name(spec, SPEC_PREFIX_ERRORS, true, error) : status;
}

enum status spec_find_key_columns(const struct spec *spec, const struct columns *columns,
                                  bool *is_key, struct error *error)
{
    struct bytes keys[SPEC_UNIQUE_KEYS_MAX];
    size_t count = spec_unique_keys(spec, keys);
    for (size_t i = 0; i < count; i++) {
        const struct column *column =
            columns->count > 0 ? column_find(columns->all[0], keys[i]) : NULL;
        if (column == NULL) {
            return error_set(error, STATUS_INVALID,
                             "the unique key %.*s is not among the --columns", (int)keys[i].size,
                             (const char *)keys[i].data);
        }
        is_key[column - columns->column] = true;
    }
    return STATUS_OK;
}

enum status spec_check_target(const struct spec *spec, enum target_type type, struct error *error)
{
    const struct target_traits *traits = target_types[type];
    if (!traits->has_schemas && spec_check_options(spec, type, error) != STATUS_OK) {
        return STATUS_INVALID;
    }
    if (traits->check_spec == NULL) {
        return STATUS_OK;
    }
    enum status status = traits->check_spec(spec, error);
    return status == STATUS_OK ? spec_check_tables(spec, traits->check_spec, error) : status;
}

enum status spec_check_backup(const struct spec *spec, enum target_type type, struct error *error)
{
    if (!target_has_objects(type)) {
        return error_set(error, STATUS_INVALID,
                         "a backup must be a directory or an S3 target, and %s is neither",
                         spec->backup);
    }
    return target_types[type]->is_local ? spec_check_folder(spec, SPEC_PREFIX_BACKUP, spec->backup,
                                                            spec->backup_kms_key, error)
                                        : STATUS_OK;
}

/* ---- targets ---- */

static bool has_controls(const char *text)
{
    while (*text != '\0' && (unsigned char)*text >= ' ' && *text != 0x7f) {
        text++;
    }
    return *text != '\0';
}

enum status target_check_usable(const struct target *target, struct error *error)
{
    if (target_traits(target)->check_usable != NULL) {
        return target_traits(target)->check_usable(target, error);
    }
    const char *bad = has_controls(target->secret)          ? "key, token or password"
                      : has_controls(target->access_key)    ? "access key ID or user name"
                      : has_controls(target->session_token) ? "session token"
                                                            : NULL;
    return bad == NULL
               ? STATUS_OK
               : error_set(error, STATUS_INVALID,
                           "the %s contains a line break or another control character", bad);
}
