package materialize

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/protocol/taskmeta"
)

// The entries in the metadata of the offsets.
const (
	// cutEntry has the partition's offset in the last cut.
	cutEntry = "klamm>cut"
	// statusPrefix begins a name that goes on with a Status as JSON. One partition has it.
	statusPrefix = "klamm>status:"
)

// maxStatusBytes leaves room for the other entries within the brokers' default limit.
const maxStatusBytes = 2000

// Faults are what a program has found in its input.
type Faults struct {
	// Errors counts the rows for which the result is undefined. It stays at its last cut while there are any. Error
	// describes one of them, and Code classifies it.
	Errors int64  `json:"errors,omitempty"`
	Error  string `json:"error,omitempty"`
	Code   string `json:"code,omitempty"`
	// Skipped counts the records that it has left out.
	Skipped int64 `json:"skipped,omitempty"`
	// Differing counts the records that it may have read only in part, because their columns were guessed from others.
	Differing int64 `json:"differing,omitempty"`
	// FarTimes counts the rows with a time that seems to come from a number in another unit.
	FarTimes int64 `json:"farTimes,omitempty"`
}

// Status is what the owner of a result tells everybody else, with each commit.
type Status struct {
	Faults
	// Ready says that the topic holds the result of a cut, once it is stable up to the offset Written, and
	// unless it begins after the offset Start.
	Ready   bool  `json:"ready,omitempty"`
	Written int64 `json:"written,omitempty"`
	Start   int64 `json:"start,omitempty"`
	// Time is the time of the last cut, in ms since 1970.
	Time int64 `json:"time,omitempty"`
	// SourceTime is the earliest TopicBound.SourceTime of that cut, or 0.
	SourceTime int64 `json:"sourceTime,omitempty"`
	// Snapshots is Bound.Snapshots for that cut.
	Snapshots uint32 `json:"snapshots,omitempty"`
	// StateBytes is the size of the keys and values in the program's state and in the index of the result.
	StateBytes int64 `json:"stateBytes,omitempty"`
	// Server is the Options.Server of the owner.
	Server string `json:"server,omitempty"`
	// Failure says why the last run has ended, or is empty. Lost says that it was a *LostError.
	Failure string `json:"failure,omitempty"`
	Lost    bool   `json:"lost,omitempty"`
}

func (s Status) entry() taskmeta.Entry {
	shorten := func(text string) string { return strings.ToValidUTF8(text[:len(text)*3/4], "") }

	for {
		text, _ := json.Marshal(s) // plain data
		if len(text) <= maxStatusBytes {
			return taskmeta.Entry{Name: statusPrefix + string(text)}
		}

		s.Error, s.Failure = shorten(s.Error), shorten(s.Failure)
	}
}

// Offset is what the group stores for a partition.
type Offset struct {
	Partition
	// Next is how far the state has read it.
	Next    int64
	Entries []taskmeta.Entry
}

// WithFailure returns the offset with a failure in its status.
func (o Offset) WithFailure(failure error) Offset {
	status := ProgressOf([]Offset{o}).Status
	status.Failure = failure.Error()
	_, status.Lost = errors.AsType[*LostError](failure)

	isStatus := func(e taskmeta.Entry) bool { return strings.HasPrefix(e.Name, statusPrefix) }
	o.Entries = append(slices.DeleteFunc(slices.Clone(o.Entries), isStatus), status.entry())
	return o
}

func (o Offset) entry(name string) (value int64, exists bool) {
	m := taskmeta.Metadata{Entries: o.Entries}
	return m.Get(name)
}

// Progress is what the offsets of a group say. It is zero before the first commit.
type Progress struct {
	Status
	// Read has the offsets that the state covers, and Cut the offsets of the last cut.
	Read, Cut map[Partition]int64
	// Without OwnGroup, a view has only the sum of Read. IsBehind says that its last cut is not its pool's, and then it has no Cut.
	ReadSum  int64
	IsBehind bool
}

// Lag returns how many offsets the view has not read, if its inputs have some first offsets and ends.
func (p Progress) Lag(starts, ends map[Partition]int64) (lag int64) {
	var sum int64
	for partition, end := range ends {
		lag += max(end-max(starts[partition], p.Read[partition]), 0)
		sum += end
	}

	return min(lag, max(sum-p.ReadSum, 0))
}

// ProgressOf interprets some offsets.
func ProgressOf(offsets []Offset) Progress {
	p := Progress{Read: map[Partition]int64{}, Cut: map[Partition]int64{}}

	for _, o := range offsets {
		p.Read[o.Partition] = o.Next
		for _, e := range o.Entries {
			if e.Name == cutEntry {
				p.Cut[o.Partition] = e.Value
			} else if text, ok := strings.CutPrefix(e.Name, statusPrefix); ok {
				_ = json.Unmarshal([]byte(text), &p.Status) // otherwise it is not Ready
			}
		}
	}

	return p
}

// FetchOffsets reads the offsets of a group. It repeats the request after a transient error, until ctx ends.
func FetchOffsets(ctx context.Context, admin *kadm.Client, group string) ([]Offset, error) {
	fetch := func() (kadm.OffsetResponses, error) {
		committed, err := admin.FetchOffsets(ctx, group)
		return committed, cmp.Or(err, committed.Error())
	}

	// The client also reports an unknown topic id if another request has just emptied its cache of metadata.
	committed, err := fetch()
	for pauses := backoff.New(time.Millisecond, time.Second); kerr.IsRetriable(err) && ctx.Err() == nil; pauses.Wait(ctx) {
		committed, err = fetch()
	}
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return nil, fmt.Errorf("read the offsets of group %s: %w", group, err)
	}

	var offsets []Offset
	committed.Each(func(o kadm.OffsetResponse) {
		m, _ := taskmeta.Parse(o.Metadata)
		offsets = append(offsets, Offset{Partition{o.Topic, o.Partition}, o.At, m.Entries})
	})

	return offsets, nil
}

// LostError says that the state no longer follows from the inputs. A run without state recovers from that: it computes the
// result from the records that are left, and writes the difference.
type LostError struct{ Reason string }

// Error returns the reason.
func (e *LostError) Error() string { return e.Reason }

func lost(format string, args ...any) error { return &LostError{fmt.Sprintf(format, args...)} }
