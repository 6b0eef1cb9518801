// Polls the node that served the page, and keeps the page up to date.

import { buildCluster } from './cluster.js';
import { byId, html, update } from './dom.js';
import { parseFigures, summarize } from './figures.js';
import * as format from './format.js';
import * as panels from './panels.js';
import { drawRing } from './ring.js';
import * as timeline from './timeline.js';
import * as usage from './usage.js';

const HISTORY_MS = 15 * 60 * 1000;
const TIMEOUT_MS = 5000;
const THEMES = ['auto', 'light', 'dark'];
const ALL_NODES = '';
const TONES = { blocking: 'critical', critical: 'critical', warning: 'warning', caution: 'warning', notice: 'notice' };

const state = {
  cluster: null,
  findings: [], // the node that serves the page has ranked them
  servedBy: '',
  selectedId: ALL_NODES,
  histories: new Map(), // by node id, and for ALL_NODES
  periodMs: 1000,
  paused: false,
  updatedAt: null,
  failure: null, // why the last poll failed
  outage: [], // the findings of /cluster-health, while the node refuses its figures
};

const findNode = (id) => state.cluster.nodes.find((node) => node.id === id);

// ---- showing ----

function currentFindings() {
  if (state.failure === null) return state.findings;
  const age = state.updatedAt ? `The figures are from ${state.updatedAt.toLocaleTimeString()}. ` : '';
  const severity = state.outage.length > 0 ? 'notice' : 'critical';
  return [...state.outage, { severity, text: `no data from ${location.host}: ${state.failure}`, step: `${age}Any other node serves this page too` }];
}

