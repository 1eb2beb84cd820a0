package store

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/statelog"
)

// State is the state of a connector or a task.
type State string

// The states.
const (
	StateUnassigned State = "UNASSIGNED"
	StateRunning    State = "RUNNING"
	StatePaused     State = "PAUSED"
	StateStopped    State = "STOPPED"
	StateFailed     State = "FAILED"
	StateRestarting State = "RESTARTING"
)

// Status is what a worker reports about a job.
type Status struct {
	// State is the job's state.
	State State `json:"state"`
	// Trace is the error of a failed job, or the outage that a running one waits for.
	Trace string `json:"trace,omitempty"`
	// Worker is the host and port of the worker.
	Worker string `json:"worker_id"`
	// Generation is the generation of the workers' group in which the status was written.
	Generation int32 `json:"generation"`
	// Version is the connector's version.
	Version string `json:"version,omitempty"`
	// Progress is a source's last report.
	Progress Progress `json:"klamm_progress_v1,omitzero"`
	// Warnings are a task's warnings, one a line, oldest first. They are one string so that statuses can be compared.
	Warnings string `json:"klamm_warnings_v1,omitempty"`
}

// WarningList returns the warnings one by one.
func (s Status) WarningList() []string {
	return strings.FieldsFunc(s.Warnings, func(r rune) bool { return r == '\n' })
}

// Progress is connect.Progress with names for JSON.
type Progress struct {
	// Step says what the task is doing.
	Step string `json:"step"`
	// Done is the number of records so far.
	Done int64 `json:"done"`
	// Total is the estimated number of records, or 0.
	Total int64 `json:"total"`
}

const (
	prefixConnectorStatus = "status-connector-"
	prefixTaskStatus      = "status-task-"
	prefixTopicStatus     = "status-topic-"
	topicSeparator        = ":connector-"
)

// Statuses holds the statuses of jobs, and the topics that each connector has used. It is safe for concurrent use.
type Statuses struct {
	cl     *client.Client // nil in memory
	turn   turn           // guards reader
	reader reader

	mu          sync.Mutex // guards what follows
	jobs        map[Job]Status
	shadowed    map[Job]bool // the topic's last record for the job was ignored
	topics      map[string]map[string]bool
	inJava      map[Job]string // the worker of Java that has last said that it has the job
	javaReports int
	deleted     map[Job]deletedStatus
}

// deletedStatus is the last status of a job, and when its tombstone was read.
type deletedStatus struct {
	Status
	at time.Time
}

// NewStatuses returns statuses in the topic of a guard, or in memory if cl is nil.
func NewStatuses(cl *client.Client, guard *statelog.Guard) *Statuses {
	s := &Statuses{cl: cl, turn: make(turn, 1)}
	s.reader = reader{topic: guard.Topic, guard: guard, apply: s.apply, reset: s.reset}
	s.reset()
	return s
}

// Sync reads what all workers have written.
func (s *Statuses) Sync(ctx context.Context) error {
	if s.cl == nil {
		return nil
	}
	if err := s.turn.take(ctx); err != nil {
		return err
	}
	defer s.turn.release()
	return s.reader.catchUp(ctx, s.cl)
}

// All returns the statuses as far as they have been read.
func (s *Statuses) All() map[Job]Status {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.jobs)
}

// AllAndDeleted is like All, and adds the last statuses of the jobs that were deleted within some time. The leader of Java's
// workers deletes the status of a task before the task has stopped.
func (s *Statuses) AllAndDeleted(within time.Duration) map[Job]Status {
	s.mu.Lock()
	defer s.mu.Unlock()

	all := maps.Clone(s.jobs)
	for job, last := range s.deleted {
		if time.Since(last.at) < within {
			all[job] = last.Status
		}
	}
	return all
}

// Stored reports whether status is the last record of a job, which is the one that compaction keeps.
func (s *Statuses) Stored(job Job, status Status) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.jobs[job] == status && !s.shadowed[job]
}

// JavaWorkers returns the connectors on which Java's workers have reported, by the workers' ids.
func (s *Statuses) JavaWorkers() map[string][]string {
	s.mu.Lock()
	defer s.mu.Unlock()

	workers := map[string][]string{}
	for job, worker := range s.inJava {
		workers[worker] = append(workers[worker], job.Connector)
	}
	return workers
}

// JavaReports counts the statuses of Java's workers that were read.
func (s *Statuses) JavaReports() int {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.javaReports
}

