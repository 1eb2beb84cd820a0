package replica

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog"
	"github.com/klamm/klamm/internal/storage/disk"
)

// keepFetchersBusy appends to two logs and syncs them as two fetchers would, until the write-ahead log expects more of that.
func (b *broker) keepFetchersBusy() {
	b.topic("followed", 9, 2, sole, "flush.before.ack=true")
	var both sync.WaitGroup
	for i := range int32(2) {
		l := b.get("followed", i).Log()
		both.Go(func() {
			for range 50 {
				<-time.After(time.Duration(1+i) * b.disk.Latency / 10)
				if err := l.Append([]*commitlog.Entry{{Records: batch(record.BuilderOptions{}, "x")}}, 0, now); err != nil {
					b.t.Error(err)
				}
				commitlog.SyncAll([]*commitlog.Log{l})
			}
		})
	}
	both.Wait()
}

func TestALeaderFlushesWhatItLeftToFetchersThatWentIdle(t *testing.T) {
	for name, c := range map[string]struct {
		acks     int16
		replicas []int32
		then     func(*broker, *Partition) error // nil if the flush must not be deferred
	}{
		"the follower has the records": {-1, []int32{self, 2}, func(_ *broker, p *Partition) error {
			return p.Followed(&ReadQuery{FollowerID: 2, Offset: 2}, now)
		}},
		"the follower leaves the ISR": {-1, []int32{self, 2}, func(b *broker, _ *Partition) error {
			b.lead(1, self, sole)
			return nil
		}},
		"there is no follower":      {-1, sole, nil},
		"the producer was answered": {1, []int32{self, 2}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := startBrokerOn(t, &slowDisk{Mem: disk.NewMem(1), Latency: time.Millisecond}, 1)
				b.topic("t", 1, 1, c.replicas, "flush.before.ack=true")
				p := b.get("t", 0)
				mustAppend(t, p, "a")
				must(t, p.Log().Sync())
				b.keepFetchersBusy()
				_, err := appendTo(p, AppendOptions{Acks: c.acks, Epoch: -1, Now: now}, batch(record.BuilderOptions{}, "b"))
				must(t, err)
				if c.then != nil {
					<-time.After(20 * b.disk.Latency)
					equal(t, p.Log().Bounds().Flushed, 1)
					equal(t, p.Committed(-1, 1), false)
					must(t, c.then(b, p))
				}
				<-time.After(20 * b.disk.Latency)
				equal(t, p.Log().Bounds().Flushed, 2)
				equal(t, p.Committed(c.acks, 1), true)
			})
		})
	}
}
