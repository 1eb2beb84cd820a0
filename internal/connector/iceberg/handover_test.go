package iceberg

import (
	"context"
	"encoding/binary"
	"fmt"
	"io/fs"
	"os"
	"testing"

	"github.com/twmb/avro"

	"github.com/klamm/klamm/connect"
)

const lakeGroup = "connect-lake"

// controlLog is a cluster with a control topic of one partition.
type controlLog struct {
	f       *fixture
	records [][]byte
	// first is the offset of the first record that retention has left, and handled the coordinator's offset.
	first, handled int64
}

func (*controlLog) Group() string { return lakeGroup }

func (l *controlLog) Offsets(_ context.Context, group string) (map[connect.TopicPartition]int64, error) {
	offsets := map[connect.TopicPartition]int64{}
	for partition, committed := range l.f.groups {
		if group == lakeGroup {
			offsets[partitionOf(partition)] = committed.next
		}
	}
	if group == lakeGroup+suffixCoordinator && l.handled > 0 {
		offsets[connect.TopicPartition{Topic: defaultControlTopic}] = l.handled
	}
	return offsets, nil
}

func (l *controlLog) Read(_ context.Context, _ string, from map[int32]int64, each func([]byte)) error {
	if offset, isSet := from[0]; isSet && (offset < l.first || offset > int64(len(l.records))) {
		return fs.ErrNotExist
	}

	for _, record := range l.records[max(from[0], l.first):] {
		each(record)
	}
	return nil
}

func (l *controlLog) announce(group, table string) {
	const schema = `{"type": "record", "name": "e", "fields": [{"name": "group_id", "type": "string"},
		{"name": "payload", "type": {"type": "record", "name": "p", "fields": [
			{"name": "table_reference", "type": {"type": "record", "name": "t", "fields": [
				{"name": "namespace", "type": {"type": "array", "items": "string"}}, {"name": "name", "type": "string"}]}},
			{"name": "data_files", "type": {"type": "array", "items": {"type": "record", "name": "f", "fields": []}}}]}}]}`

	value, err := avro.MustParse(schema).Encode(map[string]any{"group_id": group, "payload": map[string]any{
		"table_reference": map[string]any{"namespace": tableName.Namespace, "name": table},
		"data_files":      []any{map[string]any{}},
	}})
	l.f.must(err)

	record := binary.BigEndian.AppendUint16([]byte{0xC2, 0x01}, uint16(len(schema)))
	l.records = append(l.records, append(append(record, schema...), value...))
}

// afterApachesSink runs a test on a table to which Apache's sink has committed the number 1 with a group.
func afterApachesSink(t *testing.T, group string, test func(*fixture, *controlLog)) {
	inBubble(t, 2, "delete", func(f *fixture) {
		f.copyNumbers(1)
		f.editMetadata(func(table map[string]any) {
			delete(table["properties"].(map[string]any), keyProgress)
			summary := table["snapshots"].([]any)[0].(map[string]any)["summary"].(map[string]any)
			delete(summary, keyProgress)
			summary[prefixControlOffsets+defaultControlTopic+"."+group] = `{"0":1}`
		})
		f.groups = map[int32]committedOffset{0: {next: 1}}

		log := &controlLog{f: f}
		log.announce(group, topicName)
		f.cluster = log
		f.produce(0, nil, number(2))
		f.produce(1, nil, number(3))
		test(f, log)
	})
}

func TestATableOfApachesSinkContinuesAtTheGroupsOffsets(t *testing.T) {
	afterApachesSink(t, lakeGroup, func(f *fixture, log *controlLog) {
		log.announce("connect-other", topicName)
		log.announce(lakeGroup, "other")
		f.must(f.run())
		f.wantRows("n=1", "n=2", "n=3")

		// From now on the control topic does not matter.
		log.records = nil
		f.copyNumbers(4)
	})
}

func TestAnnouncedFilesKeepATableFromBeingContinued(t *testing.T) {
	afterApachesSink(t, lakeGroup, func(f *fixture, log *controlLog) {
		log.announce(lakeGroup, topicName)
		f.wantError(f.run(), "klamm.runtime=java until that has committed")
		f.wantRows("n=1")

		log.handled = 2
		f.must(f.run())
	})
}

func TestFilesFromBeforeApachesFirstCommitAreNoticed(t *testing.T) {
	afterApachesSink(t, lakeGroup, func(f *fixture, _ *controlLog) {
		f.editMetadata(func(table map[string]any) {
			for _, key := range []string{"snapshots", "refs", "current-snapshot-id", "snapshot-log"} {
				delete(table, key)
			}
		})
		f.wantError(f.run(), "has announced")
	})
}

func TestALostControlTopicNeedsAnOperatorBeforeATableIsContinued(t *testing.T) {
	afterApachesSink(t, lakeGroup, func(f *fixture, log *controlLog) {
		log.records = nil
		f.wantError(f.run(), "no longer shows")

		f.accept()
		f.must(f.run())
		f.wantRows("n=1", "n=2", "n=3")
	})
}

func TestAnotherGroupNeedsOffsetsToContinueATable(t *testing.T) {
	afterApachesSink(t, "connect-old.name", func(f *fixture, _ *controlLog) {
		clear(f.groups)
		f.wantError(f.run(), "with the group connect-old.name, and the group connect-lake has no offsets")

		f.groups[0] = committedOffset{next: 1}
		f.must(f.run())
		f.wantRows("n=1", "n=2", "n=3")
	})
}

func TestATableContinuesAfterItsConnectorHasBeenBackInJava(t *testing.T) {
	inBubble(t, 1, "delete", func(f *fixture) {
		f.copyNumbers(1)
		before := f.load().Metadata.Properties[keyProgress]
		f.copyNumbers(2)
		f.editMetadata(func(table map[string]any) {
			table["properties"].(map[string]any)[keyProgress] = before
			summary := table["snapshots"].([]any)[1].(map[string]any)["summary"].(map[string]any)
			delete(summary, keyProgress)
			summary[prefixControlOffsets+defaultControlTopic+"."+lakeGroup] = `{"0":0}`
		})
		f.groups[0] = committedOffset{next: 2}
		f.cluster = &controlLog{f: f}

		// A task ends before its first commit.
		w, err := f.start()
		f.must(err)
		f.must(w.flush())
		f.groups[0] = committedOffset{next: f.groups[0].next, note: w.task.Note(partitionOf(0))} // also without a new offset
		w.kill()

		f.copyNumbers(3)
		f.wantRows("n=1", "n=2", "n=3")
	})
}

// The file is a record that release 1.12.0 of Apache's sink has written.
func FuzzControlEvent(f *testing.F) {
	record, err := os.ReadFile("testdata/data-written.bin")
	if err != nil {
		f.Fatal(err)
	}

	event, err := new(eventDecoder).decode(record)
	if table := (connect.TableName{Namespace: []string{"shop"}, Name: "moved"}); event.group != "connect-moved" ||
		!event.announces(table) {
		f.Fatalf("got %+v, %v", event, err)
	}

	f.Add(record)
	f.Fuzz(func(t *testing.T, record []byte) {
		var decoder eventDecoder
		first := fmt.Sprint(decoder.decode(record))
		if second := fmt.Sprint(decoder.decode(record)); first != second {
			t.Errorf("got %s, and with a known schema %s", first, second)
		}
	})
}
