package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/mirrors"
)

// reportInterval is the least time between two lines about a wait, if standard error is not a terminal.
const reportInterval = 5 * time.Second

// step is a mirrors.Step with the words of its command.
type step struct {
	mirrors.Step
	// noun names it, did comes before the topics that have taken it, and none says that there are none.
	noun, did, none string
	// warning comes before the confirmation. A step without one needs none.
	warning string
	// undo is the flag that takes it back, and after is said once it is done. Both may be empty.
	undo, after string
	// plain says that it is a failover without a standby's cut.
	plain bool
}

// stepRun is one run of a command that takes a step.
type stepRun struct {
	step
	app   *app.App
	c     *cobra.Command
	form  *app.Form
	dry   bool
	harm  *app.Harm // nil if the step needs no confirmation
	store *mirrors.Store

	mirror string
	names  []string // the topics on the command line

	progress   *app.Progress
	reported   string // what it has last said that it waits for
	reportedAt time.Time
	toldNotes  []mirrors.Note // about the way back
}

// attachStep makes a command take the step that choose returns once the flags are parsed.
func attachStep(a *app.App, c *cobra.Command, choose func() step) *cobra.Command {
	c.Args = app.AtLeast("NAME")
	c.ValidArgsFunction = completeNameAndTopics(a)
	form := app.OutputFlag(c)

	var harm *app.Harm
	var dry *bool
	if warning := choose().warning; warning == "" {
		dry = app.DryRunFlag(c)
	} else {
		harm = app.HarmFlags(c)
		harm.Warning = warning
		dry = harm.DryRun
		_ = c.RegisterFlagCompletionFunc("confirm", completeNames(a))
	}

	c.RunE = func(c *cobra.Command, args []string) error {
		r := &stepRun{step: choose(), app: a, c: c, form: form, dry: *dry, harm: harm, mirror: args[0], names: args[1:]}
		return runLong(a, c, r.run)
	}
	return c
}

func (r *stepRun) run(ctx context.Context, store *mirrors.Store) error {
	r.store = store
	r.reportedAt = r.app.Time()

	topics, err := r.selectTopics(ctx)
	if err != nil {
		return err
	}
	if len(topics) == 0 {
		return app.PrintFound(r.app, r.form, topicList(nil), nil, r.none)
	}

	if r.Verb == mirrors.Promote.Verb {
		if err := r.announcePromotion(ctx, topics); err != nil {
			return err
		}
	}

	if r.dry || r.harm != nil {
		if err := r.announce(ctx, topics); err != nil || r.dry {
			return err
		}
		if err := confirm(r.app, r.c, r.harm, r.mirror, r.Verb+" its topics"); err != nil {
			return err
		}
		r.names = topics // no others than the user has confirmed
	}

	topics, err = store.Begin(ctx, r.mirror, r.Step, r.names)
	switch {
	case err != nil && ctx.Err() != nil:
		return r.interrupted(ctx, "the "+r.noun+" may have begun, and if so it continues", "", r.undo)
	case err != nil:
		return err
	}
	return r.finish(ctx, topics)
}

func (r *stepRun) selectTopics(ctx context.Context) ([]string, error) {
	if r.Verb == mirrors.Promote.Verb {
		r.progress = r.app.Progress("", 0)
		err := r.store.AwaitTopics(ctx, r.mirror, r.names, func(reason string) {
			r.report(strings.TrimSuffix("waiting for mirror "+r.mirror+" to find its topics: "+reason, ": "))
		})
		r.progress.Done()

		if err != nil && ctx.Err() != nil {
			return nil, r.interrupted(ctx, "mirror "+r.mirror+" has not found its topics yet", "nothing was changed", "")
		}
		if err != nil {
			return nil, err
		}
	}

	return r.store.Select(ctx, r.mirror, r.Step, r.names)
}

