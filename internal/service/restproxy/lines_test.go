package restproxy

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/testing/mutate"
)

func TestEachLineOfNDJSONIsARecord(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.createTopic("logs", 2)
	p := c.startProxy().as("application/x-ndjson; charset=utf-8")

	p.expect("POST /topics/logs", "1\n\n{}{}\n", 422, "line 3")
	p.expect("POST /topics/logs", " \n", 422, "empty")
	p.expect("POST /topics/logs", strings.Repeat("1\n", maxRecords+1), 422, "send fewer")
	p.expect("POST /topics/logs?key=k&header=h:v&partition=1", byteOrderMark+"{\"records\":[]}\r\n\n[1, 2]\n3", 200)

	equal(t, c.values("logs"), `{"records":[]}`, "[1, 2]", "3")
	for _, r := range c.stored("logs") {
		if string(r.Key) != "k" || len(r.Headers) != 1 || r.Partition != 1 {
			t.Errorf("got %+v", r)
		}
	}
}

func TestPartlyRefusedLinesGetAnErrorStatusUnlikeAList(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	c.createTopic("logs", 1, "max.message.bytes=1000")
	p := c.startProxy()

	large := `"` + strings.Repeat("x", 2<<20) + `"`
	p.as("application/x-ndjson").expect("POST /topics/logs", "1\n"+large, 413, `"offset":0`, "record 2 of 2")
	p.as(typeJSONRecords).expect("POST /topics/logs", `{"records":[{"value":2},{"value":`+large+`}]}`, 200, `"offset":1`)
}

func FuzzLines(f *testing.F) {
	mutate.Add(f, 30, []byte("{\"a\":\"\\n\"}\r\n\n[1]\n2"))

	f.Fuzz(func(t *testing.T, body []byte) {
		e, _, _ := parseLines(t.Context(), body, "key=k") // an error comes without records
		for _, r := range e.records {
			if !json.Valid(r.Value) || bytes.ContainsRune(r.Value, '\n') {
				t.Errorf("got %q", r.Value)
			}
		}
	})
}
