package properties

import (
	_ "embed" // the table of keys
	"strings"

	"github.com/klamm/klamm/internal/foundation/config"
)

// table lists the releases of Kafka that have each key.
//
//go:embed kafka-keys.tsv
var table string

// history is the first release of Kafka that has a key, and the last one if Kafka has removed it.
type history struct {
	since, until string
}

// historyOf returns the history of a key. ok is false if no release of Kafka has it.
func historyOf(scope config.Scope, key string) (h history, ok bool) {
	prefix := scope.String() + "\t" + key + "\t"
	for line := range strings.Lines(table) {
		if rest, found := strings.CutPrefix(line, prefix); found {
			since, until, _ := strings.Cut(strings.TrimSuffix(rest, "\n"), "\t")
			return history{since, until}, true
		}
	}
	return history{}, false
}

// text returns the history in words.
func (h history) text() string {
	s := "Kafka " + h.since
	if h.since == "0.9" {
		s += " or earlier"
	}
	if h.until != "" {
		s += ", until " + h.until
	}
	return s
}

// past returns the broker keys that Kafka has removed.
func past() (keys []string) {
	for line := range strings.Lines(table) {
		f := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		if len(f) == 4 && f[0] == config.Broker.String() && f[3] != "" {
			keys = append(keys, f[1])
		}
	}
	return keys
}
