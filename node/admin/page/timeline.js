// What happened before the page was opened: events, the nodes that are down, and the earlier part of the graphs.

import { html } from './dom.js';
import { sum } from './figures.js';
import * as format from './format.js';

const EVENTS_SHOWN = 20;
const FLUSHES_SHOWN = 5; // some applications flush all the time, which must not hide a failure
const SAMPLE_MS = 15000; // HISTORY_PERIOD_S
const LEVEL_TONES = { error: 'critical', warning: 'warning' };

// The time of day, with the date unless it is today.
function clock(timeMs) {
  const time = new Date(timeMs);
  return time.toDateString() === new Date().toDateString() ? time.toLocaleTimeString() : time.toLocaleString();
}

// ---- events ----

// The oldest first.
function eventsOf(node) {
  const found = [];
  for (let line; (line = node.figures.now[`event${found.length}`]);) {
    const [timeMs, kind, level, after, epoch, ...words] = line.split(' ');
    const text = words.join(' ');
    found.push({ timeMs: Number(timeMs), kind, level, after: Number(after), epoch: Number(epoch), text, node });
  }
  return found.reverse();
}

// Merges the reports of all nodes by the rule of client/ring/render/events.h. The newest comes first.
export function events(cluster) {
  const merged = [];
  for (const event of cluster.nodes.flatMap(eventsOf).sort((a, b) => a.timeMs - b.timeMs)) {
    const isSame = (other) => other.text === event.text && event.after < other.epoch && other.after < event.epoch;
    if (!merged.some(isSame)) merged.push(event);
  }
  const olderFlushes = new Set(merged.filter(({ kind }) => kind === 'flush').slice(0, -FLUSHES_SHOWN));
  const shown = merged.filter((event) => !olderFlushes.has(event));
  return shown.slice(-EVENTS_SHOWN).reverse().map(({ timeMs, level, epoch, text, node }) =>
    html('li', { class: LEVEL_TONES[level] ?? '' }, html('time', {}, clock(timeMs)),
      html('span', {}, epoch === 0 ? `at ${node.address}: ${text}` : text)));
}

// ---- nodes that are down ----

// The node that has known of an absence for longest knows best.
export function absences(cluster) {
  const reports = cluster.nodes.filter(({ figures }) => figures.state === 'fresh')
    .flatMap(({ figures }) => figures.list('down')).sort((a, b) => b.seconds - a.seconds);
  return cluster.nodes.filter((node) => node.status === 'down').flatMap((node) => {
    const report = reports.find(({ id }) => id === node.id);
    if (!report) return [];
    const since = `${clock(Number(report.since_ms))}${report.seen === '1' ? '' : ' or earlier'}`;
    return html('li', { class: 'notice' }, html('strong', {}, `${node.address} has been down since ${since}.`),
      node.weight === 0 ? ' It has no slots any more.' : '');
  });
}

// ---- graphs ----

function samplesOf({ figures, isDrained }) {
  const threads = figures.value('threads');
  return (figures.now.history ?? '').split(';').filter(Boolean).map((text) => {
    const [endS, spanMs, p99, memory, ...rest] = text.split(' ').map(Number);
    const [commands, fromNodes, busyUs, waitedUs, hits, misses, evictions] = rest.map((count) => 1000 * count / spanMs);
    const [keys, nodeCount] = rest.slice(7);
    const wasDrained = isDrained && keys === 0;
    return { endS, p99, memory, commands, fromNodes, busyUs, waitedUs, hits, misses, evictions, keys, nodeCount, threads, wasDrained };
  });
}

// Adds the nodes' own samples for the times at which the page has recorded no point, as far back as `spanMs`.
// A node loses its samples when it ends, so a total of the cluster is partial if fewer nodes have one than ran then.
export function withPast(points, nodes, { spanMs, isCluster }) {
  const newest = Math.max(...nodes.map(({ figures }) => figures.value('server_time_usec') / 1000).filter(Number.isFinite));
  const aheadMs = points.at(-1).timeMs - newest; // of the browser's clock
  const past = [...Map.groupBy(nodes.flatMap(samplesOf), ({ endS }) => endS)].map(([endS, samples]) => {
    const total = (name) => sum(samples, (sample) => sample[name]);
    return {
      timeMs: endS * 1000 + aheadMs,
      partial: isCluster && samples.some(({ nodeCount }) => samples.length < nodeCount),
      commands: total('commands') + (nodes.length === 1 ? total('fromNodes') : 0),
      busy: total('busyUs') / 1e6 / total('threads'),
      waitNs: 1000 * total('waitedUs') / (total('commands') + total('fromNodes')),
      p99: Math.max(...samples.map(({ p99 }) => p99)) || NaN, // an upper bound: the samples have no histograms
      hitRatio: total('hits') / (total('hits') + total('misses')),
      evictions: total('evictions'),
      keys: total('keys'),
      memory: sum(samples.filter(({ wasDrained }) => !(isCluster && wasDrained)), ({ memory }) => memory),
    };
  });
  const nowMs = points.at(-1).timeMs;
  const isRecorded = (endMs) => points.some(({ timeMs }) => timeMs <= endMs && timeMs > endMs - SAMPLE_MS);
  const isShown = ({ timeMs }) => timeMs < nowMs && timeMs > nowMs - spanMs && !isRecorded(timeMs);
  return [...past.filter(isShown), ...points].sort((a, b) => a.timeMs - b.timeMs);
}

// Divides the points into stretches {isGap, points}. Between two points there is a gap if one of them is partial,
// or if no node has a sample of that time.
export function stretches(points) {
  const found = [];
  points.slice(1).forEach((point, i) => {
    const before = points[i];
    const isGap = before.partial || point.partial || point.timeMs - before.timeMs > 2.5 * SAMPLE_MS;
    if (found.at(-1)?.isGap !== isGap) found.push({ isGap, points: [before] });
    found.at(-1).points.push(point);
  });
  return found;
}
