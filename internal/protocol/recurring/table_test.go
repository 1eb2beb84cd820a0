package recurring

import (
	"strings"
	"testing"
	"time"
)

func headersOf(pairs ...string) *Headers {
	var h Headers
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		h.Add(key, []byte(value))
	}
	return &h
}

func TestOnlyARecordWithANameAndAnExpressionIsASchedule(t *testing.T) {
	for headers, want := range map[string]bool{
		"x-schedule=a;x-deliver-at=@daily":        true,
		"x-schedule=a;x-deliver-at=never":         true,
		"x-schedule=a;x-deliver-at=1800000000000": false,
		"x-schedule=a":        false,
		"x-deliver-at=@daily": false,
	} {
		if got := headersOf(strings.Split(headers, ";")...).IsSchedule(); got != want {
			t.Errorf("%s: got %t", headers, got)
		}
	}
}

func FuzzEntry(f *testing.F) {
	f.Add("nightly", "1 7 5")
	f.Add("a b", "2 7 5")

	f.Fuzz(func(t *testing.T, name, progress string) {
		e, err := headersOf(HeaderName+"="+name, "x-deliver-at=@daily", HeaderProgress+"="+progress).Entry()
		if err != nil {
			return
		}

		table := Table{}
		table.Apply(e, 0, 0)
		if s := table[name]; s.Progress.String() != progress || s.Next <= s.After {
			t.Errorf("the schedule is %+v", s)
		}
	})
}

func TestWhatAScheduleOwesAfterEachKindOfRecord(t *testing.T) {
	hour := time.Hour.Milliseconds()
	table := Table{}
	expect := func(why string, want Schedule) {
		t.Helper()
		if got := table["a"]; got.Next != want.Next || got.Last != want.Last || got.From != want.From {
			t.Errorf("%s: got %+v, want %+v", why, got, want)
		}
	}

	hourly := Entry{Name: "a", Cron: "@hourly", Zone: "UTC"}
	table.Apply(hourly, 1, 5*hour)
	expect("a new one begins after its append", Schedule{Next: 6 * hour, From: 1})
	if early, late := table["a"].Due(6*hour-1), table["a"].Due(9*hour+1); early != 0 || late != 9*hour {
		t.Errorf("it owes the run at %d before its time, and the one at %d after an outage", early, late)
	}

	ran := Progress{After: 9 * hour, Last: 9 * hour}
	table.Apply(Entry{Name: "a", Cron: "@hourly", Zone: "UTC", Progress: &ran}, 2, 0)
	expect("the scheduler's copy stands alone", Schedule{Progress: ran, Next: 10 * hour, From: 2})

	table.Apply(hourly, 3, 10*hour+1)
	expect("the same times keep a run that is due", Schedule{Progress: ran, Next: 10 * hour, From: 2})

	table.Apply(Entry{Name: "a", Cron: "30 * * * *", Zone: "UTC"}, 4, 12*hour)
	expect("other times owe nothing for the past", Schedule{Progress: ran, Next: 12*hour + hour/2, From: 2})

	table.Apply(hourly, 5, 7*hour)
	expect("a clock that went back repeats no run", Schedule{Progress: ran, Next: 10 * hour, From: 2})

	table.Apply(Entry{Name: "a", Cron: Never}, 6, 0)
	if len(table) > 0 {
		t.Errorf("after a removal: %+v", table)
	}
}
