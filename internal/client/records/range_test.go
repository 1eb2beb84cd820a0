package records

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/testing/mutate"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// at resolves a range for a partition that has the offsets 100 to 199, in which every time lookup gives from and to.
func at(t *testing.T, text string, from, to int64) Span {
	t.Helper()
	r, err := ParseRange(text, testNow)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	s := Span{First: 100, Next: 200}
	if r.From.CountsRecords() { // each offset has a record
		from = s.Next - r.From.n
	}
	if r.To.CountsRecords() {
		to = s.Next - r.To.n
	}
	s.resolve(r, from, to)
	return s
}

var testNow = time.Date(2026, 2, 3, 4, 5, 6, 0, time.UTC)

func TestARangeIsCutToWhatThePartitionHas(t *testing.T) {
	for _, c := range []struct {
		text       string
		start, end int64
	}{
		{"start", 100, Open}, {"earliest", 100, Open}, {"beginning", 100, Open}, {"end", 200, Open}, {"latest", 200, Open}, {"earliest:latest", 100, 200}, {"150", 150, Open}, {"+10", 110, Open}, {"-10", 190, Open}, {"-1000", 100, Open}, {"+1000", 200, Open},
		{"300", 300, Open}, {"7", 100, Open},
		{"start:end", 100, 200}, {":end", 100, 200}, {"150:160", 150, 160}, {"150:1000", 150, 200}, {":150", 100, 150}, {"-10:-5", 190, 195},
		{"150:+5", 150, 155}, {"+5:+5", 105, 110}, {"160:150", 160, 160}, {"300:400", 200, 200}, {"-10:end", 190, 200}, {"end:end", 200, 200},
		{"9223372036854775807:end", 200, 200}, {"+9223372036854775807", 200, Open}, {"start:+9223372036854775807", 100, 200},
	} {
		if s := at(t, c.text, -1, -1); s.Start != c.start || s.End != c.end {
			t.Errorf("%s is %d to %d, want %d to %d", c.text, s.Start, s.End, c.start, c.end)
		}
	}
	if s := at(t, "@-1h:now", 120, 180); s.Start != 120 || s.End != 180 {
		t.Errorf("@-1h:now is %d to %d", s.Start, s.End)
	}
	if s := at(t, "@-1h", -1, -1); s.Start != 200 || s.End != Open {
		t.Errorf("a time after the last record begins at %d", s.Start)
	}
	if s := at(t, "@-1h:150", 120, -1); s.Start != 120 || s.End != 150 {
		t.Errorf("@-1h:150 is %d to %d", s.Start, s.End)
	}
}

func TestTimesStandOnBothSidesOfARange(t *testing.T) {
	ms := func(year, month, day, hour, minute, sec int) int64 {
		return time.Date(year, time.Month(month), day, hour, minute, sec, 0, time.UTC).UnixMilli()
	}
	for _, c := range []struct {
		text     string
		from, to int64
	}{
		{"@2026-01-31", ms(2026, 1, 31, 0, 0, 0), 0},
		{"@2026-01-31:@2026-02-01", ms(2026, 1, 31, 0, 0, 0), ms(2026, 2, 1, 0, 0, 0)},
		{"@2026-01-31:2026-02-01", ms(2026, 1, 31, 0, 0, 0), ms(2026, 2, 1, 0, 0, 0)},
		{"@2026-01-31:1d", ms(2026, 1, 31, 0, 0, 0), ms(2026, 2, 1, 0, 0, 0)},
		{"@2026-01-31T15:04:05Z", ms(2026, 1, 31, 15, 4, 5), 0},
		{"@2026-01-31T15:04:05Z:@2026-01-31T16:04:05Z", ms(2026, 1, 31, 15, 4, 5), ms(2026, 1, 31, 16, 4, 5)},
		{"@2026-01-31T15:04:now", ms(2026, 1, 31, 15, 4, 0), testNow.UnixMilli()},
		{"@-1h:-30m", testNow.UnixMilli() - 3600_000, testNow.UnixMilli() - 1800_000},
		{"@-1h:@-30m", testNow.UnixMilli() - 3600_000, testNow.UnixMilli() - 1800_000},
		{"@1767225600:@1767225601000", 1767225600_000, 1767225601_000},
		{"@1767225600000:1767225601000", 1767225600_000, 1767225601_000},
	} {
		r, err := ParseRange(c.text, testNow)
		if err != nil || r.From != (Point{atTime, c.from}) || (r.To == nil) != (c.to == 0) || r.To != nil && *r.To != (Point{atTime, c.to}) {
			t.Errorf("%s is %+v to %+v, %v", c.text, r.From, r.To, err)
		}
	}
}

func TestWhatIsNoRangeIsRefused(t *testing.T) {
	for _, s := range []string{"yesterday", "@soon", "@", "1:2:3", "100:", "start:never", "@-1h:@soon", ":", "1e3", "@-1y"} {
		if r, err := ParseRange(s, testNow); err == nil {
			t.Errorf("%s was taken for %+v", s, r)
		}
	}
}

