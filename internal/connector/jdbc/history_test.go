package jdbc_test

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/jdbc"
)

// origin is the partition of the fixture's records.
var origin = connect.TopicPartition{Topic: "origin", Partition: 2}

// ahead moves the marks in some JSON beyond the end of the server's history.
func ahead(marks string) string {
	return regexp.MustCompile(`("lsn":\d+|"gtids":"[^"]+)`).ReplaceAllString(marks, "${1}0000")
}

func TestBothConnectorsStopIfTheServerLacksTheirMarks(t *testing.T) {
	eachServer(t, func(f *fixture) {
		open := func(note string) connect.SinkTask {
			task, err := jdbc.Sink{}.OpenSink(f.Context(), connect.SinkEnv{Env: f.env(jdbc.Sink{}, upserts...)})
			if err != nil {
				f.Fatal(err)
			}
			f.Cleanup(func() { _ = task.Close() })

			task.(connect.Verifier).Adopt(origin, 8, note)
			return task
		}

		records := []connect.Record{f.record(person, 7, "a")}
		first := open("")
		f.equal(fmt.Sprint(first.Put(f.Context(), records)), "<nil>")

		note := first.(connect.Verifier).Note(origin)
		f.equal(fmt.Sprint(open(note).Put(f.Context(), records)), "<nil>")
		f.fails(open(ahead(note)).Put(f.Context(), records), "partition 2 from offset 7")

		s := f.source("mode=incrementing", "table.whitelist=$T")
		f.equal(s.ids(), "7")
		s.crash()
		f.equal(s.ids(), "")
		s.crash()

		for _, offset := range s.offsets {
			if mark, ok := offset["mark"].(string); ok {
				offset["mark"] = ahead(mark)
			}
		}
		f.equal(s.ids(), "")
		_, err := s.Poll(f.Context())
		f.fails(err, "lagged")
	})
}
