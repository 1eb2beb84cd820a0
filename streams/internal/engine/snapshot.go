package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/streams/internal/eventtime"
	"github.com/klamm/klamm/streams/internal/task"
)

// readSnapshot reads what a plan polls: first the groups, and then the ends of the topics.
func (in *Instance) readSnapshot(ctx context.Context, plan *eventtime.Plan) *eventtime.Snapshot {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	admin := kadm.NewClient(in.admin)
	groups, topics := plan.Polled()
	s := &eventtime.Snapshot{Groups: map[string]eventtime.Group{}, Topics: map[string]eventtime.Topic{}}
	for _, name := range groups {
		s.Groups[name] = readGroup(ctx, admin, name)
	}
	if len(topics) == 0 {
		return s
	}

	// ListEndOffsets takes the partitions from the client's cache, which this renews. A list from before the groups were read
	// could lack a new partition whose records are older than the other writers' progress.
	var ends kadm.ListedOffsets
	_, err := in.listTopics(ctx, topics...)
	if err == nil {
		ends, err = admin.ListEndOffsets(ctx, topics...)
	}

	if _, isRefused := errors.AsType[*kadm.AuthError](err); isRefused {
		// The refusal of one topic hides the others.
		for _, name := range topics {
			ends, err = admin.ListEndOffsets(ctx, name)
			s.Topics[name] = endsOf(name, ends, err)
		}
		return s
	}

	for _, name := range topics {
		s.Topics[name] = endsOf(name, ends, err)
	}
	return s
}

// readGroup does not wait for the offsets of an open transaction. Those before them prove less, which is safe.
func readGroup(ctx context.Context, admin *kadm.Client, name string) eventtime.Group {
	fetched, err := admin.FetchOffsets(ctx, name)
	if err = cmp.Or(err, fetched.Error()); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return eventtime.Group{Err: pollError("read the offsets of group "+name, err)}
	}
	return task.GroupOf(fetched)
}

// endsOf returns the ends of one topic in an answer.
func endsOf(name string, all kadm.ListedOffsets, err error) eventtime.Topic {
	ends := make([]int64, len(all[name]))
	for partition := range ends {
		end, found := all[name][int32(partition)]
		if !found {
			end.Err = cmp.Or[error](all[name][-1].Err, kerr.LeaderNotAvailable)
		}

		ends[partition] = end.Offset
		err = cmp.Or(err, end.Err)
	}

	if len(ends) == 0 {
		err = cmp.Or[error](err, kerr.UnknownTopicOrPartition)
	}
	if err != nil {
		return eventtime.Topic{Err: pollError("find the end of topic "+name, err)}
	}
	return eventtime.Topic{Ends: ends}
}

func pollError(action string, err error) error {
	if errors.Is(err, kerr.GroupAuthorizationFailed) || errors.Is(err, kerr.TopicAuthorizationFailed) {
		return fmt.Errorf("%s: %w: %w", action, eventtime.ErrHidden, err)
	}
	return fmt.Errorf("%s: %w", action, err)
}
