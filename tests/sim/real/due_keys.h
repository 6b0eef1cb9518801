/* Keys that nobody reads are deleted soon after they expire, however they got their expiry. */
#ifndef TORC_TESTS_SIM_REAL_DUE_KEYS_H
#define TORC_TESTS_SIM_REAL_DUE_KEYS_H

struct client;

void due_keys_set_up(void);
void due_keys_after_commands(struct client *client);
void due_keys_at_new_primaries(struct client *client);

#endif