// announcePromotion names the topics that a promotion hands back to the source, because the same command has moved them here. It
// also warns of delayed records that the old cluster would still deliver.
func (r *stepRun) announcePromotion(ctx context.Context, topics []string) error {
	d, err := r.store.Describe(ctx, r.mirror)
	if err != nil {
		return err
	}

	var reversed []string
	for _, t := range d.Topics {
		if t.Reversed && slices.Contains(topics, t.Name) {
			reversed = append(reversed, t.Name)
		}
	}

	if len(reversed) > 0 {
		r.app.Say("this is the way back to %s, where producers must then write %s", d.Source, nameTopics(reversed))
		r.warnOfWayBack(d)
	}

	r.app.Warn(d.PromotionWarnings(topics)...)
	return nil
}

func isReversed(t mirrors.TopicDescription) bool { return t.Reversed }

// warnOfWayBack says what the source lacks, unless it has said that already.
func (r *stepRun) warnOfWayBack(d *mirrors.Description) {
	for _, n := range d.Notes {
		if n.Kind == mirrors.KindWayBack && !slices.Contains(r.toldNotes, n) {
			r.toldNotes = append(r.toldNotes, n)
			r.app.Warn(n.What + "; " + n.Try)
		}
	}
}

// announce says which topics the step would change, and what a failover would lose. A dry run also prints them.
func (r *stepRun) announce(ctx context.Context, topics []string) error {
	d, err := r.store.Describe(ctx, r.mirror)
	if err != nil {
		return err
	}

	// Only the verdict for the whole mirror has the topics without a copy.
	verdict := d.Failover
	if err := d.Narrow(topics); err != nil {
		return err
	}
	if len(r.names) > 0 {
		verdict = d.Failover
	}

	r.app.Say("%s %s %s", app.Verb(r.dry, "will", "would"), r.Verb, nameTopics(topics))
	if r.Verb == mirrors.Failover.Verb && verdict != nil {
		r.announceFailover(d, verdict)
	}
	if r.dry {
		return r.print(d.Topics)
	}

	for _, t := range d.Topics {
		if loss := r.loss(t); loss != "" {
			r.app.Say("topic %s: %s", t.Name, loss)
		}
	}
	return nil
}

// announceFailover gives the verdict, and says what is special about a standby.
func (r *stepRun) announceFailover(d *mirrors.Description, verdict *mirrors.Verdict) {
	age := time.Duration(client.Deref(verdict.CutSeconds)) * time.Second
	if r.plain && verdict.CutSeconds != nil {
		r.app.Warn(fmt.Sprintf("--plain ignores the cut of %s ago, so exactly-once jobs may count twice", humanize.Duration(age)))
	} else {
		r.app.Say("%s", verdict.Summary)
	}

	if age > mirrors.OldCut && !r.plain {
		r.app.Warn(fmt.Sprintf("the cut is old, so all that transactions have written in the last %s moves to side topics; "+
			"--plain keeps it, but exactly-once jobs may then count twice", humanize.Duration(age)))
	}
	if d.Standby {
		r.app.Say("the source's topics become read-only as soon as the mirror reaches them")
	}
}

// loss says what a topic loses by the step, unless the warning says it all.
func (r *stepRun) loss(t mirrors.TopicDescription) string {
	switch {
	case r.Verb == mirrors.Resync.Verb && (t.Reversed != (t.State == string(mirrors.Reversing))):
		return "its copy is in the other cluster; if that is Apache Kafka, you have to delete it there first"
	case r.Verb != mirrors.Failover.Verb:
	case t.Offsets == nil:
		return "it is not known how much is missing"
	case *t.Offsets > 0:
		return humanize.Count(*t.Offsets, "offset") + " not copied when the source was last seen"
	}
	return ""
}

