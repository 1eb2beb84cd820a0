package controller

import (
	"slices"
	"testing"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/scram"
)

type (
	upsertion = wire.AlterUserScramCredentialsRequestScramCredentialUpsertion
	deletion  = wire.AlterUserScramCredentialsRequestScramCredentialDeletion
)

// What is wrong for one user stops nobody else. The expected errors are Kafka's.
func TestPasswordsAreChangedUserByUser(t *testing.T) {
	c := newCluster(t, 1)
	set := func(name string, mechanism int8, iterations int32) upsertion {
		return upsertion{Name: name, Mechanism: mechanism, Iterations: iterations, Salt: []byte("salt"), SaltedPassword: []byte("salted")}
	}
	alter := func(del []deletion, set ...upsertion) map[string]code.Error {
		r := c.ask(&wire.AlterUserScramCredentialsRequest{Deletions: del, Upsertions: set}).(*wire.AlterUserScramCredentialsResponse)
		got := map[string]code.Error{}
		for _, u := range r.Results {
			if _, twice := got[u.User]; twice {
				t.Errorf("two results for %s", u.User)
			}
			got[u.User] = code.Error(u.ErrorCode)
		}
		return got
	}
	check := func(got map[string]code.Error, want map[string]code.Error) {
		t.Helper()
		for name, e := range want {
			if got[name] != e {
				t.Errorf("%q: %v, want %v", name, got[name], e)
			}
		}
		if len(got) != len(want) {
			t.Errorf("%v, want %v", got, want)
		}
	}
	check(alter(nil, set("alice", 1, 4096), set("bob", 2, 16384), set("", 1, 4096), set("carol", 3, 4096), set("dave", 1, 4095), set("erin", 1, 16385), set("frank", 1, 4096), set("frank", 2, 4096)), map[string]code.Error{
		"alice": 0, "bob": 0, "": code.UnacceptableCredential, "carol": code.UnsupportedSaslMechanism, "dave": code.UnacceptableCredential, "erin": code.UnacceptableCredential, "frank": code.DuplicateResource,
	})
	r := c.img.SCRAMCredential("alice", 1)
	if want := scram.SHA256.Credential([]byte("salted"), []byte("salt"), 4096); r == nil || !slices.Equal(r.StoredKey, want.StoredKey) || !slices.Equal(r.ServerKey, want.ServerKey) || string(r.Salt) != "salt" || r.Iterations != 4096 {
		t.Errorf("%+v", r)
	}
	check(alter([]deletion{{Name: "alice", Mechanism: 1}, {Name: "bob", Mechanism: 1}, {Name: "carol", Mechanism: 1}}, set("carol", 1, 4096)), map[string]code.Error{"alice": 0, "bob": code.ResourceNotFound, "carol": code.DuplicateResource})
	if c.img.SCRAMCredential("alice", 1) != nil || c.img.SCRAMCredential("bob", 2) == nil {
		t.Error("the wrong password was deleted")
	}
}

// The first active controller creates the users that the directories were prepared with. A later one does not, as somebody may have
// deleted them.
func TestTheFirstUsersExistFromTheBeginning(t *testing.T) {
	c := newCluster(t, 1)
	c.env.FirstUsers = []metadata.Record{CredentialRecord("admin", scram.SHA512, scram.Credential{Salt: []byte{1}, StoredKey: []byte{2}, ServerKey: []byte{3}, Iterations: 4096})}
	c.apply(Activate(c.img, c.env))
	if c.img.SCRAMCredential("admin", 2) == nil {
		t.Error("there is no first user")
	}
	c.register(1, 1, -1, true, "")
	c.apply([]metadata.Record{&wire.RemoveUserScramCredentialRecord{Name: "admin", Mechanism: 2}})
	c.apply(Activate(c.img, c.env))
	if c.img.SCRAMCredential("admin", 2) != nil {
		t.Error("a deleted user came back")
	}
}

func TestTheFirstACLsExistOnceAndDoNotComeBack(t *testing.T) {
	c := newCluster(t, 1)
	entry := wire.AccessControlEntryRecord{
		ResourceType: 2, ResourceName: "orders", PatternType: metadata.LiteralPattern, Principal: "User:ann", Host: "*",
		Operation: 3, PermissionType: metadata.Allow,
	}
	c.env.FirstACLs = []wire.AccessControlEntryRecord{entry, entry}

	// The first controller fails before any broker has registered.
	c.apply(Activate(c.img, c.env))
	c.apply(Activate(c.img, c.env))
	created := slices.Collect(c.img.ACLs())
	if len(created) != 1 {
		t.Fatalf("the cluster has %d ACLs", len(created))
	}

	c.register(1, 1, -1, true, "")
	c.apply([]metadata.Record{&wire.RemoveAccessControlEntryRecord{Id: created[0].Id}})
	c.apply(Activate(c.img, c.env))
	if len(slices.Collect(c.img.ACLs())) > 0 {
		t.Error("a deleted ACL came back")
	}
}
