/* The directories that a process has set aside (base/set_aside.h): it names them in its metrics, and
 * deletes them when the site's settings say so (docs/internals/archive.md, A77).
 *
 * Any thread; only aside_open() blocks. A thread of its own runs for as long as there is one. */
#pragma once

#include <stddef.h>
#include <stdint.h>

struct metrics;

/* Once, after the process has set aside what it had to. The paths are copied. */
void aside_open(const char *const *data_dirs, size_t count);

/* Both are Unix times. Directories from before `dismissed_ms` become spare, and spare ones from before
 * `expired_ms` are deleted. */
void aside_obey(uint64_t expired_ms, uint64_t dismissed_ms);

void aside_write_metrics(struct metrics *m);
