package exec

import (
	"github.com/klamm/klamm/internal/sql/types"
	"github.com/klamm/klamm/streams"
)

type (
	taskContext = streams.Context[Key, types.Row]
	// handler takes a record, which it may change and must not keep.
	handler = func(*record) error
	// operator returns a task's handler, which passes its results to next.
	operator = func(c *taskContext, next handler) handler
)

// pipeline is a stream with the operators that follow it in the same partition. They become one processor of the topology, because
// passing a record between processors costs more than most operators.
type pipeline struct {
	input  *stream               // the result, if there are no operators
	attach func(operator) stream // adds the processor
}

func pipelineOf(s stream) pipeline {
	return pipeline{&s, func(op operator) stream {
		return streams.ProcessValues(s, func(c *taskContext) streams.Processor[Key, types.Row] {
			handle, current := start(c, op), new(record)
			return func(r record) error {
				*current = r
				return handle(current)
			}
		})
	}}
}

// start returns the handler of a processor's operators.
func start(c *taskContext, op operator) handler {
	return op(c, func(r *record) error {
		c.Forward(*r)
		return nil
	})
}

func (p pipeline) then(op operator) pipeline {
	return pipeline{attach: func(rest operator) stream {
		return p.attach(func(c *taskContext, next handler) handler { return op(c, rest(c, next)) })
	}}
}

// apply adds an operator that changes a record, and reports whether to keep it.
func (p pipeline) apply(f func(*record) bool) pipeline {
	return p.then(func(_ *taskContext, next handler) handler {
		return func(r *record) error {
			if !f(r) {
				return nil
			}
			return next(r)
		}
	})
}

// stream ends the pipeline. Call it once.
func (p pipeline) stream() stream {
	if p.input != nil {
		return *p.input
	}
	return p.attach(func(_ *taskContext, next handler) handler { return next })
}
