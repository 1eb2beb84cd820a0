package mirror

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	kscram "github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/security/scram"
)

func (c *cluster) setPassword(user string, mechanism scram.Mechanism, password string) {
	c.f.t.Helper()
	upsert := kadm.UpsertSCRAM{User: user, Mechanism: kadm.ScramMechanism(mechanism), Iterations: 4096, Password: password}
	results, err := c.cl.Admin.AlterUserSCRAMs(c.f.ctx, nil, []kadm.UpsertSCRAM{upsert})
	c.f.check(err)
	c.f.check(results.Error())
}

func (c *cluster) deletePassword(user string, mechanism scram.Mechanism) {
	c.f.t.Helper()
	deletion := kadm.DeleteSCRAM{User: user, Mechanism: kadm.ScramMechanism(mechanism)}
	results, err := c.cl.Admin.AlterUserSCRAMs(c.f.ctx, []kadm.DeleteSCRAM{deletion}, nil)
	c.f.check(err)
	c.f.check(results.Error())
}

// accepts reports whether a user can log in with a password.
func (c *cluster) accepts(user string, mechanism scram.Mechanism, password string) bool {
	login := kscram.Auth{User: user, Pass: password}
	method := login.AsSha256Mechanism()
	if mechanism == scram.SHA512 {
		method = login.AsSha512Mechanism()
	}

	id := slices.Min(slices.Collect(maps.Keys(c.Nodes)))
	cl := c.Client(c.f.t, kgo.SeedBrokers(fmt.Sprintf("node%d:9094", id)), kgo.SASL(method), kgo.RequestRetries(0))
	defer cl.Close()
	return cl.Ping(c.f.ctx) == nil
}

// offerLogins gives the cluster a second listener, which asks for a password.
func (c *cluster) offerLogins() {
	c.KillAll()
	for id, n := range c.Nodes {
		n.Config = append(n.Config,
			fmt.Sprintf("listeners=PLAINTEXT://node%[1]d:9092,CONTROLLER://node%[1]d:9093,SASL_PLAINTEXT://node%[1]d:9094", id),
			"inter.broker.listener.name=PLAINTEXT",
			"sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512")
	}
	c.Start()
}

func (c *cluster) awaitLogin(user string, mechanism scram.Mechanism, password string, accepted bool) {
	c.f.t.Helper()
	c.f.await(fmt.Sprintf("the password %s of %s is accepted: %t", password, user, accepted), func(*mirrors.Description) bool {
		time.Sleep(5 * time.Second) // a broker limits failed logins
		return c.accepts(user, mechanism, password) == accepted
	})
}

func TestAStandbysUsersFollowThePrimary(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.offerLogins()
		f.new.offerLogins()
		f.old.setPassword("admin", scram.SHA256, "old")
		f.old.setPassword("admin", scram.SHA512, "old")
		f.new.setPassword("admin", scram.SHA256, "new")
		f.new.setPassword("local", scram.SHA256, "new")
		f.billedStandby()

		f.old.setPassword("alice", scram.SHA256, "first")
		f.old.setPassword("alice", scram.SHA512, "first")
		f.old.setPassword("bob", scram.SHA512, "first")
		f.old.setPassword("carol", scram.SHA512, "first")
		f.new.awaitLogin("carol", scram.SHA512, "first", true)
		f.awaitVerdict("lacks nothing")

		f.old.setPassword("alice", scram.SHA256, "second")
		f.old.deletePassword("bob", scram.SHA512)
		f.new.awaitLogin("bob", scram.SHA512, "first", false)

		f.take(mirrors.Failover)
		if !f.new.accepts("alice", scram.SHA256, "second") || !f.new.accepts("alice", scram.SHA512, "first") {
			t.Error("alice cannot log in")
		}

		// The way back carries what has changed meanwhile.
		f.new.setPassword("alice", scram.SHA256, "third")
		f.new.deletePassword("carol", scram.SHA512)
		f.take(mirrors.Reverse)
		f.old.awaitLogin("alice", scram.SHA256, "third", true)
		f.old.awaitLogin("carol", scram.SHA512, "first", false)

		kept := f.new.accepts("admin", scram.SHA256, "new") && f.old.accepts("admin", scram.SHA256, "old")
		if !kept || !f.new.accepts("local", scram.SHA256, "new") || f.new.accepts("admin", scram.SHA512, "old") {
			t.Error("the mirror has changed a user who has a password of their own")
		}
	})
}

func TestAStandbyReadsEachKeyOnce(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.new.offerLogins()
		f.old.setPassword("alice", scram.SHA256, "first")
		f.old.setPassword("bob", scram.SHA256, "first")
		f.billedStandby()
		f.new.awaitLogin("alice", scram.SHA256, "first", true)

		time.Sleep(2 * time.Minute)
		f.old.setPassword("alice", scram.SHA256, "second")
		f.new.awaitLogin("alice", scram.SHA256, "second", true)
		time.Sleep(2 * time.Minute)

		for _, c := range []*cluster{f.old, f.new} {
			for id, n := range c.Nodes {
				reads := func(user string) int {
					return strings.Count(n.Log.String(), "name="+user+" detail=read the salted keys")
				}
				if reads("alice") != 2 || reads("bob") != 1 {
					t.Errorf("node %d has audited %d reads of alice's keys, and %d of bob's", id, reads("alice"), reads("bob"))
				}
			}
		}
	})
}

func TestAStandbyWithoutAnAuthorizerGetsNoUsersThatACLsRestrict(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.old.KillAll()
		f.old.Nodes[11].Config = append(f.old.Nodes[11].Config,
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS")
		f.old.Start()
		f.old.addUser("alice")
		f.billedStandby()

		f.await("a note", func(d *mirrors.Description) bool {
			return strings.Contains(fmt.Sprint(d.Notes), "users are not copied: no ACLs would restrict them")
		})
		f.awaitVerdict("lacks login alice")
	})
}

func TestAStandbyNeverLacksAUserThatItCopies(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.billedStandby()

		for _, user := range []string{"alice", "bob", "carol"} {
			f.old.addUser(user)
			f.await(user+" is copied", func(d *mirrors.Description) bool {
				if len(d.Failover.MissingUsers) > 0 || len(d.Notes) > 0 {
					t.Fatalf("%s: %v", d.Failover.Summary, d.Notes)
				}

				found, err := f.new.cl.Admin.DescribeUserSCRAMs(f.ctx, user)
				return err == nil && len(found[user].CredInfos) > 0
			})
		}
	})
}

func TestAMissingUserIsForgottenOnceCopiedOrAddedWithoutTheSource(t *testing.T) {
	inBubble(t, 1, func(t *testing.T, f *fixture) {
		f.billedStandby()
		pauseAndAdd := func(user string) {
			f.check(f.store.Pause(f.ctx, name))
			f.old.addUser(user)
			f.awaitVerdict("lacks login " + user)
			for _, note := range f.describe().Notes {
				if strings.Contains(note.Try, "user add") {
					t.Errorf("the standby would stop following %s: %s", user, note.Try)
				}
			}
		}

		pauseAndAdd("alice")
		f.check(f.store.Resume(f.ctx, name))
		f.awaitVerdict("lacks nothing")

		pauseAndAdd("bob")
		f.old.KillAll()
		f.new.addUser("bob")
		f.awaitVerdict("lacks nothing")
	})
}
