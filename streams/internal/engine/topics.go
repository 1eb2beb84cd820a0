package engine

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/streams/internal/task"
)

// topics are the topics that a topology reads or keeps its state in, as the cluster has them.
type topics struct {
	sizes task.Sizes
	ids   map[string][16]byte
	// sourceIDs has the ids that written topics had in the clusters that they were mirrored from.
	sourceIDs map[string][][16]byte
}

// prepareTopics checks that the topology fits the cluster, and creates the internal topics that are missing.
func (in *Instance) prepareTopics(ctx context.Context) (*topics, error) {
	sourceIDs, err := in.awaitPromotion(ctx)
	if err != nil {
		return nil, err
	}

	t := in.o.Topology
	existing, err := in.awaitTopics(ctx, t.SourceTopics())
	if err != nil {
		return nil, err
	}
	external := task.Sizes{}
	for _, name := range t.SourceTopics() {
		if external[name] = existing.sizes[name]; external[name] == 0 {
			return nil, missingTopic(name, "read")
		}
	}
	configs := internalTopicConfigs(t)
	if t.HasPatterns() { // the topics that match come and go, and the state after a repartition topic outlives them
		for name := range configs {
			external[name] = existing.sizes[name]
		}
	}
	sizes, err := t.ResolveSizes(external)
	if err != nil {
		return nil, err
	}
	var missing []string
	for _, name := range slices.Sorted(maps.Keys(configs)) {
		switch have := existing.sizes[name]; {
		case have == 0:
			missing = append(missing, name)
		case have != sizes[name]:
			return nil, fmt.Errorf("internal topic %s has %d partitions, but the topology now needs %d, so keys would lose their state; "+
				"start again from the input with: klamm streams reset %s%s",
				name, have, sizes[name], t.ApplicationID, movedKeysAdvice(t))
		}
	}
	if len(missing) > 0 {
		if err := in.checkOrphans(ctx, existing, configs, missing); err != nil {
			return nil, err
		}
		if err := in.checkMissingChangelogs(ctx, missing); err != nil {
			return nil, err
		}
		if existing, err = in.createTopics(ctx, missing, sizes, configs); err != nil {
			return nil, err
		}
		if t.HasPatterns() { // another instance may have created them first, for other matches
			return in.prepareTopics(ctx)
		}
	}
	found := &topics{sizes, existing.ids, sourceIDs}
	in.board.setTopics(found)
	return found, nil
}

// movedKeysAdvice returns what a reset needs besides, if state relies on the partitions of an input that may have grown.
func movedKeysAdvice(t *task.Topology) string {
	for _, sub := range t.Subtopologies {
		i := slices.IndexFunc(sub.Sources, func(s *task.Source) bool { return !s.Topic.Internal })
		if i >= 0 && len(sub.Stores) > 0 {
			return fmt.Sprintf("; if topic %s has got more partitions, first repartition it before the operators with state, "+
				"because the older records of a key are now in another partition", sub.Sources[i].Topic.Name)
		}
	}
	return ""
}

// A topic that was just created can take a moment to reach every broker, so it is looked for this often before it counts as missing.
const (
	topicLookups     = 10
	topicLookupDelay = 200 * time.Millisecond
)

// awaitTopics is listTopics, but waits a moment if one of the names is missing.
func (in *Instance) awaitTopics(ctx context.Context, names []string) (*topics, error) {
	return in.awaitNamedTopics(ctx, names, nil)
}

// awaitNamedTopics is awaitTopics that lists only some topics, unless listed is nil.
func (in *Instance) awaitNamedTopics(ctx context.Context, names, listed []string) (*topics, error) {
	for lookup := 1; ; lookup++ {
		all, err := in.listTopics(ctx, listed...)
		name := all.firstMissing(names)
		if err != nil || name == "" || lookup == topicLookups {
			return all, err
		}
		if lookup == 1 {
			in.o.Logger.Info("waiting for the cluster", "event", "streams_waiting", "to", "find topic "+name)
		}
		backoff.Sleep(ctx, topicLookupDelay)
	}
}

