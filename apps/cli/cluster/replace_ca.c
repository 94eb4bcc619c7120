#include "apps/cli/cluster/replace_ca.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#include "apps/cli/common/path.h"
#include "base/cleanup.h"
#include "base/text_file.h"

static const struct {
    const char *name, *advice;
} ca_steps[CA_STEPS] = {
    [CA_STAYS] = {"", ""},
    [CA_ADD] = {"add", "Give every client the new client/ca.crt, which has both CAs. Then run this "
                       "command with --replace-ca switch.\n"},
    [CA_SWITCH] = {"switch", "Give every person and program a new certificate (weirctl certificate "
                             "issue). Then run this command with --replace-ca remove.\n"},
    [CA_REMOVE] = {"remove", "That ends the connections of the old CA's certificates. Give every "
                             "client the new client/ca.crt.\n"},
};

const char *ca_advice(enum ca_step step)
{
    return ca_steps[step].advice;
}

/* An interrupted switch can be repeated: it is over when the key has moved. */
static enum status switch_authority(const char *dir, struct error *error)
{
    AUTO(text_file_free) char *old = text_file_read(path_of(dir, "ca.crt").text, error);
    AUTO(text_file_free) char *new = text_file_read(path_of(dir, "next/ca.crt").text, error);
    if (old == NULL || new == NULL ||
        (!exists(dir, "former.crt") &&
         text_file_write(path_of(dir, "former.crt").text, old, error) != STATUS_OK) ||
        text_file_write(path_of(dir, "ca.crt").text, new, error) != STATUS_OK) {
        return STATUS_IO;
    }
    if (rename(path_of(dir, "next/ca.key").text, path_of(dir, "ca.key").text) != 0) {
        return error_set(error, STATUS_IO, "%s/ca.key: %s", dir, strerror(errno));
    }
    (void)unlink(path_of(dir, "next/ca.crt").text);
    (void)rmdir(path_of(dir, "next").text);
    return STATUS_OK;
}

enum status ca_take_step(const char *dir, const char *name, enum ca_step *out, struct error *error)
{
    bool is_added = exists(dir, "next/ca.key"), is_switched = exists(dir, "former.crt");
    enum ca_step step = CA_STAYS;
    for (enum ca_step i = CA_ADD; i < CA_STEPS; i++) {
        step = strcmp(name, ca_steps[i].name) == 0 ? i : step;
    }
    const char *refusal = step == CA_STAYS                ? "the steps are add, switch and remove"
                          : !exists(dir, "ca.crt")        ? "--out names no directory with a CA"
                          : step == CA_ADD && is_switched ? "the next step is remove"
                          : step == CA_REMOVE && is_added ? "the next step is switch"
                          : step == CA_SWITCH && !is_added && !is_switched ? "the first step is add"
                                                                           : NULL;
    if (refusal != NULL) {
        return error_set(error, STATUS_INVALID, "--replace-ca %.20s: %s", name, refusal);
    }
    *out = step;
    if (step == CA_REMOVE && is_switched && unlink(path_of(dir, "former.crt").text) != 0) {
        return error_set(error, STATUS_IO, "%s/former.crt: %s", dir, strerror(errno));
    }
    return step == CA_SWITCH && is_added ? switch_authority(dir, error) : STATUS_OK;
}

enum status ca_open(const char *dir, const char *cluster, enum ca_step step, struct authority **out,
                    struct error *error)
{
    if (step != CA_ADD) {
        return authority_open(dir, cluster, out, error);
    }
    struct authority *next = NULL;
    (void)mkdir(path_of(dir, "next").text, 0700); /* writing there says what is wrong */
    enum status status = authority_open(path_of(dir, "next").text, cluster, &next, error);
    authority_close(next);
    return status;
}

char *ca_read_trusted(const char *dir, struct error *error)
{
    const char *other = exists(dir, "next/ca.key") ? "next/ca.crt" : "former.crt";
    if (!exists(dir, other)) {
        return text_file_read(path_of(dir, "ca.crt").text, error);
    }
    AUTO(text_file_free) char *first = text_file_read(path_of(dir, "ca.crt").text, error);
    AUTO(text_file_free) char *second = text_file_read(path_of(dir, other).text, error);
    char *both = NULL;
    if (first != NULL && second != NULL && asprintf(&both, "%s\n%s", first, second) < 0) {
        (void)error_set(error, STATUS_NO_MEMORY, "out of memory");
        return NULL;
    }
    return both;
}
