/*
 * To start the program, the dynamic loader reads megabytes of symbols and relocations from its
 * libraries. Those pages would count in the resident size for ever, and so against --memory,
 * although nothing reads them again.
 */
#ifndef TORC_NODE_OS_LOADER_PAGES_H
#define TORC_NODE_OS_LOADER_PAGES_H

/* Unmaps the read-only data of the program and its libraries. A page that is still needed returns
 * from the page cache when it is read. Any thread. */
void loader_pages_release(void);

#endif
