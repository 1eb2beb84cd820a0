package records

import (
	"bufio"
	"bytes"
	"errors"
	"net"
	"strconv"

	"github.com/klamm/klamm/internal/foundation/text"
)

// delimited holds input back until the byte that ends every record has arrived. The parser of layouts looks for delimiters one byte at a
// time, and would need seconds to reach MaxRecord in input that has none.
type delimited struct {
	r       *bufio.Reader
	end     byte
	pending net.Buffers
	err     error // follows pending
}

// Read implements io.Reader.
func (d *delimited) Read(p []byte) (int, error) {
	if len(d.pending) == 0 && d.err == nil {
		d.fill()
	}
	if len(d.pending) == 0 {
		return 0, d.err
	}
	n, _ := d.pending.Read(p) // its only error says that it is empty now
	return n, nil
}

// fill reads up to and including the next end.
func (d *delimited) fill() {
	for size := 0; size <= MaxRecord; {
		part, err := d.r.ReadSlice(d.end)
		if !errors.Is(err, bufio.ErrBufferFull) {
			if d.err = err; len(part) > 0 {
				d.pending = append(d.pending, part)
			}
			return
		}
		d.pending = append(d.pending, bytes.Clone(part))
		size += len(part)
	}
	d.pending, d.err = nil, &text.LimitError{Limit: MaxRecord}
}

// finalDelimiter returns the last byte of a valid layout. It returns false if the layout ends with a field or a brace.
func finalDelimiter(layout string) (end byte, ok bool) {
	for rest := layout; rest != ""; {
		switch rest[0] {
		case '%':
			ok, rest = false, rest[min(2, len(rest)):]
		case '\\':
			c, _, tail, err := strconv.UnquoteChar(rest, 0)
			if err != nil {
				return 0, false
			}
			end, ok, rest = byte(c), true, tail
		default:
			end, ok, rest = rest[0], rest[0] != '}', rest[1:]
		}
	}
	return end, ok
}
