/* What Redshift shares with PostgreSQL. As the members of struct destination. */
#pragma once

#include "apps/delivery/transfer/destination.h"

NODISCARD enum status database_try(const struct destination_trial *trial, struct error *error);
/* VALIDATION: Redshift rejects some row, and does not say which. */
NODISCARD enum status database_send(struct sink *sink, const struct target *target,
                                    const struct parcel *parcel, struct receipt *receipt,
                                    struct error *error);
NODISCARD enum status database_commit(const struct sending *s, const struct place *place,
                                      struct progress *progress, struct error *error);
