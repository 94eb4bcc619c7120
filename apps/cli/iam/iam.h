/* What the commands about rights share. */
#pragma once

#include "apps/cli/common/program.h"
#include "base/json_tree.h"

/* "Action=GetUser&UserName=ann", as it grows. */
struct form_text {
    struct buf text;
    bool failed;
};
void form_add(struct form_text *form, const char *name, const char *value);

struct who {
    const char *kind, *parameter, *name; /* "User", "UserName", "ann" */
};
struct who iam_who(const char *text);
/* The operation BEFORE + kind + AFTER on that user, group or role. */
void form_begin(struct form_text *form, const char *before, const struct who *who,
                const char *after);

/* Before a key is made: creates its user if --allow, --policy or --no-policy is given, and grants what
 * they name. Without them the controllers create the user. Returns the exit code. */
int iam_make_user(struct program *program, const char *name);

/* Creates a user without policies, and prints nothing. Returns the HTTP status of the answer,
 * or 0 if there was none. */
unsigned iam_try_create_user(const struct program *program, const char *name);

/* weirctl iam allow. A dry run only checks the words: WHO, VERB and NAME. */
int iam_allow(struct program *program, const char *const *words, bool is_dry_run);

/* The document that it would store, in the arena; the exit code. */
int iam_grant_policy(const struct program *program, const char *const *words, struct arena *arena,
                     const char **out);
/* The name of that policy, in the arena. NULL: there is no such verb. */
const char *iam_grant_name(const char *verb, const char *what, struct arena *arena);
const char *iam_verb_at(size_t index); /* NULL after the last */

/* The list of all policies that apply to somebody, in the arena. NULL: the cluster did not tell. */
const struct node *iam_policies_of(const struct program *program, const struct who *who,
                                   struct arena *arena);

/* "-" is standard input. IO, NO_MEMORY, with a sentence. */
NODISCARD enum status iam_read_file(const struct program *program, const char *path,
                                    struct buf *out, struct error *error);

/* Sends the form and releases it. The exit code; what went wrong is told. With --json the answer is
 * printed. *out is the answer's tree, in the arena. */
int iam_ask(struct program *program, struct form_text *form, struct arena *arena,
            const struct node **out);

/* A member's text; of a document, which may be an object, its JSON. "": there is none. */
const char *iam_member(struct arena *arena, const struct node *of, const char *name);

/* A denial's reason as the cluster gives it ("no identity"), in words. */
const char *iam_why_words(struct bytes why);

int run_iam_revoke(struct program *program, const char *const *words);
int run_iam_list(struct program *program, const char *const *words);
int run_iam_delete(struct program *program, const char *const *words);
