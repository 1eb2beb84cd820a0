package api

import (
	"context"
	"slices"

	"github.com/klamm/klamm/internal/broker/rpc"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/security/scram"
)

// userAPIs serves the APIs about users and their passwords.
type userAPIs struct {
	permissions
	failures
	feed       Feed
	controller *controllerClient
}

// alterUserScramCredentials sets and deletes passwords (KIP-554). They arrive salted.
func (api *userAPIs) alterUserScramCredentials(ctx context.Context, c *rpc.Call, q *wire.AlterUserScramCredentialsRequest, r *rpc.Reply) wire.Message {
	if tooMany(r, len(q.Deletions)+len(q.Upsertions)) {
		return nil
	}
	var response wire.Message
	err := error(code.ClusterAuthorizationFailed)
	if !api.managesLogins(c) {
		api.refused(c.Conn, c.Header.Key, auth.Alter, auth.Cluster, auth.ClusterName)
		err = code.Errorf(code.ClusterAuthorizationFailed,
			"Without an authorizer, only super.users may change users, and %s is not among them.", c.Conn.Principal)
	} else if api.allowed(c, auth.Alter, auth.Cluster, auth.ClusterName) {
		response, err = api.controller.ask(ctx, c, q)
	}
	if err == nil {
		return response
	}
	a := &wire.AlterUserScramCredentialsResponse{Results: []wire.AlterUserScramCredentialsResponseAlterUserScramCredentialsResult{}}
	e, message := api.failure(err)
	add := func(name string) {
		if !slices.ContainsFunc(a.Results, func(r wire.AlterUserScramCredentialsResponseAlterUserScramCredentialsResult) bool {
			return r.User == name
		}) {
			a.Results = append(a.Results, wire.AlterUserScramCredentialsResponseAlterUserScramCredentialsResult{User: name, ErrorCode: e, ErrorMessage: message})
		}
	}
	for _, d := range q.Deletions {
		add(d.Name)
	}
	for _, u := range q.Upsertions {
		add(u.Name)
	}
	return a
}

// describeUserScramCredentials tells which users have passwords. It adds their salted keys for a caller who asks for them, and
// may read them.
func (api *userAPIs) describeUserScramCredentials(c *rpc.Call, q *wire.DescribeUserScramCredentialsRequest, r *rpc.Reply) wire.Message {
	if tooMany(r, len(q.Users)) {
		return nil
	}
	a := &wire.DescribeUserScramCredentialsResponse{Results: []wire.DescribeUserScramCredentialsResponseDescribeUserScramCredentialsResult{}}
	if !api.allowed(c, auth.Describe, auth.Cluster, auth.ClusterName) {
		a.ErrorCode, a.ErrorMessage = api.failure(code.ClusterAuthorizationFailed)
		for range q.Users { // without their names, as in Kafka
			a.Results = append(a.Results, wire.DescribeUserScramCredentialsResponseDescribeUserScramCredentialsResult{ErrorCode: a.ErrorCode, ErrorMessage: a.ErrorMessage})
		}
		return a
	}

	keys := api.beginDisclosure(c, q)

	type result = wire.DescribeUserScramCredentialsResponseDescribeUserScramCredentialsResult
	found := map[string]*result{}
	var names []string // in the order of the response
	for s := range api.feed.Image().SCRAM() {
		if found[s.Name] == nil {
			found[s.Name] = &result{User: s.Name}
			names = append(names, s.Name)
		}

		info := wire.DescribeUserScramCredentialsResponseCredentialInfo{Mechanism: s.Mechanism, Iterations: s.Iterations}
		if keys != nil {
			stored := scram.Credential{
				Salt:       s.Salt,
				StoredKey:  s.StoredKey,
				ServerKey:  s.ServerKey,
				Iterations: int(s.Iterations),
			}
			info.Tags = wire.OneTag(tagged.Credential, keys.field(s.Name, scram.Mechanism(s.Mechanism), stored))
		}
		found[s.Name].CredentialInfos = append(found[s.Name].CredentialInfos, info)
	}
	if len(q.Users) > 0 {
		names = nil
		times := map[string]int{}
		for _, u := range q.Users {
			if times[u.Name]++; times[u.Name] == 1 {
				names = append(names, u.Name)
			}
		}
		for _, name := range names {
			var err error
			switch {
			case times[name] > 1:
				err = code.Errorf(code.DuplicateResource, "User %q comes more than once; name each user once.", name)
			case found[name] == nil:
				err = code.Errorf(code.ResourceNotFound, "User %q has no password for SCRAM.", name)
			default:
				continue
			}
			found[name] = &result{User: name}
			found[name].ErrorCode, found[name].ErrorMessage = api.failure(err)
		}
	}
	for _, name := range names {
		a.Results = append(a.Results, *found[name])
		if keys != nil && found[name].ErrorCode == 0 {
			keys.audit(name)
		}
	}
	return a
}
