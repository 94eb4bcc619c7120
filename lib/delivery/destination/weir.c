/* A stream of another Weir cluster. `url` lists that cluster's controllers, and `access_key` and
 * `secret` are the key of one of its users. */
#include <string.h>

#include "base/address.h"
#include "base/stream_name.h"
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

/* The other cluster recognizes a repeated record by its position here, and takes every position below
 * its newest one as stored. So each record must become exactly one record, and none may be passed over:
 * no row of options.def that changes or filters records names this destination. */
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
    if (spec->invokes || spec->until_ms != 0) {
        return error_set(error, STATUS_INVALID,
                         "another cluster gets every record as it is, so %s does not apply",
                         spec->invokes ? "--invoke" : "--until");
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
