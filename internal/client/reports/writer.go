package reports

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/kafka/smallcluster"
)

const (
	// refreshInterval is how often a job that has not changed is written again, so that retention never takes it.
	refreshInterval = ForgetAfter / 3
	// maxFigureUpdates is how many jobs are written with a heartbeat only because their figures have moved. It bounds the size
	// of the topic, which every health check reads.
	maxFigureUpdates = 20
	// replicas is for a new topic. A cluster with fewer brokers gets one replica on each.
	replicas = 3
)

// Writer publishes the reports of one instance. It connects, and creates the topic, in its first Write. One goroutine may use it.
type Writer struct {
	config   *client.Config
	identity Report // the fields that never change

	cl     *client.Client // nil until it is needed, and after an error
	offset int64          // of the latest heartbeat through cl, or -1

	jobs      map[key]*sentJob
	heartbeat Report // the latest, without its time
	beatAt    time.Time
	figuresAt time.Time // when figures were last updated
}

// sentJob is a job that the topic has, or may have.
type sentJob struct {
	state State
	since int64

	value   []byte
	summary []byte    // the value without its figures
	at      time.Time // zero if the topic may lack the value
}

// NewWriter returns a writer for an instance of a service, with a new id.
func NewWriter(config *client.Config, service, instance string) *Writer {
	return &Writer{
		config:   config,
		identity: Report{Service: service, Run: rand.Text(), Instance: instance, StartedMs: time.Now().UnixMilli()},
		jobs:     map[key]*sentJob{},
	}
}

// Write publishes what has changed in a report, and a heartbeat if one is due. It sets who reports and when, and since when each
// job is in its state. After an error, the next call writes everything.
func (w *Writer) Write(ctx context.Context, r Report) error {
	err := w.connect(ctx)
	if err == nil {
		err = w.write(ctx, r)
	}
	if err != nil {
		w.Close()
		return fmt.Errorf("write to topic %s: %w", Topic, err)
	}

	return nil
}

// Deadline returns when Write must be called again at the latest, so that readers see the instance as alive.
func (w *Writer) Deadline() time.Time { return w.beatAt.Add(HeartbeatInterval + HeartbeatInterval/10) }

// Stop withdraws the instance and its jobs until the next Write, and closes the connection.
func (w *Writer) Stop(ctx context.Context) error {
	defer w.Close()
	return w.Write(ctx, Report{Stopped: true})
}

// Close closes the connection, and writes nothing.
func (w *Writer) Close() {
	if w.cl != nil {
		w.cl.Close()
		w.cl = nil
	}
}

// IsRefusal reports whether an error of Write means that the service's user lacks a right.
func IsRefusal(err error) bool {
	refusals := []error{kerr.TopicAuthorizationFailed, kerr.ClusterAuthorizationFailed, kerr.PolicyViolation}
	return slices.ContainsFunc(refusals, func(refusal error) bool { return errors.Is(err, refusal) })
}

func (w *Writer) connect(ctx context.Context) error {
	if w.cl != nil {
		return nil
	}

	// Records that are flushed together share a batch, so that readers see a heartbeat together with its jobs.
	// A record that is written twice does no harm, so no producer id is needed.
	cl, err := w.config.Connect(ctx,
		kgo.DefaultProduceTopic(Topic),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ManualFlushing(),
		kgo.MaxBufferedRecords(1<<20),
		kgo.DisableIdempotentWrite(),
		kgo.RequiredAcks(kgo.AllISRAcks()),
		kgo.UnknownTopicRetries(1),
	)
	if err != nil {
		return err
	}

	w.cl = cl
	w.offset = -1
	w.distrust()

	for {
		_, w.identity.Cluster, err = describe(ctx, cl)
		if errors.Is(err, kerr.UnknownTopicOrPartition) {
			if err := createTopic(ctx, cl); err != nil {
				return err
			}
		} else if !errors.Is(err, kerr.LeaderNotAvailable) {
			return err
		}

		if !client.Sleep(ctx, retryDelay) {
			return err
		}
	}
}

// distrust makes the next write repeat everything.
func (w *Writer) distrust() {
	w.beatAt = time.Time{}
	for _, sent := range w.jobs {
		sent.at = time.Time{}
	}
}

