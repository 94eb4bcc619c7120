/* weirctl certificates: for each machine a folder with all that belongs into its /etc/weir.
 * A later run replaces only certificates. All other files are the operator's once they exist. */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include <arpa/inet.h>

#include "apps/cli/cluster/machines.h"
#include "apps/cli/cluster/replace_ca.h"
#include "apps/cli/common/path.h"
#include "apps/cli/common/values.h"
#include "base/cleanup.h"
#include "base/hex.h"
#include "base/random.h"
#include "base/text_file.h"
#include "lib/archive/site_name.h"

enum {
    TEXT_BYTES = 4096,
    CONTROLLER_PORT = 7301,
    AWS_PORT = 7443,
    CONTROLLER_METRICS_PORT = 9301,
    BROKER_METRICS_PORT = 9311,
    DELIVERY_METRICS_PORT = 9321,
    ANALYST_METRICS_PORT = 9331,
    ARCHIVIST_METRICS_PORT = 9351,
    CONSOLE_PORT = 7380,
    CONSOLE_METRICS_PORT = 9341,
    URL_BYTES = HOST_BYTES + 32,
};

#define METRICS_LINES                                                                             \
    "# Health checks for all machines, and /metrics for this one. Put 0.0.0.0 before the colon\n" \
    "# to let others read the metrics too. They have no authentication, and name every stream.\n" \
    "metrics-listen = :%d\n"

struct job {
    const struct program *program;
    char out[PATH_BYTES]; /* absolute */
    char
        root[PATH_BYTES]; /* has the CA and the cluster key: `out`, or the directory of all sites */
    const char *site;     /* NULL: the first one */
    bool is_in_use;       /* an earlier run has written there */
    struct machines machines;
    const struct machine *first; /* of the listed ones */
    char cluster[UUID_TEXT_BYTES];
    char *cluster_keys;           /* the text of the file */
    char controllers[TEXT_BYTES]; /* "1=a:7301,2=b:7301" */
    uint64_t days;
    enum ca_step ca_step;
    struct authority *authority; /* NULL: nothing is issued, since the CA's key may be lost */
    struct json json; /* for --json; its array "issued" is open while the files are made */
    struct error error;
};

/* ---- files ---- */

static enum status make_directory(struct job *job, const char *name, char out[PATH_BYTES])
{
    if ((size_t)snprintf(out, PATH_BYTES, "%s%s%s", job->out, name[0] != '\0' ? "/" : "", name) >=
        PATH_BYTES - 64) {
        return error_set(&job->error, STATUS_INVALID, "--out: the path is too long");
    }
    if (mkdir(out, 0700) != 0 && errno != EEXIST) {
        return error_set(&job->error, STATUS_IO, "%s: %s", out, strerror(errno));
    }
    return STATUS_OK;
}

static enum status write_file(struct job *job, const char *dir, const char *name, const char *text)
{
    return text_file_write(path_of(dir, name).text, text, &job->error);
}

static enum status write_once(struct job *job, const char *dir, const char *name, const char *text)
{
    return exists(dir, name) ? STATUS_OK : write_file(job, dir, name, text);
}

/* The former file stays as NAME.old, also if the command is repeated. */
static enum status replace_settings(struct job *job, const char *dir, const char *name,
                                    const char *text)
{
    AUTO(text_file_free) char *present = text_file_read(path_of(dir, name).text, &job->error);
    if (present != NULL && strcmp(present, text) == 0) {
        return STATUS_OK;
    }
    char old[64];
    (void)snprintf(old, sizeof(old), "%s.old", name);
    if (rename(path_of(dir, name).text, path_of(dir, old).text) != 0 && errno != ENOENT) {
        return error_set(&job->error, STATUS_IO, "%s/%s: %s", dir, name, strerror(errno));
    }
    return write_file(job, dir, name, text);
}

static enum status write_settings(struct job *job, const char *dir, const char *name,
                                  const char *text)
{
    return job->machines.are_renumbered ? replace_settings(job, dir, name, text)
                                        : write_once(job, dir, name, text);
}

/* ---- what all machines share ---- */

