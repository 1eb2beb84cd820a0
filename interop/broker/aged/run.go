//go:build linux

package main

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/klamm/klamm/internal/testing/launcher"
	"github.com/klamm/klamm/interop/internal/rig"
)

// stepTimeout guards against a hang.
const stepTimeout = 10 * time.Minute

// run is one run of the suite, at one size.
type run struct {
	options
	model *model
	meter *meter

	production *cluster
	// copy is the cluster that a step has restored or mirrored, until it has been compared with the model.
	copy        *cluster
	connections *connections
}

// operate builds a cluster of some size, and takes the steps. It returns what each has used. A count above its bound is reported,
// but is no error, so that a known failure does not hide the later steps.
func operate(ctx context.Context, o options, s size) (map[string]usage, error) {
	o.dir = filepath.Join(o.dir, fmt.Sprint("size-", int64(s)))
	r := &run{options: o, model: newModel(s), meter: &meter{nodes: map[*launcher.Process]*meteredNode{}}}
	if err := os.MkdirAll(r.store(), 0o700); err != nil {
		return nil, err
	}

	r.production = r.newCluster("production", o.port)
	r.production.Release = cmp.Or(o.earlier, o.klamm)
	r.production.service = r.production.consoleSettings()
	defer r.production.close()
	defer r.discardCopy()

	r.connections = &connections{cluster: r.production}
	defer r.connections.close()

	used := map[string]usage{}
	for _, step := range r.chosenSteps() {
		u, err := r.take(ctx, step)
		if err != nil {
			return nil, fmt.Errorf("%s at %s: %w", step.name, s, err)
		}
		if u != (usage{}) {
			used[step.name] = u
		}
	}

	return used, nil
}

// chosenSteps returns the steps that build the cluster, and those of the others that the flags ask for.
func (r *run) chosenSteps() (chosen []step) {
	for _, s := range steps {
		if (s.builds || r.steps.MatchString(s.name)) && (!s.needsEarlier || r.earlier != "") {
			chosen = append(chosen, s)
		}
	}

	return chosen
}

// take takes a step, and checks its counts and its result. It returns an error if the run cannot go on, and no usage if the
// step's counts say nothing about the release under test.
func (r *run) take(ctx context.Context, s step) (usage, error) {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()

	name := fmt.Sprint(r.model.size, "/", s.name)
	r.production.Note("\n===== %s\n", name)

	// Clients return to a node that has restarted. The step connect shows what that costs.
	if err := r.connections.open(ctx); err != nil {
		return usage{}, err
	}

	if err := r.meter.begin(ctx); err != nil {
		return usage{}, err
	}
	failure := s.take(r, ctx)
	if failure != nil && !s.readsOnly {
		return usage{}, failure
	}
	used, err := r.meter.finish(ctx)
	if err != nil {
		return usage{}, err
	}

	if s.audited {
		if err := cmp.Or(r.copy, r.production).compare(ctx, r.model); err != nil {
			return usage{}, fmt.Errorf("the cluster differs from the model: %w", err)
		}
	}
	r.discardCopy()

	if failure != nil {
		rig.Report(name, failure)
		return usage{}, nil
	}

	fmt.Println("ok", name, used)
	if r.production.Release != r.klamm || s.needsEarlier {
		return usage{}, nil
	}

	checkBounds(name, used, s.job(r.model), r.model.size)
	return used, nil
}

// connect opens the connections, which stay for the rest of the run.
func (r *run) connect(ctx context.Context) error {
	r.connections.conns = make([]net.Conn, r.model.connections())
	return r.connections.open(ctx)
}

func (r *run) newCluster(name string, port int) *cluster {
	site := rig.NewSite(filepath.Join(r.dir, name), port, r.klamm, r.store())
	site.CommandTimeout = stepTimeout

	return &cluster{Site: site, meter: r.meter}
}

func (r *run) store() string { return filepath.Join(r.dir, "store") }

// patiently lets a command that waits for the cluster's work do so for as long as a step may take.
func patiently(c rig.Command) rig.Command {
	c.Args = append(c.Args, "--timeout", stepTimeout.String())
	return c
}
