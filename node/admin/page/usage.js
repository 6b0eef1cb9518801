// Who uses the memory, and what more or less of it would do. torc-ring adds the nodes up in the same way.

import { html, svg } from './dom.js';
import { freshFigures, items, sum, withMemory } from './figures.js';
import * as format from './format.js';
import { bar, nameCode, note } from './panels.js';

const READS_MIN = 10000;
const ROWS_EACH = 6; // by bytes, and by uses
const [LEFT, RIGHT, TOP, BOTTOM] = [36, 292, 18, 170];

function table(heading, title, columns, rows, total) {
  const line = (row) => html('tr', {}, html('th', { scope: 'row' }, title(row)),
    columns.map(([label, cell]) => html('td', { 'data-label': label }, cell(row, total))));
  return html('table', { class: 'sums' },
    html('thead', {}, html('tr', {}, [heading, ...columns.map(([label]) => label)].map((label) => html('th', { scope: 'col' }, label)))),
    html('tbody', {}, rows.map(line)));
}

// ---- the curve ----

function change(verb, ratio) {
  const points = Number((100 * ratio).toFixed(ratio < 0.0995 ? 1 : 0));
  return `${verb} ${points > 0 ? format.plural(points, 'point') : 'nothing'}`;
}

// The horizontal axis is logarithmic. The vertical one spans whole tenths.
function picture(points, today) {
  const low = Math.min(9, Math.floor(10 * points[0].ratio));
  const high = Math.max(low + 1, Math.ceil(10 * points.at(-1).ratio));
  const x = ({ factor }) => LEFT + (RIGHT - LEFT) * (Math.log2(factor) + 2) / 4;
  const y = (ratio) => BOTTOM - (BOTTOM - TOP) * (10 * ratio - low) / (high - low);
  const grid = Array.from({ length: high - low + 1 }, (_, i) => (low + i) / 10).flatMap((ratio) => [
    svg('line', { x1: LEFT, x2: RIGHT, y1: y(ratio), y2: y(ratio) }),
    svg('text', { class: 'ratio', x: LEFT - 6, y: y(ratio) + 3 }, format.percent(ratio))]);
  const describe = (point) => `${format.bytes(point.memory)}: ${format.percent(point.ratio)}`;
  const marked = (point) => (point === today ? 'today' : '');
  return svg('svg', { viewBox: '0 0 320 190', role: 'img', 'aria-label': points.map(describe).join(', ') }, grid,
    points.filter(({ factor }) => Number.isInteger(Math.log2(factor))).map((point) =>
      svg('text', { class: marked(point), x: x(point), y: BOTTOM + 15 }, format.bytes(point.memory))),
    svg('polyline', { points: points.map((point) => `${x(point)},${y(point.ratio)}`).join(' ') }),
    points.map((point) => svg('circle', { class: marked(point), cx: x(point), cy: y(point.ratio), r: point === today ? 4.5 : 2.5 },
      svg('title', {}, describe(point)))),
    svg('text', { class: 'today ratio', x: x(today), y: y(today.ratio) - 8 }, `today ${format.percent(today.ratio)}`));
}

export function curve(nodes) {
  const all = freshFigures(withMemory(nodes));
  if (all.length === 0) return note('No node has reported.');
  const limited = all.filter((figures) => figures.value('curve_memory') > 0);
  if (limited.length === 0) return note('Without --memory no key is evicted, so there is no curve.');
  const reads = sum(all, (figures) => figures.value('curve_reads'));
  if (reads < READS_MIN) return note('Not enough reads seen yet.');
  if (!limited.every((figures) => figures.value('curve_has_enough_keys'))) return note('Not enough keys seen yet.');
  const misses = sum(all, (figures) => figures.value('curve_misses'));
  const lists = limited.map((figures) => figures.list('curve_point'));
  const points = lists[0].map(({ factor }, i) => ({
    factor: Number(factor),
    fits: lists.every((list) => list[i].fits !== '0'),
    memory: sum(lists, (list) => Number(list[i].memory)) / lists.length,
    ratio: Math.max(0, Math.min(1, 1 - (misses + sum(lists, (list) => Number(list[i].extra_misses))) / reads)),
  }));
  const [half, today, twice] = [0.5, 1, 2].map((wanted) => points.find(({ factor }) => factor === wanted));
  const hasFlash = all.some((figures) => figures.now.curve_has_flash);
  const tooSmall = points.findLast(({ fits }) => !fits);
  return [
    html('p', {}, `Half the memory would ${half.fits ? change('cost', today.ratio - half.ratio) : 'not hold the kept keys'}, `,
      `and twice the memory would ${change('gain', twice.ratio - today.ratio)}.`),
    picture(points.filter(({ fits }) => fits), today),
    note(`Against the --memory of each node.${hasFlash ? ' Each size scales --flash-size too.' : ''}${tooSmall ? ` The kept keys would not fit into ${format.bytes(tooSmall.memory)}.` : ''}`),
  ];
}