function findingItem({ severity, text, step, command }) {
  return html('li', { class: TONES[severity] }, html('strong', {}, `${text[0].toUpperCase()}${text.slice(1)}.`),
    step && ` ${step.replaceAll('`', '')}${command ? ':' : '.'}`, command ? html('code', {}, command) : []);
}

// The cluster is healthy whenever `torc-ring status` would exit with 0.
function overallHealth(findings) {
  const any = (...severities) => findings.some(({ severity }) => severities.includes(severity));
  if (state.paused) return ['Paused', ''];
  if (state.failure !== null) return [state.outage.length > 0 ? 'Failing' : 'Disconnected', 'critical'];
  if (state.cluster === null) return ['Connecting', ''];
  if (any('blocking', 'critical')) return ['Failing', 'critical'];
  if (any('warning')) return ['Degraded', 'warning'];
  return state.cluster.moving.length > 0 ? ['Moving slots', 'notice'] : ['Healthy', 'good'];
}

function showHealth() {
  const findings = currentFindings();
  const [word, tone] = overallHealth(findings);
  document.title = [word, state.cluster?.name, 'Torc'].filter(Boolean).join(' · ');
  document.querySelector('main').classList.toggle('stale', state.failure !== null);
  byId('health').className = `pill ${tone}`;
  update(byId('health'), word);
  update(byId('warnings'), findings.map(findingItem));
}

function showOwners() {
  const key = byId('key').value;
  update(byId('owners'), key === '' ? [] : panels.ownersOfKey(state.cluster, key));
}

function showFigures() {
  const { cluster } = state;
  const selected = findNode(state.selectedId);
  const nodes = selected ? [selected] : cluster.nodes;
  document.querySelector('main').hidden = false;
  byId('show-all').hidden = !selected;
  byId('migration').hidden = cluster.moving.length === 0;
  update(byId('cluster'), cluster.name);
  const replicaPort = selected?.replica_port || selected?.tls_replica_port;
  update(byId('scope'), selected ? `Node ${selected.address}${replicaPort ? `, replica port ${replicaPort}` : ''}`
    : `Cluster of ${format.plural(nodes.length, 'node')}`);
  update(byId('persistence'), panels.persistence(nodes));
  const recorded = state.histories.get(selected?.id ?? ALL_NODES);
  update(byId('tiles'), panels.tiles(timeline.withPast(recorded, nodes, { spanMs: HISTORY_MS, isCluster: !selected })));
  update(byId('absences'), timeline.absences(cluster));
  update(byId('events'), timeline.events(cluster));
  update(byId('moves'), panels.moves(cluster));
  update(byId('nodes'), panels.nodeTable(cluster, selected));
  const tenants = usage.tenants(cluster.nodes);
  byId('tenant-card').hidden = tenants.length === 0;
  update(byId('tenants'), tenants);
  update(byId('curve'), usage.curve(nodes));
  update(byId('prefixes'), usage.prefixes(nodes));
  update(byId('hot-keys'), panels.hotKeys(nodes));
  update(byId('big-keys'), panels.bigKeys(nodes));
  update(byId('commands'), panels.commands(nodes));
  update(byId('memory'), panels.memory(nodes));
  byId('key-groups').hidden = cluster.groups.length === 0;
  update(byId('groups'), panels.groups(cluster, nodes));
  byId('pinned-slots').hidden = cluster.pins.length === 0;
  update(byId('pins'), panels.pins(cluster));
  byId('search').hidden = !nodes.some((node) => node.figures.value('search_number_of_indexes') > 0);
  update(byId('indexes'), panels.indexes(nodes));
  const server = findNode(state.servedBy)?.address ?? location.host;
  update(byId('source'), `View ${cluster.epoch}, as seen by ${server} at ${state.updatedAt.toLocaleTimeString()}`);
  showOwners();
}

// ---- polling ----

function ask(path) {
  // The path is relative, for proxies that add a prefix. fetch refuses a URL with a login in it.
  const url = new URL(path, location.origin + location.pathname);
  return fetch(url, { signal: AbortSignal.timeout(TIMEOUT_MS) });
}

async function load(name) {
  const response = await ask(`dashboard/${name}`).catch(() => null);
  if (response === null) throw new Error('it does not answer');
  const text = await response.text();
  if (!response.ok) throw new Error(text.trim().slice(0, 200) || `status ${response.status}`);
  return text;
}

// /cluster-health needs no login. It has a line for each finding.
async function loadOutage() {
  const response = await ask('cluster-health');
  const lines = response.status === 503 ? (await response.text()).split('\n').filter(Boolean) : [];
  return lines.map((line) => {
    const [text, ...sentences] = line.split('. ');
    return { severity: 'blocking', text, step: sentences.join('. ') };
  });
}

function recordHistory() {
  const timeMs = Date.now();
  const { nodes } = state.cluster;
  const extend = (id, members) => {
    const kept = (state.histories.get(id) ?? []).filter((point) => point.timeMs > timeMs - HISTORY_MS);
    // A total that lacks nodes which are about to answer would draw a dip that never happened.
    const awaited = members.some(({ figures }) => figures.state !== 'silent' && figures.samples.length < 2);
    const partial = members.some(({ figures, status }) => figures.state === 'silent' && (status !== 'down' || figures.hasJustEnded));
    return [id, [...kept.filter((point) => !point.awaited), { timeMs, awaited, partial, ...summarize(members) }]];
  };
  state.histories = new Map([extend(ALL_NODES, nodes), ...nodes.map((node) => extend(node.id, [node]))]);
}

async function refresh() {
  const { epoch, periodMs, servedBy, diagnosis, byNode } = parseFigures(await load('figures'));
  if (epoch !== state.cluster?.epoch || servedBy !== state.servedBy) {
    state.cluster = buildCluster(JSON.parse(await load('ring')), state.cluster);
  }
  if (state.cluster.slotsServed !== diagnosis.slots_served) { // also of each new cluster
    state.cluster.slotsServed = diagnosis.slots_served;
    drawRing(state.cluster, findNode(state.selectedId));
  }
  state.cluster.progress = diagnosis.progress;
  for (const node of state.cluster.nodes) {
    node.state = diagnosis.states[node.id] ?? node.status;
    if (byNode.has(node.id)) node.figures.add(byNode.get(node.id));
  }
  Object.assign(state, { periodMs, servedBy, findings: diagnosis.findings, updatedAt: new Date(), failure: null });
  recordHistory();
  showFigures();
}

// The last figures stay, but the page no longer claims that a node is up, or that a slot is served.
async function noteFailure({ message }) {
  // A node without a majority cannot confirm a login, so it refuses its figures.
  const outage = message.startsWith('CLUSTERDOWN') ? await loadOutage().catch(() => []) : [];
  Object.assign(state, { failure: message, outage });
  if (state.updatedAt === null) return;
  for (const node of state.cluster.nodes) node.state = 'unknown';
  for (const points of state.histories.values()) points.at(-1).partial = true; // a gap begins
  state.cluster.slotsServed = NaN;
  drawRing(state.cluster, findNode(state.selectedId));
  showFigures();
}

async function poll() {
  if (!state.paused && !document.hidden) {
    await refresh().catch(noteFailure).catch(reportError); // the polling must go on
    showHealth();
  } else {
    document.title = 'Torc'; // a tab that does not poll must not claim to be healthy
  }
  setTimeout(poll, state.periodMs);
}

// ---- controls ----

function select(id) {
  state.selectedId = id === state.selectedId ? ALL_NODES : id;
  drawRing(state.cluster, findNode(state.selectedId));
  showFigures();
}

// The theme is kept in the address, so it survives a reload and can be bookmarked.
const currentTheme = () => THEMES.find((theme) => `#${theme}` === location.hash) ?? 'auto';

function showTheme() {
  document.documentElement.dataset.theme = currentTheme();
  update(byId('theme'), `Theme: ${currentTheme()}`);
}

byId('theme').addEventListener('click', () => {
  location.replace(`#${THEMES[(THEMES.indexOf(currentTheme()) + 1) % THEMES.length]}`);
});
byId('pause').addEventListener('click', () => {
  state.paused = !state.paused;
  update(byId('pause'), state.paused ? 'Resume' : 'Pause');
  showHealth();
});
byId('nodes').addEventListener('click', (event) => {
  const button = event.target.closest('button');
  if (button) select(button.dataset.node);
});
byId('show-all').addEventListener('click', () => select(ALL_NODES));
byId('key').addEventListener('input', showOwners);
window.addEventListener('hashchange', showTheme);

showTheme();
poll();
