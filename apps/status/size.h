/* Sizes as people read them. Pure. */
#pragma once

#include <stdint.h>

enum { TEXT_SIZE_BYTES = 16 };

/* "17.3 GiB" */
void text_size(uint64_t bytes, char out[TEXT_SIZE_BYTES]);
