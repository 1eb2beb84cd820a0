package engine

import (
	"fmt"

	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/types"
)

const (
	// storedCopies is how much larger than its size a part of the catalog is while it is written as JSON.
	storedCopies = 4
	// entityCopies is the same for a type in a listing, where each of its parts is a map.
	entityCopies = 32
	// rowCopies is how often a row is in memory as text while it is sent: in a buffer that grows, and in a message.
	rowCopies = 3
)

// checkQueryLimit refuses another persistent query if the server is at its limit. id is the query that it replaces, if
// any.
func (x *catalogWriter) checkQueryLimit(id string, p *plan.Plan) error {
	before := 0
	for _, q := range x.catalog.Queries {
		before += q.Plan.Settings.Int(settings.Threads)
	}

	after := before + p.Settings.Int(settings.Threads)
	if replaced := x.catalog.Queries[id]; replaced != nil {
		after -= replaced.Plan.Settings.Int(settings.Threads)
	}

	if x.MaxPersistentQueries > 0 && after > max(x.MaxPersistentQueries, before) {
		return fmt.Errorf("the limit is %d persistent queries, and each thread counts as one; end some with TERMINATE, or raise "+
			"ksql.query.persistent.active.limit", x.MaxPersistentQueries)
	}

	return nil
}

// growCatalog checks that the catalog has room for some more bytes, and charges for writing them.
func (x *catalogWriter) growCatalog(bytes int) error {
	x.meter.Hold(storedCopies * bytes)

	if x.MaxCatalogBytes > 0 && int64(catalogSize(x.catalog)+bytes) > x.MaxCatalogBytes {
		return fmt.Errorf("the streams, tables, types and queries would exceed their limit of %s; "+
			"drop some, or give the server more memory",
			humanize.Bytes(x.MaxCatalogBytes))
	}

	return nil
}

// catalogSize estimates the memory of what users have created.
func catalogSize(c *catalog.Catalog) (size int) {
	for name, t := range c.Types {
		size += typeSize(name, t)
	}
	for _, source := range c.Sources {
		size += sourceSize(source)
	}
	for _, v := range c.Views {
		size += viewSize(v)
	}
	for _, q := range c.Queries {
		size += planSize(q.Plan)
	}

	return size
}

// listingSize estimates the memory for listing the sources and queries of a catalog, without their columns.
func listingSize(c *catalog.Catalog) (size int64) {
	const entryBytes = 1 << 10

	for _, source := range c.Sources {
		size += entryBytes + storedCopies*int64(len(source.Statement))
	}
	for _, v := range c.Views {
		size += entryBytes + storedCopies*int64(len(v.Definition.SQL))
	}
	for _, q := range c.Queries {
		size += entryBytes + storedCopies*int64(len(q.Statement))
	}

	return size
}

// typeSize estimates the memory of a type that was read from the command topic. Such a type shares no parts.
func typeSize(name string, t types.Type) int {
	const entryBytes, decodedCopies = 256, 3

	return entryBytes + len(name) + decodedCopies*t.Size()
}

func sourceSize(s *plan.Source) int {
	size := len(s.Name) + len(s.Statement)
	for _, column := range s.Columns {
		size += typeSize(column.Name, column.Type)
	}

	return size
}

func viewSize(v *catalog.View) int {
	const inputBytes = 128

	size := sourceSize(viewSource(v)) + len(v.Definition.SQL)
	for name, value := range v.Definition.Variables {
		size += len(name) + len(value)
	}
	for name, t := range v.Definition.Types {
		size += typeSize(name, t)
	}

	for _, in := range v.Inputs {
		size += inputBytes + len(in.Name) + len(in.Original)
		if in.Undeclared != nil {
			size += sourceSize(in.Undeclared)
		}
	}

	return size
}

func planSize(p *plan.Plan) int {
	size := 2 * sourceSize(p.Sink) // the query has the statement too
	for _, source := range p.Sources() {
		size += sourceSize(source)
	}

	p.Root.Walk(func(s *plan.Step) {
		for _, e := range s.Exprs() {
			size += e.TreeSize()
		}
	})

	return size
}
