package statelog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/kafka/incarnation"
	"github.com/klamm/klamm/internal/kafka/mirrored"
)

const (
	// A broker may not know of a new topic yet, so a topic counts as deleted only after several answers.
	confirmations     = 5
	confirmationDelay = 100 * time.Millisecond
	// deniedPause is how long a guard waits to ask again after it was denied a topic's config. Brokers log each
	// refusal.
	deniedPause = 10 * time.Minute

	keyPolicy = "cleanup.policy"
)

// ErrNoTopic says that a topic does not exist, and that nothing shows that it ever did.
var ErrNoTopic = errors.New("the topic does not exist")

// TopicError says that the topic of a service has lost records, or would lose them. Nothing may be written to it.
type TopicError struct {
	// Topic is the topic's name.
	Topic string
	// Reason says what has happened to it.
	Reason string
	// Remedy says what an operator can do.
	Remedy string

	cause error
}

// Unwrap returns incarnation.ErrChanged if a restore of the cluster has replaced the topic, and otherwise nil.
func (e *TopicError) Unwrap() error { return e.cause }

// Error names the topic, the reason and the remedy.
func (e *TopicError) Error() string {
	return fmt.Sprintf("topic %s %s, so nothing is written; %s", e.Topic, e.Reason, e.Remedy)
}

// IsTopicError reports whether err wraps a *TopicError.
func IsTopicError(err error) bool {
	_, ok := errors.AsType[*TopicError](err)
	return ok
}

// Guard notices when the topic with a service's state is deleted, is replaced, or loses its compaction. It accepts the first
// topic of that name that it sees, and never another. It is safe for concurrent use.
type Guard struct {
	// Topic is the topic's name.
	Topic string
	// Stakes completes the sentence "With an empty topic, ...".
	Stakes string
	// Logger receives each new problem. It is nil if the caller reports them.
	Logger *slog.Logger
	// NeverCopied says that no mirror writes the topic, so that a failover has not truncated it.
	NeverCopied bool

	mu          sync.Mutex // guards what follows
	seen        bool
	id          [16]byte
	incarnation incarnation.Info // of the cluster; it stays once the topic is seen
	starts      *int64           // the sum of the log start offsets at the first check
	deniedAt    time.Time
	lost        error // stays
	missing     error // until the same topic is back
	uncompacted error // until it is compacted again
	mirror      error // until it is promoted
}

// Problem returns the *TopicError that the latest checks have found, or nil.
func (g *Guard) Problem() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return cmp.Or(g.lost, g.missing, g.uncompacted)
}

// Mirror returns a *mirrored.Error if the topic was a mirror when it was last checked. That is no problem: the service reads its
// state, and leaves the work to its twin in the mirror's source.
func (g *Guard) Mirror() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.mirror
}

// Seen reports whether the guard has seen the topic. From then on, nobody may create it.
func (g *Guard) Seen() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.seen
}

// Incarnation returns the incarnation of the cluster in which the guard has seen the topic, or has last looked for it.
func (g *Guard) Incarnation() incarnation.Info {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.incarnation
}

// Check calls Describe and then CheckCompaction.
func (g *Guard) Check(ctx context.Context, cl *client.Client) error {
	if _, err := g.Describe(ctx, cl); err != nil {
		return err
	}

	return g.CheckCompaction(ctx, cl)
}

// Describe returns the metadata of the topic. Its error is a *TopicError if the topic is gone or is another one, and ErrNoTopic
// if it has never been seen. While the cluster is being restored, it is incarnation.ErrRestoring.
func (g *Guard) Describe(ctx context.Context, cl *client.Client) (kmsg.MetadataResponseTopic, error) {
	g.mu.Lock()
	seen := g.seen
	lost := g.lost
	missing := g.missing
	g.mu.Unlock()

	if lost != nil {
		return kmsg.MetadataResponseTopic{}, lost
	}

	topic, err := g.describe(ctx, cl)
	switch {
	case !errors.Is(err, kerr.UnknownTopicOrPartition):
		return topic, g.accept(topic, err)
	case missing != nil:
		return topic, missing
	case !seen:
		return topic, ErrNoTopic
	}

	return g.Expect(ctx, cl)
}

