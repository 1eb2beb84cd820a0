package nexmark

import (
	"bufio"
	"flag"
	"fmt"
	"log"
	"log/slog"
	"os"
	"runtime/pprof"
	"strings"

	"github.com/klamm/klamm/streams"
)

// Serve is the main function of a worker, whose arguments are the broker and the state directory. It calls run for each line
// "QUERY APPLICATION TOPIC..." on standard input, and answers when that has returned. wait waits for another line.
func Serve(run func(query, id string, input []string, wait func()) error) {
	profile := flag.String("cpuprofile", "", "file for a CPU profile")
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
		words := strings.Fields(lines.Text())
		if err := run(words[0], words[1], words[2:], func() { lines.Scan() }); err != nil {
			log.Fatal(err)
		}
		fmt.Println(0) // it does not time the restoration, so its whole run counts as that
	}
}

// Config returns the configuration of an application in a worker.
func Config(id string) streams.Config {
	return streams.Config{
		ApplicationID: id, Brokers: []string{flag.Arg(0)}, StateDir: flag.Arg(1),
		Logger: slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn})),
	}
}
