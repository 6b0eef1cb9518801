// Clients in Go. The protocol is in tests/cluster/support/counters.py.
// Build this file together with the file of a client.
package main

import (
	"bufio"
	"fmt"
	"os"
)

func main() {
	increment := connect(os.Args[2], os.Args[3] == "timeouts", os.Args[4:])
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		if count, err := increment(lines.Text()); err != nil {
			fmt.Printf("%q\n", err)
		} else {
			fmt.Println(count)
		}
	}
}
