/*
 * Plays the inputs of tests/fuzz/fuzz_whole_node.c on two nodes, each a replica of the other. An
 * input is a text with one step in a line. The first character chooses the connection:
 *
 *      2 SET k `a b`      RESP2 at node 0, as client_queue reads it; \l is a blank and a line feed
 *      3 RESTORE k 0 ^    RESP3 at node 1; ^ is the latest text that any RESP connection has got
 *      d GET k            RESP3 at the direct port of node 0
 *      2|INCR k           with |, the next step does not wait for the reply
 *      m ms k 1%0d%0av    memcached at node 1; %0d is a byte, and the line's end is added
 *      b %80%0a%00...     memcached's binary protocol at node 0: no line's end is added
 *      x 2                closes that connection; the next request opens it again
 *      + 20               so many milliseconds pass
 *
 * An input fails if a node crashes, a reply is malformed, missing or one too many, a slot stays
 * locked, or a replica needs a refill or differs from its primary.
 */
#ifndef TORC_TESTS_SIM_REAL_INPUTS_H
#define TORC_TESTS_SIM_REAL_INPUTS_H

#include "tests/sim/real/scripted.h"

#define PLAYED_SIZE_MAX 16384
#define PLAYED_LINE_SIZE_MAX 4000 /* a longer line is skipped: client_queue has no more room */

/*
 * The scenario that plays the input in this file. With the path "-" it serves the fuzzer instead,
 * over a socket on standard input. Each message there is a uint32_t and so many bytes. The
 * simulator first sends the reply to COMMAND DOCS. Then it answers each input with the compiler's
 * counters of edges, which are empty in most builds. It ends if an input fails.
 */
const struct script *inputs_script(const char *path);

#endif
