// Jedis creates, asks about and searches an index. `java JedisSearch PORT DIRECT_PORT`
import java.util.*;
import redis.clients.jedis.*;
import redis.clients.jedis.search.*;
import redis.clients.jedis.search.aggr.*;
import redis.clients.jedis.search.schemafields.*;

public class JedisSearch {
    static void expect(String wanted, Object... values) {
        if (!Arrays.toString(values).equals(wanted)) {
            throw new AssertionError(Arrays.toString(values) + " instead of " + wanted);
        }
    }

    static void run(UnifiedJedis client) {
        client.ftCreate("shop", FTCreateParams.createParams().prefix("item:"), TextField.of("title"));
        client.ftAlter("shop", NumericField.of("price").sortable());
        client.ftAliasAdd("store", "shop");
        List<String> titles = List.of("Running shoes", "A red shoe", "Socks");
        for (int price = 0; price < titles.size(); price++) {
            client.hset("item:" + price, Map.of("title", titles.get(price), "price", "" + price));
        }

        Map<String, Object> info = client.ftInfo("store");
        expect("[shop, 3]", info.get("index_name"), info.get("num_docs"));

        SearchResult hits = client.ftSearch("store", new Query("shoe").setSortBy("price", false));
        expect("[2, item:1, Running shoes]", hits.getTotalResults(), hits.getDocuments().get(0).getId(),
               hits.getDocuments().get(1).getString("title"));

        AggregationResult rows = client.ftAggregate("store", new AggregationBuilder("*")
            .apply("contains(lower(@title), 'shoe')", "is_shoe")
            .groupBy("@is_shoe", Reducers.first_value("@title", SortedField.desc("@price")).as("dearest"))
            .limit(0, 1).sortBy(SortedField.desc("@is_shoe")));
        expect("[A red shoe]", rows.getRow(0).getString("dearest"));
        client.ftAliasDel("store");
        client.ftDropIndexDD("shop");
    }

    public static void main(String[] ports) {
        JedisClientConfig config = DefaultJedisClientConfig.builder().socketTimeoutMillis(60000).build();
        try (var plain = new JedisPooled(new HostAndPort("127.0.0.1", Integer.parseInt(ports[0])), config);
             var cluster = new JedisCluster(Set.of(new HostAndPort("127.0.0.1", Integer.parseInt(ports[1]))), config)) {
            run(plain);
            run(cluster); // sends each change of a definition to every node
        }
    }
}
