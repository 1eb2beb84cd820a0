package mirrors

import (
	"context"
	"errors"
	"fmt"

	"github.com/klamm/klamm/internal/client/statelog"
)

// ErrGone says that a mirror was deleted, or has records that this release cannot read.
var ErrGone = errors.New("the mirror is gone")

// Handle is the service's access to the records of one mirror. It never touches a later mirror of the same name.
type Handle struct {
	// Log and State are those of NewLog.
	Log   *statelog.Log
	State *State
	// Name and ID are the mirror's.
	Name, ID string
}

// Read calls read with the current state, or returns ErrGone. Whatever changes a cluster must follow from it, or from Update.
func (l Handle) Read(ctx context.Context, read func(*Stored)) error {
	if err := l.Log.Sync(ctx); err != nil {
		return fmt.Errorf("read topic %s: %w", StateTopic, err)
	}

	err := ErrGone
	l.View(func(m *Stored) {
		read(m)
		err = nil
	})
	return err
}

// View calls read with what this instance has read so far, unless the mirror is gone. So a record that is missing proves nothing.
func (l Handle) View(read func(*Stored)) {
	l.Log.View(func() {
		if m := l.find(); m != nil {
			read(m)
		}
	})
}

// Update writes the records that decide returns for the current state. It may call decide again.
func (l Handle) Update(ctx context.Context, decide func(*Stored) []statelog.Record) error {
	return l.Log.Update(ctx, func() ([]statelog.Record, error) {
		m := l.find()
		if m == nil {
			return nil, ErrGone
		}
		return decide(m), nil
	})
}

func (l Handle) find() *Stored {
	if m := l.State.Mirror(l.Name); m != nil && m.Mirror.ID == l.ID && !m.Unreadable() {
		return m
	}
	return nil
}
