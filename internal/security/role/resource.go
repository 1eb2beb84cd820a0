package role

import (
	"strings"

	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/auth"
)

// Resource is one resource, or all whose names begin alike.
type Resource struct {
	Type auth.ResourceType
	// Name is a prefix if it ends with *.
	Name string
}

var cluster = []Resource{{auth.Cluster, auth.ClusterName}}

func topics(names ...string) []Resource       { return resources(auth.Topic, names) }
func groups(names ...string) []Resource       { return resources(auth.Group, names) }
func transactions(names ...string) []Resource { return resources(auth.TransactionalID, names) }

func resources(kind auth.ResourceType, names []string) (all []Resource) {
	for _, name := range names {
		all = append(all, Resource{kind, name})
	}
	return all
}

// String returns the resource as klamm acl writes it.
func (r Resource) String() string {
	if r.Type == auth.Cluster {
		return r.Type.String()
	}
	return r.Type.String() + ":" + r.Name
}

// pattern returns the name and the pattern type of its ACLs. Kafka's name for all resources is a literal *.
func (r Resource) pattern() (name string, pattern int8) {
	if prefix, isPrefix := strings.CutSuffix(r.Name, "*"); isPrefix && prefix != "" {
		return prefix, acl.Prefixed
	}
	return r.Name, acl.Literal
}

// covers reports whether r includes everything that other stands for.
func (r Resource) covers(other Resource) bool {
	prefix, isPrefix := strings.CutSuffix(r.Name, "*")
	return r.Type == other.Type && (r.Name == other.Name || isPrefix && strings.HasPrefix(other.Name, prefix))
}
