package api

import "testing"

func TestABlockOfProducerIDsFromBeforeARestoreIsDropped(t *testing.T) {
	var ids producerIDs
	ids.take(0)
	ids.fill(0, 1000)
	if id, wait, _ := ids.take(0); id != 0 || wait != nil {
		t.Fatalf("the first id is %d", id)
	}

	if id, _, mine := ids.take(5000); !mine {
		t.Fatalf("id %d is given out after the restore", id)
	}
	ids.fill(5000, 1000)
	if id, _, _ := ids.take(5000); id != 5000 {
		t.Errorf("the first id after the restore is %d", id)
	}
}
