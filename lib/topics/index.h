/* Finds the subscriptions whose filter policies match a message, at a cost that grows with the
 * likely matches and not with the subscriptions.
 *
 * Equal policies are stored once. Each alternative of a policy is entered under one of its keys,
 * the one that is most selective at that moment. A message's values find candidates, and only those
 * are evaluated. Pure; one thread at a time. */
#pragma once

#include "base/list.h"
#include "lib/topics/filter.h"

struct filter_index;
struct indexed_policy;

/* Embedded in a subscription, which must not move while it is in an index. Private. */
struct filter_member {
    struct list node;
    struct indexed_policy *policy;
};

/* NULL when out of memory. */
struct filter_index *filter_index_new(void);
/* Members that are still in it are not touched. NULL is fine. */
void filter_index_free(struct filter_index *index);

/* The policy and the errors are those of filter_compile(); a member without one gets everything. */
NODISCARD enum status filter_index_add(struct filter_index *index, struct filter_member *member,
                                       struct bytes policy, enum filter_scope scope,
                                       struct error *error);
/* The same with a result of filter_compile(), which it takes over in any case. NO_MEMORY. */
NODISCARD enum status filter_index_adopt(struct filter_index *index, struct filter_member *member,
                                         struct filter *filter, struct error *error);
void filter_index_remove(struct filter_index *index, struct filter_member *member);

typedef void filter_member_fn(void *context, struct filter_member *member);

/* Calls `on_match`, which must not change the index, once for each member that matches, in no
 * particular order. Adds the number of evaluated candidates to *candidates.
 * `on_undecided`, unless NULL, gets the members whose evaluation would take too long for an event
 * loop. NO_MEMORY: neither was called. */
NODISCARD enum status filter_index_match(struct filter_index *index,
                                         const struct filter_message *message,
                                         filter_member_fn *on_match, filter_member_fn *on_undecided,
                                         void *context, uint64_t *candidates);