/* Another CA or ID would lock out every machine that gets its certificates. */
static enum status check_authority(struct job *job)
{
    static const char *const needed[] = {"authority/cluster", "authority/ca.key"};
    size_t count = job->ca_step == CA_ADD ? 1 : 2;
    job->is_in_use = job->machines.count > 0 || exists(job->out, "client/ca.crt");
    for (size_t i = 0; (job->is_in_use || job->site != NULL) && i < count; i++) {
        if (!exists(job->root, needed[i])) {
            return error_set(
                &job->error, STATUS_INVALID, "%s/%s is missing: %s", job->root, needed[i],
                job->site != NULL ? "--site needs the directory of the first site as --out"
                : i == 1
                    ? "put it back, replace the CA with --replace-ca add, or use another --out for a new cluster"
                    : "put it back, or use another --out for a new cluster");
        }
    }
    return STATUS_OK;
}

static enum status find_cluster_keys(struct job *job, const char *dir)
{
    return machines_find_cluster_keys(&job->machines, dir, &job->cluster_keys, &job->error);
}

/* The cluster's ID and key, made once and kept beside the authority. */
static enum status take_cluster(struct job *job, const char *dir)
{
    uint8_t random[UUID_BYTES + 32];
    char key[2 * 32 + 1];
    random_fill(random, sizeof(random));
    uuid_write_random(random, job->cluster);
    hex_write(random + UUID_BYTES, 32, key);
    if (write_once(job, dir, "cluster", job->cluster) != STATUS_OK ||
        (!job->is_in_use && job->site == NULL &&
         write_once(job, dir, "cluster-key", key) != STATUS_OK)) {
        return STATUS_IO;
    }
    AUTO(text_file_free) char *id = text_file_read(path_of(dir, "cluster").text, &job->error);
    if (id == NULL || !uuid_read(id, strcspn(id, " \r\n"), random)) {
        return error_set(&job->error, STATUS_INVALID, "cannot read a UUID from %s/cluster", dir);
    }
    uuid_write(random, job->cluster);
    return job->is_in_use ? STATUS_OK : find_cluster_keys(job, job->out);
}

static enum status issue(struct job *job, const char *dir, const char *role, const char *name,
                         const char *host)
{
    char names[TEXT_BYTES];
    uint8_t address[16];
    int size = snprintf(names, sizeof(names), "URI:spiffe://%s/%s/%s", job->cluster, role, name);
    if (host != NULL) {
        bool is_address =
            inet_pton(AF_INET, host, address) == 1 || inet_pton(AF_INET6, host, address) == 1;
        (void)snprintf(names + size, sizeof(names) - (size_t)size,
                       ",DNS:%s,DNS:localhost,IP:127.0.0.1,%s:%s", name, is_address ? "IP" : "DNS",
                       host);
    }
    const struct certificate_wish wish = {
        .name = name, .alternatives = names, .days = (uint32_t)job->days};
    bool made = false;
    enum status status = job->authority == NULL
                             ? STATUS_OK
                             : authority_issue(job->authority, dir, &wish, &made, &job->error);
    if (status == STATUS_OK && made) {
        char path[2 * PATH_BYTES];
        (void)snprintf(path, sizeof(path), "%s/%s.crt", dir, name);
        json_string(&job->json, NULL, path);
        if (!job->program->json) {
            (void)printf("%s\n", path);
        }
    }
    return status;
}

static enum status copy_authority(struct job *job, const char *dir)
{
    AUTO(text_file_free)
    char *text = ca_read_trusted(path_of(job->root, "authority").text, &job->error);
    return text == NULL ? STATUS_IO : write_file(job, dir, "ca.crt", text);
}

/* ---- one machine ---- */

static enum status make_controller(struct job *job, const char *dir, const struct machine *machine)
{
    char name[WEIR_NODE_NAME_BYTES], text[2 * TEXT_BYTES];
    char site[SITE_NAME_BYTES + 16] = "";
    if (job->site != NULL) {
        (void)snprintf(site, sizeof(site), "site = %s\n", job->site);
    }
    bool joins = machine->has_new_controller || machine->controller > FIRST_CONTROLLERS;
    (void)snprintf(name, sizeof(name), "controller-%u", machine->controller);
    (void)snprintf(
        text, sizeof(text),
        "# weir-controller(8) describes every key.\n"
        "id = %u\n%scontrollers = %s\n%sdata-dir = /var/lib/weir/controller\n"
        "ca-file = /etc/weir/ca.crt\ncert-file = /etc/weir/%s.crt\n"
        "key-file = /etc/weir/%s.key\ncluster-key-file = /etc/weir/cluster-key\n" METRICS_LINES,
        machine->controller, site, job->controllers, joins ? "join = true\n" : "", name, name,
        CONTROLLER_METRICS_PORT);
    enum status status = issue(job, dir, "controller", name, machine->host);
    if (status == STATUS_OK) {
        status = machine->has_new_controller ? replace_settings(job, dir, "controller.conf", text)
                                             : write_settings(job, dir, "controller.conf", text);
    }
    if (status == STATUS_OK && job->cluster_keys == NULL) {
        (void)fprintf(job->program->json ? stderr : stdout,
                      "%s has no cluster-key: a new controller needs a copy of the others'\n", dir);
    } else if (status == STATUS_OK) {
        status = write_once(job, dir, "cluster-key", job->cluster_keys);
    }
    return status;
}

