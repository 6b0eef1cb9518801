"""Reads just enough of a state directory to tell which form a sample has. docs/internals/protocol.md
describes the bytes."""

import collections
import struct

from node_state import NODE_ID_SIZE

Op = collections.namedtuple("Op", "kind flags slot epoch payload")

VIEW_CHANGING = 1
OUTLINE_ID = b"torc outline of view"
GROUPS_DRAIN = 2
PREFIX_IN_FORCE, PREFIX_MOVING, PREFIX_RECENT, PREFIX_PASSED = 2, 4, 8, 32

BATCHES_AT, BATCH_HEADER_SIZE, BATCH_OPS = 4096, 16, 1
OP_HEADER = struct.Struct("<IBBHQQQ")
OP_EFFECT, OP_FLAG_TRANSACTION = 1, 32
STEP_PREPARE, STEP_APPLY, STEP_DROP = 1, 2, 3


def take_bytes32(data):
    """The field at the start of the data, and what follows it."""
    end = 4 + int.from_bytes(data[:4], "little")
    return data[4:end], data[end:]


def read_state(node):
    """The view and the votes."""
    view, rest = take_bytes32((node.state_dir / "node.state").read_bytes()[6 + NODE_ID_SIZE + 8:])
    return view, take_bytes32(rest)[0]


def stored_id(node):
    return (node.state_dir / "node.state").read_bytes()[6:6 + NODE_ID_SIZE].hex()


def stored_epoch(node):
    return int.from_bytes(read_state(node)[0][2:10], "little")


def is_changing(node):
    view = read_state(node)[0]
    name_at = 2 + 8 + NODE_ID_SIZE
    name_size = int.from_bytes(view[name_at:name_at + 2], "little")
    return view[name_at + 2 + name_size + 1 + 4 + 8] & VIEW_CHANGING != 0


def has_accepted_view(node):
    """The votes end with that view, which names the cluster."""
    view, votes = read_state(node)
    return view[10:10 + NODE_ID_SIZE] in votes


def has_outline(node):
    return OUTLINE_ID in read_state(node)[0]


def encode_prefix(group, prefix, flags):
    return b"".join(struct.pack("<H", len(text)) + text for text in (group, prefix)) + bytes([flags])


def drains_for_removal(node, group, prefix):
    """The view must have only this prefix. Before it come the step, the failure and the count."""
    moving = PREFIX_IN_FORCE | PREFIX_MOVING
    return any(read_state(node)[0].endswith(bytes([GROUPS_DRAIN, 0, 1]) + encode_prefix(group, prefix, flags))
               for flags in (moving, moving | PREFIX_RECENT))


def has_passed_prefix(node, group, prefix):
    return encode_prefix(group, prefix, PREFIX_RECENT | PREFIX_PASSED) in read_state(node)[0]


def stored_setting(node, name):
    """None if the settings file lacks it."""
    data = (node.state_dir / "settings.state").read_bytes()
    _, found, rest = data.partition(struct.pack("<H", len(name)) + name.encode())
    return take_bytes32(rest)[0] if found else None


def batches_of(segment):
    """The contents of those that have operations. A batch that is still being written ends the file."""
    at = BATCHES_AT
    while 0 < (size := int.from_bytes(segment[at + 9:at + BATCH_HEADER_SIZE], "little")) <= len(segment) - at:
        if segment[at + 8] == BATCH_OPS:
            yield segment[at + BATCH_HEADER_SIZE:at + size]
        at += size


def stored_ops(node):
    for path in sorted((node.state_dir / "data").glob("*.data")):
        for batch in batches_of(path.read_bytes()):
            at = 0
            while at < len(batch):
                size, kind, flags, slot, _, epoch, _ = OP_HEADER.unpack_from(batch, at)
                yield Op(kind, flags, slot, epoch, batch[at + OP_HEADER.size:at + 4 + size])
                at += 4 + size


def has_prepared_slot(node):
    """A slot has prepared a transaction, and has neither applied nor dropped it."""
    last_steps = {op.slot: op.payload[0] for op in stored_ops(node)
                  if op.kind == OP_EFFECT and op.flags & OP_FLAG_TRANSACTION}
    return STEP_PREPARE in last_steps.values()


def thinning_notes(node):
    """The pairs of `any` and `expiring` in the positions of thinned copies: see replication/thinning.h."""
    return {(op.epoch >> 50, op.epoch >> 36 & 0x3fff) for op in stored_ops(node) if op.kind < 64} - {(0, 0)}
