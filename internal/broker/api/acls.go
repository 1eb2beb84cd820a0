package api

import (
	"context"
	"slices"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
)

// aclAPIs serves the APIs about access control lists (KIP-140). The controller decides on changes.
type aclAPIs struct {
	permissions
	failures
	controller *controllerClient
}

// may returns an error if the caller may not do op to the cluster, or if there are no ACLs.
func (api *aclAPIs) may(c *rpc.Call, op auth.Operation) error {
	switch {
	case !api.allowed(c, op, auth.Cluster, auth.ClusterName):
		return code.ClusterAuthorizationFailed
	case !api.authorizer.Enabled():
		return code.Errorf(code.SecurityDisabled, "no authorizer is configured; set authorizer.class.name")
	}
	return nil
}

// unknownCode reports whether one of some codes is the one for unknown values, with which Kafka closes the connection.
func unknownCode(codes ...int8) bool { return slices.Contains(codes, 0) }

// describeACLs returns the entries that a filter finds, by resource.
func (api *aclAPIs) describeACLs(c *rpc.Call, q *wire.DescribeAclsRequest, r *rpc.Reply) wire.Message {
	if unknownCode(q.ResourceTypeFilter, q.PatternTypeFilter, q.Operation, q.PermissionType) {
		refuse(r, code.Errorf(code.InvalidRequest, "a filter for ACLs has the code 0, which stands for unknown values"))
		return nil
	}
	a := &wire.DescribeAclsResponse{}
	if err := api.may(c, auth.Describe); err != nil {
		a.ErrorCode, a.ErrorMessage = api.failure(err)
		return a
	}
	filter := wire.DeleteAclsRequestDeleteAclsFilter(*q)
	var found []*wire.AccessControlEntryRecord
	for e := range api.controller.feed.Image().ACLs() {
		if metadata.Selects(&filter, e) {
			found = append(found, e)
		}
	}
	slices.SortStableFunc(found, metadata.CompareACLs)
	for _, e := range found {
		last := len(a.Resources) - 1
		if last < 0 || a.Resources[last].ResourceType != e.ResourceType || a.Resources[last].ResourceName != e.ResourceName || a.Resources[last].PatternType != e.PatternType {
			a.Resources = append(a.Resources, wire.DescribeAclsResponseDescribeAclsResource{ResourceType: e.ResourceType, ResourceName: e.ResourceName, PatternType: e.PatternType})
			last++
		}
		a.Resources[last].Acls = append(a.Resources[last].Acls, wire.DescribeAclsResponseAclDescription{Principal: e.Principal, Host: e.Host, Operation: e.Operation, PermissionType: e.PermissionType})
	}
	return a
}

// change has the controller change entries, if the caller may do that.
func (api *aclAPIs) change(ctx context.Context, c *rpc.Call, q wire.Message) (wire.Message, error) {
	if err := api.may(c, auth.Alter); err != nil {
		return nil, err
	}
	return api.controller.ask(ctx, c, q)
}

// createACLs creates entries. Each has a result of its own.
func (api *aclAPIs) createACLs(ctx context.Context, c *rpc.Call, q *wire.CreateAclsRequest, r *rpc.Reply) wire.Message {
	for i := range q.Creations {
		if e := &q.Creations[i]; unknownCode(e.ResourceType, e.ResourcePatternType, e.Operation, e.PermissionType) {
			refuse(r, code.Errorf(code.InvalidRequest, "an ACL has the code 0, which stands for unknown values"))
			return nil
		}
	}
	response, err := api.change(ctx, c, q)
	if err == nil {
		return response
	}
	a := &wire.CreateAclsResponse{Results: make([]wire.CreateAclsResponseAclCreationResult, len(q.Creations))}
	e, message := api.failure(err)
	for i := range a.Results {
		a.Results[i].ErrorCode, a.Results[i].ErrorMessage = e, message
	}
	return a
}

// deleteACLs deletes the entries that filters find. Each filter has a result of its own.
func (api *aclAPIs) deleteACLs(ctx context.Context, c *rpc.Call, q *wire.DeleteAclsRequest, r *rpc.Reply) wire.Message {
	for i := range q.Filters {
		if f := &q.Filters[i]; unknownCode(f.ResourceTypeFilter, f.PatternTypeFilter, f.Operation, f.PermissionType) {
			refuse(r, code.Errorf(code.InvalidRequest, "a filter for ACLs has the code 0, which stands for unknown values"))
			return nil
		}
	}
	response, err := api.change(ctx, c, q)
	if err == nil {
		return response
	}
	a := &wire.DeleteAclsResponse{FilterResults: make([]wire.DeleteAclsResponseDeleteAclsFilterResult, len(q.Filters))}
	e, message := api.failure(err)
	for i := range a.FilterResults {
		a.FilterResults[i].ErrorCode, a.FilterResults[i].ErrorMessage = e, message
	}
	return a
}
