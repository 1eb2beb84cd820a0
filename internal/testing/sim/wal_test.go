//go:build synctests

package sim

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/storage/disk"
)

// walRecords is how many records withWALs writes.
const walRecords = 30

// withWALs calls test with three nodes that have records in separate write-ahead logs, and repair lost ones.
func withWALs(t *testing.T, test func(t *testing.T, r *run, cl *kgo.Client)) {
	synctest.Test(t, func(t *testing.T) {
		r := newRun(2, true)
		r.separateWALs()
		r.c.keys = append(r.c.keys, nodeconfig.KeyWALRepair+"=true")
		defer r.c.Net.Wait()
		defer r.c.Close()

		for _, m := range r.c.Machines {
			m.revive()
		}
		if err := r.create(r.load.topic, r.load.partitions); err != nil {
			t.Fatal(err)
		}
		r.recover()

		cl := r.load.client("writer", kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
		defer cl.Close()
		for range walRecords {
			if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: r.load.topic}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}

		test(t, r, cl)
		if len(r.problems) > 0 {
			t.Fatal(r.problems)
		}
	})
}

func TestAllNodesCrashAndSomeLoseTheirWALs(t *testing.T) {
	for lost := 1; lost <= 3; lost++ {
		t.Run(fmt.Sprint(lost), func(t *testing.T) {
			withWALs(t, func(t *testing.T, r *run, cl *kgo.Client) {
				_, start := powerOffAll(r)
				for _, m := range r.c.Machines[:lost] {
					r.unmountWAL(m)
				}
				start()
				time.Sleep(time.Minute)

				// A restart does not make a node forget its loss.
				roll(r)
				time.Sleep(time.Minute)
				for _, p := range r.topics()[r.load.topic].Partitions {
					if lost == 3 && p.Leader >= 0 {
						t.Fatalf("node %d leads although no replica has all records", p.Leader)
					}
				}

				asked := 0
				for _, m := range r.c.Machines {
					if _, why := m.readiness(); acceptance.MatchString(why) {
						asked++
						m.acceptLoss(why)
						time.Sleep(10 * time.Second)
					}
				}
				if lost == 1 && asked > 0 || lost == 3 && asked == 0 {
					t.Errorf("%d nodes have asked their operator", asked)
				}

				r.recover()
				ends, err := kadm.NewClient(cl).ListEndOffsets(t.Context(), r.load.topic)
				records := int64(0)
				ends.Each(func(o kadm.ListedOffset) { records += o.Offset })
				if err != nil || lost < 3 && records != walRecords {
					t.Errorf("%d of %d records are left: %v", records, walRecords, err)
				}
			})
		})
	}
}

func TestASoleReplicaWithoutItsWALDoesNotContinueUnasked(t *testing.T) {
	withWALs(t, func(t *testing.T, r *run, cl *kgo.Client) {
		_, err := kadm.NewClient(cl).CreateTopic(t.Context(), 1, 1, nil, "sole")
		if err == nil {
			err = cl.ProduceSync(t.Context(), &kgo.Record{Topic: "sole"}).FirstErr()
		}
		if err != nil {
			t.Fatal(err)
		}

		time.Sleep(time.Second) // until all nodes know the topic
		m := r.c.Machines[r.topics()["sole"].Partitions[0].Leader-1]
		m.PowerOff()
		r.unmountWAL(m)

		m.keys = []string{nodeconfig.KeyWALAcceptLoss + "=0123456789abcdef"} // of an earlier loss
		for range 2 {
			m.revive()
			time.Sleep(20 * time.Second)
			if m.Up() || !strings.Contains(fmt.Sprint(m.end.err), "the only replica of sole-0") {
				t.Fatalf("the node has said:\n%s", m.Said())
			}
		}

		m.acceptLoss(m.end.err.Error())
		r.recover()
	})
}

func TestLeadersLeaveANodeWhoseWALVolumeHangs(t *testing.T) {
	withWALs(t, func(t *testing.T, r *run, cl *kgo.Client) {
		r.c.Machines[0].device.hangBelow(walDir + "/")

		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for range r.load.partitions {
			cl.Produce(ctx, &kgo.Record{Topic: r.load.topic}, nil)
		}
		<-ctx.Done()

		for _, p := range r.topics()[r.load.topic].Partitions {
			if p.Leader <= 1 {
				t.Errorf("partition %d has the leader %d", p.Partition, p.Leader)
			}
		}
	})
}

// unrecorded is a disk on which log directories do not record their separate write-ahead logs.
type unrecorded struct{ disk.FS }

func (d unrecorded) Create(name string) (disk.File, error) {
	f, err := d.FS.Create(name)
	if err != nil || !strings.Contains(name, "meta.properties") {
		return f, err
	}
	return unrecordedFile{f}, nil
}

type unrecordedFile struct{ disk.File }

func (f unrecordedFile) WriteAt(p []byte, off int64) (int, error) {
	return f.File.WriteAt(bytes.ReplaceAll(p, []byte("klamm.format=3"), []byte("klamm.format=2")), off)
}

func TestTheSimulatorCatchesAMissingWALThatCountsAsEmpty(t *testing.T) {
	catch(t, []string{"lost-write", "inconsistent-offsets", "unseen"}, func(seed uint64) []string {
		r := newRun(seed, true)
		r.separateWALs()
		r.faults = []fault{mountWALsLate}
		r.c.Beneath = func(d disk.FS) disk.FS { return unrecorded{d} }
		return r.run(15 * time.Second)
	})
}
