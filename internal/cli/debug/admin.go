package debug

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

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/settings"
)

// adminKey is the broker configuration key with the address of the admin listener. Only Klamm has it.
const adminKey = "admin.listener"

// adminFlag adds --admin to a command.
func adminFlag(c *cobra.Command) *string {
	return c.Flags().String("admin", "", "host:port of a node's admin listener (default: ask the brokers)")
}

// adminOf is the admin listener of a broker, or why there is none.
type adminOf struct {
	node   int32 // -1 if --admin named the listener
	scheme string
	addr   string // host:port
	web    *http.Client
	err    *failure.Error
}

// named returns the admin listener that --admin names, as HOST:PORT, with https:// or the protocol before it.
func named(web *http.Client, said string) adminOf {
	at := adminOf{node: -1, web: web}
	at.scheme, at.addr = parseListener(said)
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

// admins returns the admin listeners of the brokers, or only said, the value of --admin, if it is not empty.
func admins(ctx context.Context, web *http.Client, cl *client.Client, brokers []kadm.BrokerDetail, cluster, said string) []adminOf {
	if said != "" {
		return []adminOf{named(web, said)}
	}
	names := humanize.IDTexts(kadm.BrokerDetails(brokers).NodeIDs())
	configs := settings.Describe(ctx, cl, settings.Query{Kind: kmsg.ConfigResourceTypeBroker, Names: names, Keys: []string{adminKey}})
	var found []adminOf
	for _, b := range brokers {
		at := adminOf{node: b.NodeID, web: web}
		of := configs[strconv.Itoa(int(b.NodeID))]
		switch _, klamm := of.Row(adminKey); {
		case of.Err != nil:
			at.err = of.Failure("could not read %s of broker %d", adminKey, b.NodeID)
		case !klamm:
			at.err = &failure.Error{
				Code: failure.CodeNotHere, What: fmt.Sprintf("broker %d has no admin listener", b.NodeID),
				Why: "only Klamm has admin listeners, and this is another broker", Try: "--admin HOST:PORT of a Klamm node",
			}
		case of.Value(adminKey) == "":
			at.err = &failure.Error{
				Code: failure.CodeNotHere, What: fmt.Sprintf("broker %d has no admin listener", b.NodeID),
				Why: adminKey + " is empty", Try: adminKey + "=127.0.0.1:9644 in the broker's server.properties, then a restart",
			}
		default:
			at.scheme, at.addr = parseListener(of.Value(adminKey))
			at.addr = reachable(at.addr, b.Host)
			at.err = at.identify(ctx, cluster)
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

// get copies a page of an admin listener to w. It fails if the page is longer than most bytes.
func (at adminOf) get(ctx context.Context, path string, most int64, w io.Writer) error {
	url := at.scheme + "://" + at.addr + path
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	res, err := at.web.Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		why, _ := io.ReadAll(io.LimitReader(res.Body, 1<<10))
		if at.scheme == "http" && strings.Contains(string(why), "HTTPS server") {
			at.scheme = "https"
			return at.get(ctx, path, most, w)
		}
		return &refused{url, strings.TrimSpace(string(why)), res.StatusCode}
	}
	n, err := io.Copy(w, io.LimitReader(res.Body, most+1))
	if err == nil && n > most {
		err = fmt.Errorf("%s is longer than %s", url, humanize.Bytes(most))
	}
	return err
}

// identify checks that the listener belongs to the broker. A loopback address is on the broker's own machine, and another
// node may listen at the same address on this one. It returns nil if the listener is the right one or does not say.
func (at adminOf) identify(ctx context.Context, cluster string) *failure.Error {
	if !loopback(at.addr) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var head bytes.Buffer
	err := at.get(ctx, "/clients", 1<<10, &head) // the beginning is enough
	if op := (*net.OpError)(nil); errors.As(err, &op) {
		return at.unreachable(err)
	}
	id := regexp.MustCompile(`^\s*{\s*"cluster_id":\s*"([^"]*)",\s*"node_id":\s*([0-9]+)`).FindStringSubmatch(head.String())
	if id == nil || id[1] == cluster && id[2] == fmt.Sprint(at.node) {
		return nil
	}
	return &failure.Error{
		Code: failure.CodeUnreachable, What: fmt.Sprintf("the admin listener of broker %d is not reachable from this machine", at.node),
		Why: fmt.Sprintf("it listens at %s on the broker's own machine; on this machine, that is broker %s of cluster %s", at.addr, id[2], id[1]),
		Try: "run the command on the broker's machine, or forward the port and use --admin HOST:PORT",
	}
}

// loopback reports whether an address is a loopback address.
func loopback(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	return err == nil && client.Loopback(host)
}

// unreachable returns the failure for an admin listener that does not answer.
func (at adminOf) unreachable(err error) *failure.Error {
	if r := (*refused)(nil); errors.As(err, &r) && (r.status == http.StatusUnauthorized || r.status == http.StatusForbidden) {
		return &failure.Error{
			Code: failure.CodeAuth, What: "the admin listener at " + at.addr + " refuses this client", Why: r.why,
			Try: "a profile, or -X sasl.mechanism, sasl.username and sasl.password, of a user who may see its pages",
		}
	}
	f := failure.Wrap(err, "the admin listener at %s does not answer", at.addr)
	f.Code, f.Class = failure.CodeUnreachable, f.Code // a timeout stays one
	f.Try = "--admin HOST:PORT"
	if at.node >= 0 && loopback(at.addr) {
		f.Try = fmt.Sprintf("run the command on the machine of broker %d, because the listener has a loopback address; or forward the port and use --admin HOST:PORT", at.node)
	}
	return f
}
