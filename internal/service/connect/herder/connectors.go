package herder

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/service/connect/spec"
	"github.com/klamm/klamm/internal/service/connect/store"
	"github.com/klamm/klamm/internal/service/secrets"
)

// Error is a refused request.
type Error struct {
	// Status is the HTTP status.
	Status int `json:"error_code"`
	// Message says why.
	Message string `json:"message"`
}

// Error returns the message.
func (e *Error) Error() string { return e.Message }

func errorf(status int, format string, args ...any) error {
	return &Error{status, fmt.Sprintf(format, args...)}
}

func notFound(name string) error { return errorf(http.StatusNotFound, "Connector %s not found", name) }

// Info describes a connector. It has no secrets.
type Info struct {
	// Name is the connector's name.
	Name string `json:"name"`
	// Config is its configuration.
	Config map[string]string `json:"config"`
	// Tasks are its tasks.
	Tasks []store.Job `json:"tasks"`
	// Type is source, sink or unknown.
	Type string `json:"type"`
}

// TaskInfo describes a task. It has no secrets.
type TaskInfo struct {
	// ID names the task.
	ID store.Job `json:"id"`
	// Config is its configuration.
	Config map[string]string `json:"config"`
}

// ClusterID returns the id of the Kafka cluster.
func (h *Herder) ClusterID(ctx context.Context) (id string, err error) {
	err = h.withClient(ctx, func(ctx context.Context, cl *client.Client) error {
		metadata, err := cl.Admin.BrokerMetadata(ctx)
		id = metadata.Cluster
		return err
	})
	return id, err
}

// Connectors returns all connectors.
func (h *Herder) Connectors(ctx context.Context) (store.Snapshot, error) { return h.configs.Sync(ctx) }

// Connector returns one connector.
func (h *Herder) Connector(ctx context.Context, name string) (store.Connector, error) {
	snapshot, err := h.configs.Sync(ctx)
	c, ok := snapshot[name]
	if err == nil && !ok {
		err = notFound(name)
	}
	return c, err
}

// Describe returns what users may see of a connector.
func (h *Herder) Describe(c store.Connector) Info {
	info := Info{Name: c.Name, Config: h.o.Worker.Mask(c).Redact(c.Config), Tasks: []store.Job{}, Type: h.typeOf(c)}
	for task := range c.Tasks {
		info.Tasks = append(info.Tasks, store.Job{Connector: c.Name, Task: task})
	}
	return info
}

// DescribeTasks returns what users may see of a connector's tasks.
func (h *Herder) DescribeTasks(c store.Connector) []TaskInfo {
	mask := h.o.Worker.Mask(c)
	var scrubber secrets.Scrubber
	if c.InJava() {
		scrubber = secrets.NewScrubber(h.o.Worker.SecretsOf(c))
	}

	tasks := []TaskInfo{}
	for task, config := range c.Tasks {
		shown := mask.Redact(h.o.Worker.Redact(config)) // a task may still be of an earlier class
		if c.InJava() {
			scrubCopies(shown, c.Config, scrubber)
		}
		delete(shown, keyOrigin) // a hash would let a reader test guesses of a password
		tasks = append(tasks, TaskInfo{store.Job{Connector: c.Name, Task: task}, shown})
	}
	return tasks
}

// Create adds a connector.
func (h *Herder) Create(ctx context.Context, name string, config map[string]string, target store.Target) (Info, error) {
	info, _, err := h.put(ctx, name, target, func(_ store.Connector, exists bool) (map[string]string, error) {
		if exists {
			return nil, errorf(http.StatusConflict, "Connector %s already exists", name)
		}
		return config, nil
	})
	return info, err
}

// Put adds a connector or replaces its configuration.
func (h *Herder) Put(ctx context.Context, name string, config map[string]string) (info Info, created bool, err error) {
	return h.put(ctx, name, store.Started, func(store.Connector, bool) (map[string]string, error) { return config, nil })
}

// Patch changes some keys of a connector. A nil value removes its key.
func (h *Herder) Patch(ctx context.Context, name string, changes map[string]*string) (Info, error) {
	info, _, err := h.put(ctx, name, store.Started, func(c store.Connector, exists bool) (map[string]string, error) {
		if !exists {
			return nil, notFound(name)
		}
		config := maps.Clone(c.Config)
		for key, value := range changes {
			if config[key] = client.Deref(value); value == nil {
				delete(config, key)
			}
		}
		return config, nil
	})
	return info, err
}

