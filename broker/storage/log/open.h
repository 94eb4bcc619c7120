/* Between store.c, run.c and inspect.c. */
#pragma once

#include "broker/storage/log/private.h"

/* Memory only. */
NODISCARD enum status store_new(const struct store_options *options, struct store **out,
                                struct error *error);
/* After replay: what segments refer to, in the journal's files and in the bulk files. */
NODISCARD enum status store_load_extents(struct store *store, struct error *error);
/* Without syncing or calling back; any state of an open that failed. */
void store_free(struct store *store);

void log_ops_release(struct store *store);
