package flow

import "sync/atomic"

// element is a value on its way to the sink.
type element[T any] struct {
	value T
	ack   func() // nil if no source waits for it
}

func (e element[T]) finish() {
	if e.ack != nil {
		e.ack()
	}
}

// shareAck returns the ack for each of n elements that were made of one. Its nth call finishes the original.
func shareAck(ack func(), n int) func() {
	if ack == nil || n == 1 {
		return ack
	}
	var calls atomic.Int64
	return func() {
		if calls.Add(1) == int64(n) {
			ack()
		}
	}
}

// acks collects the acks of the elements that become one.
type acks []func()

func (a acks) with(ack func()) acks {
	if ack == nil {
		return a
	}
	return append(a, ack)
}

func (a acks) joined() func() {
	if len(a) == 0 {
		return nil
	}
	return func() {
		for _, ack := range a {
			ack()
		}
	}
}
