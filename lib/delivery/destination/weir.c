/* A stream of another Weir cluster. `url` lists that cluster's controllers, and `access_key` and
 * `secret` are the key of one of its users. */
#include <string.h>

#include "base/address.h"
#include "base/stream_name.h"
#include "lib/delivery/destination/options.h"
#include "lib/delivery/spec/usable.h"

enum { WEIR_ADDRESSES_MAX = 16 }; /* as many as libweir takes */

static enum status check_cluster(const struct target *target, struct error *error)
{
    struct address addresses[WEIR_ADDRESSES_MAX];
    uint32_t count = 0;
    if (address_list("--weir", target->url, addresses, WEIR_ADDRESSES_MAX, &count, error) !=
        STATUS_OK) {
        return STATUS_INVALID;
    }
    if (count == 0) {
        return error_set(error, STATUS_INVALID,
                         "--weir must list the other cluster's controllers as HOST:PORT,HOST:PORT");
    }
    if (strstr(target->authority, "CERTIFICATE-----") == NULL) {
        return error_set(error, STATUS_INVALID,
                         "--weir needs --ca-file, the other cluster's CA certificate in PEM form");
    }
    if (target->access_key[0] == '\0' || target->role[0] != '\0') {
        return error_set(error, STATUS_INVALID,
                         "--weir needs --user, the ID of an access key of the other cluster");
    }
    return STATUS_OK;
}

static enum status check_secret(const struct target *target, struct error *error)
{
    return target->secret[0] != '\0' && strpbrk(target->secret, " \t\r\n") == NULL
               ? STATUS_OK
               : error_set(error, STATUS_INVALID,
                           "set WEIR_ENDPOINT_KEY to the access key's secret, without white space");
}

const char *option_that_changes_records(const struct spec *spec, const char *const *allowed)
{
    const struct {
        bool is_given;
        const char *name;
    } options[] = {
        {spec->invokes, "--invoke"},
        {spec->filter[0] != '\0', "--filter"},
        {spec->until_ms != 0, "--until"},
        {spec->function[0] != '\0', "--through"},
        {spec->split != SPEC_SPLIT_NONE, "--split"},
        {spec->unpack != SPEC_UNPACK_NOTHING, "--unpack"},
        {spec->input != INPUT_RAW, "--input-format"},
        {spec->registry[0] != '\0', "--registry"},
        {spec->key_count > 0, "--partition"},
        {spec->columns[0] != '\0', "--columns"},
        {spec->metadata[0] != '\0', "--metadata"},
        {spec->table[0] != '\0', "--table"},
        {spec->bucket[0] != '\0', "--bucket"},
        {spec->prefix[0] != '\0', "--prefix"},
        {spec->backup[0] != '\0', "--backup"},
        {spec->retry_ms != 0, "--retry"},
        {spec->delimit != SPEC_DELIMIT_MISSING || strcmp(spec->delimiter, "\n") != 0,
         "--delimiter"},
        {spec->error_prefix[0] != '\0' && strcmp(spec->error_prefix, "errors/") != 0,
         "--error-prefix"},
        {strcmp(spec->time_zone, "UTC") != 0, "--time-zone"},
        {spec->rotation != SPEC_ROTATE_NEVER, "--rotate"},
        {spec->no_ids, "--no-ids"},
        {spec->envelopes, "--hec-events"},
        {spec->table_columns[0] != '\0', "--table-columns"},
        {spec->copy_options[0] != '\0', "--copy-options"},
    };
    for (size_t i = 0; i < sizeof(options) / sizeof(options[0]); i++) {
        const char *const *name = allowed;
        while (*name != NULL && strcmp(*name, options[i].name) != 0) {
            name++;
        }
        if (options[i].is_given && *name == NULL) {
            return options[i].name;
        }
    }
    return NULL;
}

static enum status check_forwarding(const struct spec *spec, struct error *error)
{
    static const char letters[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.";
    if (spec->into[0] == '\0') {
        return error_set(error, STATUS_INVALID,
                         "the target %s is another cluster: create the delivery with --into STREAM",
                         spec->target);
    }
    if (spec->into[strspn(spec->into, letters)] != '\0' || stream_is_hidden(spec->into)) {
        return error_set(
            error, STATUS_INVALID,
            "--into must be a stream's name, of letters, digits, _, - and dots, not '%s'",
            spec->into);
    }
    /* The other cluster recognizes a repeated record by its position here, and takes every position below
     * its newest one as stored. So each record must become exactly one record, and none may be passed over. */
    const char *option = option_that_changes_records(spec, (const char *const[]){NULL});
    if (option != NULL) {
        return error_set(error, STATUS_INVALID,
                         "another cluster gets every record as it is, so %s does not apply",
                         option);
    }
    return spec->format == FORMAT_PLAIN || spec->format == FORMAT_ZSTD
               ? STATUS_OK
               : error_set(error, STATUS_INVALID,
                           "the --compression for another cluster must be zstd or none");
}

const struct target_traits weir_traits = {.has_streams = true,
                                          .check = check_cluster,
                                          .check_usable = check_secret,
                                          .check_spec = check_forwarding};