static enum status make_broker(struct job *job, const char *dir, const struct machine *machine)
{
    char name[WEIR_NODE_NAME_BYTES], text[2 * TEXT_BYTES];
    const char *host = machine->host;
    (void)snprintf(name, sizeof(name), "broker-%u", machine->id);
    (void)snprintf(text, sizeof(text),
                   "# weir-broker(8) describes every key.\n"
                   "id = %u\n"
                   "# The failure domain: give machines of one rack or room the same zone.\n"
                   "zone = host-%u\ncontrollers = %s\n"
                   "# The address under which brokers and clients reach this broker.\n"
                   "advertised-host = %s\ndata-dir = /var/lib/weir/broker\nloops = auto\n"
                   "groups-per-dir = auto\n"
                   "ca-file = /etc/weir/ca.crt\ncert-file = /etc/weir/%s.crt\n"
                   "key-file = /etc/weir/%s.key\nkinesis-listen-port = %d\n" METRICS_LINES,
                   machine->id, machine->id, job->controllers, host, name, name, AWS_PORT,
                   BROKER_METRICS_PORT);
    enum status status = issue(job, dir, "broker", name, host);
    return status == STATUS_OK ? write_settings(job, dir, "broker.conf", text) : status;
}

/* Should this machine also run a worker: `kind` is delivery, analyst or archivist. */
static enum status make_worker(struct job *job, const char *dir, const struct machine *machine,
                               const char *kind, int metrics_port)
{
    char name[WEIR_NODE_NAME_BYTES], file[WEIR_NODE_NAME_BYTES], text[2 * TEXT_BYTES];
    (void)snprintf(name, sizeof(name), "%s-%u", kind, machine->id);
    (void)snprintf(file, sizeof(file), "%s.conf", kind);
    (void)snprintf(text, sizeof(text),
                   "# weir-%s(8) describes every key.\n"
                   "name = %s\ncontrollers = %s\nca-file = /etc/weir/ca.crt\n"
                   "cert-file = /etc/weir/%s.crt\nkey-file = /etc/weir/%s.key\n" METRICS_LINES,
                   kind, name, job->controllers, name, name, metrics_port);
    enum status status = issue(job, dir, "worker", name, NULL);
    return status == STATUS_OK ? write_settings(job, dir, file, text) : status;
}

static const char *write_url(const char *host, int port, char out[URL_BYTES])
{
    (void)snprintf(out, URL_BYTES, strchr(host, ':') != NULL ? "https://[%s]:%d" : "https://%s:%d",
                   host, port);
    return out;
}

static enum status make_console(struct job *job, const char *dir, const struct machine *machine)
{
    char name[WEIR_NODE_NAME_BYTES], own[URL_BYTES], api[URL_BYTES], text[2 * TEXT_BYTES];
    const char *host = machine->host;
    (void)snprintf(name, sizeof(name), "console-%u", machine->id);
    (void)snprintf(
        text, sizeof(text),
        "# weir-console(8) describes every key.\n"
        "controllers = %s\nca-file = /etc/weir/ca.crt\n"
        "cert-file = /etc/weir/%s.crt\nkey-file = /etc/weir/%s.key\n"
        "listen = %s:%d\npublic-url = %s\napi-endpoint = %s\n"
        "# Replace these with a certificate that your browsers trust.\n"
        "console-cert-file = /etc/weir/%s.crt\nconsole-key-file = /etc/weir/%s.key\n" METRICS_LINES,
        job->controllers, name, name, strchr(host, ':') != NULL ? "[::]" : "0.0.0.0", CONSOLE_PORT,
        write_url(host, CONSOLE_PORT, own), write_url(host, AWS_PORT, api), name, name,
        CONSOLE_METRICS_PORT);
    enum status status = issue(job, dir, "console", name, host);
    return status == STATUS_OK ? write_settings(job, dir, "console.conf", text) : status;
}

