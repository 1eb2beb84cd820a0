package records

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestARetriedBatchIsExplainedWithTheBrokersMessage(t *testing.T) {
	r := new(refusals)
	tap := &responseTap{first: &r.rejected, last: &r.message}
	response := kmsg.ProduceResponse{Version: 8, Topics: []kmsg.ProduceResponseTopic{{Partitions: []kmsg.ProduceResponseTopicPartition{
		{ErrorCode: kerr.RequestTimedOut.Code, ErrorMessage: new("the schema registry is unavailable")},
	}}}}
	tap.inspect(response.AppendTo(make([]byte, 4)), response.Version)
	for err, want := range map[*kerr.Error]string{
		kerr.RequestTimedOut:   "REQUEST_TIMED_OUT: the schema registry is unavailable",
		kerr.NotEnoughReplicas: kerr.NotEnoughReplicas.Error(),
	} {
		r.Log(kgo.LogLevelDebug, "produced", "to", "t[0{retrying@0,1("+err.Error()+")}]")
		if got := r.why(""); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
