package exec

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/keys"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/protocol/lookup"
	"github.com/klamm/klamm/internal/sql/current"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/types"
	"github.com/klamm/klamm/serde"
)

// KeyFinder returns the last committed record of each key within some spans of a topic, as keys.Last does.
type KeyFinder func(ctx context.Context, spans []records.Span, asked []keys.Key) ([]keys.Result, error)

// tableSpellings says how the keys of a large table are written. Brokers compare bytes, and a scan compares values, so a
// lookup needs every spelling that occurs. It learns them by reading each key once.
type tableSpellings struct {
	lastUse time.Time // the TableCache's mu guards it

	// turn has a token while somebody uses what follows.
	turn  chan struct{}
	known []spelling
	next  map[int32]int64
	// isIrregular says that some key has none of the spellings that can be learned.
	isIrregular bool
	// unknownKey is the first record whose key could not be read, or nil.
	unknownKey *Fault
}

// spellingsOf returns what is known about the keys of a table. It drops what nobody uses.
func (c *TableCache) spellingsOf(id tableID) *tableSpellings {
	c.mu.Lock()
	defer c.mu.Unlock()

	maps.DeleteFunc(c.spellings, func(_ tableID, t *tableSpellings) bool { return time.Since(t.lastUse) >= keepUnused })
	t := c.spellings[id]
	if t == nil {
		t = &tableSpellings{lastUse: time.Now(), turn: make(chan struct{}, 1), next: map[int32]int64{}}
		c.spellings[id] = t
	}
	return t
}

// keep keeps the spellings of a table for longer. Irregular ones expire, because the odd key may have been deleted.
func (c *TableCache) keep(t *tableSpellings) {
	c.mu.Lock()
	defer c.mu.Unlock()
	t.lastUse = time.Now()
}

// lookUpInIndex is lookUp for a table that is too large for the cache. It asks the brokers for the last record of each key.
func (p *puller) lookUpInIndex(op *plan.Read, values []types.Row) (found []types.Row, err error) {
	s := op.Source

	// A captured row also depends on earlier records, and a window is part of its record's key. Only a scan meets every bad
	// record.
	isStrict := p.plan.Settings.Bool(settings.FailOnBadRecord) || p.plan.Settings.Bool(settings.FailOnBadTimestamp)
	if p.FindKeys == nil || s.HasChangeEvents() || s.Window != nil || isStrict {
		return nil, errNeedsScan
	}

	spans, err := p.spansForLookup(s, len(values))
	if err != nil {
		return nil, err
	}

	speller := newSpeller(s, p.Registry)
	spellings, unknownKey, err := p.learnSpellings(speller, spans)
	if err != nil {
		return nil, err
	}
	if unknownKey != nil && p.needsValidRecords(s, settings.FailOnBadRecord) {
		return nil, errNeedsScan
	}

	values = slices.DeleteFunc(slices.Clone(values), func(key types.Row) bool { return Key{Values: key}.hasNull() })
	asked := make([]keys.Key, len(values))
	for i, key := range values {
		for _, spelling := range spellings {
			spelled, err := speller.spell(p.ctx, spelling, key)
			if err != nil {
				return nil, errNeedsScan
			}
			asked[i].Forms = append(asked[i].Forms, lookup.Form{Bytes: spelled})
		}
	}

	ctx, account := budget.Scope(p.ctx)
	defer account.Close()

	results, err := p.FindKeys(ctx, spans, asked)
	if err != nil {
		return nil, err
	}

	r := p.newReader(op)
	for i, result := range results {
		if found, err = p.appendCurrentRow(found, r, values[i], result.Records); err != nil {
			return nil, err
		}
	}

	if unknownKey != nil {
		p.OnFault(*unknownKey)
	}
	return found, nil
}

// appendCurrentRow appends the row of a key, given its last record in each partition.
func (p *puller) appendCurrentRow(found []types.Row, r *reader, key types.Row, last []*kgo.Record) ([]types.Row, error) {
	rows := make([]types.Row, len(last))
	for i, record := range last {
		d, err := p.decodeQuietly(r, record)
		if err != nil {
			return nil, err
		}

		// A scan reports an unreadable record, and may go back to the one before it.
		if d.fault != nil || string(types.AppendRow(nil, d.key.Values)) != string(types.AppendRow(nil, key)) {
			return nil, errNeedsScan
		}
		rows[i] = d.row
	}

	i := current.Row(last, func(r *kgo.Record) current.Version { return originOf(r).version() }, current.Removals{})
	if i >= 0 && rows[i] != nil {
		found = append(found, rows[i])
	}
	return found, nil
}

// learnSpellings returns all spellings that the keys within some spans have, and the first key that is unreadable.
func (p *puller) learnSpellings(speller *speller, spans []records.Span) (_ []spelling, unknownKey *Fault, err error) {
	s := speller.source
	if newLocator(s, len(spans)).hasOneSpelling() {
		return []spelling{{}}, nil, nil
	}

	t := p.Tables.spellingsOf(tableID{s, p.topics.ID(s.Topic), p.plan.IsStrict()})
	select {
	case t.turn <- struct{}{}:
		defer func() { <-t.turn }()
	case <-p.ctx.Done():
		return nil, nil, context.Cause(p.ctx)
	}
	if t.isIrregular {
		return nil, nil, errNeedsScan
	}
	defer func() {
		if !t.isIrregular {
			p.Tables.keep(t)
		}
	}()

	missing := slices.Clone(spans)
	for i, span := range missing {
		missing[i].Start = min(max(span.Start, t.next[span.Partition]), span.End)
	}

	r := p.newReader(&plan.Read{Source: s})
	learn := func(record *kgo.Record) error { return p.learn(t, speller, r, record) }
	if err := p.topics.Read(p.ctx, missing, learn); err != nil {
		return nil, nil, err
	}

	for _, span := range missing { // the markers of transactions follow the last record
		t.next[span.Partition] = max(t.next[span.Partition], span.End)
	}
	return slices.Clone(t.known), t.unknownKey, nil
}

// learn notes the spelling of a record's key.
func (p *puller) learn(t *tableSpellings, speller *speller, r *reader, record *kgo.Record) error {
	if record.Key != nil {
		if err := r.memory.Resize("a key of the source", r.expansion.Bytes(len(record.Key))); err != nil {
			return err
		}

		position := Position{record.Topic, record.Partition, record.Offset}
		field := serde.Field{SchemaHeader: LastHeader(record.Headers, schema.KeyHeader)}
		key, err := r.keys.Decode(p.ctx, field, record.Key)
		switch {
		case err != nil && format.IsOutage(err):
			return Fault{position, Unreadable, err}
		case err != nil:
			t.unknownKey = cmp.Or(t.unknownKey, &Fault{position, Unreadable, r.unreadableKey(err)})
		case key.hasNull(): // no lookup asks for it
		default:
			t.known, err = speller.learn(p.ctx, t.known, key.Values, record.Key)
			t.isIrregular = errors.Is(err, errIrregular)
			if err != nil {
				return errNeedsScan
			}
		}
	}

	t.next[record.Partition] = record.Offset + 1
	return nil
}
