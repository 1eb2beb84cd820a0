package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// resize takes a node out of the cluster for good, or starts one on an empty machine, which joins the cluster.
func resize(r *run) (string, func()) {
	for _, m := range r.c.Machines {
		if m.node == nil {
			m.revive()
			return m.Name + " joins", nothing
		}
	}
	if len(r.c.Machines) == 3 {
		return move(r)
	}
	r.settle()
	m := r.pick()
	r.degraded = true // until another node has its vote
	if err := r.remove(m); err != nil {
		r.problem("%s cannot leave: %v", m.Name, err)
	}
	return m.Name + " has left", nothing
}

// remove does what an operator does: it moves all partitions elsewhere, stops the node, and takes back its vote and its
// registration.
func (r *run) remove(m *Machine) error {
	if r.revived != nil {
		r.revived.away <- struct{}{}
		defer func() { <-r.revived.away }()
	}
	cl := r.load.client("remover") // setDrain's client would restart the host of one with the same name
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for err := r.setDrain(m, true); err != nil; err = r.setDrain(m, true) { // or the balancer would fill it again
		if ctx.Err() != nil {
			return fmt.Errorf("it cannot be drained: %w", err)
		}
		time.Sleep(time.Second)
	}

	adm := kadm.NewClient(cl)
	for {
		topics, err := adm.ListTopicsWithInternal(ctx)
		if ctx.Err() != nil {
			return fmt.Errorf("its partitions stay: %s", r.load.inSync(context.Background(), cl))
		}
		var moves kadm.ListPartitionReassignmentsResponses
		if err == nil {
			moves, err = adm.ListPartitionReassignments(ctx, topics.TopicsSet())
		}
		var q kadm.AlterPartitionAssignmentsReq
		left := false
		for _, t := range topics {
			for _, p := range t.Partitions {
				i := slices.Index(p.Replicas, m.ID)
				_, moving := moves[t.Topic][p.Partition]
				if left = left || i >= 0; i < 0 || moving || err != nil {
					continue
				}
				to := slices.Clone(p.Replicas)
				for _, o := range r.c.Running() {
					if o != m && !slices.Contains(to, o.ID) {
						to[i] = o.ID
						break
					}
				}
				q.Assign(t.Topic, p.Partition, to)
			}
		}
		if err == nil && !left {
			break
		}
		if len(q) > 0 {
			_, _ = adm.AlterPartitionAssignments(ctx, q)
		}
		time.Sleep(time.Second)
	}
	m.Stop()
	if err := unregister(ctx, cl, m.ID); err != nil {
		return err
	}
	m.node, m.backup = nil, nil
	m.replaceDisk()
	return nil
}

// unregister takes back a stopped node's vote and registration.
func unregister(ctx context.Context, cl *kgo.Client, id int32) error {
	for {
		all, err := voters(ctx, cl)
		done := err == nil
		for _, v := range all {
			if v.ReplicaID == id {
				remove := kmsg.NewPtrRemoveRaftVoterRequest()
				remove.VoterID, remove.VoterDirectoryID = id, v.ReplicaDirectoryID
				_, err = remove.RequestWith(ctx, cl)
				done = false
			}
		}
		if done {
			gone := kmsg.NewPtrUnregisterBrokerRequest()
			gone.BrokerID = id
			var a *kmsg.UnregisterBrokerResponse
			if a, err = gone.RequestWith(ctx, cl); err == nil {
				if err = kerr.ErrorForCode(a.ErrorCode); err == nil || errors.Is(err, kerr.BrokerIDNotRegistered) {
					return nil
				}
			}
		}
		if ctx.Err() != nil {
			return fmt.Errorf("unregister node %d: %w, lately because of %v", id, ctx.Err(), err)
		}
		time.Sleep(200 * time.Millisecond)
	}
}
