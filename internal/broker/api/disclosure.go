package api

import (
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/process/audit"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/security/scram"
)

// disclosure is a request for the salted keys of passwords. The caller names the keys that it has, and gets only the others. So
// the audit log has every key that leaves the broker, and nothing for a standby's daily polls.
type disclosure struct {
	log    audit.Log
	caller audit.Caller
	known  map[scram.Fingerprint]bool
	// revealed has, by user, the mechanisms whose keys are new to the caller.
	revealed map[string][]string
}

// beginDisclosure returns nil unless a request asks for keys, and its caller could replace every password anyway.
func (api *userAPIs) beginDisclosure(c *rpc.Call, q *wire.DescribeUserScramCredentialsRequest) *disclosure {
	fingerprints, isAsked := q.Tags.Field(tagged.Credential)
	if !isAsked {
		return nil
	}
	if !api.managesLogins(c) || !api.sees(c, auth.Alter, auth.Cluster, auth.ClusterName) {
		api.refused(c.Conn, c.Header.Key, auth.Alter, auth.Cluster, auth.ClusterName)
		return nil
	}

	d := &disclosure{
		log:      audit.Log{Logger: api.audit},
		caller:   callerOf(c),
		known:    map[scram.Fingerprint]bool{},
		revealed: map[string][]string{},
	}
	for one := range slices.Chunk(fingerprints, scram.FingerprintBytes) {
		if len(one) == scram.FingerprintBytes {
			d.known[scram.Fingerprint(one)] = true
		}
	}
	return d
}

// field returns the keys of a credential, or their fingerprint if the caller has sent it.
func (d *disclosure) field(user string, mechanism scram.Mechanism, keys scram.Credential) []byte {
	if fingerprint := keys.Fingerprint(); d.known[fingerprint] {
		return fingerprint[:]
	}

	d.revealed[user] = append(d.revealed[user], mechanism.String())
	return keys.Encode()
}

// audit logs which keys of a user the response reveals, if any.
func (d *disclosure) audit(user string) {
	if len(d.revealed[user]) == 0 {
		return
	}

	d.log.Access(audit.Entry{
		Caller:   d.caller,
		API:      "DescribeUserScramCredentials",
		Resource: "user",
		Name:     user,
		Detail:   "read the salted keys for " + strings.Join(slices.Sorted(slices.Values(d.revealed[user])), " and "),
		Outcome:  audit.Done,
	})
}
