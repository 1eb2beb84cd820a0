package converge

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/manifest"
	"github.com/klamm/klamm/internal/client/users"
)

func (p *planner) planUsers(ctx context.Context) error {
	existing := map[string]users.User{}
	for _, u := range p.users {
		existing[u.Name] = u
	}

	verifier := users.NewVerifier(p.Client, p.teams.Cluster)
	var unverified []string
	for _, name := range sortedKeys(p.files.Users) {
		want := p.files.Users[name]
		old, exists := existing[name]
		change := &Change{Action: Update, Kind: "user", Name: name}
		if !exists {
			change.Action = Create
			old = users.New(name)
		}

		want.Iterations = cmp.Or(want.Iterations, old.Iterations)
		if want.Mechanisms == nil && want.Password != "" {
			want.Mechanisms = users.New(name).Mechanisms
		} else if want.Mechanisms == nil {
			want.Mechanisms = old.Mechanisms
		}
		if exists {
			change.Details = differences(loginValues(old), loginValues(want.User))
		}

		if exists && want.Password != "" {
			verdict, err := verifier.Verify(ctx, old, want.Password)
			switch {
			case err != nil:
				return err
			case verdict == users.Wrong:
				change.Details = append(change.Details, "password: differs")
			case verdict == users.Unknown && p.RewriteSecrets:
				change.Details = append(change.Details, "password: set again")
			case verdict == users.Unknown && len(change.Details) == 0:
				unverified = append(unverified, name)
			}
		}

		if !exists || len(change.Details) > 0 {
			want.Mechanisms = verifier.VerifiedLast(want.Mechanisms)
			p.planLogin(change, existing[name], want)
		}
	}

	if len(unverified) > 0 {
		p.warn("the passwords of %s were not compared, because this client reaches no listener with their mechanism; "+
			"if one has changed, add --rewrite-secrets", humanize.List(unverified))
	}
	return nil
}

func loginValues(u users.User) map[string]string {
	return map[string]string{"mechanisms": strings.Join(u.Mechanisms, ","), "iterations": fmt.Sprint(u.Iterations)}
}

func (p *planner) planLogin(change *Change, old users.User, want manifest.User) {
	switch {
	case want.Password != "":
	case want.SaveTo != "" && change.Action == Create:
		change.Details = append(change.Details, "password: random, in "+want.SaveTo)
	case !p.CompareOnly:
		p.refuse(p.files.Place(manifest.Users, want.Name, ""), "user %s needs its password; add --secrets DIR for "+
			"the file DIR/%[1]s/password, or give it a reference such as ${env:VARIABLE}", want.Name)
	}

	dropped := old
	dropped.Mechanisms = slices.DeleteFunc(slices.Clone(old.Mechanisms), func(mechanism string) bool {
		return slices.Contains(want.Mechanisms, mechanism)
	})

	run := func(ctx context.Context) error {
		// The file comes first, so that no user has a password that nobody knows.
		if want.Password == "" {
			want.Password = rand.Text()
			if err := savePassword(want.SaveTo, want.Password); err != nil {
				return failure.Input(err, "could not save the password of user %s", want.Name)
			}
		}

		if err := users.SetPassword(ctx, p.Client, want.User, want.Password); err != nil {
			return err
		}
		return users.DeletePasswords(ctx, p.Client, dropped)
	}

	if want.Name == p.self {
		p.ownLogin = func() { p.add(change, run) }
		return
	}
	p.add(change, run)
}

func savePassword(path, password string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}

	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}

	_, err = file.WriteString(password)
	return cmp.Or(err, file.Sync(), file.Close())
}
