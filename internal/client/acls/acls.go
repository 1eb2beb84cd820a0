// Package acls finds, creates and deletes the ACLs of a cluster, and parses and formats them.
package acls

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/auth"
)

// Filter finds entries.
type Filter = kmsg.DeleteACLsRequestFilter

// Any returns a filter that finds all entries.
func Any() Filter {
	f := kmsg.NewDeleteACLsRequestFilter()
	f.ResourceType, f.ResourcePatternType, f.Operation, f.PermissionType = kmsg.ACLResourceTypeAny, kmsg.ACLResourcePatternTypeAny, kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	return f
}

// Matching finds entries that apply to a resource of the filter's name.
const Matching = kmsg.ACLResourcePatternTypeMatch

// Exactly returns a filter that finds only one entry.
func Exactly(e acl.Entry) Filter {
	f := kmsg.NewDeleteACLsRequestFilter()
	f.ResourceType, f.ResourceName, f.ResourcePatternType = kmsg.ACLResourceType(e.ResourceType), &e.ResourceName, kmsg.ACLResourcePatternType(e.PatternType)
	f.Principal, f.Host, f.Operation, f.PermissionType = &e.Principal, &e.Host, kmsg.ACLOperation(e.Operation), kmsg.ACLPermissionType(e.PermissionType)
	return f
}

// Find returns the entries that a filter finds, sorted by resource.
func Find(ctx context.Context, cl *client.Client, f Filter) (found []acl.Entry, err error) {
	q := kmsg.NewPtrDescribeACLsRequest()
	q.ResourceType, q.ResourceName, q.ResourcePatternType, q.Principal, q.Host, q.Operation, q.PermissionType = f.ResourceType, f.ResourceName, f.ResourcePatternType, f.Principal, f.Host, f.Operation, f.PermissionType
	a, err := client.Checked(q.RequestWith(ctx, cl))
	if err != nil {
		return nil, err
	}
	for _, r := range a.Resources {
		for _, e := range r.ACLs {
			found = append(found, acl.Entry{ResourceType: int8(r.ResourceType), ResourceName: r.ResourceName, PatternType: int8(r.ResourcePatternType), Principal: e.Principal, Host: e.Host, Operation: int8(e.Operation), PermissionType: int8(e.PermissionType)})
		}
	}
	slices.SortStableFunc(found, acl.Compare)
	return found, nil
}

// Create creates entries, unless Check refuses one. Those that exist already are no error.
func Create(ctx context.Context, cl *client.Client, entries []acl.Entry) error {
	if err := Check(entries...); err != nil {
		return failure.Invalid("%v", err)
	}

	return cmp.Or(CreateEach(ctx, cl, entries)...)
}

// CreateEach creates entries as they are, and returns nil or an error for each.
func CreateEach(ctx context.Context, cl *client.Client, entries []acl.Entry) []error {
	q := kmsg.NewPtrCreateACLsRequest()
	for _, e := range entries {
		c := kmsg.NewCreateACLsRequestCreation()
		c.ResourceType, c.ResourceName, c.ResourcePatternType = kmsg.ACLResourceType(e.ResourceType), e.ResourceName, kmsg.ACLResourcePatternType(e.PatternType)
		c.Principal, c.Host, c.Operation, c.PermissionType = e.Principal, e.Host, kmsg.ACLOperation(e.Operation), kmsg.ACLPermissionType(e.PermissionType)
		q.Creations = append(q.Creations, c)
	}

	a, err := q.RequestWith(ctx, cl)
	if err != nil || len(a.Results) != len(entries) {
		return slices.Repeat([]error{cmp.Or(err, errIncomplete)}, len(entries))
	}
	return client.Map(a.Results, func(r kmsg.CreateACLsResponseResult) error {
		return failure.OfCode(r.ErrorCode, r.ErrorMessage)
	})
}

var errIncomplete = errors.New("the broker's response does not have a result for each ACL")

// Delete deletes the entries that any of the filters finds.
func Delete(ctx context.Context, cl *client.Client, filters ...Filter) error {
	return cmp.Or(DeleteEach(ctx, cl, filters)...)
}

// DeleteEach is like Delete, and returns nil or an error for each filter.
func DeleteEach(ctx context.Context, cl *client.Client, filters []Filter) []error {
	q := kmsg.NewPtrDeleteACLsRequest()
	q.Filters = filters

	a, err := q.RequestWith(ctx, cl)
	if err != nil || len(a.Results) != len(filters) {
		return slices.Repeat([]error{cmp.Or(err, errIncomplete)}, len(filters))
	}
	return client.Map(a.Results, func(r kmsg.DeleteACLsResponseResult) error {
		err := failure.OfCode(r.ErrorCode, r.ErrorMessage)
		for _, m := range r.MatchingACLs {
			err = cmp.Or(err, failure.OfCode(m.ErrorCode, m.ErrorMessage))
		}
		return err
	})
}

// Sentence says what an entry means.
func Sentence(e acl.Entry) string {
	r := NewRow(e)
	verb := "may"
	if r.Permission == "deny" {
		verb = "may not"
	}
	what := r.Operation + " " + r.Resource
	if e.Operation == int8(auth.All) {
		what = "do everything to " + r.Resource
	}
	if e.Host != "*" {
		what += " from " + e.Host
	}
	return fmt.Sprintf("%s %s %s", r.Principal, verb, what)
}

// Row is an entry in the output.
type Row struct {
	Principal  string `json:"principal"`
	Permission string `json:"permission"` // allow or deny
	Operation  string `json:"operation"`
	Resource   string `json:"resource"`
	Host       string `json:"host"`
}

// NewRow returns an entry in words.
func NewRow(e acl.Entry) Row {
	r := Row{e.Principal, "allow", auth.Operation(e.Operation).String(), ResourceText(e), e.Host}
	if e.PermissionType == acl.Deny {
		r.Permission = "deny"
	}
	return r
}

// OperationNames returns the names of all operations that an entry can have.
func OperationNames() (names []string) {
	for op := auth.All; op <= auth.TwoPhaseCommit; op++ {
		names = append(names, op.String())
	}
	return names
}

// ParseOperation returns the operation of that name.
func ParseOperation(name string) (int8, error) {
	names := OperationNames()
	if i := slices.Index(names, strings.ToLower(strings.TrimSpace(name))); i >= 0 {
		return int8(auth.All) + int8(i), nil
	}
	return 0, fmt.Errorf("%q is not an operation; use %s", name, strings.Join(names, ", "))
}

// NamesOf returns the names of some operations.
func NamesOf(ops []auth.Operation) []string {
	return client.Map(ops, func(op auth.Operation) string { return op.String() })
}

// ParseResource returns an entry for a resource such as topic:orders, topic:orders-* or cluster.
func ParseResource(text string) (acl.Entry, error) {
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

// ResourceText returns the resource of an entry as people write it.
func ResourceText(e acl.Entry) string {
	if e.ResourceType == int8(auth.Cluster) {
		return "cluster"
	}
	text := auth.ResourceType(e.ResourceType).String() + ":" + e.ResourceName
	if e.PatternType == acl.Prefixed {
		text += "*"
	}
	return text
}

// ParsePrincipal returns the principal that a name stands for.
func ParsePrincipal(name string) string {
	if strings.Contains(name, ":") {
		return name
	}
	return "User:" + name
}