func FuzzRangesNeverLeaveThePartition(f *testing.F) {
	for _, s := range []string{"start:end", "@-1h:now", "100:+5", "-5", "@2026-01-31T15:04:05Z:end", ":@1"} {
		mutate.Add(f, 100, s)
	}
	f.Fuzz(func(t *testing.T, text string) {
		r, err := ParseRange(text, testNow)
		if err != nil {
			return
		}
		s := Span{First: 100, Next: 200}
		s.resolve(r, 120, 180)
		if s.Start < 100 || r.To != nil && (s.Start > 200 || s.End < s.Start || s.End > 200) {
			t.Errorf("%q is %d to %d of 100 to 200", text, s.Start, s.End)
		}
	})
}

func TestARangeWaitsUntilEveryPartitionTellsItsOffsets(t *testing.T) {
	spans := []Span{{Topic: "a"}, {Topic: "a", Partition: 1}}
	answers := []kadm.ListedOffsets{
		{"a": {0: {Offset: 5}}}, // the broker of the other partition is down
		{"a": {0: {Offset: 5}, 1: {Err: kerr.NotLeaderForPartition}}},
		{"a": {0: {Offset: 6}, 1: {Offset: 7}}},
	}
	list := func(context.Context, []kadm.Partition) (map[kadm.Partition]kadm.ListedOffset, error) {
		l := map[kadm.Partition]kadm.ListedOffset{}
		for index, o := range answers[0]["a"] {
			l[kadm.Partition{Topic: "a", Partition: index}] = o
		}
		if len(answers) > 1 {
			answers = answers[1:]
		}
		return l, nil
	}
	got, err := everywhere(t.Context(), nil, spans, list, "no offsets")
	if err != nil || got[len(got)-1] != 7 {
		t.Errorf("%v, %v", got, err)
	}
	answers = []kadm.ListedOffsets{{"a": {0: {Offset: 5}}}}
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	if got, err = everywhere(ctx, nil, spans, list, "no offsets"); err == nil {
		t.Errorf("a partition is missing: %v", got)
	}
	answers = []kadm.ListedOffsets{{"a": {0: {Offset: 5}, 1: {Err: kerr.TopicAuthorizationFailed}}}}
	_, err = everywhere(t.Context(), nil, spans, list, "no offsets")
	if err == nil || failure.From(err).Code != failure.CodeAuth {
		t.Errorf("%v", err)
	}
}

func TestARangeDoesNotWaitForATopicThatWasDeletedAfterItsLookUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Start(t, 3)
		c.CreateTopic(t, "kept", 2, 3)
		c.CreateTopic(t, "gone", 2, 3)
		cl := clientOf(t, c)

		topics := []string{"kept", "gone"}
		details, err := LookUp(t.Context(), cl, topics)
		if err != nil {
			t.Fatal(err)
		}
		spans, _, err := selectSpans(details, topics, nil)
		if err != nil {
			t.Fatal(err)
		}

		if _, err := cl.Admin.DeleteTopic(t.Context(), "gone"); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()

		began := time.Now()
		_, err = resolve(t.Context(), cl, spans, Whole(), true)
		if err == nil || failure.From(err).Code != failure.CodeNotFound || !strings.Contains(err.Error(), "gone") {
			t.Errorf("the error does not name the missing topic: %v", err)
		}
		if waited := time.Since(began); waited >= cl.Timeout {
			t.Errorf("it waited for the whole timeout, %s of virtual time", waited)
		}
	})
}

func TestATimeInARangeNeedsNoAtSignUnlessItIsANumber(t *testing.T) {
	now := time.Date(2026, 2, 1, 0, 0, 0, 0, time.UTC)
	for plain, marked := range map[string]string{
		"2026-01-31T11:00:00Z":                    "@2026-01-31T11:00:00Z",
		"2026-01-31 11:00:end":                    "@2026-01-31 11:00:end",
		"-1h:now":                                 "@-1h:now",
		"2026-01-30:1d":                           "@2026-01-30:1d",
		"start:2026-01-31T11:00:00+01:00":         "start:@2026-01-31T11:00:00+01:00",
		"2026-01-30T10:00Z:2026-01-31T11:00:00.5": "@2026-01-30T10:00Z:@2026-01-31T11:00:00.5",
	} {
		got, err := ParseRange(plain, now)
		want, _ := ParseRange(marked, now)
		if err != nil || got.From != want.From || (got.To == nil) != (want.To == nil) || got.To != nil && *got.To != *want.To {
			t.Errorf("%s: %+v, %v", plain, got, err)
		}
	}

	if got, _ := ParseRange("20260131", now); got.From.kind != absolute {
		t.Errorf("a number is no offset: %+v", got)
	}
	if _, err := ParseRange("01/02/2026", now); err == nil {
		t.Error("an ambiguous date is accepted")
	}
}
