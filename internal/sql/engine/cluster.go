package engine

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/erasures"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/keys"
	"github.com/klamm/klamm/internal/client/records"
	topicadmin "github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/sqlstate"
)

// ErrForbidden is wrapped by the error for something that the user's ACLs do not allow.
var ErrForbidden = sqlstate.InsufficientPrivilege.Errorf("the ACLs do not allow it")

// ErrNoTopic is the error for a topic that does not exist.
var ErrNoTopic = errors.New("the topic does not exist")

// Topic describes a topic.
type Topic struct {
	ID         [16]byte
	Partitions int32
	Replicas   int16
	// Allowed are the operations that the user may do on it.
	Allowed []kmsg.ACLOperation
}

// Cluster is a Kafka cluster as one user sees it. It is safe for concurrent use.
type Cluster interface {
	// Topics returns the names of the topics that the user may describe.
	Topics(ctx context.Context) ([]string, error)
	// Topic describes a topic, or returns ErrNoTopic.
	Topic(ctx context.Context, name string) (Topic, error)
	// Allows reports whether the user may do an operation on a topic, which need not exist.
	Allows(ctx context.Context, op auth.Operation, topic string) (bool, error)
	// MayWriteAnyTopic reports whether the user may write at least one topic.
	MayWriteAnyTopic(ctx context.Context) (bool, error)
	// ForListing returns a context in which Topic asks for the user's rights first. The user has not named the topics of a
	// listing, so the audit log must not show them as attempts.
	ForListing(ctx context.Context) context.Context
	// TopicConfig returns the value of a topic's key, or "" if the user cannot read it. isOwn is false for a default.
	TopicConfig(ctx context.Context, name, key string) (value string, isOwn bool)
	// DefaultConfig returns the value that a key would have in a new topic, or "" if the user cannot find that out.
	DefaultConfig(ctx context.Context, name, key string) string
	// CreateTopic creates a topic, and waits until Topic finds it. One that exists is no error.
	CreateTopic(ctx context.Context, name string, spec plan.TopicSpec) error
	// DeleteTopic deletes a topic. One that does not exist is no error.
	DeleteTopic(ctx context.Context, name string) error
	// Spans returns the committed records within some bounds, for each partition that the bounds include.
	Spans(ctx context.Context, topic string, b exec.Bounds) ([]records.Span, error)
	// Cut returns the committed records of all partitions of some topics, as of one moment; see records.ResolveCut.
	Cut(ctx context.Context, topics []string) ([]records.Span, error)
	// Read passes the committed records of spans to each, until that returns an error, which Read returns. If a
	// deletion overtakes it, its error wraps a *records.DeletedError.
	Read(ctx context.Context, spans []records.Span, each func(*kgo.Record) error) error
	// ReadWithMarkers is Read that also passes the records that end transactions, so that each can tell how far it has come.
	ReadWithMarkers(ctx context.Context, spans []records.Span, each func(*kgo.Record) error) error
	// HasErased is an exec.ErasureCheck.
	HasErased(ctx context.Context, topic string, w *erasures.Watch) (bool, error)
	// FindKeys is an exec.KeyFinder.
	FindKeys(ctx context.Context, spans []records.Span, asked []keys.Key) ([]keys.Result, error)
	// IsCompacted reports whether compaction has removed records of a span.
	IsCompacted(ctx context.Context, span records.Span) (bool, error)
	// ReadBatches is Read as exec.Topics describes it.
	ReadBatches(ctx context.Context, spans []records.Span, each func([]*kgo.Record) error) error
	// Produce writes records, and waits until they are acknowledged.
	Produce(ctx context.Context, rs ...*kgo.Record) error
	// ProduceToPartitions is Produce for records that name their partitions. Those with a negative one go to any.
	ProduceToPartitions(ctx context.Context, rs ...*kgo.Record) error
	// ProduceAtomically is ProduceToPartitions in one transaction with a transactional id that nobody else uses. When it
	// returns, readers see all records or none.
	ProduceAtomically(ctx context.Context, id string, rs ...*kgo.Record) error
	// Registry returns the schema registry, or nil.
	Registry() format.Registry
}

