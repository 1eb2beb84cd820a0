package mirror

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/reconcile"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

func (c *cluster) alterInclude(topic string, op kadm.IncrementalOp, value string) {
	c.f.t.Helper()
	change := kadm.AlterConfig{Op: op, Name: points.KeyInclude, Value: &value}
	_, err := c.cl.Admin.AlterTopicConfigs(c.f.ctx, []kadm.AlterConfig{change}, topic)
	c.f.check(err)
}

func (c *cluster) include(topic string) string {
	state := reconcile.Read(c.f.ctx, c.cl, reconcile.Scope{Topics: reconcile.Named([]string{topic})})
	return state.Topics[topic].Configs[points.KeyInclude]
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

		f.await("the settings are copied", func(*mirrors.Description) bool { return f.new.include("orders") == "true" })
		f.take(mirrors.Failover)

		for topic, want := range map[string]string{"included": "true", "excluded": "false", "reset": "", "only-here": "true"} {
			if got := f.new.include(topic); got != want {
				t.Errorf("topic %s has %s=%s, want %q", topic, points.KeyInclude, got, want)
			}
		}
	})
}

// backUp restarts the cluster with a store, and a scope for its backups.
func (c *cluster) backUp(scope string) {
	c.KillAll()
	c.Store = objectstore.NewMemory()
	for _, n := range c.Nodes {
		n.Config = append(n.Config, "remote.log.storage.system.enable=true", points.KeyScope+"="+scope)
	}
	c.Start()
}

func TestATieredTopicStaysInBackupsOfTheScopeState(t *testing.T) {
	const tiered = "remote.storage.enable=true"

	// The other scopes do not depend on tiering, and the key would turn on backups that are off.
	for scope, want := range map[string]string{points.ScopeState: "true", points.ScopeAll: "", points.ScopeNone: ""} {
		t.Run(scope, func(t *testing.T) {
			inBubble(t, 1, func(t *testing.T, f *fixture) {
				f.old.backUp(points.ScopeState)
				f.new.backUp(scope)
				f.old.CreateTopic(t, "tiered", 1, 1, tiered)
				f.old.CreateTopic(t, "excluded", 1, 1, tiered, points.KeyInclude+"=false")
				f.old.CreateTopic(t, "later", 1, 1)
				f.billedStandby()

				change := []kadm.AlterConfig{{Name: "remote.storage.enable", Value: new("true")}}
				_, err := f.old.cl.Admin.AlterTopicConfigs(f.ctx, change, "later")
				f.check(err)
				time.Sleep(time.Minute)
				f.take(mirrors.Failover)

				for topic, want := range map[string]string{"tiered": want, "later": want, "excluded": "false", "orders": ""} {
					if got := f.new.include(topic); got != want {
						t.Errorf("topic %s has %s=%s, want %q", topic, points.KeyInclude, got, want)
					}
				}
			})
		})
	}
}
