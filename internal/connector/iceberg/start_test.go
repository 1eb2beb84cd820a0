package iceberg

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/iceberg/snapshot"
)

func number(n int64) map[string]any { return map[string]any{"n": n} }

// copyNumbers produces and copies each number with a commit of its own.
func (f *fixture) copyNumbers(numbers ...int64) {
	f.Helper()
	for _, n := range numbers {
		f.produce(0, nil, number(n))
		f.must(f.run())
	}
}

// editMetadata changes the current metadata file, as the commit of another program would.
func (f *fixture) editMetadata(edit func(table map[string]any)) {
	f.Helper()
	t := f.load()

	var table map[string]any
	decoder := json.NewDecoder(bytes.NewReader(f.get(t, t.MetadataLocation)))
	decoder.UseNumber()
	f.must(decoder.Decode(&table))
	edit(table)

	data, err := json.Marshal(table)
	f.must(err)

	const stem = "09999-00000000-0000-4000-8000-000000000000"
	dir := t.Metadata.Location + "/metadata/"
	f.must(t.Files.Put(f.Context(), dir+stem+".metadata.json", bytes.NewReader(data), int64(len(data))))
	f.must(t.Files.Put(f.Context(), dir+"version-hint.text", strings.NewReader(stem), int64(len(stem))))
}

func (f *fixture) rollBack(toIndex int) {
	id := f.load().Metadata.Snapshots[toIndex].ID
	f.editMetadata(func(table map[string]any) {
		table["current-snapshot-id"] = id
		table["refs"].(map[string]any)["main"].(map[string]any)["snapshot-id"] = id
	})
}

func TestARollbackStopsTheTaskUntilItMayReadTheRecordsAgain(t *testing.T) {
	inBubble(t, 2, "delete", func(f *fixture) {
		f.copyNumbers(1, 2)
		running, err := f.start()
		f.must(err)

		f.produce(1, nil, number(3))
		f.must(running.drain())
		f.rollBack(0)

		f.produce(0, nil, number(4))
		f.wantError(running.drain(), "rolled back")
		f.wantError(f.run(), "rolled back")
		f.wantRows("n=1")

		f.accept()
		f.must(f.run())
		f.wantRows("n=1", "n=2", "n=3", "n=4")

		clear(f.accepted)
		f.copyNumbers(5)
	})
}

func TestARollbackOfMaintenanceAloneStopsNothing(t *testing.T) {
	inBubble(t, 1, "delete", func(f *fixture) {
		f.copyNumbers(1, 2, 3, 4, 5, 6, 7, 8)
		w, err := f.start()
		f.must(err)
		w.maintain()
		if op := f.load().Metadata.Current().Summary["operation"]; op != "replace" {
			f.Fatalf("the last operation is %s", op)
		}

		f.rollBack(7)
		f.copyNumbers(9)
		f.wantRows("n=1", "n=2", "n=3", "n=4", "n=5", "n=6", "n=7", "n=8", "n=9")
	})
}

func TestTheOffsetsOutlastTheExpiryOfOurSnapshots(t *testing.T) {
	inBubble(t, 1, "delete", func(f *fixture) {
		f.copyNumbers(1)
		f.commitAsAnotherProgram(f.load(), snapshot.Update{KeepsRows: true})
		f.commitAsAnotherProgram(f.load(), snapshot.Update{KeepsRows: true})
		(&simulation{fixture: f}).expireAsAnotherProgram()

		clear(f.groups)
		f.copyNumbers(2)
		f.wantRows("n=1", "n=2")
	})
}

func TestAnotherTopicWithTheSameNameStopsTheTask(t *testing.T) {
	inBubble(t, 1, "delete", func(f *fixture) {
		f.copyNumbers(1, 2)

		f.topic.ID, f.logs[0] = "second", nil
		clear(f.groups)
		f.produce(0, nil, number(3))
		f.wantError(f.run(), "another topic with this name")

		f.accept()
		f.must(f.run())
		f.wantRows("n=1", "n=2", "n=3")
	})
}

