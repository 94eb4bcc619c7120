/* The authorization of one call of a user. The judge of its method picks a rule of lib/access and
 * presents the request's resources. judge_call() denies a call that got no rule, or whose rule has a
 * role that the judge left out. Each function that returns false has rejected the call. */
#pragma once

#include "controller/context/calls.h"
#include "controller/context/rights.h"
#include "lib/access/native.h"

struct judgment {
    struct controller *c;
    struct session_call *call;
    const void *in; /* its request; may be NULL */
    struct arena *arena;
    struct access_caller caller;
    enum access_rule rule;
    unsigned pending; /* roles, as in access_roles() */
    /* An administrator's call is not judged. Its judge runs only until it names a rule, which goes
     * to the audit log; then all functions return false, and none rejects. */
    enum { JUDGE_DECIDES, JUDGE_NOTES, JUDGE_HAS_NOTED } task;
};

/* Before any decision: gives the audit log the call's parameters, and what it changes. */
void judge_describe_call(struct judgment *j, const void *in);

/* Picks a rule, or a further one, and decides its own resource. */
bool judge_rule(struct judgment *j, enum access_rule rule, struct access_resource own);
bool judge_resource(struct judgment *j, enum access_role role, struct access_resource resource);
/* For what only some requests do: decides a resource by a further rule, which has no other roles. The
 * call's rule stays. A rejection has `hint` as its reason. */
bool judge_also(struct judgment *j, enum access_rule rule, struct access_resource own,
                const char *hint);
/* The request has no resource in this role, or no more. Returns true. */
bool judge_no_more(struct judgment *j, enum access_role role);
bool judge_reject(const struct judgment *j, enum status status, const char *text);

/* A change of tags: conditions see what it sets and removes, and each half has its rule. */
struct tag_change {
    enum access_rule tag, untag;
    Weir__Tag *const *set;
    char *const *removed;
    size_t set_count, removed_count;
};
bool judge_tags(struct judgment *j, struct tag_change change, struct access_resource own);

/* ---- the judges ---- */

bool judge_create_stream(struct judgment *j, const Weir__CreateStream *in);
bool judge_change_retention(struct judgment *j, const Weir__ChangeRetention *in);
bool judge_reshard(struct judgment *j, const Weir__Reshard *in);
bool judge_stream_control(struct judgment *j, const Weir__StreamControl *in);
bool judge_archive_control(struct judgment *j, const Weir__ArchiveControl *in);
bool judge_definition_control(struct judgment *j, const Weir__DefinitionControl *in);
/* Setting or deleting the checkpoints of a delivery's application rewinds that delivery. */
bool judge_checkpoints(struct judgment *j, const char *application);
/* A retry of its rejected records writes to the delivery's queue or topic, if it has one. */
bool judge_retried_messages(struct judgment *j, const char *delivery);
bool judge_queue_control(struct judgment *j, const Weir__QueueControl *in);
bool judge_topic_control(struct judgment *j, const Weir__TopicControl *in);
