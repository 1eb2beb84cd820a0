package sim

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// operatorFaults returns what operators do to a cluster, and the failures that call for them, by name. A topic that is not
// durable may lose records when all machines lose power.
func operatorFaults(durable bool) map[string]fault {
	all := map[string]fault{
		"absence":            absence,
		"cancelMove":         cancelMove,
		"changeReplicas":     changeReplicas,
		"changeSettings":     changeSettings,
		"crashInQuorumWrite": crashInQuorumWrite,
		"damageSnapshot":     damageSnapshot,
		"moveBetweenDisks":   moveBetweenDisks,
		"oldCopy":            oldCopy,
		"outage":             outage,
		"replaceDisksInTurn": replaceDisksInTurn,
		"switchTiering":      switchTiering,
		"wipe":               wipe,
	}
	if durable {
		all["crashAll"] = crashAll
		all["crashAllWithOldCopy"] = crashAllWithOldCopy
	}
	return all
}

// chooseOperator gives two runs in three an operator, and the topics that show what an operator's actions can break. If only
// names some of operatorFaults, separated by commas, the run has an operator and no other faults.
func (r *run) chooseOperator(only string) error {
	if only == "" && r.rand.IntN(3) == 0 {
		return nil
	}
	r.accounts, r.thin = newAccounts(), new(thin)
	r.c.keys = append(r.c.keys, "log.cleaner.delete.retention.ms=3000", "replica.alter.log.dirs.io.max.bytes.per.second=1000")
	if r.rand.IntN(2) == 0 {
		r.c.LogDirs = []string{dataDir, secondDir}
	}
	if r.cautious = r.rand.IntN(2) == 0; r.cautious {
		r.c.keys = append(r.c.keys, "klamm.unclean.recovery.timeout.ms=3600000")
	}
	known := operatorFaults(r.durable)
	names := slices.Sorted(maps.Keys(known))
	if only != "" {
		names, r.faults = strings.Split(only, ","), nil
	}
	for _, name := range names {
		if f := known[name]; f != nil {
			r.faults = append(r.faults, f, f)
		} else if operatorFaults(true)[name] == nil {
			return fmt.Errorf("there is no fault %q; choose among %s", name, slices.Sorted(maps.Keys(operatorFaults(true))))
		}
	}
	if len(r.faults) == 0 { // those that were named are only for durable topics
		r.faults = []fault{kill}
	}
	return nil
}

// operated reports whether the run has an operator.
func (r *run) operated() bool { return r.thin != nil }

// prepareOperator creates the topics of a run with an operator, and makes a first backup of each node.
func (r *run) prepareOperator() error {
	if err := r.create(accountsTopic, 1, compacted...); err != nil {
		return err
	}
	if err := r.create(expiringTopic, 1, "retention.ms=3000", "segment.ms=1000"); err != nil {
		return err
	}
	if err := r.create(thinTopic, thinPartitions, "min.insync.replicas=1", "flush.before.ack=true"); err != nil {
		return err
	}
	if err := r.prepareSwitched(); err != nil {
		return err
	}
	for partition := range int32(thinPartitions) {
		r.say("%s", r.reassign(thinTopic, partition, r.someBrokers(int(partition)+1)))
	}
	if err := r.accounts.ageProducers(r.load); err != nil {
		return err
	}
	// Coordinators read their logs only when they take over, and a backup of a stopped node differs from a snapshot.
	for _, m := range r.c.Running() {
		r.recover()
		m.Stop()
		m.backUp()
		m.revive()
	}
	return nil
}

// administer calls f with a new client, which gives up after five seconds.
func (r *run) administer(f func(ctx context.Context, adm *kadm.Client) error) error {
	cl := r.load.client("operator")
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	return f(ctx, kadm.NewClient(cl))
}

// topics returns where all partitions are, or nothing if no node says.
func (r *run) topics() (all kadm.TopicDetails) {
	_ = r.administer(func(ctx context.Context, adm *kadm.Client) (err error) {
		all, err = adm.ListTopicsWithInternal(ctx)
		return err
	})
	return all
}

// followAdvice does what a node with a bad disk asks of its operator. Only a node that has ended can refuse its disk: one that
// was running when its disk was damaged has to go on.
func (r *run) followAdvice(m *Machine) {
	switch {
	case m.suspect && m.EndedByItself() && strings.Contains(fmt.Sprint(m.end.err), "empty"):
		r.say("%s refuses its disk, and gets an empty one: %v", m.Name, m.end.err)
		r.loseData(m, nil)
		m.replaceDisk()
		m.revive()
	case m.sick && m.wanted && m.Up() && len(r.c.LogDirs) > 1:
		if _, why := m.readiness(); strings.Contains(why, "has failed") {
			r.say("%s is restarted: %s", m.Name, why)
			m.Stop()
			m.revive()
		}
	}
}

// electUnclean lets the partitions go on whose only up-to-date replica may have been lost.
func (r *run) electUnclean(cl *kgo.Client) {
	lost := r.thin.atRisk()
	if len(lost) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	var set kadm.TopicsSet
	set.Add(thinTopic, lost...)
	results, _ := kadm.NewClient(cl).ElectLeaders(ctx, kadm.ElectLiveReplica, set) // the caller tries again
	for _, p := range results[thinTopic] {
		if p.Err == nil {
			r.say("unclean election for %s", keyOf(thinTopic, p.Partition))
		}
	}
}

// adminAddr is where the machine's node serves /readyz.
func (m *Machine) adminAddr() string { return m.Name + ":9644" }

// readiness returns what the machine's node answers to /readyz.
func (m *Machine) readiness() (ready bool, why string) {
	transport := &http.Transport{DialContext: m.c.Net.dialer("probe", m.c.Net.boot("probe")), DisableKeepAlives: true}
	client := http.Client{Transport: transport, Timeout: time.Second}
	response, err := client.Get("http://" + m.adminAddr() + "/readyz")
	if err != nil {
		return false, err.Error()
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	return err == nil && response.StatusCode == http.StatusOK, strings.TrimSpace(string(body))
}
