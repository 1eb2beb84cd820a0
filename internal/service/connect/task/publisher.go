package task

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/kafka/errclass"
	"github.com/klamm/klamm/internal/kafka/frontier"
	"github.com/klamm/klamm/internal/kafka/mirrored"
	"github.com/klamm/klamm/internal/kafka/produce"
	"github.com/klamm/klamm/internal/service/connect/store"
)

const (
	// frontierSegmentBytes keeps short what a reader has to read at its start. Compaction never touches the last segment.
	frontierSegmentBytes = "4194304"
	// recoveryTime is how long a restarted task without records keeps the state of its failure, as its status does.
	recoveryTime = 10 * time.Second
	// farewellTimeout limits the wait for the last head of an attempt. Without it, readers notice the missing heartbeats.
	farewellTimeout = 2 * time.Second
	// frontierCheckInterval is how often a task that goes without its frontier looks whether it still has to.
	frontierCheckInterval = time.Minute
	// A new topic is looked up adoptAttempts times, with adoptPause in between.
	adoptAttempts = 50
	adoptPause    = 50 * time.Millisecond
)

// errNoFrontier is wrapped by the reason why a task goes without a frontier.
var errNoFrontier = errors.New("no frontier")

// publisher commits the records of a [connect.Capturer] together with its frontier.
type publisher struct {
	*producer
	draft     *draft
	partition int32 // of the frontier's records
	started   time.Time
	// hasReport is set once the task has reported its frontier.
	hasReport bool
	// mustAnnounce is set while the draft has topics that no commit has named.
	mustAnnounce bool
	// isBroken is set while a transaction is open, and stays set if that fails.
	isBroken bool
}

// report is a result of Poll, as far as the frontier is concerned.
type report struct {
	connect.Frontier
	// polledAt is when Poll was called. Boundary counts the records that are left after conversion.
	polledAt time.Time
	// tables has the topic that each of those records had before transforms.
	tables []string
	// dropped has such topics for the events that transforms have dropped, and skipped for bad records.
	dropped, skipped []string
	// defaulted has such topics for the rows in which a converter has replaced a null.
	defaulted []string
}

// note takes what has become of the next record that has a topic. A nil report ignores it.
func (r *report) note(record *connect.Record, isKept bool, err error) {
	switch {
	case r == nil:
	case err != nil:
		r.skipped = appendOnce(r.skipped, record.Topic)
	case isKept:
		r.tables = append(r.tables, record.Topic)
	case record.Value != nil:
		r.dropped = appendOnce(r.dropped, record.Topic)
	}
}

// noteReplacedNull ignores a deletion, whose old row may have nulls only because the log lacks its values.
func (r *report) noteReplacedNull(record *connect.Record) {
	event, isStruct := record.Value.(*connect.Struct)
	if r == nil || !isStruct {
		return
	}

	if i := event.Schema.FieldIndex("after"); i >= 0 && event.Values[i] != nil {
		r.defaulted = appendOnce(r.defaulted, record.Topic)
	}
}

func appendOnce(names []string, name string) []string {
	if slices.Contains(names, name) {
		return names
	}

	return append(names, name)
}

// hasFrontier reports whether a task should publish a frontier.
func (t *Task) hasFrontier() bool {
	capturer, ok := t.Spec.Plugin.(connect.Capturer)
	return ok && t.Spec.ExactlyOnce && capturer.Captures(t.Spec.Config)
}

// openPublisher returns nil for a task without a frontier. The producer must have fenced the task's predecessors.
func openPublisher(ctx context.Context, p *producer) (*publisher, error) {
	t := p.task
	if !t.hasFrontier() {
		return nil, nil
	}

	pub := &publisher{producer: p, started: time.Now()}
	err := pub.load(ctx)
	if errors.Is(err, errNoFrontier) || errclass.IsPermanent(err) || mirrored.IsError(err) {
		t.Logger.Warn("publishes no frontier, so SQL may show parts of transactions", "event", "connect_frontier_off",
			"topic", frontier.TopicName, "reason", t.Spec.Scrub(err.Error()))
		return nil, nil
	}
	if err != nil {
		return nil, KafkaError(err)
	}

	// An attempt that has failed in the middle of a transaction could not say so.
	if state := t.Session.unpublished; state != "" {
		err = pub.publishState(ctx, state)
	}
	return pub, err
}

