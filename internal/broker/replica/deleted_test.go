package replica

import (
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/disk"
)

// The broker is there when a topic is deleted, replaced by another one of its name, and restored, or down for any part of that.
func TestADeletedTopicComesBackWithItsRecordsAlsoIfTheBrokerWasDown(t *testing.T) {
	for _, c := range []struct{ what, down string }{
		{"always up", ""}, {"down when it is deleted", "d"}, {"down when it is restored", "r"}, {"down for both", "dr"}, {"down all the time", "dcr"}, {"restarted after each step", "DCR"},
	} {
		t.Run(c.what, func(t *testing.T) {
			d := &slowDisk{Mem: disk.NewMem(1)}
			b := startBrokerOn(t, d, 2)
			b.topic("t", 1, 3, sole)
			for i := range int32(2) { // the last partition is empty
				mustAppend(t, b.get("t", i), "old")
			}
			up := true
			restart := func() {
				t.Helper()
				must(t, b.stop())
				img, next := b.img, b.next
				b = startBrokerOn(t, d, 2)
				b.img, b.next = img, next
				b.set.Observe(img.Whole(), img)
				up = true
			}
			step := func(name string, recs ...metadata.Record) {
				t.Helper()
				if strings.Contains(c.down, name) {
					up = false
				} else if !up {
					restart()
				}
				if up {
					b.apply(recs...)
				} else {
					img, _, err := b.img.Apply(recs, b.next, 1)
					must(t, err)
					b.img, b.next = img, b.next+1
				}
				if strings.Contains(c.down, strings.ToUpper(name)) {
					restart()
				}
			}
			step("d", metadata.KeepDeleted(id(1), metadata.Deletion{}))
			step("c", &wire.TopicRecord{Name: "t", TopicId: id(2)}, b.partition(2, 0, sole))
			if up {
				equal(t, len(values(t, b.get("t", 0), ReadQuery{})), 0)
			}
			recs := []metadata.Record{metadata.RestoredTopic("again", id(3), metadata.Origin{ID: id(1), Epoch: 1})}
			for i := range 3 {
				p := b.partition(3, i, sole)
				p.LeaderEpoch = 1
				recs = append(recs, p)
			}
			step("r", recs...)
			if !up {
				restart()
			}
			for i := range int32(2) {
				same(t, values(t, b.get("again", i), ReadQuery{}), []string{"old"})
			}
			equal(t, len(values(t, b.get("again", 2), ReadQuery{})), 0)
			equal(t, mustAppend(t, b.get("again", 0), "new"), 1)
			restart()
			same(t, values(t, b.get("again", 0), ReadQuery{}), []string{"old", "new"})
			equal(t, len(values(t, b.get("t", 0), ReadQuery{})), 0)
		})
	}
}

// A broker that lags behind learns of several changes at once, and may not see some states of the topic at all.
func TestADeletedTopicComesBackToABrokerThatLagsBehind(t *testing.T) {
	for _, down := range []bool{false, true} {
		d := &slowDisk{Mem: disk.NewMem(1)}
		b := startBrokerOn(t, d, 2)
		b.topic("t", 1, 1, sole)
		mustAppend(t, b.get("t", 0), "old")
		img, next := b.img, b.next
		if down {
			must(t, b.stop())
			b = startBrokerOn(t, d, 2)
		}
		restored := func(n byte, from metadata.Origin) []metadata.Record {
			p := b.partition(n, 0, sole)
			p.LeaderEpoch = from.Epoch
			return []metadata.Record{metadata.RestoredTopic("t", id(n), from), p}
		}
		recs := []metadata.Record{metadata.KeepDeleted(id(1), metadata.Deletion{})}
		recs = append(recs, restored(2, metadata.Origin{ID: id(1), Epoch: 1})...)
		recs = append(recs, metadata.KeepDeleted(id(2), metadata.Deletion{}))
		recs = append(recs, restored(3, metadata.Origin{ID: id(2), Epoch: 2, Earlier: []wire.UUID{id(1)}})...)
		if b.img, b.next = img, next; down {
			after, _, err := img.Apply(recs, next, 1)
			must(t, err)
			b.img, b.next = after, next+1
			b.set.Observe(after.Whole(), after)
		} else {
			b.apply(recs...)
		}
		same(t, values(t, b.get("t", 0), ReadQuery{}), []string{"old"})
		equal(t, len(b.set.cfg.Dirs[0].Strays()), 0)
	}
}

func TestTheLogsOfADeletedTopicGoWhenItCanNoLongerBeRestored(t *testing.T) {
	b := startBroker(t)
	b.topic("t", 1, 2, sole)
	b.topic("u", 2, 2, sole)
	for _, p := range b.set.All() {
		mustAppend(t, p, "a")
	}
	b.apply(metadata.KeepDeleted(id(1), metadata.Deletion{}), &wire.RemoveTopicRecord{TopicId: id(2)})
	dir := b.set.cfg.Dirs[0]
	if kept := dir.Kept(); len(kept) != 1 || kept[id(1)] == 0 {
		t.Fatalf("kept are %v", kept)
	}
	b.apply(metadata.ForgetDeleted(id(1)))
	equal(t, len(dir.Kept())+len(dir.Strays()), 0)
}
