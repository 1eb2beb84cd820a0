//go:build unix

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/frontier"
	"github.com/klamm/klamm/interop/broker/platform/business"
	"github.com/klamm/klamm/interop/internal/rig"
)

const (
	// recoveryGuide prints the commands of a failover.
	recoveryGuide = "mirrors.md"
	// drillGroup reads the web orders in the primary, and during the drill in the standby.
	drillGroup = "billing"
	// cutInterval is how often a standby takes a cut.
	cutInterval = 5 * time.Second
)

// failOver follows the guide to disaster recovery. It keeps a standby, loses the primary while customers order, continues in the
// standby, and then goes back.
func (r *run) failOver(ctx context.Context) error {
	primary := r.site
	standby, err := r.prepareSite(ctx, "standby")
	if err != nil {
		return err
	}
	defer func() {
		// After an error, the business stays where it is.
		for _, s := range []*site{primary, standby} {
			if s != r.site {
				s.kill()
			}
		}
	}()

	p := &pair{run: r, primary: primary, standby: standby}
	for _, stage := range []struct {
		name string
		take func(context.Context) error
	}{
		{"keep a standby", p.keepStandby},
		{"drill", p.drill},
		{"lose the primary", p.losePrimary},
		{"fail over", p.takeOver},
		{"reverse", p.reverse},
		{"go back", p.goBack},
	} {
		standby.Note("\n===== %s\n", stage.name)
		if err := stage.take(ctx); err != nil {
			return fmt.Errorf("%s: %w", stage.name, err)
		}
	}

	return nil
}

// pair is a primary with its standby. All commands about the mirror go to the standby.
type pair struct {
	*run
	primary, standby *site
}

// onMirror returns a command of the guide that takes the mirror's name.
func onMirror(verb string, flags ...string) rig.Command {
	return rig.From(recoveryGuide, "mirror "+verb, append([]string{mirrorName}, flags...)...)
}

func (p *pair) keepStandby(ctx context.Context) error {
	flags := []string{"--config", "old.properties"}
	if p.plain {
		flags = append(flags, "--standby=false")
	}

	if err := p.follow(ctx, p.primary, p.standby, onMirror("create", flags...)); err != nil {
		return err
	}

	return p.standby.addServices(ctx)
}

// drill runs a group of the primary in the standby, and deletes it there. The mirror must then copy its offsets again.
func (p *pair) drill(ctx context.Context) error {
	consume := rig.From(recoveryGuide, "consume", business.WebOrders, "--group", drillGroup, "--num", "1")
	remove := rig.From(recoveryGuide, "group delete", drillGroup, "--confirm", drillGroup)

	if err := p.primary.Do(ctx, consume); err != nil {
		return err
	}
	if err := p.awaitGroup(ctx, mirrors.GroupReady); err != nil {
		return err
	}

	if err := p.standby.Do(ctx, onMirror("failover", "--dry-run"), consume); err != nil {
		return err
	}
	if err := p.awaitGroup(ctx, mirrors.GroupMoved); err != nil {
		return err
	}

	if err := p.standby.Do(ctx, remove); err != nil {
		return err
	}
	if err := p.awaitGroup(ctx, mirrors.GroupReady); err != nil {
		return err
	}

	// It would have a lag for good.
	return errors.Join(p.primary.Do(ctx, remove), p.standby.Do(ctx, remove))
}

func (p *pair) awaitGroup(ctx context.Context, state string) error {
	return p.awaitMirror(ctx, p.standby, func(d *mirrors.Description) bool {
		return slices.ContainsFunc(d.Groups, func(g mirrors.GroupDescription) bool {
			return g.Name == drillGroup && g.State == state
		})
	})
}

// losePrimary kills the primary and its programs, some time after a verdict. The model keeps what that verdict has promised.
func (p *pair) losePrimary(ctx context.Context) error {
	safe, err := p.awaitVerdict(ctx)
	if err != nil {
		return err
	}

	backoff.Sleep(ctx, time.Duration(p.rng.Int64N(int64(cutInterval))))
	p.standby.Note("kill -9 the primary\n")
	for _, node := range p.primary.Nodes {
		node.Kill()
	}
	p.primary.killPrograms()

	p.customers.stop()
	p.model.failOver(safe)
	return nil
}

// awaitVerdict waits until a failover would lack nothing, and keep all that is confirmed by now. It returns the time up to which
// it would keep everything.
func (p *pair) awaitVerdict(ctx context.Context) (safe time.Time, err error) {
	began := time.Now()
	err = p.until(ctx, func() error {
		asked := time.Now()
		var d mirrors.Description
		if err := p.standby.Parse(ctx, onMirror("describe"), &d); err != nil {
			return err
		}

		v := client.Deref(d.Failover)
		safe = asked.Add(-time.Duration(v.Loses.Seconds) * time.Second)
		hasCut := v.CutSeconds != nil || p.plain
		if !hasCut || v.AtRisk || safe.Before(began) || len(v.MissingTopics) > 0 || len(d.Problems()) > 0 {
			return fmt.Errorf("the verdict is %q, and the problems are %v", v.Summary, d.Problems())
		}
		return nil
	})

	return safe, err
}

