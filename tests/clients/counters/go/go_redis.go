package main

import (
	"context"
	"time"

	"github.com/redis/go-redis/v9"
)

func connect(mode string, hasTimeouts bool, addresses []string) func(string) (int64, error) {
	var client redis.Cmdable
	switch mode {
	case "plain":
		client = redis.NewClient(&redis.Options{Addr: addresses[0]})
	case "sentinel":
		client = redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "mymaster", SentinelAddrs: addresses})
	case "cluster":
		options := &redis.ClusterOptions{Addrs: addresses}
		if hasTimeouts {
			options.ClusterStateReloadInterval = 2 * time.Second
		}
		client = redis.NewClusterClient(options)
	}
	return func(key string) (int64, error) { return client.Incr(context.Background(), key).Result() }
}
