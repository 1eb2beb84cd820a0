package restproxy

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/process/budget"
)

const (
	// joinTime is how long after a subscription requests wait for the first assignment.
	joinTime = 15 * time.Second
	// heartbeatInterval bounds how long a member takes to notice a rebalance.
	heartbeatInterval = time.Second
	// leaveTimeout is how long a member tries to tell its group that it leaves.
	leaveTimeout = 5 * time.Second
)

// subscription is the topics of a consumer instance. One of its fields is set.
type subscription struct {
	topics  []string
	pattern *regexp.Regexp
}

// startOffsets are where the library would begin to fetch, by topic and partition.
type startOffsets = map[string]map[int32]kgo.Offset

// groupConsumer reads the partitions that a consumer group or its client has assigned, and commits offsets for the group. One
// goroutine at a time may use it.
type groupConsumer struct {
	*feed
	settings consumerSettings
	client   *client.Client
	// starts has where partitions without a committed offset begin. Partitions that it lacks are newer, and begin at 0.
	starts positions
	// committed has the int64 that is stored for a kadm.Partition. Committing it again would erase its metadata.
	committed sync.Map

	// The rest is for a subscription.
	member     *client.Client
	disconnect context.CancelFunc
	joined     context.Context
	endJoin    context.CancelFunc
	watching   sync.WaitGroup
}

// newGroupConsumer returns a consumer without partitions. The caller must close it.
func newGroupConsumer(ctx context.Context, config *client.Config, memory *budget.Pool,
	s consumerSettings) (*groupConsumer, error) {
	cl, err := config.Connect(ctx)
	if err != nil {
		return nil, err
	}
	return &groupConsumer{feed: newFeed(cl, memory, s.readCommitted), settings: s, client: cl}, nil
}

// assign gives the consumer partitions without joining the group.
func (c *groupConsumer) assign(ctx context.Context, partitions []kadm.Partition) error {
	var names []string
	for _, p := range partitions {
		names = append(names, p.Topic)
	}
	names = slices.Compact(slices.Sorted(slices.Values(names)))

	topics, err := records.LookUp(ctx, c.client, names)
	if err != nil {
		return err
	}
	if err := c.findStarts(ctx, names); err != nil {
		return err
	}
	stored, err := c.client.Admin.FetchOffsets(ctx, c.settings.group)
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return failure.Wrap(err, "could not read the offsets of group %s", c.settings.group)
	}

	offsets := positions{}
	for _, p := range partitions {
		if err := checkPartition(topics[p.Topic], p.Partition); err != nil {
			return err
		}

		offsets[p] = c.starts[p]
		if o, ok := stored.Lookup(p.Topic, p.Partition); ok && o.Err != nil {
			return failure.Wrap(o.Err, "could not read the offsets of group %s", c.settings.group)
		} else if ok && o.At >= 0 {
			offsets[p] = o.At
			c.committed.Store(p, o.At)
		}
	}

	c.add(offsets)
	return nil
}

// subscribe joins the group. The member fetches nothing: it passes its assignment to the feed.
func (c *groupConsumer) subscribe(ctx context.Context, s subscription) error {
	existing, err := s.existingTopics(ctx, c.client)
	if err != nil {
		return err
	}
	// Offsets from the time of the subscription make "latest" include what is produced while the group forms.
	if err := c.findStarts(ctx, existing); err != nil {
		return err
	}

	c.joined, c.endJoin = context.WithTimeout(context.Background(), joinTime)
	if len(existing) == 0 { // the library joins once there is a topic
		c.endJoin()
	}

	connected, disconnect := context.WithCancel(context.Background())
	c.disconnect = disconnect
	opts := []kgo.Opt{
		kgo.WithContext(connected),
		kgo.ConsumerGroup(c.settings.group),
		kgo.ConsumeTopics(s.topics...),
		kgo.Balancers(c.balancers()...),
		kgo.DisableAutoCommit(),
		kgo.HeartbeatInterval(heartbeatInterval),
		kgo.MetadataMaxAge(metadataAge),
		kgo.OnPartitionsAssigned(c.assigned),
		kgo.AdjustFetchOffsetsFn(c.takeOver),
		kgo.OnPartitionsRevoked(c.revoked),
		kgo.OnPartitionsLost(c.revoked),
	}
	if s.pattern != nil {
		opts = append(opts, kgo.ConsumeRegex(), kgo.ConsumeTopics(s.pattern.String()))
	}
	if c.member, err = c.client.Config.Connect(ctx, opts...); err != nil {
		return err
	}

	c.watching.Go(func() { c.watchMember(connected) })
	return nil
}

