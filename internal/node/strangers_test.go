package node_test

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net"
	"runtime"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/protocol/wire/hostile"
	"github.com/klamm/klamm/internal/testing/race"
)

// guarded is a node where clients have to log in. admin may do everything, and mallory nothing.
type guarded struct {
	*running
	began time.Time
	calls atomic.Int32
}

func guard(t *testing.T, protocol string, more ...string) *guarded {
	if runtime.GOOS != "linux" {
		t.Skip("other systems have only one address of their own, and the node limits failed logins by address")
	}
	return &guarded{began: time.Now(), running: boot(t, plan{dir: t.TempDir(), overrides: append([]string{"auto.create.topics.enable=false", "listeners=" + protocol + "://127.0.0.1:0", "security.inter.broker.protocol=" + protocol,
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:admin", "sasl.enabled.mechanisms=PLAIN", "connection.failed.authentication.delay.ms=0",
		"listener.name." + strings.ToLower(protocol) + `.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_admin="a" user_mallory="m";`}, more...)})}
}

// dial connects from an address that nobody else has.
func (g *guarded) dial() (net.Conn, error) {
	n := g.calls.Add(1)
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 1, byte(n>>8), byte(n))}}
	return d.Dial("tcp", g.addr)
}

// enter logs in on a connection.
func enter(t *testing.T, c net.Conn, name, password string) (*raw, error) {
	r := &raw{t: t, c: c}
	for _, q := range []wire.Message{&wire.SaslHandshakeRequest{Mechanism: "PLAIN"}, &wire.SaslAuthenticateRequest{AuthBytes: []byte("\x00" + name + "\x00" + password)}} {
		r.id++
		if _, err := c.Write(frame(q, 1, r.id)); err != nil {
			return nil, err
		}
		a, err := r.read(q.Key(), 1, patience)
		if err != nil {
			return nil, err
		}
		if a, ok := a.(*wire.SaslAuthenticateResponse); ok && a.ErrorCode != 0 {
			return nil, code.Error(a.ErrorCode)
		}
	}
	return r, nil
}

// as returns a new connection of a user.
func (g *guarded) as(t *testing.T, name, password string) *raw {
	t.Helper()
	c, err := g.dial()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	r, err := enter(t, c, name, password)
	if err != nil {
		t.Fatalf("%s cannot log in: %v", name, err)
	}
	return r
}

// quiet fails the test if the node panicked, or logged more than it may about clients that misbehave: 20 lines a second about connections, and
// 100 a minute for each of the few ways in which mallory is refused.
func (g *guarded) quiet(t *testing.T) {
	t.Helper()
	text := g.said.String()
	if strings.Contains(text, "panic") {
		t.Errorf("something panicked:\n%s", text)
	}
	took := time.Since(g.began)
	most := 20*(2+int(took/time.Second)) + 400*(1+int(took/time.Minute))
	if lines := strings.Count(text, "\nWARN"); lines > most {
		t.Errorf("%d warnings, at most %d are allowed", lines, most)
	}
}

// The hostile frames come from clients that have not logged in, and from one that may do nothing. A client that may do everything
// works meanwhile, and the cluster is afterwards as it was before.
func TestStrangersCostNobodyElse(t *testing.T) {
	g := guard(t, "SASL_PLAINTEXT")
	admin := g.as(t, "admin", "a")
	admin.createTopic("healthy", 1, "flush.before.ack", "false")
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	h := live(ctx, t, g.as(t, "admin", "a"), "healthy")
	nth := 41
	if testing.Short() {
		nth = 401
	}
	frames := sample(nth)
	before := attack(t, frames, func(f *hostile.Frame) (outcome, []byte, error) {
		c, err := g.dial()
		if err != nil {
			return mute, nil, err
		}
		o, body, err := throwOn(c, f)
		if o == answered && f.Key != 17 && f.Key != 18 && f.Key != 36 {
			t.Errorf("%s: answered before the login: %x", f.Name, body)
		}
		return o, body, err
	})
	h.passes(t, 10)
	after := attack(t, frames, func(f *hostile.Frame) (outcome, []byte, error) {
		c, err := g.dial()
		if err == nil {
			_, err = enter(t, c, "mallory", "m")
		}
		if err != nil {
			return mute, nil, err
		}
		return throwOn(c, f)
	})
	h.passes(t, 10)
	cancel()
	<-h.done
	if err := h.failed.Load(); err != nil {
		t.Error(*err)
	}
	t.Logf("%d hostile frames: before the login, %d were answered and %d closed their connection, and after it %d and %d", len(frames), before[answered], before[closedUp], after[answered], after[closedUp])
	g.quiet(t)

	mallory, bomb := g.as(t, "mallory", "m"), batch(t, record.BuilderOptions{Codec: record.Gzip}, strings.Repeat("x", 16<<20))
	var was, is runtime.MemStats
	runtime.ReadMemStats(&was)
	e := code.Error(mallory.produce("healthy", 1, 9, bomb).ErrorCode)
	runtime.ReadMemStats(&is)
	if spent := is.TotalAlloc - was.TotalAlloc; e != code.TopicAuthorizationFailed || spent > 8<<20 && !(testing.Short() && race.Enabled) {
		t.Errorf("a batch that decompresses to 16 MiB is answered with %v, and cost %d bytes", e, spent)
	}

	everything := wire.NewMetadataRequest()
	everything.Topics = nil
	if a := ask[*wire.MetadataResponse](admin, everything, 12); len(a.Topics) != 1 {
		t.Errorf("there are %d topics now: %+v", len(a.Topics), a.Topics)
	}
	acls := &wire.DescribeAclsRequest{ResourceTypeFilter: 1, PatternTypeFilter: 1, Operation: 1, PermissionType: 1}
	if a := ask[*wire.DescribeAclsResponse](admin, acls, 2); a.ErrorCode != 0 || len(a.Resources) != 0 {
		t.Errorf("there are ACLs now: %+v", a)
	}
	if a := ask[*wire.DescribeUserScramCredentialsResponse](admin, &wire.DescribeUserScramCredentialsRequest{}, 0); a.ErrorCode != 0 || len(a.Results) != 0 {
		t.Errorf("there are users now: %+v", a)
	}
	if a := ask[*wire.DescribeClientQuotasResponse](admin, &wire.DescribeClientQuotasRequest{}, 1); a.ErrorCode != 0 || len(a.Entries) != 0 {
		t.Errorf("there are quotas now: %+v", a)
	}
}

