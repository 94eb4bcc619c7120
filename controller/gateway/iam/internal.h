/* What the files of this folder share. */
#pragma once

#include "controller/gateway/iam/iam.h"
#include "lib/access/access.h"

#define USER     WEIR__RIGHTS_ROW__KIND__USER
#define GROUP    WEIR__RIGHTS_ROW__KIND__GROUP
#define ROLE     WEIR__RIGHTS_ROW__KIND__ROLE
#define POLICY   WEIR__RIGHTS_ROW__KIND__POLICY
#define DOOR     WEIR__RIGHTS_ROW__KIND__DOOR
#define PROFILE  WEIR__RIGHTS_ROW__KIND__PROFILE
#define PROVIDER WEIR__RIGHTS_ROW__KIND__PROVIDER

/* What AWS calls a kind of row, and its limits. */
struct kind_facts {
    const char *name;      /* "User" */
    const char *lower;     /* "user" */
    const char *parameter; /* "UserName" */
    const char *id, *id_prefix;
    size_t name_max, rows_max, inline_max; /* characters of all inline policies */
};
extern const struct kind_facts kind_facts[];

/* ---- parameters ---- */

/* "" when it is not there. */
const char *parameter(struct iam_call *call, const char *name);
/* That of a list: "Tags.member.2.Key". NULL: there is no such member. */
const char *member(struct iam_call *call, const char *list, unsigned number, const char *field);
/* A number within limits; `otherwise` when it is not there. False: refused. */
bool number_parameter(struct iam_call *call, const char *name, uint64_t min, uint64_t max,
                      uint64_t otherwise, uint64_t *out);

/* How many members a list has. `field` is one that each of them must have; "" for a list of texts. */
unsigned member_count(struct iam_call *call, const char *list, const char *field);

/* ---- validation: false when refused ---- */

/* What holds for a parameter in every operation: lengths of ARNs, the values of enumerations. */
bool check_values(struct iam_call *call);
/* `known` is as in operations.def: required parameters are there, and no others than these. */
bool check_required(struct iam_call *call, const char *known);
bool check_known(struct iam_call *call, const char *known);

/* ---- refusals: all return false ---- */

bool refuse(struct iam_call *call, uint16_t http, const char *code, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
bool refuse_missing(struct iam_call *call, Weir__RightsRow__Kind of, const char *name);

/* ---- rows ---- */

/* The one that the request names. NULL: refused. */
const Weir__RightsRow *named_row(struct iam_call *call, Weir__RightsRow__Kind of);
/* By the request's URL or ARN; "": that is malformed, or of another account. */
const char *provider_name(struct iam_call *call);
/* A copy that will be committed. NULL: out of memory, which is answered. */
Weir__RightsRow *change_row(struct iam_call *call, const Weir__RightsRow *old);
/* From the request's name, path, description and tags. NULL: refused. */
Weir__RightsRow *new_row(struct iam_call *call, Weir__RightsRow__Kind of);
void remove_row(struct iam_call *call, const Weir__RightsRow *old);
/* Whether instance profiles allow the row to be deleted. False: refused. */
bool is_free_of_profiles(struct iam_call *call, const Weir__RightsRow *row);
/* Decides a rule on the resource in call->by. False: call->text says why. */
bool call_is_allowed(struct iam_call *call, enum access_rule rule);
/* One with OtherSources is decided on "*", and has no results for identities that are denied. */
bool is_batch_simulation(struct iam_call *call);
/* The user, group or role that an ARN or, beside PolicySourceKind, a name means; or NULL. */
const Weir__RightsRow *find_source(struct iam_call *call, const char *arn);

/* "arn:aws:iam::ACCOUNT:user/team/ann" */
const char *path_arn(struct iam_call *call, Weir__RightsRow__Kind kind, const char *path,
                     const char *name);
const char *row_arn(struct iam_call *call, const Weir__RightsRow *row);

/* Lists of a row that is being changed. */
bool texts_have(char *const *list, size_t count, const char *text);
void texts_add(struct iam_call *call, char ***list, size_t *count, const char *text);
void texts_remove(struct iam_call *call, char ***list, size_t *count, const char *text);
const Weir__RightsDocument *document_find(const Weir__RightsRow *row, const char *name);
/* In place of the one of that name, or first. */
void document_put(struct iam_call *call, Weir__RightsRow *row, const char *name, const char *text);
void document_remove(struct iam_call *call, Weir__RightsRow *row, const char *name);

/* The policies that count for a user, group or role: attached and inline ones, and its groups'. */
void each_policy(struct iam_call *call, const Weir__RightsRow *row,
                 void (*visit)(void *context, const char *name, const char *text), void *context);

/* False: refused. Tags, documents, boundaries and names that the request brings. Tags are added to
 * those of the row; one of the kind NONE stands for a session. */
bool read_tags(struct iam_call *call, Weir__RightsRow *row);
bool read_document(struct iam_call *call, const char *name, enum iam_kind kind, const char **out);
bool policy_is_there(struct iam_call *call, const char *arn);
const char *builtin_arn(struct iam_call *call, const struct rights_builtin *builtin);
/* How many users, groups and roles have it attached, or as their permissions boundary. */
size_t count_uses(struct iam_call *call, const char *arn, bool as_boundary);

/* ---- web identity tokens ---- */

/* Checks the claims of a token whose signature is verified, and makes its subject the caller. False:
 * refused. */
bool web_token_accept(struct iam_call *call, struct iam_web_token *token);
/* The request's form, with the token's session tags and source identity as AssumeRole takes them.
 * False: refused. */
bool web_token_form(struct iam_call *call, const struct iam_web_token *token, struct form *out);
bool web_token_has_nested_tags(const struct iam_web_token *token);

/* ---- lists in pages ---- */

struct page {
    uint64_t most;
    const char *after; /* the last name of the page before */
    const char *last;
    uint64_t count;
    bool is_truncated;
};
bool page_begin(struct iam_call *call, struct page *page);
/* Whether it belongs into this page; they come in the order of their names. */
bool page_takes(struct page *page, const char *name);
/* The same for a list that is not sorted, by the position in it. */
bool page_takes_at(struct iam_call *call, struct page *page, size_t index);
void page_end(struct iam_call *call, const struct page *page);

/* ---- answers ---- */

void tell_row(struct iam_call *call, const char *name, const Weir__RightsRow *row);
/* What tell_row() says within its object; ditto of a policy. */
void tell_row_members(struct iam_call *call, const Weir__RightsRow *row);
void tell_policy_members(struct iam_call *call, const char *arn, const Weir__RightsRow *row,
                         const struct rights_builtin *builtin);
void tell_version(struct iam_call *call, const char *name, const Weir__RightsDocument *document,
                  bool is_default, bool with_text);
void tell_builtin_version(struct iam_call *call, const char *name,
                          const struct rights_builtin *builtin, bool with_text);
void tell_attached(struct iam_call *call, const char *list, const Weir__RightsRow *row);
void tell_profile_roles(struct iam_call *call, const Weir__RightsRow *profile);
void tell_tags(struct iam_call *call, const Weir__RightsRow *row);
void tell_policy(struct iam_call *call, const char *name, const char *arn,
                 const Weir__RightsRow *row, const struct rights_builtin *builtin);

/* ---- operations ---- */

/* What the caller must have a right to. */
enum operation_on { ON_ROW, ON_POLICY, ON_KEY_OWNER, ON_SOURCE, ON_ALL };

#define OPERATION(name, function, of, on, parameters) \
    void function(struct iam_call *call, Weir__RightsRow__Kind of);
#include "controller/gateway/iam/operations.def"
#undef OPERATION
