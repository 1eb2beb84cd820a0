package testclient

import (
	"cmp"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/protocol/mirroring"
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

// AlterTopic changes the configuration of a topic.
func AlterTopic(t testing.TB, admin *kadm.Client, topic string, changes ...kadm.AlterConfig) {
	t.Helper()
	results, err := admin.AlterTopicConfigs(t.Context(), changes, topic)
	result, missing := results.On(topic, nil)
	if err := cmp.Or(err, missing, result.Err); err != nil {
		t.Fatal(err, result.ErrMessage)
	}
}
