/* Small text files that may hold secrets, read and written whole. Any thread. Blocks. */
#pragma once

#include "base/bytes.h"
#include "base/status.h"

enum { TEXT_FILE_BYTES_MAX = 2 * 1024 * 1024 };

/* A C string from malloc(). NULL: NOT_FOUND, IO or NO_MEMORY in *error, with the path. */
char *text_file_read(const char *path, struct error *error);
/* Wipes and frees it; for AUTO(). */
void text_file_free(char **text);

/* Replaces the file atomically with one that only its owner can read. IO. */
NODISCARD enum status text_file_write(const char *path, const char *text, struct error *error);
/* Likewise for `name` in the open directory `dir`, and syncs both. `dir_path` is for the error. */
NODISCARD enum status text_file_store(int dir, const char *dir_path, const char *name,
                                      const char *text, struct error *error);

/* The value of the first line "key = value" below "[section]", or for "" above all sections. It points
 * into `text`, which may be NULL. {NULL, 0}: there is none. */
struct bytes text_file_value(const char *text, const char *section, const char *key);
