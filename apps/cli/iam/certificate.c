/* weirctl certificate: issues, lists and revokes the certificates of people and programs. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>

#include <openssl/pem.h>

#include "apps/cli/cluster/make_certificate.h"
#include "apps/cli/common/values.h"
#include "apps/cli/iam/iam.h"
#include "base/cleanup.h"
#include "base/text_file.h"
#include "client/admin/admin.h"
#include "proto/net/tls.h"

static const char *text_in(struct arena *arena, struct bytes text)
{
    return arena->failed ? "" : (const char *)text.data;
}

#define FORMAT(arena, ...) text_in(arena, arena_format(arena, __VA_ARGS__))

/* Describes it in the form. INVALID: it is none of this cluster's. */
static enum status add_certificate(const struct program *program, X509 *certificate,
                                   struct form_text *form, struct certificate *out,
                                   struct error *error)
{
    const struct rpc_identity *own = net_tls_identity(program->client->tls);
    struct rpc_identity identity;
    char begins[24], ends[24];
    if (tls_identity_of(certificate, &identity, error) != STATUS_OK ||
        tls_describe(certificate, &identity, out, error) != STATUS_OK) {
        return error->status;
    }
    if (own->name[0] != '\0' && memcmp(identity.cluster, own->cluster, CLUSTER_ID_BYTES) != 0) {
        return error_set(error, STATUS_INVALID, "the certificate is of another cluster");
    }
    (void)snprintf(begins, sizeof(begins), "%" PRIu64, out->from_ms);
    (void)snprintf(ends, sizeof(ends), "%" PRIu64, out->until_ms);
    form_add(form, "UserName", out->name);
    form_add(form, "Serial", out->serial);
    form_add(form, "Role", out->role);
    form_add(form, "Begins", begins);
    form_add(form, "Ends", ends);
    return STATUS_OK;
}

/* ---- issue ---- */

struct issuing {
    struct program *program;
    const char *out;
    struct arena arena;
    struct certificate certificate;
    int code; /* not OK: the cluster's refusal is printed */
};

static bool is_trusted(const struct program *program, X509 *certificate)
{
    X509_STORE *store = X509_STORE_new();
    X509_STORE_CTX *check = X509_STORE_CTX_new();
    bool is_good = store != NULL && check != NULL &&
                   X509_STORE_load_file(store, program->client->tls->file[TLS_CA]) == 1 &&
                   X509_STORE_CTX_init(check, store, certificate, NULL) == 1 &&
                   X509_verify_cert(check) == 1;
    X509_STORE_CTX_free(check);
    X509_STORE_free(store);
    return is_good;
}

/* No certificate is written that the cluster has not recorded. */
static enum status register_certificate(X509 *certificate, void *context, struct error *error)
{
    struct issuing *job = context;
    struct form_text form = {0};
    const struct node *root;
    if (!is_trusted(job->program, certificate)) {
        return error_set(error, STATUS_INVALID, "the CA in --ca-dir is not among those of %s",
                         job->program->client->tls->file[TLS_CA]);
    }
    if (mkdir(job->out, 0700) != 0 && errno != EEXIST) {
        return error_set(error, STATUS_IO, "%s: %s", job->out, strerror(errno));
    }
    if (add_certificate(job->program, certificate, &form, &job->certificate, error) != STATUS_OK) {
        return error->status;
    }
    form_add(&form, "Action", "RegisterCertificate");
    job->code = iam_ask(job->program, &form, &job->arena, &root);
    return job->code == EXIT_CODE_OK ? STATUS_OK : STATUS_DENIED;
}

static enum status issue_files(struct issuing *job, const char *ca_dir, const char *role,
                               struct certificate_wish wish, struct error *error)
{
    const struct net_tls *tls = job->program->client->tls;
    char cluster[CLUSTER_ID_TEXT_BYTES];
    struct authority *authority = NULL;
    if (tls->identity.role != RPC_ROLE_ADMIN) {
        return error_set(error, STATUS_DENIED,
                         "only a certificate of the role admin can issue one");
    }
    if (access(FORMAT(&job->arena, "%s/ca.key", ca_dir), R_OK) != 0) {
        return error_set(error, STATUS_INVALID, "%s/ca.key: %s; --ca-dir names the CA's directory",
                         ca_dir, strerror(errno));
    }
    rpc_cluster_id_format(tls->identity.cluster, cluster);
    wish.alternatives = FORMAT(&job->arena, "URI:spiffe://%s/%s/%s", cluster, role, wish.name);
    AUTO(text_file_free) char *trusted = text_file_read(tls->file[TLS_CA], error);
    enum status status =
        trusted == NULL ? error->status : authority_open(ca_dir, cluster, &authority, error);
    if (status == STATUS_OK) {
        status = authority_issue(authority, job->out, &wish, &(bool){false}, error);
    }
    authority_close(authority);
    const char *ca_file = FORMAT(&job->arena, "%s/ca.crt", job->out);
    bool is_of_ca = access(FORMAT(&job->arena, "%s/ca.key", job->out), F_OK) == 0;
    return status == STATUS_OK && !is_of_ca ? text_file_write(ca_file, trusted, error) : status;
}

