// The tiles, the table of nodes, and the lists. Each function returns new elements.

import { countSlots, ownersOfSlot, slotOfKey } from './cluster.js';
import { html, svg } from './dom.js';
import { commandRates, freshFigures, sum, summarize, withMemory } from './figures.js';
import * as format from './format.js';
import { stretches } from './timeline.js';

const RANKED_MAX = 10;
const HOT_NAME_SIZE_MAX = 256; // KEY_NAME_SIZE_MAX: a node cuts the name of a hot key there
const CUT_MARK = '…';
// The states of a node by their tone, the gravest first. A state that is not listed is a warning.
const TONES = { critical: ['down', 'excluded', 'no lease'], warning: [], notice: ['syncing', 'loading', 'leaving', 'removing'], good: ['up'] };
const toneOf = (node) => Object.keys(TONES).find((tone) => TONES[tone].includes(node.state)) ?? 'warning';

export const note = (text) => html('p', { class: 'note' }, text);
const small = (...parts) => html('small', {}, parts.filter(Boolean).join(' · '));
const nodeName = (node) => html('span', { class: `dot ${node?.color ?? 'no-owner'}` }, node?.address ?? 'no node');

// The style cuts a long name, so that a copy of it is still whole.
export function nameCode(hex, mark = '') {
  const name = format.keyName(hex) + mark;
  return html('code', { class: 'name', title: name }, name);
}

export function bar(ratio) {
  const width = format.percent(Math.min(1, ratio));
  return svg('svg', { class: 'bar', 'aria-hidden': true }, svg('rect', { width, height: '100%' }));
}

// ---- tiles ----

// The vertical axis starts at 0. A gap is shaded, and what is known of it is dashed.
function trend(history, field, show) {
  const isKnown = (point) => Number.isFinite(point[field]);
  const settled = history.filter((point) => !point.awaited);
  const known = settled.filter(isKnown);
  const peak = Math.max(...known.map((point) => point[field]));
  const spanMs = history.at(-1).timeMs - known[0]?.timeMs;
  const x = (point) => 100 * (point.timeMs - known[0].timeMs) / (spanMs || 1);
  const line = (points) => points.map((point) => `${x(point)},${99 - 90 * point[field] / (peak || 1)}`).join(' ');
  const gap = (points) => [
    svg('rect', { class: 'gap', x: x(points[0]), width: x(points.at(-1)) - x(points[0]), height: 100 }),
    svg('polyline', { class: 'partial', points: line(points.filter((point) => point.partial && isKnown(point))) }),
  ];
  const area = (points) => (points.length < 2 ? [] : [
    svg('polygon', { points: `${x(points[0])},100 ${line(points)} ${x(points.at(-1))},100` }),
    svg('polyline', { points: line(points) }),
  ]);
  const shapes = stretches(settled.filter(({ timeMs }) => timeMs >= known[0]?.timeMs))
    .flatMap(({ isGap, points }) => (isGap ? gap(points) : area(points.filter(isKnown))));
  return [
    svg('svg', { class: 'trend', viewBox: '0 0 100 100', preserveAspectRatio: 'none', 'aria-hidden': true }, shapes),
    html('div', { class: 'axis' }, small(format.seconds(spanMs / 1000)), small(`max ${show(peak)}`)),
  ];
}

export function tiles(history) {
  const { bytes, count, nanoseconds, percent } = format;
  const now = history.at(-1);
  const tile = (title, field, show, ...details) => html('div', { class: 'card tile', id: `tile-${field}` },
    html('h3', {}, title), html('strong', {}, show(now[field])),
    note(details.map((detail) => html('span', {}, detail))), trend(history, field, show));
  const compression = now.beforeCompression > 0
    ? [`${bytes(now.beforeCompression)} compressed to ${bytes(now.afterCompression)}`,
      `for ${percent(now.compressionCpu)} of a core`] : [];
  const flash = now.flashSize > 0
    ? [`${bytes(now.flash)} on flash`, `in files of ${bytes(now.flashSize)}`,
      `${count(now.flashReads)} flash reads/s`, `${bytes(now.flashWritten)}/s written`] : [];
  return [
    tile('Commands per second', 'commands', count, format.plural(now.clients, 'client'), `${count(now.errors)} errors/s`,
      ...(now.toOtherZones > 0 ? [`${bytes(now.toOtherZones)}/s between zones`] : [])),
    tile('Workers busy', 'busy', percent, `busiest ${percent(now.busiest)}`),
    tile('Wait, mean', 'waitNs', nanoseconds, `${count(now.postponed)} put off/s`, `${count(now.dropped)} dropped/s`),
    tile('Execution time, p99', 'p99', nanoseconds, `p50 ${nanoseconds(now.p50)}`, `p99.9 ${nanoseconds(now.p999)}`),
    tile('Hit ratio', 'hitRatio', percent, `${count(now.misses)} misses/s`),
    tile('Keys', 'keys', count, 'at primaries'),
    tile('Evictions per second', 'evictions', count, ...now.evictionCauses.map(([cause, rate]) => `${cause}: ${count(rate)}/s`)),
    tile('Resident memory', 'memory', bytes,
      now.memoryLimit ? `of ${bytes(now.memoryLimit)}` : 'no limit', `${bytes(now.dataset)} of data, all copies`,
      ...(now.drained > 0 ? [`without ${format.plural(now.drained, 'drained node')}`] : []), ...compression, ...flash),
  ];
}

