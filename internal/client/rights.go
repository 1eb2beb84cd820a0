package client

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/security/auth"
)

// RightsCheck returns those of some rights that a client is known to lack. Brokers do not log such a question.
type RightsCheck func(ctx context.Context, rights []auth.Right) (lacking []auth.Right)

type rightsKey struct{}

// WithRightsCheck returns a context for requests that a program makes by itself, in a user's name. With it, [Forbidden]
// holds back those that a broker would refuse, and log as the user's attempts. A nil check ends that.
func WithRightsCheck(ctx context.Context, check RightsCheck) context.Context {
	return context.WithValue(ctx, rightsKey{}, check)
}

// Forbidden returns the error with which a broker would refuse a request, if ctx has a [RightsCheck] and that says so.
// It only saves a request, and protects nothing.
func Forbidden(ctx context.Context, op auth.Operation, resource auth.ResourceType, name string) error {
	return ForbiddenAmong(ctx, op, resource, []string{name})[name]
}

// ForbiddenAmong is [Forbidden] for many resources. The result has the errors by name.
func ForbiddenAmong(ctx context.Context, op auth.Operation, resource auth.ResourceType, names []string) map[string]error {
	check, _ := ctx.Value(rightsKey{}).(RightsCheck)
	if check == nil || len(names) == 0 {
		return nil
	}

	rights := Map(names, func(name string) auth.Right { return auth.Right{Operation: op, Resource: resource, Name: name} })
	refusals := map[string]error{}
	for _, r := range check(ctx, rights) {
		refusals[r.Name] = refusalOf(resource)
	}
	return refusals
}

// WithReadableConfig returns the topics without those whose configuration is [Forbidden] to read.
func WithReadableConfig(ctx context.Context, topics ...string) []string {
	refusals := ForbiddenAmong(ctx, auth.DescribeConfigs, auth.Topic, topics)
	return slices.DeleteFunc(slices.Clone(topics), func(name string) bool { return refusals[name] != nil })
}

func refusalOf(resource auth.ResourceType) error {
	switch resource {
	case auth.Topic:
		return kerr.TopicAuthorizationFailed
	case auth.Group:
		return kerr.GroupAuthorizationFailed
	case auth.TransactionalID:
		return kerr.TransactionalIDAuthorizationFailed
	}
	return kerr.ClusterAuthorizationFailed
}

// forbiddenRequest is [Forbidden] for the requests with which clients look at the whole cluster. Klamm's own questions
// about the balancer, the store and the disks are tagged fields of these.
func forbiddenRequest(ctx context.Context, request kmsg.Request) error {
	switch request.(type) {
	case *kmsg.DescribeQuorumRequest, *kmsg.DescribeLogDirsRequest, *kmsg.ListPartitionReassignmentsRequest:
		return Forbidden(ctx, auth.Describe, auth.Cluster, auth.ClusterName)
	}
	return nil
}

// Request is the library's, and obeys a [RightsCheck] in requests about the whole cluster.
func (c *Client) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	if err := forbiddenRequest(ctx, request); err != nil {
		return nil, err
	}
	return c.Client.Request(ctx, request)
}

// LogDirs asks all brokers for their log directories, with some partitions, or with all if that is nil. It leaves out
// the brokers that do not answer, or refuse.
func (c *Client) LogDirs(ctx context.Context, partitions kadm.TopicsSet) kadm.DescribedAllLogDirs {
	if forbiddenRequest(ctx, new(kmsg.DescribeLogDirsRequest)) != nil {
		return kadm.DescribedAllLogDirs{}
	}

	dirs, _ := c.Admin.DescribeAllLogDirs(ctx, partitions)
	return dirs
}

// AskBroker is [Client.Request] for one broker. It sends the request again if the connection fails.
func (c *Client) AskBroker(ctx context.Context, id int32, request kmsg.Request) (kmsg.Response, error) {
	if err := forbiddenRequest(ctx, request); err != nil {
		return nil, err
	}
	return c.Broker(int(id)).RetriableRequest(ctx, request)
}
