package store

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/klamm/klamm/internal/client/statelog"
)

// MaxTasks limits the tasks of one connector in the config topic. A worker has a lower limit of its own.
const MaxTasks = 10_000

// Target is the state that a user wants a connector to be in.
type Target string

// The target states.
const (
	Started Target = "STARTED"
	Paused  Target = "PAUSED"
	Stopped Target = "STOPPED"
)

// Job is a connector or one of its tasks: what runs on one worker.
type Job struct {
	// Connector is the connector's name.
	Connector string `json:"connector"`
	// Task is the task's number, or -1 for the connector itself.
	Task int `json:"task"`
}

// ConnectorJob returns the job of a connector itself.
func ConnectorJob(name string) Job { return Job{name, -1} }

// IsTask reports whether the job is a task.
func (j Job) IsTask() bool { return j.Task >= 0 }

// Compare orders jobs by connector and task.
func (j Job) Compare(other Job) int {
	return cmp.Or(strings.Compare(j.Connector, other.Connector), cmp.Compare(j.Task, other.Task))
}

// String returns the connector's name, and for a task also a dash and its number.
func (j Job) String() string {
	if j.IsTask() {
		return j.Connector + "-" + strconv.Itoa(j.Task)
	}
	return j.Connector
}

func parseTask(s string) (Job, error) {
	dash := strings.LastIndexByte(s, '-')
	n, err := strconv.Atoi(s[dash+1:])
	if dash < 0 || err != nil || n < 0 || n >= MaxTasks {
		return Job{}, fmt.Errorf("%q is not a connector's name and a task's number", s)
	}
	return Job{s[:dash], n}, nil
}

// Restarts counts the requests to restart a job. Only changes of the counts mean something.
type Restarts struct {
	// Always counts requests that apply in any state.
	Always int
	// IfFailed counts requests that apply to a failed job.
	IfFailed int
}

// Connector is what the config topic says about a connector. Its maps and slices are never changed.
type Connector struct {
	// Name is the connector's name.
	Name string
	// Config is the user's configuration, with references to config providers unresolved.
	Config map[string]string
	// Runtime says where the connector runs.
	Runtime Runtime
	// Target is the state that the user wants.
	Target Target
	// PausedByRestore says that Target is Paused only because the cluster was restored.
	PausedByRestore bool
	// Tasks are the configurations of its tasks.
	Tasks []map[string]string
	// Generation changes with every commit of Tasks. It means nothing to other workers.
	Generation int
	// Fenced says that no task of an earlier generation can commit a transaction.
	Fenced bool
	// FencedTasks is the number of tasks in the last generation that was allowed to run.
	FencedTasks int

	pending      map[int]map[string]string // task configurations that await their commit; only Configs uses it
	origin       origin                    // of the target state, or without one of the configuration
	restarts     Restarts
	taskRestarts Restarts
	oneTask      map[int]int
}

// Restarts returns the requests to restart a task, or, for -1, the connector.
func (c Connector) Restarts(task int) Restarts {
	if task < 0 {
		return c.restarts
	}
	return Restarts{c.taskRestarts.Always + c.oneTask[task], c.taskRestarts.IfFailed}
}

// Snapshot holds the connectors by name.
type Snapshot map[string]Connector

// Has reports whether a job exists.
func (s Snapshot) Has(job Job) bool {
	c, ok := s[job.Connector]
	return ok && job.Task < len(c.Tasks)
}

// Jobs returns all connectors and tasks, in no order.
func (s Snapshot) Jobs() (jobs []Job) {
	for name, c := range s {
		for task := -1; task < len(c.Tasks); task++ {
			jobs = append(jobs, Job{name, task})
		}
	}
	return jobs
}

// Record is a record of the config topic.
type Record = statelog.Record

// Configs holds the configurations of connectors. It is safe for concurrent use.
type Configs struct {
	log     *statelog.Log // nil in memory
	changed func()
	writing sync.Mutex // serializes updates in memory

	mu         sync.Mutex           // guards what follows
	connectors map[string]Connector // includes deleted ones, whose Config is nil
	taskKeys   map[Job]bool         // the tasks whose configuration is in the topic, also those of earlier generations
	commits    int
	levels     []Level
	authority  string
	isolation  json.RawMessage
}