// edit returns the next configuration of a connector.
type edit func(c store.Connector, exists bool) (map[string]string, error)

// put stores the configuration that next returns. target applies to a new connector.
func (h *Herder) put(ctx context.Context, name string, target store.Target, next edit) (info Info, created bool, err error) {
	placed, err := h.place(ctx, name, next)
	if err != nil {
		return info, false, err
	}
	if placed.runtime.Name == store.RuntimeJava {
		ctx = patient(ctx)
	}

	err = h.change(ctx, func(snapshot store.Snapshot) ([]store.Record, error) {
		if err := h.checkMatch(ctx, snapshot, name); err != nil {
			return nil, err
		}

		c, exists := snapshot[name]
		config, err := h.edited(snapshot, name, next)
		if err != nil {
			return nil, err
		}
		if err := placed.covers(c, config); err != nil {
			return nil, err
		}

		c.Name = name
		c.Config, c.Runtime = config, placed.runtime
		if err := h.check(ctx, snapshot, c); err != nil {
			return nil, err
		}

		info, created = h.Describe(h.WithJavaTasks(c)), !exists
		records := []store.Record{c.Record()}
		if created {
			// This also replaces a target state that compaction may have left of an earlier connector.
			records = slices.Insert(records, 0, store.TargetRecord(name, target))
		}
		if c.PausedByRestore { // the configuration that this replaces may be its only inherited record
			records = slices.Insert(records, 0, store.TargetRecord(name, store.Paused))
		}
		return records, nil
	})
	if err == nil && !created {
		h.limitLag(ctx, store.Connector{Runtime: placed.runtime})
	}
	return info, created, err
}

// edited returns the configuration to store, with its name and its secrets.
func (h *Herder) edited(snapshot store.Snapshot, name string, next edit) (map[string]string, error) {
	stored, exists := snapshot[name]
	sent, err := next(stored, exists)
	if err != nil {
		return nil, err
	}

	if own, ok := sent["name"]; ok && own != name {
		return nil, errorf(http.StatusBadRequest, "Connector name configuration (%s) doesn't match connector name in the URL (%s)", own, name)
	}
	if name != strings.TrimSpace(name) {
		return nil, errorf(http.StatusBadRequest, "The connector's name %q begins or ends with a space; remove it.", name)
	}
	config := map[string]string{"name": name}
	maps.Copy(config, sent)
	if keys := h.o.Worker.Mask(stored).Restore(config, stored.Config); len(keys) > 0 {
		return nil, errorf(http.StatusBadRequest, "The value of %s contains %s in place of a secret; send the secret itself, or a "+
			"reference to a config provider.", strings.Join(keys, ", "), spec.Hidden)
	}

	return config, nil
}

// check returns an error unless a connector may be stored. Java's worker has validated its own.
func (h *Herder) check(ctx context.Context, snapshot store.Snapshot, c store.Connector) error {
	release, err := ChargeConfig(ctx, c.Config)
	if err != nil {
		return err
	}
	defer release()

	next := usage{connectors: 1}
	if !c.InJava() {
		parse := h.o.Worker.ParseNew
		if maps.Equal(snapshot[c.Name].Config, c.Config) {
			parse = h.o.Worker.Parse
		}

		parsed, err := parse(c.Config)
		if err != nil {
			return invalid(err)
		}

		// Only a sink is sure to use all of tasks.max. The connector checks again when it knows its tasks.
		if spec.IsSink(parsed.Plugin) {
			next.tasks = parsed.Config.Int("tasks.max")
		}
	}

	next.bytes = (1 + next.tasks) * spec.Size(c.Config)
	if err := checkRoom(snapshot, c.Name, next); err != nil {
		return errorf(http.StatusBadRequest, "There is no room for connector %s: %v.", c.Name, err)
	}

	return nil
}

// invalid returns the refusal of a configuration with problems.
func invalid(problems error) error {
	return errorf(http.StatusBadRequest, "Connector configuration is invalid and contains the following %d error(s):\n%v\n"+
		"You can also find the above list of errors at the endpoint `/connector-plugins/{connectorType}/config/validate`",
		len(spec.KeyErrors(problems)), problems)
}

