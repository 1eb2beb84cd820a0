package group

import (
	"context"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
)

// The types that other packages need to describe groups. A Page has the JSON of klamm group describe.
type (
	Page       = page
	Member     = member
	Assignment = assignment
	Offset     = offset
	Row        = row
	Goal       = goal
	Move       = move
	// Subtopology is a part of the application of a streams group, and Tasks are what a member runs of them.
	Subtopology = subtopology
	Tasks       = tasks
)

// All describes every group with its offsets and lag in records. If some groups fail, it returns the pages of the others
// and an error.
func All(ctx context.Context, a *app.App, cl *client.Client) ([]Page, error) {
	pages, fails, err := (&cluster{cl: cl}).surveyAll(ctx, a, nil, offsetDepth)
	if err != nil {
		return nil, err
	}
	if len(fails) > 0 {
		err = fails[0]
	}
	return append([]Page{}, pages...), err
}

// Survey describes groups with their offsets and lag in records, in the order of names. Each group that cannot be
// described has a failure.
func Survey(ctx context.Context, a *app.App, cl *client.Client, names []string) ([]Page, []*failure.Error) {
	return (&cluster{cl: cl}).survey(ctx, a, names, offsetDepth)
}

// SurveyTimes is Survey, and finds out the lag in time as well.
func SurveyTimes(ctx context.Context, a *app.App, cl *client.Client, names []string) ([]Page, []*failure.Error) {
	return (&cluster{cl: cl}).survey(ctx, a, names, timeDepth)
}

// ParseGoal parses the values of klamm group seek --to, --by and --topic.
func ParseGoal(c *cobra.Command, to, by string, topics []string, now time.Time) (Goal, error) {
	g, err := parseGoal(c, to, by, "", now)
	if err == nil {
		g.only, err = parseTopics(c, topics)
	}
	return g, err
}

// ReadGoals reads the offsets of groups from a file of klamm group export or kafka-consumer-groups. If into is not empty,
// all lines are for that group.
func ReadGoals(r io.Reader, into string) (map[string]Goal, error) {
	offsets, _, err := readLines(r, into)
	goals := map[string]Goal{}
	for group, of := range offsets {
		goals[group] = Goal{offsets: of}
	}
	return goals, err
}

// Route returns the moves that take a group from offsets that the caller knows, by topic and partition, to a goal.
func Route(ctx context.Context, a *app.App, cl *client.Client, name string, from map[string]map[int32]int64, g Goal) ([]Move, error) {
	at := map[partition]int64{}
	for topic, of := range from {
		for index, offset := range of {
			at[partition{topic, index}] = offset
		}
	}
	return (&cluster{cl: cl}).route(ctx, a, name, g, at)
}

// PrintPlan prints a row for each move and, for people, what they mean together. It returns those that change an offset.
func PrintPlan(a *app.App, form *app.Form, name string, moves []Move, apply bool) ([]Move, error) {
	if err := printMoves(a, form, moves); err != nil {
		return nil, err
	}
	p := plan{page: page{Group: name}, moves: moves}
	changed := p.changed()
	a.Say("%s", p.summary(changed, apply))
	return changed, nil
}

// Plan returns the moves that take a group to a goal, limited to the range of the logs. The group need not exist.
func Plan(ctx context.Context, a *app.App, cl *client.Client, name string, g Goal) ([]Move, error) {
	p, err := (&cluster{cl: cl}).plan(ctx, a, name, g)
	return p.moves, err
}
