package supervisor

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"golang.org/x/sync/singleflight"

	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
)

const (
	// rightsInterval is how often a running query checks its owner's rights, and how old the ACLs may be then.
	rightsInterval = 2 * time.Second
	// rightsTimeout is how long it keeps running while the ACLs cannot be read.
	rightsTimeout = time.Minute
)

// rights is what the brokers allowed at one moment. The server does not keep the credentials of a query's owner, so
// it decides by the ACLs itself.
type rights struct {
	at     time.Time
	server auth.Identity
	policy acls.Policy
	err    error // why the policy is unknown
}

func (s *Supervisor) readRights(ctx context.Context) *rights {
	ctx, cancel := context.WithTimeout(ctx, s.o.Client.Timeout)
	defer cancel()

	r := &rights{at: time.Now()}
	cl, err := s.OwnClient(ctx)
	if err != nil {
		r.err = err
		return r
	}

	r.server, r.err = acls.Identify(ctx, cl)
	if r.err == nil {
		r.policy, r.err = acls.TopicPolicy(ctx, cl)
	}
	return r
}

// check returns an error that wraps engine.ErrForbidden if the owner of a query may not read its inputs or write its
// result. Any other error says that this is unknown.
func (r *rights) check(q *catalog.Query) error {
	if q.Owner == r.server.Principal {
		return nil // the brokers check those rights
	}
	if r.err != nil {
		return fmt.Errorf("the query runs with the rights of %s, and the server cannot read the ACLs: %v; its user needs "+
			"Describe and DescribeConfigs on the cluster", q.Owner, r.err)
	}

	for _, topic := range InputsOf(q) {
		if err := r.require(q, auth.Read, topic); err != nil {
			return err
		}
	}
	return r.require(q, auth.Write, q.Plan.Sink.Topic)
}

func (r *rights) require(q *catalog.Query, op auth.Operation, topic string) error {
	action := acl.Action{
		Subject:   auth.ParseSubject(q.Owner, q.OwnerGroups...),
		From:      r.server.Address, // the owner's own statements come from there too
		Operation: op,
		Resource:  auth.Topic,
		Name:      topic,
	}
	if r.policy.Allows(action) {
		return nil
	}

	return fmt.Errorf("the query runs with the rights of %s, who may not %s topic %s: %w; grant that right in an ACL, "+
		"or replace the query as a user who has it", q.Owner, op, topic, engine.ErrForbidden)
}

// sharedRights lets all queries use one reading of the ACLs. It is safe for concurrent use.
type sharedRights struct {
	latest  atomic.Pointer[rights]
	reading singleflight.Group
}

func (s *sharedRights) get(ctx context.Context, read func(context.Context) *rights) *rights {
	if r := s.latest.Load(); r != nil && time.Since(r.at) < rightsInterval {
		return r
	}

	r, _, _ := s.reading.Do("", func() (any, error) {
		r := read(ctx)
		s.latest.Store(r)
		return r, nil
	})
	return r.(*rights)
}

// CheckOwner returns an error unless the present ACLs let the owner of a query run it.
func (s *Supervisor) CheckOwner(ctx context.Context, q *catalog.Query) error {
	if q.Owner == "" {
		return nil
	}

	return s.readRights(ctx).check(q)
}

// missingRight is engine.Options.MissingRight. Only a broker's refusal counts, so that no outage lets a query escape its
// team's limits.
func (s *Supervisor) missingRight(ctx context.Context, application string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, s.o.Client.Timeout)
	defer cancel()

	cl, err := s.OwnClient(ctx)
	if err != nil {
		return "", err
	}

	// Every query has a group, whereas not every one needs topics or a transactional id.
	if errors.Is(cl.Admin.FindGroupCoordinators(ctx, application)[application].Err, kerr.GroupAuthorizationFailed) {
		return "the rights on the groups, topics and transactional ids with the team's prefix", nil
	}
	return "", nil
}

// runAsOwner is runOnce for as long as the query's owner has the rights that it needs.
func (j *job) runAsOwner(ctx context.Context) error {
	if j.query.Owner == "" {
		return j.runOnce(ctx)
	}
	if err := j.CheckOwner(ctx, j.query); err != nil {
		return err
	}

	allowed, revoke := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	watching.Go(func() { revoke(j.watchRights(allowed)) })

	revoke(j.runOnce(allowed))
	watching.Wait()
	return context.Cause(allowed)
}

// watchRights returns why the query has to stop, or nil when ctx ends.
func (j *job) watchRights(ctx context.Context) error {
	confirmed := time.Now()
	for backoff.Sleep(ctx, rightsInterval) {
		switch err := j.rights.get(ctx, j.readRights).check(j.query); {
		case err == nil:
			confirmed = time.Now()
		case errors.Is(err, engine.ErrForbidden), time.Since(confirmed) > rightsTimeout:
			return err
		}
	}

	return nil
}
