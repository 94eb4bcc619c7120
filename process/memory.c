#include "process/memory.h"

#include <stdlib.h>

#if defined(__GLIBC__)
#    include <malloc.h>
#endif

void process_keep_memory(int mapped_from, int kept_free)
{
#if defined(__GLIBC__)
    (void)mallopt(M_MMAP_THRESHOLD, mapped_from);
    (void)mallopt(M_TRIM_THRESHOLD, kept_free);
#else
    (void)mapped_from;
    (void)kept_free;
#endif
}
