package copying

import (
	"maps"
	"slices"
	"strings"
	"testing"
)

func TestEachKindOfCopyGetsItsKeys(t *testing.T) {
	filters := map[string]Filter{"records": Records, "clone": Clone, "cluster": Cluster, "mirror": Mirror, "backup": Backup}

	for key, want := range map[string]string{
		"retention.ms":                          "backup clone cluster mirror records",
		"key.of.another.broker":                 "backup clone cluster mirror records",
		"min.insync.replicas":                   "backup clone cluster records",
		"confluent.tier.enable":                 "backup clone cluster records",
		"klamm.delay.target":                    "backup clone cluster mirror",
		"klamm.delay.owner":                     "backup cluster mirror",
		"klamm.mirror.name":                     "backup",
		"klamm.remote.restore.from":             "",
		"klamm.remote.restore.take.over":        "",
		"leader.replication.throttled.replicas": "",
	} {
		got := slices.DeleteFunc(slices.Sorted(maps.Keys(filters)), func(name string) bool { return filters[name].Drops(key) })
		if strings.Join(got, " ") != want {
			t.Errorf("%s is kept by %v, want %s", key, got, want)
		}
	}
}

func TestARestoredTopicSetsOnlyTheDefaultsThatItWouldLose(t *testing.T) {
	parse := func(pairs string) map[string]string {
		values := map[string]string{}
		for pair := range strings.FieldsSeq(pairs) {
			key, value, _ := strings.Cut(pair, "=")
			values[key] = value
		}
		return values
	}

	for _, c := range []struct{ old, own, restored, want string }{
		{old: "retention.ms=7 max.message.bytes=9", want: "max.message.bytes=9"},
		{old: "max.message.bytes=9", own: "max.message.bytes=5"},
		{old: "max.message.bytes=9", restored: "message.max.bytes=9"},
		{old: "retention.ms=-1", want: "retention.ms=-1"},
		{old: "retention.ms=-1 cleanup.policy=compact", want: "cleanup.policy=compact"},
		{old: "retention.ms=-1 cleanup.policy=compact", own: "remote.storage.enable=true", want: "retention.ms=-1"},
		{old: "min.compaction.lag.ms=9", own: "max.compaction.lag.ms=5"},
	} {
		d := Defaults{Old: parse(c.old), Here: parse("retention.ms=7 cleanup.policy=delete"), Restored: parse(c.restored)}
		if got := d.Lost(parse(c.own)); !maps.Equal(got, parse(c.want)) {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
