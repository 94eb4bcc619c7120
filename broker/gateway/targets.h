/* From the roles, buckets and functions in a request to the operator's targets. A service lists the
 * targets, chooses among them, and then authorizes its choice. The loop's thread only. */
#pragma once

#include "broker/gateway/controller_call.h"
#include "lib/delivery/spec/spec.h"

/* For an error. Their arguments are the role and the bucket; and the function, twice. */
#define NO_STORE_FORMAT \
    "No target stands for the role %s with the bucket %s. An operator says where buckets are: weirctl delivery target create NAME --s3 URL --buckets '*'"
#define NO_FUNCTION_FORMAT \
    "The function %s is not there: weirctl delivery target create %s --function URL, or one target for many with --functions '*'"

/* `on_reply` gets the `targets` of the functions below. A failure goes to gateway_fail(). */
void gateway_list_targets(struct gateway_request *r, gateway_reply *on_reply);

/* By its exact name. NULL: there is none. */
const Weir__Definition *gateway_find_target(const Weir__DefinitionReply *targets, const char *name);

/* Replaces the name of a role with that of its target for this bucket. False: there is none. */
bool gateway_choose_store(const Weir__DefinitionReply *targets, char name[SPEC_NAME_BYTES],
                          const char *bucket);
/* The same for a function. `out_function` gets what a spec's function_name must be. */
bool gateway_choose_function(const Weir__DefinitionReply *targets, char name[SPEC_NAME_BYTES],
                             char out_function[SPEC_NAME_BYTES]);

/* Only operators let a delivery write into the archive. False: the request has been rejected. */
bool gateway_authorize_prefixes(struct gateway_request *r, const struct spec *spec);
