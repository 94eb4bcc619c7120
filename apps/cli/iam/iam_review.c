/* weirctl iam check: a review of all permissions. */
#include <stdio.h>

#include "apps/cli/iam/iam.h"

int run_iam_check(struct program *program, const char *const *words)
{
    struct form_text form = {0};
    struct arena arena = {0};
    const struct node *root;
    size_t count = 0;
    (void)words;
    form_add(&form, "Action", "CheckPolicies");
    int code = iam_ask(program, &form, &arena, &root);
    if (code == EXIT_CODE_OK && !program->json) {
        NODE_FOR_EACH(found, node_get(root, "Findings"))
        {
            const char *statement = iam_member(&arena, found, "Statement");
            (void)printf("%s\n    %s\n", iam_member(&arena, found, "Where"),
                         iam_member(&arena, found, "Finding"));
            if (statement[0] != '\0') {
                (void)printf("    in %s\n", statement);
            }
            count++;
        }
        if (count == 0) {
            (void)printf("no likely mistakes found in the policies\n");
        }
    }
    arena_release(&arena);
    return code;
}
