/* The disks of a broker whose site has started over. Private to this folder. */
#pragma once

#include "broker/storage/disks/disks.h"

/* For disks_open(), once it knows the paths: finishes what disks_give_up() has begun. Blocks. IO. */
NODISCARD enum status disks_leave_given_up(const struct disks *disks, struct error *error);
