/* The destinations that have nothing to check but their URL. */
#include "lib/delivery/spec/target.h"

const struct target_traits splunk_traits = {.check = target_check_endpoint};
const struct target_traits http_traits = {.check = target_check_endpoint};
const struct target_traits function_traits = {.is_function = true, .check = target_check_endpoint};
