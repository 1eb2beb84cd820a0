package datagen

import (
	"encoding/binary"
	"errors"
	"math"
	"math/rand/v2"
)

// maxDatumBytes limits a record. Each element of a collection counts as at least one byte.
const maxDatumBytes = 16 << 20

// usualDatumBytes limits the room that a record gets in advance.
const usualDatumBytes = 1 << 10

var errTooLarge = errors.New("it has more than 16 MiB; lower the lengths in the schema's arg.properties")

// datum is a value in Avro's binary encoding while it is generated.
type datum struct {
	*rand.Rand
	source   *rand.PCG
	bytes    []byte
	elements int
	err      error

	// uses counts the values of each iteration. Each begins at first, so that a restart continues where its predecessor ended.
	uses  map[*avroType]int64
	first int64
}

func newDatum(first int64) *datum {
	source := rand.NewPCG(0, 0)
	return &datum{Rand: rand.New(source), source: source, uses: map[*avroType]int64{}, first: first}
}

// begin starts a task's record with a number. The same arguments give the same random values.
func (d *datum) begin(seed int64, task int, number int64) {
	d.source.Seed(uint64(seed), uint64(task))
	d.source.Seed(d.Uint64(), uint64(number))
	d.bytes = make([]byte, 0, min(len(d.bytes), usualDatumBytes)) // the previous value may refer to the old ones
	d.elements = 0
}

// use returns how many values of an iteration came before the next one.
func (d *datum) use(t *avroType) int64 {
	d.uses[t]++
	return d.first + d.uses[t] - 1
}

// hasRoom reports whether some more bytes fit, and otherwise sets the error.
func (d *datum) hasRoom(bytes int) bool {
	if len(d.bytes)+d.elements+bytes > maxDatumBytes {
		d.err = errTooLarge
	}
	return d.err == nil
}

func (d *datum) long(n int64) { d.bytes = binary.AppendVarint(d.bytes, n) }

func (d *datum) boolean(b bool) {
	d.bytes = append(d.bytes, 0)
	if b {
		d.bytes[len(d.bytes)-1] = 1
	}
}

// float writes a number of the kind float or double.
func (d *datum) float(kind string, f float64) {
	if kind == "float" {
		d.bytes = binary.LittleEndian.AppendUint32(d.bytes, math.Float32bits(float32(f)))
	} else {
		d.bytes = binary.LittleEndian.AppendUint64(d.bytes, math.Float64bits(f))
	}
}

func (d *datum) raw(data []byte) {
	if d.hasRoom(len(data)) {
		d.bytes = append(d.bytes, data...)
	}
}

func (d *datum) sized(data []byte) {
	d.long(int64(len(data)))
	d.raw(data)
}

// collection writes an array or a map, whose elements come from a function.
func (d *datum) collection(length int, element func(i int)) {
	if length > 0 {
		d.long(int64(length))
	}
	for i := 0; i < length && d.hasRoom(1); i++ {
		d.elements++
		element(i)
	}
	d.long(0)
}
