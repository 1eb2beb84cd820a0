package console

import (
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/quotas"
	"github.com/klamm/klamm/internal/client/users"
)

func securityRoutes() []route {
	return []route{
		{"GET /users", reads, listUsers},
		{"GET /user", reads, describeUser},
		{"GET /user/name", reads, describeUserName},
		{"GET /user/deletion", reads, previewUserDeletion},
		{"POST /users/create", changes, createUser},
		{"POST /users/password", changes, changePassword},
		{"POST /users/delete", changes, deleteUser},
		{"GET /acls", reads, listACLs},
		{"GET /acls/operations", reads, listOperations},
		{"GET /acls/explain", reads, explainAccess},
		{"POST /acls/grant", changes, grantACLs},
		{"POST /acls/revoke", changes, revokeACL},
		{"GET /quotas", reads, listQuotas},
		{"GET /quota", reads, describeQuota},
		{"POST /quotas/set", changes, setQuota},
		{"POST /quotas/clear", changes, clearQuota},
	}
}

// userRow is a user with the principal that ACLs name.
type userRow struct {
	users.User
	Principal string `json:"principal"`
}

func newUserRow(u users.User) userRow { return userRow{u, "User:" + u.Name} }

func listUsers(q *request) (any, error) {
	found, err := users.List(q.ctx, q.client)
	if err != nil {
		return nil, err
	}
	var all []userRow
	for _, u := range found {
		if row := newUserRow(u); q.matches(row.Name) || strings.TrimSpace(q.query.Get("filter")) == row.Principal {
			all = append(all, row)
		}
	}
	page, err := paginate(q, all)
	return list{page, len(all)}, err
}

func findUser(q *request, name string) (users.User, error) {
	all, err := users.List(q.ctx, q.client)
	if err != nil {
		return users.User{}, err
	}
	u, missing := all.Find(name)
	if missing != nil {
		return u, missing
	}
	return u, nil
}

func describeUser(q *request) (any, error) {
	u, err := findUser(q, q.query.Get("name"))
	return newUserRow(u), err
}

// describeUserName tells a form whether a name that was typed is a user's, and whether ACLs name it already.
func describeUserName(q *request) (any, error) {
	name := q.query.Get("name")
	all, err := users.List(q.ctx, q.client)
	if err != nil {
		return nil, err
	}

	f := acls.Any()
	f.Principal = new("User:" + name)
	entries, err := acls.Find(q.ctx, q.client, f)
	if err != nil && !errors.Is(err, kerr.SecurityDisabled) {
		return nil, aclFailure(err, "could not list the ACLs")
	}

	return struct {
		HasPassword bool `json:"has_password"`
		ACLs        int  `json:"acls"`
	}{slices.Contains(all.Names(), name), len(entries)}, nil
}

func decodeCredentials(q *request) (name, password string, err error) {
	var body struct{ User, Password string }
	if err := q.decode(&body); err != nil {
		return "", "", err
	}
	if body.User == "" || body.Password == "" {
		return "", "", failure.Invalid("a user needs a name and a password")
	}
	return body.User, body.Password, nil
}

func createUser(q *request) (any, error) {
	name, password, err := decodeCredentials(q)
	if err != nil {
		return nil, err
	}
	all, err := users.List(q.ctx, q.client)
	if err != nil {
		return nil, err
	}
	if err := all.CheckNew(name); err != nil {
		return nil, err
	}
	return nil, users.SetPassword(q.ctx, q.client, users.New(name), password)
}

func changePassword(q *request) (any, error) {
	name, password, err := decodeCredentials(q)
	if err != nil {
		return nil, err
	}
	u, err := findUser(q, name)
	if err != nil {
		return nil, err
	}
	if err := users.SetPassword(q.ctx, q.client, u, password); err != nil {
		return nil, err
	}
	q.console.sessions.endUser(name)
	return nil, nil
}

// planUserDeletion also returns the version of what goes with the user.
func planUserDeletion(q *request, name string) (d users.Deletion, version string, err error) {
	u, err := findUser(q, name)
	if err != nil {
		return d, "", err
	}

	d, err = users.PlanDeletion(q.ctx, q.client, u)
	entities := client.Map(d.Quotas, func(c quotas.Change) string { return humanize.QuotaEntity(c.Entity) })
	slices.Sort(entities)
	return d, versionOf(d.User, d.ACLs, entities), err
}

func previewUserDeletion(q *request) (any, error) {
	d, version, err := planUserDeletion(q, q.query.Get("name"))
	return struct {
		Extent  string `json:"extent"`
		Version string `json:"version"`
	}{d.Extent("the password"), version}, err
}

func deleteUser(q *request) (any, error) {
	var body struct{ User, Seen string }
	if err := q.decode(&body); err != nil {
		return nil, err
	}

	deletion, version, err := planUserDeletion(q, body.User)
	if err != nil {
		return nil, err
	}
	if err := checkSeen("user "+body.User, body.Seen, version); err != nil {
		return nil, err
	}
	if err := deletion.Delete(q.ctx, q.client); err != nil {
		return nil, err
	}

	q.console.sessions.endUser(body.User)
	return nil, nil
}
