/* The disks of a broker whose site has started over. Both functions block. */
#pragma once

#include "broker/storage/disks/disks.h"

/* Has the next start begin with empty directories. With `keeps_data` their files are set aside, and
 * otherwise deleted. IO. */
NODISCARD enum status disks_give_up(const struct disks *disks, bool keeps_data,
                                    struct error *error);

/* For disks_open(), once it knows the paths: does that, if it is due. IO. */
NODISCARD enum status disks_leave_given_up(const struct disks *disks, struct error *error);
