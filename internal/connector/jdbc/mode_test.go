package jdbc_test

import (
	"testing"

	"github.com/klamm/klamm/connect"
)

// keyed returns a plain record whose key is a struct.
func (f *fixture) keyed(id int, name string) connect.Record {
	r := f.record(person, id, name)
	r.KeySchema = idKey
	r.Key = connect.NewStruct(idKey).Set("id", int32(id))

	return r
}

func withoutKey(r connect.Record) connect.Record {
	r.KeySchema = nil
	r.Key = nil

	return r
}

func (s *eventSink) stopsAt(r connect.Record, words ...string) {
	s.Helper()
	s.fails(s.task.Put(s.Context(), []connect.Record{r}), words...)
}

func TestACopyEqualsItsCapturedTableWithoutSettings(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		s := f.eventSink()
		deleted := f.event("d", person, 2)
		f.equal(s.put(f.event("r", person, 1, "a"), f.event("c", person, 2, "b"), deleted, tombstone(deleted)), "")
		f.equal(s.put(f.event("u", article, 1, "new", nil)), "")
		f.equal(f.rows("SELECT id, body, name FROM $T"), "1,new,<nil>")

		f.equal(s.put(f.event("t", person, 0), f.event("c", person, 5, "e")), "")
		f.equal(f.rows("SELECT id, name FROM $T"), "5,e")
	})
}

func TestACopyEqualsACompactedTopicWithoutSettings(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		s := f.eventSink()
		s.topic.CleanupPolicy = "compact"
		f.equal(s.put(f.keyed(1, "a"), f.keyed(2, "b"), f.keyed(1, "c"), tombstone(f.keyed(2, ""))), "")
		f.equal(f.rows("SELECT * FROM $T"), "1,c")
	})
}

func TestExtractedRowsAreAppliedByTheirKeys(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		key, value := structOf("id", int32s), structOf("id", int32s, "name", texts)
		key.Name = "shop.t.Key"
		value.Name = "shop.t.Value"
		row := func(id int, name string) connect.Record {
			r := f.record(value, id, name)
			r.KeySchema = key
			r.Key = connect.NewStruct(key).Set("id", int32(id))
			return r
		}

		f.mustPut(nil, row(1, "a"), row(2, "b"), row(1, "c"), tombstone(row(2, "")))
		f.equal(f.rows("SELECT * FROM $T"), "1,c")
	})
}

func TestOtherRecordsAreAppendedWhateverTheirKeys(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		f.equal(f.eventSink().put(f.keyed(1, "a"), f.keyed(1, "a")), "")
		f.equal(f.rows("SELECT * FROM $T"), "1,a 1,a")
	})
}

func TestAChangeThatCannotBeAppliedStopsTheSinkUntilASettingDecides(t *testing.T) {
	eachDatabase(t, func(f *fixture) {
		s := f.eventSink()
		f.equal(s.put(withoutKey(f.event("c", person, 1, "a"))), "")
		s.stopsAt(withoutKey(f.event("u", person, 1, "b")), "no key", "insert.mode=insert")
		s.stopsAt(withoutKey(f.event("d", person, 1)), "delete.enabled=false")

		history := f.eventSink("insert.mode=insert")
		history.stopsAt(f.event("d", person, 1), "delete.enabled=false")
		history.stopsAt(f.event("t", person, 0), "appends", "truncate.enabled")

		merged := f.event("t", person, 0)
		merged.Origin.Topic = "all-shards"
		s.stopsAt(merged, "other tables")
		f.eventSink("collection.name.format=everything").stopsAt(f.event("t", person, 0), "other tables")

		s.topic.Ends = []int64{0, 0}
		s.stopsAt(f.event("t", person, 0), "several partitions")

		s = f.eventSink()
		s.topic.CleanupPolicy = "compact"
		s.stopsAt(f.record(person, 1, "b"), "primary.key.fields")

		s = f.eventSink()
		s.topic.CleanupPolicy = ""
		s.stopsAt(f.keyed(1, "b"), "DescribeConfigs")
		f.equal(f.rows("SELECT * FROM $T"), "1,a")
	})
}
