#include "apps/cli/cluster/machines.h"

#include <dirent.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/address.h"
#include "base/cleanup.h"
#include "base/minmax.h"
#include "base/text.h"
#include "base/text_file.h"

/* Finds or appends it. NULL: there is no room, or the name is too long. */
static struct machine *machine_of(struct machines *machines, const char *host)
{
    for (size_t i = 0; i < machines->count; i++) {
        if (strcasecmp(machines->all[i].host, host) == 0) {
            return &machines->all[i];
        }
    }
    if (machines->count == MACHINES_MAX || strlen(host) >= HOST_BYTES) {
        return NULL;
    }
    struct machine *machine = &machines->all[machines->count++];
    *machine = (struct machine){0};
    memcpy(machine->host, host, strlen(host));
    return machine;
}

/* ---- loading and storing ---- */

/* 0: there is no such file, or it has no ID. */
static uint32_t configured_id(const char *dir, const char *host, const char *role)
{
    char path[PATH_MAX];
    struct error ignored;
    (void)snprintf(path, sizeof(path), "%s/%s/%s.conf", dir, host, role);
    AUTO(text_file_free) char *text = text_file_read(path, &ignored);
    struct bytes id = text_file_value(text, "", "id");
    return number_behind((const char *)id.data, "");
}

static void load_configurations(struct machines *machines, const char *dir)
{
    DIR *entries = opendir(dir);
    if (entries == NULL) {
        return;
    }
    for (const struct dirent *entry; (entry = readdir(entries)) != NULL;) {
        const char *host = entry->d_name;
        uint32_t id = host[0] == '.' ? 0 : configured_id(dir, host, "broker");
        struct machine *machine = id == 0 ? NULL : machine_of(machines, host);
        if (machine != NULL) {
            machine->id = id;
            machine->controller = configured_id(dir, host, "controller");
        }
    }
    (void)closedir(entries);
}

enum status machines_load(struct machines *machines, const char *dir, struct error *error)
{
    char path[PATH_MAX], *rest = NULL;
    (void)snprintf(path, sizeof(path), "%s/authority/machines", dir);
    AUTO(free_pointer) char *text = text_file_read(path, error);
    if (text == NULL) {
        load_configurations(machines, dir);
        return error->status == STATUS_NOT_FOUND ? STATUS_OK : error->status;
    }
    for (char *line = strtok_r(text, "\r\n", &rest); line != NULL;
         line = strtok_r(NULL, "\r\n", &rest)) {
        struct machine *machine = machine_of(machines, strsep(&line, " "));
        uint32_t id = number_behind(strsep(&line, " "), "broker-");
        if (machine == NULL || id == 0) {
            return error_set(error, STATUS_INVALID,
                             "%s: each line must be HOST broker-ID [controller-ID]", path);
        }
        machine->id = id;
        machine->controller = number_behind(line, "controller-");
    }
    return STATUS_OK;
}

enum status machines_store(const struct machines *machines, const char *dir, struct error *error)
{
    enum { LINE_BYTES = HOST_BYTES + 64 };
    char path[PATH_MAX];
    AUTO(free_pointer) char *text = calloc(machines->count + 1, LINE_BYTES);
    if (text == NULL) {
        return error_set(error, STATUS_NO_MEMORY, "out of memory");
    }
    char *end = text;
    for (const struct machine *m = machines->all; m < machines->all + machines->count; m++) {
        end += m->controller == 0 ? snprintf(end, LINE_BYTES, "%s broker-%u\n", m->host, m->id)
                                  : snprintf(end, LINE_BYTES, "%s broker-%u controller-%u\n",
                                             m->host, m->id, m->controller);
    }
    (void)snprintf(path, sizeof(path), "%s/authority/machines", dir);
    return text_file_write(path, text, error);
}

/* ---- changes ---- */

