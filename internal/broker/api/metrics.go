package api

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/foundation/code"
)

// metrics counts why records were refused. Traffic is counted by topic, in replica.TopicStats.
type metrics struct {
	tooLarge   prometheus.Counter
	invalid    prometheus.Counter
	outOfOrder prometheus.Counter
}

func newMetrics(r prometheus.Registerer) *metrics {
	counter := func(name, help string) prometheus.Counter {
		c := prometheus.NewCounter(prometheus.CounterOpts{Name: name, Help: help})
		r.MustRegister(c)
		return c
	}
	return &metrics{
		tooLarge:   counter("klamm_produce_too_large_total", "Batches refused because they were over max.message.bytes."),
		invalid:    counter("klamm_produce_invalid_total", "Batches refused because they or their records were not valid."),
		outOfOrder: counter("klamm_produce_out_of_order_total", "Batches refused because a producer's sequence had a gap."),
	}
}

// appended counts one partition of a Produce request. It does not allocate or lock.
func (m *metrics) appended(l *slot) {
	t := l.partition.Stats()
	t.ProduceRequests.Add(1)
	if l.err == nil {
		if l.took() {
			t.MessagesIn.Add(l.records() - int64(l.produced.Dropped))
			t.BytesIn.Add(int64(len(l.produced.Records)))
			if l.produced.Converted {
				t.ProduceConversions.Add(l.records())
			}
		}
		return
	}
	t.FailedProduceRequests.Add(1)
	switch code.Of(l.err) {
	case code.MessageTooLarge, code.RecordListTooLarge:
		m.tooLarge.Inc()
		t.BytesRejected.Add(int64(len(l.produced.Records)))
	case code.InvalidRecord, code.CorruptMessage, code.InvalidTimestamp:
		m.invalid.Inc()
	case code.OutOfOrderSequenceNumber:
		m.outOfOrder.Inc()
	}
}

// looked counts one read for a Fetch request.
func (p *fetchPart) looked() {
	if p.partition == nil {
		return
	}
	t := p.partition.Stats()
	t.FetchRequests.Add(1)
	if p.err != nil {
		t.FailedFetchRequests.Add(1)
	}
}

// sent counts the bytes that a consumer gets from a partition.
func (p *fetchPart) sent(follower bool) {
	if !follower && p.partition != nil {
		p.partition.Consumed(p.size)
	}
}
