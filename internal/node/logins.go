package node

import (
	"context"
	"encoding/base64"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/protocol/config"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/security/sasl"
	"github.com/klamm/klamm/internal/security/scram"
)

// ofListener reports whether a key can have another value for a single listener (listener.name.NAME.KEY).
func ofListener(key string) bool {
	return strings.HasPrefix(key, "ssl.") || slices.ContainsFunc(sasl.ConfigKeys(), func(k config.Key) bool { return k.Name == key })
}

// saslValues returns the values of the keys for SASL on a listener.
func (r *reader) saslValues(listener string) sasl.Values {
	return func(mechanism, key string) string {
		own := "listener.name." + strings.ToLower(listener) + "."
		if mechanism != "" {
			if special := own + strings.ToLower(mechanism) + "." + key; r.isSet(special) {
				return r.value(special)
			}
			if key == "sasl.jaas.config" {
				return ""
			}
		}
		return r.listenerValue(listener, key)
	}
}

// logins sets who may log in at each listener with SASL, and this node's own account at the others.
func (r *reader) logins(cfg *Config) {
	cfg.Logins = map[string]sasl.Options{}
	fail := func(listener string, err error) {
		r.errs = append(r.errs, fmt.Errorf("%s: listener %s: %w", r.source.File, listener, err))
	}
	from := ""
	for _, l := range cfg.Listeners {
		if !l.sasl() {
			continue
		}
		o, err := sasl.OptionsFrom(r.saslValues(l.Name))
		if err != nil {
			fail(l.Name, err)
			continue
		}
		cfg.Logins[l.Name] = o
		if _, told := cfg.Advertised[l.Name]; !told && !l.Controller && l.Port > 0 && o.Kerberos.Host() != "" {
			cfg.Advertised[l.Name] = Endpoint{o.Kerberos.Host(), l.Port} // the name that clients have tickets for
		}
		if !cfg.forNodes(l) {
			continue
		}
		a, err := sasl.Dialer(r.saslValues(l.Name), l.Controller)
		switch {
		case err != nil && len(cfg.Voters) == 0: // it has nobody to log in at
		case err != nil:
			fail(l.Name, err)
		case from != "" && a != cfg.Account:
			fail(l.Name, fmt.Errorf("this node has another user, password or mechanism here than on listener %s; give it the same for both", from))
		default:
			cfg.Account, from = a, l.Name
		}
	}
	for name, o := range cfg.Logins {
		o.Own = cfg.Account
		cfg.Logins[name] = o
	}
	self := auth.Principal{Type: "User", Name: cfg.Account.User}
	if supers, err := auth.ParsePrincipals(r.value("super.users")); err == nil && len(cfg.Voters) > 0 && self.Name != "" && !slices.Contains(supers, self) {
		r.fail("super.users", fmt.Sprintf("this node logs in at the others as %s, which is not listed, so they would refuse it", self), fmt.Sprintf("add %s on all nodes", self))
	}
}

// login returns how a connection to another node authenticates, or nil if it does not with SASL.
func (n *Node) login() func(context.Context, string, net.Conn) error {
	if n.cfg.Account.User == "" {
		return nil
	}
	return n.cfg.Account.Login()
}

// token returns the password of a delegation token that is valid now, and who logs in with it.
func (n *Node) token(id string, now time.Time) (password string, who sasl.Identity, ok bool) {
	secret := n.value("delegation.token.secret.key")
	if !n.built.Load() || secret == "" {
		return "", who, false
	}
	t := n.feed.Image().Token(id)
	if t == nil || t.ExpirationTimestamp < now.UnixMilli() {
		return "", who, false
	}
	who.Principal.Type, who.Principal.Name, _ = strings.Cut(t.Owner, ":")
	who.Expires = time.UnixMilli(t.ExpirationTimestamp)
	return base64.StdEncoding.EncodeToString(controller.TokenHMAC(secret, id)), who, true
}

// runLogins keeps what the listeners need for logins up to date until ctx ends.
func (n *Node) runLogins(ctx context.Context) error {
	var all sync.WaitGroup
	for _, l := range n.logins {
		all.Go(func() { l.Run(ctx) })
	}
	<-ctx.Done()
	all.Wait()
	return nil
}

// knowsUsers reports whether the metadata has all users that existed when the node started.
func (n *Node) knowsUsers() bool {
	if !n.built.Load() {
		return false
	}
	select {
	case <-n.feed.Ready():
		return true
	default:
		return false
	}
}

// secret returns what all nodes of the cluster know and strangers do not: the ids of the voters' directories. It changes only with the voters.
func (n *Node) secret() (all []byte) {
	if !n.built.Load() {
		return nil
	}
	for _, v := range n.quorum.Voters() {
		all = append(all, v.Directory[:]...)
	}
	return all
}

// credential returns what the metadata knows of a user's password. A node that has no cluster yet knows nobody.
func (n *Node) credential(m scram.Mechanism, name string) (c scram.Credential, ok bool) {
	if !n.built.Load() {
		return c, false
	}
	r := n.feed.Image().SCRAMCredential(name, int8(m))
	if r == nil {
		return c, false
	}
	return scram.Credential{Salt: r.Salt, StoredKey: r.StoredKey, ServerKey: r.ServerKey, Iterations: int(r.Iterations)}, true
}