// Expect is Describe for a topic that is known to have existed, even if this guard has not seen it.
func (g *Guard) Expect(ctx context.Context, cl *client.Client) (topic kmsg.MetadataResponseTopic, err error) {
	for range confirmations {
		topic, err = g.describe(ctx, cl)
		if !errors.Is(err, kerr.UnknownTopicOrPartition) {
			return topic, g.accept(topic, err)
		}

		if !client.Sleep(ctx, confirmationDelay) {
			return topic, ctx.Err()
		}
	}

	remedy := "bring it back with klamm topic restore " + g.Topic + " or from a copy, and restart the service; " +
		"to start afresh instead, create it with cleanup.policy=compact"
	return topic, g.note(&g.missing, "was deleted", g.withStakes(remedy))
}

// Lose notes that the topic no longer has what the service has read. It returns the *TopicError.
func (g *Guard) Lose(reason string) error {
	const remedy = "restart the service once the topic has all its records again, from klamm topic restore or from a copy"
	return g.note(&g.lost, reason, g.withStakes(remedy))
}

// CheckCompaction returns a *TopicError if the topic's records can expire or have expired. It also updates Mirror. Without
// the right to describe the topic's config, it finds nothing.
func (g *Guard) CheckCompaction(ctx context.Context, cl *client.Client) error {
	g.mu.Lock()
	deniedAt := g.deniedAt
	first := g.starts == nil
	wasUncompacted := g.uncompacted != nil
	g.mu.Unlock()

	if time.Since(deniedAt) < deniedPause {
		return g.Problem()
	}

	configs, err := describeConfigs(ctx, cl, g.Topic)
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		g.mu.Lock()
		g.deniedAt = time.Now()
		g.mu.Unlock()
		return g.Problem()
	}
	if err != nil {
		return err
	}

	g.noteMirror(mirrored.Of(g.Topic, configs).Err())

	policy, reported := configs[keyPolicy]
	if !reported {
		policy = "compact"
	}
	if policy != "compact" {
		reason := fmt.Sprintf("has cleanup.policy=%s, with which its records expire", policy)
		_ = g.note(&g.uncompacted, reason, "set cleanup.policy=compact on the topic")
	}

	// Compaction may move the start too, so that means a loss only while records can expire.
	if first || wasUncompacted {
		if err := g.checkStarts(ctx, cl); err != nil {
			return cmp.Or(g.Problem(), err)
		}
	}

	if policy == "compact" {
		g.mu.Lock()
		g.uncompacted = nil
		g.mu.Unlock()
	}

	return g.Problem()
}

// checkStarts compares the log start offsets with the ones that its first call saw.
func (g *Guard) checkStarts(ctx context.Context, cl *client.Client) error {
	starts, err := cl.Admin.ListStartOffsets(ctx, g.Topic)
	if err = cmp.Or(err, starts.Error()); err != nil {
		return err
	}

	var sum int64
	for _, start := range starts[g.Topic] {
		sum += start.Offset
	}

	g.mu.Lock()
	g.starts = cmp.Or(g.starts, &sum)
	moved := sum > *g.starts
	g.mu.Unlock()

	if moved {
		return g.Lose("has lost records while it was not compacted")
	}

	return nil
}

// describe is DescribeTopic, unless the cluster is being restored or has been since the topic was seen.
func (g *Guard) describe(ctx context.Context, cl *client.Client) (kmsg.MetadataResponseTopic, error) {
	topic, now, err := describeInCluster(ctx, cl, g.Topic)
	if err != nil {
		return topic, err
	}
	if err := g.checkIncarnation(now); err != nil {
		return topic, err
	}

	return topic, kerr.ErrorForCode(topic.ErrorCode)
}

// checkIncarnation notices a restore, after which the topic may have its old id and lack records that were read.
func (g *Guard) checkIncarnation(now incarnation.Info) error {
	if now.Restoring {
		return incarnation.ErrRestoring
	}

	g.mu.Lock()
	defer g.mu.Unlock()

	if !g.seen {
		g.incarnation = now
	}
	if g.NeverCopied && now.Failover.Happened {
		g.incarnation = now
	}
	if !now.Replaces(g.incarnation.ID) {
		return nil
	}

	g.lost = &TopicError{
		Topic:  g.Topic,
		Reason: "was replaced by a restore of the cluster",
		Remedy: "try again once the service has loaded it",
		cause:  incarnation.ErrChanged,
	}
	return g.lost
}

