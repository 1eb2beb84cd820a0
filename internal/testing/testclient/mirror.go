package testclient

import (
	"cmp"
	"encoding/base64"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/taskmeta"
)

// MakeMirror turns a topic into a read-only copy that belongs to a mirror named old.
func MakeMirror(t testing.TB, admin *kadm.Client, topic string) {
	t.Helper()
	AlterTopic(t, admin, topic, kadm.AlterConfig{Name: mirroring.KeyName, Value: new("old")})
}

// Promote makes a mirror topic writable.
func Promote(t testing.TB, admin *kadm.Client, topic string) {
	t.Helper()
	AlterTopic(t, admin, topic, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: mirroring.KeyName})
}

// MakeOffsetsForeign makes the offsets of a stream application look as if a mirror had copied them from another cluster, together
// with some of the topics that it writes.
func MakeOffsetsForeign(t testing.TB, admin *kadm.Client, group string, topics ...string) {
	t.Helper()
	sourceID := [16]byte{0xab, 0xcd, 0xef, 0x01}

	for _, topic := range topics {
		text := base64.RawURLEncoding.EncodeToString(sourceID[:])
		AlterTopic(t, admin, topic, kadm.AlterConfig{Name: mirroring.KeySourceIDs, Value: &text})
	}

	committed, err := admin.FetchOffsets(t.Context(), group)
	if err != nil {
		t.Fatal(err)
	}

	var copies kadm.Offsets
	committed.Offsets().Each(func(o kadm.Offset) {
		m, _ := taskmeta.Parse(o.Metadata)
		for i, e := range m.Entries {
			if prefix, _, found := strings.Cut(e.Name, ":"); found && strings.HasPrefix(prefix, "klamm#") {
				m.Entries[i].Name = prefix + ":" + taskmeta.ShortID(sourceID)
			}
		}

		o.Metadata, o.LeaderEpoch = m.Encode(), -1
		copies.Add(o)
	})
	if err := admin.CommitAllOffsets(t.Context(), group, copies); err != nil {
		t.Fatal(err)
	}
}

// AlterTopic changes the configuration of a topic.
func AlterTopic(t testing.TB, admin *kadm.Client, topic string, changes ...kadm.AlterConfig) {
	t.Helper()
	results, err := admin.AlterTopicConfigs(t.Context(), changes, topic)
	result, missing := results.On(topic, nil)
	if err := cmp.Or(err, missing, result.Err); err != nil {
		t.Fatal(err, result.ErrMessage)
	}
}
