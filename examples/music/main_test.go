package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/klamm/klamm/examples/internal/demo"
)

func TestBothInstancesServeTheChartsAndOneTakesOver(t *testing.T) {
	top := func(instance string, rounds int) string {
		text := "Top five from the " + instance + " instance:\n"
		for i, song := range catalog[:5] {
			text += fmt.Sprintf("%4d  %s: %s\n", rounds*(7-i), song.Artist, song.Name)
		}
		return text
	}
	want := top("first", 1) + top("second", 1) + "Stopping the first instance, and playing everything again.\n" + top("second", 2)
	got := demo.Test(t, run)("Still playing")
	if !strings.HasPrefix(got, want) {
		t.Fatalf("got\n%swant\n%s", got, want)
	}

	_, url, _ := strings.Cut(strings.TrimSpace(got), " at ")
	rows, err := demo.Poll(t.Context(), url+"/state/genre-charts/punk", func(rows []struct{ Value chart }) bool {
		return len(rows[0].Value) == 4
	})
	if err != nil || rows[0].Value[0].ID != 1 || rows[0].Value[3].ID != 7 {
		t.Errorf("the punk chart is %v, %v", rows, err)
	}
}
