package metadata

import (
	"fmt"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Admit encodes the records of a decision, and decodes them with the limits of the oldest release that may read the log.
// A committed record cannot be taken back, and stops every node that cannot read it. The controller applies and proposes
// the decoded records, so that its image is the same as on all other nodes. The error is POLICY_VIOLATION.
func (i *Image) Admit(recs []Record) ([]Record, error) {
	decoded := make([]Record, len(recs))
	for n, rec := range recs {
		var err error
		if decoded[n], err = i.admit(rec); err != nil {
			return nil, err
		}
	}
	return decoded, nil
}

func (i *Image) admit(rec Record) (Record, error) {
	encoded := AppendRecord(nil, rec)
	decoded, err := parsePortable(encoded)

	switch {
	case err == nil:
		return decoded, nil
	case !isBackupRecord(rec):
		return nil, code.Errorf(code.PolicyViolation,
			"Nothing was changed, because other nodes could not read the change (%v). Use fewer or shorter values.", err)
	case !BackupFits(i.Backup()) && i.ReadsLargeFields():
		// Release 0.6 has left a state that it cannot read itself, so there is no rollback to protect. The restore or the
		// purge that it has begun must be able to finish.
		return ParseRecord(encoded)
	}

	return nil, code.Errorf(code.PolicyViolation, "Nothing was changed: restoring or purging so many topics at a time "+
		"needs the feature level %s=%d. Once all nodes run this release, run klamm cluster upgrade.",
		points.Feature, points.PartsLevel)
}

// parsePortable is ParseRecord as in releases up to 0.6.
func parsePortable(b []byte) (Record, error) {
	if len(b) > MaxRecordBytes {
		return nil, fmt.Errorf("a record has %d bytes, and may have %d", len(b), MaxRecordBytes)
	}
	return parseRecord(b, wire.NewDecoder)
}

func isBackupRecord(rec Record) bool {
	r, ok := rec.(*wire.NoOpRecord)
	if ok {
		_, ok = r.Tags.Field(tagged.Backup)
	}
	return ok
}

// ReportsHeartbeats reports whether all coordinators tell the leaders of queues about their workers' heartbeats. That needs
// no stored state, so level 2 of QueueFeature need not be finalized.
func (i *Image) ReportsHeartbeats() bool { return i.allSupport(QueueFeature, 2) }

// AllowsRollback reports whether a node may still go back to release 0.6, which refuses points.PartsLevel.
func (i *Image) AllowsRollback() bool { return i.Feature(points.Feature) < points.PartsLevel }

// ReadsLargeFields reports whether all nodes read tagged fields beyond tagged.MaxPortableBytes. That came with the same
// release as points.PartsLevel, which need not be finalized.
func (i *Image) ReadsLargeFields() bool { return i.allSupport(points.Feature, points.PartsLevel) }
