package streams

import (
	"fmt"
	"slices"

	"github.com/klamm/klamm/streams/internal/task"
)

// ProcessorContext is a [*Context] of any types.
type ProcessorContext interface {
	attached(key any, name, option string) any
}

// attachment is a table or a store that has to be opened while a processor's task is created, because it may have a clock.
type attachment struct {
	key    any // identifies it in a Context
	b      *Builder
	table  *task.Node // the operator of a table that is not global, or nil
	stores []*task.Store
	open   func(t *task.Task, processor *task.Node) any
}

// addProcessorEdge adds the node of a processor, in the task of its tables and stores.
func addProcessorEdge(in stream, o *options) *edge[record] {
	parents, stores := []*task.Node{in.node}, o.stores
	for _, a := range o.attachments {
		if a.b != in.b {
			in.b.graph().Errorf("%s uses a table or a store of another builder", o.operator)
			continue
		}
		if a.table != nil && !slices.Contains(parents, a.table) {
			parents = append(parents, a.table)
		}
		stores = append(stores, a.stores...)
	}

	out := newEdge[record](in.b, "process", parents...)
	out.node.Stores = stores
	out.node.Copartitioned = len(parents) > 1
	if len(parents) > 1 {
		out.node.Lookup = new(task.Lookup)
	}
	if out.node.Copartitioned && in.rekeyed {
		in.b.graph().Errorf(
			"%s reads a table, but the keys of its stream may belong to other partitions, so it may not find them; call "+
				"Repartition on the stream first",
			out.node.Name)
	}
	return out
}

func openAttachments(t *task.Task, processor *task.Node, attachments []attachment) map[any]any {
	opened := map[any]any{}
	for _, a := range attachments {
		opened[a.key] = a.open(t, processor)
	}
	return opened
}

func (c *processorContext) attached(key any, name, option string) any {
	opened, ok := c.attachments[key]
	if !ok {
		task.Stop(fmt.Errorf("%s uses %s, which it was not given; pass it with the option %s", c.node.Name, name, option))
	}
	return opened
}
