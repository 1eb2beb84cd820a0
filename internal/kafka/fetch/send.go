package fetch

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// lastVersionWithNames is the last version of Fetch that names its topics. Later ones have only their ids.
const lastVersionWithNames = 12

// Send sends a request whose topics have names and ids. It asks by name if one has no id, as in a recent Kafka whose
// inter.broker.protocol.version is below 2.8.
func Send(ctx context.Context, broker kmsg.Requestor, q *kmsg.FetchRequest) (*kmsg.FetchResponse, error) {
	if !slices.ContainsFunc(q.Topics, func(t kmsg.FetchRequestTopic) bool { return t.TopicID == [16]byte{} }) {
		return q.RequestWith(ctx, broker)
	}

	answer, err := broker.Request(ctx, byName{q})
	resp, _ := answer.(*kmsg.FetchResponse)
	return resp, err
}

// byName limits the version of a request. It is a kmsg.TimeoutRequest, so that the library still allows for the broker's wait.
type byName struct{ *kmsg.FetchRequest }

func (q byName) MaxVersion() int16       { return lastVersionWithNames }
func (q byName) Timeout() int32          { return q.MaxWaitMillis }
func (q byName) SetTimeout(millis int32) { q.MaxWaitMillis = millis }