func TestARestoreStopsTheTaskOnlyIfTheTableIsAheadOfIt(t *testing.T) {
	inBubble(t, 1, "delete", func(f *fixture) {
		f.copyNumbers(1, 2)
		f.restore = connect.Restore{ID: "a", End: 2}
		f.copyNumbers(3)

		f.restore, f.logs[0] = connect.Restore{ID: "b", End: 1}, f.logs[0][:1]
		f.produce(0, nil, number(4))
		f.wantError(f.run(), "the cluster was restored")

		f.accept()
		f.must(f.run())
		f.wantRows("n=1", "n=2", "n=3", "n=4")

		f.restore = connect.Restore{}
		f.wantError(f.run(), "a restored copy")
	})
}

// A task that moves to a worker with another directory finds no table either.
func TestAMissingTableIsNotBegunAgainInTheMiddleOfTheTopic(t *testing.T) {
	inBubble(t, 1, "delete", func(f *fixture) {
		f.copyNumbers(1, 2)
		running, err := f.start()
		f.must(err)

		f.must(f.catalog().Drop(f.Context(), tableName))
		f.produce(0, nil, number(3))
		if err := running.drain(); err == nil {
			f.Fatal("the task has committed to a table that was dropped")
		}
		f.wantError(f.run(), "is missing or was replaced")

		f.accept()
		f.must(f.run())
		f.wantRows("n=1", "n=2", "n=3")
	})
}

func TestATableOfAnotherSinkContinuesAtTheGroupsOffsets(t *testing.T) {
	inBubble(t, 1, "compact", func(f *fixture) {
		f.config[keyUpserts] = "false"
		f.produce(0, "a", number(1))
		f.must(f.run())
		f.editMetadata(func(table map[string]any) { table["properties"] = map[string]any{} })
		f.groups[0] = committedOffset{next: 1}

		f.produce(0, "a", number(2))
		f.config[keyUpserts] = "true"
		f.wantError(f.run(), "rows that this sink has not written")

		delete(f.config, keyUpserts)
		f.must(f.run())
		f.wantRows("_key=a n=1", "_key=a n=2")
	})
}

func TestProgressOfALaterReleaseIsRefused(t *testing.T) {
	inBubble(t, 1, "delete", func(f *fixture) {
		f.copyNumbers(1)
		f.editMetadata(func(table map[string]any) { table["properties"].(map[string]any)[keyProgress] = `{"version":2}` })
		f.wantError(f.run(), "upgrade Klamm")
	})
}

func FuzzProgress(f *testing.F) {
	f.Add(`{"version":1,"snapshot":"7","sequence":2,"key":[{"name":"id","id":1}],` +
		`"topics":[{"name":"t","id":"a","next":[-1,5],"first":[-1,0],"sizes":[1,2]},` +
		`{"name":"t","id":"b","next":[3],"sizes":[1,2]}]}`)

	f.Fuzz(func(t *testing.T, text string) {
		p, err := parseProgress(text)
		if err != nil || p == nil {
			return
		}

		again, err := parseProgress(p.property())
		if err != nil || again.property() != p.property() || len(again.positions) != len(p.positions) {
			t.Errorf("%s is read back as %+v (%v)", p.property(), again, err)
		}
	})
}

func TestAnIdleTaskNoticesThatTheCatalogHasLostACommit(t *testing.T) {
	inBubble(t, 1, "delete", func(f *fixture) {
		f.copyNumbers(1)
		hint := f.load().Metadata.Location + "/metadata/version-hint.text"
		before := f.get(f.load(), hint)

		w, err := f.start()
		f.must(err)
		f.produce(0, nil, number(2))
		f.must(w.drain())

		f.must(f.load().Files.Put(f.Context(), hint, bytes.NewReader(before), int64(len(before))))
		<-time.After(checkInterval)
		f.wantError(w.flush(), "no longer has the records")

		f.must(f.run())
		f.wantRows("n=1", "n=2")
	})
}
