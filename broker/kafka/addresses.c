#include "broker/kafka/addresses.h"

#include <stdio.h>
#include <string.h>

static const char separators[] = " \t\r\n\v\f,;";

static bool is_every_address(const char *host)
{
    return strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0;
}

static struct address address_of(const char *host, uint16_t port)
{
    struct address address = {.port = port};
    (void)snprintf(address.host, sizeof(address.host), "%s", host);
    return address;
}

static struct kafka_address *find_listener(struct kafka_addresses *all, const char *name)
{
    for (uint32_t i = 0; i < all->count; i++) {
        if (strcmp(all->of[i].name, name) == 0) {
            return &all->of[i];
        }
    }
    return NULL;
}

static void add_listener(struct kafka_addresses *all, const char *name, struct address listening,
                         const char *host, const struct door *door)
{
    struct kafka_address *added = &all->of[all->count++];
    *added = (struct kafka_address){.listening = listening,
                                    .advertised = address_of(host, listening.port),
                                    .has_tls = strcmp(name, "cleartext") != 0,
                                    .door = door};
    (void)snprintf(added->name, sizeof(added->name), "%s", name);
}

NODISCARD static enum status add_endpoints(const struct kafka_address_keys *keys,
                                           struct kafka_addresses *all, struct error *error)
{
    struct error why;
    if (doors_parse(keys->endpoints, true, &all->doors, &why) != STATUS_OK) {
        return error_set(error, STATUS_INVALID, "kafka-endpoints: %s", why.text);
    }
    for (uint32_t i = 0; i < all->doors.count; i++) {
        const char *id = all->doors.door[i].id, *host = all->doors.at[i].host;
        if (find_listener(all, id) != NULL || strcmp(id, "tls") == 0 ||
            strcmp(id, "cleartext") == 0) {
            return error_set(error, STATUS_INVALID,
                             "kafka-endpoints: '%s' is the name of another listener", id);
        }
        add_listener(all, id, all->doors.at[i], is_every_address(host) ? keys->default_host : host,
                     &all->doors.door[i]);
    }
    return STATUS_OK;
}

/* "HOST" or "HOST:PORT"; the port is 0 if there is none. */
NODISCARD static enum status parse_advertised(const char *text, struct address *out,
                                              struct error *why)
{
    *out = address_of(text, 0);
    if (address_check_host(text, why) != STATUS_OK && address_next(&text, out, why) != STATUS_OK) {
        return STATUS_INVALID;
    }
    return out->host[0] == '\0' || out->id != 0 || is_every_address(out->host)
               ? error_set(why, STATUS_INVALID, "clients cannot connect to '%s'", out->host)
               : STATUS_OK;
}

/* `name` is NULL for an entry without one, which is for the listeners that are no endpoints. */
NODISCARD static enum status advertise(struct kafka_addresses *all, const char *name,
                                       const char *text, struct error *why)
{
    struct address address;
    uint32_t count = 0;
    if (parse_advertised(text, &address, why) != STATUS_OK) {
        return STATUS_INVALID;
    }
    for (struct kafka_address *at = all->of; at < all->of + all->count; at++) {
        if (name == NULL ? at->door == NULL : strcmp(at->name, name) == 0) {
            at->advertised =
                address_of(address.host, address.port != 0 ? address.port : at->listening.port);
            count++;
        }
    }
    if (count == 0 && name != NULL) {
        return error_set(why, STATUS_INVALID,
                         "no listener is named '%.64s': the names are tls, cleartext and the IDs "
                         "of kafka-endpoints, if those are on",
                         name);
    }
    return count > 1 && address.port != 0
               ? error_set(why, STATUS_INVALID,
                           "two listeners cannot share a port: write tls=HOST:PORT, "
                           "cleartext=HOST:PORT")
               : STATUS_OK;
}

/* Entries with a name come second, and so count wherever they stand. */
NODISCARD static enum status advertise_all(struct kafka_addresses *all, const char *list,
                                           bool with_names, struct error *why)
{
    enum status status = STATUS_OK;
    for (size_t size = 0; status == STATUS_OK; list += size) {
        char word[DOOR_NAME_BYTES + HOST_BYTES];
        list += strspn(list, separators);
        size = strcspn(list, separators);
        if (size == 0 || size >= sizeof(word)) {
            return size == 0 ? STATUS_OK : error_set(why, STATUS_INVALID, "an entry is too long");
        }
        (void)snprintf(word, sizeof(word), "%.*s", (int)size, list);
        char *equals = strchr(word, '=');
        if (equals != NULL && with_names) {
            *equals = '\0';
            status = advertise(all, word, equals + 1, why);
        } else if (equals == NULL && !with_names) {
            status = advertise(all, NULL, word, why);
        }
    }
    return status;
}

NODISCARD static enum status write_text(struct kafka_addresses *all, struct error *why)
{
    size_t size = 0;
    for (uint32_t i = 0; i < all->count; i++) {
        const struct address *at = &all->of[i].advertised;
        bool is_v6 = strchr(at->host, ':') != NULL;
        size += (size_t)snprintf(all->text + size, sizeof(all->text) - size, "%s%s=%s%s%s:%u",
                                 i == 0 ? "" : ",", all->of[i].name, is_v6 ? "[" : "", at->host,
                                 is_v6 ? "]" : "", at->port);
        if (size >= sizeof(all->text)) {
            return error_set(why, STATUS_INVALID, "names and addresses have more than %zu bytes",
                             sizeof(all->text) - 1);
        }
    }
    return STATUS_OK;
}

enum status kafka_addresses_read(const struct kafka_address_keys *keys, struct kafka_addresses *out,
                                 struct error *error)
{
    struct error why;
    *out = (struct kafka_addresses){0};
    if (keys->listen_port != 0 && keys->listen_port == keys->cleartext_port) {
        return error_set(error, STATUS_INVALID,
                         "kafka-listen-port and kafka-cleartext-port: they must differ");
    }
    if (keys->listen_port != 0) {
        add_listener(out, "tls", address_of(keys->listen_host, keys->listen_port),
                     keys->default_host, NULL);
    }
    if (keys->cleartext_port != 0) {
        add_listener(out, "cleartext", address_of(keys->listen_host, keys->cleartext_port),
                     keys->default_host, NULL);
    }
    if (add_endpoints(keys, out, error) != STATUS_OK) {
        return STATUS_INVALID;
    }
    if (advertise_all(out, keys->advertised, false, &why) != STATUS_OK ||
        advertise_all(out, keys->advertised, true, &why) != STATUS_OK ||
        write_text(out, &why) != STATUS_OK) {
        return error_set(error, STATUS_INVALID, "kafka-advertised: %s", why.text);
    }
    return STATUS_OK;
}

bool kafka_address_in(const char *text, const char *name, struct address *out)
{
    size_t length = strlen(name);
    while (text != NULL) {
        if (strncmp(text, name, length) == 0 && text[length] == '=') {
            struct error error;
            text += length + 1;
            return address_next(&text, out, &error) == STATUS_OK && out->host[0] != '\0';
        }
        text = strchr(text, ',');
        text = text == NULL ? NULL : text + 1;
    }
    return false;
}
