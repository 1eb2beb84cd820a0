package testclient

import (
	"regexp"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/kafka/loss"
)

var acceptCommand = regexp.MustCompile(`klamm job accept ([0-9a-f]+)`)

// Stops returns the losses at which jobs have stopped.
func Stops(t testing.TB, cl *kgo.Client) []loss.Stop {
	t.Helper()

	stops, err := loss.NewStopLog().Stops(t.Context(), cl)
	if err != nil {
		t.Fatal(err)
	}
	return stops
}

// AcceptLoss does what the command in a job's error does. It fails the test if the error names no stored loss.
func AcceptLoss(t testing.TB, cl *kgo.Client, message string) {
	t.Helper()

	stops, command := Stops(t, cl), acceptCommand.FindStringSubmatch(message)
	named := slices.IndexFunc(stops, func(s loss.Stop) bool { return command != nil && s.ID == command[1] })
	if named < 0 {
		t.Fatalf("%q names none of the stops %v", message, stops)
	}

	if err := loss.Accept(t.Context(), cl, stops[named]); err != nil {
		t.Fatal(err)
	}
}