static enum status mark_listed(struct machines *machines, const char *hosts, struct error *error)
{
    AUTO(free_pointer) char *copy = strdup(hosts);
    char *rest = NULL;
    const char *host = copy == NULL ? NULL : strtok_r(copy, ", ", &rest);
    if (host == NULL) {
        return error_set(error, STATUS_INVALID, "no host was given");
    }
    for (; host != NULL; host = strtok_r(NULL, ", ", &rest)) {
        if (address_check_host(host, error) != STATUS_OK) {
            return STATUS_INVALID;
        }
        struct machine *machine = machine_of(machines, host);
        if (machine == NULL) {
            return error_set(error, STATUS_INVALID, "more than %d hosts, or a name is too long",
                             MACHINES_MAX);
        }
        machine->is_listed = true;
    }
    return STATUS_OK;
}

static bool is_other_cluster(const struct machines *machines, size_t known)
{
    for (size_t i = 0; i < known; i++) {
        if (machines->all[i].is_listed) {
            return false;
        }
    }
    return machines->count - known >= min_u64(known, FIRST_CONTROLLERS);
}

enum status machines_select(struct machines *machines, const char *hosts, bool renumber,
                            struct error *error)
{
    size_t known = machines->count;
    enum status status = mark_listed(machines, hosts, error);
    if (status == STATUS_OK && known > 0 && (renumber || is_other_cluster(machines, known))) {
        machines->are_renumbered = true;
        machines->count = known = 0;
        status = mark_listed(machines, hosts, error);
    }
    size_t controllers = known > 0                             ? 0
                         : machines->count < FIRST_CONTROLLERS ? 1
                                                               : FIRST_CONTROLLERS;
    uint32_t highest = 0;
    for (size_t i = 0; i < machines->count; i++) {
        struct machine *machine = &machines->all[i];
        if (i >= known) {
            machine->is_new = true;
            machine->id = highest + 1;
            machine->controller = i < controllers ? machine->id : 0;
        }
        highest = (uint32_t)max_u64(highest, machine->id);
    }
    return status;
}

enum status machines_check_new(const struct machines *machines, const char *dir,
                               struct error *error)
{
    for (const struct machine *m = machines->all; m < machines->all + machines->count; m++) {
        uint32_t id =
            m->is_new && !machines->are_renumbered ? configured_id(dir, m->host, "broker") : 0;
        if (id != 0 && id != m->id) {
            return error_set(
                error, STATUS_INVALID,
                "%s was broker-%u before the machines were renumbered. If it still is, correct authority/machines; to add it as an empty machine, remove its directory",
                m->host, id);
        }
    }
    return STATUS_OK;
}

enum status machines_add_controller(struct machines *machines, const char *text,
                                    struct error *error)
{
    uint32_t id = number_behind(text, "");
    const char *rest = text + strspn(text, "0123456789");
    struct machine *machine = id == 0 || *rest != '=' ? NULL : machine_of(machines, rest + 1);
    if (machine == NULL || !machine->is_listed) {
        return error_set(error, STATUS_INVALID,
                         "--controller must be ID=HOST with one of the given hosts, not '%s'",
                         text);
    }
    if (machine->controller == id) {
        return STATUS_OK;
    }
    for (size_t i = 0; i < machines->count; i++) {
        if (machines->all[i].controller >= id) {
            return error_set(
                error, STATUS_INVALID,
                "a new controller needs a higher ID than all before it: %s has controller-%u",
                machines->all[i].host, machines->all[i].controller);
        }
    }
    machine->controller = id;
    machine->has_new_controller = true;
    return STATUS_OK;
}

/* A rotation adds a line, so the longest copy is the newest. */
enum status machines_find_cluster_keys(const struct machines *machines, const char *dir,
                                       char **keys, struct error *error)
{
    for (size_t i = 0; i <= machines->count; i++) {
        char path[PATH_MAX];
        (void)snprintf(path, sizeof(path), "%s/%s/cluster-key", dir,
                       i == 0 ? "authority" : machines->all[i - 1].host);
        char *copy = text_file_read(path, error);
        if (copy == NULL && error->status != STATUS_NOT_FOUND) {
            return error->status;
        }
        if (copy != NULL && (*keys == NULL || strlen(copy) > strlen(*keys))) {
            text_file_free(keys);
            *keys = copy;
        } else {
            text_file_free(&copy);
        }
    }
    return STATUS_OK;
}