func (w *Writer) write(ctx context.Context, r Report) error {
	now := time.Now()

	// A heartbeat may be early, so that it needs no wake-up of its own.
	isDue := now.Sub(w.beatAt) > HeartbeatInterval/2

	figureUpdates := 0
	if now.Sub(w.figuresAt) > HeartbeatInterval/2 {
		figureUpdates = maxFigureUpdates
		w.figuresAt = now
	}
	records, gone := w.changes(r.Jobs, now, figureUpdates)

	heartbeat := r
	heartbeat.Jobs = nil
	heartbeat.Service = w.identity.Service
	heartbeat.Run = w.identity.Run
	heartbeat.Instance = w.identity.Instance
	heartbeat.Cluster = w.identity.Cluster
	heartbeat.StartedMs = w.identity.StartedMs
	heartbeat.JobCount = len(w.jobs) - len(gone)
	if len(records) == 0 && !isDue && bytes.Equal(encodeHeartbeat(heartbeat), encodeHeartbeat(w.heartbeat)) {
		return nil
	}

	w.heartbeat = heartbeat
	w.beatAt = now
	heartbeat.SentMs = now.UnixMilli()
	last := &kgo.Record{Key: heartbeat.key().bytes(), Value: encodeHeartbeat(heartbeat)}
	if err := w.produce(ctx, append(records, last)); err != nil {
		return err
	}

	// Until here a job that is gone stays known, so that its tombstone is written again after an error.
	for _, k := range gone {
		delete(w.jobs, k)
	}

	wasReplaced := last.Offset <= w.offset
	w.offset = last.Offset
	if wasReplaced { // the topic is a new one, or has lost records
		w.distrust()
		return w.write(ctx, r)
	}
	return nil
}

// changes returns the records for the jobs that must be written, and the keys of those that are gone.
func (w *Writer) changes(jobs []Job, now time.Time, figureUpdates int) (records []*kgo.Record, gone []key) {
	current := map[key]Job{}
	for _, job := range jobs {
		k := w.identity.key()
		k.kind = job.Kind
		k.name = job.Name

		current[k] = job
		if w.jobs[k] == nil {
			w.jobs[k] = &sentJob{}
		}
	}

	// The jobs that have waited longest get the figure updates.
	byAge := func(a, b key) int { return w.jobs[a].at.Compare(w.jobs[b].at) }
	for _, k := range slices.SortedFunc(maps.Keys(w.jobs), byAge) {
		job, exists := current[k]
		if !exists {
			gone = append(gone, k)
			records = append(records, &kgo.Record{Key: k.bytes()})
			continue
		}

		sent := w.jobs[k]
		if job.State != sent.state {
			sent.state = job.State
			sent.since = now.UnixMilli()
		}
		job.SinceMs = sent.since

		value := encodeJob(job)
		isFresh := now.Sub(sent.at) < refreshInterval
		if isFresh && bytes.Equal(value, sent.value) {
			continue
		}

		summary := encodeJob(job.withoutFigures())
		if isFresh && bytes.Equal(summary, sent.summary) {
			if figureUpdates == 0 {
				continue
			}
			figureUpdates--
		}

		sent.value = value
		sent.summary = summary
		sent.at = now
		records = append(records, &kgo.Record{Key: k.bytes(), Value: value})
	}

	return records, gone
}

// withoutFigures returns what a verdict depends on. A cause has counts in it, so only its presence is kept.
func (j Job) withoutFigures() Job {
	j.Cause = strconv.FormatBool(j.Cause != "")
	j.Lag = 0
	j.LagMs = 0
	j.Dropped = min(j.Dropped, 1)
	if j.View != nil {
		j.View = &ViewState{Name: j.View.Name, Building: j.View.Building, RowErrors: min(j.View.RowErrors, 1)}
	}
	return j
}

func (w *Writer) produce(ctx context.Context, records []*kgo.Record) error {
	results := make(chan error, len(records))
	for _, record := range records {
		w.cl.Produce(ctx, record, func(_ *kgo.Record, err error) { results <- err })
	}
	if err := w.cl.Flush(ctx); err != nil {
		return err
	}

	for range records {
		if err := <-results; err != nil {
			return err
		}
	}
	return nil
}

// createTopic returns nil also if somebody else has created the topic.
func createTopic(ctx context.Context, cl *client.Client) error {
	milliseconds := func(d time.Duration) *string { return new(strconv.FormatInt(d.Milliseconds(), 10)) }

	// Retention removes the records of instances that have died, by the brokers' clocks and without anybody's help.
	configs := map[string]*string{
		"cleanup.policy":         new("compact,delete"),
		"retention.ms":           milliseconds(ForgetAfter),
		"segment.ms":             milliseconds(refreshInterval),
		"segment.bytes":          new(strconv.Itoa(4 << 20)),
		"message.timestamp.type": new("LogAppendTime"),
	}

	for {
		_, err := cl.Admin.CreateTopic(ctx, 1, replicas, configs, Topic)
		if errors.Is(err, kerr.InvalidReplicationFactor) {
			err = smallcluster.CreateTopic(ctx, cl.Client, 1, replicas, configs, Topic)
		}

		switch {
		case errors.Is(err, kerr.TopicAlreadyExists):
			return nil
		default:
			return err
		}
	}
}
