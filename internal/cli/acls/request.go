package acls

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/security/acl"
)

// Filter finds entries.
type Filter = kmsg.DeleteACLsRequestFilter

// Any returns a filter that finds all entries.
func Any() Filter {
	f := kmsg.NewDeleteACLsRequestFilter()
	f.ResourceType, f.ResourcePatternType, f.Operation, f.PermissionType = kmsg.ACLResourceTypeAny, kmsg.ACLResourcePatternTypeAny, kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	return f
}

// matching finds entries that apply to a resource of the filter's name.
const matching = kmsg.ACLResourcePatternTypeMatch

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
	a, err := q.RequestWith(ctx, cl)
	if err == nil {
		err = refusal(a.ErrorCode, a.ErrorMessage)
	}
	if err != nil {
		return nil, err
	}
	for _, r := range a.Resources {
		for _, e := range r.ACLs {
			found = append(found, acl.Entry{ResourceType: int8(r.ResourceType), ResourceName: r.ResourceName, PatternType: int8(r.ResourcePatternType), Principal: e.Principal, Host: e.Host, Operation: int8(e.Operation), PermissionType: int8(e.PermissionType)})
		}
	}
	slices.SortFunc(found, acl.Compare)
	return found, nil
}

// Create creates entries. Those that exist already are no error.
func Create(ctx context.Context, cl *client.Client, entries []acl.Entry) error {
	q := kmsg.NewPtrCreateACLsRequest()
	for _, e := range entries {
		c := kmsg.NewCreateACLsRequestCreation()
		c.ResourceType, c.ResourceName, c.ResourcePatternType = kmsg.ACLResourceType(e.ResourceType), e.ResourceName, kmsg.ACLResourcePatternType(e.PatternType)
		c.Principal, c.Host, c.Operation, c.PermissionType = e.Principal, e.Host, kmsg.ACLOperation(e.Operation), kmsg.ACLPermissionType(e.PermissionType)
		q.Creations = append(q.Creations, c)
	}
	a, err := q.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	for _, r := range a.Results {
		if err := refusal(r.ErrorCode, r.ErrorMessage); err != nil {
			return err
		}
	}
	return nil
}

// Delete deletes the entries that any of the filters finds.
func Delete(ctx context.Context, cl *client.Client, filters ...Filter) error {
	q := kmsg.NewPtrDeleteACLsRequest()
	q.Filters = filters
	a, err := q.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	for _, r := range a.Results {
		if err := refusal(r.ErrorCode, r.ErrorMessage); err != nil {
			return err
		}
	}
	return nil
}

// Refusal is an error of a broker with its message.
type Refusal struct {
	Err     error
	Message string
}

// Error returns the error and the message.
func (r *Refusal) Error() string { return r.Err.Error() + ": " + r.Message }

// Unwrap returns the error.
func (r *Refusal) Unwrap() error { return r.Err }

func refusal(code int16, message *string) error {
	err := kerr.ErrorForCode(code)
	if err == nil || message == nil || *message == "" {
		return err
	}
	return &Refusal{err, *message}
}
