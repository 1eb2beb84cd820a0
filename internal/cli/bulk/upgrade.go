package bulk

import "context"

// countOldImport returns how many records an import by release 0.5 or earlier has written. Those did not count, so it continues
// as after an interruption.
func (i *importing) countOldImport(ctx context.Context) (imported int64, err error) {
	ends, err := i.ends(ctx)
	if err != nil {
		return 0, err
	}

	for p, end := range ends {
		imported += end - i.begun.Ends[p]
	}
	i.begun.Done = false
	return imported, nil
}
