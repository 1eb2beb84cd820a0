package exec

import (
	"context"
	"encoding/json"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/sql/meter"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/types"
)

// maxSharedBytes limits the records that are decoded at once, because no view's budget is charged for their rows.
const maxSharedBytes = 2 << 20

// Decoders lets the views of a pool decode each record once, with the columns that any of them uses. What is wrong with a
// record depends on the columns, so each view decodes a record itself unless all of those are readable. The zero value is
// ready. It is safe for concurrent use.
type Decoders struct {
	mu       sync.Mutex // guards bySource, and the users of each
	bySource map[string]*sharedDecoder
}

// sharedDecoder decodes the records of one source.
type sharedDecoder struct {
	decoders *Decoders
	id       string
	// users has the plan of each view that reads the source, and version counts the changes.
	users   map[*plan.Read]*plan.Plan
	version int

	// A pool has one batch at a time, so these need no lock.
	puller *puller
	reader *reader
	built  int // the version that reader reflects
}

// sharedRecord is a record as the views get it. They must not change it.
type sharedRecord struct {
	decoded
	// isSound is false if a view has to decode it itself.
	isSound bool
}

// join returns the decoder for a step of a view. The caller must call leave.
func (all *Decoders) join(p *plan.Plan, read *plan.Read) *sharedDecoder {
	if all == nil {
		return nil
	}

	text, _ := json.Marshal([]any{read.Source, read.Star, p.Settings}) // plain data
	id := string(text)

	all.mu.Lock()
	defer all.mu.Unlock()

	if all.bySource == nil {
		all.bySource = map[string]*sharedDecoder{}
	}
	if all.bySource[id] == nil {
		all.bySource[id] = &sharedDecoder{decoders: all, id: id, users: map[*plan.Read]*plan.Plan{}}
	}

	d := all.bySource[id]
	d.users[read] = p
	d.version++
	return d
}

func (d *sharedDecoder) leave(read *plan.Read) {
	if d == nil {
		return
	}

	d.decoders.mu.Lock()
	defer d.decoders.mu.Unlock()

	delete(d.users, read)
	d.version++
	if len(d.users) == 0 && d.decoders.bySource[d.id] == d {
		delete(d.decoders.bySource, d.id)
	}
}

// decode returns nil if it cannot help.
func (d *sharedDecoder) decode(ctx context.Context, env Env, records []*kgo.Record) (shared []sharedRecord) {
	// A limit or a failure of this view must not affect the others, which then decode for themselves.
	var err error
	defer func() {
		if err != nil {
			shared = nil
		}
	}()
	defer recoverAbort(&err)

	size := 0
	for _, record := range records {
		size += len(record.Key) + len(record.Value)
	}
	if size > maxSharedBytes || !d.prepare(env) {
		return nil
	}
	d.puller.ctx = ctx

	r := d.reader
	keyWidth := len(r.keyIndexes)
	values := make(types.Row, len(records)*(keyWidth+r.width))
	shared = make([]sharedRecord, len(records))

	for i, record := range records {
		key, row := values[:keyWidth:keyWidth], values[keyWidth:][:r.width:r.width]
		values = values[keyWidth+r.width:]

		s := &shared[i]
		s.key.Values = key
		if err := d.puller.decodeInto(r, record, row, &s.decoded); err != nil {
			return nil
		}

		s.isSound = s.fault == nil && r.mismatch == nil
		s.Unchanged = slices.Clone(s.Unchanged)
	}

	return shared
}

// prepare makes the reader fit the present users, and reports whether there are several.
func (d *sharedDecoder) prepare(env Env) bool {
	d.decoders.mu.Lock()
	defer d.decoders.mu.Unlock()

	if len(d.users) <= 1 || d.built == d.version {
		return len(d.users) > 1
	}

	var union plan.Read
	var somePlan *plan.Plan
	for read, p := range d.users {
		union.Source, union.Star = read.Source, read.Star
		somePlan = p
		union.Used = append(union.Used, read.Used...)
	}
	slices.Sort(union.Used)
	union.Used = slices.Compact(union.Used)

	env.Meter = meter.New(context.Background(), "a row of the view")
	q, err := newQuery(somePlan, env)
	if err != nil {
		return false
	}

	d.puller = &puller{query: q}
	d.reader, d.built = d.puller.newReader(&union), d.version
	return true
}
