// Command worker is the Go side of bench/streams, and takes the same lines as Nexmark.java. It is a program of its own so that it
// does not carry the broker in its memory. Its arguments are the broker and the state directory.
package main

import (
	"context"
	"flag"

	"github.com/klamm/klamm/bench/internal/nexmark"
	"github.com/klamm/klamm/streams"
)

var budget = flag.Int64("budget", 0, "the memory budget in bytes; 0 is the default")

func main() { nexmark.Serve(run) }

// run runs a query until wait returns.
func run(query, id string, input []string, wait func()) error {
	config := nexmark.Config(id)
	config.MemoryBytes = *budget
	app, err := streams.New(nexmark.Topology(query, id, input, false), config)
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(context.Background())
	go func() {
		wait()
		stop()
	}()
	return app.Run(ctx)
}
