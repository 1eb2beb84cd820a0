package mirror

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/service/mirror/reconciler"
	"github.com/klamm/klamm/internal/service/mirror/setup"
)

// loneReconciler returns the stored state of a reconciler that no service would stop, and a function that runs it for a
// virtual minute.
func (f *fixture) loneReconciler(more ...string) (handle mirrors.Handle, run func()) {
	connection, err := client.NewConfig(f.new.properties(), nil)
	f.check(err)
	connection.UseDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := f.new.Dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return heldConn{conn, f.new}, nil
	})

	home, err := connection.Connect(f.ctx)
	f.check(err)
	f.t.Cleanup(home.Close)

	handle.Name = name
	handle.Log, handle.State = mirrors.NewLog(connection, slog.New(&f.log))

	var reading sync.WaitGroup
	reading.Go(func() { handle.Log.Run(f.ctx) })
	f.t.Cleanup(reading.Wait)

	f.check(handle.Log.Sync(f.ctx))
	handle.Log.View(func() { handle.ID = handle.State.Mirror(name).Mirror.ID })

	o := reconciler.Options{
		Handle:        handle,
		Definition:    f.definition(more...),
		SourceCluster: f.describe().SourceCluster,
		Home:          home,
		Source:        func(context.Context) (*client.Client, error) { return f.old.cl, nil },
		Registries:    func() (setup.Registries, error) { return setup.Registries{}, nil },
		Instances:     1,
		Scrub:         strings.Clone,
		Codecs:        record.NewCodecs(0),
		Logger:        slog.New(&f.log),
	}

	return handle, func() {
		ctx, cancel := context.WithTimeout(f.ctx, time.Minute)
		defer cancel()

		reconciler.New(o).Run(ctx)
	}
}

func (c *cluster) has(topic string) bool {
	c.f.t.Helper()
	topics, err := c.cl.Admin.ListTopics(c.f.ctx)
	c.f.check(err)
	return topics.Has(topic)
}

func TestAMirrorThatIsGoneChangesNothing(t *testing.T) {
	t.Parallel()
	for how, end := range map[string]func(*fixture, mirrors.Handle){
		"deleted": func(f *fixture, _ mirrors.Handle) {
			_, err := f.store.Delete(f.ctx, name, false)
			f.check(err)
		},
		"unreadable": func(f *fixture, handle mirrors.Handle) {
			f.check(handle.Update(f.ctx, func(*mirrors.Stored) []statelog.Record {
				return []statelog.Record{{Key: []byte("future/" + name), Value: []byte("2")}}
			}))
		},
	} {
		t.Run(how, func(t *testing.T) {
			inBubble(t, 1, func(t *testing.T, f *fixture) {
				f.old.CreateTopic(t, "letters", 1, 1)
				f.old.CreateTopic(t, "unwanted", 1, 1)
				f.billed()
				handle, linger := f.loneReconciler()
				f.take(mirrors.Promote)

				// The operator tidies up, and slows down the clients that are left in the old cluster.
				_, err := f.new.cl.Admin.DeleteTopic(f.ctx, "unwanted")
				f.check(err)
				_, err = f.old.cl.Admin.AlterClientQuotas(f.ctx, []kadm.AlterClientQuotaEntry{{
					Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: new("shop")}},
					Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1}},
				}})
				f.check(err)

				end(f, handle)
				f.check(handle.Log.Sync(f.ctx))
				linger()

				if err := f.new.write("letters", 0, "first=1"); err != nil {
					t.Errorf("a promoted topic without records: %v", err)
				}
				if f.new.has("unwanted") {
					t.Error("a deleted topic is back")
				}
				if quotas, err := f.new.cl.Admin.DescribeClientQuotas(f.ctx, false, nil); err != nil || len(quotas) > 0 {
					t.Errorf("the new cluster has the quotas %v: %v", quotas, err)
				}
			})
		})
	}
}

