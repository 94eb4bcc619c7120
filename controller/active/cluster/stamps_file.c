#include "controller/active/cluster/stamps_file.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "base/cleanup.h"
#include "base/crc32c.h"
#include "base/formats.h"
#include "base/text_file.h"
#include "base/trace.h"

#define STAMPS_HEADER "weir stamps 1\n"
static_assert(FORMAT_STAMPS == 1, "the header names the version");

enum { STAMPS_LINE_BYTES = sizeof("18446744073709551615\n") };

static uint64_t checksum_of_words(const uint64_t *words, size_t count)
{
    uint32_t crc = 0;
    for (size_t i = 0; i < count; i++) {
        uint8_t bytes[sizeof(*words)];
        put_u64(bytes, words[i]);
        crc = crc32c(crc, bytes, sizeof(bytes));
    }
    return crc;
}

static uint64_t *parse_words(const char *text, size_t *out_count)
{
    uint64_t *words = calloc(strlen(text) / 2 + 1, sizeof(*words));
    size_t count = 0;
    for (char *end = NULL; words != NULL; text = end + 1) {
        words[count] = strtoull(text, &end, 10);
        if (end == text || *end != '\n') {
            break;
        }
        count++;
    }
    if (count == 0 || words[count - 1] != checksum_of_words(words, count - 1)) {
        free(words);
        return NULL;
    }
    *out_count = count - 1;
    return words;
}

uint64_t *stamps_file_read(struct stamps_file *file, const char *dir, size_t *out_count)
{
    struct error error = {0};
    char path[PATH_MAX];
    file->dir = dir;
    (void)snprintf(path, sizeof(path), "%s/stamps", dir);
    AUTO(text_file_free) char *text = text_file_read(path, &error);
    bool has_header = text != NULL && strncmp(text, STAMPS_HEADER, strlen(STAMPS_HEADER)) == 0;
    *out_count = 0;
    uint64_t *words = has_header ? parse_words(text + strlen(STAMPS_HEADER), out_count) : NULL;
    if (words == NULL && error.status != STATUS_NOT_FOUND) {
        trace(TRACE_WARNING, "brokers",
              "%s is damaged or unreadable: it is rebuilt from the other servers' reports", path);
    }
    return words;
}

static void write_stamps_text(uv_work_t *work)
{
    struct stamps_file *file = work->data;
    AUTO(close_fd) int dir = open(file->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    file->status = dir < 0 ? error_set(&file->error, STATUS_IO, "%s: cannot open: %s", file->dir,
                                       strerror(errno))
                           : text_file_store(dir, file->dir, "stamps", file->text, &file->error);
}

static void on_stamps_written(uv_work_t *work, int code)
{
    (void)code; /* it is never cancelled */
    struct stamps_file *file = work->data;
    if (file->status != STATUS_OK && !file->has_failed) {
        trace(TRACE_WARNING, "brokers", "%s", file->error.text);
    }
    file->has_failed = file->status != STATUS_OK;
    file->is_writing = false;
    free(file->text);
    file->on_written(file->context);
}

void stamps_file_write(struct stamps_file *file, uv_loop_t *loop, const uint64_t *words,
                       size_t count)
{
    CHECK(!file->is_writing && file->dir != NULL);
    file->text = malloc(sizeof(STAMPS_HEADER) + (count + 1) * STAMPS_LINE_BYTES);
    if (file->text == NULL) {
        file->has_failed = true;
        return;
    }
    char *at = stpcpy(file->text, STAMPS_HEADER);
    for (size_t i = 0; i <= count; i++) {
        at += snprintf(at, STAMPS_LINE_BYTES, "%" PRIu64 "\n",
                       i < count ? words[i] : checksum_of_words(words, count));
    }
    file->is_writing = true;
    file->work.data = file;
    int code = uv_queue_work(loop, &file->work, write_stamps_text, on_stamps_written);
    CHECK(code == 0);
}
