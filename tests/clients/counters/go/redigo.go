package main

import (
	"time"

	"github.com/FZambia/sentinel"
	"github.com/gomodule/redigo/redis"
	"github.com/mna/redisc"
)

func connect(mode string, hasTimeouts bool, addresses []string) func(string) (int64, error) {
	var timeouts []redis.DialOption
	if hasTimeouts {
		timeouts = []redis.DialOption{redis.DialReadTimeout(3 * time.Second)}
	}
	dial := func(address string) (redis.Conn, error) { return redis.Dial("tcp", address, timeouts...) }
	sentinels := &sentinel.Sentinel{Addrs: addresses, MasterName: "mymaster", Dial: dial}
	cluster := &redisc.Cluster{StartupNodes: addresses, DialOptions: timeouts}
	pool := &redis.Pool{MaxIdle: 1, Dial: func() (redis.Conn, error) {
		if mode == "plain" {
			return dial(addresses[0])
		}
		master, err := sentinels.MasterAddr()
		if err != nil {
			return nil, err
		}
		return dial(master)
	}}
	get := pool.Get
	if mode == "cluster" {
		cluster.Refresh()
		get = cluster.Get
	}
	return func(key string) (int64, error) {
		connection := get()
		defer connection.Close()
		count, err := redis.Int64(connection.Do("INCR", key))
		if err != nil && mode == "cluster" {
			cluster.Refresh()
		}
		return count, err
	}
}
