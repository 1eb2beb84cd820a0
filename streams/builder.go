// Package streams processes Kafka topics with state, as Kafka Streams does: it has joins, windows and aggregations, keeps their
// state in changelog topics, and processes each record exactly once. It works with Klamm and with Apache Kafka.
//
// Describe a topology with a [Builder], and run it with [New]. More instances of the same application share the work.
//
//	b := streams.NewBuilder()
//	lines := streams.From[string, string](b, "lines")
//	words := streams.FlatMapValues(lines, strings.Fields)
//	streams.GroupBy(words, func(_, word string) string { return word }).Count(streams.As("counts")).ToStream().To("word-counts")
//
// An operator that keeps the types is a method, and one that brings a new type is a function.
//
// The functions that you pass may be called by several goroutines, and again for the same record after a failure. They get the
// zero value for a null key or value. They must not change their arguments, except the aggregate of an aggregation.
package streams

import (
	"reflect"

	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/streams/internal/task"
)

// Builder describes a topology. Mistakes in it are reported by [New]. A Builder is not safe for concurrent use, and must not change
// once an application uses it.
type Builder task.Graph

// NewBuilder returns an empty topology.
func NewBuilder() *Builder { return new(Builder) }

// UseSerde makes s the default serde of its type in a topology, in place of [serde.For]. Call it before the type is used.
func UseSerde[T any](b *Builder, s serde.Serde[T]) { b.graph().SetSerde(reflect.TypeFor[T](), s) }

// String describes the topology, with a line for each operator.
func (b *Builder) String() string {
	topology, _ := b.graph().Build("APPLICATION")
	return topology.String()
}

func (b *Builder) graph() *task.Graph { return (*task.Graph)(b) }

// edge is the output of an operator, which passes values of type T to its children.
type edge[T any] struct {
	b        *Builder
	node     *task.Node
	children []func(*task.Task) func(T)
}

func newEdge[T any](b *Builder, kind string, parents ...*task.Node) *edge[T] {
	return &edge[T]{b: b, node: b.graph().AddNode(kind, parents...)}
}

// then adds an operator after in. open creates it for a task; it passes its results to next.
func then[In, Out any](in *edge[In], kind string, open func(t *task.Task, next func(Out)) func(In)) *edge[Out] {
	out := newEdge[Out](in.b, kind, in.node)
	connect(in, out, open)
	return out
}

// connect adds an input to an operator that has in's node among its parents.
func connect[In, Out any](in *edge[In], out *edge[Out], open func(t *task.Task, next func(Out)) func(In)) {
	if in.b != out.b {
		out.b.graph().Errorf("%s combines streams of two builders", out.node.Name)
	}
	in.children = append(in.children, func(t *task.Task) func(In) { return open(t, out.open(t)) })
}

// open returns the function that passes a value to a task's instances of all children.
func (e *edge[T]) open(t *task.Task) func(T) {
	return task.Operator(t, e, func() func(T) {
		children := make([]func(T), len(e.children))
		for i, open := range e.children {
			children[i] = open(t)
		}
		if len(children) == 1 {
			return children[0]
		}
		return func(v T) {
			for _, child := range children {
				child(v)
			}
		}
	})
}
