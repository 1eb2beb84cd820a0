package loss

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/internal/kafka/release"
)

const (
	// recoveryTime is how long an attempt has to run until the job's earlier stops count as overcome.
	recoveryTime = 10 * time.Second
	// pollInterval is how soon a waiting job notices an acceptance.
	pollInterval = 500 * time.Millisecond
)

// Options describe a job.
type Options struct {
	Name Name
	// Task is as in Stop.
	Task string
	// Group has the offsets of the job's inputs. It may be empty.
	Group string
	// Logger is told of each accepted loss that the job passes.
	Logger *slog.Logger
}

// Job is one process's part of a job. It outlasts the job's attempts, and is safe for concurrent use.
type Job struct {
	o       Options
	stopLog *StopLog
	// stopped is the loss at which the latest attempt has failed, or nil.
	stopped atomic.Pointer[Error]
}

// NewJob returns a job that has met no loss.
func NewJob(o Options) *Job { return &Job{o: o, stopLog: NewStopLog()} }

type jobKey struct{}

// WithJob returns a context in which a stream application runs as a job of its host, such as a SQL query.
func WithJob(ctx context.Context, j *Job) context.Context { return context.WithValue(ctx, jobKey{}, j) }

// JobOf returns the job of WithJob, or nil.
func JobOf(ctx context.Context) *Job {
	j, _ := ctx.Value(jobKey{}).(*Job)
	return j
}

// Check returns nil if an operator has accepted a loss, and the caller then continues past it. Otherwise it stores the stop,
// and returns an *Error with which the attempt must end.
func (j *Job) Check(ctx context.Context, cl *kgo.Client, l Loss) error {
	id, isAccepted, err := j.store(ctx, cl, l)
	if isAccepted {
		j.o.Logger.Warn("continues past a loss that an operator has accepted", "event", "job_loss_accepted",
			"id", id, "position", l.Position, "cause", l.Cause)
		return nil
	}

	stopped := &Error{Loss: l, Advice: advice(id, err), id: id, needsLevel: errors.Is(err, release.ErrNotRaised)}
	if ctx.Err() == nil { // otherwise the loss may have been accepted
		j.stopped.Store(stopped)
	}
	return stopped
}

// Stopped returns the loss at which the latest attempt has failed, or nil.
func (j *Job) Stopped() *Error { return j.stopped.Load() }

// Begin notes that an attempt begins. If that runs for a while without meeting a loss, the cause of the job's earlier stops
// is gone, so they are removed. Should the attempt only be slow to reach one, it stores that again. The caller must call end
// before it closes the client.
func (j *Job) Begin(ctx context.Context, cl *kgo.Client) (end func()) {
	j.stopped.Store(nil)

	ctx, cancel := context.WithCancel(ctx)
	var clearing sync.WaitGroup
	clearing.Go(func() {
		if backoff.Sleep(ctx, recoveryTime) && j.Stopped() == nil {
			// A job without rights on the topic has stored nothing there.
			_ = j.clear(ctx, cl, func(s Stop) bool { return s.Task == j.o.Task })
		}
	})

	return func() {
		cancel()
		clearing.Wait()
	}
}

// Clear removes the stops of all the job's tasks, as when the job is deleted.
func (j *Job) Clear(ctx context.Context, cl *kgo.Client) error {
	return j.clear(ctx, cl, func(Stop) bool { return true })
}

func (j *Job) clear(ctx context.Context, cl *kgo.Client, isOver func(Stop) bool) error {
	open, err := j.stopLog.Stops(ctx, cl)
	if err != nil {
		return err
	}

	var removals []change
	for _, s := range open {
		if s.Job == j.o.Name && isOver(s) {
			removals = append(removals, change{key: stopPrefix + s.ID})
		}
	}
	return write(ctx, cl, removals)
}

// Wait is the pause between two attempts. It ends early once the loss that has stopped the job is accepted, or can be stored
// at last. It reports false if ctx has ended.
func (j *Job) Wait(ctx context.Context, cl *kgo.Client, pause time.Duration) bool {
	stopped := j.Stopped()
	if stopped == nil || stopped.id == "" {
		return backoff.Sleep(ctx, pause)
	}

	waiting, cancel := context.WithTimeout(ctx, pause)
	defer cancel()

	for backoff.Sleep(waiting, pollInterval) {
		_, isAccepted, err := j.stopLog.lookUp(waiting, cl, stopped.id)
		if isAccepted || stopped.needsLevel && release.Require08(waiting, cl) == nil {
			break
		}
		if err != nil {
			<-waiting.Done() // the next attempt reports it
		}
	}
	return ctx.Err() == nil
}

// errNotStored marks a failure to write a stop to a stop log that the job can read.
var errNotStored = errors.New("the stop is not stored")

// store writes the stop of a loss, unless a stop has it already, or it is accepted. It returns the id to accept.
func (j *Job) store(ctx context.Context, cl *kgo.Client, l Loss) (id string, isAccepted bool, err error) {
	topicID, err := idOf(ctx, cl, l.Topic)
	if err != nil {
		return "", false, err
	}
	id = l.id(j.o.Name, topicID)

	stored, isAccepted, err := j.stopLog.lookUp(ctx, cl, id)
	switch {
	case isAccepted || err != nil:
		return id, isAccepted, err
	case stored != "":
		return stored, false, nil
	}

	stop := Stop{
		ID:       id,
		Job:      j.o.Name,
		Task:     j.o.Task,
		Group:    j.o.Group,
		Position: l.Position,
		Cause:    l.Cause,
		Remedy:   l.Remedy,
		Since:    time.Now(),
	}
	stop.Covers = j.related(ctx, cl, l, id)
	if len(stop.Covers) > 0 && l.Detail == deletedDetail {
		stop.Cause += fmt.Sprintf(", and so were records in %d more of the job's partitions", len(stop.Covers))
	}

	if err := write(ctx, cl, []change{put(stopPrefix, stop)}); err != nil {
		return id, false, errors.Join(errNotStored, err)
	}
	return id, false, nil
}

// idOf returns the id of a topic, or zero if there is no such topic.
func idOf(ctx context.Context, cl *kgo.Client, topic string) ([16]byte, error) {
	if topic == "" {
		return [16]byte{}, nil
	}

	described, err := fetch.Describe(ctx, cl, topic)
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return [16]byte{}, nil
	} else if err != nil {
		return [16]byte{}, fmt.Errorf("describe topic %s: %w", topic, err)
	}
	return described.TopicID, nil
}

// advice says how to accept a loss, after store has returned err.
func advice(id string, err error) string {
	switch {
	case err == nil:
		return acceptAdvice(id)
	case errors.Is(err, release.ErrNotRaised):
		return "this loss cannot be accepted while " + release.ErrNotRaised.Error()
	case errors.Is(err, errNotStored):
		return acceptAdvice(id) + " --force"
	case errors.Is(err, kerr.TopicAuthorizationFailed) && id != "":
		return "let the job's user read topic " + TopicName + ", and then, " + acceptAdvice(id) + " --force"
	default:
		return "the next attempt says how to accept this loss, because this one could not " + err.Error()
	}
}
