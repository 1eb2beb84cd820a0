package herder

import (
	"cmp"
	"context"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/kafka/mirrored"
	"github.com/klamm/klamm/internal/service/connect/store"
)

// topicProblem returns a *statelog.TopicError if one of the internal topics is unsafe, or group.ErrRival if another group
// uses them. The worker then runs no jobs.
func (h *Herder) topicProblem() error {
	return cmp.Or(h.configs.Problem(), h.offsetGuard.Problem(), h.statusGuard.Problem(), h.rival())
}

// mirror returns a *mirrored.Error if one of the internal topics is a mirror. The workers of its source run the jobs then.
func (h *Herder) mirror() error {
	return cmp.Or(h.configs.Mirror(), h.offsetGuard.Mirror(), h.statusGuard.Mirror())
}

// currentMirror is mirror for a request, which may follow a promotion at once. It then waits until the worker has noticed that.
func (h *Herder) currentMirror(ctx context.Context) error {
	known := h.mirror()
	if known == nil {
		return nil
	}

	w := h.o.Worker
	err := h.withClient(ctx, func(ctx context.Context, cl *client.Client) error {
		return mirrored.Check(ctx, cl, w.Topic("config").Name, w.Topic("offset").Name, w.Topic("status").Name)
	})
	if mirrored.IsError(err) {
		return err
	}

	for err == nil && h.mirror() != nil && client.Sleep(ctx, tick/20) {
	}
	return h.mirror()
}

// createTopics creates the internal topics, except one that is known to have been deleted. It fails if one is a mirror.
func (h *Herder) createTopics(ctx context.Context) error {
	snapshot, err := h.configs.Sync(ctx)
	if err != nil {
		return err
	}

	// A mirror that has created one of the topics needs the names of the others.
	_ = h.offsetGuard.Check(ctx, h.cl) // CreateCompacted reports its errors
	_ = h.statusGuard.Check(ctx, h.cl)
	if err := h.mirror(); err != nil {
		return err
	}

	// Every worker creates the offset topic before it writes a task.
	if h.hasSourceTasks(snapshot) {
		if _, err := h.offsetGuard.Expect(ctx, h.cl); err != nil {
			return err
		}
	}

	w := h.o.Worker
	if err := w.Topic("status").CreateCompacted(ctx, h.cl, h.statusGuard); err != nil {
		return err
	}
	if err := w.Topic("offset").CreateCompacted(ctx, h.cl, h.offsetGuard); err != nil {
		return err
	}

	// The log of the config topic has a guard of its own.
	config := w.Topic("config")
	if err := config.CreateCompacted(ctx, h.cl, &statelog.Guard{Topic: config.Name}); err != nil {
		return err
	}

	_, err = h.configs.Sync(ctx)
	return cmp.Or(err, h.mirror())
}

func (h *Herder) hasSourceTasks(snapshot store.Snapshot) bool {
	for _, c := range snapshot {
		if (len(c.Tasks) > 0 || c.InJava()) && h.typeOf(c) == "source" {
			return true
		}
	}

	return false
}

// watchTopics checks the offset and status topics until ctx ends. The config topic's log checks that one.
func (h *Herder) watchTopics(ctx context.Context) {
	for client.Sleep(ctx, tick) {
		for _, guard := range []*statelog.Guard{h.offsetGuard, h.statusGuard} {
			if !guard.Seen() {
				continue
			}

			limited, cancel := context.WithTimeout(ctx, requestTimeout)
			err := guard.Check(limited, h.cl)
			cancel()

			if statelog.IsTopicError(err) {
				h.notify()
			}
		}
	}
}
