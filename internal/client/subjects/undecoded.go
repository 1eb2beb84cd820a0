package subjects

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
)

// maxNamed is how many records an Undecoded names.
const maxNamed = 3

// Undecoded counts the records of one topic that a search or an export had to take as bytes. The zero value is ready to use, and
// several goroutines may use it.
type Undecoded struct {
	mu    sync.Mutex // guards the rest
	count int64
	first []undecodedRecord // by partition and offset
}

type undecodedRecord struct {
	partition int32
	offset    int64
	reason    error
}

// Add counts a record, unless it is the marker of a transaction.
func (u *Undecoded) Add(r *kgo.Record, reason error) {
	if r.Attrs.IsControl() {
		return
	}
	if invalid, ok := errors.AsType[*RecordError](reason); ok {
		reason = invalid.Err
	}

	u.mu.Lock()
	defer u.mu.Unlock()

	u.count++
	u.first = append(u.first, undecodedRecord{r.Partition, r.Offset, reason})
	slices.SortFunc(u.first, func(x, y undecodedRecord) int {
		return cmp.Or(cmp.Compare(x.partition, y.partition), cmp.Compare(x.offset, y.offset))
	})
	u.first = u.first[:min(len(u.first), maxNamed)]
}

// Note returns a sentence that counts the records, and names the first ones with a reason. It returns "" if there are none. verb
// says what was done with their bytes, such as "searched".
func (u *Undecoded) Note(verb string) string {
	u.mu.Lock()
	defer u.mu.Unlock()

	if u.count == 0 {
		return ""
	}

	names := client.Map(u.first, func(r undecodedRecord) string { return fmt.Sprintf("%d@%d", r.partition, r.offset) })
	if more := u.count - int64(len(names)); more > 0 {
		names = append(names, fmt.Sprintf("%d more", more))
	}
	return fmt.Sprintf("%s %s %s as bytes, without decoding (%s): %v", humanize.Count(u.count, "record"),
		humanize.Pick(u.count, "was", "were"), verb, humanize.List(names), u.first[0].reason)
}
