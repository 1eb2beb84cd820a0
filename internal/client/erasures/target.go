package erasures

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/erasing"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/queue"
)

const (
	keyPolicy          = "cleanup.policy"
	keyDeleteRetention = "delete.retention.ms"
	keyTakesLetters    = "errors.deadletterqueue.group.enable"
)

// target is what an erasure has to know about its topic.
type target struct {
	kadm.TopicDetail
	// hasVersions says that a key's last record replaces the earlier ones, and that readers have to learn of its deletion.
	hasVersions bool
	// isCaptured says that it has the changes of a database's table.
	isCaptured bool
	isQueue    bool
	// deleteRetention is how long readers have to learn of a deletion.
	deleteRetention time.Duration
	// mirror and view write the topic, unless they are empty. view is a title.
	mirror, view string
}

// targetOf describes a topic, or says why no record of it can be erased.
func targetOf(ctx context.Context, cl *client.Client, topic kadm.TopicDetail, events *eventCodec) (target, error) {
	if err := checkName(topic); err != nil {
		return target{}, err
	}

	// The list comes first, so that nobody searches a large topic on a cluster that cannot erase.
	if _, err := askAny(ctx, cl, erasing.Query{List: &erasing.Filter{Topics: []string{topic.Topic}, Pending: true}}); err != nil {
		return target{}, err
	}

	q := settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: []string{topic.Topic}}
	configs := settings.Describe(ctx, cl, q)[topic.Topic]
	if f := configs.Failure("could not find out whether topic %s is compacted", topic.Topic); f != nil {
		return target{}, f
	}

	retention, _ := configs.Int(keyDeleteRetention)
	t := target{
		TopicDetail:     topic,
		hasVersions:     slices.Contains(config.SplitList(configs.Value(keyPolicy)), "compact"),
		isQueue:         queue.IsQueue(map[string]string{queue.KeyEnable: configs.Value(queue.KeyEnable)}),
		deleteRetention: time.Duration(min(retention, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond,
		mirror:          strings.TrimSpace(configs.Value(mirroring.KeyName)),
	}

	// A delete would be one more job there, whatever the records look like.
	takesLetters, _ := strconv.ParseBool(configs.Value(keyTakesLetters))
	if t.isQueue || !t.hasVersions && (takesLetters || configs.Value(delay.KeyTarget) != "") {
		return t, nil
	}

	users, err := findUsers(ctx, cl, topic.Topic)
	if err != nil {
		return target{}, failure.Wrap(err, "could not find out which jobs use topic %s", topic.Topic)
	}
	if err := users.check(topic.Topic, t.hasVersions); err != nil {
		return target{}, err
	}
	if t.isCaptured, err = isCaptured(ctx, cl, topic.Topic, events); err != nil {
		return target{}, err
	}

	t.view = users.view
	t.hasVersions = t.hasVersions || t.isCaptured || users.isTable
	return t, nil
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
