package service

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/kafka/incarnation"
	"github.com/klamm/klamm/internal/service/access"
)

// probeTimeout is how long each step of a health check waits for the cluster.
const probeTimeout = 5 * time.Second

// Probe asks the cluster whether a topic exists, over a connection of its own. With an empty name, it only checks that the
// cluster answers.
func (e Env) Probe(ctx context.Context, config *client.Config, topic string) (exists bool, problem *Problem) {
	if e.HasTopic != nil {
		return e.HasTopic(topic), nil
	}

	exists, err := topicExists(ctx, config, topic)
	if err != nil {
		return false, &Problem{Reason: Unreachable, Cause: err}
	}
	return exists, nil
}

// Reach returns the health of a service without state: whether a broker answers. config is for a service without logins.
func (e Env) Reach(ctx context.Context, logins *access.Logins, config *client.Config) *Problem {
	if logins == nil {
		_, problem := e.Probe(ctx, config, "")
		return problem
	}
	if e.HasTopic != nil { // the cluster is this process
		return nil
	}

	if err := logins.Ping(ctx); err != nil {
		return &Problem{Reason: Unreachable, Cause: err}
	}
	return nil
}

// CheckState returns the health of a service that keeps its state in a log. It starts to read the log only if the topic exists or
// has existed, so that an unused service stays unconnected.
func (e Env) CheckState(ctx context.Context, config *client.Config, topic string, log *statelog.Log) *Problem {
	read := log.Sync
	if !log.Loaded() && log.Failure() == nil {
		exists, problem := e.Probe(ctx, config, topic)
		if problem != nil {
			return problem
		}
		if !exists && (e.HasTopic != nil || !log.WasWritten(ctx)) { // HasTopic knows deleted topics too
			return nil
		}
		read = log.Verify
	}

	reading, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	err := read(reading)
	if unsafe := log.Problem(); unsafe != nil {
		return &Problem{Reason: UnsafeTopic, Cause: unsafe}
	}
	if statelog.IsTopicError(err) {
		return &Problem{Reason: UnsafeTopic, Cause: err}
	}
	if errors.Is(err, incarnation.ErrRestoring) {
		return &Problem{Reason: Restoring}
	}
	if err == nil {
		return nil
	}

	if _, problem := e.Probe(ctx, config, topic); problem != nil {
		return problem
	}
	if failure := log.Failure(); failure != nil { // says more than a timeout
		err = failure
	}
	return &Problem{Reason: Behind, Cause: err}
}

func topicExists(ctx context.Context, config *client.Config, topic string) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	cl, err := config.Connect(ctx)
	if err != nil {
		return false, err
	}
	defer cl.Close()

	q := kmsg.NewPtrMetadataRequest()
	q.Topics = []kmsg.MetadataRequestTopic{} // not nil, which would ask for all
	if topic != "" {
		q.Topics = append(q.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	response, err := q.RequestWith(ctx, cl)
	if err != nil || len(response.Topics) == 0 {
		return false, err
	}

	err = kerr.ErrorForCode(response.Topics[0].ErrorCode)
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return false, nil
	}
	return err == nil, err
}
