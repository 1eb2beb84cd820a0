package delay

import (
	"reflect"
	"strings"
	"testing"
)

func TestHeadersSayWhenARecordIsDueOrWhyNot(t *testing.T) {
	const now, day = 1_800_000_000_000, 86_400_000
	for _, c := range []struct {
		headers string
		due     int64
		refusal string
	}{
		{headers: "", due: now},
		{headers: "other=x", due: now},
		{headers: "x-delay=0", due: now},
		{headers: "a=b x-delay=86400000", due: now + day},
		{headers: "x-deliver-at=1800000000500", due: now + 500},
		{headers: "x-deliver-at=1700000000000", due: now},
		{headers: "x-delay=86400001", refusal: "at most 24h0m0s"},
		{headers: "x-delay=999999999999999999", refusal: KeyMaxDelay},
		{headers: "x-deliver-at=1800000000000000", refusal: KeyMaxDelay},
		{headers: "x-deliver-at=1800000005", refusal: "milliseconds since 1970"},
		{headers: "x-deliver-at=2027-01-01", refusal: `"2027-01-01"`},
		{headers: "X-Delay=5000", refusal: "lower case"},
		{headers: "x-deliver-At=1800000000500", refusal: "lower case"},
		{headers: "x-delay=", refusal: "as text"},
		{headers: "x-delay=-1", refusal: `"-1"`},
		{headers: "x-delay=5s", refusal: `"5s"`},
		{headers: "x-delay=\x00\x00\x13\x88", refusal: "as text"},
		{headers: "x-delay=99999999999999999999", refusal: "as text"},
		{headers: "x-delay=1 x-delay=2", refusal: "only one"},
		{headers: "x-delay=1 x-deliver-at=1800000000500", refusal: "only one"},
	} {
		var s Schedule
		var err error
		for header := range strings.FieldsSeq(c.headers) {
			if key, value, _ := strings.Cut(header, "="); err == nil {
				err = s.Add(key, []byte(value))
			}
		}
		if err == nil {
			err = s.Check(now, day)
		}

		switch {
		case c.refusal != "" && (err == nil || !strings.Contains(err.Error(), c.refusal)):
			t.Errorf("%q: got %v, want a refusal with %q", c.headers, err, c.refusal)
		case c.refusal == "" && (err != nil || s.Due(now) != c.due):
			t.Errorf("%q: due at %d (%v), want %d", c.headers, s.Due(now), err, c.due)
		}
	}
}

func TestTheStoredFormOfACheckpointStays(t *testing.T) {
	const stored = "klamm-delay/1 90:1800000000000:0 120:1799999999000:95"
	want := Checkpoint{Start: 7, Marks: []Mark{{90, Position{1800000000000, 0}}, {120, Position{1799999999000, 95}}}}

	got, err := ParseCheckpoint(7, stored)
	if err != nil || !reflect.DeepEqual(got, want) || got.Metadata() != stored {
		t.Errorf("got %+v, %v", got, err)
	}

	if got, err := ParseCheckpoint(-1, ""); err != nil || !reflect.DeepEqual(got, Checkpoint{}) {
		t.Errorf("without a commit: %+v, %v", got, err)
	}

	for _, bad := range []string{"klamm-delay/3 1:2:3", "klamm-delay/1 1:2", "klamm-delay/1 1:2:3:4", "klamm-delay/1 1:2:x",
		"note"} {
		if got, err := ParseCheckpoint(0, bad); err == nil {
			t.Errorf("%q is read as %+v", bad, got)
		}
	}
}
