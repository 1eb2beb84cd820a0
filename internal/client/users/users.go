// Package users lists and changes the users who log in with SCRAM.
package users

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/security/auth"
	"github.com/klamm/klamm/internal/security/scram"
)

// User is a user with a password.
type User struct {
	Name       string   `json:"user"`
	Mechanisms []string `json:"mechanisms"`
	Iterations int32    `json:"iterations"`
}

// New returns a user with both mechanisms and the least number of iterations.
func New(name string) User {
	return User{name, []string{scram.SHA256.String(), scram.SHA512.String()}, scram.LeastIterations}
}

// Users are the users of a cluster, sorted by name.
type Users []User

// List returns the users who have passwords.
func List(ctx context.Context, cl *client.Client) (list Users, err error) {
	all, err := cl.Admin.DescribeUserSCRAMs(ctx)
	if err != nil {
		return nil, failure.Wrap(err, "could not list the users")
	}
	for _, described := range all.Sorted() {
		u := User{Name: described.User}
		for _, i := range described.CredInfos {
			u.Mechanisms = append(u.Mechanisms, i.Mechanism.String())
			u.Iterations = max(u.Iterations, i.Iterations)
		}
		slices.Sort(u.Mechanisms) // Kafka has them in any order
		list = append(list, u)
	}
	return list, nil
}

// Names returns the names of the users.
func (list Users) Names() []string {
	return client.Map(list, func(u User) string { return u.Name })
}

// Find returns the user of that name, or a failure that suggests a similar one.
func (list Users) Find(name string) (User, *failure.Error) {
	if i := list.index(name); i >= 0 {
		return list[i], nil
	}
	return User{}, failure.Missing("user", name, "klamm user list", list.Names())
}

// CheckNew refuses a name that was meant to be another, or that is taken. The protocol would overwrite that user's password.
func (list Users) CheckNew(name string) error {
	if err := auth.CheckOneUser(name); err != nil {
		return failure.Invalid("%v", err)
	}
	if list.index(name) < 0 {
		return nil
	}
	return &failure.Error{
		Code: failure.CodeExists, What: fmt.Sprintf("user %s exists already", name), Try: "klamm user passwd " + humanize.Quote(name),
	}
}

func (list Users) index(name string) int {
	return slices.IndexFunc(list, func(u User) bool { return u.Name == name })
}

// SetPassword gives a user a password for each of its mechanisms, and creates the user if necessary. The brokers receive only
// salted keys.
func SetPassword(ctx context.Context, cl *client.Client, u User, password string) error {
	for _, text := range u.Mechanisms {
		m, ok := scram.Parse(text)
		if !ok {
			continue
		}
		salt := scram.NewSalt()
		salted, err := m.Salted(password, salt, int(u.Iterations))
		if err == nil {
			var done kadm.AlteredUserSCRAMs
			done, err = cl.Admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{
				User: u.Name, Mechanism: kadm.ScramMechanism(m), Iterations: u.Iterations, Salt: salt, SaltedPassword: salted,
			}})
			err = cmp.Or(failure.WithMessage(done[u.Name].Err, done[u.Name].ErrMessage), err)
		}
		if err != nil {
			return failure.Refusal(err, failure.Message(err), "could not set the password of user %s for %s", u.Name, m)
		}
	}
	return nil
}

// DeletePasswords deletes the passwords for a user's mechanisms, and nothing else. PlanDeletion deletes a whole user.
func DeletePasswords(ctx context.Context, cl *client.Client, u User) error {
	// A request may name a user only once.
	for _, text := range u.Mechanisms {
		m, _ := scram.Parse(text)
		done, err := cl.Admin.AlterUserSCRAMs(ctx, []kadm.DeleteSCRAM{{User: u.Name, Mechanism: kadm.ScramMechanism(m)}}, nil)
		if err != nil {
			return failure.Wrap(err, "could not delete user %s", u.Name)
		}
		if d := done[u.Name]; d.Err != nil && !errors.Is(d.Err, kerr.ResourceNotFound) {
			return failure.Refusal(d.Err, d.ErrMessage, "could not delete user %s", u.Name)
		}
	}
	return nil
}
