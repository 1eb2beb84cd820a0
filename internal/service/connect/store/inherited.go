package store

import "errors"

// A connector from a restore point still names the real databases and queues, also in a drill. So it counts as paused
// for as long as its target state is inherited. That needs no write: no worker can start it first, and the record that
// resumes it is not inherited.

// Inherit implements statelog.Heir.
func (c *Configs) Inherit(key, value []byte) error { return c.apply(key, value, inherited) }

// InheritAll gives configurations in memory the connectors that a standalone worker had when its cluster was restored.
func (c *Configs) InheritAll(connectors Snapshot) (err error) {
	for name, connector := range connectors {
		for _, r := range []Record{TargetRecord(name, connector.Target), connector.Record()} {
			err = errors.Join(err, c.Inherit(r.Key, r.Value))
		}
	}

	return err
}

// origin says who has written a record.
type origin uint8

const (
	own       origin = iota // this incarnation of the cluster
	inherited               // the one that the restore point is from
)

// pauseIfInherited changes a connector as it is stored into what users and workers see.
func (c *Connector) pauseIfInherited() {
	if c.origin == inherited && c.Target == Started {
		c.Target, c.PausedByRestore = Paused, true
	}
}
