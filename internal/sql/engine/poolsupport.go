package engine

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/internal/kafka/member"
	"github.com/klamm/klamm/internal/protocol/points"
)

var errRollbackPossible = errors.New("the cluster can still go back to release 0.6, which has no pools; " +
	"once all nodes and SQL servers are upgraded, run: klamm cluster upgrade")

// poolSupport says whether a new view may be in a pool. A server of release 0.6 cannot read the record of such a view, and then
// changes nothing.
type poolSupport struct {
	// obstacle is why it may not, or nil.
	obstacle error
	// isAutomatic says that a view begins a pool without being asked to. In Apache Kafka, nothing tells whether the operator has
	// given up going back.
	isAutomatic bool
}

func (x *execution) poolSupport() (support poolSupport, err error) {
	w := x.viewWatcher()
	if w.Connect == nil { // a cluster in memory
		return support, nil
	}

	cl, err := w.Connect(x.ctx)
	if err != nil {
		return support, err
	}

	ctx, cancel := context.WithTimeout(x.ctx, cl.Timeout)
	defer cancel()

	versions, err := client.Checked(client.VersionsRequest().RequestWith(ctx, cl))
	if err != nil {
		return support, fmt.Errorf("read the feature levels of the cluster: %w", err)
	}

	// Nodes of release 0.6 refuse this level.
	isKlamm := slices.ContainsFunc(versions.SupportedFeatures, func(f kmsg.ApiVersionsResponseSupportedFeature) bool {
		return f.Name == points.Feature
	})
	support.isAutomatic = slices.ContainsFunc(versions.FinalizedFeatures, func(f kmsg.ApiVersionsResponseFinalizedFeature) bool {
		return f.Name == points.Feature && f.MaxVersionLevel >= points.PartsLevel
	})

	if isKlamm && !support.isAutomatic {
		support.obstacle = errRollbackPossible
	} else if host := x.findOldServer(ctx, cl); host != "" {
		support.obstacle = fmt.Errorf("the SQL server at %s has release 0.6 or older, which has no pools; upgrade it",
			strings.TrimPrefix(host, "/"))
	}
	return support, nil
}

// findOldServer returns the host of a server that does not know pools, or "". Each server is a member of the group of each query
// that it can run, so a few groups show them all.
func (x *execution) findOldServer(ctx context.Context, cl *client.Client) string {
	const enough = 3

	checked := 0
	for _, id := range slices.Sorted(maps.Keys(x.catalog.Queries)) {
		q := x.catalog.Queries[id]
		if q.Pool != nil || q.Paused {
			continue
		}

		group := member.NewCoordinator(cl.Client, q.Application)
		host := oldClassicMember(ctx, group, q.Application)
		if host == "" && q.Plan.View == nil {
			host = oldStreamsMember(ctx, group, q.Application)
		}

		checked++
		if host != "" || checked == enough {
			return host
		}
	}

	return ""
}

// oldClassicMember returns "" also if the group is of another type, or cannot be described.
func oldClassicMember(ctx context.Context, coordinator kmsg.Requestor, group string) (host string) {
	request := kmsg.NewPtrDescribeGroupsRequest()
	request.Groups = []string{group}

	response, err := request.RequestWith(ctx, coordinator)
	if err != nil || len(response.Groups) == 0 {
		return ""
	}

	for _, m := range response.Groups[0].Members {
		var wire kmsg.ConsumerMemberMetadata
		var own struct{ Placement *materialize.Placement }
		if wire.ReadFrom(m.ProtocolMetadata) == nil && json.Unmarshal(wire.UserData, &own) == nil && own.Placement == nil {
			return m.ClientHost
		}
	}

	return ""
}

// oldStreamsMember is oldClassicMember for a streams group.
func oldStreamsMember(ctx context.Context, coordinator kmsg.Requestor, group string) (host string) {
	request := kmsg.NewPtrStreamsGroupDescribeRequest()
	request.Groups = []string{group}

	response, err := request.RequestWith(ctx, coordinator)
	if err != nil || len(response.Groups) == 0 {
		return ""
	}

	for _, m := range response.Groups[0].Members {
		isPoolsTag := func(tag kmsg.StreamsGroupDescribeResponseGroupMemberClientTag) bool {
			return tag.Key == materialize.PoolsTag
		}
		if !slices.ContainsFunc(m.ClientTags, isPoolsTag) {
			return m.ClientHost
		}
	}

	return ""
}
