package testcluster_test

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/klamm/klamm/internal/testing/testcluster"
)

// Three nodes log in at each other with SCRAM, before there is a cluster that could know any user, and clients with PLAIN.
func TestAClusterWithLogins(t *testing.T) {
	t.Parallel()
	c := testcluster.New(t, 3, "controller.listener.names=CONTROLLER", "listener.security.protocol.map=CLIENTS:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT", "inter.broker.listener.name=CLIENTS",
		"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512", "sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512", "sasl.mechanism.controller.protocol=SCRAM-SHA-512", "super.users=User:node", "delegation.token.secret.key=signature",
		`listener.name.clients.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";`,
		`listener.name.clients.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="node" password="other";`,
		"listener.name.controller.sasl.enabled.mechanisms=SCRAM-SHA-512",
		`listener.name.controller.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="node" password="other";`)
	for id, n := range c.Nodes {
		n.Config = append(n.Config, fmt.Sprintf("listeners=CLIENTS://node%d:9092,CONTROLLER://node%d:9093", id, id))
	}
	c.Start()
	ctx, cancel := context.WithTimeout(t.Context(), testcluster.Patience)
	defer cancel()
	produce := func(opts ...kgo.Opt) error {
		client := c.Client(t, append(opts, kgo.DefaultProduceTopic("events"), kgo.AllowAutoTopicCreation())...)
		return client.ProduceSync(ctx, &kgo.Record{Value: []byte("x")}).FirstErr()
	}
	if err := produce(kgo.SASL(plain.Auth{User: "alice", Pass: "secret"}.AsMechanism())); err != nil {
		t.Error(err)
	}
	if err := produce(kgo.SASL(scram.Auth{User: "node", Pass: "other"}.AsSha512Mechanism())); err != nil {
		t.Error(err)
	}
	admin := kadm.NewClient(c.Client(t, kgo.SASL(scram.Auth{User: "node", Pass: "other"}.AsSha512Mechanism())))
	if done, err := admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: "bob", Mechanism: kadm.ScramSha512, Password: "third"}}); err != nil || !done.Ok() {
		t.Fatal(done, err)
	}
	for id := range c.Nodes { // the others learn of the user a moment later
		for bob := c.Client(t, kgo.SeedBrokers(fmt.Sprintf("node%d:9092", id)), kgo.SASL(scram.Auth{User: "bob", Pass: "third"}.AsSha512Mechanism())); ; {
			if err := bob.Ping(ctx); err == nil {
				break
			} else if !errors.Is(err, kerr.SaslAuthenticationFailed) {
				t.Fatal(err)
			}
		}
	}
	// Whoever has a token of bob logs in as bob, but makes no other tokens.
	own := c.Client(t, kgo.SASL(scram.Auth{User: "bob", Pass: "third"}.AsSha512Mechanism()))
	token, err := kmsg.NewPtrCreateDelegationTokenRequest().RequestWith(ctx, own)
	if err != nil || token.ErrorCode != 0 {
		t.Fatal(token, err)
	}
	for id := range c.Nodes {
		for {
			with := c.Client(t, kgo.SeedBrokers(fmt.Sprintf("node%d:9092", id)), kgo.SASL(scram.Auth{User: token.TokenID, Pass: base64.StdEncoding.EncodeToString(token.HMAC), IsToken: true}.AsSha512Mechanism()))
			another, err := kmsg.NewPtrCreateDelegationTokenRequest().RequestWith(ctx, with)
			if errors.Is(err, kerr.SaslAuthenticationFailed) {
				continue // this node does not know the token yet
			}
			if err != nil || another.PrincipalName != "bob" || kerr.ErrorForCode(another.ErrorCode) != kerr.DelegationTokenRequestNotAllowed {
				t.Errorf("node %d: %+v, %v", id, another, err)
			}
			break
		}
	}
	for name, m := range map[string]kgo.Opt{
		"PLAIN": kgo.SASL(plain.Auth{User: "alice", Pass: "wrong"}.AsMechanism()), "SCRAM": kgo.SASL(scram.Auth{User: "node", Pass: "wrong"}.AsSha512Mechanism()),
	} {
		if err := c.Client(t, m).Ping(ctx); !errors.Is(err, kerr.SaslAuthenticationFailed) {
			t.Errorf("%s with a wrong password: %v", name, err)
		}
	}
}
