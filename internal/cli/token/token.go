// Package token is klamm token, which manages delegation tokens (KIP-48).
package token

import (
	"context"
	"encoding/base64"
	"errors"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/security/auth"
)

// Noun returns klamm token.
func Noun(a *app.App) *cobra.Command {
	return app.Noun("token", "tokens", "Manage delegation tokens, with which programs authenticate as a user for some time", `  klamm token create
  klamm token list
  klamm token delete 4L6g3nShT-eMCtK--X86sw`,
		list(a), create(a), renew(a), remove(a))
}

// row is a token in the output.
type row struct {
	ID       string    `json:"id"`
	Owner    string    `json:"owner"`
	Renewers []string  `json:"renewers"`
	Expires  time.Time `json:"expires"`
	Latest   time.Time `json:"latest"` // until when it can be renewed
	Password string    `json:"password,omitempty"`

	hmac []byte
}

// columns returns the columns of a list of tokens. The password is only printed for a new one.
func columns() []app.Column[row] {
	return []app.Column[row]{
		{Name: "id"}, {Name: "owner"}, {Name: "expires", Text: func(r row) string { return r.Expires.Format(time.RFC3339) }},
		{Name: "latest", Text: func(r row) string { return r.Latest.Format(time.RFC3339) }},
		{Name: "renewers", Wide: true, Text: func(r row) string { return humanize.OrDash(strings.Join(r.Renewers, ",")) }},
	}
}

// refusal returns the failure for an error of the APIs about tokens.
func refusal(err error, format string, args ...any) error {
	f := failure.Wrap(err, format, args...)
	switch {
	case errors.Is(err, kerr.DelegationTokenRequestNotAllowed):
		f.Code, f.Try = failure.CodeAuth, "log in as a user first: -X security.protocol=SASL_SSL -X sasl.mechanism=... or a profile"
	case errors.Is(err, kerr.DelegationTokenAuthDisabled):
		f.Code, f.Try = failure.CodeNotHere, "delegation.token.secret.key=... in the configuration file of all nodes"
	}
	return f
}

// tokens returns those that the user may see.
func tokens(ctx context.Context, cl *client.Client) (rows []row, err error) {
	a, err := client.Checked(kmsg.NewPtrDescribeDelegationTokenRequest().RequestWith(ctx, cl))
	if err != nil {
		return nil, refusal(err, "could not list the tokens")
	}
	for _, t := range a.TokenDetails {
		r := row{ID: t.TokenID, Owner: t.PrincipalType + ":" + t.PrincipalName, Renewers: []string{}, Expires: time.UnixMilli(t.ExpiryTimestamp).UTC(), Latest: time.UnixMilli(t.MaxTimestamp).UTC(), hmac: t.HMAC}
		for _, who := range t.Renewers {
			r.Renewers = append(r.Renewers, who.PrincipalType+":"+who.PrincipalName)
		}
		rows = append(rows, r)
	}
	return rows, nil
}

// find returns the token with that id.
func find(ctx context.Context, cl *client.Client, id string) (*row, error) {
	rows, err := tokens(ctx, cl)
	if err != nil {
		return nil, err
	}
	var ids []string
	for i := range rows {
		if rows[i].ID == id {
			return &rows[i], nil
		}
		ids = append(ids, rows[i].ID)
	}
	return nil, failure.Missing("token", id, "klamm token list", ids)
}

// complete completes the ids of tokens.
func complete(a *app.App) app.Completion {
	return func(c *cobra.Command, args []string, begun string) (ids []string, _ cobra.ShellCompDirective) {
		_ = a.Run(c, func(ctx context.Context, cl *client.Client) error {
			rows, err := tokens(ctx, cl)
			for _, r := range rows {
				if strings.HasPrefix(r.ID, begun) {
					ids = append(ids, r.ID)
				}
			}
			return err
		})
		return ids, cobra.ShellCompDirectiveNoFileComp
	}
}

// list returns klamm token list.
func list(a *app.App) *cobra.Command {
	c := &cobra.Command{Use: "list", Short: "List the tokens that you own, may renew or may describe", Args: app.Exactly(), Example: "  klamm token list\n  klamm token list -o json"}
	form := app.OutputFlag(c)
	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, _ []string) error {
		rows, err := tokens(ctx, cl)
		if err != nil {
			return err
		}
		return app.PrintFound(a, form, app.List[row]{Items: rows, ID: func(r row) string { return r.ID }, Columns: columns()}, nil, "no tokens; create one with klamm token create")
	})
	return c
}

