// ioredis, node-redis and Valkey GLIDE. The protocol is in tests/cluster/support/counters.py.
import readline from 'node:readline';

const [client, mode, settings, ...words] = process.argv.slice(2);
const addresses = words.map((word) => word.split(':')).map(([host, port]) => ({ host, port: Number(port) }));
const [{ host, port }] = addresses;
const hasTimeouts = settings === 'timeouts';

const clients = {
  async ioredis() {
    const { Redis } = await import('ioredis');
    const timeouts = !hasTimeouts ? {} : { socketTimeout: 3000, sentinelCommandTimeout: 500, disconnectTimeout: 500 };
    return {
      plain: () => new Redis({ host, port, ...timeouts }),
      sentinel: () => new Redis({ sentinels: addresses, name: 'mymaster', ...timeouts }),
      cluster: () => new Redis.Cluster(addresses, { redisOptions: timeouts }),
    }[mode]().on('error', () => {});
  },
  async 'node-redis'() {
    const { createClient, createCluster, createSentinel } = await import('redis');
    const timeouts = !hasTimeouts ? {} : { socket: { socketTimeout: 3000, reconnectStrategy: 100 }, pingInterval: 1000 };
    const quick = !hasTimeouts ? {} : { socket: { socketTimeout: 1000 }, pingInterval: 300 };
    const url = `redis://${host}:${port}`;
    const redis = {
      plain: () => createClient({ url, ...timeouts }),
      sentinel: () => createSentinel({ name: 'mymaster', sentinelRootNodes: addresses, nodeClientOptions: timeouts, sentinelClientOptions: quick }),
      cluster: () => createCluster({ rootNodes: addresses.map((socket) => ({ socket })), defaults: timeouts }),
    }[mode]().on('error', () => {});
    await redis.connect();
    return redis;
  },
  async GLIDE() {
    const { GlideClient, GlideClusterClient, Logger } = await import('@valkey/valkey-glide');
    Logger.init('off'); // its log would go to the standard output
    const timeouts = !hasTimeouts ? {} : { requestTimeout: 3000 };
    return {
      plain: () => GlideClient.createClient({ addresses: [{ host, port }], ...timeouts }),
      cluster: () => GlideClusterClient.createClient({ addresses, ...timeouts }),
    }[mode]();
  },
};

const redis = await clients[client]();
for await (const key of readline.createInterface({ input: process.stdin })) {
  console.log(String(await redis.incr(key).catch((error) => JSON.stringify(String(error)))));
}
process.exit(0);
