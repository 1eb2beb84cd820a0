package engine

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// viewTopic chooses the topic of a new materialized view. The default has a random part, because a view that was
// renamed keeps its topic.
func (x *viewDefinitions) viewTopic(s *syntax.CreateView, teamPrefix string) (string, plan.TopicSpec, error) {
	with := viewOptions(s)
	spec := plan.TopicSpec{
		Partitions: 1,
		Replicas:   int16(with.Number("REPLICAS", -1, math.MaxInt16)),
		Configs:    viewTopicConfigs(),
	}

	prefix := teamPrefix + strings.TrimPrefix(x.planner.Settings.String(settings.TopicPrefix), teamPrefix)
	generated := prefix + strings.ToLower("view-"+safeName(s.Name.Value)+"-"+rand.Text()[:8])
	return cmp.Or(x.createdTopic, with.String("KAFKA_TOPIC"), generated), spec, with.Err
}

// viewTopicConfigs let the brokers compact a view's topic soon, because a query reads it whenever it cannot get the index. They
// keep the latest minutes, so that a read which has fixed its end still finds the rows that were current there.
func viewTopicConfigs() map[string]string {
	return map[string]string{
		"cleanup.policy":        "compact",
		"max.message.bytes":     strconv.Itoa(exec.ViewBatchBytes),
		"segment.bytes":         "67108864",
		"segment.ms":            "600000",
		"min.compaction.lag.ms": "300000",
		"max.compaction.lag.ms": "86400000", // so that an erased row also leaves a quiet view
	}
}

// createViewTopic creates the topic of a materialized view, unless an earlier attempt at the statement has.
func (x *viewDefinitions) createViewTopic(topic string, spec plan.TopicSpec) error {
	errExists := fmt.Errorf("topic %s is in use, and a materialized view needs a new one; choose another KAFKA_TOPIC, "+
		"or leave it out", syntax.Shorten(topic))
	if topic == catalog.Topic(x.ServiceID) || topic == x.ProcessingLog.Topic || userOfTopic(x.catalog, topic) != "" {
		return errExists
	}
	if topic == x.createdTopic {
		return nil
	}

	if _, err := x.Cluster.Topic(x.ctx, topic); !errors.Is(err, ErrNoTopic) {
		return cmp.Or(err, errExists)
	}
	if err := x.Cluster.CreateTopic(x.ctx, topic, spec); err != nil {
		return err
	}

	x.createdTopic = topic
	_, err := x.guard.authorize(topic, kmsg.ACLOperationWrite)
	return err
}

// discardTopic deletes the topic that a statement has created, unless the catalog uses it. A commit can succeed
// although it has returned an error.
func (s *Session) discardTopic(ctx context.Context, topic string) error {
	const timeout = 10 * time.Second

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()

	c, err := s.Store.Read(ctx)
	if err == nil && userOfTopic(c, topic) == "" {
		err = s.Cluster.DeleteTopic(ctx, topic)
	}
	if err != nil {
		return fmt.Errorf("the new topic %s remains: %v", topic, err)
	}

	return nil
}

// userOfTopic names something in a catalog that needs a topic, or returns "".
func userOfTopic(c *catalog.Catalog, topic string) string {
	for _, source := range sorted(c.Sources) {
		if source.Topic == topic {
			return source.Noun()
		}
	}

	for _, v := range sorted(c.Views) {
		for _, in := range v.Inputs {
			if in.Undeclared != nil && in.Undeclared.Topic == topic {
				return v.Noun()
			}
		}
	}

	for _, q := range sorted(c.Queries) {
		for _, source := range q.Plan.Sources() {
			if source.Topic == topic {
				return "the query " + q.ID
			}
		}
	}

	return ""
}
