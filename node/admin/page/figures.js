// Parses /dashboard/figures, and turns the counters of each node into rates.

const WINDOW_SAMPLES = 4; // rates span three polls, which steadies the percentiles

export const sum = (items, valueOf) => items.reduce((total, item) => total + valueOf(item), 0);
export const addTo = (map, key, value) => map.set(key, (map.get(key) ?? 0) + value);

export function parseFigures(text) {
  const preamble = {};
  const byNode = new Map();
  let fields = preamble;
  for (const [, name, value] of text.matchAll(/^([^:\r\n]+):([^\r\n]*)/gm)) {
    if (name === 'dashboard_node') {
      fields = {};
      byNode.set(value, fields);
    }
    fields[name] = value;
  }
  return {
    epoch: Number(preamble.epoch),
    periodMs: Number(preamble.period_ms),
    servedBy: preamble.served_by,
    diagnosis: JSON.parse(preamble.diagnosis),
    byNode,
  };
}

export function items(list) {
  return list ? Object.fromEntries(list.split(',').map((item) => item.split('='))) : {};
}

// The last few reports of one node.
export class Figures {
  samples = [];
  state = 'awaited';
  missedPolls = Infinity; // since the last report

  add(fields) {
    const last = this.now;
    const countersRestarted = fields.run_id !== last.run_id ||
      Number(fields.total_commands_processed) < Number(last.total_commands_processed);
    this.state = fields.dashboard_state;
    this.missedPolls = this.state === 'fresh' ? 0 : this.missedPolls + 1;
    if (countersRestarted) this.samples = [];
    if (this.state === 'fresh' && fields.server_time_usec !== last.server_time_usec) {
      this.samples = [...this.samples, fields].slice(-WINDOW_SAMPLES);
    }
  }

  // The rates of the other nodes still span a time in which this node did its part of the work.
  get hasJustEnded() { return this.missedPolls > 0 && this.missedPolls <= WINDOW_SAMPLES; }

  get now() { return this.samples.at(-1) ?? {}; }
  get before() { return this.samples[0] ?? {}; }
  get seconds() { return (this.now.server_time_usec - this.before.server_time_usec) / 1e6; }

  value(name) { return Number(this.now[name]); }
  rate(name) { return Math.max(0, (this.now[name] - this.before[name]) / this.seconds); }

  // The lines "<prefix>0:a=1,b=2", "<prefix>1:..." as objects.
  list(prefix) {
    const found = [];
    while (this.now[prefix + found.length]) found.push(items(this.now[prefix + found.length]));
    return found;
  }

  // How fast each item of a line grows, per second.
  itemRates(name) {
    const before = items(this.before[name]);
    const rateOf = ([item, value]) => [item, Math.max(0, (value - (before[item] ?? 0)) / this.seconds) || 0];
    return Object.fromEntries(Object.entries(items(this.now[name])).map(rateOf));
  }
}

// Histograms are added up first: percentiles of several nodes cannot be averaged.
function percentiles(all, quantiles) {
  const calls = new Map();
  for (const figures of all) {
    for (const [ns, rate] of Object.entries(figures.itemRates('calls_by_time_ns'))) addTo(calls, Number(ns), rate);
  }
  const buckets = [...calls].filter(([, rate]) => rate > 0).sort(([a], [b]) => a - b);
  const total = sum(buckets, ([, rate]) => rate);
  return quantiles.map((quantile) => {
    let seen = 0;
    return buckets.find(([, rate]) => (seen += rate) >= quantile * total)?.[0] ?? NaN;
  });
}

function busiestWorker(figures) {
  const rates = Object.values(figures.itemRates('busy_usec_by_worker'));
  return Math.max(0, ...rates) / 1e6;
}

// [cause, keys per second] for each cause for which keys are being evicted, the most frequent first.
function evictionCauses(all) {
  const prefix = 'evicted_for_';
  const rates = new Map();
  for (const figures of all) {
    for (const line of Object.keys(figures.now).filter((name) => name.startsWith(prefix))) {
      addTo(rates, line.slice(prefix.length).replace('_', ' '), figures.itemRates(line).keys);
    }
  }
  return [...rates].filter(([, rate]) => rate > 0).sort(([, a], [, b]) => b - a);
}

