// Package records reads and writes the records of topics, and formats and parses them as text.
package records

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/foundation/text"
)

// kind is what a point is relative to.
type kind int8

const (
	fromStart kind = iota // n after the first offset
	fromEnd               // n records before the end
	absolute              // the offset n
	atTime                // the first record at or after n milliseconds since 1970
	fromOther             // n after the start of the range
)

// Point is one end of a Range: a position in every partition.
type Point struct {
	kind kind
	n    int64
}

// Range is a range of records in each partition.
type Range struct {
	// From is the first position. The zero value is the start of the log.
	From Point
	// To is the position after the last one. Nil means that the range has no end.
	To *Point
	// Unset reports whether the range was left to the default.
	Unset bool
}

// Whole returns the range of all records that exist when it is resolved.
func Whole() Range { return Range{To: &Point{kind: fromEnd}} }

// AtTime returns the first record at or after a time in milliseconds since 1970.
func AtTime(ms int64) Point { return Point{kind: atTime, n: ms} }

// Last returns the range that starts n records before the end and has no end.
func Last(n int64) Range { return Range{From: Point{kind: fromEnd, n: n}} }

// errRange is the error for an invalid range.
var errRange = errors.New("use start, end, N, +N, -N or a time, alone or as FROM:TO")

// ParseRange parses a range as RangeHelp describes it. An empty string gives a Range that is Unset.
func ParseRange(s string, now time.Time) (Range, error) {
	if s == "" {
		return Range{Unset: true, From: Point{kind: fromEnd}}, nil
	}
	from, err := parsePoint(s, now)
	if err == nil {
		return Range{From: from}, nil
	}
	// A time can contain colons, so try every colon from the left.
	for i := range len(s) {
		if s[i] != ':' {
			continue
		}
		from := Point{}
		if i > 0 {
			var ferr error
			if from, ferr = parsePoint(s[:i], now); ferr != nil {
				continue
			}
		}
		to, terr := parseTo(s[i+1:], from, now)
		if terr != nil {
			err = terr
			continue
		}
		return Range{From: from, To: &to}, nil
	}
	return Range{}, err
}

// parsePoint parses one end of a range.
func parsePoint(s string, now time.Time) (Point, error) {
	switch {
	case s == "":
		return Point{}, errRange
	case s == "start", s == "earliest", s == "beginning": // Kafka's word, and kcat's
		return Point{}, nil
	case s == "end", s == "latest":
		return Point{kind: fromEnd}, nil
	case s == "now":
		return Point{kind: atTime, n: now.UnixMilli()}, nil
	case s[0] == '@':
		t, err := parseTime(s[1:], now)
		return Point{kind: atTime, n: t}, err
	}
	n, err := parseOffset(s)
	switch {
	case err != nil:
		return parsePlainTime(s, now)
	case s[0] == '+':
		return Point{kind: fromStart, n: n}, nil
	case s[0] == '-':
		return Point{kind: fromEnd, n: -n}, nil
	}
	return Point{kind: absolute, n: n}, nil
}

// parsePlainTime parses a time without @. Only a number needs that, to tell it from an offset.
func parsePlainTime(s string, now time.Time) (Point, error) {
	t, err := humanize.ParseTime(s, now)
	if err != nil && !errors.Is(err, text.ErrAmbiguousDate) {
		err = errRange
	}

	return AtTime(t.UnixMilli()), err
}

// parseTo parses the text after the colon. It is like parsePoint, but +N is relative to the start of the range. If that is a
// time, it also accepts times without @, and durations.
func parseTo(s string, from Point, now time.Time) (Point, error) {
	if strings.HasPrefix(s, "+") {
		if n, err := parseOffset(s); err == nil {
			return Point{kind: fromOther, n: n}, nil
		}
	}
	if from.kind == atTime && s != "" {
		if d, err := humanize.ParseDuration(strings.TrimPrefix(s, "+")); err == nil && (s[len(s)-1] < '0' || s[len(s)-1] > '9') {
			return Point{kind: atTime, n: from.n + d.Milliseconds()}, nil
		}
		_, err := strconv.ParseInt(s, 10, 64)
		if number := err == nil; !number || len(s) == 10 || len(s) == 13 {
			if t, err := parseTime(s, now); err == nil {
				return Point{kind: atTime, n: t}, nil
			}
		}
	}
	return parsePoint(s, now)
}

// maxOffset limits offsets and distances, so that two of them can be added.
const maxOffset = 1<<62 - 1

