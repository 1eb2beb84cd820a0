package supervisor

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
)

// sweepOnRequest sweeps whenever it is asked to, and tries again after a failure.
func (s *Supervisor) sweepOnRequest(ctx context.Context) {
	var again <-chan time.Time
	delays := backoff.New(minBackoff, maxBackoff)
	for {
		select {
		case <-s.sweeps:
			delays.Reset()
		case <-again:
		case <-ctx.Done():
			return
		}
		again = nil
		if err := s.sweep(ctx); err != nil && ctx.Err() == nil {
			again = time.After(delays.Next())

			// At first, it is normal that another server is still running the query.
			if delays.Last() == maxBackoff {
				s.o.Logger.Warn("cannot remove the state of terminated queries", "event", "query_cleanup_failed", "error", err)
			}
		}
	}
}

// leftovers recognizes the groups, topics and directories of terminated queries.
type leftovers struct {
	pattern  *regexp.Regexp
	sequence int64
	inUse    map[string]bool // applications, and the topics of sources
}

func newLeftovers(c *catalog.Catalog, serviceID string) *leftovers {
	const teamPrefix = `(?:[\w-]+\.)?`

	prefix := teamPrefix + regexp.QuoteMeta(engine.ApplicationPrefix(serviceID))
	l := &leftovers{
		pattern:  regexp.MustCompile(`^(` + prefix + `\w+\.(\d+))(-.+)?$`),
		sequence: c.Head.Sequence, inUse: map[string]bool{},
	}
	for _, q := range c.Running() {
		l.inUse[q.Application], l.inUse[q.Group()] = true, true
	}
	for _, source := range c.Sources {
		l.inUse[source.Topic] = true
	}
	return l
}

// owner returns the terminated application that a name belongs to, or "". The name of an application ends with the number of the
// change that created it, so a catalog that lacks that change, because it is behind or was lost, says nothing about it.
func (l *leftovers) owner(name string) string {
	match := l.pattern.FindStringSubmatch(name)
	if match == nil || l.inUse[match[1]] || l.inUse[name] {
		return ""
	}
	if revision, err := strconv.ParseInt(match[2], 10, 64); err != nil || revision > l.sequence {
		return ""
	}
	return match[1]
}

// sweep deletes the leftovers of terminated queries.
func (s *Supervisor) sweep(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, s.o.Client.Timeout)
	defer cancel()
	c, err := s.engine.Store.Read(ctx)
	if err != nil || c.Head.Sequence == 0 || s.engine.Store.Mirror() != nil {
		return err
	}
	if err := c.CheckReadable(); err != nil {
		return err
	}
	l := newLeftovers(c, s.engine.ServiceID)
	for _, application := range s.applications() {
		l.inUse[application] = true // each asks for another sweep when it has stopped
	}
	return errors.Join(s.sweepDirectories(l), s.sweepCluster(ctx, l))
}

func (s *Supervisor) sweepDirectories(l *leftovers) error {
	entries, err := os.ReadDir(s.o.StateDir)
	if errors.Is(err, fs.ErrNotExist) { // also for state in memory
		return nil
	}
	for _, entry := range entries {
		if l.owner(entry.Name()) == entry.Name() {
			err = errors.Join(err, os.RemoveAll(filepath.Join(s.o.StateDir, entry.Name())))
		}
	}
	return err
}

func (s *Supervisor) sweepCluster(ctx context.Context, l *leftovers) (problems error) {
	cl, err := s.o.Client.Connect(ctx)
	if err != nil {
		return err
	}
	defer cl.Close()
	groups, err := cl.Admin.ListGroups(ctx)
	if err != nil {
		return err
	}
	for group := range groups {
		if l.owner(group) != group {
			continue
		}
		// A group with members cannot be deleted, which keeps its topics until every server has stopped the query.
		if _, err := cl.Admin.DeleteGroup(ctx, group); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			l.inUse[group], problems = true, errors.Join(problems, err)
		}
	}
	cluster := engine.NewCluster(cl, nil)
	topics, err := cluster.Topics(ctx)
	for _, topic := range topics {
		if l.owner(topic) != "" {
			problems = errors.Join(problems, cluster.DeleteTopic(ctx, topic))
			s.o.Logger.Info("deleting an internal topic of a terminated query", "event", "query_cleanup", "topic", topic)
		}
	}
	return errors.Join(problems, err)
}
