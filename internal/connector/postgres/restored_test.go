package postgres_test

import (
	"strconv"
	"testing"
)

// readPastAPoint has a task read one row before a restore point and one after it, and then goes back to the point.
func readPastAPoint(t *testing.T) *fixture {
	f := newFixture(t, "snapshot.mode=no_data")
	f.exec("CREATE TABLE t (id int PRIMARY KEY)")
	f.OK(f.Open(f.Env()))

	f.exec("INSERT INTO t VALUES (1)")
	f.Drain()
	point := f.Offset

	f.exec("INSERT INTO t VALUES (2)")
	f.Drain()
	for f.slotPosition() < f.Offset["klamm.resume_lsn"].(int64) {
	}

	f.Crash()
	f.Offset = point
	f.Restored = true
	return f
}

func (f *fixture) slotPosition() int64 {
	text := f.value("SELECT confirmed_flush_lsn - '0/0' FROM pg_replication_slots WHERE slot_name = '$DB'")
	lsn, err := strconv.ParseInt(text, 10, 64)
	f.OK(err)

	return lsn
}

func TestASlotThatTheLostClusterHasAdvancedNeedsASnapshot(t *testing.T) {
	for name, offset := range map[string]func(point map[string]any) map[string]any{
		"own offset":        func(point map[string]any) map[string]any { return point },
		"Debezium's offset": func(point map[string]any) map[string]any { return map[string]any{"lsn": point["lsn"]} },
		"no offset":         func(map[string]any) map[string]any { return nil },
	} {
		t.Run(name, func(t *testing.T) {
			f := readPastAPoint(t)
			f.Offset = offset(f.Offset)
			f.Fails(f.Open(f.Env()), "the cluster was restored", f.name, "snapshot.mode=when_needed")
			if t.Failed() {
				return
			}

			f.Set("snapshot.mode=when_needed")
			f.Expect(f.Until(2), "r[1] r[2]")
		})
	}
}

func TestTheOffsetThatTheErrorNamesContinuesAtTheSlot(t *testing.T) {
	f := readPastAPoint(t)
	f.Offset = nil
	lsn := f.slotPosition()
	f.Fails(f.Open(f.Env()), `[{"offset":{"lsn":`+strconv.FormatInt(lsn, 10)+`},"partition":{"server":"db"}}]`)

	f.Offset = map[string]any{"lsn": lsn}
	f.exec("INSERT INTO t VALUES (3)")
	f.Expect(f.Drain(), "c[3]")
}

func TestANewSourceInARestoredClusterKeepsItsSlot(t *testing.T) {
	f := newFixture(t, "snapshot.mode=no_data")
	f.Restored = true
	f.exec("CREATE TABLE t (id int PRIMARY KEY)")
	f.Poll()
	f.Crash()

	f.exec("INSERT INTO t VALUES (1)")
	f.Expect(f.Drain(), "c[1]")
}
