/* The bytes of a file as a moving window of text: gzip is unpacked, and UTF-16 becomes UTF-8. Pure. */
#pragma once

#include "lib/gzip/gzip.h"

enum file_encoding { ENCODING_UNKNOWN, ENCODING_BYTES, ENCODING_UTF16_LE, ENCODING_UTF16_BE };

/* A zeroed struct is at the beginning of a file. */
struct file_text {
    struct bytes rest;    /* has been decoded and not yet consumed */
    uint64_t lines;       /* line ends before `rest` */
    bool is_over;         /* the file ends with `rest` */
    struct error failure; /* why nothing after `rest` can be decoded */

    struct buf fed, unpacked, decoded;
    size_t fed_used;
    struct gzip_stream *gzip;
    enum file_encoding encoding;
    bool has_begun, is_all_fed;
};

void file_text_release(struct file_text *text); /* leaves it zeroed */
void file_text_feed(struct file_text *text, struct bytes piece);
/* Moves and extends `rest`, or sets `is_over`. False: that needs input, or there is a failure. */
bool file_text_extend(struct file_text *text);
/* Cuts that much off `rest`, and returns it. */
struct bytes file_text_consume(struct file_text *text, size_t size);

uint64_t count_line_ends(struct bytes text);
/* With its LF, CRLF or CR. */
size_t first_line_size(struct bytes text);

/* Replaces the contents of *out by the text in UTF-8. INVALID: it does not look like a Western
 * language in Windows-1252. NO_MEMORY. */
NODISCARD enum status decode_windows_1252(struct bytes text, struct buf *out);
