package streams

import (
	"iter"
	"reflect"
)

// ref is a key or a value of the user's type T, as a *T. Operators pass refs, so they are compiled once and not for each
// type. A null may be nil, which reads as the zero value; nothing else is nil.
//
// A ref is borrowed. An operator must not write through one that it gets, or keep it after it has returned.
type ref any

// deref returns a copy of the value that r points to.
func deref[T any](r ref) (v T) {
	if r == nil {
		return v
	}
	return *r.(*T)
}

// copyOf returns a pointer that a function of the user may keep, or nil for nil.
func copyOf[T any](r ref) *T {
	if r == nil {
		return nil
	}
	return new(*r.(*T))
}

// slot holds one result at a time, so that passing it on allocates nothing. It belongs to one task's instance of an
// operator. The zero value is ready to use.
type slot struct{ ref ref }

// fill puts a value in a slot. The result is valid until the slot is filled again.
func fill[T any](s *slot, v T) ref {
	if s.ref == nil {
		s.ref = new(T)
	}
	*s.ref.(*T) = v
	return s.ref
}

// mapper is a function of the user that computes a result from a key and a value, and puts it in out.
type mapper func(out *slot, key, value ref) ref

//go:noinline
func mapperOf[K, V, R any](f func(K, V) R) mapper {
	return func(out *slot, key, value ref) ref { return fill(out, f(deref[K](key), deref[V](value))) }
}

// pairMapper is a mapper that computes a new key and a new value.
type pairMapper func(keyOut, valueOut *slot, key, value ref) (ref, ref)

//go:noinline
func pairMapperOf[K, V, K2, V2 any](f func(K, V) (K2, V2)) pairMapper {
	return func(keyOut, valueOut *slot, key, value ref) (ref, ref) {
		newKey, newValue := f(deref[K](key), deref[V](value))
		return fill(keyOut, newKey), fill(valueOut, newValue)
	}
}

// predicate is a condition of the user.
type predicate func(key, value ref) bool

// derefAll iterates over copies of the keys and values of entries.
//
//go:noinline
func derefAll[K, V any](entries iter.Seq2[ref, ref]) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		entries(func(key, value ref) bool { return yield(deref[K](key), deref[V](value)) })
	}
}

// valueAt is deref for a caller that does not know the type.
func valueAt(r ref) any { return reflect.ValueOf(r).Elem().Interface() }

// newRef returns a ref to a copy of a value, which has the type t.
func newRef(t reflect.Type, value any) ref {
	p := reflect.New(t)
	if value != nil { // t may be an interface
		p.Elem().Set(reflect.ValueOf(value))
	}
	return p.Interface()
}

// cloneRef returns a ref that the caller may keep.
func cloneRef(r ref) ref { return newRef(reflect.TypeOf(r).Elem(), valueAt(r)) }