// NewCluster returns the cluster behind a client. registry may be nil.
func NewCluster(c *client.Client, registry format.Registry) Cluster { return remote{c, registry} }

type remote struct {
	client   *client.Client
	registry format.Registry
}

func isForbidden(err error) bool {
	return errors.Is(err, ErrForbidden) || errors.Is(err, kerr.TopicAuthorizationFailed) || errors.Is(err, kerr.ClusterAuthorizationFailed) ||
		err != nil && failure.From(err).Code == failure.CodeAuth
}

// explain says what was tried, and marks a refusal as ErrForbidden.
func explain(err error, verb, topic string) error {
	switch {
	case err == nil:
		return nil
	case isForbidden(err):
		return fmt.Errorf("you may not %s topic %s: %w; ask for the right to %[1]s it", verb, topic, ErrForbidden)
	case failure.Message(err) != "": // it names the limit of a team, for example
		return fmt.Errorf("%s topic %s: %w (%s)", verb, topic, err, failure.Message(err))
	}
	return fmt.Errorf("%s topic %s: %w", verb, topic, err)
}

// Registry implements Cluster.
func (r remote) Registry() format.Registry { return r.registry }

// Topics implements Cluster.
func (r remote) Topics(ctx context.Context) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, r.client.Timeout)
	defer cancel()
	resp, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, r.client)
	if err != nil {
		return nil, fmt.Errorf("list the topics: %w", err)
	}
	names := client.Map(resp.Topics, func(t kmsg.MetadataResponseTopic) string { return client.Deref(t.Topic) })
	slices.Sort(names)
	return names, nil
}

// Allows implements Cluster.
func (r remote) Allows(ctx context.Context, op auth.Operation, topic string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, r.client.Timeout)
	defer cancel()

	lacks, err := acls.Lacks(ctx, r.client, auth.Right{Operation: op, Resource: auth.Topic, Name: topic})
	return err == nil && !lacks, err
}

// MayWriteAnyTopic implements Cluster.
func (r remote) MayWriteAnyTopic(ctx context.Context) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, r.client.Timeout)
	defer cancel()

	return acls.MayWriteAnyTopic(ctx, r.client)
}

// ForListing implements Cluster.
func (r remote) ForListing(ctx context.Context) context.Context {
	return client.WithRightsCheck(ctx, acls.RightsCheck(r.client))
}

// Topic implements Cluster.
func (r remote) Topic(ctx context.Context, name string) (Topic, error) {
	ctx, cancel := context.WithTimeout(ctx, r.client.Timeout)
	defer cancel()

	if err := client.Forbidden(ctx, auth.Describe, auth.Topic, name); err != nil {
		return Topic{}, explain(err, "describe", name)
	}

	req := kmsg.NewPtrMetadataRequest()
	req.Topics, req.IncludeTopicAuthorizedOperations = []kmsg.MetadataRequestTopic{{Topic: &name}}, true
	resp, err := req.RequestWith(ctx, r.client)
	if err == nil && len(resp.Topics) != 1 {
		err = errors.New("the broker has not answered for it")
	}
	if err != nil {
		return Topic{}, explain(err, "describe", name)
	}
	t := resp.Topics[0]
	switch err := kerr.ErrorForCode(t.ErrorCode); {
	case errors.Is(err, kerr.UnknownTopicOrPartition) || errors.Is(err, kerr.InvalidTopicException) || err == nil && len(t.Partitions) == 0:
		return Topic{}, ErrNoTopic
	case err != nil:
		return Topic{}, explain(err, "describe", name)
	}
	return Topic{t.TopicID, int32(len(t.Partitions)), int16(len(t.Partitions[0].Replicas)), kadm.DecodeACLOperations(t.AuthorizedOperations)}, nil
}

