/* How the calling thread appears to the kernel. Both are hints: a refusal is ignored. */
#ifndef TORC_NODE_OS_THREAD_H
#define TORC_NODE_OS_THREAD_H

/* For top and perf; at most 15 characters. */
void thread_set_name(const char *name);
/* For a thread that computes for long: threads that wake up get its core first. It still gets a
 * part of a busy core, since it may hold a lock. */
void thread_set_background(void);
/* Short sleeps of the calling thread end on time. By default Linux may add 50 us to each. */
void thread_set_punctual(void);

#endif
