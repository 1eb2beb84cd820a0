package mirror

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/service/mirror/copier"
)

// copyWithoutIDs pauses the mirror, and copies partition 0 of a topic as if the source had no topic ids.
func (f *fixture) copyWithoutIDs(s *instance, topic string) {
	f.check(f.store.Pause(f.ctx, name))
	time.Sleep(10 * time.Second)
	handle, topics := f.handle(s)

	config, err := client.NewConfig(f.old.properties(), nil)
	f.check(err)
	config.UseDialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := f.old.Dial(ctx, network, addr)
		return heldConn{conn, f.old}, err
	})
	from, err := config.Connect(f.ctx, kgo.MaxVersions(kversion.V2_7_0()))
	f.check(err)
	f.t.Cleanup(from.Close)

	c := copier.New(copier.Options{
		Handle:        handle,
		From:          from,
		To:            f.new.cl,
		SourceCluster: f.describe().SourceCluster,
		Codecs:        s.codecs,
		Memory:        f.memory,
		Pace:          &copier.Pace{},
		Copied:        func(int, int) {},
		Logger:        slog.New(&f.log),
	})

	record := *topics[topic]
	record.SourceID = mirrors.TopicID{}
	c.Assign(map[mirrors.PartitionID]*mirrors.Topic{{Topic: topic}: &record})

	var running sync.WaitGroup
	running.Go(func() { c.Run(f.ctx) })
	f.t.Cleanup(running.Wait)
}

func TestATopicWithoutAnIDThatIsCreatedAgainStops(t *testing.T) {
	for _, when := range []string{"during a fetch", "between two fetches"} {
		t.Run(when, func(t *testing.T) {
			inBubble(t, 1, func(t *testing.T, f *fixture) {
				f.old.CreateTopic(t, "prices", 1, 1)
				s := f.start()
				f.create()
				f.caughtUp()

				f.copyWithoutIDs(s, "prices")
				for _, value := range numbered("old", 2) {
					f.old.mustWrite("prices", 0, value)
					time.Sleep(5 * time.Second)
				}
				kept := f.old.read("prices", 0, false)

				// The copier sees either nothing of the deletion, or one failed fetch.
				key := kmsg.Metadata
				if when == "between two fetches" {
					key = kmsg.Fetch
				}
				_, release := f.old.hold(key, []byte("prices"))
				time.Sleep(time.Second)

				_, err := f.old.cl.Admin.DeleteTopic(f.ctx, "prices")
				f.check(err)
				time.Sleep(time.Second)
				f.old.CreateTopic(t, "prices", 1, 1)
				f.old.producer = f.old.Client(t)
				f.old.mustWrite("prices", 0, numbered("new", 4)...)
				release()

				time.Sleep(time.Minute)
				var stop string
				s.log.View(func() { stop = s.state.Mirror(name).Partition(mirrors.PartitionID{Topic: "prices"}).Stop })
				if got := f.new.read("prices", 0, false); !slices.Equal(got, kept) || stop == "" {
					t.Errorf("the copy has %v, and the stop is %q", got, stop)
				}
			})
		})
	}
}
