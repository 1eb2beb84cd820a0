package search

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttest"
)

// restoredSink is a sink in a cluster that was restored.
type restoredSink struct {
	Elasticsearch
	restore connect.Restore
}

func (s restoredSink) OpenSink(ctx context.Context, env connect.SinkEnv) (connect.SinkTask, error) {
	env.FindRestore = func(context.Context, connect.TopicPartition) (connect.Restore, error) { return s.restore, nil }
	env.FindTopic = func(context.Context, string) (connect.Topic, error) { return connect.Topic{Ends: []int64{6}}, nil }
	return s.Elasticsearch.OpenSink(ctx, env)
}

// putRestored writes two documents in a cluster whose restore point has one record.
func putRestored(t *testing.T, point time.Time, config string) *fake {
	f := newFake(t, nil)
	sink := restoredSink{restore: connect.Restore{ID: "x", Point: point, End: 1}}
	task := connecttest.OpenSink(t, sink, connecttest.Config("connection.url="+f.url, config))
	if err := task.Put(documents("a", "b")...); err != nil {
		t.Fatal(err)
	}

	return f
}

func TestVersionsAfterARestoreAreAboveThoseOfTheLostCluster(t *testing.T) {
	const lostRecords = 1_000_000
	point := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

	lost := int64(lostRecords)
	for _, point := range []time.Time{point, point.Add(time.Minute)} {
		var action map[string]metadata
		lines := strings.Split(putRestored(t, point, "key.ignore=false").requests(), "\n")
		if err := json.Unmarshal([]byte(lines[1]), &action); err != nil {
			t.Fatal(err)
		}

		version := *action[opIndex].Version
		if version <= lost {
			t.Errorf("version %d follows %d", version, lost)
		}
		lost = version + lostRecords*tags
	}
}

func TestAVersionFromAnotherRestoreStopsTheTask(t *testing.T) {
	point := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	first := connect.Restore{ID: "first", Point: point}
	conflict := fmt.Sprintf("409 version_conflict_engine_exception [a]: version conflict, current version [%d] is higher "+
		"than the one provided [1]", offsetVersion(5, first))

	for name, c := range map[string]struct {
		restore connect.Restore
		stops   bool
	}{
		"a repeat in that cluster": {first, false},
		"the same point":           {connect.Restore{ID: "second", Point: point}, true},
		"an earlier point":         {connect.Restore{ID: "second", Point: point.Add(-time.Hour)}, true},
		"the original cluster":     {connect.Restore{}, true},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFake(t, map[string][]string{"a": {conflict}})
			task := connecttest.OpenSink(t, restoredSink{restore: c.restore}, connecttest.Config("connection.url="+f.url))

			err := task.Put(documents("a")...)
			if stops := err != nil; stops != c.stops || stops && !strings.Contains(err.Error(), "another restore") {
				t.Errorf("Put returns %v", err)
			}
		})
	}
}

func TestOnlyRecordsFromAfterARestoreGetOtherIDs(t *testing.T) {
	got := putRestored(t, time.Now(), "key.ignore=true").ids()
	if want := []string{"test+0+0", "test+0+1+x"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
