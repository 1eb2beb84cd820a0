package main

import (
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/streams"
	"github.com/klamm/klamm/streams/streamstest"
)

// countWindow is tumbling if its size and slide are equal. Otherwise its windows overlap, or have gaps.
type countWindow struct{ size, slide int }

// String returns the window as an argument of CountWindows.java.
func (w countWindow) String() string { return fmt.Sprintf("%d/%d", w.size, w.slide) }

var countWindows = []countWindow{{1, 1}, {2, 2}, {7, 7}, {100, 100}, {2, 1}, {6, 2}, {7, 3}, {50, 49}, {1, 4}, {3, 5}}

// compareWithFlink gives the same events to count windows in package streamstest and in Flink.
func compareWithFlink() error {
	// Flink has no null keys or values.
	events := slices.DeleteFunc(generate(rand.New(rand.NewPCG(*seed, 0)), []string{"in"}, *total), func(e event) bool {
		return e.key == null || e.value == null
	})
	var input strings.Builder
	for _, e := range events {
		fmt.Fprintln(&input, e.key, e.value)
	}
	java := exec.Command("java", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1", "--add-opens=java.base/java.util=ALL-UNNAMED",
		"-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp", *classPath, "CountWindows")
	for _, w := range countWindows {
		java.Args = append(java.Args, w.String())
	}
	java.Stdin, java.Stderr = strings.NewReader(input.String()), os.Stderr
	output, err := java.Output()
	if err != nil {
		return err
	}
	reference := map[string][]string{}
	for line := range strings.Lines(string(output)) {
		window, result, _ := strings.Cut(strings.TrimSpace(line), "> ")
		reference[window] = append(reference[window], result)
	}

	for _, w := range countWindows {
		got, want := w.results(events), reference[w.String()]
		same := 0
		for same < min(len(got), len(want)) && got[same] == want[same] {
			same++
		}
		if same == 0 || same < max(len(got), len(want)) {
			fmt.Printf("FAIL count-windows/%s: after %d equal results, Flink has %q, and Go has %q\n",
				w, same, want[same:min(same+1, len(want))], got[same:min(same+1, len(got))])
			continue
		}
		fmt.Printf("ok count-windows/%s %d events, %d results\n", w, len(events), same)
	}
	return nil
}

// results returns a line "KEY VALUES" for each window that completes. The application crashes now and then.
func (w countWindow) results(events []event) (lines []string) {
	t := &standalone{}
	defer t.finish()
	b := streams.NewBuilder()
	byKey := streams.From[string, string](b, "in").GroupByKey()
	streams.CountWindows(byKey, w.size, w.slide, func(_, value, values string) string { return values + value }).To("out")
	d := streamstest.New(t, b, streamstest.Options{CrashAfter: func(n int) bool { return n%509 == 20 }})
	in := streamstest.NewTopic[string, string](d, "in")
	for _, e := range events {
		in.PipeAt(e.key, e.value, time.UnixMilli(e.time))
	}
	for _, r := range streamstest.NewTopic[string, string](d, "out").Read() {
		lines = append(lines, r.Key+" "+r.Value)
	}
	return lines
}
