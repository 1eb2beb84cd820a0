package app

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/foundation/text"
)

// confirmFlag is the flag that only commands with HarmFlags have.
const confirmFlag = "confirm"

// Harm holds the flags of a command that destroys something.
type Harm struct {
	// DryRun is the value of --dry-run.
	DryRun *bool
	// Warning comes before the question; empty means that the deed cannot be undone.
	Warning string
	yes     bool
	confirm []string
}

// HarmFlags adds --dry-run, -y and --confirm to a command that destroys something.
func HarmFlags(c *cobra.Command) *Harm {
	h := &Harm{DryRun: DryRunFlag(c)}
	c.Flags().BoolVarP(&h.yes, "yes", "y", false, "skip confirmation")
	c.Flags().StringArrayVar(&h.confirm, confirmFlag, nil, "confirm deletion by name (repeatable)")
	return h
}

// Will returns will, or would with --dry-run.
func (h *Harm) Will() string { return Verb(*h.DryRun, "will", "would") }

// Ask asks for confirmation before name is destroyed: -y, --confirm, or the name typed at a terminal. deed completes
// "Type NAME to ...". A protected profile accepts only --confirm. Call Ask before anything is changed; its failure
// has exit code 4 and says that nothing was deleted.
func (h *Harm) Ask(a *App, name, deed string) error {
	if slices.Contains(h.confirm, name) {
		return nil
	}
	refused := &failure.Error{Code: failure.CodeRefused, What: "nothing was deleted", Why: "deleting needs confirmation", Try: "--confirm " + name + ", or -y"}
	if p := a.Protected(); p != "" {
		refused.Why, refused.Try = fmt.Sprintf("profile %s is protected, so you have to confirm the name", p), "--confirm "+name
		return refused
	}
	if h.yes {
		return nil
	}
	if !a.Interactive() {
		return refused
	}
	fmt.Fprintf(a.Err, "%s. Type %s to %s: ", cmp.Or(h.Warning, "This cannot be undone"), text.Visible(name), deed)
	if a.ReadAnswer() != name {
		refused.Why, refused.Try = "you typed another name", ""
		return refused
	}
	return nil
}

// AskAll is Ask for several names. Its failure advises how to confirm all of them.
func (h *Harm) AskAll(a *App, names []string, deed string) *failure.Error {
	for _, name := range names {
		if err := h.Ask(a, name, deed); err != nil {
			return ConfirmAll(err, client.Map(names, humanize.Quote))
		}
	}
	return nil
}

// ConfirmAll puts all names into the advice of a refusal by Ask, so that the next attempt succeeds.
func ConfirmAll(err error, names []string) *failure.Error {
	f := failure.From(err)
	if f.Code != failure.CodeRefused || f.Try == "" {
		return f
	}
	all := "--confirm " + strings.Join(names, " --confirm ")
	if strings.HasSuffix(f.Try, ", or -y") {
		all += ", or -y"
	}
	f.Try = all
	return f
}

// AskByName is Ask for a name that a pattern matched and nobody typed: -y is not enough, so each name must be
// confirmed or typed.
func (h *Harm) AskByName(a *App, name, deed string) error {
	byName := *h
	byName.yes = false
	err := byName.Ask(a, name, deed)
	var f *failure.Error
	if errors.As(err, &f) {
		f.Try = strings.TrimSuffix(f.Try, ", or -y")
		if h.yes && a.Protected() == "" && !a.Interactive() {
			f.Why = fmt.Sprintf("a pattern matched %s, so you have to confirm its name; -y is not enough", name)
		}
	}
	return err
}

// ConfirmChange asks at a terminal whether to change something, such as "topic orders", after a warning. A script is not asked,
// because it ran without a confirmation before the warning existed.
func (a *App) ConfirmChange(what string) error {
	if !a.Interactive() {
		return nil
	}

	fmt.Fprintf(a.Err, "Change %s? [y/N] ", text.Visible(what))
	if answer := strings.ToLower(a.ReadAnswer()); answer == "y" || answer == "yes" {
		return nil
	}
	return &failure.Error{Code: failure.CodeRefused, What: "nothing was changed", Why: "you did not confirm the change"}
}
