package streams

import (
	"encoding/binary"
	"fmt"

	"github.com/klamm/klamm/streams/internal/task"
)

// fields reads the parts of a value in an internal format. After a read past its end, it returns zeros and nil.
type fields struct {
	data []byte
	bad  bool
}

func (f *fields) bytes(n int) []byte {
	if n < 0 || n > len(f.data) {
		f.data, f.bad = nil, true
		return nil
	}
	b := f.data[:n:n]
	f.data = f.data[n:]
	return b
}

func (f *fields) byte() byte {
	if b := f.bytes(1); b != nil {
		return b[0]
	}
	return 0
}

func (f *fields) int32() int {
	if b := f.bytes(4); b != nil {
		return int(int32(binary.BigEndian.Uint32(b)))
	}
	return 0
}

func (f *fields) int64() int64 {
	if b := f.bytes(8); b != nil {
		return readInt64(b)
	}
	return 0
}

// sized reads what appendSized wrote.
func (f *fields) sized() []byte {
	if n := f.int32(); n != -1 {
		return f.bytes(n)
	}
	return nil
}

// check stops the task if a read has failed.
func (f *fields) check(name string) {
	if f.bad {
		task.Stop(fmt.Errorf("%s has data of another kind of operator; choose another name with As, or reset the application", name))
	}
}

// appendSized writes bytes after their length, which is -1 for nil.
func appendSized(dst, b []byte) []byte {
	if b == nil {
		return appendInt32(dst, -1)
	}
	return append(appendInt32(dst, len(b)), b...)
}

func appendInt32(dst []byte, n int) []byte { return binary.BigEndian.AppendUint32(dst, uint32(n)) }
