package tier

import (
	"sort"

	"github.com/klamm/klamm/internal/protocol/record"
)

// chunk is a run of batches in the cache.
type chunk struct {
	data  []byte
	marks []mark
}

// mark says where a batch begins, so that a read need not walk through thousands of small ones.
type mark struct {
	offset   int64
	position int
}

// markInterval is the least number of bytes between two marks.
const markInterval = 16 << 10

func newChunk(data []byte) (*chunk, error) {
	c := &chunk{data: data}
	for rest := data; len(rest) > 0; {
		batch, after, err := record.Next(rest)
		if err != nil {
			return nil, err
		}

		position := len(data) - len(rest)
		if n := len(c.marks); n == 0 || position-c.marks[n-1].position >= markInterval {
			c.marks = append(c.marks, mark{batch.BaseOffset(), position})
		}
		rest = after
	}
	return c, nil
}

// from returns the batches from the one that has offset on, or from a little earlier.
func (c *chunk) from(offset int64) []byte {
	i := sort.Search(len(c.marks), func(i int) bool { return c.marks[i].offset > offset })
	return c.data[c.marks[max(i-1, 0)].position:]
}
