package node_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"io"
	"math/big"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/scram"
	"github.com/klamm/klamm/internal/storage/disk"
)

// selfSigned writes a private key and a certificate of its own for a name, and returns the file.
func selfSigned(t *testing.T, name string) string {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	c := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, c, c, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), name+".pem")
	text := append(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// firstUser returns a user for klamm.first.users.
func firstUser(t *testing.T, name, password string) string {
	t.Helper()
	salt := scram.NewSalt()
	salted, err := scram.SHA256.Salted(password, salt, scram.LeastIterations)
	if err != nil {
		t.Fatal(err)
	}
	return name + "=" + scram.SHA256.Text(scram.SHA256.Credential(salted, salt, scram.LeastIterations))
}

// asker returns a function that asks for a page of an admin listener, and returns the status and the text.
func asker(t *testing.T, n *running, conf *tls.Config) func(page, user, password string) (int, string) {
	web := &http.Client{Transport: &http.Transport{TLSClientConfig: conf}}
	t.Cleanup(web.CloseIdleConnections)
	return func(page, user, password string) (int, string) {
		t.Helper()
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, n.Info().Admin+page, nil)
		if err != nil {
			t.Fatal(err)
		}
		if user != "" {
			r.SetBasicAuth(user, password)
		}
		a, err := web.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer a.Body.Close()
		text, err := io.ReadAll(a.Body)
		if err != nil {
			t.Fatal(err)
		}
		return a.StatusCode, string(text)
	}
}

func TestPagesOfTheAdminListenerNeedALogin(t *testing.T) {
	own := selfSigned(t, "node")
	n := boot(t, plan{dir: "/data", disk: disk.NewMem(1), overrides: []string{
		"admin.listener=SASL_SSL://127.0.0.1:0", "ssl.keystore.location=" + own, "authorizer.class.name=" + acl.StandardAuthorizer, "super.users=User:admin;User:ANONYMOUS",
		"klamm.first.users=" + firstUser(t, "admin", "a") + ";" + firstUser(t, "alice", "b"),
	}})
	ask := asker(t, n, &tls.Config{InsecureSkipVerify: true})
	check := func(page, user, password string, want int, has string) {
		t.Helper()
		if got, text := ask(page, user, password); got != want || !strings.Contains(text, has) {
			t.Errorf("%s as %q: %d %.200s; want %d with %q", page, user, got, text, want, has)
		}
	}
	check("/livez", "", "", 200, "ok")
	check("/readyz", "", "", 200, "")
	check("/clients", "", "", 401, "log in")
	check("/metrics", "admin", "b", 401, "log in")
	check("/metrics", "nobody", "b", 401, "log in")
	check("/metrics", "admin", "a", 200, `klamm_certificate_expiration_timestamp_seconds{listener="ADMIN"} `)
	check("/debug/logs", "admin", "a", 200, "login_failed")
	check("/clients", "alice", "b", 403, "klamm acl grant alice describe cluster")
	cl, err := kgo.NewClient(kgo.SeedBrokers(n.addr))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	made, err := kadm.NewClient(cl).CreateACLs(t.Context(), kadm.NewACLs().Allow("User:alice").AllowHosts("*").Clusters().Operations(kadm.OpDescribe))
	if err != nil || len(made) != 1 || made[0].Err != nil {
		t.Fatal(made, err)
	}
	check("/clients", "alice", "b", 200, `"clients":`)
	check("/debug/pprof/cmdline", "alice", "b", 403, "klamm acl grant alice describe-configs cluster")
	observer := kadm.NewACLs().Allow("User:alice").AllowHosts("*").Clusters().Operations(kadm.OpDescribeConfigs)
	if made, err := kadm.NewClient(cl).CreateACLs(t.Context(), observer); err != nil || made[0].Err != nil {
		t.Fatal(made, err)
	}
	check("/debug/logs", "alice", "b", 200, "audit_refused")
	if text := n.said.String(); !strings.Contains(text, "audit_refused") || strings.Contains(text, "nobody:b") {
		t.Errorf("the log has no refusal, or a password:\n%s", text)
	}
}

func TestTheAdminListenerAcceptsCertificates(t *testing.T) {
	ops := selfSigned(t, "ops")
	n := boot(t, plan{dir: "/data", disk: disk.NewMem(1), overrides: []string{
		"admin.listener=SSL://127.0.0.1:0", "listener.name.admin.ssl.client.auth=required", "ssl.keystore.location=" + selfSigned(t, "node"), "ssl.truststore.location=" + ops,
		"klamm.admin.open.pages=/livez,/metrics",
	}})
	pair, err := tls.LoadX509KeyPair(ops, ops)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		conf                      *tls.Config
		livez, metrics, clientsOK int
	}{
		{&tls.Config{InsecureSkipVerify: true}, 200, 200, 401},
		{&tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{pair}}, 200, 200, 200},
	} {
		ask := asker(t, n, c.conf)
		for page, want := range map[string]int{"/livez": c.livez, "/metrics": c.metrics, "/clients": c.clientsOK} {
			if got, text := ask(page, "", ""); got != want {
				t.Errorf("%s with %d certificates: %d %.100s, want %d", page, len(c.conf.Certificates), got, text, want)
			}
		}
	}
}