static enum status make_machine(struct job *job, const struct machine *machine)
{
    char dir[PATH_BYTES];
    enum status status = make_directory(job, machine->host, dir);
    if (status == STATUS_OK) {
        status = copy_authority(job, dir);
    }
    if (status == STATUS_OK && machine->controller != 0) {
        status = make_controller(job, dir, machine);
    }
    if (status == STATUS_OK) {
        status = make_broker(job, dir, machine);
    }
    if (status == STATUS_OK) {
        status = make_console(job, dir, machine);
    }
    if (status == STATUS_OK) {
        status = make_worker(job, dir, machine, "delivery", DELIVERY_METRICS_PORT);
    }
    if (status == STATUS_OK) {
        status = make_worker(job, dir, machine, "analyst", ANALYST_METRICS_PORT);
    }
    return status == STATUS_OK ? make_worker(job, dir, machine, "archivist", ARCHIVIST_METRICS_PORT)
                               : status;
}

/* It has absolute paths, so it is replaced if the directory has moved. */
static enum status write_env(struct job *job, const char *dir, const char *name, const char *text)
{
    AUTO(text_file_free) char *old = text_file_read(path_of(dir, name).text, &job->error);
    return old != NULL && strstr(old, dir) == NULL ? replace_settings(job, dir, name, text)
                                                   : write_settings(job, dir, name, text);
}

/* Not part of `env`: these variables send every AWS client of the shell to this cluster. */
static enum status write_aws_env(struct job *job, const char *dir)
{
    char text[TEXT_BYTES], url[URL_BYTES];
    (void)snprintf(text, sizeof(text),
                   "export AWS_ENDPOINT_URL='%s'\n"
                   "export AWS_CA_BUNDLE='%s/ca.crt'\n"
                   "export NODE_EXTRA_CA_CERTS=\"$AWS_CA_BUNDLE\"\n"
                   "export AWS_REGION=us-east-1 AWS_DEFAULT_REGION=us-east-1\n"
                   "unset AWS_SESSION_TOKEN\n",
                   write_url(job->first->host, AWS_PORT, url), dir);
    return write_env(job, dir, "aws-env", text);
}

static enum status make_client(struct job *job)
{
    char dir[PATH_BYTES], text[4 * TEXT_BYTES], list[TEXT_BYTES] = "", url[URL_BYTES];
    enum status status = make_directory(job, "client", dir);
    if (status == STATUS_OK) {
        status = copy_authority(job, dir);
    }
    if (status == STATUS_OK) {
        status = issue(job, dir, "admin", "admin", NULL);
    }
    if (status == STATUS_OK) {
        status = issue(job, dir, "user", "user", NULL);
    }
    if (status == STATUS_OK) {
        status = write_aws_env(job, dir);
    }
    (void)snprintf(list, sizeof(list), "%s", job->controllers);
    (void)snprintf(text, sizeof(text),
                   "export WEIR_BOOTSTRAP='%s'\nexport WEIR_CA='%s/ca.crt'\n"
                   "export WEIR_CERT='%s/admin.crt'\nexport WEIR_KEY='%s/admin.key'\n"
                   "export WEIR_CONSOLE_URL='%s'\n",
                   list, dir, dir, dir, write_url(job->first->host, CONSOLE_PORT, url));
    return status == STATUS_OK ? write_env(job, dir, "env", text) : status;
}

/* ---- the command ---- */

static void list_controllers(struct job *job, bool are_listed)
{
    for (size_t i = 0; i < job->machines.count; i++) {
        const struct machine *machine = &job->machines.all[i];
        size_t used = strlen(job->controllers);
        if (machine->controller != 0 && machine->is_listed == are_listed) {
            (void)snprintf(job->controllers + used, sizeof(job->controllers) - used,
                           strchr(machine->host, ':') != NULL ? "%s%u=[%s]:%d" : "%s%u=%s:%d",
                           used > 0 ? "," : "", machine->controller, machine->host,
                           CONTROLLER_PORT);
        }
    }
}

