package connect_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	sdk "github.com/klamm/klamm/connect"
)

// queue is a source whose task returns its messages in one batch, and holds them.
type queue struct {
	events   *syncBuffer
	messages []string
}

func (queue) Definition() sdk.Definition { return sdk.Definition{Class: "test.QueueConnector"} }

func (q queue) OpenSource(context.Context, sdk.SourceEnv) (sdk.SourceTask, error) {
	fmt.Fprint(q.events, "open ")
	return &q, nil
}

func (q *queue) Poll(ctx context.Context) (records []sdk.Record, _ error) {
	if q.messages == nil {
		<-ctx.Done()
	}

	for _, m := range q.messages {
		records = append(records, sdk.Record{Topic: "out", Value: m})
	}
	q.messages = nil
	return records, ctx.Err()
}

func (q *queue) Hold() []sdk.Record {
	return []sdk.Record{{SourcePartition: map[string]any{"queue": "q"}, SourceOffset: map[string]any{"held": true}}}
}

func (q *queue) Acknowledge(context.Context) error {
	fmt.Fprint(q.events, "acknowledge ")
	return nil
}

func (q *queue) Close() error {
	fmt.Fprint(q.events, "close ")
	return nil
}

// newQueueCluster has a queue whose second message is too large for its topic.
func newQueueCluster(t *testing.T) (*cluster, queue) {
	var large strings.Builder
	for range 200 {
		large.WriteString(rand.Text())
	}
	q := queue{events: &syncBuffer{}, messages: []string{"first", large.String(), "last"}}

	c := newCluster(t, q)
	limit := map[string]*string{"max.message.bytes": new("1000")}
	if _, err := c.cl.Admin.CreateTopic(t.Context(), 1, 1, limit, "out"); err != nil {
		t.Fatal(err)
	}
	return c, q
}

func TestAHolderStaysOpenUntilItsRecordsAreCopied(t *testing.T) {
	c, q := newQueueCluster(t)
	w := c.start()
	w.put("q", "Queue")
	w.await("GET /connectors/q/status", "FAILED", "MESSAGE_TOO_LARGE")
	w.await("GET /connectors/q/offsets", `"held":true`)

	raised := []kadm.AlterConfig{{Name: "max.message.bytes", Value: new("100000")}}
	if _, err := c.cl.Admin.AlterTopicConfigs(t.Context(), raised, "out"); err != nil {
		t.Fatal(err)
	}
	if got := q.events.await(t, "acknowledge"); got != "open acknowledge " {
		t.Errorf("got %s", got)
	}
	c.consume("out", valueIs(q.messages[1]))
	c.consume("out", valueIs("last"))
}

func TestAFailedHolderIsClosedOnlyWhenItsTaskStops(t *testing.T) {
	c, q := newQueueCluster(t)
	w := c.start()
	w.put("q", "Queue", "value.converter=ByteArrayConverter")
	w.await("GET /connectors/q/status", "FAILED", "VALUE_CONVERTER")
	if got := q.events.String(); got != "open " {
		t.Errorf("got %s", got)
	}

	w.stop()
	if got := q.events.String(); got != "open close " {
		t.Errorf("got %s", got)
	}
}

func TestAHeldRecordThatTheBrokerRefusesCanBeTolerated(t *testing.T) {
	c, q := newQueueCluster(t)
	w := c.start()
	w.put("q", "Queue", "errors.tolerance=all", "errors.log.enable=true")

	q.events.await(t, "open acknowledge")
	c.consume("out", valueIs("first"))
	c.consume("out", valueIs("last"))
	if n := strings.Count(w.log.String(), "connect_record_skipped"); n != 1 {
		t.Errorf("%d records were skipped", n)
	}
}
