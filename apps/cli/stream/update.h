/* Changes of a stream's settings, by the rows of lib/setting/stream.def. */
#pragma once

#include "apps/cli/common/program.h"
#include "lib/setting/stream.h"

struct stream_update {
    char texts[STREAM_SETTING_COUNT][SETTING_TEXT_BYTES]; /* by row, canonical; "": not given */
    size_t count;                                         /* of those that are given */
    bool sends_all; /* also equal values: an operator who sets a limit makes it the operators' */
};

/* Reads the rows' options. Both print what went wrong, and return the exit code. */
int stream_update_read(const struct program *program, struct stream_update *out);
/* Skips the settings that have their value, and asks before it deletes records. Each change has
 * reached the brokers before the next one begins. After a failure, the earlier ones stay. */
int stream_update_run(struct program *program, const char *name,
                      const struct stream_update *update);
