package controller

import (
	"net/netip"
	"strings"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// maxACLs is how many access control entries one request may create or delete, as in Kafka.
const maxACLs = 10_000

// The codes of resource types and operations that an access control entry can have.
const (
	firstResourceType, lastResourceType, clusterResourceType = 2, 7, 4
	firstOperation, lastOperation                            = 2, 15
)

// clusterName is the name of the only resource of the type cluster.
const clusterName = "kafka-cluster"

// createACLs decides which access control entries are created. One that exists already is not an error, and gets no
// second record. The response is a *wire.CreateAclsResponse.
func createACLs(req *wire.CreateAclsRequest) Decision {
	return func(img *metadata.Image, env *Env) ([]metadata.Record, wire.Message, error) {
		resp := &wire.CreateAclsResponse{Results: make([]wire.CreateAclsResponseAclCreationResult, len(req.Creations))}
		var wanted []wire.AccessControlEntryRecord
		for i := range req.Creations {
			c := &req.Creations[i]
			err := checkACL(img, c)
			if err == nil && len(req.Creations) > maxACLs {
				err = code.Errorf(code.PolicyViolation, "The request creates %d ACLs, and at most %d are allowed; split it.", len(req.Creations), maxACLs)
			}
			if err != nil {
				resp.Results[i].ErrorCode, resp.Results[i].ErrorMessage = int16(code.Of(err)), code.Message(err)
				continue
			}
			a := wire.AccessControlEntryRecord{ResourceType: c.ResourceType, ResourceName: c.ResourceName, PatternType: c.ResourcePatternType,
				Principal: c.Principal, Host: c.Host, Operation: c.Operation, PermissionType: c.PermissionType}
			wanted = append(wanted, a)
		}
		return missingACLs(img, env, wanted), resp, nil
	}
}

// missingACLs returns a record for each of some entries that does not exist yet, in their order.
func missingACLs(img *metadata.Image, env *Env, wanted []wire.AccessControlEntryRecord) (recs []metadata.Record) {
	missing := map[wire.AccessControlEntryRecord]bool{}
	for _, a := range wanted {
		missing[a] = true
	}

	for a := range img.ACLs() {
		same := *a
		same.Id, same.Tags = wire.UUID{}, nil
		delete(missing, same)
	}

	for _, a := range wanted {
		if missing[a] {
			delete(missing, a)
			a.Id = env.newID()
			recs = append(recs, &a)
		}
	}
	return recs
}

// checkACL returns an error if an access control entry makes no sense.
func checkACL(img *metadata.Image, c *wire.CreateAclsRequestAclCreation) error {
	switch {
	case c.ResourceType < firstResourceType || c.ResourceType > lastResourceType:
		return code.Errorf(code.InvalidRequest, "An ACL cannot have resource type %d; name the type of one resource.", c.ResourceType)
	case c.ResourcePatternType != metadata.LiteralPattern && c.ResourcePatternType != metadata.PrefixedPattern:
		return code.Errorf(code.InvalidRequest, "An ACL cannot have pattern type %d; use literal or prefixed.", c.ResourcePatternType)
	case c.Operation < firstOperation || c.Operation > lastOperation:
		return code.Errorf(code.InvalidRequest, "An ACL cannot have operation %d; name one operation, or all.", c.Operation)
	case c.PermissionType != metadata.Deny && c.PermissionType != metadata.Allow:
		return code.Errorf(code.InvalidRequest, "An ACL cannot have permission type %d; use deny or allow.", c.PermissionType)
	case c.ResourceName == "":
		return code.Errorf(code.InvalidRequest, "The ACL's resource has no name; use * for all resources of the type.")
	case c.ResourceType == clusterResourceType && c.ResourceName != clusterName:
		return code.Errorf(code.InvalidRequest, "The ACL names the cluster %q; the only valid name is %s.", c.ResourceName, clusterName)
	case !strings.Contains(c.Principal, ":"):
		return code.Errorf(code.InvalidRequest, "The ACL's principal %q has no type; write User:%s.", c.Principal, c.Principal)
	case c.Host == "":
		return code.Errorf(code.InvalidRequest, "The ACL has no host; use * for all.")
	case !strings.Contains(c.Host, "/"):
		return nil
	case img.Feature(metadata.VersionFeature) < versionOfRanges:
		return code.Errorf(code.UnsupportedVersion, "The ACL's host %q is a range of addresses, which needs metadata.version %d or higher; the cluster is at %d.", c.Host, versionOfRanges, img.Feature(metadata.VersionFeature))
	}
	if r, err := netip.ParsePrefix(c.Host); err != nil || r.Addr().Is4In6() { // no client has an address like ::ffff:10.0.0.1
		return code.Errorf(code.InvalidRequest, "The ACL's host %q is no range of addresses; write it as 10.1.0.0/16 or 2001:db8::/32.", c.Host)
	}
	return nil
}

// deleteACLs decides which access control entries are deleted: all that one of the filters finds. The response is a
// *wire.DeleteAclsResponse, with what each filter has found.
func deleteACLs(req *wire.DeleteAclsRequest) Decision {
	return func(img *metadata.Image, _ *Env) ([]metadata.Record, wire.Message, error) {
		resp := &wire.DeleteAclsResponse{FilterResults: make([]wire.DeleteAclsResponseDeleteAclsFilterResult, len(req.Filters))}
		deleted := map[wire.UUID]bool{}
		var recs []metadata.Record
		found := 0
		for i := range req.Filters {
			f, result := &req.Filters[i], &resp.FilterResults[i]
			if err := checkACLFilter(f); err != nil {
				result.ErrorCode, result.ErrorMessage = int16(code.Of(err)), code.Message(err)
				continue
			}
			for a := range img.ACLs() {
				if !metadata.Selects(f, a) {
					continue
				}
				if !deleted[a.Id] {
					deleted[a.Id] = true
					recs = append(recs, &wire.RemoveAccessControlEntryRecord{Id: a.Id})
				}
				if found++; found > maxACLs {
					return nil, tooManyDeleted(len(req.Filters)), nil
				}
				result.MatchingAcls = append(result.MatchingAcls, wire.DeleteAclsResponseDeleteAclsMatchingAcl{ResourceType: a.ResourceType, ResourceName: a.ResourceName,
					PatternType: a.PatternType, Principal: a.Principal, Host: a.Host, Operation: a.Operation, PermissionType: a.PermissionType})
			}
		}
		return recs, resp, nil
	}
}

// tooManyDeleted returns the response to a request that would delete more than maxACLs entries, and deletes none.
func tooManyDeleted(filters int) *wire.DeleteAclsResponse {
	err := code.Errorf(code.InvalidRequest, "The request finds more than %d ACLs, and deletes none; use narrower filters.", maxACLs)
	resp := &wire.DeleteAclsResponse{}
	for range filters {
		resp.FilterResults = append(resp.FilterResults, wire.DeleteAclsResponseDeleteAclsFilterResult{ErrorCode: int16(code.Of(err)), ErrorMessage: code.Message(err)})
	}
	return resp
}

// checkACLFilter returns an error if a filter has a code that no entry can have.
func checkACLFilter(f *wire.DeleteAclsRequestDeleteAclsFilter) error {
	switch {
	case f.ResourceTypeFilter < 1 || f.ResourceTypeFilter > lastResourceType || f.PatternTypeFilter < metadata.AnyPattern || f.PatternTypeFilter > metadata.PrefixedPattern:
		return code.Errorf(code.InvalidRequest, "The filter has an unknown resource type or pattern type: %d and %d.", f.ResourceTypeFilter, f.PatternTypeFilter)
	case f.Operation < 1 || f.Operation > lastOperation || f.PermissionType < metadata.AnyPermission || f.PermissionType > metadata.Allow:
		return code.Errorf(code.InvalidRequest, "The filter has an unknown operation or permission type: %d and %d.", f.Operation, f.PermissionType)
	}
	return nil
}
