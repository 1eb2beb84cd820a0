// Package manifest reads and writes the YAML files that declare a cluster: Klamm's own format, and Strimzi's resources.
// It checks all that can be checked without a cluster. Package service/converge applies and exports a [Manifest].
package manifest

import (
	"fmt"

	"github.com/klamm/klamm/internal/client/reconcile"
	"github.com/klamm/klamm/internal/client/schedules"
	"github.com/klamm/klamm/internal/client/subjects"
	"github.com/klamm/klamm/internal/client/users"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/security/team"
)

// Version is the version of the format that this release reads and writes.
const Version = 1

// Hidden stands for a secret that the cluster has, and that the file leaves alone.
const Hidden = "[hidden]"

// Section is a key at the top of a file.
type Section string

// The sections.
const (
	Defaults   Section = "defaults"
	Teams      Section = "teams"
	Users      Section = "users"
	Topics     Section = "topics"
	Queues     Section = "queues"
	Groups     Section = "groups"
	ACLs       Section = "acls"
	Quotas     Section = "quotas"
	Schemas    Section = "schemas"
	Connectors Section = "connectors"
	Tables     Section = "tables"
)

// Sections returns all sections, in the order of an export.
func Sections() []Section {
	return []Section{Defaults, Teams, Users, Topics, Queues, Groups, ACLs, Quotas, Schemas, Connectors, Tables}
}

// Manifest is what some files declare together. The maps are by name.
type Manifest struct {
	// Brokers are defaults for all brokers, and Compatibility is the registry's default level, or empty.
	Brokers       reconcile.Values
	Compatibility string

	Teams  map[string]Team
	Users  map[string]User
	Topics map[string]reconcile.Topic
	Queues map[string]Queue
	Groups map[string]reconcile.Values
	ACLs   []acl.Entry
	// Quotas are by reconcile.EntityKey. They have no limits of teams.
	Quotas     map[string]reconcile.Quota
	Schemas    map[string]subjects.Declared
	Connectors map[string]Connector
	// Tables are by NAMESPACE.TABLE.
	Tables map[string]Table

	// Has says which sections the files have, even if they are empty.
	Has map[Section]bool
	// Unmanaged are users whose ACLs and quotas must stay as they are.
	Unmanaged []string
	// Incomplete says what an export could not read.
	Incomplete []string
	// Warnings are about parts of the files that have no effect.
	Warnings []string

	places map[address]Place
}

// address identifies an object, or one key of its configuration.
type address struct {
	section   Section
	name, key string
}

// New returns an empty manifest.
func New() *Manifest {
	return &Manifest{
		Teams:      map[string]Team{},
		Users:      map[string]User{},
		Topics:     map[string]reconcile.Topic{},
		Queues:     map[string]Queue{},
		Groups:     map[string]reconcile.Values{},
		Quotas:     map[string]reconcile.Quota{},
		Schemas:    map[string]subjects.Declared{},
		Connectors: map[string]Connector{},
		Tables:     map[string]Table{},
		Has:        map[Section]bool{},
		places:     map[address]Place{},
	}
}

// Place returns where a key of an object's configuration is written, or else where the object is.
func (m *Manifest) Place(section Section, name, key string) Place {
	if place, ok := m.places[address{section, name, key}]; ok {
		return place
	}
	return m.places[address{section, name, ""}]
}

// Mentions reports whether the files name an object, if only to say that it is not managed.
func (m *Manifest) Mentions(section Section, name string) bool {
	return m.Place(section, name, "") != Place{}
}

// Place is a line of a file.
type Place struct {
	File string
	Line int
}

// Sprintf formats a message that begins with the place, unless that is zero.
func (p Place) Sprintf(format string, args ...any) string {
	if p == (Place{}) {
		return fmt.Sprintf(format, args...)
	}
	return p.String() + ": " + fmt.Sprintf(format, args...)
}

// String returns FILE:LINE.
func (p Place) String() string { return fmt.Sprintf("%s:%d", p.File, p.Line) }

// Team is a team without its login, which is among the users.
type Team struct {
	Limits team.Limits
	// Groups are the groups of an identity provider whose members belong to the team.
	Groups []string
}

// User is a user with a password. Mechanisms and Iterations are zero unless the files give them.
type User struct {
	users.User
	// Password is empty if the files do not give it.
	Password string
	// SaveTo is the file for a random password, if a new user may get one.
	SaveTo string
}

// Queue is a job queue, without the settings that all queues have.
type Queue struct {
	reconcile.Topic
	// Group has the configs of its share group.
	Group reconcile.Values
	// Owner is the owner of its delay topic, or empty.
	Owner string
	// Schedules are by name. The map is nil if the files say nothing about them.
	Schedules map[string]schedules.Definition
}

// The states of a connector.
const (
	Running = "running"
	Paused  = "paused"
	Stopped = "stopped"
)

// Connector is a connector of a Connect worker.
type Connector struct {
	// State is empty to leave that of an existing connector alone.
	State string
	// Config lacks the key "name".
	Config reconcile.Values
	// Secrets are the texts in Config that did not come from its file, and that must not be shown.
	Secrets []string
}