func TestAPollFromBeforeTheDeletionCreatesAndDeletesNoTopic(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		s := f.billed()
		f.caughtUp()
		s.stop()

		f.old.CreateTopic(t, "late", 1, 1)
		_, err := f.store.Begin(f.ctx, name, mirrors.Resync, []string{"orders"})
		f.check(err)

		// The reconciler has read the stored state, and is describing the clusters.
		reached, release := f.new.hold(kmsg.Metadata, []byte("orders"))
		_, linger := f.loneReconciler()

		var running sync.WaitGroup
		running.Go(linger)
		<-reached

		_, err = f.store.Delete(f.ctx, name, true)
		f.check(err)
		release()
		running.Wait()

		if f.new.has("late") {
			t.Error("the deleted mirror has left a read-only topic")
		}
		f.same("orders", 1)
	})
}

func TestAnAdoptionThatArrivesAfterThePromotionIsUndone(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.CreateTopic(t, "letters", 1, 1)
		f.billed()
		f.take(mirrors.Promote)

		// This comes from an instance that was frozen when it was about to take the empty topic over.
		lock := kadm.AlterConfig{Op: kadm.SetConfig, Name: mirroring.KeyName, Value: new(name)}
		results, err := f.new.cl.Admin.AlterTopicConfigs(f.ctx, []kadm.AlterConfig{lock}, "letters")
		f.check(err)
		f.check(results[0].Err)

		f.await("a correction", func(*mirrors.Description) bool {
			return strings.Contains(f.log.String(), "mirror_key_corrected")
		})
		f.new.mustWrite("letters", 0, "first=1")
	})
}

// createAgain deletes the mirror by force, and returns the notes of a new one with its name.
func (f *fixture) createAgain() []mirrors.Note {
	f.t.Helper()
	_, err := f.store.Delete(f.ctx, name, true)
	f.check(err)

	plan, err := f.store.Create(f.ctx, f.definition())
	f.check(err)
	return plan.Notes
}

func TestANewMirrorLeavesAPromotedTopicWithoutRecordsAlone(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.CreateTopic(t, "letters", 1, 1)
		f.billed()
		f.take(mirrors.Promote)
		f.createAgain()

		f.awaitProblem("topic letters exists already")
		f.new.mustWrite("letters", 0, "first=1")
	})
}

func TestANewMirrorRefusesTheCopyOfAnotherOriginal(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.billed()
		f.caughtUp()
		_, err := f.old.cl.Admin.DeleteTopic(f.ctx, "orders")
		f.check(err)
		f.old.CreateTopic(t, "orders", 1, 1)

		const cause = "it is a copy of another topic with that name"
		if notes := f.createAgain(); len(notes) != 1 || !strings.Contains(notes[0].What, cause) {
			t.Fatalf("%+v", notes)
		}
		if d := f.awaitProblem(cause); len(d.Topics) > 0 {
			t.Errorf("%+v", d.Topics)
		}
	})
}

func TestANewMirrorNamesTheGroupsThatItWillNotCopy(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.billed()
		_, err := f.old.cl.Admin.AlterShareGroupOffsets(f.ctx, "workers", at("orders", 3))
		f.check(err)
		f.awaitGroup("workers", mirrors.GroupReady)
		f.new.commit("local", "orders", 1)

		if plan, err := f.store.CheckChange(f.ctx, f.definition()); err != nil || len(plan.Notes) > 0 {
			t.Fatalf("the mirror that has copied the offsets: %+v, %v", plan, err)
		}

		notes := f.createAgain()
		if len(notes) != 2 {
			t.Fatalf("%+v", notes)
		}
		for i, remedy := range []string{"group forget billing orders", "share forget workers orders"} {
			if !notes[i].Problem || !strings.HasSuffix(notes[i].Try, remedy) {
				t.Errorf("%+v", notes[i])
			}
		}

		f.old.commit("billing", "orders", 7)
		f.awaitGroup("billing", mirrors.GroupMoved)
		_, err = f.new.cl.Admin.DeleteOffsets(f.ctx, "billing", at("orders", 0).TopicsSet())
		f.check(err)

		if f.awaitGroup("billing", mirrors.GroupReady); f.new.offset("billing", "orders") != 7 {
			t.Error("the remedy has not helped")
		}
	})
}
