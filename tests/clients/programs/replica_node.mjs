// node-redis and ioredis, set up to read from replicas. `node replica_node.mjs SENTINEL-PORT DIRECT-PORT KEY...`:
// see test_replica_clients.py. Each client prints the values of the keys.
import Redis from 'ioredis';
import { createCluster, createSentinel } from 'redis';

const host = '127.0.0.1';
const [sentinelPort, directPort] = process.argv.slice(2, 4).map(Number);
const clients = [
  await createSentinel({ name: 'any', sentinelRootNodes: [{ host, port: sentinelPort }], replicaPoolSize: 1 }).connect(),
  await createCluster({ rootNodes: [{ socket: { host, port: directPort } }], useReplicas: true }).connect(),
  new Redis({ name: 'any', sentinels: [{ host, port: sentinelPort }], role: 'slave' }),
  new Redis.Cluster([{ host, port: directPort }], { scaleReads: 'slave' }),
];
for (const client of clients) {
  const values = [];
  for (const key of process.argv.slice(4)) values.push(await client.get(key));
  console.log(values.join(' '));
}
process.exit(0);
