package task

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/foundation/panics"
	"github.com/klamm/klamm/internal/kafka/member"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/service/connect/spec"
)

const (
	// commitTimeout limits one commit. The next one repeats it.
	commitTimeout = 10 * time.Second
	// leaveTimeout limits leaving the group after the time for a graceful stop has run out.
	leaveTimeout = 3 * time.Second
	// patternInterval is how soon topics.regex finds a new topic.
	patternInterval = 5 * time.Second
)

type offsets = map[connect.TopicPartition]int64

// sink copies records from a consumer group to a plugin's task.
type sink struct {
	*Task
	stop, work  context.Context
	task        connect.SinkTask
	deadLetters *deadLetters
	fetches     *fetchLimit
	batches     *batchSizer

	mu        sync.Mutex // serializes the loop and the consumer's callbacks, so that the plugin is never called twice at once
	failure   error      // once it is set, the plugin is not called again
	starts    offsets    // the partitions that the task owns, and where the plugin wants to start, or -1
	handled   offsets    // after the last record that was put, dropped or skipped
	stored    offsets    // what may be committed
	committed offsets
	notes     notes // of the committed offsets
	restores  map[connect.TopicPartition]connect.Restore
	// current is the poll that the loop handles. ahead is the next one, if the consumer had it in time.
	current, ahead *poll
	polled         []*kgo.Record
	rejected       []rejection // by the current call of Put

	hasNewStarts bool // stored has an offset from chooseStarts that is not committed yet
	omitsNotes   bool // the cluster has refused a note for its length
}

// rejection is a bad record that is tolerated.
type rejection struct {
	record *kgo.Record
	reason *recordError
}

func (t *Task) runSink(stop, work context.Context, plugin connect.Sink) (err error) {
	s := &sink{Task: t, stop: stop, work: work, starts: offsets{}, handled: offsets{}, stored: offsets{}, committed: offsets{}}
	s.restores = map[connect.TopicPartition]connect.Restore{}
	s.notes = notes{}
	s.current, s.ahead = new(poll), new(poll)
	if s.deadLetters, err = openDeadLetters(stop, t); err != nil {
		return KafkaError(err)
	}
	defer s.deadLetters.close()
	env := connect.SinkEnv{
		Env:         t.env(),
		Reject:      s.reject,
		FindRestore: s.findRestore,
		FindTopic:   s.findTopic,
		Cluster:     cluster{t.Spec},
	}
	err = t.reportIfSlow(errSlowStart, func() (err error) {
		s.task, err = plugin.OpenSink(work, env)
		return err
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.task.Close()) }()

	s.batches = newBatchSizer(s.task, t.Spec.ClientProperties("consumer")["max.poll.records"])
	s.fetches = newFetchLimit(stop, budget.PoolOf(stop), t.FetchBytes)
	defer s.fetches.close()
	cl, err := dial(stop, t.Spec, "consumer", t.ID, append(subscription(t.Spec),
		kgo.ConsumerGroup(t.Spec.Group()),
		kgo.DisableAutoCommit(),
		kgo.BlockRebalanceOnPoll(),
		kgo.WithPools(new(recordPool)),
		kgo.WithDecompressor(s.fetches),
		kgo.WithHooks(s.fetches),
		kgo.KeepControlRecords(), // so that the committed offset passes the marker of the last transaction
		kgo.OnOffsetsFetched(s.readNotes),
		kgo.AdjustFetchOffsetsFn(s.assign),
		kgo.OnPartitionsRevoked(func(_ context.Context, cl *kgo.Client, revoked map[string][]int32) { s.revoke(cl, revoked) }),
		kgo.OnPartitionsLost(func(_ context.Context, _ *kgo.Client, lost map[string][]int32) { s.revoke(nil, lost) }),
		kgo.WithContext(work),
	)...)
	if err != nil {
		return KafkaError(err)
	}
	defer func() {
		cl.CloseAllowingRebalance() // commits, in revoke
		_ = s.guarded(func() error { return context.Canceled })
		if work.Err() != nil {
			t.leaveGroup(cl.Client)
		}
	}()
	t.Observer.Started()
	return s.loop(cl.Client)
}

// leaveGroup removes the member of a consumer that was cut off, for example while it waited for a rebalance. The group would
// otherwise give partitions to that member, and leave them unread until its session expires.
func (t *Task) leaveGroup(closed *kgo.Client) {
	id, _ := closed.GroupMetadata()
	if _, static := t.Spec.ClientProperties("consumer")["group.instance.id"]; id == "" || static {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), leaveTimeout)
	defer cancel()
	err := WithClient(ctx, t.Spec, "consumer", func(cl *client.Client) error {
		return member.Remove(ctx, cl, t.Spec.Group(), id)
	})
	if err != nil {
		t.Logger.Debug("could not leave the group", "error", err)
	}
}