// source returns a topic for a cursor that ends when partitions are added.
func (t *topics) source(name string) fetch.Topic {
	return fetch.Topic{Name: name, ID: t.ids[name], Partitions: t.sizes[name]}
}

// checkSource returns an error if a source topic is no longer the one that it was. A new session overcomes a change of its size.
func (t *topics) checkSource(name string, now *topics) error {
	id, exists := now.ids[name]
	if exists && id != t.ids[name] && t.ids[name] != [16]byte{} {
		return fmt.Errorf("read topic %s: %w", name, fetch.ErrRecreated)
	}

	if now.sizes[name] != t.sizes[name] {
		return restartError{fmt.Errorf("topic %s has %d partitions now", name, now.sizes[name])}
	}

	return nil
}

// firstMissing returns the first name that is not among the topics, or "".
func (t *topics) firstMissing(names []string) string {
	for _, name := range names {
		if _, exists := t.ids[name]; name != "" && !exists {
			return name
		}
	}
	return ""
}

// listTopics returns the topics that exist and that the user may describe: all of them, or those with some names.
func (in *Instance) listTopics(ctx context.Context, names ...string) (*topics, error) {
	q := newMetadataRequest(names)

	var resp *kmsg.MetadataResponse
	err := in.retry(ctx, "list the topics", func(ctx context.Context) (err error) {
		resp, err = q.RequestWith(ctx, in.admin)
		return err
	})
	if err != nil {
		return topicsOf(&kmsg.MetadataResponse{}), err
	}
	return topicsOf(resp), in.checkIncarnation(resp)
}

