/* SHA-1 as hexadecimal text: the name of a script. Pure. */
#ifndef TORC_NODE_SCRIPTS_SHA1_H
#define TORC_NODE_SCRIPTS_SHA1_H

#include "base/bytes.h"

#define SHA1_TEXT_SIZE 40

/* Writes lower-case digits, without a terminating zero. */
void sha1_text(struct bytes data, char out[SHA1_TEXT_SIZE]);

#endif
