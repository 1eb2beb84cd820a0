package fetch

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// newestBroker answers in the highest version that a request allows.
type newestBroker struct{}

func (newestBroker) Request(_ context.Context, q kmsg.Request) (kmsg.Response, error) {
	q.SetVersion(q.MaxVersion())
	return q.ResponseKind(), nil
}

func TestATopicWithoutAnIDIsFetchedByName(t *testing.T) {
	for id, wantNames := range map[[16]byte]bool{{}: true, {1}: false} {
		q := newRequest([]position{newPosition(Topic{Name: "orders", ID: id}, 0, 0)}, limits{})
		resp, err := Send(t.Context(), newestBroker{}, q)
		if err != nil || (resp.Version <= lastVersionWithNames) != wantNames {
			t.Errorf("id %x: got %+v, %v", id, resp, err)
		}
	}
}
