package subjects

import (
	"context"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/data/registryclient"
)

// Compatibility is the compatibility level of a subject, or the registry's default if Subject is empty.
type Compatibility struct {
	Subject string `json:"subject"`
	Level   string `json:"level"`
	// Source is "subject" if the subject has its own level, and otherwise "default".
	Source string `json:"source"`
}

// Levels returns the names of the compatibility levels.
func Levels() []string {
	return []string{"BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE", "NONE"}
}

// ParseLevel parses a name of Levels in any case.
func ParseLevel(name string) (level sr.CompatibilityLevel, err error) {
	if level.UnmarshalText([]byte(strings.ReplaceAll(name, "-", "_"))) != nil {
		return 0, failure.Invalid("level %s: use one of %s", name, strings.Join(Levels(), ", "))
	}
	return level, nil
}

// Level returns the level that applies to a subject, or the default if subject is empty.
func (r *Registry) Level(ctx context.Context, subject string) (Compatibility, error) {
	found, source := r.api.Compatibility(ctx, subject)[0], "subject"
	if subject == "" {
		source = "default"
	} else if registryclient.IsNotFound(found.Err) || found.Err == nil && found.Level == 0 {
		found, source = r.api.Compatibility(sr.WithParams(ctx, sr.DefaultToGlobal), subject)[0], "default"
	}
	if found.Err != nil {
		return Compatibility{}, r.failed(found.Err, "could not read the compatibility level")
	}
	if found.Level == 0 && subject != "" { // the subject has other settings only
		inherited, err := r.Level(ctx, "")
		inherited.Subject = subject
		return inherited, err
	}
	return Compatibility{subject, found.Level.String(), source}, nil
}

// SetLevel sets the level of a subject, or the default if subject is empty. The subject need not exist yet.
func (r *Registry) SetLevel(ctx context.Context, subject string, level sr.CompatibilityLevel) error {
	if err := r.checkName(ctx, subject); err != nil {
		return err
	}

	if err := r.api.SetCompatibility(ctx, sr.SetCompatibility{Level: level}, subject)[0].Err; err != nil {
		return r.failed(err, "could not set the compatibility level")
	}
	return nil
}

// ResetLevel removes the configuration of a subject, or the changes to the default if subject is empty.
func (r *Registry) ResetLevel(ctx context.Context, subject string) error {
	if err := r.api.ResetCompatibility(ctx, subject)[0].Err; err != nil && !registryclient.IsNotFound(err) {
		return r.failed(err, "could not reset the compatibility level")
	}
	return nil
}