// parseOffset parses an offset or a distance.
func parseOffset(s string) (int64, error) {
	n, err := strconv.ParseInt(s, 10, 64)
	return max(min(n, maxOffset), -maxOffset), err
}

// parseTime parses a time like humanize.ParseTime, and ten digits as seconds. It returns milliseconds since 1970.
func parseTime(s string, now time.Time) (int64, error) {
	if n, err := strconv.ParseInt(s, 10, 64); err == nil && len(s) == 10 && n > 0 {
		return n * 1000, nil
	}
	t, err := humanize.ParseTime(s, now)
	return t.UnixMilli(), err
}

// Span is a part of one partition.
type Span struct {
	Topic     string
	Partition int32
	// Start is the first offset to read.
	Start int64
	// End is the offset after the last one to read. Open means that the span has no end.
	End int64
	// Most is the maximum number of selected records to read. 0 means all.
	Most int64
	// First and Next are the start and end of the partition's log when the span was resolved.
	First, Next int64
	// Held is how many offsets of the range the span lacks, because they are in or after an open transaction.
	Held int64
	// Pinned says that Start may not move with the start of the log, for example because the span continues an earlier
	// read. See DeletedError.
	Pinned bool
}

func (s Span) key() kadm.Partition { return kadm.Partition{Topic: s.Topic, Partition: s.Partition} }

// done reports whether the span ends at an offset or before.
func (s Span) done(offset int64) bool { return s.End != Open && offset >= s.End }

// Open is the End of a span without an end.
const Open = int64(-1)

// Len returns the maximum number of existing records in the span.
func (s Span) Len() int64 {
	n := s.End - s.Start
	if s.End == Open {
		n = s.Next - s.Start
	}
	if s.Most > 0 {
		n = min(n, s.Most)
	}
	return max(n, 0)
}

// Total returns the sum of the Len of all spans.
func Total(spans []Span) (n int64) {
	for _, s := range spans {
		n += s.Len()
	}
	return n
}

// Resolve returns the span of a range in each partition of topics, in order. If partitions is not empty, it leaves out all
// others. Spans with an end can be empty. With committed, the log ends before the first open transaction. It waits for a
// partition without a leader, and fails after the client's timeout.
func Resolve(ctx context.Context, cl *client.Client, topics []string, partitions []int32, r Range, committed bool) ([]Span, error) {
	details, err := LookUp(ctx, cl, topics)
	if err != nil {
		return nil, err
	}

	spans, _, err := selectSpans(details, topics, partitions)
	if err != nil {
		return nil, err
	}

	return resolve(ctx, cl, spans, r, committed)
}

// selectSpans returns a span without offsets for each partition, and also names those that have no leader.
func selectSpans(details kadm.TopicDetails, topics []string, partitions []int32) (spans []Span, offline Offline, err error) {
	for _, t := range topics {
		d := details[t]
		for _, p := range partitions {
			if _, ok := d.Partitions[p]; !ok {
				return nil, nil, failure.NotFound("partition", fmt.Sprintf("%d of topic %s", p, t), "klamm topic describe "+t)
			}
		}

		for _, p := range d.Partitions.Sorted() {
			if len(partitions) > 0 && !slices.Contains(partitions, p.Partition) {
				continue
			}

			s := Span{Topic: t, Partition: p.Partition}
			spans = append(spans, s)
			if p.Leader < 0 {
				offline = append(offline, s.key())
			}
		}
	}

	return spans, offline, nil
}

// resolve gives spans their offsets.
func resolve(ctx context.Context, cl *client.Client, spans []Span, r Range, committed bool) ([]Span, error) {
	if len(spans) == 0 {
		return nil, nil
	}

	// These come first, so that records that arrive in between do not look as if they were held back.
	written, err := writtenEnds(ctx, cl, spans, committed && r.To != nil)
	if err != nil {
		return nil, err
	}

	if err := addBounds(ctx, cl, spans, committed); err != nil {
		return nil, err
	}
	if err := r.checkOffsets(spans, cl.Now); err != nil {
		return nil, err
	}

	from, err := locate(ctx, cl, spans, &r.From, committed)
	if err != nil {
		return nil, err
	}
	to, err := locate(ctx, cl, spans, r.To, committed)
	if err != nil {
		return nil, err
	}

	for i := range spans {
		spans[i].resolve(r, from[i], to[i])
		if written != nil {
			spans[i].Held = spans[i].held(r, from[i], to[i], written[i])
		}
	}
	return spans, nil
}