// subscription returns the options that say what a sink reads.
func subscription(c *spec.Connector) []kgo.Opt {
	properties := c.ClientProperties("consumer")
	opts := []kgo.Opt{kgo.ConsumeTopics(c.Config.List("topics")...)}
	if pattern := c.Config.String("topics.regex"); pattern != "" {
		opts = []kgo.Opt{
			kgo.ConsumeTopics(`\A(?:` + pattern + `)\z`), kgo.ConsumeRegex(), kgo.ConsumeExcludeTopics(c.Worker.ConfigTopics()),
		}
	}
	if properties["metadata.max.age.ms"] == "" { // a topic that does not exist yet is found in the same way
		opts = append(opts, kgo.MetadataMaxAge(patternInterval))
	}

	start := kgo.NewOffset().AtStart()
	switch strings.TrimSpace(properties["auto.offset.reset"]) {
	case "latest":
		start = kgo.NewOffset().AtEnd()
	case "none":
		start = kgo.NewOffset().AtCommitted()
	}

	// The consumer must never leave an offset by itself, because only chooseStarts may decide to pass over records.
	return append(opts, kgo.ConsumeStartOffset(start), kgo.ConsumeResetOffset(kgo.NoResetOffset()))
}

func (s *sink) loop(cl *kgo.Client) error {
	flushes := newFlushSchedule()
	verifications := pacer{interval: verifyInterval}
	commits := pacer{interval: s.Spec.Worker.Config.Millis("offset.flush.interval.ms")}
	shareMemory := s.fetchLimiter(cl)
	for s.stop.Err() == nil {
		shareMemory()
		s.poll(cl, flushes.pollTimeout())
		err := s.guarded(func() error {
			// The decoder ends within the lock, so that a rebalance finds the poll ahead at rest.
			decoding, cancel := context.WithCancel(s.work)
			defer cancel()
			defer s.ahead.decoder.Wait()
			defer s.current.reset()

			copyErr := s.copy(cl, func() { s.readAhead(decoding, cl) })
			if err := errors.Join(copyErr, s.fetchError(cl, s.current.fetches), s.fetches.large.check()); err != nil {
				cancel()
				return err
			}
			if len(s.current.records) == 0 && verifications.isDue() {
				if err := verifications.run(s.verify); err != nil {
					return err
				}
			}
			eager, ok := s.task.(connect.EagerCommitter)
			needsCommit := ok && eager.NeedsCommit()
			flushes.observe(len(s.current.records), s.batches.limit)
			if flushes.isDue() || needsCommit {
				if err := flushes.run(s.flush); err != nil {
					return err
				}
			}
			if !commits.isDue() && !needsCommit && !s.hasNewStarts {
				return nil
			}
			return commits.run(func() error { return s.commit(cl) })
		})
		cl.AllowRebalance()
		if err != nil {
			return err
		}
	}
	return nil
}

// guarded calls f with the lock, unless the task has failed. An error of f fails the task.
func (s *sink) guarded(f func() error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failure == nil {
		s.failure = panics.Catch(f)
	}
	return s.failure
}

// fetchError returns an error that the consumer cannot get past by itself.
func (s *sink) fetchError(cl *kgo.Client, fetches kgo.Fetches) error {
	for _, f := range fetches.Errors() {
		if errors.Is(f.Err, context.DeadlineExceeded) || errors.Is(f.Err, context.Canceled) {
			continue
		}
		if errors.Is(f.Err, errPostponed) {
			continue
		}
		if errors.Is(f.Err, kerr.OffsetOutOfRange) {
			return s.offsetGone(f.Topic, f.Partition)
		}
		err := KafkaError(fmt.Errorf("read %s: %w", strings.TrimSpace("from Kafka "+f.Topic), f.Err))
		if !connect.IsRetriable(err) {
			return err
		}
		if errors.Is(f.Err, kerr.UnknownTopicID) {
			if err := s.topicGone(cl, fetches, f.Topic); err != nil {
				return err
			}
		}
		s.Logger.Warn("the consumer had an error, and continues", "event", "connect_consumer_error", "error", err)
	}
	return nil
}

