/*
 * What the page of a run and the page of a comparison share. A page needs no other file and no
 * script. Only formats.
 */
#ifndef TORC_BENCH_PAGE_H
#define TORC_BENCH_PAGE_H

#include <stdio.h>

/* Up to the title, with all styles. */
void page_begin(FILE *out);
/* Escapes text for the content of an element. No text of a user or a server goes into an attribute.
 */
void page_print_text(const char *text, FILE *out);
/* `version` is that of torc-bench. */
void page_end(const char *version, FILE *out);

#endif
