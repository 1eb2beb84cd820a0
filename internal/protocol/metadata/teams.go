package metadata

// TeamsFeature says whether users can be teams, whose limits count for the whole cluster. Its level is the highest version of
// their stored form that all nodes enforce.
const TeamsFeature = "klamm.teams.version"

// MaxTeams is the level of new clusters.
const MaxTeams int16 = 1