// takeOver moves the business to the standby, where customers go on ordering.
func (p *pair) takeOver(ctx context.Context) error {
	if err := p.standby.Do(ctx, onMirror("failover", "--confirm", mirrorName)); err != nil {
		return err
	}
	if err := p.reopen(ctx, p.standby); err != nil {
		return err
	}
	if err := p.awaitAnswers(ctx, p.audit()).err(); err != nil {
		return err
	}

	p.customers.start(ctx)
	return p.standby.clearSideTopics(ctx)
}

// reopen starts the shop at a site that has become writable. The connectors still name the files and the registry of the
// other one.
func (p *pair) reopen(ctx context.Context, s *site) error {
	p.site = s
	p.customers.site = s

	// The database has totals that include lost orders, until each customer's next one, which deploy places.
	return errors.Join(p.startCapture(ctx), p.startSink(ctx), p.deploy(ctx), s.tier(ctx))
}

// reverse starts the primary again with its old disks, and makes it follow the standby.
func (p *pair) reverse(ctx context.Context) error {
	p.primary.services = []service{mirror}
	for _, id := range p.primary.IDs() {
		if err := p.primary.startNode(id); err != nil {
			return err
		}
	}
	if err := p.primary.checkRuns(ctx); err != nil {
		return err
	}

	if refusal := p.standby.Do(ctx, onMirror("reverse")); refusal != nil {
		if err := p.resync(ctx); err != nil {
			return errors.Join(refusal, err)
		}
	}
	if err := p.primary.checkReadOnly(ctx); err != nil {
		return err
	}
	if _, err := p.awaitVerdict(ctx); err != nil {
		return err
	}

	return errors.Join(p.primary.clearSideTopics(ctx), p.primary.addServices(ctx))
}

// resync copies the topics anew that reverse has refused. It may refuse only those whose compaction, tier or start can have
// passed the cut.
func (p *pair) resync(ctx context.Context) error {
	// The command fails because of the refusals, but prints the description.
	described, exit := p.standby.Output(ctx, onMirror("describe", "-o", "json"))
	var d mirrors.Description
	if err := json.Unmarshal([]byte(described), &d); err != nil {
		return errors.Join(exit, err)
	}

	var refused []string
	for _, t := range d.Topics {
		if !t.Reversed {
			refused = append(refused, t.Name)
		}
	}

	// The frontiers are compacted in small segments, so one of those can be closed after the cut. Applications delete the records
	// of their repartition topics once they have processed them.
	mayRefuse := []string{business.Balances, business.WebOrders, business.Orders, business.Jobs, frontier.TopicName}
	mustFollow := func(name string) bool {
		return !slices.Contains(mayRefuse, name) && !strings.HasSuffix(name, "-repartition")
	}
	if len(refused) == 0 || slices.ContainsFunc(refused, mustFollow) {
		return fmt.Errorf("it has refused %v, and may refuse only %v and repartition topics", refused, mayRefuse)
	}

	return p.standby.Do(ctx, onMirror("resync", "--stopped", "--confirm", mirrorName))
}

// goBack returns the business to the primary, which loses nothing. Its application and its SQL servers still have their
// local state from before the failover.
func (p *pair) goBack(ctx context.Context) error {
	p.customers.stop()
	if err := p.standby.stopWork(ctx, mirror); err != nil {
		return err
	}

	if err := p.standby.Do(ctx, onMirror("promote"), onMirror("reverse")); err != nil {
		return err
	}
	if err := p.reopen(ctx, p.primary); err != nil {
		return err
	}
	if _, err := p.awaitVerdict(ctx); err != nil {
		return err
	}

	// The next step needs the standby's ports.
	return p.standby.Do(ctx, onMirror("delete", "--force", "--confirm", mirrorName))
}

// checkReadOnly returns an error unless the site refuses a record. One that it takes also fails the question web-orders.
func (s *site) checkReadOnly(ctx context.Context) error {
	cl, err := s.Connect(ctx)
	if err != nil {
		return err
	}
	defer cl.Close()

	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	if cl.ProduceSync(ctx, &kgo.Record{Topic: business.WebOrders, Value: []byte("late")}).FirstErr() == nil {
		return errors.New("the old primary has taken a record")
	}
	return nil
}

// clearSideTopics exports one of a site's side topics, and deletes them all.
func (s *site) clearSideTopics(ctx context.Context) error {
	listed, err := s.Output(ctx, rig.From(recoveryGuide, "topic list", "__klamm_set_aside.*", "--internal", "-o", "name"))
	topics := strings.Fields(listed)
	if err != nil || len(topics) == 0 {
		return err
	}

	// An export refuses to overwrite a file, so each failover needs another name.
	last := topics[len(topics)-1]
	return s.Do(ctx,
		rig.From(recoveryGuide, "topic export", last, "--isolation", "read_uncommitted", "--file", last+".jsonl"),
		rig.From(recoveryGuide, "topic delete", append(topics, "--yes")...),
	)
}
