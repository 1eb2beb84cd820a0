package sim

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// outageLimit is how long clients may be unable to write after a node has failed. Most of it is the timeouts of their requests to
// that node.
const outageLimit = time.Minute

// offsetCommits stands for the commits of a group among the partitions of progress.
const offsetCommits = "offset commits"

// progress keeps, for each partition, when the latest write was sent that has been acknowledged.
type progress struct {
	mu   sync.Mutex // guards sent
	sent map[string]int64
}

func (p *progress) note(key string, sent int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.sent == nil {
		p.sent = map[string]int64{}
	}
	p.sent[key] = max(p.sent[key], sent)
}

// stalled returns the keys that have acknowledged nothing that was sent after since.
func (p *progress) stalled(keys []string, since int64) []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return p.sent[key] > since })
}

// outage lets one node of a healthy cluster fail, and expects the others to go on.
func outage(r *run) (string, func()) {
	r.settle()
	topics := r.topics()
	what, heal := []fault{kill, powerOff, pause, isolate, hang}[r.rand.IntN(5)](r)
	r.expectProgress(what, topics, r.victim, 1)
	return what + ", and the others go on", heal
}

// crashAll takes the power of all machines. All except one return, and are expected to go on. Or any of them return, at any time.
func crashAll(r *run) (string, func()) {
	if r.rand.IntN(2) == 0 {
		_, heal := powerOffAll(r)
		var back []string
		for _, id := range r.someBrokers(1 + r.rand.IntN(2)) {
			time.Sleep(r.upTo(2 * time.Second))
			r.c.Machines[id-1].revive()
			back = append(back, r.c.Machines[id-1].Name)
		}
		return fmt.Sprintf("power off all, and only %s return", back), heal
	}
	r.settle()
	// A node that has started from an old copy looks every second whether it is in sync again, and only then writes that down. If
	// it loses power before, it still counts as a copy, and its partitions rightly wait for the machine that stays down.
	time.Sleep(1500 * time.Millisecond)
	topics := r.topics()
	_, heal := powerOffAll(r)
	down := r.pick()
	for _, m := range r.c.Running() {
		if m != down {
			m.revive()
		}
	}
	what := "power off all, and all except " + down.Name + " return"
	logs := 1
	if r.cautious {
		logs = 2 // one alone could be an old copy
	}
	r.expectProgress(what, topics, down, logs)
	return what, heal
}

// expectProgress waits until a group can commit, and until every partition accepts records that has enough replicas without one
// machine: min.insync.replicas, and at least atLeast unless it has fewer in all. topics says where they are, and all were in sync.
func (r *run) expectProgress(what string, topics kadm.TopicDetails, down *Machine, atLeast int) {
	if len(r.problems) > 0 {
		return
	}
	lacking := func(p kadm.PartitionDetail, minISR int) bool {
		left := len(p.Replicas)
		if slices.Contains(p.Replicas, down.ID) {
			left--
		}
		return left < min(max(minISR, atLeast), len(p.Replicas))
	}
	var keys []string
	for topic, minISR := range map[string]int{r.load.topic: 2, thinTopic: 1} {
		for _, p := range topics[topic].Partitions {
			if !lacking(p, minISR) {
				keys = append(keys, keyOf(topic, p.Partition))
			}
		}
	}
	// The offsets have only two replicas at first if the third node was late.
	offsets := topics["__consumer_offsets"].Partitions.Sorted()
	if !slices.ContainsFunc(offsets, func(p kadm.PartitionDetail) bool { return lacking(p, 2) }) {
		keys = append(keys, offsetCommits)
	}
	began, since := time.Now(), r.load.now()
	for len(r.load.progress.stalled(keys, since)) > 0 {
		if time.Since(began) > outageLimit {
			r.problem("no-progress: %s after \"%s\", nothing is acknowledged by %s", outageLimit, what, r.load.progress.stalled(keys, since))
			return
		}
		time.Sleep(200 * time.Millisecond)
	}
}