// create returns klamm token create.
func create(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "create", Short: "Create a token for yourself, or for another user", Args: app.Exactly(),
		Long:    "Create a token for yourself, or for another user. A program authenticates with SCRAM, with the id as its\nuser name, the password, and tokenauth=true.",
		Example: "  klamm token create\n  klamm token create --lifetime 12h --renewer scheduler\n  klamm token create -o json >job.token",
	}
	f := c.Flags()
	owner := f.String("owner", "", "user who the token is for (default: you)")
	renewers := f.StringArray("renewer", nil, "user who may renew the token besides its owner (repeatable)")
	lifetime := f.String("lifetime", "", "time until which it can be renewed, such as 12h (default: that of the brokers)")
	form := app.OutputFlag(c)
	dry := app.DryRunFlag(c)
	c.RunE = func(c *cobra.Command, _ []string) error {
		q := kmsg.NewPtrCreateDelegationTokenRequest()
		if q.MaxLifetimeMillis = -1; *lifetime != "" {
			d, err := humanize.ParseDuration(*lifetime)
			if err != nil || d <= 0 {
				return app.Usage(c, "--lifetime %s is not a duration such as 12h", *lifetime)
			}
			q.MaxLifetimeMillis = d.Milliseconds()
		}
		if user := "User"; *owner != "" {
			if err := auth.CheckUser(*owner); err != nil {
				return app.Usage(c, "--owner: %v", err)
			}
			q.OwnerPrincipalType, q.OwnerPrincipalName = &user, owner
		}
		for _, name := range *renewers {
			if err := auth.CheckUser(name); err != nil {
				return app.Usage(c, "--renewer: %v", err)
			}
			q.Renewers = append(q.Renewers, kmsg.CreateDelegationTokenRequestRenewer{PrincipalType: "User", PrincipalName: name})
		}
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			if *dry {
				_, err := tokens(ctx, cl)
				if err == nil {
					a.Say("would create a token")
				}
				return err
			}
			t, err := client.Checked(q.RequestWith(ctx, cl))
			if err != nil {
				return refusal(err, "could not create a token")
			}
			r := row{ID: t.TokenID, Owner: t.PrincipalType + ":" + t.PrincipalName, Renewers: []string{}, Expires: time.UnixMilli(t.ExpiryTimestamp).UTC(), Latest: time.UnixMilli(t.MaxTimestamp).UTC(), Password: base64.StdEncoding.EncodeToString(t.HMAC)}
			for _, name := range *renewers {
				r.Renewers = append(r.Renewers, "User:"+name)
			}
			return app.PrintList(a, form, app.List[row]{Items: []row{r}, ID: func(r row) string { return r.ID }, Columns: append(columns(), app.Column[row]{Name: "password"})})
		})
	}
	return c
}

// renew returns klamm token renew.
func renew(a *app.App) *cobra.Command {
	c := &cobra.Command{Use: "renew TOKEN", Short: "Let a token be valid for longer", Args: app.Exactly("TOKEN"), ValidArgsFunction: app.CompleteOnce(complete(a)), Example: "  klamm token renew 4L6g3nShT-eMCtK--X86sw"}
	dry := app.DryRunFlag(c)
	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, args []string) error {
		r, err := find(ctx, cl, args[0])
		if err != nil {
			return err
		}
		if *dry {
			a.Say("would renew token %s, which is valid until %s", r.ID, r.Expires.Format(time.RFC3339))
			return nil
		}
		q := kmsg.NewPtrRenewDelegationTokenRequest()
		q.HMAC, q.RenewTimeMillis = r.hmac, -1
		t, err := client.Checked(q.RequestWith(ctx, cl))
		if err != nil {
			return refusal(err, "could not renew token %s", r.ID)
		}
		a.Say("token %s is valid until %s", r.ID, time.UnixMilli(t.ExpiryTimestamp).UTC().Format(time.RFC3339))
		return nil
	})
	return c
}

// remove returns klamm token delete.
func remove(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "delete TOKEN", Short: "End a token, and close the connections that use it",
		Args: app.Exactly("TOKEN"), ValidArgsFunction: app.CompleteOnce(complete(a)),
		Example: "  klamm token delete 4L6g3nShT-eMCtK--X86sw      # asks for confirmation\n  klamm token delete 4L6g3nShT-eMCtK--X86sw -y\n  klamm token delete 4L6g3nShT-eMCtK--X86sw --dry-run",
	}
	harm := app.HarmFlags(c)
	_ = c.RegisterFlagCompletionFunc("confirm", complete(a))
	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, args []string) error {
		r, err := find(ctx, cl, args[0])
		if err != nil {
			return err
		}
		a.Say("%s end token %s of %s", harm.Will(), r.ID, r.Owner)
		if *harm.DryRun {
			return nil
		}
		if err := harm.Ask(a, r.ID, "end this token"); err != nil {
			return err
		}
		q := kmsg.NewPtrExpireDelegationTokenRequest()
		q.HMAC, q.ExpiryPeriodMillis = r.hmac, -1
		if _, err := client.Checked(q.RequestWith(ctx, cl)); err != nil {
			return refusal(err, "could not end token %s", r.ID)
		}
		a.Say("ended token %s", r.ID)
		return nil
	})
	return c
}
