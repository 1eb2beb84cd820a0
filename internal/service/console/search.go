package console

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/match"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/subjects"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/process/budget"
)

// search selects records of one topic, by the parameters topic, partition, range, text, mode, cursor and columns.
type search struct {
	topic      string
	partitions []int32
	rng        records.Range
	committed  bool
	matcher    *match.Matcher // nil selects all
	key        *keySearch     // replaces matcher, unless it is nil
	decoder    *recordDecoder
	columns    []string // paths of fields in the values
	spans      []records.Span
	offline    records.Offline // the partitions that spans lack
	// undecoded counts the records that filter has seen, or without a filter those that were shown or exported.
	undecoded subjects.Undecoded
}

// maxColumns limits the fields that a search shows.
const maxColumns = 20

// newSearch checks the parameters, and finds the offsets to read. With committed, they end before the first open transaction.
func (q *request) newSearch(committed bool) (s *search, err error) {
	s = &search{topic: q.query.Get("topic"), committed: committed, columns: config.SplitList(q.query.Get("columns"))}
	if len(s.columns) > maxColumns {
		return nil, failure.Invalid("a search may show %d fields as columns", maxColumns)
	}
	if s.decoder, err = q.newRecordDecoder(); err != nil {
		return nil, err
	}
	if text := strings.TrimSpace(q.query.Get("partition")); text != "" {
		index, err := strconv.ParseInt(text, 10, 32)
		if err != nil {
			return nil, failure.Invalid("partition: %q is not a number", text)
		}
		s.partitions = []int32{int32(index)}
	}
	if s.rng, err = parseRange(strings.TrimSpace(q.query.Get("range")), q.client.Now()); err != nil {
		return nil, err
	}
	if err := q.chargePattern(q.query.Get("mode"), q.query.Get("text")); err != nil {
		return nil, err
	}
	if s.key, err = q.newKeySearch(); err != nil {
		return nil, err
	}
	if s.matcher, err = compile(q.query.Get("mode"), q.query.Get("text")); err != nil {
		return nil, err
	}
	s.spans, s.offline, err = records.ResolveOnline(q.ctx, q.client, []string{s.topic}, s.partitions, s.rng, committed)
	if err != nil {
		return nil, err
	}
	if cursor := q.query.Get("cursor"); cursor != "" {
		s.spans, err = resume(s.spans, cursor)
	}
	return s, err
}

// parseRange returns a range with an end.
func parseRange(text string, now time.Time) (records.Range, error) {
	r, err := records.ParseRange(text, now)
	var from, to int64
	if n, _ := fmt.Sscanf(text, "%d:%d", &from, &to); n == 2 && isDigit(text[0]) && !strings.ContainsAny(text, "+-") && from > to {
		err = errors.New("its first offset is after its last") // probably a time of day
	}
	switch {
	case err != nil:
		return r, &failure.Error{
			Code: failure.CodeUsage, What: "the range " + text + " is invalid", Why: err.Error(),
			Try: "offsets such as 1000:2000, or times such as -1h or 2026-01-31T15:04Z",
		}
	case r.Unset:
		return records.Whole(), nil
	case r.To == nil:
		r.To = records.Whole().To
	}
	return r, nil
}

// chargePattern charges the request for compiling and running the text of a search.
func (q *request) chargePattern(mode, text string) error {
	const what = "the expression"

	account := budget.FromContext(q.ctx)
	if mode == "regex" {
		return account.ChargeRegexp(what, text)
	}

	return account.Charge(what, int64(budget.PatternBytes(text)))
}

// compile returns nil if there is no text, or it is a key. Plain text matches in any case.
func compile(mode, text string) (*match.Matcher, error) {
	if mode == modeKey {
		return nil, nil
	}

	pattern, known := map[string]match.Pattern{
		"": {Text: text, IgnoreCase: true}, "regex": {Text: text, Regex: true}, "cel": {CEL: text},
	}[mode]
	if !known {
		return nil, failure.Invalid("mode: %q is not regex, cel or key", mode)
	}
	if text == "" {
		return nil, nil
	}
	matcher, err := pattern.Compile()
	if err == nil {
		return matcher, nil
	}
	// The field shows the text, so the message need not repeat it.
	_, why, _ := strings.Cut(err.Error(), text+": ")
	why, _, _ = strings.Cut(why, " | ")
	why, _, _ = strings.Cut(why, " expecting {")
	f := &failure.Error{Code: failure.CodeUsage, What: "the expression is invalid", Why: cmp.Or(why, err.Error())}
	if mode == "cel" {
		f.Try = `fields of the value are under json, as in json.total > 100.0; there are also key, value, headers, partition, offset and timestamp`
	}
	return nil, f
}

// filter returns the Filter of records.ReadOptions. It sees what the user sees: the decoded record.
func (s *search) filter() func(*kgo.Record) bool {
	if s.matcher == nil {
		return nil
	}
	return func(r *kgo.Record) bool {
		if s.decoder.ignoresSchema(r) {
			s.undecoded.Add(r, errNoRegistry)
		}
		if !s.decoder.applies(r) {
			return s.matcher.Match(r)
		}

		decoded, err := s.decoder.decode(r)
		if err != nil {
			s.undecoded.Add(r, err)
		}
		return s.matcher.MatchDecoded(&decoded)
	}
}

// decode converts a record of the result. What cannot be decoded keeps its bytes.
func (s *search) decode(r *kgo.Record) records.Decoded {
	decoded, fault := s.decoder.decode(r)
	s.countUndecoded(r, fault)

	return decoded
}

// countUndecoded counts a record of the result that could not be decoded, unless filter has. reason may be nil.
func (s *search) countUndecoded(r *kgo.Record, reason error) {
	if reason != nil && s.matcher == nil {
		s.undecoded.Add(r, reason)
	}
}

// notes returns what may make the result incomplete so far. verb says what is done with the records of the result.
func (s *search) notes(verb string) (notes []string) {
	if len(s.offline) > 0 {
		notes = append(notes, s.offline.String()+", so the result lacks the records there")
	}
	if s.matcher != nil {
		verb = "searched"
		if n, first := s.matcher.Failures(); n > 0 {
			notes = append(notes, fmt.Sprintf("the expression failed for %d of the records: %s", n, first))
		}
	}
	if note := s.undecoded.Note(verb); note != "" {
		notes = append(notes, note)
	}
	return notes
}

// cursorOf returns the text from which resume continues with some spans.
func cursorOf(spans []records.Span) string {
	parts := make([]string, len(spans))
	for i, s := range spans {
		parts[i] = fmt.Sprintf("%d_%d_%d", s.Partition, s.Start, s.End)
	}
	return strings.Join(parts, ".")
}

// resume returns the spans of a cursor, limited to the logs that the current spans describe.
func resume(current []records.Span, cursor string) (spans []records.Span, err error) {
	rest := map[int32]records.Span{}
	for part := range strings.SplitSeq(cursor, ".") {
		var s records.Span
		if _, err := fmt.Sscanf(part, "%d_%d_%d", &s.Partition, &s.Start, &s.End); err != nil || s.End < 0 {
			return nil, failure.Invalid("the cursor is invalid; search again")
		}
		rest[s.Partition] = s
	}
	for _, s := range current {
		if wanted, ok := rest[s.Partition]; ok {
			s.Start = max(wanted.Start, s.First)
			s.End = max(min(wanted.End, s.Next), s.Start)
			spans = append(spans, s)
		}
	}
	return spans, nil
}
