package streams

// joiner is the function of a join. It gets nil for a side that is absent, and puts its result in out.
type joiner func(out *slot, key, left, right ref) ref

// joining is what the inner, left and outer forms of a join differ in.
type joining struct {
	kind   joinKind
	join   joiner
	values *refSerde // of the results
}

//go:noinline
func innerJoining[K, L, R, V any](f func(K, L, R) V) joining {
	join := func(out *slot, key, left, right ref) ref {
		return fill(out, f(deref[K](key), deref[L](left), deref[R](right)))
	}
	return joining{innerJoin, join, unsetSerde[V]()}
}

//go:noinline
func leftJoining[K, L, R, V any](f func(K, L, *R) V) joining {
	join := func(out *slot, key, left, right ref) ref {
		return fill(out, f(deref[K](key), deref[L](left), copyOf[R](right)))
	}
	return joining{leftJoin, join, unsetSerde[V]()}
}

//go:noinline
func outerJoining[K, L, R, V any](f func(K, *L, *R) V) joining {
	join := func(out *slot, key, left, right ref) ref {
		return fill(out, f(deref[K](key), copyOf[L](left), copyOf[R](right)))
	}
	return joining{outerJoin, join, unsetSerde[V]()}
}

// swapped returns the function for the sides in the other order.
func (j joiner) swapped() joiner {
	return func(out *slot, key, right, left ref) ref { return j(out, key, left, right) }
}