static enum status take_hosts(struct job *job, const char *hosts)
{
    const struct values values = {.program = job->program};
    const char *controller = values_text(&values, "--controller");
    enum status status = machines_select(&job->machines, hosts,
                                         values_text(&values, "--renumber") != NULL, &job->error);
    if (status == STATUS_OK && controller != NULL) {
        status = machines_add_controller(&job->machines, controller, &job->error);
    }
    list_controllers(job, true);
    if (job->controllers[0] == '\0') {
        list_controllers(job, false);
    }
    return status;
}

static enum status take_out(struct job *job)
{
    const char *out = job->program->out != NULL ? job->program->out : "weir-cluster";
    char here[PATH_BYTES] = "";
    if (out[0] != '/' && getcwd(here, sizeof(here)) == NULL) {
        return error_set(&job->error, STATUS_IO,
                         "cannot determine the working directory: use --out DIR");
    }
    if ((size_t)snprintf(job->out, sizeof(job->out), "%s%s%s", here, here[0] != '\0' ? "/" : "",
                         out) >= sizeof(job->out)) {
        return error_set(&job->error, STATUS_INVALID, "--out: the path is too long");
    }
    memcpy(job->root, job->out, sizeof(job->root));
    const char *step = values_text(&(struct values){.program = job->program}, "--replace-ca");
    return step == NULL ? STATUS_OK
                        : ca_take_step(path_of(job->root, "authority").text, step, &job->ca_step,
                                       &job->error);
}

/* A further site has its own machines in sites/NAME, and shares all else with the first one. */
static enum status take_site(struct job *job)
{
    char sites[PATH_BYTES];
    job->site = values_text(&(struct values){.program = job->program}, "--site");
    if (job->site == NULL) {
        return STATUS_OK;
    }
    if (!site_name_is_good(job->site)) {
        return error_set(&job->error, STATUS_INVALID, "--site: " SITE_NAME_RULE);
    }
    enum status status = check_authority(job);
    status = status == STATUS_OK ? machines_load(&job->machines, job->root, &job->error) : status;
    status = status == STATUS_OK ? find_cluster_keys(job, job->root) : status;
    status = status == STATUS_OK ? make_directory(job, "sites", sites) : status;
    memset(&job->machines, 0, sizeof(job->machines));
    if (status == STATUS_OK) {
        (void)snprintf(job->out, sizeof(job->out), "%.*s/%.32s", PATH_BYTES - 64, sites, job->site);
    }
    return status;
}

static enum status make_all(struct job *job, const char *hosts)
{
    char dir[PATH_BYTES];
    job->days = VALIDITY_DAYS;
    enum status status = take_out(job);
    if (status == STATUS_OK && job->program->days != NULL) {
        status =
            args_days(job->program->days, "--days", 1, VALIDITY_DAYS_MAX, &job->days, &job->error);
    }
    status = status == STATUS_OK ? take_site(job) : status;
    status = status == STATUS_OK ? machines_load(&job->machines, job->out, &job->error) : status;
    status = status == STATUS_OK ? check_authority(job) : status;
    status = status == STATUS_OK ? find_cluster_keys(job, job->out) : status;
    status = status == STATUS_OK ? take_hosts(job, hosts) : status;
    status =
        status == STATUS_OK ? machines_check_new(&job->machines, job->out, &job->error) : status;
    if (status == STATUS_OK) {
        status = make_directory(job, "", dir);
    }
    if (status == STATUS_OK && job->ca_step != CA_STAYS &&
        (!job->is_in_use || job->machines.are_renumbered)) {
        status = error_set(&job->error, STATUS_INVALID, "--replace-ca needs the cluster's hosts");
    }
    if (status == STATUS_OK) {
        status = make_directory(job, "authority", dir);
    }
    if (status == STATUS_OK) {
        status = take_cluster(job, path_of(job->root, "authority").text);
    }
    if (status == STATUS_OK) {
        status = ca_open(path_of(job->root, "authority").text, job->cluster, job->ca_step,
                         &job->authority, &job->error);
    }
    if (status == STATUS_OK && !job->is_in_use) {
        /* After an interruption, the remaining hosts would count as additions, and get no controller. */
        status = machines_store(&job->machines, job->out, &job->error);
        status = status == STATUS_OK ? write_file(job, dir, "unfinished", "") : status;
    }
    for (size_t i = 0; status == STATUS_OK && i < job->machines.count; i++) {
        const struct machine *machine = &job->machines.all[i];
        if (machine->is_listed) {
            job->first = job->first != NULL ? job->first : machine;
            status = make_machine(job, machine);
        }
    }
    status = status == STATUS_OK ? machines_store(&job->machines, job->out, &job->error) : status;
    status = status == STATUS_OK ? make_client(job) : status;
    if (status == STATUS_OK && unlink(path_of(dir, "unfinished").text) == 0) {
        job->is_in_use = false; /* the first run has ended only now, so all files must be copied */
        for (size_t i = 0; i < job->machines.count; i++) {
            job->machines.all[i].is_new = true;
        }
    }
    return status;
}

