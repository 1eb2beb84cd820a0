package streams

import (
	"fmt"
	"slices"

	"github.com/klamm/klamm/streams/internal/task"
)

// Cogrouped is several grouped streams that are folded into one aggregate for each key, each with its own function.
type Cogrouped[K, A any] struct {
	_      [0]*Pair[K, A] // prevents conversions to other types
	b      *Builder
	inputs []cogroupInput
}

// cogroupInput is a stream of a cogroup. Its add never gets a nil aggregate.
type cogroupInput struct {
	grouped *grouping
	add     adder
}

// cogroupStep is a value of the merged streams, with the function that adds it.
type cogroupStep struct {
	value ref
	add   adder
}

// Cogroup returns one stream of a cogroup. Add the others with With.
func Cogroup[K, V, A any](g Grouped[K, V], add func(key K, value V, aggregate A) A) Cogrouped[K, A] {
	return Cogrouped[K, A]{b: g.core.stream.b, inputs: []cogroupInput{{g.core, adderOf(nil, add)}}}
}

// With returns the streams of both cogroups.
func (c Cogrouped[K, A]) With(other Cogrouped[K, A]) Cogrouped[K, A] {
	return Cogrouped[K, A]{b: c.b, inputs: slices.Concat(c.inputs, other.inputs)}
}

// Aggregate folds all streams into an aggregate for each key, which starts as the zero value. It takes the options As, Keys,
// Values, Initial and Cached.
func (c Cogrouped[K, A]) Aggregate(opts ...Option) Table[K, A] {
	o := parseOptions(c.b, "Aggregate", opts, "As", "Keys", "Values", "Initial", "Cached")
	return Table[K, A]{core: mergeCogroup(c.inputs, o).aggregate(o, foldingSteps[A](o))}
}

// CogroupWindows is [AggregateWindows] for a cogroup, and takes the same options. All streams share one time.
func CogroupWindows[K, A any](c Cogrouped[K, A], w Windows, opts ...Option) Table[Windowed[K], A] {
	o := parseOptions(c.b, "CogroupWindows", opts, "As", "Keys", "Values", "Initial", "Cached", "MergeSessions")
	g := mergeCogroup(c.inputs, o).window(w, windowedKeysOf[K]())
	return Table[Windowed[K], A]{core: aggregateWindows(g, o, foldingSteps[A](o), mergerOf[K, A](o, w), newSlotCache)}
}

func foldingSteps[A any](o *options) aggregator {
	initial := initialOf[A](o)
	add := func(out *slot, key, value, aggregate ref) ref {
		if aggregate == nil {
			aggregate = fill(out, initial())
		}

		step := value.(*cogroupStep)
		return step.add(out, key, step.value, aggregate)
	}
	return aggregator{"aggregate", add, unsetSerde[A]()}
}

// mergeCogroup returns the steps of all streams. It also settles the name in o.
func mergeCogroup(inputs []cogroupInput, o *options) *grouping {
	o.name = o.nameOr("cogroup")
	all := []*stream{inputs[0].steps(o.name)}
	for i, input := range inputs[1:] {
		all = append(all, input.steps(fmt.Sprintf("%s-%d", o.name, i+2)))
	}

	merged := mergeStreams(all)
	merged.node.Copartitioned = true
	return &grouping{stream: *merged, arrived: true}
}

// steps returns the stream in the tasks that own its keys. name is for a repartition topic. Steps are never encoded, so
// they have no serde.
func (c cogroupInput) steps(name string) *stream {
	in := c.grouped.input("Cogroup", name)
	return in.withValues(nil, then(in.edge, "cogroup", func(_ *task.Task, next func(record)) func(record) {
		step := &cogroupStep{add: c.add}
		return func(r record) {
			step.value = r.value
			next(record{key: r.key, value: step, time: r.time, noValue: r.noValue})
		}
	}))
}
