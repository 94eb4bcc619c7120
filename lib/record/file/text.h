/* The bytes of a file as a moving window of text: gzip is unpacked, and the result decoded. Pure. */
#pragma once

#include "base/encoding.h"
#include "lib/gzip/gzip.h"

/* A zeroed struct, with the settings of `encoding`, is at the beginning of a file. */
struct file_text {
    struct bytes rest;    /* has been decoded and not yet consumed */
    uint64_t lines;       /* line ends before `rest` */
    bool is_over;         /* the file ends with `rest` */
    struct error failure; /* why nothing after `rest` can be decoded */
    bool is_undecodable;  /* that failure is about the encoding */

    struct buf fed, unpacked, decoded;
    size_t fed_used;
    struct gzip_stream *gzip;
    struct encoding encoding;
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
