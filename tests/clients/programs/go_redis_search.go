// go-redis creates, asks about and searches an index, in RESP2. `go_redis_search PORT DIRECT_PORT`
package main

import (
	"context"
	"fmt"
	"os"

	"github.com/redis/go-redis/v9"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func expect(wanted string, values ...any) {
	if got := fmt.Sprint(values); got != wanted {
		panic(got + " instead of " + wanted)
	}
}

func run(client redis.Cmdable) {
	ctx := context.Background()
	must(client.FTCreate(ctx, "shop", &redis.FTCreateOptions{OnHash: true, Prefix: []any{"item:"}},
		&redis.FieldSchema{FieldName: "title", FieldType: redis.SearchFieldTypeText},
		&redis.FieldSchema{FieldName: "price", FieldType: redis.SearchFieldTypeNumeric, Sortable: true}).Result())
	for price, title := range []string{"Running shoes", "A “red” shoe", "Socks"} {
		must(client.HSet(ctx, fmt.Sprint("item:", price), "title", title, "price", price).Result())
	}

	info := must(client.FTInfo(ctx, "shop").Result())
	expect("[shop 3 HASH [item:] true 0]", info.IndexName, info.NumDocs, info.IndexDefinition.KeyType,
		info.IndexDefinition.Prefixes, info.Attributes[1].Sortable, info.CursorStats.IndexTotal)

	hits := must(client.FTSearchWithArgs(ctx, "shop", "shoe",
		&redis.FTSearchOptions{SortBy: []redis.FTSearchSortBy{{FieldName: "price", Desc: true}}}).Result())
	expect("[2 item:1 Running shoes]", hits.Total, hits.Docs[0].ID, hits.Docs[1].Fields["title"])

	rows := must(client.FTAggregateWithArgs(ctx, "shop", "*", &redis.FTAggregateOptions{
		GroupBy: []redis.FTAggregateGroupBy{{Reduce: []redis.FTAggregateReducer{
			{Reducer: redis.SearchStdDev, Args: []any{"@price"}, As: "spread"}}}}}).Result())
	expect("[1]", rows.Rows[0].Fields["spread"])
	must(client.FTDropIndexWithArgs(ctx, "shop", &redis.FTDropIndexOptions{DeleteDocs: true}).Result())
}

func main() {
	run(redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + os.Args[1], Protocol: 2}))
	run(redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{"127.0.0.1:" + os.Args[2]}, Protocol: 2}))
}
