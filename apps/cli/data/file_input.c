#include "apps/cli/data/file_input.h"

#include <errno.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include "apps/cli/common/signals.h"
#include "base/clock.h"
#include "lib/record/path.h"

enum {
    PIECE_BYTES = 256 * 1024,
    SILENCE_MS = 2000, /* of a pipe: its rows wait no longer for the sample to fill */
    SAMPLE_MS = 10000, /* the same for a pipe that is never silent, from its first byte */
    HEADER_LINE_MAX = 10000,
};

void file_input_init(struct file_input *input, struct values *values, uint8_t delimiter)
{
    const char *header = values_text(values, "--header"), *path = values_text(values, "--row-path");
    const char *encoding = values_text(values, "--encoding");
    bool is_wanted = values_text(values, "--rows") != NULL;
    bool is_csv = header != NULL || delimiter != 0;
    bool has_names = header != NULL && header[strspn(header, "0123456789")] != '\0';
    struct stat file;
    values_require(values, is_wanted || (header == NULL && path == NULL),
                   "--header and --row-path need --rows");
    values_require(values, is_wanted || encoding == NULL,
                   "--encoding needs --rows: without it, the input's bytes are stored as they are");
    values_require(values, path == NULL || !is_csv,
                   "--row-path is for JSON, but --header and --delimiter are for CSV");
    values_require(values, path == NULL || path_is_valid(bytes_of_string(path)),
                   "--row-path must be a JSON field, such as data.items");
    input->options = (struct file_options){
        .format = is_csv         ? FILE_CSV
                  : path != NULL ? FILE_JSON
                                 : FILE_ANY,
        .can_rewind = is_wanted && fstat(STDIN_FILENO, &file) == 0 && S_ISREG(file.st_mode),
        .encoding = encoding,
        .row_path = path,
        .delimiter = delimiter,
        .header_line = has_names ? 0 : values_number(values, "--header", 1, HEADER_LINE_MAX, 0),
        .names = has_names ? header : NULL};
    if (input->options.can_rewind) {
        input->begin = lseek(STDIN_FILENO, 0, SEEK_CUR);
        input->size = file.st_size - input->begin;
    }
}

void file_input_release(struct file_input *input)
{
    file_reader_free(input->reader);
    input->reader = NULL;
}

/* False: errno says why. */
static bool feed_piece(struct file_input *input)
{
    static uint8_t piece[PIECE_BYTES];
    struct pollfd ready[2] = {{.fd = STDIN_FILENO, .events = POLLIN},
                              {.fd = input->stop, .events = POLLIN}};
    int count = poll(ready, 2, input->has_paused ? -1 : SILENCE_MS);
    input->has_paused = count == 0;
    if (input->has_paused) {
        file_pause(input->reader);
    }
    if (ready[0].revents == 0 || signals_received() != 0) { /* the writer may have died mid-row */
        return count >= 0 || errno == EINTR;
    }
    ssize_t size = read(STDIN_FILENO, piece, sizeof(piece));
    if (size < 0) {
        return errno == EINTR || errno == EAGAIN;
    }
    file_feed(input->reader, bytes_of(piece, (size_t)size));
    if (input->done == 0) {
        input->first_ms = clock_steady_ms();
    } else if (!input->options.can_rewind && clock_steady_ms() >= input->first_ms + SAMPLE_MS) {
        file_pause(input->reader);
    }
    input->done += size;
    return true;
}

/* A pipe cannot be read again, so the whole rows that were taken from it are still put. */
static enum file_event next_after_signal(struct file_input *input, struct file_row *out)
{
    file_pause(input->reader);
    enum file_event event = input->options.can_rewind ? FILE_END : file_next(input->reader, out);
    return event == FILE_NEEDS_INPUT ? FILE_END : event;
}

enum file_event file_input_next(struct file_input *input, bool may_wait, struct file_row *out)
{
    if (input->reader == NULL) {
        input->stop = signals_open_pipe();
        input->reader = file_reader_new(&input->options);
        out->line = 1;
    }
    for (bool is_good = input->reader != NULL; is_good;) {
        enum file_event event =
            signals_received() != 0 ? next_after_signal(input, out) : file_next(input->reader, out);
        if (event == FILE_REWIND) {
            input->done = 0;
            is_good = lseek(STDIN_FILENO, input->begin, SEEK_SET) >= 0;
        } else if (event == FILE_NEEDS_INPUT && may_wait) {
            is_good = feed_piece(input);
        } else {
            return event;
        }
    }
    status_ignore(
        error_set(&out->error, STATUS_IO, "standard input cannot be read: %s", strerror(errno)),
        "the row has it");
    return FILE_FAILED;
}

int file_input_percent(const struct file_input *input)
{
    off_t done = input->done;
    return input->size <= 0 ? -1 : done >= input->size ? 100 : (int)(done * 100 / input->size);
}
