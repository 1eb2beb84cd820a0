// Package user is klamm user, which manages the users who log in with SCRAM.
package user

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/security/scram"
)

// Noun returns klamm user.
func Noun(a *app.App) *cobra.Command {
	return app.Noun("user", "users", "Manage users and their passwords", `  klamm user add alice
  klamm user list
  klamm user delete alice`,
		list(a), add(a), passwd(a), remove(a))
}

// row is a user in the output.
type row struct {
	User       string   `json:"user"`
	Mechanisms []string `json:"mechanisms"`
	Iterations int32    `json:"iterations"`
}

// users returns those who have passwords, sorted.
func users(ctx context.Context, cl *client.Client) (rows []row, err error) {
	all, err := cl.Admin.DescribeUserSCRAMs(ctx)
	if err != nil {
		return nil, failure.Wrap(err, "could not list the users")
	}
	for _, u := range all.Sorted() {
		r := row{User: u.User}
		for _, i := range u.CredInfos {
			r.Mechanisms = append(r.Mechanisms, i.Mechanism.String())
			r.Iterations = max(r.Iterations, i.Iterations)
		}
		slices.Sort(r.Mechanisms) // Kafka has them in any order
		rows = append(rows, r)
	}
	return rows, nil
}

// names returns the names of some users.
func names(rows []row) []string {
	return client.Map(rows, func(r row) string { return r.User })
}

// find returns the user of that name, or nil.
func find(rows []row, name string) *row {
	for i := range rows {
		if rows[i].User == name {
			return &rows[i]
		}
	}
	return nil
}

// complete completes the names of users.
func complete(a *app.App) app.Completion {
	return a.Complete(func(ctx context.Context, cl *client.Client) []string {
		rows, _ := users(ctx, cl) // what is missing is not completed
		return names(rows)
	})
}

// list returns klamm user list.
func list(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "list", Short: "List users and the mechanisms with which they log in", Args: app.Exactly(),
		Long:    "List users and the mechanisms with which they log in. Users in a node's configuration file are not\namong them.",
		Example: "  klamm user list\n  klamm user list -o json",
	}
	form := app.OutputFlag(c)
	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, _ []string) error {
		rows, err := users(ctx, cl)
		if err != nil {
			return err
		}
		return app.PrintFound(a, form, app.List[row]{
			Items:   rows,
			ID:      func(r row) string { return r.User },
			Columns: []app.Column[row]{{Name: "user"}, {Name: "mechanisms", Text: func(r row) string { return strings.Join(r.Mechanisms, ",") }}, {Name: "iterations", Wide: true}},
		}, nil, "no users yet; create one with klamm user add NAME")
	})
	return c
}

// settings are the flags of commands that set a password.
type settings struct {
	password   string
	iterations int32
	dry        *bool
}

func flags(c *cobra.Command) *settings {
	s := &settings{dry: app.DryRunFlag(c)}
	f := c.Flags()
	f.StringVar(&s.password, "password", "", "where the password is: file:PATH, env:NAME or cmd:COMMAND (default: ask for it)")
	f.Int32Var(&s.iterations, "iterations", scram.LeastIterations, fmt.Sprintf("how much work it is to check a guess, from %d to %d", scram.LeastIterations, scram.MostIterations))
	return s
}

// set gives a user a password for some mechanisms.
func (s *settings) set(ctx context.Context, cl *client.Client, name, password string, mechanisms []string) *failure.Error {
	for _, text := range mechanisms {
		m, ok := scram.Parse(text)
		if !ok {
			continue
		}
		salt := scram.NewSalt()
		salted, err := m.Salted(password, salt, int(s.iterations))
		if err == nil {
			var done kadm.AlteredUserSCRAMs
			done, err = cl.Admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: name, Mechanism: kadm.ScramMechanism(m), Iterations: s.iterations, Salt: salt, SaltedPassword: salted}})
			err = cmp.Or(failure.WithMessage(done[name].Err, done[name].ErrMessage), err)
		}
		if err != nil {
			return failure.Refusal(err, failure.Message(err), "could not set the password of user %s for %s", name, m)
		}
	}
	return nil
}

// check refuses an impossible number of iterations.
func (s *settings) check(c *cobra.Command) error {
	if s.iterations < scram.LeastIterations || s.iterations > scram.MostIterations {
		return app.Usage(c, "--iterations %d is not from %d to %d", s.iterations, scram.LeastIterations, scram.MostIterations)
	}
	return nil
}

