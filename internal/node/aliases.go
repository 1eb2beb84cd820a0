package node

import (
	"github.com/klamm/klamm/internal/node/admin"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/process/version"
)

// These names have moved. They remain until the command line uses the new packages.
type (
	// Config is nodeconfig.Config.
	Config = nodeconfig.Config
	// Source is nodeconfig.Source.
	Source = nodeconfig.Source
	// Property is nodeconfig.Property.
	Property = nodeconfig.Property
	// User is nodeconfig.User.
	User = nodeconfig.User
	// Client is admin.Client.
	Client = admin.Client
	// Clients is admin.Clients.
	Clients = admin.Clients
)

// These constants have moved too.
const (
	DefaultAdminListener = nodeconfig.DefaultAdminListener
	DefaultPort          = nodeconfig.DefaultPort
	Version              = version.Current
)

// So have these functions and this error.
var (
	Dev              = nodeconfig.Dev
	FirstUser        = nodeconfig.FirstUser
	Keys             = nodeconfig.Keys
	OneNode          = nodeconfig.OneNode
	Properties       = nodeconfig.Properties
	Read             = nodeconfig.Read
	ErrAdminListener = admin.ErrListener
)