static const char *files_to_copy(const struct machine *m)
{
    return m->is_new               ? "."
           : m->has_new_controller ? "{*.crt,*.key,controller.conf}"
                                   : "*.{crt,key}";
}

static int print_json(struct job *job)
{
    struct json *json = &job->json;
    json_array_end(json);
    json_string(json, "directory", job->out);
    json_array_begin(json, "machines");
    for (size_t i = 0; i < job->machines.count; i++) {
        const struct machine *m = &job->machines.all[i];
        if (m->is_listed) {
            json_object_begin(json, NULL);
            json_string(json, "host", m->host);
            json_number(json, "broker", m->id);
            if (m->controller != 0) {
                json_number(json, "controller", m->controller);
            }
            json_string(json, "copy", job->machines.are_renumbered ? "." : files_to_copy(m));
            json_object_end(json);
        }
    }
    json_array_end(json);
    json_object_end(json);
    return program_print_json(job->program, json);
}

static void print_copies(const struct job *job)
{
    (void)printf(
        "\nCopy only these files, so that each machine keeps its settings and cluster keys:\n");
    for (size_t i = 0; i < job->machines.count; i++) {
        const struct machine *m = &job->machines.all[i];
        if (m->is_listed) {
            (void)printf("  scp -r %s/%s/%s root@%s:/etc/weir/  # broker-%u", job->out, m->host,
                         files_to_copy(m), m->host, m->id);
            (void)(m->controller == 0 ? printf("\n") : printf(", controller-%u\n", m->controller));
        }
        if (m->has_new_controller) {
            (void)printf("  # %s also needs the cluster-key of a running controller\n", m->host);
        }
    }
}

static void print_steps(const struct job *job)
{
    if (job->machines.are_renumbered) {
        (void)printf(
            "\nThese machines replace the former ones, and their IDs start at 1.\n"
            "Do not start them beside a running cluster: a list that adds machines also has one of its hosts.\n"
            "\nIf the machines keep their data and only change addresses, copy only *.{crt,key}, and edit\n"
            "controllers and advertised-host there. The other files would reset zones, disks and cluster keys.\n"
            "The steps below are for empty machines.\n");
    } else if (job->is_in_use) {
        print_copies(job);
        (void)fputs(ca_advice(job->ca_step), stdout);
        return;
    }
    (void)printf(
        "\nCopy each directory to /etc/weir on its machine, and start the services:\n"
        "  scp -r %s/%s/. root@%s:/etc/weir/\n"
        "  systemctl enable --now weir-controller weir-broker\n"
        "  systemctl enable --now weir-delivery weir-analyst weir-archivist\n"
        "  systemctl enable --now weir-console    # on the first machine, at port 7380\n"
        "For weir and weirctl: . %s/client/env\n"
        "For AWS clients:      . %s/client/aws-env\n"
        "Ports 9301, 9311, 9321, 9331, 9341 and 9351 serve /metrics without authentication.\n"
        "Keep %s/authority off the cluster: its CA key gives full access.\n",
        job->out, job->first->host, job->first->host, job->out, job->out, job->root);
    if (job->site != NULL) {
        (void)printf(
            "Then create a target for the archive's store there, and run weirctl site follow.\n");
    }
}

int run_certificates(struct program *program, const char *const *words)
{
    struct job *job = calloc(1, sizeof(*job));
    if (job == NULL) {
        return program_fail(program, WEIR_NO_MEMORY, "out of memory");
    }
    job->program = program;
    json_object_begin(&job->json, NULL);
    json_array_begin(&job->json, "issued");
    int code = EXIT_CODE_OK;
    enum status status = make_all(job, words[0]);
    if (status != STATUS_OK) {
        code = program_fail(program, (enum weir_status)status, "%s", job->error.text);
    } else if (program->json) {
        code = print_json(job);
    } else {
        print_steps(job);
    }
    json_release(&job->json);
    authority_close(job->authority);
    text_file_free(&job->cluster_keys);
    free(job);
    return code;
}
