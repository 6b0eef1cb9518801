package main

import (
	"context"
	"time"

	"github.com/redis/rueidis"
)

func connect(mode string, hasTimeouts bool, addresses []string) func(string) (int64, error) {
	option := rueidis.ClientOption{InitAddress: addresses}
	switch mode {
	case "plain":
		option.ForceSingleClient = true
	case "sentinel":
		option.Sentinel.MasterSet = "mymaster"
	}
	if hasTimeouts {
		option.ConnWriteTimeout = 3 * time.Second
		option.Sentinel.Dialer.KeepAlive = time.Second
	}
	client, err := rueidis.NewClient(option)
	if err != nil {
		panic(err)
	}
	return func(key string) (int64, error) {
		return client.Do(context.Background(), client.B().Incr().Key(key).Build()).AsInt64()
	}
}