// finish waits until the topics have taken the step, and prints them.
func (r *stepRun) finish(ctx context.Context, topics []string) error {
	r.progress = r.app.Progress("", 0)
	described, err := r.store.Await(ctx, r.mirror, r.Step, topics, r.reportTopics)
	r.progress.Done()

	f, isFailure := errors.AsType[*failure.Error](err)
	switch {
	case err != nil && ctx.Err() != nil:
		return r.interrupted(ctx, "the "+r.noun+" has not finished, and continues", r.waitOf(described), r.undo)
	case isFailure && f.Code == failure.CodeNotHere:
		f.Why = "the " + r.noun + " begins once it runs"
		return f
	case err != nil && len(described) < 2:
		return err
	case err != nil: // the other topics may be done
		return cmp.Or(r.print(described), err)
	}

	r.app.Say("%s %s", r.did, nameTopics(topics))
	if r.Verb == mirrors.Promote.Verb {
		r.warnAfterPromotion(ctx, slices.ContainsFunc(described, isReversed))
	}
	if r.after != "" {
		r.app.Say("%s", r.after)
	}
	return r.print(described)
}

// warnAfterPromotion says what the service has found while the promotion went on. back is true on the way back.
func (r *stepRun) warnAfterPromotion(ctx context.Context, back bool) {
	d, err := r.store.Describe(ctx, r.mirror)
	if err != nil { // the promotion has succeeded all the same
		return
	}
	if back {
		r.warnOfWayBack(d)
	}
	if len(r.names) > 0 {
		return
	}

	// The command took all topics of its direction, so any that it could take now have joined the mirror since.
	selectable, _ := r.store.Select(ctx, r.mirror, r.Step, nil)
	var late []string
	for _, t := range d.Topics {
		if t.Reversed == back && slices.Contains(selectable, t.Name) {
			late = append(late, t.Name)
		}
	}

	if len(late) > 0 {
		r.app.Warn(fmt.Sprintf("found during the promotion, and still read-only: %s; run klamm mirror promote %s %s",
			nameTopics(late), r.mirror, strings.Join(late, " ")))
	}
}

func (r *stepRun) print(topics []mirrors.TopicDescription) error {
	err := app.PrintList(r.app, r.form, topicList(topics))
	if r.form.Human() {
		printAborted(r.app.Out, topics)
		printSetAside(r.app.Out, topics)
	}
	return err
}

// interrupted returns the failure for a wait that --timeout or the user has ended.
func (r *stepRun) interrupted(ctx context.Context, what, why, undo string) error {
	f := &failure.Error{Code: failure.CodeStopped, What: what, Why: why, Try: "the same command to wait again"}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		f.Code = failure.CodeTimeout
	}
	if undo != "" {
		f.Try += ", or add " + undo + " to take it back"
	}
	return f
}

func (r *stepRun) reportTopics(topics []mirrors.TopicDescription) {
	if wait := r.waitOf(topics); wait != "" {
		r.report(wait)
	}
}

// waitOf says what the topics wait for that have not taken the step yet. It is empty if there are none.
func (r *stepRun) waitOf(topics []mirrors.TopicDescription) string {
	pending := slices.DeleteFunc(slices.Clone(topics), r.Taken)
	if len(pending) == 0 {
		return ""
	}

	first := pending[max(0, slices.IndexFunc(pending, func(t mirrors.TopicDescription) bool { return t.Reason != "" }))]
	text := "waiting for topic " + first.Name
	if len(pending) > 1 {
		text += fmt.Sprintf(" and %d more", len(pending)-1)
	}
	if first.Reason != "" {
		text += ": " + first.Reason
	}
	return text
}

// report shows what the command waits for: in place on a terminal, and otherwise in a line now and then.
func (r *stepRun) report(text string) {
	switch now := r.app.Time(); {
	case r.app.Talking():
		r.progress.Show(fit(text, app.TerminalWidth(r.app.Err)))
	case text != r.reported && now.Sub(r.reportedAt) >= reportInterval:
		r.reported, r.reportedAt = text, now
		r.app.Say("%s", text)
	}
}

// fit shortens a text to one line of a terminal, whose width is 0 if it is not known. A longer one could not be redrawn.
func fit(text string, width int) string {
	if runes := []rune(text); width > 4 && len(runes) >= width {
		return string(runes[:width-4]) + "..."
	}
	return text
}
