package record

import (
	"iter"

	"github.com/klamm/klamm/internal/foundation/code"
)

// All iterates over the records that a producer has sent for a partition, in any format. It checks their checksums, and ends after
// an error. A record is valid until the next one. c decompresses each batch to at most limit bytes.
func All(data []byte, c *Codecs, limit int) iter.Seq2[*Record, error] {
	return func(yield func(*Record, error) bool) {
		if len(data) > 0 && Magic(data) != 2 {
			messages := Messages(data, c, limit)
			yieldAll(&messages, yield)
			return
		}
		for rest := data; len(rest) > 0; {
			b, after, err := Next(rest)
			if err != nil {
				yield(nil, code.Errorf(code.CorruptMessage, "%v", err))
				return
			}
			if err := b.Check(); err != nil {
				yield(nil, err)
				return
			}
			if records := b.Iter(c, limit); !yieldAll(&records, yield) {
				return
			}
			rest = after
		}
	}
}

// cursor is what Iter and MessageIter have in common.
type cursor interface {
	Next(*Record) bool
	Err() error
	Close()
}

// yieldAll closes the cursor, and reports whether the iteration goes on.
func yieldAll(records cursor, yield func(*Record, error) bool) bool {
	defer records.Close()
	for r := new(Record); records.Next(r); {
		if !yield(r, nil) {
			return false
		}
	}
	if err := records.Err(); err != nil {
		yield(nil, err)
		return false
	}
	return true
}
