package group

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
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
)

// carryOut prints plans and, if apply is set, carries them out. A group with members is refused.
func (c *cluster) carryOut(ctx context.Context, a *app.App, cmd *cobra.Command, form *app.Form, plans []plan, apply bool) error {
	var moves []move
	var fails []*failure.Error
	busy := map[string]*failure.Error{}
	for _, p := range plans {
		if p.near != nil {
			hint := ""
			if s, _, ok := strings.Cut(p.near.Try, "? "); ok {
				hint = " (" + s + "?)"
			}
			creation := "--apply creates it"
			if apply {
				creation = "it will be created"
			}
			a.Say("warning: group %s does not exist yet%s; %s", p.Group, hint, creation)
		}
		moves = append(moves, p.moves...)
		if len(p.Members) > 0 {
			busy[p.Group] = p.busy("moved")
		}
	}
	if err := printMoves(a, form, moves); err != nil {
		return err
	}
	done := 0
	for _, p := range plans {
		changed := p.changed()
		f := busy[p.Group]
		if !apply || f == nil {
			a.Say("%s", p.summary(changed, apply))
		}
		switch {
		case len(changed) == 0:
			done++
		case !apply && f != nil:
			a.Say("group %s cannot be moved now, because %s", p.Group, f.Why)
		case !apply:
		case f != nil:
			fails = append(fails, f)
		default:
			moved, more := c.move(ctx, p, changed)
			fails = append(fails, more...)
			if len(moved) > 0 {
				done++
				a.Say("moved group %s: %s", p.Group, humanize.Count(len(moved), "partition"))
				for _, line := range reversing(a, cmd, p, moved) {
					a.Say("to undo: %s", line)
				}
			}
		}
	}
	if !apply {
		a.Say("nothing was changed; --apply carries out this plan")
		return nil
	}
	return app.Partly(a, done, fails)
}

// printMoves prints a row for each partition.
func printMoves(a *app.App, form *app.Form, moves []move) error {
	several := slices.ContainsFunc(moves, func(m move) bool { return m.Group != moves[0].Group })
	return app.PrintList(a, form, app.List[move]{Items: moves, ID: func(m move) string { return m.key().String() }, Columns: []app.Column[move]{
		{Name: "group", Wide: !several}, {Name: "topic"}, {Name: "partition"}, {Name: "from_offset"}, {Name: "to_offset"}, {Name: "read_again", JSON: "records_again"},
		{Name: "skipped", JSON: "records_skipped"}, {Name: "start_offset", Wide: true}, {Name: "end_offset", Wide: true}, {Name: "note", Sparse: true},
	}})
}

// changed returns the moves that change an offset.
func (p *plan) changed() []move {
	var list []move
	for _, m := range p.moves {
		if m.From != m.To {
			list = append(list, m)
		}
	}
	return list
}

// summary describes a plan in one line.
func (p *plan) summary(changed []move, apply bool) string {
	if len(changed) == 0 {
		return fmt.Sprintf("group %s is already there", p.Group)
	}
	var again, skipped, fresh, away int64
	for _, m := range changed {
		again += m.Again
		skipped += m.Skipped
		if m.From == noOffset {
			fresh++
		}
		if m.To == noOffset {
			away++
		}
	}
	verb := "would move"
	if apply {
		verb = "moving"
	}
	s := fmt.Sprintf("%s group %s in %s: about %s to read again, %d to skip", verb, p.Group, humanize.Count(len(changed), "partition"), humanize.Count(again, "record"), skipped)
	if fresh > 0 {
		s += fmt.Sprintf("; %s without an offset so far", humanize.Count(fresh, "partition"))
	}
	if away > 0 {
		s += fmt.Sprintf("; %s will have no offset", humanize.Count(away, "partition"))
	}
	return s
}

// busy returns the failure for a group that has members, which it names.
func (p *page) busy(deed string) *failure.Error {
	const most = 3
	var who []string
	for _, m := range p.Members[:min(len(p.Members), most)] {
		who = append(who, fmt.Sprintf("%s at %s", cmp.Or(m.ClientID, m.MemberID), cmp.Or(m.Host, "an unknown address")))
	}
	if len(p.Members) > most {
		who = append(who, "and more")
	}
	return &failure.Error{
		Code: failure.CodeRefused, What: fmt.Sprintf("group %s was not %s", p.Group, deed),
		Why: fmt.Sprintf("it has %s: %s", humanize.Count(len(p.Members), "member"), strings.Join(who, ", ")),
		Try: "stop its members first; klamm group members " + humanize.Quote(p.Group),
	}
}

