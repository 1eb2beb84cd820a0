package released

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// scheduler is the property that runs the scheduler beside a node.
const scheduler = "klamm.services=scheduler\n"

// TestTheDelayedRecordsOfEachReleaseStillWait starts the scheduler on a topic in which delivered records lie between
// pending ones. Only its checkpoint tells them apart.
func TestTheDelayedRecordsOfEachReleaseStillWait(t *testing.T) {
	t.Parallel()
	recording{name: "delays", since: "0.5", write: (*program).writeDelays}.each(t, func(p *program) {
		// A scheduler appends old records again, so the list is only stable without one.
		stop := p.start()
		p.expect("pending records", p.pending(), strings.Fields(p.read(contentsFile)))
		p.produce(delayed("third", "x-delay", 0))
		stop(os.Kill)

		p.start(scheduler)
		p.awaitValue("mail", "third")
		p.expect("delivered records", p.values("mail"), []string{"first", "second", "third"})
	})
}

func (p *program) writeDelays(ending os.Signal) {
	stop := p.start(scheduler)
	defer stop(ending)

	p.do("topic create mail -p 1",
		fmt.Sprint("topic create later -c klamm.delay.target=mail -c klamm.delay.max.ms=", 2*decades))
	p.produce(
		delayed("after-decades", "x-delay", decades),
		delayed("first", "x-delay", 0),
		delayed("on-a-distant-day", "x-deliver-at", recordedAt+decades),
		delayed("second", "x-delay", 1))
	p.awaitValue("mail", "second")

	pending := p.pending()
	if len(pending) != 2 {
		p.t.Fatalf("these records are pending: %q", pending)
	}
	p.write(contentsFile, strings.Join(pending, "\n"))
}

func delayed(value, header string, millis int64) *kgo.Record {
	return &kgo.Record{
		Topic:   "later",
		Value:   []byte(value),
		Headers: []kgo.RecordHeader{{Key: header, Value: fmt.Append(nil, millis)}},
	}
}

// pending returns VALUE@DUE for each record that waits.
func (p *program) pending() (records []string) {
	out := p.output("topic", "pending", "later", "-o", "jsonl")
	var topic struct {
		Next []struct {
			Value string
			Due   string `json:"due_time"`
		}
	}
	must(p.t, json.Unmarshal([]byte(out), &topic))

	for _, r := range topic.Next {
		records = append(records, r.Value+"@"+r.Due)
	}

	return records
}