// balancers returns the configured assignors, and then other clients' defaults: a group needs one that all members have.
func (c *groupConsumer) balancers() []kgo.GroupBalancer {
	configured, _ := c.client.OptValue(kgo.Balancers).([]kgo.GroupBalancer)
	all := slices.Clone(configured)

	for _, other := range []kgo.GroupBalancer{kgo.RangeBalancer(), kgo.RoundRobinBalancer(), kgo.StickyBalancer()} {
		isSame := func(b kgo.GroupBalancer) bool { return b.ProtocolName() == other.ProtocolName() }
		if !slices.ContainsFunc(all, isSame) {
			all = append(all, other)
		}
	}
	return all
}

// existingTopics returns the subscribed topics that exist. It fails for a topic that the user may not describe.
func (s subscription) existingTopics(ctx context.Context, cl *client.Client) (names []string, err error) {
	topics, err := cl.Admin.ListTopicsWithInternal(ctx, s.topics...)
	if err != nil {
		return nil, failure.Wrap(err, "could not look up the topics")
	}

	for name, topic := range topics {
		switch {
		case s.pattern != nil && (topic.IsInternal || !s.pattern.MatchString(name)):
		case errors.Is(topic.Err, kerr.UnknownTopicOrPartition):
		case topic.Err != nil:
			return nil, within(topic.Err, "topic %s", name)
		default:
			names = append(names, name)
		}
	}
	return names, nil
}

func (c *groupConsumer) findStarts(ctx context.Context, topics []string) error {
	c.starts = positions{}
	if len(topics) == 0 {
		return nil
	}

	spans, err := records.Resolve(ctx, c.client, topics, nil, records.Whole(), c.settings.readCommitted)
	for _, span := range spans {
		p := kadm.Partition{Topic: span.Topic, Partition: span.Partition}
		c.starts[p] = span.Next
		if c.settings.earliest {
			c.starts[p] = span.First
		}
	}
	return err
}

func (c *groupConsumer) assigned(_ context.Context, _ *kgo.Client, added map[string][]int32) {
	if len(added) == 0 { // otherwise takeOver follows
		c.endJoin()
	}
}

// takeOver starts the feed on new partitions, and leaves none for the member to fetch.
func (c *groupConsumer) takeOver(_ context.Context, stored startOffsets) (startOffsets, error) {
	offsets := positions{}
	for topic, partitions := range stored {
		for index, offset := range partitions {
			p := kadm.Partition{Topic: topic, Partition: index}
			offsets[p] = offset.EpochOffset().Offset
			c.committed.Store(p, offsets[p])
			if offsets[p] < 0 {
				offsets[p] = c.starts[p]
			}
		}
	}

	c.add(offsets)
	c.endJoin()
	return startOffsets{}, nil
}

func (c *groupConsumer) revoked(_ context.Context, _ *kgo.Client, topics map[string][]int32) {
	var partitions []kadm.Partition
	for topic, indexes := range topics {
		for _, index := range indexes {
			partitions = append(partitions, kadm.Partition{Topic: topic, Partition: index})
		}
	}
	c.remove(partitions)
}

// watchMember passes the errors of the group to the client, except those that joining again cures.
func (c *groupConsumer) watchMember(ctx context.Context) {
	for ctx.Err() == nil {
		c.member.PollFetches(ctx).EachError(func(_ string, _ int32, err error) {
			if errors.As(err, new(*kerr.Error)) && !kerr.IsRetriable(err) && !isRebalance(err) {
				c.fail(within(err, "could not join group %s", c.settings.group))
				c.endJoin()
			}
		})
	}
}

func isRebalance(err error) bool {
	return errors.Is(err, kerr.RebalanceInProgress) || errors.Is(err, kerr.IllegalGeneration) || errors.Is(err,
		kerr.UnknownMemberID)
}

