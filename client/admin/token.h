/* AssumeRoleWithWebIdentity with Weir's own parameters, for the console. */
#pragma once

#include <weir/rights.h>

#include "base/bytes.h"

/* As weir_assume_role_with_web_identity(), but with the request as a form. */
WEIR_NODISCARD enum weir_status admin_present_token(struct weir_client *client, struct bytes form,
                                                    const char *source_address, uint32_t timeout_ms,
                                                    struct weir_rights_answer **out,
                                                    struct weir_error *error);
