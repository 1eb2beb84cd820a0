package app

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/foundation/text"
)

const (
	// confirmFlag is the flag that only commands with HarmFlags or LossFlags have.
	confirmFlag = "confirm"
	// mayLose is the annotation of commands with LossFlags.
	mayLose = "may lose"

	needsConfirmation = "deleting needs confirmation"
)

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

// LossFlags is HarmFlags for a command that changes settings, and loses records only with some of them.
func LossFlags(c *cobra.Command) *Harm {
	h := HarmFlags(c)
	c.Annotations[mayLose] = "yes"
	c.Flags().Lookup(confirmFlag).Usage = "confirm a loss of records by name (repeatable)"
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
	refused := &failure.Error{
		Code: failure.CodeRefused, What: "nothing was deleted", Why: needsConfirmation, Try: "--confirm " + name + ", or -y",
	}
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

// AskToChange is AskAll for a change of settings that loses records, after the warnings that say which.
func (h *Harm) AskToChange(a *App, names ...string) error {
	f := h.AskAll(a, names, "make the change")
	if f == nil {
		return nil
	}

	f.What = "nothing was changed"
	if f.Why == needsConfirmation {
		f.Why = "a change that loses records or their order needs confirmation"
	}
	return f
}

// selectors are the flags with which commands that have no HarmFlags narrow what they change.
var selectors = []string{"topic", "topics", "from", "user", "client-id", "ip"}

// CheckSelection refuses an empty value for a flag that narrows what a command changes or destroys. An unset variable in
// a script gives such a value, and the command would treat it as no flag at all, which selects everything.
func CheckSelection(c *cobra.Command, _ []string) (err error) {
	c.LocalFlags().VisitAll(func(f *pflag.Flag) {
		isSelector := Destroys(c) || Changes(c) && slices.Contains(selectors, f.Name)
		if err == nil && f.Changed && isSelector && isEmpty(f.Value) {
			err = Usage(c, "--%s is empty; give it a value, or leave it out", f.Name)
		}
	})
	return err
}

func isEmpty(v pflag.Value) bool {
	values := []string{v.String()}
	if list, ok := v.(pflag.SliceValue); ok {
		values = list.GetSlice()
	}

	return strings.TrimSpace(strings.Join(values, "")) == ""
}
