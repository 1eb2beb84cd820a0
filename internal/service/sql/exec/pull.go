package exec

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/service/sql/check"
	"github.com/klamm/klamm/internal/service/sql/eval"
	"github.com/klamm/klamm/internal/service/sql/format"
	"github.com/klamm/klamm/internal/service/sql/plan"
	"github.com/klamm/klamm/internal/service/sql/settings"
	"github.com/klamm/klamm/internal/service/sql/types"
)

// ErrLimit says that a query has ended because of its LIMIT.
var ErrLimit = errors.New("the query has reached its limit")

// ErrMemory is wrapped by the error of a query that needs more memory than it may have.
var ErrMemory = errors.New("the query needs too much memory")

// Topics is where a pull query reads.
type Topics interface {
	// ID returns the id of a topic that the query reads.
	ID(topic string) [16]byte
	// Spans returns the committed records within some bounds, for each partition that the bounds include.
	Spans(ctx context.Context, topic string, b Bounds) ([]records.Span, error)
	// Read passes the records of spans to each, in order within each partition, until each returns an error.
	Read(ctx context.Context, spans []records.Span, each func(*kgo.Record) error) error
}

// Reserver takes some bytes from a budget of memory, or gives them back if they are negative. Its error wraps ErrMemory.
type Reserver func(bytes int) error

// consumer takes the rows of a step, and may keep them.
type consumer func(types.Row) error

// puller runs a pull query. Each step calls the next with its rows.
type puller struct {
	*query
	ctx     context.Context
	topics  Topics
	reserve Reserver
}

// Pull runs a pull query, and passes its rows to each. It returns ErrLimit if LIMIT has ended it. The caller gives back what it has
// reserved afterwards.
func Pull(ctx context.Context, p *plan.Plan, env Env, topics Topics, reserve Reserver, each func(types.Row) error) error {
	q, err := newQuery(p, env)
	if err != nil {
		return err
	}
	return (&puller{q, ctx, topics, reserve}).run(p.Root, func(row types.Row) error { return each(row[:len(p.Columns)]) })
}

