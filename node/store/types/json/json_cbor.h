/*
 * Translates CBOR (RFC 8949, with the typed arrays of RFC 8746) to JSON text. Newer releases of
 * Redis save documents as CBOR. Pure.
 */
#ifndef TORC_NODE_STORE_TYPES_JSON_JSON_CBOR_H
#define TORC_NODE_STORE_TYPES_JSON_JSON_CBOR_H

#include "node/store/types/json/json_write.h"

/* Writes the one item that `cbor` holds. Strings are not checked to be UTF-8: json_parse does that.
 * 0; TORC_ECORRUPT; TORC_EUNSUPPORTED: JSON has no such value, or a tag is unknown. */
int json_write_cbor(struct json_writer *writer, struct bytes cbor) TORC_MUST_USE;

#endif
