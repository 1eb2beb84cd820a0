// Package mutate varies the seeds of fuzz targets in the same way in every run. An ordinary test run
// then tries thousands of damaged inputs, and its result does not depend on luck. `make fuzz`
// searches for new ones.
package mutate

import (
	"encoding/binary"
	"flag"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"testing"
)

// Add adds a seed to a fuzz target, as f.Add does, and n variations of it. Each changes a few places
// in one argument that is a []byte or a string. When the fuzzer runs, only the seed itself is added.
func Add(f *testing.F, n int, args ...any) {
	f.Helper()
	f.Add(args...)
	if flag.Lookup("test.fuzz").Value.String() != "" {
		return
	}
	var texts []int
	for i, a := range args {
		switch a.(type) {
		case []byte, string:
			texts = append(texts, i)
		}
	}
	if len(texts) == 0 {
		f.Fatal("no argument is a []byte or a string")
	}
	h := fnv.New64a()
	fmt.Fprintf(h, "%s %q", f.Name(), args)
	r := rand.New(rand.NewPCG(h.Sum64(), 0))
	for range n {
		varied := slices.Clone(args)
		i := texts[r.IntN(len(texts))]
		switch a := args[i].(type) {
		case []byte:
			varied[i] = Bytes(r, a)
		case string:
			varied[i] = string(Bytes(r, []byte(a)))
		}
		f.Add(varied...)
	}
}

// Bytes returns a copy of b with one to four changes: bits and bytes, numbers that may be lengths, and
// parts that are missing, repeated or zero.
func Bytes(r *rand.Rand, b []byte) []byte {
	b = slices.Clone(b)
	for range 1 + r.IntN(4) {
		at := r.IntN(len(b) + 1)
		part := r.IntN(min(32, len(b)-at) + 1)
		switch r.IntN(7) {
		case 0:
			if at < len(b) {
				b[at] ^= 1 << r.IntN(8)
			}
		case 1:
			if at < len(b) {
				b[at] = [...]byte{0, 1, 0x7f, 0x80, 0xff}[r.IntN(5)]
			}
		case 2:
			if at+4 <= len(b) {
				binary.BigEndian.PutUint32(b[at:], [...]uint32{0, uint32(len(b)), uint32(r.IntN(len(b))), 1 << 20, 1<<31 - 1, 1 << 31, 1<<32 - 1}[r.IntN(7)])
			}
		case 3:
			b = slices.Delete(b, at, at+part)
		case 4:
			b = slices.Insert(b, at, slices.Clone(b[at:at+part])...)
		case 5:
			b = slices.Insert(b, at, make([]byte, 1+r.IntN(64))...)
		case 6:
			if r.IntN(4) == 0 {
				b = b[:at]
			}
		}
	}
	return b
}
