package postgres

import (
	"encoding/json"
	"fmt"

	"github.com/klamm/klamm/internal/connector/debezium"
)

// checkRestoredOffset refuses a slot that the lost cluster may have advanced after its restore point. That includes an
// offset from Debezium or a user, because nothing else shows whether the slot has passed it without a loss.
func (t *task) checkRestoredOffset(stored position, slot *slot) error {
	reached := stored.resume
	if stored.inherited {
		reached = max(stored.lsn, stored.commit)
	}
	if !t.env.Restored || slot.Confirmed <= reached {
		return nil
	}

	return t.errGap(fmt.Sprintf("is at %s, ahead of the connector's offset %s: the cluster was restored, and the lost one "+
		"or another client has read on", slot.Confirmed, reached))
}

// errNoRestoredOffset is for a task that would start at its slot's position, wherever the lost cluster has left that.
func (t *task) errNoRestoredOffset(slot *slot) error {
	offsets, err := json.Marshal([]map[string]any{{
		"partition": t.events.Partition,
		"offset":    map[string]any{"lsn": int64(slot.Confirmed)},
	}})
	if err != nil {
		return err
	}

	return fmt.Errorf("the cluster was restored, and the connector has the replication slot %s but no offset, so the changes "+
		"that the lost cluster has read from it may be missing; to take a snapshot, set %s=when_needed; to continue without "+
		"them, stop the connector and give klamm connect offsets NAME --from a file with %s",
		t.Config.String(keySlot), debezium.KeySnapshotMode, offsets)
}
