package changes

import (
	"cmp"
	"crypto/hmac"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/security/scram"
)

func (c Cluster) ofSecurity(request wire.Message) (all []Change, covered bool) {
	switch q := request.(type) {
	case *wire.CreateAclsRequest:
		for i, e := range q.Creations {
			all = append(all, aclChange("create", e).in(strconv.Itoa(i)))
		}

	case *wire.DeleteAclsRequest:
		for i, f := range q.Filters {
			all = append(all, aclChange("delete what matches", filterRule(f)).in(strconv.Itoa(i)))
		}

	case *wire.AlterClientQuotasRequest:
		for _, e := range q.Entries {
			all = append(all, change("quota", entityName(e.Entity), list(e.Ops, quotaStep)))
		}

	case *wire.AlterUserScramCredentialsRequest:
		for _, u := range q.Upsertions {
			all = append(all, change("user", u.Name, "set the password for "+scram.Mechanism(u.Mechanism).String()))
		}
		for _, u := range q.Deletions {
			all = append(all, change("user", u.Name, "delete the password for "+scram.Mechanism(u.Mechanism).String()))
		}

	case *wire.CreateDelegationTokenRequest:
		owner := cmp.Or(orElse(q.OwnerPrincipalName, ""), "the caller")
		all = append(all, change("token", "(new)", "create for "+owner).in(""))

	case *wire.RenewDelegationTokenRequest:
		all = append(all, change("token", c.tokenID(q.Hmac), "renew").in(""))

	case *wire.ExpireDelegationTokenRequest:
		all = append(all, change("token", c.tokenID(q.Hmac), "expire").in(""))

	default:
		return nil, false
	}

	return all, true
}

type rule = wire.CreateAclsRequestAclCreation

var permissions = map[int8]string{metadata.AnyPermission: "allow or deny", metadata.Deny: "deny", metadata.Allow: "allow"}

func aclChange(verb string, r rule) Change {
	resource := fmt.Sprintf("%s:%s", auth.ResourceType(r.ResourceType), r.ResourceName)
	right := fmt.Sprintf("%s %s %s", r.Principal, auth.Operation(r.Operation), resource)

	var prefix string
	if r.ResourcePatternType == metadata.PrefixedPattern {
		prefix = "*"
	}

	detail := fmt.Sprintf("%s: %s %s%s from %s", verb, permissions[r.PermissionType], right, prefix, r.Host)
	one := change("acl", resource+prefix, detail)
	one.Names = []string{right}
	return one
}

func filterRule(f wire.DeleteAclsRequestDeleteAclsFilter) rule {
	return rule{
		ResourceType:        f.ResourceTypeFilter,
		ResourceName:        orElse(f.ResourceNameFilter, "(any)"),
		ResourcePatternType: f.PatternTypeFilter,
		Principal:           orElse(f.PrincipalFilter, "(any)"),
		Host:                orElse(f.HostFilter, "(any)"),
		Operation:           f.Operation,
		PermissionType:      f.PermissionType,
	}
}

// deletedACLs replaces each filter that has succeeded with the ACLs that it has deleted.
func deletedACLs(filters []Change, response *wire.DeleteAclsResponse) (all []Change) {
	for i, filter := range filters {
		if i >= len(response.FilterResults) || response.FilterResults[i].ErrorCode != 0 {
			all = append(all, filter)
			continue
		}

		for _, m := range response.FilterResults[i].MatchingAcls {
			deleted := rule{
				ResourceType:        m.ResourceType,
				ResourceName:        m.ResourceName,
				ResourcePatternType: m.PatternType,
				Principal:           m.Principal,
				Host:                m.Host,
				Operation:           m.Operation,
				PermissionType:      m.PermissionType,
			}
			all = append(all, aclChange("delete", deleted).in(filter.result))
		}
	}

	return all
}

// entityName sorts the parts of a quota's entity, because a response may have them in another order.
func entityName[T wire.AlterClientQuotasRequestEntityData | wire.AlterClientQuotasResponseEntityData](entity []T) string {
	var parts []string
	for _, either := range entity {
		part := wire.AlterClientQuotasRequestEntityData(either)
		parts = append(parts, part.EntityType+"="+orElse(part.EntityName, "(default)"))
	}

	slices.Sort(parts)
	return strings.Join(parts, ",")
}

func quotaStep(op wire.AlterClientQuotasRequestOpData) string {
	if op.Remove {
		return "reset " + op.KeyField
	}
	return "set " + op.KeyField + "=" + strconv.FormatFloat(op.Value, 'f', -1, 64)
}

// tokenID returns the public id of the token that has a secret.
func (c Cluster) tokenID(secret []byte) string {
	for t := range c.Image.Tokens() {
		if hmac.Equal(controller.TokenHMAC(c.TokenSecret, t.TokenId), secret) {
			return t.TokenId
		}
	}

	return "(unknown)"
}
