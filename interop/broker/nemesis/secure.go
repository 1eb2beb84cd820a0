//go:build linux

package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// The files with -secure, in the directory of the run: the nodes' certificate, and the same with its key.
const certificateFile, keyFile = "certificate.pem", "key.pem"

// certify writes a certificate for the addresses of all nodes, and returns how clients check it.
func certify(dir string, nodes []*node) (*tls.Config, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	c := &x509.Certificate{
		SerialNumber:          big.NewInt(1),
		NotBefore:             time.Now().Add(-time.Hour),
		NotAfter:              time.Now().Add(24 * time.Hour),
		IsCA:                  true,
		BasicConstraintsValid: true,
	}
	for _, n := range nodes {
		host, _, _ := net.SplitHostPort(n.addr)
		c.IPAddresses = append(c.IPAddresses, net.ParseIP(host))
	}
	der, err := x509.CreateCertificate(rand.Reader, c, c, &key.PublicKey, key)
	if err != nil {
		return nil, err
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(text)
	both := append(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}), text...)
	return &tls.Config{RootCAs: roots}, errors.Join(os.WriteFile(filepath.Join(dir, certificateFile), text, 0o644),
		os.WriteFile(filepath.Join(dir, keyFile), both, 0o600))
}

// secured returns properties with which nodes log in at each other over TLS, and some clients at them.
func secured(dir string) []string {
	account := `org.apache.kafka.common.security.scram.ScramLoginModule required username="node" password="node";`
	return []string{
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SECURE:SASL_SSL,CONTROLLER:SASL_SSL",
		"ssl.keystore.type=PEM", "ssl.keystore.location=" + filepath.Join(dir, keyFile), "ssl.truststore.type=PEM",
		"ssl.truststore.location=" + filepath.Join(dir, certificateFile),
		"sasl.enabled.mechanisms=SCRAM-SHA-256", "sasl.mechanism.inter.broker.protocol=SCRAM-SHA-256",
		"sasl.mechanism.controller.protocol=SCRAM-SHA-256",
		"listener.name.secure.scram-sha-256.sasl.jaas.config=" + account,
		"listener.name.controller.scram-sha-256.sasl.jaas.config=" + account,
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:node;User:ANONYMOUS",
	}
}

// as returns what clients that log in need beside the usual options. They are the usual ones without -secure.
func (c *cluster) as(user, password string, nodes ...*node) (opts []kgo.Opt) {
	if c.tls == nil {
		return nil
	}
	var addrs []string
	for _, n := range nodes {
		addrs = append(addrs, n.secure)
	}
	d := tls.Dialer{NetDialer: &net.Dialer{Timeout: time.Second}, Config: c.tls}
	return []kgo.Opt{kgo.SeedBrokers(addrs...), kgo.Dialer(d.DialContext),
		kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha256Mechanism())}
}

// setPassword creates a user or changes its password.
func (c *cluster) setPassword(ctx context.Context, user, password string) error {
	return retry(ctx, time.Minute, func(ctx context.Context) error {
		done, err := c.adm.AlterUserSCRAMs(ctx, nil,
			[]kadm.UpsertSCRAM{{User: user, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: password}})
		return errors.Join(err, done.Error())
	})
}

// grant lets a user use a topic, and revoke ends that.
func (c *cluster) grant(ctx context.Context, user, topic string) error {
	return retry(ctx, time.Minute, func(ctx context.Context) error {
		acls := kadm.NewACLs().Topics(topic).Groups(topic).Allow("User:" + user).AllowHosts("*").Operations(kadm.OpAll)
		done, err := c.adm.CreateACLs(ctx, acls.ResourcePatternType(kadm.ACLPatternLiteral))
		for _, r := range done {
			err = errors.Join(err, r.Err)
		}
		return err
	})
}

func (c *cluster) revoke(ctx context.Context, user string) error {
	return retry(ctx, time.Minute, func(ctx context.Context) error {
		acls := kadm.NewACLs().AnyResource().Allow("User:" + user).AllowHosts().Operations(kadm.OpAny)
		done, err := c.adm.DeleteACLs(ctx, acls.ResourcePatternType(kadm.ACLPatternAny))
		for _, r := range done {
			err = errors.Join(err, r.Err)
		}
		return err
	})
}

// staff are users whose rights change while a fault lasts: one is hired, one is fired, and one gets another password.
type staff struct{ hired, fired, moved, topic string }

// employ prepares the users for a fault.
func (c *cluster) employ(ctx context.Context, topic string, round int) (s *staff, err error) {
	name := func(what string) string { return fmt.Sprintf("%s-%s-%d", what, topic, round) }
	s = &staff{name("hired"), name("fired"), name("moved"), topic}
	for _, user := range []string{s.fired, s.moved} {
		if err := errors.Join(c.setPassword(ctx, user, "old"), c.grant(ctx, user, topic)); err != nil {
			return nil, fmt.Errorf("create user %s: %w", user, err)
		}
	}
	return s, nil
}

// change is what happens to them during the fault.
func (s *staff) change(ctx context.Context, c *cluster) error {
	return errors.Join(c.revoke(ctx, s.fired), c.setPassword(ctx, s.moved, "new"), c.setPassword(ctx, s.hired, "old"),
		c.grant(ctx, s.hired, s.topic))
}

// check returns an error unless every node knows what was changed.
func (s *staff) check(ctx context.Context, c *cluster) error {
	for _, n := range c.nodes {
		for _, x := range []struct {
			user, password string
			want           error
		}{
			{s.hired, "old", nil},
			{s.fired, "old", kerr.TopicAuthorizationFailed},
			{s.moved, "new", nil},
			{s.moved, "old", kerr.SaslAuthenticationFailed},
		} {
			client, err := kgo.NewClient(append(dial(), c.as(x.user, x.password, n)...)...)
			if err != nil {
				return err
			}
			err = retry(ctx, 30*time.Second, func(ctx context.Context) error {
				if got := uses(ctx, client, s.topic); !errors.Is(got, x.want) {
					return fmt.Errorf("node %d answers %s with the %s password: %v, want %v", n.id, x.user, x.password,
						got, x.want)
				}
				return nil
			})
			client.Close()
			if err != nil {
				return fmt.Errorf("rights that were changed during the fault: %w", err)
			}
		}
	}
	return nil
}

// uses returns whether the client's node lets it use a topic.
func uses(ctx context.Context, client *kgo.Client, topic string) error {
	q := kmsg.NewPtrMetadataRequest()
	t := kmsg.NewMetadataRequestTopic()
	t.Topic = &topic
	q.Topics = append(q.Topics, t)
	a, err := client.SeedBrokers()[0].Request(ctx, q)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(a.(*kmsg.MetadataResponse).Topics[0].ErrorCode)
}
