/* weirctl archive key create, and what `archive set` does with that key (A100, A102). */
#include "apps/cli/archive/recovery_key.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>

#include "apps/cli/common/path.h"
#include "apps/cli/common/values.h"
#include "base/cleanup.h"
#include "base/text_file.h"
#include "client/admin/admin.h"
#include "client/admin/whole.h"
#include "proto/net/tls.h"

#define KEEP_ADVICE "away from the cluster and the store: nothing can be restored without it"

/* ---- archive key create ---- */

static enum status write_new_key(const char *path, const char *text, struct error *error)
{
    AUTO(close_fd) int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0 && errno == EEXIST) {
        return error_set(error, STATUS_EXISTS, "%s exists, and may be an archive's only key", path);
    }
    if (fd >= 0 && dprintf(fd, "%s", text) == (int)strlen(text) && fsync(fd) == 0) {
        return STATUS_OK;
    }
    (void)error_set(error, STATUS_IO, "cannot write %s: %s", path, strerror(errno));
    if (fd >= 0) {
        (void)unlink(path);
    }
    return STATUS_IO;
}

int run_archive_key_create(struct program *program, const char *const *words)
{
    AUTO(recovery_key_wipe) struct recovery_key key = {0};
    char text[RECOVERY_FILE_BYTES], public[RECOVERY_PUBLIC_BYTES], id[RECOVERY_ID_BYTES];
    struct error error;
    bool is_piped = strcmp(words[0], "-") == 0;
    enum status status = recovery_key_create(&key, text, &error);
    if (status == STATUS_OK && is_piped) {
        (void)fputs(text, stdout);
    } else if (status == STATUS_OK) {
        status = write_new_key(words[0], text, &error);
    }
    explicit_bzero(text, sizeof(text));
    if (status != STATUS_OK) {
        return program_fail(program, (enum weir_status)status, "%s", error.text);
    }
    recovery_public_write(&key, public);
    recovery_key_id(&key, id);
    if (!is_piped && program->json) {
        struct json json = {0};
        json_object_begin(&json, NULL);
        json_string(&json, "id", id);
        json_string(&json, "public", public);
        json_object_end(&json);
        return program_print_json(program, &json);
    }
    if (!is_piped) {
        (void)printf("%s\n", public);
    }
    (void)fprintf(stderr, "note: keep the recovery key %s secret, and " KEEP_ADVICE "\n", id);
    return EXIT_CODE_OK;
}

/* ---- the CA ---- */

static enum status seal_ca(const char *dir, const char *trusted, const struct recovery_key *key,
                           struct recovery_change *out, struct error *error)
{
    AUTO(text_file_free) char *secret = text_file_read(path_of(dir, "ca.key").text, error);
    AUTO(text_file_free)
    char *certificate = secret == NULL ? NULL : text_file_read(path_of(dir, "ca.crt").text, error);
    if (certificate == NULL) {
        return error->status;
    }
    size_t first = strlen(certificate) + 1, second = strlen(secret);
    if (first + second > RECOVERY_CA_BYTES_MAX ||
        !recovery_ca_id(certificate, secret, out->ca_id)) {
        return error_set(error, STATUS_INVALID,
                         "%s/ca.key is not the key of ca.crt there, or has a passphrase", dir);
    }
    if (!recovery_ca_is_in(trusted, bytes_of(out->ca_id, SHA256_BYTES))) {
        return error_set(error, STATUS_INVALID, "the CA in %s is not among those of %s", dir,
                         trusted);
    }
    AUTO(recovery_plain_release) struct buf both = {0};
    return buf_append(&both, certificate, first) == STATUS_OK &&
                   buf_append(&both, secret, second) == STATUS_OK &&
                   recovery_seal(key, RECOVERY_FOR_CA, buf_bytes(&both), &out->ca)
               ? STATUS_OK
               : error_set(error, STATUS_NO_MEMORY, "out of memory");
}

