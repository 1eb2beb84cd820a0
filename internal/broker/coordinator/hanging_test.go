package coordinator

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// transactionState returns a cluster in which the leaders lead a partition of __transaction_state each.
func transactionState(t *testing.T, leaders ...int32) *metadata.Image {
	t.Helper()
	records := []metadata.Record{&wire.TopicRecord{Name: TransactionsTopic, TopicId: wire.UUID{1}}}
	for i, leader := range leaders {
		p := wire.NewPartitionRecord()
		p.TopicId, p.PartitionId, p.Leader, p.LeaderEpoch, p.Replicas = wire.UUID{1}, int32(i), leader, 7, []int32{1, 2}
		records = append(records, p)
	}
	image, _, err := metadata.New("c").Apply(records, 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	return image
}

// Each look of the watchdog sees open transactions and hears a coordinator, which knows one, or does not, or fails. Only what is
// certain counts: a transaction may have just begun, and a coordinator may be loading, moving or away.
func TestATransactionHangsOnlyIfNobodyKnowsItTwice(t *testing.T) {
	const (
		gone      = iota // the partition has no open transaction
		known            // the coordinator knows it
		unknown          // no coordinator knows it
		away             // a coordinator does not answer
		moving           // a coordinator is not the one that the image names
		offline          // a partition of __transaction_state has no leader
		other            // the partition has another one open, which nobody knows
		committed        // no coordinator knows it, but its producer's last transaction was committed
	)
	for name, c := range map[string]struct {
		looks   []int
		hanging int64
		aborted int
	}{
		"it just begins":                         {[]int{unknown}, 0, 0},
		"it has begun between looks":             {[]int{gone, unknown, unknown}, 0, 0},
		"known":                                  {[]int{known, known, known, known}, 0, 0},
		"nobody knows it":                        {[]int{unknown, unknown, unknown}, 1, 0},
		"and for a minute":                       {[]int{unknown, unknown, unknown, unknown, unknown}, 1, 1},
		"it may have been committed":             {[]int{committed, committed, committed, committed, committed}, 1, 0},
		"the coordinator moved once":             {[]int{unknown, unknown, known, unknown}, 0, 0},
		"a coordinator is loading":               {[]int{unknown, moving, moving, moving, moving, moving}, 0, 0},
		"a coordinator does not answer":          {[]int{unknown, away, away, away, away, away}, 0, 0},
		"a coordinator is missing":               {[]int{unknown, offline, offline, offline, offline}, 0, 0},
		"silence in between changes nothing":     {[]int{unknown, unknown, away, unknown}, 1, 0},
		"it is not aborted while one is silent":  {[]int{unknown, unknown, unknown, away, away, away}, 1, 0},
		"it ends before anybody worries":         {[]int{unknown, unknown, gone}, 0, 0},
		"the next one of the same producer":      {[]int{unknown, unknown, other, other}, 0, 0},
		"a coordinator that was wrong is right":  {[]int{unknown, unknown, unknown, known}, 0, 0},
		"it does not hang again from then on":    {[]int{unknown, unknown, unknown, known, unknown}, 0, 0},
		"two minutes of silence, and then proof": {[]int{unknown, away, away, away, unknown, unknown}, 1, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var look atomic.Int64
				at := func() int { return c.looks[look.Load()] }
				aborted := 0
				image, headless := transactionState(t, 1, 2), transactionState(t, 1, -1)
				w := NewWatchdog(WatchdogConfig{
					Open: func() []replica.OpenTransaction {
						first := int64(5)
						switch {
						case at() == gone:
							return nil
						case at() == other:
							first = 9
						}
						return []replica.OpenTransaction{{Topic: "t", OpenTransaction: commitlog.OpenTransaction{Producer: 3, First: first}}}
					},
					Image: func() *metadata.Image {
						if at() == offline {
							return headless
						}
						return image
					},
					Send: func(_ context.Context, node int32, request wire.Message) (wire.Message, error) {
						if _, ok := request.(*wire.ListTransactionsRequest); ok {
							a := &wire.ListTransactionsResponse{}
							if at() == committed && node == 2 {
								a.TransactionStates = make([]wire.ListTransactionsResponseTransactionState, 1)
							}
							return a, nil
						}
						q := request.(*wire.FindTransactionsRequest)
						if len(q.Shards) != 1 || q.Shards[0].PartitionIndex != node-1 || q.Shards[0].LeaderEpoch != 7 {
							t.Errorf("broker %d was asked about %+v", node, q.Shards)
						}
						a := &wire.FindTransactionsResponse{}
						if node == 2 {
							switch at() {
							case away:
								return nil, errors.New("no answer")
							case moving:
								a.ErrorCode = int16(code.NotCoordinator)
							case known:
								a.Known = []int32{0}
							}
						}
						return a, nil
					},
					Abort: func(context.Context, replica.OpenTransaction, time.Time) error { aborted++; return nil },
					After: time.Minute, MaxTimeout: time.Minute, Logger: slog.New(slog.DiscardHandler), Registerer: prometheus.NewRegistry(),
				})
				ctx, cancel := context.WithCancel(t.Context())
				done := make(chan struct{})
				go func() { defer close(done); _ = w.Run(ctx) }()
				time.Sleep(time.Second)
				for i := range c.looks {
					look.Store(int64(i))
					time.Sleep(lookEvery)
					synctest.Wait()
				}
				cancel()
				<-done
				if w.hanging.Load() != c.hanging || aborted != c.aborted {
					t.Errorf("%d hang and %d were aborted, want %d and %d", w.hanging.Load(), aborted, c.hanging, c.aborted)
				}
			})
		})
	}
}

func TestWhatWasOpenWhenATopicWasDeletedIsAbortedWhenItIsRestored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		image, _, err := metadata.New("c").Apply([]metadata.Record{metadata.RestoredTopic("t", wire.UUID{2}, metadata.Origin{ID: wire.UUID{1}, Epoch: 5}), &wire.TopicRecord{Name: "u", TopicId: wire.UUID{3}}}, 1, 1)
		if err != nil {
			t.Fatal(err)
		}
		open := []replica.OpenTransaction{{Topic: "t", LeaderEpoch: 4}, {Topic: "t", Index: 1, LeaderEpoch: 5}, {Topic: "u", LeaderEpoch: 4}}
		tries := 0
		w := NewWatchdog(WatchdogConfig{
			Open: func() []replica.OpenTransaction { return open }, Image: func() *metadata.Image { return image },
			Abort: func(_ context.Context, o replica.OpenTransaction, _ time.Time) error {
				if tries++; o != open[0] {
					t.Errorf("%s-%d was aborted", o.Topic, o.Index)
				}
				if tries == 1 {
					return code.NotEnoughReplicas
				}
				open = open[1:]
				return nil
			},
			Logger: slog.New(slog.DiscardHandler), Registerer: prometheus.NewRegistry(),
		})
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan struct{})
		go func() { defer close(done); _ = w.Run(ctx) }()
		w.Restored()
		time.Sleep(2 * time.Second)
		synctest.Wait()
		cancel()
		<-done
		if tries != 2 {
			t.Errorf("%d attempts, want 2", tries)
		}
	})
}