// More clients than there is room for connect and never log in: they say nothing, send half a request, or announce a large token and
// send little of it. They have to make room for each other, hold little memory, and keep nobody from logging in.
func TestCrowdsThatNeverLogInCostNobodyElse(t *testing.T) {
	g := guard(t, "SASL_PLAINTEXT")
	g.as(t, "admin", "a").createTopic("healthy", 1, "flush.before.ack", "false")
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	h := live(ctx, t, g.as(t, "admin", "a"), "healthy")
	h.passes(t, 1)
	handshake := frame(&wire.SaslHandshakeRequest{Mechanism: "PLAIN"}, 1, 1)
	large := frame(&wire.SaslAuthenticateRequest{AuthBytes: make([]byte, 500_000)}, 1, 2)
	sent := [][]byte{nil, handshake[:10], append(bytes.Clone(handshake), large[:1000]...)}
	const crowd = 1800 // two thirds of them speak, and 1,024 may log in at a time
	var was, is runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&was)
	var answered atomic.Int32
	for i := range crowd {
		c, err := g.dial()
		if errors.Is(err, syscall.EMFILE) {
			t.Skipf("it needs more than %d descriptors; raise ulimit -n", 2*crowd)
		}
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		go func() {
			_, _ = c.Write(sent[i%len(sent)]) // it may have to make room already
			if n, _ := c.Read(make([]byte, 1)); n > 0 {
				answered.Add(1)
			}
		}()
	}
	until(t, "each handshake is answered", func() bool { return answered.Load() == crowd/3 })
	runtime.GC()
	runtime.ReadMemStats(&is)
	// The race detector's memory counts too.
	if held := int64(is.HeapInuse) - int64(was.HeapInuse); held > crowd*16<<10 && !race.Enabled {
		t.Errorf("%d connections hold %d bytes", crowd, held)
	}
	g.as(t, "admin", "a").put("healthy", 1, plain(t, "a new client"))
	cancel()
	<-h.done
	g.quiet(t)
}

// Clients send garbage instead of TLS, break off in the middle of the handshake, and send garbage inside of TLS.
func TestGarbageInTLSCostsNobodyElse(t *testing.T) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour), DNSNames: []string{"node"}}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	g := guard(t, "SASL_SSL", fmt.Sprintf("ssl.keystore.certificate.chain=%s", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})),
		fmt.Sprintf("ssl.keystore.key=%s", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})))
	secure := func(c net.Conn) *tls.Conn { return tls.Client(c, &tls.Config{InsecureSkipVerify: true}) }
	inside := func() net.Conn {
		c, err := g.dial()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		return secure(c)
	}
	admin, err := enter(t, inside(), "admin", "a")
	if err != nil {
		t.Fatal(err)
	}
	admin.createTopic("healthy", 1, "flush.before.ack", "false")
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	h := live(ctx, t, admin, "healthy")

	hello := recorded(secure)
	for name, b := range map[string][]byte{
		"nothing":                   nil,
		"a Kafka request":           frame(&wire.ApiVersionsRequest{}, 0, 1),
		"HTTP":                      []byte("GET / HTTP/1.1\r\n\r\n"),
		"half a hello":              hello[:len(hello)/2],
		"a hello that is cut off":   hello,
		"a hello with flipped bits": flipped(hello),
		"the longest record":        append([]byte{22, 3, 3, 0xff, 0xff}, make([]byte, 1<<16)...),
		"an alert":                  {21, 3, 3, 0, 2, 2, 40},
		"records without a content": bytes.Repeat([]byte{22, 3, 1, 0, 0}, 1000),
	} {
		c, err := g.dial()
		if err != nil {
			t.Fatal(err)
		}
		_, _ = c.Write(b)
		_ = c.(*net.TCPConn).CloseWrite()
		_ = c.SetReadDeadline(time.Now().Add(patience))
		if _, err := io.Copy(io.Discard, c); errTimeout(err) != nil {
			t.Errorf("%s: the connection is still open", name)
		}
		c.Close()
	}
	attack(t, sample(1001)[:40], func(f *hostile.Frame) (outcome, []byte, error) { return throwOn(inside(), f) })
	h.passes(t, 10)
	cancel()
	<-h.done
	if err := h.failed.Load(); err != nil {
		t.Error(*err)
	}
	g.quiet(t)
}

// recorded returns the first message of a TLS client.
func recorded(secure func(net.Conn) *tls.Conn) []byte {
	near, far := net.Pipe()
	go func() {
		_ = secure(near).Handshake()
		near.Close()
	}()
	b := make([]byte, 16<<10)
	n, _ := far.Read(b)
	far.Close()
	return b[:n]
}

// flipped returns a copy in which every 50th byte is wrong.
func flipped(b []byte) []byte {
	b = bytes.Clone(b)
	for i := 49; i < len(b); i += 50 {
		b[i] ^= 0xff
	}
	return b
}