/* Without `dir`, the cluster's CA is taken from where weirctl certificates or weir-local put it. */
static enum status find_ca(const struct program *program, const char *dir,
                           const struct recovery_key *key, struct recovery_change *out,
                           struct error *error)
{
    const char *trusted = program->client->tls->file[TLS_CA];
    if (dir != NULL) {
        return seal_ca(dir, trusted, key, out, error);
    }
    char copy[PATH_BYTES];
    (void)snprintf(copy, sizeof(copy), "%s", trusted);
    const char *beside = dirname(copy);
    const struct path above = path_of(beside, "../authority");
    const char *const places[] = {"weir-cluster/authority", above.text, beside};
    for (size_t i = 0; i < sizeof(places) / sizeof(places[0]) && out->ca.size == 0; i++) {
        status_ignore(seal_ca(places[i], trusted, key, out, error), "the advice says so");
    }
    return STATUS_OK;
}

/* ---- archive set ---- */

void recovery_change_release(struct recovery_change *change)
{
    buf_release(&change->ca);
}

static bool changes_ca(const struct values *values)
{
    return values_text(values, "--ca-dir") != NULL || values_text(values, "--no-ca") != NULL;
}

bool recovery_has_options(const struct program *program)
{
    const struct values values = {.program = program};
    return values_text(&values, "--recovery-key") != NULL || changes_ca(&values);
}

/* Without --recovery-key. The variable never replaces a key. NULL: none is sent. */
static const char *implied_key(const struct values *values, char present[RECOVERY_PUBLIC_BYTES])
{
    const struct program *program = values->program;
    const char *variable = getenv("WEIR_RECOVERY_KEY");
    variable = variable != NULL && variable[0] != '\0' ? variable : NULL;
    struct weir_archive *archive = NULL;
    struct weir_error error;
    if ((!changes_ca(values) && (variable == NULL || values_text(values, "--target") == NULL)) ||
        weir_archive_status(program->client, program->timeout_ms, &archive, &error) != WEIR_OK) {
        return NULL;
    }
    const Weir__ArchiveStatus *status = whole_archive_status(archive);
    bool lacks_key = status->lack == WEIR__ARCHIVE_STATUS__LACK__RECOVERY_KEY;
    (void)snprintf(present, RECOVERY_PUBLIC_BYTES, "%s",
                   status->settings != NULL ? status->settings->recovery_key : "");
    weir_archive_free(archive);
    return lacks_key ? variable : changes_ca(values) && present[0] != '\0' ? present : NULL;
}

int recovery_change_read(struct program *program, struct recovery_change *change,
                         Weir__ArchiveSettings *out)
{
    struct values values = {.program = program};
    char present[RECOVERY_PUBLIC_BYTES];
    const char *given = values_text(&values, "--recovery-key");
    given = given != NULL ? given : implied_key(&values, present);
    values_exclusive(&values, "--ca-dir", "--no-ca");
    values_require(&values, given != NULL || !changes_ca(&values),
                   "--ca-dir and --no-ca need --recovery-key");
    if (given == NULL || values.error.status != STATUS_OK) {
        return values_finish(&values);
    }
    AUTO(recovery_key_wipe) struct recovery_key key = {0};
    struct error error;
    enum status status = recovery_key_load(given, &key, &error);
    values_require(&values, status == STATUS_OK, "%s%s", status == STATUS_OK ? "" : error.text,
                   status == STATUS_NOT_FOUND ? "; weirctl archive key create makes a recovery key"
                                              : "");
    out->drops_recovery_ca = values_text(&values, "--no-ca") != NULL;
    if (status == STATUS_OK && !out->drops_recovery_ca &&
        find_ca(program, values_text(&values, "--ca-dir"), &key, change, &error) != STATUS_OK) {
        values_require(&values, false, "--ca-dir: %s", error.text);
    }
    recovery_public_write(&key, change->public);
    recovery_key_id(&key, change->id);
    change->has_secret = key.has_secret;
    out->recovery_key = change->public;
    out->recovery_ca = (ProtobufCBinaryData){change->ca.size, change->ca.data};
    out->recovery_ca_id =
        (ProtobufCBinaryData){change->ca.size > 0 ? SHA256_BYTES : 0, change->ca_id};
    return values_finish(&values);
}

void recovery_change_advise(const struct recovery_change *change)
{
    if (change->public[0] == '\0') {
        return;
    }
    if (change->has_secret) {
        (void)fprintf(stderr, "note: keep the file of the recovery key %s " KEEP_ADVICE "\n",
                      change->id);
    }
    if (change->ca.size == 0) {
        (void)fprintf(stderr,
                      "note: no CA's key was added to the archive, which --ca-dir does. Without "
                      "one, a restored cluster needs a new CA\n");
    }
}