// Put writes a status in the background.
func (s *Statuses) Put(job Job, status Status) {
	value, _ := json.Marshal(status) // only strings and numbers
	s.write(statusKey(job), value)
}

// Delete removes a status in the background.
func (s *Statuses) Delete(job Job) { s.write(statusKey(job), nil) }

// Topics returns the topics that a connector has used, sorted.
func (s *Statuses) Topics(connector string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.topics[connector]))
}

// UseTopic notes in the background that a task has used a topic, unless that is known.
func (s *Statuses) UseTopic(job Job, topic string) {
	s.mu.Lock()
	known := s.topics[job.Connector][topic]
	s.addTopic(job.Connector, topic)
	s.mu.Unlock()
	if !known {
		value, _ := json.Marshal(map[string]any{"topic": map[string]any{
			"name": topic, "connector": job.Connector, "task": job.Task, "discoverTimestamp": time.Now().UnixMilli(),
		}})
		s.write(prefixTopicStatus+topic+topicSeparator+job.Connector, value)
	}
}

// ResetTopics forgets in the background which topics a connector has used.
func (s *Statuses) ResetTopics(connector string) {
	for _, topic := range s.Topics(connector) {
		s.write(prefixTopicStatus+topic+topicSeparator+connector, nil)
	}
}

// Flush waits for the writes in the background.
func (s *Statuses) Flush(ctx context.Context) error {
	if s.cl == nil {
		return nil
	}
	return s.cl.Flush(ctx)
}

// write drops a record if the producer's buffer is full, or the topic is unsafe. The job's worker notices that and writes it
// again.
func (s *Statuses) write(key string, value []byte) {
	r := &kgo.Record{Topic: s.reader.topic, Key: []byte(key), Value: value}
	if s.cl == nil {
		s.apply(r)
		return
	}
	if s.reader.guard.Problem() == nil {
		s.cl.TryProduce(context.Background(), r, nil)
	}
}

func statusKey(job Job) string {
	if job.IsTask() {
		return prefixTaskStatus + job.String()
	}
	return prefixConnectorStatus + job.Connector
}

func (s *Statuses) reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.jobs, s.shadowed, s.topics = map[Job]Status{}, map[Job]bool{}, map[string]map[string]bool{}
	s.inJava, s.deleted = map[Job]string{}, map[Job]deletedStatus{}
}

// apply ignores records that it does not understand. Statuses are only reports, and their workers write them again.
func (s *Statuses) apply(r *kgo.Record) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if name, ok := strings.CutPrefix(string(r.Key), prefixConnectorStatus); ok {
		s.applyStatus(ConnectorJob(name), r.Value)
	} else if name, ok := strings.CutPrefix(string(r.Key), prefixTaskStatus); ok {
		if job, err := parseTask(name); err == nil {
			s.applyStatus(job, r.Value)
		}
	} else if name, ok := strings.CutPrefix(string(r.Key), prefixTopicStatus); ok {
		topic, connector, _ := strings.Cut(name, topicSeparator)
		if r.Value == nil {
			delete(s.topics[connector], topic)
		} else {
			s.addTopic(connector, topic)
		}
	}
}

func (s *Statuses) applyStatus(job Job, value []byte) {
	delete(s.shadowed, job)
	var status Status
	if value == nil || unmarshal(value, &status) != nil {
		if last, known := s.jobs[job]; known {
			s.noteDeleted(job, last)
		}
		delete(s.jobs, job)
		delete(s.inJava, job)
		return
	}
	delete(s.deleted, job)

	if bytes.Contains(value, []byte(`"trace":null`)) { // Klamm leaves the field out
		s.javaReports++
		s.inJava[job] = status.Worker
		if status.State == StateUnassigned {
			delete(s.inJava, job)
		}
	}

	// A worker that gave up a job may report that after the next one has started it.
	current, known := s.jobs[job]
	if known && status.State == StateUnassigned && status.Worker != current.Worker && status.Generation <= current.Generation {
		s.shadowed[job] = true
		return
	}
	s.jobs[job] = status
}

func (s *Statuses) noteDeleted(job Job, last Status) {
	if len(s.deleted) >= MaxTasks {
		clear(s.deleted)
	}
	s.deleted[job] = deletedStatus{last, time.Now()}
}

func (s *Statuses) addTopic(connector, topic string) {
	if s.topics[connector] == nil {
		s.topics[connector] = map[string]bool{}
	}
	s.topics[connector][topic] = true
}