// Level is a request to change the level of a logger on all workers.
type Level struct {
	// Logger is the logger's name.
	Logger string
	// Level is the new level.
	Level string
}

// NewConfigs returns configurations in a topic, or in memory if o is nil. It calls changed, which must not block, after each record.
func NewConfigs(o *statelog.Options, changed func()) *Configs {
	c := &Configs{changed: changed, connectors: map[string]Connector{}, taskKeys: map[Job]bool{}}
	if o != nil {
		c.log = statelog.New(*o, c)
	}
	return c
}

// NewCopyOfConfigs returns configurations in a topic as Java's workers read them, which a restore does not pause.
func NewCopyOfConfigs(o statelog.Options) *Configs {
	c := NewConfigs(nil, func() {})
	c.log = statelog.New(o, struct{ statelog.State }{c}) // which is no statelog.Heir
	return c
}

// Run follows the topic, from the first Sync until ctx ends.
func (c *Configs) Run(ctx context.Context) {
	if c.log != nil {
		c.log.Run(ctx)
	}
}

// Sync returns a snapshot with every write that was acknowledged before the call.
func (c *Configs) Sync(ctx context.Context) (Snapshot, error) {
	if c.log != nil {
		for failures := 1; ; failures++ {
			if err := c.log.Sync(ctx); err == nil {
				break
			} else if !tryAgain(ctx, err, failures) {
				return nil, err
			}
		}
	}
	return c.Snapshot(), nil
}

// Problem returns a *statelog.TopicError if the topic was unsafe when it was last checked.
func (c *Configs) Problem() error {
	if c.log == nil {
		return nil
	}

	return c.log.Problem()
}

// Used reports whether the topic has ever had a record or, without a topic, whether there is a connector.
func (c *Configs) Used() bool {
	if c.log == nil {
		return len(c.Snapshot()) > 0
	}

	return c.log.Used()
}

// Mirror returns a *mirrored.Error if the topic was a mirror when it was last checked.
func (c *Configs) Mirror() error {
	if c.log == nil {
		return nil
	}

	return c.log.Mirror()
}

// Snapshot returns the connectors as far as they have been read.
func (c *Configs) Snapshot() (s Snapshot) {
	if c.log == nil {
		c.writing.Lock()
		defer c.writing.Unlock()
		return c.snapshot()
	}
	c.log.View(func() { s = c.snapshot() })
	return s
}

// Update writes the records that decide returns, all or none, with no other write in between. It may call decide again.
// With them, it deletes the tasks' configurations that belong to no connector any more.
func (c *Configs) Update(ctx context.Context, decide func(Snapshot) ([]Record, error)) error {
	decideAll := func() ([]Record, error) {
		records, err := decide(c.snapshot())
		if err != nil || len(records) == 0 {
			return nil, err
		}
		return append(records, c.orphanedTasks(records)...), nil
	}
	if c.log != nil {
		return c.log.Update(ctx, decideAll)
	}

	c.writing.Lock()
	defer c.writing.Unlock()
	records, err := decideAll()
	if err != nil {
		return err
	}
	for _, r := range records {
		err = errors.Join(err, c.Apply(r.Key, r.Value))
	}
	return err
}

// orphanedTasks returns tombstones for the tasks of connectors that do not exist after a write. Their configurations hold
// passwords, and compaction keeps them otherwise. They include tasks that a connector had before it was stopped or scaled
// down, and those that Java's worker has left behind.
func (c *Configs) orphanedTasks(write []Record) (tombstones []Record) {
	const limit = 1000 // so that the write stays small; the next one continues

	hasValue := map[string]bool{}
	for _, r := range write {
		hasValue[string(r.Key)] = r.Value != nil
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	for _, job := range slices.SortedFunc(maps.Keys(c.taskKeys), Job.Compare) {
		exists, isWritten := hasValue[prefixConnector+job.Connector]
		if !isWritten {
			exists = c.connectors[job.Connector].Config != nil
		}

		key := prefixTask + job.String()
		if _, isWritten := hasValue[key]; !exists && !isWritten && len(tombstones) < limit {
			tombstones = append(tombstones, Record{Key: []byte(key)})
		}
	}
	return tombstones
}

// TakeLevels returns the requests for loggers that were read since the last call.
func (c *Configs) TakeLevels() (levels []Level) {
	c.mu.Lock()
	defer c.mu.Unlock()
	levels, c.levels = c.levels, nil
	return levels
}

// Reset implements statelog.State.
func (c *Configs) Reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.connectors)
	clear(c.taskKeys)
	c.authority = ""
	c.isolation = nil
}