// newMetadataRequest asks for the topics with some names, or for all if there are none.
func newMetadataRequest(names []string) *kmsg.MetadataRequest {
	q := kmsg.NewPtrMetadataRequest()
	for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
		q.Topics = append(q.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	return q
}

// topicsOf returns the topics of a response that exist and that the user may describe.
func topicsOf(resp *kmsg.MetadataResponse) *topics {
	absent := []int16{
		kerr.UnknownTopicOrPartition.Code,
		kerr.TopicAuthorizationFailed.Code,
		kerr.InvalidTopicException.Code,
	}

	all := &topics{sizes: task.Sizes{}, ids: map[string][16]byte{}}
	for _, t := range resp.Topics {
		if t.Topic != nil && !slices.Contains(absent, t.ErrorCode) {
			all.sizes[*t.Topic], all.ids[*t.Topic] = int32(len(t.Partitions)), t.TopicID
		}
	}
	return all
}

// internalTopicConfigs returns the configs of each internal topic, which are Java's.
func internalTopicConfigs(t *task.Topology) map[string]map[string]string {
	all := map[string]map[string]string{}
	for _, sub := range t.Subtopologies {
		for _, source := range sub.Sources {
			if source.Topic.Internal { // the application deletes what it has processed
				all[t.TopicName(source.Topic)] = map[string]string{"cleanup.policy": "delete", "retention.ms": "-1", "segment.bytes": "52428800"}
			}
		}
		for _, store := range sub.Stores {
			all[t.Changelog(store)] = map[string]string{"cleanup.policy": "compact"}
			maps.Copy(all[t.Changelog(store)], store.ChangelogConfigs)
		}
	}
	for _, configs := range all {
		configs["message.timestamp.type"] = "CreateTime"
	}
	return all
}

// checkOrphans refuses a topology that needs new internal topics and leaves old ones behind. That is what renamed or renumbered
// state looks like, and the application would go on without it.
func (in *Instance) checkOrphans(ctx context.Context, existing *topics, used map[string]map[string]string, missing []string) error {
	id := in.o.Topology.ApplicationID
	var orphans []string
	for name := range existing.sizes {
		internal := strings.HasPrefix(name, id+"-") && (strings.HasSuffix(name, "-changelog") || strings.HasSuffix(name, "-repartition"))
		if internal && used[name] == nil && !slices.Contains(in.o.Topology.SourceTopics(), name) {
			orphans = append(orphans, name)
		}
	}
	if len(orphans) == 0 {
		return nil
	}
	var groups kadm.ListedGroups
	if err := in.retry(ctx, "list the groups", func(ctx context.Context) (err error) {
		groups, err = kadm.NewClient(in.admin).ListGroups(ctx)
		return err
	}); err != nil {
		return err
	}
	for other := range groups { // such as shop-eu beside shop
		if len(other) > len(id) {
			orphans = slices.DeleteFunc(orphans, func(name string) bool { return strings.HasPrefix(name, other+"-") })
		}
	}
	if _, hasRun := groups[id]; !hasRun || len(orphans) == 0 {
		return nil
	}
	slices.Sort(orphans)
	return fmt.Errorf("the topology no longer fits its state: it needs the new topics %s, and no longer uses %s; give the operators their old "+
		"names with As, delete the old topics if you do not need their state, or start again from the input with: klamm streams reset %s",
		strings.Join(missing, ", "), strings.Join(orphans, ", "), id)
}

const timestampLimitKey = "message.timestamp.after.max.ms"

// createTopics creates topics, which another instance may be doing too, and returns all topics once the cluster lists them.
func (in *Instance) createTopics(ctx context.Context, names []string, sizes task.Sizes, configs map[string]map[string]string) (all *topics, err error) {
	limit := in.internalBatchLimit(ctx)
	for _, name := range names {
		// Records have the times of their events, which a broker must not refuse as too far ahead.
		values := map[string]*string{timestampLimitKey: new(strconv.FormatInt(math.MaxInt64, 10))}
		if limit > defaultBatchBytes {
			values["max.message.bytes"] = new(strconv.Itoa(limit))
		}
		for key, value := range configs[name] {
			values[key] = &value
		}
		if err := in.retry(ctx, "create topic "+name, func(ctx context.Context) error {
			result, err := kadm.NewClient(in.admin).CreateTopic(ctx, sizes[name], in.o.ReplicationFactor, values, name)
			if errors.Is(err, kerr.InvalidConfig) || errors.Is(err, kerr.PolicyViolation) { // Kafka before 3.6 lacks the key
				delete(values, timestampLimitKey)
				result, err = kadm.NewClient(in.admin).CreateTopic(ctx, sizes[name], in.o.ReplicationFactor, values, name)
			}
			if errors.Is(err, kerr.PolicyViolation) {
				return fmt.Errorf("%w (%s)", err, result.ErrMessage) // it names the limit
			}
			if errors.Is(err, kerr.TopicAlreadyExists) {
				return nil
			}
			return err
		}); err != nil {
			return nil, err
		}
	}
	err = in.retry(ctx, "find the new topics", func(ctx context.Context) (err error) {
		if all, err = in.listTopics(ctx); err == nil && slices.ContainsFunc(names, func(name string) bool { return all.sizes[name] == 0 }) {
			return kerr.UnknownTopicOrPartition
		}
		return err
	})
	return all, err
}

// The special timestamps of ListOffsets.
const (
	latest   = -1
	earliest = -2
)

// listOffset returns the start of a partition or its high watermark, which includes open transactions.
func (in *Instance) listOffset(ctx context.Context, topic string, partition int32, timestamp int64) (offset int64, err error) {
	err = in.retry(ctx, "find an offset in topic "+topic, func(ctx context.Context) error {
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Partition, p.Timestamp = partition, timestamp
		q := kmsg.NewPtrListOffsetsRequest()
		q.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
		resp, err := q.RequestWith(ctx, in.admin)
		if err != nil {
			return err
		}
		if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
			return kerr.UnknownTopicOrPartition
		}
		offset = resp.Topics[0].Partitions[0].Offset
		return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
	})
	return offset, err
}
