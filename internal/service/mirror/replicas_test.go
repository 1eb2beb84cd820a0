package mirror

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/klamm/klamm/internal/service/mirror/setup"
)

func TestACopyGetsItsReplicasWhileABrokerIsDown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{t: t, ctx: t.Context()}
		f.old, f.new = f.startCluster(11, 3, nil), f.startCluster(1, 3, nil)
		link := setup.Link{Name: name, From: f.old.cl, To: f.new.cl, Keeps: true}
		awaitBrokers := func(count int) {
			f.new.Until(t, fmt.Sprint(count, " brokers run"), func(ctx context.Context) bool {
				m, err := f.new.cl.CurrentMetadata(ctx)
				return err == nil && len(m.Brokers) == count
			})
		}

		f.old.CreateTopic(t, "orders", 1, 3)
		f.old.CreateTopic(t, "thin", 1, 3)
		f.new.CreateTopic(t, "thin", 1, 2)
		f.new.Stop(3)
		awaitBrokers(2)

		names := []string{"orders", "thin"}
		for _, err := range link.CreateTopics(f.ctx, names) {
			f.check(err)
		}
		f.new.Start(3)
		awaitBrokers(3)
		f.new.InSync(t, "orders")

		notes := link.SyncTopics(f.ctx, names)
		if len(notes) != 1 || notes[0].Problem || !strings.HasPrefix(notes[0].String(), "topic thin: it has 2 replicas") {
			t.Errorf("%v", notes)
		}
	})
}
