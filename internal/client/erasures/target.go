package erasures

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/erasing"
	"github.com/klamm/klamm/internal/protocol/mirroring"
)

const keyPolicy = "cleanup.policy"

// target is what an erasure has to know about its topic.
type target struct {
	kadm.TopicDetail
	// hasVersions says that a key's last record replaces the earlier ones, and that readers have to learn of its deletion.
	hasVersions bool
	// mirror writes the topic, unless it is empty.
	mirror string
}

// targetOf describes a topic, or says why no record of it can be erased.
func targetOf(ctx context.Context, cl *client.Client, topic kadm.TopicDetail) (target, error) {
	if err := checkKind(topic); err != nil {
		return target{}, err
	}

	// The list comes first, so that nobody searches a large topic on a cluster that cannot erase.
	if _, err := askAny(ctx, cl, erasing.Query{List: &erasing.Filter{Topics: []string{topic.Topic}, Pending: true}}); err != nil {
		return target{}, err
	}

	q := settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: []string{topic.Topic}, Keys: []string{keyPolicy, mirroring.KeyName}}
	configs := settings.Describe(ctx, cl, q)[topic.Topic]
	if f := configs.Failure("could not find out whether topic %s is compacted", topic.Topic); f != nil {
		return target{}, f
	}

	return target{
		TopicDetail: topic,
		hasVersions: slices.Contains(config.SplitList(configs.Value(keyPolicy)), "compact"),
		mirror:      strings.TrimSpace(configs.Value(mirroring.KeyName)),
	}, nil
}

// checkKind refuses the topics whose owners need all their records.
func checkKind(topic kadm.TopicDetail) error {
	refusal := &failure.Error{Code: failure.CodeUsage, What: fmt.Sprintf("records of topic %s cannot be erased", topic.Topic)}
	switch {
	case topic.IsInternal:
		refusal.Why = "it is the state of a coordinator"
		refusal.Try = "klamm group delete, to remove a group's offsets"
	case strings.HasSuffix(topic.Topic, "-changelog"):
		refusal.Why = "it is the state of a job, which would no longer agree with its copies on disk"
		refusal.Try = "erase the records in the job's input; the state follows the deletes"
	case topics.OfService(topic.Topic):
		refusal.Why = "it is the state of a service"
		refusal.Try = "erase the records in the input, or delete the connector, query or schema that they belong to"
	default:
		return nil
	}
	return refusal
}

// checkDeletes refuses to append deletes to a topic that takes no records from producers.
func (t *target) checkDeletes(deletes int) error {
	if deletes == 0 || t.mirror == "" {
		return nil
	}

	return &failure.Error{
		Code: failure.CodeUsage,
		What: fmt.Sprintf("nothing was erased from topic %s", t.Topic),
		Why:  fmt.Sprintf("only mirror %s writes it, so its readers could not be told to delete the keys", t.mirror),
		Try:  "erase the records in the mirror's source",
	}
}
