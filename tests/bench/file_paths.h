/* What a store asks of its files, for batches of 50 records and 5 KB that are written once. */
#pragma once

/* Prints a name and a number on each line:
 *
 *   file-list-writes             writes to lists of extents, for 100 batches
 *   file-opens, -reads, -bytes   for 100 reads of 100 records, each of which goes on behind the last
 *   file-bytes-first             for the first such read after a start
 *   file-bytes-restarted         for 100 further ones
 *   file-writes-200-shards       writes to segments, for 120 batches of 600 bytes in each of 200 shards */
void print_file_costs(void);
