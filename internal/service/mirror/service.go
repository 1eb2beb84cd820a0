// Package mirror copies topics from other clusters with their offsets, together with groups, settings and schemas.
//
// The instances of the service read what to do from the topic of package mirrors, and share the partitions through a group. Two
// instances that copy the same partition do no harm, so nothing is fenced. DESIGN.md has the rules.
//
// # Packages
//
// Start reading each package at the files in parentheses:
//
//   - copier: copies records, and notices when the original changes its history (copier.go, locate.go, lane.go)
//   - reconciler: finds topics, carries out the steps, and reports the status (reconciler.go, steps.go)
//   - handover: decides promotions, failovers and reversals, without a clock or I/O (handover.go, action.go)
//   - offsets: copies the offsets of groups (mover.go, owner.go)
//   - setup: copies settings, ACLs, quotas and schemas, and makes dry runs
//   - cutsource: gets the cuts of a standby's source, with its groups' offsets (source.go)
//   - rewind: takes topics back to a cut, and sets the rest aside (rewind.go)
//   - shift: translates offsets for a copy that cannot keep them (shift.go)
//   - pipe: sends the requests with records through buffers that are used again (pipe.go)
//   - layout: asks for the leaders and the bounds of partitions (layout.go)
package mirror

import (
	"context"
	"maps"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/member"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/service"
)

const (
	// tick is how often the service compares what it does with what it has read. The log reads once a second.
	tick = 250 * time.Millisecond
	// retryInterval is the pause after a cluster has not answered, and between two looks for the state topic.
	retryInterval = 2 * time.Second
)

// Service is an instance of the service.
type Service struct {
	options       Options
	env           service.Env
	config        *client.Config
	http          *service.HTTP // nil without listeners
	requiresLogin bool
	log           *statelog.Log
	state         *mirrors.State
	codecs        *record.Codecs
	metrics       *metrics

	share     atomic.Pointer[share]
	notMember atomic.Pointer[error]
}

// New opens the service's listeners, if it has any. The caller must call Run.
func New(o Options, env service.Env) (*Service, error) {
	config, err := client.NewConfig(env.Client, env.Secret)
	if err != nil {
		return nil, err
	}

	config.Name = mirrors.ServiceGroup
	if o.Name != "" {
		config.Name = o.Name
	}
	if env.Dial != nil {
		config.UseDialer(env.Dial)
	}

	s := &Service{options: o, env: env, config: config, codecs: record.NewCodecs(0)}
	s.share.Store(&share{})
	s.log, s.state = mirrors.NewLog(config, env.Logger)
	s.metrics = newMetrics(env.Metrics, s.describeOwn)
	if len(o.HTTP.Listeners) == 0 {
		return s, nil
	}

	logins, err := o.HTTP.Logins(env)
	if err != nil {
		return nil, err
	}

	s.requiresLogin = logins != nil
	s.http, err = service.Listen("the mirror service", o.HTTP, env, logins, http.NotFoundHandler())
	return s, err
}

// URL returns the URL of /healthz and /metrics, or "".
func (s *Service) URL() string {
	if s.http == nil {
		return ""
	}
	return s.http.URL()
}

// RequiresLogin reports whether /metrics needs a login.
func (s *Service) RequiresLogin() bool { return s.requiresLogin }

// Load returns an error if the service cannot read the mirrors.
func (s *Service) Load(ctx context.Context) error { return s.log.Sync(ctx) }

// Health returns why this instance cannot work, or nil. The problems of a mirror are in its status.
func (s *Service) Health(ctx context.Context) *service.Problem {
	if problem := s.env.CheckState(ctx, s.config, mirrors.StateTopic, s.log); problem != nil {
		return problem
	}
	if err := s.notMember.Load(); err != nil && *err != nil {
		return &service.Problem{Reason: service.NotMember, Cause: *err}
	}
	return nil
}

// Run does this instance's share of all mirrors until ctx ends.
func (s *Service) Run(ctx context.Context) {
	var background sync.WaitGroup
	defer background.Wait()

	background.Go(func() { s.log.Run(ctx) })
	if s.http != nil {
		background.Go(func() { s.http.Run(ctx) })
	}

	home := s.awaitUse(ctx)
	if home == nil {
		return
	}
	defer home.Close()

	var working sync.WaitGroup
	working.Go(func() { s.takePart(ctx, home) })
	working.Go(func() { s.answerChecks(ctx, home) })
	s.runMirrors(ctx)
	working.Wait()
}

// awaitUse connects once somebody has used mirrors in this cluster. It returns nil if ctx ends first.
func (s *Service) awaitUse(ctx context.Context) *client.Client {
	if s.options.AwaitTopic != nil && s.options.AwaitTopic(ctx, mirrors.StateTopic) != nil {
		return nil
	}

	for {
		if home, err := s.config.Connect(ctx); err == nil {
			if _, err := statelog.DescribeTopic(ctx, home, mirrors.StateTopic); err == nil && s.log.Sync(ctx) == nil {
				return home
			}
			home.Close()
		}

		if !backoff.Sleep(ctx, retryInterval) { // Health says what is wrong
			return nil
		}
	}
}

func (s *Service) takePart(ctx context.Context, home *client.Client) {
	member.Stay{
		Options: member.Options{
			Group:        mirrors.ServiceGroup,
			ProtocolType: mirrors.ServiceGroup,
			Protocol:     protocol,
			Assign:       assign,
		},
		Name:     s.options.Name,
		Assigned: func(assignment []byte) { s.share.Store(new(parseShare(assignment))) },
		Report:   func(err error) { s.notMember.Store(&err) },
	}.Run(ctx, home.Client)
}

// runMirrors keeps a runner for each mirror, and replaces it when the mirror's definition or this instance's share changes.
func (s *Service) runMirrors(ctx context.Context) {
	runners := map[string]*runner{}
	for ctx.Err() == nil {
		wanted, own := s.usable(), *s.share.Load()
		for name, r := range runners {
			if m := wanted[name]; m == nil || m.ID != r.mirror.ID || own != r.share ||
				!maps.Equal(m.Properties, r.mirror.Properties) {
				r.stop()
				delete(runners, name)
			}
		}

		for name, m := range wanted {
			if runners[name] == nil && own.count > 0 {
				runners[name] = s.start(ctx, name, m, own)
			}
		}
		backoff.Sleep(ctx, tick)
	}

	for _, r := range runners {
		r.stop()
	}
}

// usable returns the mirrors whose records this release can read.
func (s *Service) usable() map[string]*mirrors.Mirror {
	all := map[string]*mirrors.Mirror{}
	s.log.View(func() {
		for _, name := range s.state.Names() {
			if m := s.state.Mirror(name); !m.Unreadable() {
				all[name] = m.Mirror
			}
		}
	})
	return all
}

// describeOwn describes the mirrors whose reconciler this instance has.
func (s *Service) describeOwn() (own []*mirrors.Description) {
	s.log.View(func() {
		for _, name := range s.state.Names() {
			if s.share.Load().reconciles(name) {
				own = append(own, mirrors.Describe(s.state.Mirror(name), time.Now()))
			}
		}
	})
	return own
}
