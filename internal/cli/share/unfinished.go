package share

import (
	"context"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
)

// unfinishedTag is a tagged field of DescribeGroups that only Klamm knows: an empty one in the request asks a broker what share
// groups have not finished in the partitions that it leads, which the response has as JSON.
const unfinishedTag = 0x6b71

// Unfinished is neighbouring records of a partition that were delivered and are not done.
type Unfinished struct {
	Topic      string `json:"topic"`
	Partition  int32  `json:"partition"`
	First      int64  `json:"first_offset"`
	Last       int64  `json:"last_offset"`
	Deliveries int16  `json:"deliveries"`
	Member     string `json:"member"`   // who holds them, or empty
	GivenUp    bool   `json:"given_up"` // they wait until they are on the dead letter topic
	Until      int64  `json:"until"`    // when the lock ends or when they are available again, in ms since 1970; 0 for never
}

// Deliveries is what brokers know about a share group's records.
type Deliveries struct {
	// Known is false if no broker has answered. Apache Kafka does not know the question.
	Known   bool         `json:"-"`
	Records []Unfinished `json:"records"`
	// LetterTopic is the group's dead letter topic, and LetterProblem why it cannot be used, or empty.
	LetterTopic   string `json:"letter_topic"`
	LetterProblem string `json:"letter_problem"`
}

// Ask asks all brokers what a share group has not finished.
func Ask(ctx context.Context, cl *client.Client, name string) (all Deliveries) {
	brokers, err := cl.Admin.ListBrokers(ctx)
	if err != nil {
		return all
	}
	for _, b := range brokers {
		q := kmsg.NewPtrDescribeGroupsRequest()
		q.Groups = []string{name}
		q.UnknownTags.Set(unfinishedTag, nil)
		r, err := q.RequestWith(ctx, cl.Broker(int(b.NodeID)))
		if err != nil || len(r.Groups) != 1 {
			continue
		}
		r.Groups[0].UnknownTags.Each(func(tag uint32, value []byte) {
			var d Deliveries
			if tag != unfinishedTag || json.Unmarshal(value, &d) != nil {
				return
			}
			d.Known, d.Records = true, append(all.Records, d.Records...)
			all = d
		})
	}
	return all
}
