// Package stops lists the jobs that have stopped at a loss, and accepts those losses.
package stops

import (
	"context"
	"errors"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/kafka/loss"
	"github.com/klamm/klamm/internal/kafka/release"
)

var (
	idPattern = regexp.MustCompile(`^[0-9a-f]{12}$`)
	queryID   = regexp.MustCompile(`^(?:CSAS|CTAS|VIEW)_(.+)_\d+$`)
)

// Stop is a loss at which a job has stopped.
type Stop struct {
	ID       string    `json:"id"`
	Kind     string    `json:"kind"`
	Job      string    `json:"job"`
	Position string    `json:"position"`
	Cause    string    `json:"cause"`
	Remedy   string    `json:"remedy"`
	Since    time.Time `json:"since"`

	stored loss.Stop
}

// Group returns the group that has the job's offsets, or "".
func (s Stop) Group() string { return s.stored.Group }

// IsCalled reports whether the job has a name. A query or a view also goes by the name of its result, which its id contains.
func (s Stop) IsCalled(name string) bool {
	result := queryID.FindStringSubmatch(s.Job)
	isSQL := s.stored.Job.Kind == loss.Query || s.stored.Job.Kind == loss.View

	return s.Job == name || isSQL && result != nil && strings.EqualFold(result[1], name)
}

// CheckLevel returns a failure if jobs cannot store their stops yet, so that the list is empty whatever they do.
func CheckLevel(ctx context.Context, cl *client.Client) error {
	if err := release.Require08(ctx, cl); errors.Is(err, release.ErrNotRaised) {
		return &failure.Error{Code: failure.CodeRefused, What: "jobs cannot store their stops yet", Why: err.Error()}
	}

	return nil
}

// Unlisted returns a stop that its job could not store, by the id in the job's error. It reports false if that is no id.
func Unlisted(id string) (Stop, bool) {
	return Stop{ID: id, stored: loss.Stop{ID: id}}, idPattern.MatchString(id)
}

// List returns the stops that nobody has accepted, the oldest first. The result is never nil.
func List(ctx context.Context, cl *client.Client) ([]Stop, error) {
	stored, err := loss.NewStopLog().Stops(ctx, cl.Client)
	if err != nil {
		return nil, failure.Wrap(err, "could not list the stopped jobs")
	}

	all := []Stop{}
	for _, s := range stored {
		all = append(all, Stop{
			ID:       s.ID,
			Kind:     string(s.Job.Kind),
			Job:      s.Job.Name,
			Position: s.Position,
			Cause:    s.Cause,
			Remedy:   s.Remedy,
			Since:    s.Since,
			stored:   s,
		})
	}
	return all, nil
}

// Find returns the stop with an id, or the stops of all jobs with a name.
func Find(all []Stop, idOrJob string) ([]Stop, error) {
	found := slices.DeleteFunc(slices.Clone(all), func(s Stop) bool { return s.ID != idOrJob && !s.IsCalled(idOrJob) })
	if len(found) == 0 {
		return nil, failure.NotFound("stopped job or loss", idOrJob, "klamm job list")
	}

	return found, nil
}

// Accept lets the jobs of some stops continue past their losses.
func Accept(ctx context.Context, cl *client.Client, chosen []Stop) error {
	err := loss.Accept(ctx, cl.Client, client.Map(chosen, func(s Stop) loss.Stop { return s.stored })...)
	if err != nil {
		return failure.Wrap(err, "could not accept the loss")
	}

	return nil
}
