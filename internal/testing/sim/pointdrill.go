package sim

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/testing/sim/history"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// pointDrill restores the whole cluster from one of the points that the store had during the faults.
type pointDrill struct {
	*run          // of the new cluster
	old      *run // whose history is the oracle
	client   *kgo.Client
	choice   points.Choice
	restored map[string][]*kgo.Record // the committed records, by the key of their partition
}

// checkPointDrill verifies every listed point, and restores one of them while the new cluster's nodes and store fail.
func (r *run) checkPointDrill() {
	if r.tiers.lost == nil {
		return
	}

	drill := r.newDrill()
	defer r.endDrill(drill)
	d := &pointDrill{run: drill, old: r, client: drill.load.client("restorer"), restored: map[string][]*kgo.Record{}}
	defer d.client.Close()

	d.choice.Cluster = r.tiers.promised.ClusterID()
	complete, err := d.verifyAll()
	if err == nil && len(complete) > 0 {
		d.choice.Point = complete[r.rand.IntN(len(complete))]
		r.say("restoring %s, one of %d complete points", d.choice.Point, len(complete))
		err = d.restoreAndCompare()
	}
	if err != nil {
		r.problem("point-restore: %s: %v", d.choice.Point, err)
		r.said = append(r.said, "the drill's first node said:\n"+drill.c.Machines[0].Said())
	}
}

// ask repeats a query until it is answered.
func (d *pointDrill) ask(q points.Query) (answer *points.Answer, err error) {
	for began := time.Now(); time.Since(began) < patience; time.Sleep(200 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		answer, err = testcluster.AskPoints(ctx, d.client, q)
		if cancel(); err == nil {
			break
		}
	}
	return answer, err
}

// verifyAll reads all listed points, and returns the complete ones that have the relay's topics.
func (d *pointDrill) verifyAll() (complete []points.ID, err error) {
	answer, err := d.ask(points.Query{List: &d.choice})
	if err != nil {
		return nil, err
	}

	for _, p := range answer.Listing.Points {
		d.old.relay.mu.Lock()
		seen := d.old.relay.seen[p.ID]
		d.old.relay.mu.Unlock()
		if seen.tardy {
			continue
		}

		q := &points.VerifyQuery{Choice: points.Choice{Cluster: d.choice.Cluster, Point: p.ID}}
		for first := true; first || q.Cursor != 0; first = false {
			part, err := d.ask(points.Query{Verify: q})
			if err != nil {
				return nil, err
			}
			if damage := part.Verification.Damage; len(damage) > 0 {
				return nil, fmt.Errorf("the listed point %s is damaged: %+v", p.ID, damage[0])
			}
			q.Cursor = part.Verification.Cursor
		}

		if _, ok := seen.ends[keyOf(ledgerTopic, 0)]; ok {
			complete = append(complete, p.ID)
		}
	}
	return complete, nil
}

func (d *pointDrill) restoreAndCompare() error {
	d.recover()
	answer, err := d.ask(points.Query{Restore: &points.RestoreQuery{Choice: d.choice, Begin: true}})
	if err != nil {
		return err
	}
	if plan := answer.Plan; !plan.Begun {
		return fmt.Errorf("it has not begun: %q, %+v", plan.InUse, plan.Damage)
	}

	faults := []fault{kill, isolate, troubleStore}
	if d.old.durable { // the restore may be over by then, and other topics may lose the markers that follow it
		faults = append(faults, powerOffAll)
	}
	for range d.old.rand.IntN(3) {
		time.Sleep(d.old.upTo(500 * time.Millisecond))
		what, end := faults[d.old.rand.IntN(len(faults))](d.run)
		d.old.say("during the restore: %s", what)
		time.Sleep(d.old.upTo(5 * time.Second))
		end()
		d.calm()
		d.c.Store.setTrouble(storeTrouble{})
	}
	if err := d.awaitEnd(); err != nil {
		return err
	}

	// The oracle has no records of the topics that operators lose on purpose, but their replicas must agree too.
	if d.checkRestoredReplicas(); len(d.problems) > 0 {
		return errors.New(d.problems[0])
	}
	if e := d.old.eraser; e != nil {
		if err := e.checkRestored(d.restored); err != nil {
			d.old.problem("%v, from point %s", err, d.choice.Point)
		}
	}
	return errors.Join(d.checkRelay(), d.checkPrefix(d.old.load.topic), d.checkTransactions())
}

func (d *pointDrill) awaitEnd() error {
	for began := time.Now(); ; time.Sleep(time.Second) {
		answer, err := d.ask(points.Query{Status: true})
		switch {
		case err != nil:
			return err
		case answer.Status.Restored != nil && answer.Status.Restore == nil:
			return nil
		case time.Since(began) > patience:
			return fmt.Errorf("it does not end: %+v", answer.Status.Restore)
		}
	}
}

