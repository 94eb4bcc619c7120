/* The tables of a definition that routes records to several. `spec.tables` has a line for each, with the
 * members of struct spec_table between tabs:
 *
 *     "shop.orders\tid\t\terrors/orders/\n" "shop.clicks\t\tregion\t\n"
 *
 * `spec.table` is then the first name, and the definition has no keys or partitions of its own.
 * Pure, any thread. */
#pragma once

#include "lib/delivery/spec/spec.h"

/* As the members of struct spec. An empty error_prefix stands for the definition's. */
struct spec_table {
    struct bytes name, unique_keys, partition_by, error_prefix;
};

/* Takes the first table from *rest, which begins as `spec.tables`. False: no whole line is left. */
bool spec_next_table(struct bytes *rest, struct spec_table *out);
/* Appends to spec->tables. INVALID with a sentence. */
NODISCARD enum status spec_add_table(struct spec *spec, const struct spec_table *table,
                                     struct error *error);
/* Makes *copy, a copy of `whole`, the definition of one of its tables alone. */
void spec_choose_table(const struct spec *whole, const struct spec_table *table, struct spec *copy);

/* Checks the list, and each table as a definition without `tables`. OK if there are not several.
 * INVALID with a sentence; NO_MEMORY. */
NODISCARD enum status spec_check_tables(const struct spec *spec,
                                        enum status (*check)(const struct spec *, struct error *),
                                        struct error *error);

/* Whether any of its tables has them. */
bool spec_has_unique_keys(const struct spec *spec);
/* Whether all have them, so that a rewind repeats no row. */
bool spec_has_only_keyed_tables(const struct spec *spec);
/* Whether it writes the table of this name, in any case, by unique keys. */
bool spec_has_unique_keys_for(const struct spec *spec, const char *table);
