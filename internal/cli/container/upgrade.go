package container

import (
	"slices"
	"strings"
)

// checkForOldData fails if Bitnami's file names empty directories while the default one has data. Release 0.5 did not read that
// file.
func (s *Setup) checkForOldData(named, dir string) {
	inFile := s.names["log.dirs"] == "" && s.names["log.dir"] == "" && s.File == s.findBitnami("server.properties")
	if inFile && hasData(dir) && !slices.ContainsFunc(strings.Split(named, ","), hasData) {
		s.fail("%s names the directory %s, but the data is in %s; set KAFKA_LOG_DIRS=%[3]s", s.File, named, dir)
	}
}
