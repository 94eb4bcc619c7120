#include "base/door.h"

#include <string.h>

enum { QUOTED_BYTES = 100 };

static const char between[] = " \t\r\n\v\f,;";

/* The next word of a list; empty behind the last. */
static struct bytes next_word(const char **text)
{
    const char *at = *text + strspn(*text, between);
    size_t size = strcspn(at, between);
    *text = at + size;
    return bytes_of(at, size);
}

static int quoted(struct bytes word)
{
    return (int)(word.size < QUOTED_BYTES ? word.size : QUOTED_BYTES);
}

bool door_name_is_good(struct bytes name)
{
    for (size_t i = 0; i < name.size; i++) {
        uint8_t c = name.data[i], letter = c | 0x20;
        if (!(letter >= 'a' && letter <= 'z') && !(c >= '0' && c <= '9') && c != '-' && c != '_' &&
            c != '.') {
            return false;
        }
    }
    return name.size > 0 && name.size < DOOR_NAME_BYTES;
}

static bool take_name(struct bytes name, char out[DOOR_NAME_BYTES])
{
    if (!door_name_is_good(name)) {
        return false;
    }
    memcpy(out, name.data, name.size);
    out[name.size] = '\0';
    return true;
}

static bool take_names(struct bytes names, struct door *out)
{
    const uint8_t *at = names.size == 0 ? NULL : memchr(names.data, '@', names.size);
    size_t size = at == NULL ? names.size : (size_t)(at - names.data);
    return take_name(bytes_of(names.data, size), out->id) &&
           (at == NULL || take_name(bytes_of(at + 1, names.size - size - 1), out->network));
}

/* What is wrong, or NULL. */
static const char *take_place(struct bytes place, bool with_port, struct address *out,
                              struct error *error)
{
    char copy[HOST_BYTES + 8];
    const char *list = copy;
    struct network number;
    if (place.size == 0 || place.size >= sizeof(copy)) {
        return "an address is missing, or too long";
    }
    memcpy(copy, place.data, place.size);
    copy[place.size] = '\0';
    if (with_port) {
        return address_next(&list, out, error) != STATUS_OK ? error->text
               : out->id != 0                               ? "one = is enough"
                                                            : NULL;
    }
    if (strchr(copy, '/') != NULL || !network_parse(place, &number)) {
        return "it belongs to an address of this machine in numbers, without a port: 10.1.0.5";
    }
    *out = (struct address){0};
    memcpy(out->host, copy, place.size + 1);
    return NULL;
}

static const char *take_door(struct bytes word, bool with_port, struct doors *out,
                             struct error *error)
{
    const uint8_t *equals = memchr(word.data, '=', word.size);
    if (equals == NULL) {
        return "an id is missing: vpce-1=10.1.0.5 or vpce-1@vpc-7=10.1.0.5";
    }
    if (out->count == DOORS_MAX) {
        return "there can be 8";
    }
    size_t size = (size_t)(equals - word.data);
    struct door *door = &out->door[out->count];
    if (!take_names(bytes_of(word.data, size), door)) {
        return "an endpoint ID, and a VPC ID after @, must be 1 to 64 letters, digits, '-', '_' or '.'";
    }
    struct address *at = &out->at[out->count];
    const char *wrong =
        take_place(bytes_of(equals + 1, word.size - size - 1), with_port, at, error);
    for (uint32_t i = 0; wrong == NULL && i < out->count; i++) {
        const struct door *other = &out->door[i];
        if (strcmp(out->at[i].host, at->host) == 0 && out->at[i].port == at->port) {
            wrong = "another one has the same address";
        } else if (strcmp(other->id, door->id) == 0 && strcmp(other->network, door->network) != 0) {
            wrong = "that id is given twice, with different networks";
        }
    }
    out->count += wrong == NULL;
    return wrong;
}

enum status doors_parse(const char *text, bool with_ports, struct doors *out, struct error *error)
{
    struct bytes word;
    struct error inner;
    *out = (struct doors){0};
    while ((word = next_word(&text)).size > 0) {
        const char *wrong = take_door(word, with_ports, out, &inner);
        if (wrong != NULL) {
            return error_set(error, STATUS_INVALID, "'%.*s': %s", quoted(word),
                             (const char *)word.data, wrong);
        }
    }
    return STATUS_OK;
}

enum status doors_parse_files(const char *text, struct doors *doors, struct error *error)
{
    struct bytes word;
    while ((word = next_word(&text)).size > 0) {
        const uint8_t *equals = memchr(word.data, '=', word.size);
        size_t size = equals == NULL ? 0 : (size_t)(equals - word.data), found = 0;
        for (uint32_t i = 0; size > 0 && i < doors->count; i++) {
            if (bytes_equal(bytes_of(word.data, size), bytes_of_string(doors->door[i].id))) {
                doors->file[i] = bytes_of(equals + 1, word.size - size - 1);
                found += doors->file[i].size > 0;
            }
        }
        if (found == 0) {
            return error_set(error, STATUS_INVALID,
                             "'%.*s' is not ENDPOINT-ID=PATH, such as vpce-1=/path/file.pem",
                             quoted(word), (const char *)word.data);
        }
    }
    return STATUS_OK;
}

const struct door *doors_find(const struct doors *doors, const char *id)
{
    for (uint32_t i = 0; i < doors->count; i++) {
        if (strcmp(doors->door[i].id, id) == 0) {
            return &doors->door[i];
        }
    }
    return NULL;
}

const struct door *doors_at(const struct doors *doors, const char *address)
{
    struct network asked, one;
    bool is_read = doors->count > 0 && network_parse(bytes_of_string(address), &asked);
    for (uint32_t i = 0; is_read && i < doors->count; i++) {
        if (network_parse(bytes_of_string(doors->at[i].host), &one) && network_has(&one, &asked)) {
            return &doors->door[i];
        }
    }
    return NULL;
}

enum status networks_parse(const char *text, struct networks *out, struct error *error)
{
    struct bytes word;
    *out = (struct networks){0};
    while ((word = next_word(&text)).size > 0) {
        if (out->count == DOOR_NETWORKS_MAX || !network_parse(word, &out->network[out->count])) {
            return error_set(error, STATUS_INVALID, "'%.*s': %s", quoted(word),
                             (const char *)word.data,
                             out->count == DOOR_NETWORKS_MAX
                                 ? "there can be 32"
                                 : "this is neither an address nor a network: 10.0.0.0/24");
        }
        out->count++;
    }
    return STATUS_OK;
}

bool networks_have(const struct networks *networks, const char *address)
{
    struct network asked;
    bool is_read = networks->count > 0 && network_parse(bytes_of_string(address), &asked);
    for (uint32_t i = 0; is_read && i < networks->count; i++) {
        if (network_has(&networks->network[i], &asked)) {
            return true;
        }
    }
    return false;
}
