package install

import "encoding/binary"

// classFile is the head of a compiled class (The Java Virtual Machine Specification, chapter 4).
type classFile struct {
	// concrete is set for a public class that is not abstract.
	concrete bool
	// parents are its superclass and its interfaces, with slashes.
	parents []string
}

// parseClass returns the zero value for a malformed class.
func parseClass(data []byte) classFile {
	const (
		tagText, tagLong, tagDouble = 1, 5, 6
		public, abstract            = 0x0001, 0x0400
	)
	sizes := [...]int{
		1: 2, 3: 4, 4: 4, 5: 8, 6: 8, 7: 2, 8: 2, 9: 4, 10: 4, 11: 4, 12: 4, 15: 3, 16: 2, 17: 4, 18: 4, 19: 2, 20: 2,
	}
	if len(data) < 10 || binary.BigEndian.Uint32(data) != 0xCAFEBABE {
		return classFile{}
	}

	// The constant pool counts from 1, and long numbers take two places.
	pool := [][]byte{nil}
	rest := data[10:]
	for len(pool) < uint16At(data, 8) {
		if len(rest) == 0 || int(rest[0]) >= len(sizes) {
			return classFile{}
		}
		tag := rest[0]
		start, end := 1, 1+sizes[tag]
		if tag == tagText {
			start = end
			end += uint16At(rest, 1)
		}
		if end > len(rest) {
			return classFile{}
		}

		pool = append(pool, rest[start:end])
		if tag == tagLong || tag == tagDouble {
			pool = append(pool, nil)
		}
		rest = rest[end:]
	}

	c := classFile{concrete: uint16At(rest, 0)&(public|abstract) == public}
	addParent := func(class int) {
		if class < len(pool) && uint16At(pool[class], 0) < len(pool) {
			c.parents = append(c.parents, string(pool[uint16At(pool[class], 0)]))
		}
	}

	const maxInterfaces = 256
	addParent(uint16At(rest, 4))
	for i := range min(uint16At(rest, 6), maxInterfaces) {
		addParent(uint16At(rest, 8+2*i))
	}
	return c
}

// uint16At returns 0 beyond the end.
func uint16At(data []byte, offset int) int {
	if offset+2 > len(data) {
		return 0
	}
	return int(binary.BigEndian.Uint16(data[offset:]))
}
