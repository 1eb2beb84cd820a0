package controller

import (
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/scram"
)

// alterUserScramCredentials sets and deletes passwords of users (KIP-554). The response is a
// *wire.AlterUserScramCredentialsResponse with one result for each user. What is wrong for one user does not stop the others.
func alterUserScramCredentials(req *wire.AlterUserScramCredentialsRequest) Decision {
	return func(img *metadata.Image, _ *Env) ([]metadata.Record, wire.Message, error) {
		times := map[string]int{}
		for _, d := range req.Deletions {
			times[d.Name]++
		}
		for _, u := range req.Upsertions {
			times[u.Name]++
		}
		resp := &wire.AlterUserScramCredentialsResponse{Results: []wire.AlterUserScramCredentialsResponseAlterUserScramCredentialsResult{}}
		var recs []metadata.Record
		change := func(name string, mechanism int8, record func(m scram.Mechanism) (metadata.Record, error)) {
			var rec metadata.Record
			var err error
			m := scram.Mechanism(mechanism)
			switch {
			case times[name] == 0:
				return // it has a result already
			case times[name] > 1:
				err = code.Errorf(code.DuplicateResource, "User %q comes more than once; change one password of a user at a time.", name)
			case name == "":
				err = code.Errorf(code.UnacceptableCredential, "The name of a user is empty.")
			case m != scram.SHA256 && m != scram.SHA512:
				err = code.Errorf(code.UnsupportedSaslMechanism, "Mechanism %d is unknown; SCRAM-SHA-256 is 1 and SCRAM-SHA-512 is 2.", mechanism)
			default:
				rec, err = record(m)
			}
			times[name] = 0
			result := wire.AlterUserScramCredentialsResponseAlterUserScramCredentialsResult{User: name}
			if err != nil {
				result.ErrorCode, result.ErrorMessage = int16(code.Of(err)), code.Message(err)
			} else {
				recs = append(recs, rec)
			}
			resp.Results = append(resp.Results, result)
		}
		for _, d := range req.Deletions {
			change(d.Name, d.Mechanism, func(m scram.Mechanism) (metadata.Record, error) {
				if img.SCRAMCredential(d.Name, d.Mechanism) == nil {
					return nil, code.Errorf(code.ResourceNotFound, "User %q has no password for %s.", d.Name, m)
				}
				return &wire.RemoveUserScramCredentialRecord{Name: d.Name, Mechanism: d.Mechanism}, nil
			})
		}
		for _, u := range req.Upsertions {
			change(u.Name, u.Mechanism, func(m scram.Mechanism) (metadata.Record, error) {
				encoded, isCopy := u.Tags.Field(tagged.Credential)
				if len(u.SaltedPassword) == 0 && !isCopy {
					return nil, code.Errorf(code.UnacceptableCredential, "The salted password of user %q is empty, so everybody would know it.", u.Name)
				}
				if u.Iterations < scram.LeastIterations || u.Iterations > scram.MostIterations {
					return nil, code.Errorf(code.UnacceptableCredential, "%d iterations are not from %d to %d.", u.Iterations, scram.LeastIterations, scram.MostIterations)
				}
				if !isCopy {
					return CredentialRecord(u.Name, m, m.Credential(u.SaltedPassword, u.Salt, int(u.Iterations))), nil
				}

				copied, ok := m.DecodeCredential(encoded, int(u.Iterations))
				if !ok {
					return nil, code.Errorf(code.UnacceptableCredential, "The keys of user %q are too short for %s.", u.Name, m)
				}
				return CredentialRecord(u.Name, m, copied), nil
			})
		}
		return append(recs, endTokensOf(img, deletedUsers(img, recs))...), resp, nil
	}
}

// deletedUsers returns the principals who lose their last password by some records, which name each user only once.
func deletedUsers(img *metadata.Image, recs []metadata.Record) map[string]bool {
	deleted := map[string]bool{}
	for _, rec := range recs {
		if removal, ok := rec.(*wire.RemoveUserScramCredentialRecord); ok && img.Passwords(removal.Name) == 1 {
			deleted["User:"+removal.Name] = true
		}
	}
	return deleted
}

// CredentialRecord returns the record of a user's credential.
func CredentialRecord(user string, m scram.Mechanism, c scram.Credential) *wire.UserScramCredentialRecord {
	return &wire.UserScramCredentialRecord{Name: user, Mechanism: int8(m), Salt: c.Salt, StoredKey: c.StoredKey, ServerKey: c.ServerKey, Iterations: int32(c.Iterations)}
}
