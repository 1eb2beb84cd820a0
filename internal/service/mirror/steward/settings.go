package steward

import (
	"context"
	"maps"
	"time"

	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/statelog"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/service/mirror/setup"
)

// settingsTimeout limits one copy of the settings, which may include thousands of schemas. The next one continues it.
const settingsTimeout = 5 * time.Minute

func (s *Steward) runSettings(ctx context.Context) {
	var due time.Time
	var known map[string]*mirrors.Topic
	for pause := tick; backoff.Sleep(ctx, pause); pause = hurriedInterval {
		topics, paused := s.topics()
		notes := s.settingsNotes.Load()

		// A step may have been the remedy of a note. And a step of reversed topics has to know what the source lacks now.
		reversed := func(t *mirrors.Topic) bool { return t.Reversed }
		hasWayBack := len(where(topics, reversed))+len(where(known, reversed)) > 0
		outdated := (notes != nil && len(*notes) > 0 || hasWayBack) && !maps.Equal(topics, known)
		if paused || time.Now().Before(due) && !outdated {
			continue
		}

		round, cancel := context.WithTimeout(ctx, settingsTimeout)
		if v, err := s.look(round); err == nil && !v.paused { // the survey reports a failure
			notes := v.syncTopics(round, where(v.topics, (*mirrors.Topic).Flows))
			s.settingsNotes.Store(new(append(notes, s.syncCluster(round, v)...)))
			s.wayBack.Store(new(s.compareWayBack(round, v)))
			known, due = topics, time.Now().Add(settingsInterval)
		}
		cancel()
	}
}

// syncCluster copies ACLs, quotas, schemas and the settings of groups. It leaves them alone once every topic has moved, because
// whoever then tidies up the source does not mean this cluster. A standby copies them in its present direction.
func (s *Steward) syncCluster(ctx context.Context, v *survey) []mirrors.Note {
	reversed, flows := direction(v.topics)
	if !flows || reversed && !s.Definition.Standby {
		return nil
	}

	select {
	case s.copyingCluster <- struct{}{}:
		defer func() { <-s.copyingCluster }()
	case <-ctx.Done():
		return nil
	}

	var notes []mirrors.Note
	registries, err := s.Registries()
	if err != nil {
		notes = append(notes, mirrors.Note{Kind: "schema", What: "no schemas are copied: " + err.Error(), Problem: true})
	}

	if reversed { // the schemas of two Klamm clusters are in a topic
		registries = setup.Registries{}
	}

	remember := func(entries []acl.Entry) error {
		return s.Ledger.Update(ctx, func(m *mirrors.Stored) []statelog.Record {
			return []statelog.Record{m.PutACLs(&mirrors.ACLs{Created: entries})}
		})
	}
	return append(notes, v.link(reversed, true).SyncCluster(ctx, s.Definition, registries, s.createdACLs(), remember)...)
}

// compareWayBack says what the source lacks, if clients are to return there or have just done so.
func (s *Steward) compareWayBack(ctx context.Context, v *survey) setup.WayBack {
	if len(where(v.topics, func(t *mirrors.Topic) bool { return t.Reversed })) == 0 {
		return setup.WayBack{}
	}

	return v.link(true, false).CompareWayBack(ctx, s.Definition, s.createdACLs())
}

func (s *Steward) createdACLs() (created []acl.Entry) {
	s.Ledger.View(func(m *mirrors.Stored) {
		if m.ACLs != nil {
			created = m.ACLs.Created
		}
	})
	return created
}