int run_certificate_issue(struct program *program, const char *const *words)
{
    const char *name = words[0];
    struct values values = {.program = program};
    const char *role = values_text(&values, "--role"), *ca_dir = values_text(&values, "--ca-dir");
    struct issuing job = {.program = program, .out = program->out != NULL ? program->out : name};
    uint64_t days = VALIDITY_DAYS;
    role = role != NULL ? role : "user";
    values_require(&values, strcmp(role, "user") == 0 || strcmp(role, "admin") == 0,
                   "--role is user or admin: weirctl certificates issues those of servers");
    values_require(&values, rpc_name_is_good(name), RPC_NAME_RULE);
    values_require(&values, !rpc_name_is_of_server(name) && strcmp(name, "ca") != 0,
                   "the name %s is reserved", name);
    if (program->days != NULL && values.error.status == STATUS_OK) {
        status_ignore(
            args_days(program->days, "--days", 1, VALIDITY_DAYS_MAX, &days, &values.error),
            "it is in `values`");
    }
    if (values_finish(&values) != EXIT_CODE_OK) {
        return EXIT_CODE_USAGE;
    }
    bool is_json = program->json;
    struct error error;
    const struct certificate_wish wish = {
        .name = name, .days = (uint32_t)days, .approve = register_certificate, .context = &job};
    program->json = false; /* the cluster's answer is empty */
    enum status status =
        issue_files(&job, ca_dir != NULL ? ca_dir : "weir-cluster/authority", role, wish, &error);
    program->json = is_json;
    arena_release(&job.arena);
    if (status != STATUS_OK) {
        return job.code != EXIT_CODE_OK
                   ? job.code
                   : program_fail(program, (enum weir_status)status, "%s", error.text);
    }
    if (is_json) {
        return program_print_text(program, "Serial", bytes_of_string(job.certificate.serial));
    }
    (void)printf("Issued the %s certificate %s. Its owner needs:\n"
                 "  export WEIR_CA=%s/ca.crt WEIR_CERT=%s/%s.crt WEIR_KEY=%s/%s.key\n",
                 role, job.certificate.serial, job.out, job.out, name, job.out, name);
    if (strcmp(role, "user") == 0) {
        (void)printf("To grant it access: weirctl iam allow %s put STREAM\n", name);
    }
    return EXIT_CODE_OK;
}

/* ---- list ---- */

static const struct node *first_certificate(const struct node *root)
{
    const struct node *list = node_get(root, "Certificates");
    return list == NULL ? NULL : list->first;
}

int run_certificate_list(struct program *program, const char *const *words)
{
    static const char *const headings[] = {"NAME",    "ROLE",   "SERIAL",
                                           "EXPIRES", "STATUS", "CONNECTED"};
    static const char *const members[] = {"Name", "Role", "Serial", "Expires", "Status"};
    AUTO(arena_release) struct arena arena = {0};
    struct form_text form = {0};
    const struct node *root;
    (void)words;
    form_add(&form, "Action", "ListCertificates");
    int code = iam_ask(program, &form, &arena, &root);
    if (code != EXIT_CODE_OK || program->json) {
        return code;
    }
    struct table table;
    table_init(&table, headings, sizeof(headings) / sizeof(*headings));
    for (const struct node *one = first_certificate(root); one != NULL; one = one->next) {
        for (size_t i = 0; i < sizeof(members) / sizeof(*members); i++) {
            const char *text = iam_member(&arena, one, members[i]);
            table_add(&table, TABLE_PLAIN, "%s", text[0] != '\0' ? text : "*");
        }
        bool is_connected = strcmp(iam_member(&arena, one, "Connected"), "true") == 0;
        table_add(&table, TABLE_PLAIN, "%s", is_connected ? "yes" : "-");
    }
    return program_print_table(program, &table);
}

/* ---- revoke ---- */

static enum status add_file(const struct program *program, const char *path, struct form_text *form,
                            struct error *error)
{
    struct certificate described;
    BIO *file = BIO_new_file(path, "r");
    const char *why = file == NULL ? strerror(errno) : "it has no certificate in PEM form";
    X509 *certificate = file == NULL ? NULL : PEM_read_bio_X509(file, NULL, NULL, NULL);
    enum status status = certificate == NULL
                             ? error_set(error, STATUS_INVALID, "%s", why)
                             : add_certificate(program, certificate, form, &described, error);
    X509_free(certificate);
    BIO_free(file);
    return status;
}

int run_certificate_revoke(struct program *program, const char *const *words)
{
    AUTO(arena_release) struct arena arena = {0};
    struct form_text form = {0};
    const struct node *root;
    struct error error;
    const char *serial = values_text(&(struct values){.program = program}, "--serial");
    const char *ending = strrchr(words[0], '.');
    bool is_file = strchr(words[0], '/') != NULL ||
                   (ending != NULL && (strcmp(ending, ".crt") == 0 || strcmp(ending, ".pem") == 0));
    if (serial != NULL && (is_file || serial[0] == '\0')) {
        return program_fail(program, WEIR_INVALID, "--serial needs a number, and the owner's name");
    }
    if (is_file && add_file(program, words[0], &form, &error) != STATUS_OK) {
        return program_fail(program, (enum weir_status)error.status, "%s: %s", words[0],
                            error.text);
    }
    if (!is_file) {
        form_add(&form, "UserName", words[0]);
        form_add(&form, "Serial", serial != NULL ? serial : "");
    }
    form_add(&form, "Action", "RevokeCertificate");
    form_add(&form, "Force", program->force ? "true" : "false");
    int code = iam_ask(program, &form, &arena, &root);
    if (code != EXIT_CODE_OK || program->json) {
        return code;
    }
    if (is_file || serial != NULL) {
        (void)printf("Revoked the certificate %s.\n", is_file ? words[0] : serial);
        return code;
    }
    size_t known = 0;
    for (const struct node *one = first_certificate(root); one != NULL; one = one->next) {
        known++;
    }
    (void)printf("Revoked all certificates that %s has now. The cluster knows %zu of them%s.\n",
                 words[0], known, known == 0 ? ", so check the name" : "");
    return code;
}
