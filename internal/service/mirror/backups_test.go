package mirror

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/reconcile"
	"github.com/klamm/klamm/internal/protocol/points"
)

func (c *cluster) alterInclude(topic string, op kadm.IncrementalOp, value string) {
	c.f.t.Helper()
	change := kadm.AlterConfig{Op: op, Name: points.KeyInclude, Value: &value}
	_, err := c.cl.Admin.AlterTopicConfigs(c.f.ctx, []kadm.AlterConfig{change}, topic)
	c.f.check(err)
}

func TestATopicStaysInTheBackupsAfterAFailover(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.CreateTopic(t, "included", 1, 1, points.KeyInclude+"=true")
		f.old.CreateTopic(t, "excluded", 1, 1, points.KeyInclude+"=false")
		f.old.CreateTopic(t, "reset", 1, 1, points.KeyInclude+"=false")
		f.old.CreateTopic(t, "only-here", 1, 1)
		f.billedStandby()

		f.new.alterInclude("only-here", kadm.SetConfig, "true")
		f.old.alterInclude("reset", kadm.DeleteConfig, "")
		f.old.alterInclude("orders", kadm.SetConfig, "true")

		include := func(topic string) string {
			state := reconcile.Read(f.ctx, f.new.cl, reconcile.Scope{Topics: reconcile.Named([]string{topic})})
			return state.Topics[topic].Configs[points.KeyInclude]
		}
		f.await("the settings are copied", func(*mirrors.Description) bool { return include("orders") == "true" })
		f.take(mirrors.Failover)

		for topic, want := range map[string]string{"included": "true", "excluded": "false", "reset": "", "only-here": "true"} {
			if got := include(topic); got != want {
				t.Errorf("topic %s has %s=%s, want %q", topic, points.KeyInclude, got, want)
			}
		}
	})
}
