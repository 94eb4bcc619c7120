/* What a daemon does with memory that it has freed. */
#pragma once

/* glibc gives freed memory back to the system at once, which fills every page with zeros when it is
 * taken again. After this call only pieces of `mapped_from` bytes or more go back at once, and the
 * heap shrinks when `kept_free` bytes at its end are free. Before any thread starts. */
void process_keep_memory(int mapped_from, int kept_free);
