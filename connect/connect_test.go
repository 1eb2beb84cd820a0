package connect_test

import (
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/connect"
)

var definition = connect.Definition{Keys: []connect.Key{
	{Name: "url", Required: true},
	{Name: "password", Type: connect.KeyPassword, Validate: func(string) error { return errors.New("too short") }},
	{Name: "mode", Default: "bulk", Values: []string{"bulk", "incrementing"}},
	{Name: "poll.ms", Type: connect.KeyLong, Default: "5000", Validate: connect.AtLeast(1)},
	{Name: "tables", Type: connect.KeyList},
	{Name: "signal.*", Unsupported: "remove it"},
	{Name: "quote", Default: "always", Unsupported: "names are always quoted"},
}}

func TestParseAppliesDefaultsAndNormalizes(t *testing.T) {
	c, err := definition.Parse(map[string]string{"url": " u ", "mode": "INCREMENTING", "tables": "a, b,", "quote": "ALWAYS", "x.y": "1"})
	if err != nil {
		t.Fatal(err)
	}
	if c.String("url") != "u" || c.String("mode") != "incrementing" || c.Millis("poll.ms") != 5*time.Second ||
		!slices.Equal(c.List("tables"), []string{"a", "b"}) || c.Prefixed("x.")["y"] != "1" {
		t.Errorf("got %v", c)
	}
}

func TestParseNamesEveryBadKeyAndNoSecret(t *testing.T) {
	_, err := definition.Parse(map[string]string{"password": "hunter2", "mode": "x", "poll.ms": "0", "signal.topic": "s", "quote": "never"})
	want := []string{
		"url: a value is required",
		"password: invalid value: too short",
		`mode: invalid value "x": expected one of bulk, incrementing`,
		`poll.ms: invalid value "0": expected at least 1`,
		"signal.topic: not supported: remove it",
		"quote: not supported: names are always quoted",
	}
	if fmt.Sprint(err) != strings.Join(want, "\n") {
		t.Errorf("got %v", err)
	}
}

func TestDecimalPrintsAllDigits(t *testing.T) {
	for want, d := range map[string][2]int{"-0.05": {-5, 2}, "12.30": {1230, 2}, "0.0": {0, 1}, "700": {7, -2}, "0": {0, -2}} {
		if got := (connect.Decimal{Unscaled: big.NewInt(int64(d[0])), Scale: d[1]}).String(); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestRetriableSurvivesWrapping(t *testing.T) {
	cause := errors.New("down")
	err := fmt.Errorf("put: %w", connect.Retriable(cause))
	if !connect.IsRetriable(err) || !errors.Is(err, cause) || connect.IsRetriable(cause) || connect.Retriable(nil) != nil {
		t.Errorf("got %v", err)
	}
}