// copy puts the current poll. It puts the records before a bad one too, so that the task stops exactly there. It calls
// beforeLastPut if it has decoded all records.
func (s *sink) copy(cl *kgo.Client, beforeLastPut func()) error {
	polled, batch := s.current.records, s.current.batch[:0]
	var skipped []rejection
	var failure error
	barrier, _ := s.task.(connect.CommitBarrier)
	first := 0 // of the polled records that are not put yet
	for i, in := range polled {
		if in.Attrs.IsControl() {
			continue
		}
		var kept bool
		out := &batch[:len(batch)+1][len(batch)]
		failure = s.retry(s.stop, func() (err error) {
			kept, err = s.current.decode(s.work, s.Spec, i, out)
			return err
		})
		if bad := badRecord(failure); bad != nil {
			if failure = s.tolerate(s.stop, sinkLoss(in), bad); failure == nil {
				skipped = append(skipped, rejection{in, bad})
			}
		} else if failure == nil && !kept {
			s.Observer.Filtered()
		}
		if failure != nil {
			polled = polled[:i]
			break
		}
		if !kept {
			continue
		}

		if barrier != nil && barrier.NeedsCommitBefore(*out) {
			if err := s.put(polled[first:i], batch, skipped); err != nil {
				return err
			}
			if err := s.commitAll(cl); err != nil {
				return err
			}
			first, batch, skipped = i, batch[len(batch):], nil // the next batch begins with out
		}
		batch = batch[:len(batch)+1]
	}

	if failure == nil {
		beforeLastPut()
	}
	if err := s.put(polled[first:], batch, skipped); err != nil {
		return err
	}
	return failure
}

// commitAll flushes and commits what was put. If the commit fails, so does the task: it cannot wait for the next one, and a
// retry could wait for a rebalance that the task itself holds up.
func (s *sink) commitAll(cl *kgo.Client) error {
	if err := s.flush(); err != nil {
		return err
	}
	if err := s.tryCommit(cl); err != nil {
		return KafkaError(fmt.Errorf("commit offsets: %w", err))
	}
	return nil
}

// put hands a batch to the plugin. Only then, and once the dead letters are written, do the polled records count as handled.
func (s *sink) put(polled []*kgo.Record, batch []connect.Record, skipped []rejection) error {
	if len(polled) == 0 {
		return nil
	}

	s.polled, s.rejected = polled, nil
	defer func() { s.polled, s.rejected = nil, nil }()
	if len(batch) > 0 {
		began := time.Now()
		err := s.retry(s.stop, s.watch(func() error {
			s.rejected = nil
			return s.task.Put(s.work, batch)
		}))
		if err != nil {
			return err
		}
		s.batches.observe(len(polled), time.Since(began))
	}
	skipped = append(skipped, s.rejected...)
	if err := s.deadLetters.write(s.work, skipped); err != nil {
		return KafkaError(err)
	}
	for _, r := range skipped {
		s.skipped(sinkPosition(r.record), r.reason, string(r.record.Key), string(r.record.Value))
	}
	for i, r := range polled {
		if i+1 == len(polled) || polled[i+1].Partition != r.Partition || polled[i+1].Topic != r.Topic {
			s.handled[origin(r).TopicPartition] = r.Offset + 1
			s.Observer.UsedTopic(r.Topic)
		}
	}
	if _, buffers := s.task.(connect.Flusher); !buffers {
		maps.Copy(s.stored, s.handled)
	}
	s.Observer.Copied(len(batch) - len(s.rejected))
	return nil
}

// reject is connect.SinkEnv.Reject. It runs within Put, so the lock is held.
func (s *sink) reject(record connect.Record, reason error) error {
	i := slices.IndexFunc(s.polled, func(r *kgo.Record) bool { return origin(r) == record.Origin })
	if i < 0 {
		return fmt.Errorf("the connector rejected a record outside the call of Put that had it: %w", reason)
	}
	if connect.IsRetriable(reason) {
		return reason
	}
	bad := &recordError{stagePut, s.Spec.Plugin.Definition().Class, reason}
	if err := s.tolerate(s.stop, sinkLoss(s.polled[i]), bad); err != nil {
		return err
	}
	if !slices.ContainsFunc(s.rejected, func(r rejection) bool { return r.record == s.polled[i] }) {
		s.rejected = append(s.rejected, rejection{s.polled[i], bad})
	}
	return nil
}

// flush asks a plugin that buffers what may be committed.
func (s *sink) flush() error {
	flusher, buffers := s.task.(connect.Flusher)
	if !buffers {
		return nil
	}
	return s.retry(s.stop, s.watch(func() error {
		stored, err := flusher.Flush(s.work, maps.Clone(s.handled))
		if err != nil {
			return err
		}
		for partition, offset := range stored {
			if handled, ok := s.handled[partition]; ok && offset >= 0 {
				s.stored[partition] = min(offset, handled)
			}
		}
		return nil
	}))
}

// commit returns only errors that the next commit would have too.
func (s *sink) commit(cl *kgo.Client) error {
	err := s.tryCommit(cl)
	if err != nil && connect.IsRetriable(KafkaError(err)) {
		s.Logger.Debug("could not commit offsets", "error", err)
		return nil
	}
	return err
}

