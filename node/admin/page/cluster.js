// Who owns what, from /dashboard/ring.

import { Figures, sum } from './figures.js';

export const SLOT_COUNT = 16384;
const COLORS = 8;

export const countSlots = (runs) => sum(runs, (run) => run.length);

// Nodes keep their figures and their color from the `previous` cluster, which may be null.
export function buildCluster({ view, runs: encodedRuns, prefixes = [], groups = [] }, previous) {
  const known = new Map(previous?.nodes.map((node) => [node.id, node]));
  const indexed = view.nodes.map((node) => ({
    ...node,
    address: `${node.host.includes(':') ? `[${node.host}]` : node.host}:${node.client_port}`,
    figures: known.get(node.id)?.figures ?? new Figures(),
    replicaSlots: 0,
  }));
  const nodes = indexed.toSorted((a, b) => a.address.localeCompare(b.address, 'en', { numeric: true }));
  let colorsUsed = previous?.colorsUsed ?? 0;
  for (const node of nodes) node.color = known.get(node.id)?.color ?? `node-${colorsUsed++ % COLORS}`;

  const runs = [];
  let first = 0;
  for (const [length, ownerIndexes, targetIndexes] of encodedRuns) {
    const owners = ownerIndexes.map((i) => indexed[i]).filter((node) => node.status === 'up');
    for (const replica of owners.slice(1)) replica.replicaSlots += length;
    runs.push({ first, length, owners, targets: targetIndexes.map((i) => indexed[i]) });
    first += length;
  }
  for (const node of nodes) node.isDrained = node.weight === 0 && node.primary_slots + node.replicaSlots === 0;
  return {
    name: view.cluster,
    epoch: view.epoch,
    nodes,
    colorsUsed,
    runs,
    prefixes,
    groups,
    pins: view.pins.map((pin) => ({ ...pin, nodes: pin.nodes.map((id) => indexed.find((node) => node.id === id)) })),
    moving: runs.filter((run) => run.targets.length > 0),
    slotsServed: null, // from the diagnosis
    progress: null, // likewise
  };
}

export const ownersOfSlot = (cluster, slot) => cluster.runs.findLast((run) => run.first <= slot).owners;

function hashedPart(bytes) {
  const open = bytes.indexOf('{'.charCodeAt(0));
  const close = bytes.indexOf('}'.charCodeAt(0), open);
  return open >= 0 && close > open + 1 ? bytes.slice(open + 1, close) : bytes;
}

// The slot of the key's group; else CRC-16 of the key or of its {hash tag}, by the Redis Cluster specification.
export function slotOfKey(cluster, bytes) {
  // The group for the rest has the empty prefix. It comes first, and counts last.
  for (const [slot, ...prefix] of cluster.prefixes.toReversed()) {
    if (prefix.every((byte, i) => byte === bytes[i])) return slot;
  }
  let crc = 0;
  for (const byte of hashedPart(bytes)) {
    crc ^= byte << 8;
    for (let bit = 0; bit < 8; bit++) crc = ((crc << 1) ^ (crc & 0x8000 ? 0x1021 : 0)) & 0xffff;
  }
  return crc % SLOT_COUNT;
}
