package admin

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/process/httpserver"
	"github.com/klamm/klamm/internal/protocol/metadata"
)

// Phase is a part of a node's life.
type Phase int32

// The phases of a node, in order.
const (
	Starting Phase = iota
	Serving
	Stopping
)

// readiness is the page /readyz.
type readiness struct {
	cfg        *nodeconfig.Config
	components *atomic.Pointer[Components]
	joining    func() *string
	warnings   func() []string
	guard      *httpserver.Guard

	current  atomic.Int32 // a Phase
	caughtUp atomic.Bool  // all replicas have been in sync since the start
}

func (r *readiness) phase() Phase { return Phase(r.current.Load()) }

// condition returns whether the node is ready, and all that is wrong with it. It is ready if it serves clients, if every log
// directory accepts records, if its replicas have been in sync since it started, and if it votes again after it replaced a
// voter's disk, so that the next node may stop. Partitions that are offline or lack replicas do not make the node unready, as
// clients could not go to another node for them.
func (r *readiness) condition() (ready bool, wrong []string) {
	c := r.components.Load()
	if c == nil {
		if text := r.joining(); text != nil {
			return false, []string{"the node is not in a cluster yet: " + *text}
		}
		return false, []string{"the node is starting"}
	}
	switch r.phase() {
	case Serving:
		ready = true
	case Stopping:
		wrong = append(wrong, "the node is stopping")
	case Starting:
		wrong = append(wrong, "the node is starting")
		if text := c.Quorum.Restoring(); text != nil {
			wrong = append(wrong, *text)
		} else if _, _, ok := c.Quorum.Leader(); !ok {
			wrong = append(wrong, noController)
		} else if text := c.Registering(); text != nil {
			wrong = append(wrong, *text)
		}
	}
	if ready && !r.caughtUp.Load() {
		if behind := r.behind(c.Feed.Image()); len(behind) > 0 {
			ready = false
			wrong = append(wrong, fmt.Sprintf("replicas that are not in sync again since the start: %d (%s)", len(behind), strings.Join(behind[:min(3, len(behind))], ", ")))
		}
		if r.cfg.Controller && c.Quorum.AwaitsVote() {
			ready = false
			wrong = append(wrong, r.voteAdvice())
		}
		if ready {
			r.caughtUp.Store(true)
		}
	}
	if _, _, ok := c.Quorum.Leader(); ready && !ok {
		wrong = append(wrong, noController) // clients are served all the same
	}
	for _, d := range c.LogDirs {
		switch err := d.Err(); {
		case err != nil:
			ready = false
			wrong = append(wrong, fmt.Sprintf("log directory %s has failed: %v", d.Path(), err))
		case d.Full():
			ready = false
			_, free := d.Usage()
			wrong = append(wrong, fmt.Sprintf("the disk of log directory %s is full (%d MB free); no records are accepted until there is room", d.Path(), free/1_000_000))
		}
	}
	if off := c.Replicas.Offline(); off > 0 {
		wrong = append(wrong, fmt.Sprintf("partitions that are offline: %d of %d", off, c.Replicas.Len()))
	}
	var few []string
	for _, p := range c.Replicas.All() {
		if state, leads := p.Replication(); leads && state.ISR < state.MinISR {
			few = append(few, fmt.Sprintf("%s-%d", p.Topic(), p.Index()))
		}
	}
	if len(few) > 0 {
		wrong = append(wrong, fmt.Sprintf("partitions that accept no records with acks=all, as too few replicas are in sync: %d (%s)", len(few), strings.Join(few[:min(3, len(few))], ", ")))
	}
	return ready, wrong
}

// voteAdvice says what a node waits for that has replaced the disk of a voter.
func (r *readiness) voteAdvice() string {
	const waits = "the node has a new disk and does not vote again yet"
	if r.cfg.AutoJoin {
		return waits
	}
	return waits + "; set controller.quorum.auto.join.enable=true, or use remove-controller and add-controller of kafka-metadata-quorum"
}

// noController is what is wrong when the quorum has no leader.
const noController = "there is no active controller; a majority of the controllers must be running"

// behind returns the partitions that this broker has a replica of, but not in sync, although there is a leader to copy from.
func (r *readiness) behind(image *metadata.Image) (list []string) {
	for t := range image.Topics() {
		for i, p := range t.Partitions {
			if p.Leader >= 0 && slices.Contains(p.Replicas, r.cfg.NodeID) && !slices.Contains(p.ISR, r.cfg.NodeID) {
				list = append(list, fmt.Sprintf("%s-%d", t.Name, i))
			}
		}
	}
	return list
}

// ServeHTTP answers with 200 and "ok" if the node is ready, else with 503, and adds a line for all that is wrong, unless the client would
// have to log in to see as much elsewhere.
func (r *readiness) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	// A service never makes the node unready: a probe would take the broker from its clients, among them that service.
	ready, wrong := r.condition()
	wrong = append(wrong, r.warnings()...)
	if !r.guard.Authorized(req) {
		if wrong = nil; !ready {
			wrong = []string{"not ready; log in to see why"}
		}
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	if ready {
		wrong = append([]string{"ok"}, wrong...)
	} else {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	_, _ = fmt.Fprintln(w, strings.Join(wrong, "\n"))
}