// The nodes whose memory counts in a total. No key can use that of a drained node.
export const withMemory = (nodes) => (nodes.length === 1 ? nodes : nodes.filter((node) => !node.isDrained));

export const freshFigures = (nodes) => nodes.map((node) => node.figures).filter((figures) => figures.state === 'fresh');

// The totals of some nodes. A total that none of them has reported is NaN.
export function summarize(nodes) {
  const all = freshFigures(nodes);
  const holders = freshFigures(withMemory(nodes));
  const total = (valueOf, among = all) => {
    const known = among.map(valueOf).filter(Number.isFinite);
    return known.length > 0 ? sum(known, Number) : NaN;
  };
  const value = (name, among) => total((figures) => figures.value(name), among);
  const rate = (name) => total((figures) => figures.rate(name));
  const waiting = rate('total_command_wait_usec') / 1e6; // commands at a time, in the mean
  const [p50, p99, p999] = percentiles(all, [0.5, 0.99, 0.999]);
  return {
    p50,
    p99,
    p999,
    // One node also works for the clients of the others. Several nodes would count such a command twice.
    commands: rate('total_commands_processed') + (nodes.length === 1 ? rate('commands_from_peers') : 0),
    fromNodes: rate('commands_from_peers'),
    errors: rate('total_error_replies'),
    hitRatio: rate('keyspace_hits') / (rate('keyspace_hits') + rate('keyspace_misses')),
    misses: rate('keyspace_misses'),
    evictions: rate('evicted_keys'),
    evictionCauses: evictionCauses(all),
    cpu: rate('used_cpu_user') + rate('used_cpu_sys'),
    busy: rate('total_workers_busy_usec') / 1e6 /
      total((figures) => (Number.isFinite(figures.rate('total_workers_busy_usec')) ? figures.value('threads') : NaN)),
    busiest: Math.max(...all.map(busiestWorker).filter(Number.isFinite)),
    waiting,
    waitNs: 1e9 * waiting / (rate('total_commands_processed') + rate('commands_from_peers')),
    postponed: rate('total_postponed_commands') + rate('total_postponed_new_clients'),
    dropped: rate('total_dropped_reads'),
    migrated: rate('migration_bytes_sent'),
    toOtherZones: rate('bytes_to_other_zones'),
    clients: value('connected_clients'),
    keys: value('keys_primary'),
    memory: value('used_memory_rss', holders),
    dataset: value('used_memory', holders),
    beforeCompression: value('compressed_bytes_before'),
    afterCompression: value('compressed_bytes_after'),
    compressionCpu: (rate('compress_cpu_usec') + rate('expand_cpu_usec')) / 1e6,
    flash: value('flash_value_bytes'),
    flashSize: value('flash_size'),
    flashReads: rate('flash_reads'),
    flashWritten: rate('flash_written_bytes'),
    memoryLimit: holders.every((figures) => figures.value('maxmemory') > 0) ? value('maxmemory', holders) : NaN,
    drained: nodes.length - withMemory(nodes).length,
    lag: total((figures) => sum(figures.list('replica'), (replica) => Number(replica.lag_bytes))),
  };
}

export function commandRates(nodes) {
  const calls = new Map();
  const microseconds = new Map();
  for (const { figures } of nodes) {
    for (const line of Object.keys(figures.now).filter((name) => name.startsWith('cmdstat_'))) {
      const rates = figures.itemRates(line);
      addTo(calls, line, rates.calls);
      addTo(microseconds, line, rates.usec);
    }
  }
  return [...calls].filter(([, rate]) => rate > 0).map(([line, rate]) => ({
    name: line.replace('cmdstat_', '').replace('|', ' ').toUpperCase(),
    rate,
    meanNs: 1000 * microseconds.get(line) / rate || NaN,
  }));
}
