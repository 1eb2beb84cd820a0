package engine

import (
	"context"

	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// execution has the parts of one attempt, and hands a statement to the right one. A part uses only those above it.
type execution struct {
	*attempt

	guard    *guard
	names    *namespace
	resolver *resolver
	writer   *catalogWriter
	topics   *topicSetup

	selects     *selects
	queries     *persistentQueries
	inserts     *inserts
	definitions *definitions
	pools       *poolChooser
	views       *viewDefinitions
	maintenance *viewMaintenance
	connectors  *connectorStatements
	inspector   *inspector
}

func (s *Session) newExecution(ctx context.Context, c *catalog.Catalog) *execution {
	a := &attempt{Session: s, Functions: s.Functions, Cluster: s.Cluster, ctx: ctx, catalog: c}
	x := &execution{attempt: a}

	x.guard = &guard{attempt: a}
	x.names = &namespace{attempt: a, guard: x.guard}
	x.resolver = &resolver{attempt: a, guard: x.guard, names: x.names}
	x.writer = &catalogWriter{attempt: a, guard: x.guard}
	x.topics = &topicSetup{attempt: a, guard: x.guard, writer: x.writer}

	x.selects = &selects{attempt: a, guard: x.guard, resolver: x.resolver}
	x.queries = &persistentQueries{
		attempt:  a,
		guard:    x.guard,
		resolver: x.resolver,
		writer:   x.writer,
		topics:   x.topics,
	}
	x.inserts = &inserts{attempt: a, guard: x.guard, names: x.names, queries: x.queries}
	x.definitions = &definitions{
		attempt: a,
		guard:   x.guard,
		names:   x.names,
		writer:  x.writer,
		topics:  x.topics,
		queries: x.queries,
	}
	x.pools = &poolChooser{attempt: a}
	x.views = &viewDefinitions{
		attempt:  a,
		guard:    x.guard,
		names:    x.names,
		resolver: x.resolver,
		writer:   x.writer,
		pools:    x.pools,
	}
	x.maintenance = &viewMaintenance{
		attempt:  a,
		guard:    x.guard,
		names:    x.names,
		resolver: x.resolver,
		writer:   x.writer,
		pools:    x.pools,
		views:    x.views,
	}
	x.connectors = &connectorStatements{attempt: a}
	x.inspector = &inspector{
		attempt:    a,
		guard:      x.guard,
		names:      x.names,
		resolver:   x.resolver,
		views:      x.views,
		connectors: x.connectors,
	}

	return x
}

func (x *execution) execute(statement syntax.Statement) (Result, error) {
	statement, err := x.names.localized(statement)
	if err != nil {
		return nil, err
	}

	switch s := statement.(type) {
	case *syntax.Select:
		return x.selects.query(s)
	case *syntax.CreateSource:
		return x.definitions.createSource(s)
	case *syntax.CreateView:
		return x.views.createView(s)
	case *syntax.Rename:
		return x.definitions.rename(s)
	case *syntax.Rebuild:
		return x.maintenance.rebuild(s)
	case *syntax.SkipErrors:
		return x.maintenance.skipErrors(s)
	case *syntax.Refresh:
		return x.maintenance.refresh(s)
	case *syntax.Insert:
		return x.inserts.insert(s)
	case *syntax.AlterSource:
		return x.definitions.alterSource(s)
	case *syntax.DropSource:
		return x.definitions.dropSource(s)
	case *syntax.CreateType:
		return x.definitions.createType(s)
	case *syntax.DropType:
		return x.definitions.dropType(s)
	case *syntax.Control:
		return x.queries.control(s)
	case *syntax.Set:
		return x.definitions.alterSystem(s)
	case *syntax.RunScript:
		return nil, s.Pos.Errorf("RUN SCRIPT reads a file of the client, so only klamm sql runs it; send the statements of the file instead")
	}
	return x.inspector.inspect(statement)
}
