package engine

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/syntax"
)

const (
	// maxReaders limits the partitions of a topic that a push query reads at once. Each reader has connections of its own.
	maxReaders = 16
	// A topic with more is read in pieces, which have piecesBytes together, and at least minPieceBytes each.
	piecesBytes   = 16 << 20
	minPieceBytes = 32 << 10
)

var errPieceFull = errors.New("the piece is full")

// backlog has the records of a partition that existed when a push query started, or of several if their order does not
// matter.
type backlog struct {
	// read returns the next record, or nil at the end and after an error.
	read   func() *kgo.Record
	timeOf func(*kgo.Record) int64

	head *kgo.Record
	time int64 // of head
}

func (b *backlog) advance() {
	if b.head = b.read(); b.head != nil {
		b.time = b.timeOf(b.head)
	}
}

// catchUp processes the records that existed at the start. It takes the earliest of all partitions next, so that no row of an
// ordered partition is late.
func (p *pusher) catchUp(env exec.Env) error {
	backlogs, err := p.openBacklogs(env)
	if err != nil {
		return err
	}
	for _, b := range backlogs {
		b.advance()
	}

	for {
		backlogs = slices.DeleteFunc(backlogs, func(b *backlog) bool { return b.head == nil })
		if len(backlogs) == 0 || p.ctx.Err() != nil {
			return context.Cause(p.ctx)
		}

		next := slices.MinFunc(backlogs, func(a, b *backlog) int { return cmp.Compare(a.time, b.time) })
		if err := p.process(next.head, nil); err != nil {
			return err
		}
		next.advance()
	}
}

func (p *pusher) openBacklogs(env exec.Env) (backlogs []*backlog, err error) {
	sources := p.Plan.Sources()
	for _, source := range slices.Backward(sources) {
		spans := slices.DeleteFunc(slices.Clone(p.spans[source.Topic]), func(s records.Span) bool { return s.Start == s.End })
		if len(spans) == 0 || p.Plan.StartsAtEnd(source) || p.isJoined(source.Topic) {
			continue
		}

		readers, err := p.readersOf(spans)
		if err != nil {
			return nil, err
		}

		timeOf := func(r *kgo.Record) int64 { return r.Timestamp.UnixMilli() }
		if source.Kind != syntax.Table && (len(readers) > 1 || len(sources) > 1) {
			timeOf = exec.EventTimes(p.ctx, source, env)
		}
		for _, read := range readers {
			backlogs = append(backlogs, &backlog{read: read, timeOf: timeOf})
		}
	}
	return backlogs, nil
}

// readersOf returns the functions that read the spans of a topic.
func (p *pusher) readersOf(spans []records.Span) (readers []func() *kgo.Record, err error) {
	continuous := func(spans []records.Span) func() *kgo.Record {
		queue := p.readWith(p.cluster.Read, spans, newRecordQueue(1))
		return func() *kgo.Record { return queue.taken(<-queue.records) }
	}
	if !p.Plan.DependsOnTime() {
		return append(readers, continuous(spans)), nil
	}

	if len(spans) <= maxReaders {
		for one := range slices.Chunk(spans, 1) {
			readers = append(readers, continuous(one))
		}
		return readers, nil
	}

	pieceBytes := max(piecesBytes/len(spans), minPieceBytes)
	for _, span := range spans {
		readers = append(readers, p.inPieces(span, pieceBytes))
	}
	return readers, p.reserve(pieceBytes * len(spans))
}

// inPieces returns a function that reads a span, and keeps no connection between its pieces.
func (p *pusher) inPieces(rest records.Span, pieceBytes int) func() *kgo.Record {
	const recordOverhead = 200 // the fields of a kgo.Record

	var piece []*kgo.Record
	fill := func() error {
		size := 0
		return p.cluster.Read(p.ctx, []records.Span{rest}, func(r *kgo.Record) error {
			piece = append(piece, records.Detach(r))
			rest.Start = r.Offset + 1
			rest.Pinned = true

			size += recordOverhead + int(records.Size(r))
			if size >= pieceBytes {
				return errPieceFull
			}
			return nil
		})
	}

	return func() *kgo.Record {
		if len(piece) == 0 && rest.Start < rest.End {
			if err := fill(); err == nil {
				rest.Start = rest.End
			} else if !errors.Is(err, errPieceFull) {
				p.cancel(err)
			}
		}
		if len(piece) == 0 {
			return nil
		}

		next := piece[0]
		piece = piece[1:]
		return next
	}
}
