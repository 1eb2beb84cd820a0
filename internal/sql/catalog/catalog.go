// Package catalog holds what statements have created, and the format in which the command topic stores it.
//
// The topic is compacted. A key is "source/NAME", "view/NAME", "type/NAME", "query/ID", "status/COMMAND",
// "setting/NAME" or "head/", and a value is a JSON object with a version and the entry.
// The records are the effects of statements, so reading them runs nothing again.
package catalog

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/types"
)

// Version is the version of new records. A server cannot read a later one.
const Version = 3

// Catalog is the state after some records. It does not change once it is shared.
type Catalog struct {
	Sources map[string]*plan.Source
	Views   map[string]*View
	Types   map[string]types.Type
	Queries map[string]*Query
	// TypeOwners has the principal that created each type, if that is known.
	TypeOwners map[string]string
	// Statuses has the outcome of the last statement with each command id, such as stream/`ORDERS`/create.
	Statuses map[string]Status
	// Settings are from ALTER SYSTEM.
	Settings settings.Settings
	Head     Head
	// Unreadable has the reason for each key whose record this version cannot read. Nothing may change while there is one.
	Unreadable map[string]error
}

// Head describes the last change.
type Head struct {
	// Sequence counts the changes.
	Sequence int64 `json:"sequence"`
	// Token is random, so that a writer that got no answer can recognize its change.
	Token string `json:"token"`
}

// Query is a persistent query.
type Query struct {
	ID        string     `json:"id"`
	Statement string     `json:"statement"`
	Plan      *plan.Plan `json:"plan"`
	// Application is its group, and the prefix of its internal topics.
	Application string `json:"application"`
	// Pool is set for a materialized view that runs in the group of a pool, instead of its own.
	Pool *Pool `json:"pool,omitempty"`
	// Creates says that the query came with its sink, and ends when that is dropped.
	Creates bool `json:"creates,omitempty"`
	Paused  bool `json:"paused,omitempty"`
	// Start has the first offset of each partition, for the topics that it does not read from their beginning. A server commits these
	// for its group, unless that has offsets.
	Start map[string][]int64 `json:"start,omitempty"`
	// Revision is the Sequence of the change that gave it this plan.
	Revision int64 `json:"revision"`
	// Views are the plain views whose queries are part of the plan.
	Views []string `json:"views,omitempty"`
	// Owner is the principal with whose rights it runs. If it is empty, the query runs with the server's.
	Owner string `json:"owner,omitempty"`
	// OwnerGroups are the groups that the owner had when it created the query.
	OwnerGroups []string `json:"ownerGroups,omitempty"`
	// Replacement is set for a materialized view while another query is being built for it.
	Replacement *Replacement `json:"replacement,omitempty"`
	// Succeeds is the group of the query that this one has replaced, which must have stopped before this one writes.
	Succeeds string `json:"succeeds,omitempty"`
}

// Status is the outcome of a statement that has changed the catalog.
type Status struct {
	Message string `json:"message"`
	QueryID string `json:"queryId,omitempty"`
}

// New returns an empty catalog.
func New() *Catalog {
	return &Catalog{
		Sources: map[string]*plan.Source{}, Types: map[string]types.Type{}, Queries: map[string]*Query{}, Statuses: map[string]Status{},
		Settings: settings.Settings{}, Unreadable: map[string]error{}, Views: map[string]*View{},
		TypeOwners: map[string]string{},
	}
}

// Clone returns a copy to which records can be applied.
func (c *Catalog) Clone() *Catalog {
	return &Catalog{
		Sources:    maps.Clone(c.Sources),
		Views:      maps.Clone(c.Views),
		Types:      maps.Clone(c.Types),
		TypeOwners: maps.Clone(c.TypeOwners),
		Queries:    maps.Clone(c.Queries),
		Statuses:   maps.Clone(c.Statuses),
		Settings:   maps.Clone(c.Settings),
		Unreadable: maps.Clone(c.Unreadable),
		Head:       c.Head,
	}
}

