package testcluster_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// authority issues certificates.
type authority struct {
	key  *ecdsa.PrivateKey
	cert *x509.Certificate
}

// issue returns the certificate of name, and its private key, in PEM.
func (a *authority) issue(t *testing.T, name string) (chain, key string) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	c := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}, DNSNames: []string{name}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		IsCA: a.key == nil, BasicConstraintsValid: true}
	if a.key == nil {
		a.key, a.cert = private, c
	}
	der, err := x509.CreateCertificate(rand.Reader, c, a.cert, &private.PublicKey, a.key)
	if err != nil {
		t.Fatal(err)
	}
	if c == a.cert {
		if a.cert, err = x509.ParseCertificate(der); err != nil {
			t.Fatal(err)
		}
	}
	secret, err := x509.MarshalPKCS8PrivateKey(private)
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})), string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}))
}

// mutualTLS starts three nodes that know each other and their clients by certificates. as makes a client with a certificate of
// that name.
func mutualTLS(t *testing.T, more ...string) (c *testcluster.Cluster, as func(name string) kgo.Opt) {
	t.Helper()
	ca := &authority{}
	trusted, _ := ca.issue(t, "authority")
	c = testcluster.New(t, 3, append([]string{"controller.listener.names=CONTROLLER", "listener.security.protocol.map=CLIENTS:SSL,CONTROLLER:SSL", "inter.broker.listener.name=CLIENTS",
		"ssl.client.auth=required", "ssl.truststore.certificates=" + trusted, "ssl.principal.mapping.rules=RULE:^CN=(.*)$/$1/", "super.users=User:node1;User:node2;User:node3"}, more...)...)
	for id, n := range c.Nodes {
		chain, key := ca.issue(t, fmt.Sprintf("node%d", id))
		n.Config = append(n.Config, fmt.Sprintf("listeners=CLIENTS://node%d:9092,CONTROLLER://node%d:9093", id, id), "ssl.keystore.certificate.chain="+chain, "ssl.keystore.key="+key)
	}
	c.Start()

	roots := x509.NewCertPool()
	roots.AddCert(ca.cert)
	return c, func(name string) kgo.Opt {
		pair, err := tls.X509KeyPair(join(ca.issue(t, name)))
		if err != nil {
			t.Fatal(err)
		}
		return kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
			nc, err := c.Dial(ctx, network, addr)
			if err != nil {
				return nil, err
			}
			host, _, _ := net.SplitHostPort(addr)
			return tls.Client(nc, &tls.Config{RootCAs: roots, ServerName: host, Certificates: []tls.Certificate{pair}}), nil
		})
	}
}

// Three nodes know each other by their certificates. A client with a certificate of the same authority may produce and consume,
// but not pose as a broker.
func TestAClusterWithMutualTLS(t *testing.T) {
	t.Parallel()
	c, as := mutualTLS(t)
	client := c.Client(t, as("alice"), kgo.DefaultProduceTopic("events"), kgo.AllowAutoTopicCreation(), kgo.ConsumeTopics("events"), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()))
	ctx, cancel := context.WithTimeout(t.Context(), testcluster.Patience)
	defer cancel()
	large := strings.Repeat("large ", 100_000) // larger than what a plain connection sends from the page cache
	for _, value := range []string{"small", large} {
		if err := client.ProduceSync(ctx, &kgo.Record{Value: []byte(value)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	for _, want := range []string{"small", large} {
		f := client.PollRecords(ctx, 1)
		if f.Err() != nil || f.NumRecords() != 1 || string(f.Records()[0].Value) != want {
			t.Fatalf("%d records, %v; want one of %d bytes", f.NumRecords(), f.Err(), len(want))
		}
	}

	// The broker's epoch is right, so only the certificate tells alice from node 2.
	fetch := func(who string) code.Error {
		q := kmsg.NewPtrAlterPartitionRequest()
		q.BrokerID = 2
		cl := c.Client(t, as(who), kgo.SeedBrokers("node1:9093", "node2:9093", "node3:9093"))
		for id := range int32(3) {
			a, err := cl.SeedBrokers()[id].Request(ctx, q)
			if err != nil {
				t.Fatal(err)
			}
			if e := code.Error(a.(*kmsg.AlterPartitionResponse).ErrorCode); e != code.NotController {
				return e
			}
		}
		return code.NotController
	}
	if got := fetch("alice"); got != code.ClusterAuthorizationFailed {
		t.Errorf("AlterPartition by a client is answered with %v", got)
	}
	if got := fetch("node2"); got == code.ClusterAuthorizationFailed {
		t.Errorf("AlterPartition by a node is answered with %v", got)
	}
}

func join(chain, key string) ([]byte, []byte) { return []byte(chain), []byte(key) }
