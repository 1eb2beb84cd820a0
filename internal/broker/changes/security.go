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

func (c Cluster) ofSecurity(request wire.Message, emit func(Change)) (covered bool) {
	switch q := request.(type) {
	case *wire.CreateAclsRequest:
		for i, e := range q.Creations {
			emit(aclChange("create", e).in(strconv.Itoa(i)))
		}

	case *wire.DeleteAclsRequest:
		for i, f := range q.Filters {
			emit(aclChange("delete what matches", filterRule(f)).in(strconv.Itoa(i)))
		}

	case *wire.AlterClientQuotasRequest:
		for _, e := range q.Entries {
			emit(change("quota", entityName(e.Entity), list(e.Ops, quotaStep)))
		}

	case *wire.AlterUserScramCredentialsRequest:
		for _, u := range q.Upsertions {
			emit(change("user", u.Name, "set the password for "+scram.Mechanism(u.Mechanism).String()))
		}
		for _, u := range q.Deletions {
			emit(change("user", u.Name, "delete the password for "+scram.Mechanism(u.Mechanism).String()))
		}

	case *wire.CreateDelegationTokenRequest:
		owner := cmp.Or(orElse(q.OwnerPrincipalName, ""), "the caller")
		emit(change("token", "(new)", "create for "+owner).whole())

	case *wire.RenewDelegationTokenRequest:
		emit(change("token", c.tokenID(q.Hmac), "renew").whole())

	case *wire.ExpireDelegationTokenRequest:
		emit(change("token", c.tokenID(q.Hmac), "expire").whole())

	default:
		return false
	}

	return true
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
	return change("acl", resource+prefix, detail)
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

// deletedACLs emits the ACLs that a filter has deleted, or the filter itself if it has failed.
func deletedACLs(filter Change, response *wire.DeleteAclsResponse, emit func(Change)) {
	i, _ := strconv.Atoi(filter.result) // it is the filter's index
	if i >= len(response.FilterResults) || response.FilterResults[i].ErrorCode != 0 {
		emit(filter)
		return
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
		emit(aclChange("delete", deleted).in(filter.result))
	}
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
