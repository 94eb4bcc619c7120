/* What the two processes say to each other over a socket. Private to this folder.
 *
 *     to it:    text (the program)                 then requests: u32 count, and two texts for each
 *                                                  record: its arrival as u64, and its data
 *     from it:  u8 answer, text (why it is none)   then for each record: u8 answer, text (why not, or
 *                                                  for each expression a text: "" is none) */
#pragma once

#include <stdbool.h>

#include "base/bytes.h"

enum talk_answer { TALK_DONE = 1, TALK_REFUSED = 2 };
enum {
    TALK_TEXT_MAX = 64 * 1024 * 1024,
    TALK_KEYS_BYTES_MAX = 16 * 1024, /* of an answer: the worker keeps those of many records */
    TALK_BUFFER_BYTES = 32 * 1024,   /* answers travel together, up to this size */
};

/* A text behind its size. */
NODISCARD enum status talk_add(struct buf *to, struct bytes text);
