package java

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/service/connect/store"
)

// view is the state of Java's workers at one time. Its maps are never changed.
type view struct {
	topics     *topics // nil until they have been read
	connectors store.Snapshot
	statuses   map[store.Job]store.Status
	members    map[string]bool      // the ids of the JVMs in the group
	waiting    map[string]time.Time // since when a connector lacks tasks, or workers for them
	isolation  isolation
	stepAt     time.Time // when isolation was first read
	heldAt     time.Time // when a connector was last found to be newly held back
	calmSince  time.Time // since when the JVMs have run with this isolation
	read       time.Time
	// err says why there is no newer view, or is nil.
	err error
}

func (w *Worker) current() view {
	w.mu.Lock()
	defer w.mu.Unlock()

	return w.view
}

// Refresh reads the topics and the group of Java's workers. Report shows the result, also if that is an error.
func (w *Worker) Refresh(ctx context.Context) { _, _ = w.refresh(ctx) }

func (w *Worker) refresh(ctx context.Context) (view, error) {
	select {
	case w.turn <- struct{}{}:
		defer func() { <-w.turn }()
	case <-ctx.Done():
		return view{}, ctx.Err()
	}

	next, err := w.readView(ctx)

	w.mu.Lock()
	defer w.mu.Unlock()

	switch {
	case err == nil:
		next.noteWaiting(w.view)
		next.noteTrial(w.view)
		w.view = next
	case !errors.Is(ctx.Err(), context.Canceled): // a caller that has left says nothing about the cluster
		w.view.err = err
	}
	return next, err
}

func (w *Worker) readView(ctx context.Context) (v view, err error) {
	if v.topics, err = w.open(ctx); err != nil {
		return v, err
	}
	if v.connectors, err = v.topics.configs.Sync(ctx); err != nil {
		return v, err
	}
	v.isolation = v.topics.isolation()

	if err := v.topics.statuses.Sync(ctx); err != nil {
		return v, err
	}
	v.statuses = v.topics.statuses.All()

	// The members are read last, so that the author of a new status is among them.
	if v.members, err = w.readMembers(ctx); err != nil {
		return v, fmt.Errorf("group %s: %w", w.names.group, err)
	}

	// The secrets behind references can change at any time.
	for _, c := range w.connectors() {
		w.secrets.addConfig(c.Config, c.Runtime.Passwords)
	}

	v.read = time.Now()
	return v, v.topics.file.save(ctx)
}

func (w *Worker) readMembers(ctx context.Context) (map[string]bool, error) {
	request := kmsg.NewPtrDescribeGroupsRequest()
	request.Groups = []string{w.names.group}
	response, err := request.RequestWith(ctx, w.o.Client)
	if err != nil {
		return nil, err
	}

	members := map[string]bool{}
	for _, group := range response.Groups {
		if err := kerr.ErrorForCode(group.ErrorCode); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			return nil, err
		}
		for _, member := range group.Members {
			members[strings.TrimPrefix(member.ClientID, clientIDPrefix)] = true
		}
	}

	jvm, _ := w.jvm.current()
	delete(members, jvm.lost)
	return members, nil
}

// status returns the status of a job. That of a JVM that has crashed stays in the topic, and does not count.
func (v view) status(name string, task int) store.Status {
	status := v.statuses[store.Job{Connector: name, Task: task}]
	if !v.members[status.Worker] {
		status.State, status.Trace = store.StateUnassigned, ""
	}

	return status
}

func (v *view) noteWaiting(before view) {
	v.waiting = map[string]time.Time{}
	for name, c := range v.connectors {
		waits := len(c.Tasks) == 0
		for task := -1; task < len(c.Tasks); task++ {
			waits = waits || v.status(name, task).State == store.StateUnassigned
		}

		if waits && c.Target == store.Started && len(v.members) > 0 {
			v.waiting[name] = cmp.Or(before.waiting[name], v.read)
		}
	}
}
