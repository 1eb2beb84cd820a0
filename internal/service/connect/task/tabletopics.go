package task

import (
	"cmp"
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
	"github.com/klamm/klamm/internal/service/connect/store"
)

// unlimited is the value of a retention that deletes nothing.
const unlimited = "-1"

// tableTopics keeps the topics of captured tables whole. A row that never changes has only one event, so the brokers' default
// retention would delete it. A retention that the user has set, in the connector or on the topic, stays.
//
// A nil *tableTopics does nothing.
type tableTopics struct {
	task *Task
	// tables has the captured tables by their topics before transforms. It is nil before the task's first report.
	tables map[string]connect.CapturedTable
	// isSeen has the topics that need no further look before a record. missing are those that the broker has yet to create.
	isSeen  map[string]bool
	missing []string
}

// newTableTopics returns nil unless the task's topics are copies of tables. An outbox's topics hold messages instead.
func newTableTopics(t *Task) *tableTopics {
	capturer, ok := t.Spec.Plugin.(connect.Capturer)
	isOutbox := slices.ContainsFunc(t.Spec.Config.List("transforms"), func(alias string) bool {
		return strings.HasSuffix(t.Spec.Config.String("transforms."+alias+".type"), "EventRouter")
	})
	if !ok || !capturer.Captures(t.Spec.Config) || isOutbox {
		return nil
	}

	return &tableTopics{task: t, isSeen: map[string]bool{}}
}

// declare records the tables in a report. On the first report, it also removes the default retention from existing topics,
// because a quiet table may never write the record that would trigger that. publisher may be nil.
func (tt *tableTopics) declare(ctx context.Context, r *report, publisher *publisher) error {
	if tt == nil || r == nil {
		return nil
	}

	isFirst := tt.tables == nil
	if isFirst {
		tt.tables = map[string]connect.CapturedTable{}
	}
	for _, e := range r.Events {
		if e.Table.Topic != "" {
			tt.tables[e.Table.Topic] = e.Table
		}
	}
	if !isFirst {
		return nil
	}

	// Only an earlier frontier shows where transforms send a table.
	var names []string
	if tt.task.Spec.Config.String("transforms") == "" {
		names = slices.Collect(maps.Keys(tt.tables))
	} else if publisher != nil {
		names = slices.Collect(maps.Keys(publisher.draft.Topics))
	}

	_, err := tt.keep(ctx, names)
	return err
}

// admit prepares the topic of a record from the task, which has been converted to out. It reports whether to write that.
// reported may be nil.
func (tt *tableTopics) admit(ctx context.Context, r *connect.Record, out *kgo.Record, reported *report) (bool, error) {
	if tt == nil || tt.tables[r.Topic].Topic == "" {
		return true, nil
	}

	if !tt.isSeen[out.Topic] {
		if err := tt.create(ctx, out.Topic); err != nil {
			return false, err
		}
	}

	event, _ := r.Value.(*connect.Struct)
	if out.Key != nil || event == nil || event.Get("op") != "t" {
		return true, nil
	}

	isAdmitted, err := tt.admitTruncation(ctx, event, out.Topic)
	if !isAdmitted && reported != nil {
		const reason = "the table was truncated, and its compacted topic has refused the event"
		differs := connect.TableEvent{Kind: connect.TableDiffers, Table: tt.tables[r.Topic], Time: time.Now(), Reason: reason}
		reported.Events = append(reported.Events, differs)
	}
	return isAdmitted, err
}

// create creates a topic, or keeps the one that exists. If the task may not create it, the broker may still do so for the
// producer.
func (tt *tableTopics) create(ctx context.Context, name string) error {
	topic, hasRule := tt.task.Spec.NewTopic(name)
	if !hasRule {
		topic = store.Topic{Name: name, Partitions: -1, ReplicationFactor: -1}
	}

	configs := map[string]string{"retention.ms": unlimited}
	maps.Copy(configs, topic.Configs)
	topic.Configs = configs

	if tt.task.Spec.Worker.Config.Bool("topic.creation.enable") {
		err := WithClient(ctx, tt.task.Spec, "admin", func(cl *client.Client) error { return topic.Create(ctx, cl) })
		if err != nil && !errclass.IsPermanent(err) {
			return KafkaError(err)
		}
	}

	missing, err := tt.keep(ctx, []string{name})
	tt.missing = append(tt.missing, missing...)
	tt.isSeen[name] = true
	return err
}

