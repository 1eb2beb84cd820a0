package reconciler

import (
	"context"
	"maps"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/service/mirror/setup"
)

// settingsTimeout limits one copy of the settings, which may include thousands of schemas. The next one continues it.
const settingsTimeout = 5 * time.Minute

func (r *Reconciler) runSettings(ctx context.Context) {
	var due time.Time
	var known map[string]*mirrors.Topic
	for pause := tick; backoff.Sleep(ctx, pause); pause = stepInterval {
		topics, paused := r.topics()
		notes := r.settingsNotes.Load()

		// A step may have been the remedy of a note. And a step of reversed topics has to know what the source lacks now.
		hasWayBack := len(where(topics, isReversed))+len(where(known, isReversed)) > 0
		outdated := (notes != nil && len(*notes) > 0 || hasWayBack) && !maps.Equal(topics, known)
		if r.hasNewUsers.Swap(false) {
			due = time.Time{}
		}
		if paused || time.Now().Before(due) && !outdated {
			continue
		}

		round, cancel := context.WithTimeout(ctx, settingsTimeout)
		if v, err := r.describe(round); err == nil && !v.paused { // the poll reports a failure
			notes := v.syncTopics(round, where(v.topics, (*mirrors.Topic).Flows))
			r.settingsNotes.Store(new(append(notes, r.syncCluster(round, v)...)))
			r.wayBackNotes.Store(new(r.compareWayBack(round, v)))
			known, due = topics, time.Now().Add(settingsInterval)
		}
		cancel()
	}
}

// syncCluster copies ACLs, quotas, schemas and the settings of groups. It leaves them alone once every topic has moved, because
// whoever then tidies up the source does not mean this cluster. A standby copies them and the users in its present direction.
func (r *Reconciler) syncCluster(ctx context.Context, v *clusterView) []mirrors.Note {
	reversed, flows := direction(v.topics)
	if !flows || reversed && !r.Definition.Standby {
		return nil
	}

	select {
	case r.copyingCluster <- struct{}{}:
		defer func() { <-r.copyingCluster }()
	case <-ctx.Done():
		return nil
	}

	var notes []mirrors.Note
	registries, err := r.Registries()
	if err != nil {
		notes = append(notes, mirrors.Note{Kind: "schema", What: "no schemas are copied: " + err.Error(), Problem: true})
	}

	if reversed { // the schemas of two Klamm clusters are in a topic
		registries = setup.Registries{}
	}

	remember := func(entries []acl.Entry) error {
		return r.Handle.Update(ctx, func(m *mirrors.Stored) []statelog.Record {
			return []statelog.Record{m.PutACLs(&mirrors.ACLs{Created: entries})}
		})
	}
	link := v.link(reversed, true)
	notes = append(notes, link.SyncCluster(ctx, r.Definition, registries, r.createdACLs(), remember)...)

	// Users come after the ACLs that restrict them.
	if r.Definition.Standby {
		notes = append(notes, r.syncUsers(ctx, link)...)
	}
	return notes
}

func (r *Reconciler) syncUsers(ctx context.Context, link setup.Link) []mirrors.Note {
	var copied []mirrors.Credential
	r.Handle.View(func(m *mirrors.Stored) { copied = client.Deref(m.Users).Copied })

	var changed bool
	notes := link.SyncUsers(ctx, &r.knownKeys, copied, func(list []mirrors.Credential) error {
		changed = true
		return r.Handle.Update(ctx, func(m *mirrors.Stored) []statelog.Record {
			return []statelog.Record{m.PutUsers(&mirrors.Users{Copied: list})}
		})
	})

	if changed {
		r.hasCopiedUsers.Store(true)
	}
	return notes
}

// compareWayBack says what the source lacks, if clients are to return there or have just done so.
func (r *Reconciler) compareWayBack(ctx context.Context, v *clusterView) []mirrors.Note {
	if len(where(v.topics, isReversed)) == 0 {
		return nil
	}

	return v.link(true, false).CompareWayBack(ctx, r.Definition, r.createdACLs())
}

func (r *Reconciler) createdACLs() (created []acl.Entry) {
	r.Handle.View(func(m *mirrors.Stored) {
		if m.ACLs != nil {
			created = m.ACLs.Created
		}
	})
	return created
}
