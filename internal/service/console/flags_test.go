package console

import (
	"testing"

	"github.com/klamm/klamm/internal/client/failure"
)

func TestProblemsNameFlagsOnlyInCommands(t *testing.T) {
	for try, want := range map[string]string{
		"klamm topic list --deleted":                 "klamm topic list --deleted",
		"correct the schema; --type sets its format": "correct the schema",
		"--from TOPIC, if it had one before":         "",
		"-X security.protocol=SSL, or SASL_SSL":      "these keys in the console's configuration: security.protocol=SSL, or SASL_SSL",
		"-b HOST:PORT with the port of a broker":     "another address in the console's bootstrap.servers",
		"a read-only user":                           "a read-only user",
	} {
		if got := problemOf(&failure.Error{Try: try}).Try; got != want {
			t.Errorf("%s: got %q, want %q", try, got, want)
		}
	}

	got := problemOf(failure.Invalid("--to, --by or --to-group is missing for a--to")).What
	if got != "the target, the distance or the other group is missing for a--to" {
		t.Error(got)
	}
}
