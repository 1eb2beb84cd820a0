package membership

import (
	"testing"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/disk"
)

func TestReplicaStatus(t *testing.T) {
	b := &metadata.Broker{Epoch: 7, Incarnation: wire.UUID{1}}
	known, other := b.Incarnation.String(), wire.UUID{2}.String()
	for name, c := range map[string]struct {
		clean int64
		last  *lastStart
		want  wire.ReplicaStatus
	}{
		"clean stop":                   {7, &lastStart{incarnation: known}, wire.ReplicaIntact},
		"clean stop, then moved":       {7, &lastStart{incarnation: other, inode: 5}, wire.ReplicaIntact},
		"clean stop of a copy":         {7, &lastStart{incarnation: known, status: wire.ReplicaRestored}, wire.ReplicaRestored},
		"earlier clean stop":           {3, nil, wire.ReplicaRestored},
		"crash of release 0.3":         {-1, nil, wire.ReplicaUnverified},
		"crash":                        {-1, &lastStart{incarnation: known}, wire.ReplicaUnverified},
		"crash before registering":     {-1, &lastStart{incarnation: other, previous: known}, wire.ReplicaUnverified},
		"snapshot of an earlier start": {-1, &lastStart{incarnation: other, previous: other}, wire.ReplicaRestored},
		"copied files":                 {-1, &lastStart{incarnation: known, inode: 5}, wire.ReplicaRestored},
	} {
		if got := replicaStatus(b, c.clean, c.last, 0); got != c.want {
			t.Errorf("%s: status %d; want %d", name, got, c.want)
		}
	}
}

func TestLastStartIsReadBack(t *testing.T) {
	d, dir := disk.OS(), t.TempDir()
	for _, status := range []wire.ReplicaStatus{wire.ReplicaRestored, wire.ReplicaIntact} {
		want := lastStart{incarnation: wire.UUID{1}.String(), previous: wire.UUID{}.String(), status: status}
		if err := want.write(d, dir); err != nil {
			t.Fatal(err)
		}
		want.inode = inode(d, dir+"/"+lastStartFile)
		if got, ok, err := readLastStart(d, dir); got != want || !ok || err != nil {
			t.Errorf("read %+v, %t, %v; want %+v", got, ok, err, want)
		}
	}
}
