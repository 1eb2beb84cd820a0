package reports

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/internal/security/auth"
)

const (
	// readTimeout limits reading the topic to its end, and one exchange with a broker.
	readTimeout = 5 * time.Second
	// watchTime is how long a reader waits for the heartbeat of an instance that may be alive.
	watchTime = HeartbeatInterval + 2*time.Second
	// retryDelay is the pause before a reader looks for the topic's leader again.
	retryDelay = 100 * time.Millisecond
)

// Read returns the reports of the instances that have not stopped, sorted by service and instance. It returns none if the topic
// does not exist. If a heartbeat seems old, it waits up to seven seconds for the next, because clocks may differ.
//
// It needs the right to read Topic. Brokers log each refusal, so a caller that has a list of topics should look there first.
func Read(ctx context.Context, cl *client.Client) ([]Report, error) {
	r, err := catchUp(ctx, cl)
	if r == nil {
		return nil, err
	}

	// Heartbeats are judged as of this moment, so that one that was recent does not age during the wait for another.
	now := cl.Now()
	r.reading.watching = true

	// The caller needs time for what it does with the reports.
	wait := watchTime
	if end, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(end)/2)
	}
	r.reading.hurried = wait < watchTime

	for deadline := time.Now().Add(wait); r.reading.inDoubt(now) && time.Now().Before(deadline); {
		if _, err := r.fetch(ctx, min(time.Until(deadline)+time.Millisecond, time.Second)); err != nil {
			return nil, err
		}
	}

	return r.reading.reports(now), nil
}

// Latest is like Read, but does not wait for heartbeats. So an instance looks silent if the reader's clock is far off.
func Latest(ctx context.Context, cl *client.Client) ([]Report, error) {
	r, err := catchUp(ctx, cl)
	if r == nil {
		return nil, err
	}

	return r.reading.reports(cl.Now()), nil
}

// Jobs returns JobsOf the Latest reports. It lacks the jobs of services that are stopped, are older than 0.7, or may not write
// to Topic.
func Jobs(ctx context.Context, cl *client.Client) ([]Job, error) {
	all, err := Latest(ctx, cl)
	return JobsOf(all), err
}

// JobsOf returns each job once, with the worst state and all the topics and groups that any instance reports, sorted by kind and
// name. A job that only silent instances report is Unknown.
func JobsOf(reports []Report) (jobs []Job) {
	type id struct {
		stateTopic string
		kind       Kind
		name       string
	}
	index := map[id]int{}

	// The silent instances come last, because they count only for the jobs that no other has taken over.
	for _, silent := range []bool{false, true} {
		for _, report := range reports {
			if report.Silent != silent {
				continue
			}

			for _, job := range report.Jobs {
				own := id{report.StateTopic, job.Kind, job.Name}
				i, isKnown := index[own]
				if silent {
					job.State = Unknown
				}

				if !isKnown {
					index[own] = len(jobs)
					jobs = append(jobs, job)
				} else if !silent {
					jobs[i] = jobs[i].merge(job)
				}
			}
		}
	}

	slices.SortStableFunc(jobs, compareJobs)
	return jobs
}

// merge returns the part that is doing worse, with the topics and groups of both.
func (j Job) merge(other Job) Job {
	if Worse(j.State, other.State) != j.State {
		j, other = other, j
	}

	for i, list := range j.lists() {
		all := slices.Concat(*list, *other.lists()[i])
		slices.Sort(all)
		*list = slices.Compact(all)
	}

	j.ReadsPattern = cmp.Or(j.ReadsPattern, other.ReadsPattern)
	j.OwnsPrefix = cmp.Or(j.OwnsPrefix, other.OwnsPrefix)
	j.View = cmp.Or(j.View, other.View)
	j.Partial = j.Partial || other.Partial
	return j
}

// reader applies the topic to a reading. Services write only to its first partition.
type reader struct {
	cl      *client.Client
	topic   *fetch.Reader
	reading *reading
	located bool // topic knows the leader
}

// catchUp reads the topic to its end. It returns no reader if that fails, or if there is no topic.
func catchUp(ctx context.Context, cl *client.Client) (*reader, error) {
	if err := client.Forbidden(ctx, auth.Read, auth.Topic, Topic); err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()

	r := &reader{cl: cl, topic: fetch.NewReader(readTimeout), reading: newReading("")}
	for {
		switch done, err := r.fetch(ctx, 0); {
		case errors.Is(err, kerr.UnknownTopicOrPartition):
			return nil, nil
		case err != nil:
			return nil, err
		case done:
			return r, nil
		}
	}
}

// fetch applies one response, and reports whether that reached the end. It follows a leader that has moved.
func (r *reader) fetch(ctx context.Context, wait time.Duration) (done bool, err error) {
	const attempts = 5

	for range attempts {
		done, err = r.fetchOnce(ctx, wait)
		if err == nil {
			return done, nil
		}

		isMissing := !r.located && errors.Is(err, kerr.UnknownTopicOrPartition)
		if isMissing || errors.Is(err, kerr.TopicAuthorizationFailed) || !backoff.Sleep(ctx, retryDelay) {
			break
		}
		r.located = false
	}

	return false, fmt.Errorf("topic %s cannot be read: %w", Topic, err)
}

func (r *reader) fetchOnce(ctx context.Context, wait time.Duration) (done bool, err error) {
	if !r.located {
		topic, cluster, err := describe(ctx, r.cl)
		if err != nil {
			return false, err
		}
		if err := r.topic.Update(topic); err != nil {
			return false, err
		}

		r.reading.cluster = cluster
		r.located = true
	}

	var batch fetch.Batch
	err = r.topic.Fetch(ctx, r.cl.Client, []int32{0}, wait, func(_ int32, fetched fetch.Batch) { batch = fetched })
	if trimmed, ok := errors.AsType[*fetch.TrimmedError](err); ok {
		r.topic.Seek(0, trimmed.Start)
		return false, nil
	}
	if err != nil {
		return false, err
	}

	for _, record := range batch.Records {
		if err := r.reading.add(record); err != nil {
			return false, err
		}
	}

	// Behind an open transaction, all instances look silent. That is never taken for health.
	return batch.Next >= batch.End, nil
}

// describe returns the topic's metadata and the cluster's id. It never creates the topic.
func describe(ctx context.Context, cl *client.Client) (topic *kmsg.MetadataResponseTopic, cluster string, err error) {
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: new(Topic)}}

	response, err := request.RequestWith(ctx, cl)
	if err != nil {
		return nil, "", err
	}
	if len(response.Topics) != 1 {
		return nil, "", errors.New("the broker's response lacks the topic")
	}

	topic = &response.Topics[0]
	if topic.ErrorCode == 0 && len(topic.Partitions) == 0 {
		return nil, "", kerr.LeaderNotAvailable
	}
	return topic, client.Deref(response.ClusterID), kerr.ErrorForCode(topic.ErrorCode)
}
