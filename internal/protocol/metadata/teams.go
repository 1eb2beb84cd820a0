package metadata

// TeamsFeature says whether users can be teams, whose limits count for the whole cluster. From level 2 on,
// teams can have groups as their members.
const TeamsFeature = "klamm.teams.version"

// MaxTeams is the level of new clusters.
const MaxTeams int16 = 2