// As on Kafka's listeners, a certificate does not take the place of the login, and can be needed in addition.
func TestACertificateIsNoLogin(t *testing.T) {
	ops := selfSigned(t, "ops")
	pair, err := tls.LoadX509KeyPair(ops, ops)
	if err != nil {
		t.Fatal(err)
	}
	for asked, alone := range map[string]int{"requested": 200, "required": 401} {
		n := boot(t, plan{dir: "/data", disk: disk.NewMem(1), overrides: []string{
			"admin.listener=SASL_SSL://127.0.0.1:0", "listener.name.admin.ssl.client.auth=" + asked, "ssl.keystore.location=" + selfSigned(t, "node"), "ssl.truststore.location=" + ops,
			"klamm.first.users=" + firstUser(t, "admin", "a"),
		}})
		without, with := asker(t, n, &tls.Config{InsecureSkipVerify: true}), asker(t, n, &tls.Config{InsecureSkipVerify: true, Certificates: []tls.Certificate{pair}})
		for what, got := range map[string][2]int{
			"the password":    {first(without("/clients", "admin", "a")), alone},
			"the certificate": {first(with("/clients", "", "")), 401},
			"both":            {first(with("/clients", "admin", "a")), 200},
			"an open page":    {first(without("/livez", "", "")), 200},
		} {
			if got[0] != got[1] {
				t.Errorf("ssl.client.auth=%s, with %s: %d, want %d", asked, what, got[0], got[1])
			}
		}
	}
}

func first(status int, _ string) int { return status }

func TestOtherMachinesHaveToLogInForThePagesOfTheAdminListener(t *testing.T) {
	for value, want := range map[string]string{
		"127.0.0.1:9644": "", "localhost:9644": "", "[::1]:9644": "", "": "", "SASL_SSL://0.0.0.0:9644": "", "sasl_ssl://10.0.0.1:9644": "",
		"0.0.0.0:9644": "without logging in", ":9644": "without logging in", "10.0.0.1:9644": "without logging in", "SSL://10.0.0.1:9644": "without logging in",
		"SASL_PLAINTEXT://10.0.0.1:9644": "without encryption", "SASL_PLAINTEXT://127.0.0.1:9644": "", "TLS://127.0.0.1:9644": "not a security protocol", "127.0.0.1": "not an address",
	} {
		for _, insecure := range []bool{false, true} {
			cfg, err := nodeconfig.Read(nodeconfig.Source{File: "f", InsecureListen: insecure,
				Overrides: []string{"node.id=1", "log.dirs=data", "listeners=PLAINTEXT://127.0.0.1:9092", "admin.listener=" + value}})
			expect := want
			if insecure && strings.HasPrefix(want, "without") {
				expect = ""
			}
			if restricted := expect == "without logging in"; cfg.AdminRestricted != restricted {
				t.Errorf("admin.listener=%s, insecure %t: restricted is %t", value, insecure, cfg.AdminRestricted)
			} else if restricted {
				if !strings.Contains(strings.Join(cfg.Warnings, "\n"), expect) {
					t.Errorf("admin.listener=%s: warnings %q", value, cfg.Warnings)
				}
				expect = ""
			}
			if (err == nil) != (expect == "") || err != nil && !strings.Contains(err.Error(), expect) {
				t.Errorf("admin.listener=%s, insecure %t: %v, want %q", value, insecure, err, expect)
			}
		}
	}
}

func TestAnAdminListenerWithoutLoginsServesOtherMachinesOnlyMetricsAndProbes(t *testing.T) {
	ask := asker(t, boot(t, plan{dir: "/data", disk: disk.NewMem(1), overrides: []string{"admin.listener=0.0.0.0:0"}}), nil)
	for _, page := range []string{"/livez", "/readyz", "/metrics", "/metrics/detail"} {
		if status, text := ask(page, "", ""); status != http.StatusOK {
			t.Errorf("%s: %d %.100s", page, status, text)
		}
	}
	for _, page := range []string{"/clients", "/debug/logs", "/debug/pprof/heap", "/metrics/../clients"} {
		if status, text := ask(page, "admin", "guess"); status != http.StatusForbidden || !strings.Contains(text, "--insecure-listen") {
			t.Errorf("%s: %d %.100s", page, status, text)
		}
	}
}
