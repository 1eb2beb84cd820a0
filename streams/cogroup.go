package streams

import (
	"fmt"
	"slices"

	"github.com/klamm/klamm/streams/internal/task"
)

// Cogrouped is several grouped streams that are folded into one aggregate for each key, each with its own function.
type Cogrouped[K, A any] struct {
	b *Builder
	// inputs return each stream in the tasks that own its keys. They take the name for a repartition topic.
	inputs []func(name string) Stream[K, func(A) A]
}

// Cogroup returns one stream of a cogroup. Add the others with With.
func Cogroup[K, V, A any](g Grouped[K, V], add func(key K, value V, aggregate A) A) Cogrouped[K, A] {
	input := func(name string) Stream[K, func(A) A] {
		in := g.input(name)
		return withValues(in, then(in.edge, "cogroup", func(_ *task.Task, next func(record[K, func(A) A])) func(record[K, V]) {
			return func(r record[K, V]) {
				step := func(aggregate A) A { return add(r.key, r.value, aggregate) }
				next(record[K, func(A) A]{key: r.key, value: step, time: r.time, noValue: r.noValue})
			}
		}))
	}
	return Cogrouped[K, A]{g.stream.b, []func(string) Stream[K, func(A) A]{input}}
}

// With returns the streams of both cogroups.
func (c Cogrouped[K, A]) With(other Cogrouped[K, A]) Cogrouped[K, A] {
	return Cogrouped[K, A]{c.b, slices.Concat(c.inputs, other.inputs)}
}

// Aggregate folds all streams into an aggregate for each key, which starts as the zero value. It takes the options As, Keys,
// Values and Initial.
func (c Cogrouped[K, A]) Aggregate(opts ...Option) Table[K, A] {
	o := parseOptions(c.b, "Aggregate", opts, "As", "Keys", "Values", "Initial")
	return aggregate(mergeCogroup(c, o), o, folding(o, applyStep[K, A]))
}

// CogroupWindows is [AggregateWindows] for a cogroup, and takes the same options. All streams share one time.
func CogroupWindows[K, A any](c Cogrouped[K, A], w Windows, opts ...Option) Table[Windowed[K], A] {
	o := parseOptions(c.b, "CogroupWindows", opts, "As", "Keys", "Values", "Initial", "MergeSessions")
	return aggregateWindows(Window(mergeCogroup(c, o), w), o, folding(o, applyStep[K, A]), mergerOf[K, A](o, w))
}

func applyStep[K, A any](_ K, step func(A) A, aggregate A) A { return step(aggregate) }

// mergeCogroup returns the steps of all streams. It also settles the name in o.
func mergeCogroup[K, A any](c Cogrouped[K, A], o *options) Grouped[K, func(A) A] {
	o.name = o.nameOr("cogroup")
	var others []Stream[K, func(A) A]
	first := c.inputs[0](o.name)
	for i, input := range c.inputs[1:] {
		others = append(others, input(fmt.Sprintf("%s-%d", o.name, i+2)))
	}
	merged := first.Merge(others...)
	merged.node.Copartitioned = true
	return Grouped[K, func(A) A]{&grouping[K, func(A) A]{stream: merged, arrived: true}}
}
