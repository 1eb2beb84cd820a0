package node_test

import (
	"os"
	"testing"
)

// TestANodeStartsOnTheDataOfVersion02 opens a small directory that Klamm 0.2 wrote, as its
// clean stop and as kill -9 left it.
func TestANodeStartsOnTheDataOfVersion02(t *testing.T) {
	for _, how := range []string{"clean", "killed"} {
		t.Run(how, func(t *testing.T) {
			dir := t.TempDir()
			if err := os.CopyFS(dir, os.DirFS("../storage/commitlog/testdata/0.2/"+how)); err != nil {
				t.Fatal(err)
			}
			n := boot(t, plan{dir: dir, overrides: []string{"offsets.topic.num.partitions=1"}})
			if n.Info().Topics != 4 {
				t.Errorf("%d topics", n.Info().Topics)
			}
			r := dialRaw(t, n.addr)
			for topic, want := range map[string][2]int64{"orders": {15, 40}, "users": {0, 20}, "empty": {0, 0}} {
				if start, end := r.listOffset(topic, -2), r.listOffset(topic, -1); start != want[0] || end != want[1] {
					t.Errorf("%s begins at %d and ends at %d, want %v", topic, start, end, want)
				}
			}
			if v := values(t, r.fetch("orders", 39, 1, 1000).Records, 39); len(v) != 1 || v[0] != "40" {
				t.Errorf("the last record of orders: %q", v)
			}
			if at := r.committed("readers", "orders"); at != 20 {
				t.Errorf("group readers is at %d", at)
			}
			r.put("orders", -1, plain(t, "41"))
			n.stop(t)
		})
	}
}
