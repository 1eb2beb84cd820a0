package iceberg

import (
	"fmt"
	"testing"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/unavailable"
)

func idKey(id int64) map[string]any { return map[string]any{"id": id} }

func (f *fixture) produceText(id int64, text string) {
	f.produce(0, idKey(id), event("u", map[string]any{"id": id, "text": text}))
}

func (f *fixture) addHeader(name string, value any) {
	r := &f.logs[0][len(f.logs[0])-1]
	r.Headers = append(r.Headers, connect.Header{Key: name, Value: value})
}

// produceMove writes the events of an update that changes only the key.
func (f *fixture) produceMove(from, to int64) {
	f.produce(0, idKey(from), event("d", nil))
	f.addHeader("__debezium.newkey", idKey(to))
	f.produce(0, idKey(from), nil)
	f.produceText(to, unavailable.Placeholder)
	f.addHeader("__debezium.oldkey", idKey(from))
}

func TestARowKeepsItsLargeValuesUnderANewKey(t *testing.T) {
	for size := 1; size <= 18; size++ {
		for _, kills := range []bool{false, true} {
			t.Run(fmt.Sprintf("%d records a commit, kills %t", size, kills), func(t *testing.T) {
				inBubble(t, 1, "delete", func(f *fixture) {
					f.produceText(1, "one")
					f.produceText(2, "two")
					f.must(f.run())

					f.produceText(1, unavailable.Placeholder)
					f.produceMove(1, 3)
					f.produceMove(2, 1)
					f.produceText(2, "new")
					f.produceMove(3, 4)
					f.produceText(4, unavailable.Placeholder)
					f.produceMove(2, 5)
					f.produceText(6, "six")
					f.produceText(7, "seven")

					f.copyInSteps(size, kills)
					f.wantRows("id=4 text=one", "id=1 text=two", "id=5 text=new", "id=6 text=six", "id=7 text=seven")
				})
			})
		}
	}
}

// copyInSteps commits after every so many records. With kills, a new task follows each commit that has made progress.
func (f *fixture) copyInSteps(size int, kills bool) {
	name := partitionOf(0)
	w, err := f.start()
	f.must(err)

	for w.next[name] < int64(len(f.logs[0])) {
		before := f.groups[0].next
		f.must(w.poll(size))
		<-time.After(time.Minute)
		f.must(w.flush())

		if kills && f.groups[0].next > before {
			w.kill()
			w, err = f.start()
			f.must(err)
		}
	}
	w.kill()
}

func TestADeleteDoesNotWaitForACreateThatWasFilteredOut(t *testing.T) {
	inBubble(t, 1, "delete", func(f *fixture) {
		f.produceText(1, "one")
		f.produceMove(1, 2)
		f.logs[0][3] = connect.Record{}

		f.must(f.run())
		f.wantRows()
		if next := f.groups[0].next; next != 4 {
			f.Errorf("the table continues at %d", next)
		}
	})
}

func TestAMoveFromAnUnknownRowIsABadRecord(t *testing.T) {
	inBubble(t, 1, "delete", func(f *fixture) {
		f.produceText(2, "two")
		f.produceMove(1, 2)
		f.wantError(f.run(), "the table has no earlier row")
	})
}
