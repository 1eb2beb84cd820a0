package streams

import (
	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/streams/internal/engine"
	"github.com/klamm/klamm/streams/internal/state"
	"github.com/klamm/klamm/streams/internal/task"
)

// Materialize returns the topology of a materialized view: one task that reads all partitions of its inputs. Only Klamm's SQL
// server can call it, because its options are internal.
func Materialize(o materialize.Options) *Builder {
	b := NewBuilder()
	g := b.graph()

	var sources []*task.Node
	for _, topic := range o.Topics() {
		source := g.AddNode("source")
		source.Source = &task.Source{
			Topic: &task.Topic{Name: topic},
			Open:  func(*task.Task) task.Decoder { return task.Decoder{} },
		}
		sources = append(sources, source)
	}

	configs := map[string]string{"max.message.bytes": engine.ViewEntryBytes}
	store := &task.Store{Spec: state.Spec{Name: "view"}, Format: "a view", ChangelogConfigs: configs}

	view := g.AddNode("view", sources...)
	view.View = &o
	view.Sink = &task.Topic{Name: o.Result}
	view.Stores = []*task.Store{g.AddStore(store)}
	return b
}

// MaterializePool returns the topology of a pool of materialized views: one task that runs the views of a roster. Only Klamm's
// SQL server can call it, because the roster is internal.
func MaterializePool(views *materialize.Roster) *Builder {
	b := NewBuilder()
	b.graph().AddNode("pool").Pool = views
	return b
}
