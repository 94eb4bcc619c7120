/* weirctl iam export: users, groups, roles and policies as one file. */
#include "apps/cli/iam/iam_account.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/array.h"

const char *const account_lists[ACCOUNT_LISTS] = {"Policies", "GroupDetailList", "RoleDetailList",
                                                  "UserDetailList"};

void account_release(struct account *account)
{
    arena_release(&account->arena);
    free(account->page);
}

int account_read(struct program *program, struct account *account)
{
    static const char *const filters[] = {"User", "Role", "Group", "LocalManagedPolicy"};
    const char *marker = "";
    int code = EXIT_CODE_OK;
    do {
        struct form_text form = {0};
        if (!ARRAY_ROOM(account->page, account->count, account->capacity)) {
            return program_fail(program, WEIR_NO_MEMORY, "out of memory");
        }
        form_add(&form, "Action", "GetAccountAuthorizationDetails");
        form_add(&form, "MaxItems", "100");
        for (unsigned i = 0; i < ACCOUNT_LISTS; i++) {
            char name[32];
            (void)snprintf(name, sizeof(name), "Filter.member.%u", i + 1);
            form_add(&form, name, filters[i]);
        }
        if (marker[0] != '\0') {
            form_add(&form, "Marker", marker);
        }
        code = iam_ask(program, &form, &account->arena, &account->page[account->count]);
        if (code == EXIT_CODE_OK) {
            marker = iam_member(&account->arena, account->page[account->count++], "Marker");
        }
    } while (code == EXIT_CODE_OK && marker[0] != '\0');
    return code;
}

int run_iam_export(struct program *program, const char *const *words)
{
    struct account account = {0};
    (void)words;
    int code = account_read(program, &account);
    for (size_t i = 0; i < ACCOUNT_LISTS && code == EXIT_CODE_OK; i++) {
        const char *before = "";
        (void)printf("%s\"%s\": [", i == 0 ? "{" : ",\n ", account_lists[i]);
        for (size_t p = 0; p < account.count; p++) {
            NODE_FOR_EACH(one, node_get(account.page[p], account_lists[i]))
            {
                (void)printf("%s\n  %.*s", before, (int)one->source.size,
                             (const char *)one->source.data);
                before = ",";
            }
        }
        (void)printf("]%s", i + 1 == ACCOUNT_LISTS ? "}\n" : "");
    }
    account_release(&account);
    return code;
}
