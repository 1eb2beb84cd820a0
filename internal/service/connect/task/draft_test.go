package task

import (
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/kafka/frontier"
)

// copying returns a draft whose table t has been copied since second 100, and a function that reports about the table.
func copying() (*draft, func(kind connect.TableEventKind, second int64)) {
	d := newDraft(frontier.New(frontier.ID{Connector: "c"}))
	report := func(kind connect.TableEventKind, second int64) {
		e := connect.TableEvent{Kind: kind, Table: connect.CapturedTable{Topic: "t"}, Time: time.Unix(second, 0), Reason: "why"}
		d.declare([]connect.TableEvent{e})
		d.apply(e)
	}

	report(connect.TableReloading, 100)
	report(connect.TableCopyBegan, 100)
	d.route("t", "t", time.Unix(100, 0))
	d.adopt("t", [16]byte{1}, []int64{5}, time.Unix(100, 0))
	return d, report
}

func TestACopyReplacesATableOnlyIfNoRowCanBeMissing(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile func(*draft, func(connect.TableEventKind, int64))
		want      int64 // in seconds
	}{
		"complete":        {func(*draft, func(connect.TableEventKind, int64)) {}, 100},
		"a dropped event": {func(d *draft, _ func(connect.TableEventKind, int64)) { d.drop("t") }, 0},
		"stopped": {
			func(_ *draft, report func(connect.TableEventKind, int64)) { report(connect.TableCopyEnded, 101) },
			0,
		},
		"begun again": {
			func(_ *draft, report func(connect.TableEventKind, int64)) { report(connect.TableCopyBegan, 101) },
			101,
		},
		"a clock is behind": {func(d *draft, _ func(connect.TableEventKind, int64)) { d.route("t", "t", time.Unix(90, 0)) }, 90},
		"a task without it": {func(d *draft, _ func(connect.TableEventKind, int64)) { d.restate(nil, time.Unix(101, 0)) }, 0},
	} {
		d, report := copying()
		c.meanwhile(d, report)
		report(connect.TableReplaced, 102)
		if d.Tables["t"].Replaced != 0 {
			t.Errorf("%s: the table is replaced within a transaction", name)
		}

		d.advance(time.Time{})
		if got := d.Tables["t"].Replaced; got != c.want*1e6 {
			t.Errorf("%s: the table is replaced from %d, want second %d", name, got, c.want)
		}
	}
}

func TestACopyRepairsOnlyWhatHappenedBeforeIt(t *testing.T) {
	for second, want := range map[int64]bool{99: false, 101: true} {
		d, report := copying()
		report(connect.TableDiffers, second)
		report(connect.TableReplaced, 102)
		d.advance(time.Time{})

		if table := d.Tables["t"]; table.Differences[0].At > table.Repaired != want {
			t.Errorf("after a difference at second %d, got %+v", second, table)
		}
	}
}

func TestANewTaskKeepsTheEndOfTheLastTransaction(t *testing.T) {
	for name, c := range map[string]struct {
		id         byte
		high, want int64
		isLost     bool
	}{
		"records of a worker without frontiers": {id: 1, high: 30, want: 5},
		"a restore or a failover":               {id: 2, high: 10, want: 5},
		"a new topic":                           {id: 2, high: 2, want: 2, isLost: true},
		"an unclean election":                   {id: 1, high: 7, want: 7, isLost: true},
	} {
		old, _ := copying()
		old.wrote("t", []int64{9})

		d := newDraft(old.Frontier)
		d.adopt("t", [16]byte{c.id}, []int64{c.high}, time.Unix(200, 0))
		got := d.Topics["t"].At(0)
		if got != (frontier.Offsets{End: c.want, Written: c.high}) || (d.Tables["t"].Differences != nil) != c.isLost {
			t.Errorf("%s: got %+v and %+v", name, got, d.Tables["t"])
		}
	}
}

func TestACommitHasOnlyWhatHasChanged(t *testing.T) {
	d, _ := copying()
	d.advance(time.Time{})
	d.take(time.Unix(101, 0))

	d.advance(time.Unix(102, 0))
	if records := d.take(time.Unix(102, 0)); len(records) != 1 {
		t.Errorf("an idle task writes %d records", len(records))
	}
}

func TestAnotherKeyIsADifference(t *testing.T) {
	for key, want := range map[string]bool{"a b": false, "b a": false, "a": true, "": true} {
		d, _ := copying()
		for _, columns := range []string{"a b", key} {
			d.declare([]connect.TableEvent{
				{Kind: connect.TableDescribed, Table: connect.CapturedTable{Topic: "t"}, Key: strings.Fields(columns)},
			})
		}

		if got := d.Tables["t"].Differences; (got != nil) != want {
			t.Errorf("the key %q gives %v", key, got)
		}
	}
}

func TestAnotherTypeOutlastsACopyUntilItIsAccepted(t *testing.T) {
	d, _ := copying()
	table := connect.CapturedTable{Topic: "t"}
	retype := func(families map[string]string) string {
		d.declare([]connect.TableEvent{{Kind: connect.TableTyped, Table: table, Families: families}})
		return d.Tables["t"].Retyped
	}

	if got := retype(map[string]string{"a": "date"}) + retype(map[string]string{"a": "date", "b": "text"}); got != "" {
		t.Errorf("a new column gives %q", got)
	}
	retype(map[string]string{"a": "timestamp", "b": "text"})

	for _, kind := range []connect.TableEventKind{connect.TableCopyBegan, connect.TableReplaced, connect.TableCopyEnded} {
		d.apply(connect.TableEvent{Kind: kind, Table: table, Time: time.Now()})
	}
	d.advance(time.Now())
	if got := d.Tables["t"].Retyped; !strings.Contains(got, "column a has changed from date to timestamp") {
		t.Errorf("after a copy, the notice is %q", got)
	}

	d.apply(connect.TableEvent{Kind: connect.TableAccepted, Table: table, Time: time.Now()})
	if got := d.Tables["t"].Retyped; got != "" {
		t.Errorf("after it was accepted, the notice is %q", got)
	}
}
