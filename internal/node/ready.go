package node

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
)

// condition returns whether the node is ready, and all that is wrong with it. It is ready if it serves clients, if every log
// directory accepts records, if its replicas have been in sync since it started, and if it votes again after it replaced a
// voter's disk, so that the next node may stop. Partitions that are offline or lack replicas do not make the node unready, as
// clients could not go to another node for them.
func (n *Node) condition() (ready bool, wrong []string) {
	if !n.built.Load() {
		if text := n.waiting.Load(); text != nil {
			return false, []string{"the node is not in a cluster yet: " + *text}
		}
		return false, []string{"the node is starting"}
	}
	ready = n.serving.Load()
	if !ready {
		select {
		case <-n.ready:
			wrong = append(wrong, "the node is stopping")
		default:
			wrong = append(wrong, "the node is starting")
			if _, _, ok := n.quorum.Leader(); !ok {
				wrong = append(wrong, noController)
			} else if text := n.waiting.Load(); text != nil {
				wrong = append(wrong, *text)
			}
		}
	}
	if ready && !n.caughtUp.Load() {
		if behind := n.behind(); len(behind) > 0 {
			ready = false
			wrong = append(wrong, fmt.Sprintf("replicas that are not in sync again since the start: %d (%s)", len(behind), strings.Join(behind[:min(3, len(behind))], ", ")))
		}
		if n.cfg.Controller && n.quorum.AwaitsVote() {
			ready = false
			wrong = append(wrong, n.voteAdvice())
		}
		if ready {
			n.caughtUp.Store(true)
		}
	}
	if _, _, ok := n.quorum.Leader(); ready && !ok {
		wrong = append(wrong, noController) // clients are served all the same
	}
	for _, d := range n.dirs {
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
	if off := n.replicas.Offline(); off > 0 {
		wrong = append(wrong, fmt.Sprintf("partitions that are offline: %d of %d", off, n.replicas.Len()))
	}
	var few []string
	for _, p := range n.replicas.All() {
		if r, leads := p.Replication(); leads && r.ISR < r.MinISR {
			few = append(few, fmt.Sprintf("%s-%d", p.Topic(), p.Index()))
		}
	}
	if len(few) > 0 {
		wrong = append(wrong, fmt.Sprintf("partitions that accept no records with acks=all, as too few replicas are in sync: %d (%s)", len(few), strings.Join(few[:min(3, len(few))], ", ")))
	}
	return ready, wrong
}

// voteAdvice says what a node waits for that has replaced the disk of a voter.
func (n *Node) voteAdvice() string {
	const waits = "the node has a new disk and does not vote again yet"
	if n.cfg.AutoJoin {
		return waits
	}
	return waits + "; set controller.quorum.auto.join.enable=true, or use remove-controller and add-controller of kafka-metadata-quorum"
}

// noController is what is wrong when the quorum has no leader.
const noController = "there is no active controller; a majority of the controllers must be running"

// behind returns the partitions that this broker has a replica of, but not in sync, although there is a leader to copy from.
func (n *Node) behind() (list []string) {
	for t := range n.feed.Image().Topics() {
		for i, p := range t.Partitions {
			if p.Leader >= 0 && slices.Contains(p.Replicas, n.cfg.NodeID) && !slices.Contains(p.ISR, n.cfg.NodeID) {
				list = append(list, fmt.Sprintf("%s-%d", t.Name, i))
			}
		}
	}
	return list
}

// whenBuilt wraps a page that needs all components of the node.
func (n *Node) whenBuilt(page http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !n.built.Load() {
			http.Error(w, "the node is starting", http.StatusServiceUnavailable)
			return
		}
		page.ServeHTTP(w, r)
	})
}

// serveReady answers with 200 and "ok" if the node is ready, else with 503, and adds a line for all that is wrong, unless the client would
// have to log in to see as much elsewhere.
func (n *Node) serveReady(w http.ResponseWriter, r *http.Request) {
	ready, wrong := n.condition()
	if !n.admin.door.knows(r) {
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