// QueriesOf returns the persistent queries that read a source or a view, and the ones that write it, sorted by id.
func (c *Catalog) QueriesOf(source string) (readers, writers []*Query) {
	for _, id := range slices.Sorted(maps.Keys(c.Queries)) {
		q := c.Queries[id]
		isSource := func(s *plan.Source) bool { return s.Name == source && !s.Inferred }
		if slices.ContainsFunc(q.Plan.Sources(), isSource) || slices.Contains(q.Views, source) {
			readers = append(readers, q)
		}
		if q.Plan.Sink.Name == source {
			writers = append(writers, q)
		}
	}
	return readers, writers
}

// Kind is what a record holds. It is the beginning of its key.
type Kind string

// The kinds, with the types of their entries.
const (
	SourceRecord  Kind = "source"  // *plan.Source
	ViewRecord    Kind = "view"    // *View
	TypeRecord    Kind = "type"    // types.Type
	QueryRecord   Kind = "query"   // *Query
	StatusRecord  Kind = "status"  // Status
	SettingRecord Kind = "setting" // string
	HeadRecord    Kind = "head"    // Head, without a name
)

type envelope[T any] struct {
	Version int `json:"version"`
	Entry   T   `json:"entry"`
	// Owner is for a type, whose entry has no room for it. Servers that do not know it lose nothing else by ignoring it.
	Owner string `json:"owner,omitempty"`
}

// Put returns the record that sets an entry.
func Put(kind Kind, name string, entry any) statelog.Record { return put(kind, name, entry, "") }

// PutType returns the record that sets a type. owner is the principal that creates it, or empty.
func PutType(name string, t types.Type, owner string) statelog.Record {
	return put(TypeRecord, name, t, owner)
}

func put(kind Kind, name string, entry any, owner string) statelog.Record {
	value, err := json.Marshal(envelope[any]{Version: Version, Entry: entry, Owner: owner})
	if err != nil {
		panic(fmt.Sprintf("catalog: encode %s %s: %v", kind, name, err))
	}
	r := Delete(kind, name)
	r.Value = value
	return r
}

// Delete returns the record that removes an entry.
func Delete(kind Kind, name string) statelog.Record {
	return statelog.Record{Key: []byte(string(kind) + "/" + name)}
}

// Apply applies a record. It notes an error in Unreadable too.
func (c *Catalog) Apply(key, value []byte) (err error) {
	kind, name, _ := strings.Cut(string(key), "/")
	switch Kind(kind) {
	case SourceRecord:
		err = apply(c.Sources, name, value, func(s *plan.Source) bool { return s != nil && s.Topic != "" })
	case ViewRecord:
		err = apply(c.Views, name, value, func(v *View) bool { return v != nil && v.Name == name && v.Kind.IsView() })
	case TypeRecord:
		err = apply(c.Types, name, value, func(t types.Type) bool { return t.Kind != "" })
		c.applyTypeOwner(name, value)
	case QueryRecord:
		err = apply(c.Queries, name, value, func(q *Query) bool { return q != nil && q.Plan != nil && q.Plan.Root != nil && q.Plan.Sink != nil })
	case StatusRecord:
		err = apply(c.Statuses, name, value, nil)
	case SettingRecord:
		err = apply(c.Settings, name, value, nil)
	case HeadRecord:
		head := map[string]Head{}
		if err = apply(head, name, value, nil); err == nil {
			c.Head = head[name]
		}
	default:
		if value != nil {
			err = fmt.Errorf("its key %q is unknown to this version", key)
		}
	}
	if delete(c.Unreadable, string(key)); err != nil {
		c.Unreadable[string(key)] = err
	}
	return err
}

func (c *Catalog) applyTypeOwner(name string, value []byte) {
	delete(c.TypeOwners, name)

	var e envelope[json.RawMessage]
	if json.Unmarshal(value, &e) == nil && e.Owner != "" {
		c.TypeOwners[name] = e.Owner
	}
}

func apply[T any](entries map[string]T, name string, value []byte, valid func(T) bool) error {
	if value == nil {
		delete(entries, name)
		return nil
	}
	var e envelope[T]
	err := json.Unmarshal(value, &e)
	switch {
	case e.Version > Version:
		return fmt.Errorf("it has version %d, and this server knows only %d", e.Version, Version)
	case err != nil:
		return err
	case e.Version == 0 || valid != nil && !valid(e.Entry):
		return fmt.Errorf("it is not an entry of version %d", Version)
	}
	entries[name] = e.Entry
	return nil
}
