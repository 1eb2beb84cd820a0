package node

import (
	"testing"

	"github.com/klamm/klamm/internal/cluster/controller"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/scram"
)

func TestOnlyADeletionEndsTheLoginsOfAUser(t *testing.T) {
	set := func(m scram.Mechanism, key string) metadata.Record {
		return controller.CredentialRecord("ann", m, scram.Credential{StoredKey: []byte(key), Iterations: 4096})
	}
	remove := func(m scram.Mechanism) metadata.Record {
		return &wire.RemoveUserScramCredentialRecord{Name: "ann", Mechanism: int8(m)}
	}
	both := []metadata.Record{remove(scram.SHA256), remove(scram.SHA512)}

	for name, c := range map[string]struct {
		records         []metadata.Record
		fromSnapshot    bool
		isLoginExpected bool
	}{
		"a new password":         {[]metadata.Record{set(scram.SHA256, "new"), set(scram.SHA512, "new")}, false, true},
		"one mechanism less":     {both[:1], false, true},
		"a deletion":             {both, false, false},
		"a namesake":             {append(both[:2:2], set(scram.SHA512, "new")), false, false},
		"a snapshot without her": {both, true, false},
		"a snapshot's namesake":  {append(both[:2:2], set(scram.SHA512, "new")), true, false},
		"a snapshot with her":    {both[:1], true, true},
	} {
		before, delta, err := metadata.New("c").Apply([]metadata.Record{set(scram.SHA256, "old"), set(scram.SHA512, "old")}, 1, 1)
		if err != nil {
			t.Fatal(err)
		}
		var d deletions
		d.Observe(delta, before)
		isDeleted := d.watch("ann", func() *metadata.Image { return before })

		after, delta, err := before.Apply(c.records, 2, 1)
		if err != nil {
			t.Fatal(err)
		}
		if c.fromSnapshot {
			delta = metadata.Diff(before, after)
		}
		d.Observe(delta, after)

		if isDeleted() == c.isLoginExpected {
			t.Errorf("after %s, the old login counts as deleted: %t", name, isDeleted())
		}
		if d.watch("ann", func() *metadata.Image { return after })() != (after.Passwords("ann") == 0) {
			t.Errorf("after %s, a new login is judged by the old user", name)
		}
	}
}
