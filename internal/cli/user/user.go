// Package user is klamm user, which manages the users who log in with SCRAM.
package user

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/users"
	"github.com/klamm/klamm/internal/security/scram"
)

// Noun returns klamm user.
func Noun(a *app.App) *cobra.Command {
	return app.Noun("user", "users", "Manage users and their passwords", `  klamm user add alice
  klamm user list
  klamm user delete alice`,
		list(a), add(a), passwd(a), remove(a))
}

// complete completes the names of users.
func complete(a *app.App) app.Completion {
	return a.Complete(func(ctx context.Context, cl *client.Client) []string {
		rows, _ := users.List(ctx, cl) // what is missing is not completed
		return rows.Names()
	})
}

// list returns klamm user list.
func list(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "list", Short: "List users and their authentication mechanisms", Args: app.Exactly(),
		Long:    "List users and their authentication mechanisms. Users in a node's configuration file are not\namong them.",
		Example: "  klamm user list\n  klamm user list -o json",
	}
	form := app.OutputFlag(c)
	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, _ []string) error {
		rows, err := users.List(ctx, cl)
		if err != nil {
			return err
		}
		return app.PrintFound(a, form, app.List[users.User]{
			Items: rows,
			ID:    func(r users.User) string { return r.Name },
			Columns: []app.Column[users.User]{
				{Name: "user"},
				{Name: "mechanisms", Text: func(r users.User) string { return strings.Join(r.Mechanisms, ",") }},
				{Name: "iterations", Wide: true},
			},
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
		Long:    "Create a user, who can authenticate with SCRAM-SHA-256 and SCRAM-SHA-512. The brokers keep only salted\nkeys of the password. It is never an argument, because others could see it in the list of processes.",
		Example: "  klamm user add alice                              # asks for the password\n  klamm user add alice --password file:alice.txt\n  klamm user add alice --password env:ALICE_PASSWORD",
	}
	s := flags(c)
	mechanisms := c.Flags().StringSlice("mechanism", []string{scram.SHA256.String(), scram.SHA512.String()}, "mechanism with which the user can authenticate (repeatable)")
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
			rows, err := users.List(ctx, cl)
			if err != nil {
				return err
			}
			if err := rows.CheckNew(args[0]); err != nil {
				return err
			}
			if *s.dry {
				a.Say("would create user %s for %s", args[0], strings.Join(*mechanisms, " and "))
				return nil
			}
			password, err := a.NewPassword(s.password, args[0])
			if err != nil {
				return err
			}
			u := users.User{Name: args[0], Mechanisms: *mechanisms, Iterations: s.iterations}
			if err := users.SetPassword(ctx, cl, u, password); err != nil {
				return err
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
			rows, err := users.List(ctx, cl)
			if err != nil {
				return err
			}
			r, f := rows.Find(args[0])
			if f != nil {
				return f
			}
			if *s.dry {
				a.Say("would change the password of user %s for %s", r.Name, strings.Join(r.Mechanisms, " and "))
				return nil
			}
			password, err := a.NewPassword(s.password, args[0])
			if err != nil {
				return err
			}
			r.Iterations = s.iterations
			if err := users.SetPassword(ctx, cl, r, password); err != nil {
				return err
			}
			a.Say("changed the password of user %s", r.Name)
			return nil
		})
	}
	return c
}

// remove returns klamm user delete.
func remove(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "delete USER...", Short: "Delete users with their ACLs and quotas", Args: app.AtLeast("USER"),
		ValidArgsFunction: complete(a),
		Long: "Delete users with their ACLs and quotas. Klamm's brokers also close their connections and end their\n" +
			"delegation tokens. Persistent queries and views that run with their rights stop.",
		Example: "  klamm user delete alice                   # asks for confirmation\n  klamm user delete alice bob -y\n  klamm user delete alice --dry-run",
	}
	harm := app.HarmFlags(c)
	keepACLs := c.Flags().Bool("keep-acls", false, "keep the ACLs and quotas, for a user who now logs in another way")
	_ = c.RegisterFlagCompletionFunc("confirm", complete(a))
	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, args []string) error {
		rows, err := users.List(ctx, cl)
		if err != nil {
			return err
		}

		var fails []*failure.Error
		var doomed []users.Deletion
		for _, name := range args {
			u, missing := rows.Find(name)
			if missing != nil {
				fails = append(fails, missing)
				continue
			}

			d := users.Deletion{User: u}
			if !*keepACLs {
				if d, err = users.PlanDeletion(ctx, cl, u); err != nil {
					fails = append(fails, failure.From(err))
					continue
				}
			}
			doomed = append(doomed, d)
			a.Say("%s delete %s", harm.Will(), d.Extent("user "+d.Name))
			if d.QuotasHidden {
				a.Warn("any quotas of user " + d.Name + " stay, because you may not list them")
			}
		}
		if *harm.DryRun || len(doomed) == 0 {
			return app.Partly(a, len(doomed), fails)
		}
		doomedNames := client.Map(doomed, func(d users.Deletion) string { return d.Name })
		if f := harm.AskAll(a, doomedNames, "delete this user"); f != nil {
			return f
		}

		done := 0
		for _, d := range doomed {
			if err := d.Delete(ctx, cl); err != nil {
				fails = append(fails, failure.From(err))
				continue
			}
			done++
			a.Say("deleted %s", d.Extent("user "+d.Name))
		}
		return app.Partly(a, done, fails)
	})
	return c
}
