/* A function that is invoked with batches of a stream's records. */
#include "apps/delivery/destination/http.h"
#include "apps/delivery/function/invoke.h"
#include "base/url.h"

static enum status function_send(struct sink *sink, const struct target *target,
                                 const struct parcel *parcel, struct receipt *receipt,
                                 struct error *error)
{
    return parcel->spec->invokes ? invoke_send(sink, target, parcel, receipt, error)
                                 : error_set(error, STATUS_INVALID, "%s does not accept records",
                                             url_shown(target->url).text);
}

/* It may fail at a request that has no event. */
static enum status function_try(CURL *curl, const struct target *target, struct error *error)
{
    return http_try_get(curl, target, NULL, false, error);
}

static enum status try_invoking(const struct destination_trial *trial, struct error *error)
{
    return http_try(trial, function_try, error);
}

static enum status send_to_function(const struct sending *s, const struct place *place,
                                    struct progress *progress, struct error *error)
{
    return http_send(s, place, progress, function_send, error);
}

const struct destination function_destination = {.failure_type = FAILED_FUNCTION,
                                                 .metric = DESTINATION_METRIC(OTHER),
                                                 .bisects = true,
                                                 .try = try_invoking,
                                                 .send = send_to_function};
