/* How often a reader with `confirm_tip` asks an idle shard's leader. For Weir's own programs. */
#pragma once

#include <weir/reader.h>

/* Changes weir_reader_options.confirm_after_ms, within the same limits. A get that already waits
 * starts its wait anew if the new one is shorter. Does not block. Only on the thread that will
 * close the reader. */
void reader_set_confirm_after(struct weir_reader *reader, uint32_t ms);
