package coordinator

import (
	"context"
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/broker/txn"
	"github.com/klamm/klamm/internal/protocol/metadata"
)

// TransactionsTopic is the topic that keeps transactional ids and their transactions.
const TransactionsTopic = "__transaction_state"

// TransactionsTopicConfig returns the names and values of the configuration that TransactionsTopic is created with.
// segmentBytes is transaction.state.log.segment.bytes.
func TransactionsTopicConfig(segmentBytes int) [][2]string {
	return [][2]string{
		{"cleanup.policy", "compact"},
		{"compression.type", "uncompressed"},
		{"segment.bytes", strconv.Itoa(segmentBytes)},
	}
}

// Transactions coordinates transactions: it runs package txn on TransactionsTopic.
type Transactions struct{ *Shards[*txn.Machine] }

// NewTransactions returns a coordinator that does not lead any partition yet. cfg.Send must be set.
func NewTransactions(o txn.Options, cfg Config) *Transactions {
	m := newTransactionMetrics(cfg.Registerer)
	return &Transactions{newShards(kind[*txn.Machine]{
		topic:   TransactionsTopic,
		create:  func() *txn.Machine { return txn.New(o) },
		meter:   func() meter[*txn.Machine] { return &transactionMeter{m: m} },
		loads:   m.loads,
		changed: func(*metadata.Delta) machine.Decision[*txn.Machine] { return txn.Decision{} },
	}, cfg)}
}

// WithID calls decide, and again with an unused producer id from newID if the decision needs one.
func (t *Transactions) WithID(ctx context.Context, id string, newID func() (int64, error), decide func(spare int64) txn.Decision) (any, error) {
	reply, err := t.Call(ctx, id, decide(-1))
	if _, needed := reply.(txn.NeedID); !needed || err != nil {
		return reply, err
	}
	spare, err := newID()
	if err != nil {
		return nil, err
	}
	return t.Call(ctx, id, decide(spare))
}

// transactionMetrics are sums over all shards of transactions.
type transactionMetrics struct {
	ids                       [txn.Dead]prometheus.Gauge
	commits, aborts, timeouts prometheus.Counter
	loads                     prometheus.Histogram
}

func newTransactionMetrics(r prometheus.Registerer) *transactionMetrics {
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
		r.MustRegister(c)
		return c
	}
	m := &transactionMetrics{
		commits:  counter("klamm_transactions_committed_total", "Transactions committed."),
		aborts:   counter("klamm_transactions_aborted_total", "Transactions aborted, by their producers or because they timed out."),
		timeouts: counter("klamm_transactions_timed_out_total", "Transactions aborted because they timed out."),
		loads: prometheus.NewHistogram(prometheus.HistogramOpts{Name: "klamm_transactions_load_seconds",
			Help: "Time to load a partition of __transaction_state, in seconds.", Buckets: prometheus.ExponentialBuckets(.001, 4, 9)}),
	}
	ids := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "klamm_transactional_ids", Help: "Transactional ids that this broker coordinates, by state."}, []string{"state"})
	for s := range m.ids {
		m.ids[s] = ids.WithLabelValues(txn.State(s).String())
	}
	r.MustRegister(ids, m.loads)
	return m
}

// transactionMeter adds one shard's part to the sums.
type transactionMeter struct {
	m    *transactionMetrics
	last txn.Stats // as it was added
}

func (t *transactionMeter) update(m *txn.Machine) { t.set(m.Stats()) }

// clear takes the shard out of the gauges; the counters stay.
func (t *transactionMeter) clear() {
	now := t.last
	now.Transactions = [txn.Dead]int{}
	t.set(now)
}

func (t *transactionMeter) set(now txn.Stats) {
	if t.last == now {
		return
	}
	for s := range now.Transactions {
		t.m.ids[s].Add(float64(now.Transactions[s] - t.last.Transactions[s]))
	}
	t.m.commits.Add(float64(now.Commits - t.last.Commits))
	t.m.aborts.Add(float64(now.Aborts - t.last.Aborts))
	t.m.timeouts.Add(float64(now.Timeouts - t.last.Timeouts))
	t.last = now
}
