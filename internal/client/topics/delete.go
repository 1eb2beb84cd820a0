package topics

import (
	"context"
	"encoding/binary"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/protocol/tagged"
)

// Doomed says what Delete deletes.
type Doomed struct {
	Names []string
	// IDs identify deleted topics that can still be restored.
	IDs [][16]byte
	// Now frees the space at once, so that the topics cannot be restored.
	Now bool
}

// Deletion is what became of a topic.
type Deletion struct {
	Name    string
	Until   int64 // it can be restored, in ms since 1970; 0 if it cannot
	Failure *failure.Error
}

// Delete deletes topics. The results are in the order of the names, and then of the ids.
func Delete(ctx context.Context, cl *client.Client, d Doomed) ([]Deletion, error) {
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.TimeoutMillis = int32(min(cl.Timeout.Milliseconds(), 15_000))
	req.TopicNames = d.Names
	how := []byte{}
	if d.Now {
		how = []byte("now")
	}
	req.UnknownTags.Set(tagged.Restorable, how)
	for _, name := range d.Names {
		req.Topics = append(req.Topics, kmsg.DeleteTopicsRequestTopic{Topic: &name})
	}
	for _, id := range d.IDs {
		req.Topics = append(req.Topics, kmsg.DeleteTopicsRequestTopic{TopicID: id})
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, failure.Wrap(err, "could not delete the topics")
	}

	byName, byID := positions(d.Names), positions(d.IDs)
	position := func(t kmsg.DeleteTopicsResponseTopic) int {
		if i, ok := byID[t.TopicID]; ok {
			return len(d.Names) + i
		}
		return byName[client.Deref(t.Topic)]
	}
	slices.SortStableFunc(resp.Topics, func(x, y kmsg.DeleteTopicsResponseTopic) int { return position(x) - position(y) })
	return client.Map(resp.Topics, func(t kmsg.DeleteTopicsResponseTopic) Deletion {
		r := Deletion{Name: client.Deref(t.Topic)}
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
			r.Failure = failure.Refusal(err, client.Deref(t.ErrorMessage), "could not delete topic %s", r.Name)
		}
		t.UnknownTags.Each(func(tag uint32, value []byte) {
			if tag == tagged.Restorable && len(value) == 8 {
				r.Until = int64(binary.BigEndian.Uint64(value))
			}
		})
		return r
	}), nil
}

// positions returns where each element of a list comes first.
func positions[T comparable](list []T) map[T]int {
	first := make(map[T]int, len(list))
	for i, element := range slices.Backward(list) {
		first[element] = i
	}
	return first
}
