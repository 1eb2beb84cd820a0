package records

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/security/auth"
)

// FetchWait is how long a broker waits for new records.
const FetchWait = 500 * time.Millisecond

// ReadOptions configure Read. The zero value reads all records of the spans.
type ReadOptions struct {
	// Committed leaves out records of transactions that are open or aborted (isolation.level).
	Committed bool
	// Control includes the records that end transactions.
	Control bool
	// NoSecrets ends the read with the failure of RefuseSecrets, whether Filter selects that record or not. Set it whenever
	// a user gets the records, or chooses the filter.
	NoSecrets bool
	// Filter selects records. It is called by several goroutines. Nil selects all.
	Filter func(*kgo.Record) bool
	// Limit stops reading after this many selected records. 0 is no limit.
	Limit int64
	// PartitionBytes is how much of a partition to fetch at once. 0 is 1 MiB; 1 suits spans of a few records, because a
	// broker always sends a whole batch.
	PartitionBytes int32
	// Skips says whether to continue after records that cannot be read. Nil means no.
	Skips *Skips
	// SkipDeleted continues after records that were deleted before they could be read, instead of returning a DeletedError.
	// It is for callers that show Note's messages to their users, and for those that only sample or look up records.
	SkipDeleted bool
	// Progress counts all records, selected or not. It may be nil.
	Progress func(records, bytes int64)
	// Idle is called after all records that have arrived were passed on, to flush output. It may be nil.
	Idle func() error
	// Grow returns the spans of new partitions; known ones are ignored. It is called every few seconds, and may be nil.
	Grow GrowFunc
	// Note receives messages, for example about records that were deleted before they could be read. It may be nil.
	Note func(format string, args ...any)
}

// GrowFunc is the type of ReadOptions.Grow.
type GrowFunc = func(context.Context) ([]Span, error)

// Skips counts offsets that were skipped because their records cannot be read.
type Skips struct {
	Allowed bool // continue after them
	stopped bool
	offsets int64
}

// Failure returns a failure if records were skipped, otherwise nil. Call it after Read.
func (s *Skips) Failure() error {
	if s.offsets == 0 {
		return nil
	}
	return &failure.Error{Code: failure.CodePartly, What: "skipped " + humanize.Count(s.offsets, "offset") + ", because the records cannot be read"}
}

func (s *Skips) isAllowed() bool { return s != nil && s.Allowed }

// Needed reports whether Read stopped because skipping was not Allowed.
func (s *Skips) Needed() bool { return s.stopped }

// ErrStop ends Read without an error if each returns it.
var ErrStop = errors.New("stop")

// Query selects records of topics.
type Query struct {
	Topics []string
	// Partitions limits the query to some partitions of each topic. None means all.
	Partitions []int32
	Range      Range
	// ReadOptions select among the records of the range. Filter can come from package match.
	ReadOptions
}

// Scan passes the records that a query selects to each, as Read does. It does not wait for partitions without a
// leader. If the query has Grow, it names them in a note and follows them when they are back. Otherwise it reads the others, and
// returns Offline.Failure.
func Scan(ctx context.Context, cl *client.Client, q Query, each func(*kgo.Record) error) error {
	if _, err := Readable(ctx, client.Map(q.Topics, func(topic string) Span { return Span{Topic: topic} })); err != nil {
		return err
	}

	spans, offline, err := ResolveOnline(ctx, cl, q.Topics, q.Partitions, q.Range, q.Committed)
	if err != nil {
		return err
	}
	if q.Grow == nil || len(offline) == 0 {
		return cmp.Or(Read(ctx, cl, spans, q.ReadOptions, each), offline.Failure())
	}

	if q.Note != nil {
		q.Note("%s; reading there begins a few seconds after it is back", offline)
	}
	q.Grow = offline.Grow(cl, q.Range.From, q.Committed, q.Grow)
	return Read(ctx, cl, spans, q.ReadOptions, each)
}

// Read passes the records of spans to each, one after another and in order within a partition. Several spans of a
// partition are read in turn, and no record is read twice.
//
// If retention or a trim overtakes the read, it returns a *DeletedError.
//
// Read returns after the last span or Limit records, when each returns an error, or with ctx's error when ctx ends. If a
// topic is deleted in the meantime, Read returns an error after reading the others. Records belong to each. If ctx has a memory
// budget, Read charges it for the records until each has returned, and waits for room as budget.Account.Await does.
func Read(ctx context.Context, cl *client.Client, spans []Span, o ReadOptions, each func(*kgo.Record) error) error {
	return read(ctx, cl, spans, o, nil, each)
}

// Readable returns the spans that client.Forbidden does not hold back, and the failure of one that it does, or nil.
func Readable(ctx context.Context, spans []Span) (readable []Span, err error) {
	topics := slices.Compact(client.Map(spans, func(s Span) string { return s.Topic }))
	refusals := client.ForbiddenAmong(ctx, auth.Read, auth.Topic, topics)
	if len(refusals) == 0 {
		return spans, nil
	}

	for _, s := range spans {
		if refusal := refusals[s.Topic]; refusal != nil {
			err = WrapRead(refusal, []string{s.Topic}, "could not read topic %s", s.Topic)
		} else {
			readable = append(readable, s)
		}
	}
	return readable, err
}
