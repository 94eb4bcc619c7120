#include "lib/aws/message_names.h"

#include <ctype.h>

enum { HOST_MAX = 253 + sizeof(":65535") };

static const char fifo_suffix[] = ".fifo";
static const struct bytes no_name = {(const uint8_t *)"", 0};

static bool is_made_of(struct bytes text, const char *punctuation, size_t most)
{
    bool good = text.size > 0 && text.size <= most;
    for (size_t i = 0; good && i < text.size; i++) {
        good = isalnum(text.data[i]) ||
               (text.data[i] != 0 && strchr(punctuation, text.data[i]) != NULL);
    }
    return good;
}

bool sqs_is_id(struct bytes text)
{
    return is_made_of(text, "_-", SQS_NAME_MAX);
}

bool sqs_is_fifo_name(struct bytes name)
{
    size_t size = strlen(fifo_suffix);
    return name.size >= size && memcmp(name.data + name.size - size, fifo_suffix, size) == 0;
}

static bool is_name(struct bytes name, size_t most)
{
    size_t suffix = sqs_is_fifo_name(name) ? strlen(fifo_suffix) : 0;
    return is_made_of(bytes_of(name.data, name.size - suffix), "_-", most - suffix);
}

bool sqs_is_queue_name(struct bytes name)
{
    return is_name(name, SQS_NAME_MAX);
}

bool sns_is_topic_name(struct bytes name)
{
    return is_name(name, SNS_NAME_MAX);
}

bool sqs_is_host(struct bytes host)
{
    return is_made_of(host, "_-.:[]", HOST_MAX);
}

/* Removes and returns what follows the last separator, or everything if there is none. */
static struct bytes take_last(struct bytes *text, char separator)
{
    const struct bytes all = *text;
    const uint8_t *at = all.size == 0 ? NULL : memrchr(all.data, separator, all.size);
    text->size = at == NULL ? 0 : (size_t)(at - all.data);
    return at == NULL ? all : bytes_of(at + 1, all.size - text->size - 1);
}

/* Removes and returns the last segment that is not empty. */
static struct bytes take_segment(struct bytes *path)
{
    struct bytes segment = no_name;
    while (segment.size == 0 && path->size > 0) {
        segment = take_last(path, '/');
    }
    return segment;
}

static struct bytes path_of(struct bytes url)
{
    const uint8_t *at = url.size == 0 ? NULL : memmem(url.data, url.size, "://", 3);
    if (at == NULL) {
        return url;
    }
    const uint8_t *host = at + 3, *end = url.data + url.size;
    at = memchr(host, '/', (size_t)(end - host));
    return at == NULL ? no_name : bytes_of(at, (size_t)(end - at));
}

struct bytes sqs_name_in_url(struct bytes url, const char *account)
{
    struct bytes path = path_of(url);
    struct bytes name = take_segment(&path);
    struct bytes owner = take_segment(&path);
    bool is_ours = account == NULL || owner.size == 0 ||
                   bytes_equal(owner, bytes_of_string(account)) ||
                   (bytes_equal(owner, bytes_of_string("queue")) && take_segment(&path).size == 0);
    return is_ours && sqs_is_queue_name(name) ? name : no_name;
}

struct bytes sqs_name_in_arn(struct bytes arn, const char *region, const char *account)
{
    struct bytes name = arn_resource(arn, "sqs", region, account);
    return sqs_is_queue_name(name) ? name : no_name;
}

struct bytes arn_resource(struct bytes arn, const char *service, const char *region,
                          const char *account)
{
    const char *const fields[] = {"arn", "aws", service, region, account};
    for (size_t i = 0; i < sizeof(fields) / sizeof(*fields); i++) {
        const uint8_t *colon = arn.size == 0 ? NULL : memchr(arn.data, ':', arn.size);
        struct bytes field = bytes_of(arn.data, colon == NULL ? 0 : (size_t)(colon - arn.data));
        if (colon == NULL ||
            (fields[i] != NULL && !bytes_equal(field, bytes_of_string(fields[i])))) {
            return no_name;
        }
        arn = bytes_of(colon + 1, arn.size - field.size - 1);
    }
    return arn;
}
