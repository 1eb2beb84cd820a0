package auth

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/pem"
	"log/slog"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/node/memnet"
)

// authority issues certificates for tests.
type authority struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
	pem  string
}

func newAuthority(t *testing.T) *authority {
	t.Helper()
	a := &authority{}
	a.cert, a.key, a.pem = issue(t, nil, pkix.Name{CommonName: "authority"})
	return a
}

// issue makes a certificate for 127.0.0.1 and the host "node"; the authority nil signs itself.
func issue(t *testing.T, by *authority, subject pkix.Name) (*x509.Certificate, *ecdsa.PrivateKey, string) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(time.Now().UnixNano()), Subject: subject, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		DNSNames: []string{"node"}, IPAddresses: []net.IP{{127, 0, 0, 1}}, BasicConstraintsValid: true, IsCA: by == nil}
	parent, signer := template, key
	if by != nil {
		parent, signer = by.cert, by.key
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, &key.PublicKey, signer)
	if err != nil {
		t.Fatal(err)
	}
	cert, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	if by != nil {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})...)
	}
	return cert, key, string(text)
}

// write writes a file and returns its name.
func write(t *testing.T, name, text string) string {
	t.Helper()
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// keysOf returns a function that gets the values of keys.
func keysOf(values map[string]string) func(string) string {
	return func(key string) string { return values[key] }
}

// shake does a handshake of two nodes, and returns who has authenticated to the server.
func shake(server, client *TLS) (Principal, error) {
	near, far := memnet.Pipe()
	config := client.Client().Clone()
	config.ServerName = "node"
	s, c := tls.Server(far, server.Server()), tls.Client(near, config)
	failed := make(chan error, 1)
	go func() {
		err := c.Handshake()
		if err == nil {
			_, err = c.Read(make([]byte, 1)) // the server's refusal of a certificate comes after the handshake
		}
		failed <- err
	}()
	err := s.Handshake()
	if err == nil {
		_, err = s.Write([]byte{1})
	}
	if err != nil {
		s.Close()
	}
	if e := <-failed; err == nil {
		err = e
	}
	if err != nil {
		return Principal{}, err
	}
	return server.Principal(s.ConnectionState())
}

func TestNodesAuthenticateWithCertificates(t *testing.T) {
	dir := t.TempDir()
	ours, others := newAuthority(t), newAuthority(t)
	trust := write(t, filepath.Join(dir, "ca.pem"), ours.pem)
	node := func(by *authority, name, auth string) *TLS {
		_, _, text := issue(t, by, pkix.Name{CommonName: name, Organization: []string{"Example"}})
		c, err := NewTLS(keysOf(map[string]string{"ssl.keystore.type": "PEM", "ssl.keystore.location": write(t, filepath.Join(dir, name), text), "ssl.truststore.type": "PEM",
			"ssl.truststore.location": trust, "ssl.client.auth": auth, "ssl.principal.mapping.rules": "RULE:^CN=(node.*?),.*$/$1/, DEFAULT", "ssl.endpoint.identification.algorithm": "https"}), true, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	server, client, stranger := node(ours, "node1", "required"), node(ours, "node2", "none"), node(others, "node3", "none")
	if who, err := shake(server, client); err != nil || who != (Principal{"User", "node2"}) {
		t.Errorf("%v, %v", who, err)
	}
	if _, err := shake(server, stranger); err == nil {
		t.Error("a certificate of another authority was accepted")
	}
	if who, err := shake(client, client); err != nil || who != Anonymous {
		t.Errorf("without client authentication: %v, %v", who, err)
	}

	// A renewed certificate is used without a restart, and one that is damaged is not.
	name := filepath.Join(dir, "node2")
	_, _, renewed := issue(t, ours, pkix.Name{CommonName: "node2b", Organization: []string{"Example"}})
	for _, step := range []struct{ text, want string }{{renewed, "node2b"}, {"damaged", "node2b"}, {renewed, "node2b"}} {
		write(t, name, step.text)
		client.mu.Lock()
		client.looked = time.Time{}
		client.mu.Unlock()
		if who, err := shake(server, client); err != nil || who.Name != step.want {
			t.Errorf("%v, %v; want %s", who, err, step.want)
		}
	}
}

func TestUnusableCertificatesAreExplained(t *testing.T) {
	dir := t.TempDir()
	_, _, pair := issue(t, newAuthority(t), pkix.Name{CommonName: "a"})
	key := pair[strings.Index(pair, "-----BEGIN PRIVATE"):]
	file := func(text string) string { return write(t, filepath.Join(dir, "f.pem"), text) }
	for _, test := range []struct {
		values map[string]string
		want   string
	}{
		{map[string]string{}, "ssl.keystore.location is not set"},
		{map[string]string{"ssl.keystore.location": "missing.pem", "ssl.keystore.type": "PEM"}, "ssl.keystore.location=missing.pem: the file does not exist"},
		{map[string]string{"ssl.keystore.location": "testdata/key.jks"}, "cannot be read; check ssl.keystore.password"},
		{map[string]string{"ssl.keystore.location": file(key), "ssl.keystore.type": "PEM"}, "there is no certificate in PEM format"},
		{map[string]string{"ssl.keystore.certificate.chain": pair[:len(pair)-len(key)]}, "there is no private key in PEM format"},
		{map[string]string{"ssl.keystore.key": strings.ReplaceAll(pair, "PRIVATE KEY", "ENCRYPTED PRIVATE KEY")}, "the private key is encrypted"},
		{map[string]string{"ssl.keystore.key": pair, "ssl.truststore.certificates": "none"}, "ssl.truststore.certificates: there is no certificate"},
		{map[string]string{"ssl.keystore.key": pair, "ssl.cipher.suites": "TLS_RSA_WITH_RC4_128_SHA"}, "TLS_RSA_WITH_RC4_128_SHA is not supported or not secure"},
		{map[string]string{"ssl.keystore.key": pair, "ssl.principal.mapping.rules": "RULE:x"}, "ssl.principal.mapping.rules: \"RULE:x\" is not a rule"},
	} {
		if _, err := NewTLS(keysOf(test.values), true, slog.New(slog.DiscardHandler)); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%v: %v, want %q", test.values, err, test.want)
		}
	}
}

// The expected names are what Apache Kafka makes of them.
func TestMappingRulesAreKafkas(t *testing.T) {
	const rules = "RULE:^CN=(.*?),OU=ServiceUsers.*$/$1/, RULE:^CN=(.*?),OU=(.*?),O=(.*?),L=(.*?),ST=(.*?),C=(.*?)$/$1@$2/L , RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1/U, DEFAULT"
	for _, test := range []struct{ rules, subject, want string }{
		{rules, "CN=duke,OU=ServiceUsers,O=Org,C=US", "duke"},
		{rules, "CN=duke,OU=SME,O=mycp,L=Fulton,ST=MD,C=US", "duke@sme"},
		{rules, "cn=duke,ou=sme,o=mycp,l=fulton,st=md,c=us", "DUKE"},
		{rules, "OU=JavaSoft,O=Sun Microsystems,C=US", "OU=JavaSoft,O=Sun Microsystems,C=US"},
		{"DEFAULT", "CN=a", "CN=a"},
		{"", "CN=a", "CN=a"},
		{`RULE:^CN=(.*?)\/x$/$1z/`, "CN=a/x", "az"},
		{"RULE:^CN=(.*)$/$1/", "O=a", ""},
	} {
		m, err := ParseMapping(test.rules)
		if err != nil {
			t.Error(err)
			continue
		}
		if p, err := m.Principal(test.subject); p.Name != test.want || (err != nil) != (test.want == "") {
			t.Errorf("%s of %s is %v, %v; want %s", test.rules, test.subject, p, err, test.want)
		}
	}
	for _, bad := range []string{"CN=a", "RULE:a/b", "RULE:(/b/", "DEFAULT DEFAULT", "RULE:a/b/X"} {
		if _, err := ParseMapping(bad); err == nil {
			t.Errorf("%q was accepted", bad)
		}
	}
}

// The expected texts are what Java's X500Principal.getName returns, which Kafka maps.
func TestSubjectsAreWrittenAsInJava(t *testing.T) {
	attribute := func(id string, value any) pkix.AttributeTypeAndValue {
		i := slices.IndexFunc(attributes, func(a attributeName) bool { return a.name == id })
		if i < 0 {
			return pkix.AttributeTypeAndValue{Type: asn1.ObjectIdentifier{1, 2, 3}, Value: value}
		}
		return pkix.AttributeTypeAndValue{Type: attributes[i].id, Value: value}
	}
	for _, test := range []struct {
		name pkix.RDNSequence
		want string
	}{
		{pkix.RDNSequence{{attribute("C", "US")}, {attribute("O", "Example")}, {attribute("CN", "node 1")}}, "CN=node 1,O=Example,C=US"},
		{pkix.RDNSequence{{attribute("CN", "a"), attribute("UID", "b")}}, "CN=a+UID=b"},
		{pkix.RDNSequence{{attribute("CN", ` a,b+c"d\e<f>g;h=i#j `)}}, `CN=\ a\,b\+c\"d\\e\<f\>g\;h\=i\#j\ `},
		{pkix.RDNSequence{{attribute("CN", "müller")}, {attribute("DC", "org")}}, "DC=org,CN=müller"},
		{pkix.RDNSequence{{attribute("other", "x")}}, "1.2.3=#130178"},
		{nil, ""},
	} {
		raw, err := asn1.Marshal(test.name)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := DistinguishedName(raw); got != test.want || err != nil {
			t.Errorf("%s, %v; want %s", got, err, test.want)
		}
	}
	for _, bad := range [][]byte{nil, {1}, {0x30, 2, 0x31, 5}, {0x30, 3, 0x31, 1, 1}} {
		if s, err := DistinguishedName(bad); err == nil {
			t.Errorf("%x is read as %q", bad, s)
		}
	}
}

func TestSuperUsersAreSeparatedBySemicolons(t *testing.T) {
	list, err := ParsePrincipals("User:CN=node1,O=Example; User:admin;")
	if err != nil || !slices.Equal(list, []Principal{{"User", "CN=node1,O=Example"}, {"User", "admin"}}) {
		t.Errorf("%v, %v", list, err)
	}
	if _, err := ParsePrincipals("admin"); err == nil {
		t.Error("a principal without a type was accepted")
	}
}

func TestACertificateThatEndsSoonIsMentionedOnceADay(t *testing.T) {
	authority := newAuthority(t)
	_, _, text := issue(t, authority, pkix.Name{CommonName: "node"}) // for an hour
	var said strings.Builder
	c, err := NewTLS(keysOf(map[string]string{"ssl.keystore.location": write(t, filepath.Join(t.TempDir(), "node.pem"), text)}), true, slog.New(slog.NewTextHandler(&said, nil)))
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now()
	for range 47 {
		now = now.Add(time.Hour)
		c.warn(now)
	}
	if n := strings.Count(said.String(), "event=certificate_ends"); n != 2 {
		t.Errorf("it is mentioned %d times in two days:\n%s", n, said.String())
	}
}