// accept checks that a topic that was described without an error is the one that the guard knows.
func (g *Guard) accept(topic kmsg.MetadataResponseTopic, err error) error {
	if err != nil {
		return err
	}

	g.mu.Lock()
	replaced := g.seen && g.id != topic.TopicID
	if !replaced {
		g.seen = true
		g.id = topic.TopicID
		g.missing = nil
	}
	g.mu.Unlock()

	if replaced {
		return g.Lose("was deleted and created again")
	}

	return nil
}

// note stores a problem in one of the guard's fields unless the field is already set, and returns the field's value.
func (g *Guard) note(field *error, reason, remedy string) error {
	g.mu.Lock()
	isNew := *field == nil
	if isNew {
		*field = &TopicError{Topic: g.Topic, Reason: reason, Remedy: remedy}
	}
	problem := *field
	g.mu.Unlock()

	if isNew && g.Logger != nil {
		g.Logger.Error("the topic with the service's state is unsafe",
			"event", "state_unsafe", "topic", g.Topic, "error", problem)
	}

	return problem
}

func (g *Guard) noteMirror(now error) {
	g.mu.Lock()
	before := g.mirror
	g.mirror = now
	g.mu.Unlock()

	switch {
	case g.Logger == nil:
	case before == nil && now != nil:
		g.Logger.Info("the service only reads its state", "event", "state_mirrored", "topic", g.Topic, "reason", now)
	case before != nil && now == nil:
		g.Logger.Info("the topic with the service's state was promoted", "event", "state_promoted", "topic", g.Topic)
	}
}

func (g *Guard) withStakes(remedy string) string {
	if g.Stakes == "" {
		return remedy
	}

	return remedy + ". With an empty topic, " + g.Stakes
}

// WasWritten reports whether the brokers know the transactional id of a log's writers, which they remember for
// transactional.id.expiration.ms, by default a week. It creates nothing, and needs no right that a writer lacks. After an error,
// only true is certain.
func WasWritten(ctx context.Context, cl *client.Client, transactionalID string) (bool, error) {
	listed, err := cl.Admin.ListTransactions(ctx, nil, nil)
	if _, known := listed[transactionalID]; known {
		return true, nil
	}

	return false, err
}

// DescribeTopic returns the metadata of a topic, and never creates it.
func DescribeTopic(ctx context.Context, cl *client.Client, name string) (kmsg.MetadataResponseTopic, error) {
	topic, _, err := describeInCluster(ctx, cl, name)
	return topic, cmp.Or(err, kerr.ErrorForCode(topic.ErrorCode))
}

// describeInCluster returns a topic, with its error code, and the incarnation from the same response.
func describeInCluster(
	ctx context.Context, cl *client.Client, name string,
) (kmsg.MetadataResponseTopic, incarnation.Info, error) {
	q := kmsg.NewPtrMetadataRequest()
	q.Topics = []kmsg.MetadataRequestTopic{{Topic: &name}}
	resp, err := q.RequestWith(ctx, cl)
	if err == nil && len(resp.Topics) != 1 {
		err = errors.New("the broker's response lacks the topic")
	}
	if err != nil {
		return kmsg.MetadataResponseTopic{}, incarnation.Info{}, err
	}

	now, err := incarnation.Of(resp)
	return resp.Topics[0], now, err
}

// describeConfigs returns the keys of a topic that a guard looks at.
func describeConfigs(ctx context.Context, cl *client.Client, topic string) (map[string]string, error) {
	q := kmsg.NewPtrDescribeConfigsRequest()
	q.Resources = []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ConfigNames: append(mirrored.Keys(), keyPolicy)},
	}
	resp, err := q.RequestWith(ctx, cl)
	if err != nil || len(resp.Resources) == 0 {
		return nil, err
	}

	return mirrored.Values(resp.Resources[0]), kerr.ErrorForCode(resp.Resources[0].ErrorCode)
}
