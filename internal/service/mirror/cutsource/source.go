// Package cutsource gets cuts from the cluster that has a standby's originals.
//
// The brokers only say where all partitions ended at an instant. The groups' offsets and the outcomes of transactions at that
// instant follow from the coordinators' topics, which this package reads up to those ends. So it fetches only what has changed.
package cutsource

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/protocol/cuts"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/service/mirror/layout"
)

// Cut is the part of a cluster that a mirror includes, at one instant.
type Cut struct {
	mirrors.CommonCut
	Topics map[string]Topic
	Groups map[string]*mirrors.CutGroup
}

// Topic is a topic at the instant. Starts and Ends are by partition.
type Topic struct {
	ID           mirrors.TopicID
	Starts, Ends []int64
	// Open is as in mirrors.CutTopic.
	Open map[int32]int64
}

// Source takes the cuts of one cluster. One goroutine may use it.
type Source struct {
	Client *client.Client
	// Includes and IncludesGroup choose the topics and the groups.
	Includes      func(topic string) bool
	IncludesGroup func(group string) bool
	Codecs        *record.Codecs

	latest *cuts.Cut
	logs   coordinatorLogs
}

// Take returns a new cut. It fails if that lacks an included partition.
func (s *Source) Take(ctx context.Context) (*Cut, error) {
	// Share groups come before the instant, so that none begins beyond its partition's end.
	shares, err := s.readShareStarts(ctx)
	if err != nil {
		return nil, err
	}

	at := time.Now().UTC()
	if err := s.ask(ctx); err != nil {
		return nil, err
	}

	all, err := layout.All(ctx, s.Client)
	if err != nil {
		return nil, err
	}

	cut := &Cut{CommonCut: mirrors.CommonCut{At: at}, Topics: map[string]Topic{}}
	for name, t := range all.Topics {
		if t.Internal || !s.Includes(name) {
			continue
		}

		switch bounds, err := s.boundsOf(name, t); {
		case err != nil:
			return nil, err
		case len(bounds.Ends) > 0:
			cut.Topics[name] = bounds
		}
	}

	if err := s.readCoordinators(ctx, all.Client); err != nil {
		return nil, err
	}

	cut.Committing = s.logs.committing()
	cut.Groups = s.logs.groups(cut, s.IncludesGroup)
	addShares(cut, shares)
	return cut, nil
}

// ask replaces latest with a new cut.
func (s *Source) ask(ctx context.Context) error {
	var base uint64
	if s.latest != nil {
		base = s.latest.ID
	}

	request := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	request.UnknownTags.Set(tagged.Cut, cuts.EncodeQuery(base))

	response, err := request.RequestWith(ctx, s.Client)
	if err == nil {
		err = failure.OfCode(response.ErrorCode, response.ErrorMessage)
	}
	if err != nil {
		return err
	}

	var encoded []byte
	response.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == tagged.Cut {
			encoded = value
		}
	})
	if encoded == nil {
		return errors.New("the cluster gives no cuts, because it is not Klamm 0.7 or later")
	}

	cut, err := cuts.Decode(encoded)
	if err == nil {
		cut, err = cut.Whole(s.latest)
	}

	s.latest = cut
	return err
}

// boundsOf returns a topic of the latest cut. It has no partitions if it was created after the instant.
func (s *Source) boundsOf(name string, t layout.Topic) (Topic, error) {
	if t.Err != nil {
		return Topic{}, fmt.Errorf("topic %s cannot be described: %w", name, t.Err)
	}

	topic := Topic{ID: t.ID, Open: map[int32]int64{}}
	for index := int32(0); ; index++ {
		bounds, existed := s.latest.Partitions[cuts.Partition{Topic: t.ID, Index: index}]
		switch {
		case !existed:
			return topic, nil
		case bounds.End == cuts.Unknown:
			return Topic{}, fmt.Errorf("%s/%d has no leader, or a new one", name, index)
		}

		topic.Starts = append(topic.Starts, bounds.Start)
		topic.Ends = append(topic.Ends, bounds.End)
		if bounds.Unstable > 0 {
			topic.Open[index] = bounds.End - bounds.Unstable
		}
	}
}
