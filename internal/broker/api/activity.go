package api

import (
	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/protocol/record"
)

// produced records what a run of Produce requests wrote, for the list of clients.
func (s *scratch) produced(conn *rpc.Conn) {
	for i := range s.slots {
		l := &s.slots[i]
		if l.took() {
			conn.Did.Produced(l.partition.Topic(), l.records(), int64(len(l.produced.Records)))
		}
	}
}

// records returns how many records the log has taken from the slot.
func (l *slot) records() (n int64) {
	if !l.mirrored {
		return l.produced.Entry.LastOffset - l.produced.Entry.BaseOffset + 1
	}

	for rest := l.produced.Records; len(rest) > 0; {
		var b record.Batch
		b, rest, _ = record.Next(rest)
		n += int64(b.Count())
	}
	return n
}

// took reports whether the log accepted the slot's records as new ones.
func (l *slot) took() bool {
	e := &l.produced.Entry
	return l.err == nil && !e.Duplicate && e.BaseOffset >= 0
}

// fetches records a partition that a request names, for the list of clients.
func (p *fetchPart) fetches(conn *rpc.Conn) {
	if p.partition != nil && p.denied == nil {
		conn.Did.Fetches(p.partition.Topic())
	}
}

// fetched records what a response returns from a partition, for the list of clients.
func (p *fetchPart) fetched(conn *rpc.Conn) {
	d := &p.result.Data
	conn.Did.Fetched(max(0, d.NextOffset()-max(p.offset, d.FirstOffset())), int64(p.size))
}
