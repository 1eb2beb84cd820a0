//go:build unix

package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/klamm/klamm/internal/testing/launcher"
)

// shopPassword is only ever set in the old cluster.
const shopPassword = "shop-secret"

// cluster is one of the two clusters, as the shop's clients see it.
type cluster struct {
	name                          string
	brokers, controller, registry string
	roots                         *x509.CertPool
}

// connect returns a client of the user shop.
func (c *cluster) connect(options ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append(options,
		kgo.SeedBrokers(c.brokers),
		kgo.DialTLSConfig(&tls.Config{RootCAs: c.roots}),
		kgo.SASL(scram.Auth{User: "shop", Pass: shopPassword}.AsSha512Mechanism()),
	)...)
}

// writeClientFiles writes the settings of the shop's Java and Python clients.
func (s *site) writeClientFiles(c *cluster) error {
	java := []string{
		"bootstrap.servers=" + c.brokers,
		"security.protocol=SASL_SSL",
		"ssl.truststore.type=PEM",
		"ssl.truststore.location=" + s.path("ca.pem"),
		"sasl.mechanism=SCRAM-SHA-512",
		`sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="shop" password="` +
			shopPassword + `";`,
	}

	python, err := json.Marshal(map[string]map[string]string{
		"kafka": {
			"bootstrap.servers": c.brokers,
			"security.protocol": "SASL_SSL",
			"ssl.ca.location":   s.path("ca.pem"),
			"sasl.mechanism":    "SCRAM-SHA-512",
			"sasl.username":     "shop",
			"sasl.password":     shopPassword,
		},
		"registry": {
			"url":                  "https://" + c.registry,
			"ssl.ca.location":      s.path("ca.pem"),
			"basic.auth.user.info": "shop:" + shopPassword,
		},
	})
	if err != nil {
		return err
	}
	return errors.Join(s.write(c.name+"-shop.properties", strings.Join(java, "\n")), s.write(c.name+"-shop.json", string(python)))
}

// writeSecrets writes the passwords and the certificate that the page expects, and returns the certificate.
func (s *site) writeSecrets() (*x509.CertPool, error) {
	certificate, key, err := selfSigned()
	if err != nil {
		return nil, err
	}

	for name, text := range map[string]string{
		"ca.pem":                         certificate,
		"etc/klamm/ca.pem":               certificate,
		"etc/klamm/sources/ca.pem":       certificate,
		"etc/klamm/node.pem":             key + certificate,
		"admin.password":                 "admin-secret\n",
		"shop.password":                  shopPassword + "\n",
		"etc/klamm/mirror.password":      "mirror-secret\n",
		"etc/klamm/registry.password":    "registry-secret\n",
		"etc/klamm/sources/old.password": "source-secret\n",
	} {
		if err := s.write(name, text); err != nil {
			return nil, err
		}
	}

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(certificate))
	return roots, nil
}

// selfSigned returns a certificate for loopback and its key, in PEM.
func selfSigned() (certificate, key string, err error) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return "", "", err
	}

	template := &x509.Certificate{
		SerialNumber:          big.NewInt(1),
		Subject:               pkix.Name{CommonName: "shop"},
		IPAddresses:           []net.IP{net.IPv4(127, 0, 0, 1)},
		DNSNames:              []string{"localhost"},
		NotBefore:             time.Now().Add(-time.Hour),
		NotAfter:              time.Now().AddDate(1, 0, 0),
		KeyUsage:              x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
		IsCA:                  true,
		BasicConstraintsValid: true,
	}
	signed, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	if err != nil {
		return "", "", err
	}

	encoded, err := x509.MarshalPKCS8PrivateKey(private)
	text := func(kind string, data []byte) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: data}))
	}
	return text("CERTIFICATE", signed), text("PRIVATE KEY", encoded), err
}

// startCluster starts nodes that end with the site.
func (s *site) startCluster(ctx context.Context, c launcher.Cluster) error {
	s.cleanups = append(s.cleanups, func() { _ = launcher.Stop(c.Dir, syscall.SIGKILL) }) // it reports only a hang
	return c.Start(ctx)
}