// ---- nodes ----

function healthCell(node) {
  const { figures } = node;
  const detail = node.state === 'loading' ? format.percent(figures.value('loading_loaded_perc') / 100)
    : figures.value('disk_bytes') > 0 && `${format.bytes(figures.value('disk_bytes'))} on disk`;
  return [html('span', { class: `pill ${toneOf(node)}` }, node.state), detail ? small(detail) : ''];
}

const NODE_COLUMNS = [
  ['Health', healthCell],
  ['Slots', (node) => [format.whole(node.primary_slots), small(`${format.whole(node.replicaSlots)} as replica`)]],
  ['Commands/s', (_, now) => [format.count(now.commands), small(`${format.count(now.fromNodes)} forwarded`),
    small(format.plural(now.clients, 'client')),
    now.toOtherZones > 0 ? small(`${format.bytes(now.toOtherZones)}/s cross-zone`) : '']],
  ['p99', (_, now) => [format.nanoseconds(now.p99), small(`p50 ${format.nanoseconds(now.p50)}`)]],
  ['Resident', (_, now) => [format.bytes(now.memory), small(`data ${format.bytes(now.dataset)}`),
    now.memoryLimit ? bar(now.memory / now.memoryLimit) : '']],
  ['Keys', (_, now) => [format.count(now.keys), small(`hits ${format.percent(now.hitRatio)}`)]],
  ['Busy', (_, now) => [format.percent(now.busy), small(`CPU ${format.percent(now.cpu)}`),
    small(`wait ${format.nanoseconds(now.waitNs)}`)]],
];

function nodeRow(node, selected) {
  const now = summarize([node]);
  const { torc_version: version, uptime_in_seconds: uptime } = node.figures.now;
  return html('tr', { class: `${node.color} ${selected ? 'selected' : ''}`, 'data-address': node.address },
    html('th', { scope: 'row' },
      html('button', { type: 'button', 'data-node': node.id, 'aria-pressed': selected }, nodeName(node)),
      small(node.id.slice(0, 8), node.zone, node.voter && 'voter', node.weight !== 1 && `weight ${node.weight}`),
      small(version, uptime && `started ${format.seconds(Number(uptime))} ago`)),
    NODE_COLUMNS.map(([label, cell]) => html('td', { 'data-label': label }, cell(node, now))));
}

export function nodeTable(cluster, selected) {
  const rank = (node) => Object.keys(TONES).indexOf(toneOf(node));
  const labels = ['Node', ...NODE_COLUMNS.map(([label]) => label)];
  return html('table', {},
    html('thead', {}, html('tr', {}, labels.map((label) => html('th', { scope: 'col' }, label)))),
    html('tbody', {}, cluster.nodes.toSorted((a, b) => rank(a) - rank(b)).map((node) => nodeRow(node, node === selected))));
}

export function ownersOfKey(cluster, name) {
  if (name.endsWith(CUT_MARK) && format.keyBytes(name.slice(0, -1)).length === HOT_NAME_SIZE_MAX) {
    return html('p', {}, 'This is only the beginning of a name. The slot depends on all of it.');
  }
  const slot = slotOfKey(cluster, format.keyBytes(name));
  const [primary, ...replicas] = ownersOfSlot(cluster, slot);
  const pin = cluster.pins.find((each) => each.slot === slot);
  return [
    html('p', {}, nodeName(primary), ` leads slot ${slot}`, pin ? `, ${pin.idle ? 'whose pin is idle' : 'which is pinned'}` : ''),
    ...replicas.map((replica) => html('p', {}, nodeName(replica), ' has a copy')),
  ];
}

// ---- lists ----

// Rows are {label, value, color}.
function ranking(rows, show, ifEmpty) {
  const top = rows.toSorted((a, b) => b.value - a.value).slice(0, RANKED_MAX);
  const item = (row) => html('li', { class: row.color ?? '' },
    html('span', {}, row.label), html('span', {}, show(row.value)), bar(row.value / (top[0].value || 1)));
  return top.length > 0 ? html('ol', { class: 'ranking' }, top.map(item)) : note(ifEmpty);
}

const perSecond = (rate) => `${format.count(rate)}/s`;

function keyRows(nodes, prefix, field, cutSize) {
  return nodes.flatMap((node) => node.figures.list(prefix).map((key) => ({
    label: [
      nameCode(key.name, key.name.length / 2 === cutSize ? CUT_MARK : ''),
      ' ',
      small(key.type, key.db !== '0' && `db ${key.db}`, node.address),
    ],
    value: Number(key[field]),
    color: node.color,
  })));
}

export const hotKeys = (nodes) =>
  ranking(keyRows(nodes, 'hot_key', 'calls_per_sec', HOT_NAME_SIZE_MAX), perSecond, 'No key stands out.');