// checkOffsets refuses a time that was written as an offset, which would select nothing or everything.
func (r Range) checkOffsets(spans []Span, now func() time.Time) error {
	var last int64
	for _, s := range spans {
		last = max(last, s.Next)
	}

	for _, p := range []*Point{&r.From, r.To} {
		if p == nil || p.kind != absolute {
			continue
		}
		if err := failure.TimeAsOffset(p.n, last, now()); err != nil {
			return err
		}
	}
	return nil
}

// addBounds sets First and Next.
func addBounds(ctx context.Context, cl *client.Client, spans []Span, committed bool) error {
	ctx, cancel := context.WithTimeout(ctx, cl.Timeout)
	defer cancel()

	firsts, err := everywhere(ctx, cl, spans, offsetQuery{timestamp: atStart}.lister(cl), "could not read the start offsets")
	if err != nil {
		return err
	}
	ends, err := everywhere(ctx, cl, spans, offsetQuery{atEnd, committed}.lister(cl), "could not read the end offsets")
	if err != nil {
		return err
	}

	for i := range spans {
		spans[i].First, spans[i].Next = firsts[i], ends[i]
	}
	return nil
}

// LookUp returns the details of topics. It fails if one of them cannot be read.
func LookUp(ctx context.Context, cl *client.Client, topics []string) (kadm.TopicDetails, error) {
	ctx, cancel := context.WithTimeout(ctx, cl.Timeout)
	defer cancel()
	details, err := cl.Admin.ListTopicsWithInternal(ctx, topics...)
	for range 3 { // a broker that stops at this moment is not asked again by the library
		if err == nil || !client.Sleep(ctx, 200*time.Millisecond) {
			break
		}
		details, err = cl.Admin.ListTopicsWithInternal(ctx, topics...)
	}
	if err != nil {
		return nil, WrapRead(err, topics, "could not look up the topics")
	}
	for _, t := range topics {
		if d, ok := details[t]; !ok || d.Err != nil {
			f := WrapRead(d.Err, []string{t}, "could not read topic %s", t)
			if f.Code == failure.CodeNotFound {
				f = client.MissingTopic(ctx, cl, t)
			}
			return nil, f
		}
	}
	return details, nil
}

// locate returns for each span the offset of a point that depends on the records. For other points, the result has no meaning.
func locate(ctx context.Context, cl *client.Client, spans []Span, p *Point, committed bool) ([]int64, error) {
	if p.CountsRecords() {
		return lastOffsets(ctx, cl, spans, p.n, committed)
	}
	if p == nil || p.kind != atTime {
		return make([]int64, len(spans)), nil
	}

	ctx, cancel := context.WithTimeout(ctx, cl.Timeout)
	defer cancel()
	return everywhere(ctx, cl, spans, searchByTime(cl, p.n), "could not read the offsets at "+humanize.Time(p.n))
}

// resolve sets Start and End. from and to are the offsets that locate returned for the ends of r.
func (s *Span) resolve(r Range, from, to int64) {
	s.Start = max(r.From.offset(s, 0, from), s.First)
	if r.From.kind != absolute || r.To != nil { // wait for an offset that does not exist yet
		s.Start = min(s.Start, s.Next)
	}
	s.End = Open
	if r.To != nil {
		s.End = max(min(r.To.offset(s, s.Start, to), s.Next), s.Start)
	}
}

// offset returns the offset of the point. other is the start of the range, and located the result of locate.
func (p Point) offset(s *Span, other, located int64) int64 {
	if p.CountsRecords() {
		return located
	}

	switch p.kind {
	case fromStart:
		return s.First + p.n
	case fromEnd:
		return s.Next
	case absolute:
		return p.n
	case fromOther:
		return other + p.n
	}
	if located < 0 {
		return s.Next
	}
	return located
}

// IsOffset reports whether the point is the same offset in every partition.
func (p Point) IsOffset() bool { return p.kind == absolute }

// ResetOffset returns the point as the start of a group without committed offsets.
func (p Point) ResetOffset() kgo.Offset {
	switch p.kind {
	case fromEnd:
		return kgo.NewOffset().AtEnd().Relative(-p.n)
	case absolute:
		return kgo.NewOffset().At(p.n)
	case atTime:
		return kgo.NewOffset().AfterMilli(p.n)
	}
	return kgo.NewOffset().AtStart().Relative(p.n)
}