// written follows a batch, after which its topics exist.
func (tt *tableTopics) written(ctx context.Context) (err error) {
	if tt != nil {
		tt.missing, err = tt.keep(ctx, tt.missing)
	}

	return err
}

// keep removes the retention that some topics have only by default, and returns those that do not exist.
func (tt *tableTopics) keep(ctx context.Context, names []string) (missing []string, err error) {
	if len(names) == 0 {
		return nil, nil
	}

	err = WithClient(ctx, tt.task.Spec, "admin", func(cl *client.Client) error {
		described, err := cl.Admin.DescribeTopicConfigs(ctx, names...)
		if err != nil {
			return err
		}

		for _, topic := range described {
			err := topic.Err
			if changes := tt.changesFor(topic); len(changes) > 0 {
				err = alterTopic(ctx, cl, topic.Name, changes)
			}

			if errors.Is(err, kerr.UnknownTopicOrPartition) {
				missing = append(missing, topic.Name)
			} else if err := tt.tolerate(topic.Name, err); err != nil {
				return err
			} else {
				tt.isSeen[topic.Name] = true
			}
		}
		return nil
	})

	return missing, KafkaError(tt.tolerate(names[0], err))
}

func (tt *tableTopics) changesFor(topic kadm.ResourceConfig) (changes []kadm.AlterConfig) {
	rule, _ := tt.task.Spec.NewTopic(topic.Name)
	for _, c := range topic.Configs {
		isRetention := c.Key == "retention.ms" || c.Key == "retention.bytes"
		isChosen := c.Source == kmsg.ConfigSourceDynamicTopicConfig || cmp.Or(rule.Configs[c.Key], unlimited) != unlimited
		if isRetention && !isChosen && c.MaybeValue() != unlimited && hasPolicy(topic, "delete") {
			changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: c.Key, Value: new(unlimited)})
		}
	}
	return changes
}

func alterTopic(ctx context.Context, cl *client.Client, name string, changes []kadm.AlterConfig) error {
	altered, err := cl.Admin.AlterTopicConfigs(ctx, changes, name)
	if err != nil {
		return err
	}

	result, err := altered.On(name, nil)
	return errors.Join(err, result.Err)
}

// tolerate continues after a refusal. No event is wrong, and readers stop once retention has removed one that they need.
func (tt *tableTopics) tolerate(topic string, err error) error {
	if !errclass.IsPermanent(err) {
		return err
	}

	tt.task.env().Warn("cannot make sure that a captured table's topic keeps its rows; set retention.ms=-1 on it, or let the "+
		"connector describe and alter its configuration", "event", "connect_retention_unknown", "topic", topic, "error",
		err.Error())
	return nil
}

// admitTruncation stops at a compacted topic, which would refuse the event because it has no key.
func (tt *tableTopics) admitTruncation(ctx context.Context, event *connect.Struct, topic string) (bool, error) {
	var described kadm.ResourceConfigs
	err := WithClient(ctx, tt.task.Spec, "admin", func(cl *client.Client) (err error) {
		described, err = cl.Admin.DescribeTopicConfigs(ctx, topic)
		return err
	})
	if err != nil && !errclass.IsPermanent(err) {
		return false, KafkaError(err)
	}
	if len(described) == 0 || !hasPolicy(described[0], "compact") {
		return true, nil
	}

	position := "a truncation for topic " + topic
	if source, ok := event.Get("source").(*connect.Struct); ok {
		for _, field := range []string{"lsn", "file", "pos"} {
			if value := source.Get(field); value != nil {
				position += fmt.Sprint(", ", field, " ", value)
			}
		}
	}

	return false, tt.task.env().Lose(connect.Loss{
		Position: position,
		Cause:    "a table was truncated, and its topic is compacted, so it refuses the event and would keep the old rows",
		Remedy:   "set the topic's cleanup.policy to delete and its retention.ms to -1, or set skipped.operations=t",
	})
}

func hasPolicy(topic kadm.ResourceConfig, policy string) bool {
	return slices.ContainsFunc(topic.Configs, func(c kadm.Config) bool {
		return c.Key == "cleanup.policy" && strings.Contains(c.MaybeValue(), policy)
	})
}