export const bigKeys = (nodes) => ranking(keyRows(nodes, 'big_key', 'bytes'), format.bytes, 'None found so far.');

export function commands(nodes) {
  const rows = commandRates(nodes).map(({ name, rate, meanNs }) => ({
    label: [html('code', {}, name), ' ', small(format.nanoseconds(meanNs))],
    value: rate,
  }));
  return ranking(rows, perSecond, 'No commands in the last seconds.');
}

export function indexes(nodes) {
  const byName = Map.groupBy(nodes.flatMap((node) => node.figures.list('index')), ({ db, name }) => `${db} ${name}`);
  const rows = [...byName.values()].map((parts) => {
    const total = (field) => sum(parts, (part) => Number(part[field]));
    const [{ db, name }] = parts;
    return {
      label: [
        nameCode(name),
        ' ',
        small(format.plural(total('keys'), 'key'), total('failed_keys') > 0 && `${format.whole(total('failed_keys'))} failed`,
          db !== '0' && `db ${db}`, total('pending_slots') > 0 && 'being built'),
      ],
      value: total('bytes'),
    };
  });
  return ranking(rows, format.bytes, '');
}

export function groups(cluster, nodes) {
  const rows = cluster.groups.flatMap(({ name, slot, keep, prefixes }) => {
    const [primary] = ownersOfSlot(cluster, slot);
    if (nodes !== cluster.nodes && !nodes.includes(primary)) return [];
    const size = primary?.figures.list('group_slot').find((line) => Number(line.slot) === slot);
    const patterns = prefixes.map((prefix) => (prefix ? `${format.keyName(prefix)}*` : 'all other keys'));
    return {
      label: [
        nameCode(name),
        ' ',
        small(patterns.join(' '), size && format.plural(Number(size.keys), 'key'), keep && 'never evicted', primary?.address),
      ],
      value: Number(size?.bytes ?? 0),
      color: primary?.color ?? 'no-owner',
    };
  });
  return ranking(rows, format.bytes, 'This node leads none.');
}

export function pins(cluster) {
  const item = ({ slot, group, nodes: [primary, ...replicas], why_idle: whyIdle, moving }) => html('p', {},
    `Slot ${slot} `, nodeName(primary), ' ',
    small(whyIdle && `idle: ${whyIdle}`, moving && 'moving', group && `key group ${group}`,
      ...replicas.map((replica) => `copy at ${replica.address}`)));
  return cluster.pins.map(item);
}

// The parts add up to the resident size. The first two are the data.
export function memory(nodes) {
  const fresh = freshFigures(withMemory(nodes));
  const total = (...names) => sum(fresh, (figures) => sum(names, (name) => figures.value(name) || 0));
  const indexed = total('search_used_memory_indexes');
  const freeing = total('lazyfree_pending_bytes');
  const rows = [
    ['Keys and values', total('used_memory') - indexed - freeing, 'all copies'],
    ['Search indexes', indexed, 'all copies'],
    ['Buffers', total('memory_reserved', 'disk_queued_bytes'), 'for clients, replicas and the disk'],
    ['Being freed', freeing, 'deleted values'],
    ['Unused', total('allocator_frag_bytes'), 'holes in pages'],
  ];
  rows.push(['The process', total('used_memory_rss') - sum(rows, ([, value]) => value), 'code, slots, threads, connections']);
  const shown = rows.filter(([, value]) => value > 0).map(([name, value, detail]) => ({ label: [name, ' ', small(detail)], value }));
  return ranking(shown, format.bytes, 'No node has reported.');
}

export function persistence(nodes) {
  const figures = nodes.map((node) => node.figures).find(({ state, now }) => state === 'fresh' && now.persist_mode);
  if (!figures) return '';
  const age = figures.value('persist_age_ms');
  return `Persistence: ${figures.now.persist_mode}${Number.isFinite(age) ? `, on disk as of ${format.seconds(age / 1000)} ago` : ''}`;
}

export function moves(cluster) {
  // A slot goes from its primary to its new owner. If it has none, only the lead changes hands.
  const receiverOf = (run) => run.targets.find((node) => !run.owners.includes(node)) ?? run.targets[0];
  const flows = Map.groupBy(cluster.moving, (run) => `${run.owners[0]?.id} ${receiverOf(run).id}`);
  const largest = [...flows.values()].sort((a, b) => countSlots(b) - countSlots(a)).slice(0, RANKED_MAX);
  const item = (runs) => html('li', {},
    html('span', {}, nodeName(runs[0].owners[0]), ' → ', nodeName(receiverOf(runs[0]))),
    html('span', {}, `${format.plural(countSlots(runs), 'slot')} left`));
  const { total, moved, seconds_left: secondsLeft } = cluster.progress;
  const speed = format.bytes(summarize(cluster.nodes).migrated);
  return [
    html('p', {}, `${format.whole(moved)} of ${format.plural(total, 'slot')} have moved, at ${speed}/s. `,
      secondsLeft > 0 ? `About ${format.seconds(secondsLeft)} left.` : 'The time left is not known yet.'),
    bar(moved / (total || 1)),
    html('ol', { class: 'ranking' }, largest.map(item)),
  ];
}