func (p *publisher) load(ctx context.Context) error {
	spec := p.task.Spec
	id := frontier.ID{Group: spec.Worker.Config.String("group.id"), Connector: spec.Name, Task: p.task.ID}

	if err := p.task.checkFrontierTopic(ctx); err != nil {
		return err
	}

	topic := p.writer.Topic(frontier.TopicName, max(p.maxBytes, defaultMaxBytes), nil)
	topic.ForbidCreation() // a broker would create it without compaction
	partitions, err := p.writer.Partitions(ctx, topic)
	if err != nil {
		return err
	}
	p.partition = id.Partition(partitions)

	stored, err := frontier.Load(ctx, p.writer.Client(), id)
	if err != nil {
		return err
	}
	p.draft = newDraft(stored)

	return p.adopt(ctx, slices.Sorted(maps.Keys(stored.Topics)))
}

// checkFrontierTopic creates the topic of the frontiers, and returns an error unless the task can use it.
func (t *Task) checkFrontierTopic(ctx context.Context) error {
	if refusal := t.Session.frontierRefusal; refusal != nil {
		return refusal
	}

	return WithClient(ctx, t.Spec, "producer", func(cl *client.Client) error { return t.prepareFrontierTopic(ctx, cl) })
}

func (t *Task) prepareFrontierTopic(ctx context.Context, cl *client.Client) error {
	topic := store.Topic{
		Name:              frontier.TopicName,
		Partitions:        frontier.Partitions,
		ReplicationFactor: t.Spec.Worker.Topic("offset").ReplicationFactor,
		Configs:           map[string]string{"cleanup.policy": "compact", "segment.bytes": frontierSegmentBytes},
	}
	if err := topic.Create(ctx, cl); err != nil {
		return err
	}

	// A refused record would fail the whole transaction, so the rights are checked before.
	details, err := cl.Admin.ListTopics(kadm.WithAuthorizedOps(ctx), topic.Name)
	if err != nil {
		return err
	}
	allowed := details[topic.Name].AuthorizedOperations
	for _, needed := range []kmsg.ACLOperation{kmsg.ACLOperationRead, kmsg.ACLOperationWrite} {
		if len(allowed) > 0 && !slices.Contains(allowed, needed) {
			return fmt.Errorf("the task needs the right %s: %w", needed, kerr.TopicAuthorizationFailed)
		}
	}
	if err := mirrored.Check(ctx, cl, topic.Name); err != nil {
		return err
	}

	// Like the worker's other topics, it needs no right to describe the configuration.
	configs, _ := cl.Admin.DescribeTopicConfigs(ctx, topic.Name)
	for _, resource := range configs {
		for _, c := range resource.Configs {
			if c.Key == "cleanup.policy" && strings.Contains(c.MaybeValue(), "delete") {
				return fmt.Errorf("%w, because the topic deletes old records; set its cleanup.policy to compact", errNoFrontier)
			}
		}
	}

	return nil
}

