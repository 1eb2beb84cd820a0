package sql

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/url"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"github.com/klamm/klamm/internal/client/reports"
	"github.com/klamm/klamm/internal/service"
)

const (
	// peerPause is how long a server is not asked again after a failure.
	peerPause = 5 * time.Second
	// peerTrust is how long the check of a server's URL holds.
	peerTrust = time.Minute
	// peerWarningInterval is the least time between two warnings about a server.
	peerWarningInterval = 10 * time.Minute
	// peerCheckTimeout limits that check, which delays a query.
	peerCheckTimeout = 2 * time.Second
)

var errUnreportedPeer = errors.New("no server of this service has reported that URL")

// peers implements engine.Peers.
type peers struct {
	service  *Service
	checking singleflight.Group

	mu    sync.Mutex // guards known
	known map[string]peer
}

// peer has the last times at which something happened to a server.
type peer struct{ confirmed, failed, warned time.Time }

// MayAsk implements engine.Peers. A view's offsets name its server, and more users may write those than may see other users'
// passwords. So with logins, the server must also have reported its URL, which only services may do.
func (p *peers) MayAsk(ctx context.Context, url string) bool {
	known := p.update(url, func(*peer) {})
	switch {
	case url == p.service.AdvertisedURL() || time.Since(known.failed) < peerPause:
		return false
	case !p.service.RequiresLogin() || time.Since(known.confirmed) < peerTrust:
		return true
	}

	_, err, _ := p.checking.Do(url, func() (any, error) { return nil, p.confirm(ctx, url) })
	if err != nil {
		p.NoteFailure(url, err)
	}
	return err == nil
}

func (p *peers) confirm(ctx context.Context, url string) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), peerCheckTimeout)
	defer cancel()

	cl, err := p.service.supervisor.OwnClient(ctx)
	if err != nil {
		return err
	}
	all, err := reports.Latest(ctx, cl)
	if err != nil {
		return err
	}

	isPeer := func(r reports.Report) bool { return r.URL == url && r.StateTopic == p.service.CommandTopic() }
	if !slices.ContainsFunc(all, isPeer) {
		return errUnreportedPeer
	}

	p.update(url, func(known *peer) { known.confirmed = time.Now() })
	return nil
}

// NoteFailure implements engine.Peers. It warns only of a failure that repeats, because a server may just have stopped.
func (p *peers) NoteFailure(url string, err error) {
	warns := false
	p.update(url, func(known *peer) {
		sinceLast := time.Since(known.failed)
		warns = sinceLast >= peerPause && sinceLast < peerWarningInterval && time.Since(known.warned) > peerWarningInterval

		known.failed = time.Now()
		if warns {
			known.warned = known.failed
		}
	})

	if warns {
		p.service.env.Logger.Warn("cannot read views from the server that runs them, so queries read their topics, which is "+
			"slower; check its ksql.advertised.listener. With logins, it needs https, and this server's user needs the right to "+
			"read "+reports.Topic, "event", "sql_peer_unreachable", "url", url, "error", err)
	}
}

func (p *peers) update(url string, change func(*peer)) peer {
	p.mu.Lock()
	defer p.mu.Unlock()

	known := p.known[url]
	change(&known)
	p.known[url] = known
	return known
}

// AdvertisedURL returns the URL at which other servers reach the REST API.
func (s *Service) AdvertisedURL() string {
	if s.o.AdvertisedURL != "" {
		return s.o.AdvertisedURL
	}

	u, _ := url.Parse(s.URL()) // it was made from a URL
	if host := s.o.HTTP.Listeners[0].Hostname(); host == "" || net.ParseIP(host).IsUnspecified() {
		name, _ := os.Hostname()
		if u.Scheme == "http" { // with https, the certificate has the name
			name = cmp.Or(machineAddress(), name)
		}
		u.Host = net.JoinHostPort(cmp.Or(name, u.Hostname()), u.Port())
	}
	return u.String()
}

// machineAddress returns the address that this machine has for its own name, or "" if that is a local one. Other machines
// may not know the name of a container or a pod.
var machineAddress = sync.OnceValue(func() string {
	ctx, cancel := context.WithTimeout(context.Background(), peerCheckTimeout)
	defer cancel()

	name, _ := os.Hostname()
	addresses, _ := net.DefaultResolver.LookupIP(ctx, "ip", name)
	if i := slices.IndexFunc(addresses, net.IP.IsGlobalUnicast); i >= 0 {
		return addresses[i].String()
	}
	return ""
})

func parseAdvertisedURL(text string) (string, error) {
	if text == "" {
		return "", nil
	}

	listeners, err := service.ParseListeners(text)
	if err != nil || len(listeners) != 1 || listeners[0].Hostname() == "" {
		return "", errors.New("expected one URL with a host and a port, such as https://sql-1.example.com:8088")
	}
	return listeners[0].String(), nil
}
