/*
 * FT.DROPINDEX with DD. Each node deletes the index's keys in the slots that it leads, as DEL
 * would. The definition is dropped only after all slots are done, so that a client can repeat a
 * command that has failed halfway. Keys that could not be indexed stay, as in Redis.
 */
#ifndef TORC_NODE_SEARCH_DELETE_DOCUMENTS_H
#define TORC_NODE_SEARCH_DELETE_DOCUMENTS_H

struct call;

/* For the handler of FT.DROPINDEX. Replies, now or later. */
void delete_documents_and_drop(struct call *call);

#endif
