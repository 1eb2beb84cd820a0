package restproxy

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/process/budget"
)

// instanceKey identifies an instance. Users do not see each other's.
type instanceKey struct{ owner, group, name string }

// instances are the consumer instances of a server. It is safe for concurrent use.
type instances struct {
	timeout time.Duration
	logger  *slog.Logger
	quota   *quota

	mu    sync.Mutex // guards byKey
	byKey map[instanceKey]*instance
}

// instance is a consumer that outlives requests. Only the holder of its turn may use it.
type instance struct {
	key instanceKey
	// credentials belong to its creator. Its clients log in with them.
	credentials string

	settings consumerSettings
	printer  printer
	account  *budget.Account
	turn     chan struct{} // has a value while somebody uses the instance
	expiry   *time.Timer
	lastUsed time.Time
	deleted  bool

	subscription subscription
	// At most one of these is set.
	consumer *groupConsumer
	member   *shareConsumer
}

func newInstances(timeout time.Duration, logger *slog.Logger) *instances {
	return &instances{
		timeout: timeout,
		logger:  logger,
		quota:   newQuota("consumer instances", maxInstances, maxInstancesPerUser),
		byKey:   map[instanceKey]*instance{},
	}
}

// create adds an instance without a subscription.
func (all *instances) create(u user, s consumerSettings, p printer, memory *budget.Pool) error {
	all.mu.Lock()
	defer all.mu.Unlock()

	owner := u.owner
	key := instanceKey{owner: owner, group: s.group, name: s.name}
	if all.byKey[key] != nil {
		return refuse(codeInstanceExists, "group %s has an instance %s already; delete it, or choose another name", s.group,
			s.name)
	}
	if err := all.quota.take(owner); err != nil {
		return err
	}

	account := memory.Open()
	if err := account.Charge("a consumer instance", 2*clientBytes); err != nil {
		all.quota.release(owner)
		return err
	}

	i := &instance{key: key, settings: s, printer: p, account: account, turn: make(chan struct{}, 1), lastUsed: time.Now()}
	i.credentials = u.credentials
	i.turn <- struct{}{}
	i.expiry = time.AfterFunc(all.timeout, func() { all.expire(i) })
	<-i.turn
	all.byKey[key] = i
	return nil
}

// use waits for the turn of an instance. After success, the caller must call done.
func (all *instances) use(ctx context.Context, key instanceKey) (*instance, error) {
	all.mu.Lock()
	i := all.byKey[key]
	all.mu.Unlock()

	if i != nil {
		select {
		case i.turn <- struct{}{}:
		case <-ctx.Done():
			return nil, ctx.Err()
		}

		if !i.deleted {
			return i, nil
		}
		<-i.turn
	}

	return nil, errNoInstance(key)
}

// useAs is use for a request. An instance ends with the password that it was created with: the name may belong to a new user
// by now, who must not get the records that the instance has fetched for the old one.
func (all *instances) useAs(ctx context.Context, key instanceKey, u user) (*instance, error) {
	i, err := all.use(ctx, key)
	if err != nil || i.credentials == u.credentials {
		return i, err
	}

	all.delete(i)
	all.done(i)
	return nil, errNoInstance(key)
}

func errNoInstance(key instanceKey) error {
	return refuse(codeInstanceNotFound,
		"group %.255s has no instance %.255s here; it was deleted, has expired, or lives on "+
			"another server; create it again, and use its base_uri", key.group, key.name)
}

func (all *instances) done(i *instance) {
	if !i.deleted {
		i.lastUsed = time.Now()
		i.expiry.Reset(all.timeout)
	}
	<-i.turn
}

// expire deletes an instance that is still unused. It commits nothing, because the client may have died with its last records.
func (all *instances) expire(i *instance) {
	i.turn <- struct{}{}
	defer func() { <-i.turn }()

	if !i.deleted && time.Since(i.lastUsed) >= all.timeout {
		all.logger.Info("deleted a consumer instance that was not used", "event", "rest_instance_expired",
			"group", i.key.group, "instance", i.key.name)
		all.delete(i)
	}
}

// delete needs the instance's turn.
func (all *instances) delete(i *instance) {
	i.deleted = true
	i.expiry.Stop()
	i.disconnect()
	i.account.Close()
	all.quota.release(i.key.owner)

	all.mu.Lock()
	defer all.mu.Unlock()
	delete(all.byKey, i.key)
}

// close deletes all instances.
func (all *instances) close() {
	all.mu.Lock()
	keys := slices.Collect(maps.Keys(all.byKey))
	all.mu.Unlock()

	var deleting sync.WaitGroup
	defer deleting.Wait()
	for _, key := range keys {
		deleting.Go(func() {
			if i, err := all.use(context.Background(), key); err == nil {
				all.delete(i)
				all.done(i)
			}
		})
	}
}

func (i *instance) isSubscribed() bool {
	return i.subscription.topics != nil || i.subscription.pattern != nil
}

// source returns nil without a subscription or an assignment.
func (i *instance) source() source {
	switch {
	case i.consumer != nil:
		return i.consumer
	case i.member != nil:
		return i.member
	}
	return nil
}

// unsubscribe commits if that is automatic, and disconnects even if the commit fails.
func (i *instance) unsubscribe(ctx context.Context) error {
	defer i.disconnect()

	if i.consumer == nil {
		return nil
	}
	return i.consumer.autoCommit(ctx)
}

func (i *instance) disconnect() {
	if i.consumer != nil {
		i.consumer.close()
	}
	if i.member != nil {
		i.member.close()
	}

	i.consumer = nil
	i.member = nil
	i.subscription = subscription{}
}
