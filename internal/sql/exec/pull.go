package exec

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/kafka/frontier"
	"github.com/klamm/klamm/internal/sql/bounded"
	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/spill"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// ErrLimit says that a query has ended because of its LIMIT.
var ErrLimit = bounded.ErrLimit

// ErrMemory is wrapped by the error of a query that needs more memory than it may have.
var ErrMemory = spill.ErrMemory

// ErrDisk is wrapped by the error of a query that cannot write its rows to disk.
var ErrDisk = spill.ErrDisk

// Topics is where a pull query reads.
type Topics interface {
	// ID returns the id of a topic that the query reads.
	ID(topic string) [16]byte
	// Spans returns the committed records within some bounds, for each partition that the bounds include.
	Spans(ctx context.Context, topic string, b Bounds) ([]records.Span, error)
	// Cut returns the committed records of all partitions of some topics, as of one moment; see records.ResolveCut.
	Cut(ctx context.Context, topics []string) ([]records.Span, error)
	// Replaced returns current.Removals.Replaced for a topic at that cut.
	Replaced(topic string) map[frontier.Origin]int64
	// ReadBatches passes the records of spans to each, in order within each partition, until each returns an error. A
	// batch has records of one partition. They and their bytes are valid until each returns nil.
	ReadBatches(ctx context.Context, spans []records.Span, each func([]*kgo.Record) error) error
}

// consumer takes a row, and may keep only its values.
type consumer = bounded.Consumer

// puller reads the sources of a pull query.
type puller struct {
	*query
	ctx    context.Context
	topics *snapshot
	// memoryBytes is spill.Options.MemoryBytes.
	memoryBytes int
}

// Pull runs a pull query, and passes its rows to each, which may keep them. It returns ErrLimit if LIMIT has ended it.
// The error of o.Reserve must wrap ErrMemory. The caller gives back what is still reserved afterwards.
func Pull(
	ctx context.Context, p *plan.Plan, env Env, topics Topics, o spill.Options, each func(types.Row) error,
) error {
	q, err := newQuery(p, env)
	if err != nil {
		return err
	}

	sources := &puller{query: q, ctx: ctx, topics: newSnapshot(topics, bounded.Reads(p.Root)), memoryBytes: o.MemoryBytes}
	sources.topics.hasFrontiers = slices.ContainsFunc(p.Sources(), (*plan.Source).HasChangeEvents)
	operators := bounded.Env{
		Compiler:   q.Compiler,
		Read:       sources.read,
		Aggregator: q.aggregatorOf,
		Windows:    hoppingWindows,
		Spill:      o,
		Profile:    env.Profile,
	}
	return bounded.Run(ctx, p.Root, operators, func(row types.Row) error {
		return each(slices.Clone(row[:len(p.Columns)]))
	})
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
	// partial has the readable columns of a change event, even if that has a fault.
	partial types.Row
	// Change is zero unless the source has change events.
	format.Change
}

// decodeQuietly reports nothing. Its error is an outage.
func (p *puller) decodeQuietly(r *reader, record *kgo.Record) (d decoded, err error) {
	d.key.Values = make(types.Row, len(r.keyIndexes))
	err = p.decodeInto(r, record, make(types.Row, r.width), &d)
	return d, err
}

// decodeInto is decodeQuietly for a row and a key whose values are all NULL.
func (p *puller) decodeInto(r *reader, record *kgo.Record, row types.Row, d *decoded) error {
	p.position = Position{record.Topic, record.Partition, record.Offset}

	var present bool
	present, d.fault = r.decode(p.ctx, record, &d.key, row)
	if d.fault != nil && format.IsOutage(d.fault) {
		return Fault{p.position, Unreadable, d.fault}
	}

	if r.changes != nil {
		d.Change, d.partial = r.change, nil
		if present {
			d.partial = row
		}
		if d.fault != nil && !d.hasKey() && r.isReplaced(record) {
			*d = decoded{Change: format.Change{Ignore: true}}
			return nil
		}
	}
	if d.fault != nil || !present {
		return nil
	}

	ms := record.Timestamp.UnixMilli()
	if r.timeOf != nil {
		if ms, d.fault = r.timeOf(row); d.fault != nil {
			d.isAboutTime = true
			return nil
		}
	}

	if r.usesMetadata {
		r.setMetadata(row, ms, p.position, record.Headers)
	}
	d.row = row
	return nil
}

// read implements bounded.Env.Read.
func (p *puller) read(scan bounded.Scan, space *spill.Space, next consumer) error {
	op, condition := scan.Read, scan.Condition
	bounds := p.boundsOf(op.Source, condition)
	if op.Source.Kind == syntax.Stream {
		return p.readStream(scan, bounds, next)
	}

	keys, isLookup := p.keysOf(condition, op.Source)
	isRange := p.plan.Settings.Bool(settings.RangeScans) && isKeyRange(condition, op.Source)
	if !isLookup && !isRange && !p.plan.Settings.Bool(settings.TableScans) {
		return fmt.Errorf("the query would scan %s, which %s forbids; compare each key column with = or IN",
			op.Source.Noun(), settings.TableScans)
	}

	// A lookup compares bytes, and would miss '24 hours' for '1 day'.
	isAmbiguous := func(key types.Row) bool { return types.HasOtherSpellings(types.Struct(key)) }
	if !isLookup || slices.ContainsFunc(keys, isAmbiguous) {
		isLookup, keys = false, nil
	}

	if err := p.readView(op, keys, condition, next); !errors.Is(err, errNeedsScan) {
		return err
	}
	if isLookup && p.Tables != nil {
		rows, err := p.lookUp(op.Source, keys)
		if errors.Is(err, errTooLarge) {
			rows, err = p.lookUpInIndex(op, keys)
		}
		if err == nil {
			return p.each(rows, p.filter(condition, next))
		}
		if !errors.Is(err, errNeedsScan) {
			return err
		}
	}

	if op.Source.HasChangeEvents() {
		return p.readChanges(p.newReader(op), space, p.filter(condition, next))
	}
	return p.readTable(p.newReader(op), bounds, condition, space, next)
}

// entrySize is what a map and a slice need for an entry, besides its key and value.
const entrySize = 96
