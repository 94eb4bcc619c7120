/* What conditions compare besides texts: times and numbers. Pure. */
#pragma once

#include "base/bytes.h"

/* "2027-01-01T00:00:00Z", with a fraction, an offset, or the date alone; or seconds since 1970. In
 * ms. False: none of these. */
bool operand_time(struct bytes text, int64_t *out);

/* A decimal number, in thousandths. */
bool operand_number(struct bytes text, int64_t *out);
