/* Operations of IAM on the rows of this cluster. Private to this folder. */
#pragma once

#include "controller/context/calls.h"
#include "controller/gateway/iam/iam.h"

struct rights_ask {
    struct session_call
        *call; /* is answered with a RightsAnswer, whose fields ServiceAnswer has, too */
    struct rights_request by; /* who asks, and from where */
    const struct form *form;
    struct bytes operation;
    const char *id;      /* of the request, as answers in XML repeat it; NULL: answers in JSON */
    struct bytes token;  /* 16 bytes: the same again gets the first answer; empty: it is new */
    struct arena *arena; /* lives until this returns */
};

void rights_ask(struct controller *c, const struct rights_ask *ask);
/* Replies to a native client with what role_assume() has written into an open JSON object. */
void rights_answer_session(struct session_call *asker, struct iam_call *call);
