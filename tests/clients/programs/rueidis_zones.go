// rueidis reads keys at the replicas of one zone. `rueidis_zones DIRECT_PORT ZONE KEY...`
package main

import (
	"context"
	"fmt"
	"os"

	"github.com/redis/rueidis"
)

func main() {
	client, err := rueidis.NewClient(rueidis.ClientOption{
		InitAddress:         []string{"127.0.0.1:" + os.Args[1]},
		EnableReplicaAZInfo: true,
		SendToReplicas:      func(command rueidis.Completed) bool { return command.IsReadOnly() },
		ReadNodeSelector:    rueidis.AZAffinityReplicasAndPrimaryNodeSelector(os.Args[2]),
	})
	if err != nil {
		panic(err)
	}
	defer client.Close()
	for _, key := range os.Args[3:] {
		value, err := client.Do(context.Background(), client.B().Get().Key(key).Build()).ToString()
		if err != nil {
			panic(err)
		}
		fmt.Println(value)
	}
}
