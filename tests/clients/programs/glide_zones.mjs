// Valkey GLIDE reads keys at the replicas of one zone. `node glide_zones.mjs DIRECT_PORT ZONE KEY...`
import { GlideClusterClient, Logger } from '@valkey/valkey-glide';

Logger.init('off');
const [port, zone, ...keys] = process.argv.slice(2);
const client = await GlideClusterClient.createClient({
  addresses: [{ host: '127.0.0.1', port: Number(port) }],
  readFrom: 'AZAffinityReplicasAndPrimary',
  clientAz: zone,
  requestTimeout: 60000,
});
for (const key of keys) console.log(await client.get(key));
client.close();