// tryCommit commits the offsets that have changed.
func (s *sink) tryCommit(cl *kgo.Client) (err error) {
	current := s.currentNotes()
	changed := map[string]map[int32]kgo.EpochOffset{}
	for p, offset := range s.stored {
		if committed, ok := s.committed[p]; ok && committed == offset && current[p] == s.notes[p] {
			continue
		}
		if changed[p.Topic] == nil {
			changed[p.Topic] = map[int32]kgo.EpochOffset{}
		}
		changed[p.Topic][p.Partition] = kgo.EpochOffset{Epoch: -1, Offset: offset}
	}
	if len(changed) == 0 {
		s.hasNewStarts = false
		return nil
	}
	ctx, cancel := context.WithTimeout(withNotes(s.work, current), commitTimeout)
	defer cancel()
	cl.CommitOffsetsSync(ctx, changed, func(_ *kgo.Client, _ *kmsg.OffsetCommitRequest, resp *kmsg.OffsetCommitResponse, failed error) {
		if err = failed; err != nil {
			return
		}
		for _, topic := range resp.Topics {
			for _, p := range topic.Partitions {
				err = errors.Join(err, kerr.ErrorForCode(p.ErrorCode))
			}
		}
	})
	if errors.Is(err, kerr.OffsetMetadataTooLarge) && !s.omitsNotes {
		s.omitNotes()
		return s.tryCommit(cl)
	}
	if err == nil {
		maps.Copy(s.committed, s.stored)
		maps.Copy(s.notes, current)
		s.hasNewStarts = false
	}
	return err
}

// assign tells the plugin about new partitions, and starts where it says. After an interrupted rebalance, the consumer calls it
// again for the same partitions.
func (s *sink) assign(_ context.Context, fetched map[string]map[int32]kgo.Offset) (map[string]map[int32]kgo.Offset, error) {
	// The loop reports a failure; nothing is put after it.
	_ = s.guarded(func() error {
		var added []connect.TopicPartition
		for topic, partitions := range fetched {
			for partition := range partitions {
				p := connect.TopicPartition{Topic: topic, Partition: partition}
				if _, owned := s.starts[p]; !owned {
					added, s.starts[p] = append(added, p), -1
				}
			}
		}
		slices.SortStableFunc(added, comparePartitions)
		s.adopt(added, fetched)
		if err := s.askStarts(added); err != nil {
			return err
		}
		if err := s.chooseStarts(added, fetched); err != nil {
			return err
		}
		for p, start := range s.starts {
			if _, ok := fetched[p.Topic][p.Partition]; ok && start >= 0 {
				fetched[p.Topic][p.Partition] = kgo.NewOffset().At(start).WithEpoch(-1)
			}
		}
		return nil
	})
	return fetched, nil
}

func (s *sink) askStarts(added []connect.TopicPartition) error {
	owner, ok := s.task.(connect.PartitionOwner)
	if !ok || len(added) == 0 {
		return nil
	}
	return s.retry(s.stop, s.watch(func() error {
		starts, err := owner.Assign(s.work, added)
		for _, p := range added {
			if start, ok := starts[p]; ok && err == nil && start >= 0 {
				s.starts[p], s.stored[p] = start, start
			}
		}
		return err
	}))
}

// revoke commits what the target has, unless cl is nil because the partitions are lost already. After a failure, that is what
// the target had before it.
func (s *sink) revoke(cl *kgo.Client, revoked map[string][]int32) {
	if len(revoked) == 0 {
		return
	}
	if cl != nil {
		_ = s.guarded(s.flush)
	}
	s.mu.Lock()
	s.ahead.drop(revoked)
	if cl != nil {
		_ = s.commit(cl) // the next owner repeats the records
	}
	var owned []connect.TopicPartition
	for topic, partitions := range revoked {
		for _, partition := range partitions {
			p := connect.TopicPartition{Topic: topic, Partition: partition}
			if _, ok := s.starts[p]; ok {
				owned = append(owned, p)
			}
			for _, state := range []offsets{s.starts, s.handled, s.stored, s.committed} {
				delete(state, p)
			}
			s.forget(p)
			delete(s.restores, p) // a restore removes the task from its group
		}
	}
	s.mu.Unlock()
	if owner, ok := s.task.(connect.PartitionOwner); ok && len(owned) > 0 {
		slices.SortStableFunc(owned, comparePartitions)
		_ = s.guarded(func() error { owner.Revoke(owned); return nil })
	}
}

func comparePartitions(a, b connect.TopicPartition) int {
	if a.Topic != b.Topic {
		return strings.Compare(a.Topic, b.Topic)
	}
	return int(a.Partition - b.Partition)
}
