#include "proto/net/relayed.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <arpa/inet.h>
#include <netinet/in.h>

static const uint8_t signature[] = {'\r', '\n', '\r', '\n', 0,   '\r',
                                    '\n', 'Q',  'U',  'I',  'T', '\n'};

enum {
    LINE_BYTES_MAX = 107, /* of version 1 */
    HEAD_BYTES = 16,      /* signature, command, family, length */
    COMMAND_LOCAL = 0x20,
    COMMAND_PROXY = 0x21,
    TCP_OVER_IPV4 = 0x11,
    TCP_OVER_IPV6 = 0x21,
    OF_AWS = 0xea,
    OF_AWS_ENDPOINT = 0x01,
};

/* Bytes of the addresses; SIZE_MAX: that family is not served. */
static size_t read_source(uint8_t family, struct bytes rest, struct sockaddr_storage *out)
{
    if (family == TCP_OVER_IPV4 && rest.size >= 12) {
        struct sockaddr_in *to = (struct sockaddr_in *)(void *)out;
        to->sin_family = AF_INET;
        memcpy(&to->sin_addr, rest.data, 4);
        memcpy(&to->sin_port, rest.data + 8, 2);
        return 12;
    }
    if (family == TCP_OVER_IPV6 && rest.size >= 36) {
        struct sockaddr_in6 *to = (struct sockaddr_in6 *)(void *)out;
        to->sin6_family = AF_INET6;
        memcpy(&to->sin6_addr, rest.data, 16);
        memcpy(&to->sin6_port, rest.data + 32, 2);
        return 36;
    }
    return SIZE_MAX;
}

static bool read_endpoint(struct bytes value, char out[DOOR_NAME_BYTES])
{
    struct bytes name = bytes_of(value.data + 1, value.size - 1);
    if (!door_name_is_good(name)) {
        return false;
    }
    memcpy(out, name.data, name.size);
    out[name.size] = '\0';
    return true;
}

/* Whatever else a load balancer tells is passed over. */
static bool read_extensions(struct bytes rest, struct relayed *out)
{
    while (rest.size > 0) {
        if (rest.size < 3) {
            return false;
        }
        uint8_t type = rest.data[0];
        size_t size = (size_t)rest.data[1] << 8 | rest.data[2];
        if (size > rest.size - 3) {
            return false;
        }
        struct bytes value = bytes_of(rest.data + 3, size);
        if (type == OF_AWS && size > 0 && value.data[0] == OF_AWS_ENDPOINT &&
            !read_endpoint(value, out->endpoint)) {
            return false;
        }
        rest = bytes_of(value.data + size, rest.size - 3 - size);
    }
    return true;
}

/* "TCP4 10.1.2.3 10.1.0.5 1000 443": the client's address is the first, and so is its port. */
static bool read_text_source(const char *text, struct sockaddr_storage *out)
{
    char family[8], source[INET6_ADDRSTRLEN], digits[8], more;
    if (sscanf(text, "%7s %45s %*s %6[0-9] %*[0-9]%c", family, source, digits, &more) != 4 ||
        more != '\r' || strtoul(digits, NULL, 10) > UINT16_MAX) {
        return false;
    }
    const uint16_t port = htons((uint16_t)strtoul(digits, NULL, 10));
    if (strcmp(family, "TCP4") == 0) {
        struct sockaddr_in *to = (struct sockaddr_in *)(void *)out;
        *to = (struct sockaddr_in){.sin_family = AF_INET, .sin_port = port};
        return inet_pton(AF_INET, source, &to->sin_addr) == 1;
    }
    struct sockaddr_in6 *to = (struct sockaddr_in6 *)(void *)out;
    *to = (struct sockaddr_in6){.sin6_family = AF_INET6, .sin6_port = port};
    return strcmp(family, "TCP6") == 0 && inet_pton(AF_INET6, source, &to->sin6_addr) == 1;
}

/* Version 1, which is a line of text. */
static enum relayed_verdict read_line(struct bytes bytes, struct relayed *out)
{
    static const char start[] = "PROXY ", unknown[] = "PROXY UNKNOWN";
    char line[LINE_BYTES_MAX + 1] = "";
    size_t size = bytes.size < LINE_BYTES_MAX ? bytes.size : LINE_BYTES_MAX;
    memcpy(line, bytes.data, size);
    if (memcmp(line, start, size < strlen(start) ? size : strlen(start)) != 0) {
        return RELAYED_BAD;
    }
    char *end = strstr(line, "\r\n");
    if (end == NULL) {
        return size < LINE_BYTES_MAX ? RELAYED_SHORT : RELAYED_BAD;
    }
    out->size = (size_t)(end + 2 - line);
    end[1] = '\0';
    return strncmp(line, unknown, strlen(unknown)) == 0 || /* a health check */
                   read_text_source(line + strlen(start), &out->source)
               ? RELAYED_GOOD
               : RELAYED_BAD;
}

enum relayed_verdict relayed_read(struct bytes bytes, struct relayed *out)
{
    *out = (struct relayed){0};
    if (bytes.size > 0 && bytes.data[0] == 'P') {
        return read_line(bytes, out);
    }
    size_t known = bytes.size < sizeof(signature) ? bytes.size : sizeof(signature);
    if (known > 0 && memcmp(bytes.data, signature, known) != 0) {
        return RELAYED_BAD;
    }
    if (bytes.size < HEAD_BYTES) {
        return RELAYED_SHORT;
    }
    uint8_t command = bytes.data[12], family = bytes.data[13];
    size_t size = (size_t)bytes.data[14] << 8 | bytes.data[15];
    if (size > RELAYED_BYTES_MAX - HEAD_BYTES ||
        (command != COMMAND_LOCAL && command != COMMAND_PROXY)) {
        return RELAYED_BAD;
    }
    if (bytes.size < HEAD_BYTES + size) {
        return RELAYED_SHORT;
    }
    out->size = HEAD_BYTES + size;
    if (command == COMMAND_LOCAL) {
        return RELAYED_GOOD; /* a health check */
    }
    struct bytes rest = bytes_of(bytes.data + HEAD_BYTES, size);
    size_t addresses = read_source(family, rest, &out->source);
    return addresses != SIZE_MAX &&
                   read_extensions(bytes_of(rest.data + addresses, size - addresses), out)
               ? RELAYED_GOOD
               : RELAYED_BAD;
}