// adopt passes the ids and the ends of some topics to the draft.
func (p *publisher) adopt(ctx context.Context, topics []string) error {
	if len(topics) == 0 {
		return nil
	}

	request := kmsg.NewPtrMetadataRequest()
	for _, name := range topics {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	response, err := request.RequestWith(ctx, p.writer.Client())
	if err != nil {
		return err
	}

	// A forbidden topic fails the task only if that writes to it.
	ids := map[string][16]byte{}
	for _, t := range response.Topics {
		switch name, err := client.Deref(t.Topic), kerr.ErrorForCode(t.ErrorCode); err {
		case nil:
			ids[name] = t.TopicID
		case kerr.UnknownTopicOrPartition, kerr.TopicAuthorizationFailed, kerr.InvalidTopicException:
		default:
			return fmt.Errorf("topic %s: %w", name, err)
		}
	}

	var ends map[string][]int64
	if len(ids) > 0 {
		if ends, err = frontier.HighWatermarks(ctx, p.writer.Client(), slices.Collect(maps.Keys(ids))); err != nil {
			return err
		}
	}

	for _, name := range topics {
		p.draft.adopt(name, ids[name], ends[name], time.Now())
	}
	return nil
}

// commit commits records, their offsets and the frontier together. Without any, it commits only if that is due.
func (p *publisher) commit(ctx context.Context, batch []kgo.Record, offsets []*kgo.Record, r *report) error {
	if !p.hasReport {
		p.draft.restate(r.Events, r.polledAt)
	}
	p.draft.declare(r.Events)
	if err := p.adoptDeclared(ctx, r); err != nil {
		return KafkaError(err)
	}

	if err := p.prepareTopics(ctx, batch); err != nil {
		return err
	}
	if err := p.announce(ctx, batch, r); err != nil {
		return err
	}

	p.isBroken = true
	err := p.finish(ctx, p.append(ctx, batch, offsets, r))
	p.isBroken = err != nil
	p.hasReport = true
	return p.tolerate(err)
}

// tolerate keeps a problem of the frontiers' topic from failing the task. The next attempt creates the topic again, or goes
// without a frontier.
func (p *publisher) tolerate(err error) error {
	failed, ok := errors.AsType[*produce.WriteError](err)
	if !ok || failed.Topic != frontier.TopicName {
		return err
	}

	// A missing right shows in the check of the topic, which also notices when it is back.
	if errclass.IsPermanent(failed) && !errors.Is(failed, kerr.TopicAuthorizationFailed) {
		p.task.Session.frontierRefusal = failed
	}
	return connect.Retriable(failed)
}

// adoptDeclared gives offsets to the topics that earlier workers have written for a task's tables, so that a snapshot or
// foreign records show in them before the task's first record. Only that record shows where transforms send a table.
func (p *publisher) adoptDeclared(ctx context.Context, r *report) error {
	if p.hasReport || p.task.Spec.Config.String("transforms") != "" {
		return nil
	}

	var unknown []string
	for name, t := range p.draft.Tables {
		if !t.Excluded && p.draft.Topics[name] == nil {
			unknown = append(unknown, name)
		}
	}
	if err := p.adopt(ctx, unknown); err != nil {
		return err
	}

	for _, name := range unknown {
		if p.draft.Topics[name] != nil {
			p.draft.route(name, name, r.polledAt)
			p.mustAnnounce = true
		}
	}
	return nil
}

// announce commits a frontier with the topics that the task is about to write for the first time. A reader who sees their
// records then knows that they may be only a part of a transaction, whichever marker arrives first.
func (p *publisher) announce(ctx context.Context, batch []kgo.Record, r *report) error {
	var unknown []string
	for i, table := range r.tables {
		topic := batch[i].Topic
		if i > 0 && table == r.tables[i-1] && topic == batch[i-1].Topic || p.draft.Tables[table] == nil {
			continue
		}

		p.draft.route(table, topic, r.polledAt)
		if p.draft.Topics[topic] == nil {
			unknown = appendOnce(unknown, topic)
		}
	}
	if unknown == nil && !p.mustAnnounce {
		return nil
	}
	p.mustAnnounce = false

	for _, name := range unknown { // the broker may have to create it
		if _, err := p.writer.Partitions(ctx, p.topic(name)); err != nil {
			return writeError(err)
		}
	}

	// Other brokers may learn of a new topic later.
	err := p.adopt(ctx, unknown)
	isMissing := func(name string) bool { return p.draft.Topics[name] == nil }
	for attempt := 0; (err != nil || slices.ContainsFunc(unknown, isMissing)) && attempt < adoptAttempts; attempt++ {
		client.Sleep(ctx, adoptPause)
		err = p.adopt(ctx, unknown)
	}
	if i := slices.IndexFunc(unknown, isMissing); err == nil && i >= 0 {
		err = fmt.Errorf("topic %s: %w", unknown[i], kerr.UnknownTopicOrPartition)
	}
	if err != nil {
		return KafkaError(err)
	}

	p.draft.State = frontier.Running
	return p.publish(ctx, p.draft.take(time.Now()))
}

// append adds records, their offsets and the frontier to a transaction.
func (p *publisher) append(ctx context.Context, batch []kgo.Record, offsets []*kgo.Record, r *report) error {
	sourceTime := r.Time
	if sourceTime.IsZero() && len(batch) == 0 {
		sourceTime = time.Now()
	}

	// The events are about the whole result, so a transaction that ends earlier must not make them visible.
	isComplete := r.HasBoundary && r.Boundary == len(batch)
	rest := batch
	if r.HasBoundary && !isComplete && r.Boundary > 0 {
		if err := p.appendRecords(ctx, batch[:r.Boundary]); err != nil {
			return err
		}
		rest = batch[r.Boundary:]
	}
	if r.HasBoundary && !isComplete {
		p.draft.advance(r.Time)
	}

	if err := p.appendRecords(ctx, rest); err != nil {
		return err
	}
	p.applyEvents(r)
	if isComplete {
		p.draft.advance(sourceTime)
	}

	isDue := p.updateState(len(offsets) > 0) || len(r.Events) > 0 ||
		time.Since(time.UnixMicro(p.draft.WrittenAt)).Abs() >= frontier.HeartbeatInterval*4/5
	if !isDue && !p.draft.hasChanges() && len(batch)+len(offsets) == 0 {
		return nil
	}

	p.appendFrontier(ctx, p.draft.take(time.Now()))
	return p.produce(ctx, nil, offsets)
}

// appendRecords waits for the offsets of some records, and passes them to the draft.
func (p *publisher) appendRecords(ctx context.Context, records []kgo.Record) error {
	if err := p.produce(ctx, records, nil); err != nil {
		return err
	}

	seen := map[string]bool{}
	for i := range records {
		name := records[i].Topic
		if i > 0 && name == records[i-1].Topic || seen[name] || p.draft.Topics[name] == nil {
			continue
		}

		seen[name] = true
		p.draft.wrote(name, p.writer.Ends(p.topic(name)))
	}
	return nil
}

func (p *publisher) applyEvents(r *report) {
	// A copy may both begin and end in one result, and a dropped event has to count in between.
	for _, e := range r.Events {
		if e.Kind == connect.TableReplaced && slices.Contains(r.dropped, e.Table.Topic) {
			p.draft.drop(e.Table.Topic)
		}
		p.draft.apply(e)
	}

	for _, table := range r.dropped {
		if p.draft.Tables[table] != nil {
			p.draft.drop(table)
		}
	}
	for _, table := range r.skipped {
		if p.draft.Tables[table] != nil {
			p.draft.differ(table, time.Now(), "the connector has skipped a bad record, as errors.tolerance allows")
		}
	}
	for _, table := range r.defaulted {
		if p.draft.Tables[table] != nil {
			p.draft.differ(table, time.Now(), "the connector's converter replaces nulls with their columns' defaults, "+
				"until you set what the task's status names")
		}
	}
}

// updateState reports whether the state has changed. A task that keeps failing at one record must not look healthy in between.
func (p *publisher) updateState(hasWorked bool) bool {
	old := p.draft.State
	if old != frontier.Failed || hasWorked || time.Since(p.started) > recoveryTime {
		p.draft.State = frontier.Running
	}

	return p.draft.State != old
}

// close tells the readers why an attempt has ended.
func (p *publisher) close(stop, work context.Context, cause error) {
	state := frontier.Failed
	switch {
	case stop.Err() != nil:
		state = frontier.Stopped
	case connect.IsRetriable(cause):
		state = frontier.Waiting
	}

	// A new producer could write it too, but would fence the task's successor.
	p.task.Session.unpublished = state
	if !p.isBroken {
		ctx, cancel := context.WithTimeout(work, farewellTimeout)
		defer cancel()

		_ = p.publishState(ctx, state)
	}
}

// publishState commits only the head, and leaves out what the draft has from an uncommitted result.
func (p *publisher) publishState(ctx context.Context, state frontier.State) error {
	if p.draft.State == "" { // no reader knows this frontier
		return nil
	}

	p.draft.State = state
	p.draft.WrittenAt = time.Now().UnixMicro()
	err := p.publish(ctx, p.draft.Records(nil, nil))
	if err == nil {
		p.task.Session.unpublished = ""
	}
	return err
}

// publish commits records of the frontier by themselves.
func (p *publisher) publish(ctx context.Context, records []*kgo.Record) error {
	p.appendFrontier(ctx, records)
	err := p.finish(ctx, p.produce(ctx, nil, nil))
	p.isBroken = err != nil

	return p.tolerate(err)
}

func (p *publisher) appendFrontier(ctx context.Context, records []*kgo.Record) {
	for _, r := range records {
		r.Partition = p.partition
		p.writer.Append(ctx, p.topic(r.Topic), r)
	}
}
