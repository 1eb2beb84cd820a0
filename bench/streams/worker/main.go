// Command worker is the Go side of bench/streams, and takes the same lines as Nexmark.java. It is a program of its own so that it
// does not carry the broker in its memory. Its arguments are the broker and the state directory.
package main

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"log"
	"log/slog"
	"os"
	"runtime/pprof"
	"strings"

	"github.com/klamm/klamm/streams"
)

var (
	budget  = flag.Int64("budget", 0, "the memory budget in bytes; 0 is the default")
	profile = flag.String("cpuprofile", "", "file for a CPU profile")
)

func main() {
	flag.Parse()
	if *profile != "" {
		f, err := os.Create(*profile)
		if err == nil {
			err = pprof.StartCPUProfile(f)
		}
		if err != nil {
			log.Fatal(err)
		}
		defer pprof.StopCPUProfile()
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		if err := run(strings.Fields(lines.Text()), func() { lines.Scan() }); err != nil {
			log.Fatal(err)
		}
		fmt.Println(0) // it does not time the restoration, so its whole run counts as that
	}
}

// run runs the query in the words of a line until wait returns.
func run(words []string, wait func()) error {
	query, id := words[0], words[1]
	app, err := streams.New(topology(query, id, words[2:]), streams.Config{
		ApplicationID: id, Brokers: []string{flag.Arg(0)}, StateDir: flag.Arg(1), MemoryBytes: *budget,
		Logger: slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})),
	})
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
