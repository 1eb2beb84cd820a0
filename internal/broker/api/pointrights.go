package api

import (
	"cmp"
	"context"
	"strings"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/security/auth"
)

// answerFunc answers a query about restore points.
type answerFunc func(context.Context, *points.Query) (*points.Answer, error)

// isOrdinary reports whether a query is open to a client that may create topics in the cluster, but not alter it. Such a
// query concerns the cluster's own points, keeps none for longer, deletes none, and restores at most one topic or queue.
func isOrdinary(q *points.Query) bool {
	if len(q.Delete) > 0 || len(q.Release) > 0 || q.List != nil && q.List.Cluster != "" {
		return false
	}
	if c := q.Create; c != nil && (c.Full || c.Pin != nil) {
		return false
	}
	if v := q.Verify; v != nil && v.Cluster != "" {
		return false
	}

	r := q.Restore
	if r == nil {
		return true
	}

	// Other settings, such as a delay topic's target, need rights that only the requests for topics check.
	for key := range r.Configs {
		if key != "retention.ms" && key != "retention.bytes" {
			return false
		}
	}
	return r.Cluster == "" && r.Topic != "" && !r.Merge
}

// answerOrdinary answers a query that isOrdinary. A restore is planned first, because only the plan names all its topics.
func (api *storeAPI) answerOrdinary(c *rpc.Call) answerFunc {
	return func(ctx context.Context, q *points.Query) (*points.Answer, error) {
		if q.Restore == nil {
			return api.points.Answer(ctx, q)
		}

		restore := *q.Restore
		restore.Begin = false
		answer, err := api.points.Answer(ctx, &points.Query{Restore: &restore})
		if err != nil {
			return nil, err
		}
		if err := api.mayRestore(c, &restore, answer.Plan); err != nil {
			return nil, err
		}
		if !q.Restore.Begin || answer.Plan.Point == nil {
			return answer, nil
		}

		// A newer point could have other topics than the one that was checked.
		restore.Choice = points.Choice{Point: answer.Plan.Point.ID}
		restore.Begin = true
		return api.points.Answer(ctx, &points.Query{Restore: &restore})
	}
}

// mayRestore returns an error unless the client could do by itself what a restore does: read the old records, write them to
// their new topic, delete what that replaces, and set the offsets of any group. The plan also shows the cluster's ACLs and
// settings.
func (api *storeAPI) mayRestore(c *rpc.Call, q *points.RestoreQuery, plan *points.Plan) error {
	asked, _, _ := strings.Cut(q.Topic, "/")
	needed := []auth.Right{
		{Operation: auth.Describe, Resource: auth.Cluster, Name: auth.ClusterName},
		{Operation: auth.DescribeConfigs, Resource: auth.Cluster, Name: auth.ClusterName},
		{Operation: auth.Read, Resource: auth.Topic, Name: asked},
	}
	onTopic := func(operation auth.Operation, name string) {
		needed = append(needed, auth.Right{Operation: operation, Resource: auth.Topic, Name: name})
	}

	for _, t := range plan.Topics {
		onTopic(auth.Read, t.Name)
		onTopic(auth.Write, cmp.Or(q.As, t.Name))
		if q.Replace {
			onTopic(auth.Delete, cmp.Or(q.As, t.Name))
		}
		if target := delay.Target(t.Configs); target != "" {
			onTopic(auth.Write, target)
		}
	}
	if plan.Groups {
		needed = append(needed, auth.Right{Operation: auth.Read, Resource: auth.Group, Name: "*"})
	}

	for _, r := range needed {
		if !api.allowed(c, r.Operation, r.Resource, r.Name) {
			return code.Errorf(code.ClusterAuthorizationFailed,
				"this restore needs the right to %s %s %s, or to alter the cluster", r.Operation, r.Resource, r.Name)
		}
	}
	return nil
}
