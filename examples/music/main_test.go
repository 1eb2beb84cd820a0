package main

import (
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/examples/internal/demo"
)

// TestMain lets the test binary run as an instance, because the example starts its own program for each.
func TestMain(m *testing.M) {
	if slices.Contains(os.Args, "-instance") {
		main()
		return
	}
	m.Run()
}

func TestBothInstancesServeTheChartsAndOneSurvivesTheOther(t *testing.T) {
	top := func(instance string, rounds int) string {
		text := "Top five from the " + instance + " instance:\n"
		for i, song := range catalog[:5] {
			text += fmt.Sprintf("%4d  %s: %s\n", rounds*(7-i), song.Artist, song.Name)
		}
		return text
	}
	end := "signal: killed"
	if runtime.GOOS == "windows" {
		end = "exit status 1"
	}
	want := top("first", 1) + top("second", 1) +
		"The first instance has ended (" + end + "). The second takes over when the first one's session times out.\n" +
		"Playing everything again.\n" + top("second", 2)
	got := demo.Test(t, run)("Still playing")
	if !strings.HasPrefix(got, want) {
		t.Fatalf("got\n%swant\n%s", got, want)
	}

	_, url, _ := strings.Cut(strings.TrimSpace(got), " at ")
	// This chart has its own task, which may lag. The music also plays on, so the counts have only a lower bound.
	rows, err := demo.Poll(t.Context(), url+"/state/genre-charts/punk", func(rows []struct{ Value chart }) bool {
		return len(rows[0].Value) >= 4 && !slices.ContainsFunc(rows[0].Value, func(e entry) bool { return e.Plays < 2*(8-e.ID) })
	})
	if err != nil {
		t.Fatal(err)
	}
	punk := rows[0].Value
	for i, e := range punk {
		if len(punk) != 4 || e.Genre != "Punk" || i > 0 && e.Plays > punk[i-1].Plays {
			t.Fatalf("the punk chart is %v", punk)
		}
	}
}
