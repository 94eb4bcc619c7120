/* The name of the object that a delivery would write. The other routes are commands. */
#include "apps/console/api/shared.h"
#include "apps/console/records/newest.h"
#include "lib/delivery/name/name.h"
#include "lib/delivery/spec/path.h"
#include "lib/delivery/spec/spec.h"

/* A key that the record lacks, or that only jq can evaluate, is shown by its name. */
static void find_keys(struct call *call, const struct spec *spec,
                      const struct weir_read_record *record, struct prefix_key out[SPEC_KEYS_MAX])
{
    struct error error;
    for (size_t i = 0; i < spec->key_count; i++) {
        const struct spec_key *key = &spec->keys[i];
        out[i].name = key->name;
        if (record->data_size == 0 || path_check(key->path, &error) != STATUS_OK ||
            path_find(key->path, bytes_of(record->data, record->data_size), &call->arena,
                      &out[i].value) != STATUS_OK) {
            out[i].value = bytes_of_string(call_format(call, "(%s)", key->name));
        }
    }
}

static enum status read_settings(const struct params *params, struct spec *spec, struct zone **zone,
                                 struct error *error)
{
    struct bytes compression = params_bytes(params, "compression");
    const char *zone_name = params_text(params, "time_zone");
    if (zone_name != NULL && !zone_name_is_good(zone_name)) {
        return error_set(error, STATUS_INVALID, "time_zone must be a name such as Europe/Berlin");
    }
    if (compression.size > 0 && format_parse(compression, &spec->format) != STATUS_OK) {
        return error_set(error, STATUS_INVALID, "there is no such compression");
    }
    enum status status =
        spec_parse_keys((const char *)params_bytes(params, "partition").data, spec, error);
    if (status == STATUS_OK) {
        status =
            prefix_check((const char *)params_bytes(params, "prefix").data,
                         &(const struct prefix_rules){.partitions = spec->key_count > 0}, error);
    }
    return status == STATUS_OK ? zone_load(zone_name == NULL ? "UTC" : zone_name, zone, error)
                               : status;
}

static bool on_sample(const struct shown_record *shown, void *context)
{
    const struct weir_read_record *record = shown->stored;
    AUTO(buf_release) struct buf name = {0};
    struct call *call = context;
    struct spec *spec = call_take(call, 1, sizeof(*spec));
    const char *columns_as = params_text(&call->params, "columns_as");
    struct prefix_key keys[SPEC_KEYS_MAX];
    struct zone *zone = NULL;
    struct error error = {0};
    if (spec == NULL || read_settings(&call->params, spec, &zone, &error) != STATUS_OK) {
        call_fail(call, FAULT_INVALID, "%s", error.text);
        return false;
    }
    find_keys(call, spec, record, keys);
    const struct name_options options = {
        .delivery = params_text(&call->params, "name"),
        .version = 1,
        .prefix = (const char *)params_bytes(&call->params, "prefix").data,
        .extension = columns_as != NULL ? call_format(call, ".%s", columns_as)
                                        : format_extension(spec->format)};
    const struct name_origin origin = {.shard = record->position.shard,
                                       .offset = record->position.offset};
    const struct prefix_facts facts = {.zone = zone,
                                       .first_ms = record->position.arrival_ms,
                                       .keys = keys,
                                       .key_count = spec->key_count};
    enum status status = name_write(&options, &origin, &facts, &name);
    if (status != STATUS_OK) {
        call_fail(call, FAULT_INVALID,
                  status == STATUS_NOT_FOUND
                      ? "the prefix names a key that partition does not define"
                      : "the name would be too long");
    }
    json_text(&call->json, "object", buf_bytes(&name));
    zone_free(zone);
    return false;
}

void handle_object_name(struct call *call)
{
    AUTO(stream_release) struct weir_stream *stream = call_describe(call, true);
    struct record_row row = {.record.position.arrival_ms = call->as_of_ms};
    struct newest newest = {.rows = &row, .wanted = 1};
    if (stream == NULL) {
        return;
    }
    (void)newest_read_stream(&newest, call, stream);
    json_bool(&call->json, "from_record", newest.count > 0);
    if (newest.count > 0) {
        reading_visit_one(call, stream, &row.record, on_sample, call);
    } else {
        const struct shown_record blank = shown_as_stored(&row.record, NULL);
        (void)on_sample(&blank, call);
    }
}
