package setup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/security/scram"
)

// usersPerRequest keeps a change of many users below a broker's limits.
const usersPerRequest = 200

var errHidden = errors.New("only a user who may change passwords can copy them")

// credential is the salted keys of a user's password for one mechanism.
type credential struct {
	scram.Credential
	user      string
	mechanism scram.Mechanism
}

func (c credential) id() mirrors.Credential {
	return mirrors.Credential{User: c.user, Mechanism: int8(c.mechanism), Salt: fmt.Sprintf("%x", c.Salt)}
}

func (c credential) equals(other credential) bool {
	return c.mechanism == other.mechanism && c.Iterations == other.Iterations && bytes.Equal(c.Encode(), other.Encode())
}

// KnownKeys has the salted keys that a mirror has last read in its two clusters. A broker audits each key that it reveals, so the
// mirror asks only for those that have changed. The zero value has none. One goroutine may use it.
type KnownKeys struct{ source, home clusterKeys }

// sides returns the keys of a link's From and To.
func (k *KnownKeys) sides(reversed bool) (from, to *clusterKeys) {
	if reversed {
		return &k.home, &k.source
	}
	return &k.source, &k.home
}

// clusterKeys has the keys of one cluster. The other one must not see their fingerprints.
type clusterKeys struct {
	known map[scram.Fingerprint]scram.Credential
}

// read returns the credentials of a Klamm cluster, by user.
func (k *clusterKeys) read(ctx context.Context, cl *client.Client) (map[string][]credential, error) {
	request := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
	request.UnknownTags.Set(tagged.Credential, k.fingerprints())
	response, err := client.Checked(request.RequestWith(ctx, cl))
	if err != nil {
		return nil, err
	}

	all := map[string][]credential{}
	known := map[scram.Fingerprint]scram.Credential{}
	for _, result := range response.Results {
		if err := kerr.ErrorForCode(result.ErrorCode); err != nil {
			return nil, err
		}

		for _, info := range result.CredentialInfos {
			keys, ok := k.decode(info)
			if !ok {
				return nil, errHidden
			}

			known[keys.Fingerprint()] = keys
			c := credential{Credential: keys, user: result.User, mechanism: scram.Mechanism(info.Mechanism)}
			all[c.user] = append(all[c.user], c)
		}
	}

	k.known = known
	return all, nil
}

// fingerprints returns as many as fit into a request.
func (k *clusterKeys) fingerprints() (list []byte) {
	for fingerprint := range k.known {
		list = append(list, fingerprint[:]...)
	}
	return list[:min(len(list), tagged.MaxQueryBytes)]
}

// decode returns the keys that a response has, or names by their fingerprint.
func (k *clusterKeys) decode(info kmsg.DescribeUserSCRAMCredentialsResponseResultCredentialInfo) (scram.Credential, bool) {
	var field []byte
	info.UnknownTags.Each(func(id uint32, value []byte) {
		if id == tagged.Credential {
			field = value
		}
	})

	if len(field) == scram.FingerprintBytes {
		keys, ok := k.known[scram.Fingerprint(field)]
		return keys, ok
	}
	return scram.Mechanism(info.Mechanism).DecodeCredential(field, int(info.Iterations))
}

// alterCredentials sets some credentials, and then deletes others, so that a user who changes mechanisms always has one. It
// returns the first error.
func alterCredentials(ctx context.Context, cl *client.Client, set, deleted []credential) (err error) {
	for _, some := range byRequest(set) {
		request := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
		for _, c := range some {
			upsertion := kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
				Name:       c.user,
				Mechanism:  int8(c.mechanism),
				Iterations: int32(c.Iterations),
			}
			upsertion.UnknownTags.Set(tagged.Credential, c.Encode())
			request.Upsertions = append(request.Upsertions, upsertion)
		}
		err = cmp.Or(err, sendAlteration(ctx, cl, request))
	}

	for _, some := range byRequest(deleted) {
		request := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
		for _, c := range some {
			deletion := kmsg.AlterUserSCRAMCredentialsRequestDeletion{Name: c.user, Mechanism: int8(c.mechanism)}
			request.Deletions = append(request.Deletions, deletion)
		}
		err = cmp.Or(err, sendAlteration(ctx, cl, request))
	}
	return err
}

// byRequest splits credentials by mechanism, because a request may name a user only once.
func byRequest(all []credential) (parts [][]credential) {
	for _, mechanism := range []scram.Mechanism{scram.SHA256, scram.SHA512} {
		some := slices.DeleteFunc(slices.Clone(all), func(c credential) bool { return c.mechanism != mechanism })
		parts = slices.AppendSeq(parts, slices.Chunk(some, usersPerRequest))
	}
	return parts
}

func sendAlteration(ctx context.Context, cl *client.Client, request *kmsg.AlterUserSCRAMCredentialsRequest) error {
	response, err := request.RequestWith(ctx, cl)
	if err != nil {
		return err
	}

	for _, result := range response.Results {
		// Another instance may have deleted a credential first.
		if err := kerr.ErrorForCode(result.ErrorCode); err != nil && !errors.Is(err, kerr.ResourceNotFound) {
			return fmt.Errorf("user %s: %w", result.User, failure.WithMessage(err, client.Deref(result.ErrorMessage)))
		}
	}
	return nil
}
