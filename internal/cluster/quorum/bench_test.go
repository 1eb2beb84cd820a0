package quorum

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/testing/race"
)

func TestFiguresOnTheOperatingSystem(t *testing.T) {
	if testing.Short() && race.Enabled {
		t.Skip("too slow under the race detector: it creates thousands of partitions")
	}
	n := newNode(t, disk.OS(), t.TempDir()+"/data", 1)
	n.tweak = func(o *Options) { o.Defaults = controller.DefaultDefaults() }
	begin := time.Now()
	n.mustStart()
	n.wait()
	fresh := time.Since(begin)
	if _, err := n.ask(register(1)); err != nil {
		t.Fatal(err)
	}
	begin = time.Now()
	resp, err := n.ask(create("t", 9900))
	created(t, resp, err)
	big := time.Since(begin)
	begin = time.Now()
	n.stop()
	stop := time.Since(begin)
	begin = time.Now()
	n.mustStart()
	n.wait()
	again := time.Since(begin)
	n.stop()
	n.tweak = func(o *Options) { o.StopSnapshotBytes = 1 << 40 }
	n.mustStart()
	n.wait()
	if _, err := n.ask(remove("t")); err != nil {
		t.Fatal(err)
	}
	resp, err = n.ask(create("t", 9900))
	created(t, resp, err)
	n.stop()
	begin = time.Now()
	n.mustStart()
	n.wait()
	replay := time.Since(begin)
	if got := n.feed.Image().NumPartitions(); got != 9900 {
		t.Fatalf("%d partitions", got)
	}
	begin = time.Now()
	crashing := register(1)
	crashing.IncarnationId = wire.UUID{7}
	before, _ := n.feed.Image().Offset()
	if _, err := n.ask(crashing); err != nil {
		t.Fatal(err)
	}
	if after, _ := n.feed.Image().Offset(); after-before != 9903 { // with the transaction's begin and end
		t.Errorf("an unclean restart took %d records", after-before)
	}
	crashed := time.Since(begin)
	n.stop()
	t.Logf("registered after a crash in %s", crashed)
	t.Logf("fresh start %s, 9,900 partitions created in %s, stop %s, start from the snapshot %s, by replay %s", fresh, big, stop, again, replay)
}

func BenchmarkPropose(b *testing.B) {
	for _, callers := range []int{1, 16} {
		b.Run(fmt.Sprintf("callers=%d", callers), func(b *testing.B) {
			n := newNode(b, disk.OS(), b.TempDir()+"/data", 1)
			n.mustStart()
			n.wait()
			if _, err := n.ask(register(1)); err != nil {
				b.Fatal(err)
			}
			var names atomic.Int64
			b.SetParallelism(callers)
			b.ReportAllocs()
			b.ResetTimer()
			b.RunParallel(func(pb *testing.PB) {
				for pb.Next() {
					if _, err := n.askWithin(context.Background(), create(fmt.Sprintf("t%d", names.Add(1)), 1)); err != nil {
						b.Error(err)
						return
					}
				}
			})
			b.StopTimer()
			n.stop()
		})
	}
}
