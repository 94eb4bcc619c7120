/* For Weir's own programs, whose records are only valid behind their earlier ones. */
#pragma once

#include <weir/weir.h>

/* Once a shard has forgotten a record of this producer, has been closed, or a put has failed, all
 * further puts to it fail. Any thread, before the first put. */
void producer_make_strict(struct weir_producer *producer);
