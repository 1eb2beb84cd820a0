package streams

import "github.com/klamm/klamm/internal/kafka/materialize"

// MaterializePool returns the topology of a pool of materialized views: one task that runs the views of a roster. Only Klamm's
// SQL server can call it, because the roster is internal.
func MaterializePool(views *materialize.Roster) *Builder {
	b := NewBuilder()
	b.graph().AddNode("pool").Pool = views
	return b
}