// CreateTopic implements Cluster.
func (r remote) CreateTopic(ctx context.Context, name string, spec plan.TopicSpec) error {
	ctx, cancel := context.WithTimeout(ctx, r.client.Timeout)
	defer cancel()
	configs := map[string]*string{}
	for key, value := range spec.Configs {
		configs[key] = &value
	}
	if spec.Replicas == 0 {
		spec.Replicas = -1
	}
	created, err := r.client.Admin.CreateTopic(ctx, spec.Partitions, spec.Replicas, configs, name)
	if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		return explain(failure.WithMessage(err, created.ErrMessage), "create", name)
	}

	// Brokers learn of a topic one by one, after its creation has succeeded, and the next request may go to any of them.
	topicadmin.SettleEverywhere(ctx, r.client, map[string]int{name: 1})
	for {
		if _, err := r.Topic(ctx, name); !errors.Is(err, ErrNoTopic) || !client.Sleep(ctx, records.FetchWait/10) {
			return err
		}
	}
}

// DeleteTopic implements Cluster.
func (r remote) DeleteTopic(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, r.client.Timeout)
	defer cancel()
	if _, err := r.client.Admin.DeleteTopic(ctx, name); !errors.Is(err, kerr.UnknownTopicOrPartition) {
		return explain(err, "delete", name)
	}
	return nil
}

// Spans implements Cluster.
func (r remote) Spans(ctx context.Context, topic string, b exec.Bounds) ([]records.Span, error) {
	within := records.Whole()
	if b.Times.First > 0 {
		within.From = records.AtTime(b.Times.First)
	}
	// Producers may set any time, so only the broker's own times say that no later record is earlier.
	if b.Times.Last >= 0 && b.Times.Last < math.MaxInt64 && r.hasBrokerTimes(ctx, topic) {
		within.To = new(records.AtTime(b.Times.Last + 1))
	}
	spans, err := records.Resolve(ctx, r.client, []string{topic}, nil, within, true)
	return b.Clip(spans), explain(err, "read", topic)
}

// Cut implements Cluster.
func (r remote) Cut(ctx context.Context, topics []string) ([]records.Span, error) {
	spans, err := records.ResolveCut(ctx, r.client, topics)
	return spans, explain(err, "read", strings.Join(topics, " or "))
}

func (r remote) hasBrokerTimes(ctx context.Context, topic string) bool {
	value, _ := r.TopicConfig(ctx, topic, "message.timestamp.type")
	return strings.EqualFold(value, "LogAppendTime")
}

// TopicConfig implements Cluster.
func (r remote) TopicConfig(ctx context.Context, name, key string) (value string, isOwn bool) {
	ctx, cancel := context.WithTimeout(ctx, r.client.Timeout)
	defer cancel()

	described, err := r.client.Admin.DescribeTopicConfigs(ctx, name)
	if err != nil || len(described) != 1 {
		return "", false
	}

	for _, c := range described[0].Configs {
		if c.Key == key {
			return c.MaybeValue(), c.Source == kmsg.ConfigSourceDynamicTopicConfig
		}
	}
	return "", false
}

// DefaultConfig implements Cluster. Unlike describing a broker, a dry run needs no right on the cluster.
func (r remote) DefaultConfig(ctx context.Context, name, key string) string {
	ctx, cancel := context.WithTimeout(ctx, r.client.Timeout)
	defer cancel()

	created, _ := r.client.Admin.ValidateCreateTopics(ctx, 1, -1, nil, name)
	return client.Deref(created[name].Configs[key].Value)
}

// Read implements Cluster.
func (r remote) Read(ctx context.Context, spans []records.Span, each func(*kgo.Record) error) error {
	return r.read(ctx, spans, records.ReadOptions{Committed: true}, each)
}

// ReadWithMarkers implements Cluster.
func (r remote) ReadWithMarkers(ctx context.Context, spans []records.Span, each func(*kgo.Record) error) error {
	return r.read(ctx, spans, records.ReadOptions{Committed: true, Control: true}, each)
}

