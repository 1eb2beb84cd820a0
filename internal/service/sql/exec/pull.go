package exec

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/service/sql/bounded"
	"github.com/klamm/klamm/internal/service/sql/check"
	"github.com/klamm/klamm/internal/service/sql/format"
	"github.com/klamm/klamm/internal/service/sql/plan"
	"github.com/klamm/klamm/internal/service/sql/settings"
	"github.com/klamm/klamm/internal/service/sql/spill"
	"github.com/klamm/klamm/internal/service/sql/syntax"
	"github.com/klamm/klamm/internal/service/sql/types"
)

// ErrLimit says that a query has ended because of its LIMIT.
var ErrLimit = bounded.ErrLimit

// ErrMemory is wrapped by the error of a query that needs more memory than it may have.
var ErrMemory = errors.New("the query needs too much memory")

// ErrDisk is wrapped by the error of a query that cannot write its rows to disk.
var ErrDisk = spill.ErrDisk

// Topics is where a pull query reads.
type Topics interface {
	// ID returns the id of a topic that the query reads.
	ID(topic string) [16]byte
	// Spans returns the committed records within some bounds, for each partition that the bounds include.
	Spans(ctx context.Context, topic string, b Bounds) ([]records.Span, error)
	// Read passes the records of spans to each, in order within each partition, until each returns an error.
	Read(ctx context.Context, spans []records.Span, each func(*kgo.Record) error) error
}

// consumer takes a row, and may keep only its values.
type consumer = bounded.Consumer

// puller reads the sources of a pull query.
type puller struct {
	*query
	ctx    context.Context
	topics *snapshot
}

// Pull runs a pull query, and passes its rows to each, which may keep them. It returns ErrLimit if LIMIT has ended it.
// The error of o.Reserve must wrap ErrMemory. The caller gives back what is still reserved afterwards.
func Pull(ctx context.Context, p *plan.Plan, env Env, topics Topics, o spill.Options, each func(types.Row) error) error {
	q, err := newQuery(p, env)
	if err != nil {
		return err
	}

	sources := &puller{q, ctx, newSnapshot(topics, bounded.Reads(p.Root))}
	operators := bounded.Env{
		Compiler:   q.Compiler,
		Read:       sources.read,
		Aggregator: q.aggregatorOf,
		Windows:    hoppingWindows,
		Spill:      o,
	}
	return bounded.Run(ctx, p.Root, operators, func(row types.Row) error { return each(slices.Clone(row[:len(p.Columns)])) })
}

// filter passes the rows for which a condition holds. The condition may be nil.
func (p *puller) filter(e *check.Expr, next consumer) consumer {
	if e == nil {
		return next
	}

	condition := p.Compile(e)
	return func(row types.Row) error {
		if condition(row) != true {
			return nil
		}
		return next(row)
	}
}

// each passes stored rows on, and stops when the query is canceled.
func (p *puller) each(rows []types.Row, next consumer) error {
	for _, row := range rows {
		if err := errors.Join(p.ctx.Err(), next(row)); err != nil {
			return err
		}
	}
	return nil
}

// decoded is a record of a source.
type decoded struct {
	key Key
	// row is nil for a null value, and for a record with a fault.
	row         types.Row
	fault       error
	isAboutTime bool
}

// decodeQuietly reports nothing. Its error is an outage.
func (p *puller) decodeQuietly(r *reader, record *kgo.Record) (d decoded, err error) {
	p.position = Position{record.Topic, record.Partition, record.Offset}
	d.key.Values = make(types.Row, len(r.keyIndexes))
	row := make(types.Row, r.width)

	var present bool
	present, d.fault = r.decode(p.ctx, record, &d.key, row)
	if d.fault != nil && format.IsOutage(d.fault) {
		return d, Fault{p.position, Unreadable, d.fault}
	}
	if d.fault != nil || !present {
		return d, nil
	}

	ms := record.Timestamp.UnixMilli()
	if r.timeOf != nil {
		if ms, d.fault = r.timeOf(row); d.fault != nil {
			d.isAboutTime = true
			return d, nil
		}
	}
	r.setMetadata(row, ms, p.position, record.Headers)
	d.row = row
	return d, nil
}

// decode returns the key and the row of a record. ok is false for one that is skipped, and the row is nil for a null value.
func (p *puller) decode(r *reader, record *kgo.Record) (k Key, row types.Row, ok bool, err error) {
	d, err := p.decodeQuietly(r, record)
	switch {
	case err != nil:
		return d.key, nil, false, err
	case d.fault != nil:
		return d.key, nil, false, p.skip(d.fault, d.isAboutTime)
	case d.row != nil && r.mismatch != nil:
		p.warn(r.mismatch)
	}
	return d.key, d.row, true, nil
}

// read implements bounded.Env.Read.
func (p *puller) read(op *plan.Read, condition *check.Expr, space *spill.Space, next consumer) error {
	bounds := p.boundsOf(op.Source, condition)
	if op.Source.Kind == syntax.Stream {
		return p.readStream(op, bounds, condition, next)
	}

	keys, isLookup := p.keysOf(condition, op.Source)
	isRange := p.plan.Settings.Bool(settings.RangeScans) && isKeyRange(condition, op.Source)
	if !isLookup && !isRange && !p.plan.Settings.Bool(settings.TableScans) {
		return fmt.Errorf("the query would scan %s, which %s forbids; compare each key column with = or IN",
			op.Source.Noun(), settings.TableScans)
	}

	// Other queries move the copy of a table on, so two lookups could see different offsets.
	if isLookup && p.Tables != nil && !p.topics.isRepeated(op.Source.Topic) {
		rows, err := p.lookUp(op.Source, keys)
		if err == nil {
			return p.each(rows, p.filter(condition, next))
		}
		if !errors.Is(err, errNeedsScan) {
			return err
		}
	}
	return p.readTable(p.newReader(op), bounds, condition, space, next)
}

func (p *puller) readStream(op *plan.Read, bounds Bounds, condition *check.Expr, next consumer) error {
	spans, err := p.topics.Spans(p.ctx, op.Source.Topic, bounds)
	if err != nil {
		return err
	}

	r := p.newReader(op)
	next = p.filter(condition, next)
	return p.topics.Read(p.ctx, spans, func(record *kgo.Record) error {
		_, row, _, err := p.decode(r, record)
		if row == nil {
			return err
		}
		return next(row)
	})
}

// entrySize is what a map and a slice need for an entry, besides its key and value.
const entrySize = 96
