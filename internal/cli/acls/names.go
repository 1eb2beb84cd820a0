package acls

import (
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/auth"
)

// operationNames returns the names of all operations that an entry can have.
func operationNames() (names []string) {
	for op := auth.All; op <= auth.TwoPhaseCommit; op++ {
		names = append(names, op.String())
	}
	return names
}

// operation returns the operation of that name.
func operation(name string) (int8, error) {
	names := operationNames()
	if i := slices.Index(names, strings.ToLower(strings.TrimSpace(name))); i >= 0 {
		return int8(auth.All) + int8(i), nil
	}
	return 0, fmt.Errorf("%q is not an operation; use %s", name, strings.Join(names, ", "))
}

// namesOf returns the names of some operations.
func namesOf(ops []auth.Operation) (names []string) {
	for _, op := range ops {
		names = append(names, op.String())
	}
	return names
}

// resource returns an entry for a resource such as topic:orders, topic:orders-* or cluster.
func resource(text string) (acl.Entry, error) {
	if text == "cluster" {
		return acl.Entry{ResourceType: int8(auth.Cluster), ResourceName: auth.ClusterName, PatternType: acl.Literal}, nil
	}
	kind, name, _ := strings.Cut(text, ":")
	e := acl.Entry{ResourceName: name, PatternType: acl.Literal}
	for t := auth.Topic; t <= auth.UserResource; t++ {
		if t.String() == kind && t != auth.Cluster {
			e.ResourceType = int8(t)
		}
	}
	if e.ResourceType == 0 || name == "" {
		return e, fmt.Errorf("%q is not a resource; write cluster, or topic:, group:, txn:, token: or user: and a name", text)
	}
	if begin, ok := strings.CutSuffix(name, "*"); ok && begin != "" {
		e.ResourceName, e.PatternType = begin, acl.Prefixed
	}
	return e, nil
}

// resourceText returns the resource of an entry as people write it.
func resourceText(e acl.Entry) string {
	if e.ResourceType == int8(auth.Cluster) {
		return "cluster"
	}
	text := auth.ResourceType(e.ResourceType).String() + ":" + e.ResourceName
	if e.PatternType == acl.Prefixed {
		text += "*"
	}
	return text
}

// principal returns the principal that a name stands for.
func principal(name string) string {
	if strings.Contains(name, ":") {
		return name
	}
	return "User:" + name
}
