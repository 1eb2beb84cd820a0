package controller

import (
	"fmt"
	"slices"
	"strings"

	"github.com/cockroachdb/datadriven"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// acls runs the commands about access control lists. Each line is one entry or filter: the resource's type, name and pattern
// type, the principal, the host, the operation and the permission type. NULL matches all.
func (c *cluster) acls(d *datadriven.TestData, out *strings.Builder) {
	code := func(s string) int8 { return int8(number(s)) }
	switch d.Cmd {
	case "grant":
		req := &wire.CreateAclsRequest{}
		for _, f := range lines(d.Input) {
			req.Creations = append(req.Creations, wire.CreateAclsRequestAclCreation{ResourceType: code(f[0]), ResourceName: strings.Trim(f[1], "'"), ResourcePatternType: code(f[2]),
				Principal: f[3], Host: strings.Trim(f[4], "'"), Operation: code(f[5]), PermissionType: code(f[6])})
		}
		for _, r := range c.ask(req).(*wire.CreateAclsResponse).Results {
			line(out, "created", r.ErrorCode, r.ErrorMessage)
		}
	case "revoke":
		req := &wire.DeleteAclsRequest{}
		for _, f := range lines(d.Input) {
			req.Filters = append(req.Filters, wire.DeleteAclsRequestDeleteAclsFilter{ResourceTypeFilter: code(f[0]), ResourceNameFilter: value(f[1]), PatternTypeFilter: code(f[2]),
				PrincipalFilter: value(f[3]), HostFilter: value(f[4]), Operation: code(f[5]), PermissionType: code(f[6])})
		}
		for _, r := range c.ask(req).(*wire.DeleteAclsResponse).FilterResults {
			line(out, fmt.Sprintf("found %d", len(r.MatchingAcls)), r.ErrorCode, r.ErrorMessage)
		}
	}
	entries := slices.SortedFunc(c.img.ACLs(), metadata.CompareACLs)
	for _, e := range entries {
		fmt.Fprintf(out, "  %d %s %d %s %s %d %d\n", e.ResourceType, e.ResourceName, e.PatternType, e.Principal, e.Host, e.Operation, e.PermissionType)
	}
}
