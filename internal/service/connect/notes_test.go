package connect_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"

	sdk "github.com/klamm/klamm/connect"
)

// forgetful is a sink task whose target can lose records. It sees that only once.
type forgetful struct {
	sdk.SinkTask
	loses   *atomic.Bool
	note    string
	adopted string
}

func (f *forgetful) Adopt(_ sdk.TopicPartition, next int64, note string) {
	f.note = note
	f.adopted = fmt.Sprintf("%q at offset %d", note, next)
}

func (f *forgetful) Forget(sdk.TopicPartition)      {}
func (f *forgetful) Note(sdk.TopicPartition) string { return f.note }

func (f *forgetful) Verify(context.Context) error {
	if f.note != "" {
		return errors.New("adopted " + f.adopted)
	}
	if f.loses.Swap(false) {
		f.note = "some loss"
		return errors.New("the target has lost records")
	}
	return sdk.Retriable(errors.New("an outage, which is ignored"))
}

func TestTheNoteOfAnIdleSinkOutlastsItsFailure(t *testing.T) {
	var loses atomic.Bool
	wrap := func(task sdk.SinkTask) sdk.SinkTask { return &forgetful{SinkTask: task, loses: &loses} }
	c := newCluster(t, sink{put: recordTo(&syncBuffer{}), wrap: wrap})
	c.produce("in", "=a", "=b")

	w := c.start()
	w.put("s", "Sink", "topics=in")
	w.await("GET /connectors/s/offsets", `"kafka_offset":2`)

	loses.Store(true)
	w.await("GET /connectors/s/status", "FAILED", `adopted \"some loss\" at offset 2`)
}