// add returns klamm user add.
func add(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "add USER", Short: "Create a user with a password", Args: app.Exactly("USER"), ValidArgsFunction: cobra.NoFileCompletions,
		Long:    "Create a user, who can log in with SCRAM-SHA-256 and SCRAM-SHA-512. The brokers keep only salted keys\nof the password. It is never an argument, because others could see it in the list of processes.",
		Example: "  klamm user add alice                              # asks for the password\n  klamm user add alice --password file:alice.txt\n  klamm user add alice --password env:ALICE_PASSWORD",
	}
	s := flags(c)
	mechanisms := c.Flags().StringSlice("mechanism", []string{scram.SHA256.String(), scram.SHA512.String()}, "mechanism with which the user can log in (repeatable)")
	_ = c.RegisterFlagCompletionFunc("mechanism", cobra.FixedCompletions([]string{scram.SHA256.String(), scram.SHA512.String()}, cobra.ShellCompDirectiveNoFileComp))
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := s.check(c); err != nil {
			return err
		}
		for _, text := range *mechanisms {
			if _, ok := scram.Parse(text); !ok {
				return app.Usage(c, "--mechanism %s is not %s or %s", text, scram.SHA256, scram.SHA512)
			}
		}
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			rows, err := users(ctx, cl)
			switch {
			case err != nil:
				return err
			case find(rows, args[0]) != nil:
				return &failure.Error{Code: failure.CodeExists, What: fmt.Sprintf("user %s exists already", args[0]), Try: "klamm user passwd " + humanize.Quote(args[0])}
			case *s.dry:
				a.Say("would create user %s for %s", args[0], strings.Join(*mechanisms, " and "))
				return nil
			}
			password, err := a.NewPassword(s.password, args[0])
			if err != nil {
				return err
			}
			if f := s.set(ctx, cl, args[0], password, *mechanisms); f != nil {
				return f
			}
			a.Say("created user %s", args[0])
			return nil
		})
	}
	return c
}

// passwd returns klamm user passwd.
func passwd(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "passwd USER", Short: "Change the password of a user", Args: app.Exactly("USER"), ValidArgsFunction: app.CompleteOnce(complete(a)),
		Long:    "Change the password of a user, for all mechanisms that the user has. Connections that are open stay open.",
		Example: "  klamm user passwd alice                              # asks for the new password\n  klamm user passwd alice --password file:alice.txt",
	}
	s := flags(c)
	c.RunE = func(c *cobra.Command, args []string) error {
		if err := s.check(c); err != nil {
			return err
		}
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			rows, err := users(ctx, cl)
			if err != nil {
				return err
			}
			r := find(rows, args[0])
			if r == nil {
				return failure.Missing("user", args[0], "klamm user list", names(rows))
			}
			if *s.dry {
				a.Say("would change the password of user %s for %s", r.User, strings.Join(r.Mechanisms, " and "))
				return nil
			}
			password, err := a.NewPassword(s.password, args[0])
			if err != nil {
				return err
			}
			if f := s.set(ctx, cl, r.User, password, r.Mechanisms); f != nil {
				return f
			}
			a.Say("changed the password of user %s", r.User)
			return nil
		})
	}
	return c
}

// remove returns klamm user delete.
func remove(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "delete USER...", Short: "Delete users, who can then no longer log in", Args: app.AtLeast("USER"), ValidArgsFunction: complete(a),
		Long:    "Delete users, who can then no longer log in. Connections that are open stay open.",
		Example: "  klamm user delete alice                   # asks for confirmation\n  klamm user delete alice bob -y\n  klamm user delete alice --dry-run",
	}
	harm := app.HarmFlags(c)
	_ = c.RegisterFlagCompletionFunc("confirm", complete(a))
	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, args []string) error {
		rows, err := users(ctx, cl)
		if err != nil {
			return err
		}
		var fails []*failure.Error
		var doomed []string
		for _, name := range args {
			if find(rows, name) == nil {
				fails = append(fails, failure.Missing("user", name, "klamm user list", names(rows)))
				continue
			}
			doomed = append(doomed, name)
			a.Say("%s delete user %s", harm.Will(), name)
		}
		if *harm.DryRun || len(doomed) == 0 {
			return app.Partly(a, len(doomed), fails)
		}
		if f := harm.AskAll(a, doomed, "delete this user"); f != nil {
			return f
		}
		done := 0
		for _, name := range doomed {
			if f := forget(ctx, cl, find(rows, name)); f != nil {
				fails = append(fails, f)
				continue
			}
			done++
			a.Say("deleted user %s", name)
		}
		return app.Partly(a, done, fails)
	})
	return c
}

// forget deletes all passwords of a user. A request may name a user only once.
func forget(ctx context.Context, cl *client.Client, r *row) *failure.Error {
	for _, text := range r.Mechanisms {
		m, _ := scram.Parse(text)
		done, err := cl.Admin.AlterUserSCRAMs(ctx, []kadm.DeleteSCRAM{{User: r.User, Mechanism: kadm.ScramMechanism(m)}}, nil)
		if err != nil {
			return failure.Wrap(err, "could not delete user %s", r.User)
		}
		if d := done[r.User]; d.Err != nil && !errors.Is(d.Err, kerr.ResourceNotFound) {
			return failure.Refusal(d.Err, d.ErrMessage, "could not delete user %s", r.User)
		}
	}
	return nil
}
