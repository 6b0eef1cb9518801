// Jedis. The protocol is in tests/cluster/support/counters.py.
import java.util.*;
import redis.clients.jedis.*;

public class JedisCounter {
    public static void main(String[] arguments) {
        Set<HostAndPort> addresses = new LinkedHashSet<>();
        Arrays.stream(arguments).skip(3).map(HostAndPort::from).forEach(addresses::add);
        HostAndPort address = addresses.iterator().next();
        JedisClientConfig config = arguments[2].equals("timeouts")
            ? DefaultJedisClientConfig.builder().socketTimeoutMillis(3000).build()
            : DefaultJedisClientConfig.builder().build();
        UnifiedJedis client = switch (arguments[1]) {
            case "plain" -> RedisClient.builder().hostAndPort(address).clientConfig(config).build();
            case "sentinel" -> RedisSentinelClient.builder().masterName("mymaster").sentinels(addresses).clientConfig(config).build();
            default -> RedisClusterClient.builder().nodes(addresses).clientConfig(config).build();
        };
        for (Scanner lines = new Scanner(System.in); lines.hasNextLine();) {
            try {
                System.out.println(client.incr(lines.nextLine()));
            } catch (RuntimeException error) {
                System.out.println(error.toString().replace('\n', ' '));
            }
        }
        System.exit(0);
    }
}
