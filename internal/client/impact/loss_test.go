package impact

import (
	"strings"
	"testing"
)

// topicWith returns a topic with some KEY=VALUE. The value ? is unknown.
func topicWith(configs string) Lookup {
	const defaults = "cleanup.policy=delete retention.ms=100 retention.bytes=-1 delete.retention.ms=10 " +
		"min.compaction.lag.ms=0 klamm.queue.finished.retention.ms=5 "

	values := map[string]string{}
	for pair := range strings.FieldsSeq(defaults + configs) {
		key, value, _ := strings.Cut(pair, "=")
		values[key] = value
	}
	return func(key string) (string, bool) {
		value, ok := values[key]
		return value, ok && value != "?"
	}
}

func TestOnlyChangesThatCanDeleteRecordsAreALoss(t *testing.T) {
	const compact = "cleanup.policy=compact "

	for _, c := range []struct{ before, after, want string }{
		{"", "", ""},
		{"", "retention.ms=101", ""},
		{"", "retention.ms=-1", ""},
		{"", "cleanup.policy=", ""},
		{"", "delete.retention.ms=1", ""},
		{compact, compact + "retention.ms=1", ""},
		{compact, "retention.ms=-1", ""},
		{"remote.storage.enable=true", "remote.storage.enable=TRUE local.retention.ms=1", ""},

		{"", "retention.ms=0", "retention.ms=0"},
		{"retention.ms=-1", "", "retention.ms=100"},
		{"", "retention.ms=?", "do not show"},
		{"", "retention.bytes=9", "retention.bytes=9"},
		{"", compact, "compaction"},
		{compact, "cleanup.policy=compact,delete", "retention.ms=100"},
		{compact, compact + "delete.retention.ms=1", "tombstones"},
		{compact + "min.compaction.lag.ms=9", compact, "replaced records"},
		{"remote.storage.enable=true", "", "tiered storage"},
		{"", "klamm.queue.enable=true retention.ms=-1", "finished jobs"},
	} {
		got := Loss(topicWith(c.before), topicWith(c.after))
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("from %q to %q: got %q, want %q", c.before, c.after, got, c.want)
		}
	}
}

func TestThePreviewPromisesATimeOnlyOnKlamm(t *testing.T) {
	if got := expiry(topicWith("flush.before.ack=true"), 3600000); !strings.HasSuffix(got, "takes up to 1 h 5 min") {
		t.Errorf("on Klamm: %s", got)
	}
	if got := expiry(topicWith(""), 3600000); !strings.Contains(got, "its whole segment") {
		t.Errorf("on Apache Kafka: %s", got)
	}
}
