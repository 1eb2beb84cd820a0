package iceberg

import (
	"testing"
	"time"

	"github.com/klamm/klamm/connect"
)

// withCompactedTable runs a test with a table that has the keys a and b, of a topic that keeps tombstones for an hour.
func withCompactedTable(t *testing.T, test func(*fixture)) {
	inBubble(t, 1, "compact", func(f *fixture) {
		f.topic.DeleteRetention = time.Hour
		f.produce(0, "a", number(1))
		f.produce(0, "b", number(2))
		f.must(f.run())

		test(f)
	})
}

// deleteWithoutTrace deletes the key a, and removes its record and its tombstone as compaction does.
func (f *fixture) deleteWithoutTrace() {
	f.logs[0][0] = connect.Record{}
	f.logs[0] = append(f.logs[0], connect.Record{})
}

func TestATableThatMayHaveMissedTombstonesStops(t *testing.T) {
	withCompactedTable(t, func(f *fixture) {
		f.deleteWithoutTrace()
		<-time.After(2 * time.Hour)
		f.wantError(f.run(), "delete.retention.ms")

		f.produce(0, "c", number(3))
		f.wantError(f.run(), "delete.retention.ms")

		f.accept()
		f.must(f.run())
		f.wantRows("_key=a n=1", "_key=b n=2", "_key=c n=3")

		clear(f.accepted)
		f.produceMarker(0)
		f.must(f.run())
	})
}

func TestATaskThatFallsBehindItsTombstonesStops(t *testing.T) {
	withCompactedTable(t, func(f *fixture) {
		w, err := f.start()
		f.must(err)

		f.produce(0, "c", number(3))
		f.deleteWithoutTrace()
		for range 12 {
			<-time.After(10 * time.Minute)
			f.must(w.flush())
		}
		f.wantError(w.drain(), "delete.retention.ms")
	})
}

func TestALongStopIsHarmlessWithoutAGap(t *testing.T) {
	withCompactedTable(t, func(f *fixture) {
		f.produce(0, "a", nil)
		<-time.After(2 * time.Hour)

		f.must(f.run())
		f.wantRows("_key=b n=2")
	})
}

func TestAQuietTopicIsNoAbsence(t *testing.T) {
	withCompactedTable(t, func(f *fixture) {
		w, err := f.start()
		f.must(err)
		for range 180 {
			f.must(w.drain())
		}
		w.kill()

		if commits := len(f.load().Metadata.Snapshots); commits > 14 {
			f.Errorf("the table has %d snapshots after three idle hours", commits)
		}

		f.produceMarker(0)
		f.produce(0, "a", nil)
		<-time.After(30 * time.Minute)

		f.must(f.run())
		f.wantRows("_key=b n=2")
	})
}
