package coordinator

import (
	"context"
	"log/slog"
	"maps"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/broker/txn"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/foundation/wall"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Watchdog finds transactions that hang: a partition has them open, and their coordinator does not know them, so that nobody
// will end them. A partition that has lost a marker in an unclean election has one, for example. It can also abort them.
type Watchdog struct {
	WatchdogConfig
	hanging  atomic.Int64
	restored chan struct{}
}

// WatchdogConfig is what a Watchdog needs. All fields must be set.
type WatchdogConfig struct {
	// Open returns the open transactions in the partitions that this broker leads.
	Open func() []replica.OpenTransaction
	// Image returns the cluster as this broker knows it.
	Image func() *metadata.Image
	// Send makes a request to a broker, possibly this one.
	Send func(ctx context.Context, node int32, request wire.Message) (wire.Message, error)
	// Abort ends a transaction in one partition, unless it has got more records since it was found.
	Abort func(ctx context.Context, t replica.OpenTransaction, found time.Time) error
	// Commit is like Abort, for a transaction that is known to be committed.
	Commit func(ctx context.Context, t replica.OpenTransaction) error
	// After is how long a transaction may hang before it is aborted; 0 means for ever.
	After time.Duration
	// MaxTimeout is the longest timeout that a transaction can have.
	MaxTimeout time.Duration
	// Clock is the machine's wall clock. It may be nil.
	Clock      wall.Clock
	Logger     *slog.Logger
	Registerer prometheus.Registerer
}

const (
	// lookEvery is the time between two looks. A transaction hangs if it was open in three of them, and no coordinator knew it in
	// the last two: by then, all brokers agree who coordinates what.
	lookEvery = 30 * time.Second
	// lateAfter is how long after the longest timeout an open transaction counts as late, as in Kafka.
	lateAfter = 5 * time.Minute
)

// openKey identifies an open transaction.
type openKey struct {
	topic           string
	index           int32
	producer, first int64
}

// sighting is what earlier looks found out about an open transaction.
type sighting struct {
	unknown int       // in a row, in which no coordinator knew it
	since   time.Time // when it was found to hang; zero if it does not
}

// hangs reports whether the transaction was found to hang.
func (s *sighting) hangs() bool { return !s.since.IsZero() }

// NewWatchdog returns a watchdog that does not look yet.
func NewWatchdog(cfg WatchdogConfig) *Watchdog {
	w := &Watchdog{WatchdogConfig: cfg, restored: make(chan struct{}, 1)}
	w.Registerer.MustRegister(
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "klamm_transactions_hanging", Help: "Open transactions in partitions that this broker leads which no coordinator knows."},
			func() float64 { return float64(w.hanging.Load()) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "kafka_server_replicamanager_partitionswithlatetransactionscount",
			Help: "Partitions that this broker leads with a transaction that is open five minutes after the longest timeout."}, func() float64 { return float64(w.late(w.Clock.Now())) }))
	return w
}

// Run looks for hanging transactions until ctx ends.
func (w *Watchdog) Run(ctx context.Context) error {
	ticker := time.NewTicker(lookEvery)
	defer ticker.Stop()
	var again <-chan time.Time
	for seen := map[openKey]*sighting{}; ; {
		select {
		case <-w.restored:
			again = nil
			if !w.endDeleted(ctx) {
				again = time.After(time.Second)
			}
			continue
		case <-again:
			w.Restored()
			continue
		case <-ticker.C:
		case <-ctx.Done():
			return nil
		}
		w.endDeleted(ctx) // this broker may lead others now
		seen = w.look(ctx, seen)
		n := 0
		for _, s := range seen {
			if s.hangs() {
				n++
			}
		}
		w.hanging.Store(int64(n))
	}
}

// Restored says that topics were restored. Transactions that were open in them when they were deleted are ended.
func (w *Watchdog) Restored() {
	select {
	case w.restored <- struct{}{}:
	default:
	}
}

// late returns the number of partitions with a transaction that should have ended long ago.
func (w *Watchdog) late(now time.Time) int {
	type partition struct {
		topic string
		index int32
	}
	late := map[partition]bool{}
	for _, t := range w.Open() {
		if now.Sub(time.UnixMilli(t.LastTime)) > w.MaxTimeout+lateAfter {
			late[partition{t.Topic, t.Index}] = true
		}
	}
	return len(late)
}

