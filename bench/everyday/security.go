//go:build linux

package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// security is a value of security.protocol.
type security string

const (
	plaintext    security = "PLAINTEXT"
	mutualTLS    security = "SSL"
	scramOverTLS security = "SASL_SSL"
)

const (
	// user is the clients' name in their certificate and for SCRAM. It is also their password.
	user     = "app"
	aclCount = 10_000
)

// principals are the clients' names with each kind of security.
var principals = []string{"User:ANONYMOUS", "User:CN=" + user, "User:" + user}

// keys are the certificates of the nodes and the clients. Both trust both.
type keys struct {
	dir          string
	node, client *tls.Config
}

func newKeys(ctx context.Context, dir string) (*keys, error) {
	k := &keys{dir: dir}
	var trusted []byte
	var identities []tls.Certificate

	for _, name := range []string{"node", user} {
		text, err := output(exec.CommandContext(ctx, "openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", "-",
			"-subj", "/CN="+name, "-addext", "subjectAltName=IP:127.0.0.1"))
		if err != nil {
			return nil, err
		}

		both := []byte(text + "\n")
		identity, err := tls.X509KeyPair(both, both)
		if err != nil {
			return nil, err
		}
		if err := os.WriteFile(k.path(name), both, 0o600); err != nil {
			return nil, err
		}

		identities = append(identities, identity)
		trusted = append(trusted, both[strings.Index(text, "-----BEGIN CERTIFICATE"):]...)
	}

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(trusted)
	k.node = &tls.Config{RootCAs: roots, Certificates: identities[:1]}
	k.client = &tls.Config{RootCAs: roots, Certificates: identities[1:]}
	return k, os.WriteFile(k.path("trusted"), trusted, 0o600)
}

func (k *keys) path(name string) string { return filepath.Join(k.dir, name+".pem") }

func (k *keys) brokerProperties() []string {
	return []string{
		"ssl.keystore.type=PEM",
		"ssl.keystore.location=" + k.path("node"),
		"ssl.truststore.type=PEM",
		"ssl.truststore.location=" + k.path("trusted"),
		"ssl.client.auth=required",
		"super.users=User:CN=node",
	}
}

// clientOptions returns how franz-go logs in.
func (k *keys) clientOptions(s security) []kgo.Opt {
	switch s {
	case mutualTLS:
		return []kgo.Opt{kgo.DialTLSConfig(k.client)}
	case scramOverTLS:
		return []kgo.Opt{kgo.DialTLSConfig(k.client), kgo.SASL(scram.Auth{User: user, Pass: user}.AsSha512Mechanism())}
	}
	return nil
}

func scramProperties(listener string) []string {
	prefix := "listener.name." + strings.ToLower(listener)
	return []string{
		prefix + ".sasl.enabled.mechanisms=SCRAM-SHA-512",
		prefix + ".scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;",
	}
}

func addUser(ctx context.Context, admin *kadm.Client) error {
	login := kadm.UpsertSCRAM{User: user, Password: user, Mechanism: kadm.ScramSha512, Iterations: 4096}
	results, err := admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{login})
	if err != nil {
		return err
	}
	return results.Error()
}

// addACLs allows the clients their resources, among 10,000 rules. Half of those name a topic, and half a prefix.
func addACLs(ctx context.Context, admin *kadm.Client) error {
	const topicsInRule = 100

	own := kadm.NewACLs().Topics(namePrefix).Groups(namePrefix).TransactionalIDs(namePrefix).Allow(principals...)
	rules := []*kadm.ACLBuilder{own.Operations(kadm.OpAll).ResourcePatternType(kadm.ACLPatternPrefixed)}

	for team := range aclCount / topicsInRule {
		var topics []string
		for i := range topicsInRule {
			topics = append(topics, fmt.Sprintf("team-%d.topic-%d", team, i))
		}

		pattern := kadm.ACLPatternLiteral
		if team%2 == 1 {
			pattern = kadm.ACLPatternPrefixed
		}
		rule := kadm.NewACLs().Topics(topics...).Allow(fmt.Sprint("User:team-", team))
		rules = append(rules, rule.Operations(kadm.OpWrite).ResourcePatternType(pattern))
	}

	for _, rule := range rules {
		results, err := admin.CreateACLs(ctx, rule)
		for _, r := range results {
			err = errors.Join(err, r.Err)
		}
		if err != nil {
			return fmt.Errorf("create ACLs: %w", err)
		}
	}
	return nil
}

// quotas returns rates for the default user and 1,000 others. They are too high to throttle, so only their accounting is
// measured.
func quotas() []kadm.AlterClientQuotaEntry {
	limits := []kadm.AlterClientQuotaOp{
		{Key: "producer_byte_rate", Value: 1e11},
		{Key: "consumer_byte_rate", Value: 1e11},
		{Key: "request_percentage", Value: 10_000},
	}

	entries := []kadm.AlterClientQuotaEntry{{Entity: kadm.ClientQuotaEntity{{Type: "user"}}, Ops: limits}}
	for i := range 1000 {
		name := fmt.Sprint("user-", i)
		user := kadm.ClientQuotaEntity{{Type: "user", Name: &name}}
		entries = append(entries, kadm.AlterClientQuotaEntry{Entity: user, Ops: limits})
	}
	return entries
}

// removalOf returns the entries that remove these quotas.
func removalOf(entries []kadm.AlterClientQuotaEntry) []kadm.AlterClientQuotaEntry {
	entries = slices.Clone(entries)
	for i, entry := range entries {
		entries[i].Ops = nil
		for _, op := range entry.Ops {
			entries[i].Ops = append(entries[i].Ops, kadm.AlterClientQuotaOp{Key: op.Key, Remove: true})
		}
	}
	return entries
}

func alterQuotas(ctx context.Context, admin *kadm.Client, entries []kadm.AlterClientQuotaEntry) error {
	results, err := admin.AlterClientQuotas(ctx, entries)
	for _, r := range results {
		if r.Err != nil {
			return fmt.Errorf("alter the quotas of %s: %w", r.Entity, r.Err)
		}
	}
	return err
}
