/* Which resource an audit record is about, so that the record can name its team. Pure. */
#pragma once

#include "lib/access/arn.h"
#include "lib/iam/rights/rights.h"

struct access_subject {
    enum arn_kind kind;   /* ARN_CLUSTER: none that a team can own */
    char name[ARN_BYTES]; /* as in struct access_resource */
    bool has_own_name;    /* which a user has chosen, and by which lib/team finds its team */
    bool is_decided;      /* the policies were asked about it, so the request has its tags */
};

/* The request's resource, unless that is "*" or has an ID for a name and the request names another:
 * a change of a mapping is about the mapping's source. */
void access_subject_of(const struct rights_request *request, struct access_subject *out);
