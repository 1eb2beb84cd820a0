package node

import (
	"encoding/base64"
	"strings"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/cluster/feed"
	"github.com/klamm/klamm/internal/cluster/quorum"
	"github.com/klamm/klamm/internal/security/sasl"
	"github.com/klamm/klamm/internal/security/scram"
)

// credentials looks up users and delegation tokens in the metadata. Listeners open before the node has any, so it knows
// nobody until attach is called.
type credentials struct {
	tokenSecret string

	attached atomic.Bool // feed and quorum are set
	feed     *feed.Feed
	quorum   *quorum.Quorum

	deletions deletions
}

func (c *credentials) attach(f *feed.Feed, q *quorum.Quorum) {
	c.feed, c.quorum = f, q
	c.attached.Store(true)
}

// Token returns the password of a delegation token that is valid now, and who logs in with it.
func (c *credentials) Token(id string, now time.Time) (password string, who sasl.Identity, ok bool) {
	if !c.attached.Load() || c.tokenSecret == "" {
		return "", who, false
	}
	t := c.feed.Image().Token(id)
	if t == nil || t.ExpirationTimestamp < now.UnixMilli() {
		return "", who, false
	}
	who.Principal.Type, who.Principal.Name, _ = strings.Cut(t.Owner, ":")
	who.Expires = time.UnixMilli(t.ExpirationTimestamp)
	who.IsRevoked = func() bool { return c.feed.Image().Token(id) == nil }
	return base64.StdEncoding.EncodeToString(controller.TokenHMAC(c.tokenSecret, id)), who, true
}

// Known reports whether the metadata has all users that existed when the node started, or that a new cluster begins with.
func (c *credentials) Known() bool {
	if !c.attached.Load() {
		return false
	}
	select {
	case <-c.feed.Ready():
	default:
		return false
	}

	// In a new cluster, the feed may be ready before the first controller has written the first users. Brokers come after those.
	image := c.feed.Image()
	for range image.SCRAM() {
		return true
	}
	return len(image.Brokers()) > 0
}

// Secret returns what all nodes of the cluster know and strangers do not: the ids of the voters' directories. It changes only with the voters.
func (c *credentials) Secret() (all []byte) {
	if !c.attached.Load() {
		return nil
	}
	for _, v := range c.quorum.Voters() {
		all = append(all, v.Directory[:]...)
	}
	return all
}

// Credential returns what the metadata knows of a user's password. A node that has no cluster yet knows nobody.
func (c *credentials) Credential(m scram.Mechanism, name string) (scram.Credential, bool) {
	if !c.attached.Load() {
		return scram.Credential{}, false
	}
	r := c.feed.Image().SCRAMCredential(name, int8(m))
	if r == nil {
		return scram.Credential{}, false
	}
	return scram.Credential{Salt: r.Salt, StoredKey: r.StoredKey, ServerKey: r.ServerKey, Iterations: int(r.Iterations)}, true
}

// WatchUser returns a function that reports whether the user who has a name now has been deleted.
func (c *credentials) WatchUser(name string) (isDeleted func() bool) {
	if !c.attached.Load() {
		return func() bool { return true }
	}

	return c.deletions.watch(name, c.feed.Image)
}
