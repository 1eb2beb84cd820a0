// Package admins finds and reads the admin listeners of Klamm's nodes.
package admins

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/settings"
)

// Key is the broker configuration key with the address of the admin listener. Only Klamm has it.
const Key = "admin.listener"

// checkTimeout limits the check of a listener.
const checkTimeout = 5 * time.Second

// Listener is the admin listener of a broker, or why there is none.
type Listener struct {
	Node   int32 // -1 if --admin named the listener
	Scheme string
	Addr   string // host:port
	Web    *http.Client
	Err    *failure.Error
}

// Named returns the admin listener that --admin names, as HOST:PORT, with https:// or the protocol before it.
func Named(web *http.Client, said string) Listener {
	at := Listener{Node: -1, Web: web}
	at.Scheme, at.Addr = parseListener(said)
	return at
}

// parseListener returns the scheme and the address (host:port) of a value of admin.listener.
func parseListener(value string) (scheme, addr string) {
	protocol, addr, ok := strings.Cut(value, "://")
	switch protocol = strings.ToUpper(protocol); {
	case !ok:
		return "http", value
	case protocol == "HTTPS" || strings.HasSuffix(protocol, "SSL"):
		return "https", addr
	}
	return "http", addr
}

// Find returns the admin listeners of the brokers, or only said, the value of --admin, if it is not empty.
func Find(ctx context.Context, web *http.Client, cl *client.Client, brokers []kadm.BrokerDetail, cluster,
	said string) []Listener {
	if said != "" {
		return []Listener{Named(web, said)}
	}
	names := humanize.IDTexts(kadm.BrokerDetails(brokers).NodeIDs())
	configs := settings.Describe(ctx, cl, settings.Query{Kind: kmsg.ConfigResourceTypeBroker, Names: names, Keys: []string{Key}})
	var found []Listener
	for _, b := range brokers {
		at := Listener{Node: b.NodeID, Web: web}
		of := configs[strconv.Itoa(int(b.NodeID))]
		switch _, klamm := of.Row(Key); {
		case of.Err != nil:
			at.Err = of.Failure("could not read %s of broker %d", Key, b.NodeID)
		case !klamm:
			at.Err = &failure.Error{
				Code: failure.CodeNotHere, What: fmt.Sprintf("broker %d has no admin listener", b.NodeID),
				Why: "only Klamm has admin listeners, and this is another broker", Try: "--admin HOST:PORT of a Klamm node",
			}
		case of.Value(Key) == "":
			at.Err = &failure.Error{
				Code: failure.CodeNotHere, What: fmt.Sprintf("broker %d has no admin listener", b.NodeID),
				Why: Key + " is empty", Try: Key + "=127.0.0.1:9644 in the broker's server.properties, then a restart",
			}
		default:
			at.Scheme, at.Addr = parseListener(of.Value(Key))
			at.Addr = reachable(at.Addr, b.Host)
			at.Err = at.Identify(ctx, cluster)
		}
		found = append(found, at)
	}
	return found
}

// reachable returns the address to dial for a listener: the broker's host if the listener has no address of its own.
func reachable(listener, host string) string {
	h, port, err := net.SplitHostPort(listener)
	if err != nil {
		return listener
	}
	if ip := net.ParseIP(h); h == "" || ip != nil && ip.IsUnspecified() {
		return net.JoinHostPort(host, port)
	}
	return listener
}

// refused is the error of a page that was not sent.
type refused struct {
	url, why string
	status   int
}

// Error says which page it was, and why.
func (r *refused) Error() string {
	return fmt.Sprintf("%s: %d %s: %s", r.url, r.status, http.StatusText(r.status), r.why)
}

// Get copies a page of an admin listener to w. It fails if the page is longer than most bytes.
func (at Listener) Get(ctx context.Context, path string, most int64, w io.Writer) error {
	url := at.Scheme + "://" + at.Addr + path
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	res, err := at.Web.Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		why, _ := io.ReadAll(io.LimitReader(res.Body, 1<<10))
		if at.Scheme == "http" && strings.Contains(string(why), "HTTPS server") {
			at.Scheme = "https"
			return at.Get(ctx, path, most, w)
		}
		return &refused{url, strings.TrimSpace(string(why)), res.StatusCode}
	}
	n, err := io.Copy(w, io.LimitReader(res.Body, most+1))
	if err == nil && n > most {
		err = fmt.Errorf("%s is longer than %s", url, humanize.Bytes(most))
	}
	return err
}

// Identify checks that the listener belongs to the broker. A loopback address is on the broker's own machine, and another
// node may listen at the same address on this one. It returns nil if the listener is the right one or does not say.
func (at Listener) Identify(ctx context.Context, cluster string) *failure.Error {
	if !Loopback(at.Addr) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	var head bytes.Buffer
	err := at.Get(ctx, "/clients", 1<<10, &head) // the beginning is enough
	if op := (*net.OpError)(nil); errors.As(err, &op) {
		return at.Unreachable(err)
	}
	id := regexp.MustCompile(`^\s*{\s*"cluster_id":\s*"([^"]*)",\s*"node_id":\s*([0-9]+)`).FindStringSubmatch(head.String())
	if id == nil || id[1] == cluster && id[2] == fmt.Sprint(at.Node) {
		return nil
	}
	return &failure.Error{
		Code: failure.CodeUnreachable, What: fmt.Sprintf("the admin listener of broker %d is not reachable from this "+
			"machine", at.Node),
		Why: fmt.Sprintf("it listens at %s on the broker's own machine; on this machine, that is broker %s of cluster %s",
			at.Addr, id[2], id[1]),
		Try: "run the command on the broker's machine, or forward the port and use --admin HOST:PORT",
	}
}

// Loopback reports whether an address is a loopback address.
func Loopback(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	return err == nil && client.Loopback(host)
}

// Unreachable returns the failure for an admin listener that does not answer.
func (at Listener) Unreachable(err error) *failure.Error {
	if r := (*refused)(nil); errors.As(err, &r) && (r.status == http.StatusUnauthorized || r.status == http.StatusForbidden) {
		f := &failure.Error{
			Code: failure.CodeAuth, What: "the admin listener at " + at.Addr + " refuses this client", Why: r.why,
			Try: "a profile, or -X security.protocol, sasl.mechanism, sasl.username and sasl.password, " +
				"of a user who may see its pages",
		}
		if r.status == http.StatusUnauthorized && strings.HasPrefix(r.url, "http:") {
			f.Try += "; if the brokers use TLS, credentials are only sent with TLS, so begin " +
				Key + " with SASL_SSL:// or SSL://"
		}
		return f
	}
	f := failure.Wrap(err, "the admin listener at %s does not answer", at.Addr)
	f.Code, f.Class = failure.CodeUnreachable, f.Code // a timeout stays one
	f.Try = "--admin HOST:PORT"
	if at.Node >= 0 && Loopback(at.Addr) {
		f.Try = fmt.Sprintf("run the command on the machine of broker %d, "+
			"because the listener has a loopback address; or forward the port and use --admin HOST:PORT", at.Node)
	}
	return f
}
