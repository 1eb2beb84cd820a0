package node

import (
	"github.com/klamm/klamm/internal/broker/coordinator"
	"github.com/klamm/klamm/internal/storage/commitlog"
	"github.com/klamm/klamm/internal/storage/keyindex"
)

// newKeyIndexes returns the indexes that answer lookups. Compacted topics get theirs before the first one, except for those
// of the coordinators, which hardly anybody looks into.
func newKeyIndexes(e environment, p *dataPlane) *keyindex.Set {
	logs := func(yield func(*commitlog.Log, bool) bool) {
		for _, partition := range p.replicas.All() {
			if _, leads := partition.Leading(); !yield(partition.Log(), leads) {
				return
			}
		}
	}

	isWanted := func(l *commitlog.Log) bool {
		switch l.ID().Topic {
		case coordinator.OffsetsTopic, coordinator.TransactionsTopic, coordinator.SharesTopic:
			return false
		}
		return l.Options().Compact
	}

	return keyindex.New(keyindex.Options{
		Codecs:     p.codecs,
		Logs:       logs,
		IsWanted:   isWanted,
		Logger:     e.loggers.Logger("commitlog"),
		Registerer: e.reg,
	})
}
