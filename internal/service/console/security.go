package console

import (
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/users"
)

func securityRoutes() []route {
	return []route{
		{"GET /users", reads, listUsers},
		{"GET /user", reads, describeUser},
		{"POST /users/create", changes, createUser},
		{"POST /users/password", changes, changePassword},
		{"POST /users/delete", changes, deleteUser},
		{"GET /acls", reads, listACLs},
		{"GET /acls/operations", reads, listOperations},
		{"GET /acls/explain", reads, explainAccess},
		{"POST /acls/grant", changes, grantACLs},
		{"POST /acls/revoke", changes, revokeACL},
		{"GET /quotas", reads, listQuotas},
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
		if q.matches(u.Name) {
			all = append(all, newUserRow(u))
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

func deleteUser(q *request) (any, error) {
	var body struct{ User string }
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	u, err := findUser(q, body.User)
	if err != nil {
		return nil, err
	}
	deletion, err := users.PlanDeletion(q.ctx, q.client, u)
	if err != nil {
		return nil, err
	}
	if err := deletion.Delete(q.ctx, q.client); err != nil {
		return nil, err
	}
	q.console.sessions.endUser(u.Name)
	return nil, nil
}
