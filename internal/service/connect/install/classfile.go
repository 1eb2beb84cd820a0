package install

// classFile is the outline of a compiled class (The Java Virtual Machine Specification, chapter 4).
type classFile struct {
	// concrete is set for a public class that is not abstract.
	concrete bool
	// release is the oldest Java that can load it.
	release int
	// parents are its superclass and its interfaces, with slashes.
	parents []string
	// methods are the names of its own methods, each followed by its descriptor.
	methods []string
}

// constantSizes has the bytes of each kind of constant except text, by tag.
var constantSizes = [256]int{
	3: 4, 4: 4, 5: 8, 6: 8, 7: 2, 8: 2, 9: 4, 10: 4, 11: 4, 12: 4, 15: 3, 16: 2, 17: 4, 18: 4, 19: 2, 20: 2,
}

// classReader reads zeros and empty texts beyond the end of its data.
type classReader struct {
	rest []byte
	pool [][]byte
}

// parseClass returns as much as it can read of a malformed class.
func parseClass(data []byte) (c classFile) {
	const public, abstract = 0x0001, 0x0400
	const firstMajor = 44

	r := &classReader{rest: data}
	if string(r.bytes(4)) != "\xCA\xFE\xBA\xBE" {
		return c
	}
	r.bytes(2) // the minor version
	c.release = r.number(2) - firstMajor
	r.readPool()

	c.concrete = r.number(2)&(public|abstract) == public
	r.bytes(2) // the class itself
	c.parents = []string{r.className()}
	for range r.count() {
		c.parents = append(c.parents, r.className())
	}

	r.members() // the fields
	c.methods = r.members()
	return c
}

// readPool reads the constants. They count from 1, and long numbers take two places.
func (r *classReader) readPool() {
	const tagText, tagLong, tagDouble = 1, 5, 6

	r.pool = [][]byte{nil}
	for n := r.count(); len(r.pool) < n; {
		switch tag := r.number(1); tag {
		case tagText:
			r.pool = append(r.pool, r.bytes(r.number(2)))
		case tagLong, tagDouble:
			r.pool = append(r.pool, r.bytes(constantSizes[tag]), nil)
		default:
			r.pool = append(r.pool, r.bytes(constantSizes[tag]))
		}
	}
}

func (r *classReader) members() (signatures []string) {
	for range r.count() {
		r.bytes(2) // the flags
		signatures = append(signatures, string(r.constant())+string(r.constant()))

		for range r.count() {
			r.bytes(2) // the name of an attribute
			r.bytes(r.number(4))
		}
	}
	return signatures
}

func (r *classReader) className() string {
	reference := classReader{rest: r.constant(), pool: r.pool}
	return string(reference.constant())
}

// constant reads an index into the pool. It ignores long texts, which a small class could repeat many times.
func (r *classReader) constant() []byte {
	const maxBytes = 512
	if i := r.number(2); i < len(r.pool) && len(r.pool[i]) <= maxBytes {
		return r.pool[i]
	}
	return nil
}

func (r *classReader) count() int {
	n := r.number(2)
	return min(n, len(r.rest))
}

func (r *classReader) number(size int) (n int) {
	for _, b := range r.bytes(size) {
		n = n<<8 | int(b)
	}
	return n
}

func (r *classReader) bytes(n int) []byte {
	if n < 0 || n > len(r.rest) {
		r.rest = nil
		return nil
	}
	taken := r.rest[:n]
	r.rest = r.rest[n:]
	return taken
}