// startSecureKafka starts the old cluster with the users admin, shop and schemas. Nothing is allowed without an ACL.
func (s *site) startSecureKafka(ctx context.Context, c *cluster) error {
	const plain = `org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="node-secret" ` +
		`user_node="node-secret";`

	err := s.startCluster(ctx, launcher.Cluster{
		Broker: launcher.Kafka,
		Dir:    s.path("kafka"),
		Nodes:  []launcher.Node{{ID: 1, Address: c.brokers, Controller: c.controller, Data: s.path("var/lib/kafka")}},
		Properties: []string{
			"listeners=SASL_SSL://" + c.brokers + ",CONTROLLER://" + c.controller,
			"listener.security.protocol.map=SASL_SSL:SASL_SSL,CONTROLLER:SASL_SSL",
			"inter.broker.listener.name=SASL_SSL",
			"ssl.keystore.type=PEM",
			"ssl.keystore.location=" + s.path("etc/klamm/node.pem"),
			"ssl.truststore.type=PEM",
			"ssl.truststore.location=" + s.path("ca.pem"),
			"sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512",
			"sasl.mechanism.inter.broker.protocol=PLAIN",
			"sasl.mechanism.controller.protocol=PLAIN",
			"listener.name.controller.sasl.enabled.mechanisms=PLAIN",
			"listener.name.controller.plain.sasl.jaas.config=" + plain,
			"listener.name.sasl_ssl.plain.sasl.jaas.config=" + plain,
			"listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;",
			"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
			"super.users=User:node;User:admin",
			"auto.create.topics.enable=false",
			"offsets.topic.num.partitions=4",
			"transaction.state.log.num.partitions=4",
			"log.cleaner.backoff.ms=1000",
			"log.cleaner.dedupe.buffer.size=8000000",
		},
	})
	if err != nil {
		return err
	}

	asNode := " -b " + c.brokers + " -X security.protocol=SASL_SSL -X ssl.ca.location=ca.pem -X sasl.mechanism=PLAIN" +
		" -X sasl.username=node -X sasl.password=node-secret"
	return errors.Join(
		eventually(ctx, func() error { return s.do(ctx, "klamm user add admin --password file:admin.password"+asNode) }),
		s.do(ctx,
			"klamm user add shop --password file:shop.password"+asNode,
			"klamm user add schemas --password file:etc/klamm/registry.password"+asNode,
			"klamm acl grant schemas all topic:_schemas txn:_schemas"+asNode,
			"klamm acl grant shop read,write,describe-configs topic:orders topic:payments topic:prices topic:shipments"+asNode,
			"klamm acl grant shop all 'topic:totals*' 'txn:totals*' txn:payments"+asNode,
			"klamm acl grant shop read group:billing group:shipping group:totals"+asNode,
			"klamm quota set --user shop --produce 50MB"+asNode,
			"klamm topic create orders payments totals -p 3"+asNode,
			"klamm topic create shipments -p 2 -c message.timestamp.type=LogAppendTime"+asNode,
			"klamm topic create prices -p 2 -c cleanup.policy=compact -c segment.ms=1000 -c min.cleanable.dirty.ratio=0.01"+
				asNode,
		),
	)
}

// copyKafkaProperties writes kafka.properties as the page describes it: the old node's file, with the new node's places.
func (s *site) copyKafkaProperties(old, next *cluster) error {
	text, err := os.ReadFile(s.path("kafka/1.properties"))
	if err != nil {
		return err
	}

	places := strings.NewReplacer(old.brokers, next.brokers, old.controller, next.controller, "var/lib/kafka", "var/lib/klamm")
	return s.write("kafka.properties", places.Replace(string(text))+"admin.listener="+s.address(6)+"\n")
}

// startOldRegistry starts Klamm's registry on Apache Kafka. It stands in for Confluent's, whose records it writes.
func (s *site) startOldRegistry(ctx context.Context, c *cluster) (*launcher.Process, error) {
	err := s.write("old-registry.properties", strings.Join([]string{
		"listeners=https://" + c.registry,
		"ssl.keystore.location=" + s.path("etc/klamm/node.pem"),
		"kafkastore.bootstrap.servers=" + c.brokers,
		"kafkastore.security.protocol=SASL_SSL",
		"kafkastore.ssl.ca.location=" + s.path("ca.pem"),
		"kafkastore.sasl.mechanism=SCRAM-SHA-512",
		"kafkastore.sasl.username=schemas",
		"kafkastore.sasl.password=registry-secret",
	}, "\n"))
	if err != nil {
		return nil, err
	}

	p, err := s.serve("old-registry", "klamm registry serve --config old-registry.properties")
	if err != nil {
		return nil, err
	}
	return p, s.awaitRegistry(ctx, c)
}

func (s *site) awaitRegistry(ctx context.Context, c *cluster) error {
	return eventually(ctx, func() error { return s.do(ctx, "klamm schema list"+c.registryFlags()) })
}

// registryFlags take a command to the cluster's registry.
func (c *cluster) registryFlags() string {
	const login = " -X schema.registry.ssl.ca.location=ca.pem -X basic.auth.user.info=admin:file:admin.password"
	return fmt.Sprintf(" --profile %s --registry https://%s", c.name, c.registry) + login
}