// The keys of the config topic begin with these.
const (
	prefixConnector = "connector-"
	prefixTask      = "task-"
	prefixCommit    = "commit-"
	prefixTarget    = "target-state-"
	prefixFencing   = "tasks-fencing-"
	prefixRestart   = "restart-connector-"
	prefixLogger    = "logger-cluster-"
	// Java's workers forward this request over HTTP, and skip the record.
	prefixRestartTask = "klamm-restart-task-v1-"
)

// configValue has the fields of all values in the config topic.
type configValue struct {
	Properties   map[string]*string `json:"properties"`
	Tasks        int                `json:"tasks"`
	State        Target             `json:"state"`
	StateV2      Target             `json:"state.v2"`
	TaskCount    int                `json:"task-count"`
	IncludeTasks bool               `json:"include-tasks"`
	OnlyFailed   bool               `json:"only-failed"`
	Level        string             `json:"level"`
	Runtime      Runtime            `json:"klamm_runtime_v1"`
	PEM          string             `json:"pem"`
}

// Apply implements statelog.State.
func (c *Configs) Apply(key, value []byte) error { return c.apply(key, value, own) }

func (c *Configs) apply(key, value []byte, from origin) error {
	var v configValue
	if value != nil && unmarshal(value, &v) != nil {
		return fmt.Errorf("the value of key %q is not the expected JSON", key) // the parser's error could quote a secret
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.changed()
	for _, prefix := range []string{
		prefixConnector, prefixTask, prefixCommit, prefixTarget, prefixFencing, prefixRestart, prefixLogger, prefixRestartTask,
	} {
		if name, ok := strings.CutPrefix(string(key), prefix); ok && value == nil {
			c.applyTombstone(prefix, name)
			return nil
		} else if ok {
			return c.applyValue(prefix, name, v, from)
		}
	}
	if string(key) == KeyAuthority {
		c.authority = v.PEM
		return nil
	}
	if string(key) == KeyIsolation {
		c.isolation = bytes.Clone(value)
		return nil
	}
	if string(key) == "session-key" { // signs requests between Java's workers
		return nil
	}
	return fmt.Errorf("unknown key %q", key)
}

func (c *Configs) applyTombstone(prefix, name string) {
	if job, err := parseTask(name); prefix == prefixTask && err == nil {
		delete(c.taskKeys, job)
	}

	connector, known := c.connectors[name]
	switch {
	case !known:
		return
	case prefix == prefixConnector:
		// The count stays, because tasks of the deleted connector must be fenced before a new one of this name runs.
		connector = Connector{FencedTasks: connector.FencedTasks}
	case prefix == prefixTarget:
		connector.Target, connector.origin = "", own
	}
	c.connectors[name] = connector
}

// applyValue keeps task configurations that come before their connector's record, because compaction can leave them in that order.
func (c *Configs) applyValue(prefix, name string, v configValue, from origin) (err error) {
	job := ConnectorJob(name)
	if prefix == prefixTask || prefix == prefixRestartTask {
		if job, err = parseTask(name); err != nil {
			return err
		}
	}
	connector := c.connectors[job.Connector]
	switch prefix {
	case prefixConnector:
		connector.Config, connector.Runtime = withoutNulls(v.Properties), v.Runtime
		if from == inherited {
			connector.origin = inherited
		}
	case prefixTask:
		if connector.pending == nil {
			connector.pending = map[int]map[string]string{}
		}
		connector.pending[job.Task] = withoutNulls(v.Properties)
		c.taskKeys[job] = true
	case prefixCommit:
		c.commits++
		connector.commit(v.Tasks, c.commits)
	case prefixTarget:
		connector.Target, connector.origin = cmp.Or(v.StateV2, v.State), from
	case prefixFencing:
		connector.Fenced, connector.FencedTasks = true, min(max(v.TaskCount, 0), MaxTasks)
	case prefixRestart:
		connector.restart(v)
	case prefixRestartTask:
		counts := map[int]int{}
		maps.Copy(counts, connector.oneTask)
		counts[job.Task]++
		connector.oneTask = counts
	case prefixLogger:
		if c.log == nil || c.log.Loaded() { // like Java's, a worker that starts ignores earlier requests
			c.levels = append(c.levels, Level{name, v.Level})
		}
		return nil
	}
	c.connectors[job.Connector] = connector
	return nil
}

// commit makes the pending tasks valid. An incomplete set counts as none, and the connector then writes a new one.
func (c *Connector) commit(count, generation int) {
	c.Tasks, c.Generation, c.Fenced = nil, generation, false
	for task := range count {
		if c.pending[task] == nil {
			c.Tasks = nil
			break
		}
		c.Tasks = append(c.Tasks, c.pending[task])
	}
	c.pending = nil
}

func (c *Connector) restart(v configValue) {
	count := func(r *Restarts) {
		if v.OnlyFailed {
			r.IfFailed++
		} else {
			r.Always++
		}
	}
	count(&c.restarts)
	if v.IncludeTasks {
		count(&c.taskRestarts)
	}
}

func (c *Configs) snapshot() Snapshot {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := Snapshot{}
	for name, connector := range c.connectors {
		if connector.Config != nil {
			connector.Name, connector.Target = name, cmp.Or(connector.Target, Started)
			connector.pauseIfInherited()
			s[name] = connector
		}
	}
	return s
}

func withoutNulls(properties map[string]*string) map[string]string {
	values := make(map[string]string, len(properties))
	for key, value := range properties {
		if value != nil {
			values[key] = *value
		}
	}
	return values
}

// ConnectorRecord returns the record that sets a connector's configuration.
func ConnectorRecord(name string, config map[string]string) Record {
	return record(prefixConnector+name, map[string]any{"properties": config})
}

// DeleteRecords returns the records that delete a connector. Unlike Java's worker, they also delete its tasks' configurations,
// which may hold secrets.
func DeleteRecords(c Connector) []Record {
	records := []Record{{Key: []byte(prefixConnector + c.Name)}, {Key: []byte(prefixTarget + c.Name)}}
	for task := range c.Tasks {
		records = append(records, Record{Key: []byte(prefixTask + Job{c.Name, task}.String())})
	}
	return records
}

// TaskRecords returns the records that replace a connector's tasks.
func TaskRecords(name string, tasks []map[string]string) (records []Record) {
	for task, config := range tasks {
		records = append(records, record(prefixTask+Job{name, task}.String(), map[string]any{"properties": config}))
	}
	return append(records, record(prefixCommit+name, map[string]any{"tasks": len(tasks)}))
}

// TargetRecord returns the record that sets a connector's target state.
func TargetRecord(name string, target Target) Record {
	old := target
	if target == Stopped {
		old = Paused
	}
	return record(prefixTarget+name, map[string]any{"state": old, "state.v2": target})
}

// FencingRecord returns the record that lets the current tasks run, once all earlier ones are fenced.
func FencingRecord(c Connector) Record {
	return record(prefixFencing+c.Name, map[string]any{"task-count": len(c.Tasks)})
}

// Restart says what to restart together with a connector.
type Restart struct {
	// IncludeTasks restarts its tasks too.
	IncludeTasks bool `json:"include-tasks"`
	// OnlyFailed leaves alone what has not failed.
	OnlyFailed bool `json:"only-failed"`
}

// RestartRecord returns the record that restarts a connector.
func RestartRecord(name string, r Restart) Record { return record(prefixRestart+name, r) }

// RestartTaskRecord returns the record that restarts one task.
func RestartTaskRecord(job Job) Record { return record(prefixRestartTask+job.String(), struct{}{}) }

// LevelRecord returns the record that sets the level of a logger on all workers.
func LevelRecord(l Level) Record {
	return record(prefixLogger+l.Logger, map[string]any{"level": l.Level})
}

func record(key string, value any) Record {
	data, _ := json.Marshal(value) // only strings, numbers and booleans
	return Record{Key: []byte(key), Value: data}
}
