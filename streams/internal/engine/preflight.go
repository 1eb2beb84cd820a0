package engine

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/streams/internal/task"
)

// checkOutputs refuses output topics that are missing, if the brokers are known not to create them. Otherwise a rare output, such
// as a dead letter, would stop the application long after its start.
func (in *Instance) checkOutputs(ctx context.Context, known *topics) error {
	outputs := []string{in.o.BadRecords.DeadLetterTopic}
	for _, sub := range in.o.Topology.Subtopologies {
		for _, sink := range sub.Sinks {
			outputs = append(outputs, in.o.Topology.TopicName(sink))
		}
	}
	if known.firstMissing(outputs) == "" || !in.o.RequireOutputs && in.mayCreateTopics(ctx) {
		return nil
	}
	known, err := in.awaitTopics(ctx, outputs)
	if name := known.firstMissing(outputs); err == nil && name != "" {
		return missingTopic(name, "write")
	}
	return err
}

// mayCreateTopics reports false if a broker says that it creates no topics on first use. Not every user may ask that.
func (in *Instance) mayCreateTopics(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	admin := kadm.NewClient(in.admin)
	brokers, err := admin.ListBrokers(ctx)
	if err != nil || len(brokers) == 0 {
		return true
	}
	described, err := admin.DescribeBrokerConfigs(ctx, brokers[0].NodeID)
	if err != nil || len(described) == 0 {
		return true
	}
	return !slices.ContainsFunc(described[0].Configs, func(c kadm.Config) bool {
		return c.Key == "auto.create.topics.enable" && c.MaybeValue() == "false"
	})
}

func missingTopic(name, use string) error {
	return fmt.Errorf("topic %s does not exist, or this user may not %s it; %s", name, use, adviceForMissing(name))
}

// adviceForMissing names the restore first, because a new topic would take its name.
func adviceForMissing(topic string) string {
	return fmt.Sprintf("restore it if it was deleted (klamm topic restore %s), "+
		"or create it with: klamm topic create %[1]s", topic)
}

// checkFormats refuses a store whose changelog was written by another kind of operator, which would misread or ignore it. It checks
// all partitions before any task runs, so that the old topology still fits afterwards.
func (in *Instance) checkFormats(ctx context.Context) error {
	t := in.o.Topology
	if len(t.Stores()) == len(t.Globals) {
		return nil
	}
	committed, err := in.fetchOffsets(ctx)
	if err != nil {
		return err
	}
	for _, sub := range t.Subtopologies {
		for _, source := range sub.Sources {
			for partition, o := range committed[t.TopicName(source.Topic)] {
				for _, store := range sub.Stores {
					if err := in.checkFormat(ctx, store, partition, task.Offset{Offset: o.At, Metadata: o.Metadata}); err != nil {
						return err
					}
				}
			}
		}
	}
	return nil
}

func (in *Instance) checkFormat(ctx context.Context, store *task.Store, partition int32, committed task.Offset) error {
	old, known := task.StoredFormat(committed, store)
	if !known || old == store.Format {
		return nil
	}
	changelog := in.o.Topology.Changelog(store)
	if end, err := in.listOffset(ctx, changelog, partition, latest); err != nil || end == 0 {
		return err
	}
	return fmt.Errorf("the topology no longer fits its state: store %s holds %s, but now needs %s; undo the change, "+
		"delete topic %s if you do not need its state, or start again from the input with: klamm streams reset %s",
		store.Name, old, store.Format, changelog, in.o.Topology.ApplicationID)
}
