package partition

import (
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/apptest"
	"github.com/klamm/klamm/internal/cli/reassign"
)

func TestPartitionsAreNamedInSeveralWays(t *testing.T) {
	topics := kadm.TopicDetails{}
	for _, name := range []string{"orders", "orders-eu", "__internal"} {
		d := kadm.TopicDetail{Topic: name, IsInternal: name[0] == '_', Partitions: kadm.PartitionDetails{}}
		for i := range int32(4) {
			d.Partitions[i] = kadm.PartitionDetail{Topic: name, Partition: i, Replicas: []int32{1}}
		}
		topics[name] = d
	}
	for _, c := range []struct {
		arg   string
		count int
		fails int
	}{
		{"orders", 4, 0}, {"orders:1", 1, 0}, {"orders/1", 1, 0}, {"orders:0,2-3", 3, 0}, {"orders*", 8, 0}, {"orders*:3-9", 2, 0}, {"*", 8, 0},
		{"__internal:0", 1, 0}, {"orders:2-4", 2, 1}, {"none*", 0, 1},
	} {
		want, err := Parse(&cobra.Command{}, []string{c.arg, c.arg}) // the same one twice counts once
		if err != nil {
			t.Errorf("%s: %v", c.arg, err)
			continue
		}
		found, fails := Find(t.Context(), apptest.Discard(), nil, topics, want[:1])
		again, _ := Find(t.Context(), apptest.Discard(), nil, topics, want)
		if len(found) != c.count || len(fails) != c.fails || len(again) != c.count {
			t.Errorf("%s selects %d partitions with %d failures, want %d and %d", c.arg, len(found), len(fails), c.count, c.fails)
		}
	}
	for _, bad := range []string{"orders:", "orders:x", "orders:3-1", "orders:-1", "", "a[:1"} {
		if _, err := Parse(&cobra.Command{}, []string{bad}); err == nil || app.ExitCode(err) != app.ExitUsage {
			t.Errorf("%q: %v", bad, err)
		}
	}
}

func TestAPartitionIsOKOnlyWithItsPreferredLeaderAndAllReplicasInSync(t *testing.T) {
	for want, p := range map[string]kadm.PartitionDetail{
		stateOK:        {Leader: 1, Replicas: []int32{1, 2}, ISR: []int32{2, 1}},
		stateElsewhere: {Leader: 2, Replicas: []int32{1, 2}, ISR: []int32{2, 1}},
		stateOutOfSync: {Leader: 2, Replicas: []int32{1, 2}, ISR: []int32{2}},
		stateOffline:   {Leader: -1, Replicas: []int32{1, 2}, ISR: []int32{1, 2}},
	} {
		if got := newRow(p).State; got != want {
			t.Errorf("%+v is %s, want %s", p, got, want)
		}
	}
}

func TestTheTimeLeftFollowsFromWhatWasCopiedSinceTheFirstLook(t *testing.T) {
	before := []reassign.Moving{{Topic: "a", Copied: 100, Total: 1000}, {Topic: "done", Copied: 9, Total: 10}}
	after := []reassign.Moving{{Topic: "a", Copied: 300, Total: 1000}, {Topic: "new", Total: 5}}
	rows := rates(before, after, 2*time.Second)
	if len(rows) != 2 || *rows[0].Rate != 100 || rows[0].left() != "7 s" || rows[1].Rate != nil || rows[1].left() != "-" {
		t.Errorf("%+v", rows)
	}
}