// Delete removes a connector. Its offsets stay.
func (h *Herder) Delete(ctx context.Context, name string) error {
	var deleted store.Connector
	err := h.changeConnector(ctx, name, func(c store.Connector) ([]store.Record, error) {
		deleted = c
		return store.DeleteRecords(c), nil
	})
	if err != nil {
		return err
	}

	if deleted.InJava() {
		// Java's workers then treat a new connector of this name as new. If this fails, they get the change a moment later.
		_ = h.java.Load().Align(ctx, name)
		_ = h.java.Load().ResetTopics(ctx, name)
	}
	h.eraseSecrets(ctx, deleted)

	// Their workers do this too, unless they have crashed.
	for task := -1; task < len(deleted.Tasks); task++ {
		h.statuses.Delete(store.Job{Connector: name, Task: task})
	}
	return h.forgetTopics(ctx, name)
}

// SetTarget resumes, pauses or stops a connector. A stopped one has no tasks.
func (h *Herder) SetTarget(ctx context.Context, name string, target store.Target) error {
	return h.changeConnector(ctx, name, func(c store.Connector) (records []store.Record, err error) {
		if target == store.Stopped && len(c.Tasks) > 0 {
			records = store.TaskRecords(name, nil)
		}
		return append(records, store.TargetRecord(name, target)), nil
	})
}

// Restart restarts a connector, and returns its status with RESTARTING for what the request concerns.
func (h *Herder) Restart(ctx context.Context, name string, r store.Restart) (Status, error) {
	status, err := h.Status(ctx, name)
	if err != nil {
		return status, err
	}
	mark := func(s *JobStatus) {
		if !r.OnlyFailed || s.State == store.StateFailed {
			s.State, s.Trace = store.StateRestarting, ""
		}
	}
	mark(&status.Connector)
	for i := range status.Tasks {
		if r.IncludeTasks {
			mark(&status.Tasks[i].JobStatus)
		}
	}

	if status.Runtime == store.RuntimeJava {
		if err := h.Ready(ctx); err != nil {
			return status, err
		}
		if err := h.java.Load().Restart(ctx, name, r); err != nil {
			return status, err
		}
	}
	return status, h.changeConnector(ctx, name, func(store.Connector) ([]store.Record, error) {
		return []store.Record{store.RestartRecord(name, r)}, nil
	})
}

// RestartTask restarts one task.
func (h *Herder) RestartTask(ctx context.Context, job store.Job) error {
	if worker, err := h.javaOf(ctx, job.Connector); err != nil {
		return err
	} else if worker != nil {
		return worker.RestartTask(patient(ctx), job)
	}

	return h.changeConnector(ctx, job.Connector, func(c store.Connector) ([]store.Record, error) {
		if job.Task >= len(c.Tasks) {
			return nil, errorf(http.StatusNotFound, "Unknown task: %s", job)
		}
		return []store.Record{store.RestartTaskRecord(job)}, nil
	})
}

// SetClusterLevel sets the level of a logger on all workers.
func (h *Herder) SetClusterLevel(ctx context.Context, l store.Level) error {
	if _, err := parseLevel(l.Level); err != nil {
		return err
	}
	return h.change(ctx, func(store.Snapshot) ([]store.Record, error) { return []store.Record{store.LevelRecord(l)}, nil })
}

func (h *Herder) changeConnector(ctx context.Context, name string, decide func(store.Connector) ([]store.Record, error)) error {
	return h.change(ctx, func(snapshot store.Snapshot) ([]store.Record, error) {
		c, ok := snapshot[name]
		if !ok {
			return nil, notFound(name)
		}
		if err := h.checkMatch(ctx, snapshot, name); err != nil {
			return nil, err
		}
		return decide(c)
	})
}

// change writes only as a member of the group, so never beside Java's workers. A refused request does not start an unused worker.
func (h *Herder) change(ctx context.Context, decide func(store.Snapshot) ([]store.Record, error)) error {
	snapshot, err := h.configs.Sync(ctx)
	if err != nil {
		return err
	}
	if _, err := decide(snapshot); err != nil {
		return err
	}
	if err := h.Ready(ctx); err != nil {
		return err
	}
	return h.update(ctx, decide)
}

func (h *Herder) typeOf(c store.Connector) string {
	if c.InJava() {
		return c.Runtime.Type
	}

	plugin, err := h.o.Worker.Find(strings.TrimSpace(c.Config["connector.class"]))
	if err != nil {
		return "unknown"
	}
	return spec.Type(plugin)
}