// move commits and deletes offsets. It returns the moves that succeeded.
func (c *cluster) move(ctx context.Context, p plan, changed []move) (moved []move, fails []*failure.Error) {
	commit, away := kadm.Offsets{}, kadm.TopicsSet{}
	for _, m := range changed {
		if m.To == noOffset {
			away.Add(m.Topic, m.Partition)
		} else {
			commit.Add(kadm.Offset{Topic: m.Topic, Partition: m.Partition, At: m.To, LeaderEpoch: -1})
		}
	}
	result := map[partition]error{}
	if len(commit) > 0 {
		res, err := c.cl.Admin.CommitOffsets(ctx, p.Group, commit)
		for _, m := range changed {
			if r, ok := res.Lookup(m.Topic, m.Partition); ok && err == nil {
				result[m.key()] = r.Err
			} else if m.To != noOffset {
				result[m.key()] = cmp.Or(err, error(kerr.UnknownServerError))
			}
		}
	}
	if len(away) > 0 {
		for key, err := range c.takeAway(ctx, p.Group, away) {
			result[key] = err
		}
	}
	byError := map[string][]move{}
	var errs []error
	for _, m := range changed {
		err := result[m.key()]
		if err == nil {
			moved = append(moved, m)
			continue
		}
		if byError[err.Error()] == nil {
			errs = append(errs, err)
		}
		byError[err.Error()] = append(byError[err.Error()], m)
	}
	for _, err := range errs {
		first := byError[err.Error()][0]
		f := failure.Wrap(err, "could not move group %s in %s, such as %s", p.Group, humanize.Count(len(byError[err.Error()]), "partition"), first.key())
		if errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.RebalanceInProgress) || errors.Is(err, kerr.IllegalGeneration) || errors.Is(err, kerr.StaleMemberEpoch) {
			f.Code, f.Why, f.Try = failure.CodeRefused, "a member joined in the meantime", "stop its members first; klamm group members "+humanize.Quote(p.Group)
		}
		fails = append(fails, f)
	}
	return moved, fails
}

// takeAway deletes committed offsets. The result has the error of each partition, nil if its offset was deleted.
func (c *cluster) takeAway(ctx context.Context, group string, which kadm.TopicsSet) map[partition]error {
	result := map[partition]error{}
	res, err := c.cl.Admin.DeleteOffsets(ctx, group, which)
	which.Each(func(topic string, index int32) {
		got, ok := res[topic][index]
		switch {
		case err != nil:
			got = err
		case !ok:
			got = kerr.UnknownServerError
		}
		result[partition{topic, index}] = got
	})
	return result
}

// mostLine is the greatest length of a command that undoes moves. Every shell and system allows it.
const mostLine = 60_000

// reversing returns the command that undoes moves, or several if there are very many.
func reversing(a *app.App, cmd *cobra.Command, p plan, moved []move) []string {
	if p.near != nil {
		return []string{fmt.Sprintf("klamm group delete %s -y%s", humanize.Quote(p.Group), connection(a, cmd))}
	}
	return SeekBack(a, cmd, "klamm group seek", p.Group, moved)
}

// SeekBack returns the command that undoes moves of a group, or several if there are very many. verb begins each of them.
func SeekBack(a *app.App, cmd *cobra.Command, verb, name string, moved []Move) []string {
	where := connection(a, cmd)
	var lines []string
	var b strings.Builder
	flush := func() {
		if b.Len() > 0 {
			lines = append(lines, fmt.Sprintf("%s %s --to %s --apply%s", verb, humanize.Quote(name), humanize.Quote(b.String()), where))
			b.Reset()
		}
	}
	for i := 0; i < len(moved); {
		// Combine consecutive partitions that have the same offset.
		j := i + 1
		for j < len(moved) && moved[j].Topic == moved[i].Topic && moved[j].From == moved[i].From && moved[j].Partition == moved[j-1].Partition+1 {
			j++
		}
		if b.Len() > mostLine {
			flush()
		}
		if b.Len() > 0 {
			b.WriteByte(',')
		}
		fmt.Fprintf(&b, "%s", moved[i].key())
		if j > i+1 {
			fmt.Fprintf(&b, "-%d", moved[j-1].Partition)
		}
		if moved[i].From == noOffset {
			b.WriteString("=none")
		} else {
			fmt.Fprintf(&b, "=%d", moved[i].From)
		}
		i = j
	}
	flush()
	return lines
}

// connection returns the flags that another command needs to connect to the same cluster, with a space before them.
func connection(a *app.App, cmd *cobra.Command) (flags string) {
	if f := cmd.Flag("profile"); f != nil && f.Changed {
		flags += " --profile " + humanize.Quote(f.Value.String())
	}
	if addrs, from, err := a.Seeds(); err == nil && from == "--brokers" {
		flags += " -b " + humanize.Quote(strings.Join(addrs, ","))
	}
	return flags
}
