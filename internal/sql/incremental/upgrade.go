package incremental

// derivedMark is the mark of a state whose derived parts are up to date. Release 0.6 ignores those parts, and drops the mark.
const derivedMark = "derived 1"

// adopt gives each error one cause without a position. Release 0.6 does not keep the causes up to date.
func (f *failures) adopt() {
	// Skipped rows fail again, and are counted if another statement skips them.
	f.causes.each(nil, nil, func(_, value []byte) bool {
		f.circuit.head.Skipped -= decodeCause(value).skipped
		return true
	})

	f.causes.clear()
	f.circuit.head.Ignored = 0

	f.errors.scan(nil, func(e *entry) bool {
		f.causes.set(e.row, nil, cause{weight: e.weight}.encode())
		return true
	})
}

// adopt derives the order and the sizes from the rows.
func (o *sliding) adopt() {
	o.ordered.clear()
	o.sizes.clear()

	o.rows.scan(nil, func(e *entry) bool {
		data := e.key[len(o.rows.prefix):]
		keyEnd := len(data) - len(e.row)
		o.sort(change{data: data, keyEnd: keyEnd, orderEnd: keyEnd, weight: e.weight})
		return true
	})

	begin := func(change) { o.size = partitionSize{mayFail: min(o.head.Errors, 1)} }
	add := func(c change) {
		o.ordered.add(c)
		o.size.rows = sum(o.size.rows, c.weight)
	}
	o.input.drainGroups(begin, add, func(key []byte) { o.sizes.set(key, nil, o.size.encode()) })
}

// takeBackAdopted takes back so many copies of an error from the cause that adopt has given it. That has no checksum, and so comes
// first.
func (f *failures) takeBackAdopted(errorKey []byte, missing int64) {
	f.causes.each(errorKey, errorKey, func(key, value []byte) bool {
		adopted := decodeCause(value)
		missing = f.takeBack(&adopted, missing)
		f.causes.write(key, value, adopted.encode())
		return missing > 0
	})
}
