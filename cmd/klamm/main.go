// Command klamm is a broker that every Kafka client can use, and the command line to use it with.
package main

import "github.com/klamm/klamm/klammcmd"

func main() { klammcmd.Main() }
