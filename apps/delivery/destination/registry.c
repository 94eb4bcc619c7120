/* A registry takes no records. A delivery only gets here if its target was changed into one. */
#include "apps/delivery/transfer/destination.h"

static enum status try_registry(const struct destination_trial *trial, struct error *error)
{
    return registry_traits.check_spec(&trial->plan->spec, error);
}

static enum status send_to_registry(const struct sending *s, const struct place *place,
                                    struct progress *progress, struct error *error)
{
    (void)place, (void)progress;
    return registry_traits.check_spec(&s->plan->spec, error);
}

const struct destination registry_destination = {.failure_type = FAILED_PROCESSING,
                                                 .metric = DESTINATION_METRIC(OTHER),
                                                 .try = try_registry,
                                                 .send = send_to_registry};