// checkRestoredReplicas compares the replicas of each partition, and keeps what they agree on.
func (d *pointDrill) checkRestoredReplicas() {
	d.recover()
	ctx, cancel := context.WithTimeout(context.Background(), 2*patience)
	defer cancel()

	for _, t := range d.topics().Sorted() {
		for _, p := range t.Partitions.Sorted() {
			if t.Topic == lapsTopic || len(d.problems) > 0 {
				continue
			}

			agreed, err := compareReplicas(ctx, d.client, t, p)
			for began := time.Now(); err != nil && time.Since(began) < outageLimit; {
				time.Sleep(time.Second)
				agreed, err = compareReplicas(ctx, d.client, t, p)
			}
			if err != nil {
				d.problem("%v", err)
			}
			d.restored[keyOf(t.Topic, p.Partition)] = agreed.records
		}
	}
}

// checkRelay compares the relay's topics with its writes below the point's ends.
func (d *pointDrill) checkRelay() error {
	y := d.old.relay
	y.mu.Lock()
	defer y.mu.Unlock()

	written := map[string][]*kgo.Record{}
	for _, w := range slices.Concat(y.writes, y.doubtful) {
		if key := keyOf(w.Topic, w.Partition); w.Offset < y.seen[d.choice.Point].ends[key] {
			written[key] = append(written[key], w)
		}
	}

	for key, records := range written {
		want, got := view{records: records}, view{broker: 1, records: d.restored[key]}
		if key == keyOf(relayTopic, 0) { // whatever was not trimmed
			want.start = y.seen[d.choice.Point].starts[key]
		}
		if difference := want.differs(got, key == keyOf(ledgerTopic, 0)); difference != "" {
			return fmt.Errorf("%s differs from its writes, which are broker 0 here: %s", key, difference)
		}
	}
	return nil
}

// checkPrefix compares a topic without transactions with what the old cluster has below the point's ends.
func (d *pointDrill) checkPrefix(topic string) error {
	for n := range d.old.load.partitions {
		key := keyOf(topic, n)
		whole, err := d.old.readLeader(topic, n)
		if err != nil {
			return err
		}

		end := d.old.relay.endOf(d.choice.Point, key)
		whole.records = slices.DeleteFunc(whole.records, func(r *kgo.Record) bool { return r.Offset >= end })
		if difference := whole.differs(view{records: d.restored[key]}, false); difference != "" {
			return fmt.Errorf("%s is no prefix of its history: %s", key, difference)
		}
	}
	return nil
}

// checkTransactions checks that each one is whole or absent, and that the copiers have copied exactly what lies below their
// restored offsets.
func (d *pointDrill) checkTransactions() error {
	if !d.old.transactions {
		return nil
	}

	paidValues, copies := map[int64]bool{}, map[int64]int{}
	for n := range int32(paidParts) {
		for _, r := range d.restored[keyOf(paid, n)] {
			value, _ := binary.Varint(r.Value)
			paidValues[value] = true
		}
		for _, r := range d.restored[keyOf(copied, n)] {
			_, size := binary.Varint(r.Value)
			from, _ := binary.Varint(r.Value[size:])
			copies[from]++
		}
	}
	if err := d.old.load.checkWhole(paidValues); err != nil {
		return err
	}

	offsets, err := d.copiersOffsets()
	if err != nil {
		return err
	}
	wanted := map[int64]int{}
	for n := range int32(paidParts) {
		at, ok := offsets.Lookup(paid, n)
		for _, r := range d.restored[keyOf(paid, n)] {
			if value, _ := binary.Varint(r.Value); ok && r.Offset < at.At {
				wanted[value] = 1
			}
		}
	}

	if !maps.Equal(copies, wanted) {
		return fmt.Errorf("the copiers' offsets cover %v, and they have copied %v", wanted, copies)
	}
	return nil
}

func (d *pointDrill) copiersOffsets() (offsets kadm.OffsetResponses, err error) {
	for began := time.Now(); time.Since(began) < patience; time.Sleep(time.Second) {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		offsets, err = kadm.NewClient(d.client).FetchOffsets(kadm.RequireStable(ctx), "copiers")
		if cancel(); errors.Is(err, kerr.GroupIDNotFound) {
			return nil, nil
		}
		if err = errors.Join(err, offsets.Error()); err == nil {
			break
		}
	}
	return offsets, err
}

// checkWhole returns an error if the committed values include a part of a transaction, or one that has failed.
func (l *load) checkWhole(committed map[int64]bool) error {
	l.mu.Lock()
	defer l.mu.Unlock()

	for _, o := range l.ops {
		if o.F != "pay" {
			continue
		}

		found := 0
		for _, r := range o.Send {
			if committed[r.Value] {
				found++
			}
		}
		if found > 0 && (found < len(o.Send) || o.Type == history.Fail) {
			return fmt.Errorf("it has %d records of the transaction %+v", found, o)
		}
	}
	return nil
}
