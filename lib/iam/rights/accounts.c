#include "lib/iam/rights/accounts.h"

#include <stdlib.h>
#include <strings.h>

#include "base/cleanup.h"
#include "base/dev_cluster.h"
#include "lib/iam/rights/private.h"

enum { ACCOUNT_DIGITS = 12, COLONS_BEFORE_ACCOUNT = 4 };

void rights_set_cluster(struct rights *rights, const uint8_t cluster[CLUSTER_ID_BYTES])
{
    rights->is_every_account = is_dev_cluster(cluster);
}

/* The key of a principal, or one such as aws:SourceAccount. */
static bool takes_accounts(const char *key, size_t size)
{
    static const char *const ends[] = {"AWS", "Account", "SourceOwner"};
    bool found = false;
    for (size_t i = 0; !found && i < sizeof(ends) / sizeof(*ends); i++) {
        size_t end = strlen(ends[i]);
        found = size >= end && strncasecmp(key + size - end, ends[i], end) == 0;
    }
    return found;
}

static void replace_account(char *value, const char *end, bool may_be_bare)
{
    bool is_arn = strncmp(value, "arn:", strlen("arn:")) == 0;
    for (int colons = 0; is_arn && colons < COLONS_BEFORE_ACCOUNT && value < end; value++) {
        colons += *value == ':';
    }
    if ((is_arn || may_be_bare) && strspn(value, "0123456789") == ACCOUNT_DIGITS) {
        memset(value, '0', ACCOUNT_DIGITS);
    }
}

static void replace_accounts(char *json)
{
    bool may_be_bare = false;
    for (char *at = strchr(json, '"'); at != NULL; at = strchr(at + 1, '"')) {
        char *string = ++at;
        while (*at != '\0' && *at != '"') {
            at += at[0] == '\\' && at[1] != '\0' ? 2 : 1;
        }
        if (*at == '\0') {
            return;
        }
        if (at[1 + strspn(at + 1, " \t\r\n")] == ':') {
            may_be_bare = takes_accounts(string, (size_t)(at - string));
        } else {
            replace_account(string, at, may_be_bare);
        }
    }
}

enum status rights_compile(const struct rights *rights, const char *document, enum iam_kind kind,
                           struct iam_policy **out, struct error *error)
{
    if (!rights->is_every_account) {
        return iam_compile(bytes_of_string(document), kind, out, error);
    }
    AUTO(free_pointer) char *copy = strdup(document);
    if (copy == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    replace_accounts(copy);
    return iam_compile(bytes_of_string(copy), kind, out, error);
}

void rights_adopt_arn(const struct rights *rights, char *arn)
{
    if (rights->is_every_account) {
        replace_account(arn, arn + strlen(arn), false);
    }
}
