// Command conns measures what connections cost that use TLS or log in, for any Kafka-compatible broker.
//
//	conns idle   HOST:PORT -c 1000 -ca FILE              open connections with a request each, say "ready", and hold them until SIGTERM
//	conns logins HOST:PORT -c 16 -d 4s -user U -password P  log in with SCRAM-SHA-512, again and again, each time from a new connection
//
// The client computes the salted password once, or that would take most of the time. It prints one JSON object.
package main

import (
	"bufio"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/klamm/klamm/internal/security/scram"
)

// The APIs that are used, each in a version without tagged fields.
const (
	metadata         = 3
	saslHandshake    = 17
	saslAuthenticate = 36
)

type options struct {
	addr, ca, user, password string
	connections, size        int
	duration                 time.Duration

	saltOnce sync.Once
	salted   []byte
}

func main() {
	log.SetFlags(0)
	log.SetPrefix("conns: ")
	if len(os.Args) < 3 {
		log.Fatal("usage: conns idle|logins HOST:PORT [options]; see the head of main.go")
	}
	o := &options{addr: os.Args[2]}
	flag.IntVar(&o.connections, "c", 16, "number of connections")
	flag.DurationVar(&o.duration, "d", 4*time.Second, "how long to log in")
	flag.StringVar(&o.ca, "ca", "", "certificate of the authority; without it, TLS is not used")
	flag.IntVar(&o.size, "size", 0, "bytes of the request that each connection sends first")
	flag.StringVar(&o.user, "user", "", "name of the user")
	flag.StringVar(&o.password, "password", "", "password of the user")
	_ = flag.CommandLine.Parse(os.Args[3:])
	var err error
	switch os.Args[1] {
	case "idle":
		err = o.idle()
	case "logins":
		err = o.logins()
	default:
		err = fmt.Errorf("no mode %s", os.Args[1])
	}
	if err != nil {
		log.Fatal(err)
	}
}

// dial opens a connection, with TLS if there is an authority.
func (o *options) dial(config *tls.Config) (net.Conn, error) {
	nc, err := net.DialTimeout("tcp", o.addr, 10*time.Second)
	if err != nil || config == nil {
		return nc, err
	}
	c := tls.Client(nc, config)
	return c, c.Handshake()
}

func (o *options) tls() (*tls.Config, error) {
	if o.ca == "" {
		return nil, nil
	}
	text, err := os.ReadFile(o.ca)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("%s has no certificate", o.ca)
	}
	return &tls.Config{RootCAs: roots, ServerName: "localhost"}, nil
}

// call sends a request and returns the body of its response.
func call(c io.ReadWriter, key, version uint16, body []byte) ([]byte, error) {
	b := make([]byte, 4, 64+len(body))
	b = binary.BigEndian.AppendUint16(b, key)
	b = binary.BigEndian.AppendUint16(b, version)
	b = append(b, 0, 0, 0, 1, 0, 5)
	b = append(append(b, "conns"...), body...)
	binary.BigEndian.PutUint32(b, uint32(len(b)-4))
	if _, err := c.Write(b); err != nil {
		return nil, err
	}
	var size [4]byte
	if _, err := io.ReadFull(c, size[:]); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(size[:])
	if n < 4 || n > 1<<20 {
		return nil, fmt.Errorf("a response of %d bytes", n)
	}
	in := make([]byte, n)
	_, err := io.ReadFull(c, in)
	return in[4:], err
}

func (o *options) idle() error {
	config, err := o.tls()
	if err != nil {
		return err
	}
	const name = 200
	topics := binary.BigEndian.AppendUint32(nil, uint32(o.size/name))
	for i := range o.size / name { // they do not exist
		topics = binary.BigEndian.AppendUint16(topics, name)
		topics = fmt.Appendf(topics, "%0*d", name, i)
	}
	topics = append(topics, 0) // and are not created
	all := make([]net.Conn, o.connections)
	for i := range all {
		if all[i], err = o.dial(config); err != nil {
			return err
		}
		if _, err = call(all[i], metadata, 4, topics); err != nil {
			return err
		}
	}
	fmt.Println("ready")
	done := make(chan os.Signal, 1)
	signal.Notify(done, syscall.SIGTERM, os.Interrupt)
	<-done
	return nil
}

func (o *options) logins() error {
	config, err := o.tls()
	if err != nil {
		return err
	}
	if err := o.login(config); err != nil { // also computes the salted password
		return err
	}
	var mu sync.Mutex
	var took []time.Duration
	var failed error
	var wg sync.WaitGroup
	began := time.Now()
	for range o.connections {
		wg.Go(func() {
			var own []time.Duration
			var err error
			for err == nil && time.Since(began) < o.duration {
				t := time.Now()
				err = o.login(config)
				own = append(own, time.Since(t))
			}
			mu.Lock()
			defer mu.Unlock()
			took = append(took, own...)
			if err != nil {
				failed = err
			}
		})
	}
	wg.Wait()
	if failed != nil {
		return failed
	}
	seconds := time.Since(began).Seconds()
	slices.Sort(took)
	return json.NewEncoder(os.Stdout).Encode(map[string]any{"logins": len(took), "seconds": seconds, "p50_us": took[len(took)/2].Microseconds(), "p99_us": took[len(took)*99/100].Microseconds()})
}

// login connects, logs in by SCRAM-SHA-512 (RFC 5802) and leaves.
func (o *options) login(config *tls.Config) error {
	nc, err := o.dial(config)
	if err != nil {
		return err
	}
	defer nc.Close()
	c := struct {
		io.Reader
		io.Writer
	}{bufio.NewReader(nc), nc}
	const m = scram.SHA512
	if _, err := call(c, saslHandshake, 1, append([]byte{0, byte(len(m.String()))}, m.String()...)); err != nil {
		return err
	}
	var random [18]byte
	rand.Read(random[:])
	bare := "n=" + o.user + ",r=" + base64.StdEncoding.EncodeToString(random[:])
	first, err := authenticate(c, "n,,"+bare)
	if err != nil {
		return err
	}
	f := strings.SplitN(first, ",", 3)
	if len(f) != 3 {
		return fmt.Errorf("the server's first message is %q", first)
	}
	o.saltOnce.Do(func() {
		salt, _ := base64.StdEncoding.DecodeString(strings.TrimPrefix(f[1], "s="))
		iterations, _ := strconv.Atoi(strings.TrimPrefix(f[2], "i="))
		o.salted, err = m.Salted(o.password, salt, iterations)
	})
	if err != nil {
		return err
	}
	key := m.ClientKey(o.salted)
	final := "c=biws," + f[0]
	for i, b := range m.HMAC(m.Sum(key), []byte(bare+","+first+","+final)) {
		key[i] ^= b
	}
	last, err := authenticate(c, final+",p="+base64.StdEncoding.EncodeToString(key))
	if err == nil && !strings.HasPrefix(last, "v=") {
		err = fmt.Errorf("the server's last message is %q", last)
	}
	return err
}

// authenticate sends a message of SASL and returns the answer.
func authenticate(c io.ReadWriter, message string) (string, error) {
	b, err := call(c, saslAuthenticate, 0, append(binary.BigEndian.AppendUint32(nil, uint32(len(message))), message...))
	if err != nil {
		return "", err
	}
	if len(b) < 8 || b[0]|b[1] != 0 {
		return "", fmt.Errorf("the login failed: %q", b)
	}
	b = b[4:] // the error code, and no text
	if n := binary.BigEndian.Uint32(b); int(n) <= len(b)-4 {
		return string(b[4 : 4+n]), nil
	}
	return "", fmt.Errorf("the response to a login is too short")
}