func (p *puller) run(s *plan.Step, next consumer) error {
	switch op := s.Op.(type) {
	case *plan.Values:
		return next(nil)
	case *plan.Read:
		return p.read(s, nil, next)
	case *plan.Filter:
		if plan.Is[*plan.Read](s.Inputs[0]) {
			return p.read(s.Inputs[0], op.Condition, next)
		}
		return p.run(s.Inputs[0], p.filter(op.Condition, next))
	case *plan.Project:
		columns := p.CompileAll(op.Exprs)
		return p.run(s.Inputs[0], func(row types.Row) error { return next(eval.Row(columns, row)) })
	case *plan.Explode:
		calls := p.CompileAll(op.Exprs)
		return p.run(s.Inputs[0], func(row types.Row) error { return explode(calls, row, next) })
	case *plan.Join:
		return p.join(s, op, next)
	case *plan.Aggregate:
		return p.aggregate(s.Inputs[0], op, p.filter(op.Having, next))
	case *plan.Distinct:
		seen := rowSet{reserve: p.reserve}
		return p.run(s.Inputs[0], func(row types.Row) error {
			if added, err := seen.add(row); !added {
				return err
			}
			return next(row)
		})
	case *plan.Sort:
		return p.sort(s, op, next)
	case *plan.Limit:
		return p.limit(s, op, next)
	}
	return fmt.Errorf("a pull query cannot run the operator %T", s.Op)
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

func (p *puller) limit(s *plan.Step, op *plan.Limit, next consumer) error {
	if op.Count == 0 {
		return ErrLimit
	}
	seen := int64(0)
	return p.run(s.Inputs[0], func(row types.Row) error {
		if seen++; seen <= op.Offset {
			return nil
		}
		if err := next(row); err != nil || seen-op.Offset != op.Count {
			return err
		}
		return ErrLimit
	})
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

func (p *puller) read(s *plan.Step, condition *check.Expr, next consumer) error {
	read := s.Op.(*plan.Read)
	r, bounds := p.newReader(read), p.boundsOf(read.Source, condition)
	if s.Table {
		keys, isLookup := p.keysOf(condition, read.Source)
		isRange := p.plan.Settings.Bool(settings.RangeScans) && isKeyRange(condition, read.Source)
		if !isLookup && !isRange && !p.plan.Settings.Bool(settings.TableScans) {
			return fmt.Errorf("the query would scan %s, which %s forbids; compare each key column with = or IN", r.Noun(), settings.TableScans)
		}
		if isLookup && p.Tables != nil {
			if rows, err := p.lookUp(read.Source, keys); err == nil {
				return p.each(rows, p.filter(condition, next))
			} else if !errors.Is(err, errNeedsScan) {
				return err
			}
		}
		return p.readTable(r, bounds, condition, next)
	}
	next = p.filter(condition, next)
	return p.scan(r.Topic, bounds, func(record *kgo.Record) error {
		_, row, _, err := p.decode(r, record)
		if row == nil {
			return err
		}
		return next(row)
	})
}

func (p *puller) scan(topic string, b Bounds, each func(*kgo.Record) error) error {
	spans, err := p.topics.Spans(p.ctx, topic, b)
	if err != nil {
		return err
	}
	return p.topics.Read(p.ctx, spans, each)
}

// entrySize is what a map and a slice need for an entry, besides its key and value.
const entrySize = 96

// rowSet holds rows without repeats.
type rowSet struct {
	reserve Reserver
	seen    map[string]bool
	id      []byte
}

func (s *rowSet) add(row types.Row) (added bool, err error) {
	if s.id = types.AppendRow(s.id[:0], row); s.seen[string(s.id)] {
		return false, nil
	}
	if err := s.reserve(entrySize/2 + len(s.id)); err != nil {
		return false, err
	}
	if s.seen == nil {
		s.seen = map[string]bool{}
	}
	s.seen[string(s.id)] = true
	return true, nil
}

func (p *puller) sort(s *plan.Step, op *plan.Sort, next consumer) error {
	compare := func(a, b types.Row) int {
		for _, o := range op.Order {
			x, y := a[o.Column], b[o.Column]
			order := types.Compare(x, y)
			if hasNull := x == nil || y == nil; hasNull && o.NullsFirst || !hasNull && o.Descending {
				order = -order
			}
			if order != 0 {
				return order
			}
		}
		return 0
	}
	const slack = 1024 // rows beyond twice the limit, so that a small one does not sort for each row
	var rows []types.Row
	needed := int(op.Top)
	err := p.run(s.Inputs[0], func(row types.Row) error {
		rows = append(rows, row)
		size := entrySize/2 + types.RowSize(row)
		if op.Top > 0 && len(rows) >= 2*needed+slack {
			slices.SortStableFunc(rows, compare)
			for _, dropped := range rows[needed:] {
				size -= entrySize/2 + types.RowSize(dropped)
			}
			rows = slices.Delete(rows, needed, len(rows))
		}
		return p.reserve(size)
	})
	if err != nil {
		return err
	}
	slices.SortStableFunc(rows, compare)
	return p.each(rows, next)
}

// join keeps the rows of the right side in memory, and matches each row of the left side with them.
func (p *puller) join(s *plan.Step, op *plan.Join, next consumer) error {
	var rights []types.Row
	var id []byte
	index := map[string][]int{}
	keyOf := func(columns []eval.Func, row types.Row) bool {
		k := Key{Values: eval.Row(columns, row)}
		id = types.AppendRow(id[:0], k.Values)
		return !k.hasNull()
	}
	var leftKey, rightKey []eval.Func
	for _, k := range op.Keys {
		leftKey, rightKey = append(leftKey, p.Compile(k.Left)), append(rightKey, p.Compile(k.Right))
	}
	if err := p.run(s.Inputs[1], func(row types.Row) error {
		if keyOf(rightKey, row) {
			index[string(id)] = append(index[string(id)], len(rights))
		}
		rights = append(rights, row)
		return p.reserve(entrySize + len(id) + types.RowSize(row))
	}); err != nil {
		return err
	}
	matched := make([]bool, len(rights))
	var right int
	var found bool
	match := p.filter(op.Condition, func(row types.Row) error {
		found, matched[right] = true, true
		return next(row)
	})
	err := p.run(s.Inputs[0], func(left types.Row) error {
		var candidates []int
		if found = false; keyOf(leftKey, left) {
			candidates = index[string(id)]
		}
		for _, right = range candidates {
			if err := match(joined(s, left, rights[right], nil)); err != nil {
				return err
			}
		}
		if !found && (op.Kind == plan.LeftJoin || op.Kind == plan.FullJoin) {
			return next(joined(s, left, nil, nil))
		}
		return p.ctx.Err()
	})
	for i := 0; err == nil && i < len(rights); i++ {
		if !matched[i] && (op.Kind == plan.RightJoin || op.Kind == plan.FullJoin) {
			err = next(joined(s, nil, rights[i], nil))
		}
	}
	return err
}
