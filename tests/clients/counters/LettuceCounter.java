// Lettuce. The protocol is in tests/cluster/support/counters.py.
import io.lettuce.core.*;
import io.lettuce.core.api.sync.RedisStringCommands;
import io.lettuce.core.cluster.*;
import io.lettuce.core.codec.StringCodec;
import io.lettuce.core.masterreplica.MasterReplica;
import java.time.Duration;
import java.util.*;

public class LettuceCounter {
    static RedisStringCommands<String, String> connect(String mode, boolean hasTimeouts, List<String> addresses) {
        String query = hasTimeouts ? "?timeout=3s" : "";
        String list = String.join(",", addresses);
        if (mode.equals("plain")) {
            return RedisClient.create("redis://" + list + query).connect().sync();
        }
        if (mode.equals("sentinel")) {
            RedisURI uri = RedisURI.create("redis-sentinel://" + list + query + "#mymaster");
            return MasterReplica.connect(RedisClient.create(), StringCodec.UTF8, uri).sync();
        }
        var uris = addresses.stream().map(address -> RedisURI.create("redis://" + address + query)).toList();
        RedisClusterClient client = RedisClusterClient.create(uris);
        // By default, Lettuce 6 never learns of a failover.
        var refresh = ClusterTopologyRefreshOptions.builder().enablePeriodicRefresh(Duration.ofSeconds(2)).build();
        client.setOptions(ClusterClientOptions.builder().topologyRefreshOptions(refresh).build());
        return client.connect().sync();
    }

    public static void main(String[] arguments) {
        var client = connect(arguments[1], arguments[2].equals("timeouts"), Arrays.stream(arguments).skip(3).toList());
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
