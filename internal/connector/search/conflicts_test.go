package search

import (
	"context"
	"log/slog"
	"strings"
	"testing"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttest"
)

func TestAConflictIsCommittedOnlyOnceALaterRecordExplainsIt(t *testing.T) {
	const conflict = "409 version_conflict_engine_exception version conflict, current version [2]"
	partition := connect.TopicPartition{Topic: "test"}

	for last, isExplained := range map[string]bool{"b": true, "c": false} {
		f := newFake(t, map[string][]string{"b": {conflict}})
		config, err := OpenSearch{}.Definition().Parse(connecttest.Config("connection.url=" + f.url))
		if err != nil {
			t.Fatal(err)
		}

		env := connect.SinkEnv{Env: connect.Env{Config: config, Logger: slog.New(slog.DiscardHandler)}}
		env.FindTopic = func(context.Context, string) (connect.Topic, error) { return connect.Topic{Ends: []int64{3}}, nil }
		sink, err := OpenSearch{}.OpenSink(t.Context(), env)
		if err != nil {
			t.Fatal(err)
		}
		defer sink.Close()

		var committed map[connect.TopicPartition]int64
		for i, r := range documents("a", "b", last) {
			r.Topic = partition.Topic
			r.Origin = connect.Position{TopicPartition: partition, Offset: int64(i)}
			if err := sink.Put(t.Context(), []connect.Record{r}); err != nil {
				t.Fatal(err)
			}

			committed, err = sink.(connect.Flusher).Flush(t.Context(), map[connect.TopicPartition]int64{partition: int64(i + 1)})
			if i == 1 && (err != nil || committed[partition] != 1) {
				t.Errorf("after the conflict, the task commits %v and fails with %v", committed, err)
			}
		}

		if isExplained && committed[partition] != 3 || !isExplained && (err == nil || !strings.Contains(err.Error(), "offset 1")) {
			t.Errorf("after a record for %s, the task commits %v and fails with %v", last, committed, err)
		}
	}
}
