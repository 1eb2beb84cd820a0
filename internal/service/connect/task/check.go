package task

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/data/convert"
	"github.com/klamm/klamm/internal/foundation/panics"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/security/role"
	"github.com/klamm/klamm/internal/service/connect/spec"
)

// Split returns the configurations of a connector's tasks: raw, with the keys that the plugin adds for each.
func Split(ctx context.Context, c *spec.Connector, raw map[string]string, env connect.Env) (tasks []map[string]string, err error) {
	limit := int(c.Config.Int("tasks.max"))
	parts := make([]map[string]string, 1)
	if splitter, ok := c.Plugin.(connect.Splitter); ok {
		err = panics.Catch(func() (err error) {
			parts, err = splitter.Split(ctx, env, limit)
			return err
		})
	} else if spec.IsSink(c.Plugin) {
		parts = make([]map[string]string, limit)
	}
	if err != nil {
		return nil, err
	}
	if len(parts) > limit {
		return nil, fmt.Errorf("the connector wants %d tasks, and tasks.max is %d", len(parts), limit)
	}
	for _, part := range parts {
		task := maps.Clone(raw)
		maps.Copy(task, part)
		tasks = append(tasks, task)
	}
	return tasks, nil
}

// Check is a trial of a connector that writes nothing.
type Check struct {
	// Worker is the worker's configuration.
	Worker *spec.Worker
	// Config is the connector's configuration.
	Config map[string]string
	// Records is how many records to return at most.
	Records int
	// Wait is how long to wait for them.
	Wait time.Duration
	// Logger receives what the connector logs.
	Logger *slog.Logger
}

// Run tries the connections to the other system, the registries and Kafka, and the rights on the topics. It returns the first
// records after transforms, whatever the connector's offsets are.
func (k Check) Run(ctx context.Context) (records []connect.Record, err error) {
	c, err := k.Worker.ParseNew(k.Config)
	if err != nil {
		return nil, err
	}
	err = panics.Catch(func() (err error) {
		if err := CheckSystems(ctx, c, k.env(c)); err != nil {
			return err
		}
		if spec.IsSink(c.Plugin) {
			records, err = k.readTopics(ctx, c)
		} else if records, err = k.readSource(ctx, c); err == nil {
			topics := client.Map(records, func(r connect.Record) string { return r.Topic })
			err = k.checkRights(ctx, c, "producer", kmsg.ACLOperationWrite, topics)
		}
		return err
	})
	if err != nil {
		err = errors.New(c.Scrub(err.Error()))
	}
	return records[:min(len(records), k.Records)], err
}

// CheckSystems tries the other system and the registries, as the first part of [Check.Run]. Its error may contain a secret.
func CheckSystems(ctx context.Context, c *spec.Connector, env connect.Env) error {
	env.DryRun = true
	if checker, ok := c.Plugin.(connect.Checker); ok {
		if err := panics.Catch(func() error { return checker.Check(ctx, env) }); err != nil {
			return err
		}
	}

	if err := convert.CheckRegistry(ctx, c.Key.Converter); err != nil {
		return fmt.Errorf("key.converter: %w", err)
	}
	if err := convert.CheckRegistry(ctx, c.Value.Converter); err != nil {
		return fmt.Errorf("value.converter: %w", err)
	}

	return nil
}

func (k Check) env(c *spec.Connector) connect.Env {
	env := c.Env(0, k.Logger)
	env.DryRun = true
	c.WarnOfDefaults(env)
	return env
}

func (k Check) readSource(ctx context.Context, c *spec.Connector) (records []connect.Record, err error) {
	tasks, err := Split(ctx, c, k.Config, k.env(c))
	if err != nil || len(tasks) == 0 {
		return nil, err
	}
	if c, err = k.Worker.ParseTask(k.Config, tasks[0]); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	task, err := c.Plugin.(connect.Source).OpenSource(ctx, connect.SourceEnv{
		Env: k.env(c), Offset: func(map[string]any) map[string]any { return nil }, Progress: func(connect.Progress) {},
	})
	if err != nil {
		return nil, err
	}
	defer task.Close()
	defer time.AfterFunc(k.Wait, cancel).Stop()
	for first := true; len(records) < k.Records && (first || ctx.Err() == nil); first = false {
		polled, err := task.Poll(ctx)
		if err != nil && ctx.Err() != nil {
			return records, nil
		} else if err != nil {
			return records, err
		}
		for i, r := range polled {
			if r.Topic == "" || len(records) == k.Records {
				continue
			}
			kept, err := applyTransforms(c, &r)
			if err != nil {
				return records, fmt.Errorf("the record at %s is bad: %w", sourceLoss(polled, i).Position, err)
			} else if kept {
				records = append(records, r)
			}
		}
	}
	return records, nil
}

func (k Check) readTopics(ctx context.Context, c *spec.Connector) (records []connect.Record, err error) {
	if err := k.checkRights(ctx, c, "consumer", kmsg.ACLOperationRead, c.Config.List("topics")); err != nil {
		return nil, err
	}

	limit := newFetchLimit(ctx, budget.FromContext(ctx).Pool(), func() int64 { return checkFetchBytes })
	defer limit.close()

	cl, err := dial(ctx, c, "consumer", 0, append(subscription(c),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.WithDecompressor(limit), kgo.WithHooks(limit))...)
	if err != nil {
		return nil, err
	}
	defer cl.Close()
	waiting, cancel := context.WithTimeout(ctx, k.Wait)
	defer cancel()
	for len(records) < k.Records && waiting.Err() == nil {
		for _, in := range cl.PollRecords(waiting, k.Records-len(records)).Records() {
			var r connect.Record
			kept, err := decode(ctx, c, in, &r)
			if err != nil {
				return records, fmt.Errorf("the record at %s cannot be read: %w", sinkPosition(in), err)
			} else if kept {
				records = append(records, r)
			}
		}
	}
	return records, nil
}

// checkRights asks the cluster whether a connector's client may use topics, which need not exist.
func (k Check) checkRights(ctx context.Context, c *spec.Connector, kind string, operation kmsg.ACLOperation, topics []string) error {
	q := kmsg.NewPtrMetadataRequest()
	q.IncludeTopicAuthorizedOperations, q.Topics = true, []kmsg.MetadataRequestTopic{}
	slices.Sort(topics)
	for _, topic := range slices.Compact(topics) {
		if err := spec.CheckTopic(topic); err != nil {
			return fmt.Errorf("topic %q: %w", topic, err)
		}
		q.Topics = append(q.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	return WithClient(ctx, c, kind, func(cl *client.Client) error {
		resp, err := q.RequestWith(ctx, cl)
		if err != nil {
			return err
		}
		for _, t := range resp.Topics {
			if operation == kmsg.ACLOperationRead && t.ErrorCode == kerr.UnknownTopicOrPartition.Code {
				k.Logger.Warn("a topic does not exist yet", "event", "connect_topic_missing", "topic", client.Deref(t.Topic))
			}
			lacks := t.AuthorizedOperations >= 0 && t.AuthorizedOperations&(1<<operation) == 0 // negative if the broker does not say
			if lacks || t.ErrorCode == kerr.TopicAuthorizationFailed.Code {
				return fmt.Errorf("the connector's %s lacks the right %s on topic %s; allow that, or %s",
					kind, operation, client.Deref(t.Topic), role.Remedy(role.Connect, cl.Config.User()))
			}
		}
		return nil
	})
}
