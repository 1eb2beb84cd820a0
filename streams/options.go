package streams

import (
	"reflect"
	"slices"
	"time"

	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/streams/internal/task"
)

// Option adjusts an operator. Each operator lists the options that it takes.
type Option struct {
	name  string
	apply func(*options)
}

// options are the options of one operator.
type options struct {
	b        *Builder
	operator string

	name         string
	keys, values any // serdes
	partitions   int32
	timestamps   funcOption
	watermarks   *task.Watermarks
	fromEnd      bool
	stores       []*task.Store
	merge        any // a function of a key and two aggregates
	history      *int64
	asOf         bool
	inStep       bool
	grace        *int64
	prune        funcOption
	pruneVersion string
	cachedBytes  int // of an aggregate, or 0
	initial      any // a function that returns an aggregate
	keysOnly     bool
	maxKeys      int
	attachments  []attachment
	partitioner  Partitioner
	partitionOf  funcOption
}

// As names an operator's state. The name is part of the names of its internal topics, and queries use it. State without a name is
// numbered, so adding an operator of the same kind before it makes the application lose track of it.
func As(name string) Option { return Option{"As", func(o *options) { o.name = name }} }

// Keys sets the serde of the keys that an operator reads, writes or stores.
func Keys[K any](s serde.Serde[K]) Option { return Option{"Keys", func(o *options) { o.keys = s }} }

// Values sets the serde of the values that an operator reads, writes or stores.
func Values[V any](s serde.Serde[V]) Option {
	return Option{"Values", func(o *options) { o.values = s }}
}

// Partitions sets the number of partitions of a repartition topic.
func Partitions(n int32) Option { return Option{"Partitions", func(o *options) { o.partitions = n }} }

// Timestamps makes a source take the time of an event from its key and value. A null value keeps the timestamp of its record.
func Timestamps[K, V any](timeOf func(K, V) time.Time) Option {
	adapted := func(key, value ref) time.Time { return timeOf(deref[K](key), deref[V](value)) }
	return Option{"Timestamps", func(o *options) { o.timestamps = funcOption{timeOf, adapted} }}
}

// Watermarks replaces stream time with watermarks for the operators behind a source.
//
// With stream time, which is the default, each operator goes by the highest timestamp that it has seen, so a window only closes
// when a later record arrives. A watermark is the highest timestamp of the task's slowest partition, minus maxOutOfOrder. A partition
// that has had no record for idleAfter no longer counts. If all are idle, the watermark moves on with the wall clock, so the last
// window closes too. With idleAfter 0, no partition is ever idle.
func Watermarks(maxOutOfOrder, idleAfter time.Duration) Option {
	return Option{"Watermarks", func(o *options) {
		o.watermarks = &task.Watermarks{MaxOutOfOrder: maxOutOfOrder.Milliseconds(), IdleAfter: idleAfter.Milliseconds()}
		if min(maxOutOfOrder, idleAfter) < 0 {
			o.b.graph().Errorf("%s: the durations of Watermarks must not be negative", o.operator)
		}
	}}
}

// FromEnd makes a source start at the end of partitions that the application has never read, instead of at their beginning.
func FromEnd() Option { return Option{"FromEnd", func(o *options) { o.fromEnd = true }} }

// millis returns the value of an option in ms.
func (o *options) millis(option string, d time.Duration) *int64 {
	if d < 0 {
		o.b.graph().Errorf("%s: the duration of %s must not be negative", o.operator, option)
	}
	return new(d.Milliseconds())
}

// parseOptions applies the options of an operator, which takes those with the given names.
//
//go:noinline
func parseOptions(b *Builder, operator string, list []Option, allowed ...string) *options {
	o := &options{b: b, operator: operator}
	for _, option := range list {
		if !slices.Contains(allowed, option.name) {
			b.graph().Errorf("%s does not take the option %s; it takes %v", operator, option.name, allowed)
			continue
		}
		option.apply(o)
	}
	return o
}

// nameOr returns the name of the option As, or the next one of a kind.
func (o *options) nameOr(kind string) string {
	if o.name != "" {
		return o.name
	}
	return o.b.graph().NextName(kind)
}

// typed returns the value of an option, or nil if it is not set or has the wrong type parameters.
func typed[T any](o *options, option string, value any) T {
	v, ok := value.(T)
	if !ok && value != nil {
		o.wrongType(option, reflect.TypeFor[T](), value)
	}
	return v
}

func (o *options) wrongType(option string, want reflect.Type, value any) {
	o.b.graph().Errorf("%s: the option %s must have the type %s, and has %T", o.operator, option, want, value)
}

// funcOption is a function as the user has passed it, and the same function for refs.
type funcOption struct{ typed, adapted any }

// adapted returns the function of an option for refs, or nil if it is not set or does not take the given parameters.
func adapted[F any](o *options, option string, f funcOption, parameters ...reflect.Type) (none F) {
	if f.typed == nil {
		return none
	}

	given := reflect.ValueOf(f.typed)
	want := reflect.FuncOf(parameters, []reflect.Type{given.Type().Out(0)}, false)
	if !given.Type().AssignableTo(want) {
		o.wrongType(option, want, f.typed)
		return none
	}

	if given.IsNil() {
		return none
	}
	return f.adapted.(F)
}

// keysOr returns the serde of the option Keys, or else the inherited one, which may be unset.
func keysOr(o *options, inherited *refSerde) *refSerde { return o.serdeOr("Keys", o.keys, inherited) }

// valuesOr is keysOr for the option Values.
func valuesOr(o *options, inherited *refSerde) *refSerde {
	return o.serdeOr("Values", o.values, inherited)
}

func (o *options) serdeOr(option string, value any, inherited *refSerde) *refSerde {
	if value == nil {
		return inherited
	}

	s := inherited.adapt(value)
	if s == nil {
		o.wrongType(option, inherited.serdeType, value)
		return inherited
	}
	return s
}