// look returns what is known about the transactions that are open now.
func (w *Watchdog) look(ctx context.Context, before map[openKey]*sighting) map[openKey]*sighting {
	found := w.Clock.Now()
	seen := map[openKey]*sighting{}
	if w.Image().Backup().Restoring() { // no coordinator has loaded its transactions yet
		return seen
	}

	var suspects []replica.OpenTransaction
	for _, t := range w.Open() {
		key := openKey{t.Topic, t.Index, t.Producer, t.First}
		s := before[key]
		if s == nil {
			s = &sighting{} // it may just have begun
		} else {
			suspects = append(suspects, t)
		}
		seen[key] = s
	}
	if len(suspects) == 0 {
		return seen
	}
	known, err := w.ask(ctx, suspects)
	if err != nil { // a coordinator that did not answer may know them
		w.Logger.Debug("could not find out who coordinates some transactions", "event", "transactions_unknown", "transactions", len(suspects), "error", err)
		return seen
	}
	for i, t := range suspects {
		s := seen[openKey{t.Topic, t.Index, t.Producer, t.First}]
		if known[i] {
			s.unknown, s.since = 0, time.Time{}
			continue
		}
		log := w.Logger.With("topic", t.Topic, "partition", t.Index, "producer", t.Producer, "offset", t.First)
		if s.unknown++; s.unknown >= 2 && !s.hangs() {
			s.since = found
			log.Warn("a transaction hangs: no coordinator knows it, and readers of committed records wait for it. klamm txn hanging says how to end it", "event", "transaction_hanging")
		}
		if !s.hangs() || w.After == 0 || found.Sub(s.since) < w.After {
			continue
		}
		if w.maybeCommitted(ctx, t) {
			continue
		}
		if err := w.Abort(ctx, t, found); err != nil {
			log.Warn("a hanging transaction could not be aborted", "event", "transaction_abort_failed", "error", err)
			continue
		}
		log.Warn("a hanging transaction was aborted", "event", "transaction_aborted")
	}
	return seen
}

// maybeCommitted reports whether a hanging transaction may have been committed and lost its marker, so that only a person
// may end it: its producer's last transaction was committed, or it is in the last epoch, whose markers an old log may lack.
func (w *Watchdog) maybeCommitted(ctx context.Context, t replica.OpenTransaction) bool {
	if t.Epoch == math.MaxInt16 {
		return true
	}

	outcomes, err := w.outcomes(ctx, t.Producer)
	return err != nil || slices.Contains(slices.Collect(maps.Values(outcomes)), true)
}

// ask asks all coordinators which of some transactions they know. It fails unless each partition of TransactionsTopic has a
// leader that answers for it.
func (w *Watchdog) ask(ctx context.Context, list []replica.OpenTransaction) (known []bool, err error) {
	known = make([]bool, len(list))
	topic := w.Image().Topic(TransactionsTopic)
	if topic == nil { // there are no transactional ids
		return known, nil
	}
	asks := map[int32]*wire.FindTransactionsRequest{} // by broker
	for i := range topic.Partitions {
		p := &topic.Partitions[i]
		if p.Leader < 0 {
			return nil, code.Errorf(code.CoordinatorNotAvailable, "%s-%d has no leader", TransactionsTopic, i)
		}
		q := asks[p.Leader]
		if q == nil {
			q = &wire.FindTransactionsRequest{}
			for _, t := range list {
				q.Transactions = append(q.Transactions, wire.FindTransactionsRequestTransaction{ProducerId: t.Producer, TopicName: t.Topic, PartitionIndex: t.Index})
			}
			asks[p.Leader] = q
		}
		q.Shards = append(q.Shards, wire.FindTransactionsRequestShard{PartitionIndex: int32(i), LeaderEpoch: p.LeaderEpoch})
	}
	answers := make(chan []int32, len(asks))
	all, ctx := errgroup.WithContext(ctx)
	for node, q := range asks {
		all.Go(func() error {
			response, err := w.Send(ctx, node, q)
			if err != nil {
				return err
			}
			a, ok := response.(*wire.FindTransactionsResponse)
			if !ok {
				return code.UnknownServerError
			}
			if a.ErrorCode != 0 {
				return code.Error(a.ErrorCode)
			}
			answers <- a.Known
			return nil
		})
	}
	if err := all.Wait(); err != nil {
		return nil, err
	}
	close(answers)
	for some := range answers {
		for _, i := range some {
			if i >= 0 && int(i) < len(known) {
				known[i] = true
			}
		}
	}
	return known, nil
}

// Find answers which of some open transactions this broker's shards will end.
func (t *Transactions) Find(ctx context.Context, q *wire.FindTransactionsRequest) *wire.FindTransactionsResponse {
	list := make([]txn.Open, len(q.Transactions))
	for i := range q.Transactions {
		of := &q.Transactions[i]
		list[i] = txn.Open{Producer: of.ProducerId, Partition: txn.Partition{Topic: of.TopicName, Index: of.PartitionIndex}}
	}
	a := &wire.FindTransactionsResponse{}
	for _, s := range q.Shards {
		reply, err := t.CallAt(ctx, s.PartitionIndex, txn.Find(s.LeaderEpoch, list))
		if err != nil {
			return &wire.FindTransactionsResponse{ErrorCode: int16(code.Of(err))}
		}
		for i, known := range reply.([]bool) {
			if known {
				a.Known = append(a.Known, int32(i))
			}
		}
	}
	return a
}
