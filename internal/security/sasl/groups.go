package sasl

import (
	"fmt"
	"slices"
	"strings"
)

// maxGroups bounds the work of each decision about a client.
const maxGroups = 1024

// groupsOf returns the sorted groups in one of a token's claims. A token without that claim has none. One whose groups
// cannot be read is refused, because an ACL may deny something to one of them.
func groupsOf(claims map[string]any, claim string) ([]string, error) {
	if claim == "" {
		return nil, nil
	}

	var values []any
	switch value := findClaim(claims, claim).(type) {
	case nil:
		// Microsoft Entra sends a reference in place of a long list (OpenID Connect Core, 5.6.2).
		if findClaim(claims, "_claim_names."+claim) != nil {
			return nil, fmt.Errorf("the provider has left the claim %s out because it is too long; "+
				"let it send only the groups that this cluster uses", claim)
		}
	case []any:
		values = value
	default:
		values = []any{value}
	}

	if len(values) > maxGroups {
		return nil, fmt.Errorf("the claim %s has %d groups; let the provider send at most %d", claim, len(values), maxGroups)
	}

	var groups []string
	for _, value := range values {
		name, isText := value.(string)
		if !isText {
			return nil, fmt.Errorf("the claim %s is neither a string nor a list of strings; check %s", claim, KeyGroups)
		}
		if name != "" {
			groups = append(groups, name)
		}
	}

	slices.Sort(groups)
	return slices.Compact(groups), nil
}

// findClaim returns a claim, or nil. Dots lead into objects, unless they are part of a name, as they are in a URL.
func findClaim(claims map[string]any, path string) any {
	if value, ok := claims[path]; ok {
		return value
	}

	for end := strings.LastIndexByte(path, '.'); end >= 0; end = strings.LastIndexByte(path[:end], '.') {
		if inner, ok := claims[path[:end]].(map[string]any); ok {
			return findClaim(inner, path[end+1:])
		}
	}
	return nil
}
