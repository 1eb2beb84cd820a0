package pgcatalog

import (
	"context"
	"errors"
	"fmt"
	"github.com/klamm/klamm/internal/sql/plan"
	"hash/crc32"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/function"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

const (
	topicKind        = "topic"
	firstRelationOID = 1 << 30
)

// relation is a topic, a stream, a table or a view.
type relation struct {
	oid int64
	// name is what clients see, and exact is what the engine knows it by.
	name, exact string
	kind        string
	// topics are the ones that a query on it reads.
	topics []string
	view   *catalog.View // or nil

	attributes  []attribute
	isDescribed bool
}

// attribute is a column of a relation.
type attribute struct {
	name      string
	typ       *dataType
	modifier  int32
	hasMicros bool
}

// snapshot is what one query sees of the cluster. It asks for each thing at most once, when it is first needed. Only
// faults is for other goroutines.
type snapshot struct {
	Client
	// ctx is the one of the planning, and then the one of the run. The code of a function gets none.
	ctx context.Context

	listed []*relation
	byOID  map[int64]*relation // nil until the relations are listed

	failures     atomic.Int64
	firstFailure atomic.Pointer[error]

	// library has the functions of the engine and of the catalog.
	library *function.Library

	assignments assignments
}

func newSnapshot(ctx context.Context, client Client) *snapshot {
	// A query may run beside later statements, which change the session.
	session := *client.Session
	session.Overrides = maps.Clone(session.Overrides)
	session.Variables = nil
	client.Session = &session

	return &snapshot{Client: client, ctx: ctx}
}

// relations lists what the user may see, by name. As in FROM, a source hides a topic of the same name.
func (s *snapshot) relations() ([]*relation, error) {
	if s.byOID != nil {
		return s.listed, nil
	}

	byName, err := s.list()
	if err != nil {
		return nil, err
	}

	s.byOID = map[int64]*relation{}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		// A client finds the OID with one query and uses it in the next, so it must not depend on other relations.
		r := byName[name]
		r.oid = int64(crc32.ChecksumIEEE([]byte(name))>>2 | firstRelationOID)
		for s.byOID[r.oid] != nil {
			r.oid++
		}

		s.byOID[r.oid] = r
		s.listed = append(s.listed, r)
	}

	return s.listed, nil
}

// list returns the relations by their names. The topic of a materialized view is only its storage, and is left out.
func (s *snapshot) list() (map[string]*relation, error) {
	listing, err := s.Session.Run(s.ctx, syntax.Text{SQL: "SHOW TOPICS"})
	if err != nil {
		return nil, err
	}
	c, err := s.Session.Visible(s.ctx)
	if err != nil {
		return nil, err
	}

	isOfView := map[string]bool{}
	for _, source := range c.Sources {
		isOfView[source.Topic] = isOfView[source.Topic] || source.Materialized
	}

	byName := map[string]*relation{}
	_, rows := listing.(engine.Listing).Table()
	for _, row := range rows {
		topic := row[0].(string)
		if isOfView[topic] {
			continue
		}

		name := syntax.Lowered(topic)
		if other := byName[name]; other != nil { // the sorted list has ORDERS before orders
			other.name = other.exact
			byName[other.name] = other
		}
		byName[name] = &relation{name: name, exact: topic, kind: topicKind, topics: []string{topic}}
	}

	for _, exact := range c.Names() {
		name := syntax.Lowered(exact)
		byName[name] = &relation{
			name:   name,
			exact:  exact,
			kind:   c.KindOf(exact).Noun(),
			topics: c.TopicsOf(exact),
			view:   c.Views[exact],
		}
	}

	return byName, nil
}

// relation returns nil if the user sees none with the OID.
func (s *snapshot) relation(oid int64) (*relation, error) {
	_, err := s.relations()
	return s.byOID[oid], err
}

// attributes returns the columns of a relation, which takes a sample of a topic. It has none if the user may not read
// it. One bad topic must not hide the others, so other failures become faults.
func (s *snapshot) attributes(r *relation) ([]attribute, error) {
	if r.isDescribed {
		return r.attributes, nil
	}

	ctx, account := budget.Scope(s.ctx)
	defer account.Close()

	prepared, err := s.Session.Run(ctx, syntax.Text{SQL: "SELECT * FROM " + types.Quote(r.exact)})
	switch {
	case err == nil:
		for _, column := range ShownColumns(prepared.(*engine.Query).Plan) {
			oid, modifier := s.TypeOf(column.Type)
			r.attributes = append(r.attributes, attribute{
				name:      column.Name,
				typ:       typeByOID(int64(oid)),
				modifier:  modifier,
				hasMicros: column.Type.Micro,
			})
		}
	case ctx.Err() != nil:
		return nil, err
	case !errors.Is(err, engine.ErrForbidden):
		s.firstFailure.CompareAndSwap(nil, new(fmt.Errorf("%s: %w", r.name, err)))
		s.failures.Add(1)
	}

	r.isDescribed = true
	return r.attributes, nil
}

func (s *snapshot) faults() string {
	count := s.failures.Load()
	if count == 0 {
		return ""
	}

	return fmt.Sprintf("left out the columns of %d of the relations; the first: %v", count, *s.firstFailure.Load())
}

// ShownColumns returns the columns of a query as clients see them. The standard dialect has named them so already.
func ShownColumns(p *plan.Plan) []types.Field {
	columns := p.Fields()
	if !p.Settings.IsStandard() {
		for i := range columns {
			columns[i].Name = syntax.Lowered(columns[i].Name)
		}
	}

	return columns
}
