package pgwire

import (
	"cmp"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/types"
)

// timeZone is Postgres's name for settings.TimeZone.
const timeZone = "timezone"

// setZone sets the session's time zone. An empty name means the one that the client has connected with.
func (c *conn) setZone(name string) error {
	if name == "" || strings.EqualFold(name, "LOCAL") {
		name = c.startupZone
	}

	if name == "" {
		delete(c.session.Overrides, settings.TimeZone)
	} else if _, err := c.session.Overrides.Set(settings.TimeZone, name); err != nil && c.settings().IsStandard() {
		return err
	}
	return nil
}

// settings returns the engine's settings for this session.
func (c *conn) settings() settings.Settings {
	known, _ := c.session.Store.Current()
	return c.session.SettingsIn(known)
}

// followZone makes the codec and the parameter agree with the settings, and reports whether the parameter has changed.
// ksqlDB's dialect is always in UTC.
func (c *conn) followZone() (changed bool) {
	switch current := c.settings(); {
	case !current.IsStandard():
		c.codec.zone = nil
	case c.codec.zone == nil || c.codec.zone.Name != current[settings.TimeZone]:
		c.codec.zone, _ = current.Zone() // the next statement reports an unknown one
	}

	before := c.parameters[timeZone]
	c.parameters[timeZone] = cmp.Or(c.codec.zone, types.UTC()).Name
	return c.parameters[timeZone] != before
}

// reportZone is followZone that tells the client about a change.
func (c *conn) reportZone() {
	if c.followZone() {
		c.send(&pgproto3.ParameterStatus{Name: "TimeZone", Value: c.parameters[timeZone]})
	}
}