// awaitJoin keeps the first requests after a subscription from finding no partitions.
func (c *groupConsumer) awaitJoin(ctx context.Context) {
	if c.member == nil {
		return
	}

	select {
	case <-c.joined.Done():
	case <-ctx.Done():
	}
}

// autoCommit commits the positions that have changed, if the settings ask for that. A rebalance is no error: the records are
// then committed later, or delivered again.
func (c *groupConsumer) autoCommit(ctx context.Context) error {
	if !c.settings.autoCommit {
		return nil
	}

	changed := c.position()
	maps.DeleteFunc(changed, func(p kadm.Partition, offset int64) bool {
		last, ok := c.committed.Load(p)
		return ok && last == offset
	})
	if err := c.commit(ctx, changed, nil); !isRebalance(err) {
		return c.commitProblem(err)
	}
	return nil
}

// commit returns the error of the library.
func (c *groupConsumer) commit(ctx context.Context, offsets positions, metadata commitMetadata) error {
	if len(offsets) == 0 {
		return nil
	}

	var all kadm.Offsets
	for p, offset := range offsets {
		all.Add(kadm.Offset{Topic: p.Topic, Partition: p.Partition, At: offset, LeaderEpoch: -1, Metadata: metadata[p]})
	}

	var err error
	if c.member == nil {
		err = c.client.Admin.CommitAllOffsets(ctx, c.settings.group, all)
	} else {
		err = commitAsMember(ctx, c.member, all)
	}
	if err != nil {
		return err
	}

	for p, offset := range offsets {
		c.committed.Store(p, offset)
	}
	return nil
}

func commitAsMember(ctx context.Context, member *client.Client, all kadm.Offsets) (err error) {
	offsets := map[string]map[int32]kgo.EpochOffset{}
	all.Each(func(o kadm.Offset) {
		if offsets[o.Topic] == nil {
			offsets[o.Topic] = map[int32]kgo.EpochOffset{}
		}
		offsets[o.Topic][o.Partition] = kgo.EpochOffset{Epoch: -1, Offset: o.At}
	})

	// The library would store the member's id as the metadata.
	ctx = kgo.PreCommitFnContext(ctx, func(r *kmsg.OffsetCommitRequest) error {
		for _, topic := range r.Topics {
			for i, partition := range topic.Partitions {
				topic.Partitions[i].Metadata = new(all[topic.Topic][partition.Partition].Metadata)
			}
		}
		return nil
	})

	member.CommitOffsetsSync(ctx, offsets,
		func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, r *kmsg.OffsetCommitResponse, failed error) {
			err = failed
			if failed != nil {
				return
			}
			for _, topic := range r.Topics {
				for _, partition := range topic.Partitions {
					err = cmp.Or(err, kerr.ErrorForCode(partition.ErrorCode))
				}
			}
		})
	return err
}

func (c *groupConsumer) commitProblem(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, kerr.OffsetMetadataTooLarge):
		return invalid("could not commit an offset whose metadata exceeds offset.metadata.max.bytes; shorten it")
	case isRebalance(err) && c.member == nil:
		return refuse(codeIllegalState, "could not commit, because group %s has members; subscribe, or use another group",
			c.settings.group)
	case isRebalance(err):
		return refuse(codeIllegalState, "could not commit, because group %s is rebalancing; poll, and commit again",
			c.settings.group)
	}
	return within(err, "could not commit for group %s", c.settings.group)
}

// close leaves the group, and commits nothing.
func (c *groupConsumer) close() {
	if c.member != nil {
		leave(c.member, c.disconnect)
		c.watching.Wait()
	}
	if c.endJoin != nil {
		c.endJoin()
		c.disconnect()
	}

	c.feed.close()
	c.client.Close()
}

// leave closes the client of a member. disconnect ends the client's context, without which Close waits long for absent brokers.
func leave(member *client.Client, disconnect context.CancelFunc) {
	ctx, cancel := context.WithTimeout(context.Background(), leaveTimeout)
	defer cancel()

	_ = member.LeaveGroupContext(ctx) // otherwise its session expires
	disconnect()
	member.Close()
}
