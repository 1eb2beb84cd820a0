package metadata

import (
	"iter"

	"github.com/klamm/klamm/internal/protocol/wire"
)

// SCRAMCredential returns what is known of a user's password for a mechanism, or nil.
func (i *Image) SCRAMCredential(user string, mechanism int8) *wire.UserScramCredentialRecord {
	s, _ := getItem(&i.scrams, scramKey{user, mechanism})
	return s.UserScramCredentialRecord
}

// Passwords returns for how many mechanisms a user has a password. A user exists as long as there is one.
func (i *Image) Passwords(user string) (count int) {
	const sha256, sha512 = 1, 2 // the mechanisms' numbers in Kafka's protocol

	for _, mechanism := range [...]int8{sha256, sha512} {
		if i.SCRAMCredential(user, mechanism) != nil {
			count++
		}
	}
	return count
}

// Token returns the delegation token of that id, or nil (KIP-48).
func (i *Image) Token(id string) *wire.DelegationTokenRecord {
	t, _ := getItem(&i.tokens, id)
	return t.DelegationTokenRecord
}

// Tokens yields the delegation tokens, sorted by id.
func (i *Image) Tokens() iter.Seq[*wire.DelegationTokenRecord] {
	return func(yield func(*wire.DelegationTokenRecord) bool) {
		for t := range allItems(&i.tokens) {
			if !yield(t.DelegationTokenRecord) {
				return
			}
		}
	}
}