func (r remote) read(ctx context.Context, spans []records.Span, o records.ReadOptions, each func(*kgo.Record) error) error {
	spans = slices.DeleteFunc(slices.Clone(spans), func(s records.Span) bool { return s.Start == s.End })

	// Decoding a full response would cost a sample more than its own records do.
	const fewRecords, fewBytes = 1000, 128 << 10
	if !slices.ContainsFunc(spans, func(s records.Span) bool { return s.End == records.Open || s.End-s.Start > fewRecords }) {
		o.PartitionBytes = fewBytes
	}

	var stopped error
	err := records.Read(ctx, r.client, spans, o, func(record *kgo.Record) error {
		if stopped = exec.RefuseSecrets(record); stopped == nil {
			stopped = each(record)
		}
		return stopped
	})
	return readError(ctx, spans, stopped, err)
}

// FindKeys implements Cluster.
func (r remote) FindKeys(ctx context.Context, spans []records.Span, asked []keys.Key) ([]keys.Result, error) {
	results, err := keys.Last(ctx, r.client, spans[0].Topic, asked, keys.Options{Spans: spans})
	return results, readError(ctx, spans, nil, err)
}

// HasErased implements Cluster. In a compacted topic, a key that loses its current record always gets a tombstone.
func (r remote) HasErased(ctx context.Context, topic string, w *erasures.Watch) (bool, error) {
	changed, err := w.Changed(ctx, r.client)
	if !changed {
		return false, err
	}

	policy, _ := r.TopicConfig(ctx, topic, "cleanup.policy")
	return !strings.Contains(policy, "compact"), nil
}

// IsCompacted implements Cluster. It reads aborted records too, so any gap that remains is the cleaner's.
func (r remote) IsCompacted(ctx context.Context, span records.Span) (hasGap bool, err error) {
	if policy, _ := r.TopicConfig(ctx, span.Topic, "cleanup.policy"); policy == "delete" {
		return false, nil
	}

	next := span.Start
	o := records.ReadOptions{Control: true, SkipDeleted: true}
	err = records.Read(ctx, r.client, []records.Span{span}, o, func(record *kgo.Record) error {
		if record.Offset > next {
			return records.ErrStop
		}

		next++
		return nil
	})
	return next < span.End, explain(err, "read", span.Topic)
}

// ReadBatches implements Cluster.
func (r remote) ReadBatches(ctx context.Context, spans []records.Span, each func([]*kgo.Record) error) error {
	var stopped error
	err := records.ReadBatches(ctx, r.client, spans, exec.RefuseSecrets, func(batch []*kgo.Record) error {
		stopped = each(batch)
		return stopped
	})
	if _, isSecret := errors.AsType[exec.SecretError](err); isSecret {
		stopped = err
	}
	return readError(ctx, spans, stopped, err)
}

// readError returns the error with which the caller has stopped a read as it is, and explains any other.
func readError(ctx context.Context, spans []records.Span, stopped, err error) error {
	deleted, isDeleted := errors.AsType[*records.DeletedError](err)

	switch {
	case stopped != nil || ctx.Err() != nil:
		return errors.Join(stopped, ctx.Err())
	case isDeleted:
		return sqlstate.ObjectNotInPrerequisiteState.Errorf("the result would lack rows, because %w; %s",
			deleted, deleted.Remedy())
	case err != nil:
		return explain(err, "read", spans[0].Topic)
	}
	return nil
}

// Produce implements Cluster.
func (r remote) Produce(ctx context.Context, rs ...*kgo.Record) error {
	ctx, cancel := context.WithTimeout(ctx, r.client.Timeout)
	defer cancel()
	return explain(r.client.ProduceSync(ctx, rs...).FirstErr(), "write", rs[0].Topic)
}

// ProduceToPartitions implements Cluster. It needs a producer of its own, because the client's always chooses the partition.
func (r remote) ProduceToPartitions(ctx context.Context, rs ...*kgo.Record) error {
	producer, err := kgo.NewClient(append(r.client.Opts(), records.FixedPartitioner())...)
	if err != nil {
		return err
	}
	defer producer.Close()

	ctx, cancel := context.WithTimeout(ctx, r.client.Timeout)
	defer cancel()
	return explain(producer.ProduceSync(ctx, rs...).FirstErr(), "write", rs[0].Topic)
}
