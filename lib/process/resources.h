/* What a process can run out of besides memory: descriptors, and the space and inodes of its
 * directories. Any thread. */
#pragma once

#include "base/metrics.h"

/* The limit on open files if (nearly) none is left, else 0. Takes constant time. */
uint64_t resources_exhausted_descriptors(void);

/* Of the descriptors, and of the filesystems of up to DISKS_MAX directories. */
void resources_write_metrics(const char *const *directories, size_t count, struct metrics *m);
