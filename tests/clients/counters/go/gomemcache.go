package main

import (
	"time"

	"github.com/bradfitz/gomemcache/memcache"
)

// The library serializes nothing, so the count is kept in the item's flags.
func connect(protocol string, hasTimeouts bool, addresses []string) func(string) (int64, error) {
	cache := memcache.New(addresses...)
	cache.Timeout = 3 * time.Second
	return func(key string) (int64, error) {
		item, err := cache.Get(key)
		if err == memcache.ErrCacheMiss {
			return 1, cache.Add(&memcache.Item{Key: key, Flags: 1})
		}
		if err != nil {
			return 0, err
		}
		item.Flags++
		return int64(item.Flags), cache.CompareAndSwap(item)
	}
}
