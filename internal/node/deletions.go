package node

import (
	"bytes"
	"sync"
	"sync/atomic"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/security/scram"
)

// deletions tells connections that their user was deleted. They cannot look that up in the metadata, where a user who was
// deleted and created again looks like one with a new password. The zero value is ready for concurrent use.
type deletions struct {
	mu sync.Mutex // guards isDeleted
	// isDeleted has a flag for each existing user for whom a login was tried. All connections of that user share it.
	isDeleted map[string]*atomic.Bool

	observed *metadata.Image // only Observe uses it
}

// watch returns a function that reports whether the user who has a name now has been deleted. latest returns the feed's image.
func (d *deletions) watch(name string, latest func() *metadata.Image) func() bool {
	d.mu.Lock()
	defer d.mu.Unlock()

	// The feed publishes an image before it calls Observe. So if the user still exists here, under the lock, the call for the
	// deletion has yet to take the lock, and finds the flag.
	if latest().Passwords(name) == 0 {
		return func() bool { return true }
	}

	if d.isDeleted == nil {
		d.isDeleted = map[string]*atomic.Bool{}
	}
	if d.isDeleted[name] == nil {
		d.isDeleted[name] = new(atomic.Bool)
	}
	return d.isDeleted[name].Load
}

// Observe implements feed.Observer.
func (d *deletions) Observe(delta *metadata.Delta, image *metadata.Image) {
	before := d.observed
	d.observed = image
	if !delta.SCRAM {
		return
	}

	d.mu.Lock()
	defer d.mu.Unlock()

	for _, name := range delta.DeletedUsers {
		d.revoke(name)
	}

	// A node that catches up from a snapshot cannot tell why a password differs, and assumes a deletion.
	if delta.Compared && before != nil {
		for name := range d.isDeleted {
			if !keepsAPassword(before, image, name) {
				d.revoke(name)
			}
		}
	}
}

func (d *deletions) revoke(name string) {
	if flag := d.isDeleted[name]; flag != nil {
		flag.Store(true)
		delete(d.isDeleted, name)
	}
}

func keepsAPassword(before, after *metadata.Image, name string) bool {
	for _, mechanism := range []scram.Mechanism{scram.SHA256, scram.SHA512} {
		old, next := before.SCRAMCredential(name, int8(mechanism)), after.SCRAMCredential(name, int8(mechanism))
		if old != nil && next != nil && bytes.Equal(old.StoredKey, next.StoredKey) {
			return true
		}
	}

	return false
}