// ---- prefixes ----

const SIZES = ['keys', 'bytes', 'flash', 'lasting'];
const USES = ['reads', 'hits', 'writes', 'evictions'];

const COLUMNS = [
  ['Keys', (row) => format.count(row.keys)],
  ['Bytes', (row, total) => [format.bytes(row.bytes), bar(row.bytes / (total || 1))]],
  ['No expiry', (row) => format.percent(row.lasting / row.keys)],
  ['Reads/s', (row) => format.count(row.reads)],
  ['Hit ratio', (row) => format.percent(row.hits / row.reads)],
  ['Writes/s', (row) => format.count(row.writes)],
  ['Evictions/s', (row) => format.count(row.evictions)],
];

const total = (name, rows) =>
  ({ name, ...Object.fromEntries([...SIZES, ...USES].map((field) => [field, sum(rows, (row) => Number(row[field] ?? 0))])) });

function rowsOf(figures) {
  const seconds = Math.max(1, items(figures.now.prefixes).period_ms / 1000);
  return figures.list('prefix').map((row) => ({ ...row, ...Object.fromEntries(USES.map((field) => [field, row[field] / seconds])) }));
}

export function prefixes(nodes) {
  const all = freshFigures(nodes);
  if (all.length === 0) return note('No node has reported.');
  if (!all.every((figures) => figures.now.prefixes)) return note('Counting keys…');
  const rows = [...Map.groupBy(all.flatMap(rowsOf), ({ name }) => name)].map(([name, parts]) => total(name, parts));
  if (rows.length === 0) return note('No keys.');
  const top = (valueOf) => rows.filter((row) => row.name && valueOf(row) > 0).toSorted((a, b) => valueOf(b) - valueOf(a)).slice(0, ROWS_EACH);
  const listed = new Set([...top((row) => row.bytes), ...top((row) => row.reads + row.writes)]);
  const others = rows.filter((row) => !listed.has(row));
  const shown = [...[...listed].sort((a, b) => b.bytes - a.bytes), ...(others.length > 0 ? [total('', others)] : [])];
  const bytes = sum(rows, (row) => row.bytes);
  const columns = rows.some((row) => row.flash > 0) ? COLUMNS.toSpliced(2, 0, ['On flash', (row) => format.bytes(row.flash)]) : COLUMNS;
  const title = (row) => (row.name ? nameCode(row.name) : 'all others');
  return [
    table('Prefix', title, columns, shown, bytes),
    note('Keys and bytes at primaries. Rates of the last 5 to 10 minutes. torc-ring prefixes PREFIX looks inside one.'),
  ];
}

// ---- tenants ----

const RULES = { any: 'evicts any key', expiring: 'evicts keys that expire' };

const TENANT_COLUMNS = [
  ['Bytes', (row) => [format.bytes(row.bytes), ...(row.limit > 0 ? [bar(row.bytes / row.limit)] : [])]],
  ['Limit', (row) => (row.limit > 0 ? format.bytes(row.limit) : 'none')],
  ['Hit ratio', (row) => format.percent(row.hits / (row.hits + row.misses))],
  ['Evictions', (row) => format.count(row.evictions)],
  ['Refusals', (row) => format.count(row.refusals)],
];

// Empty if the cluster has no tenants.
export function tenants(nodes) {
  const lines = freshFigures(nodes).flatMap((figures) => Object.entries(figures.now)).filter(([field]) => field.startsWith('tenant_'));
  const rows = [...Map.groupBy(lines, ([field]) => field)].map(([field, same]) => {
    const parts = same.map(([, line]) => items(line));
    return {
      name: field.replace('tenant_', ''),
      rule: parts[0].kept === '1' ? 'never evicts' : RULES[parts[0].evict] ?? 'follows --eviction',
      limit: Number(parts[0].limit),
      bytes: Math.max(...parts.map((part) => part.cluster_bytes)),
      ...Object.fromEntries(['hits', 'misses', 'evictions', 'refusals'].map((item) => [item, sum(parts, (part) => Number(part[item]))])),
    };
  });
  const title = (row) => [html('code', {}, row.name), html('small', {}, row.rule)];
  return rows.length === 0 ? [] : [table('Tenant', title, TENANT_COLUMNS, rows)];
}
