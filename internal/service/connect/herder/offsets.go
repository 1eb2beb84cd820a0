package herder

import (
	"context"
	"errors"
	"math"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/foundation/panics"
	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/connect/store"
	"github.com/klamm/klamm/internal/service/connect/task"
)

// The fields of a sink's partitions and offsets.
const (
	fieldTopic     = "kafka_topic"
	fieldPartition = "kafka_partition"
	fieldOffset    = "kafka_offset"
)

// Offsets returns the committed offsets of a connector.
func (h *Herder) Offsets(ctx context.Context, name string) (offsets []store.Offset, err error) {
	if worker, err := h.javaOf(ctx, name); err != nil {
		return nil, err
	} else if worker != nil {
		return javaOffsets(ctx, worker, name)
	}

	s, err := h.parsed(ctx, name)
	if err != nil {
		return nil, err
	}
	if !spec.IsSink(s.Plugin) {
		err = h.withSourceOffsets(ctx, s, func(o *task.SourceOffsets, current []store.Offset) error {
			offsets = current
			return nil
		})
		return offsets, err
	}
	offsets = []store.Offset{}
	err = task.WithClient(ctx, s, "admin", func(cl *client.Client) error {
		committed, err := cl.Admin.FetchOffsets(ctx, s.Group())
		for _, o := range committed.Sorted() {
			offsets = append(offsets, store.Offset{
				Partition: map[string]any{fieldTopic: o.Topic, fieldPartition: o.Partition},
				Offset:    map[string]any{fieldOffset: o.At},
			})
		}
		return ignore(errors.Join(err, committed.Error()), kerr.GroupIDNotFound)
	})
	return offsets, err
}

// AlterOffsets stores offsets of a stopped connector. Without any, it removes all.
func (h *Herder) AlterOffsets(ctx context.Context, name string, offsets []store.Offset) error {
	c, err := h.Connector(ctx, name)
	if err != nil {
		return err
	}
	if c.Target != store.Stopped {
		return errorf(http.StatusBadRequest, "Connectors must be in the STOPPED state before their offsets can be modified. This can be "+
			"done for the specified connector by issuing a 'PUT' request to the '/connectors/%s/stop' endpoint", name)
	}
	if err := h.awaitStop(ctx, name); err != nil {
		return err
	}
	if c.InJava() {
		return h.java.Load().AlterOffsets(patient(ctx), name, offsets)
	}

	s, err := h.parsed(ctx, name)
	if err != nil {
		return err
	}
	if err := h.reclaim(ctx, name); err != nil {
		return err
	}
	if spec.IsSink(s.Plugin) {
		return alterSinkOffsets(ctx, s, offsets)
	}
	if checker, ok := s.Plugin.(connect.OffsetChecker); ok {
		for _, o := range slices.DeleteFunc(slices.Clone(offsets), task.IsSignal) {
			if err := panics.Catch(func() error { return checker.CheckOffset(s.Config, o.Partition, o.Offset) }); err != nil {
				return errorf(http.StatusBadRequest, "The connector cannot continue from this offset: %s", s.Scrub(err.Error()))
			}
		}
	}
	if err := h.fence(ctx, s); err != nil {
		return err
	}
	return h.withSourceOffsets(ctx, s, func(o *task.SourceOffsets, current []store.Offset) error {
		if len(offsets) == 0 {
			offsets = client.Map(current, func(o store.Offset) store.Offset { return store.Offset{Partition: o.Partition} })
		}
		return o.Alter(ctx, offsets)
	})
}

func (h *Herder) parsed(ctx context.Context, name string) (*spec.Connector, error) {
	c, err := h.Connector(ctx, name)
	if err != nil {
		return nil, err
	}
	if _, err := ChargeConfig(ctx, c.Config); err != nil { // until the request ends
		return nil, err
	}
	s, err := h.o.Worker.Parse(c.Config)
	if err != nil {
		return nil, errorf(http.StatusBadRequest, "The configuration of connector %s is invalid: %v", name, err)
	}
	return s, h.Ready(ctx)
}

func (h *Herder) withSourceOffsets(ctx context.Context, s *spec.Connector, f func(*task.SourceOffsets, []store.Offset) error) error {
	o, err := task.OpenSourceOffsets(ctx, s, h.offsets, nil)
	if err != nil {
		return err
	}
	defer o.Close()
	positions, err := o.Read(ctx)
	if err != nil {
		return err
	}
	return f(o, positions.All())
}

// awaitStop gives the tasks of a stopped connector the time for their last commit. A crashed worker never reports its tasks' end.
func (h *Herder) awaitStop(ctx context.Context, name string) error {
	const pause = 50 * time.Millisecond
	deadline := time.Now().Add(h.o.Worker.Config.Millis("task.shutdown.graceful.timeout.ms") + abandonDelay)
	for {
		if err := h.syncStatuses(ctx); err != nil {
			return err
		}
		running := false
		for job, status := range h.statuses.All() {
			running = running || job.Connector == name && job.IsTask() && status.State != store.StateUnassigned
		}
		if !running || time.Now().After(deadline) || !client.Sleep(ctx, pause) {
			return ctx.Err()
		}
	}
}

func alterSinkOffsets(ctx context.Context, s *spec.Connector, offsets []store.Offset) error {
	var commit kadm.Offsets
	var remove kadm.TopicsSet
	for _, o := range offsets {
		topic, _ := o.Partition[fieldTopic].(string)
		partition, ok := natural(o.Partition[fieldPartition])
		if topic == "" || !ok || partition > math.MaxInt32 {
			return errorf(http.StatusBadRequest,
				"The partition for a sink connector offset must contain the keys '%s' and '%s'", fieldTopic, fieldPartition)
		}
		if o.Offset == nil {
			remove.Add(topic, int32(partition))
		} else if offset, ok := natural(o.Offset[fieldOffset]); ok {
			commit.AddOffset(topic, int32(partition), offset, -1)
		} else {
			return errorf(http.StatusBadRequest,
				"The offset for a sink connector must be null, or contain '%s' with a number from 0", fieldOffset)
		}
	}
	err := task.WithClient(ctx, s, "admin", func(cl *client.Client) error {
		if len(offsets) == 0 {
			deleted, err := cl.Admin.DeleteGroup(ctx, s.Group())
			return ignore(errors.Join(err, deleted.Err), kerr.GroupIDNotFound)
		}
		if len(commit) > 0 {
			if err := cl.Admin.CommitAllOffsets(ctx, s.Group(), commit); err != nil {
				return err
			}
		}
		if len(remove) == 0 {
			return nil
		}
		removed, err := cl.Admin.DeleteOffsets(ctx, s.Group(), remove)
		return ignore(errors.Join(err, removed.Error()), kerr.GroupIDNotFound)
	})
	switch {
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return errorf(http.StatusBadRequest, "The offsets name a topic or a partition that does not exist.")
	case errors.Is(err, kerr.NonEmptyGroup), errors.Is(err, kerr.UnknownMemberID), errors.Is(err, kerr.GroupSubscribedToTopic):
		return errorf(http.StatusConflict, "Group %s still has members; try again when their sessions have expired.", s.Group())
	}
	return err
}

// natural reads a number from 0 on. Like Java's worker, it also takes it as a string.
func natural(value any) (int64, bool) {
	n, ok := value.(int64)
	if text, isText := value.(string); isText {
		parsed, err := strconv.ParseInt(text, 10, 64)
		n, ok = parsed, err == nil
	}
	return n, ok && n >= 0
}

func ignore(err, harmless error) error {
	if errors.Is(err, harmless) {
		return nil
	}
	return err
}
